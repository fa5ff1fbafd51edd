"""Stops and freezes the leader of three kv servers."""

import contextlib
import os
import re
import runpy
import select
import signal
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

DEMO = ""
KV = ""


class KvFailoverTest(unittest.TestCase):
    def start(self, *flags):
        """Returns a running cluster, its leader and its followers."""
        directory = self.enterContext(
            tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")))
        cluster = runpy.run_path(DEMO)["Cluster"](KV, directory, ["--grpc_only", *flags])
        self.addCleanup(cluster.kill_all)
        for number in (1, 2, 3):
            cluster.start(number)
        cluster.put("first", "1")
        cluster.await_alike(1)
        leader = cluster.leader()
        return cluster, leader, [n for n in (1, 2, 3) if n != leader]

    def test_leader_hands_over_to_follower_that_works(self):
        # libraft gives up a transfer after a second, which a busy machine can need.
        for _ in range(3):
            cluster, leader, (frozen, follower) = self.start()
            term = term_of(cluster, leader)
            cluster.processes[frozen].send_signal(signal.SIGSTOP)
            self.assertEqual(cluster.end(leader, signal.SIGTERM), 0)
            # Without a handover, the only server that runs cannot begin a term.
            has_new_term = term_of(cluster, follower) > term
            if f"was handed over to server {follower} in term" in log_of(cluster, leader):
                self.assertTrue(has_new_term)
                self.assertEqual(cluster.end(follower, signal.SIGTERM), 0)
                return
        self.fail("the leader has ended without a successor")

    def test_leader_logs_that_it_has_no_successor(self):
        # A leader without followers steps down after a second, which a busy machine can need.
        for _ in range(3):
            cluster, leader, followers = self.start()
            for follower in followers:
                cluster.end(follower, signal.SIGKILL)
            self.assertEqual(cluster.end(leader, signal.SIGTERM), 0)
            if "the leader stops without a successor" in log_of(cluster, leader):
                return
        self.fail(log_of(cluster, leader))

    def test_forwarded_put_ends_when_frozen_leader_is_lost(self):
        cluster, leader, followers = self.start("--fast_election=on")
        cluster.processes[leader].send_signal(signal.SIGSTOP)
        # The other responses are those to a put that arrives during or after the election.
        self.assertRegex(cluster.ask(followers[0], "put second 2"),
                         "^(failed the server has lost its leader|unavailable|ok )")
        self.assertEqual(cluster.client("put", "second", "2")[0], 0)
        self.assertEqual(cluster.client("get", "first"), (0, "value 1"))
        cluster.processes[leader].send_signal(signal.SIGCONT)
        cluster.await_alike(2)

    def test_client_leaves_leader_of_earlier_term(self):
        asked = threading.Event()

        def old_leader(line, connection):
            if line == b"status\n":
                return connection.sendall(b"server 1: leader, term 2, leader 1\n")
            asked.set()
            # A response without an end, so that no time limit of the client ends the request.
            while not select.select([connection], [], [], 0.1)[0]:
                connection.sendall(b" ")

        def new_leader(line, connection):
            asked.wait()
            is_status = line == b"status\n"
            connection.sendall(b"server 2: leader, term 3, leader 2\n" if is_status else b"ok 7\n")

        servers = f"--servers=1=-/{self.serve(old_leader)},2=-/{self.serve(new_leader)}"
        output = subprocess.check_output([KV, servers, "--patience_seconds=60", "put", "a", "b"],
                                         timeout=60)
        self.assertEqual(output, b"ok 7\n")

    def serve(self, respond):
        """Starts a server that calls `respond` for each request. Returns its address."""
        class Handler(socketserver.StreamRequestHandler):
            def handle(self):
                with contextlib.suppress(OSError):
                    respond(self.rfile.readline(), self.connection)

        server = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler))
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_address[1]}"

    def test_unknown_value_of_option_is_refused(self):
        done = subprocess.run([KV, "--servers=1=a/b", "--id=1", "--fast_election=yes", "serve"],
                              capture_output=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"off, on or direct", done.stderr)


def log_of(cluster, number):
    return Path(cluster.directory, f"{number}.log").read_text(errors="replace")


def term_of(cluster, number):
    return int(re.search(r"term (\d+)", cluster.ask(number, "status"))[1])


if __name__ == "__main__":
    DEMO, KV = sys.argv[1:3]
    unittest.main(argv=sys.argv[:1])
