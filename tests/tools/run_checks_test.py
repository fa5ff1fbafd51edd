#!/usr/bin/env python3
"""Tests the arguments of tools/test, the steps of its parts, and how it counts results."""

import os
import subprocess
import sys
import unittest

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(ROOT, "tools", "ci"))
import parts  # noqa: E402
import run_checks  # noqa: E402
import steps  # noqa: E402
from bazel_events import Case  # noqa: E402
from results import Results  # noqa: E402


def listed(*arguments):
    """Returns the names of the parts and of the steps that tools/test lists."""
    output = subprocess.run([os.path.join(ROOT, "tools", "test"), "--list", *arguments],
                            check=True, stdout=subprocess.PIPE, text=True).stdout
    names = [line.partition(":")[0] for line in output.splitlines()]
    return ([name.split()[1] for name in names if name.startswith("part ")],
            [name for name in names if not name.startswith("part ")])


class ArgumentsTest(unittest.TestCase):

    def test_all_runs_every_part(self):
        self.assertEqual(list(parts.NAMES), listed("all")[0])

    def test_ci_runs_every_part(self):
        with open(os.path.join(ROOT, ".ci", "run"), encoding="utf-8") as file:
            self.assertIn('exec tools/test "${@:-all}"', file.read())

    def test_core_is_one_build(self):
        self.assertEqual((["core"], ["tests"]), listed("core"))

    def test_sanitizers_are_two_parts(self):
        self.assertEqual((["asan", "tsan"], ["asan", "tsan"]), listed("sanitizers"))

    def test_quick_leaves_out_only_the_sanitizers(self):
        self.assertEqual({"asan", "tsan"}, set(parts.NAMES) - set(listed("--quick")[0]))

    def test_flag_all_adds_fuzzers_and_clang_tidy(self):
        self.assertEqual([*listed("all")[1], "fuzzers build", "clang-tidy of the product"],
                         listed("--all")[1])

    def test_unknown_part_is_refused(self):
        result = subprocess.run([os.path.join(ROOT, "tools", "test"), "cobol"], check=False,
                                stderr=subprocess.PIPE, text=True)
        self.assertEqual(1, result.returncode)
        self.assertIn("unknown argument cobol", result.stderr)

    def test_target_that_one_part_leaves_out_runs_with_its_own_part(self):
        for names in (["core", "packaging"], ["integration", "libraft"]):
            patterns = parts.patterns_of(parts.named(names))
            left_out, = parts.named(names)[0].without
            self.assertLess(patterns.index(f"-{left_out}"), patterns.index(left_out))


class ResultsTest(unittest.TestCase):

    def last_line(self, step, case, in_ci=True):
        results = Results(in_ci)
        results.add(step, [Case("//t:a One", "passed"), case])
        return results.lines(1, [])[-1]

    def test_listed_skip_is_no_failure(self):
        case = Case("clang-tidy", "skipped", "needs version 14, which Debian 12 has; this is 19")
        self.assertEqual("1 passed, 0 failed, 1 skipped", self.last_line("clang-tidy", case))

    def test_other_skip_is_failure(self):
        case = Case("//tests/adapters/go:go_test", "skipped", "go is not installed")
        for in_ci in (True, False):
            self.assertEqual("1 passed, 1 failed, 0 skipped", self.last_line("tests", case, in_ci))

    def test_listed_case_with_other_reason_is_failure(self):
        case = Case("clang-tidy", "skipped", "not today")
        self.assertEqual("1 passed, 1 failed, 0 skipped", self.last_line("clang-tidy", case))

    def test_lack_of_machine_is_failure_only_in_ci(self):
        case = Case("//t:a Two", "skipped", "this machine has no IPv6")
        self.assertEqual("1 passed, 1 failed, 0 skipped", self.last_line("tests", case))
        self.assertEqual("1 passed, 0 failed, 1 skipped", self.last_line("tests", case, False))

    def test_output_ends_with_ten_slowest_tests_and_parts_left_out(self):
        results = Results(in_ci=True)
        results.add_times("tests", {f"//t:{number}": number for number in range(1, 13)})
        lines = results.lines(61, ["go", "rust"])
        self.assertEqual([f"//t:{number}" for number in range(12, 2, -1)],
                         [line.split()[-1] for line in lines if "//t:" in line])
        self.assertIn("== parts that were left out: go, rust", lines)


class VirtualMachineStepTest(unittest.TestCase):

    def outcomes(self, script):
        """Runs the script with the list of cases as $2."""
        step = steps.Step("rdma", ["bash", "-c", script, "-"], steps.Kind.RDMA_VM)
        return [case.outcome for case in run_checks.run_step(step, Results(in_ci=True))]

    def test_step_without_cases_fails(self):
        self.assertEqual(["failed"], self.outcomes("true"))

    def test_exit_code_counts_although_cases_passed(self):
        script = """echo '[{"name": "a", "outcome": "passed"}]' > "$2"; exit 3"""
        self.assertEqual(["passed", "failed"], self.outcomes(script))


if __name__ == "__main__":
    unittest.main()
