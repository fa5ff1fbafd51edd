"""Checks the crates and their documentation, and builds their tests and programs."""

import json
import os
import shutil
import subprocess
import sys

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

# Each workspace has the same options for all commands, so that Cargo builds a dependency once.
OPTIONS = ("--locked", "--workspace")
# The workspace of the members tests these crates, which saves a second build of openraft.
WITHOUT_OPENRAFT = ("--exclude=hawser-openraft", "--exclude=hawser-example-store")


def copy_program(artifact: dict, out: str) -> None:
    """Copies a program to `out`, or a test to its directory tests/."""
    path = artifact["executable"]
    directory = f"{out}/tests" if artifact["profile"]["test"] else out
    os.makedirs(directory, exist_ok=True)
    name = os.path.basename(path) if artifact["profile"]["test"] else artifact["target"]["name"]
    # The situations know a member by the name of its Raft.
    shutil.copy(path, os.path.join(directory, name.removesuffix("-member")))


def cargo(command: tuple[str, ...], workspace: str, environment: dict[str, str], out: str) -> None:
    """Runs a command of Cargo, and copies the programs that it has built to `out`."""
    messages = subprocess.run(
        ["cargo", *command, *OPTIONS, "-q", "--message-format=json-render-diagnostics"],
        cwd=workspace, env=environment, check=True, stdout=subprocess.PIPE).stdout
    for message in map(json.loads, messages.splitlines()):
        if message.get("executable"):
            copy_program(message, out)


def build(out: str, sources: str, prefix: str) -> None:
    installed.copy_sources(sources, "adapters/rust", "examples/many_groups",
                           "tests/bench/card", "tests/lease", "tests/situations")
    crates, members = f"{sources}/adapters/rust", f"{sources}/tests/situations"
    environment = toolchains.cargo_environment(prefix)
    # The workspaces are new, so clippy sees all our crates.
    with toolchains.cargo_target(crates, environment):
        cargo(("build", "--bins", "--examples", *WITHOUT_OPENRAFT), crates, environment, out)
        cargo(("test", "--no-run", *WITHOUT_OPENRAFT), crates, environment, out)
        installed.run(["cargo", "test", "--doc", *OPTIONS, *WITHOUT_OPENRAFT], cwd=crates,
                      env=environment)
    with toolchains.cargo_target(members, environment):
        cargo(("build", "--bins", "--examples"), members, environment, out)
        cargo(("test", "--no-run"), members, environment, out)


if __name__ == "__main__":
    with installed.temporary_installation() as (scratch, installation):
        build(sys.argv[1], scratch, installation)
