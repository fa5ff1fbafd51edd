"""Builds and runs the random tests in which hundreds of groups share three nodes."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import toolchains
from builds import ROOT, Build, run
from waiting import Broken

# By Raft: the arguments that select the test in its program.
ARGUMENTS = {"openraft": ("random_groups", "--nocapture"), "nuraft": ()}
# By Raft: the lines that show that the test has begun with the seed, and that it has passed.
PROOFS = {
    "openraft": (r"\bseed {seed}: \d+ groups", r"^test result: ok\. 1 passed;"),
    "nuraft": (r"HAWSER_SEEDS={seed}$", r"^\[  PASSED  \] 1 test\.$"),
}
# The test runs after the clusters whose seed is a multiple of this number.
SEED_STEP = 3
TIMEOUT_S = 600


def program_of(build: Build, raft: str) -> Path | None:
    return build.directory / f"{raft}_groups" if raft in ARGUMENTS else None


def _build_for_nuraft(build: Build, program: Path) -> None:
    environment = toolchains.environment_for(str(build.prefix))
    hawser = run("pkg-config", "--cflags", "--libs", "hawser", env=environment).split()
    run("g++", "-std=c++17", "-I.", "tests/adapters/nuraft/random_groups_test.cc", "-o", program,
        *(toolchains.flags_for_nuraft() or []), "-lnuraft", "-lssl", "-lcrypto", "-pthread",
        "-lgtest", "-lgtest_main", *hawser, env=environment)


def _build_for_openraft(build: Build, program: Path) -> None:
    environment = toolchains.cargo_environment(str(build.prefix))
    workspace = ROOT / "tests/situations"
    with toolchains.cargo_target(str(workspace), environment):
        messages = run("cargo", "test", "--workspace", "--test=network", "--no-run",
                       "--message-format=json-render-diagnostics", cwd=workspace, env=environment)
        for message in map(json.loads, messages.splitlines()):
            if message.get("executable") and message["target"]["name"] == "network":
                shutil.copy(message["executable"], program)


def build_program(build: Build, raft: str) -> None:
    """Builds the test of a Raft, if it has one."""
    if program := program_of(build, raft):
        print(f"== building {program}", flush=True)
        program.unlink(missing_ok=True)
        (_build_for_nuraft if raft == "nuraft" else _build_for_openraft)(build, program)


def _end_of(output: bytes | None) -> str:
    return (output or b"").decode(errors="replace")[-4000:]


def run_seed(raft: str, program: Path, prefix: Path, seed: int) -> None:
    """Raises Broken if the test fails."""
    environment = {**toolchains.environment_for(str(prefix)), "HAWSER_SEEDS": f"{seed}..{seed}",
                   "HAWSER_SELF_CHECK": "1"}
    try:
        done = subprocess.run([str(program), *ARGUMENTS[raft]], env=environment, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_S)
    except subprocess.TimeoutExpired as expired:
        raise Broken(f"the test with many groups has not ended after {TIMEOUT_S} s:\n"
                     f"{_end_of(expired.stdout)}") from None
    if done.returncode != 0:
        raise Broken(f"the test with many groups has failed:\n{_end_of(done.stdout)}")
    output = done.stdout.decode(errors="replace")
    if not all(re.search(line.format(seed=seed), output, re.MULTILINE) for line in PROOFS[raft]):
        raise Broken(f"the test with many groups has not run seed {seed}:\n{_end_of(done.stdout)}")
