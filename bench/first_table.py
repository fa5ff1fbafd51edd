#!/usr/bin/env python3
"""Measures and prints the table of tools/benchmark. first_rows.py describes the rows.

    bench/first_table.py DIRECTORY [--all-rows | --headlines]

DIRECTORY has the programs that CMake has built. --headlines measures only the README's rows.
Rows for which the machine lacks something are left out, with the reason. So are those whose
measurement fails, and the exit status is then 1.
"""

import os
import pathlib
import signal
import sys
import textwrap
from typing import Sequence

import first_rows
import origin
from first_rows import Failed, Question, Row, Unavailable

COLUMNS = 110
# A smaller difference can change its side in the next run.
DIFFERENCE_MIN = 0.05
QUESTIONS = {(): first_rows.QUESTIONS,
             ("--all-rows",): first_rows.QUESTIONS + first_rows.VARYING_QUESTIONS,
             ("--headlines",): first_rows.HEADLINE_QUESTIONS}
NOTES = """\
RDMA is an emulated card, which shows Hawser's own time and not that of hardware. For commits,
C-Raft has two members with a core each, rdma_spin_us_max=500, and its log in memory. For an
outage or a crash, it has fast_election. Neither option is the default. The other rows have no
Raft. Each row shows its median round, and a difference within the noise is "not resolved".
bench/first_rows.py describes each row, and --help the other runs."""


def rounded(value: float) -> str:
    """Returns a number with three significant digits, from which a reader gets the factor."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if value >= 100 else f"{value:#.3g}"


def verdict(row: Row) -> tuple[str, str]:
    """Returns the factor by which Hawser is better or worse, and its range."""
    is_small = abs(row.ratio.median - 1) < DIFFERENCE_MIN
    if is_small or not row.is_comparable or not row.ratio.is_resolved(row.control):
        return "not resolved", ""
    low, median, high = sorted(max(each, 1 / each)
                               for each in (row.ratio.low, row.ratio.median, row.ratio.high))
    digits = 2 if low < 2 and high < 10 else 1 if median < 20 else 0
    side = "better" if (row.ratio.median > 1) == row.more_is_better else "worse"
    return f"{median:.{digits}f}x {side}", f"{low:.{digits}f}-{high:.{digits}f}"


def table(rows: Sequence[Row]) -> str:
    lines = [("", "Hawser", "baseline", "compared with", "Hawser is", "range"),
             *((row.name, rounded(row.ours), rounded(row.theirs), row.baseline, *verdict(row))
               for row in rows)]
    widths = [max(map(len, column)) for column in zip(*lines)]
    sides = "<>><>>"
    head, *body = ("| " + " | ".join(f"{cell:{side}{width}}" for cell, side, width
                                     in zip(line, sides, widths)) + " |" for line in lines)
    rule = "".join(f"|-{'-' * width}{':' if side == '>' else '-'}"
                   for side, width in zip(sides, widths))
    return "\n".join([head, rule + "|", *body])


def report(answers: dict[str, list[Row] | Exception], is_busy: bool) -> str:
    """Returns the text for the rows of each subject, or the reasons why there are none."""
    rows: list[Row] = []
    left_out: dict[str, list[str]] = {}
    for subject, answer in answers.items():
        if isinstance(answer, Exception):
            left_out.setdefault(str(answer), []).append(subject)
        else:
            rows += answer
    # A row can appear for two baselines, with the same note.
    notes = [NOTES, *dict.fromkeys(row.note for row in rows if row.note),
             *(f"Left out: {'; '.join(subjects)}. Reason: {reason}."
               for reason, subjects in left_out.items())]
    if is_busy:
        notes.append("Other programs were running, so the times are not reliable.")
    title = f"Hawser {origin.version()} on {origin.machine()}, {origin.kernel()}"
    return "\n\n".join([title, table(rows),
                        *(textwrap.fill(note, COLUMNS, break_on_hyphens=False) for note in notes)])


def answer(question: Question, programs: pathlib.Path) -> list[Row] | Exception:
    try:
        return question.measure(programs)
    except (Unavailable, Failed) as reason:
        return reason


def main() -> int:
    flags = tuple(sys.argv[2:])
    if len(sys.argv) < 2 or flags not in QUESTIONS or not os.path.isdir(sys.argv[1]):
        sys.exit(__doc__)
    programs = pathlib.Path(sys.argv[1]).absolute()
    os.environ["PATH"] += ":/usr/sbin"  # For tc.
    answers: dict[str, list[Row] | Exception] = {}
    for question in QUESTIONS[flags]:
        print(f"== benchmark: measuring {question.subject}", flush=True)
        answers[question.subject] = answer(question, programs)
    failures = [each for each in answers.values() if isinstance(each, Failed)]
    for failure in failures:
        print(failure.output, file=sys.stderr)
    print(f"\n{report(answers, origin.machine_is_busy())}")
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
