#!/usr/bin/env python3
"""Compares the rates of C-Raft in the virtual machine, for `tools/benchmark_rdma libraft`."""

import argparse
import sys
from dataclasses import replace
from itertools import product
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "bench"))
from driver.member import Program  # noqa: E402
from measuring import contests, cores, rate_table, turns  # noqa: E402

TRANSPORTS = {"tcp": ("own", "again"), "hawser": ("hawser",), "rdma": ("rdma",)}
# The emulated machine can pause for seconds.
ELECTION_MS = 8000


def parse_arguments() -> tuple[argparse.Namespace, list[contests.Contest]]:
    def words(text: str) -> tuple[str, ...]:
        return tuple(text.split(","))

    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("member", type=Path, help="the member program")
    parser.add_argument("--transports", type=words, default="rdma,hawser,tcp",
                        help="Hawser over RDMA, Hawser over gRPC, and the stock transport")
    parser.add_argument("--logs", type=words, default="memory", help="memory, disk, or both")
    parser.add_argument("--entry_bytes", type=words, default="64,256,4096", help="multiples of 8")
    parser.add_argument("--placement", choices=cores.PLACEMENTS, default="free", help="of members")
    parser.add_argument("--directory", type=Path, default="/tmp", help="for the logs")
    parser.add_argument("--rounds", type=int, default=turns.STARTS, help="starts of each cluster")
    parser.add_argument("--seconds", type=float, default=2, help="of all turns after one start")
    parser.add_argument("--load_seconds", type=float, default=0,
                        help="instead, one turn of this length with 64 clients and an election "
                             "timeout of 1 s; an election counts as a failed run")
    parser.add_argument("--rdma_addresses", type=words, default="10.77.0.1,10.77.0.2,10.77.0.3",
                        help="the ports, which the members use in turn")
    parser.add_argument("--rdma_spin_us_max", type=int, default=-1, help="-1: Hawser's default")
    parser.add_argument("--peer_silent_ms", type=int, default=20000, help="0: Hawser's default")
    flags = parser.parse_args()
    if not set(flags.transports) <= TRANSPORTS.keys():
        parser.error(f"the transports are {', '.join(TRANSPORTS)}")
    if flags.rounds < 1 or flags.seconds <= 0 or flags.load_seconds < 0:
        parser.error("the rounds and the seconds must be more than 0")
    cases = product(flags.logs, flags.entry_bytes, (64,) if flags.load_seconds else (1, 64))
    try:
        return flags, [replace(contests.parse(f"log={log},entry_bytes={size},clients={clients}"),
                               placement=flags.placement) for log, size, clients in cases]
    except ValueError as error:
        parser.error(str(error))


def programs_of(flags: argparse.Namespace) -> dict[str, Program]:
    options = {}
    if flags.rdma_spin_us_max >= 0:
        options["rdma_spin_us_max"] = str(flags.rdma_spin_us_max)
    if flags.peer_silent_ms:
        options["peer_silent_ms"] = str(flags.peer_silent_ms)
    member = flags.member.absolute()
    own = Program(member.parent, member, "own",
                  election_ms=None if flags.load_seconds else ELECTION_MS)
    hawser = replace(own, transport="hawser", options=options)
    programs = {"own": own, "again": own, "hawser": hawser,
                "rdma": turns.over_rdma(hawser, flags.rdma_addresses)}
    return {name: programs[name] for each in flags.transports for name in TRANSPORTS[each]}


def main() -> None:
    flags, chosen = parse_arguments()
    # A loop that keeps an emulated core awake would take a core from the emulator.
    comparison = turns.Comparison(
        contests.RAFTS["libraft"], programs_of(flags), flags.directory, starts=flags.rounds,
        rounds=turns.ROUNDS, seconds=flags.seconds / turns.ROUNDS, keeps_awake=False)
    if flags.load_seconds:
        comparison = replace(comparison, rounds=1, seconds=flags.load_seconds)
    for contest in chosen:
        print(rate_table.table({contest.name: comparison.run(contest)}), flush=True)


if __name__ == "__main__":
    main()
