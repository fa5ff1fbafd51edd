#!/usr/bin/env python3
"""Tests that build_defs/check_single_files.py finds the includes that a source lacks."""

import os
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(ROOT, "build_defs"))
import check_single_files  # noqa: E402


class SingleFilesTest(unittest.TestCase):

    def test_only_unconditional_and_self_contained_headers_count(self):
        with tempfile.TemporaryDirectory() as root:
            Path(root, "a.cc").write_text(
                '#include "a.h"\n#include <raft.h>\n#ifdef X\n#include <set>\n#endif\n')
            Path(root, "a.h").write_text(
                "#ifndef A_H_\n#if X\n#include <list>\n#endif\n#include <map>\n#endif\n")
            self.assertEqual({"a.h", "map"},
                             check_single_files.all_includes(f"{root}/a.cc", [root]))

    def test_each_source_is_checked_once_and_only_with_its_own_headers(self):
        includes = {f"{number}.cc": {name for bit, name in enumerate("abcd") if number >> bit & 1}
                    for number in range(16)}
        groups = list(check_single_files.similar_sources(includes))
        self.assertCountEqual(includes, [source for group, _ in groups for source in group])
        self.assertTrue(any(common for _, common in groups))
        for group, common in groups:
            for source in group:
                self.assertLessEqual(common, includes[source])


if __name__ == "__main__":
    unittest.main()
