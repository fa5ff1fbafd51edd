#!/usr/bin/env python3
"""Runs tools/benchmark, which builds its programs with CMake in out/benchmark."""

import json
import os
import re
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

    def test_first_table_has_each_row_or_the_reason_for_its_lack(self):
        output = self.run_program(f"{ROOT}/tools/benchmark", "--all-rows")
        report = output[output.rindex("\nHawser "):]
        self.assertRegex(report, r"Hawser [\d.]+ on \d+ cores? of \w")
        self.assertLessEqual(max(map(len, report.splitlines())), 110, report)
        rows = re.findall(r"^\| (.*?) +\| +([\d.,]+) \| +([\d.,]+) \|"
                          r".*(?:x (?:better|worse) \| +[\d.]+-[\d.]+|not resolved \| +) \|$",
                          report, re.MULTILINE)
        names = "\n".join(name for name, _, _ in rows)
        left_out = " ".join(report.partition("Left out: ")[2].split())
        for row, subject, count in (("outage", "outage", 1), ("codec:", "rates", 4),
                                    ("JSON", "compression", 2),
                                    ("C-Raft commits/s", "RDMA", 4), ("30 ms path", "long path", 1),
                                    ("RDMA, TLS", "RaftNetwork", 8),
                                    ("gRPC, TLS", "RaftNetwork", 8),
                                    ("RDMA is cut", "fallback", 1)):
            self.assertEqual(names.count(row), 0 if subject in left_out else count, report)
        self.assertEqual(names.count("CPU us"), 2, report)
        self.assertIn("RDMA", rows[0][0] + left_out)
        (crash,) = (row for row in rows if "kill -9" in row[0])
        _, ours, theirs = (cell.replace(",", "") for cell in crash)
        self.assertLess(float(ours), float(theirs), report)

    def test_overview_measures_each_row_and_names_the_winners(self):
        output = self.run_program(f"{ROOT}/tools/benchmark", "--overview", "--rounds=6",
                                  "--seconds=0.01", "--json=results.json")
        rows = 5 if len(os.sched_getaffinity(0)) > 1 else 3
        self.assertIn("build      opt", output)
        self.assertEqual(output.count("| plain TCP "), rows, output)
        self.assertRegex(output, rf"plain TCP, Hawser won \d and lost \d of {rows} ")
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
                                  "--entries=100", "--depth=1", "--contestants=hawser_rdma,tcp")
        self.assertRegex(output, r"\| hawser_rdma \(emulated\) +\| +[\d.]+ \|")


if __name__ == "__main__":
    unittest.main()
