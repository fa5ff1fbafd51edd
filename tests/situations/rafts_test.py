"""Runs the short forms of docs/internals/situations.md and docs/internals/soak.md.

The argument is a class below.
"""

import json
import os
import shutil
import sys
import unittest
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import releases  # noqa: E402
from driver import network  # noqa: E402

CARD = "--card=tools/card/libhawser_card.so"


class Installation(unittest.TestCase):
    """Runs the drivers with the member of one Raft."""
    raft: str
    programs: str  # The directory of the member program.
    variables: dict[str, str] = {}  # For the members.
    scratch: str
    prefix: str
    member: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.member = os.path.abspath(f"{cls.programs}/{cls.raft}")

    def drive(self, driver: str, *arguments: object) -> str:
        output = installed.run([sys.executable, f"tests/situations/{driver}", *map(str, arguments)],
                               env={**os.environ, "TMPDIR": self.scratch, **self.variables})
        print(output)
        return output

    def situations(self, *arguments: object) -> None:
        self.drive("run.py", self.prefix, self.member, *arguments)

    def failover(self, command: str, *arguments: str) -> str:
        return self.drive("failover.py", command, self.raft, self.prefix, self.member,
                          "--members=3", "--jobs=3", *arguments)


class LastRelease(Installation):
    """The test that runs only before a release."""

    def test_members_upgrade_from_the_last_release_and_downgrade_to_it(self) -> None:
        release = releases.find(releases.LAST_RELEASE)
        if not release:
            self.skipTest(releases.describe_lack(releases.LAST_RELEASE))
        member = release.member(self.raft)
        self.assertTrue(member.exists(), f"run tests/situations/releases.py {self.raft}")
        self.situations("other_version", "--other", release.prefix, member)


class AdapterReleases(LastRelease):
    """The tests before a release for a Raft whose snapshots can be large."""

    def test_compaction_or_election_during_a_snapshot_causes_no_series_of_them(self) -> None:
        self.situations("snapshot_compacted", "snapshot_reelected")


class Cluster(Installation):
    """The tests for each Raft."""
    soak_flags: tuple[str, ...]
    soak_properties: str  # A pattern for the cluster that the seed has been chosen for.

    def soak(self, properties: str, *arguments: str) -> None:
        # Other tests run at the same time, so only a long outage counts.
        output = self.drive("run_soak.py", self.raft, "--built", self.prefix, self.member,
                            "--minutes=0.15", "--outage-s=40", *arguments)
        self.assertRegex(output, properties)

    def test_soak(self) -> None:
        self.soak(self.soak_properties, *self.soak_flags)


class Adapter(Cluster):
    """The tests for a Raft that has a transport of its own."""
    contest_flags: tuple[str, ...] = ()
    compared: tuple[str, ...] = ("stock", "stock again", "stock, tuned", "gRPC")

    def test_situations(self) -> None:
        self.situations("--short")

    def test_contests_give_numbers(self) -> None:
        output = self.drive("compare.py", self.raft, self.prefix, self.member, "--short",
                            *self.contest_flags)
        self.assertRegex(output, r"(?m)^\| compression( \| [\d.]+){4} \|$")
        for transport in self.compared:
            self.assertRegex(
                output, rf"(?m)^\| 4 clients \| {transport} \| [1-9]\d*.*( \| [\d.]+){{4}}")


class OnCard(Cluster):

    def test_commits_leave_a_cut_card_and_return(self) -> None:
        self.situations("card_cut", CARD)


class WithLeaseReads(Cluster):

    def test_reads_are_linearizable_with_fast_elections(self) -> None:
        output = self.failover("reads", "on", "direct", "unsafe", "--faults=8",
                               "--checker=tests/situations/checker/checker")
        self.assertEqual(2, output.count(": linearizable; "))
        self.assertRegex(output, "unsafe .*: NOT linearizable; .* stale reads")
        self.assertRegex(output, r": linearizable; .* [1-9]\d* campaigns", "no election was fast")


class Hashicorp(Adapter, OnCard, WithLeaseReads):
    raft, programs = "hashicorp", "tests/adapters/go/programs"
    soak_flags, soak_properties = ("--seed=17",), "TLS, host names.*memory_bytes_max"

    def test_soak_with_members_that_move_in_and_out(self) -> None:
        self.soak("(?s)TLS, card, handed connections.*, moves: ", "--seed=24", CARD,
                  f"--own={self.member}")

    def test_rdma_works_beside_handed_connections(self) -> None:
        self.variables = {"MEMBER_HANDED": "1"}
        self.test_commits_leave_a_cut_card_and_return()

    def test_clients_at_surviving_members_get_no_error_when_the_leader_fails(self) -> None:
        results = Path(self.scratch, "waits.json")
        self.failover("waits", "--variants=fast", "--faults=1", f"--json={results}")
        for cell in json.loads(results.read_text()):
            (waits,) = cell["faults"]
            errors = [wait["errors"] for wait in waits if wait["member"] == "surviving"]
            self.assertEqual([0] * 4, errors, cell)


class Etcd(Adapter, WithLeaseReads):
    raft, programs = "etcd", "tests/adapters/etcd/programs"
    soak_flags, soak_properties = ("--seed=29",), "TLS.*host names.*memory_bytes_max"
    contest_flags, compared = ("--transports=hawser",), ("gRPC",)


class Openraft(Adapter, OnCard):
    raft, programs = "openraft", "tests/adapters/rust/programs"
    soak_flags, soak_properties = ("--seed=12", CARD), "TLS, card, lease reads"


class RaftRs(Cluster):
    raft, programs = "raft-rs", "tests/adapters/rust/programs"
    soak_flags, soak_properties = ("--seed=32",), "TLS.*memory_bytes_max"
    variables = {"MEMBER_NODES": ",".join(map(network.address_of_host, (1, 2, 3)))}

    def test_each_member_catches_up_from_a_snapshot(self) -> None:
        # snapshot_slow needs a large snapshot for each attempt, but this member makes a new one
        # each time, and only the first is large.
        self.situations("other_version", "--other", self.prefix, self.member)

    def test_shutdown(self) -> None:
        self.situations("shutdown_leader_slow_link")


class RaftNetwork(Cluster):
    raft, programs = "raft-network", "tests/situations/programs"
    soak_flags = ("--seed=18", CARD)
    soak_properties = "(?s)card, self-check.*joint changes: .*snapshots from disk: "

    def test_soak_with_one_group(self) -> None:
        self.soak("TLS, self-check, proxies, one group", "--seed=20")


class Nuraft(Adapter):
    raft, programs = "nuraft", os.environ.get("PROGRAMS", "")  # nuraft_test.py builds them.
    soak_flags, soak_properties = ("--seed=29",), "host names, lease reads"


class Libraft(Adapter):
    raft, programs = "libraft", "tests/situations/programs"
    soak_flags, soak_properties = ("--seed=23",), "fast_election=direct.*memory_bytes_max"
    contest_flags, compared = (CARD,), (*Adapter.compared, "RDMA")

    def pauses(self, command: str, *arguments: str) -> list[dict]:
        results = Path(self.scratch, "pauses.json")
        self.failover(command, f"--json={results}", *arguments)
        return json.loads(results.read_text())

    def test_histories_agree_after_partitions_and_lost_data(self) -> None:
        self.situations("follower_killed", "wiped", "leader_cut", "follower_cut",
                        "snapshot_sender_killed")

    def test_each_fault_of_the_leader_causes_a_fast_election_and_loses_no_write(self) -> None:
        election_ms = 5000
        cells = self.pauses("pauses", "--variants=fast", "--faults=1", "--jobs=6",
                            f"--election-ms={election_ms}")
        self.assertEqual(6, len(cells))
        for cell in cells:
            (pause,) = cell["pauses"]
            if not cell["fault"].startswith("sigterm"):  # Such a leader names its successor.
                self.assertGreater(pause["campaigns"], 0, cell)
            # The timers count from the last heartbeat, which is up to a tenth of their time old.
            self.assertLess(pause["ms"], 0.9 * election_ms, cell)

    def test_living_leader_stays(self) -> None:
        # A stalled leader is rightly replaced, so only a run with a stall gets another attempt.
        self.failover("living", "resets", "follower_deaf", "--faults=10", "--attempts=4")

    def test_cluster_with_a_member_without_the_option_is_not_slower_and_loses_no_write(
            self) -> None:
        # The command fails if 125 of the 144 pairs of pauses are slower (pause_table.py).
        cells = self.pauses("mixed", "kill", "--faults=12")
        self.assertEqual([12, 12], [len(cell["pauses"]) for cell in cells])


class HashicorpReleases(AdapterReleases):
    raft, programs = Hashicorp.raft, Hashicorp.programs


class EtcdReleases(AdapterReleases):
    raft, programs = Etcd.raft, Etcd.programs


class OpenraftReleases(AdapterReleases):
    raft, programs = Openraft.raft, Openraft.programs


class RaftRsReleases(LastRelease):
    raft, programs = RaftRs.raft, RaftRs.programs
    variables = RaftRs.variables


class RaftNetworkReleases(LastRelease):
    raft, programs = RaftNetwork.raft, RaftNetwork.programs
    # The last check of a situation expects one leader. The soak mixes releases with many groups.
    variables = {"MEMBER_GROUPS": "1"}


class NuraftReleases(AdapterReleases):
    raft, programs = Nuraft.raft, Nuraft.programs


class LibraftReleases(AdapterReleases):
    raft, programs = Libraft.raft, Libraft.programs


if __name__ == "__main__":
    installed.main("openssl")
