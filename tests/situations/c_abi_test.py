"""Checks with abidiff that the C libraries get a new SONAME when their binary interface changes.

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


def soname(library: Path) -> str:
    return re.search(r"SONAME +(\S+)", installed.run(["objdump", "-p", str(library)]))[1]


class CAbiTest(unittest.TestCase):

    def setUp(self) -> None:
        self.scratch = Path(installed.make_scratch())
        self.addCleanup(shutil.rmtree, self.scratch)
        self.current = self.scratch / "prefix"
        installed.install(str(self.current))

    def compare_headers(self, earlier: Path) -> None:
        source = probe_source(earlier / "include")
        probes = (self.scratch / "earlier.so", self.scratch / "current.so")
        for prefix, probe in zip((earlier, self.current), probes):
            installed.run(["gcc", "-g", "-shared", "-fPIC", f"-I{prefix}/include", "-o", str(probe),
                           "-xc", "-"], input=source)
        abidiff(*probes)

    def test_interface_of_the_last_release_changes_only_with_the_sonames(self) -> None:
        release = releases.find(releases.LAST_RELEASE)
        if not release:
            self.skipTest(releases.describe_lack(releases.LAST_RELEASE))
        self.assertTrue(release.prefix.exists(), "run tests/situations/releases.py libraft")
        pairs = [(release.prefix / "lib" / name, self.current / "lib" / name) for name in LIBRARIES]
        kept = [later.name for earlier, later in pairs if soname(earlier) == soname(later)]
        try:
            for earlier, later in pairs:
                abidiff(earlier, later)
            self.compare_headers(release.prefix)
        except AssertionError as change:
            self.assertEqual([], kept, f"raise HAWSER_C_SOVERSION, because of: {change}")

    def test_missing_symbol_is_reported(self) -> None:
        with self.assertRaisesRegex(AssertionError, r"\[D\].* hawser_remove_peer"):
            abidiff(*(self.current / "lib" / name for name in LIBRARIES))

    def test_changed_parameter_field_and_constant_are_reported(self) -> None:
        unchanged = self.scratch / "unchanged"
        shutil.copytree(self.current / "include", unchanged / "include")
        self.compare_headers(unchanged)
        header = self.current / "include" / HEADERS[0]
        text = header.read_text(encoding="utf-8")
        for before, after, name in (
                ("uint64_t peer);", "uint32_t peer);", "function_hawser_"),
                ("uint32_t text_bytes;", "uint16_t text_bytes;", "struct_hawser_event"),
                ("HAWSER_DIAL = 20", "HAWSER_DIAL = 99", "constant_HAWSER_DIAL")):
            header.write_text(text.replace(before, after), encoding="utf-8")
            with self.subTest(after), self.assertRaisesRegex(AssertionError, rf"\[C\].*{name}"):
                self.compare_headers(unchanged)


if __name__ == "__main__":
    installed.main("abidiff", "gcc", "git", "objdump")
