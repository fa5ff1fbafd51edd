#!/usr/bin/env python3
"""Makes Debian packages from the files of //tools/packaging:files, for tools/package.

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
from dataclasses import dataclass, field

import install_files

HEADER_PACKAGES = ["libabsl-dev"]
# The packages with which programs link the static libraries, and those of C-Raft's headers.
STATIC_PACKAGES = ["libgnutls28-dev", "libgrpc++-dev", "libmicrohttpd-dev", "libnghttp2-dev",
                   "libprotobuf-dev", "libraft-dev", "libssl-dev", "libuv1-dev", "libzstd-dev",
                   "prometheus-cpp-dev"]
OPERATING = "docs/operating"


@dataclass
class Package:
    """A package, and the patterns of the paths below /usr that it contains."""
    name: str
    description: str
    paths: list[str]
    section: str = "libs"
    depends: list[str] = field(default_factory=list)
    recommends: list[str] = field(default_factory=list)


def run(*command: str, cwd: str | None = None) -> str:
    return subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, text=True, check=True).stdout


def packages(soversion: str, c_soversion: str, version: str, libdir: str) -> list[Package]:
    """Returns the packages. A path belongs to the first package with a pattern that matches it."""
    library, c_library = f"libhawser{soversion}", f"libhawser-c{c_soversion}"
    same = f"(= {version})"
    return [
        Package("hawser-tools", "hawserctl, alert rules and a dashboard for Hawser",
                ["bin/*", "share/hawser/*"], section="admin"),
        Package(library, "transport for Raft messages over RDMA and gRPC",
                [f"{libdir}/libhawser{part}.so.*" for part in ("", "_admin", "_status")],
                recommends=["libibverbs1", "librdmacm1"]),
        Package(c_library, "transport for Raft messages: C interface and C-Raft adapter",
                [f"{libdir}/libhawser_*.so.*"], depends=[f"{library} {same}"]),
        Package("libhawser-dev", "transport for Raft messages: files for developers", ["*"],
                section="libdevel",
                depends=[f"{library} {same}", f"{c_library} {same}", *HEADER_PACKAGES],
                recommends=STATIC_PACKAGES),
    ]


def shared_library_packages(files: list[str], libdir: str) -> list[str]:
    """Returns the dependencies that programs and shared libraries need, as in a control file."""
    if not files:
        return []
    with tempfile.TemporaryDirectory() as scratch:
        os.mkdir(os.path.join(scratch, "debian"))
        with open(os.path.join(scratch, "debian/control"), "w", encoding="utf-8") as file:
            file.write("Source: hawser\n\nPackage: hawser\nArchitecture: any\n")
        # Hawser's own libraries belong to no installed package.
        found = run("dpkg-shlibdeps", "-O", "--ignore-missing-info", f"-l{libdir}", *files,
                    cwd=scratch)
    return found.strip().partition("=")[2].split(", ")


def make(package: Package, files: list[str], usr: str, libdir: str, version: str,
         out: str) -> str:
    """Makes a package with `files`, which are paths below `usr`. Returns its path."""
    architecture = run("dpkg", "--print-architecture").strip()
    with tempfile.TemporaryDirectory() as root:
        os.chmod(root, 0o755)
        for path in files:
            target = os.path.join(root, "usr", path)
            os.makedirs(os.path.dirname(target), exist_ok=True)
            shutil.copy2(os.path.join(usr, path), target, follow_symlinks=False)
        binaries = [os.path.join(usr, path) for path in files
                    if re.search(r"^bin/|\.so\.\d+\.\d+\.\d+$", path)
                    and not os.path.islink(os.path.join(usr, path))]
        depends = package.depends + shared_library_packages(binaries, os.path.join(usr, libdir))
        size = sum(os.lstat(os.path.join(usr, path)).st_size for path in files)
        fields = {
            "Package": package.name, "Version": version, "Architecture": architecture,
            "Section": package.section, "Priority": "optional",
            "Maintainer": "The authors of Hawser <hawser@localhost>",
            "Installed-Size": str(size // 1024 + 1), "Depends": ", ".join(depends),
            "Recommends": ", ".join(package.recommends), "Description": package.description,
        }
        os.mkdir(os.path.join(root, "DEBIAN"))
        with open(os.path.join(root, "DEBIAN/control"), "w", encoding="utf-8") as file:
            file.writelines(f"{name}: {value}\n" for name, value in fields.items() if value)
        path = os.path.join(out, f"{package.name}_{version}_{architecture}.deb")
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
            text = install_files.with_installed_links(text, source, names)
        installation.write(f"share/hawser/{name}", text)


def make_all(built: str, out: str, build: str) -> list[str]:
    """Makes all packages in the directory `out` and returns their paths."""
    libdir = "lib/" + run("gcc", "-print-multiarch").strip()
    with tempfile.TemporaryDirectory() as stage:
        usr = os.path.join(stage, "usr")
        installation = install_files.install(built, usr, libdir)
        install_operating_files(installation)
        # dpkg knows which files are installed.
        os.remove(os.path.join(usr, libdir, "cmake/hawser/files.txt"))
        left = [path for path in installation.installed if not path.endswith("/files.txt")]
        version = debian_version(installation.version, build)
        made = []
        for package in packages(installation.soversion, installation.c_soversion, version, libdir):
            files = [path for path in left
                     if any(fnmatch.fnmatch(path, pattern) for pattern in package.paths)]
            left = [path for path in left if path not in files]
            made.append(make(package, files, usr, libdir, version, out))
    return made


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--built", required=True)
    parser.add_argument("--out", required=True)
    parser.add_argument("--build", default="", help="a number that increases with every commit")
    arguments = parser.parse_args()
    if shutil.which("dpkg-shlibdeps") is None:
        sys.exit("error: dpkg-shlibdeps not found; run: apt-get install dpkg-dev")
    for path in make_all(arguments.built, arguments.out, arguments.build):
        print(f"made {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
