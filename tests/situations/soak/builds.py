"""Builds the programs of the soak, from this checkout and from an earlier release."""

import hashlib
import os
import shutil
import sys
from pathlib import Path

import releases
import toolchains
from builds import ROOT, Build, run
from driver.member import Program
from soak import groups
from soak.rafts import RAFTS
from soak.site import Programs

# The part of tools/test whose packages a member needs.
PACKAGE_GROUPS = {"hashicorp": "go", "openraft": "rust", "raft-rs": "rust", "nuraft": "nuraft",
                  "etcd": "etcd", "libraft": "libraft", "raft-network": "libraft"}
# Over the stock transport of etcd 3.4, a former leader can stay behind for good on a slow link.
MEMBERS_FOR_MOVES = {"etcd": "newest_etcd"}


def has_nuraft() -> bool:
    try:
        return toolchains.flags_for_nuraft() is not None
    except ValueError as error:
        sys.exit(f"tools/soak: {error}")


def build_card(card: Path) -> None:
    run("bazel", "build", "--config=opt", f"//tools/card:{card.name}")
    built = Path(run("bazel", "info", "--config=opt", "bazel-bin").strip(), "tools/card")
    card.unlink(missing_ok=True)
    shutil.copy(built / card.name, card)


def programs_of(rafts: list[str], transport: str, earlier: str,
                is_built: bool) -> dict[str, Programs]:
    """Returns the programs for each Raft, and builds them unless `is_built`."""
    checkout = hashlib.sha256(os.fsencode(ROOT)).hexdigest()[:12]
    current = Build(ROOT, Path(toolchains.CACHE) / "soak" / f"checkout_{checkout}")
    card = current.directory / "libhawser_card.so" if transport == "hawser" else None
    members = [*rafts, *filter(None, map(MEMBERS_FOR_MOVES.get, rafts))]
    # These members have a stock transport.
    adapted = [raft for raft in members if raft not in RAFTS or not RAFTS[raft].has_shards]
    wants_release = transport == "hawser" and earlier != "none"
    release = releases.find(earlier) if wants_release else None
    if wants_release and not release and earlier != releases.LAST_RELEASE:
        sys.exit(f"tools/soak: --earlier: the repository has no commit {earlier}")

    def own(raft: str) -> Path | None:
        return current.member(raft, "own") if transport == "hawser" and raft in adapted else None

    if not is_built:
        if wants_release and not release:
            print(f"No member runs an earlier release: {releases.describe_lack(earlier)}")
        parts = sorted({"libraft", *(PACKAGE_GROUPS[raft] for raft in rafts)})  # For openssl.
        print(run("tools/setup", "--for", *parts), end="", flush=True)
        current.install()
        if card:
            build_card(card)
        if release:
            releases.build(release, members)
        for raft in members:
            current.build_member(raft, transport)
            if transport == "hawser":
                groups.build_program(current, raft)
            if own(raft) not in (None, current.member(raft, transport)):
                current.build_member(raft, "own")

    def program(build: Build, raft: str) -> Program:
        return Program(build.prefix, build.member(raft, transport), transport)

    def programs(raft: str) -> Programs:
        return Programs(program(current, raft), program(release, raft) if release else None, card,
                        groups.program_of(current, raft) if transport == "hawser" else None,
                        own(raft),
                        programs(MEMBERS_FOR_MOVES[raft]) if raft in MEMBERS_FOR_MOVES else None)

    return {raft: programs(raft) for raft in rafts}
