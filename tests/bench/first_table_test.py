#!/usr/bin/env python3
"""Tests how the table of tools/benchmark computes its factors and reports missing rows."""

import os
import pathlib
import sys
import unittest
import unittest.mock

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../bench"))
import first_rows  # noqa: E402
import first_table  # noqa: E402


class FirstTableTest(unittest.TestCase):

    def test_factor_follows_the_direction_of_the_row(self):
        time = first_rows.compared("", "", [60, 70, 900], [1900])
        self.assertEqual(first_table.factor(time), "27x better")
        self.assertEqual(first_table.factor(time._replace(more_is_better=True)), "27x worse")
        self.assertEqual(first_table.factor(time._replace(ratio=1.04)), "the same")
        self.assertEqual(first_table.factor(time._replace(ratio=1.26)), "1.3x worse")

    def test_ratio_of_turns_ignores_noise_that_both_have_met(self):
        self.assertEqual(first_rows.paired("", "", [2, 20, 20], [1, 1, 10]).ratio, 2)

    def test_rows_that_need_namespaces_are_left_out_with_one_reason(self):
        with unittest.mock.patch.dict(os.environ, PATH="/nowhere"):
            answers = {question.subject: first_table.answer(question, pathlib.Path("/nowhere"))
                       for question in (first_rows.STEPS[0][1], *first_rows.STEPS[2])}
        answers["CPU time"] = [first_rows.compared("CPU us", "plain TCP", [1234], [3.21])]
        text = " ".join(first_table.report(answers, is_busy=False).split())
        self.assertIn("| CPU us | 1,200 | 3.2 | plain TCP | 380x worse |", text)
        self.assertIn("Left out: the wait after a brief outage; rates on slow links. Reason: "
                      "this user cannot create network namespaces", text)

    def test_failed_program_leaves_its_rows_out(self):
        with self.assertRaises(first_rows.Failed):
            first_rows._run("false")

    def test_results_count_after_discarded_trials_but_not_after_a_failed_check(self):
        def run(line):
            return first_rows._json_of("sh", "-c", f'echo [1] > "${{0#*=}}"; echo {line}; exit 1')

        self.assertEqual(run("FAILED or incomplete: leader"), [1])
        with self.assertRaises(first_rows.Failed) as failure:
            run("FAILED leader: a write is missing")
        self.assertIn("\nFAILED leader: a write is missing", failure.exception.output)

    def test_heartbeats_on_a_link_that_was_not_full_get_a_note(self):
        def report(load):
            row = first_rows.heartbeat_row(1000, "| contestant | p50 ms | load MB/s |\n|-|-|-|\n"
                                           f"| hawser | 2 | {load} |\n| two_tcp | 3 | 119 |\n")
            return " ".join(first_table.report({"": [row]}, is_busy=False).split())

        self.assertNotIn("not comparable", report(118))
        self.assertIn("Hawser's data filled 60% of the link, and the baseline's 95%", report(75))


if __name__ == "__main__":
    unittest.main()
