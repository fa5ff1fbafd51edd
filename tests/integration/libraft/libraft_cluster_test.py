#!/usr/bin/env python3
"""Runs three libraft servers on soft-RoCE, and injects faults while clients write.

    libraft_cluster_test.py SERVER

SERVER is the program tests/integration/libraft:libraft_server. The test needs the virtual machine
of docs/rdma_vm.md. tests/situations has the faults that need no RDMA.

After each fault the test compares the histories of all servers. They must be equal and contain
every acknowledged word exactly once. If a word was acknowledged before another was sent, it must
precede the other one. The history after a fault must begin with the history before it.
"""

import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time

from libraft_networks import SERVERS, Broken, Wire, await_that, die_with_parent

WRITERS = 4
PAUSE_S = 0.03  # Delay between two words of a writer. Keeps the histories short.


class Line:
    """A connection to a server that exchanges lines of text."""

    def __init__(self, path, timeout_s):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout_s)
        self.socket.connect(path)
        self.file = self.socket.makefile("rb")

    def request(self, line):
        self.socket.sendall(line.encode() + b"\n")
        return self.read()

    def read(self):
        response = self.file.readline().decode()
        if not response.endswith("\n"):
            raise OSError("the server closed the connection")
        return response[:-1]

    def close(self):
        self.file.close()
        self.socket.close()


class Cluster:
    """The server processes, each with a directory and a socket."""

    def __init__(self, program, directory, network):
        self.program = program
        self.directory = directory
        self.network = network
        self.processes = {}
        for number in SERVERS:
            os.mkdir(f"{directory}/{number}")
        for number in SERVERS:
            self.start(number, "--bootstrap")

    @staticmethod
    def socket_of(number):
        # Relative to the working directory, because the name of a socket is limited to 107 bytes.
        return f"{number}.socket"

    def start(self, number, *arguments):
        command = self.network.wrap(number, [
            self.program, f"--id={number}", f"--addresses={','.join(self.network.addresses)}",
            f"--directory={self.directory}/{number}", f"--socket={self.socket_of(number)}",
            *arguments])
        with open(f"{self.directory}/{number}.log", "ab") as log:
            self.processes[number] = subprocess.Popen(command, stdout=log, stderr=log,
                                                      preexec_fn=die_with_parent)

    def kill(self, number):
        process = self.processes.pop(number)
        process.kill()
        process.wait()

    def request(self, number, what, timeout_s=10):
        """Sends a request. Returns the lines of the response, or None if there is none."""
        try:
            line = Line(self.socket_of(number), timeout_s)
            try:
                response = [line.request(what)]
                if what == "history":
                    response += [line.read() for _ in range(int(response[0].split()[1]))]
                return response
            finally:
                line.close()
        except OSError:
            return None

    def status(self, number):
        response = self.request(number, "status")
        words = response[0].split()[1:] if response else ["down", "0", "0", "0", "0"]
        return {"role": words[0], "term": int(words[1]), "leader": int(words[2]),
                "snapshots": int(words[4]), "links": words[5:]}

    def leader(self):
        """Waits for a leader. If several servers claim to lead, returns that of the newest term."""
        def look():
            seen = [(self.status(number)["term"], number) for number in self.processes
                    if self.status(number)["role"] == "leader"]
            return max(seen)[1] if seen else None
        return await_that("a leader", look)


class Writers:
    """Threads that append words, each one after the other, and record which were acknowledged."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.lock = threading.Lock()
        self.sent = 0
        self.acknowledged = {}  # word: (time of sending, time of the response)
        self.sent_at = {}
        self.go = threading.Event()
        self.over = False
        self.busy = 0
        self.threads = [threading.Thread(target=self.write, args=(n,), daemon=True)
                        for n in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def write(self, writer):
        target = 1 + writer % len(SERVERS)
        line = None
        while not self.over:
            self.go.wait()
            with self.lock:
                self.sent += 1
                self.busy += 1
                word = f"w{self.sent}"
                self.sent_at[word] = time.monotonic()
            try:
                line = line or Line(self.cluster.socket_of(target), 3)
                response = line.request(f"append {word}").split()
                if response[0] == "ok":
                    with self.lock:
                        self.acknowledged[word] = (self.sent_at[word], time.monotonic())
                elif response[0] == "refused" and int(response[2]) not in (0, target):
                    target = int(response[2])
                    line = line.close()
                else:
                    target = 1 + target % len(SERVERS)
                    line = line.close()
            except OSError:
                target = 1 + target % len(SERVERS)
                line = line.close() if line else None
            with self.lock:
                self.busy -= 1
            time.sleep(PAUSE_S)

    def await_more(self, count):
        """Waits until `count` more words are acknowledged."""
        goal = len(self.acknowledged) + count
        self.go.set()
        await_that(f"{count} more writes", lambda: len(self.acknowledged) >= goal)

    def pause(self):
        self.go.clear()
        await_that("the responses to all writers", lambda: self.busy == 0)


class Checker:
    """Compares the histories of all servers while the writers are paused."""

    def __init__(self, cluster, writers):
        self.cluster = cluster
        self.writers = writers
        self.before = []

    def histories(self):
        return {n: (self.cluster.request(n, "history") or ["", None])[1:] for n in SERVERS}

    def check(self):
        self.writers.pause()
        seen = {}

        def equal():
            seen.update(self.histories())
            first = seen[SERVERS[0]]
            return (all(seen[n] == first for n in SERVERS) and
                    len(first) >= len(self.writers.acknowledged))
        try:
            await_that("the same history on all servers", equal)
        except Broken as broken:
            lengths = {n: len(seen[n]) for n in SERVERS}
            raise Broken(f"{broken}; entries {lengths}, acknowledged "
                         f"{len(self.writers.acknowledged)}") from broken
        history = seen[SERVERS[0]]
        if history[:len(self.before)] != self.before:
            raise Broken("the earlier history has changed")
        self.before = history
        if len(set(history)) != len(history):
            raise Broken("a word was applied twice")
        missing = self.writers.acknowledged.keys() - set(history)
        if missing:
            raise Broken(f"{len(missing)} acknowledged words are lost, for example {min(missing)}")
        self.check_order(history)
        self.writers.go.set()
        return len(history)

    def check_order(self, history):
        newest = 0.0  # The latest time at which a word before the current one was sent.
        for word in history:
            times = self.writers.acknowledged.get(word)
            if times and times[1] < newest:
                raise Broken(f"wrong order: {word} was acknowledged before a word that "
                             "precedes it was sent")
            newest = max(newest, self.writers.sent_at.get(word, 0.0))


class Faults:
    """The faults that the test injects. After each one all servers run and are connected."""

    def __init__(self, cluster, writers):
        self.cluster = cluster
        self.writers = writers

    def leader_kill(self):
        number = self.cluster.leader()
        self.cluster.kill(number)
        # libraft 0.15 counts entries that only a former leader has as replicated, unless the next
        # leader has written an entry in the meantime.
        self.writers.await_more(30)
        self.cluster.start(number)
        self.writers.await_more(30)

    def links(self, number, kind):
        links = self.cluster.status(number)["links"]
        return len(links) == 2 and all(link.endswith(f"={kind}") for link in links)

    def rdma_loss(self):
        number = self.cluster.network.alone
        await_that("RDMA", lambda: all(self.links(n, "rdma") for n in SERVERS))
        self.cluster.network.cut(number)
        await_that("gRPC", lambda: self.links(number, "grpc"))
        self.writers.await_more(10)
        self.cluster.network.restore(number)
        await_that("RDMA again", lambda: all(self.links(n, "rdma") for n in SERVERS))
        self.writers.await_more(10)


def run(server, directory):
    cluster = Cluster(server, directory, Wire())
    writers = Writers(cluster)
    faults = Faults(cluster, writers)
    checker = Checker(cluster, writers)
    try:
        writers.await_more(20)
        for fault in (faults.rdma_loss, faults.leader_kill):
            begun = time.monotonic()
            fault()
            length = checker.check()
            print(f"{fault.__name__}, {time.monotonic() - begun:.1f} s; "
                  f"{length} words on all servers, {len(writers.acknowledged)} acknowledged",
                  flush=True)
    except Broken as broken:
        print(broken, file=sys.stderr)
        for n in SERVERS:
            print(f"server {n}: {cluster.status(n)}", file=sys.stderr)
            with open(f"{directory}/{n}.log", errors="replace", encoding="utf-8") as log:
                sys.stderr.writelines(log.readlines()[-15:])
        return 1
    return 0


def main():
    server = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="libraft_", dir=os.environ.get("TEST_TMPDIR"),
                                     ignore_cleanup_errors=True) as directory:
        os.chdir(directory)
        status = run(server, directory)
        sys.stdout.flush()
        sys.stderr.flush()
        shutil.rmtree(directory, ignore_errors=True)
        os._exit(status)  # Also ends the servers and the writer threads.


if __name__ == "__main__":
    main()
