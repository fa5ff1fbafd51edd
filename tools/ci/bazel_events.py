"""Reads the results of a `bazel test` from its build events and test.xml files."""

import json
import re
import urllib.parse
import xml.etree.ElementTree as ElementTree
from dataclasses import dataclass


@dataclass
class Case:
    """A test case. `outcome` is passed, failed or skipped; `reason` explains the last two."""
    name: str
    outcome: str
    reason: str = ""
    seconds: float = 0


def read_cases(path):
    """Returns the cases of all test targets in the event file, or [] if the file does not exist."""
    events = _read_events(path)
    tests = _configured_tests(events)
    cases = []
    for label, outcome in _target_outcomes(events, tests).items():
        cases += cases_of_target(label, outcome, _result_files(events, label))
    return cases


def read_seconds(path: str) -> dict[str, float]:
    """Returns the time of each test target that has run: the sum of its shards."""
    seconds: dict[str, float] = {}
    for event in _read_events(path):
        result = event.get("testResult")
        if result and not (result.get("cachedLocally") or
                           result.get("executionInfo", {}).get("cachedRemotely")):
            label = event["id"]["testResult"]["label"]
            milliseconds = int(result.get("testAttemptDurationMillis", 0))
            seconds[label] = seconds.get(label, 0) + milliseconds / 1000
    return seconds


def _read_events(path: str) -> list[dict]:
    try:
        with open(path, encoding="utf-8") as lines:
            # The last line is incomplete if Bazel was killed.
            return [json.loads(line) for line in lines if line.endswith("}\n")]
    except FileNotFoundError:
        return []


def _configured_tests(events):
    """Returns the labels of the test targets of the command, in order."""
    labels = []
    for event in events:
        label = event["id"].get("targetConfigured", {}).get("label")
        if label and event.get("configured", {}).get("targetKind", "").endswith("_test rule"):
            labels.append(label)
    return labels


def _target_outcomes(events, tests):
    """Returns the status of each test target as {label: status}.

    The status is "NOT BUILT" if the build failed, and "NOT RUN" if Bazel was interrupted. The
    result has no targets that a filter excluded; these complete successfully, but without a
    summary.
    """
    statuses = {}
    completed = {}
    for event in events:
        summary = event["id"].get("testSummary")
        if summary:
            # After an interruption, the event has a field "aborted" instead.
            result = event.get("testSummary", {"overallStatus": "NOT RUN"})
            statuses[summary["label"]] = result["overallStatus"]
        target = event["id"].get("targetCompleted")
        if target and "aspect" not in target:
            completed[target["label"]] = event.get("completed", {}).get("success", False)
    outcomes = {}
    for label in tests:
        if label in statuses:
            outcomes[label] = statuses[label]
        elif not completed.get(label, False) and label in completed:
            outcomes[label] = "NOT BUILT"
    return outcomes


def _result_files(events, label):
    """Returns the paths of the test.xml files: the last attempt of each run and shard."""
    files = {}
    for event in events:
        result = event["id"].get("testResult")
        if not result or result["label"] != label:
            continue
        key = (result.get("run", 1), result.get("shard", 1))
        for output in event.get("testResult", {}).get("testActionOutput", []):
            if output["name"] == "test.xml":
                attempt = result.get("attempt", 1)
                if key not in files or files[key][0] <= attempt:
                    files[key] = (attempt, urllib.parse.urlparse(output["uri"]).path)
    return [urllib.parse.unquote(path) for _, path in files.values()]


def cases_of_target(label, outcome, files):
    """Returns the cases in the test.xml files of a target.

    Adds a case for the target itself if the target failed without a failed case, or passed without
    any case. `outcome` is the status of the target.
    """
    cases = []
    for file in files:
        try:
            root = ElementTree.parse(file).getroot()
        except (OSError, ElementTree.ParseError):
            continue
        cases += [_case(label, element) for element in root.iter("testcase")]
        cases += _skips_in_output(label, root)
    ok = outcome in ("PASSED", "FLAKY")
    if not ok and not any(case.outcome == "failed" for case in cases):
        cases.append(Case(label, "failed", outcome))
    if ok and not cases:
        cases.append(Case(label, "passed"))
    return cases


def _skips_in_output(label: str, root: ElementTree.Element) -> list[Case]:
    """Returns the skips that a script has only printed. Bazel reports such a script as passed."""
    output = "\n".join(element.text or "" for element in root.iter("system-out"))
    return [Case(label, "skipped", line)
            for line in re.findall(r"(?m)^(?:OK \(.*skipped=\d+.*|skipped\b.*)$", output)]


def _case(label, element):
    case = _outcome(label, element)
    case.seconds = float(element.get("time") or 0)
    return case


def _outcome(label, element):
    name = element.get("name", "")
    group = element.get("classname", "")
    # For a test without GoogleTest, Bazel writes a test.xml with one case named like the target.
    own = label.split("//", 1)[-1].replace(":", "/")
    full = label if name == own or not name else f"{label} {group + '.' if group else ''}{name}"
    for bad in ("failure", "error"):
        found = element.find(bad)
        if found is not None:
            message = (found.get("message") or found.text or bad).strip()
            return Case(full, "failed", message.splitlines()[0][:200] if message else bad)
    skipped = element.find("skipped")
    if skipped is not None:
        lines = [line for line in (skipped.get("message") or skipped.text or "").splitlines()
                 if line.strip()]
        return Case(full, "skipped", lines[-1].strip()[:200] if lines else "no reason given")
    if element.get("status") == "notrun":
        return Case(full, "skipped", "disabled in the source code")
    return Case(full, "passed")
