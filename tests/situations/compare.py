#!/usr/bin/env python3
"""Compares a Raft over Hawser with the same Raft over its own transport.

See docs/internals/situations.md.
"""

import argparse
import fnmatch
import json
import lzma
import os
import random
import signal
import sys
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "bench"))
from draws import plan, report, series  # noqa: E402
from driver import network  # noqa: E402
from driver.member import Program, Unsupported  # noqa: E402
from measuring import contests, entry_files, measurements, rate_table  # noqa: E402
from measuring import ratios, results, turns  # noqa: E402
from measuring.contests import Contest, Raft  # noqa: E402
from measuring.results import Column, median  # noqa: E402
from waiting import Broken, NotYet, expect, until  # noqa: E402

# Five members on a busy machine need the log and the long timeouts of the situations.
SHORT_FORM = (Contest("4 clients", clients=4),
              Contest("compression", "compression", clients=4, entry_bytes=8192, log=""))
SHORT_FORM_S = 0.1
SLOW_LINK_NAMES = {"hawser": "stream", "on": "on", "own": "stock", "zstd": "stock with zstd"}
TRANSPORTS = [*rate_table.TRANSPORTS, "on", "zstd"]
RATE_KINDS = ("writes", "verify", "snapshot")


def columns_by_kinds(raft: Raft) -> dict[tuple[str, ...], list[Column]]:
    """Returns the columns of each table except that of rates, by the kinds of its contests."""
    def both(title: str, figure: str, digits: int = 0) -> list[Column]:
        return [median(f"{title}: Hawser", "hawser", figure, digits),
                median(raft.own, "own", figure, digits)]

    lost = results.failed_runs(f"failed runs: Hawser, {raft.own}", ["hawser", "own"])
    return {
        ("slow_link",): [
            median("bytes of an entry", "own", "entry_bytes"),
            *(median(f"{title}: {name}", transport, figure)
              for title, figure in (("per s", "per_s"), ("bytes", "bytes"), ("CPU µs", "cpu_us"))
              for transport, name in SLOW_LINK_NAMES.items()),
            results.failed_runs(f"failed runs: {', '.join(SLOW_LINK_NAMES.values())}",
                                list(SLOW_LINK_NAMES))],
        ("recovery",): [
            *both("p50 ms", "p50_ms", 1), *both("p90 ms", "p90_ms", 1),
            *both("snapshot, s", "snapshot_s", 1), lost],
        ("compression",): [
            median("CPU µs per entry: 2 followers", "hawser", "cpu_us_2", 1),
            median("4 followers", "hawser", "cpu_us_4", 1),
            median("compressed, %: 2 followers", "hawser", "compressed_percent_2"),
            median("4 followers", "hawser", "compressed_percent_4"), lost],
        ("heartbeats",): [
            *both("Mbit/s", "mbit"), median("PING, ms: p50", "hawser", "ping_p50_ms", 1),
            median("longest", "hawser", "ping_max_ms", 1),
            *both("verify, p50 ms", "verify_p50_ms", 1), *both("p99 ms", "verify_p99_ms", 1), lost]}


def transports_of(raft: Raft, contest: Contest) -> list[str]:
    if contest.kind == "compression":
        return ["hawser"]
    if contest.kind == "slow_link":
        return [each for each in SLOW_LINK_NAMES if each != "zstd" or raft.has_zstd]
    if contest.kind == "recovery":
        return ["hawser", "own"]
    if contest.kind == "heartbeats":
        return ["hawser", "own"] if raft.can_verify else ["hawser"]
    tuned = ["tuned"] if raft.can_be_tuned else []
    return ["hawser", "own", *tuned, *(["again", "rdma"] if contest.takes_turns() else [])]


def program_of(arguments: argparse.Namespace, transport: str) -> Program:
    if transport == "rdma":
        return turns.over_card(program_of(arguments, "hawser"), arguments.card)
    path = arguments.member if transport in ("hawser", "on") else arguments.own or arguments.member
    return Program(arguments.prefix, path, "own" if transport == "again" else transport)


def run_in_turns(arguments: argparse.Namespace, contest: Contest,
                 transports: list[str]) -> list[results.Round]:
    comparison = turns.Comparison(
        contests.RAFTS[arguments.raft], {each: program_of(arguments, each) for each in transports},
        arguments.directory, arguments.starts, arguments.rounds,
        arguments.seconds or turns.TURN_S, keeps_awake=not arguments.short)

    def complete_run() -> list[results.Round]:
        rounds = replace(comparison, starts=1).run(contest)
        expect(all(all(each.values()) for each in rounds), "a turn has failed")
        return rounds

    print(f"{contest.name}: {', '.join(transports)} take turns", file=sys.stderr)
    return until("a complete run", complete_run) if arguments.short else comparison.run(contest)


def run_contest(arguments: argparse.Namespace, contest: Contest) -> list[results.Round]:
    raft = contests.RAFTS[arguments.raft]

    def measure(transport: str) -> results.Figures | None:
        setup = measurements.Setup(raft, program_of(arguments, transport), contest,
                                   arguments.seconds or 1, arguments.directory)
        run = partial(measurements.BY_KIND[contest.kind], setup)
        try:
            figures = until("a run without an election", run) if arguments.short else run()
        except NotYet as lost:
            print(f"{contest.name}, {transport}: the run has failed ({lost})", file=sys.stderr)
            return None
        shown = ", ".join(f"{name} {value:.6g}" for name, value in figures.items())
        print(f"{contest.name}, {transport}: {shown}", file=sys.stderr)
        return figures

    transports = [each for each in transports_of(raft, contest) if each in arguments.transports]
    if not transports:
        return []
    if contest.takes_turns():
        return run_in_turns(arguments, contest, transports)
    return results.interleave(transports, arguments.rounds or ratios.ROUNDS_MIN, measure)


def add_draw_arguments(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group("random draws, instead of the contests")
    group.add_argument("--draws", type=int, metavar="N", help="compare in N random scenarios")
    group.add_argument("--seed", type=int, metavar="N", help="of the first draw (default: new)")
    group.add_argument("--fix", action="append", default=[], metavar="NAME=VALUE,...",
                       help=f"do not draw these figures: {', '.join(plan.TYPES)}")
    group.add_argument("--jobs", type=int, default=1, metavar="N",
                       help="how many draws run at a time (default: 1)")
    group.add_argument("--repeats", type=int, default=series.REPEATS, metavar="N",
                       help="further runs of a draw that Hawser loses (default: %(default)s)")


def check_draw_arguments(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> None:
    def given(*names: str) -> list[str]:
        return [name for name in names if getattr(arguments, name) != parser.get_default(name)]

    if arguments.draws is None:
        if names := given("seed", "fix", "jobs", "repeats"):
            parser.error(f"--{names[0]} needs --draws")
        return
    if names := given("names", "without", "contest", "entries", "short", "transports", "rounds",
                      "seconds", "starts", "card"):
        parser.error(f"the argument {names[0]} is for contests; draws have --fix and --repeats")
    if min(arguments.draws, arguments.jobs, arguments.repeats) < 1:
        parser.error("--draws, --jobs and --repeats must be at least 1")
    try:
        arguments.fix = plan.parse(contests.RAFTS[arguments.raft], arguments.fix)
    except ValueError as error:
        parser.error(f"--fix: {error}")


def add_method_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--transports", nargs="+", choices=TRANSPORTS, default=TRANSPORTS,
                        help="own is the stock transport, again its control, and hawser is gRPC")
    parser.add_argument("--card", type=lambda text: Path(text).absolute(), metavar="LIBRARY",
                        help="libhawser_card.so, for the transport rdma")
    parser.add_argument("--starts", type=int, default=turns.STARTS,
                        help="how often clusters that take turns start (default: %(default)s)")
    parser.add_argument("--rounds", type=int,
                        help=f"turns of each transport after a start (default: {turns.ROUNDS} to "
                             f"{turns.ROUNDS_MAX}), or its runs elsewhere ({ratios.ROUNDS_MIN})")
    parser.add_argument("--seconds", type=float,
                        help=f"the duration of a turn (default: {turns.TURN_S}), or of a run (1)")


def check_method_arguments(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> None:
    for name in ("starts", "rounds", "seconds"):
        if (value := getattr(arguments, name)) is not None and value <= 0:
            parser.error(f"--{name} must be more than 0")
    if not arguments.card and arguments.transports is TRANSPORTS:
        arguments.transports = [each for each in TRANSPORTS if each != "rdma"]
    if "rdma" in arguments.transports and not (arguments.card and arguments.card.is_file()):
        parser.error("the transport rdma needs --card with the file libhawser_card.so")


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    def entries(text: str) -> str:
        try:
            entry_files.sizes(entry_files.content(text))
        except (OSError, ValueError, lzma.LZMAError) as error:
            raise argparse.ArgumentTypeError(f"entries {text}: {error}") from None
        return text

    def contest(text: str) -> Contest:
        try:
            parsed = contests.parse(text)
        except ValueError as error:
            raise argparse.ArgumentTypeError(str(error)) from None
        if parsed.kind not in measurements.BY_KIND:
            raise argparse.ArgumentTypeError(f"kind is one of {', '.join(measurements.BY_KIND)}")
        if parsed.kind == "slow_link":
            entries(parsed.entries)
        if parsed.kind in ("snapshot", "recovery") and parsed.snapshot_mib < 1:
            raise argparse.ArgumentTypeError("a snapshot needs snapshot_mib")
        return parsed

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("raft", choices=contests.RAFTS)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("names", nargs="*", default=["*"],
                        help="contests, or patterns such as '1 MiB*'; by default all")
    parser.add_argument("--own", type=path, metavar="MEMBER",
                        help="the member program for the Raft's own transport; etcd needs it")
    parser.add_argument("--without", action="append", default=[], metavar="PATTERN",
                        help="leave out these contests")
    parser.add_argument("--contest", type=contest, action="append", metavar="NAME=VALUE,...",
                        help="run another contest, such as clients=8,log=disk,round_trip_ms=2")
    parser.add_argument("--entries", type=entries, metavar="FILE",
                        help="run the contest on a slow link with the entries of this file")
    parser.add_argument("--short", action="store_true", help="run the contests of CI")
    add_method_arguments(parser)
    parser.add_argument("--directory", type=path, default=os.environ.get("TMPDIR") or "/var/tmp",
                        help="for logs and snapshots; it should be on a disk")
    parser.add_argument("--json", type=path, metavar="FILE", help="write the figures of all runs")
    add_draw_arguments(parser)
    arguments = parser.parse_intermixed_args()
    check_draw_arguments(parser, arguments)
    if arguments.raft == "etcd" and not arguments.own and arguments.transports != ["hawser"]:
        parser.error("the build of etcd's member decides its transport, so --own is needed")
    check_method_arguments(parser, arguments)
    if arguments.entries:
        if not contests.RAFTS[arguments.raft].takes_entries:
            parser.error("--entries is for hashicorp and etcd")
        arguments.contest = [*(arguments.contest or ()), contests.slow_link(arguments.entries)]
    if arguments.short:
        arguments.contest, arguments.rounds, arguments.seconds = SHORT_FORM, 1, SHORT_FORM_S
    return arguments


def choose_contests(arguments: argparse.Namespace) -> list[Contest]:
    def matches(contest: Contest, patterns: list[str]) -> bool:
        return any(fnmatch.fnmatchcase(contest.name, pattern) for pattern in patterns)

    known = arguments.contest or contests.RAFTS[arguments.raft].contests
    chosen = [contest for contest in known
              if matches(contest, arguments.names) and not matches(contest, arguments.without)]
    if not chosen:
        sys.exit(f"no contest matches; there are: {'; '.join(each.name for each in known)}")
    return chosen


def run_draws(arguments: argparse.Namespace) -> int:
    network.enter_own_namespace()
    raft = contests.RAFTS[arguments.raft]
    first = random.randrange(10 ** 6) if arguments.seed is None else arguments.seed
    drawn = [plan.draw_of(raft, seed, arguments.fix)
             for seed in range(first, first + arguments.draws)]
    programs = [Program(arguments.prefix, arguments.member, "hawser"),
                Program(arguments.prefix, arguments.own or arguments.member, "own")]
    draws = series.Series(raft, programs, arguments.directory, arguments.jobs)
    records = draws.run(drawn, arguments.repeats)
    print(report.summary(records))
    if arguments.json:
        arguments.json.write_text(json.dumps(list(map(report.as_json, records)), indent=1) + "\n")
    return 0 if all(record.passes() for record in records) and not draws.is_interrupted else 1


def main() -> int:
    arguments = parse_arguments()
    if arguments.draws:
        return run_draws(arguments)
    chosen = choose_contests(arguments)
    network.enter_own_namespace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Removes the files.
    done: dict[Contest, list[results.Round]] = {}
    try:
        for contest in chosen:
            try:
                done[contest] = run_contest(arguments, contest)
            except (Broken, Unsupported) as error:
                print(f"FAILED {contest.name}: {error!r}", file=sys.stderr)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
    if rates := {each.name: done[each] for each in done if each.kind in RATE_KINDS and done[each]}:
        print(rate_table.table(rates))
    for kinds, columns in columns_by_kinds(contests.RAFTS[arguments.raft]).items():
        if rows := {contest.name: done[contest] for contest in done if contest.kind in kinds}:
            print(results.table(columns, rows))
    if arguments.json:
        runs = [{**asdict(contest), "rounds": rounds} for contest, rounds in done.items()]
        arguments.json.write_text(json.dumps(runs, indent=1) + "\n")
    return 0 if len(done) == len(set(chosen)) else 1


if __name__ == "__main__":
    sys.exit(main())
