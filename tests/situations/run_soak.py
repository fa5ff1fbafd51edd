#!/usr/bin/env python3
"""Runs clusters of each Raft through random commands and faults, and compares every byte.

See docs/soak.md.
"""

import argparse
import itertools
import os
import random
import shlex
import sys
import time
from functools import partial
from pathlib import Path
from typing import Iterator

import network
import side_by_side
import toolchains
import waiting
from member import Program
from soak import builds, groups
from soak.plan import plan_of
from soak.rafts import RAFTS, Raft
from soak.trial import Programs, Tally, Trial
from waiting import Broken, Crashed

# etcd and hashicorp/raft look for the end of a follower's valid log entry by entry, and send a
# whole append for each step.
PATIENCE_S = 150


def command_for(raft: Raft, seed: int, arguments: argparse.Namespace) -> str:
    """Returns the command that begins with the cluster of this seed."""
    words = ["tools/soak", raft.name, "--seed", seed]
    if arguments.transport == "own":
        words += ["--transport", "own"]
    if arguments.earlier != builds.LAST_RELEASE:
        words += ["--earlier", arguments.earlier]
    if arguments.built:
        words += ["--built", *arguments.built]
    if arguments.own:
        words += ["--own", arguments.own]
    return shlex.join(map(str, words))


def soak_groups(raft: Raft, programs: Programs, seed: int, arguments: argparse.Namespace) -> None:
    assert programs.groups
    print(f"{raft.name} seed {seed}: many groups", flush=True)
    try:
        groups.run_seed(raft.name, programs.groups, programs.current.prefix, seed)
    except Broken as broken:
        raise Broken(f"{broken}\n"
                     f"    To repeat the run: {command_for(raft, seed, arguments)}") from None


def soak(raft: Raft, programs: Programs, arguments: argparse.Namespace) -> Iterator[Tally]:
    """Runs the clusters of one seed after the other, until the time is over or one fails."""
    begin = time.monotonic()
    deadline = begin + 60 * arguments.minutes
    for seed in itertools.count(arguments.seed):
        trial = Trial(plan_of(raft, seed), programs)
        over = "" if arguments.transport == "hawser" else "its own transport, with the faults of "
        print(f"{raft.name} seed {seed}: {over}{trial.plan}", flush=True)
        keep_files = False
        try:
            trial.run(deadline)
        except Broken as broken:
            fault = isinstance(broken, Crashed) and trial.crash_of_raft()
            if fault and time.monotonic() < deadline + PATIENCE_S:
                print(f"    This cluster has met a fault of {raft.name}: {fault}", flush=True)
                continue
            keep_files = True
            raise Broken(
                f"after {(time.monotonic() - begin) / 60:.1f} minutes: {broken}\n"
                f"    The logs of the members and faults.log are in {trial.directory}.\n"
                f"    To repeat the run: {command_for(raft, seed, arguments)}") from None
        except KeyboardInterrupt:
            print(f"    {raft.name} was interrupted after: {trial.last_note}", flush=True)
            raise
        finally:
            trial.close(keep_files)
        yield trial.tally()
        if programs.groups and seed % groups.SEED_STEP == 0:
            soak_groups(raft, programs, seed, arguments)
        if time.monotonic() > deadline:
            return


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(prog="tools/soak", description=__doc__)
    parser.add_argument("rafts", nargs="*", metavar="RAFT",
                        help=f"{', '.join(RAFTS)}; by default all")
    parser.add_argument("--minutes", type=float, default=3, metavar="N",
                        help="for each Raft (default: 3)")
    parser.add_argument("--seed", type=int, metavar="N",
                        help="of the first cluster (default: a new one)")
    parser.add_argument("--transport", choices=("hawser", "own"), default="hawser",
                        help="own: without Hawser, to tell the Raft's faults from Hawser's")
    parser.add_argument("--jobs", type=int, default=1, metavar="N",
                        help="how many Rafts run at a time (default: 1)")
    parser.add_argument("--earlier", default=builds.LAST_RELEASE, metavar="COMMIT",
                        help="the release that one member of some clusters runs, or none "
                             f"(default: {builds.LAST_RELEASE})")
    parser.add_argument("--built", nargs=2, type=path, metavar=("PREFIX", "MEMBER"),
                        help="builds nothing, and runs this installation and member of one Raft")
    parser.add_argument("--own", type=path, metavar="MEMBER",
                        help="with --built: the member with which hashicorp or etcd leaves Hawser")
    arguments = parser.parse_intermixed_args()
    if unknown := set(arguments.rafts) - RAFTS.keys():
        parser.error(f"unknown Raft {min(unknown)}; there are: {', '.join(RAFTS)}")
    if not arguments.minutes > 0 or arguments.jobs < 1:
        parser.error("--minutes and --jobs must be positive")
    if arguments.built and len(arguments.rafts) != 1:
        parser.error("--built needs the name of one Raft")
    if arguments.own and not (arguments.built and arguments.transport == "hawser"):
        parser.error("--own needs --built and the transport hawser")
    if arguments.built:
        prefix, member = arguments.built
        if not (prefix / "lib/libhawser.so").exists():
            parser.error(f"--built: {prefix} is no installation of Hawser")
        if not (member.is_file() and os.access(member, os.X_OK)):
            parser.error(f"--built: {member} is no program")
    if arguments.seed is None:
        arguments.seed = random.randrange(10 ** 9)
    return arguments


def find_programs(arguments: argparse.Namespace) -> tuple[dict[str, Programs], int]:
    """Returns the programs by the name of their Raft, and the number of Rafts that are skipped."""
    if arguments.built:
        prefix, member = arguments.built
        program = Program(prefix, member, arguments.transport)
        return {arguments.rafts[0]: Programs(program, own=arguments.own)}, 0
    names = list(dict.fromkeys(arguments.rafts or RAFTS))
    skipped = "nuraft" in names and not builds.has_nuraft()
    if skipped:
        if arguments.rafts:
            sys.exit(f"tools/soak: {toolchains.NO_NURAFT}")
        names.remove("nuraft")
    # The program starts again in a network of its own, where nothing can be downloaded.
    is_built = network.is_in_own_namespace()
    if skipped and not is_built:
        print(f"nuraft is skipped: {toolchains.NO_NURAFT}", flush=True)
    return builds.programs_of(names, arguments.transport, arguments.earlier, is_built), skipped


def main() -> int:
    arguments = parse_arguments()
    try:
        programs, skipped = find_programs(arguments)
    except KeyboardInterrupt:
        sys.exit("interrupted")
    network.enter_own_namespace()
    waiting.PATIENCE_S = PATIENCE_S
    tallies = {name: Tally() for name in programs}

    def add(name: str, tally: Tally) -> None:
        tallies[name] += tally

    jobs: dict[str, side_by_side.Job[Tally]] = {
        name: partial(soak, RAFTS[name], each, arguments) for name, each in programs.items()}
    failed = side_by_side.run(jobs, arguments.jobs, arguments.seed, add)
    for name, tally in tallies.items():
        print(f"{'FAILED' if name in failed else 'ok':6} {name:9} {tally}")
    print(f"{len(programs) - len(failed)} passed, {len(failed)} failed, {skipped:d} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
