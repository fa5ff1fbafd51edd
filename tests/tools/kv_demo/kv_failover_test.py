"""Stops and freezes the leader of three kv servers."""

import contextlib
import os
import re
import resource
import runpy
import select
import shutil
import signal
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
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

    def test_forwarded_puts_are_repeated_when_frozen_leader_is_lost(self):
        cluster, leader, followers = self.start("--fast_election=on")
        cluster.processes[leader].send_signal(signal.SIGSTOP)
        with ThreadPoolExecutor() as pool:
            # One of the followers becomes the leader itself.
            for response in pool.map(lambda n: cluster.ask(n, f"put key{n} 2"), followers):
                self.assertRegex(response, "^ok ")
        self.assertEqual(cluster.client("put", "second", "2")[0], 0)
        self.assertEqual(cluster.client("get", "first"), (0, "value 1"))
        cluster.processes[leader].send_signal(signal.SIGCONT)
        cluster.await_alike(4)

    def test_leader_whose_disk_fails_ends_with_the_reason_and_loses_no_put(self):
        cluster, leader, _ = self.start("--fast_election=on")
        cluster.put("large", "x" * 200000)
        resource.prlimit(cluster.processes[leader].pid, resource.RLIMIT_FSIZE, (1 << 17, 1 << 17))
        cluster.put("second", "2")
        self.assertEqual(cluster.processes[leader].wait(timeout=60), 1)
        self.assertIn("kv: the disk has failed: cannot write the log", log_of(cluster, leader))
        cluster.start(leader)
        cluster.put("third", "3")
        cluster.await_alike(4)

    def test_client_fails_if_it_cannot_write_its_output(self):
        address = self.serve(lambda _, connection: connection.sendall(b"server 1: leader\n"))
        with open("/dev/full", "wb") as full:
            done = subprocess.run([KV, f"--servers=1=-/{address}", "status"], stdout=full,
                                  stderr=subprocess.PIPE, timeout=60, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"No space left", done.stderr)

    def test_client_fails_if_its_command_fails(self):
        cluster, _, _ = self.start()
        for words in (["put", "color"], ["gett", "first"], ["transfer", "x"]):
            code, output = cluster.client(*words)
            self.assertEqual(code, 1, words)
            self.assertIn("kv: failed: put KEY VALUE", output)
        self.assertEqual(cluster.client("get", "color"), (0, "none"))
        cluster.end(1, signal.SIGKILL)
        self.assertEqual(cluster.client("status")[0], 0)
        cluster.end(2, signal.SIGKILL)
        cluster.end(3, signal.SIGKILL)
        self.assertEqual(cluster.client("status")[0], 1)

    def test_client_stores_its_arguments_unchanged_or_refuses_them(self):
        cluster, _, _ = self.start()
        for words in (["put", "first", "two\nlines"], ["put", "first 17", "bob"],
                      ["put", "first", "two", "words"], ["put first", "2"], ["get", "first\nx"]):
            self.assertEqual(cluster.client(*words)[0], 1, words)
        self.assertEqual(cluster.client("get", "first"), (0, "value 1"))
        value = " two  words\tand \u00e4"
        self.assertEqual(cluster.client("put", "a\tb", value)[0], 0)
        self.assertEqual(cluster.client("get", "a\tb"), (0, f"value {value}"))

    def test_key_and_value_are_never_flags(self):
        cluster, _, _ = self.start()
        for word in ("--help", "--version", "-5", "--", "--only_check_args", "--flagfile=none"):
            self.assertEqual(cluster.client("put", word, word)[0], 0, word)
            self.assertEqual(cluster.client("get", word), (0, f"value {word}"))
        for words in (["get", "first", "--patience_seconds", "30"],
                      ["--directory", "put", "--grpc_only", "get", "first"]):
            self.assertEqual(cluster.client(*words), (0, "value 1"), words)
        self.assertEqual(cluster.client("get", "--grpc_only", "first")[0], 1)

    def test_client_prints_no_control_character_of_a_status(self):
        address = self.serve(lambda _, connection: connection.sendall(b"a\x1b[2J\xc2\x9b\n b\n"))
        output = subprocess.check_output([KV, f"--servers=1=-/{address}", "status"], timeout=60)
        self.assertEqual(output, b"a?[2J??\n b\n")

    def test_server_without_its_data_elects_no_server_that_lacks_a_put(self):
        cluster, leader, (emptied, late) = self.start()
        cluster.end(late, signal.SIGKILL)
        cluster.put("order", "paid")
        cluster.end(leader, signal.SIGKILL)
        cluster.end(emptied, signal.SIGKILL)
        shutil.rmtree(f"{cluster.directory}/{emptied}")
        os.mkdir(f"{cluster.directory}/{emptied}")
        cluster.start(emptied)
        cluster.start(late)
        self.assertEqual(cluster.client("--patience_seconds=5", "get", "first")[0], 1)
        cluster.start(leader)
        self.assertEqual(cluster.client("get", "order"), (0, "value paid"))
        self.assertIn("has no data, so this server waits", log_of(cluster, emptied))

    def test_repeated_bootstrap_keeps_the_data(self):
        cluster, _, _ = self.start()
        for number in (1, 2, 3):
            cluster.end(number, signal.SIGKILL)
        for number in (1, 2, 3):
            cluster.start(number, "--bootstrap")
        self.assertEqual(cluster.client("get", "first"), (0, "value 1"))

    def test_client_address_outside_loopback_needs_a_flag(self):
        with tempfile.TemporaryDirectory(dir=os.environ.get("TEST_TMPDIR")) as directory:
            done = subprocess.run(
                [KV, "--servers=1=127.0.0.1:1/192.0.2.1:1", "--id=1", f"--directory={directory}",
                 "--bootstrap", "--allow_insecure_network", "serve"],
                capture_output=True, timeout=60, check=False)
            self.assertEqual(os.listdir(directory), [])
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"--allow_any_client", done.stderr)

    def test_repeated_put_is_applied_once(self):
        cluster, leader, followers = self.start("--fast_election=direct")
        once = f"once {'a' * 32} {term_of(cluster, leader)} 0 key old"
        first = acknowledgement(cluster, leader, once)
        cluster.put("key", "new")
        self.assertEqual(acknowledgement(cluster, followers[0], once), first)
        cluster.end(leader, signal.SIGKILL)
        for follower in followers:
            self.assertEqual(acknowledgement(cluster, follower, once), first)
        self.assertEqual(cluster.client("get", "key"), (0, "value new"))

    def test_leader_that_has_restored_a_snapshot_does_not_repeat_an_earlier_put(self):
        cluster, leader, _ = self.start("--snapshot_entries=8")
        once = f"once {'a' * 32} {term_of(cluster, leader)} 0 key old"
        acknowledgement(cluster, leader, once)
        deadline = time.monotonic() + 60
        while not all(list(Path(cluster.directory, str(n)).glob("snapshot-*[0-9]"))
                      for n in (1, 2, 3)):
            self.assertLess(time.monotonic(), deadline)
            cluster.put("key", "new")
        for number in (1, 2, 3):
            cluster.end(number, signal.SIGTERM)
        for number in (1, 2, 3):
            cluster.start(number)
        cluster.put("key", "new")
        self.assertEqual(acknowledgement(cluster, cluster.leader(), once), "unchecked")
        self.assertEqual(cluster.client("get", "key"), (0, "value new"))

    def test_client_repeats_a_put_only_with_its_id(self):
        # None closes the connection.
        for responses, commands, code in (
                ([None, b"failed no leader", b"ok 7"], [b"once"] * 3, 0),
                ([b"unavailable", b"unchecked", b"ok 7"], [b"once", b"once", b"put"], 0),
                ([b"unchecked", None], [b"once", b"put"], 1),
                ([None, b"unchecked"], [b"once"] * 2, 1)):
            with self.subTest(responses):
                lines = []

                def leader(line, connection, responses=responses, lines=lines):
                    if line == b"status\n":
                        return connection.sendall(
                            b"server 1: leader, term %d, leader 1, applied up to 5, 0 keys\n"
                            % (2 + len(lines)))
                    lines.append(line)
                    if response := responses[len(lines) - 1]:
                        connection.sendall(response + b"\n")

                done = subprocess.run([KV, f"--servers=1=-/{self.serve(leader)}", "put", "a", "b"],
                                      capture_output=True, timeout=60, check=False)
                self.assertEqual((done.returncode, [line.split()[0] for line in lines]),
                                 (code, commands))
                self.assertRegex(lines[0], rb"^once \w{32} 2 5 a b\n")
                if responses[0] is None:
                    self.assertEqual(set(lines), {lines[0]})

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


def acknowledgement(cluster, number, line):
    """Repeats `line` until a leader has handled it. Returns the response."""
    deadline = time.monotonic() + 60
    while not (response := cluster.ask(number, line)).startswith(("ok ", "unchecked")):
        assert time.monotonic() < deadline, response
        time.sleep(0.01)
    return response


def log_of(cluster, number):
    return Path(cluster.directory, f"{number}.log").read_text(errors="replace")


def term_of(cluster, number):
    return int(re.search(r"term (\d+)", cluster.ask(number, "status"))[1])


if __name__ == "__main__":
    DEMO, KV = sys.argv[1:3]
    unittest.main(argv=sys.argv[:1])
