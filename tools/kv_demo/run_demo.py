#!/usr/bin/env python3
"""Runs the demo: starts three servers, writes keys, kills the leader, deletes the data of a
follower, and checks that no acknowledged write is lost. Then kills the leader of a cluster with
--fast_election. tools/demo builds the program and runs this script.
"""

import argparse
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

ELECTION_PATIENCE_S = 30
LOG_LINES = 40


def say(text):
    print(f"== {text}", flush=True)


def free_ports(count):
    """Returns free ports outside the ephemeral range, so that they stay free during a restart."""
    with open("/proc/sys/net/ipv4/ip_local_port_range", encoding="ascii") as file:
        first_ephemeral = int(file.read().split()[0])
    below = range(1024, max(first_ephemeral, 32768))
    ports = []
    for port in random.sample(below, len(below)):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        ports.append(port)
        if len(ports) == count:
            return ports
    sys.exit("demo: no ports are free")


class Cluster:
    """Three server processes, each with its own directory."""

    def __init__(self, program, directory, arguments, rdma=False):
        self.program = program
        self.directory = directory
        self.arguments = arguments
        self.rdma = rdma
        ports = free_ports(12)
        self.clients = {n: f"127.0.0.1:{ports[n + 2]}" for n in (1, 2, 3)}
        self.admins = {n: f"127.0.0.1:{ports[n + 5]}" for n in (1, 2, 3)}
        self.pages = {n: f"127.0.0.1:{ports[n + 8]}" for n in (1, 2, 3)}
        self.servers = ",".join(
            f"{n}=127.0.0.1:{ports[n - 1]}/{self.clients[n]}" for n in (1, 2, 3))
        self.processes = {}
        for n in (1, 2, 3):
            os.makedirs(f"{directory}/{n}")

    def start(self, number, *more):
        rdma = [f"--rdma_address=10.77.0.{number}:0", "--allow_insecure_network"]
        log = open(f"{self.directory}/{number}.log", "ab")
        with log:
            self.processes[number] = subprocess.Popen(
                [self.program, f"--servers={self.servers}", f"--id={number}",
                 f"--directory={self.directory}/{number}", f"--admin_address={self.admins[number]}",
                 f"--http_address={self.pages[number]}", *(rdma if self.rdma else []),
                 *self.arguments, *more, "serve"],
                stdout=log, stderr=log)

    def end(self, number, how):
        process = self.processes.pop(number)
        process.send_signal(how)
        return process.wait(timeout=30)

    def kill_all(self):
        for number in list(self.processes):
            self.end(number, signal.SIGKILL)

    def print_logs(self) -> None:
        """Prints the last lines of the log of each server that was started."""
        for number in sorted(self.processes):
            with open(f"{self.directory}/{number}.log", errors="replace") as log:
                for line in log.readlines()[-LOG_LINES:]:
                    print(f"server {number}: {line.rstrip()}", file=sys.stderr)

    def client(self, *words):
        """Runs the program as a client. Returns its exit code and output."""
        done = subprocess.run(
            [self.program, f"--servers={self.servers}", "--patience_seconds=30", *words],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, universal_newlines=True, check=False)
        return done.returncode, done.stdout.strip()

    def ask(self, number, line):
        """Sends a line to a server. Returns the response, or '' if there is none."""
        host, port = self.clients[number].split(":")
        try:
            with socket.create_connection((host, int(port)), timeout=5) as connection:
                connection.sendall(line.encode() + b"\n")
                response = b""
                while True:
                    more = connection.recv(4096)
                    if not more:
                        return response.decode().strip()
                    response += more
        except OSError:
            return ""

    def put(self, key, value):
        """Retries a put until a server acknowledges it."""
        deadline = time.monotonic() + ELECTION_PATIENCE_S
        numbers = sorted(self.processes)
        while time.monotonic() < deadline:
            for number in numbers:
                if self.ask(number, f"put {key} {value}").startswith("ok "):
                    return
            time.sleep(0.005)
        raise RuntimeError(f"no server acknowledged the put of {key}")

    def leader(self):
        deadline = time.monotonic() + ELECTION_PATIENCE_S
        while time.monotonic() < deadline:
            for number in self.processes:
                if ": leader," in self.ask(number, "status"):
                    return number
            time.sleep(0.05)
        raise RuntimeError("no leader was elected")

    def show(self):
        print(self.client("status")[1], flush=True)

    def await_alike(self, keys):
        """Waits until all running servers have the same data with `keys` keys."""
        deadline = time.monotonic() + ELECTION_PATIENCE_S
        seen = {}
        while time.monotonic() < deadline:
            seen = {n: re.search(r"(\d+) keys, fingerprint (\w+)", self.ask(n, "status"))
                    for n in self.processes}
            if all(m and int(m[1]) == keys for m in seen.values()):
                if len({m[2] for m in seen.values()}) == 1:
                    return next(iter(seen.values()))[2]
            time.sleep(0.05)
        raise RuntimeError(f"the servers differ: {[m and m[0] for m in seen.values()]}")


def check_values(cluster, keys):
    number = cluster.leader()
    for key in range(keys):
        response = cluster.ask(number, f"get key{key}")
        if response != f"value v{key}":
            raise RuntimeError(f"the response to get key{key} is {response!r}")


def kill_leader(cluster: Cluster, leader: int, key: int) -> float:
    """Returns the milliseconds from the signal until the put of `key` is acknowledged."""
    say(f"killing the leader, server {leader} (SIGKILL)")
    killed_at = time.monotonic()
    cluster.end(leader, signal.SIGKILL)
    cluster.put(f"key{key}", f"v{key}")
    pause_ms = 1000 * (time.monotonic() - killed_at)
    say(f"server {cluster.leader()} is the new leader; the next put was acknowledged after "
        f"{pause_ms:.0f} ms")
    return pause_ms


def show_fast_election(cluster: Cluster, puts: int, usual_pause_ms: float) -> None:
    say("starting three new servers with --fast_election=direct")
    for number in (1, 2, 3):
        cluster.start(number, "--fast_election=direct")
    for key in range(puts):
        cluster.put(f"key{key}", f"v{key}")
    cluster.await_alike(puts)
    pause_ms = kill_leader(cluster, cluster.leader(), puts)
    check_values(cluster, puts + 1)
    say(f"writes paused for {usual_pause_ms:.0f} ms without --fast_election, and for "
        f"{pause_ms:.0f} ms with it")


def drive(cluster, puts):
    """Kills the leader and restarts all servers. Returns the result of kill_leader."""
    say("starting three servers")
    for number in (1, 2, 3):
        cluster.start(number)
    leader = cluster.leader()
    say(f"server {leader} is the leader")
    say(f"kv put greeting hello: {cluster.client('put', 'greeting', 'hello')[1]}")
    say(f"kv get greeting: {cluster.client('get', 'greeting')[1]}")
    follower = next(n for n in cluster.processes if n != leader)
    response = cluster.ask(follower, "put forwarded yes")
    if not response.startswith("ok "):
        raise RuntimeError(f"the response of server {follower} is {response!r}")
    say(f"server {follower}, a follower, forwarded a put to the leader: {response}")
    for key in range(puts):
        cluster.put(f"key{key}", f"v{key}")
    say(f"{puts} more puts were acknowledged")
    cluster.show()

    pause_ms = kill_leader(cluster, leader, puts)
    for key in range(puts + 1, 2 * puts):
        cluster.put(f"key{key}", f"v{key}")
    check_values(cluster, 2 * puts)
    say(f"found all {2 * puts} acknowledged puts")
    cluster.show()

    say(f"starting server {leader} again")
    cluster.start(leader)
    fingerprint = cluster.await_alike(2 * puts + 2)
    say(f"all servers have the same {2 * puts + 2} keys (fingerprint {fingerprint})")
    cluster.show()

    say("restarting all servers")
    for number in (1, 2, 3):
        status = cluster.end(number, signal.SIGTERM)
        if status != 0:
            raise RuntimeError(f"server {number} exited with status {status}")
    for number in (1, 2, 3):
        cluster.start(number)
    check_values(cluster, 2 * puts)
    cluster.await_alike(2 * puts + 2)
    say(f"found all {2 * puts} acknowledged puts after the restart")
    cluster.show()
    return pause_ms


def catch_up_by_snapshot(cluster, keys, mib):
    """Deletes the data of a follower, which then needs a snapshot of `mib` MiB."""
    leader = cluster.leader()
    follower = next(n for n in cluster.processes if n != leader)
    say(f"stopping server {follower}, a follower, and deleting its data")
    cluster.end(follower, signal.SIGKILL)
    shutil.rmtree(f"{cluster.directory}/{follower}")
    os.makedirs(f"{cluster.directory}/{follower}")
    say(f"writing {mib} values of 1 MiB")
    value = os.urandom(1 << 19).hex()
    for key in range(mib):
        cluster.put(f"large{key}", value)
    say(f"starting server {follower} again")
    cluster.start(follower, "--join")
    begin = time.monotonic()
    shown = ""
    while f"{keys + mib} keys" not in cluster.ask(follower, "status"):
        if time.monotonic() > begin + 10 * ELECTION_PATIENCE_S:
            raise RuntimeError(f"server {follower} does not catch up")
        progress = re.search(r"snapshot with \d+: sent [\d.]+ MiB",
                             cluster.ask(cluster.leader(), "status"))
        if progress and progress[0] != shown:
            shown = progress[0]
            say(f"{time.monotonic() - begin:5.1f} s: {shown}")
        time.sleep(0.1)
    cluster.await_alike(keys + mib)
    say(f"server {follower} has caught up after {time.monotonic() - begin:.1f} s")


class Load:
    """Writes keys in the background until the block ends."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()

    def run(self):
        number = 0
        while not self.ended.wait(0.01):
            number += 1
            try:
                self.cluster.put(f"key{number % 1000}", f"v{number}")
            except RuntimeError as error:
                say(str(error))


def stay(cluster, hawserctl):
    """Keeps the cluster running until Ctrl-C."""
    for number in (1, 2, 3):
        cluster.start(number)
    say(f"server {cluster.leader()} is the leader")
    for number in (1, 2, 3):
        say(f"server {number}: http://{cluster.pages[number]}/   {hawserctl} "
            f"--address={cluster.admins[number]} top   (process {cluster.processes[number].pid})")
    say("writing 100 keys a second; press Ctrl-C to end the cluster")
    with Load(cluster):
        try:
            signal.pause()
        except KeyboardInterrupt:
            say("ending the cluster")


def show_failover(cluster):
    """Cuts and restores the wire of the virtual machine of tools/rdma_vm."""
    for number in (1, 2, 3):
        cluster.start(number)
    leader = cluster.leader()
    follower = next(n for n in cluster.processes if n != leader)
    port = str(follower - 1)  # Port 0 has the address 10.77.0.1, which server 1 uses.

    def await_link(link):
        begin = time.monotonic()
        while f"to {follower}: up, {link}" not in cluster.ask(leader, "status"):
            if time.monotonic() > begin + 2 * ELECTION_PATIENCE_S:
                raise RuntimeError(f"messages to server {follower} do not use {link}")
            time.sleep(0.05)
        say(f"messages from server {leader} to server {follower} use {link} after "
            f"{time.monotonic() - begin:.1f} s")
        cluster.show()

    with Load(cluster):
        await_link("rdma")
        say(f"cutting the wire of server {follower}")
        subprocess.run(["rdma_wire", "cut", port], check=True)
        await_link("grpc")
        say("restoring the wire")
        subprocess.run(["rdma_wire", "heal", port], check=True)
        await_link("rdma")
    say("all servers kept their connections and their leader"
        if cluster.leader() == leader else f"server {cluster.leader()} is the leader now")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", help="path of the program kv")
    parser.add_argument("--puts", type=int, default=200,
                        help="number of puts before the leader is killed, and after that")
    parser.add_argument("--directory",
                        help="directory for data and logs, which is kept; default: a temporary one")
    parser.add_argument("--snapshot_mib", type=int, default=256,
                        help="size of the snapshot with which a server without data catches up")
    parser.add_argument("--grpc_only", action="store_true", help="do not use RDMA")
    parser.add_argument("--stay", action="store_true",
                        help="only start the servers and write keys, until Ctrl-C")
    parser.add_argument("--hawserctl", default="hawserctl", help="path of hawserctl, for --stay")
    parser.add_argument("--failover", action="store_true",
                        help="cut and restore the RDMA wire of the virtual machine")
    arguments = parser.parse_args()
    # Ends the servers too.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    directory = arguments.directory or tempfile.mkdtemp(prefix="hawser_demo_")
    flags = ["--grpc_only"] if arguments.grpc_only else []
    # The values of 1 MiB come last, and some of them remain in the log.
    flags.append(f"--snapshot_entries={max(arguments.snapshot_mib // 2, 8)}")
    cluster = Cluster(arguments.program, directory, flags, rdma=arguments.failover)
    try:
        if arguments.stay:
            stay(cluster, arguments.hawserctl)
        elif arguments.failover:
            show_failover(cluster)
        else:
            pause_ms = drive(cluster, arguments.puts)
            catch_up_by_snapshot(cluster, 2 * arguments.puts + 2, arguments.snapshot_mib)
            cluster.kill_all()
            cluster = Cluster(arguments.program, f"{directory}/fast_election", flags)
            show_fast_election(cluster, arguments.puts, pause_ms)
    except RuntimeError as error:
        if arguments.failover and not arguments.directory:
            # The temporary directory ends with the virtual machine.
            cluster.print_logs()
            print(f"demo: error: {error}; the logs end with the lines above", file=sys.stderr)
        else:
            print(f"demo: error: {error}; logs are in {directory}", file=sys.stderr)
        return 1
    finally:
        cluster.kill_all()
    if not arguments.directory:
        shutil.rmtree(directory)
    if not arguments.stay and not arguments.failover:
        say("no acknowledged put was lost")
    return 0


if __name__ == "__main__":
    sys.exit(main())
