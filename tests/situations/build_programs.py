"""Builds the member for C-Raft."""

import os
import sys
from pathlib import Path

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
from builds import Build  # noqa: E402

if __name__ == "__main__":
    with installed.temporary_installation() as (_, prefix):
        Build(Path.cwd(), Path(sys.argv[1]), Path(prefix)).build_member("libraft")
