"""Builds the program of server/ as etcd_raft_3_6 and as etcd_raft_3_5."""

import os
import sys
import tempfile
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

MODULE = "tests/integration/etcd_raft/server"


def build(out: str, scratch: str) -> None:
    installed.copy_sources(scratch, MODULE)
    directory = Path(scratch, MODULE)
    environment = toolchains.later_go_environment(scratch)
    command = ["go", "build", "-buildvcs=false", "-ldflags=-w"]
    installed.run([*command, "-o", f"{out}/etcd_raft_3_6"], cwd=directory, env=environment)
    # Version 3.5 has the same interface under another path.
    for source in directory.glob("*.go"):
        code = source.read_text().replace('"go.etcd.io/raft/v3', '"go.etcd.io/etcd/raft/v3')
        source.unlink()  # Bazel's inputs can be read-only.
        source.write_text(code)
    installed.run([*command, "-modfile=go_3_5.mod", "-o", f"{out}/etcd_raft_3_5"], cwd=directory,
                  env=environment)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        build(sys.argv[1], temporary)
