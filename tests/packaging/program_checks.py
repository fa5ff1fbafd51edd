"""Checks of the installed programs other than hawserctl, for each way to install them."""

import glob
import json
import tempfile
import unittest

import installed

# A flag of each program.
FLAGS = {"hawser-bench": "--hosts", "hawser-kv": "--patience_seconds",
         "hawser-streamdump": "--frames"}


def check_programs(test: unittest.TestCase, prefix: str) -> None:
    """Reads the man pages, runs the benchmark on both links, and prints what it has recorded."""
    for name, flag in FLAGS.items():
        (page,) = glob.glob(f"{prefix}/share/man/man1/{name}.1*")
        text = installed.run(["groff", "-man", "-Tascii", "-P-cbou"],
                             input=installed.run(["zcat", "--force", page]))
        test.assertRegex(text, rf"(?m)^ +{flag}\b")
        test.assertRegex(installed.run([f"{prefix}/bin/{name}", "--version"]), rf"^{name} \d+\.\d")
    test.assertIn("--patience_seconds", installed.run([f"{prefix}/bin/hawser-kv", "--help"]))
    with tempfile.TemporaryDirectory() as directory:
        installed.run([f"{prefix}/bin/hawser-bench", "--contestants=hawser", "--entries=100",
                       "--depth=1", "--rounds=1", "--followers=1", f"--record={directory}",
                       "--allow_debug_build"], cwd=directory, timeout=120)
        table = installed.run([f"{prefix}/bin/hawser-card", "run", "card",
                               f"{prefix}/bin/hawser-bench", "--contestants=hawser_rdma",
                               "--entries=100", "--depth=1", "--rounds=1", "--allow_debug_build",
                               "--json=run.json"], cwd=directory, timeout=120)
        test.assertIn("| hawser_rdma (emulated) |", table)
        page = installed.run([f"{prefix}/share/hawser/bench/report.py", "--html=/dev/stdout",
                              "run.json"], cwd=directory)
        test.assertRegex(page, r"Hawser \d+\.\d")
        test.assertIn("The emulated card", page)
        dump = "".join(installed.run([f"{prefix}/bin/hawser-streamdump", path])
                       for path in glob.glob(f"{directory}/**/*.sent", recursive=True))
    messages = map(json.loads, dump.splitlines())
    test.assertGreaterEqual(sum(len(message["entries"]) for message in messages), 100)
