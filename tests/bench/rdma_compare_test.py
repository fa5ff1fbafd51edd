#!/usr/bin/env python3
"""Tests the tables of bench/rdma_compare.py: the best values and the ratios."""

import importlib.util
import sys
import unittest

COMPARE = None


class TablesTest(unittest.TestCase):
    def test_best_latency_is_the_lowest(self):
        lines = COMPARE.table_lines("t", {
            "reference": [{"min_us": 10, "p50_us": 20}, {"min_us": 8, "p50_us": 40},
                          {"min_us": 9, "p50_us": 30}],
            "ours": [{"min_us": 16, "p50_us": 60}]})
        self.assertIn("| reference | 8 | 30 |  | 3 |", lines)
        self.assertIn("| ours | 16 | 60 | not resolved | 1 |", lines)

    def test_best_throughput_is_the_highest(self):
        lines = COMPARE.table_lines("t", {
            "reference": [{"mb_per_second": 10}, {"mb_per_second": 30}, {"mb_per_second": 20}] * 2,
            "ours": [{"mb_per_second": 5}, {"mb_per_second": 4}, {"mb_per_second": 8}] * 2})
        self.assertIn("| reference | 30 | 20 |  | 6 |", lines)
        self.assertIn("| ours | 8 | 5 | 0.40 (0.13 to 0.50) | 6 |", lines)

    def test_contestant_that_did_not_run_is_listed_without_ratios(self):
        lines = COMPARE.table_lines("t", {"reference": [], "ours": [{"mb_per_second": 15}]})
        self.assertIn("| reference | did not run | | | 0 |", lines)
        self.assertIn("| ours | 15 | 15 |  | 1 |", lines)


if __name__ == "__main__":
    spec = importlib.util.spec_from_file_location("rdma_compare", sys.argv.pop(1))
    COMPARE = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(COMPARE)
    unittest.main()
