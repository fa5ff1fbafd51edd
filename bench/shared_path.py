#!/usr/bin/env python3
"""Measures Hawser and plain TCP on a long path that another TCP flow shares, for tools/benchmark.

All runs take place at the same time, each on a copy of the path. The JSON has the MB/s of each run,
for the transports "hawser" and "tcp".
"""

import argparse
import json
import subprocess
import sys
import tempfile
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import Iterator

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/situations"))
from driver import competing_flow, emulated_path, network, side_by_side  # noqa: E402
from driver.network import Host  # noqa: E402
from waiting import expect, until  # noqa: E402

SHAPE = emulated_path.Shape(round_trip_ms=30, mbit=50, queue_ms=30)
ENTRY_BYTES = 64 << 10
# More than the path and its queue hold.
DEPTH = 16
# How two flows divide a link varies much, so each transport has several runs.
RUNS = 5
SECONDS = 6
TCP_LISTEN = "0A"


def _is_listening(pid: int) -> bool:
    """True if the network namespace of a process has a listening socket."""
    return any(line.split()[3] == TCP_LISTEN for table in Path(f"/proc/{pid}/net").glob("tcp*")
               for line in table.read_text(encoding="ascii").splitlines())


def measure(replicate: Path, contestant: str) -> Iterator[float]:
    with ExitStack() as stack:
        result = Path(stack.enter_context(tempfile.TemporaryDirectory()), "result.json")
        stack.enter_context(emulated_path.between_hosts(SHAPE))
        leader, follower = (stack.enter_context(closing(Host(number))) for number in (1, 2))
        leader.use_congestion_control("cubic")
        server = stack.enter_context(subprocess.Popen(
            follower.inside(str(replicate), f"--serve={follower.ip},{leader.ip}"),
            stdout=subprocess.DEVNULL))
        stack.callback(server.kill)
        until("the follower's port", lambda: expect(_is_listening(server.pid), "it is closed"))
        with competing_flow.leaving(leader):
            subprocess.run(leader.inside(
                str(replicate), f"--hosts={leader.ip},{follower.ip}", f"--contestants={contestant}",
                f"--entry_bytes={ENTRY_BYTES}", f"--depth={DEPTH}", f"--seconds={SECONDS}",
                "--rounds=1", "--progress=false", f"--json={result}"),
                stdout=subprocess.DEVNULL, check=True)
        metrics = json.loads(result.read_text(encoding="utf-8"))["measurements"][0]["metrics"]
    yield metrics["entries_per_second"] * ENTRY_BYTES / 1e6


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("replicate", type=Path, help="the program bench/replicate")
    parser.add_argument("--json", type=Path, required=True, help="the file for the results")
    arguments = parser.parse_args()
    network.enter_own_namespace()
    emulated_path.program()  # All processes inherit it.
    rates: dict[str, list[float]] = {"hawser": [], "tcp": []}
    jobs: dict[str, side_by_side.Job[float]] = {
        f"{contestant} {run}": partial(measure, arguments.replicate.absolute(), contestant)
        for run in range(RUNS) for contestant in rates}
    if side_by_side.run(jobs, len(jobs), 0, lambda name, rate: rates[name.split()[0]].append(rate)):
        return 1
    arguments.json.write_text(json.dumps(rates))
    return 0


if __name__ == "__main__":
    sys.exit(main())
