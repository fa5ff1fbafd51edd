#!/usr/bin/env python3
"""Tests bench/compare.py with synthetic noise, and with scripts in place of bench/replicate."""

import contextlib
import importlib.util
import io
import json
import os
import random
import subprocess
import sys
import tempfile
import unittest

COMPARE = None
COMPARE_PATH = None

CPU, BYTES, P50, RATE = ("cpu_seconds_per_million_entries", "bytes_per_entry", "p50_us",
                         "entries_per_second")
CASES = ["depth 1", "depth 64"]


class Machine:
    """Produces the results of runs on a machine that other programs use in bursts.

    A burst lasts several runs. It makes entries more expensive and reduces their rate.
    """

    def __init__(self, seed, burst_share=0.3):
        self.random = random.Random(seed)
        self.burst_share = burst_share
        self.burst = False

    def run(self, cost):
        """Returns the results of a build whose entries need `cost` times the usual CPU time."""
        if self.random.random() < 0.25:
            self.burst = self.random.random() < self.burst_share
        noise = self.random.lognormvariate
        results = {}
        for case in CASES:
            slow = 1 + self.random.random() * 0.2 if self.burst else 1
            results[case, CPU] = 50 * cost * slow * noise(0, 0.03)
            results[case, P50] = 100 * cost * slow ** 0.2 * noise(0, 0.015)
            results[case, RATE] = 10000 / cost / slow ** 4 * noise(0, 0.05)
            results[case, BYTES] = 150 * noise(0, 0.002)
        return results


def measure(machine, cost_b):
    with contextlib.redirect_stderr(io.StringIO()):
        return COMPARE.measure([lambda: (machine.run(1), machine.run(cost_b))])


def statuses(cost_b, **machine):
    return [COMPARE.conclusion(measure(Machine(seed, **machine), cost_b)[1])[1]
            for seed in range(20)]


class StatisticsTest(unittest.TestCase):
    def test_equal_builds_cause_at_most_one_alarm_in_20(self):
        self.assertGreaterEqual(statuses(1).count(0), 19)

    def test_slower_build_is_found_in_at_least_19_of_20(self):
        self.assertGreaterEqual(statuses(1.05).count(1), 19)

    def test_faster_build_is_an_improvement(self):
        self.assertGreaterEqual(statuses(0.95).count(0), 19)
        sentence, _ = COMPARE.conclusion(measure(Machine(1), 0.95)[1])
        self.assertIn("B is better than A", sentence)

    def test_change_below_the_threshold_is_not_reported(self):
        key = ("case", BYTES)
        judged = COMPARE.judge({key: [(1000, 1010)] * 16})
        self.assertEqual(judged[key][3], "no change")

    def test_noise_that_hides_a_relevant_change_is_undecided(self):
        noise = random.Random(1)

        def run():
            return {("case", CPU): noise.lognormvariate(0, 0.5)}

        with contextlib.redirect_stderr(io.StringIO()):
            values, judged = COMPARE.measure([lambda: (run(), run())])
        self.assertEqual(len(values["case", CPU]), COMPARE.LOOKS[-1])
        self.assertEqual(COMPARE.conclusion(judged)[1], 2)

    def test_limits_match_the_table_of_the_signed_rank_test(self):
        # Published critical values for two-sided tests.
        for count, error, cut in [(10, 0.05, 8), (10, 0.01, 3), (20, 0.05, 52), (25, 0.01, 68)]:
            self.assertEqual(COMPARE.signed_rank_cut(count, error), cut)
        self.assertEqual(COMPARE.signed_rank_cut(5, 0.05), -1)


class ProgramTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name

    def result(self, name, metrics, depth=1, **others):
        """Writes a result file and returns its path."""
        path = f"{self.directory}/{name}.json"
        with open(path, "w", encoding="utf-8") as file:
            workload = {"contestant": "hawser", "entry_bytes": 64, "max_entry_bytes": 64,
                        "depth": depth, "rate": 0}
            json.dump({"measurements": [{"workload": workload, "metrics": metrics}], **others},
                      file)
        return path

    def build(self, name, metrics):
        """Writes a script that behaves like bench/replicate, and returns its path.

        The script writes its arguments to NAME.log.
        """
        path = f"{self.directory}/{name}"
        result = self.result(name, metrics)
        with open(path, "w", encoding="utf-8") as file:
            file.write('#!/bin/sh\n'
                       f'echo "$*" >> {path}.log\n'
                       'for last; do :; done\n'
                       f'exec cp {result} "${{last#--json=}}"\n')
        os.chmod(path, 0o755)
        return path

    def compare(self, *arguments):
        return subprocess.run([sys.executable, COMPARE_PATH, *arguments], check=False, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              env=os.environ | {"HOME": self.directory})

    def test_stored_results_are_printed_without_a_verdict(self):
        done = self.compare(self.result("a", {CPU: 10, "drops": 0, "old": 1}),
                            self.result("b", {CPU: 15, "drops": 0, "new": 1}))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, rf"{CPU} +10 +15 +\+50\.0 %\n")
        self.assertNotRegex(done.stdout, "old|new|drops|worse|verdict")

    def test_stored_result_of_a_failed_run_is_refused(self) -> None:
        done = self.compare(self.result("a", {CPU: 10}, error=""),
                            self.result("b", {CPU: 10}, error="the leader exited"))
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertIn("b.json is the result of a failed run: the leader exited", done.stderr)

    def test_measurements_that_were_left_out_are_named(self) -> None:
        done = self.compare(self.result("a", {CPU: 10}),
                            self.result("b", {CPU: 10}, left_out=[{"left_out_because": "a cut"}]))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("b.json: measurements that were left out: 1; a cut", done.stderr)

    def test_result_of_another_benchmark_is_refused(self) -> None:
        path = os.path.join(self.directory, "other.json")
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"benchmark": "codec", "left_out": ["round 1: a cut"]}, file)
        done = self.compare(path, path)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("other.json is not a result of hawser-bench", done.stderr)

    def test_equal_builds_exit_with_0(self):
        done = self.compare(self.build("a", {CPU: 10}), self.build("b", {CPU: 10}))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("No change beyond the noise.", done.stdout)

    def test_worse_build_exits_with_1(self):
        done = self.compare(self.build("a", {CPU: 10}), self.build("b", {CPU: 11}))
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(f"B is worse than A: {CPU} (hawser, 64 B, depth 1) +10.0 %.", done.stdout)

    def test_build_that_is_better_exits_with_0(self):
        done = self.compare(self.build("a", {RATE: 10}), self.build("b", {RATE: 11}))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("B is better than A", done.stdout)

    def test_flags_are_passed_to_both_builds(self):
        builds = [self.build("a", {CPU: 10}), self.build("b", {CPU: 10})]
        self.assertEqual(self.compare(*builds, "--", "--tls").returncode, 0)
        self.assertEqual(self.compare(*builds, "--", "--depth=8").returncode, 0)
        for build in builds:
            with open(f"{build}.log", encoding="utf-8") as file:
                log = file.read()
            self.assertRegex(log, "--depth=1 --tls --json")
            self.assertRegex(log, "--depth=64 --tls --json")
            self.assertRegex(log, "--seconds=[0-9.]+ --depth=8 --json")

    def test_failures_exit_with_2(self):
        good = self.build("good", {CPU: 10})
        stored = self.result("stored", {CPU: 10})
        other = self.result("other", {CPU: 10}, depth=2)
        for arguments in ([good, "/bin/false"], [good, stored], [stored, other],
                          [good, "no-such-commit"], [good], [stored, f"{self.directory}/x.json"]):
            with self.subTest(arguments):
                done = self.compare(*arguments)
                self.assertEqual(done.returncode, 2, done.stdout)
                self.assertNotIn("Traceback", done.stderr)


if __name__ == "__main__":
    COMPARE_PATH = sys.argv.pop(1)
    spec = importlib.util.spec_from_file_location("compare", COMPARE_PATH)
    COMPARE = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(COMPARE)
    unittest.main()
