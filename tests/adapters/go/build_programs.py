"""Checks the Go modules, and builds their tests with the race detector and their programs."""

import os
import sys
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402
from builds import Build  # noqa: E402

MODULES = ("adapters/go", "adapters/go/hashicorp", "tests/bench/card/go",
           "tests/integration/etcd_raft/server", "tests/situations/hashicorp",
           "tests/situations/porcupine")


def build(out: str, sources: str, prefix: str) -> None:
    installed.copy_sources(sources, *(name for name in MODULES if name != "adapters/go/hashicorp"))
    environment = toolchains.later_go_environment(prefix)

    def run(module: str, *command: str) -> None:
        installed.run(command, cwd=os.path.join(sources, module), env=environment)

    staticcheck = toolchains.staticcheck(environment)
    for module in MODULES:
        run(module, "go", "vet", "./...")
        run(module, staticcheck, "./...")
    test = ("go", "test", "-c", "-race", "-vet=off", "-ldflags=-w", "-o")
    run("adapters/go", *test, f"{out}/module_test", ".")
    run("adapters/go/hashicorp", *test, f"{out}/hashicorp_test", ".")
    # The adapter's module selects the oldest supported version, and the member's the latest.
    run("tests/situations/hashicorp", *test, f"{out}/latest_hashicorp_test", "hawser/hashicorp")
    run("tests/bench/card/go", "go", "build", "-ldflags=-w", "-o", f"{out}/follower", ".")
    Build(Path(sources), Path(out), Path(prefix)).build_member("hashicorp")


if __name__ == "__main__":
    with installed.temporary_installation() as (scratch, installation):
        build(sys.argv[1], scratch, installation)
