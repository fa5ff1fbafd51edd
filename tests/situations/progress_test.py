"""Tests the checks of progress and memory, and which failures are excused, without a cluster."""

import argparse
import tempfile
import unittest
from pathlib import Path
from typing import Callable
from unittest import mock

import run_soak
from checks import living_leader
from checks.election_log import Lines
from driver import member
from driver.member import Member, Process, Program
from driver.network import LoopbackHost
from driver.setups import Setup
from soak.commands import Commands, recorded_as
from soak.memory import MemoryLimit
from soak.plan import MIB, Plan
from soak.progress import CatchUp, Disturbances, Position, Service
from soak.rafts import RAFTS
from soak.site import Programs
from soak.trial import Tally, Trial
from soak.watcher import Watcher
from waiting import Broken, Crashed, Stalled

PROGRAM = Program(Path("prefix"), Path("member"), "hawser")
PLAN = Plan(RAFTS["hashicorp"], 1, options={"memory_bytes_max": 16 * MIB})


class ServiceTest(unittest.TestCase):

    def setUp(self) -> None:
        self.service = Service(["write", "length"], 10, now=0)
        self.faults = Disturbances()

    def check(self, now: float, has_slow_snapshot: bool = False) -> None:
        self.service.check(self.faults.calm_since("abc", "a", now), now, has_slow_snapshot)

    def test_each_kind_of_request_must_succeed(self) -> None:
        self.service.record_success("write", 9)
        self.check(10)
        self.assertRaisesRegex(Stalled, "`length`", self.check, 11)

    def test_slow_snapshot_gets_a_limited_time(self) -> None:
        for now in range(19):
            self.check(now, has_slow_snapshot=True)
        self.assertRaisesRegex(Stalled, "last 18 s", self.check, 19, True)

    def test_snapshot_excuses_only_its_own_time(self) -> None:
        for now in range(14):
            self.check(now, has_slow_snapshot=now in (2, 3, 7))
        self.assertRaisesRegex(Stalled, "last 13 s", self.check, 14)

    def test_snapshot_before_an_outage_excuses_nothing(self) -> None:
        self.check(9, has_slow_snapshot=True)
        for request in ("write", "length"):
            self.service.record_success(request, 9)
        self.check(19)
        self.assertRaisesRegex(Stalled, "last 10 s", self.check, 20)

    def test_only_member_without_a_fault_behind_a_snapshot_awaits_one(self) -> None:
        with mock.patch.object(Watcher, "_run"):
            watcher = Watcher(mock.Mock(members=["a", "b"]), Commands(), 1)
            watcher.close()

        def awaits_after(name: str, applied: int) -> bool:
            watcher._on_response(name, None, "status", ["ok", "0", "1", str(applied)])
            return watcher.awaits_snapshot()

        self.assertFalse(awaits_after("a", 50))
        watcher.snapshots.record_snapshot("a")
        self.assertTrue(awaits_after("a", 60))
        watcher.disturbances.begin("b", silences=True)
        self.assertFalse(awaits_after("a", 90))
        watcher.disturbances.end("b", True, now=0)
        self.assertEqual([True, False], [awaits_after("b", 59), awaits_after("b", 60)])

    def test_responses_that_come_later_and_later_are_an_outage(self) -> None:
        with self.assertRaises(Stalled):
            for now in range(30):
                for request in ("write", "length"):
                    self.service.record_success(request, now / 2)
                self.check(now)
        self.assertEqual(21, now)

    def test_silent_leader_or_slow_follower_is_no_excuse(self) -> None:
        for victim, silences in (("a", True), ("b", False)):
            self.setUp()
            self.faults.begin(victim, silences)
            self.assertRaises(Stalled, self.check, 11)

    def test_time_counts_from_the_return_of_a_majority_or_of_a_slow_leader(self) -> None:
        for victims in ("bc", "a"):
            self.setUp()
            for victim in victims:
                self.faults.begin(victim, False)
            self.check(100)
            self.faults.end(victims[0], False, 100)
            self.check(110)
            self.assertRaises(Stalled, self.check, 111)


class CatchUpTest(unittest.TestCase):

    def seconds_for(self, follower: Callable[[int], Position]) -> int:
        catch_up = CatchUp(lag_s=10, standstill_s=30)
        return next(now for now in range(1000) if catch_up.is_done(
            {"leader": Position(1000 + 10 * now, 0), "follower": follower(now)}, now))

    def test_follower_that_gains_on_the_leader_passes(self) -> None:
        self.assertEqual(90, self.seconds_for(lambda now: Position(20 * now, 0)))

    def test_follower_may_receive_a_long_snapshot(self) -> None:
        self.assertEqual(99, self.seconds_for(lambda now: Position(now // 99 * 1990, now * MIB)))

    def test_follower_that_gets_only_heartbeats_fails(self) -> None:
        with self.assertRaisesRegex(Stalled, "has not advanced for 30 s"):
            self.seconds_for(lambda now: Position(5, now * 5000))

    def test_follower_that_keeps_its_distance_fails(self) -> None:
        with self.assertRaisesRegex(Stalled, "has not caught up"):
            self.seconds_for(lambda now: Position(10 * now, 0))


class ShutdownTest(unittest.TestCase):

    def test_process_that_does_not_end_is_a_stall(self) -> None:
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        hanging = Member(1, LoopbackHost(1), PROGRAM, directory)
        hanging.process = Process(["sleep", "60"], {}, hanging.log)
        with mock.patch.object(member, "SHUTDOWN_S", 0.01):
            self.assertRaisesRegex(Stalled, "has not shut down", hanging.shut_down)


class MemoryTest(unittest.TestCase):

    def test_bytes_of_all_peers_add_up(self) -> None:
        limit = MemoryLimit(PLAN, 20)
        for metric in ("hawser_bytes_waiting", "hawser_leased_bytes"):
            line = f'{metric}{{peer="2"}} {50 * MIB}\n'
            limit.check_metrics("member", line)
            self.assertRaisesRegex(Broken, "150 MiB", limit.check_metrics, "member", 3 * line)

    def test_only_commands_explain_a_high_peak(self) -> None:
        limit = MemoryLimit(PLAN, 20)
        limit.check_peak("member", 500 * MIB, 100 * MIB)
        self.assertRaisesRegex(Broken, "500 MiB", limit.check_peak, "member", 500 * MIB, 10 * MIB)


class ExcusesTest(unittest.TestCase):
    OUTAGE = Stalled("outage", "no writes")

    def soak(self, *failures: Broken | None, faults: tuple[bool, ...] = (True, True)) -> Tally:
        with mock.patch.object(run_soak, "Trial") as trial:
            trial.return_value.run.side_effect = failures
            trial.return_value.has_had_faults.side_effect = faults
            tally = run_soak.run_cluster(PLAN, Programs(PROGRAM, own=Path("own")), 1, 10)
        self.assertEqual("own", trial.call_args.args[1].current.transport)
        return tally

    def test_only_the_same_stall_over_the_stock_transport_is_an_excuse(self) -> None:
        self.assertEqual(Tally(excused=1), self.soak(self.OUTAGE, self.OUTAGE))
        for stock in (None, Stalled("shutdown", "it hangs"), Broken("a crash")):
            self.assertRaisesRegex(Broken, "no writes", self.soak, self.OUTAGE, stock)

    def test_stall_before_the_first_fault_neither_has_nor_is_an_excuse(self) -> None:
        for faults in ((False, True), (True, False)):
            self.assertRaises(Broken, self.soak, self.OUTAGE, self.OUTAGE, faults=faults)

    def test_known_exit_of_a_raft_is_excused_only_if_the_stock_transport_has_it(self) -> None:
        crash = Crashed("exit -16")
        self.assertEqual(Tally(excused=1), self.soak(crash, crash))
        for stock in (None, self.OUTAGE):
            self.assertRaisesRegex(Broken, "exit -16", self.soak, crash, stock)

    def test_run_with_over_a_third_of_excused_clusters_is_inconclusive(self) -> None:
        def run(*tallies: Tally) -> list[Tally]:
            arguments = argparse.Namespace(minutes=0, transport="hawser", seed=1, outage_s=10)
            with mock.patch.object(run_soak, "run_cluster", side_effect=tallies):
                return list(run_soak.soak(RAFTS["etcd"], Programs(PROGRAM), arguments))

        excused, passed = Tally(excused=1), Tally(clusters=1)
        self.assertEqual(3, len(run(excused, passed, passed)))
        self.assertRaisesRegex(Broken, "inconclusive: 2 of 3", run, excused, passed, excused)

    def end(self, failure: Broken | None, order: tuple[int, ...], code: int | None = None) -> None:
        """Runs a cluster whose member has `order` and `code` only after the watcher's last turn."""
        commands, numbers = Commands(), []
        for _ in range(3):
            serials = commands.begin_sized(1, 100)
            commands.acknowledge(serials)
            numbers.append(recorded_as(serials[0], 100))
        last, site = mock.Mock(is_alive=lambda: code is None), mock.MagicMock()
        last.request.return_value = [numbers[each] for each in order]
        last.process.popen.poll.return_value = code
        site().cluster.members = [last]
        parts = dict.fromkeys(("leaks", "operator_view", "waiting"), mock.DEFAULT)
        steps = dict.fromkeys(("_check_safety", "_check_leaks", "_watch_memory"), mock.DEFAULT)
        with (mock.patch.multiple("soak.trial", Commands=lambda: commands, Site=site, **parts),
              mock.patch.multiple(Trial, _storm=mock.Mock(side_effect=failure), **steps),
              mock.patch.object(Watcher, "_run")):
            trial = Trial(PLAN, Programs(PROGRAM), 10)
            self.addCleanup(trial.close, keep_files=False)
            trial.run(0)

    def test_no_end_of_a_cluster_hides_a_wrong_history(self) -> None:
        self.end(None, (0, 1))
        for failure in (None, self.OUTAGE, Crashed("exit -16"), Broken("a leak")):
            for order, text in (((0, 1, 1), "twice"), ((1, 0), "follows"), ((0, 2), "skipped")):
                self.assertRaisesRegex(Broken, text, self.end, failure, order)

    def test_stall_does_not_hide_a_crash(self) -> None:
        self.assertRaises(Stalled, self.end, self.OUTAGE, ())
        self.assertRaises(Crashed, self.end, self.OUTAGE, (), code=-11)

    def test_failing_disk_permits_only_one_exit_code(self) -> None:
        for code in (-6, 0, 1, 2, 240):
            watcher, ended = Watcher(mock.MagicMock(), Commands(), 1), mock.Mock()
            self.addCleanup(watcher.close)
            ended.process.popen.poll.return_value = code
            ended.log.read_bytes.return_value = b"{}\npanic: index out of range\n"
            watcher.may_fail.add(ended.process)
            watcher.check_exit(ended)
            self.assertEqual(code != 1, isinstance(watcher.failure, Crashed), code)

    def test_etcds_panic_for_a_snapshot_is_permitted_only_with_a_failing_disk(self) -> None:
        panic = (b'{"msg":"failed to save snapshot","error":"write 1.snap: file too large"}\n'
                 b"panic: failed to save snapshot\n\ngoroutine 1\n")
        other_cause = panic.replace(b"file too large", b"too many open files")
        recovered = panic.replace(b"\n\n", b" [recovered]\n\tpanic: execute job failed\n\n")
        for log, may_fail, is_crash in ((panic, True, False), (panic, False, True),
                                        (recovered, True, False), (recovered, False, True),
                                        (recovered.replace(b"execute", b"other"), True, True),
                                        (panic + b"{}\n", True, False), (other_cause, True, True),
                                        (panic + other_cause, True, True),
                                        (panic + b"\tpanic: nil map\n", True, True),
                                        (panic + b'{"msg":"starting an etcd server"}', True, True),
                                        (panic + b"SIGABRT: abort\n", True, True),
                                        (panic + b"panic: nil map\n", True, True)):
            watcher, ended = Watcher(mock.MagicMock(), Commands(), 1), mock.Mock()
            self.addCleanup(watcher.close)
            ended.process.popen.poll.return_value = 2
            ended.log.read_bytes.return_value = log
            if may_fail:
                watcher.may_fail.add(ended.process)
            watcher.check_exit(ended)
            self.assertEqual(is_crash, isinstance(watcher.failure, Crashed), (log, may_fail))

    def test_longer_outage_stretches_no_other_limit(self) -> None:
        with (mock.patch("sys.argv", ["soak", "--outage-s=40"]), mock.patch("waiting.PATIENCE_S"),
              mock.patch.multiple(run_soak, network=mock.DEFAULT, find_programs=lambda _: ({}, 0))):
            run_soak.main()
            self.assertEqual((40, 30), (run_soak.waiting.PATIENCE_S, member.SHUTDOWN_S))

    def test_wrong_data_has_no_excuse(self) -> None:
        self.assertRaisesRegex(Broken, "stale", self.soak, Broken("stale"), Broken("stale"))

    def test_false_election_is_excused_only_after_a_stall(self) -> None:
        def check(stall_s: float) -> list[str]:
            outcomes = [living_leader.Outcome("", 1, Lines(2, 1, 1), stall_s),
                        living_leader.Outcome("", 0, Lines(0, 0, 0), 0)]
            with mock.patch.object(living_leader, "_observe", side_effect=outcomes):
                return list(living_leader.check("resets", Setup(PROGRAM), 10, attempts=4))

        self.assertEqual(1, len(check(0.6)))
        self.assertRaisesRegex(Broken, "1 campaigns", check, 0.1)


if __name__ == "__main__":
    unittest.main()
