"""Counts the results of tools/test, and describes them."""

from dataclasses import dataclass, field

import skips
from bazel_events import Case
from parts import NAMES, PARTS, Part

SLOWEST_SHOWN = 10


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}m{int(seconds) % 60:02d}s"


@dataclass
class Results:
    """The number of passed cases, lines for failed and skipped cases, and the times taken."""
    in_ci: bool
    release: bool = False
    passed: int = 0
    failed: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)
    # The outcomes that have occurred, by the name of a part.
    outcomes: dict[str, set[str]] = field(default_factory=dict)
    seconds: dict[str, float] = field(default_factory=dict)
    step_seconds: dict[str, float] = field(default_factory=dict)

    def add(self, step: str, cases: list[Case]) -> None:
        for case in cases:
            line = f"{step}: {case.name}: {case.reason}"
            for part in PARTS:
                if step == part.name or part.is_below_targets(case.name):
                    self.outcomes.setdefault(part.name, set()).add(case.outcome)
            if case.outcome == "passed":
                self.passed += 1
            elif case.outcome != "skipped":
                self.failed.append(line)
            elif skips.is_allowed(step, case.name, case.reason, self.in_ci, self.release):
                self.skipped.append(line)
            else:
                self.failed.append(f"{line} (a skip that is not in tools/ci/skips.py)")

    def add_times(self, step: str, seconds_of_tests: dict[str, float]) -> None:
        self.seconds.update({f"{step}: {test}": seconds
                             for test, seconds in seconds_of_tests.items()})

    def lines(self, seconds: float, selected: list[Part]) -> list[str]:
        """Returns the end of the output of a run with the parts `selected`."""
        slowest = sorted(self.seconds, key=lambda test: -self.seconds[test])[:SLOWEST_SHOWN]
        lines = ["== the slowest tests"] if slowest else []
        lines += [f"{self.seconds[test]:7.1f} s  {test}" for test in slowest]
        lines.append("== the steps")
        lines += [f"{minutes(time):>9}  {step}" for step, time in self.step_seconds.items()]
        lines.append(f"== all steps took {minutes(seconds)}")
        if not self.failed:  # After a failure, some steps may not have run.
            lines += [f"== covered ({part.name}): {part.subject}" for part in selected
                      if self.outcomes.get(part.name) != {"skipped"}]
        if others := [name for name in NAMES if name not in (part.name for part in selected)]:
            lines += [f"== these parts have further tests: {', '.join(others)}",
                      "== tools/test PART runs one of them, and tools/test all runs all parts"]
        lines += [f"skipped: {line}" for line in self.skipped]
        lines += [f"FAILED: {line}" for line in self.failed]
        lines.append(f"{self.passed} passed, {len(self.failed)} failed, "
                     f"{len(self.skipped)} skipped")
        return lines
