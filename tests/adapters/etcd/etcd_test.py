"""Tests the adapter and injects faults, with Debian's etcd and with the newest supported one.

ThoroughEtcdTest runs a selection of the integration tests of Debian's etcd that covers members,
leaders, partitions, snapshots and TLS. With the environment variable HAWSER_ETCD_TESTS=all, it runs
all of them, which takes about 10 minutes.
"""

import base64
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from unittest import mock

sys.path[:0] = map(os.path.abspath, ("tests/packaging", "tests/adapters/etcd", "tests/situations"))
import cluster  # noqa: E402
import installed  # noqa: E402
import toolchains  # noqa: E402

PROGRAMS = os.path.abspath("tests/adapters/etcd/programs")
GO_TESTS = glob.glob(os.path.abspath("tests/adapters/etcd/*_test.go"))
ELECTIONS = os.path.abspath("tests/adapters/etcd/elections.py")
LEASES = os.path.abspath("tests/adapters/etcd/leases.py")
MOVES = os.path.abspath("tests/adapters/etcd/moves.py")
VERDICTS = os.path.abspath("tests/adapters/etcd/verdicts.py")
ETCD = "/usr/share/gocode/src/go.etcd.io/etcd"
# The directories of etcd 3.5 are modules.
MODULES = os.path.exists(f"{ETCD}/server/main.go")
INTEGRATION = "tests/integration" if MODULES else "integration"

SELECTION = ("TestClusterOf3$|TestTLSClusterOf3$|TestAddMemberAfterClusterFullRotation|"
             "TestIssue2681|TestIssue2746|TestRestartRemoved|TestSpeedyTerminate|"
             "TestNetworkPartition4Members|TestNetworkPartition5MembersLeaderInMinority|"
             "TestV3WatchRestoreSnapshotUnsync|TestMoveLeader$")


def listening_hosts(pid):
    """Returns the sorted hosts of the TCP sockets at which a process listens."""
    own = {os.path.realpath(path).rpartition("/")[2] for path in glob.glob(f"/proc/{pid}/fd/*")}
    hosts = []
    for path in glob.glob(f"/proc/{pid}/net/tcp*"):
        with open(path, encoding="utf-8") as file:
            for fields in map(str.split, file):
                if fields[3] == "0A" and f"socket:[{fields[9]}]" in own:
                    host = fields[1].partition(":")[0]
                    hosts.append(socket.inet_ntoa(int(host, 16).to_bytes(4, sys.byteorder))
                                 if len(host) == 8 else host)
    return sorted(hosts)


def write_until_healthy(members, number):
    """Writes at another member while a new member joins.

    etcd 3.7 does not count a snapshot as applied until an entry follows. Until then, a member that
    has got one refuses to publish itself, with "too many requests".
    """
    deadline = time.monotonic() + 60
    while not cluster.healthy(members.members[number].client) and time.monotonic() < deadline:
        cluster.call(members.members[number - 1].client, "kv/put", key="YQ==", value="Yg==")
        time.sleep(0.05)


class Installation(unittest.TestCase):
    programs: str

    @classmethod
    def setUpClass(cls):
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.environment = {**toolchains.environment_for(cls.prefix),
                           "HAWSER_SELF_CHECK": "1"}
        cls.server = f"{cls.programs}/server"


class NewestEtcdTest(Installation):
    programs = os.path.abspath("tests/adapters/etcd/newest_programs")

    def test_no_acknowledged_write_is_lost(self):
        """Kills, freezes, restarts and replaces members while 16 clients write."""
        puts = f"{self.programs}/puts"
        os.environ["LD_LIBRARY_PATH"] = self.environment["LD_LIBRARY_PATH"]
        members = cluster.Cluster(self.server, os.path.join(self.scratch, "data"), port=23000)
        self.addCleanup(members.close)
        writing = subprocess.Popen([puts, "-clients", "16", "-seconds", "15", *members.endpoints()],
                                   stdout=subprocess.PIPE)
        while writing.poll() is None:
            for number, member in enumerate(list(members.members)):
                member.kill()
                member.start()
                members.wait_until_healthy()
                member.process.send_signal(signal.SIGSTOP)
                time.sleep(1.5)  # Longer than an election.
                member.process.send_signal(signal.SIGCONT)
                members.wait_until_healthy()
                members.replace(number)
                write_until_healthy(members, number)
                members.wait_until_healthy()
        result = json.loads(writing.communicate()[0])
        self.assertEqual(0, result["missing"], result)
        self.assertGreater(result["puts"], 100, result)

    def test_appends_above_message_bytes_max_are_stored(self):
        """Writes at the leader and at a follower, while the third member is down."""
        with mock.patch.dict(os.environ, self.environment,
                             HAWSER_OPTIONS="message_bytes_max=65536"):
            members = cluster.Cluster(self.server, os.path.join(self.scratch, "large"), port=23020)
            self.addCleanup(members.close)
            members.members[2].kill()
            values = {}
            for number, size in enumerate(2 * [10] + 40 * [20000] + 4 * [60000]):
                key = base64.b64encode(b"%d" % number).decode()
                values[key] = base64.b64encode(os.urandom(size)).decode()
                cluster.call(members.members[number % 2].client, "kv/put", key=key,
                             value=values[key])
            members.members[2].start()
        for member in members.members:
            for key, value in values.items():
                stored = cluster.call(member.client, "kv/range", key=key)["kvs"][0]["value"]
                self.assertTrue(stored == value, f"{member.name} has another value")

    def test_fast_elections(self) -> None:
        installed.run([sys.executable, ELECTIONS, self.server], env=self.environment)

    def test_leases_last_as_long_as_confirmed(self) -> None:
        installed.run([sys.executable, LEASES, self.server], env=self.environment)

    def test_cluster_moves_from_official_build_and_back(self) -> None:
        installed.run([sys.executable, MOVES, self.server, f"{self.programs}/official",
                       f"{self.programs}/puts"], env=self.environment)

    def test_verdict_agrees_with_a_client(self) -> None:
        installed.run([sys.executable, VERDICTS, self.server, f"{self.programs}/official",
                       f"{self.prefix}/bin/hawserctl"], env=self.environment)

    def test_etcd_opens_no_further_port(self):
        """The peer URL has a name, or an address that is translated on the way."""
        client = "http://127.0.0.2:23010"
        for number, peer in enumerate(("http://localhost:23011", "http://127.0.0.9:23011")):
            with subprocess.Popen(
                    [self.server, "--data-dir", os.path.join(self.scratch, f"alone{number}"),
                     "--listen-client-urls", client, "--advertise-client-urls", client,
                     "--listen-peer-urls", "http://127.0.0.3:23011",
                     "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
                    env=self.environment) as process:
                try:
                    cluster.call(client, "maintenance/status")
                    self.assertEqual(["127.0.0.2", "127.0.0.3"], listening_hosts(process.pid))
                finally:
                    process.kill()


class WithGoTests(Installation):

    def test_adapter(self) -> None:
        """Runs the Go files of this directory, which need the types of 3.4 or 3.5."""
        tests = 0
        for path in GO_TESTS:
            with open(path, encoding="utf-8") as file:
                tests += file.read().count("\nfunc Test")
        output = installed.run([f"{self.programs}/transport_test", "-test.v"],
                               env=self.environment, cwd=self.scratch)
        self.assertEqual(tests, output.count("--- PASS"), output)


class DebianEtcdTest(NewestEtcdTest, WithGoTests):
    programs = PROGRAMS


class ThoroughEtcdTest(WithGoTests):
    programs = os.path.abspath("tests/adapters/etcd/thorough_programs")

    def test_integration_tests_of_etcd(self):
        program = f"{self.programs}/integration_test"
        # The tests use files by their paths relative to the directory of their source.
        shutil.copytree(os.path.join(ETCD, INTEGRATION), os.path.join(self.scratch, INTEGRATION))
        if MODULES:
            shutil.copytree(os.path.join(ETCD, "tests/fixtures"),
                            os.path.join(self.scratch, "tests/fixtures"))
        selection = "" if os.environ.get("HAWSER_ETCD_TESTS") == "all" else SELECTION
        done = subprocess.run([program, "-test.v", f"-test.run={selection}"],
                              cwd=os.path.join(self.scratch, INTEGRATION),
                              env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        results = re.findall(r"^--- (\w+): (\w+)", done.stdout, re.MULTILINE)
        failed = [name for result, name in results if result == "FAIL"]
        self.assertEqual((0, []), (done.returncode, failed), done.stdout[-20000:])
        self.assertGreater(len(results), 10)


if __name__ == "__main__":
    installed.main()
