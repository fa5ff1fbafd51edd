#!/usr/bin/env python3
"""Builds earlier releases from the history of the repository, with a member of each Raft.

    tests/situations/releases.py RAFT...
    tests/situations/releases.py --check

The builds stay in the user's cache. The member programs are those of this checkout. --check builds
nothing. A release that the repository lacks is an error only in CI, which must skip no test.
"""

import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

import toolchains
from builds import ROOT, Build, run

# The releases beside which the tests run members, oldest first.
COMMITS = ("03f2413", "b5172b0", "d159e3a", "07df42e", "d4b0b50", "10e9216", "9c7ecf4")
# This release has no forms for raft-rs, and its adapter for openraft has no fast elections.
OLDEST = COMMITS[0]
# These releases support only an alpha of openraft.
CRATE_FEATURES = {OLDEST: "alpha,old-adapter", "b5172b0": "alpha"}
# Up to this release, the adapter needs get_extra_flags, which NuRaft 3.0.0 lacks.
LAST_WITHOUT_NURAFT_3_0 = "d159e3a"

MEMBER_SOURCES = ("tests/situations", "examples/many_groups")
# The member of openraft shares this file with the adapter.
PACE = "adapters/rust/hawser-openraft/src/pace.rs"
# The example for raft-rs is its adapter, and needs the crate of its own time. This commit has
# that of b5172b0, with the options that a member sets. Later releases have their own.
EXAMPLE, EXAMPLE_COMMIT = "examples/many_groups/src", "72ba95b"
# The files and directories of this checkout from which the member of each Raft is built.
_HEADERS = ("tests/situations/entries.h", "tests/situations/member.h")
_CRATES = ("tests/situations/openraft", "tests/situations/raft_rs", "examples/many_groups",
           PACE, "tests/situations/Cargo.lock", "tests/situations/Cargo.toml")
INPUTS = {"hashicorp": ("tests/situations/hashicorp",),
          "etcd": ("tests/situations/etcd", "adapters/etcd/overlay.py"),
          "libraft": ("tests/situations/libraft", *_HEADERS),
          "nuraft": ("tests/situations/nuraft", *_HEADERS),
          "openraft": _CRATES, "raft-rs": _CRATES}
SCRIPTS = tuple(f"tests/situations/{name}.py" for name in ("builds", "releases", "toolchains"))
# Optimizing would take most of the time of the build. Only checksums and the codec need it.
QUICK_BUILD = """
build:opt --define=lto=no --define=precompiled_headers=yes --copt=-O0 --copt=-g0
build:opt --copt=-U_FORTIFY_SOURCE --per_file_copt=^//(codec|transport/transfers):@-O1
"""


def find(commit: str) -> Build | None:
    """Returns the build of a commit, or None if the repository lacks the commit."""
    found = subprocess.run(["git", "rev-parse", "--quiet", "--verify", f"{commit}^{{commit}}"],
                           cwd=ROOT, capture_output=True, text=True, check=False)
    if found.returncode != 0:
        return None
    directory = Path(toolchains.CACHE, "releases", found.stdout.strip())
    release = Build(directory / "sources", directory)
    release.crate_features = CRATE_FEATURES.get(directory.name[:len(OLDEST)], "")
    return release


def describe_lack(commit: str) -> str:
    return f"the repository lacks the commit {commit}; a shallow clone needs git fetch --unshallow"


def _is_ancestor(commit: str, later: str) -> bool:
    return subprocess.run(["git", "merge-base", "--is-ancestor", commit, later], cwd=ROOT,
                          capture_output=True, check=False).returncode == 0


def _nuraft_has_extra_flags() -> bool:
    return "get_extra_flags" in run("g++", "-std=c++17", "-E", "-xc++", os.devnull,
                                    *(toolchains.flags_for_nuraft() or []),
                                    "-include", "libnuraft/req_msg.hxx")


def can_run(commit: str, raft: str) -> bool:
    if raft == "nuraft":
        return not _is_ancestor(commit, LAST_WITHOUT_NURAFT_3_0) or _nuraft_has_extra_flags()
    return raft != "raft-rs" or not commit.startswith(OLDEST)


def _library_of_nuraft() -> list[Path]:
    """Returns the files that the linker takes for NuRaft."""
    trace = run("g++", "-shared", "-o", os.devnull, "-Wl,--trace",
                *(toolchains.flags_for_nuraft() or []), "-lnuraft")
    return [Path(line) for line in trace.splitlines() if "/libnuraft." in line]


def digest_of_member(raft: str) -> str:
    """Returns a digest of what a member program is built from, apart from the release."""
    suffixes = (".cc", ".h", ".go", ".mod", ".sum", ".rs", ".proto", ".toml")
    paths = _library_of_nuraft() if raft == "nuraft" else []
    for top in (ROOT / name for name in (*INPUTS[raft], *SCRIPTS)):
        paths += [top] if top.is_file() else sorted(
            path for path in top.rglob("*") if path.suffix in suffixes and path.is_file())
    digest = hashlib.sha256()
    for path in paths:
        digest.update(path.read_bytes())
    if raft == "nuraft":
        digest.update(str(toolchains.flags_for_nuraft()).encode())
    return digest.hexdigest()


def _extract(commit: str, path: str, directory: Path) -> None:
    run("bash", "-o", "pipefail", "-c", 'git archive "$0" "$1" | tar -x -m -C "$2"', commit, path,
        directory)


def _install(release: Build) -> None:
    print(f"== building the earlier release in {release.directory}", flush=True)
    release.sources.mkdir(parents=True, exist_ok=True)
    _extract(release.directory.name, ".", release.sources)
    with open(release.sources / ".bazelrc", "a", encoding="utf-8") as options:
        options.write(QUICK_BUILD)
    release.install()
    run("bazel", "clean", "--expunge", cwd=release.sources)


def _commit_of_example(commit: str) -> str:
    return EXAMPLE_COMMIT if _is_ancestor(commit, EXAMPLE_COMMIT) else commit


def _copy_members(release: Build) -> None:
    """Puts the member programs of this checkout into the source tree of a release."""
    sources = release.sources
    for name in MEMBER_SOURCES:
        shutil.rmtree(sources / name, ignore_errors=True)
        shutil.copytree(ROOT / name, sources / name, symlinks=True,
                        ignore=shutil.ignore_patterns("target"))
    if not (sources / PACE).exists():
        shutil.copy2(ROOT / PACE, sources / PACE)
    if can_run(release.directory.name, "raft-rs"):
        _extract(_commit_of_example(release.directory.name), EXAMPLE, sources)
    else:
        manifest = sources / "tests/situations/Cargo.toml"
        manifest.write_text(manifest.read_text(encoding="utf-8").replace(', "raft_rs"', ""),
                            encoding="utf-8")


def build(release: Build, rafts: list[str]) -> None:
    """Installs a release once, and builds the member programs that have changed."""
    installed = release.directory / "installed"
    with toolchains.locked(str(release.directory.parent)):
        if not installed.exists():
            _install(release)
            installed.touch()
        _copy_members(release)
        for raft in rafts:
            built_from, digest = release.directory / f"{raft}.digest", digest_of_member(raft)
            if not built_from.exists() or built_from.read_text(encoding="ascii") != digest:
                release.build_member(raft)
                built_from.write_text(digest, encoding="ascii")


def main() -> None:
    rafts = [word for word in sys.argv[1:] if word != "--check"]
    if unknown := set(rafts) - INPUTS.keys():
        sys.exit(f"unknown Raft {min(unknown)}; there are: {', '.join(INPUTS)}")
    rafts = [raft for raft in rafts
             if raft != "nuraft" or toolchains.flags_for_nuraft() is not None]
    for commit in COMMITS:
        release = find(commit)
        if not release:
            print(f"No test can run an earlier release: {describe_lack(commit)}", flush=True)
            if os.environ.get("CI"):
                sys.exit("CI needs the whole history, because it must not skip these tests.")
        elif possible := [raft for raft in rafts if can_run(commit, raft)]:
            build(release, possible)


if __name__ == "__main__":
    main()
