"""Builds Hawser and the member programs from a source tree."""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import toolchains

ROOT = Path(__file__).resolve().parents[2]
NEWEST_ETCD, NEWEST_ETCD_VERSION = "go.etcd.io/etcd/server/v3", "v3.7.5"
ETCD_MAIN = f"""package main

import "os"
import "{NEWEST_ETCD}/etcdmain"

func main() {{ etcdmain.Main(os.Args) }}
"""


def run(*command: object, cwd: Path = ROOT, env: dict[str, str] | None = None) -> str:
    """Returns the output of a command. Ends the program if the command fails."""
    words = [str(word) for word in command]
    done = subprocess.run(words, cwd=cwd, env=env, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}this command has failed in {cwd}: {' '.join(words)}")
    return done.stdout


def make_etcd_module(directory: Path, prefix: str) -> dict[str, str]:
    """Makes a module with the newest etcd, as docs/etcd.md does. Returns the variables for Go."""
    # With -trimpath, the builds of the dependencies do not depend on the directory.
    environment = {**toolchains.later_go_environment(prefix), "GOFLAGS": "-trimpath",
                   "CPATH": f"{prefix}/include", "LIBRARY_PATH": f"{prefix}/lib"}
    directory.mkdir(exist_ok=True)
    (directory / "main.go").write_text(ETCD_MAIN)
    run("sh", "-ec", f"exec 2>&1; go mod init etcd; go get {NEWEST_ETCD}@{NEWEST_ETCD_VERSION}; "
        "go mod tidy; go mod vendor", cwd=directory, env=environment)
    return environment


class Build:
    """An installation of Hawser from a source tree, and the member programs that use it."""

    def __init__(self, sources: Path, directory: Path, prefix: Path | None = None) -> None:
        self.sources = sources
        self.directory = directory
        self.prefix = prefix or directory / "prefix"
        self._environment = toolchains.environment_for(str(self.prefix))

    def member(self, raft: str, transport: str = "hawser") -> Path:
        # etcd has only the transport with which it was built.
        return self.directory / (f"{raft}_own" if "etcd" in raft and transport == "own" else raft)

    def install(self) -> None:
        run(self.sources / "tools/install", self.prefix)

    def build_member(self, raft: str, transport: str = "hawser") -> None:
        member = self.member(raft, transport)
        print(f"== building {member}", flush=True)
        if raft == "hashicorp":
            self._build_hashicorp(member)
        elif raft == "etcd":
            self._build_etcd(member, transport == "hawser", self.directory,
                             toolchains.etcd_environment(str(self.prefix)))
        elif raft == "newest_etcd":
            with tempfile.TemporaryDirectory() as module:
                self._build_etcd(member, transport == "hawser", Path(module),
                                 make_etcd_module(Path(module), str(self.prefix)))
        elif raft == "libraft":
            self._compile(member, raft, ["hawser-raft"], [])
        elif raft == "raft-network":
            self._compile(member, "raft_network", ["hawser-raft-network"], ["-pthread"])
        elif raft == "nuraft":
            self._compile(member, raft, [], [*(toolchains.flags_for_nuraft() or []), "-lnuraft",
                                             "-lssl", "-lcrypto", "-pthread"])
        else:
            self._build_crate(member, f"{raft}-member")

    def _compile(self, member: Path, raft: str, packages: list[str], flags: list[str]) -> None:
        hawser = run("pkg-config", "--cflags", "--libs", "hawser-admin", *packages,
                     env=self._environment).split()
        run("g++", "-std=c++17", "-I.", f"tests/situations/{raft}/member.cc", "-o", member, *flags,
            *hawser, cwd=self.sources, env=self._environment)

    def _build_hashicorp(self, member: Path) -> None:
        environment = toolchains.go_environment(str(self.prefix))
        run(toolchains.later_go(environment), "build", "-ldflags=-w", "-o", member, ".",
            cwd=self.sources / "tests/situations/hashicorp", env=environment)

    def _build_etcd(self, member: Path, over_hawser: bool, module: Path,
                    environment: dict[str, str]) -> None:
        files = sorted(self.sources.glob("tests/situations/etcd/*.go"))
        script = self.sources / "adapters/etcd/overlay.py"
        replaced = json.loads(run(script, *files, cwd=module, env=environment))["Replace"]
        if not over_hawser:
            replaced = {str(file): replaced[str(file)] for file in files}
        overlay = self.directory / "overlay.json"
        overlay.write_text(json.dumps({"Replace": replaced}))
        run("go", "build", *toolchains.ETCD_BUILD_FLAGS, "-overlay", overlay, "-o", member, *files,
            cwd=module, env=environment)

    def _build_crate(self, member: Path, name: str) -> None:
        environment = toolchains.cargo_environment(str(self.prefix))
        workspace = self.sources / "tests/situations"
        with toolchains.cargo_target(str(workspace), environment):
            run("cargo", "build", "--workspace", "--bin", name,
                cwd=workspace, env=environment)
            member.unlink(missing_ok=True)
            shutil.copy(Path(toolchains.CARGO_TARGET, "debug", name), member)
