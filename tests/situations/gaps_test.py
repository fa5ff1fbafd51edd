"""Tests the parts of `failover.py gaps` that need no cluster."""

import json
import unittest

from measuring import gap_table
from measuring.gap_table import Cell, Gap, Loss, Table

OWN, ON = Cell("leader", 3, 0.1, "own"), Cell("leader", 3, 0.1, "on")


def gap(ms: float, terms: int = 0, actual_ms: float = 301) -> Gap:
    return Gap(300, actual_ms, ms, terms, connections=0)


class TableTest(unittest.TestCase):

    def setUp(self) -> None:
        self.table = Table("etcd", True, {OWN: (300,), ON: (300,)}, count=3)

    def lines(self) -> list[str]:
        return self.table.as_markdown({"leader": "ms"}).splitlines()

    def test_row_has_elections_median_and_maximum_of_each_variant(self) -> None:
        self.table.trials[OWN] += [gap(320), gap(2100, terms=2), gap(310)]
        self.table.trials[ON] += [gap(9), gap(30), gap(7)]
        head, _, row, *_ = self.lines()
        self.assertRegex(head, r"^\| etcd, TLS, leader .* own: elections .* on: elections ")
        self.assertEqual(row, "| 300 ms | 3 | 0.1 | 1/3 | 320 (2100) | 0/3 | 9.0 (30.0) |")
        self.assertEqual(self.table.incomplete(), [])

    def test_gap_that_was_too_long_is_only_in_the_json(self) -> None:
        self.table.trials[OWN] += [gap(5, actual_ms=330), gap(5), gap(900, 1, actual_ms=331)]
        self.assertEqual(self.lines()[2:], ["| 300 ms | 3 | 0.1 | 0/2 | 5.0 (5.0) | 0/0 |", "",
                                            "Discarded because the gap was too long: 1"])
        self.assertEqual(self.table.incomplete(), [OWN, ON])
        found = {cell["variant"]: [(each["ms"], each["discarded"]) for each in cell["trials"]]
                 for cell in json.loads(self.table.as_json())}
        self.assertEqual(found, {"own": [(5, False), (5, False), (900, True)], "on": []})

    def test_row_for_lost_packets_joins_the_writes_of_all_trials(self) -> None:
        own, on = (cell._replace(case="loss") for cell in (OWN, ON))
        table = Table("etcd", False, {own: (10,), on: (10,)}, count=2)
        table.trials[own] += [Loss(10, [], 9, 1, 4, None)]
        table.trials[on] += [Loss(10, [1, 2], 0, 0, 1, 2), Loss(10, [210], 1, 0, 2, 4)]
        self.assertEqual(table.as_markdown({"loss": "%"}).splitlines()[2],
                         "| 10 % | 3 | 0.1 | 1/1 | - | 9/9 | 4 | 0/2 | 2.0 (210) | 1/4 | 3 | 6 |")


class TrialTest(unittest.TestCase):
    WRITES = [(1, 2), (3, 7), (4, None), (5.5, 6), (8, 9)]

    def test_discarded_trial_is_repeated_a_few_times(self) -> None:
        late = gap(1, actual_ms=400)
        trials = iter([late, gap(2), gap(3)])
        self.assertEqual(list(gap_table.repeated_if_discarded(trials.__next__)), [late, gap(2)])
        self.assertEqual(list(gap_table.repeated_if_discarded(lambda: late)),
                         [late] * gap_table.ATTEMPTS_MAX)

    def test_any_acknowledgement_after_a_gap_ends_the_wait(self) -> None:
        self.assertEqual([gap_table.next_acknowledgement(self.WRITES, end) for end in (5, 6.5)],
                         [6, 7])

    def test_write_belongs_to_the_period_in_which_it_was_sent(self) -> None:
        self.assertEqual(gap_table.latencies_ms(self.WRITES, 2.5, 5.8), ([4000, 500], 1))


if __name__ == "__main__":
    unittest.main()
