"""Checks that the installed man page has all commands and flags of hawserctl."""

import re
import unittest

import installed


def words(text):
    """Returns the words of a text without punctuation, which groff can change."""
    return " ".join(re.findall(r"\w+", text.lower()))


class ManPageTest(unittest.TestCase):

    def test_page_has_each_command_with_its_help_and_each_flag(self):
        with installed.temporary_installation() as (_, prefix):
            hawserctl = f"{prefix}/bin/hawserctl"
            groff = ["groff", "-man", "-Tascii", f"{prefix}/share/man/man1/hawserctl.1"]
            self.assertEqual("", installed.run([*groff, "-ww", "-z"]))
            page = installed.run([*groff, "-P-cbou"])
            # The script for bash lists the names independently of --help.
            commands, flags = re.findall(r'words="(.*)"', installed.run([hawserctl, "completion"]))
            for name in f"{commands} {flags}".split():
                self.assertRegex(page, rf"(?m)^ +{name}\b")
            for name in set(commands.split()) - {"help"}:
                text = installed.run([hawserctl, "help", name]).removeprefix("hawserctl ")
                self.assertIn(words(text), words(page))
            self.assertRegex(page, r"EXIT STATUS\s+Exit codes: 0")


if __name__ == "__main__":
    installed.main("groff")
