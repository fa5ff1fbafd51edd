#!/usr/bin/env python3
"""Installs the files of //tools/packaging:files below a prefix. tools/install calls this program.

    install_files.py --built DIRECTORY --prefix PREFIX [--libdir lib] [--destdir DIRECTORY]
                     [--all-programs]

No installed file contains the path of a build directory or of the prefix, so the prefix can be
moved. Each file is replaced atomically. Files of an earlier installation that no longer exist are
removed; the earlier installation has left a list of its files.
"""

import argparse
import os
import re
import shutil
import sys
from typing import Union

import man_page
import manual
import pkg_config

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCES = os.path.dirname(os.path.dirname(HERE))


def path_to_prefix(directory):
    """Returns the relative path from a directory below the prefix to the prefix."""
    return "/".join([".."] * len(directory.split("/")))


def protobuf_version() -> str:
    """Returns the version of the system's protobuf, with which Bazel has built the libraries."""
    with open("/usr/include/google/protobuf/stubs/common.h", encoding="utf-8") as file:
        (number,) = map(int, re.findall(r"(?m)^#define GOOGLE_PROTOBUF_VERSION (\d+)", file.read()))
    return f"{number // 1000000}.{number // 1000 % 1000}.{number % 1000}"


# The directories of //tools/packaging:headers.
HEADERS = ("adapter_headers", "admin_headers", "c_headers", "hawser_headers", "raft_headers",
           "raftpb_headers")
# The shared libraries with a C interface.
C_LIBRARIES = ("libhawser_c.so", "libhawser_raft.so")
# The files of //tools/packaging:other_programs.
OTHER_PROGRAMS = ("hawser-bench", "hawser-kv", "hawser-streamdump")
# hawser-card expects its library at this path, whatever the directory of the other libraries is.
CARD = "lib/hawser/libhawser_card.so"


class Installation:
    """Installs files below a root directory and keeps a list of them."""

    def __init__(self, built, root, libdir):
        self.built = built
        self.root = root
        self.libdir = libdir
        self.installed = []
        with open(os.path.join(built, "version.txt"), encoding="utf-8") as file:
            self.version, self.soversion, self.c_soversion = file.read().split()

    def _place(self, path, make):
        """Creates a file below the root: calls make(temporary name), then renames the file."""
        target = os.path.join(self.root, path)
        os.makedirs(os.path.dirname(target), exist_ok=True)
        temporary = f"{target}.new"
        if os.path.lexists(temporary):
            os.remove(temporary)
        make(temporary)
        os.replace(temporary, target)
        self.installed.append(path)

    def copy(self, source, path, mode=0o644):
        def make(temporary):
            shutil.copyfile(source, temporary)
            os.chmod(temporary, mode)
        self._place(path, make)

    def write(self, path: str, content: Union[str, bytes]) -> None:
        def make(temporary):
            with open(temporary, "wb") as file:
                file.write(content.encode() if isinstance(content, str) else content)
            os.chmod(temporary, 0o644)
        self._place(path, make)

    def headers(self) -> None:
        for name in HEADERS:
            top = os.path.join(self.built, name)
            for parent, _, files in os.walk(top):
                for file in files:
                    source = os.path.join(parent, file)
                    self.copy(source, os.path.join("include", os.path.relpath(source, top)))

    def program(self, name):
        source = os.path.join(self.built, "bin", name)
        self.copy(source, f"bin/{name}", 0o755)
        self.write(f"share/man/man1/{name}.1", man_page.generate(source))

    def archive(self, name):
        self.copy(os.path.join(self.built, name), f"{self.libdir}/{name}")

    def shared(self, name, public=True):
        """Installs a shared library. Programs can be linked only with a `public` one."""
        soname = f"{name}.{self.c_soversion if name in C_LIBRARIES else self.soversion}"
        # Builds of one version can have different binary interfaces, whose files must not replace
        # each other.
        whole = f"{name if name in C_LIBRARIES else soname}.{self.version}"
        self.copy(os.path.join(self.built, name), f"{self.libdir}/{whole}", 0o755)
        links = {soname: whole, name: soname} if public else {soname: whole}
        for link, to in links.items():
            self._place(f"{self.libdir}/{link}", lambda temporary, to=to: os.symlink(to, temporary))

    def pkg_config(self, prefix: str) -> None:
        layout = pkg_config.Layout(self.version, prefix, os.path.join(prefix, self.libdir),
                                   os.path.join(prefix, "include"))
        for name, text in pkg_config.files(layout).items():
            self.write(f"{self.libdir}/pkgconfig/{name}", text)

    def cmake(self):
        directory = f"{self.libdir}/cmake/hawser"
        for name in ("hawserConfig.cmake", "hawserConfigVersion.cmake"):
            with open(os.path.join(HERE, "cmake", f"{name}.in"), encoding="utf-8") as file:
                text = file.read()
            for key, value in (("UP", path_to_prefix(directory)), ("LIBDIR", self.libdir),
                               ("VERSION", self.version), ("SOVERSION", self.soversion),
                               ("C_SOVERSION", self.c_soversion),
                               ("PROTOBUF_VERSION", protobuf_version())):
                text = text.replace(f"@{key}@", value)
            self.write(f"{directory}/{name}", text)
        self.copy(os.path.join(HERE, "cmake/one_protobuf.cmake"), f"{directory}/one_protobuf.cmake")

    def admin_protos(self) -> None:
        for name in ("admin/admin.proto", "admin/groups.proto", "admin/stream.proto"):
            self.copy(os.path.join(SOURCES, name), f"share/hawser/{name}")

    def report_script(self) -> None:
        for name, mode in (("bench/report.py", 0o755), ("bench/plots.py", 0o644)):
            self.copy(os.path.join(SOURCES, name), f"share/hawser/{name}", mode)

    def documentation(self):
        for path, content in manual.files():
            self.write(f"share/doc/hawser/{path}", content)

    def finish(self):
        """Writes the list of installed files and removes files that only the old list contains."""
        path = f"{self.libdir}/cmake/hawser/files.txt"
        before = []
        if os.path.exists(os.path.join(self.root, path)):
            with open(os.path.join(self.root, path), encoding="utf-8") as file:
                before = file.read().splitlines()
        self.write(path, "".join(f"{line}\n" for line in sorted([*self.installed, path])))
        for gone in set(before) - set(self.installed):
            if os.path.lexists(os.path.join(self.root, gone)):
                os.remove(os.path.join(self.root, gone))


def install(built, prefix, libdir, destdir="", all_programs=False):
    installation = Installation(built, destdir + prefix, libdir)
    installation.headers()
    for program in ("hawserctl", "hawser-card", *(OTHER_PROGRAMS if all_programs else ())):
        installation.program(program)
    installation.copy(os.path.join(built, CARD), CARD, 0o755)
    for archive in ("libhawser.a", "libhawser_admin.a", "libhawser_c.a", "libhawser_raft.a",
                    "libhawser_raftpb.a"):
        installation.archive(archive)
    for library in ("libhawser.so", "libhawser_admin.so", "libhawser_c.so", "libhawser_raft.so"):
        installation.shared(library)
    installation.shared("libhawser_status.so", public=False)
    installation.pkg_config(os.path.normpath(prefix))
    installation.cmake()
    installation.admin_protos()
    installation.report_script()
    installation.documentation()
    installation.finish()
    return installation


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--built", required=True)
    parser.add_argument("--prefix", required=True)
    parser.add_argument("--libdir", default="lib")
    parser.add_argument("--destdir", default="")
    parser.add_argument("--all-programs", action="store_true")
    arguments = parser.parse_args()
    libdir = os.path.normpath(arguments.libdir)
    if os.path.isabs(libdir) or libdir.startswith("."):
        parser.error("--libdir must be a directory below the prefix, such as lib/x86_64-linux-gnu")
    if not os.path.isabs(arguments.prefix):
        parser.error("--prefix must be absolute")
    done = install(arguments.built, arguments.prefix, libdir, arguments.destdir,
                   arguments.all_programs)
    print(f"installed {len(done.installed)} files of hawser {done.version} in {done.root}")


if __name__ == "__main__":
    sys.exit(main())
