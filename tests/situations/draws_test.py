"""Tests how compare.py draws and judges, without a cluster."""

import json
import threading
import time
import unittest
from contextlib import ExitStack
from unittest import mock

from draws import events, plan, report, series, trial
from draws.plan import Draw, draw_of
from draws.verdict import Pair, Record, Run
from draws.writers import Writers
from measuring.contests import RAFTS
from waiting import Late

HASHICORP = RAFTS["hashicorp"]
STOCK = Run(per_s=100, p50_ms=10, p99_ms=20, elections=1, event_s=1)
FAILED = Run(failure="no leader")
TIE = Pair(STOCK, STOCK)
SLOW = Pair(STOCK._replace(per_s=50), STOCK)
DEPOSED = Pair(STOCK._replace(elections=2), STOCK)


class PlanTest(unittest.TestCase):

    def test_seed_and_raft_determine_the_draw(self):
        self.assertEqual(draw_of(HASHICORP, 1, {}), draw_of(HASHICORP, 1, {}))
        self.assertEqual(10, len({str(draw_of(raft, seed, {}))
                                  for raft in RAFTS.values() for seed in (1, 2)}))

    def test_draws_cover_their_ranges(self):
        draws = [draw_of(HASHICORP, seed, {}) for seed in range(400)]
        for name, low, high in (("round_trip_ms", 0.1, 150), ("mbit", 20, 10000),
                                ("loss", 0, 0.01), ("outage_ms", 0, 600), ("late_ms", 0, 50),
                                ("jitter_ms", 0, 30), ("flows", 0, 3), ("sync_ms", 0, 25)):
            values = [getattr(draw, name) for draw in draws]
            self.assertTrue(low <= min(values) <= 1.2 * low, name)
            self.assertTrue(0.8 * high <= max(values) <= high, name)
        for name, choices in plan.CHOICES.items():
            self.assertEqual(set(choices), {getattr(draw, name) for draw in draws})

    def test_printed_draw_is_valid_and_fixes_all_figures(self):
        for raft in RAFTS.values():
            for seed in range(50):
                draw = draw_of(raft, seed, {})
                self.assertEqual(draw, Draw(seed, **plan.parse(raft, str(draw).split())))

    def test_workload_suits_a_fixed_network(self):
        fixed = plan.parse(HASHICORP, ["mbit=2,flows=0", "loss=0"])
        for seed in range(50):
            draw = draw_of(HASHICORP, seed, fixed)
            self.assertEqual((2, 0, 0), (draw.mbit, draw.flows, draw.loss))
            free = draw_of(HASHICORP, seed, {"full_load": 0})
            self.assertEqual(free.round_trip_ms, draw.round_trip_ms)
            self.assertLessEqual(draw.clients * draw.entry_bytes, 62500)

    def test_wrong_figures_are_refused(self):
        for text in ("seed=1", "mbit", "mbit=0", "mbit=nan", "flows=-1", "loss=1", "tcp=reno",
                     "entry_bytes=12", "log=memory,sync_ms=5", "tls=0,event=certificates"):
            with self.subTest(text), self.assertRaises(ValueError):
                plan.parse(HASHICORP, [text])
        self.assertRaises(ValueError, plan.parse, RAFTS["etcd"], ["sync_ms=5"])


class VerdictTest(unittest.TestCase):

    def test_each_loss_begins_behind_its_limit(self):
        for reason, name, limit, worse in (("rate", "per_s", 80, 79),
                                           ("median", "p50_ms", 14, 14.1),
                                           ("p99", "p99_ms", 35, 36),
                                           ("event", "event_s", 1.22, 1.24),
                                           ("failed writes", "failed_writes", 0, 1),
                                           ("elections", "elections", 1, 2)):
            self.assertEqual([], Pair(STOCK._replace(**{name: limit}), STOCK).losses())
            self.assertEqual([reason], Pair(STOCK._replace(**{name: worse}), STOCK).losses())

    def test_draw_is_lost_with_most_of_its_runs_for_any_reasons(self):
        self.assertTrue(Record(Draw(1), 3 * [SLOW] + 4 * [TIE]).passes())
        self.assertFalse(Record(Draw(1), 2 * [SLOW, DEPOSED] + 3 * [TIE]).passes())

    def test_one_crash_or_one_failure_of_hawser_alone_loses_the_draw(self):
        for pair in (Pair(FAILED, STOCK), Pair(FAILED._replace(has_crashed=True), FAILED)):
            self.assertFalse(Record(Draw(1), [pair] + 6 * [TIE]).passes())

    def test_failures_of_both_transports_lose_the_draw_only_if_hawser_has_far_more(self):
        for count, passes in ((1, True), (2, True), (3, False)):
            pairs = count * [Pair(FAILED, STOCK)] + [Pair(STOCK, FAILED)] + 3 * [TIE]
            self.assertEqual(passes, Record(Draw(1), pairs).passes(), count)

    def test_failure_of_both_in_one_pair_does_not_excuse_a_failure_of_hawser_alone(self):
        pairs = [Pair(FAILED, STOCK), Pair(FAILED, FAILED)] + 5 * [TIE]
        self.assertFalse(Record(Draw(1), pairs).passes())

    def test_failures_of_the_stock_transport_excuse_neither_a_crash_nor_slow_runs(self):
        for pair in (Pair(FAILED._replace(has_crashed=True), STOCK), SLOW):
            self.assertFalse(Record(Draw(1), [pair] + 6 * [Pair(STOCK, FAILED)]).passes())

    def test_draw_in_which_hawser_always_fails_does_not_pass(self):
        for own in (STOCK, FAILED):
            self.assertTrue(Record(Draw(1), [Pair(FAILED, own)]).needs_repetition())
            self.assertFalse(Record(Draw(1), 3 * [Pair(FAILED, own)]).passes())

    def test_summary_has_the_worst_first_and_each_failed_run(self):
        records = [Record(Draw(seed), pairs) for seed, pairs in enumerate((
            [TIE], [SLOW, TIE, TIE], 3 * [DEPOSED], [Pair(STOCK, FAILED)], []))]
        lines = report.summary(records).splitlines()
        self.assertEqual(["2", "1", "0", "3"], [line.split()[1] for line in lines[2:6]])
        self.assertIn("| 6 / 3 | 3 of 3 (elections 3) | 0 |", lines[2])
        self.assertEqual(lines[7:9], [
            "failed run: seed 3, stock: no leader",
            "5 draws: 3 compared, 2 lost at least once, 1 lost in most runs or by a failure"])
        stored = json.loads(json.dumps(report.as_json(records[2])))
        self.assertEqual((False, ["elections"]), (stored["passes"], stored["pairs"][0]["losses"]))


class JoinTest(unittest.TestCase):

    def join(self, start_s, snapshot_s):
        """Returns the measured duration of a join, on a simulated clock."""
        now = [0.0]

        def sleep(seconds):
            now[0] += seconds

        cluster = mock.Mock(members=[])
        cluster.leader().status().applied = 1
        new = cluster.new_member()
        new.start.side_effect = lambda *_: sleep(start_s)
        new.status = lambda: mock.Mock(applied=int(now[0] >= start_s + snapshot_s))
        with (mock.patch("time.monotonic", lambda: now[0]), mock.patch("time.sleep", sleep),
              mock.patch("waiting.PATIENCE_S", series.PATIENCE_S)):
            return events.prepare(Draw(1, event="member"), cluster)()

    def test_slow_start_of_the_process_is_not_part_of_the_join(self):
        self.assertAlmostEqual(1, self.join(start_s=5, snapshot_s=1), delta=0.05)

    def test_join_that_takes_longer_than_other_steps_is_measured(self):
        self.assertAlmostEqual(73, self.join(start_s=0, snapshot_s=73), delta=0.05)

    def test_member_that_never_catches_up_fails_the_run(self):
        self.assertRaises(Late, self.join, start_s=0, snapshot_s=float("inf"))

    def test_competing_flows_end_with_the_load_while_a_member_still_joins(self):
        flows, ended = ExitStack(), threading.Event()
        flows.callback(ended.set)
        cluster = mock.Mock(members=[mock.Mock(**{"status.return_value.term": 1})])
        writers = mock.MagicMock(**{"latencies_us.return_value": [1000]})
        with mock.patch.object(trial, "_keep_writing"):
            run = trial._measure(Draw(1, event="member", seconds=0.01), cluster, writers,
                                 lambda: 7 if ended.wait(30) else 0, flows)
        self.assertEqual(7, run.event_s)


class WritersTest(unittest.TestCase):

    def await_requests(self, member, count):
        deadline = time.monotonic() + 60
        while member.send.call_count < count:
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.001)

    def test_clients_wait_for_their_entries_until_the_leader_changes(self):
        old, new = mock.Mock(), mock.Mock()
        writers = Writers(Draw(1, entry_bytes=8, clients=4, per_s=200), old)
        with writers.running():
            self.await_requests(old, 2)
            old.send.call_args.kwargs["on_success"]([0, 70, 10, 90])
            self.await_requests(old, 3)
            writers.follow(new)
            self.await_requests(new, 2)
        self.assertEqual((3, 2), (old.send.call_count, new.send.call_count))
        self.assertEqual([70, 80], writers.latencies_us(0, time.monotonic()))

    def test_full_load_leaves_the_pace_to_the_member_and_keeps_its_pauses(self):
        leader = mock.Mock()
        writers = Writers(Draw(1, full_load=1, entry_bytes=8, clients=64), leader)
        with writers.running():
            self.await_requests(leader, 1)
        self.assertEqual(("load", 100, 10 ** 9, 8, 64), leader.send.call_args.args)
        with mock.patch("time.monotonic", return_value=10):
            leader.send.call_args.kwargs["on_success"]([0, 1000000, 1000000, 4000000])
        self.assertEqual([3, 5], [writers.longest_pause_s(6, end) for end in (11, 15)])


if __name__ == "__main__":
    unittest.main()
