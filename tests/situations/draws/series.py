"""Runs both transports of each draw at the same time, and repeats the draws that Hawser loses."""

import subprocess
import sys
import threading
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path
from typing import Iterator

import waiting
from draws import report, trial
from draws.plan import Draw
from draws.verdict import Pair, Record, Run
from driver import emulated_path, side_by_side
from driver.member import Program, Unsupported
from measuring.contests import Raft
from waiting import Broken, NotYet

PATIENCE_S = 25  # For each step of a run, such as the first election, or the end of an event.
PARTNER_PATIENCE_S = 120


class Series:
    """Gives each run a process and a network of its own."""

    def __init__(self, raft: Raft, programs: list[Program], directory: Path, jobs: int) -> None:
        """`programs` has the member with Hawser, and then that with the stock transport."""
        self.is_interrupted = False
        self._raft = raft
        self._programs = programs
        self._directory = directory
        self._jobs = jobs

    def run(self, draws: list[Draw], repeats: int) -> list[Record]:
        emulated_path.program()  # All processes inherit it.
        records = [Record(draw) for draw in draws]
        with redirect_stdout(sys.stderr):
            self._add_pairs(records)
            if not self.is_interrupted:
                self._add_pairs(repeats * [each for each in records if each.needs_repetition()])
        return records

    def _add_pairs(self, records: list[Record]) -> None:
        jobs: dict[str, side_by_side.Job[Run]] = {}
        pairs: dict[str, tuple[Record, list[str]]] = {}  # By the name of each of their jobs.
        runs: dict[str, Run] = {}
        for number, record in enumerate(records):
            start = side_by_side.FORK.Barrier(2, timeout=PARTNER_PATIENCE_S)
            names = [f"{number} {program.transport}" for program in self._programs]
            for name, program in zip(names, self._programs):
                jobs[name] = partial(self._run_one, record.draw, program, start)
                pairs[name] = (record, names)

        def on_result(name: str, run: Run) -> None:
            runs[name] = run
            record, names = pairs[name]
            if all(each in runs for each in names):
                record.pairs.append(Pair(*(runs[each] for each in names)))
                print(report.progress(record), flush=True)

        unfinished = side_by_side.run(jobs, 2 * self._jobs, 0, on_result)
        self.is_interrupted = side_by_side.was_interrupted()
        for name in unfinished:
            if name not in runs and not self.is_interrupted:
                on_result(name, Run(failure="the driver has ended without a result"))

    def _run_one(self, draw: Draw, program: Program, start: threading.Barrier) -> Iterator[Run]:
        waiting.PATIENCE_S = PATIENCE_S
        try:
            run = trial.run(self._raft, draw, program, self._directory, start)
        except (Broken, NotYet, Unsupported, OSError, subprocess.CalledProcessError) as error:
            run = Run(failure=str(error) or repr(error))
        finally:
            start.abort()
        yield run
