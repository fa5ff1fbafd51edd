#!/usr/bin/env python3
"""Follows docs/tutorial.md in a network namespace, where the ports of the page are free.

    tutorial_test.py KV HAWSERCTL TUTORIAL_MD    # hawser-card is in the directory of KV

Runs each sh block in one bash. The lines of a text block must occur in the output of the commands
before it, in their order. There, a number stands for any number, and "..." for any text.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import get, wait_until  # noqa: E402
from machines import enter_namespace  # noqa: E402

PROGRAMS: list[str] = []
TUTORIAL = ""
PATIENCE_S = 180

# A fenced block with its language, or the address of a page that the reader opens.
STEP = re.compile(r"^```(\w+)\n(.*?)^```$|<(http://[^>]+)>", re.MULTILINE | re.DOTALL)


def pattern_of(shown: str) -> str:
    """Returns a regular expression for output that has the lines of a text block."""
    lines = (re.sub(r"\d+", r"\\d+", re.escape(line)).replace(re.escape("..."), ".*")
             .replace(r"\ ", " +") for line in shown.splitlines())
    return "(?m)^" + r"\n(?:.*\n)*?".join(lines) + "$"


class TutorialTest(unittest.TestCase):

    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR"))
        self.addCleanup(scratch.cleanup)
        self.directory = scratch.name
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        path = os.pathsep.join([*map(os.path.dirname, PROGRAMS), os.environ["PATH"]])
        self.shell = subprocess.Popen(["bash", "-e"], stdin=subprocess.PIPE, text=True,
                                      cwd=self.directory, env={"PATH": path},
                                      start_new_session=True)
        self.addCleanup(self.end_shell)

    def end_shell(self) -> None:
        """Ends the shell and its servers."""
        try:
            os.killpg(self.shell.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.shell.communicate()

    def read(self, name: str) -> str:
        with open(f"{self.directory}/{name}", encoding="utf-8", errors="replace") as file:
            return file.read()

    def run_block(self, number: int, commands: str) -> str:
        """Runs commands in the shell, and returns their output. Fails if one of them does."""
        with open(f"{self.directory}/{number}.sh", "w", encoding="utf-8") as file:
            file.write(commands)
        assert self.shell.stdin
        self.shell.stdin.write(f". ./{number}.sh < /dev/null > {number}.out\n: > {number}.done\n")
        self.shell.stdin.flush()
        done = f"{self.directory}/{number}.done"
        try:
            wait_until("the end of the commands",
                       lambda: os.path.exists(done) or self.shell.poll() is not None, PATIENCE_S)
            self.assertTrue(os.path.exists(done), "a command has failed")
        finally:
            print(commands, self.read(f"{number}.out"), sep="", flush=True)
            if not os.path.exists(done):
                for name in sorted(os.listdir(self.directory)):
                    if name.endswith(".log"):
                        print(name, self.read(name), sep="\n")
        return self.read(f"{number}.out")

    def test_commands_work_and_print_what_the_page_shows(self) -> None:
        with open(TUTORIAL, encoding="utf-8") as file:
            steps = STEP.findall(file.read())
        self.assertEqual({"sh", "text", ""}, {language for language, _, _ in steps})
        output = ""
        for number, (language, block, address) in enumerate(steps):
            if language == "sh":
                output = self.run_block(number, block)
            elif language == "text":
                self.assertRegex(output, pattern_of(block))
            else:
                wait_until(f"the peers on {address}", lambda: "Peer 3" in get(address))

    def test_only_numbers_and_omissions_can_differ(self) -> None:
        pattern = pattern_of("ok 2\nvalue b...e\n")
        self.assertRegex("ok 17\nother line\nvalue blue\n", pattern)
        for output in ("ok 2\nvalue green\n", "value blue\nok 2\n", "not ok 2\nvalue blue\n"):
            self.assertNotRegex(output, pattern)


if __name__ == "__main__":
    if not enter_namespace():
        print("skipped: cannot create network namespaces")
        sys.exit(0)
    *PROGRAMS, TUTORIAL = (os.path.abspath(path) for path in sys.argv[1:4])
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
