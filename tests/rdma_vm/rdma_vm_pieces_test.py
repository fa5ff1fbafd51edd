#!/usr/bin/env python3
"""Tests the modules and the command line of tools/rdma_vm without starting a machine."""

import contextlib
import io
import lzma
import os
import runpy
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(ROOT, "tools", "vm"))
import binaries  # noqa: E402
import guest_kernel  # noqa: E402
import machine  # noqa: E402
import qemu  # noqa: E402


class StreamTest(unittest.TestCase):
    """Tests that the guest's output is unchanged, however it is split, and ends at the token."""

    TOKEN = b"\x01token"

    def feed(self, data, size):
        sink = io.BytesIO()
        stream = machine._Stream(sink, self.TOKEN)
        for start in range(0, len(data), size):
            stream.feed(data[start:start + size])
        return sink.getvalue(), stream.ended

    def test_split_token_ends_stream(self):
        data = b"abc\x01to\x01\x01tok\x00\xff"
        for size in range(1, 30):
            self.assertEqual((data, True), self.feed(data + self.TOKEN + b"late", size), size)

    def test_only_possible_token_is_held_back(self):
        self.assertEqual((b"abc", False), self.feed(b"abc\x01tok", 100))
        self.assertEqual((b"abc\x01tak", False), self.feed(b"abc\x01tak", 100))


class KernelTest(unittest.TestCase):

    def image(self, payload):
        head = bytearray(0x400)
        head[0x1f1] = 1
        head[0x24c:0x250] = len(payload).to_bytes(4, "little")
        return bytes(head) + payload

    def test_elf_kernel_is_extracted_from_loader(self):
        kernel = b"\x7fELF" + bytes(range(256)) * 20
        image = self.image(lzma.compress(kernel) + len(kernel).to_bytes(4, "little"))
        self.assertEqual(kernel, guest_kernel._without_loader(image))

    def test_image_that_cannot_be_unpacked_is_unchanged(self):
        for payload in (b"", b"\x28\xb5\x2f\xfd other compression", lzma.compress(b"no kernel"),
                        lzma.compress(b"\x7fELF" * 100)[:50]):
            image = self.image(payload)
            unpacked = guest_kernel._without_loader(image)
            self.assertTrue(unpacked == image or unpacked.startswith(b"\x7fELF"), payload)

    def test_kernel_parameters_contain_clock_frequency(self):
        parameters = qemu._clock_parameters()
        khz = int(parameters.rsplit("=", 1)[1])
        self.assertTrue(100_000 < khz < 20_000_000, parameters)


MIXED = """<testsuites><testsuite name="S"><testcase name="Good" classname="S" status="run"/>
<testcase name="Bad" classname="S" status="run"><failure message="x != y"/></testcase>
<testcase name="Skip" classname="S" status="run" result="skipped"><skipped message="no port"/>
</testcase></testsuite></testsuites>"""
GOOD = """<testsuites><testsuite name="S"><testcase name="Good" classname="S" status="run"/>
</testsuite></testsuites>"""


class CasesTest(unittest.TestCase):
    """Tests how results of a test binary are counted. The machine is mocked."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name

    def cases(self, code, xml=None):
        def execute(command, output, errors, deadline):
            if xml is not None:
                option = next(word for word in command if word.startswith("GTEST_OUTPUT=xml:"))
                with open(option.split(":", 1)[1], "w", encoding="utf-8") as file:
                    file.write(xml)
            if isinstance(code, Exception):
                raise code
            return code

        result = binaries.run_binary(mock.Mock(execute=execute), "/some/binary", "//a:b",
                                     self.scratch, 9)
        return [(case.name, case.outcome, case.reason) for case in result.cases]

    def test_each_case_of_result_file_is_counted(self):
        self.assertEqual([("//a:b S.Good", "passed", ""), ("//a:b S.Bad", "failed", "x != y"),
                          ("//a:b S.Skip", "skipped", "no port")], self.cases(1, MIXED))

    def test_program_without_result_file_is_one_case(self):
        self.assertEqual([("//a:b", "passed", "")], self.cases(0))

    def test_crash_hang_and_panic_fail(self):
        self.assertEqual([("//a:b", "failed", "exit code 137")], self.cases(137))
        self.assertEqual([("//a:b", "failed", "stopped after 9 s")], self.cases(None))
        self.assertEqual([("//a:b", "failed", "it broke")],
                         self.cases(machine.MachineFailed("it broke\nconsole")))

    def test_crash_after_last_case_fails(self):
        self.assertEqual([("//a:b S.Good", "passed", ""), ("//a:b", "failed", "exit code 1")],
                         self.cases(1, GOOD))

    def test_results_of_earlier_run_are_ignored(self):
        self.cases(0, GOOD)
        self.assertEqual([("//a:b", "failed", "exit code 137")], self.cases(137))

    def test_machine_that_does_not_start_is_unavailable(self):
        with self.assertRaises(guest_kernel.Unavailable):
            self.cases(machine.NotStarted("no guest"))


class MachineTest(unittest.TestCase):
    """Tests when a machine replaces its guest. The guests are mocked."""

    def boots_after(self, *responses):
        """Runs a command, prepares the next one, and returns the number of started guests."""
        with mock.patch("machine._Guest") as guest:
            guest.return_value.response.return_value = "1.0"
            guest.return_value.console.return_value = ""
            guest.return_value.request.side_effect = responses
            with machine.Machine(None, qemu.Settings(accel="tcg"), lambda text: None) as vm:
                vm.prepare()
                vm.execute(["true"], io.BytesIO(), io.BytesIO(), 0)
                vm.prepare()
            self.assertEqual(vm.boots, guest.return_value.close.call_count)
            return vm.boots

    def test_guest_is_kept_after_failed_command(self):
        self.assertEqual(1, self.boots_after("1", "2.0"))

    def test_guest_is_replaced_after_timeout(self):
        self.assertEqual(2, self.boots_after(None))

    def test_guest_is_replaced_if_cleanup_hangs_or_fails(self):
        self.assertEqual(2, self.boots_after("0", None))
        self.assertEqual(2, self.boots_after("0", machine.MachineFailed("it broke")))


class CommandLineTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name

    def rdma_vm(self, *arguments):
        result = subprocess.run(
            [sys.executable, os.path.join(ROOT, "tools", "rdma_vm"), *arguments],
            env={**os.environ, "HAWSER_RDMA_VM_CACHE": os.path.join(self.scratch, "cache")},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return result.returncode, result.stdout

    def make_cache(self):
        os.makedirs(os.path.join(self.scratch, "cache", "linux-image-0", "lib", "modules", "0"))

    def test_check_reports_what_is_missing_without_download(self):
        code, output = self.rdma_vm("check")
        self.assertEqual(125, code, output)
        self.assertRegex(output, r"rdma_vm: cannot run: .*; run: ")
        self.assertFalse(os.path.exists(os.path.join(self.scratch, "cache")))

    def test_failed_machine_has_own_exit_code(self):
        main = runpy.run_path(os.path.join(ROOT, "tools", "rdma_vm"))["main"]
        with (mock.patch("sys.argv", ["rdma_vm", "run", "true"]), mock.patch("signal.signal"),
              mock.patch("guest_kernel.find_kernel"),
              mock.patch("machine.run", side_effect=machine.MachineFailed("it broke\nconsole")),
              contextlib.redirect_stderr(io.TextIOWrapper(io.BytesIO())) as errors):
            self.assertEqual(123, main())
        self.assertEqual(b"rdma_vm: the machine failed: it broke\nconsole\n",
                         errors.buffer.getvalue())

    def test_invalid_settings_are_refused(self):
        try:
            guest_kernel.require_commands()
        except guest_kernel.Unavailable as reason:
            self.skipTest(str(reason))
        self.make_cache()
        for arguments, expected in ((("--ports", "9"), "it must be 1 to 8"),
                                    (("--cpus", "0"), "--cpus is 0"),
                                    (("--icount",), "need --accel=tcg --cpus=1"),
                                    (("--memory-mb", "10"), "--memory-mb is 10"),
                                    (("--write", "/none"), "--write /none: no such directory")):
            code, output = self.rdma_vm("run", *arguments, "--", "true")
            self.assertEqual(125, code, output)
            self.assertIn(expected, output)

    def test_missing_and_ambiguous_binaries_are_refused(self):
        try:
            guest_kernel.require_commands()
        except guest_kernel.Unavailable as reason:
            self.skipTest(str(reason))
        self.make_cache()
        self.assertEqual((1, "rdma_vm: /none: no such program\n"), self.rdma_vm("test", "/none"))
        code, output = self.rdma_vm("test", "/bin/true", "/usr/bin/true")
        self.assertEqual(1, code)
        self.assertIn("two binaries are named true", output)


if __name__ == "__main__":
    unittest.main()
