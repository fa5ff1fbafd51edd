#!/usr/bin/env python3
"""Builds all tests tagged "rdma-vm" and runs them in virtual machines of tools/rdma_vm.

    tools/vm/checks.py [--cases FILE] [--config CONFIG] [TARGET...]
    tools/vm/checks.py --list

`tools/test rdma` runs this program. The tests share two machines, which run at the same time. Tests
that also have the tag "own-machine" run on the host, because they start machines themselves. If no
machine can run on this host, all tests are reported as skipped. The tests also have the tag
"manual", so that `bazel test //...` does not run them.
"""

import argparse
import collections
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from dataclasses import asdict

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import binaries  # noqa: E402
import guest_kernel  # noqa: E402
import machine  # noqa: E402
import qemu  # noqa: E402
from bazel_events import Case  # noqa: E402

_MACHINES_MAX = 2
_TEST_SECONDS_MAX = 300


def say(text):
    print(f"rdma_vm: {text}", file=sys.stderr, flush=True)


def bazel(*arguments):
    """Runs Bazel and returns the lines of its stdout. Raises an exception if it fails."""
    return subprocess.run(["bazel", *arguments], check=True, stdout=subprocess.PIPE,
                          text=True).stdout.splitlines()


def tests_with(attribute: str, word: str) -> list[str]:
    """Returns the labels of the tests that have `word` in an attribute."""
    return sorted(bazel("query", "--color=no", "--noshow_progress", "--ui_event_filters=-info",
                        f'attr({attribute}, "\\b{word}\\b", tests(//tests/...))'))


def build(targets: list[str], options: list[str]) -> dict[str, str]:
    """Builds the targets with Bazel's `options`, and returns the path of each program."""
    quiet = ["--color=no", "--curses=no", "--show_progress_rate_limit=20"]
    bazel("build", "--keep_going", *options, *quiet, "--", *targets)
    directory = bazel("info", *options, "bazel-bin")[0]
    return {target: os.path.join(directory, target.lstrip("/").replace(":", "/"))
            for target in targets}


class TestQueue:
    """Runs tests in their order, each in the next machine that is free.

    Each machine has a thread, which starts a guest when it first needs one.
    """

    def __init__(self, programs: dict[str, str], on_host: list[str]):
        self._waiting = collections.deque(programs.items())
        self._on_host = on_host
        self._kernel = guest_kernel.find_kernel(say)
        # Protects the output and the members below.
        self._lock = threading.Lock()
        self._cases: dict[str, list[Case]] = {}
        self._unavailable = ""

    def run(self) -> list[Case]:
        """Returns the cases of all tests."""
        targets = sorted(target for target, _ in self._waiting)
        count = min(_MACHINES_MAX, len(os.sched_getaffinity(0)))
        # The threads are daemons, so that a signal ends the program and its machines at once.
        threads = [threading.Thread(target=self._serve, daemon=True) for _ in range(count)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        outcome = "skipped" if self._unavailable else "failed"
        reason = self._unavailable or "tools/vm/checks.py failed"
        return [case for target in targets
                for case in self._cases.get(target, [Case(target, outcome, reason)])]

    def _serve(self) -> None:
        with tempfile.TemporaryDirectory(prefix="hawser-rdma-vm-checks.") as scratch:
            settings = qemu.Settings(ports=4, write=[os.path.realpath(scratch)])
            with machine.Machine(self._kernel, settings, say) as vm:
                while not self._unavailable:
                    try:
                        target, program = self._waiting.popleft()
                    except IndexError:
                        return
                    self._run_test(vm, target, program, scratch)

    def _run_test(self, vm: machine.Machine, target: str, program: str, scratch: str) -> None:
        place = binaries.Host() if target in self._on_host else vm
        # Boots once more if the guest did not start. A test that has begun is not repeated.
        for _ in range(2):
            try:
                result = binaries.run_binary(place, program, target, scratch, _TEST_SECONDS_MAX)
            except machine.NotStarted as failure:
                say(f"cannot start a machine for {target}: {failure}")
                reason = str(failure).splitlines()[0]
                continue
            with self._lock:
                binaries.report(target, result)
                self._cases[target] = result.cases
            return
        with self._lock:
            if vm.boots:
                self._cases[target] = [Case(target, "failed", reason)]
            else:
                self._unavailable = reason


def run_targets(targets: list[str], options: list[str]) -> list[Case]:
    """Builds and runs the targets."""
    on_host = tests_with("tags", "own-machine")
    # Large tests start first, so that the machines finish at about the same time.
    large = tests_with("size", "large")
    programs = build(sorted(targets, key=lambda target: target not in large), options)
    try:
        return TestQueue(programs, on_host).run()
    except guest_kernel.Unavailable as reason:
        say(f"cannot run: {reason}")
        return [Case(target, "skipped", str(reason).splitlines()[0]) for target in targets]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--cases", metavar="FILE", type=os.path.abspath,
                        help="write the result of each test case to FILE, as a JSON list")
    parser.add_argument("--config", help="Bazel's --config; without it, the default build is used")
    parser.add_argument("--list", action="store_true", help="only print the labels of the tests")
    parser.add_argument("targets", nargs="*", metavar="TARGET")
    arguments = parser.parse_args()
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    # Exits normally on a signal, so that temporary directories are removed.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    try:
        targets = arguments.targets or tests_with("tags", "rdma-vm")
        if arguments.list:
            print("\n".join(targets))
            return 0
        cases = run_targets(targets, [f"--config={arguments.config}"] if arguments.config else [])
    except subprocess.CalledProcessError as failure:
        say(str(failure))
        return 1
    except KeyboardInterrupt:
        return 130
    if arguments.cases:
        with open(arguments.cases, "w", encoding="utf-8") as file:
            json.dump([asdict(case) for case in cases], file)
    return 1 if any(case.outcome == "failed" for case in cases) else 0


if __name__ == "__main__":
    sys.exit(main())
