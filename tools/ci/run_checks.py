#!/usr/bin/env python3
"""Runs the checks and tests of tools/test and counts the results.

Each step is one command. Steps with tests count each test case: `bazel test` steps read the cases
from test.xml files, and the step in the virtual machine writes a list of cases. Any other step
counts as one check. A test that was not built and a step that was killed count as failures.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from dataclasses import dataclass, field

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
import bazel_events  # noqa: E402

BAZEL_OUTPUT = ["--color=no", "--curses=no", "--show_progress_rate_limit=20", "--keep_going"]

THREADED_TESTS = [
    "//tests/admin:status_poller_test", "//tests/integration/...",
    # The libraft adapter runs on one thread; only this test of it uses several.
    "-//tests/integration/libraft/...",
    "//tests/adapters/libraft:raft_io_loop_test",
    "//tests/sketches/...", "//tests/transport/link/...",
    # The simulated NIC and the nodes that use it run on one thread.
    "-//tests/transport/link/rdma/...",
    # These parts of links start no thread and share nothing.
    *(f"-//tests/transport/link{name}_test" for name in (
        ":address", ":path_table", "/grpc:data_streams", "/grpc:frames_reader",
        "/grpc:grpc_status", "/grpc:handshake_queue", "/grpc:http2_session", "/grpc:output_queue",
        "/recording:recording", "/security:certificates", "/security:identity")),
    "//tests/transport:ownership_test", "//tests/transport:payload_pool_test",
    "//tests/transport:transport_test", "//tests/transport/calls:transport_calls_test",
    "//tests/transport/memory:message_pool_test", "//tests/transport/node/...",
    "//tests/transport/stream:admission_control_test",
    "//tests/transport/wire:fragment_joiner_test",
]

# Tags of the tests that run on the optimized build. Tests tagged "optimized" are meaningful only
# there. Tests tagged "counts" check counts that sanitizers change or run many more cases without
# sanitizers, and also run with sanitizers.
# Tests tagged "once" check the source tree or tools, so their results do not depend on the build.
OPTIMIZED_TAGS = "once,optimized,counts"

# A step that takes longer is killed and counts as a failure.
STEP_SECONDS_MAX = 30 * 60


@dataclass
class Step:
    """A command, and how its results are counted."""
    name: str
    command: list
    is_test: bool = False
    # True if the command is tools/vm/checks.py. It runs beside the steps after it as soon as
    # its programs are built, because the virtual machine leaves half of a machine with two cores
    # unused.
    is_rdma_vm: bool = False
    # Why the command cannot run on this machine, if it cannot.
    skip_reason: str = ""


@dataclass
class Totals:
    """The number of passed cases, and lines for failed and skipped cases."""
    passed: int = 0
    failed: list = field(default_factory=list)
    skipped: list = field(default_factory=list)

    def add(self, step_name, cases):
        self.passed += sum(1 for case in cases if case.outcome == "passed")
        for case in cases:
            if case.outcome == "failed":
                self.failed.append(f"{step_name}: {case.name}: {case.reason}")
            elif case.outcome == "skipped":
                self.skipped.append(f"{step_name}: {case.name}: {case.reason}")


def files_of_git(*patterns):
    listing = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *patterns],
        check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return [path for path in listing if os.path.isfile(path)]


def shell_scripts():
    def is_bash(path):
        with open(path, "rb") as file:
            first = file.readline(80)
        return first.startswith(b"#!/bin/bash") or b"shellcheck shell=" in first
    return [path for path in files_of_git(".ci", "tools", "tests", "build_defs", "*.sh")
            if is_bash(path)]


def needs_version_14(program: str) -> str:
    """Returns why a tool of Clang is skipped, or "". Other versions have other findings."""
    if not shutil.which(program):
        return ""
    output = subprocess.run([program, "--version"], check=True, stdout=subprocess.PIPE,
                            text=True).stdout
    version = output.partition("version ")[2].partition(".")[0]
    return "" if version == "14" else f"needs version 14, which Debian 12 has; this is {version}"


def clang_format():
    program = shutil.which("clang-format-14") or "clang-format"
    return Step("clang-format",
                [program, "--dry-run", "--Werror", *files_of_git("*.cc", "*.h", "*.proto")],
                skip_reason=needs_version_14(program))


def go_and_rust_formats() -> list[Step]:
    """Returns checks of all Go and Rust files, including those that no test builds."""
    # gofmt exits with 0 if it lists a file.
    gofmt = ["bash", "-o", "pipefail", "-c", 'gofmt -l "$@" | { ! grep .; }', "-"]
    rustfmt = ["rustfmt", "--check", "--edition=2021", "--config-path=adapters/rust"]
    return [Step(name, [*command, *files_of_git(pattern)],
                 skip_reason="" if shutil.which(name) else f"{name} is not installed")
            for name, command, pattern in (("gofmt", gofmt, "*.go"), ("rustfmt", rustfmt, "*.rs"))]


def python_checks():
    """Returns a linter for all Python files, and a type checker for those of the product."""
    # The distribution's packages install the checkers for this interpreter. A newer one can come
    # first in PATH.
    python = "/usr/bin/python3"
    files = files_of_git("*.py")
    checks = [Step("flake8", [python, "-m", "flake8", "--max-line-length=100", *files])]
    # Two directories can have modules with the same name.
    for directory in sorted({os.path.dirname(path) for path in files}):
        if not directory.startswith("tests"):
            modules = [path for path in files if os.path.dirname(path) == directory]
            checks.append(Step(f"types of {directory}", [
                python, "-m", "mypy", "--cache-dir=/dev/null", "--ignore-missing-imports",
                *modules]))
    return checks


def bazel_build(name, config, *targets):
    return Step(name, ["bazel", "build", f"--config={config}", *BAZEL_OUTPUT, "--", *targets])


def bazel_test(name, *options, targets=("//...",)):
    return Step(name, ["bazel", "test", *options, *BAZEL_OUTPUT, "--", *targets], is_test=True)


def sanitizer_tests(config, *targets):
    return bazel_test(f"tests with {config}", f"--config={config}", "--build_tests_only",
                      "--test_tag_filters=-once,-optimized", targets=targets)


def steps_to_run(how_much):
    """Returns the steps for `how_much`: "quick", "all", or None for the default."""
    style = [
        Step("shellcheck", ["shellcheck", "-x", *shell_scripts()]),
        clang_format(),
        *go_and_rust_formats(),
        *python_checks(),
    ]
    rdma_vm = Step("rdma-vm", ["tools/vm/checks.py", "--config=opt"], is_rdma_vm=True)
    clang_tidy = Step("clang-tidy of the last changes", ["tools/ci/clang_tidy_changed.py"],
                      skip_reason=needs_version_14("clang-tidy"))
    if how_much == "quick":
        return [*style, bazel_test("tests", "--config=opt"), rdma_vm, clang_tidy]
    # Most tests run with sanitizers, which also keep assertions enabled.
    steps = [
        *style,
        bazel_build("optimized build", "opt", "//...", "-//tests/..."),
        # Begins early, so that no core is idle while its last tests run.
        rdma_vm,
        bazel_test("tests of the optimized build", "--config=opt", "--build_tests_only",
                   f"--test_tag_filters={OPTIMIZED_TAGS}"),
        # This configuration uses clang, which also checks the thread annotations.
        sanitizer_tests("asan-ubsan", "//tests/..."),
        # Tests with a single thread cannot have data races.
        sanitizer_tests("tsan", *THREADED_TESTS),
        clang_tidy,
    ]
    if how_much == "all":
        steps.append(bazel_build("fuzzers build", "fuzz", "//tests/fuzz/..."))
        # Leaves out tests and tools, because the whole tree takes over 20 minutes on two cores.
        steps.append(bazel_build("clang-tidy of the product", "clang-tidy",
                                 "//adapters/...", "//admin/...", "//base/...", "//codec/...",
                                 "//raftpb/...", "//transport/..."))
    return steps


def run_command(command, seconds_max):
    """Runs the command. Returns its exit code, or None if it took too long and was killed."""
    try:
        with subprocess.Popen(command) as process:
            try:
                return process.wait(timeout=seconds_max)
            except subprocess.TimeoutExpired:
                process.terminate()
                try:
                    process.wait(timeout=30)
                except subprocess.TimeoutExpired:
                    process.kill()
                return None
            except KeyboardInterrupt:
                process.wait()
                raise
    except FileNotFoundError:
        print(f"{command[0]}: not found", flush=True)
        return 127


def run_step(step, scratch):
    """Runs the step and returns its cases."""
    if step.skip_reason:
        return [bazel_events.Case(step.name, "skipped", step.skip_reason)]
    command = list(step.command)
    events = os.path.join(scratch, "events.json")
    if step.is_test:
        if os.path.exists(events):
            os.remove(events)
        command[2:2] = [f"--build_event_json_file={events}"]
    code = run_command(command, STEP_SECONDS_MAX)
    reason = reason_of(code)
    if not step.is_test:
        outcome = "passed" if code == 0 else "failed"
        return [bazel_events.Case(step.name, outcome, reason)]
    cases = bazel_events.read_cases(events)
    if code != 0 and not any(case.outcome == "failed" for case in cases):
        cases.append(bazel_events.Case("bazel test", "failed", reason))
    return cases


def reason_of(code):
    return f"killed after {STEP_SECONDS_MAX} s" if code is None else f"exit code {code}"


class RdmaVmStep:
    """The step in the virtual machine, which runs on a thread of its own."""

    def __init__(self, step, scratch):
        self.step = step
        self.listed = os.path.join(scratch, "rdma_vm_cases.json")
        self.built = os.path.join(scratch, "rdma_vm_built")
        self.code = None
        self.thread = threading.Thread(target=self._run)
        self.thread.start()
        # Bazel runs one command at a time, so the next step can only begin after the build.
        while self.thread.is_alive() and not os.path.exists(self.built):
            self.thread.join(timeout=0.2)

    def _run(self):
        self.code = run_command([*self.step.command, "--cases", self.listed,
                                 "--built", self.built], STEP_SECONDS_MAX)

    def cases(self):
        """Waits until the step has ended and returns its cases."""
        self.thread.join()
        if not os.path.exists(self.listed):
            return [bazel_events.Case(self.step.name, "failed", reason_of(self.code))]
        with open(self.listed, encoding="utf-8") as file:
            return [bazel_events.Case(**case) for case in json.load(file)]


def minutes(seconds):
    return f"{int(seconds) // 60}m{int(seconds) % 60:02d}s"


def summarize(totals, seconds):
    print(f"== all steps took {minutes(seconds)}")
    for title, lines in (("skipped", totals.skipped), ("FAILED", totals.failed)):
        for line in lines:
            print(f"{title}: {line}")
    print(f"{totals.passed} passed, {len(totals.failed)} failed, {len(totals.skipped)} skipped",
          flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    how_much = parser.add_mutually_exclusive_group()
    how_much.add_argument("--quick", action="store_const", dest="how_much", const="quick",
                          help="run only style checks and the tests of the optimized build")
    how_much.add_argument("--all", action="store_const", dest="how_much", const="all",
                          help="also run clang-tidy on the whole product, and build the fuzzers")
    parser.add_argument("--list", action="store_true",
                        help="list the steps without running them")
    arguments = parser.parse_args()
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    steps = steps_to_run(arguments.how_much)
    if arguments.list:
        for step in steps:
            print(f"{step.name}: {' '.join(step.command)[:160]}")
        return 0

    totals = Totals()
    scratch = tempfile.mkdtemp(prefix="hawser-test-")
    started = time.monotonic()

    def count(step, cases, since):
        totals.add(step.name, cases)
        bad = sum(1 for case in cases if case.outcome == "failed")
        print(f"== {step.name}: {'FAILED' if bad else 'ok'}, {len(cases)} run, "
              f"{minutes(time.monotonic() - since)}", flush=True)

    rdma_vm = None
    try:
        for number, step in enumerate(steps, 1):
            print(f"== step {number} of {len(steps)}: {step.name}", flush=True)
            step_started = time.monotonic()
            if step.is_rdma_vm:
                rdma_vm, rdma_vm_started = RdmaVmStep(step, scratch), step_started
            else:
                count(step, run_step(step, scratch), step_started)
        if rdma_vm is not None:
            count(rdma_vm.step, rdma_vm.cases(), rdma_vm_started)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        return 130
    finally:
        shutil.rmtree(scratch, ignore_errors=True)
    summarize(totals, time.monotonic() - started)
    return 1 if totals.failed else 0


if __name__ == "__main__":
    sys.exit(main())
