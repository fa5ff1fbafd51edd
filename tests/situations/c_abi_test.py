"""Checks with abidiff that C programs of an earlier release run with the current libraries.

The libraries have no debug information for types, and records pass through `void*`. So abidiff
compares their symbols, and takes the types from a probe that is compiled with each set of headers.
"""

import os
import re
import shutil
import sys
import unittest
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import releases  # noqa: E402

COMMIT = "d159e3a"
HEADERS = ("hawser/adapters/c/hawser.h", "hawser/adapters/libraft/hawser_raft_io.h")
LIBRARIES = ("libhawser_c.so", "libhawser_raft.so")


def probe_source(include: Path) -> str:
    """Returns C code whose variables depend on each function, type and constant of the headers."""
    text = "".join((include / header).read_text(encoding="utf-8") for header in HEADERS)
    code = re.sub(r"/\*.*?\*/|//[^\n]*", "", text, flags=re.DOTALL)
    functions = re.findall(r"\b(hawser_\w+)\(", code)
    structs = re.findall(r"\bstruct (hawser_\w+) {", code)
    constants = {name for name in re.findall(r"\bHAWSER_\w+", code) if not name.endswith("_H_")}
    constants.remove("HAWSER_VERSION_NUMBER")
    return "\n".join([
        *(f'#include "{header}"' for header in HEADERS),
        *(f"__typeof__({name})* function_{name};" for name in functions),
        *(f"struct {name} struct_{name};" for name in structs),
        *(f"enum type_{name} {{ value_{name} = {name} }} constant_{name};"
          for name in sorted(constants)), ""])


def abidiff(earlier: Path, later: Path) -> None:
    """Raises an error with abidiff's report if anything was changed or removed."""
    installed.run(["abidiff", "--no-default-suppression", "--no-added-syms", "--redundant",
                   str(earlier), str(later)])


class CAbiTest(unittest.TestCase):

    def setUp(self) -> None:
        release = releases.find(COMMIT)
        if not release:
            self.skipTest(releases.describe_lack(COMMIT))
        self.earlier = release.prefix
        self.assertTrue(self.earlier.exists(), "run tests/situations/releases.py libraft")
        self.scratch = Path(installed.make_scratch())
        self.addCleanup(shutil.rmtree, self.scratch)
        self.current = self.scratch / "prefix"
        installed.install(str(self.current))

    def compare_headers(self) -> None:
        source = probe_source(self.earlier / "include")
        probes = (self.scratch / "earlier.so", self.scratch / "current.so")
        for prefix, probe in zip((self.earlier, self.current), probes):
            installed.run(["gcc", "-g", "-shared", "-fPIC", f"-I{prefix}/include", "-o", str(probe),
                           "-xc", "-"], input=source)
        abidiff(*probes)

    def test_libraries_keep_their_sonames_and_symbols(self) -> None:
        for name in LIBRARIES:
            with self.subTest(name):
                abidiff(self.earlier / "lib" / name, self.current / "lib" / name)

    def test_functions_records_and_constants_are_unchanged(self) -> None:
        self.compare_headers()

    def test_missing_symbol_is_reported(self) -> None:
        with self.assertRaisesRegex(AssertionError, r"\[D\].* hawser_remove_peer"):
            abidiff(self.earlier / "lib/libhawser_c.so", self.current / "lib/libhawser_raft.so")

    def test_changed_parameter_field_and_constant_are_reported(self) -> None:
        header = self.current / "include" / HEADERS[0]
        text = header.read_text(encoding="utf-8")
        for before, after, name in (
                ("uint64_t peer);", "uint32_t peer);", "function_hawser_"),
                ("uint32_t text_bytes;", "uint16_t text_bytes;", "struct_hawser_event"),
                ("HAWSER_DIAL = 20", "HAWSER_DIAL = 99", "constant_HAWSER_DIAL")):
            header.write_text(text.replace(before, after), encoding="utf-8")
            with self.subTest(after), self.assertRaisesRegex(AssertionError, rf"\[C\].*{name}"):
                self.compare_headers()


if __name__ == "__main__":
    installed.main("abidiff", "gcc", "git")
