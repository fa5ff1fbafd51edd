#!/usr/bin/env python3
"""Measures the pause and the lost messages of one Raft when its emulated RDMA card is cut.

See docs/internals/situations.md. C-Raft needs no admin server, and therefore no network namespace.
"""

import argparse
import json
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "bench"))
from driver import network  # noqa: E402
from driver.card import Card  # noqa: E402
from driver.member import Program  # noqa: E402
from measuring import contests, fallbacks, measurements, turns  # noqa: E402
from waiting import Broken  # noqa: E402


def measure(arguments: argparse.Namespace) -> list[fallbacks.Fallback]:
    card, has_admin = Card(arguments.card, strict=False), arguments.raft != "libraft"
    if has_admin:
        network.enter_own_namespace()
    options = dict(fallbacks.OPTIONS)
    if arguments.silent_ms is not None:
        options["rdma_silent_ms"] = str(arguments.silent_ms)
    program = Program(arguments.prefix, arguments.member, "hawser", card=card, options=options,
                      election_ms=turns.ELECTION_MS, rdma_addresses=(turns.CARD_ADDRESS,))
    contest = contests.Contest("fallback")
    setup = measurements.Setup(contests.RAFTS[arguments.raft], program, contest, 0,
                               Path(tempfile.gettempdir()))
    make_host = network.LoopbackHost if has_admin else network.host_with_free_port
    with measurements.new_cluster(setup, make_host) as cluster:
        cluster.start(contest.members)
        cluster.settle()
        cuts = fallbacks.Cuts(cluster, card, has_admin)
        return [cuts.measure() for _ in range(arguments.cuts)]


def main() -> None:
    def path(text: str) -> Path:
        return Path(text).absolute()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raft", choices=contests.RAFTS)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("--card", type=path, metavar="LIBRARY", required=True,
                        help="libhawser_card.so")
    parser.add_argument("--cuts", type=int, default=20)
    parser.add_argument("--silent-ms", type=int, help="rdma_silent_ms, if not the default")
    parser.add_argument("--json", type=path, help="a file for the result of each cut")
    arguments = parser.parse_args()
    if arguments.cuts < 1:
        parser.error("--cuts must be at least 1")
    if not arguments.card.is_file():
        parser.error("--card must name the file libhawser_card.so")
    try:
        results = measure(arguments)
    except Broken as broken:
        sys.exit(f"FAILED {broken}")
    print(fallbacks.table(arguments.raft, results))
    if arguments.json:
        arguments.json.write_text(json.dumps([each._asdict() for each in results]))


if __name__ == "__main__":
    main()
