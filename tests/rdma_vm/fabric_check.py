"""Runs hawser-bench --check between two devices of soft-RoCE, without root."""

import os
import pathlib
import subprocess
import tempfile
import unittest

RDMA_VM = pathlib.Path(__file__).resolve().parents[2] / "tools/rdma_vm"

# Each command gets a directory for its output, its exit code and its report.
_FUNCTIONS = r"""
cp "$1" /run/hawser-bench
chmod 666 /dev/infiniband/*

# start CASE OWN OTHER LOCKED_KIB: starts the command at 10.77.0.OWN.
start() {
  mkdir -p -m 777 /run/cases/$1.$2
  cd /run/cases/$1.$2
  prlimit --memlock=$(($4 * 1024)) setpriv --reuid=65534 --regid=65534 --clear-groups \
    /run/hawser-bench --check=10.77.0.$2,10.77.0.$3 --seconds=.2 --allow_debug_build > output 2>&1 &
  pids[$2]=$!
}
both() { start $1 1 2 8192; start $1 2 1 8192; }
finish() {
  for side in "${!pids[@]}"; do wait ${pids[$side]}; echo $? > /run/cases/$1.$side/code; done
  pids=()
}
"""


class FabricCheck(unittest.TestCase):
    """A test that runs its cases in one machine, and then reads their reports."""

    def run_cases(self, script: str, *machine_flags: str) -> None:
        """Runs a script that uses the functions start, both and finish."""
        self.results = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run([RDMA_VM, "run", *machine_flags, f"--write={self.results}", "--", "bash",
                        "-c", f'{_FUNCTIONS}{script}\ncp -r /run/cases/* "$2"', "bash",
                        os.path.realpath("tests/bench/planted_replicate"), self.results],
                       check=True)

    def report(self, case: str, code: int) -> str:
        """Returns the report of the leading command, after a check of its exit code."""
        directory = self.results / f"{case}.1"
        output = (directory / "output").read_text(encoding="utf-8")
        self.assertEqual(int((directory / "code").read_text(encoding="utf-8")), code, output)
        (path,) = directory.glob("hawser-check-*.txt")
        report = path.read_text(encoding="utf-8")
        print(report)
        self.assertNotIn("10.77.", report)
        return report
