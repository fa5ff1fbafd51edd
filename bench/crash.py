#!/usr/bin/env python3
"""Measures how long clients wait after kill -9 of the leader, for tools/benchmark.

This is the case `kill` of `failover.py waits` on loopback, so it needs no network namespaces.
MEMBER has no admin server, and its Raft does not forward writes. The JSON has the median wait in
ms at the surviving members after each fault, for the variants "fast" and "own".
"""

import argparse
import json
import statistics
import sys
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/situations"))
from driver import network  # noqa: E402
from driver.cluster import MEMBERS  # noqa: E402
from driver.member import Program  # noqa: E402
from driver.setups import Setup  # noqa: E402
from measuring import pauses, waits  # noqa: E402
from measuring.wait_table import SURVIVING  # noqa: E402


def measure(program: Program, count: int, offset: int) -> list[float]:
    setup = Setup(program, tls=False,
                  make_host=lambda number: network.host_with_free_port(offset + number))
    faults = waits.measure(program.transport, setup, pauses.KINDS["kill"], count, forwards=False)
    return [statistics.median(wait.ms for wait in fault if wait.member == SURVIVING)
            for fault in faults]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("member", type=Path, help="the member program")
    parser.add_argument("--faults", type=int, default=5)
    parser.add_argument("--json", type=Path, required=True, help="the file for the results")
    arguments = parser.parse_args()
    member = arguments.member.absolute()
    programs = {"fast": Program(member.parent, member, "hawser", fast_election="direct"),
                "own": Program(member.parent, member, "own")}
    # Ctrl-C does not interrupt a thread, which would go on waiting for its members.
    with ProcessPoolExecutor(len(programs)) as pool:
        runs = {name: pool.submit(measure, program, arguments.faults, offset)
                for (name, program), offset in zip(programs.items(), (0, MEMBERS))}
        arguments.json.write_text(json.dumps({name: run.result() for name, run in runs.items()}))


if __name__ == "__main__":
    main()
