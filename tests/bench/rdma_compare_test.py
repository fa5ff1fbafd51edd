#!/usr/bin/env python3
"""Tests the tables of bench/rdma_compare.py: the best values and the ratios."""

import importlib.util
import sys
import unittest

COMPARE = None


def lines_of(rows: dict[str, list[dict[str, int]]]) -> list[str]:
    """Returns the table for values that are of consecutive rounds, unless they name theirs."""
    return COMPARE.table_lines("t", {
        row: [{"round": number, **value} for number, value in enumerate(values, 1)]
        for row, values in rows.items()})


class TablesTest(unittest.TestCase):
    def test_best_latency_is_the_lowest(self):
        lines = lines_of({
            "reference": [{"min_us": 10, "p50_us": 20}, {"min_us": 8, "p50_us": 40},
                          {"min_us": 9, "p50_us": 30}],
            "ours": [{"min_us": 16, "p50_us": 60}]})
        self.assertIn("| reference | 8 | 30 |  | 3 |", lines)
        self.assertIn("| ours | 16 | 60 | not resolved | 1 |", lines)

    def test_best_throughput_is_the_highest(self):
        lines = lines_of({
            "reference": [{"mb_per_second": 10}, {"mb_per_second": 30}, {"mb_per_second": 20}] * 2,
            "ours": [{"mb_per_second": 5}, {"mb_per_second": 4}, {"mb_per_second": 8}] * 2})
        self.assertIn("| reference | 30 | 20 |  | 6 |", lines)
        self.assertIn("| ours | 8 | 5 | 0.40 (0.13 to 0.50) | 6 |", lines)

    def test_round_that_was_left_out_does_not_shift_the_pairs(self) -> None:
        lines = lines_of({"reference": [{"mb_per_second": 10 * i} for i in range(1, 7)],
                          "ours": [{"mb_per_second": 5 * i, "round": i} for i in range(2, 7)]})
        self.assertIn("| ours | 30 | 20 | 0.50 (0.50 to 0.50) | 5 |", lines)

    def test_contestant_that_did_not_run_is_listed_without_ratios(self):
        lines = lines_of({"reference": [], "ours": [{"mb_per_second": 15}]})
        self.assertIn("| reference | did not run | | | 0 |", lines)
        self.assertIn("| ours | 15 | 15 |  | 1 |", lines)


if __name__ == "__main__":
    spec = importlib.util.spec_from_file_location("rdma_compare", sys.argv.pop(1))
    COMPARE = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(COMPARE)
    unittest.main()
