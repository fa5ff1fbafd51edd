"""Checks the crates and their documentation, and builds their tests and programs."""

import json
import os
import shutil
import subprocess
import sys

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

# The same options for each command, so that Cargo builds each dependency once. Cargo.lock has a
# version 0.10.0-alpha of openraft.
OPTIONS = ("--locked", "--workspace", "--features=alpha")


def copy_program(artifact: dict, out: str) -> None:
    """Copies a program to `out`, or a test to its directory tests/."""
    path = artifact["executable"]
    directory = f"{out}/tests" if artifact["profile"]["test"] else out
    os.makedirs(directory, exist_ok=True)
    name = os.path.basename(path) if artifact["profile"]["test"] else artifact["target"]["name"]
    # The situations know a member by the name of its Raft, and the benchmark by its own name.
    for each in {name, name.removesuffix("-member")}:
        shutil.copy(path, os.path.join(directory, each))


def build(out: str, sources: str, prefix: str) -> None:
    installed.copy_sources(sources, "adapters/rust", "bench/openraft", "examples/many_groups",
                           "tests/bench/card", "tests/situations")
    workspace, environment = f"{sources}/adapters/rust", toolchains.cargo_environment(prefix)
    # The workspace is new, so clippy sees all our crates.
    with toolchains.cargo_target(workspace, environment):
        for command in (("build", "--bins", "--examples"), ("test", "--no-run")):
            messages = subprocess.run(
                ["cargo", *command, *OPTIONS, "-q", "--message-format=json-render-diagnostics"],
                cwd=workspace, env=environment, check=True, stdout=subprocess.PIPE).stdout
            for message in map(json.loads, messages.splitlines()):
                if message.get("executable"):
                    copy_program(message, out)
        installed.run(["cargo", "test", "--doc", *OPTIONS], cwd=workspace, env=environment)


if __name__ == "__main__":
    with installed.temporary_installation() as (scratch, installation):
        build(sys.argv[1], scratch, installation)
