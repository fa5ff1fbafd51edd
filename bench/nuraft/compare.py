#!/usr/bin/env python3
"""Compares NuRaft over Hawser with NuRaft over its own transport.

    bench/nuraft/compare.py DIRECTORY [--rounds 5] [--seconds 3] [--build /var/tmp/hawser-nuraft]

DIRECTORY has the sources of the installed NuRaft. Needs an installed Hawser. Builds the member
program of docs/situations.md, and runs the contests of rates with it. The logs are below --build.
"""

import argparse
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def pkg_config(*arguments: str) -> str:
    return subprocess.check_output(["pkg-config", *arguments, "hawser-admin"], text=True).strip()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("source", type=pathlib.Path)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=3)
    parser.add_argument("--build", type=pathlib.Path, default="/var/tmp/hawser-nuraft")
    arguments = parser.parse_args()
    arguments.build.mkdir(parents=True, exist_ok=True)
    member = arguments.build / "member"
    subprocess.run(["g++", "-std=c++17", "-O2", f"-I{ROOT}", f"-I{arguments.source}/include",
                    ROOT / "tests/situations/nuraft/member.cc", "-o", member, "-lnuraft", "-lssl",
                    "-lcrypto", "-pthread", *pkg_config("--cflags", "--libs").split()], check=True)
    return subprocess.call([
        ROOT / "tests/situations/compare.py", "nuraft", pkg_config("--variable=prefix"), member,
        f"--rounds={arguments.rounds}", f"--seconds={arguments.seconds}",
        f"--directory={arguments.build}", "--without=compression", "--without=heartbeats*"])


if __name__ == "__main__":
    sys.exit(main())
