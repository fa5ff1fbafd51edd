"""The commands that tools/test runs for its parts."""

import enum
import os
import shutil
import subprocess
from dataclasses import dataclass, replace

import parts

BAZEL_OUTPUT = ["--color=no", "--curses=no", "--show_progress_rate_limit=20", "--keep_going"]

# Tests with the tag "once" check the source tree or tools, so their results do not depend on the
# build. Tests with the tag "optimized" are meaningful only without sanitizers.
WITH_SANITIZERS = ["--build_tests_only", "--test_tag_filters=-once,-optimized"]
# The tags of the tests that the build with AddressSanitizer cannot replace.
NEEDS_OPTIMIZED_BUILD = ["counts", "once", "optimized"]
# .bazelrc has this option only for tests. Without it, they would build their programs again.
WITH_DIGESTS = "--workspace_status_command=tools/ci/workspace_status.py"
FUZZ_SECONDS = 20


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
    # A tool of Clang. The step is skipped if the machine has a version other than 14.
    clang_tool: str = ""
    # Whether the run ends behind this step if anything has failed until then.
    is_gate: bool = False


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
             clang_tool=clang_format),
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
    files = files_of_git("*.py", "tools/rdma_vm")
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


def lint_steps() -> list[Step]:
    """Returns the checks that need no build."""
    scripts = bazel_test("pages and scripts", "opt", parts.patterns_of(parts.named(["lint"])))
    return [Step("shellcheck", ["shellcheck", "-x", *shell_scripts()]), *formats(),
            *python_checks(), Step("rules", ["tools/ci/tidy.py"]),
            Step("targets of the parts", ["tools/ci/check_parts.py"]),
            replace(scripts, is_gate=True)]


def optimized_tags(selected: list[parts.Part], release: bool) -> list[str]:
    """Returns Bazel's filter for the targets of the optimized build."""
    if release:
        return ["-sanitized"]
    has_asan = any(part.name == "asan" for part in selected)
    return [*(NEEDS_OPTIMIZED_BUILD if has_asan else []), "-sanitized", "-release"]


def optimized_steps(selected: list[parts.Part], release: bool) -> list[Step]:
    """Returns the steps of the parts that share the optimized build.

    No compiler runs beside a test with real timers: the first step builds all targets, and runs the
    tests that compile.
    """
    targets = parts.patterns_of(selected)
    if not targets:
        return []
    tags = ",".join(optimized_tags(selected, release))
    built = f"--build_tag_filters={tags}"
    if any(part.compiles for part in selected):
        compiling = "compiles" if release else "compiles,-release"
        # The number of tests is that of the cores, because these tests do not wait.
        steps = [bazel_test("build", "opt", targets, built, f"--test_tag_filters={compiling}",
                            "--local_test_jobs=HOST_CPUS")]
    else:
        steps = [Step("build", bazel("build", "opt", targets, built, WITH_DIGESTS))]
    if release and (rafts := [raft for part in selected for raft in part.rafts]):
        steps.append(Step("last release", ["tests/situations/releases.py", *rafts]))
    tests = bazel_test("tests", "opt", targets, built, f"--test_tag_filters={tags},-compiles")
    return [*steps, tests]


def sanitizer_steps(name: str, config: str, targets: list[str]) -> list[Step]:
    tests = bazel_test(name, config, targets, *WITH_SANITIZERS)
    return [Step(f"build for {name}", bazel("build", config, targets, *WITH_SANITIZERS)), tests]


def steps_of(selected: list[parts.Part], release: bool = False) -> list[Step]:
    """Returns the steps that run these parts, with the quickest first."""
    others = [part for part in selected if part.name != "lint"]
    names = [part.name for part in others]
    steps = lint_steps() if others != selected else []
    if steps and others:
        # tools/test has installed only the packages of the part lint.
        steps.append(Step("packages", ["tools/setup", "--for", *names], is_gate=True))
    if "clang-tidy" in names:
        steps.append(Step("clang-tidy", bazel("build", "clang-tidy", ["//..."]),
                          clang_tool="clang-tidy", is_gate=True))
    steps += optimized_steps(others, release)
    if "rdma" in names:
        # Runs alone, because its two machines need two cores and have real timers.
        steps.append(Step("rdma", ["tools/vm/checks.py", "--config=opt"], Kind.RDMA_VM))
    if "asan" in names:
        steps += sanitizer_steps("asan", "asan-ubsan" if release else "asan-quick", ["//tests/..."])
    if "tsan" in names:
        threaded = parts.THREADED_TESTS + (parts.THREADED_TESTS_OF_RELEASE if release else [])
        steps += sanitizer_steps("tsan", "clang-tsan", threaded)
    if release and any(part.rafts for part in selected):
        steps.insert(0, Step("history", ["tests/situations/releases.py", "--check"], is_gate=True))
    return steps + (release_steps(names) if release else [])


def release_steps(names: list[str]) -> list[Step]:
    """Returns the further builds of these parts that only `tools/test release` makes."""
    steps = []
    if "asan" in names:
        # libFuzzer adds to the corpus, which is a copy only in the sandbox.
        steps.append(bazel_test("fuzzers", "fuzz", ["//tests/fuzz/..."],
                                "--strategy=TestRunner=sandboxed",
                                f"--test_arg=-max_total_time={FUZZ_SECONDS}"))
    if "clang-tidy" in names:
        # Finds the missing includes that joined files hide.
        build = bazel("build", "clang", ["//tools/packaging:files", "//tools/streamdump"],
                      "--define=joined=no")
        steps.append(Step("build of single files", build))
    return steps
