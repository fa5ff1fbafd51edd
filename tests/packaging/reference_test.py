#!/usr/bin/env python3
"""Runs tools/reference, and checks that the comments of the headers reach their declarations."""

import glob
import html
import os
import re
import sys
import tempfile
import unittest

HERE = os.path.dirname(os.path.realpath(__file__))
ROOT = os.path.join(HERE, "..", "..")
sys.path[:0] = [HERE, os.path.join(ROOT, "tools", "packaging")]
import doxygen_filter  # noqa: E402
import installed  # noqa: E402


class FilterTest(unittest.TestCase):

    def check(self, header, expected):
        self.assertEqual(f"/// @file\n/// A.\n\n{expected}",
                         doxygen_filter.convert(f"// A.\n\n{header}"))

    def test_comment_after_code_describes_that_code(self):
        self.check("int a;  // One\n        // two.\n// Three.\nint b; /* Four\n  * five. */\n",
                   "int a;  ///< One two.\n/// Three.\nint b; ///< Four five.\n")

    def test_lists_and_errors_keep_their_lines(self):
        self.check("// B:\n// - c\n//   d\n// Errors: e.\n",
                   "/// B:\n/// - c d\n/// \n/// Errors: e.\n")

    def test_markup_is_escaped_and_indented_text_is_code(self):
        self.check("// A <b> `<c>`.\n//\n//   d<e>();\n",
                   "/// A \\<b\\> `<c>`.\n/// \n/// @code\n///   d<e>();\n/// @endcode\n")

    def test_strings_and_argument_names_are_not_comments(self):
        code = 'auto a = F("app://b", /*c=*/1);\n'
        self.check(code, code)

    def test_section_ends_with_its_class(self):
        self.check("struct A {\n  // --- B ---\n  int c;\n};\n",
                   "struct A {\n  /// @name B\n///@{\n  int c;\n///@}\n};\n")


class ReferenceTest(unittest.TestCase):

    def test_pages_have_the_comments_of_c_and_cpp(self):
        with tempfile.TemporaryDirectory() as directory:
            installed.run([os.path.join(ROOT, "tools/reference"), directory])
            pages = {}
            for path in glob.glob(f"{directory}/*.html"):
                with open(path, encoding="utf-8") as file:
                    text = html.unescape(re.sub(r"<[^>]*>", "", file.read()))
                pages[os.path.basename(path)] = " ".join(text.split())
        self.assertRegex(pages["classhawser_1_1Transport.html"], r"Start \(\) Starts to connect")
        self.assertRegex(pages["structhawser_1_1Options.html"], r"node_id = 0 The id of this node")
        self.assertRegex(pages["structhawser__record.html"], r"group The Raft group")
        self.assertIn("hawser_create", pages["hawser_8h.html"])
        for name in ("classhawser_1_1admin_1_1AdminServer", "classhawser_1_1NuRaftTransport",
                     "classhawser_1_1RaftNetwork", "classhawser_1_1RaftGroups",
                     "structhawser_1_1RaftCallbacks", "hawser__raft__io_8h"):
            self.assertIn(f"{name}.html", pages)


if __name__ == "__main__":
    installed.require("doxygen")
    installed.run_tests()
