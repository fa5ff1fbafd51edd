#!/usr/bin/env python3
"""Checks what tools/benchmark installs, builds and runs, with fake build tools."""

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
    "bin/replicate": LOG + SAY_LOCK + 'echo "card: ${HAWSER_CARD:+${LD_PRELOAD##*/}}."\n',
    "bin/python3": LOG,
}


class BenchmarkScriptTest(unittest.TestCase):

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
            os.makedirs(f"{tree}/bench/replication")
            shutil.copy(f"{ROOT}/bench/replication/replicate_main.cc", f"{tree}/bench/replication")
            result = subprocess.run([f"{tree}/tools/benchmark", *arguments], check=False, cwd="/",
                                    capture_output=True, text=True,
                                    env={"HOME": tree, "PATH": f"{tree}/bin:/usr/bin:/bin"})
            self.output = result.stdout + result.stderr
            self.assertEqual(result.returncode, code, self.output)
            with open(f"{tree}/log", "a+", encoding="utf-8") as file:
                file.seek(0)
                return file.read().splitlines()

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

    def test_flags_reach_the_program_of_cmake(self) -> None:
        for line in ("--overview --rounds=20", "--contestants hawser_rdma,etcd", "--helpfull",
                     "--rate=sweep", "--serve=::2,::1", "--check=10.0.0.1,10.0.0.2"):
            with self.subTest(line):
                setup, _, build, run = self.calls(*line.split())
                self.assertEqual(setup, "setup --for first-benchmark")
                self.assertRegex(build, "^cmake .* --target replicate$")
                self.assertEqual(run, f"replicate {line}")
                self.assertIn("card: .", self.output)

    def test_help_lists_the_flags_without_a_build(self):
        self.assertEqual(self.calls("--help"), [])
        for flag in ("--overview", "--hosts", "--timeout_seconds"):
            self.assertIn(f" {flag}", self.output)

    def test_unknown_flag_is_refused_before_a_build(self):
        self.assertEqual(self.calls("--noprogress", "--round=3", code=1), [])
        self.assertIn("unknown flag --round", self.output)

    def test_card_and_rehearsal_run_the_program_on_the_emulated_card(self) -> None:
        for line, expected in (("--card", "replicate"), ("--tls --card", "replicate --tls"),
                               ("--check=rehearsal", "replicate --check=rehearsal")):
            *_, build, run = self.calls(*line.split())
            self.assertRegex(build, "^cmake .* --target replicate hawser_card$")
            self.assertEqual(run, expected)
            self.assertIn("card: libhawser_card.so.", self.output)

    def test_flags_of_the_first_table_take_no_others(self) -> None:
        for line in ("--card --all-rows", "--build --tls"):
            self.assertEqual(self.calls(*line.split(), code=1), [])
            self.assertIn("takes no other flag", self.output)

    def test_other_commands_in_the_same_tree_wait_only_for_the_build(self) -> None:
        self.calls("--check=10.0.0.1,10.0.0.2")
        self.assertEqual(self.output.count("cmake has the lock"), 1, self.output)
        self.assertNotIn("replicate has the lock", self.output)

    def test_conda_needs_no_debian(self) -> None:
        for line, last in (("--conda", "^python3 .*/out/conda/benchmark/bench$"),
                           ("--serve=::2,::1 --conda", "^replicate --serve=::2,::1$"),
                           ("--conda --check=::1,::2", "^replicate --check=::1,::2$"),
                           ("--conda --card", "^replicate$")):
            *builds, run = self.calls(*line.split())
            self.assertEqual([call.split()[0] for call in builds], ["micromamba", "cmake", "cmake"])
            self.assertIn(" libgrpc", builds[0])
            self.assertRegex(run, last)


if __name__ == "__main__":
    unittest.main()
