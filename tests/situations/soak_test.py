"""Tests the parts of the soak that need no cluster."""

import itertools
import random
import tempfile
import time
import unittest
from pathlib import Path
from unittest import mock

from driver.member import Program
from soak import groups, raft_faults
from soak.clients import WRITERS
from soak.commands import Commands, Read, recorded_as
from soak.fields import Fields
from soak.plan import COMMAND_BYTES_MAX, ROTATION, plan_of
from soak.progress import OUTAGE_S
from soak.rafts import RAFTS
from soak.snapshot_waits import BEGIN, END, USELESS_OFFERS, SnapshotWaits
from soak.storm import Storm
from waiting import Broken, NotYet


class CommandsTest(unittest.TestCase):

    def setUp(self):
        self.commands = Commands()

    def write(self, size, acknowledged=True):
        serials = self.commands.begin_sized(1, size)
        if acknowledged:
            self.commands.acknowledge(serials)
        return recorded_as(serials[0], size)

    def check(self, history):
        self.commands.check(history, self.commands.acknowledged())

    def test_history_with_all_acknowledged_commands_passes(self):
        history = [self.write(size) for size in (0, 0, 1, 7, 8, 9, 1 << 22)]
        self.write(100, acknowledged=False)
        self.check(history)

    def test_members_that_differ_at_a_position_fail(self):
        first, second = self.write(100, False), self.write(100, False)
        self.commands.compare([first])
        with self.assertRaisesRegex(Broken, "differ at position 0: command 2 of 100 bytes"):
            self.commands.compare([second, first])

    def test_wrong_bytes_fail(self):
        with self.assertRaisesRegex(Broken, "wrong bytes at position 1"):
            self.commands.compare([self.write(100), 0])

    def test_command_with_another_size_fails(self):
        self.write(100)
        with self.assertRaisesRegex(Broken, "no client has written command 1 of 99 bytes"):
            self.check([recorded_as(1, 99)])

    def test_command_that_is_applied_twice_fails(self):
        for size in (0, 3, 100):
            self.commands = Commands()
            with self.subTest(size), self.assertRaisesRegex(Broken, "twice|more often"):
                self.check([self.write(size)] * 2)

    def test_missing_command_is_awaited(self):
        for size in (0, 3, 100):
            self.commands = Commands()
            history = [self.write(size), self.write(size)]
            with self.subTest(size), self.assertRaisesRegex(NotYet, "missing"):
                self.check(history[:1])

    def test_read_must_see_a_write_that_has_ended_before_it(self):
        before = time.monotonic()
        self.check([self.write(100)])
        after = time.monotonic() + 1
        self.commands.reads += [Read(before, after, 0), Read(after, after + 1, 1)]
        self.commands.check_reads()
        self.commands.reads.append(Read(after, after + 1, 0))
        with self.assertRaisesRegex(Broken, "stale"):
            self.commands.check_reads()

    def test_read_must_see_what_an_earlier_read_has_seen(self):
        self.commands.reads += [Read(1, 2, 5), Read(1.5, 3, 4)]
        self.commands.check_reads()
        self.commands.reads.append(Read(2.5, 3, 4))
        with self.assertRaisesRegex(Broken, "stale"):
            self.commands.check_reads()

    def test_run_without_a_successful_read_fails(self) -> None:
        self.assertRaisesRegex(Broken, "no read", self.commands.check_reads)


class FieldsTest(unittest.TestCase):

    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.fields = Fields()

    def report(self, member: str, text: str) -> None:
        with (self.directory / member).open("a") as file:
            file.write(text)
        self.fields.compare(member, self.directory / member)

    def test_members_that_differ_in_a_field_fail(self) -> None:
        self.report("a", "1 term=1 time=5\n2 term=1 time=6\n")
        with self.assertRaisesRegex(Broken, "entry 2 differ: b has term=1 time=7"):
            self.report("b", "2 term=1 time=7\n")

    def test_line_counts_once_when_it_is_complete(self) -> None:
        self.report("a", "1 term=12\n")
        for text in ("1 term=1", "2\n", ""):
            self.report("b", text)
        self.assertEqual(1, self.fields.comparisons)


class PlanTest(unittest.TestCase):

    def test_each_rotation_has_rdma_tls_small_limits_and_a_path(self) -> None:
        for raft, first in itertools.product(RAFTS.values(), range(60)):
            plans = [plan_of(raft, first + turn) for turn in range(ROTATION)]
            for name in ("card", "tls", "path", "path_is_long"):
                self.assertTrue(any(getattr(plan, name) for plan in plans), name)
            self.assertTrue(any("memory_bytes_max" in plan.options for plan in plans))

    def test_pace_lets_the_commands_of_all_writers_through_in_time(self) -> None:
        for plan in (plan_of(RAFTS["openraft"], seed) for seed in range(200)):
            if pace := plan.options.get("content_bytes_per_s_max"):
                waiting_bytes = WRITERS * plan.command_bytes_max() * (plan.members - 1)
                self.assertLess(waiting_bytes / pace, OUTAGE_S / 2, plan)

    def test_nuraft_has_a_lease_or_large_commands_on_each_kind_of_long_path(self) -> None:
        plans = [plan_of(RAFTS["nuraft"], seed) for seed in range(1, 600, ROTATION)]
        for plan in plans:
            self.assertEqual(plan.lease, plan.command_bytes_max() < 1024)
        kinds = {(plan.lease, plan.competing_flow, plan.path.loss) for plan in plans}
        self.assertEqual(len(kinds), 6)

    def test_only_clients_of_libraft_pause_for_two_round_trips(self) -> None:
        for name, raft in RAFTS.items():
            plan = plan_of(raft, 1)
            pauses_ms = [1000 * plan.pause_left_s(now / 100) for now in range(1000)]
            self.assertEqual(name == "libraft", max(pauses_ms) > 2 * plan.path.round_trip_ms)
            self.assertGreater(pauses_ms.count(0), 600)

    def test_clusters_with_an_earlier_member_get_all_faults(self) -> None:
        plans = [plan_of(RAFTS[name], seed) for name in ("etcd", "nuraft") for seed in range(300)]
        mixed = [plan for plan in plans if plan.earlier_member]
        for name in ("lease", "names", "proxies", "moves", "disks_fail", "card"):
            self.assertTrue(any(getattr(plan, name) for plan in mixed), name)
        self.assertIn(COMMAND_BYTES_MAX, {plan.command_bytes_max() for plan in mixed})

    def test_seed_determines_the_options(self):
        plans = [str(plan_of(RAFTS["etcd"], seed)) for seed in (5, 5, 6, 7, 8)]
        self.assertEqual(plans[0], plans[1])
        self.assertGreater(len(set(plans)), 2)

    def test_sizes_include_the_neighbors_of_each_power_of_two(self):
        plan = plan_of(RAFTS["etcd"], 0)
        plan.options = {}
        rng = random.Random(0)
        sizes = {plan.choose_size(rng) for _ in range(100000)}
        wanted = {(1 << power) + distance for power in range(4, 23) for distance in range(-16, 17)}
        self.assertEqual(wanted - sizes, set())
        self.assertLessEqual(max(sizes), COMMAND_BYTES_MAX)

    def test_sizes_of_libraft_are_multiples_of_8(self):
        plan, rng = plan_of(RAFTS["libraft"], 0), random.Random(0)
        sizes = {plan.choose_size(rng) for _ in range(1000)}
        self.assertEqual(({size % 8 for size in sizes}, min(sizes)), ({0}, 8))


class MovesTest(unittest.TestCase):

    def test_member_of_an_earlier_release_returns_to_that_release(self) -> None:
        current = Program(Path("current"), Path("current/member"), "hawser")
        earlier = Program(Path("earlier"), Path("earlier/member"), "hawser")
        member = mock.Mock(program=earlier)
        storm = Storm(mock.Mock(program=current), mock.Mock(moves=0), plan_of(RAFTS["etcd"], 0),
                      "storm", mock.Mock(), own=Path("stock"))
        storm.restart(member)
        self.assertEqual(member.program, Program(current.prefix, Path("stock"), "own"))
        storm.ending.set()
        storm.restart(member)
        self.assertEqual(member.program, earlier)


class SnapshotWaitsTest(unittest.TestCase):

    def needs_newer(self, before_storm, during_storm, after_storm=USELESS_OFFERS[0]):
        with tempfile.TemporaryDirectory() as directory:
            log = Path(directory, "1.log")
            log.write_bytes(before_storm)
            waits = SnapshotWaits([log])
            log.write_bytes(before_storm + during_storm + after_storm)
            return waits.needs_newer_snapshot(log, len(before_storm + during_storm))

    def test_wait_before_the_storm_is_ignored(self):
        self.assertFalse(self.needs_newer(BEGIN, b"a warning\n"))

    def test_wait_that_has_ended_is_ignored(self):
        self.assertFalse(self.needs_newer(b"", BEGIN + END))

    def test_last_wait_in_the_storm_counts(self):
        for offer in USELESS_OFFERS:
            self.assertTrue(self.needs_newer(END, BEGIN + END + BEGIN + b"a warning\n", offer))

    def test_wait_for_a_lost_snapshot_gets_no_help(self):
        self.assertFalse(self.needs_newer(b"", BEGIN + USELESS_OFFERS[0], b"a warning\n"))


class SlowDiskTest(unittest.TestCase):

    def test_stall_ends_even_if_its_end_overtakes_it(self):
        waiting, delays = [], []
        member = mock.Mock(send=lambda _, ms, on_success: waiting.append((ms, on_success)))
        with raft_faults._slow_disk(member, raft_faults.STALL_MS):
            pass
        while waiting:
            ms, on_success = waiting.pop()
            delays.append(ms)
            on_success([])
        self.assertEqual([0, raft_faults.STALL_MS, 0], delays)


class GroupsTest(unittest.TestCase):

    def run_script(self, raft, script):
        with tempfile.TemporaryDirectory() as directory:
            program = Path(directory, "groups")
            program.write_text(f"#!/bin/sh\n{script}\n")
            program.chmod(0o700)
            groups.run_seed(raft, program, Path(directory), 3)

    def test_program_must_pass_with_the_seed_and_the_self_check(self):
        outputs = {"openraft": "seed {}: 73 groups\ntest result: ok. {} passed; 0 failed",
                   "nuraft": "this history: HAWSER_SEEDS={}\n[  PASSED  ] {} test."}
        for raft, output in outputs.items():
            self.run_script(raft, f'echo "{output.format(3, "$HAWSER_SELF_CHECK")}"')
            for seed, passed in ((33, 1), (3, 0)):
                with self.assertRaisesRegex(Broken, "has not run seed 3"):
                    self.run_script(raft, f'echo "{output.format(seed, passed)}"')
            with self.assertRaisesRegex(Broken, "has failed"):
                self.run_script(raft, f'echo "{output.format(3, 1)}"; exit 1')

    def test_timeout_shows_the_output(self):
        with mock.patch.object(groups, "TIMEOUT_S", 2):
            with self.assertRaisesRegex(Broken, "has not ended after 2 s:\nstep 7"):
                self.run_script("nuraft", "echo step 7; exec sleep 60")


if __name__ == "__main__":
    unittest.main()
