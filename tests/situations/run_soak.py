#!/usr/bin/env python3
"""Runs clusters of each Raft through random commands and faults, and compares every byte.

See docs/internals/soak.md.
"""

import argparse
import itertools
import os
import random
import shlex
import sys
import time
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Iterator

import releases
import toolchains
import waiting
from driver import network, side_by_side
from driver.member import Program
from soak import builds, groups, shards
from soak.plan import ROTATION, Plan, plan_of
from soak.progress import OUTAGE_S
from soak.rafts import RAFTS, Raft
from soak.site import Programs
from soak.trial import CALM_S, Tally, Trial
from waiting import Broken, Crashed, Stalled

# For each step of the driver, and for a follower that stands still. A longer time would hide the
# stalls that Hawser's own timeouts of 60 s end.
PATIENCE_S = 40
MINUTES = 3


def command_for(raft: Raft, seed: int, arguments: argparse.Namespace) -> str:
    """Returns the command that begins with the cluster of this seed."""
    words = ["tools/soak", raft.name, "--seed", seed]
    if arguments.transport == "own":
        words += ["--transport", "own"]
    if arguments.earlier != releases.LAST_RELEASE:
        words += ["--earlier", arguments.earlier]
    if arguments.built:
        words += ["--built", *arguments.built]
    if arguments.own:
        words += ["--own", arguments.own]
    if arguments.card:
        words += ["--card", arguments.card]
    if arguments.outage_s != OUTAGE_S:
        words += ["--outage-s", arguments.outage_s]
    return shlex.join(map(str, words))


def soak_groups(raft: Raft, programs: Programs, seed: int, arguments: argparse.Namespace) -> None:
    assert programs.groups
    print(f"{raft.name} seed {seed}: many groups", flush=True)
    try:
        groups.run_seed(raft.name, programs.groups, programs.current.prefix, seed)
    except Broken as broken:
        raise Broken(f"{broken}\n"
                     f"    To repeat the run: {command_for(raft, seed, arguments)}") from None


def possible_plan(raft: Raft, seed: int, programs: Programs) -> Plan:
    """Returns the plan of a seed, without the parts for which a program is missing."""
    plan = plan_of(raft, seed)
    if programs.current.transport == "own":
        return plan  # The faults stay the same.
    return replace(plan, card=plan.card and programs.card is not None,
                   earlier_member=plan.earlier_member and programs.earlier is not None,
                   moves=plan.moves and programs.own is not None)


def excusable_kind(failure: Broken, trial: Trial) -> str | None:
    """Returns the kind of a failure that the Raft itself can cause, or None."""
    if not trial.has_had_faults():
        return None
    if isinstance(failure, Stalled):
        return failure.kind
    return trial.crash_of_raft() if isinstance(failure, Crashed) else None


def fails_without_hawser(kind: str, plan: Plan, programs: Programs, seconds: float,
                         outage_s: float) -> bool:
    """True if the same cluster fails in the same way over the Raft's stock transport."""
    if not (stock := programs.over_stock_transport()):
        return False
    print(f"    Repeating seed {plan.seed} over the stock transport", flush=True)
    trial = Trial(plan, stock, outage_s)
    try:
        trial.run(seconds)
        print(f"    Over the stock transport: {trial.tally()}", flush=True)
        return False
    except Broken as broken:
        print(f"    Over the stock transport: {broken}", flush=True)
        return excusable_kind(broken, trial) == kind
    finally:
        trial.close(keep_files=False)


def run_cluster(plan: Plan, programs: Programs, seconds: float, outage_s: float) -> Tally:
    """Raises Broken if the cluster fails, unless the Raft has the same fault without Hawser."""
    if plan.moves and programs.for_moves:
        programs = programs.for_moves
    trial, name = Trial(plan, programs, outage_s), plan.raft.name
    begin, failure = time.monotonic(), None
    try:
        trial.run(seconds)
        return trial.tally()
    except Broken as broken:
        failure, kind = broken, excusable_kind(broken, trial)
    except KeyboardInterrupt:
        print(f"    {name} was interrupted after: {trial.last_note}", flush=True)
        raise
    finally:
        trial.close(keep_files=failure is not None)
    # A much longer repetition could meet an unrelated stall.
    seconds = min(seconds, time.monotonic() - begin + 2 * CALM_S)
    if kind:
        print(f"    {failure}", flush=True)
        if fails_without_hawser(kind, plan, programs, seconds, outage_s):
            print(f"    The cluster is excused. Its logs are in {trial.directory}.", flush=True)
            return Tally(excused=1)
    raise Broken(f"{failure}\n    The logs of the members and faults.log are in {trial.directory}.")


def soak(raft: Raft, programs: Programs, arguments: argparse.Namespace) -> Iterator[Tally]:
    """Runs the clusters of one seed after the other, until the time is over or one fails."""
    begin = time.monotonic()
    deadline = begin + 60 * arguments.minutes
    seeds_min = ROTATION if arguments.minutes >= MINUTES else 1
    over = "" if arguments.transport == "hawser" else "the stock transport, with the faults of "
    total = Tally()
    for count, seed in enumerate(itertools.count(arguments.seed), 1):
        plan = possible_plan(raft, seed, programs)
        print(f"{raft.name} seed {seed}: {over}{plan}", flush=True)
        seconds = max(0, deadline - time.monotonic()) / max(1, seeds_min - count + 1)
        try:
            tally = run_cluster(plan, programs, seconds, arguments.outage_s)
        except Broken as broken:
            raise Broken(f"after {time.monotonic() - begin:.0f} s: {broken}\n"
                         f"    To repeat the run: {command_for(raft, seed, arguments)}") from None
        yield tally
        total += tally
        if programs.groups and seed % groups.SEED_STEP == 0:
            soak_groups(raft, programs, seed, arguments)
        if time.monotonic() > deadline and count >= (ROTATION if total.excused else seeds_min):
            break
    if 3 * total.excused > count:
        raise Broken(f"inconclusive: {total.excused} of {count} clusters have failed over both "
                     "transports, because of the Raft or of a busy machine")
    if raft.has_shards and arguments.minutes >= MINUTES:
        shards.check_counts(total.events)


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(prog="tools/soak", description=__doc__)
    parser.add_argument("rafts", nargs="*", metavar="RAFT",
                        help=f"{', '.join(RAFTS)}; by default all")
    parser.add_argument("--minutes", type=float, default=MINUTES, metavar="N",
                        help=f"for each Raft (default: {MINUTES})")
    parser.add_argument("--seed", type=int, metavar="N",
                        help="of the first cluster (default: a new one)")
    parser.add_argument("--transport", choices=("hawser", "own"), default="hawser",
                        help="own: without Hawser, to tell the Raft's faults from Hawser's")
    parser.add_argument("--outage-s", type=float, default=OUTAGE_S, metavar="N",
                        help="how long an undisturbed majority may serve no request; raise it on "
                             f"a busy machine (default: {OUTAGE_S})")
    parser.add_argument("--jobs", type=int, default=1, metavar="N",
                        help="how many Rafts run at a time (default: 1)")
    parser.add_argument("--earlier", default=releases.LAST_RELEASE, metavar="COMMIT",
                        help="the release that one member of some clusters runs, or none "
                             f"(default: {releases.LAST_RELEASE})")
    parser.add_argument("--built", nargs=2, type=path, metavar=("PREFIX", "MEMBER"),
                        help="builds nothing, and runs this installation and member of one Raft")
    parser.add_argument("--own", type=path, metavar="MEMBER",
                        help="with --built: the member for the stock transport")
    parser.add_argument("--card", type=path, metavar="LIBRARY",
                        help="with --built: libhawser_card.so")
    arguments = parser.parse_intermixed_args()
    if unknown := set(arguments.rafts) - RAFTS.keys():
        parser.error(f"unknown Raft {min(unknown)}; there are: {', '.join(RAFTS)}")
    if not (arguments.minutes > 0 and arguments.outage_s > 0) or arguments.jobs < 1:
        parser.error("--minutes, --outage-s and --jobs must be positive")
    if arguments.transport == "own":
        without_stock = {name for name, raft in RAFTS.items() if raft.has_shards}
        if named := without_stock.intersection(arguments.rafts):
            parser.error(f"{min(named)} has no stock transport")
    if arguments.built and len(arguments.rafts) != 1:
        parser.error("--built needs the name of one Raft")
    is_built_hawser = arguments.built and arguments.transport == "hawser"
    if (arguments.own or arguments.card) and not is_built_hawser:
        parser.error("--own and --card need --built and the transport hawser")
    if arguments.built:
        prefix, program = arguments.built
        if not (prefix / "lib/libhawser.so").exists():
            parser.error(f"--built: {prefix} is no installation of Hawser")
        if not (program.is_file() and os.access(program, os.X_OK)):
            parser.error(f"--built: {program} is no program")
    if arguments.seed is None:
        arguments.seed = random.randrange(10 ** 9)
    return arguments


def find_programs(arguments: argparse.Namespace) -> tuple[dict[str, Programs], int]:
    """Returns the programs by the name of their Raft, and the number of Rafts that are skipped."""
    if arguments.built:
        prefix, path = arguments.built
        program = Program(prefix, path, arguments.transport)
        return {arguments.rafts[0]: Programs(program, card=arguments.card, own=arguments.own)}, 0
    names = [name for name in dict.fromkeys(arguments.rafts or RAFTS)
             if arguments.transport == "hawser" or not RAFTS[name].has_shards]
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
    network.enter_own_namespace(with_mounts=True)
    waiting.PATIENCE_S = PATIENCE_S
    tallies = {name: Tally() for name in programs}

    def add(name: str, tally: Tally) -> None:
        tallies[name] += tally

    jobs: dict[str, side_by_side.Job[Tally]] = {
        name: partial(soak, RAFTS[name], each, arguments) for name, each in programs.items()}
    failed = side_by_side.run(jobs, arguments.jobs, arguments.seed, add)
    for name, tally in tallies.items():
        print(f"{'FAILED' if name in failed else 'ok':6} {name:12} {tally}")
    print(f"{len(programs) - len(failed)} passed, {len(failed)} failed, {skipped:d} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
