#!/usr/bin/env python3
"""Measures and checks the elections of one Raft. See docs/internals/situations.md."""

import argparse
import io
import itertools
import os
import sys
import tempfile
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Iterable

sys.path.append(str(Path(__file__).resolve().parents[2] / "bench"))
from checks import lease_reads, living_leader  # noqa: E402
from checks.lease_reads import Verdict  # noqa: E402
from driver import network, side_by_side  # noqa: E402
from driver.card import Card  # noqa: E402
from driver.member import Program  # noqa: E402
from driver.setups import Setup  # noqa: E402
from driver.side_by_side import Job  # noqa: E402
from measuring import contests, gap_table, gaps, pauses, wait_table, waits  # noqa: E402
from measuring.pause_table import Cell, Pause, Table  # noqa: E402

# Porcupine's memory grows with the square of the length of a history.
FAULTS_PER_HISTORY = 50
# For the command `reads`: the value of the option, and whether the members are behind proxies.
NETWORKS = {"on": ("on", True), "direct": ("direct", False), "unsafe": ("direct", True)}
VARIANTS = ("fast", "own", "off", "tuned")
# The Rafts whose members accept --election-ms and --tuned-ms.
ADJUSTABLE_RAFTS = ("hashicorp", "openraft", "nuraft", "libraft")
# For the command `living`. NuRaft's default timers end before Hawser has evidence of silence.
NURAFT_ELECTION_MS = 5000


def _chosen(names: list[str], known: Iterable[str]) -> list[str]:
    if unknown := set(names).difference(known):
        sys.exit(f"cannot run {', '.join(sorted(unknown))}; there are: {', '.join(known)}")
    return names or list(known)


def _setup(arguments: argparse.Namespace, members: int, proxies: bool = False) -> Setup:
    program = Program(arguments.prefix, arguments.member, "hawser",
                      election_ms=arguments.election_ms)
    return Setup(program, members, proxies, keep_files=arguments.keep, tls=not arguments.plain)


def _other_program(arguments: argparse.Namespace) -> Program:
    prefix, member = arguments.other or (arguments.prefix, arguments.member)
    return Program(prefix, member, "hawser", election_ms=arguments.election_ms)


def _own_program(arguments: argparse.Namespace) -> Program:
    return Program(arguments.prefix, arguments.own or arguments.member, "own",
                   election_ms=arguments.election_ms)


def _tuned_program(arguments: argparse.Namespace) -> Program:
    return replace(_own_program(arguments), election_ms=arguments.tuned_ms)


def _variants(arguments: argparse.Namespace, default: str, known: Iterable[str]) -> list[str]:
    variants = _chosen((arguments.variants or default).split(","), known)
    if arguments.raft == "etcd" and "own" in variants and not arguments.own:
        sys.exit("etcd's own transport needs --own, a member that is built without the overlay")
    if "tuned" in variants and not arguments.tuned_ms:
        sys.exit("the variant tuned needs --tuned-ms")
    return variants


def _setup_of_cell(arguments: argparse.Namespace, cell: Cell) -> Setup:
    setup = _setup(arguments, cell.members, pauses.KINDS[cell.fault].proxies)
    other = _other_program(arguments)
    return {"fast": setup.with_safe_option(),
            "off": setup,
            "own": replace(setup, program=_own_program(arguments)),
            "tuned": replace(setup, program=_tuned_program(arguments)),
            "mixed": replace(setup.with_safe_option(), other=other),
            "other": replace(setup, program=other)}[cell.variant]


def _measure(arguments: argparse.Namespace, variants: list[str]) -> tuple[Table, list[str]]:
    """Prints a table of pauses. Returns it, and the cells that have failed."""
    count = arguments.faults or 50
    kinds = _chosen(arguments.names, pauses.KINDS)
    combinations = itertools.product(kinds, arguments.members or (3, 5), variants)
    cells = {str(cell): cell for cell in map(Cell._make, combinations)}
    table = Table(arguments.raft, cells.values(), count)
    jobs: dict[str, Job[Pause]] = {
        name: partial(pauses.measure, name, _setup_of_cell(arguments, cell),
                      pauses.KINDS[cell.fault], count) for name, cell in cells.items()}

    def record(name: str, pause: Pause) -> None:
        table.pauses[cells[name]].append(pause)

    failed = side_by_side.run(jobs, arguments.jobs or 12, arguments.seed, record)
    print(table.as_markdown())
    if arguments.json:
        arguments.json.write_text(table.as_json())
    return table, failed


def run_pauses(arguments: argparse.Namespace) -> list[str]:
    return _measure(arguments, _variants(arguments, "fast,own", VARIANTS))[1]


def run_waits(arguments: argparse.Namespace) -> list[str]:
    count = arguments.faults or 10
    combinations = itertools.product(_chosen(arguments.names, waits.KINDS),
                                     arguments.members or (3,),
                                     _variants(arguments, "fast,own", VARIANTS))
    cells = {str(cell): cell for cell in map(Cell._make, combinations)}
    table = wait_table.Table(arguments.raft, cells.values(), count)
    jobs: dict[str, Job[list[wait_table.Wait]]] = {
        name: partial(waits.measure, name, _setup_of_cell(arguments, cell),
                      pauses.KINDS[cell.fault], count, arguments.raft in waits.FORWARDING_RAFTS)
        for name, cell in cells.items()}
    failed = side_by_side.run(jobs, arguments.jobs or 6, arguments.seed,
                              lambda name, fault: table.faults[cells[name]].append(fault))
    print(table.as_markdown())
    if arguments.json:
        arguments.json.write_text(table.as_json())
    return failed


def run_mixed(arguments: argparse.Namespace) -> list[str]:
    table, failed = _measure(arguments, ["mixed", "other"])
    return failed + [f"{cell} is slower" for cell in table.slower_than("other")]


def run_living(arguments: argparse.Namespace) -> list[str]:
    known = list(living_leader.DISTURBANCES)
    if not arguments.card:
        known.remove("card")
    if arguments.raft == "etcd":
        known.remove("certificates")  # etcd keeps its connections when its certificates change.
        known.remove("entry_32_mib")  # etcd 3.4 cannot restart with an entry of 10 MiB in its log.
    if arguments.raft == "nuraft" and not arguments.election_ms:
        arguments.election_ms = NURAFT_ELECTION_MS
    jobs: dict[str, Job[str]] = {}
    for name, members in itertools.product(_chosen(arguments.names, known),
                                           arguments.members or (3,)):
        setup = _setup(arguments, members)
        if name == "card":
            card = Card(arguments.card, strict=False)
            setup = replace(setup, program=replace(setup.program, card=card))
        jobs[f"{name}, {members} members"] = partial(
            living_leader.check, name, setup, arguments.faults or 1000, arguments.attempts)
    return side_by_side.run(jobs, arguments.jobs or 2, arguments.seed,
                            lambda name, seen: print(f"ok     {name}: {seen}"))


def _history_jobs(arguments: argparse.Namespace, variant: str) -> dict[str, Job[Verdict]]:
    """Returns the clusters that share the faults of one variant. Their sizes alternate."""
    option, proxies = NETWORKS[variant]
    total = FAULTS_PER_HISTORY if variant == "unsafe" else arguments.faults or 500
    sizes = itertools.cycle(arguments.members or (3, 5))
    jobs: dict[str, Job[Verdict]] = {}
    for done in range(0, total, FAULTS_PER_HISTORY):
        setup = _setup(arguments, next(sizes), proxies).with_option(option)
        if arguments.other:
            setup = replace(setup, other=_other_program(arguments))
        name = f"{variant} {len(jobs) + 1}, {setup.members} members"
        count = min(FAULTS_PER_HISTORY, total - done)
        jobs[name] = partial(lease_reads.check, name, setup, count, arguments.checker,
                             is_control=variant == "unsafe")
    return jobs


def run_reads(arguments: argparse.Namespace) -> list[str]:
    if arguments.raft not in ("hashicorp", "etcd") or not arguments.checker:
        sys.exit("the command reads needs --checker, and the member of hashicorp or etcd")
    by_variant = {variant: _history_jobs(arguments, variant)
                  for variant in _chosen(arguments.names, NETWORKS)}
    jobs = {name: job for each in by_variant.values() for name, job in each.items()}
    unsafe = by_variant.get("unsafe", {})
    rejected: dict[str, Verdict] = {}

    def record(name: str, verdict: Verdict) -> None:
        print(f"{name}: {'' if verdict.is_linearizable else 'NOT '}linearizable; {verdict.text}")
        if not verdict.is_linearizable:
            rejected[name] = verdict

    failed = side_by_side.run(jobs, arguments.jobs or 3, arguments.seed, record)
    failed += [f"{name} is not linearizable" for name in rejected if name not in unsafe]
    if unsafe and not any(rejected[name].stale_reads for name in unsafe if name in rejected):
        failed.append("the check has found no stale read of the unsafe variant")
    return failed


def _setup_for_gaps(arguments: argparse.Namespace, cell: gap_table.Cell) -> Setup:
    setup = _setup(arguments, cell.members, gaps.CASES[cell.case].proxies)
    setup = replace(setup, tls=arguments.tls)
    if cell.variant == "own":
        return replace(setup, program=_own_program(arguments))
    if cell.variant == "tuned":
        return replace(setup, program=_tuned_program(arguments))
    return setup.with_safe_option() if cell.variant == "fast" else setup.with_option(cell.variant)


def run_gaps(arguments: argparse.Namespace) -> list[str]:
    count = arguments.faults or 10
    cases = {name: gaps.CASES[name] for name in _chosen(arguments.names, gaps.CASES)}
    if arguments.lengths_ms:
        cases = {name: case if case.loses_packets else case._replace(amounts=arguments.lengths_ms)
                 for name, case in cases.items()}
    combinations = itertools.product(cases, arguments.members or (3,), arguments.round_trips_ms,
                                     _variants(arguments, "own,off,on", (*VARIANTS, "on")))
    cells = {str(cell): cell for cell in map(gap_table.Cell._make, combinations)}
    table = gap_table.Table(arguments.raft, arguments.tls,
                            {cell: cases[cell.case].amounts for cell in cells.values()}, count)
    jobs: dict[str, Job[gap_table.Trial]] = {
        name: partial(gaps.measure, name, _setup_for_gaps(arguments, cell), cases[cell.case],
                      cell.round_trip_ms, count) for name, cell in cells.items()}
    failed = side_by_side.run(jobs, arguments.jobs or 12, arguments.seed,
                              lambda name, trial: table.trials[cells[name]].append(trial))
    print(table.as_markdown({name: case.unit for name, case in cases.items()}))
    if arguments.json:
        arguments.json.write_text(table.as_json())
    return list(dict.fromkeys([*failed, *map(str, table.incomplete())]))


# Each command returns what has failed.
COMMANDS = {"waits": run_waits, "pauses": run_pauses, "living": run_living, "reads": run_reads,
            "mixed": run_mixed, "gaps": run_gaps}


def parse_arguments() -> argparse.Namespace:
    def path(text: str) -> Path:
        return Path(text).absolute()

    def positive(text: str) -> int:
        if int(text) < 1:
            raise ValueError(text)
        return int(text)

    def lengths(text: str) -> tuple[int, ...]:
        return tuple(sorted(set(map(positive, text.split(",")))))

    def round_trips(text: str) -> list[float]:
        return [max(float(word), gaps.ROUTER_ROUND_TRIP_MS) for word in text.split(",")]

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=COMMANDS)
    parser.add_argument("raft", choices=contests.RAFTS)
    parser.add_argument("prefix", type=path, help="the directory in which Hawser is installed")
    parser.add_argument("member", type=path, help="the member program")
    parser.add_argument("names", nargs="*", default=[], help="cases of the command; by default all")
    parser.add_argument("--faults", type=positive, help="the number of faults for each case")
    parser.add_argument("--members", type=int, choices=(3, 5), action="append",
                        help="the size of the clusters; can be repeated")
    parser.add_argument("--jobs", type=positive, help="how many clusters run side by side")
    parser.add_argument("--election-ms", type=positive,
                        help="the shortest election timeout, if not the default; not for etcd")
    parser.add_argument("--tuned-ms", type=positive,
                        help="that timeout for the variant tuned, which is the own transport")
    parser.add_argument("--variants",
                        help="waits, pauses, gaps: some of fast,own,off,tuned; gaps: also on")
    parser.add_argument("--own", type=path, metavar="MEMBER",
                        help="waits, pauses, gaps: another program for the Raft's own transport")
    parser.add_argument("--json", type=path,
                        help="waits, pauses, mixed, gaps: a file for each fault")
    parser.add_argument("--lengths-ms", type=lengths, metavar="MS,...",
                        help="gaps: the lengths of the gaps, if not those of each case")
    parser.add_argument("--round-trips-ms", type=round_trips, metavar="MS,...",
                        default=[gaps.ROUTER_ROUND_TRIP_MS], help="gaps: of the network")
    parser.add_argument("--tls", action="store_true", help="gaps: use TLS, as the others do")
    parser.add_argument("--plain", action="store_true", help="the others: use no TLS")
    parser.add_argument("--other", nargs=2, type=path, metavar=("PREFIX", "MEMBER"),
                        help="mixed, reads: the version of a member without the option")
    parser.add_argument("--card", type=path, metavar="LIBRARY", help="living: libhawser_card.so")
    parser.add_argument("--attempts", type=positive, default=1,
                        help="living: how often to try a case that fails while a process stalls")
    parser.add_argument("--checker", type=path, help="reads: the program of porcupine/")
    parser.add_argument("--directory", type=path, help="a directory on the disk for the logs",
                        default=os.environ.get("TMPDIR") or "/var/tmp")
    parser.add_argument("--seed", type=int, default=0, help="chooses the faults and their times")
    parser.add_argument("--keep", action="store_true", help="keep the files of all clusters")
    return parser.parse_intermixed_args()


def main() -> int:
    arguments = parse_arguments()
    for program in (arguments.member, arguments.own, arguments.checker):
        if program and not os.access(program, os.X_OK):
            sys.exit(f"{program} is not a program")
    if (arguments.election_ms or arguments.tuned_ms) and arguments.raft not in ADJUSTABLE_RAFTS:
        sys.exit(f"--election-ms and --tuned-ms apply only to {', '.join(ADJUSTABLE_RAFTS)}")
    network.enter_own_namespace()
    tempfile.tempdir = str(arguments.directory)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(line_buffering=True)  # Several processes print.
    failed = COMMANDS[arguments.command](arguments)
    print(f"\nFAILED or incomplete: {'; '.join(failed)}" if failed else "\npassed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
