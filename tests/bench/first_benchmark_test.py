#!/usr/bin/env python3
"""Runs tools/benchmark briefly, which builds the benchmark with CMake in out/benchmark."""

import json
import os
import subprocess
import sys
import tempfile
import unittest

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))


class FirstBenchmarkTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.directory = scratch.name

    def run_program(self, *command):
        done = subprocess.run(command, cwd=self.directory, check=False, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_overview_measures_each_row_and_names_the_winners(self):
        output = self.run_program(f"{ROOT}/tools/benchmark", "--overview", "--rounds=6",
                                  "--seconds=0.01", "--json=results.json")
        rows = 5 if len(os.sched_getaffinity(0)) > 1 else 3
        self.assertIn("build      opt", output)
        self.assertEqual(output.count("| plain TCP "), rows, output)
        self.assertRegex(output, rf"plain TCP, Hawser won \d, tied \d and lost \d of {rows} ")
        with open(f"{self.directory}/results.json", encoding="utf-8") as file:
            measurements = json.load(file)["measurements"]
        self.assertEqual(len(measurements), 6 * rows * 3)
        for measurement in measurements:
            workload = measurement["workload"]
            self.assertGreater(measurement["metrics"]["p50_us"], 0, workload)
            if workload["rate"]:
                self.assertEqual(measurement["committed"], workload["rate"] // 100, workload)
        report = self.run_program(sys.executable, f"{ROOT}/bench/report.py", "results.json")
        self.assertEqual(report.count("Costs per entry"), rows, report)

    def test_card_is_built_and_carries_commits(self) -> None:
        output = self.run_program(f"{ROOT}/tools/benchmark", "--card", "--rounds=1",
                                  "--seconds=0.01", "--cases=loop=poll")
        self.assertRegex(output, r"\| loop=poll +\| +[\d.]+ \|")


if __name__ == "__main__":
    unittest.main()
