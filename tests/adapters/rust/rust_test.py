"""Checks and tests the crates and builds their benchmark, with an installed Hawser."""

import os
import shutil
import sys
import tomllib
import unittest

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

# The same options for each command, so that Cargo builds each dependency once. Cargo.lock has a
# version 0.10.0-alpha of openraft.
OPTIONS = ("--locked", "--workspace", "--features=alpha")
TARGET = toolchains.CARGO_TARGET


def read_toml(path: str) -> dict:
    with open(path, "rb") as file:
        return tomllib.load(file)


class RustTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.prefix = installed.make_prefix(scratch)
        cls.environment = {**toolchains.cargo_environment(cls.prefix), "HAWSER_SELF_CHECK": "1"}
        for directory in ("adapters/rust", "bench/openraft", "examples/many_groups",
                          "tests/situations"):
            shutil.copytree(directory, os.path.join(scratch, directory))
        os.makedirs(os.path.join(scratch, "tests/bench/card"))
        shutil.copy("tests/bench/card/follower.rs", os.path.join(scratch, "tests/bench/card"))
        cls.workspace = os.path.join(scratch, "adapters/rust")
        # The workspace is new, so clippy sees all our crates.
        cls.enterClassContext(toolchains.cargo_target(cls.workspace, cls.environment))
        cls.cargo("build", "--bins", "--examples")

    @classmethod
    def cargo(cls, *arguments: str) -> str:
        return installed.run(["cargo", *arguments, *OPTIONS], cwd=cls.workspace,
                             env=cls.environment)

    def output_of(self, program: str, *arguments: str) -> str:
        return installed.run([os.path.join(TARGET, "debug", program), *arguments],
                             env=self.environment, timeout=120)

    def test_crates(self) -> None:
        self.assertRegex(self.cargo("test"), r"test result: ok\. [1-9]")

    def test_example_of_hawser(self) -> None:
        self.assertIn("node 2 responds hello\n", self.output_of("examples/echo"))

    def test_old_library_is_named(self) -> None:
        installed.check_old_library_is_named(
            self, os.path.join(TARGET, "debug/examples/echo"), self.scratch)

    def test_example_of_openraft(self) -> None:
        self.assertIn("server 3 has applied all entries\n",
                      self.output_of("examples/three_servers"))

    def test_benchmark_starts(self) -> None:
        self.assertIn("| snapshot |", self.output_of("openraft-bench", "0"))  # No rounds.

    def test_benchmark_has_the_dependencies_with_which_it_is_compiled_here(self) -> None:
        benchmark, workspace = (
            {(each["name"], each["version"])
             for each in read_toml(f"{directory}/Cargo.lock")["package"]}
            for directory in ("bench/openraft", "adapters/rust"))
        self.assertEqual(benchmark - workspace, {("openraft-bench", "0.0.0")})
        benchmark, member = (
            {name: {**needed, "path": ""} if isinstance(needed, dict) else needed
             for name, needed in read_toml(f"{directory}/Cargo.toml")["dependencies"].items()}
            for directory in ("bench/openraft", "tests/situations/openraft"))
        self.assertEqual(benchmark, member)

    def test_no_message_on_the_card_waits_for_a_timer(self) -> None:
        follower = os.path.join(TARGET, "debug/card-follower")
        installed.run(["tests/bench/card/sweep_program", follower], env=self.environment)

    def test_soak_of_raft_rs(self) -> None:
        installed.run_soak("raft-rs", self.prefix, os.path.join(TARGET, "debug/raft-rs-member"))

    def test_situations(self) -> None:
        member = os.path.join(TARGET, "debug/openraft-member")
        installed.run_situations(self.prefix, member)
        installed.run_soak("openraft", self.prefix, member)
        installed.run_card_cut(self.prefix, member)
        installed.run_contests("openraft", self.prefix, member)


if __name__ == "__main__":
    installed.main("cargo", "clippy-driver", "gcc", "pkg-config", "protoc")
