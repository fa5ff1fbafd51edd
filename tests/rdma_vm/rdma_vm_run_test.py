#!/usr/bin/env python3
"""Tests tools/rdma_vm with real machines: output, exit codes, and cleaning up."""

import hashlib
import os
import signal
import subprocess
import sys
import tempfile
import unittest

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
RDMA_VM = os.path.join(ROOT, "tools", "rdma_vm")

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

# Each change of the queueing discipline rewrites a jump in the code that receives packets.
CHANGES_UNDER_TRAFFIC = r"""
exec 3< <(/usr/bin/python3 -I -S -c '
import socket
own = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
own.bind(("127.0.0.1", 9999))
print(flush=True)
while True:
    own.sendto(b"packet", ("127.0.0.1", 9999))
    own.recv(10)')
read -r -u 3 || exit
for ((i = 0; i < 200; i++)); do
  printf 'qdisc %s dev wire1 clsact\n' add del
done | tc -batch - && echo done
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

    def test_machine_survives_changes_of_kernel_code_under_traffic(self) -> None:
        result = self.run_vm("--timeout-s", "200", "--", "bash", "-c", CHANGES_UNDER_TRAFFIC)
        self.assertEqual((0, b"done\n"), (result.returncode, result.stdout), result.stderr)

    def test_hanging_command_is_stopped(self):
        # The timeout allows the machine to start on a busy host, but not the command to finish.
        result = self.run_vm("--timeout-s", "45", "--", "bash", "-c", "echo begun; sleep 1000")
        self.assertEqual(124, result.returncode, result.stderr)
        self.assertEqual(b"begun\n", result.stdout)
        self.assertIn(b"rdma_vm: stopped after 45 s", result.stderr)

    def test_kernel_crash_is_reported(self):
        result = self.run_vm("--", "bash", "-c", "echo begun; echo c > /proc/sysrq-trigger")
        self.assertEqual(123, result.returncode, result.stderr)
        self.assertIn(b"the machine failed: the guest ended before the command did", result.stderr)
        self.assertIn(b"sysrq triggered crash", result.stderr)

    def test_signal_ends_machine(self):
        for number in (signal.SIGTERM, signal.SIGKILL):
            with subprocess.Popen(
                    [RDMA_VM, "run", "--", "bash", "-c", "echo begun; sleep 1000"],
                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                    env={**os.environ, "TMPDIR": self.scratch}) as process:
                self.assertEqual(b"begun\n", process.stdout.readline())
                children = subprocess.run(["ps", "-o", "pid=", "--ppid", str(process.pid)],
                                          stdout=subprocess.PIPE, check=True).stdout.split()
                self.assertEqual(1, len(children))
                process.send_signal(number)
                process.wait(timeout=30)
                # The machine does not hold this process's pipes, so wait for the process itself.
                subprocess.run(["tail", "-f", "/dev/null", f"--pid={int(children[0])}"],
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
