"""Tests the parts of failover.py that need no cluster."""

import json
import tempfile
import unittest
from pathlib import Path

from checks import register
from checks.election_log import ElectionLog, Lines
from checks.register import Read, WriteTimes
from measuring import wait_table
from measuring.pause_table import Cell, Pause, Table, is_slower
from measuring.wait_table import Wait

FAST, OWN = Cell("kill", 3, "fast"), Cell("kill", 3, "own")


def pause(ms: float, terms: int = 1) -> Pause:
    return Pause(ms, terms, campaigns=1, old_leader=2, old_term=3)


class TableTest(unittest.TestCase):

    def setUp(self) -> None:
        self.table = Table("etcd", [FAST, OWN], count=3)

    def last_row(self) -> str:
        return self.table.as_markdown().splitlines()[-1]

    def test_row_has_median_maximum_and_terms(self) -> None:
        self.table.pauses[FAST] += [pause(9), pause(160, terms=2), pause(7)]
        self.table.pauses[OWN] += [pause(1200)] * 3
        self.assertEqual(self.last_row(),
                         "| kill | 3 | 9.0 (160) | 1.33 (2) | 1200 (1200) | 1.00 (1) |")

    def test_incomplete_cells_are_marked(self) -> None:
        self.table.pauses[FAST].append(pause(9))
        self.assertEqual(self.last_row(),
                         "| kill | 3 | 9.0 (9.0), 1 of 3 faults | 1.00 (1) | - | - |")

    def test_json_has_each_pause(self) -> None:
        self.table.pauses[OWN] += [pause(9), pause(7)]
        found = {cell["variant"]: [each["ms"] for each in cell["pauses"]]
                 for cell in json.loads(self.table.as_json())}
        self.assertEqual(found, {"fast": [], "own": [9, 7]})

    def test_only_the_slower_cell_is_reported(self) -> None:
        self.table.pauses[FAST] += map(pause, range(1000, 2000, 20))
        self.table.pauses[OWN] += map(pause, range(1300, 2300, 20))
        self.assertEqual(self.table.slower_than("fast"), [OWN])
        self.assertEqual(self.table.slower_than("own"), [])

    def test_few_faults_and_small_differences_are_not_slower(self) -> None:
        self.assertFalse(is_slower([1900, 2000], [1000, 1100]))
        self.assertFalse(is_slower([1010] * 50, [1000] * 50))
        self.assertFalse(is_slower([1000], []))


class WaitTableTest(unittest.TestCase):

    def setUp(self) -> None:
        self.table = wait_table.Table("etcd", [FAST, OWN], count=2)

    def rows(self) -> list[str]:
        return self.table.as_markdown().splitlines()[2:]

    def test_clients_of_the_failed_member_have_a_row_of_their_own(self) -> None:
        self.table.faults[FAST] += [[Wait("surviving", 20, 0), Wait("failed", 150, 1)],
                                    [Wait("surviving", 30, 0), Wait("surviving", 90, 0),
                                     Wait("failed", 250, 0)]]
        self.table.faults[OWN] += [[Wait("surviving", 7000, 3), Wait("failed", 7100, 1)]] * 2
        self.assertEqual(self.rows(), [
            "| kill | 3 | surviving | 30.0 (90.0) | 0 of 3 | 7000 (7000) | 2 of 2 |",
            "| kill | 3 | failed | 200 (250) | 1 of 2 | 7100 (7100) | 2 of 2 |"])

    def test_incomplete_cells_are_marked(self) -> None:
        self.table.faults[FAST].append([Wait("surviving", 9, 0), Wait("failed", 9, 0)])
        self.assertEqual(self.rows()[0],
                         "| kill | 3 | surviving | 9.0 (9.0), 1 of 2 faults | 0 of 1 | - | - |")


class RegisterTest(unittest.TestCase):
    WRITES: WriteTimes = {1: (1, 2), 2: (3, None), 3: (4, None), 4: (5, 6)}

    def test_unacknowledged_write_is_kept_only_if_it_was_read(self) -> None:
        found = register.operations(self.WRITES, [Read(7, 8, 2)])
        ends = {each["value"]: each["end"] for each in found if each["kind"] == "write"}
        self.assertEqual(ends, {1: 2e9, 2: None, 4: 6e9})

    def test_read_is_stale_after_any_later_entry_is_acknowledged(self) -> None:
        fresh = [Read(1.5, 9, 0), Read(5.5, 9, 1), Read(7, 8, 4)]
        stale = [Read(2.5, 3, 0), Read(7, 8, 1), Read(7, 8, 2)]
        self.assertEqual(register.stale_reads(self.WRITES, fresh + stale, [1, 2, 4]), stale)


class ElectionLogTest(unittest.TestCase):

    def test_earlier_lines_are_not_counted(self) -> None:
        loss = "group 0 has lost its leader, node 1, in term 7; evidence: refused\n"
        campaign = "this node campaigns in group 0: a majority has lost the leader of term 7\n"
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "log")
            path.write_text(loss)
            log = ElectionLog([path])
            path.write_text(3 * loss + campaign)
            self.assertEqual(log.lines(), Lines(losses=2, campaigns=1, new_leaders=0))


if __name__ == "__main__":
    unittest.main()
