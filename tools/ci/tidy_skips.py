"""The rule of tidy.py for skipped tests. See tidy_rules.py."""

import os
import re
from typing import Iterator

import skips
from tidy_tree import Tree

_NOT_WITH_SANITIZERS = ("manual", "once", "optimized")
# The conditions that are always true in a step of tools/test, with that step and the tags that keep
# a test out of it. Whether other conditions are true depends on the machine.
_CONDITIONS = {
    "kFreedIsKept": ("asan", _NOT_WITH_SANITIZERS),
    "!CountsCosts()": ("asan", _NOT_WITH_SANITIZERS),
    "!InstructionsMatter()": ("asan", _NOT_WITH_SANITIZERS),
    "!kHasPlantedBugs": ("tests", ("manual", "sanitized")),
}
_SKIP = re.compile(r'\bif \((.*?)\)[\s{]*GTEST_SKIP\(\)\s*<<\s*"([^"]*)"')


def _test_of(tree: Tree, path: str) -> tuple[str, str]:
    """Returns the label of the test that has this source, and the text of its rule."""
    package, file = os.path.split(path)
    stem = file.removesuffix(".cc")
    rules = re.findall(r"(?ms)^\w+\((?:[^\n]*|.*?^)\)$",
                       tree.files.get(f"{package}/BUILD.bazel", ""))
    for rule in rules:
        name = re.search(r'\bname = "(\w+)"', rule)
        if name and (f'"{file}"' in rule or name[1] == stem):
            return f"//{package}:{name[1]}", rule
    others = [rule for rule in rules if rule.startswith("hawser_joined_tests(")]
    return f"//{package}:{stem}", "".join(others) if stem.endswith("_test") else ""


def unlisted_skips(tree: Tree) -> Iterator[tuple[str, int, str]]:
    """Finds tests that one of the builds always skips, although skips.py does not allow it."""
    for path in tree.code("cc"):
        code = tree.text(path)
        for skip in _SKIP.finditer(code) if "GTEST_SKIP" in code else ():
            if skip[1] not in _CONDITIONS:
                continue
            step, tags = _CONDITIONS[skip[1]]
            label, rule = _test_of(tree, path)
            cases = re.findall(r"(?m)^TEST\w*\((\w+),\s*(\w+)\)", code[:skip.start()])
            case = f"{label} {'.'.join(cases[-1]) if cases else ''}"
            if any(f'"{tag}"' in rule for tag in tags):
                continue
            line = code.count("\n", 0, skip.start()) + 1
            if not skips.is_allowed(step, case, skip[2], in_ci=True):
                yield (path, line,
                       f'the step {step} skips "{skip[2]}", which tools/ci/skips.py does not allow')
            elif step == "asan" and rule and '"counts"' not in rule:
                yield path, line, "CI never runs this case; give its test the tag counts"
