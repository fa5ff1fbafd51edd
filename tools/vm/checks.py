#!/usr/bin/env python3
"""Builds all tests tagged "rdma-vm" and runs them in the virtual machine of tools/rdma_vm.

    tools/vm/checks.py [--cases FILE] [--built FILE] [--config CONFIG] [TARGET...]

tools/test runs this program as one of its steps. Writes the result of each test case to the FILE of
--cases as a JSON list. Creates the FILE of --built when it needs Bazel no longer. If the virtual
machine cannot run on this host, all tests are reported as skipped. The tests also have the tag
"manual", so that `bazel test //...` does not run them.
"""

import argparse
import functools
import json
import os
import subprocess
import sys
import tempfile
from dataclasses import asdict
from typing import Callable, TypeVar

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import guest_kernel  # noqa: E402
import machine  # noqa: E402
import binaries  # noqa: E402
from bazel_events import Case  # noqa: E402

_ALL_TARGETS = 'attr(tags, "\\brdma-vm\\b", kind("cc_test rule", //tests/...))'
_TEST_SECONDS_MAX = 600
_Result = TypeVar("_Result")


def say(text):
    print(f"rdma_vm: {text}", file=sys.stderr, flush=True)


def bazel(*arguments):
    """Runs Bazel and returns the lines of its stdout. Raises an exception if it fails."""
    return subprocess.run(["bazel", *arguments], check=True, stdout=subprocess.PIPE,
                          text=True).stdout.splitlines()


def with_second_boot(run: Callable[[], _Result]) -> _Result:
    """Calls `run`, and once more if the guest did not boot. A test that began is not repeated."""
    try:
        return run()
    except machine.NotStarted as reason:
        say(f"booting again, because {reason}")
        return run()


def run_targets(targets, options, built):
    """Builds the targets with Bazel's `options`, runs them, and returns all test cases.

    Creates the file `built`, unless it is None, after the build.
    """
    quiet = ["--color=no", "--curses=no", "--show_progress_rate_limit=20"]
    bazel("build", "--keep_going", *options, *quiet, "--", *targets)
    outputs = bazel("info", *options, "bazel-bin")[0]
    if built:
        with open(built, "w", encoding="utf-8"):
            pass
    settings = machine.Settings(timeout_s=_TEST_SECONDS_MAX, ports=4)
    kernel = guest_kernel.find_kernel(say)
    cases = []
    with tempfile.TemporaryDirectory(prefix="hawser-rdma-vm-checks.") as scratch:
        for target in targets:
            binary = os.path.join(outputs, target.lstrip("/").replace(":", "/"))
            try:
                result = with_second_boot(functools.partial(
                    binaries.run_binary, kernel, settings, binary, target, scratch, say))
            except machine.NotStarted as reason:
                if not cases:
                    raise
                cases.append(Case(target, "failed", str(reason).splitlines()[0]))
                continue
            binaries.report(target, result)
            cases += result.cases
    return cases


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--cases", metavar="FILE")
    parser.add_argument("--built", metavar="FILE")
    parser.add_argument("--config", help="Bazel's --config; without it, the default build is used")
    parser.add_argument("targets", nargs="*", metavar="TARGET")
    arguments = parser.parse_args()
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    targets = arguments.targets
    try:
        targets = targets or sorted(bazel("query", "--color=no", "--noshow_progress",
                                          _ALL_TARGETS))
        cases = run_targets(targets, [f"--config={arguments.config}"] if arguments.config else [],
                            arguments.built)
    except subprocess.CalledProcessError as failure:
        say(str(failure))
        return 1
    except guest_kernel.Unavailable as reason:
        say(f"cannot run: {reason}")
        first = str(reason).splitlines()[0]
        cases = [Case(target, "skipped", first) for target in targets]
    if arguments.cases:
        with open(arguments.cases, "w", encoding="utf-8") as file:
            json.dump([asdict(case) for case in cases], file)
    return 1 if any(case.outcome == "failed" for case in cases) else 0


if __name__ == "__main__":
    sys.exit(main())
