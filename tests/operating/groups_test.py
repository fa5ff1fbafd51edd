#!/usr/bin/env python3
"""Causes faults among 1,000 groups, and reads the page with Chromium, and hawserctl.

    groups_test.py GROUP_CLUSTER HAWSERCTL
"""

import json
import os
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import get, wait_until  # noqa: E402
from status_page_test import SCREENSHOTS, Browser  # noqa: E402

GROUP_CLUSTER = HAWSERCTL = ""
HEALTHY = "1000 of 1000 groups have a quorum; each tolerates 1 failure."
OVERFLOWS = """return [document.documentElement, ...document.querySelectorAll('.card')]
    .filter((each) => each.scrollWidth > each.clientWidth).length"""


class GroupsTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(subprocess.Popen(
            [GROUP_CLUSTER, "1000"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.cluster.kill)
        lines = [self.cluster.stdout.readline().split() for _ in range(4)]
        self.admins = {node: line[0] for node, line in enumerate(lines, 1)}
        self.pages = {node: f"http://{line[1]}" for node, line in enumerate(lines, 1)}
        self.browser = self.enterContext(Browser())
        self.browser.open(self.pages[1])
        self.await_text("#health", HEALTHY)

    def cause(self, *commands):
        for command in commands:
            print(command, file=self.cluster.stdin, flush=True)
            self.assertEqual(self.cluster.stdout.readline(), "ok\n")

    def await_text(self, selector, *texts):
        read = f"return document.querySelector('{selector}')?.innerText ?? ''"
        try:
            wait_until(f"{texts} in {selector}",
                       lambda: all(text in self.browser.run(read) for text in texts), patience_s=60)
        except AssertionError:
            print(self.browser.text("main"))
            raise

    def hawserctl(self, node, *words):
        done = subprocess.run([HAWSERCTL, f"--address={self.admins[node]}", *words],
                              stdout=subprocess.PIPE, text=True, check=False)
        print(done.stdout)
        return done.returncode, done.stdout

    def check_widths(self, name):
        for width in (390, 700, 900, 1280):
            screen = {"width": width, "height": 1100, "deviceScaleFactor": 1, "mobile": False}
            self.browser.send("/goog/cdp/execute",
                              {"cmd": "Emulation.setDeviceMetricsOverride", "params": screen})
            self.assertEqual(self.browser.run(OVERFLOWS), 0, f"{name} at {width} pixels")
            if SCREENSHOTS:
                self.browser.screenshot(f"{name}_{width}")

    def test_learners_with_slow_snapshots_are_listed_and_healthy(self):
        self.cause("learner 177", "learner 178")
        self.await_text("#groups", "Group 177", "Group 178", "learner catches up", "of 16.0 MiB")
        wait_until("a snapshot of over 10 s", lambda: any(
            int(each["age_ms"]) > 12000 for each
            in json.loads(get(f"{self.pages[2]}/streams.json"))["node"]["transfers"]))
        for node in self.pages:
            self.assertEqual(get(f"{self.pages[node]}/health"), "healthy\n")
            self.assertEqual(self.hawserctl(node, "cluster")[0], 0)
        self.assertEqual(self.hawserctl(1, "groups")[0], 0)
        self.assertIn("snapshot of group 177", self.hawserctl(2, "streams")[1])

    def test_lists_lead_to_the_page_of_each_group(self):
        self.cause("leaderless 177", "stuck 300 2", "orphan 500")
        self.await_text("#health", "1 of 1000 groups has no leader: group 177.",
                        "Node 2 has a stuck replica in 1 group: 300.",
                        "Node 4 has a replica that hears no leader in 1 group: 500.")
        self.assertIn("leads 250 of 750 groups", self.browser.text("#cluster"))
        self.assertIn('condition="no_leader",group="177"', get(f"{self.pages[1]}/metrics"))
        self.check_widths("front")
        self.browser.run("document.querySelector('a[href=\"/groups\"]').click()")
        self.await_text("#groups", "Group 177", "nodes 2, 3, 4 ask for votes", "entries behind")
        self.check_widths("groups")

        # Node 4 has no replica of this group.
        self.browser.open(f"{self.pages[4]}/groups")
        self.await_text("#groups", "Group 300")
        self.browser.run("document.querySelector('#groups a[href=\"/group/300\"]').click()")
        self.await_text("#group", "Node 1 leads in term 1", "Stuck replica on node 2", "behind for")
        self.check_widths("group")

        code, text = self.hawserctl(3, "groups", "--json")
        self.assertEqual((code, [each["groups"][0]["group"] for each in json.loads(text)["lists"]]),
                         (1, ["177", "300", "500"]))
        self.assertRegex(self.hawserctl(1, "groups", "500")[1], r"\n4 +not a member +empty")
        view = json.loads(self.hawserctl(4, "groups", "300", "--json")[1])
        self.assertEqual([(each["state"], each["thread"]["thread"]) for each in view["replicas"]],
                         [("leader", 1), ("stuck", 1), ("follower", 1)])
        self.assertEqual(self.hawserctl(1, "groups", "7")[0], 0)
        self.assertEqual(self.hawserctl(1, "groups", "7000")[0], 1)
        self.assertEqual(self.hawserctl(1, "groups", "seven")[0], 2)

    def test_hung_thread_is_named_and_is_no_slow_disk(self):
        self.cause("hang 3 1")
        self.await_text("#health", "Thread 1 of node 3 has not called Deliver", "has 375 groups",
                        "Node 3 has a stuck replica in 250 groups", "Begin with that node's late")
        self.assertIn("Late threads hold up 375 replicas.", self.browser.text("#health"))
        self.assertIn("has a late thread", self.browser.text("#cluster"))
        self.assertNotIn("disk", self.browser.text("main"))
        self.cause("heal")
        self.await_text("#health", HEALTHY, "This node is healthy.")

    def test_member_with_another_version_leaves_the_counts_right(self):
        self.cause("old 2")
        self.await_text("#health", f"{HEALTHY} This omits what only node 2 can see.")
        self.assertRegex(self.browser.text("#cluster"),
                         r"(?s)Node 2\s+version 0.3.9.*Node 3\s+version")
        self.cause("leaderless 177")
        self.await_text("#health", "1 of 1000 groups has no leader: group 177.")

    def test_page_of_a_blocked_node_says_so_and_the_others_miss_it(self):
        self.cause("block 1")
        self.await_text("#health", "this node is blocked", "the event loop has been blocked")
        self.assertEqual(self.browser.run("return document.querySelector('main').className"),
                         "blocked")
        self.browser.open(f"{self.pages[1]}/group/4")
        self.await_text("#health", "this node is blocked")
        self.browser.open(self.pages[2])
        self.await_text("#health", "250 of 1000 groups have no leader", "Node 1 has not")
        self.cause("heal")
        self.await_text("#health", HEALTHY)


if __name__ == "__main__":
    GROUP_CLUSTER, HAWSERCTL = (os.path.abspath(path) for path in sys.argv[1:3])
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
