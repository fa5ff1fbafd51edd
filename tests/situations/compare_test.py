"""Tests the parts of compare.py that decide whether its figures are right."""

import lzma
import tempfile
import unittest
from unittest import mock

from measuring import contests, cores, entry_files, rate_table, ratios, results, turns
from waiting import Crashed, NotYet


class ResultsTest(unittest.TestCase):

    def test_each_round_begins_with_next_transport(self):
        order = []
        results.interleave(["a", "b", "c"], 3, order.append)
        self.assertEqual("".join(order), "abcbcacab")

    def test_rate_counts_all_requests_of_few_clients(self):
        figures = results.figures_of_times([0, 100, 100, 400, 0, 500], clients=2)
        self.assertEqual((figures["per_s"], figures["p50_us"]), (6000, 300))

    def test_p99_of_few_values_is_the_largest(self):
        self.assertEqual([results.quantile([7, 1], share) for share in (0.5, 0.99, 1)], [1, 7, 7])

    def test_rate_of_many_clients_ends_when_last_request_begins(self):
        figures = results.figures_of_times([0, 1000] * 64 + [1000, 50000] * 64, clients=64)
        self.assertEqual((figures["per_s"], figures["p99_us"]), (64000, 1000))

    def test_stall_that_outlasts_the_turn_counts(self):
        figures = results.figures_of_times([0, 1000] * 64 + [1000, 2001000] * 64, clients=64)
        self.assertEqual((round(figures["per_s"]), figures["p99_us"]), (64, 2000000))


class RatiosTest(unittest.TestCase):

    def test_range_is_the_confidence_interval_of_the_median(self):
        for count, ends in ((5, (1, 5)), (9, (2, 8)), (36, (12, 25))):
            ratio = ratios.of_starts([range(1, count + 1)])
            self.assertEqual((ratio.low, ratio.high), ends)

    def test_one_start_that_disagrees_leaves_no_factor(self):
        self.assertEqual(ratios.of_starts([[1.2] * 12] * 4 + [[0.9] * 12]).verdict(),
                         "not resolved (0.90 to 1.20)")

    def test_four_rounds_resolve_nothing(self):
        self.assertEqual(ratios.of_starts([[2]] * 4).verdict(), "not resolved")
        self.assertEqual(ratios.of_starts([[2]] * 5).verdict(), "2.00 (2.00 to 2.00)")

    def test_table_judges_by_the_control_and_counts_failed_runs(self):
        rates = {"own": 100, "again": 110, "hawser": 108, "rdma": 300}
        rounds = [{name: {"per_s": rate * noise} for name, rate in rates.items()}
                  for noise in (1, 1, 1, 1, 2, 3)]
        rounds[0]["rdma"] = None
        *rows, _, warning = rate_table.table({"row": rounds}).splitlines()[2:]
        self.assertEqual(rows, ["| row | stock | 100 |  |  |",
                                "| row | stock again | 110 | 1.10 (1.10 to 1.10) |  |",
                                "| row | gRPC | 108 | not resolved (1.08 to 1.08) |  |",
                                "| row | RDMA | 300 | 3.00 (3.00 to 3.00) | 1 |"])
        self.assertIn("differs from itself", warning)


class TurnsTest(unittest.TestCase):

    def rounds(self, count, is_full):
        return turns.take_turns({
            name: mock.Mock(take_turn=mock.Mock(side_effect=range(1000)), is_full=lambda: is_full)
            for name in "ab"}, count)

    def test_order_varies_and_the_warm_up_does_not_count(self):
        rounds = self.rounds(60, is_full=False)
        self.assertEqual(rounds, [{"a": turn, "b": turn} for turn in range(1, 61)])
        self.assertEqual({"".join(each) for each in rounds}, {"ab", "ba"})

    def test_scatter_of_the_control_adds_rounds_but_its_value_does_not(self):
        def contestant(*rates):
            figures = [{"per_s": rate} for rate in rates] * 100
            return mock.Mock(take_turn=mock.Mock(side_effect=figures), is_full=lambda: False)

        for rates, count in (((150, 151), turns.ROUNDS), ((80, 125), turns.ROUNDS_MAX)):
            rounds = turns.take_turns({"own": contestant(100), "again": contestant(*rates)}, None)
            self.assertEqual(len(rounds), count)

    def test_full_log_ends_a_start_after_one_round(self):
        self.assertEqual(len(self.rounds(60, is_full=True)), 1)

    def test_crash_of_a_member_is_more_than_a_failed_turn(self):
        leader = mock.Mock(**{"request.side_effect": NotYet("the process has ended"),
                              "status.side_effect": [NotYet("it is ending"), Crashed("code -11")]})
        cluster = mock.Mock(members=[leader], settle=lambda: (leader, 1))
        setup = mock.Mock(contest=contests.Contest(""), seconds=1)
        with mock.patch("measuring.measurements.costs"):
            self.assertRaises(Crashed, turns.Contestant(setup, cluster, []).take_turn)

    def test_leader_has_a_core_of_its_own_if_there_are_two(self):
        for allowed, placed in (({4}, [4, 4, 4]), ({4, 6}, [4, 6, 6]), ({1, 2, 3, 4}, [1, 2, 3])):
            with mock.patch("os.sched_getaffinity", return_value=allowed):
                self.assertEqual(cores.of_members("split", 3), [{core} for core in placed])


class ContestsTest(unittest.TestCase):

    def test_text_sets_fields(self):
        contest = contests.parse("clients=8,log=disk,round_trip_ms=0.5")
        self.assertEqual((contest.clients, contest.log, contest.round_trip_ms), (8, "disk", 0.5))

    def test_wrong_text_is_refused(self):
        for text in ("client=8", "clients", "clients=0", "log=tape", "entry_bytes=4",
                     "queue=none", "entries=orders", "kind=slow_link", "sync_ms=1", "members=1",
                     "placement=any", "parallel=1"):
            with self.subTest(text), self.assertRaises(ValueError):
                contests.parse(text)


class EntryFilesTest(unittest.TestCase):

    def test_compressed_file_has_its_entries(self):
        with tempfile.NamedTemporaryFile(suffix=".xz") as file:
            file.write(lzma.compress(b"\2\0\0\0ab\0\0\0\0\1\0\0\0c"))
            file.flush()
            self.assertEqual(entry_files.sizes(entry_files.content(file.name)), [2, 0, 1])

    def test_other_format_is_refused(self):
        for data in (b"", b"\2\0\0\0a", b"\1\0\0\0ab", b"plain text"):
            with self.subTest(data), self.assertRaises(ValueError):
                entry_files.sizes(data)

    def test_generated_entries_exceed_the_history_of_a_stream(self):
        self.assertGreater(sum(entry_files.sizes(entry_files.content("objects"))), 4 << 20)


if __name__ == "__main__":
    unittest.main()
