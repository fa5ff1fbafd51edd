"""Checks that the packages and pages that name the version of Hawser agree with version.bzl."""

import re
import unittest


def read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def defined(name: str) -> str:
    return re.search(rf'^{name} = "(.*)"', read("tools/packaging/version.bzl"), re.MULTILINE)[1]


class VersionsTest(unittest.TestCase):

    def check(self, name: str, path: str, pattern: str) -> None:
        self.assertEqual({defined(name)}, set(re.findall(pattern, read(path))), path)

    def test_version(self) -> None:
        self.check("HAWSER_VERSION", "README.md", r"This is version ([\d.]+)\.")
        self.check("HAWSER_VERSION", "CHANGELOG.md", r"(?s)^.*?\n## Version (\S+)")
        self.check("HAWSER_VERSION", "adapters/rust/Cargo.toml", r'\nversion = "(.*)"')
        self.check("HAWSER_VERSION", "MODULE.bazel", r'\n    version = "(.*)"')

    def test_changelog_names_the_commits_of_earlier_releases_only(self) -> None:
        newest, *earlier = re.split(r"\n## (?=Unreleased|Version )", read("CHANGELOG.md"))[1:]
        commit = r"\nCommit [0-9a-f]{7}"
        self.assertNotRegex(newest, commit, "a commit cannot contain its own hash")
        # The release before "Unreleased" may get its commit only with the next release.
        for section in earlier[1:] if newest.startswith("Unreleased") else earlier:
            self.assertRegex(section, commit)

    def test_version_number_of_the_c_header(self) -> None:
        major, minor, patch = map(int, defined("HAWSER_VERSION").split("."))
        self.assertEqual([str(major * 10000 + minor * 100 + patch)], re.findall(
            r"#define HAWSER_VERSION_NUMBER (\d+)\n", read("adapters/c/hawser.h")))

    def test_manual_states_the_minimum_versions(self) -> None:
        rows = re.findall(r"(?m)^(\w+) +(\S+)", read("tools/packaging/minimum_versions.txt"))
        self.assertTrue(rows)
        for name, version in rows:
            self.assertIn(f"{name} {version}", read("docs/reference/libraries.md"))

    def test_numbers_of_the_binary_interfaces(self) -> None:
        self.check("HAWSER_SOVERSION", "docs/packaging.md", r"`libhawser(\d+)`")
        self.check("HAWSER_C_SOVERSION", "docs/packaging.md", r"`libhawser-c([\d.]+)`")


if __name__ == "__main__":
    unittest.main()
