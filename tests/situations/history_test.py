"""Tests that the driver notices each kind of wrong history."""

import unittest

from checks.history import Writes
from waiting import Broken, NotYet


class HistoryTest(unittest.TestCase):

    def setUp(self):
        # Entry 1 is acknowledged before 2 and 3 are sent together. Entry 4 is not acknowledged.
        self.writes = Writes()
        self.writes.acknowledge(self.writes.begin(1))
        self.writes.acknowledge(self.writes.begin(2))
        self.writes.begin(1)

    def check(self, *history):
        self.writes.check(list(history), self.writes.acknowledged())

    def test_concurrent_entries_are_accepted_in_any_order(self):
        self.check(1, 3, 2)

    def test_unacknowledged_entry_can_be_present_or_missing(self):
        self.check(1, 2, 3, 4)
        self.check(1, 2, 3)

    def test_missing_acknowledged_entry_is_awaited(self):
        self.assertRaisesRegex(NotYet, "1 are missing, such as 3", self.check, 1, 2, 4)

    def test_corrupt_or_unknown_entry_is_reported(self):
        self.assertRaisesRegex(Broken, "no client has written", self.check, 1, 2, 3, 0)
        self.assertRaisesRegex(Broken, "no client has written", self.check, 1, 2, 3, 5)

    def test_repeated_entry_is_reported(self):
        self.assertRaisesRegex(Broken, "twice", self.check, 1, 2, 3, 2)

    def test_history_that_differs_from_an_earlier_one_is_reported(self):
        self.check(1, 2, 3)
        self.assertRaisesRegex(Broken, "position 1 has entry 3", self.check, 1, 3, 2)

    def test_entry_after_one_that_was_sent_later_is_reported(self):
        self.assertRaisesRegex(Broken, "entry 1 follows", self.check, 2, 1, 3)


if __name__ == "__main__":
    unittest.main()
