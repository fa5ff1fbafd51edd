#!/usr/bin/env python3
"""Compares the lag that a leader shows with the indexes that the servers have applied.

    lag_test.py RUN_DEMO KV
"""

import json
import os
import re
import signal
import sys
import time
import unittest

sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
from kv_cluster import KvCluster, get, wait_until  # noqa: E402

RUN_DEMO = KV = ""
# Entries that the leader has sent, and has not applied yet.
IN_FLIGHT_MAX = 20


def applied(cluster, server):
    return int(wait_until("a status", lambda: re.search(
        r"applied up to (\d+)", cluster.ask(server, "status")))[1])


def look(cluster, leader, follower):
    """Returns how far the follower is behind, and the advice for the cluster."""
    state = json.loads(get(f"http://{cluster.pages[leader]}/streams.json"))
    stream = next(each for each in state["streams"] if each["node"] == str(follower))
    return stream["behind"], " ".join(each["advice"] for each in state["cluster"]["problems"])


def transfer(cluster, wanted):
    def leads():
        cluster.client("transfer")
        return cluster.leader() == wanted
    wait_until(f"server {wanted} leads", leads)


class LagTest(unittest.TestCase):
    def check(self, cluster, leader, behind, follower_index):
        gap = applied(cluster, leader) - follower_index
        self.assertLessEqual(int(behind["entries"]), gap + IN_FLIGHT_MAX, behind)

    def look_at_snapshot(self, cluster, leader, follower):
        """Restarts the follower, and lets it run in slices until it gets a snapshot."""
        index = applied(cluster, follower)
        cluster.end(follower, signal.SIGKILL)
        cluster.put_next(2500)
        wait_until("a lag of 10 s",
                   lambda: int(look(cluster, leader, follower)[0]["age_ms"]) > 10000)
        cluster.start(follower)
        process = cluster.processes[follower]

        def run_a_slice():
            time.sleep(0.02)
            process.send_signal(signal.SIGSTOP)
            time.sleep(0.25)  # The status is up to 0.2 s old.
            behind, advice = look(cluster, leader, follower)
            process.send_signal(signal.SIGCONT)
            self.check(cluster, leader, behind, index)
            self.assertNotIn("replace the replica", advice)
            return (behind["gets_snapshot"] or int(behind["age_ms"]) < 10000) and (behind, advice)
        behind, advice = wait_until("a snapshot, or its end", run_a_slice)
        wait_until("the follower", lambda: applied(cluster, follower) > index + 2500)
        return behind["gets_snapshot"] and (behind, advice)

    def test_follower_that_gets_a_snapshot_lacks_only_what_it_has_missed(self):
        with KvCluster(RUN_DEMO, KV) as cluster:
            leader = cluster.leader()
            follower = next(n for n in (1, 2, 3) if n != leader)
            cluster.put_next(3000)
            for key in range(24):
                cluster.put(f"large{key}", "x" * (1 << 20))
            behind, advice = wait_until("a look at a running snapshot",
                                        lambda: self.look_at_snapshot(cluster, leader, follower))
            self.assertGreaterEqual(int(behind["entries"]), 2500 - IN_FLIGHT_MAX)
            self.assertRegex(advice, "^Wait until it has caught up")

    def test_node_that_leads_again_forgets_the_positions_of_its_earlier_term(self):
        with KvCluster(RUN_DEMO, KV) as cluster:
            first = cluster.leader()
            cluster.put_next(10)
            wait_until("the lags", lambda: not any(
                look(cluster, first, n)[0]["unknown"] for n in (1, 2, 3) if n != first))
            cluster.client("transfer")
            second = wait_until("another leader", lambda: (n := cluster.leader()) != first and n)
            third = 6 - first - second
            cluster.put_next(500)
            index = applied(cluster, third)
            cluster.end(third, signal.SIGKILL)
            transfer(cluster, first)
            cluster.put_next(50)

            def is_behind():
                behind = look(cluster, first, third)[0]
                self.check(cluster, first, behind, index)
                return int(behind["age_ms"]) > 3000 and behind
            self.assertTrue(wait_until("a lag", is_behind)["is_lower_limit"])


if __name__ == "__main__":
    RUN_DEMO, KV = (os.path.abspath(path) for path in sys.argv[1:3])
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
