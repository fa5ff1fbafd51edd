#!/usr/bin/env python3
"""Runs the integration tests of openraft over their router in memory, and over Hawser.

    tests/adapters/rust/openraft_suite.py DIRECTORY [RUNS]

DIRECTORY has the sources of openraft 0.10.0-alpha, which this script copies. Needs Cargo and an
installed Hawser. Prints how often each test has failed in memory and over Hawser. Exits with 1 if a
test has failed only over Hawser.
"""

import collections
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
CRATES = HERE.parents[2] / "adapters" / "rust"
ROUTER = "Arc::as_ptr(&{}.nodes) as usize"
# What the router does with each kind of request, and what it does instead if there is a client.
CALLS = {
    "node.append_entries(rpc.clone())":
        "over_hawser::append_entries(&mut client, rpc.clone(), _option)",
    "node.install_full_snapshot(vote, snapshot.clone())":
        "client.full_snapshot(vote, snapshot.clone(), _cancel, _option)",
    "node.vote(rpc.clone())": "client.vote(rpc.clone(), _option)",
    "node.pre_vote(rpc.clone())": "client.pre_vote(rpc.clone(), _option)",
    "node.handle_transfer_leader(rpc.clone())": "client.transfer_leader(rpc.clone(), _option)"}


def replace(path: pathlib.Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    if old not in text:
        sys.exit(f"{path} does not contain {old}")
    path.write_text(text.replace(old, new), encoding="utf-8")


def change_router(fixtures: pathlib.Path) -> None:
    shutil.copy(HERE / "suite" / "over_hawser.rs", fixtures)
    router = fixtures / "mod.rs"
    replace(router, "pub struct Builder {", "mod over_hawser;\npub struct Builder {")
    for line, call in (("rt.insert(id, (node, log_store, sm));", "add({}, id, node.clone())"),
                       ("rt.remove(&id)", "remove({}, id)")):
        replace(router, line, f"over_hawser::{call.format(ROUTER.format('self'))}; {line}")
    for direct, carried in CALLS.items():
        replace(router, f"let resp = {direct}.await;", f"""
            let client = over_hawser::client({ROUTER.format('self.owner')}, self.target).await;
            let resp = match client {{
                Some(mut client) => {carried}.await.map_err(|error| error.to_string()),
                None => {direct}.await.map_err(|error| error.to_string()),
            }};""")


def prepare(copy: pathlib.Path) -> None:
    """Adds Hawser to a copy of openraft, and joins its test programs, which saves minutes."""
    tests = copy / "tests" / "tests"
    change_router(tests / "fixtures")
    modules = "".join(f'#[path = "{path}"] mod {path.parent.name}_{path.stem};\n'
                      for path in sorted(tests.glob("*/t[0-9]*.rs"))
                      if "runtime_stats" not in path.name)  # Needs a feature that is off.
    (tests / "joined.rs").write_text(f"#[macro_use] mod fixtures;\n{modules}", encoding="utf-8")
    (copy / "rust-toolchain").unlink()
    crates = shutil.copytree(CRATES, copy.parent / "hawser",
                             ignore=shutil.ignore_patterns("target"))
    manifest = crates / "hawser-openraft" / "Cargo.toml"
    manifest.write_text(re.sub(r'(?m)^openraft = \{ version = "[^"]*"',
                               f'openraft = {{ path = "{copy}/openraft"',
                               manifest.read_text(encoding="utf-8")), encoding="utf-8")
    replace(copy / "tests" / "Cargo.toml", "[dev-dependencies]", f"""[dev-dependencies]
hawser = {{ path = "{crates}/hawser" }}
hawser-openraft = {{ path = "{crates}/hawser-openraft", features = ["alpha"] }}""")


def main() -> int:
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    results: collections.Counter = collections.Counter()
    with tempfile.TemporaryDirectory() as scratch:
        copy = shutil.copytree(sys.argv[1], pathlib.Path(scratch) / "openraft")
        prepare(copy)
        command = ["cargo", "test", "-p", "tests", "--test", "joined"]
        subprocess.run([*command, "--no-run"], cwd=copy, check=True)
        for transport in ["memory", "hawser"] * int(sys.argv[2] if sys.argv[2:] else 3):
            output = subprocess.run(
                [*command, "--", "--test-threads=4"], cwd=copy, check=False, text=True,
                env={**os.environ, "TRANSPORT": transport, "RUST_LOG": "off"},
                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL).stdout
            if "test result:" not in output:
                sys.exit(f"the tests have not ended:\n{output[-5000:]}")
            for test, result in re.findall(r"(?m)^test (\S+) .*\.\.\. (ok|FAILED)$", output):
                results[test, transport] += result == "FAILED"
    rows = {test: (results[test, "memory"], results[test, "hawser"]) for test, _ in list(results)}
    print(f"{len(rows)} tests; failures in memory, and over Hawser:")
    for test, row in rows.items():
        if any(row):
            print(test, *row)
    return int(any(hawser and not memory for memory, hawser in rows.values()))


if __name__ == "__main__":
    sys.exit(main())
