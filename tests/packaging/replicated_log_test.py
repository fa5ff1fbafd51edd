"""Runs examples/replicated_log.cc with an installed Hawser, and makes a new user's mistakes."""

import os
import random
import re
import shutil
import signal
import subprocess
import time
import unittest
from pathlib import Path
from unittest import mock

import installed


class ReplicatedLogTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        prefix = f"{cls.scratch}/prefix"
        installed.install(prefix)
        cls.environment = {**os.environ, "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig",
                           "PATH": f"{prefix}/bin:{installed.DEBIAN_FIRST}"}
        cls.directory = Path(prefix, "share/doc/hawser/examples")
        source = (cls.directory / "replicated_log.cc").read_text()
        build, certificates, _, cls.inspect, run, cls.cut, cls.restore = re.findall(
            r"(?m)^//   (.*)", source)
        cls.on_card = run.partition("./")[0].split()
        cls.shell(f"{build} -Wall -Wextra -Werror && {certificates}")

    @classmethod
    def shell(cls, script: str) -> str:
        return installed.run(["sh", "-ec", script], cwd=cls.directory, env=cls.environment)

    def setUp(self) -> None:
        network = f"127.{random.randrange(1, 255)}.{random.randrange(256)}"
        self.hosts = [f"{network}.{node}" for node in (1, 2, 3)]
        self.launcher: list[str] = []
        self.nodes: dict[int, subprocess.Popen] = {}
        self.log: list[str] = []

    def start(self, node: int) -> None:
        with open(self.directory / f"{node}.out", "wb") as output:
            self.nodes[node] = self.enterContext(subprocess.Popen(
                [*self.launcher, "./replicated_log", str(node), *self.hosts], cwd=self.directory,
                text=True, env=self.environment, stdin=subprocess.PIPE, stdout=output))
        self.addCleanup(self.nodes[node].kill)

    def kill(self, node: int) -> None:
        self.nodes[node].kill()
        self.nodes[node].wait()

    def wait_for(self, node: int, line: str) -> str:
        """Returns the output of a node when it has this line."""
        deadline = time.monotonic() + 60
        while f"{line}\n" not in (output := (self.directory / f"{node}.out").read_text()):
            self.assertIsNone(self.nodes[node].poll())
            self.assertLess(time.monotonic(), deadline, f"node {node}, {line}: {output[-500:]}")
            time.sleep(0.01)
        return output

    def propose(self, count: int) -> None:
        lines = [random.randbytes(random.randrange(50)).hex() for _ in range(count)]
        self.log += lines
        print(*lines, sep="\n", file=self.nodes[1].stdin, flush=True)

    def check_logs(self, *nodes: int) -> None:
        wanted = [f"entry {index}: {data}" for index, data in enumerate(self.log, 1)]
        for node in nodes:
            self.assertEqual(wanted, re.findall("entry .*", self.wait_for(node, wanted[-1])))

    def check_restarts(self, link: str) -> None:
        self.start(1)
        self.propose(10)
        for node in (2, 3):
            self.start(node)
            self.wait_for(1, f"node {node}: {link}")
        self.propose(1000)
        self.check_logs(1, 2, 3)
        # Node 3 dies with appends in flight, and node 2 while the leader has nothing to send.
        self.nodes[3].send_signal(signal.SIGSTOP)
        self.propose(1000)
        self.check_logs(1, 2)
        for node in (3, 2):
            self.kill(node)
            self.start(node)
            self.check_logs(node)
            self.wait_for(node, f"node 1: {link}")
        self.propose(10)
        self.check_logs(1, 2, 3)

    def test_restarted_followers_catch_up_over_grpc(self) -> None:
        self.check_restarts("grpc")

    def test_restarted_followers_catch_up_over_the_emulated_card(self) -> None:
        self.launcher = self.on_card
        self.check_restarts("rdma")

    def test_log_survives_a_fallback_and_the_return_to_rdma(self) -> None:
        self.launcher = self.on_card
        self.addCleanup(self.shell, self.restore)
        self.start(1)
        self.start(2)
        self.wait_for(1, "node 2: grpc")
        hawserctl = f"hawserctl --flagfile=hawserctl.conf --address={self.hosts[0]}"
        # On a busy machine, the card can lose the comparison of round trips with TCP.
        self.shell(f"{hawserctl} --timeout_seconds=60 --token_file=admin.token pin 2 rdma")
        for command, link in (("", "rdma"), (self.cut, "grpc"), (self.restore, "rdma")):
            self.shell(command)
            self.propose(100)
            self.shell(f"timeout 60 sh -c 'until grep \"^node 2\" 1.out | tail -1 | grep {link}; "
                       "do sleep .02; done'")
            self.propose(100)
            self.check_logs(1, 2)

    def test_line_above_the_limit_is_refused_and_stops_no_other(self) -> None:
        self.start(1)
        # The followers announce a third of their memory as their limit.
        self.launcher = ["env", "MALLOC_ARENA_MAX=1", "prlimit", f"--as={750 << 20}"]
        for node in (2, 3):
            self.start(node)
            self.wait_for(1, f"node {node}: grpc")
        print("x" * (256 << 20), file=self.nodes[1].stdin)
        self.propose(10)
        self.wait_for(1, "refused: the line is too long")
        self.check_logs(1, 2, 3)

    def test_lent_entries_arrive_unchanged_after_refusals(self) -> None:
        self.enterContext(mock.patch.dict(self.environment, HAWSER_SELF_CHECK="1"))
        self.start(1)
        self.start(2)
        self.log = [random.randbytes(size).hex() for size in (32767, 32768, 1, 600000, 32769)]
        print(*self.log, sep="\n", file=self.nodes[1].stdin, flush=True)
        self.check_logs(1, 2)
        self.start(3)
        self.check_logs(3)

    def test_restarted_leader_begins_a_new_log(self) -> None:
        self.start(2)
        for data in ("old", "new"):
            self.start(1)
            print(data, file=self.nodes[1].stdin, flush=True)
            self.wait_for(2, f"entry 1: {data}")
            self.kill(1)

    def test_hawserctl_sees_the_cluster(self) -> None:
        for node in (1, 2, 3):
            self.start(node)
        self.propose(1)
        self.check_logs(1, 2, 3)
        # The admin server's first copy of the status precedes the transport's start.
        command = f'{self.inspect} --address={self.hosts[0]} >verdict && grep "3 of 3" verdict'
        self.assertIn("3 of 3",
                      self.shell(f"timeout 60 sh -c 'until {command}; do sleep .1; done'"))

    def test_hawserctl_names_the_cause_of_each_mistake(self) -> None:
        self.start(1)
        self.start(2)
        self.wait_for(1, "node 2: grpc")
        self.shell("""
            new="openssl req -new -key operator.key -subj /CN=operator"
            sign="openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy"
            $new -x509 -out foreign.crt
            openssl x509 -in ca.crt -addtrust serverAuth -out trusted.crt
            (cat ca.crt; head -n 4 foreign.crt) > cut.crt
            $new | $sign -days -1 -out expired.crt
            $new -addext extendedKeyUsage=clientAuth | $sign -out client.crt""")
        hawserctl = (f"hawserctl --flagfile=hawserctl.conf --address={self.hosts[0]} "
                     "--timeout_seconds=60")
        self.assertIn("node 1",
                      self.shell(f"{hawserctl} streams --tls_certificate_file=client.crt"))
        for name in ("trusted.crt", "cut.crt"):  # gRPC reads these, although a node does not.
            self.assertIn("node 1", self.shell(f"{hawserctl} streams --tls_ca_file={name}"))
        mistakes = [(f"{command} {flag}", code, cause) for flag, code, cause in (
            (f"--address={self.hosts[0]}:7201", 3, "status page"),
            ("--tls_certificate_file=expired.crt", 3, "certificate has expired"),
            ("--tls_certificate_file=foreign.crt", 3, "cannot be verified with tls_ca_file"),
            ("--tls_key_file=node1.key", 3, "tls_key_file: the key does not match"),
            ("--tls_key_file=ca.crt", 3, "tls_key_file: not a PEM key"),
        ) for command in ("streams", "cluster")]
        for arguments, code, cause in (*mistakes, ("drain 2", 4, "set --token_file")):
            with self.subTest(arguments), self.assertRaisesRegex(
                    AssertionError, f"(?s)exit code {code}\n.*{cause}"):
                self.shell(f"{hawserctl} {arguments}")


if __name__ == "__main__":
    installed.main("g++", "openssl", "pkg-config")
