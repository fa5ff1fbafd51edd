"""Gives the checker histories whose verdict is known."""

import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from checks import register
from checks.register import Read, WriteTimes
from waiting import Broken

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402


class PorcupineTest(unittest.TestCase):
    checker: Path
    history: Path

    @classmethod
    def setUpClass(cls) -> None:
        scratch = Path(installed.make_scratch())
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.checker = Path("tests/situations/checker/checker").absolute()
        cls.history = scratch / "history.json"

    def accepts(self, writes: WriteTimes, *reads: Read) -> bool:
        return register.is_linearizable(writes, list(reads), self.checker, self.history)

    def test_read_during_a_write_can_have_either_value(self) -> None:
        self.assertTrue(self.accepts({7: (1, 6)}, Read(2, 3, 0), Read(4, 5, 7)))

    def test_stale_read_is_rejected(self) -> None:
        self.assertFalse(self.accepts({7: (1, 2), 8: (3, 4)}, Read(5, 6, 7)))

    def test_reads_cannot_go_back_during_a_write(self) -> None:
        self.assertFalse(self.accepts({7: (1, 6)}, Read(2, 3, 7), Read(4, 5, 0)))

    def test_unacknowledged_write_can_take_effect_late_or_never(self) -> None:
        writes: WriteTimes = {7: (1, None), 8: (2, 3)}
        self.assertTrue(self.accepts(writes, Read(4, 5, 8), Read(6, 7, 7)))
        self.assertTrue(self.accepts(writes, Read(4, 5, 8), Read(6, 7, 8)))

    def test_value_cannot_be_read_before_its_write(self) -> None:
        self.assertFalse(self.accepts({7: (3, None)}, Read(1, 2, 7)))

    def test_empty_history_has_no_verdict(self) -> None:
        with self.assertRaisesRegex(Broken, "empty"):
            self.accepts({})

    def test_malformed_history_has_no_verdict(self) -> None:
        for text in ("[", '[{"kind": "swap"}]', '[{"kind": "read", "begin": 2, "end": 1}]'):
            self.history.write_text(text)
            done = subprocess.run([self.checker, self.history], capture_output=True, check=False)
            self.assertEqual((done.returncode, done.stdout), (2, b""), text)


if __name__ == "__main__":
    installed.run_tests()
