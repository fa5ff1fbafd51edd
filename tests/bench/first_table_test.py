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
        time = first_rows.compared("", "", [20, 25, 25, 25, 50], [100] * 5)
        self.assertEqual(first_table.verdict(time), ("4.0x better", "2.0-5.0"))
        self.assertEqual(first_table.verdict(time._replace(more_is_better=True))[0], "4.0x worse")

    def test_wide_range_has_one_decimal_so_that_the_table_fits(self) -> None:
        row = first_rows.compared("", "", [18, 112, 112, 112, 125], [10] * 5)
        self.assertEqual(first_table.verdict(row), ("11.2x worse", "1.8-12.5"))

    def test_difference_within_the_range_or_the_control_has_no_factor(self):
        noisy = first_rows.compared("", "", [9, 23, 23, 23, 28], [10] * 5)
        steady = first_rows.compared("", "", [23] * 5, [10] * 5)
        small = first_rows.compared("", "", [103] * 5, [100] * 5)
        for row in (noisy, small, steady._replace(control=noisy.ratio)):
            self.assertEqual(first_table.verdict(row), ("not resolved", ""))

    def test_raft_with_a_failed_turn_gets_a_note_and_no_factor(self):
        turn = {"own": {"per_s": 1}, "again": {"per_s": 1}, "rdma": {"per_s": 5}}
        self.assertEqual(first_table.verdict(first_rows.raft_row("x", [turn] * 9, "rdma"))[0],
                         "5.0x better")
        row = first_rows.raft_row("x", [turn] * 9 + [{**turn, "rdma": None}], "rdma")
        self.assertEqual(first_table.verdict(row), ("not resolved", ""))
        self.assertIn("1 of 10 turns", row.note)

    def test_ratio_of_turns_ignores_noise_that_both_have_met(self):
        self.assertEqual(first_rows.compared("", "", [2, 20, 20], [1, 1, 10]).ratio.median, 2)

    def test_printed_values_give_the_printed_factor(self):
        for ours, theirs in (([90e3, 108e3, 110e3, 80e3, 70e3], [25e3, 20e3, 19e3, 14e3, 13e3]),
                             ([3, 4, 10, 30, 45, 0], [1, 1, 5, 20, 10, 10]),
                             ([6, 7, 7.4, 9, 24], [1] * 5), ([1.149] * 6, [0.851] * 6)):
            turns = [{"own": {"per_s": other}, "again": {"per_s": other}, "rdma": {"per_s": one}}
                     for one, other in zip(ours, theirs) if one]
            for row in (first_rows.compared("", "", ours, theirs),
                        first_rows.raft_row("", turns, "rdma")):
                cells = first_table.table([row]).splitlines()[2].replace(",", "").split("|")
                factor = float(cells[5].partition("x")[0])
                self.assertAlmostEqual(float(cells[2]) / float(cells[3]) / factor, 1, delta=0.015)

    def test_rows_that_need_namespaces_are_left_out_with_one_reason(self):
        with unittest.mock.patch.dict(os.environ, PATH="/nowhere"):
            answers = {question.subject: first_table.answer(question, pathlib.Path("/nowhere"))
                       for question in first_rows.QUESTIONS[2:4]}
        answers["CPU time"] = [first_rows.compared("CPU us", "plain TCP", [1234] * 5, [3.21] * 5)]
        text = " ".join(first_table.report(answers, is_busy=False).split())
        self.assertIn("| CPU us | 1,230 | 3.21 | plain TCP | 384x worse | 384-384 |", text)
        self.assertIn("Left out: rates on slow links; compression on a slow link. Reason: "
                      "this user cannot create network namespaces", text)

    def test_note_on_queues_names_only_the_links_on_which_entries_waited(self):
        def note(*limits):
            series = dict.fromkeys(("hawser_poll", "tcp_short", "etcd"), [1] * 10)
            with unittest.mock.patch.multiple(
                    first_rows, _need_slow_links=unittest.mock.Mock(),
                    _replicate=unittest.mock.Mock(
                        side_effect=[(series, each, "") for each in limits])):
                return first_rows.rates(pathlib.Path("/nowhere"))[0].note

        self.assertEqual(note("nothing", "nothing"), "")
        self.assertRegex(note("nothing", "window 9 %"), r": window 9 % on 1 Gbit/s\.$")

    def test_fallback_row_has_the_pauses_and_the_lost_messages(self):
        cuts = [[{"pause_ms": ms + i, "lost": lost} for i in range(5)]
                for ms, lost in ((20, 0), (200, 1))]
        with unittest.mock.patch.multiple(first_rows, _card=str, _member=str,
                                          _json_of=lambda *_: cuts.pop(0)):
            (row,) = first_rows.fallback(pathlib.Path("programs"))
        self.assertEqual((row.ours, row.theirs), (22, 202))
        self.assertIn("in 5 cuts of RDMA: 0, and 5 with keepalives only", row.note)

    def commit_rows(self, error: str) -> list[first_rows.Row]:
        """Returns the rows of a run in which RDMA's second round was left out."""
        def measured(name: str, number: int, us: float, why: str = "") -> dict[str, object]:
            return {"workload": {"contestant": name}, "round": number, "turn": 1,
                    "metrics": {"p50_us": us, "entries_per_second": 1 / us},
                    "left_out_because": why}

        factors = (("hawser_network", 5), ("tcp_network", 10), ("grpc_batch_network", 15))
        results = {"error": error, "summary": [{"limited_by": "nothing"}],
                   "libraries": "gRPC 1.83.1, protobuf 7.35.1",
                   "left_out": [measured("hawser_rdma_network", 2, 99, "cut")],
                   "measurements": [
                       *(measured("hawser_rdma_network", i, i) for i in range(1, 26) if i != 2),
                       *(measured(name, i, factor * i) for i in range(1, 26)
                         for name, factor in factors)]}
        with unittest.mock.patch.multiple(first_rows, _card_for_polling=str,
                                          _json_of=lambda *_: results):
            return first_rows.raft_network(pathlib.Path("programs"))

    def test_both_links_are_compared_with_each_rival_at_each_load(self) -> None:
        rows = self.commit_rows(error="")
        self.assertEqual([(row.baseline, first_table.verdict(row)[0]) for row in rows],
                         [("gRPC library 1.83", each) for each in ("15.0x better", "3.0x better")]
                         * 4 + [("TCP with protobuf", each)
                                for each in ("10.0x better", "2.0x better")] * 4)
        self.assertEqual([row.name for row in rows[:8]], [row.name for row in rows[8:]])

    def test_round_with_a_fallback_is_left_out_for_the_baseline_too(self) -> None:
        rows = self.commit_rows(error="")
        self.assertEqual(first_table.verdict(rows[0]), ("15.0x better", "15.0-15.0"))
        text = first_table.report({"": rows}, is_busy=False)
        self.assertEqual(text.count("1 client: 1 of 25 measurements were left out"), 1)

    def test_complete_rounds_of_a_failed_run_give_no_row(self) -> None:
        with self.assertRaisesRegex(first_rows.Failed, "the leader exited"):
            self.commit_rows(error="the leader exited")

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


if __name__ == "__main__":
    unittest.main()
