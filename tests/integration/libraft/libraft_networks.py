"""The network of libraft_cluster_test.py."""

import ctypes
import signal
import socket
import subprocess
import time

SERVERS = (1, 2, 3)
# The emulated machine is slow.
PATIENCE_S = 120


class Broken(Exception):
    """A check has failed or a condition was not met in time."""


def die_with_parent():
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


def shell(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def await_that(what, look):
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        seen = look()
        if seen:
            return seen
        time.sleep(0.02)
    raise Broken(f"timed out after {PATIENCE_S} s, waiting for {what}")


class Wire:
    """Uses the two RDMA ports of tools/rdma_vm. Only server 2 has a port for itself."""

    alone = 2

    def __init__(self):
        sockets = [socket.socket() for _ in SERVERS]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        self.addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
        for one in sockets:
            one.close()

    def wrap(self, number, command):
        port = 2 if number == self.alone else 1
        return command + [f"--rdma_address=10.77.0.{port}", "--peer_silent_ms=5000",
                          "--election_ms=8000"]

    def cut(self, number):
        shell("rdma_wire", "cut", str(number - 1))

    def restore(self, number):
        shell("rdma_wire", "heal", str(number - 1))
