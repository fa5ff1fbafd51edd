"""The commands that tools/test runs for its parts."""

import enum
import os
import shutil
import subprocess
from dataclasses import dataclass

import parts

BAZEL_OUTPUT = ["--color=no", "--curses=no", "--show_progress_rate_limit=20", "--keep_going"]

# Tests with the tag "once" check the source tree or tools, so their results do not depend on the
# build. Tests with the tag "optimized" are meaningful only without sanitizers.
WITH_SANITIZERS = ["--build_tests_only", "--test_tag_filters=-once,-optimized"]


class Kind(enum.Enum):
    """How the results of a step are counted."""
    CHECK = "as one case"
    BAZEL_TEST = "from Bazel's build events"
    RDMA_VM = "from the list that tools/vm/checks.py writes"


@dataclass
class Step:
    """A command, and how its results are counted."""
    name: str
    command: list[str]
    kind: Kind = Kind.CHECK
    # Why the command cannot run on this machine, if it cannot.
    skip_reason: str = ""


def files_of_git(*patterns: str) -> list[str]:
    listing = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *patterns],
        check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return [path for path in listing if os.path.isfile(path)]


def shell_scripts() -> list[str]:
    def is_bash(path: str) -> bool:
        with open(path, "rb") as file:
            first = file.readline(80)
        return first.startswith(b"#!/bin/bash") or b"shellcheck shell=" in first
    return [path for path in files_of_git(".ci", "tools", "tests", "build_defs", "*.sh")
            if is_bash(path)]


def needs_version_14(program: str) -> str:
    """Returns why a tool of Clang is skipped, or "". Other versions have other findings."""
    if not shutil.which(program):
        return ""
    output = subprocess.run([program, "--version"], check=True, stdout=subprocess.PIPE,
                            text=True).stdout
    version = output.partition("version ")[2].partition(".")[0]
    return "" if version == "14" else f"needs version 14, which Debian 12 has; this is {version}"


def formats() -> list[Step]:
    """Returns checks of all C++, Go and Rust files, including those that no test builds."""
    clang_format = shutil.which("clang-format-14") or "clang-format"
    return [
        Step("clang-format",
             [clang_format, "--dry-run", "--Werror", *files_of_git("*.cc", "*.h", "*.proto")],
             skip_reason=needs_version_14(clang_format)),
        # gofmt exits with 0 if it lists a file.
        Step("gofmt", ["bash", "-o", "pipefail", "-c", 'gofmt -l "$@" | { ! grep .; }', "-",
                       *files_of_git("*.go")]),
        Step("rustfmt", ["rustfmt", "--check", "--edition=2021", "--config-path=adapters/rust",
                         *files_of_git("*.rs")]),
    ]


def python_checks() -> list[Step]:
    """Returns a linter for all Python files, and a type checker for those of the product."""
    # The distribution's packages install the checkers for this interpreter. A newer one can come
    # first in PATH.
    python = "/usr/bin/python3"
    files = files_of_git("*.py")
    checks = [Step("flake8", [python, "-m", "flake8", "--max-line-length=100", *files])]
    # Two directories can have modules with the same name.
    for directory in sorted({os.path.dirname(path) for path in files}):
        if not directory.startswith("tests"):
            modules = [path for path in files if os.path.dirname(path) == directory]
            checks.append(Step(f"types of {directory}", [
                python, "-m", "mypy", "--cache-dir=/dev/null", "--ignore-missing-imports",
                *modules]))
    return checks


def bazel(command: str, config: str, targets: list[str], *options: str) -> list[str]:
    return ["bazel", command, f"--config={config}", *options, *BAZEL_OUTPUT, "--", *targets]


def bazel_test(name: str, config: str, targets: list[str], *options: str) -> Step:
    variables = [f"--test_env={name}" for name in sorted(os.environ) if name.startswith("HAWSER_")]
    return Step(name, bazel("test", config, targets, *options, *variables), Kind.BAZEL_TEST)


def steps_of(selected: list[parts.Part]) -> list[Step]:
    """Returns the steps that run these parts. All parts share one optimized build."""
    names = {part.name for part in selected}
    steps = []
    if "lint" in names:
        steps += [Step("shellcheck", ["shellcheck", "-x", *shell_scripts()]), *formats(),
                  *python_checks(), Step("targets of the parts", ["tools/ci/check_parts.py"])]
    if targets := parts.patterns_of(selected):
        steps.append(bazel_test("tests", "opt", targets, "--test_tag_filters=-sanitized"))
    if "rdma" in names:
        # Runs alone, because its two machines need two cores and have real timers.
        steps.append(Step("rdma", ["tools/vm/checks.py", "--config=opt"], Kind.RDMA_VM))
    if "asan" in names:
        steps.append(bazel_test("asan", "asan-ubsan", ["//tests/..."], *WITH_SANITIZERS))
    if "tsan" in names:
        steps.append(bazel_test("tsan", "clang-tsan", parts.THREADED_TESTS, *WITH_SANITIZERS))
    if "lint" in names:
        steps.append(Step("clang-tidy", ["tools/ci/clang_tidy_changed.py"],
                          skip_reason=needs_version_14("clang-tidy")))
    return steps


def slow_steps() -> list[Step]:
    """Returns the steps that only `tools/test --all` runs."""
    # Leaves out tests and tools, because the whole tree takes over 20 minutes on two cores.
    product = [f"//{name}/..." for name in ("adapters", "admin", "base", "codec", "raftpb",
                                            "transport")]
    return [Step("fuzzers build", bazel("build", "fuzz", ["//tests/fuzz/..."])),
            Step("clang-tidy of the product", bazel("build", "clang-tidy", product))]
