"""Tests the arguments of the installed hawser-card, and what it passes to a program."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

import installed

# Closes its descriptors as a daemon does, and then looks for the card and listens on it.
DAEMON = """
import ctypes, os, socket, sys
os.closerange(3, 1024)
print(os.listdir("/sys/class/infiniband"))
rdma = ctypes.CDLL("librdmacm.so.1")
rdma.rdma_create_event_channel.restype = ctypes.c_void_p
channel, listener = ctypes.c_void_p(rdma.rdma_create_event_channel()), ctypes.c_void_p()
address = socket.AF_INET.to_bytes(2, sys.byteorder) + bytes([0, 7, 192, 0, 2, 1]) + bytes(8)
sys.exit(rdma.rdma_create_id(channel, ctypes.byref(listener), None, 0x106) or
         rdma.rdma_bind_addr(listener, address) or rdma.rdma_listen(listener, 1))
"""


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

    def test_program_that_closes_its_descriptors_keeps_the_card(self) -> None:
        directory = "longer than the address of a socket " * 4
        self.assertEqual("['card0']\n", self.card("run", directory, sys.executable, "-c", DAEMON))
        self.assertTrue(Path(self.scratch, directory, "192.0.2.1:7").is_socket())

    def test_child_that_outlives_the_directory_runs_with_a_warning(self) -> None:
        self.assertRegex(self.card("run", "gone", "sh", "-c", "rm -r gone; /bin/echo runs"),
                         r"/gone in HAWSER_CARD: No such .* without the emulated RDMA card\nruns")

    def test_full_disk_is_explained(self) -> None:
        script = ("mkdir full && mount -t tmpfs -o size=1,mode=700 none full && echo > full/file"
                  " && ./link run full true")
        done = subprocess.run(["unshare", "-m", *["-r"] * (os.getuid() != 0), "sh", "-c", script],
                              cwd=self.scratch, check=False, text=True, stderr=subprocess.PIPE)
        self.assertIn("/full in HAWSER_CARD: No space left on device", done.stderr)
        self.assertEqual(1, done.returncode)

    def test_doctor_finds_the_card_that_the_transport_finds(self) -> None:
        self.assertIn("ok    card0 port 1: 192.0.2.1 (emulated)",
                      self.card("run", "doctor", f"{self.prefix}/bin/hawserctl", "doctor"))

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
