"""Runs bench/replicate briefly with all contestants and checks its table and its JSON."""

import html
import json
import os
import pathlib
import re
import subprocess
import signal
import socket
import struct
import sys
import tempfile
import time
import unittest
import unittest.mock

REPLICATE = sys.argv.pop(1)
REPORT = sys.argv.pop(1)
STREAMDUMP = sys.argv.pop(1)

MSG_APP = 3
MSG_APP_RESP = 4
SERVE_PORT = 7400


def replicate(*arguments, launcher=()):
    return subprocess.run([*launcher, REPLICATE, "--allow_debug_build", *arguments], check=False,
                          text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=250)


def wait_until(condition, what):
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.01)


def is_open(host: str, source: str) -> bool:
    """True if the port of --serve accepts a connection from the address `source`."""
    with socket.socket() as probe:
        probe.bind((source, 0))
        return probe.connect_ex((host, SERVE_PORT)) == 0


def members_of(pid):
    """Returns the member processes of a running benchmark as {pid: role}."""
    members = {}
    with open(f"/proc/{pid}/task/{pid}/children", encoding="utf-8") as file:
        children = file.read().split()
    for child in children:
        try:
            with open(f"/proc/{child}/cmdline", encoding="utf-8") as file:
                arguments = file.read().split("\0")
        except OSError:
            continue
        if len(arguments) > 1 and arguments[1].startswith("--replicate_member="):
            members[int(child)] = arguments[1].partition("=")[2]
    return members


def has_ended(pid):
    """Returns True if the process has exited, even if its parent has not waited for it."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as file:
            return file.read().rpartition(")")[2].split()[0] in "ZX"
    except OSError:
        return True


class ReplicateTest(unittest.TestCase):

    def run_to_json(self, *arguments, launcher=()):
        path = os.path.join(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")), "out.json")
        done = replicate("--json=" + path, *arguments, launcher=launcher)
        self.assertEqual(done.returncode, 0, done.stderr)
        with open(path, encoding="utf-8") as file:
            return done, json.load(file), path

    def check_measurements(self, results):
        for measurement in results["measurements"]:
            workload = measurement["workload"]
            name = f"{workload['contestant']} at depth {workload['depth']}"
            metrics = measurement["metrics"]
            self.assertGreater(metrics["p50_us"], 0, name)
            self.assertLessEqual(metrics["p50_us"], metrics["p90_us"], name)
            self.assertLessEqual(metrics["p90_us"], metrics["p99_us"], name)
            self.assertLessEqual(metrics["p99_us"], metrics["p999_us"], name)
            self.assertLessEqual(metrics["p999_us"], metrics["max_us"], name)
            self.assertGreater(metrics["entries_per_second"], 0, name)
            self.assertEqual(len(measurement["usage"]), 1 + workload["followers"], name)
            for usage in measurement["usage"]:
                self.assertGreater(usage["cpu_seconds"], 0, name)
                self.assertGreater(usage["peak_memory_mib"], 1, name)
            self.assertEqual(metrics["drops"], 0, name)
            # Each entry is sent to each follower. A smaller byte count would mean that some traffic
            # is not counted.
            payload = workload["entry_bytes"] * workload["followers"]
            self.assertGreater(metrics["bytes_per_entry"], payload, name)
            self.assertGreaterEqual(measurement["appended"], measurement["committed"], name)

    def test_rdma_runs_with_tls_and_a_raft_thread(self):
        card = ("tools/packaging/bin/hawser-card", "run",
                self.enterContext(tempfile.TemporaryDirectory()))
        _, results, _ = self.run_to_json(
            "--contestants=hawser_rdma_thread", "--tls", "--depth=16", "--entry_bytes=256-262144",
            "--storage=copy", "--entries=200", "--rounds=1", launcher=card)
        self.assertTrue(results["tls"])
        self.assertGreaterEqual(results["measurements"][0]["committed"], 200)
        self.assertEqual(results["summary"][0]["max"]["drops"], 0)

    def test_raft_that_shares_the_loop_commits_in_closed_and_open_loops(self) -> None:
        card = ("tools/packaging/bin/hawser-card", "run",
                self.enterContext(tempfile.TemporaryDirectory()))
        for load in ("--depth=16", "--rate=2000"):
            _, results, _ = self.run_to_json(
                "--contestants=hawser_rdma_shared,hawser_shared", "--tls", load, "--entries=200",
                "--rounds=1", "--turns=2", "--options=rdma_silent_ms=0", launcher=card)
            self.assertEqual([each["committed"] for each in results["measurements"]], [200] * 4)

    def test_raft_network_is_compared_with_the_same_ready_loop_over_its_rivals(self) -> None:
        card = ("tools/packaging/bin/hawser-card", "run",
                self.enterContext(tempfile.TemporaryDirectory()))
        for load in ("--depth=64", "--rate=2000"):
            _, results, _ = self.run_to_json(
                "--contestants=hawser_rdma_network,hawser_network,tcp_network,tcp_merged_network,"
                "grpc_batch_network", "--tls", load,
                "--entries=200", "--rounds=1", "--options=rdma_silent_ms=0", launcher=card)
            self.assertEqual([each["committed"] for each in results["measurements"]], [200] * 5)
            self.assertEqual(results["reference"], "tcp_network")
            self.assertEqual([each["p50_ratio"] > 0 for each in results["summary"]], [True] * 5)

    def test_tcp_that_merges_sends_fewer_bytes(self) -> None:
        _, results, _ = self.run_to_json("--contestants=tcp_network,tcp_merged_network",
                                         "--depth=64", "--entries=2000", "--rounds=1")
        plain, merged = (each["metrics"]["bytes_per_entry"] for each in results["measurements"])
        self.assertLess(merged, 0.9 * plain)

    def test_groups_on_several_threads_commit_over_each_network(self) -> None:
        card = ("tools/packaging/bin/hawser-card", "run",
                self.enterContext(tempfile.TemporaryDirectory()))
        names = ["hawser_network", "hawser_rdma_network", "tcp_network", "tcp_merged_network",
                 "grpc_batch_network"]
        for load, expected in (("--depth=2,250", names * 2), ("--rate=5000", names)):
            done, results, _ = self.run_to_json(
                "--groups=100", "--threads=3", "--tls", load, "--entry_bytes=1-20000",
                "--entries=500", "--rounds=1", "--options=rdma_silent_ms=0", launcher=card)
            self.assertEqual([(each["workload"]["contestant"], each["committed"])
                              for each in results["measurements"]],
                             [(name, 500) for name in expected])
        self.assertIn("groups     100, on 3 threads", done.stdout)

    def start_with_json(self, *arguments: str, launcher: tuple[str, ...] = ()
                        ) -> tuple["subprocess.Popen[str]", pathlib.Path]:
        """Starts a run whose file has an earlier result. Waits for its first line of progress."""
        path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "run.json")
        path.write_text('"earlier"', encoding="utf-8")
        run = self.enterContext(subprocess.Popen(
            [*launcher, REPLICATE, "--allow_debug_build", f"--json={path}", "--followers=1",
             *arguments], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(run.kill)
        next(line for line in run.stderr if "round 1/" in line)
        return run, path

    def test_measurements_with_a_fallback_are_left_out(self) -> None:
        card = self.enterContext(tempfile.TemporaryDirectory())
        # RDMA fails after the first turn of the first workload, and may spoil that of the second.
        run, path = self.start_with_json(
            "--contestants=hawser_rdma", "--rate=1000,2000", "--seconds=1", "--rounds=1",
            "--turns=3", "--options=rdma_silent_ms=200",
            launcher=("tools/packaging/bin/hawser-card", "run", card))
        subprocess.run(["tools/packaging/bin/hawser-card", "cut", card], check=True)
        table, errors = run.communicate(timeout=120)
        self.assertEqual(run.returncode, 1)
        self.assertIn("all measurements of a workload were left out: a stream fell back", errors)
        results = json.loads(path.read_text(encoding="utf-8"))
        self.assertEqual((len(results["measurements"]), len(results["left_out"])), (1, 5))
        for text in (table, subprocess.check_output([REPORT, path], text=True)):
            self.assertIn("| hawser_rdma (emulated) (2 left out) |", text)
            self.assertRegex(text, "Left out: . measurements? of hawser_rdma.*fell back to gRPC")

    def test_failed_run_keeps_its_complete_rounds_or_else_the_earlier_result(self) -> None:
        for contestants in ("tcp", "tcp,hawser"):
            run, path = self.start_with_json(f"--contestants={contestants}", "--depth=1",
                                             "--seconds=2", "--rounds=9")
            time.sleep(1)  # The middle of the second measurement.
            wait_until(lambda: members_of(run.pid), "a member")
            os.kill(min(members_of(run.pid)), signal.SIGKILL)
            self.assertEqual(run.wait(timeout=60), 1)
            results = json.loads(path.read_text(encoding="utf-8"))
            if contestants == "tcp":
                self.assertEqual((results["rounds"], len(results["measurements"])), (1, 1))
                self.assertIn("round 2", results["error"])
            else:
                self.assertEqual(results, "earlier")

    def test_interrupted_run_keeps_its_complete_rounds(self) -> None:
        # Ctrl-C reaches the members too, and ends the reader of a pipe.
        for send, number, has_reader in ((os.killpg, signal.SIGINT, True),
                                         (os.killpg, signal.SIGINT, False),
                                         (os.kill, signal.SIGTERM, True)):
            run, path = self.start_with_json(
                "--contestants=tcp", "--rate=100,200", "--seconds=0.5", "--rounds=50",
                launcher=("setsid", "env", "--default-signal=INT"))
            next(line for line in run.stderr if "round 2/" in line)
            if not has_reader:
                run.stdout.close()
            send(run.pid, number)
            self.assertEqual(run.wait(timeout=60), -number)
            results = json.loads(path.read_text(encoding="utf-8"))
            rounds = results["rounds"]
            self.assertGreaterEqual(rounds, 1)
            self.assertEqual(len(results["measurements"]), 2 * rounds)
            texts = [subprocess.check_output([REPORT, path], text=True)]
            for text in texts + ([run.stdout.read()] if has_reader else []):
                self.assertIn(f"interrupted in round {rounds + 1} of 50", text)
                self.assertIn("| tcp ", text)

    def test_address_with_a_label_has_the_counters_of_its_device(self) -> None:
        self.run_to_json("--hosts=127.0.0.9", "--contestants=tcp", "--depth=1", "--entries=10",
                         "--rounds=1", launcher=(
                             "unshare", "-r", "-n", "sh", "-c", 'ip link set lo up && ip address '
                             'add 127.0.0.9/8 dev lo label lo:1 && exec "$@"', "sh"))

    def test_flagfile_can_have_windows_line_ends_and_trailing_spaces(self):
        flags = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "flags")
        with open(flags, "wb") as file:
            file.write(b"\xef\xbb\xbf--contestants=tcp \r\n# Short.\r\n--depth=1\t\r\n")
        _, results, _ = self.run_to_json(f"--flagfile={flags}", "--entries=10", "--rounds=1")
        self.assertEqual([case["workload"]["contestant"] for case in results["summary"]], ["tcp"])
        self.check_refused("cannot read", f"--flagfile={flags}.missing")

    def test_results_from_the_emulated_card_are_marked(self):
        card = ("tools/packaging/bin/hawser-card", "run",
                self.enterContext(tempfile.TemporaryDirectory()))
        done, results, path = self.run_to_json("--contestants=hawser_rdma,hawser,tcp", "--depth=1",
                                               "--entries=100", "--rounds=1", launcher=card)
        self.assertEqual([case["workload"]["emulated"] for case in results["summary"]],
                         [True, False, False])
        self.assertGreater(results["summary"][0]["p50_ratio"], 0)
        for text in (done.stdout, done.stderr, subprocess.check_output([REPORT, path], text=True)):
            self.assertIn("hawser_rdma (emulated)", text)
        done = replicate("--contestants=hawser_rdma", "--hosts=127.0.0.1,127.0.0.2", launcher=card)
        self.assertIn("the emulated card cannot use --line or other hosts", done.stderr)

    def test_every_contestant(self):
        done, results, path = self.run_to_json("--entries=100", "--rounds=2", "--depth=1,16")
        contestants = {case["workload"]["contestant"] for case in results["summary"]}
        self.assertLessEqual({"tcp", "tcp_poll", "etcd", "hawser", "hawser_poll",
                              "hawser_c", "tcp_short", "grpc_batch"}, contestants)
        self.assertEqual(len(results["summary"]), 2 * len(contestants))
        self.assertEqual(len(results["measurements"]), 4 * len(contestants))
        self.assertEqual([m["round"] for m in results["measurements"]],
                         [1] * 2 * len(contestants) + [2] * 2 * len(contestants))
        self.check_measurements(results)
        for measurement in results["measurements"]:
            self.assertGreaterEqual(measurement["committed"], 100)
        for case in results["summary"]:
            self.assertIn(case["workload"]["contestant"], done.stdout)
            self.assertIsNotNone(case["p50_ratio"])
        self.assertEqual(len(done.stderr.splitlines()), len(results["measurements"]), done.stderr)
        self.assertEqual(results["optimized"], "debug" not in results["hosts"][0]["build"])

        table = subprocess.run([sys.executable, REPORT, path], check=True, text=True,
                               stdout=subprocess.PIPE).stdout
        rows = [line for line in table.splitlines() if line.startswith("| grpc_batch |")]
        self.assertEqual(len(rows), 4, "two tables for each of two depths")
        self.check_report(path, cases=2 * len(contestants))

    def test_reports_of_the_overview_have_the_printed_verdict(self) -> None:
        done, results, path = self.run_to_json("--overview", "--rounds=5", "--seconds=0.01")
        verdict = results["overview_verdict"]
        self.assertRegex(verdict[0], "^With one entry in flight, Hawser .* TCP.* and .* formats")
        self.assertRegex(verdict[-3], r"^Against plain TCP, Hawser won \d and lost \d")
        page = subprocess.check_output([REPORT, "--html=/dev/stdout", path], text=True)
        for sentence in verdict:
            self.assertIn(sentence, " ".join(done.stdout.split()))
            self.assertIn(sentence, html.unescape(page))

    def test_reports_have_the_printed_limits_of_the_streams(self) -> None:
        done, _, path = self.run_to_json("--contestants=hawser,tcp", "--depth=1,256", "--rounds=1",
                                         "--entry_bytes=65536", "--entries=300")
        lines = re.findall("^hawser(?: was limited by|: messages).*", done.stdout, re.MULTILINE)
        self.assertEqual(len(lines), 2, done.stdout)
        for flags in ((), ("--html=/dev/stdout",)):
            text = html.unescape(subprocess.check_output([REPORT, *flags, path], text=True))
            for line in lines:
                self.assertIn(line, text)

    def check_report(self, path, cases):
        subprocess.run([sys.executable, REPORT, f"--html={path}.html", f"--hgrm={path}.hgrm", path],
                       check=True)
        with open(path + ".html", encoding="utf-8") as file:
            page = file.read()
        self.assertEqual(page.count("<polyline"), 2 * cases, "a wide and a narrow plot")
        for source in ("src=", "href=", "url("):
            self.assertNotIn(source, page, "the page must not need other files")
        distributions = os.listdir(path + ".hgrm")
        self.assertEqual(len(distributions), cases)
        with open(os.path.join(path + ".hgrm", distributions[0]), encoding="utf-8") as file:
            lines = [line.split() for line in file if line[0] not in "#\n"]
        self.assertEqual(lines[0][0], "Value")
        self.assertEqual(float(lines[-1][1]), 1)

    def p99_us_with_frozen_follower(self, *load):
        """Freezes the only follower for 200 ms and returns the p99 of the run."""
        path = os.path.join(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")), "results.json")
        run = subprocess.Popen([REPLICATE, "--allow_debug_build", "--seconds=2", "--followers=1",
                                "--rounds=1", "--contestants=hawser", f"--json={path}", *load],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_until(lambda: len(members_of(run.pid)) == 2, "two members")
        follower = next(pid for pid, role in members_of(run.pid).items() if role == "follower0")
        time.sleep(1.2)  # The measurement begins after a warm-up of 0.4 s.
        os.kill(follower, signal.SIGSTOP)
        time.sleep(0.2)
        os.kill(follower, signal.SIGCONT)
        self.assertEqual(run.wait(timeout=120), 0)
        with open(path, encoding="utf-8") as file:
            return json.load(file)["measurements"][0]["metrics"]["p99_us"]

    def test_open_loop_shows_a_frozen_follower(self):
        # A tenth of the entries is due while the follower is frozen.
        self.assertGreater(self.p99_us_with_frozen_follower("--rate=1000"), 100000)
        # The closed loop appends only one entry in this time.
        self.assertLess(self.p99_us_with_frozen_follower("--depth=1"), 100000)

    def test_fewer_responses_and_larger_messages(self):
        _, results, _ = self.run_to_json("--seconds=0.05", "--rounds=1", "--depth=64",
                                         "--followers=3", "--entries_per_message=4",
                                         "--ack_every=5", "--entry_bytes=1000", "--placement=free")
        self.check_measurements(results)

    def test_clusters_take_turns_and_short_headers_save_bytes(self):
        names = ["tcp", "tcp_short"]
        _, results, _ = self.run_to_json("--entries=1000", "--rounds=1", "--turns=3", "--depth=256",
                                         f"--contestants={','.join(names)}")
        self.check_measurements(results)
        self.assertEqual([each["workload"]["contestant"] for each in results["measurements"]],
                         names * 3)
        if "of its own" in results["counted_traffic"]:
            fixed, short = (case["median"]["bytes_per_entry"] for case in results["summary"])
            self.assertLess(short, 0.6 * fixed)

    def test_c_interface_sends_again_what_a_full_queue_has_refused(self):
        _, results, _ = self.run_to_json("--contestants=hawser_c", "--entries=160", "--rounds=1",
                                         "--followers=1", "--depth=160", "--entry_bytes=2097152")
        self.assertGreaterEqual(results["measurements"][0]["committed"], 160)
        self.assertGreater(results["measurements"][0]["metrics"]["drops"], 0)

    def test_large_entries_at_high_depth(self):
        _, results, _ = self.run_to_json("--entries=600", "--rounds=1", "--depth=256",
                                         "--followers=1", "--entry_bytes=65536")
        self.check_measurements(results)

    def test_random_sizes_and_stored_entries(self):
        for storage in ("copy", "write", "sync"):
            _, results, _ = self.run_to_json("--entries=40", "--rounds=1", "--depth=8",
                                             "--entry_bytes=64-20000", "--entries_per_message=2",
                                             f"--storage={storage}")
            self.check_measurements(results)

    def test_appends_that_arrive_together_share_a_sync(self):
        for contestant in ("hawser", "hawser_poll", "tcp", "tcp_poll", "etcd",
                           "grpc_batch", "hawser_c", "hawser_shared", "hawser_network",
                           "tcp_network", "tcp_merged_network", "grpc_batch_network"):
            with self.subTest(contestant):
                self.assertLess(self.syncs_per_entry(contestant, depth=32, entries=320), 0.5)
                # No response is sent without a sync.
                self.assertGreaterEqual(self.syncs_per_entry(contestant, depth=1, entries=10), 1)

    def syncs_per_entry(self, contestant, depth, entries):
        """Returns the syncs of one follower, including the warm-up, for each measured entry."""
        log = os.path.join(tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR")), "syncs")
        with unittest.mock.patch.dict(os.environ, HAWSER_SYNC_LOG=log):
            self.run_to_json(f"--contestants={contestant}", "--storage=sync", "--followers=1",
                             f"--depth={depth}", f"--entries={entries}", "--rounds=1", "--groups=3")
        return os.path.getsize(log) / entries

    def test_sweep_ends_when_a_contestant_cannot_follow(self):
        _, results, _ = self.run_to_json("--rate=sweep", "--entries=200", "--rounds=1",
                                         "--contestants=grpc_batch")
        rates = [case["workload"]["rate"] for case in results["summary"]]
        self.assertEqual(rates, sorted(rates))
        self.assertLess(results["summary"][-1]["median"]["entries_per_second"], 0.95 * rates[-1])

    def serve(self, leader: str) -> "subprocess.Popen[str]":
        """Serves `leader` at 127.0.0.2, and returns when the port is open."""
        serving = self.enterContext(subprocess.Popen(
            [REPLICATE, f"--serve=127.0.0.2,{leader}"], stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True))
        self.addCleanup(serving.kill)
        self.assertIn("Followers can run at 127.0.0.2", serving.stdout.readline())
        wait_until(lambda: is_open("127.0.0.2", leader), "the port of --serve")
        return serving

    def test_server_obeys_only_its_leader(self) -> None:
        serving = self.serve("127.0.0.5")
        brief = ("--contestants=hawser", "--depth=1", "--entries=10", "--rounds=1")
        self.assertEqual(replicate("--hosts=127.0.0.1,127.0.0.2", *brief).returncode, 1)
        self.assertIn("refused a connection from 127.0.0.1", serving.stderr.readline())
        for hosts in ("127.0.0.2", "127.0.0.2,0.0.0.0", "127.0.0.2,leader"):
            self.check_refused("and that of the leader", f"--serve={hosts}")

    def test_follower_on_another_host_gets_no_path(self) -> None:
        self.serve("127.0.0.1")
        hosts = "--hosts=127.0.0.1,127.0.0.2"
        self.check_refused("leave out record_directory", hosts, "--options=record_directory=.")
        directory = self.enterContext(tempfile.TemporaryDirectory())
        self.run_to_json(hosts, f"--record={directory}", f"--records={REPORT}", "--entries=10",
                         "--contestants=hawser,tcp", "--depth=1", "--rounds=1")

    def test_text_of_a_follower_cannot_control_the_terminal(self) -> None:
        server = self.enterContext(socket.create_server(("127.0.0.6", SERVE_PORT)))
        server.settimeout(60)
        run = self.enterContext(subprocess.Popen(
            [REPLICATE, "--allow_debug_build", "--hosts=127.0.0.1,127.0.0.6"], text=True,
            stderr=subprocess.PIPE))
        self.addCleanup(run.kill)
        error = b"a\x1b[2J\nb"
        response = b"\x0a" + bytes([len(error)]) + error  # The field Response.error.
        self.enterContext(server.accept()[0]).sendall(struct.pack("I", len(response)) + response)
        self.assertIn("the follower0: a?[2J?b\n", run.communicate(timeout=60)[1])

    def test_follower_on_another_host(self):
        # A follower at another address of this machine is started like one on another machine.
        serving = self.serve("127.0.0.1")
        _, results, _ = self.run_to_json("--hosts=127.0.0.1,127.0.0.2", "--entries=100", "--tls",
                                         "--rounds=2", "--depth=1,16")
        self.check_measurements(results)
        self.assertEqual(results["placement"], "free")
        wait_until(lambda: not members_of(serving.pid), "the followers to exit")

        done = replicate("--hosts=127.0.0.1,127.0.0.3", "--rounds=1", "--entries=1")
        self.assertEqual(done.returncode, 1)
        self.assertIn("run the benchmark with --serve=127.0.0.3,127.0.0.1 on that machine",
                      done.stderr)

    def test_tls(self):
        directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        with unittest.mock.patch.dict(os.environ, TMPDIR=directory):
            _, results, _ = self.run_to_json("--tls", "--entries=300", "--rounds=1",
                                             "--depth=1,64", "--entry_bytes=64,65536")
        self.check_measurements(results)
        self.assertEqual({case["workload"]["contestant"] for case in results["summary"]},
                         {"tcp", "tcp_poll", "tcp_merged", "tcp_merged_network",
                          "hawser", "hawser_poll", "hawser_merged", "hawser_thread",
                          "hawser_shared", "hawser_network", "tcp_network", "grpc_batch_network"})
        self.assertTrue(results["tls"])
        self.assertEqual(os.listdir(directory), [], "the certificates must be removed")

    def dumped(self, path):
        """Returns the HELLO and the messages of a recording."""
        dump = subprocess.run([STREAMDUMP, "--format=hawser", "--frames", path], check=True,
                              stdout=subprocess.PIPE, timeout=250).stdout
        lines = [json.loads(line) for line in dump.splitlines()]
        self.assertEqual(lines[0]["frame_type"], "hello", path)
        return lines[0], [line for line in lines if "type" in line]

    def test_recorded_links(self):
        directory = tempfile.mkdtemp(dir=os.environ.get("TEST_TMPDIR"))
        done = replicate("--record=" + directory, "--contestants=hawser,hawser_poll", "--groups=3",
                         "--entries=200", "--rounds=1", "--depth=8", "--entry_bytes=64")
        self.assertEqual(done.returncode, 0, done.stderr)
        runs = sorted(os.listdir(directory))
        self.assertEqual(runs, ["hawser-64B-depth8-round1", "hawser_poll-64B-depth8-round1"])
        for run in runs:
            files = sorted(os.listdir(os.path.join(directory, run)))
            self.assertEqual(files, ["link1-grpc.received", "link1-grpc.sent",
                                     "link2-grpc.received", "link2-grpc.sent"])
            for link in ("link1-grpc", "link2-grpc"):
                sent_hello, sent = self.dumped(os.path.join(directory, run, link + ".sent"))
                received_hello, received = self.dumped(
                    os.path.join(directory, run, link + ".received"))
                self.assertEqual(sent_hello["node"], received_hello["to_node"])
                self.assertEqual(sent_hello["to_node"], received_hello["node"])
                self.assert_appends(sent)
                self.assertEqual({message["type"] for message in received}, {MSG_APP_RESP})
                self.assertEqual(len(received), len(sent))

    def assert_appends(self, messages):
        """Checks that the entry indexes of each group start at 1 and have no gaps."""
        self.assertGreaterEqual(len(messages), 200)
        last = {0: 0, 1: 0, 2: 0}
        for message in messages:
            self.assertEqual(message["type"], MSG_APP)
            group = int(message["group"])
            self.assertEqual(int(message["index"]), last[group])
            last[group] += 1
            self.assertEqual([int(entry["index"]) for entry in message["entries"]], [last[group]])

    def start_long_run(self):
        """Starts a run of 300 s. Returns it and its three members when they are running."""
        run = subprocess.Popen([REPLICATE, "--allow_debug_build", "--seconds=300", "--depth=1",
                                "--contestants=grpc_batch"], text=True,
                               stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.addCleanup(run.wait)
        self.addCleanup(run.kill)
        wait_until(lambda: len(members_of(run.pid)) == 3, "three members")
        return run, members_of(run.pid)

    def test_members_exit_when_the_coordinator_is_killed(self):
        run, members = self.start_long_run()
        run.kill()
        run.wait()
        run.stderr.close()
        wait_until(lambda: all(has_ended(pid) for pid in members), "the members to exit")

    def test_run_fails_when_a_member_is_killed(self):
        run, members = self.start_long_run()
        victim = next(pid for pid, role in members.items() if role == "follower1")
        os.kill(victim, signal.SIGKILL)
        _, errors = run.communicate(timeout=60)
        self.assertEqual(run.returncode, 1)
        self.assertRegex(errors, "follower1 was terminated by signal 9|a stream")
        self.assertTrue(all(has_ended(pid) for pid in members))

    def check_refused(self, text, *arguments):
        done = replicate(*arguments)
        self.assertEqual(done.returncode, 1)
        self.assertEqual(done.stdout, "")
        self.assertIn(text, done.stderr)

    def test_invalid_flags_are_refused_before_the_run(self):
        self.check_refused("--followers=9 is out of range", "--followers=9")
        self.check_refused("not the address of an RDMA port", "--contestants=hawser_rdma")
        self.check_refused("no network device of this machine has address 192.0.2.1",
                           "--hosts=192.0.2.1")
        self.check_refused("etcd cannot use TLS", "--tls", "--contestants=etcd")
        self.check_refused("unknown contestant 'nobody'", "--contestants=nobody")
        self.check_refused("--turns cannot be combined", "--turns=2", "--rate=sweep")
        self.check_refused("unexpected argument 'fast'", "fast")
        self.check_refused("cannot write /no/such/directory", "--json=/no/such/directory/x.json")
        self.check_refused("needs the contestant hawser_rdma", "--registered_memory")
        self.check_refused("spaces separate", "--options=spin_us=1,checksums=true")
        for rate in ("fast", "1g", "0mbit", "1 gbit"):
            self.check_refused(f"hawser-bench: --line: '{rate}' is not a rate", f"--line={rate}")

    def test_output_names_the_program_and_its_version(self):
        done, results, _ = self.run_to_json("--entries=10", "--rounds=1", "--depth=1",
                                            "--contestants=tcp")
        self.assertRegex(results["version"], r"^\d+\.\d+\.\d+$")
        for output in (done.stdout, replicate("--version").stdout):
            self.assertIn(f"hawser-bench {results['version']}", output)
        self.assertNotIn("commit unknown", done.stdout)

    def test_help_describes_the_contestants(self) -> None:
        text = replicate("--help").stdout
        self.assertRegex(text, r"\n +hawser_rdma_network: Hawser over RDMA")
        self.assertRegex(text, r"\n +grpc_batch: gRPC stream")

    def test_debug_build_is_refused(self):
        done = subprocess.run([REPLICATE, "--entries=10", "--rounds=1", "--depth=1",
                               "--contestants=grpc_batch"], check=False, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=250)
        if done.returncode == 0:
            self.assertIn("build      opt", done.stdout)
        else:
            self.assertIn("not an optimized build", done.stderr)


if __name__ == "__main__":
    unittest.main()
