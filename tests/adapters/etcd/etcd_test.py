"""Builds etcd over an installed Hawser, runs etcd's own integration tests, and injects faults.

Runs a selection of the integration tests that covers members, leaders, partitions, snapshots and
TLS. With the environment variable HAWSER_ETCD_TESTS=all, runs all of them, which takes about 10
minutes.
"""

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

sys.path[:0] = map(os.path.abspath, ("tests/packaging", "bench/etcd", "tests/situations"))
import cluster  # noqa: E402
import installed  # noqa: E402
import toolchains  # noqa: E402

ADAPTER = os.path.abspath("adapters/etcd")
GO_TESTS = glob.glob(os.path.abspath("tests/adapters/etcd/*_test.go"))
PUTS = os.path.abspath("bench/etcd/puts.go")
ELECTIONS = os.path.abspath("tests/adapters/etcd/elections.py")
MEMBER = glob.glob(os.path.abspath("tests/situations/etcd/*.go"))
ETCD = "/usr/share/gocode/src/go.etcd.io/etcd"
# The directories of etcd 3.5 are modules.
MODULES = os.path.exists(f"{ETCD}/server/main.go")
SERVER = "go.etcd.io/etcd/server" if MODULES else "go.etcd.io/etcd"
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


class EtcdTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        if not os.path.isdir(ETCD):
            raise AssertionError("not installed: golang-etcd-server-dev (tools/setup --tests)")
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix = installed.make_prefix(cls.scratch)
        # The sandbox lets Go write its cache only to the scratch directory.
        cls.environment = {**toolchains.etcd_environment(cls.prefix), "HOME": cls.scratch,
                           "HAWSER_SELF_CHECK": "1"}
        cls.overlay = os.path.join(cls.scratch, "overlay.json")
        with open(cls.overlay, "w", encoding="utf-8") as file:
            file.write(installed.run([f"{ADAPTER}/overlay.py", PUTS, *MEMBER, *GO_TESTS],
                                     env=cls.environment))

    def go(self, command, *arguments, cwd=None, **variables):
        installed.run(["go", command, *toolchains.ETCD_BUILD_FLAGS, *arguments], cwd=cwd,
                      env={**self.environment, **variables})

    def build(self, name, *arguments):
        """Builds a Go program and returns its path."""
        program = os.path.join(self.scratch, name)
        self.go(arguments[0], "-overlay", self.overlay, "-o", program, *arguments[1:],
                cwd=os.path.join(ETCD, INTEGRATION))
        return program

    def test_adapter(self) -> None:
        """Runs the tests in the Go files of this directory."""
        package = f"{SERVER}/etcdserver/api/rafthttp"
        with open(self.overlay, encoding="utf-8") as file:
            overlay = json.load(file)
        files = overlay["Replace"]
        directory = os.path.join("/usr/share/gocode/src", package)
        tests = 0
        for path in GO_TESTS:
            files[os.path.join(directory, "hawser_" + os.path.basename(path))] = files[path]
            with open(path, encoding="utf-8") as file:
                tests += file.read().count("\nfunc Test")
        with_tests = os.path.join(self.scratch, "overlay_with_tests.json")
        with open(with_tests, "w", encoding="utf-8") as file:
            json.dump(overlay, file)
        program = os.path.join(self.scratch, "transport_test")
        self.go("test", "-c", "-vet=off", "-overlay", with_tests, "-o", program, package)
        output = installed.run([program, "-test.v"], env=self.environment, cwd=self.scratch)
        self.assertEqual(tests, output.count("--- PASS"), output)

    def test_go_vet_has_no_findings(self) -> None:
        # go vet cannot read an overlay, so the package is copied to the front of GOPATH.
        package = f"{SERVER}/etcdserver/api/rafthttp"
        directory = os.path.join(self.scratch, "vet/src", package)
        os.makedirs(directory)
        with open(self.overlay, encoding="utf-8") as file:
            for target, source in json.load(file)["Replace"].items():
                if source and os.path.basename(os.path.dirname(target)) == "rafthttp":
                    shutil.copy(source, os.path.join(directory, os.path.basename(target)))
        self.go("vet", package, GOPATH=f"{self.scratch}/vet:/usr/share/gocode")

    def test_no_acknowledged_write_is_lost(self):
        """Kills, freezes, restarts and replaces members while 16 clients write."""
        puts = self.build("puts", "build", PUTS)
        os.environ["LD_LIBRARY_PATH"] = self.environment["LD_LIBRARY_PATH"]
        members = cluster.Cluster(self.build("etcd", "build", SERVER),
                                  os.path.join(self.scratch, "data"), port=23000)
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
                members.wait_until_healthy()
        result = json.loads(writing.communicate()[0])
        self.assertEqual(0, result["missing"], result)
        self.assertGreater(result["puts"], 100, result)

    def test_fast_elections(self) -> None:
        installed.run([sys.executable, ELECTIONS, self.build("etcd", "build", SERVER)],
                      env=self.environment)

    def test_situations(self):
        member = self.build("member", "build", *MEMBER)
        installed.run_situations(self.prefix, member)
        installed.run_soak("etcd", self.prefix, member)
        installed.run_contests("etcd", self.prefix, member, "--transports=hawser")

    def test_etcd_listens_only_at_hosts_of_listen_peer_urls(self):
        """The peer URL has a name, or an address that is translated on the way."""
        program = self.build("etcd", "build", SERVER)
        client = "http://127.0.0.2:23010"
        for number, peer in enumerate(("http://localhost:23011", "http://127.0.0.9:23011")):
            with subprocess.Popen(
                    [program, "--data-dir", os.path.join(self.scratch, f"alone{number}"),
                     "--listen-client-urls", client, "--advertise-client-urls", client,
                     "--listen-peer-urls", "http://127.0.0.3:23011",
                     "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}"],
                    env=self.environment) as process:
                try:
                    cluster.call(client, "maintenance/status")
                    self.assertEqual(["127.0.0.2", "127.0.0.3", "127.0.0.3"],
                                     listening_hosts(process.pid))
                finally:
                    process.kill()

    def test_integration_tests_of_etcd(self):
        program = self.build("integration_test", "test", "-c", "-vet=off",
                             f"go.etcd.io/etcd/{INTEGRATION}")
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
    installed.main("/usr/bin/go", "gcc")
