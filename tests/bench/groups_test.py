#!/usr/bin/env python3
"""Tests that bench/groups prints its tables, and refuses invalid flags."""

import subprocess
import sys
import unittest

PROGRAM = ""


def run(*arguments):
    return subprocess.run([PROGRAM, "--rounds=1", "--seconds=0.1", *arguments],
                          capture_output=True, text=True, timeout=200, check=False)


class GroupsTest(unittest.TestCase):
    def test_each_case_has_a_row(self):
        done = run("--groups=200", "--peers=3")
        self.assertEqual(done.returncode, 0, done.stderr)
        lines = done.stdout.splitlines()
        for case in "dead_peer", "election", "overload", "churn":
            cells = lines[lines.index(case) + 4].strip("|").split("|")
            self.assertEqual([cell.strip() for cell in cells[:2]], ["200", "3"])

    def test_invalid_flag_is_named(self):
        for flag, text in ("--peers=1", "--peers"), ("--cases=other", "other"):
            done = run(flag)
            self.assertEqual(done.returncode, 1)
            self.assertIn(text, done.stderr)


if __name__ == "__main__":
    PROGRAM = sys.argv.pop(1)
    unittest.main()
