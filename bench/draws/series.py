"""Runs both transports of each draw, and repeats the draws that Hawser loses."""

import subprocess
import sys
import threading
from contextlib import redirect_stdout
from functools import partial
from multiprocessing.synchronize import Lock
from pathlib import Path
from typing import Iterator

import waiting
from draws import report, trial
from draws.plan import Draw
from draws.verdict import Pair, Record, Run
from driver import emulated_path, side_by_side
from driver.member import Program, Unsupported
from measuring.contests import Raft
from waiting import Broken, Crashed, NotYet

PATIENCE_S = 25  # For each step of a run, such as the first election. A join has more time.
REPEATS = 6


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
            for full_load, at_a_time in ((0, self._jobs), (1, 1)):
                chosen = [each for each in records if each.draw.full_load == full_load]
                self._add_pairs(chosen, at_a_time)
                self._add_pairs(repeats * list(filter(Record.needs_repetition, chosen)), at_a_time)
        return records

    def _add_pairs(self, records: list[Record], at_a_time: int) -> None:
        if self.is_interrupted:
            return
        jobs: dict[str, side_by_side.Job[Run]] = {}
        pairs: dict[str, tuple[Record, list[str]]] = {}  # By the name of each of their jobs.
        runs: dict[str, Run] = {}
        for number, record in enumerate(records):
            start = side_by_side.FORK.Barrier(2, timeout=trial.PARTNER_PATIENCE_S)
            turn = side_by_side.FORK.Lock()
            names = [f"{number} {program.transport}" for program in self._programs]
            for name, program in zip(names, self._programs):
                jobs[name] = partial(self._run_one, record.draw, program, start, turn)
                pairs[name] = (record, names)

        def on_result(name: str, run: Run) -> None:
            runs[name] = run
            record, names = pairs[name]
            if all(each in runs for each in names):
                record.pairs.append(Pair(*(runs[each] for each in names)))
                print(report.progress(record), flush=True)

        unfinished = side_by_side.run(jobs, 2 * at_a_time, 0, on_result)
        self.is_interrupted = side_by_side.was_interrupted()
        for name in unfinished:
            if name not in runs and not self.is_interrupted:
                on_result(name, Run(failure="the driver has ended without a result"))

    def _run_one(self, draw: Draw, program: Program, start: threading.Barrier,
                 turn: Lock) -> Iterator[Run]:
        waiting.PATIENCE_S = PATIENCE_S
        try:
            run = trial.run(self._raft, draw, program, self._directory, start, turn)
        except (Broken, NotYet, Unsupported, OSError, subprocess.CalledProcessError) as error:
            run = Run(failure=str(error) or repr(error), has_crashed=isinstance(error, Crashed))
        finally:
            start.abort()
        yield run
