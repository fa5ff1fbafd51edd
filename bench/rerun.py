#!/usr/bin/env python3
"""Repeats stored measurements, and replaces their results.

    bench/rerun.py NAME...     # names of files in bench/results, without .txt

Each file begins with its commands. This program runs them in the root of the source tree, and
writes the date, the version, the machine and the tables that they have printed below them.
tools/ci/references.py then makes the tables of bench/RESULTS.md and README.md from the files. The
commands for Rafts need the variables PREFIX and MEMBERS of docs/benchmarking.md.
"""

import datetime
import pathlib
import re
import subprocess
import sys

import readme

ROOT = pathlib.Path(__file__).resolve().parents[1]
DIRECTORY = ROOT / "bench/results"
# These results keep the text around their table, because the README shows it.
WHOLE_TEXTS = ("first_table",)


def tables_of(output: str) -> str:
    """Returns the tables of a program's output, with an empty line before each."""
    return "".join(f"\n{table}" for table in re.findall(r"(?:^\|.*\n)+", output, re.MULTILINE))


def text_of(output: str) -> str:
    """Returns what a program has printed after its last line of progress."""
    return re.split(r"^== .*\n", output, flags=re.MULTILINE)[-1]


def rerun(path: pathlib.Path) -> bool:
    """Runs the commands of a file. Returns false and leaves the file unchanged if one fails."""
    commands = re.findall(r"^command: (.*)", path.read_text(encoding="utf-8"), re.MULTILINE)
    warning = " (busy with other programs)" if readme.machine_is_busy() else ""
    run = subprocess.run(["bash", "-euxc", "\n".join(commands)], cwd=ROOT, text=True,
                         stdout=subprocess.PIPE, check=False)
    print(run.stdout, flush=True)
    tables = text_of(run.stdout) if path.stem in WHOLE_TEXTS else tables_of(run.stdout)
    if run.returncode != 0 or not tables:
        print(f"{path.name} is unchanged: its commands have failed", file=sys.stderr)
        return False
    head = [*(f"command: {command}" for command in commands), f"date: {datetime.date.today()}",
            f"version: {readme.version()}", f"machine: {readme.machine()}{warning}"]
    path.write_text("\n".join([*head, tables]), encoding="utf-8")
    return True


def main() -> int:
    known = sorted(path.stem for path in DIRECTORY.glob("*.txt"))
    names = sys.argv[1:]
    if not names or not set(names) <= set(known):
        sys.exit(f"{__doc__}\nNames: {' '.join(known)}")
    failed = [name for name in names if not rerun(DIRECTORY / f"{name}.txt")]
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
