#!/usr/bin/env python3
"""Runs the demo over the emulated card, and follows what it prints with a shell and Chromium.

If HAWSER_SCREENSHOTS names a directory, the test writes light and dark screenshots to it.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import wait_until  # noqa: E402
from status_page_test import SCREENSHOTS, Browser  # noqa: E402

DEMO = ["tools/kv_demo/run_demo.py", "tools/kv_demo/kv", "--card=tools/packaging/bin/hawser-card"]

# The page changes its content, so one script reads all that belongs together.
READ_PAGE = """return {
    banner: document.querySelector('#health').className,
    rows: [...document.querySelectorAll('#streams tr')].slice(1).map(row => row.innerText)}"""
COST = r"paused [\d.]+ \w+, lost 0 message"
CODEC = r"[1-9][\d.]* % predicted.*\s[1-9]\d* % less than protobuf"


class DemoTest(unittest.TestCase):

    def start(self, *flags: str) -> subprocess.Popen:
        """Starts the demo in a process group, as an interactive shell does."""
        demo = self.enterContext(subprocess.Popen(
            [*DEMO, *flags], stdout=subprocess.PIPE, text=True, start_new_session=True,
            env={**os.environ, "TMPDIR": os.environ["TEST_TMPDIR"]},
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))

        def end() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(demo.pid, signal.SIGKILL)
        self.addCleanup(end)
        return demo

    def await_page(self, browser: Browser, state: str, banner: str, row: str) -> None:
        """Waits until the banner has a color, and the rows of both peers match a pattern."""
        def is_shown() -> bool:
            page = browser.run(READ_PAGE)
            return page["banner"] == f"banner {banner}" and 2 == sum(
                bool(re.search(row, each, re.DOTALL)) for each in page["rows"])
        try:
            wait_until(f"the state {state}", is_shown)
        finally:
            print(state, browser.text("#health"), browser.text("#streams"), sep="\n")
        if SCREENSHOTS:
            browser.screenshot(f"demo_{state}")

    def test_demo_prints_the_link_and_the_pause_of_each_step(self) -> None:
        demo = self.start("--puts=10", "--snapshot_mib=16")
        output, _ = demo.communicate()
        self.assertEqual(0, demo.returncode, output)
        self.assertRegex(output, r"all is well +emulated RDMA +\d+ ms\nRDMA is cut +gRPC +\d+ ms\n"
                                 r"RDMA is restored +emulated RDMA +\d+ ms\n"
                                 r"the leader is killed +(emulated RDMA|gRPC) +\d+ ms\n")
        self.assertIn("up, rdma (emulated; ", output)
        self.assertIn("the fallback and the return have lost 0 messages", output)
        self.assertIn("no acknowledged put was lost", output)

    def test_page_follows_the_printed_commands_and_ctrl_c_ends_a_waiting_put(self) -> None:
        browser = self.enterContext(Browser())
        demo = self.start("--stay")
        output = ""
        while "Ctrl-C" not in output:
            line = demo.stdout.readline()
            self.assertTrue(line, output)
            output += line
        cut, restore = re.findall(r"to (?:cut|restore) RDMA:\n(.*)", output)
        browser.open(re.search(r"(http://\S+).*the leader", output)[1])

        self.await_page(browser, "rdma", "good", rf"RDMA \(emulated\)\s+for \d.*{CODEC}")
        subprocess.run(cut, shell=True, check=True)
        self.await_page(browser, "fallback", "warn", rf"gRPC\s+for \d.*RDMA failed.*{COST}")
        self.assertRegex(browser.text("#health"), r"instead of RDMA; node \d reports: \w")
        self.assertRegex(browser.run("return document.title"), "^! Node")
        self.assertNotRegex(browser.text("body"),
                            r"event \d+, status|failed: connecting|\b(rdma|grpc)\b")
        subprocess.run(restore, shell=True, check=True)
        self.await_page(browser, "restored", "good", rf"RDMA \(emulated\)\s+for \d.*{COST}")
        self.assertRegex(browser.run("return document.title"), "^Node")

        for follower in re.findall(r"process (\d+)\)\n", output):
            os.kill(int(follower), signal.SIGKILL)
        self.await_page(browser, "outage", "bad", "Peer")
        os.killpg(demo.pid, signal.SIGINT)
        self.assertEqual(0, demo.wait(timeout=15))  # The put would wait for 30 s.
        self.assertRaises(ProcessLookupError, os.killpg, demo.pid, 0)


if __name__ == "__main__":
    unittest.main()
