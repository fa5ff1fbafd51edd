#!/usr/bin/env python3
"""Checks that etcd applies each write once if all members take writes.

See docs/internals/situations.md.
"""

import argparse
import itertools
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path

from checks import lease_reads
from checks.lease_reads import Verdict
from driver import network, side_by_side
from driver.member import Program
from driver.setups import Setup
from driver.side_by_side import Job
from failover import FAULTS_PER_HISTORY, NETWORKS


def _program(prefix: Path, member: Path, option: str) -> Program:
    return Program(prefix.absolute(), member.absolute(), "hawser", fast_election=option,
                   variables={"MEMBER_FORWARD": "1"})


def _setups(arguments: argparse.Namespace) -> dict[str, Setup]:
    """Returns the kinds of clusters by their names."""
    setups = {}
    for network_name, members in (("direct", 3), ("on", 3), ("direct", 5)):
        option, proxies = NETWORKS[network_name]
        own = _program(arguments.prefix, arguments.member, option)
        name, setup = f"{network_name}, {members} members", Setup(own, members, proxies)
        setups[name] = setup
        if arguments.other:
            other = _program(arguments.other[0], arguments.other[1], option)
            setups[f"{name}, one of the other version"] = replace(setup, other=other)
            setups[f"{name}, one of this version"] = replace(setup, program=other, other=own)
    return setups


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=Path, help="the member program of etcd")
    parser.add_argument("checker", type=Path, help="the program of porcupine/")
    parser.add_argument("--other", nargs=2, type=Path, metavar=("PREFIX", "MEMBER"),
                        help="another version, which also gets the option fast_election")
    parser.add_argument("--faults", type=int, default=500, help="in all clusters together")
    parser.add_argument("--jobs", type=int, default=3, help="how many clusters run side by side")
    parser.add_argument("--seed", type=int, default=0, help="chooses the faults and their times")
    arguments = parser.parse_args()
    network.enter_own_namespace()
    setups = itertools.cycle(_setups(arguments).items())
    jobs: dict[str, Job[Verdict]] = {}
    for done, (kind, setup) in zip(range(0, arguments.faults, FAULTS_PER_HISTORY), setups):
        name, count = f"{len(jobs) + 1}: {kind}", min(FAULTS_PER_HISTORY, arguments.faults - done)
        jobs[name] = partial(lease_reads.check, name, setup, count, arguments.checker.absolute())
    rejected = []

    def record(name: str, verdict: Verdict) -> None:
        print(f"{name}: {'' if verdict.is_linearizable else 'NOT '}linearizable; {verdict.text}",
              flush=True)
        if not verdict.is_linearizable:
            rejected.append(name)

    failed = side_by_side.run(jobs, arguments.jobs, arguments.seed, record) + rejected
    print(f"\nFAILED or incomplete: {'; '.join(failed)}" if failed else "\npassed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
