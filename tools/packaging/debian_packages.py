#!/usr/bin/env python3
"""Makes Debian packages from //tools/packaging:files and :other_programs, for tools/package.

    debian_packages.py --built DIRECTORY --out DIRECTORY [--build NUMBER]

Installs the files like tools/install, below /usr in a temporary directory, and distributes them to
packages. Their dependencies are those that dpkg-shlibdeps finds, so the packages fit only the
release of Debian on which they were made.
"""

from __future__ import annotations

import argparse
import fnmatch
import os
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
from dataclasses import dataclass, field

import debian_files
import install_files
import manual

HEADER_PACKAGES = ["libabsl-dev"]
# The packages with which programs link the static libraries, and those of C-Raft's headers.
STATIC_PACKAGES = ["libgnutls28-dev", "libgrpc++-dev", "libmicrohttpd-dev", "libnghttp2-dev",
                   "libprotobuf-dev", "libraft-dev", "libssl-dev", "libuv1-dev", "libzstd-dev",
                   "prometheus-cpp-dev"]
# These libraries are opened at run time, so dpkg-shlibdeps does not find them.
RDMA_PACKAGES = ["libibverbs1", "librdmacm1"]
OPERATING = "docs/operating"
ABOUT = ("Hawser is a transport for Raft implementations. Each pair of members shares one stream, "
         "which uses RDMA where both have it, and gRPC otherwise.")
# A program that uses the adapter for C-Raft links libraft and libuv itself. Other programs must not
# need them.
OPTIONAL_LIBRARY = "libhawser_raft.so"


@dataclass
class Package:
    """A package, and the patterns of the paths below /usr that it contains."""
    name: str
    summary: str
    contents: str
    paths: list[str]
    section: str = "libs"
    depends: list[str] = field(default_factory=list)
    recommends: list[str] = field(default_factory=list)
    lintian_overrides: str = ""


@dataclass(frozen=True)
class Stage:
    """An installation below `usr`, whose files are distributed to the packages."""
    usr: str
    libdir: str
    version: str  # Of the packages.


def run(*command: str, cwd: str | None = None) -> str:
    return subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, text=True, check=True).stdout


def write(root: str, path: str, content: str | bytes) -> None:
    os.makedirs(os.path.dirname(os.path.join(root, path)), exist_ok=True)
    with open(os.path.join(root, path), "wb") as file:
        file.write(content.encode() if isinstance(content, str) else content)


def packages(soversion: str, c_soversion: str, stage: Stage) -> list[Package]:
    """Returns the packages. A path belongs to the first package with a pattern that matches it."""
    library, c_library = f"libhawser{soversion}", f"libhawser-c{c_soversion}"
    same = f"(= {stage.version})"
    return [
        Package("hawser-tools", "programs, alert rules and a dashboard for Hawser",
                "the tools with which operators inspect and change the streams of a cluster, "
                "the replication benchmark, an emulated RDMA card, and the key-value store of the "
                "tutorial",
                ["bin/*", install_files.CARD, "share/hawser/*", "share/man/*"], section="admin",
                recommends=[*RDMA_PACKAGES, "python3"],  # Python runs the benchmark's report.py.
                lintian_overrides=debian_files.BENCHMARK_OVERRIDE),
        Package(library, "transport for Raft messages over RDMA and gRPC",
                "the shared libraries of the transport and of its admin server",
                [f"{stage.libdir}/libhawser{part}.so.*" for part in ("", "_admin", "_status")],
                recommends=RDMA_PACKAGES,
                lintian_overrides=debian_files.PRIVATE_LIBRARY_OVERRIDE),
        Package(c_library, "transport for Raft messages: C interface and C-Raft adapter",
                "the shared libraries for programs in C, Go and Rust",
                [f"{stage.libdir}/libhawser_*.so.*"], depends=[f"{library} {same}"]),
        Package("libhawser-dev", "transport for Raft messages: files for developers",
                "the headers, the static libraries, the files for CMake and pkg-config, and the "
                "documentation", ["*"], section="libdevel",
                depends=[f"{library} {same}", f"{c_library} {same}", *HEADER_PACKAGES],
                recommends=STATIC_PACKAGES),
    ]


def is_binary(stage: Stage, path: str) -> bool:
    """Returns true for compiled programs and shared libraries, but not for links to them."""
    return (bool(re.search(r"^bin/(?!hawser-card$)|\.so[\d.]*$", path))
            and not os.path.islink(os.path.join(stage.usr, path)))


def relations(stage: Stage, binaries: list[str]) -> dict[str, str]:
    """Returns the fields Depends and Suggests with the libraries that the binaries need."""
    if not binaries:
        return {}
    arguments = []
    for path in binaries:
        arguments += ["-dSuggests" if OPTIONAL_LIBRARY in path else "-dDepends",
                      f"-e{os.path.join(stage.usr, path)}"]
    with tempfile.TemporaryDirectory() as scratch:
        write(scratch, "debian/control", "Source: hawser\n\nPackage: hawser\nArchitecture: any\n")
        # Hawser's own libraries belong to no installed package. The one warning that is left on is
        # for symbols that no library has.
        found = run("dpkg-shlibdeps", "-O", "--ignore-missing-info", "--warnings=1",
                    f"-l{os.path.join(stage.usr, stage.libdir)}", *arguments, cwd=scratch)
    return dict(re.findall(r"^shlibs:(\w+)=(.*)$", found, re.MULTILINE))


def control(package: Package, stage: Stage, binaries: list[str], size: int) -> dict[str, str]:
    """Returns the fields of the control file. The package has `size` bytes."""
    needed = relations(stage, binaries)
    paragraphs = [textwrap.fill(text, 78, initial_indent=" ", subsequent_indent=" ")
                  for text in (ABOUT, f"This package contains {package.contents}.")]
    return {
        "Package": package.name, "Source": "hawser", "Version": stage.version,
        "Architecture": run("dpkg", "--print-architecture").strip(),
        "Section": package.section, "Priority": "optional",
        "Maintainer": debian_files.maintainer(), "Installed-Size": str(size // 1024 + 1),
        "Depends": ", ".join(filter(None, [*package.depends, needed.get("Depends")])),
        "Recommends": ", ".join(package.recommends), "Suggests": needed.get("Suggests", ""),
        "Description": package.summary + "\n" + "\n .\n".join(paragraphs),
    }


def fill(root: str, package: Package, stage: Stage, files: list[str]) -> list[str]:
    """Writes the contents of a package below `root`, and returns their paths."""
    for path in files:
        target = os.path.join(root, "usr", path)
        os.makedirs(os.path.dirname(target), exist_ok=True)
        shutil.copy2(os.path.join(stage.usr, path), target, follow_symlinks=False)
        if is_binary(stage, path):
            run("strip", "--strip-unneeded", "--remove-section=.comment", target)
            os.chmod(target, 0o755 if path.startswith("bin/") else 0o644)
    documents: dict[str, str | bytes] = {
        f"usr/share/doc/{package.name}/copyright": debian_files.COPYRIGHT,
        f"usr/share/doc/{package.name}/changelog.gz": debian_files.changelog(stage.version)}
    if package.lintian_overrides:
        documents[f"usr/share/lintian/overrides/{package.name}"] = package.lintian_overrides
    for path, content in documents.items():
        write(root, path, content)
    return [*(f"usr/{path}" for path in files), *documents]


def make(package: Package, stage: Stage, files: list[str], out: str) -> str:
    """Makes a package with `files`, which are paths in the stage. Returns its path."""
    binaries = [path for path in files if is_binary(stage, path)]
    sonames = [os.path.basename(path) for path in files if ".so." in path and path not in binaries]
    with tempfile.TemporaryDirectory() as root:
        os.chmod(root, 0o755)
        paths = fill(root, package, stage, files)
        size = sum(os.lstat(os.path.join(root, path)).st_size for path in paths)
        fields = control(package, stage, binaries, size)
        write(root, "DEBIAN/control",
              "".join(f"{name}: {value}\n" for name, value in fields.items() if value))
        write(root, "DEBIAN/md5sums", debian_files.md5sums(root, paths))
        if sonames:
            write(root, "DEBIAN/shlibs", debian_files.shlibs(sonames, package.name, stage.version))
            write(root, "DEBIAN/triggers", debian_files.TRIGGERS)
        path = os.path.join(out, f"{package.name}_{stage.version}_{fields['Architecture']}.deb")
        run("dpkg-deb", "--build", "--root-owner-group", root, path)
    return path


def debian_version(version: str, build: str) -> str:
    """Returns a version that is later than that of an earlier commit or release of Debian."""
    with open("/etc/os-release", encoding="utf-8") as file:
        release = re.search(r'^VERSION_ID="?([\d.]+)', file.read(), re.MULTILINE)
    return "+".join([version, *([build] if build else []),
                     *([f"deb{release[1]}"] if release else [])])


def install_operating_files(installation: install_files.Installation) -> None:
    """Installs the files of hawser-tools. The runbook keeps only its links to these files."""
    names = {f"{OPERATING}/{name}": name for name in ("alerts.yml", "dashboard.json", "runbook.md")}
    for source, name in names.items():
        with open(os.path.join(install_files.SOURCES, source), encoding="utf-8") as file:
            text = file.read()
        if name.endswith(".md"):
            text = manual.with_installed_links(text, source, names)
        installation.write(f"share/hawser/{name}", text)


def compress(stage: Stage, path: str) -> str:
    """Writes a compressed copy of a file in the stage, and returns its path."""
    with open(os.path.join(stage.usr, path), encoding="utf-8") as file:
        write(stage.usr, f"{path}.gz", debian_files.compressed(file.read()))
    return f"{path}.gz"


def make_all(built: str, out: str, build: str) -> list[str]:
    """Makes all packages in the directory `out` and returns their paths."""
    libdir = "lib/" + run("gcc", "-print-multiarch").strip()
    with tempfile.TemporaryDirectory() as destdir:
        installation = install_files.install(built, "/usr", libdir, destdir, all_programs=True)
        install_operating_files(installation)
        # Shows dpkg-shlibdeps where the root is, which it must know to follow $ORIGIN.
        os.mkdir(os.path.join(destdir, "DEBIAN"))
        stage = Stage(installation.root, libdir, debian_version(installation.version, build))
        # dpkg knows which files are installed.
        left = [compress(stage, path) if path.startswith("share/man/") else path
                for path in installation.installed if not path.endswith("/files.txt")]
        made = []
        for package in packages(installation.soversion, installation.c_soversion, stage):
            files = [path for path in left
                     if any(fnmatch.fnmatch(path, pattern) for pattern in package.paths)]
            left = [path for path in left if path not in files]
            made.append(make(package, stage, files, out))
    return made


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--built", required=True)
    parser.add_argument("--out", required=True)
    parser.add_argument("--build", default="", help="a number that increases with every commit")
    arguments = parser.parse_args()
    if shutil.which("dpkg-shlibdeps") is None:
        sys.exit("error: dpkg-shlibdeps not found; run: apt-get install dpkg-dev")
    os.umask(0o022)  # The modes of new files and directories become those in the packages.
    for path in make_all(arguments.built, arguments.out, arguments.build):
        print(f"made {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
