#!/usr/bin/env python3
"""Measures the tables of bench/RESULTS.md and the README again. Use an idle machine.

Each result replaces its file in bench/results at once. A run that fails or exceeds its time limit
leaves its file unchanged, and the others go on. The programs are built first, except for those in
the directories that the variables MEMBERS (with PREFIX) and PROGRAMS name.
See docs/internals/benchmarks.md.
"""

import argparse
import datetime
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import suppress

import origin
import stored_runs
from stored_runs import Run

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "bench/tables"))
import stored_results  # noqa: E402

DIRECTORY = ROOT / "bench/results"
BUILT = ROOT / "out/measured"
BUILD_LIMIT_S = 3600
# The drivers get this time to remove their files after SIGTERM.
CLEANUP_S = 10
# The processes of the last run or build can need a moment to end.
LOOKS_FOR_QUIET = 4
# What a benchmark prints if other programs have disturbed it.
BUSY_WARNING = "the times are not reliable"


def say(text: str) -> None:
    print(f"== rerun: {text}", flush=True)


def _end_group(process: "subprocess.Popen[bytes]") -> None:
    """Ends all processes of the group that `process` leads."""
    deadline = time.monotonic() + CLEANUP_S
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGTERM)
        while time.monotonic() < deadline:
            process.poll()
            os.killpg(process.pid, 0)
            time.sleep(0.05)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def run_script(script: str, limit_s: float) -> str | None:
    """Prints and returns the output of a script. Returns None if it fails, or is late."""
    # The end of a pipe would wait for processes that have left the group.
    with tempfile.TemporaryFile("w+", encoding="utf-8") as file:
        process = subprocess.Popen(["bash", "-euxc", script], cwd=ROOT, stdin=subprocess.DEVNULL,
                                   stdout=file, process_group=0)
        try:
            has_succeeded = process.wait(limit_s) == 0
        except subprocess.TimeoutExpired:
            say(f"the time limit of {limit_s} s is over")
            has_succeeded = False
        finally:
            _end_group(process)
        file.seek(0)
        output = file.read()
    print(output, flush=True)
    return output if has_succeeded else None


def build(runs: list[Run]) -> set[str]:
    """Builds what the runs need, and sets their variables. Returns the builds that have failed."""
    scripts: dict[str, str] = {}
    if not os.environ.get("MEMBERS"):
        os.environ.update(MEMBERS=str(BUILT / "members"), PREFIX=str(BUILT / "members/prefix"))
        (BUILT / "members").mkdir(parents=True, exist_ok=True)
        scripts |= stored_runs.MEMBER_BUILDS
    os.environ.setdefault("PREFIX", f"{os.environ['MEMBERS']}/prefix")
    if not os.environ.get("PROGRAMS"):
        os.environ["PROGRAMS"] = str(BUILT / "programs")
        (BUILT / "programs").mkdir(parents=True, exist_ok=True)
        scripts |= stored_runs.PROGRAM_BUILDS
    for name in ("MEMBERS", "PREFIX", "PROGRAMS"):
        os.environ[name] = os.path.abspath(os.environ[name])
    needs = {need for run in runs for need in run.needs}
    return {name for name, script in scripts.items()
            if name in needs and run_script(script, BUILD_LIMIT_S) is None}


def kept_part(run: Run, output: str) -> str:
    """Returns the tables of the output, or all text after its last line of progress."""
    if run.keeps_text:
        return re.split(r"^== .*\n", output, flags=re.MULTILINE)[-1].lstrip("\n")
    return "\n".join(re.findall(r"(?:^\|.*\n)+", output, re.MULTILINE))


def measure(run: Run, short: bool) -> bool:
    """Replaces the file of a run. Returns false and leaves it unchanged if the run fails."""
    is_busy = all(origin.machine_is_busy() for _ in range(LOOKS_FOR_QUIET))
    output = run_script("\n".join(run.commands), run.limit_s) or ""
    text = kept_part(run, output)
    if len(stored_results.tables_in(text)) < run.tables_min:
        return False
    is_busy = is_busy or BUSY_WARNING in output
    caveats = ["on a busy machine"] * is_busy + ["in a short form"] * short
    head = [*(f"command: {command}" for command in (*origin.exports(), *run.commands)),
            f"date: {datetime.date.today()}", f"version: {origin.version()}",
            f"machine: {origin.machine()}", f"kernel: {origin.kernel()}",
            *(f"caveat: {caveat}" for caveat in caveats)]
    (DIRECTORY / f"{run.name}.txt").write_text(
        stored_results.sealed(run.name, "\n".join([*head, "", text])), encoding="utf-8")
    if is_busy:
        say(f"{run.name} was measured on a busy machine")
    return True


def matches(run: Run, names: list[str]) -> bool:
    return any(run.name == name or run.name.startswith(f"{name}_") for name in names)


def parse_arguments() -> tuple[argparse.Namespace, list[Run]]:
    known = " ".join(run.name for run in stored_runs.runs(short=False))
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"Names: {known}")
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="a name such as rates_etcd, or its start such as rates; default: all")
    parser.add_argument("--without", action="append", default=[], metavar="NAME")
    parser.add_argument("--build", action="store_true", help="only build the programs")
    parser.add_argument("--short", action="store_true",
                        help="only show that the commands work; the tables will say so")
    arguments = parser.parse_intermixed_args()
    runs = stored_runs.runs(arguments.short)
    for name in (*arguments.names, *arguments.without):
        if not any(matches(run, [name]) for run in runs):
            parser.error(f"{name} is none of: {known}")
    return arguments, [run for run in runs if not matches(run, arguments.without)
                       and (not arguments.names or matches(run, arguments.names))]


def main() -> int:
    arguments, runs = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # Ends the current script.
    unbuilt = build(runs)
    if unbuilt:
        say(f"cannot build {' '.join(sorted(unbuilt))}")
    if arguments.build:
        say(" ".join(f"{name}={os.environ[name]}" for name in ("MEMBERS", "PREFIX", "PROGRAMS")))
        return 1 if unbuilt else 0
    failed = []
    for run in runs:
        say(f"measuring {run.name}")
        begin = time.monotonic()
        if unbuilt.intersection(run.needs) or not measure(run, arguments.short):
            failed.append(run.name)
        say(f"{run.name} {'FAILED' if run.name in failed else 'stored'} after "
            f"{time.monotonic() - begin:.0f} s")
    pages = subprocess.run([sys.executable, ROOT / "tools/ci/references.py"], check=False)
    if failed:
        say(f"these results are unchanged; repeat them: bench/rerun.py {' '.join(failed)}")
    return 1 if failed or pages.returncode else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
