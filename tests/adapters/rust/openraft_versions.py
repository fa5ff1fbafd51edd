#!/usr/bin/env python3
"""Runs the tests and the situations of hawser-openraft with the newest releases of openraft.

    tests/adapters/rust/openraft_versions.py PREFIX 0.10|0.9 [ARGUMENT...]

PREFIX is an installation of Hawser. The further arguments go to tests/situations/run.py, for
example --short. Exits with 1 at the first failure.
"""

import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
SITUATIONS = HERE.parents[1] / "situations"
sys.path.insert(0, str(SITUATIONS))
import toolchains  # noqa: E402


def main() -> int:
    if len(sys.argv) < 3 or sys.argv[2] not in ("0.10", "0.9"):
        sys.exit(__doc__)
    prefix, version = os.path.abspath(sys.argv[1]), sys.argv[2].replace(".", "-")
    workspace = HERE / "versions"
    target = os.environ.get("CARGO_TARGET_DIR", str(workspace / "target"))
    environment = {**toolchains.cargo_environment(prefix), "CARGO_TARGET_DIR": target}
    package = [f"--manifest-path={workspace}/Cargo.toml", f"--package=with-openraft-{version}"]
    member = f"{target}/debug/openraft-member-{version}"
    commands = (["cargo", "update", package[0]],
                ["cargo", "test", *package],
                ["cargo", "build", *package, "--features=hawser-only"],
                [sys.executable, f"{SITUATIONS}/run.py", prefix, member, *sys.argv[3:]])
    return int(any(subprocess.run(command, env=environment, check=False).returncode != 0
                   for command in commands))


if __name__ == "__main__":
    sys.exit(main())
