"""Tests the parts of compare.py that decide whether its figures are right."""

import lzma
import tempfile
import unittest

from measuring import contests, entry_files, results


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
        figures = results.figures_of_times([0, 1000] * 100 + [1000, 50000] * 100, clients=100)
        self.assertEqual(figures["per_s"], 100000)

    def test_table_has_ratios_within_rounds_and_counts_failed_runs(self):
        rounds = [{"hawser": ours and {"rate": ours}, "own": {"rate": own}}
                  for ours, own in ((10, 5), (20, 40), (90, 30), (None, 35), (None, 36))]
        columns = [results.median("ours", "hawser", "rate"), results.median("own", "own", "rate"),
                   results.ratio("ratio", "hawser", "rate"),
                   results.ratio("without values", "tuned", "rate"),
                   results.failed_runs("lost", ["hawser", "own", "tuned"])]
        self.assertEqual(results.table(columns, {"row": rounds}).splitlines(), [
            "| contest | ours | own | ratio | lost |", "|---|--:|--:|--:|--:|",
            "| row | 20 | 35 | 2.00 | 2, 0, 0 |"])


class ContestsTest(unittest.TestCase):

    def test_text_sets_fields(self):
        contest = contests.parse("clients=8,log=disk,round_trip_ms=0.5")
        self.assertEqual((contest.clients, contest.log, contest.round_trip_ms), (8, "disk", 0.5))

    def test_wrong_text_is_refused(self):
        for text in ("client=8", "clients", "clients=0", "log=tape", "entry_bytes=4",
                     "queue=none", "entries=orders", "kind=slow_link"):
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
