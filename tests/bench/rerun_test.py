#!/usr/bin/env python3
"""Tests that bench/rerun.py stores what a run prints, and nothing of a run that fails."""

import os
import pathlib
import re
import sys
import tempfile
import unittest
import unittest.mock

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../bench"))
import rerun  # noqa: E402
import stored_runs  # noqa: E402
from rerun import stored_results  # noqa: E402
import reference_headlines  # noqa: E402

PRINT_TABLE = r"printf 'progress\n| a | b |\n|---|--:|\n| 1 | 2 |\n'"


class RerunTest(unittest.TestCase):

    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(unittest.mock.patch.object(rerun, "DIRECTORY", self.directory))
        self.enterContext(unittest.mock.patch.object(rerun.origin, "machine_is_busy", lambda: True))

    def measure(self, *commands, limit_s=60):
        return rerun.measure(stored_runs.Run(stored_results.FIRST, (), limit_s, commands), False)

    def stored(self):
        return stored_results.load(
            lambda path: (self.directory / os.path.basename(path)).read_text(encoding="utf-8"),
            stored_results.FIRST)

    def test_result_has_tables_commands_and_caveat(self):
        self.assertTrue(self.measure(PRINT_TABLE))
        result = self.stored()
        self.assertEqual((result.tables, result.commands, result.caveats),
                         ([[{"a": "1", "b": "2"}]], [PRINT_TABLE], ["on a busy machine"]))

    def test_result_has_the_kernel_and_inherited_options(self) -> None:
        with unittest.mock.patch.dict(os.environ, MEMBER_OPTIONS="a=1 b=2"):
            self.assertTrue(self.measure(PRINT_TABLE))
        self.assertIn(os.uname().release, self.stored().kernel)
        self.assertIn("export MEMBER_OPTIONS='a=1 b=2'", self.stored().commands)

    def test_failed_empty_or_late_run_keeps_the_last_result(self):
        self.assertTrue(self.measure(PRINT_TABLE))
        self.assertFalse(self.measure(PRINT_TABLE, "false", "true"))
        self.assertFalse(self.measure("echo no table"))
        self.assertFalse(self.measure(PRINT_TABLE, "exec sleep 600", limit_s=0.1))
        self.assertEqual(self.stored().commands, [PRINT_TABLE])

    def test_warning_of_a_benchmark_becomes_a_caveat(self):
        self.enterContext(
            unittest.mock.patch.object(rerun.origin, "machine_is_busy", lambda: False))
        self.assertTrue(self.measure(PRINT_TABLE))
        self.assertEqual([], self.stored().caveats)
        self.assertTrue(self.measure(PRINT_TABLE, "echo the run: the times are not reliable."))
        self.assertEqual(["on a busy machine"], self.stored().caveats)

    def test_draws_with_one_crashed_command_are_not_stored(self):
        draws = next(run for run in stored_runs.runs(short=False) if run.name == "draws_etcd")
        self.assertFalse(rerun.measure(draws._replace(commands=(PRINT_TABLE, "true")), False))
        self.assertTrue(rerun.measure(draws._replace(commands=(PRINT_TABLE,) * 2), False))

    def test_draws_repeat_their_seeds_and_add_new_ones(self) -> None:
        draws = [run for run in stored_runs.runs(short=False) if run.name.startswith("draws_")]
        self.assertEqual([[True, False]] * len(stored_runs.RAFTS),
                         [["--seed=" in command for command in run.commands] for run in draws])

    def test_readme_needs_the_rows_of_many_groups_from_both_builds(self) -> None:
        def table(*measured: str) -> str:
            def read(path: str) -> str:
                name = pathlib.Path(path).stem
                text = (rerun.ROOT / path).read_text(encoding="utf-8").partition("\n")[2]
                text = re.sub(r".*1,000 groups.*\n", "", text)
                if name in measured:
                    text = re.sub(r"(.*TLS, )64 clients +\|[^|]*\|[^|]*(.*\n)",
                                  r"\g<0>\g<1>1,000 groups | 600 | 1,000 \2", text)
                return stored_results.sealed(name, text)

            return reference_headlines.transport(read)

        both = table("headlines", "headlines_conda")
        self.assertIn("| one client | 64 clients | 1,000 groups |", both)
        self.assertEqual(len(re.findall(r"against (?:[^|]*\|){3} 0\.60 \|", both)), 4, both)
        with self.assertRaisesRegex(ValueError, "run bench/rerun.py headlines_conda"):
            table("headlines")

    def test_each_run_has_a_stored_result_and_builds(self):
        runs = stored_runs.runs(short=False)
        stored = sorted(path.stem for path in (rerun.ROOT / "bench/results").iterdir())
        self.assertEqual(sorted(run.name for run in runs), stored)
        self.assertLessEqual({need for run in runs for need in run.needs},
                             {*stored_runs.MEMBER_BUILDS, *stored_runs.PROGRAM_BUILDS})


if __name__ == "__main__":
    unittest.main()
