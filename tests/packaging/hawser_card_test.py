"""Tests the arguments of the installed hawser-card, and what it passes to a program."""

import os
import subprocess
import unittest
from pathlib import Path

import installed


class HawserCardTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        scratch, cls.prefix = cls.enterClassContext(installed.temporary_installation())
        cls.scratch = os.path.realpath(scratch)
        os.symlink(f"{cls.prefix}/bin/hawser-card", f"{scratch}/link")

    def card(self, *arguments: str, code: int = 0, **variables: str) -> str:
        done = subprocess.run(["./link", *arguments], cwd=self.scratch, check=False, text=True,
                              env={**os.environ, **variables}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.assertEqual(code, done.returncode, done.stdout)
        return done.stdout

    def test_children_in_other_directories_get_the_card_and_the_exit_code_is_kept(self) -> None:
        self.assertEqual(f"card0\n{self.scratch}/a b\n", self.card(
            "run", "a b", "sh", "-c", "cd /; ls \"$HAWSER_CARD/devices\"; printenv $0; exit 7",
            "HAWSER_CARD", code=7))

    def test_card_is_strict_unless_the_user_turns_that_off(self) -> None:
        command = ("run", "strict", "printenv", "HAWSER_CARD_STRICT")
        self.assertEqual("1\n", self.card(*command))
        self.assertEqual("0\n", self.card(*command, HAWSER_CARD_STRICT="0"))

    def test_cut_that_is_left_from_an_earlier_run_is_reported(self) -> None:
        self.card("run", "old", "true")
        self.card("cut", "old")
        self.assertIn("link is cut", self.card("run", "old", "true"))
        self.card("restore", "old")
        self.assertEqual(bytes(12), Path(self.scratch, "old/switches").read_bytes())
        self.assertEqual("", self.card("run", "old", "true"))

    def test_directory_to_which_everybody_can_write_is_refused(self) -> None:
        self.card("run", "open", "true")
        Path(self.scratch, "open").chmod(0o1777)
        for command in (("run", "open", "true"), ("cut", "open")):
            self.assertIn("use a directory of your own", self.card(*command, code=1))

    def test_mistakes_are_explained(self) -> None:
        self.assertIn("no program has used the card in .", self.card("cut", ".", code=1))
        self.assertIn("needs a directory and a program", self.card("run", "true", code=1))
        self.assertIn("is not a directory", self.card("run", "/bin/true", "1", code=1))
        self.assertIn("cannot find the program", self.card("run", "new", "missing", code=1))
        self.assertIn("hawser-card cut DIRECTORY", self.card("cut", code=1))

    def test_program_has_a_version_and_a_man_page(self) -> None:
        self.assertRegex(self.card("--version"), r"^hawser-card \d+\.\d")
        self.assertIn("restore DIRECTORY",
                      Path(self.prefix, "share/man/man1/hawser-card.1").read_text())


if __name__ == "__main__":
    installed.main()
