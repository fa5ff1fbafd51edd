"""Runs GoogleTest binaries in the virtual machine of tools/rdma_vm and counts the test cases."""

import os
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass, replace
from typing import BinaryIO, Optional
from xml.sax.saxutils import quoteattr

import machine

sys.path.insert(0, os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "ci"))
import bazel_events  # noqa: E402


@dataclass
class Result:
    """The result of a binary. `log` is the path of the file with its output."""
    cases: list
    log: str
    seconds: float

    def count(self, outcome):
        return sum(1 for case in self.cases if case.outcome == outcome)


class Host:
    """Takes the place of a machine.Machine for binaries that must run on the host."""

    def prepare(self) -> bool:
        return True

    def execute(self, command: list[str], output: BinaryIO, errors: BinaryIO,
                deadline: float) -> Optional[int]:
        try:
            return subprocess.run(["setpriv", "--pdeathsig", "KILL", *command], check=False,
                                  stdin=subprocess.DEVNULL, stdout=output, stderr=errors,
                                  timeout=deadline - time.monotonic()).returncode
        except subprocess.TimeoutExpired:
            return None


def run_binary(vm, binary, name, directory, timeout_s):
    """Runs the binary in the machine `vm`, which must be able to write to `directory`.

    Writes BINARY.xml and BINARY.log to `directory`. The names of the cases start with `name`. A
    crash of the guest and a run of more than `timeout_s` are failures of the binary.
    """
    binary = os.path.abspath(binary)
    directory = os.path.realpath(directory)
    base = os.path.join(directory, os.path.basename(binary))
    files = [base + ".xml", base + ".exit.xml"]
    for path in files:
        if os.path.exists(path):
            os.remove(path)
    runfiles = binary + ".runfiles"
    # The guest keeps files outside of `directory` in its memory, which is faster.
    temporary = base + ".tmp" if isinstance(vm, Host) else "/tmp/rdma_vm_test"
    script = [
        'rm -rf "$TEST_TMPDIR" && mkdir "$TEST_TMPDIR"',
        '[[ ! -d "$1.runfiles/hawser" ]] || cd "$1.runfiles/hawser"',
        'exec "$1"',
    ]
    command = ["env", f"TEST_SRCDIR={runfiles}", "TEST_WORKSPACE=hawser",
               f"TEST_TMPDIR={temporary}",
               f"GTEST_OUTPUT=xml:{files[0]}", f"XML_OUTPUT_FILE={files[0]}",
               "bash", "-c", "\n".join(script), "bash", binary]
    started = time.monotonic()
    code = None
    with open(base + ".log", "wb") as log:
        try:
            vm.prepare()
            code = vm.execute(command, log, log, time.monotonic() + timeout_s)
            reason = f"stopped after {timeout_s:g} s" if code is None else f"exit code {code}"
        except machine.MachineFailed as failure:
            log.write(str(failure).encode())
            reason = str(failure).splitlines()[0]
    cases = bazel_events.cases_of_target(name, "PASSED" if code == 0 else reason, files)
    # If the binary was killed, its own result file does not contain the failure.
    if any(case.reason == reason for case in cases):
        with open(files[1], "w", encoding="utf-8") as file:
            file.write(f"<testsuites><testsuite><testcase name={quoteattr(name)}>"
                       f"<failure message={quoteattr(reason)}/></testcase></testsuite>"
                       "</testsuites>\n")
    seconds = time.monotonic() - started
    for case in cases:
        if case.name == name:
            case.seconds = seconds
    return Result(cases, base + ".log", seconds)


def report(name, result):
    """Prints the counts, the cases that did not pass, and the output if a case failed."""
    failed = result.count("failed")
    print(f"{'FAILED' if failed else 'PASSED'} {name}: {result.count('passed')} passed, "
          f"{failed} failed, {result.count('skipped')} skipped in {result.seconds:.1f} s")
    for case in result.cases:
        if case.outcome != "passed":
            print(f"  {case.outcome}: {case.name}: {case.reason}")
    if failed:
        with open(result.log, encoding="utf-8", errors="replace") as log:
            sys.stdout.write(log.read())
    sys.stdout.flush()


def run(kernel, settings, binaries, directory, say):
    """Runs each binary. Returns 0 if no case failed, and 1 otherwise."""
    names = [os.path.basename(binary) for binary in binaries]
    for binary, name in zip(binaries, names):
        if not os.access(binary, os.X_OK) or os.path.isdir(binary):
            say(f"{binary}: no such program")
            return 1
        if names.count(name) > 1:
            say(f"two binaries are named {name}, so their results would have the same file name")
            return 1
    with tempfile.TemporaryDirectory(prefix="hawser-rdma-vm-xml.") as scratch:
        directory = directory or scratch
        os.makedirs(directory, exist_ok=True)
        failed = 0
        settings = replace(settings, write=[os.path.realpath(directory)])
        with machine.Machine(kernel, settings, say) as vm:
            for binary, name in zip(binaries, names):
                result = run_binary(vm, binary, name, directory, settings.timeout_s)
                report(name, result)
                failed += result.count("failed")
    return 1 if failed else 0
