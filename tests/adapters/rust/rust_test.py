"""Checks and tests the crates and builds their benchmark, with an installed Hawser."""

import fcntl
import os
import pwd
import shutil
import sys
import tomllib
import unittest

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402

# The same options for each command, so that Cargo builds each dependency once. Cargo.lock has a
# version 0.10.0-alpha of openraft.
OPTIONS = ("--locked", "--workspace", "--features=alpha")
# Cargo keeps its downloads in the home directory.
HOME = pwd.getpwuid(os.getuid()).pw_dir
# All runs and checkouts share the builds of the dependencies.
TARGET = os.path.join(HOME, ".cache/hawser/cargo")


def read_toml(path: str) -> dict:
    with open(path, "rb") as file:
        return tomllib.load(file)


class RustTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.prefix = installed.make_prefix(scratch)
        library = os.path.join(cls.prefix, "lib")
        cls.environment = {
            **os.environ, "PATH": installed.DEBIAN_FIRST, "HOME": HOME, "HAWSER_SELF_CHECK": "1",
            "CARGO_TARGET_DIR": TARGET, "CARGO_PROFILE_DEV_DEBUG": "0", "CARGO_INCREMENTAL": "0",
            # With clippy as the compiler, one build serves for its checks and for the tests.
            "RUSTC_WORKSPACE_WRAPPER": "clippy-driver", "RUSTFLAGS": "-Dwarnings",
            "PKG_CONFIG_PATH": os.path.join(library, "pkgconfig"), "LD_LIBRARY_PATH": library}
        for directory in ("adapters/rust", "bench/openraft", "examples/many_groups",
                          "tests/situations"):
            shutil.copytree(directory, os.path.join(scratch, directory))
        os.makedirs(os.path.join(scratch, "tests/bench/card"))
        shutil.copy("tests/bench/card/follower.rs", os.path.join(scratch, "tests/bench/card"))
        cls.workspace = os.path.join(scratch, "adapters/rust")
        cls.take_target()
        cls.cargo("build", "--bins", "--examples")

    @classmethod
    def take_target(cls) -> None:
        """Waits until no other run uses TARGET, and removes the builds of our own crates from it.

        Cargo trusts times of modification, and could take a build of other sources or for another
        prefix as current. Clippy sees only what is compiled.
        """
        os.makedirs(os.path.dirname(TARGET), exist_ok=True)
        lock = os.open(f"{TARGET}.lock", os.O_RDWR | os.O_CREAT, 0o644)
        cls.addClassCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        own = [f"--package={each['name']}"
               for each in read_toml(f"{cls.workspace}/Cargo.lock")["package"]
               if "source" not in each]
        installed.run(["cargo", "clean", "--locked", *own], cwd=cls.workspace, env=cls.environment)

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

    def test_situations(self) -> None:
        member = os.path.join(TARGET, "debug/openraft-member")
        installed.run_situations(self.prefix, member)
        installed.run_card_cut(self.prefix, member)
        installed.run_contests("openraft", self.prefix, member)


if __name__ == "__main__":
    installed.main("cargo", "clippy-driver", "gcc", "pkg-config", "protoc")
