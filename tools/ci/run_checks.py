#!/usr/bin/env python3
"""Runs the steps of tools/test and counts their results.

A step with tests counts each test case, and any other step counts as one check. A test that was not
built and a step that was killed count as failures.
"""

import argparse
import collections
import json
import os
import subprocess
import sys
import tempfile
import textwrap
import time
from dataclasses import asdict
from typing import Optional

import bazel_events
import parts
from bazel_events import Case
from results import Results, minutes
from steps import Kind, Step, needs_version_14, steps_of
from workspace_status import NOT_IN_VIRTUAL_MACHINE, machine_digest, source_digest

# A step that takes longer is killed and counts as a failure. For a release, one step runs several
# tests in turn that may take an hour each.
STEP_SECONDS_MAX = 3 * 60 * 60


def end(process: subprocess.Popen) -> None:
    process.terminate()
    try:
        process.wait(timeout=30)
    except subprocess.TimeoutExpired:
        process.kill()


def wait_for(process: subprocess.Popen) -> Optional[int]:
    """Returns the exit code of the process, or None if it took too long and was killed."""
    try:
        return process.wait(timeout=STEP_SECONDS_MAX)
    except subprocess.TimeoutExpired:
        end(process)
        return None
    except KeyboardInterrupt:
        process.wait()
        raise


def run_command(command: list[str]) -> Optional[int]:
    try:
        with subprocess.Popen(command) as process:
            return wait_for(process)
    except FileNotFoundError:
        print(f"{command[0]}: not found", flush=True)
        return 127


def reason_of(code: Optional[int]) -> str:
    return f"killed after {STEP_SECONDS_MAX} s" if code is None else f"exit code {code}"


def run_bazel_test(step: Step, scratch: str, results: Results) -> list[Case]:
    events = os.path.join(scratch, "events.json")
    code = run_command([*step.command[:2], f"--build_event_json_file={events}", *step.command[2:]])
    cases = bazel_events.read_cases(events)
    results.add_times(step.name, bazel_events.read_seconds(events))
    if code != 0 and not any(case.outcome == "failed" for case in cases):
        cases.append(Case("bazel test", "failed", reason_of(code)))
    return cases


def read_cases(path: str) -> list[Case]:
    with open(path, encoding="utf-8") as file:
        return [Case(**case) for case in json.load(file)]


def run_in_vm(step: Step, scratch: str, results: Results) -> list[Case]:
    listed = os.path.join(scratch, "cases.json")
    code = run_command([*step.command, "--cases", listed])
    cases = read_cases(listed) if os.path.exists(listed) else []
    seconds: dict[str, float] = collections.defaultdict(float)
    for case in cases:
        seconds[case.name.split()[0]] += case.seconds
    results.add_times(step.name, seconds)
    if (code != 0 or not cases) and not any(case.outcome == "failed" for case in cases):
        cases.append(Case(step.name, "failed", reason_of(code)))
    return cases


def run_in_vm_unless_passed(step: Step, scratch: str, results: Results) -> list[Case]:
    """Returns the cases of an earlier run with the same sources and packages, if all passed."""
    name = f"{source_digest(NOT_IN_VIRTUAL_MACHINE)}_{machine_digest()}.json"
    kept = os.path.expanduser(f"~/.cache/hawser/rdma_vm/passed/{name}")
    if os.path.exists(kept):
        print(f"The sources and packages have not changed since the run in {kept}.", flush=True)
        return read_cases(kept)
    cases = run_in_vm(step, scratch, results)
    if all(case.outcome == "passed" for case in cases):
        os.makedirs(os.path.dirname(kept), exist_ok=True)
        with open(f"{kept}.new", "w", encoding="utf-8") as file:
            json.dump([asdict(case) for case in cases], file)
        os.replace(file.name, kept)
    return cases


def run_step(step: Step, results: Results) -> list[Case]:
    """Runs the step and returns its cases. Adds the times of its tests to `results`."""
    if reason := step.clang_tool and needs_version_14(step.clang_tool):
        return [Case(step.name, "skipped", reason)]
    with tempfile.TemporaryDirectory(prefix="hawser-test-") as scratch:
        if step.kind == Kind.BAZEL_TEST:
            return run_bazel_test(step, scratch, results)
        if step.kind == Kind.RDMA_VM:
            return run_in_vm_unless_passed(step, scratch, results)
    code = run_command(step.command)
    return [Case(step.name, "passed" if code == 0 else "failed", reason_of(code))]


def run_steps(steps: list[Step], release: bool = False) -> Results:
    results = Results(in_ci=bool(os.environ.get("CI")), release=release)
    for number, step in enumerate(steps, 1):
        print(f"== step {number} of {len(steps)}: {step.name}", flush=True)
        started = time.monotonic()
        failed_before = len(results.failed)
        cases = run_step(step, results)
        results.add(step.name, cases)
        outcome = "FAILED" if len(results.failed) > failed_before else "ok"
        seconds = time.monotonic() - started
        results.step_seconds[step.name] = seconds
        print(f"== {step.name}: {outcome}, {len(cases)} run, {minutes(seconds)}", flush=True)
        if step.is_gate and results.failed and number < len(steps):
            print(f"== the other {len(steps) - number} steps do not run", flush=True)
            break
    return results


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/test")
    parser.add_argument("parts", nargs="+", choices=parts.NAMES, metavar="PART")
    parser.add_argument("--release", action="store_true", help="add the tests for a release")
    parser.add_argument("--list", action="store_true", help="list parts and steps")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    selected = parts.named(arguments.parts)
    steps = steps_of(selected, arguments.release)
    if arguments.list:
        for part in selected:
            print(f"part {part.name}: {part.subject}")
        for step in steps:
            print(f"{step.name}: {textwrap.shorten(' '.join(step.command), 160)}")
        return 0
    started = time.monotonic()
    try:
        results = run_steps(steps, arguments.release)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        return 130
    print(*results.lines(time.monotonic() - started, selected), sep="\n", flush=True)
    return 1 if results.failed else 0


if __name__ == "__main__":
    sys.exit(main())
