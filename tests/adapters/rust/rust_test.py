"""Checks and tests the crates of adapters/rust with an installed Hawser."""

import os
import pwd
import re
import shutil
import subprocess
import sys
import unittest

sys.path.insert(0, os.path.abspath("tests/packaging"))
import installed  # noqa: E402

NEEDED = (1, 88)


class RustTest(unittest.TestCase):

    def test_crates(self) -> None:
        found = re.search(r"(\d+)\.(\d+)", installed.run(["cargo", "--version"]))
        assert found is not None
        if tuple(map(int, found.groups())) < NEEDED:
            self.skipTest("the crates need Rust " + ".".join(map(str, NEEDED)))
        scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, scratch)
        library = os.path.join(installed.make_prefix(scratch), "lib")
        environment = {
            "HOME": pwd.getpwuid(os.getuid()).pw_dir, **os.environ,
            "CARGO_TARGET_DIR": os.path.join(scratch, "target"), "CARGO_PROFILE_DEV_DEBUG": "0",
            "CARGO_INCREMENTAL": "0",
            "PKG_CONFIG_PATH": os.path.join(library, "pkgconfig"), "LD_LIBRARY_PATH": library}
        sources = os.path.join(scratch, "rust")
        shutil.copytree("adapters/rust", sources)
        fetch = subprocess.run(
            ["cargo", "fetch", "--locked"], cwd=sources, env=environment,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if fetch.returncode != 0:
            self.skipTest(f"Cargo cannot download crates: {fetch.stdout.strip()[-200:]}")
        # Cargo.lock has a version 0.10.0-alpha of openraft.
        # With clippy as the compiler, one build serves for its checks and for the tests.
        installed.run(["cargo", "test", "--features=alpha"], cwd=sources, env={
            **environment, "RUSTC_WORKSPACE_WRAPPER": "clippy-driver", "RUSTFLAGS": "-Dwarnings"})


if __name__ == "__main__":
    installed.main("cargo", "gcc", "pkg-config")
