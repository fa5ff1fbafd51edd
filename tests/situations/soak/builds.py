"""Builds Hawser and the member programs, from this checkout and from an earlier release."""

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

import toolchains
from member import Program
from soak.trial import Programs

LAST_RELEASE = "b5172b0"
ROOT = Path(__file__).resolve().parents[3]
CACHE = Path(toolchains.CACHE)

# The part of tools/test whose packages a member needs.
PACKAGE_GROUPS = {"hashicorp": "go", "openraft": "rust", "raft-rs": "rust", "nuraft": "nuraft",
                  "etcd": "etcd", "libraft": "libraft"}
# With an earlier release, these parts of the member programs come from this checkout.
MEMBER_SOURCES = ("tests/situations", "examples/many_groups", "bench/openraft")
WORKSPACE_FILES = ("adapters/rust/Cargo.toml", "adapters/rust/Cargo.lock")


def _run(*command: object, cwd: Path = ROOT, env: dict[str, str] | None = None) -> str:
    """Returns the output of a command. Ends the program if the command fails."""
    words = [str(word) for word in command]
    done = subprocess.run(words, cwd=cwd, env=env, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}tools/soak: this command has failed in {cwd}: {' '.join(words)}")
    return done.stdout


def has_nuraft() -> bool:
    try:
        return toolchains.flags_for_nuraft() is not None
    except ValueError as error:
        sys.exit(f"tools/soak: {error}")


class Build:
    """An installation of Hawser from a source tree, and the member programs that use it."""

    def __init__(self, sources: Path, directory: Path) -> None:
        self.sources = sources
        self.directory = directory
        self.prefix = directory / "prefix"
        self._environment = toolchains.environment_for(str(self.prefix))

    def program(self, raft: str, transport: str) -> Program:
        # etcd has only the transport with which it was built.
        name = "etcd_own" if (raft, transport) == ("etcd", "own") else raft
        return Program(self.prefix, self.directory / name, transport)

    def install(self) -> None:
        _run(self.sources / "tools/install", self.prefix)

    def build_member(self, raft: str, transport: str) -> None:
        member = self.program(raft, transport).path
        print(f"== soak: building {member}", flush=True)
        if raft == "hashicorp":
            self._build_hashicorp(member)
        elif raft == "etcd":
            self._build_etcd(member, transport == "hawser")
        elif raft == "libraft":
            self._compile(member, raft, ["hawser-raft"], [])
        elif raft == "nuraft":
            self._compile(member, raft, [], [*(toolchains.flags_for_nuraft() or []), "-lnuraft",
                                             "-lssl", "-lcrypto", "-pthread"])
        else:
            self._build_crate(member, f"{raft}-member")

    def _compile(self, member: Path, raft: str, packages: list[str], flags: list[str]) -> None:
        hawser = _run("pkg-config", "--cflags", "--libs", "hawser-admin", *packages,
                      env=self._environment).split()
        _run("g++", "-std=c++17", "-I.", f"tests/situations/{raft}/member.cc", "-o", member, *flags,
             *hawser, cwd=self.sources, env=self._environment)

    def _build_hashicorp(self, member: Path) -> None:
        environment = toolchains.go_environment(str(self.prefix))
        _run(toolchains.later_go(environment), "build", "-ldflags=-w", "-o", member, ".",
             cwd=self.sources / "tests/situations/hashicorp", env=environment)

    def _build_etcd(self, member: Path, over_hawser: bool) -> None:
        environment = toolchains.etcd_environment(str(self.prefix))
        files = sorted(self.sources.glob("tests/situations/etcd/*.go"))
        flags: list[object] = list(toolchains.ETCD_BUILD_FLAGS)
        if over_hawser:
            overlay = self.directory / "overlay.json"
            overlay.write_text(
                _run(self.sources / "adapters/etcd/overlay.py", *files, env=environment))
            flags += ["-overlay", overlay]
        _run("go", "build", *flags, "-o", member, *files, cwd=self.directory, env=environment)

    def _build_crate(self, member: Path, name: str) -> None:
        environment = toolchains.cargo_environment(str(self.prefix))
        workspace = self.sources / "adapters/rust"
        with toolchains.cargo_target(str(workspace), environment):
            _run("cargo", "build", "--workspace", "--features=alpha", "--bin", name, cwd=workspace,
                 env=environment)
            member.unlink(missing_ok=True)
            shutil.copy(Path(toolchains.CARGO_TARGET, "debug", name), member)


def _release(commit: str) -> Build | None:
    """Returns the build of a commit, or None if the checkout has no history."""
    found = subprocess.run(["git", "rev-parse", "--quiet", "--verify", f"{commit}^{{commit}}"],
                           cwd=ROOT, capture_output=True, text=True, check=False)
    if found.returncode == 0:
        directory = CACHE / "soak" / found.stdout.strip()
        return Build(directory / "sources", directory)
    if commit != LAST_RELEASE:
        sys.exit(f"tools/soak: --earlier: the repository has no commit {commit}")
    return None


def _digest_of_members() -> str:
    digest = hashlib.sha256()
    for name in MEMBER_SOURCES:
        for path in sorted((ROOT / name).rglob("*")):
            if path.suffix in (".cc", ".h", ".go", ".mod", ".rs", ".toml") and path.is_file():
                digest.update(path.read_bytes())
    return digest.hexdigest()


def _build_release(release: Build, rafts: list[str]) -> None:
    """Installs a release once, and builds the member programs of this checkout with it."""
    installed = release.directory / "installed"
    if not installed.exists():
        print(f"== soak: building the earlier release in {release.directory}", flush=True)
        release.sources.mkdir(parents=True, exist_ok=True)
        _run("bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -x -C "$1"',
             release.directory.name, release.sources)
        release.install()
        _run("bazel", "shutdown", cwd=release.sources)
        installed.touch()
    for name in MEMBER_SOURCES:
        shutil.rmtree(release.sources / name)
        shutil.copytree(ROOT / name, release.sources / name, symlinks=True,
                        ignore=shutil.ignore_patterns("target"))
    for name in WORKSPACE_FILES:
        shutil.copy2(ROOT / name, release.sources / name)
    digest = _digest_of_members()
    for raft in rafts:
        built_from = release.directory / f"{raft}.digest"
        if not built_from.exists() or built_from.read_text(encoding="ascii") != digest:
            release.build_member(raft, "hawser")
            built_from.write_text(digest, encoding="ascii")


def _build_card(card: Path) -> None:
    _run("bazel", "build", "--config=opt", f"//bench/card:{card.name}")
    built = Path(_run("bazel", "info", "--config=opt", "bazel-bin").strip(), "bench/card")
    card.unlink(missing_ok=True)
    shutil.copy(built / card.name, card)


def programs_of(rafts: list[str], transport: str, earlier: str,
                is_built: bool) -> dict[str, Programs]:
    """Returns the programs for each Raft, and builds them unless `is_built`."""
    checkout = hashlib.sha256(os.fsencode(ROOT)).hexdigest()[:12]
    current = Build(ROOT, CACHE / "soak" / f"checkout_{checkout}")
    card = current.directory / "libhawser_card.so" if transport == "hawser" else None
    wants_release = transport == "hawser" and earlier != "none"
    release = _release(earlier) if wants_release else None
    if not is_built:
        if wants_release and not release:
            print(f"No member runs an earlier release, because the repository lacks {earlier}.")
        groups = sorted({"libraft", *(PACKAGE_GROUPS[raft] for raft in rafts)})  # For openssl.
        print(_run("tools/setup", "--for", *groups), end="", flush=True)
        current.install()
        if card:
            _build_card(card)
        if release:
            _build_release(release, rafts)
        for raft in rafts:
            current.build_member(raft, transport)
    return {raft: Programs(current.program(raft, transport),
                           release.program(raft, transport) if release else None, card)
            for raft in rafts}
