"""Installs Hawser for the tests of this directory, from the files that Bazel built.

make_prefix() installs Hawser twice and then moves the prefix, so the tests also cover
reinstallation and a moved prefix.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from contextlib import contextmanager
from typing import Iterator
from xml.etree import ElementTree

INSTALL_FILES = "tools/packaging/install_files.py"
BUILT = os.path.dirname(os.path.abspath("tools/packaging/version.txt"))
# A PATH with which tests use Debian's compilers, even if the machine has later ones.
DEBIAN_FIRST = f"/usr/bin:{os.environ.get('PATH', '/bin')}"


def run(command, **options):
    """Runs a command and returns its output. Raises an error with the output if it fails."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(command)}: exit code {done.returncode}\n{done.stdout}")
    return done.stdout


def make_scratch():
    return os.path.realpath(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")))


def install(prefix, *arguments):
    return run([INSTALL_FILES, "--built", BUILT, "--prefix", prefix, *arguments])


def make_prefix(scratch):
    """Returns a prefix in which Hawser is installed."""
    first, moved = os.path.join(scratch, "first"), os.path.join(scratch, "moved")
    install(first)
    install(first)
    shutil.move(first, moved)
    return moved


@contextmanager
def temporary_installation() -> Iterator[tuple[str, str]]:
    """Yields a scratch directory, and the prefix of an installation in it."""
    with tempfile.TemporaryDirectory() as scratch:
        install(f"{scratch}/prefix")
        yield scratch, f"{scratch}/prefix"


def copy_sources(root: str, *directories: str) -> None:
    """Copies directories below `root`, because Go and Cargo do not follow Bazel's links."""
    for directory in directories:
        shutil.copytree(directory, os.path.join(root, directory))


def digest_of(*directories: str) -> str:
    """Returns a digest of Hawser's library and of these directories, from which seeds follow."""
    digest = hashlib.sha256()
    for path in (f"{BUILT}/libhawser.so", *(os.path.join(directory, name)
                                            for directory in directories
                                            for name in files_below(directory))):
        with open(path, "rb") as file:
            digest.update(file.read())
    return digest.hexdigest()


def commands_of_manual(page: str, words: str) -> str:
    """Returns the one indented block of a page that contains these words."""
    with open(page, encoding="utf-8") as file:
        (commands,) = [block for block in re.findall(r"\n\n((?: {4}.*\n)+)", file.read())
                       if words in block]
    return commands


def files_below(directory):
    return sorted(os.path.relpath(os.path.join(parent, name), directory)
                  for parent, _, names in os.walk(directory) for name in names)


class _Result(unittest.TextTestResult):
    """Remembers the tests that were started."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.started = []

    def startTest(self, test):
        super().startTest(test)
        self.started.append(test)


def _name_of(test):
    """Returns "Class.method", or "Class" for the result of setUpClass."""
    test = getattr(test, "test_case", test)  # The test to which a subtest belongs.
    return test.id().rpartition("__main__.")[2].rstrip(")")


def _report(cases):
    """Tells Bazel the results. `cases` maps names to lists of ("skipped" or "failure", text)."""
    suites = ElementTree.Element("testsuites")
    suite = ElementTree.SubElement(suites, "testsuite", name=os.path.basename(sys.argv[0]))
    for name, outcomes in cases.items():
        case = ElementTree.SubElement(suite, "testcase", name=name)
        for outcome, message in outcomes:
            ElementTree.SubElement(case, outcome, message=message)
    ElementTree.ElementTree(suites).write(os.environ.get("XML_OUTPUT_FILE", os.devnull))


def run_tests():
    """Runs the tests of the main module, reports each result to Bazel, and exits."""
    runner = unittest.TextTestRunner(resultclass=_Result, verbosity=2)
    result = unittest.main(module="__main__", testRunner=runner, exit=False).result
    cases = {_name_of(test): [] for test in result.started}
    for test, reason in result.skipped:
        cases.setdefault(_name_of(test), []).append(("skipped", reason))
    for test, _ in result.failures + result.errors:
        cases.setdefault(_name_of(test), []).append(("failure", "see the log of the test"))
    _report(cases)
    sys.exit(0 if cases and result.wasSuccessful() else 1)


def require(*tools):
    """Ends the program with a failure if a tool is missing."""
    missing = [tool for tool in tools if shutil.which(tool) is None]
    if missing:
        sys.exit(f"not installed: {', '.join(missing)} (tools/setup --tests)")


def main(*tools):
    """Runs tests that need these tools and a Hawser without sanitizers."""
    require(*tools)
    symbols = run(["nm", "-D", os.path.join(BUILT, "libhawser.so")])
    if any(name in symbols for name in ("__asan_", "__tsan_", "__ubsan_")):
        reason = "Hawser is built with sanitizers, but the test programs are not"
        _report({os.path.basename(sys.argv[0]): [("skipped", reason)]})
        print(reason)
    else:
        run_tests()
