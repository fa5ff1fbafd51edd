#!/usr/bin/env python3
"""Runs a cluster of one Raft through faults and changes of members.

See docs/internals/situations.md.
"""

import argparse
import fnmatch
import random
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

from checks import leaks, operator_view, situations
from driver import network
from driver.card import Card
from driver.cluster import Cluster
from driver.member import Program
from waiting import Broken

SHORT_FORM = ("steady", "leader_killed", "replaced", "slow_follower", "snapshot_slow",
              "shutdown_leader_slow_link")


class Run:
    """Runs situations in one cluster, so that leaks add up. A failure needs a new instance."""

    def __init__(self, program: Program) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="situations_"))
        self.cluster = Cluster(program, self.directory)
        self._at_first: leaks.Resources | None = None

    def go_through(self, situation: situations.Situation) -> str:
        """Returns the remark of the situation, or raises Broken."""
        cluster = self.cluster
        if not self._at_first:
            cluster.found()
            cluster.check_histories()
            if cluster.program.card:  # Its links have descriptors.
                operator_view.await_link(cluster, "LINK_RDMA")
            self._at_first = leaks.most_resources(cluster)
        remark = situation(cluster)
        cluster.await_writes()
        cluster.check_histories()
        if cluster.is_observable():
            operator_view.check_healthy(cluster)
        leaks.check(cluster, self._at_first)
        return remark or ""

    def close(self, keep_files: bool) -> None:
        self.cluster.close()
        if keep_files:
            print(f"    The data and the logs are in {self.directory}.")
        else:
            shutil.rmtree(self.directory)


def run_all(program: Program, chosen: list[tuple[str, situations.Situation]], keep: bool) -> int:
    """Prints a line for each situation, and returns the number of failures."""
    failures = 0
    run = Run(program)
    try:
        for name, situation in chosen:
            begin = time.monotonic()
            try:
                remark = run.go_through(situation)
                print(f"ok     {name:35} {time.monotonic() - begin:5.1f} s  {remark}", flush=True)
            except Broken as broken:
                failures += 1
                print(f"FAILED {name:35} {time.monotonic() - begin:5.1f} s  {broken}")
                run.cluster.print_logs()
                failed, run = run, Run(program)
                failed.close(keep)
                sys.stdout.flush()
    finally:
        run.close(keep_files=False)
    return failures


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("names", nargs="*", default=["*"],
                        help="situations, or patterns such as 'snapshot_*'; by default all")
    parser.add_argument("--short", action="store_true", help="run the situations of CI")
    parser.add_argument("--transport", choices=("hawser", "own"), default="hawser")
    parser.add_argument("--other", nargs=2, type=path, metavar=("PREFIX", "MEMBER"),
                        help="another version of Hawser, for the situation other_version")
    parser.add_argument("--card", type=path, metavar="LIBRARY",
                        help="libhawser_card.so, for RDMA in shared memory and for card_cut")
    parser.add_argument("--rounds", type=int, default=1, help="how often to run the situations")
    parser.add_argument("--seed", type=int, default=0, help="chooses among the followers")
    parser.add_argument("--keep", action="store_true", help="keep the files of a failed cluster")
    return parser.parse_intermixed_args()


def main() -> int:
    arguments = parse_arguments()
    network.enter_own_namespace()
    other = Program(arguments.other[0], arguments.other[1], "hawser") if arguments.other else None
    card = Card(arguments.card) if arguments.card else None
    known = situations.by_name(other, card)
    if "wiped" in arguments.names:
        known["wiped"] = situations.wiped
    names: list[str] = []
    for pattern in SHORT_FORM if arguments.short else arguments.names:
        matching = fnmatch.filter(known, pattern)
        if not matching:
            sys.exit(f"no situation matches {pattern}; there are: {', '.join(known)}")
        names += matching
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Removes the files.
    random.seed(arguments.seed)
    chosen = [(name, known[name]) for name in names] * arguments.rounds
    program = Program(arguments.prefix, arguments.member, arguments.transport, card=card,
                      variables=leaks.VARIABLES)
    failures = run_all(program, chosen, arguments.keep)
    print(f"{len(chosen) - failures} passed, {failures} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
