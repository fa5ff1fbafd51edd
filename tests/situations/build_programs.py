"""Builds the members for C-Raft and for RaftNetwork."""

import os
import sys
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
from builds import Build  # noqa: E402

if __name__ == "__main__":
    with installed.temporary_installation() as (_, prefix):
        for raft in ("libraft", "raft-network"):
            Build(Path.cwd(), Path(sys.argv[1]), Path(prefix)).build_member(raft)
