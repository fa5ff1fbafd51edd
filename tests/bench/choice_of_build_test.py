#!/usr/bin/env python3
"""Checks which build and which packages tools/benchmark chooses, with fake build tools."""

import os
import shutil
import subprocess
import tempfile
import unittest

ROOT = os.path.realpath(os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", ".."))
# Each fake program logs its name and its arguments.
LOG = '#!/bin/bash\necho "$(basename "$0")" "$@" >> "$HOME/log"\n'
SAY_LOCK = 'flock --nonblock "$HOME/out/benchmark.lock" true || echo "${0##*/} has the lock"\n'
FAKES = {
    "tools/setup": LOG,
    "bin/cmake": LOG + SAY_LOCK + 'mkdir -p out/benchmark/bench && cp bin/* out/benchmark/bench\n',
    "bin/micromamba": LOG + 'mkdir -p out/conda/benchmark && cp -r bin out/conda/benchmark/bench\n'
                            'echo "CMAKE_HOME_DIRECTORY:INTERNAL=$PWD" '
                            '> out/conda/benchmark/CMakeCache.txt\n',
    "bin/bazel": LOG + 'echo "$HOME/k8-optopt/bin"\n',
    "bin/replicate": LOG + SAY_LOCK,
    "bin/card_commit": LOG,
    "bin/python3": LOG,
    "k8-optopt/bin/bench/replicate": LOG,
}


class ChoiceOfBuildTest(unittest.TestCase):

    def calls(self, *arguments, code=0):
        """Returns the command lines that tools/benchmark runs."""
        with tempfile.TemporaryDirectory() as tree:
            for path, text in FAKES.items():
                os.makedirs(os.path.dirname(f"{tree}/{path}"), exist_ok=True)
                with open(f"{tree}/{path}", "w", encoding="utf-8") as file:
                    file.write(text)
                os.chmod(f"{tree}/{path}", 0o755)
            shutil.copy(f"{ROOT}/tools/benchmark", f"{tree}/tools")
            shutil.copytree(f"{ROOT}/tools/lib", f"{tree}/tools/lib")
            for path in ("bench/card/commit/main.cc", "bench/replication/replicate_main.cc"):
                os.makedirs(os.path.dirname(f"{tree}/{path}"))
                shutil.copy(f"{ROOT}/{path}", f"{tree}/{path}")
            result = subprocess.run([f"{tree}/tools/benchmark", *arguments], check=False, cwd="/",
                                    capture_output=True, text=True,
                                    env={"HOME": tree, "PATH": f"{tree}/bin:/usr/bin:/bin"})
            self.output = result.stdout + result.stderr
            self.assertEqual(result.returncode, code, self.output)
            with open(f"{tree}/log", "a+", encoding="utf-8") as file:
                file.seek(0)
                return file.read().splitlines()

    def check(self, line, setup, builder, passed=None):
        with self.subTest(line):
            first, *builds, last = self.calls(*line.split())
            self.assertEqual(first, setup)
            self.assertEqual({build.split()[0] for build in builds}, {builder})
            self.assertEqual(last.split(),
                             ["replicate", *(line if passed is None else passed).split()])

    def test_no_arguments_print_the_first_table_with_the_programs_of_cmake(self):
        calls = self.calls()
        self.assertEqual(calls[0], "setup --for first-benchmark")
        self.assertIn(" -DHAWSER_BENCH_GRPC=ON", calls[1])
        self.assertRegex(calls[-2], "^cmake .* --target first_table$")
        self.assertRegex(calls[-1], "^python3 bench/first_table.py /.*/out/benchmark/bench$")

    def test_all_rows_reaches_the_first_table(self):
        self.assertRegex(self.calls("--all-rows")[-1], "first_table.py .* --all-rows$")

    def test_build_measures_nothing(self):
        self.assertRegex(self.calls("--build")[-1], "^cmake .* --target first_table$")

    def test_most_contestants_need_only_cmake(self):
        for line in ("--overview --rounds=20", "--contestants=hawser,tcp --tls", "--helpfull",
                     "--contestants hawser_rdma,etcd", "--contestants=tcp --json=grpc_off.json",
                     "--contestants=grpc_batch,grpc_batch_network", "--check=10.0.0.1,10.0.0.2"):
            self.check(line, "setup --for first-benchmark", "cmake")

    def test_flags_that_need_libraries_or_all_contestants_need_bazel(self):
        for line in ("--rate=sweep", "--serve=::2,::1", "--contestants=", "--contestants=libraft",
                     "--contestants=hawser,libraft", "-contestants hawser_c,tcp",
                     "--contestants=hawser --admin_address=127.0.0.1:7101",
                     "--contestants=tcp --flagfile=flags", "--contestants=tcp,hawser_c"):
            self.check(line, "setup", "bazel")

    def test_help_lists_the_flags_without_a_build(self):
        self.assertEqual(self.calls("--help"), [])
        for flag in ("--overview", "--hosts", "--timeout_seconds"):
            self.assertIn(f" {flag}", self.output)

    def test_unknown_flag_is_refused_before_a_build(self):
        self.assertEqual(self.calls("--noprogress", "--round=3", code=1), [])
        self.assertIn("unknown flag --round", self.output)

    def test_card_has_its_own_program_and_flags(self) -> None:
        calls = self.calls("--counts", "--card")
        self.assertEqual(calls[0], "setup --for first-benchmark")
        self.assertRegex(calls[-2], "^cmake .* --target card_commit$")
        self.assertEqual(calls[-1], "card_commit --counts")
        self.assertEqual(self.calls("--card", "--overview", code=1), [])
        self.assertEqual(self.calls("--card", "--full", code=1), [])

    def test_other_commands_in_the_same_tree_wait_only_for_the_build(self) -> None:
        self.calls("--check=10.0.0.1,10.0.0.2")
        self.assertEqual(self.output.count("cmake has the lock"), 1, self.output)
        self.assertNotIn("replicate has the lock", self.output)

    def test_rehearsal_builds_the_emulated_card_too(self) -> None:
        *_, build, run = self.calls("--check=rehearsal")
        self.assertRegex(build, "^cmake .* --target replicate hawser_card$")
        self.assertEqual(run, "replicate --check=rehearsal")

    def test_conda_needs_neither_debian_nor_bazel(self) -> None:
        for line, last in (("--conda", "^python3 .*/out/conda/benchmark/bench$"),
                           ("--serve=::2,::1 --conda", "^replicate --serve=::2,::1$"),
                           ("--conda --check=::1,::2", "^replicate --check=::1,::2$"),
                           ("--conda --card", "^card_commit$")):
            *builds, run = self.calls(*line.split())
            self.assertEqual([call.split()[0] for call in builds], ["micromamba", "cmake", "cmake"])
            self.assertIn(" libgrpc", builds[0])
            self.assertRegex(run, last)
        self.assertEqual(self.calls("--conda", "--full", code=1), [])

    def test_full_chooses_bazel_and_is_not_passed_on(self):
        self.check("--full", "setup", "bazel", passed="")
        self.check("--overview --full", "setup", "bazel", passed="--overview")


if __name__ == "__main__":
    unittest.main()
