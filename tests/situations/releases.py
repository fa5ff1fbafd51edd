#!/usr/bin/env python3
"""Builds the last release from the history of the repository, with its member of each Raft.

    tests/situations/releases.py RAFT...
    tests/situations/releases.py --check

The build stays in the user's cache. --check builds nothing. It is an error only in CI, which must
skip no test, if the repository lacks the release.
"""

import hashlib
import os
import subprocess
import sys
from pathlib import Path

import toolchains
from builds import ROOT, Build, run

# The commit of the release beside which the tests run members.
LAST_RELEASE = "0093467a"

RAFTS = ("hashicorp", "etcd", "libraft", "nuraft", "openraft", "raft-network", "raft-rs")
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
    return Build(directory / "sources", directory)


def describe_lack(commit: str) -> str:
    return f"the repository lacks the commit {commit}; a shallow clone needs git fetch --unshallow"


def _library_of_nuraft() -> list[Path]:
    """Returns the files that the linker takes for NuRaft."""
    trace = run("g++", "-shared", "-o", os.devnull, "-Wl,--trace",
                *(toolchains.flags_for_nuraft() or []), "-lnuraft")
    return [Path(line) for line in trace.splitlines() if "/libnuraft." in line]


def digest_of_member(raft: str) -> str:
    """Returns a digest of what a member program is built from, apart from the release."""
    paths = [ROOT / name for name in SCRIPTS]
    if raft == "nuraft":
        paths += _library_of_nuraft()
    digest = hashlib.sha256()
    for path in paths:
        digest.update(path.read_bytes())
    if raft == "nuraft":
        digest.update(str(toolchains.flags_for_nuraft()).encode())
    return digest.hexdigest()


def _install(release: Build) -> None:
    print(f"== building the earlier release in {release.directory}", flush=True)
    release.sources.mkdir(parents=True, exist_ok=True)
    run("bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -x -m -C "$1"',
        release.directory.name, release.sources)
    with open(release.sources / ".bazelrc", "a", encoding="utf-8") as options:
        options.write(QUICK_BUILD)
    release.install()
    run("bazel", "clean", "--expunge", cwd=release.sources)


def build(release: Build, rafts: list[str]) -> None:
    """Installs a release once, and builds the member programs that are missing or outdated."""
    installed = release.directory / "installed"
    with toolchains.locked(str(release.directory.parent)):
        if not installed.exists():
            _install(release)
            installed.touch()
        for raft in rafts:
            built_from, digest = release.directory / f"{raft}.digest", digest_of_member(raft)
            if not built_from.exists() or built_from.read_text(encoding="ascii") != digest:
                release.build_member(raft)
                built_from.write_text(digest, encoding="ascii")


def main() -> None:
    rafts = [word for word in sys.argv[1:] if word != "--check"]
    if unknown := set(rafts) - set(RAFTS):
        sys.exit(f"unknown Raft {min(unknown)}; there are: {', '.join(RAFTS)}")
    rafts = [raft for raft in rafts
             if raft != "nuraft" or toolchains.flags_for_nuraft() is not None]
    release = find(LAST_RELEASE)
    if not release:
        print(f"No test can run the last release: {describe_lack(LAST_RELEASE)}", flush=True)
        if os.environ.get("CI"):
            sys.exit("CI needs the whole history, because it must not skip these tests.")
    elif rafts:
        build(release, rafts)


if __name__ == "__main__":
    main()
