#!/usr/bin/env python3
"""Tests each rule of tools/ci/tidy.py with a tree that violates it and a tree that does not."""

import os
import sys
import tempfile
import unittest
from typing import Tuple
from unittest import mock

TOOLS = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..", "tools", "ci")
sys.path.insert(0, TOOLS)
import tidy  # noqa: E402
import tidy_cpp  # noqa: E402
import tidy_lists  # noqa: E402
import tidy_rules  # noqa: E402

MARK = "TO" + "DO"
SKIP = 'if (kFreedIsKept) GTEST_SKIP() << "sanitizers abort";\n'

GOOD_HEADER = """#ifndef HAWSER_CODEC_GOOD_H_
#define HAWSER_CODEC_GOOD_H_

// A valid header.

#endif  // HAWSER_CODEC_GOOD_H_
"""
REASONS = """#ifndef HAWSER_TRANSPORT_CLOSE_REASON_H_
#define HAWSER_TRANSPORT_CLOSE_REASON_H_

// Why.
enum class CloseReason {
  kBadMagic = 0,  // kNotAName
};

#endif  // HAWSER_TRANSPORT_CLOSE_REASON_H_
"""
REASON_TEST = "bool X(CloseReason r) { return r == CloseReason::kBadMagic; }\n"
OPTIONS = "struct Options {\n  uint64_t speed = 1;  // How fast.\n};\n"
README = "# Title\n\n```sh\ntools/benchmark\n```\n\n```sh\ntools/test\n```\n"

# {rule: (files that violate it, files that do not)}
CASES = {
    "function_length": ({"codec/a.cc": "void F() {\n" + "  G();\n" * 69 + "}\n"},
                        {"codec/a.cc": "void F() {\n" + "  G();\n" * 68 + "}\n"}),
    "columns": ({"codec/a.cc": "/" * 101 + "\n"}, {"codec/a.cc": "/" * 100 + "\n"}),
    "white_space": ({"codec/a.cc": "int a; \n"}, {"codec/a.cc": "int a;\n"}),
    "header_guard": ({"codec/good.h": GOOD_HEADER.replace("_GOOD_", "_BAD_")},
                     {"codec/good.h": GOOD_HEADER}),
    "header_purpose": ({"codec/good.h": GOOD_HEADER.replace("// A valid header.", "")},
                       {"codec/good.h": GOOD_HEADER}),
    "library_headers": ({"transport/a.cc": "#include <grpcpp/grpcpp.h>\n"},
                        {"admin/a.cc": "#include <grpcpp/grpcpp.h>\n"}),
    "public_headers": ({"transport/options.h": '#include "codec/a.h"\n',
                        "codec/a.h": '#include "raftpb/raft.pb.h"\n'},
                       {"transport/options.h": '#include "codec/a.h"\n', "codec/a.h": "\n",
                        "codec/b.h": '#include "raftpb/raft.pb.h"\n'}),
    "clock": ({"codec/a.cc": "auto now = std::chrono::steady_clock::now();\n"},
              {"codec/a.cc": "// std::chrono::steady_clock::now()\n",
               "bench/a.cc": "auto now = absl::Now();\n"}),
    "threads": ({"codec/a.cc": "std::thread t(F);\n"},
                {"codec/a.cc": "std::thread::id id;\n", "tests/a.cc": "std::thread t(F);\n"}),
    "string_view": ({"codec/a.cc": "std::string_view a;\n"},
                    {"codec/a.cc": "absl::string_view a;  // not std::string_view\n"}),
    "argument_order": ({"codec/a.cc": "void F() { G(a.size(), std::move(a)); }\n"},
                       {"codec/a.cc": "void F() { G(b.size(), std::move(a)); }\n"}),
    "leftovers": ({"docs/a.md": f"# A\n\n{MARK}: more\n"}, {"docs/a.md": f"# A\n\n{MARK}S\n"}),
    "markdown_title": ({"docs/a.md": "# A\n\n# B\n"},
                       {"docs/a.md": "# A\n\n```sh\n# comment\n```\n"}),
    "private_targets": (
        {"codec/BUILD.bazel": 'package(default_visibility = ["//visibility:public"])\n'},
        {"codec/BUILD.bazel": 'package(default_visibility = ["//visibility:private"])\n'}),
    "close_reasons": ({"transport/close_reason.h": REASONS, "tests/a_test.cc": REASON_TEST},
                      {"transport/close_reason.h": REASONS, "tests/a_test.cc": REASON_TEST,
                       "docs/a.md": "# A\n\nbad_magic\n"}),
    "documented_names": (
        {"docs/architecture.md": "# A\n\n`Gone`, `Here::Absent`, `Gone()`, `codec/gone.h`\n",
         "codec/a.h": "class Here {\n  void Go();\n};\nclass Gone;\n"},
        {"docs/architecture.md": "# A\n\n`Here`, `Here::Go`, `Go()`, `codec/a.h`, `codec/`\n",
         "codec/a.h": "class Here {\n  void Go();\n};\n"}),
    "quoted_messages": (
        {"docs/troubleshooting.md": '# A\n\n| "is gone" | it |\n',
         "codec/a.h": '// Logs "it is gone".\n', "tests/a.cc": 'Expect("it is gone");\n'},
        {"docs/troubleshooting.md": '# A\n\n| "is here" | "it" |\n',
         "codec/a.cc": 'Log("it is here");\n'}),
    "unlisted_skips": (
        {"tests/codec/a_test.cc": SKIP},
        {"tests/transport/a_test.cc": SKIP, "tests/codec/a_test.cc": SKIP,
         "tests/codec/BUILD.bazel": 'test(name = "b", srcs = ["a_test.cc"], tags = ["once"])\n'}),
    "markdown_links": (
        {"docs/a.md": "# A\n\n[B](b.md#gone)\n", "docs/b.md": "# B\n"},
        {"docs/a.md": "# A\n\n[B](b.md#the-end), [C](https://c), [A](#a)\n",
         "docs/b.md": "# B\n\n## The end\n\n[D](../bench/results/d.txt)\n",
         "bench/results/d.txt": ""}),
    "options_of_c": (
        {"transport/options.h": OPTIONS, "transport/tuning.h": "",
         "transport/option_names.cc": "\n"},
        {"transport/options.h": OPTIONS, "transport/tuning.h": "",
         "transport/option_names.cc": "HAWSER_OPTION(speed),\n"}),
    "public_functions": (
        {"transport/transport.h": "void Go();\n", "tests/a.cc": "void F() { Go(); }\n"},
        {"transport/transport.h": "void Go();\n", "tools/a.cc": "void F() { Go(); }\n"}),
    "imports_of_benchmarks": (
        {"tools/ci/steps.py": "\n", "bench/tables/a.py": "from steps import Step\n"},
        {"tools/ci/steps.py": "import a\n", "bench/tables/a.py": "from measuring import steps\n"}),
    "readme_commands": ({"README.md": README.replace("tools/test", "make test")},
                        {"README.md": README}),
    "upward_includes": ({"transport/stream/a.h": '#include "transport/peer/peer.h"\n'},
                        {"transport/peer/a.h": '#include "transport/stream/a.h"\n',
                         "transport/stream/a.h": '#include "transport/options.h"\n',
                         "transport/wire/a.h": '#include "transport/link/address.h"\n'}),
}

# {list of tidy_lists.py: (a list with one entry, files that need it, files that do not)}
ENTRIES = {
    "LONG_FUNCTIONS": (["codec/a.cc:F"], *CASES["function_length"]),
    "CLOCK_READERS": (["codec/a.cc"], *CASES["clock"]),
    "THREAD_STARTERS": (["codec/"], *CASES["threads"]),
    "LIBRARY_HEADERS": ({("grpcpp/",): ("transport/",)}, *CASES["library_headers"]),
    "PUBLIC_PACKAGES": (["codec/"], *CASES["private_targets"]),
    "OPTIONS_ONLY_IN_CPP": (["speed"], *CASES["options_of_c"]),
    "UNUSED_FUNCTIONS": (["Go"], *CASES["public_functions"]),
    "PUBLIC_HEADERS": (["codec/a.h"], {"codec/a.h": ""}, {"codec/b.h": ""}),
    "HEADERS_OF_APPLICATIONS": (["codec/a.h"], {"codec/a.h": ""}, {"codec/b.h": ""}),
    "LAYERS": ([("codec/",)], {"codec/a.h": ""}, {"base/a.h": ""}),
}


def findings(files):
    with tempfile.TemporaryDirectory() as root:
        for path, text in files.items():
            os.makedirs(os.path.join(root, os.path.dirname(path)), exist_ok=True)
            with open(os.path.join(root, path), "w", encoding="utf-8") as file:
                file.write(text)
        return tidy.findings(root)


class TidyRulesTest(unittest.TestCase):

    def test_each_rule_has_a_case(self):
        rules = {rule.__name__ for rule in tidy_rules.ALL}
        self.assertEqual(rules, set(CASES) | {"needless_exceptions"})

    def test_violation_is_found(self):
        for rule, (bad, _) in CASES.items():
            with self.subTest(rule=rule):
                self.assertIn(rule, [found[0] for found in findings(bad)])

    def test_valid_tree_has_no_finding(self):
        for rule, (_, good) in CASES.items():
            with self.subTest(rule=rule):
                self.assertNotIn(rule, [found[0] for found in findings(good)])

    def test_each_list_has_a_case(self) -> None:
        lists = {name for name in vars(tidy_lists) if name.isupper()}
        # These two name headers of libraries, which no file should include.
        self.assertEqual(lists - {"NOT_IN_PUBLIC_HEADERS", "NOT_IN_PUBLIC_HEADERS_SUFFIX"},
                         set(ENTRIES))

    def test_entry_is_reported_only_if_it_is_not_needed(self) -> None:
        for name, (entries, needing, not_needing) in ENTRIES.items():
            with self.subTest(list=name), mock.patch.object(tidy_lists, name, entries):
                for files, count in ((needing, 0), (not_needing, 1), ({}, 1)):
                    self.assertEqual(count, sum(problem.startswith(f"{name}: ")
                                                for *_, problem in findings(files)), files)

    def test_skipped_case_needs_tag_however_its_test_is_declared(self) -> None:
        others = 'hawser_joined_tests(\n    deps = [],\n)\n'
        tagged = 'test(\n    name = "%s",\n    tags = ["counts"],\n)\n'
        for rules, count in ((others, 1), ('test(name = "a_test")\n' + tagged % "b_test", 1),
                             (tagged % "a_test" + others, 0)):
            found = findings({"tests/transport/a_test.cc": SKIP,
                              "tests/transport/BUILD.bazel": rules})
            self.assertEqual(count, sum("the tag counts" in each[3] for each in found), rules)

    def test_build_outputs_are_ignored(self):
        self.assertNotIn("leftovers", [found[0] for found in findings({"out/a.md": MARK})])


class FunctionsTest(unittest.TestCase):

    def names(self, code):
        return [name for name, _, _ in tidy_cpp.functions(code)]

    def test_members_constructors_and_tests_are_found(self):
        code = """namespace a {
class B final : public C {
 public:
  explicit B(int x) : x_(x), y_{x} {
    Go([this] { Stop(); });
  }
  int x() const override { return x_; }
  auto F() -> std::vector<int> {
    return {1, 2};
  }

 private:
  int x_;
  int y_ = 0;
};
struct Row { int value; };
constexpr Row kRows[] = {{F(1)}, {2}};
TEST(B, Works) {
  if (x) {
    "}";
  }
}
}  // namespace a
"""
        self.assertEqual(["B", "x", "F", "TEST"], self.names(code))

    def test_first_and_last_line_are_returned(self):
        self.assertEqual([("F", 2, 5)], tidy_cpp.functions("\nvoid F(int a,\n  int b) {\n\n}\n"))

    def test_braces_in_strings_and_comments_are_ignored(self):
        code = "void F() {\n  char c = '{';  // {\n  s = R\"(})\";\n}\nvoid G() {}\n"
        self.assertEqual(["F", "G"], self.names(code))


class OrderConflictsTest(unittest.TestCase):

    def assert_conflicts(self, code: str, *expected: Tuple[str, bool]) -> None:
        found = tidy_cpp.order_conflicts(f"void F() {{\n  {code}\n}}\n")
        self.assertEqual([(2, *conflict) for conflict in expected], found, code)

    def test_arguments_conflict_in_both_directions(self):
        self.assert_conflicts("G(a.size(), std::move(a));", ("a", False))
        self.assert_conflicts("G(std::move(a), a.size());", ("a", False))
        self.assert_conflicts("G(i, i++);", ("i", False))
        self.assert_conflicts("G(--i, a[i]);", ("i", False))
        self.assert_conflicts("G(p->n, std::exchange(p->n, 0));", ("p->n", False))
        self.assert_conflicts("G(p.release(), p.get());", ("p", False))

    def test_elements_of_braced_list_conflict_only_behind_change(self):
        self.assert_conflicts("A x{std::exchange(a, {}), a.empty() ? B() : C()};", ("a", True))
        self.assert_conflicts("return {std::move(a), a.size()};", ("a", True))
        self.assert_conflicts("A x{a.size(), std::move(a)};")

    def test_capture_conflicts_with_argument(self):
        self.assert_conflicts("Run(a.id(), [a = std::move(a)] { G(a); });", ("a", False))
        self.assert_conflicts("Run(b.id(), [a = std::move(a)] { G(a); });")

    def test_other_uses_do_not_conflict(self):
        self.assert_conflicts("G(b.a, b->a, ab, std::move(a));")
        self.assert_conflicts('G("a", std::move(a));  // a')
        self.assert_conflicts("for (int i = 0; G(i, 0); ++i) G(i);")
        self.assert_conflicts("Run([&] { G(a); }, std::move(b)); G(std::move(a));")


if __name__ == "__main__":
    unittest.main()
