"""Runs hawser-bench --check on the emulated card, also with planted faults."""

import json
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

PROGRAM = os.path.abspath(sys.argv.pop(1))
CARD = os.path.abspath("tools/packaging/bin/hawser-card")
NOT_READY, FAULT = 2, 3
PATIENCE_S = 120
# A busy machine can delay the emulated card for longer than the default.
PATIENT = "--options=rdma_silent_ms=100"


class Command:
    """A running check, which has a working directory of its own."""

    def __init__(self, test: unittest.TestCase, arguments: list[str], planted: str) -> None:
        self.directory = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        self.process = test.enterContext(subprocess.Popen(
            [*arguments, "--allow_debug_build"], cwd=self.directory, text=True,
            env={**os.environ, "PLANTED": planted}, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT))
        test.addCleanup(self.process.kill)
        deadline = threading.Timer(PATIENCE_S, self.process.kill)
        deadline.start()
        test.addCleanup(deadline.cancel)
        self.output = ""

    def read_until(self, words: str) -> None:
        while words not in self.output:
            line = self.process.stdout.readline()
            if not line:
                raise AssertionError(f"the check has ended before '{words}':\n{self.output}")
            self.output += line

    def finish(self) -> tuple[int, str]:
        """Returns the exit code, and the report if there is one."""
        self.output += self.process.stdout.read()
        return self.process.wait(), "".join(
            path.read_text(encoding="utf-8") for path in self.directory.iterdir())


class CheckTest(unittest.TestCase):

    def setUp(self) -> None:
        self.card = self.enterContext(tempfile.TemporaryDirectory())

    def start(self, check: str, *flags: str, planted: str = "") -> Command:
        return Command(self, [CARD, "run", self.card, PROGRAM, f"--check={check}", "--seconds=1",
                              PATIENT, *flags], planted)

    def start_both(self) -> tuple[Command, Command]:
        return self.start("127.0.0.1,127.0.0.4"), self.start("127.0.0.4,127.0.0.1")

    def expect(self, command: Command, code: int, verdict: str) -> str:
        found, report = command.finish()
        self.assertEqual(found, code, command.output)
        self.assertRegex(report.partition("\n")[0], verdict)
        for private in ("127.0.0", "192.0.2", "PRIVATE KEY"):
            self.assertNotIn(private, report)
        return report

    def test_two_commands_pass_and_write_the_same_report(self) -> None:
        first, second = self.start_both()
        report = self.expect(first, 0, "^PASSED")
        self.assertEqual(self.expect(second, 0, "^PASSED"), report)
        for command in (first, second):
            self.assertIn("cut 20: a pause of", command.output)
        for words in ("This was a rehearsal", "Machine 2:", os.uname().release,
                      "All bytes were right", "reported as lost: 0", "rdma_silent_ms=100 "):
            self.assertIn(words, report)
        self.assertRegex(report, r"\d+ x .*the card has confirmed nothing for 100 ms")
        self.assertNotIn("is not tested", report)
        self.assertEqual(report.count(": RDMA "), 3 if len(os.sched_getaffinity(0)) > 1 else 2)
        self.assertNotIn(socket.gethostname(), report.split())

    def test_flags_of_only_one_command_are_refused(self) -> None:
        for command in (self.start("127.0.0.1,127.0.0.4"),
                        self.start("127.0.0.4,127.0.0.1", "--options=rdma_traffic_class=106")):
            report = self.expect(command, NOT_READY, "the same version and flags")
            self.assertRegex(report,
                             r"Machine 2: .*, data \d+\).*--options='rdma_traffic_class=106'")
            self.assertRegex(report, r"Machine 2:\n +Hawser \d")

    def test_leading_command_says_why_it_waits(self) -> None:
        first = self.start("127.0.0.1,127.0.0.4")
        first.read_until("Connection refused; trying again")
        self.start("127.0.0.4,127.0.0.1").read_until("All bytes were right")

    def test_probes_of_the_port_do_not_disturb_the_check(self) -> None:
        second = self.start("127.0.0.4,127.0.0.1")
        while second.process.poll() is None:
            telnet = self.enterContext(socket.socket())
            if telnet.connect_ex(("127.0.0.4", 7400)) == 0:
                telnet.sendall(b"\r\n")
                break
            time.sleep(0.05)
        self.start("127.0.0.1,127.0.0.4").read_until("Waiting for")
        for _ in range(3):
            time.sleep(0.1)  # These come between the leader's first connection and its second.
            socket.create_connection(("127.0.0.4", 7400)).close()
        second.read_until("All bytes were right")

    def test_partner_obeys_only_the_other_address(self) -> None:
        second = self.start("127.0.0.4,127.0.0.2")
        self.expect(self.start("127.0.0.1,127.0.0.4"), NOT_READY, "other machine has ended")
        second.read_until("refused a connection from 127.0.0.1")
        self.start("127.0.0.2,127.0.0.4").read_until("All bytes were right")

    def test_pauses_of_the_fabric_count_as_false_alarms(self) -> None:
        command = self.start("rehearsal", "--seconds=3")
        command.read_until("Under load, for")
        subprocess.run([CARD, "cut", self.card], check=True)
        time.sleep(1)  # The length of the pause.
        subprocess.run([CARD, "restore", self.card], check=True)
        report = self.expect(command, 0, "^PASSED")
        self.assertRegex(report, "Under load: [1-9]")
        self.assertIn("rdma_silent_ms=100 does not suit this fabric", report)

    def test_watch_that_is_off_gets_no_verdict(self) -> None:
        report = self.expect(self.start("rehearsal", "--options=rdma_silent_ms=0"), 0, "^PASSED")
        self.assertIn("rdma_silent_ms=0 is not tested", report)

    def test_planted_faults_are_named(self) -> None:
        for planted, cause in (
                ("byte", "at the node of machine 2, entry 40 has a changed byte at offset"),
                ("drop", r"1 of \d+ entries .* machine 1 have neither arrived nor been reported"),
                ("crash", "the node of machine 1 has crashed")):
            with self.subTest(planted):
                self.expect(self.start("rehearsal", planted=planted), FAULT,
                            f"^FAULT OF HAWSER: {cause}")

    def test_end_of_either_command_is_no_fault_of_hawser(self) -> None:
        for ending in (0, 1):
            with self.subTest(ending):
                commands = self.start_both()
                commands[ending].read_until("cut 2:")
                commands[ending].process.kill()
                self.expect(commands[1 - ending], NOT_READY, "other machine has ended")

    def test_blocked_rdma_is_no_fault_of_hawser(self) -> None:
        pathlib.Path(self.card, "switches").write_bytes(b"\1" + bytes(11))
        report = self.expect(self.start("rehearsal"), NOT_READY, "RDMA does not connect")
        self.assertIn("UDP port 4791", report)

    def start_with_own_card(self, planted: str = "") -> Command:
        self.card = self.enterContext(tempfile.TemporaryDirectory())
        return self.start("rehearsal", planted=planted)

    def test_fabric_that_fails_in_any_step_is_no_fault_of_hawser(self) -> None:
        commands = {}
        # The commands wait for the fabric at the same time.
        for words in ("\n2. ", "\n3. ", "Under load, for", "At rest, for", "\n5. "):
            commands[words] = self.start_with_own_card()
            commands[words].read_until(words)
            subprocess.run([CARD, "cut", self.card], check=True)
        commands["last_cut"] = self.start_with_own_card("last_cut")
        for words, command in commands.items():
            with self.subTest(words):
                self.expect(command, NOT_READY, "^NOT READY: ")

    def test_fabric_that_fails_during_the_commits_is_probed_on_both_machines(self) -> None:
        commands = self.start_both()
        commands[0].read_until("\n5. ")
        subprocess.run([CARD, "cut", self.card], check=True)
        for command in commands:
            self.expect(command, NOT_READY, "failed during the check: .*RDMA does not connect")

    def test_fabric_that_recovers_during_the_probe_is_no_fault_of_hawser(self) -> None:
        command = self.start("rehearsal")
        command.read_until("cut 2:")
        subprocess.run([CARD, "cut", self.card], check=True)
        command.read_until("Testing the fabric")
        subprocess.run([CARD, "restore", self.card], check=True)
        self.expect(command, NOT_READY, "RDMA was down for more than 30 s")

    def test_failure_on_a_working_fabric_is_a_fault_of_hawser(self) -> None:
        for command, cause in ((self.start_with_own_card("stuck"), "has not returned to RDMA"),
                               (self.start_with_own_card("refusal"), "cannot send to follower")):
            with self.subTest(cause):
                report = self.expect(command, FAULT, f"^FAULT OF HAWSER: .*{cause}")
                self.assertIn("RDMA works between the new nodes", report)

    def test_crash_on_a_failed_fabric_is_a_fault_of_hawser(self) -> None:
        self.expect(self.start("rehearsal", planted="cut_crash"), FAULT, "the leader exited")

    def test_cut_that_the_driver_refuses_is_no_fault_of_hawser(self) -> None:
        self.expect(self.start("rehearsal", planted="modify"), NOT_READY,
                    "machine 1 cannot cut its queue pair: ibv_modify_qp: Input/output error")

    def test_address_without_rdma_stops_the_check_at_once(self) -> None:
        report = self.expect(Command(self, [PROGRAM, "--check=127.0.0.1,127.0.0.4"], ""),
                             NOT_READY, "^NOT READY: ")
        self.assertNotIn("\n2. ", report)

    def test_measurement_whose_responses_use_grpc_is_left_out(self) -> None:
        arguments = [CARD, "run", self.card, PROGRAM, "--contestants=hawser_rdma", "--depth=1",
                     "--entries=1000", PATIENT]
        command = Command(self, [*arguments, "--json=run.json", "--rounds=1"], "grpc")
        code, text = command.finish()
        self.assertEqual(code, 1, command.output)
        self.assertRegex(command.output, "Left out: 1 measurement of hawser_rdma.*back to gRPC")
        results = json.loads(text)
        self.assertEqual((len(results["measurements"]), len(results["left_out"])), (0, 1))
        self.assertIn("all measurements of a workload were left out", results["error"])
        earlier = command.directory / "run.json"
        again = Command(self, [*arguments, f"--json={earlier}", "--rounds=2"], "grpc")
        self.assertEqual(again.finish()[0], 1, again.output)
        self.assertIn("Left out: ", again.output)
        self.assertEqual(earlier.read_text(encoding="utf-8"), text)

    def test_invalid_flags_are_refused_without_a_report(self) -> None:
        for flags, words in ((["--check=rehearsal"], "needs the emulated card"),
                             (["--check="], "needs the IP address"),
                             (["--check=127.0.0.1,host"], "needs the IP address"),
                             (["--check=0.0.0.0,127.0.0.4"], "needs the IP address"),
                             (["--check=::1,0:0::1"], "needs the IP address"),
                             (["--check=192.0.2.7,127.0.0.1"], "address of this machine first"),
                             (["--check=127.0.0.1,127.0.0.4", "--tls"], "combined with --tls"),
                             (["--check=127.0.0.1,127.0.0.4", "--seconds=0"], "above 0"),
                             (["--check=127.0.0.1,127.0.0.4", "--options=x=1"], "--options: ")):
            with self.subTest(flags):
                command = Command(self, [PROGRAM, *flags], "")
                self.assertEqual(command.finish(), (1, ""))
                self.assertIn(words, command.output)

    def test_options_with_private_or_fixed_values_are_refused(self) -> None:
        for name in ("listen_address", "advertised_addresses", "tls_key_file", "record_directory",
                     "rdma_retry_ms_min", "node_id", "cluster_id"):
            with self.subTest(name):
                command = self.start("rehearsal", f"--options={name}=200")
                self.assertEqual(command.finish(), (1, ""))
                self.assertIn(f"leave out {name};", command.output)


if __name__ == "__main__":
    unittest.main()
