"""Checks the adapter, and builds Debian's etcd over Hawser.

For the directory thorough_programs, builds etcd's own tests and the adapter's with the race
detector instead. For newest_programs, builds the newest supported etcd.
"""

import glob
import json
import os
import shutil
import sys
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402
from builds import NEWEST_ETCD, Build, make_etcd_module  # noqa: E402

DEBIAN = "/usr/share/gocode/src/go.etcd.io/etcd"
# The directories of etcd 3.5 are modules.
MODULES = os.path.exists(f"{DEBIAN}/server/main.go")
DEBIAN_SERVER = "go.etcd.io/etcd/server" if MODULES else "go.etcd.io/etcd"
GO_TESTS = sorted(glob.glob(os.path.abspath("tests/adapters/etcd/*_test.go")))
PUTS = os.path.abspath("tests/adapters/etcd/puts.go")


class Etcd:
    """The sources of a version of etcd, with the adapter in its package rafthttp."""

    def __init__(self, server: str, directory: str, environment: dict[str, str]) -> None:
        self.package = f"{server}/etcdserver/api/rafthttp"
        self.snap = f"{server}/etcdserver/api/snap"
        self._directory, self._environment = directory, environment
        self._files: dict[str, str] = {}

    def run(self, *command: str, **variables: str) -> str:
        return installed.run(command, cwd=self._directory, env={**self._environment, **variables})

    def go(self, command: str, *arguments: str) -> None:
        self.run("go", command, *toolchains.ETCD_BUILD_FLAGS, "-overlay=overlay.json", *arguments)

    def directory_of(self, package: str) -> str:
        return self.run("go", "list", "-f={{.Dir}}", package).strip()

    def write_overlay(self, *tests: str) -> None:
        """Writes the overlay, which also adds `tests` to the package."""
        self._files = json.loads(self.run(os.path.abspath("adapters/etcd/overlay.py"), PUTS,
                                          *tests))["Replace"]
        directory = self.directory_of(self.package)
        for path in tests:
            target = os.path.join(directory, "hawser_" + os.path.basename(path))
            self._files[target] = self._files.pop(path)
        Path(self._directory, "overlay.json").write_text(json.dumps({"Replace": self._files}))

    def copy_overlay(self, package: str, directory: str) -> None:
        """Copies what the overlay has for a package, because the linters cannot read an overlay."""
        os.makedirs(directory, exist_ok=True)
        original = self.directory_of(package)
        for target, source in self._files.items():
            if source and os.path.dirname(target) == original:
                shutil.copy(source, os.path.join(directory, os.path.basename(target)))

    def build(self, out: str, main: str) -> None:
        self.go("build", "-o", f"{out}/server", main)
        self.go("build", "-o", f"{out}/puts", PUTS)
        self.run("go", "build", *toolchains.ETCD_BUILD_FLAGS, "-o", f"{out}/official", main)


def debian_etcd(scratch: str, prefix: str) -> Etcd:
    if not os.path.isdir(DEBIAN):
        sys.exit("not installed: golang-etcd-server-dev (tools/setup --tests)")
    etcd = Etcd(DEBIAN_SERVER, scratch, toolchains.etcd_environment(prefix))
    etcd.write_overlay(*GO_TESTS)
    return etcd


def build_debian(out: str, scratch: str, prefix: str) -> None:
    etcd = debian_etcd(scratch, prefix)
    shutil.copytree(etcd.directory_of(etcd.snap), f"{scratch}/vet/src/{etcd.snap}")
    for package in (etcd.package, etcd.snap):
        etcd.copy_overlay(package, f"{scratch}/vet/src/{package}")
    etcd.run("go", "vet", *toolchains.ETCD_BUILD_FLAGS, etcd.package,
             GOPATH=f"{scratch}/vet:/usr/share/gocode")
    etcd.build(out, DEBIAN_SERVER)
    etcd.go("test", "-c", "-vet=off", "-o", f"{out}/transport_test", etcd.package)
    Build(Path.cwd(), Path(out), Path(prefix)).build_member("etcd")


def build_thorough(out: str, scratch: str, prefix: str) -> None:
    etcd = debian_etcd(scratch, prefix)
    etcd.go("test", "-c", "-race", "-vet=off", "-o", f"{out}/transport_test", etcd.package)
    etcd.go("test", "-c", "-vet=off", "-o", f"{out}/integration_test",
            f"go.etcd.io/etcd/{'tests/' if MODULES else ''}integration")


def build_newest(out: str, directory: str, prefix: str) -> None:
    os.makedirs(out, exist_ok=True)
    environment = make_etcd_module(Path(directory), prefix)
    etcd = Etcd(NEWEST_ETCD, directory, environment)
    etcd.write_overlay()
    etcd.build(out, ".")
    etcd.copy_overlay(etcd.package, f"{directory}/rafthttp")
    etcd.copy_overlay(etcd.snap, etcd.directory_of(etcd.snap))
    etcd.run(toolchains.staticcheck(environment), "./rafthttp")


if __name__ == "__main__":
    with installed.temporary_installation() as (temporary, installation):
        if os.path.basename(sys.argv[1]) == "newest_programs":
            build_newest(sys.argv[1], f"{temporary}/newest", installation)
        elif os.path.basename(sys.argv[1]) == "thorough_programs":
            build_thorough(sys.argv[1], temporary, installation)
        else:
            build_debian(sys.argv[1], temporary, installation)
