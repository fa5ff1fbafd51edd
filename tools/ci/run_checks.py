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
from typing import Optional

import bazel_events
import parts
from bazel_events import Case
from results import Results, minutes
from steps import Kind, Step, slow_steps, steps_of

# A step that takes longer is killed and counts as a failure.
STEP_SECONDS_MAX = 60 * 60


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


def run_in_vm(step: Step, scratch: str, results: Results) -> list[Case]:
    listed = os.path.join(scratch, "cases.json")
    code = run_command([*step.command, "--cases", listed])
    cases = []
    if os.path.exists(listed):
        with open(listed, encoding="utf-8") as file:
            cases = [Case(**case) for case in json.load(file)]
    seconds: dict[str, float] = collections.defaultdict(float)
    for case in cases:
        seconds[case.name.split()[0]] += case.seconds
    results.add_times(step.name, seconds)
    if (code != 0 or not cases) and not any(case.outcome == "failed" for case in cases):
        cases.append(Case(step.name, "failed", reason_of(code)))
    return cases


def run_step(step: Step, results: Results) -> list[Case]:
    """Runs the step and returns its cases. Adds the times of its tests to `results`."""
    if step.skip_reason:
        return [Case(step.name, "skipped", step.skip_reason)]
    with tempfile.TemporaryDirectory(prefix="hawser-test-") as scratch:
        if step.kind == Kind.BAZEL_TEST:
            return run_bazel_test(step, scratch, results)
        if step.kind == Kind.RDMA_VM:
            return run_in_vm(step, scratch, results)
    code = run_command(step.command)
    return [Case(step.name, "passed" if code == 0 else "failed", reason_of(code))]


def run_steps(steps: list[Step]) -> Results:
    results = Results(in_ci=bool(os.environ.get("CI")))
    for number, step in enumerate(steps, 1):
        print(f"== step {number} of {len(steps)}: {step.name}", flush=True)
        started = time.monotonic()
        failed_before = len(results.failed)
        cases = run_step(step, results)
        results.add(step.name, cases)
        outcome = "FAILED" if len(results.failed) > failed_before else "ok"
        print(f"== {step.name}: {outcome}, {len(cases)} run, "
              f"{minutes(time.monotonic() - started)}", flush=True)
    return results


def export_commit() -> None:
    """Sets HAWSER_COMMIT, from which tests derive seeds, unless the caller has set it."""
    head = subprocess.run(["git", "rev-parse", "HEAD"], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True, check=False)
    if head.returncode == 0:
        os.environ.setdefault("HAWSER_COMMIT", head.stdout.strip())


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/test")
    parser.add_argument("parts", nargs="+", choices=parts.NAMES, metavar="PART")
    parser.add_argument("--slow", action="store_true", help="add the steps of tools/test --all")
    parser.add_argument("--list", action="store_true", help="list parts and steps")
    return parser.parse_args()


def main() -> int:
    arguments = parse_arguments()
    os.chdir(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
    export_commit()
    selected = parts.named(arguments.parts)
    steps = steps_of(selected) + (slow_steps() if arguments.slow else [])
    if arguments.list:
        for part in selected:
            print(f"part {part.name}: {part.subject}")
        for step in steps:
            print(f"{step.name}: {textwrap.shorten(' '.join(step.command), 160)}")
        return 0
    started = time.monotonic()
    try:
        results = run_steps(steps)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        return 130
    left_out = [part.name for part in parts.PARTS if part not in selected]
    print(*results.lines(time.monotonic() - started, left_out), sep="\n", flush=True)
    return 1 if results.failed else 0


if __name__ == "__main__":
    sys.exit(main())
