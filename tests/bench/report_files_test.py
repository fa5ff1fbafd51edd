#!/usr/bin/env python3
"""Tests what bench/report.py does with files that it cannot read or write."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from typing import Any, Iterator

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path[:0] = [str(HERE), str(HERE.parents[1] / "bench")]
import report  # noqa: E402
from stored_run import stored_run  # noqa: E402

RUN = json.dumps(stored_run(["hawser", "tcp"], rates=(1000, 2000)))


def damaged(value: Any) -> Iterator[Any]:
    """Yields copies of a JSON value in which one part is missing or replaced."""
    yield from (None, "x", 0, -1, 10 ** 400, float("nan"), [], {})
    if isinstance(value, dict):
        for key in value:
            yield {other: value[other] for other in value if other != key}
            yield from ({**value, key: each} for each in damaged(value[key]))
    elif isinstance(value, list) and value:
        yield value[:1]
        yield from ([each, *value[1:]] for each in damaged(value[0]))


class ReportFilesTest(unittest.TestCase):

    def setUp(self) -> None:
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.directory / "run.json"
        self.file.write_text(RUN, encoding="utf-8")

    def run_report(self, *arguments: str, output: Any = subprocess.PIPE,
                   **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, report.__file__, *arguments], cwd=self.directory,
                              encoding="utf-8", stdout=output, stderr=subprocess.PIPE, check=False,
                              env={**os.environ, **variables})

    def check_refused(self, words: str, *arguments: str, output: Any = subprocess.PIPE) -> None:
        done = self.run_report(*arguments, output=output)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, rf"\Areport.py: .*{words}.*\n\Z")

    def test_unreadable_file_gets_one_line(self) -> None:
        self.check_refused("cannot read missing.json: No such file", "run.json", "missing.json")
        self.check_refused("cannot read .: Is a directory", ".")

    def test_unusable_content_gets_one_line_and_no_page(self) -> None:
        failed = {**json.loads(RUN), "summary": [], "measurements": [], "error": "a crash"}
        for words, text in (("is empty; .* first round", ""),
                            ("its run has failed: a crash", json.dumps(failed)),
                            ("is not JSON", "| a table |"), ("is not JSON", "\x89PNG\xff"),
                            ("is not JSON", "[" * 100_000), ("is truncated", RUN[:500]),
                            ("is not a result", "[]"), ("is not a result", "null"),
                            ("this version", '{"benchmark": "replicate", "schema_version": 1}'),
                            (r"summary\[0\].median.p99_us is missing", RUN.replace("p99_us", "x"))):
            with self.subTest(words, text=text[:20]):
                self.file.write_text(text, encoding="latin-1")
                self.check_refused(words, "--html=page.html", "run.json")
                self.assertEqual(os.listdir(self.directory), ["run.json"])

    def test_file_in_an_encoding_of_windows_is_read(self) -> None:
        expected = self.run_report("run.json").stdout
        self.assertIn("| tcp |", expected)
        for encoding in ("utf-8", "utf-16-le", "utf-16-be"):
            with self.subTest(encoding):
                self.file.write_text(f"\ufeff{RUN}\r\n", encoding=encoding)
                self.assertEqual(self.run_report("run.json").stdout, expected)

    def test_each_damaged_field_gets_a_report_or_a_refusal(self) -> None:
        run = stored_run(["hawser"], rates=(1000, 2000))
        run["left_out"] = [{"workload": run["summary"][0]["workload"], "left_out_because": "a cut"}]
        for each in damaged(run):
            self.file.write_text(json.dumps(each), encoding="utf-8")
            with contextlib.suppress(SystemExit):
                results = report.read(self.file)
                report.markdown(results)
                report.html_page([results])
                report.write_hgrm([results], self.directory)

    def test_measurement_without_a_commit_gets_a_report(self) -> None:
        run = stored_run(["hawser"])
        run["measurements"][0].update(appended=0, latencies=[])
        self.file.write_text(json.dumps(run), encoding="utf-8")
        self.assertIn("<table>", self.run_report("--html=/dev/stdout", "run.json").stdout)
        self.check_refused("needs a result with latencies", "--hgrm=out", "run.json")

    def test_unwritable_output_gets_one_line(self) -> None:
        for words, flag in (("no/page.html: its directory does not exist", "--html=no/page.html"),
                            ("no/plot.svg: its directory does not exist", "--svg=no/plot.svg"),
                            ("Is a directory", "--html=."), ("No space left", "--html=/dev/full"),
                            ("run.json looks like a result", "--html=run.json"),
                            ("cannot create the directory run.json", "--hgrm=run.json")):
            with self.subTest(flag):
                self.check_refused(words, flag, "run.json")
        with open("/dev/full", "wb") as full:
            self.check_refused("standard output: No space left", "run.json", output=full)

    def test_result_with_any_name_is_not_overwritten(self) -> None:
        other = self.file.with_name("result")
        other.write_bytes(self.file.read_bytes())
        self.check_refused("result looks like a result", "--html=result", "result")
        self.check_refused("result looks like a result", "--svg=result", "run.json")
        self.assertEqual(self.file.read_bytes(), other.read_bytes())

    def test_closed_pipe_gets_no_message(self) -> None:
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        self.assertEqual(self.run_report("run.json", output=writer).stderr, "")

    def test_markdown_is_utf8_in_each_locale(self) -> None:
        self.assertIn("p50 µs", self.run_report("run.json", PYTHONIOENCODING="ascii").stdout)


if __name__ == "__main__":
    unittest.main()
