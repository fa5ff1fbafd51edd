#!/usr/bin/env python3
"""Checks lease.pml with Spin, and prints the shortest stale read that appears without each rule."""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
# Three servers have every kind of event. Mistakes in counting a majority need five.
THREE = ("-DFOLLOWERS=2", "-DLEASE=2", "-DELECTIONS=1")
FIVE = ("-DFOLLOWERS=4", "-DLEASE=1", "-DELECTIONS=0")
RULES_OF_COUNTING = ("majority_of_voters", "right_server")


def run(directory: str, *command: str) -> str:
    done = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{' '.join(command)} has failed")
    return done.stdout


def find_stale_read(cluster: tuple[str, ...], without: str) -> list[str]:
    """Returns the events that lead to a stale read, or nothing if no state has one."""
    spin = ("spin", *cluster, f"-DWITHOUT={without}")
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "lease.pml").write_bytes((HERE / "lease.pml").read_bytes())
        run(directory, *spin, "-a", "lease.pml")
        level = "-O1" if without == "nothing" else "-O0"
        run(directory, "gcc", level, "-w", "-DBFS", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c")
        output = run(directory, "./pan", "-n", "-w22")
        if "assertion violated" in output and "invalid array index" not in output:
            trail = run(directory, *spin, "-t", "-T", "-B", "lease.pml")
            return re.findall(r"(?m)^(?:the leader|follower|a tick) .*", trail) or [trail]
    if "errors: 0" not in output or re.search("not completed|too small", output):
        sys.exit(f"{output}Spin has not searched all states")
    print(*cluster, "has no stale read in", *re.findall(r"(\S+ states), stored", output))
    return []


def main() -> None:
    rules = re.findall(r"(?m)^\w+$", (HERE / "rules.txt").read_text())
    modelled = set(re.findall(r"RULE\((\w+)\)", (HERE / "lease.pml").read_text())) - {"name"}
    if differing := modelled ^ set(rules):
        sys.exit(f"only one of rules.txt and lease.pml has {', '.join(sorted(differing))}")
    for cluster in (THREE, FIVE):
        if events := find_stale_read(cluster, "nothing"):
            sys.exit("\n    ".join(["The rules allow a stale read:", *events]))
    for rule in rules:
        events = find_stale_read(FIVE if rule in RULES_OF_COUNTING else THREE, rule)
        if not events:
            sys.exit(f"the model does not need the rule {rule}")
        print(f"Without {rule}:", *events, sep="\n    ", flush=True)


if __name__ == "__main__":
    main()
