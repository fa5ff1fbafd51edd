#!/usr/bin/env python3
"""Tests tools/rdma_vm with real machines: output, exit codes, and cleaning up.

Three guests start completely. The other machines are stopped while they start.
"""

import hashlib
import os
import signal
import subprocess
import sys
import tempfile
import time
import unittest

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
RDMA_VM = os.path.join(ROOT, "tools", "rdma_vm")
sys.path.insert(0, os.path.join(ROOT, "tools", "vm"))
import binaries  # noqa: E402
import guest_kernel  # noqa: E402
import machine  # noqa: E402
import qemu  # noqa: E402

# Prints to stdout and stderr, writes files, leaves a process behind, and fails.
EVERYTHING = r"""
pwd
echo "variable $VARIABLE"
echo to-stderr >&2
echo by-name > /dev/stdout
head -c 3000000 /dev/zero | tr '\0' '\377'
echo kept > "$1/kept"
echo dropped > "$2/dropped" && cat "$2/dropped" > "$1/seen"
rdma link show > "$1/links"
ulimit -l > "$1/memlock"
sleep 1000 &
exit 77
"""

# Prints the state of the machine, then changes all of that state.
SHOW_AND_CHANGE = r"""
echo /sys/class/net/* /sys/class/infiniband/* /run/rdma_wire_* "$TEST_TMPDIR"/*
cat /sys/class/net/rdma1/carrier /sys/class/infiniband/rxe1/ports/1/state
printf '%s\n' rule 'neigh show 10.77.0.1 dev rdma1' | ip -batch -
grep -hsx yes /proc/[0-9]*/comm
echo changing
set -e
rdma_wire cut 1
rdma link delete rxe0
ip rule add pref 3 to 10.77.0.2 lookup 700
: > "$TEST_TMPDIR/file"
setsid yes > /dev/null &
until [[ $(< /proc/$!/comm) == yes ]]; do :; done
"""


class RunTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name

    def run_vm(self, *arguments, **options):
        return subprocess.run([RDMA_VM, "run", *arguments], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, check=False,
                              **options)

    def test_output_and_shared_files_are_returned(self):
        shared = os.path.join(self.scratch, "it's, shared")
        private = os.path.join(self.scratch, "private")
        os.mkdir(shared)
        os.mkdir(private)
        result = self.run_vm("--write", shared, "--", "bash", "-c", EVERYTHING, "bash", shared,
                             private, cwd=private,
                             env={**os.environ, "VARIABLE": "of two\nlines 'quoted'"})
        self.assertEqual(77, result.returncode, result.stderr)
        expected = (f"{private}\nvariable of two\nlines 'quoted'\nby-name\n".encode()
                    + b"\xff" * 3000000)
        self.assertEqual(hashlib.sha256(expected).digest(), hashlib.sha256(result.stdout).digest(),
                         result.stdout[:500])
        self.assertIn(b"to-stderr\n", result.stderr)

        def shared_file(name):
            with open(os.path.join(shared, name), encoding="utf-8") as file:
                return file.read()

        self.assertEqual("kept\n", shared_file("kept"))
        self.assertEqual("dropped\n", shared_file("seen"))
        self.assertEqual([], os.listdir(private))
        self.assertIn("rxe0/1 state ACTIVE", shared_file("links"))
        self.assertIn("rxe1/1 state ACTIVE", shared_file("links"))
        self.assertEqual("unlimited\n", shared_file("memlock"))

    def run_script(self, vm, script, timeout_s=200):
        """Runs the script as a test. Returns the outcome, the reason and the output."""
        path = os.path.join(self.scratch, f"test{len(os.listdir(self.scratch))}")
        with open(path, "w", encoding="utf-8") as file:
            file.write(f"#!/bin/bash\n{script}")
        os.chmod(path, 0o755)
        result = binaries.run_binary(vm, path, "test", self.scratch, timeout_s)
        with open(result.log, encoding="utf-8") as log:
            return result.cases[0].outcome, result.cases[0].reason, log.read()

    def test_tests_share_guest_until_it_crashes_or_hangs(self):
        settings = qemu.Settings(write=[os.path.realpath(self.scratch)])
        with machine.Machine(guest_kernel.cached_kernel(), settings, print) as vm:
            first = self.run_script(vm, SHOW_AND_CHANGE)
            self.assertEqual("passed", first[0], first)
            self.assertIn("\n1\n4: ACTIVE\n", first[2])
            self.assertEqual(first, self.run_script(vm, SHOW_AND_CHANGE))

            outcome, reason, log = self.run_script(vm, "echo c > /proc/sysrq-trigger")
            self.assertEqual(("failed", "the guest ended before the command did"),
                             (outcome, reason))
            self.assertIn("sysrq triggered crash", log)
            self.assertEqual(1, vm.boots)

            # The time limit begins when the guest is ready.
            outcome, reason, log = self.run_script(vm, "echo begun; sleep 1000", timeout_s=10)
            self.assertEqual(("failed", "stopped after 10 s"), (outcome, reason))
            self.assertTrue(log.startswith("begun\n"), log)
            self.assertEqual(2, vm.boots)

    def test_time_limit_stops_machine(self):
        result = self.run_vm("--timeout-s", "0.2", "--", "sleep", "1000")
        self.assertEqual(124, result.returncode, result.stderr)
        self.assertIn(b"rdma_vm: stopped after 0.2 s", result.stderr)

    def await_qemu(self, parent):
        """Returns the process ID of the only child of `parent` as soon as it is QEMU."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            child = subprocess.run(["ps", "-o", "pid=,comm=", "--ppid", str(parent)], text=True,
                                   stdout=subprocess.PIPE, check=False).stdout.split()
            if len(child) == 2 and child[1].startswith("qemu"):
                return child[0]
            time.sleep(0.05)
        self.fail("QEMU did not start")

    def test_signal_ends_machine(self):
        for number in (signal.SIGTERM, signal.SIGKILL):
            with subprocess.Popen([RDMA_VM, "run", "--accel", "tcg", "--", "sleep", "1000"],
                                  stdin=subprocess.DEVNULL,
                                  env={**os.environ, "TMPDIR": self.scratch}) as process:
                child = self.await_qemu(process.pid)
                process.send_signal(number)
                process.wait(timeout=30)
                subprocess.run(["tail", "-f", "-s", "0.1", "/dev/null", f"--pid={child}"],
                               timeout=30, check=True)


def skip(reason):
    with open(os.environ.get("XML_OUTPUT_FILE", os.devnull), "w", encoding="utf-8") as file:
        file.write('<testsuites><testsuite name="rdma_vm_run_test"><testcase '
                   f'name="rdma_vm_run_test"><skipped message="{reason}"/></testcase>'
                   '</testsuite></testsuites>\n')
    print(reason)


def main():
    check = subprocess.run([RDMA_VM, "check"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                           text=True, check=False)
    if check.returncode != 0:
        skip(check.stdout.strip().splitlines()[-1])
        return
    unittest.main()


if __name__ == "__main__":
    sys.exit(main())
