#!/usr/bin/env python3
"""Tests that the reports of bench/report.py have the version and the benchmark's warnings."""

import collections
import json
import os
import re
import sys
import tempfile
import unittest
from typing import Any
from xml.etree import ElementTree

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "../../bench"))
sys.path.insert(0, os.path.dirname(os.path.realpath(__file__)))
import report  # noqa: E402
from stored_run import stored_run  # noqa: E402


def results_with(foreign_cores: float = 0.1, workload: dict[str, Any] | None = None,
                 **fields: Any) -> dict[str, Any]:
    """Returns the results of a run with one measurement, in which most numbers are 1."""
    def ones(**values: Any) -> dict[str, Any]:
        return collections.defaultdict(lambda: 1, values)

    workload = ones(**{"contestant": "hawser", "rate": 0, "storage": "COPIED", "entry_bytes": 64,
                       "max_entry_bytes": 64, **(workload or {})})
    metrics = ones(foreign_cores=foreign_cores)
    return ones(**{
        "version": "7.8.9", "commit": "unknown", "optimized": True, "hosts": [], "goal": ones(),
        "tls": False,
        "summary": [{"workload": workload, "median": metrics, "min": metrics, "max": metrics}],
        "measurements": [ones(workload=workload, usage=[ones(), ones()], latencies=[ones()])],
        **fields})


class ReportScriptTest(unittest.TestCase):

    def check(self, results: dict[str, Any], words: str, is_expected: bool = True) -> None:
        for text in (report.markdown(results), report.html_page([results])):
            self.assertEqual(is_expected, words in text, text)

    def test_report_names_the_version_and_only_a_known_commit(self) -> None:
        self.check(results_with(), "Hawser 7.8.9")
        self.check(results_with(), "unknown", is_expected=False)
        self.check(results_with(commit="abc1234"), "commit abc1234")

    def test_each_warning_appears_only_with_its_cause(self) -> None:
        for words, results in (("not reliable", results_with(foreign_cores=0.3)),
                               ("not valid", results_with(optimized=False)),
                               ("not those of RDMA", results_with(workload={"emulated": True}))):
            with self.subTest(words):
                self.check(results, words)
                self.check(results_with(), words, is_expected=False)

    def test_run_without_a_valid_measurement_has_its_reasons(self) -> None:
        left_out = [{**results_with()["measurements"][0], "left_out_because": "a cut"}]
        self.check(results_with(summary=[], measurements=[], left_out=left_out),
                   "Left out: 1 measurement of hawser, 64 B, depth 1: a cut")

    def test_each_contestant_has_its_link(self) -> None:
        for name, link in (("hawser", "Hawser over gRPC"), ("hawser_rdma_shared", "over RDMA"),
                           ("grpc_batch", "plain gRPC"), ("etcd", "plain TCP")):
            self.check(results_with(workload={"contestant": name}), link)

    def test_run_with_tls_has_no_plain_link(self) -> None:
        for name, link in (("hawser", "Hawser over gRPC with TLS"), ("tcp", "TCP with TLS"),
                           ("hawser_rdma", "RDMA with encryption"),
                           ("grpc_batch", "gRPC with TLS")):
            with self.subTest(name):
                results = results_with(workload={"contestant": name}, tls=True)
                self.check(results, link)
                self.check(results, "plain", is_expected=False)
                self.check(results_with(workload={"contestant": name}), link, is_expected=False)

    def test_option_rdma_security_decides_the_name_of_an_rdma_link(self) -> None:
        for value, tls, is_encrypted in (("trust_fabric", True, False), ("mac", True, False),
                                         ("aead", False, True)):
            workload = {"contestant": "hawser_rdma", "options": [f"rdma_security={value}"]}
            self.check(results_with(workload=workload, tls=tls), "encryption", is_encrypted)

    def test_column_without_a_value_is_omitted(self) -> None:
        results = results_with(workload={"emulated": True})
        for words in ("÷", "A ratio is", "bytes", "system calls"):
            self.check(results, words, is_expected=False)
        results = results_with()
        results["summary"][0]["p50_verdict"] = "not resolved"
        results["summary"][0]["median"]["system_calls_per_entry"] = 2
        for words in ("÷", "A ratio is", "bytes", "system calls"):
            self.check(results, words)

    def test_name_of_a_workload_has_its_groups(self) -> None:
        self.check(results_with(workload={"groups": 1000}), "depth 1, 1,000 groups")
        self.check(results_with(workload={"groups": 1}), "1 groups", is_expected=False)

    def test_report_of_the_overview_has_its_verdict(self) -> None:
        verdict = "Against plain TCP, Hawser won 2 and lost 3 of 5 workloads."
        self.check(results_with(overview_verdict=[verdict]), verdict)

    def test_report_says_what_has_limited_the_streams(self) -> None:
        results = results_with()
        for limit, words in (("window 92 %", "hawser was limited by: window 92 %"),
                             ("nothing", "hawser: messages almost never waited")):
            results["summary"][0]["limited_by"] = ""
            self.check(results, words[:15], is_expected=False)
            results["summary"][0]["limited_by"] = limit
            self.check(results, words)

    def test_links_can_wrap_and_each_cell_names_its_column(self) -> None:
        page = report.html_page([stored_run(["hawser", "tcp"])])
        self.assertIn('<td class=words data-column="link">TCP with TLS</td>', page)
        self.assertIn('<td data-column="entries/s">1234567</td>', page)

    def test_texts_of_plots_fit_a_desktop_and_a_phone_without_overlaps(self) -> None:
        names = [f"hawser_rdma_shared{number}" for number in range(20)]
        rates = [digit * 10 ** power for power in range(3, 7) for digit in (1, 2, 5)]
        widths = set()
        for svg in re.findall("<svg.*?</svg>", report.html_page([stored_run(names, rates)]), re.S):
            plot = ElementTree.fromstring(svg)
            width, height = map(int, plot.attrib["viewBox"].split()[2:])
            widths.add(width)
            boxes: list[tuple[float, float, float]] = []
            for text in filter(lambda each: each.text, plot.findall("{*}text")):
                length = 7 * len(text.text or "")
                shift = {"start": 0, "middle": 0.5, "end": 1}[text.get("text-anchor", "start")]
                x, y = float(text.get("x", 0)) - shift * length, float(text.attrib["y"])
                self.assertTrue(0 <= x <= width - length and y <= height, text.text)
                self.assertFalse(any(x < right and left < x + length and abs(y - line) < 12
                                     for left, right, line in boxes), text.text)
                boxes.append((x, x + length, y))
            lines = {(each.get("stroke"), each.get("stroke-dasharray"))
                     for each in plot.findall("{*}polyline")}
            self.assertEqual(len(lines), len(names))
        self.assertEqual(widths, {360, 900})

    def test_page_begins_with_the_fastest_contestant_of_each_link(self) -> None:
        results = results_with()
        results["summary"] = []
        for name, p50_us in (("hawser", 30), ("hawser_poll", 20), ("hawser_rdma", 5)):
            one = results_with(workload={"contestant": name, "depth": 1})
            one["summary"][0]["median"]["p50_us"] = p50_us
            results["summary"] += one["summary"]
        self.assertEqual([row[1:3] for row in report.summary_table(results)[1]],
                         [["Hawser over RDMA", "hawser_rdma"], ["Hawser over gRPC", "hawser_poll"]])
        self.assertIn("</h1><h2>Summary</h2><table>", report.html_page([results_with()]))

    def test_open_loop_of_the_overview_does_not_count_as_a_busy_machine(self) -> None:
        results = results_with(foreign_cores=1, workload={"overview": {"name": "x"}, "rate": 100})
        self.check(results, "not reliable", is_expected=False)

    def test_markup_in_a_result_stays_text(self) -> None:
        marked = "<zz>[a](b)|"
        host = collections.defaultdict(lambda: marked)
        results = results_with(workload={"overview": {"name": marked}, "contestant": marked},
                               hosts=[host], command=f"`{marked}", error=marked, reference=marked,
                               overview_verdict=[marked])
        self.assertNotIn("<zz>", report.html_page([results]))
        markdown = report.markdown(results)
        self.assertIn(r"\<zz>\[a](b)\|", markdown)
        self.assertNotRegex(markdown, r"(?<!\\)[<\[`]|\(b\)\|")

    def test_control_characters_of_a_file_are_replaced(self) -> None:
        file = self.enterContext(tempfile.NamedTemporaryFile("w", encoding="utf-8"))
        json.dump({**stored_run(["tcp"]), "command": "µ\x1b[2J\n\x9b"}, file)
        file.flush()
        self.assertEqual(report.read(file.name)["command"], "µ?[2J??")

    def test_name_of_a_contestant_does_not_choose_a_directory(self) -> None:
        directory = self.enterContext(tempfile.TemporaryDirectory())
        report.write_hgrm([results_with(workload={"contestant": "a/b"})], directory)
        self.assertEqual(os.listdir(directory), ["1-64B-depth1-a-b.hgrm"])


if __name__ == "__main__":
    unittest.main()
