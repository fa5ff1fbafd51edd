#!/usr/bin/env python3
"""Compares two builds of bench/replicate, or two stored results.

    bench/compare.py BUILD_A BUILD_B [-- FLAG...]   reports changes that are larger than the noise
    bench/compare.py A.json B.json                  prints the differences, without a verdict

A build is the path of a replicate binary, a commit, a branch, or "." for the work tree as it is.
Commits are built in a temporary work tree; their binaries are kept in ~/.cache/hawser/compare.
Flags after "--" are passed to both builds, for example: -- --entry_bytes=4096 --depth=16

Both builds run at the same time on the same core, many times. Other programs therefore disturb both
alike. The comparison ends when a metric became worse, or after 64 pairs of runs. It also ends when
both CPU time and bytes are decided: each has improved, or a change by 5 % can be ruled out. Entries
per second have a verdict if the noise allows it. Latencies have none, because they include the time
in which the other build uses the core.

Exit status:
    0   no change beyond the noise, or only improvements
    1   a metric became worse
    2   the builds could not be measured, the noise was too large to decide, or wrong arguments
"""

import argparse
import fcntl
import functools
import json
import math
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile

ROOT = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))
CACHE = os.path.expanduser("~/.cache/hawser/compare")
# With the default placement, both builds use the same core.
FLAGS = ["--contestants=hawser", "--rounds=1", "--seconds=0.5"]
CASES = [["--depth=1"], ["--depth=64"]]

# The comparison waits for a decision about these metrics.
DECISIVE = ["cpu_seconds_per_million_entries", "bytes_per_entry"]
JUDGED = DECISIVE + ["entries_per_second"]
HIGHER_IS_BETTER = ["entries_per_second"]
# Properties of the machine or the workload, not of the build.
NOT_COMPARED = ["foreign_cores"]

# The numbers of pairs after which the results are examined.
LOOKS = [12, 18, 28, 44, 64]
# The probability that a comparison of equal builds reports any change.
FALSE_ALARM = 0.05
# A smaller change is not reported.
SMALLEST_CHANGE = math.log(1.02)
# A change of this size must be found or ruled out.
RELEVANT_CHANGE = math.log(1.05)
# The probability that the interval of a row of the table does not contain the true value.
INTERVAL_ERROR = 0.05


class MeasurementError(Exception):
    """The builds could not be measured."""


# --- Statistics ---


@functools.lru_cache(maxsize=None)
def signed_rank_cut(count, error):
    """Returns the largest c for which the signed-rank sum of `count` values, whose signs are
    random, is at most c with a probability of at most error / 2. Returns -1 if there is none."""
    ways = [1]
    for rank in range(1, count + 1):
        longer = ways + [0] * rank
        for total, number in enumerate(ways):
            longer[total + rank] += number
        ways = longer
    seen = 0
    for total, number in enumerate(ways):
        seen += number
        if seen > error / 2 * 2 ** count:
            return total - 1
    return -1


def interval(ratios, error):
    """Returns the lower limit, the estimate and the upper limit of the median of `ratios`.

    The estimate is the median of the means of all pairs of values (Hodges and Lehmann). The limits
    belong to Wilcoxon's signed-rank test. They exclude the true value with probability `error`.
    """
    means = sorted((a + b) / 2 for i, a in enumerate(ratios) for b in ratios[i:])
    cut = signed_rank_cut(len(ratios), error)
    if cut < 0:
        return -math.inf, statistics.median(means), math.inf
    return means[cut], statistics.median(means), means[-1 - cut]


def verdict(metric, ratios, error):
    """Returns the verdict on a metric. `error` is the probability of a false alarm."""
    low, estimate, high = interval(ratios, error)
    if (low > 0 or high < 0) and abs(estimate) >= SMALLEST_CHANGE:
        return "better" if (estimate > 0) == (metric in HIGHER_IS_BETTER) else "worse"
    low, _, high = interval(ratios, INTERVAL_ERROR)
    if -RELEVANT_CHANGE < low and high < RELEVANT_CHANGE:
        return "no change"
    return "undecided"


def judge(values):
    """Compares the builds in all cases and metrics.

    `values` is {(case, metric): [(value of A, value of B)]}, with one element for each pair of
    runs. Returns {(case, metric): (low, estimate, high, verdict)} with logarithms of B / A.
    FALSE_ALARM is divided by the number of verdicts and by the number of times that the growing
    data is examined.
    """
    ratios = {key: [math.log(b / a) for a, b in pairs if a > 0 and b > 0]
              for key, pairs in values.items()}
    verdicts = sum(metric in JUDGED for _, metric in ratios)
    result = {}
    for (case, metric), logs in ratios.items():
        if logs:
            text = ""
            if metric in JUDGED:
                text = verdict(metric, logs, FALSE_ALARM / verdicts / len(LOOKS))
            result[case, metric] = *interval(logs, INTERVAL_ERROR), text
    return result


def undecided(judged):
    """Returns the cases and metrics for which the comparison needs more runs."""
    return [key for key, result in judged.items()
            if key[1] in DECISIVE and result[3] == "undecided"]


# --- Measuring ---


def read(path):
    """Returns the medians over all rounds of a result file: {(case, metric): value}."""
    with open(path, encoding="utf-8") as file:
        results = json.load(file)
    if results.get("error"):
        raise MeasurementError(f"{path} is the result of a failed run: {results['error']}")
    if "measurements" not in results:
        raise MeasurementError(f"{path} is not a result of hawser-bench")
    if left_out := results.get("left_out"):
        print(f"{path}: measurements that were left out: {len(left_out)}; "
              f"{left_out[-1]['left_out_because']}", file=sys.stderr)
    rounds = {}
    for measurement in results["measurements"]:
        workload = measurement["workload"]
        load = (f"{workload['rate']} entries/s" if workload["rate"]
                else f"depth {workload['depth']}")
        if "overview" in workload:
            load = workload["overview"]["name"]
        sizes = str(workload["entry_bytes"])
        most = workload["max_entry_bytes"]
        if most != workload["entry_bytes"]:
            sizes += f"-{most}"
        case = f"{workload['contestant']}, {sizes} B, {load}"
        for metric, value in measurement["metrics"].items():
            if metric not in NOT_COMPARED:
                rounds.setdefault((case, metric), []).append(value)
    return {key: statistics.median(values) for key, values in rounds.items()}


def run(binaries, flags, order):
    """Runs both builds at the same time and returns the results of each as read() does.

    `order` is a random number generator, so that neither build always starts first.
    """
    with tempfile.TemporaryDirectory() as directory:
        processes = {}
        for build in order.sample([0, 1], 2):
            processes[build] = subprocess.Popen(
                [binaries[build], *FLAGS, *flags, f"--json={directory}/{build}.json"],
                text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        errors = {build: process.communicate()[1] for build, process in processes.items()}
        for build, process in processes.items():
            if process.returncode != 0:
                raise MeasurementError(f"{binaries[build]} failed with status "
                                       f"{process.returncode}: {errors[build]}")
        return read(f"{directory}/0.json"), read(f"{directory}/1.json")


def common(a, b):
    """Returns {key: [(value of A, value of B)]} for the cases and metrics that both have."""
    values = {key: [(a[key], b[key])] for key in a if key in b}
    if not values:
        raise MeasurementError("the results have no case in common")
    return values


def measure(runs):
    """Repeats `runs` until the exit status is known. Returns values and verdicts as in judge().

    `runs` contains a function for each case, which returns the results of A and of B.
    """
    print(f"running {LOOKS[0]} to {LOOKS[-1]} pairs", file=sys.stderr, flush=True)
    values, pairs = {}, 0
    for look in LOOKS:
        for _ in range(pairs, look):
            for run_case in runs:
                for key, pair in common(*run_case()).items():
                    values.setdefault(key, []).extend(pair)
        pairs = look
        judged = judge(values)
        sentence, status = conclusion(judged)
        print(f"{pairs} pairs: {sentence}", file=sys.stderr, flush=True)
        if status != 2:
            break
    return values, judged


# --- Building ---


def git(*arguments):
    return subprocess.run(["git", *arguments], cwd=ROOT, check=False, text=True,
                          stdout=subprocess.PIPE)


def build(tree, kept):
    """Builds the benchmark in the directory `tree`. Copies the binary to `kept`, and returns it."""
    print(f"building {tree}", file=sys.stderr, flush=True)
    subprocess.run(["bazel", "build", "--config=opt", "//bench:replicate"], cwd=tree, check=True,
                   stdout=sys.stderr)
    directory = subprocess.run(["bazel", "info", "--config=opt", "bazel-bin"], cwd=tree, check=True,
                               text=True, stdout=subprocess.PIPE).stdout.strip()
    shutil.copy(f"{directory}/bench/replicate", f"{kept}.new")
    os.replace(f"{kept}.new", kept)
    return kept


def binary_of(name):
    """Returns the path of the binary for the argument BUILD, and builds it if necessary."""
    if os.path.isfile(name):
        return os.path.abspath(name)
    os.makedirs(CACHE, exist_ok=True)
    with open(f"{CACHE}/lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if name == ".":
            return build(ROOT, f"{CACHE}/replicate-worktree")
        commit = git("rev-parse", "--verify", "--quiet", name + "^{commit}").stdout.strip()
        if not commit:
            raise MeasurementError(f"{name} is neither a file nor a commit")
        kept = f"{CACHE}/replicate-{commit}"
        if os.path.exists(kept):
            return kept
        # Bazel reuses its outputs if the work tree always has the same path.
        tree = f"{CACHE}/tree"
        shutil.rmtree(tree, ignore_errors=True)
        git("worktree", "prune")
        if git("worktree", "add", "--detach", tree, commit).returncode != 0:
            raise MeasurementError(f"git cannot create the work tree {tree}")
        try:
            build(tree, kept)
            subprocess.run(["bazel", "shutdown"], cwd=tree, check=True)
        finally:
            git("worktree", "remove", "--force", tree)
        return kept


# --- Output ---


def short(value):
    return f"{value:.0f}" if value >= 1000 else f"{value:.4g}"


def percent(log_ratio):
    return f"{100 * math.expm1(log_ratio):+.1f} %"


def table(values, judged):
    """Returns the lines of the table. Without a verdict, the change is that of the medians."""
    lines, last = [], None
    for (case, metric), pairs in values.items():
        a, b = (statistics.median(side) for side in zip(*pairs))
        if a == b == 0:
            continue
        if case != last:
            lines += ["", f"{case:34}{'A':>10}{'B':>10}{'change':>10}"
                      + (f"{'interval':>22}  verdict" if judged else "")]
            last = case
        line = f"  {metric:32}{short(a):>10}{short(b):>10}"
        if (case, metric) in judged:
            low, estimate, high, text = judged[case, metric]
            line += f"{percent(estimate):>10}{percent(low) + ' to ' + percent(high):>22}  {text}"
        elif a > 0 and b > 0:
            line += f"{percent(math.log(b / a)):>10}"
        lines.append(line.rstrip())
    return lines[1:]


def conclusion(judged):
    """Returns a sentence and the exit status."""
    def listed(text):
        return ", ".join(f"{metric} ({case}) {percent(estimate)}"
                         for (case, metric), (_, estimate, _, found) in judged.items()
                         if found == text)
    if listed("worse"):
        return f"B is worse than A: {listed('worse')}.", 1
    if undecided(judged):
        names = ", ".join(f"{metric} ({case})" for case, metric in undecided(judged))
        return f"Undecided because of the noise: {names}.", 2
    if listed("better"):
        return f"B is better than A: {listed('better')}.", 0
    return "No change beyond the noise.", 0


def compare(a, b, flags):
    """Prints the comparison and returns the exit status."""
    stored = [name.endswith(".json") for name in (a, b)]
    if any(stored):
        if not all(stored) or flags:
            raise MeasurementError("a stored result can only be compared with another one")
        print("\n".join(table(common(read(a), read(b)), {})))
        return 0
    binaries = [binary_of(a), binary_of(b)]
    own_load = any(flag.startswith(("--depth", "--rate")) for flag in flags)
    values, judged = measure([functools.partial(run, binaries, case + flags, random.Random(1))
                              for case in ([[]] if own_load else CASES)])
    sentence, status = conclusion(judged)
    print("\n".join(table(values, judged) + ["", sentence]))
    return status


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("a", metavar="A")
    parser.add_argument("b", metavar="B")
    parser.add_argument("flags", metavar="FLAG", nargs="*")
    arguments = parser.parse_args()
    try:
        return compare(arguments.a, arguments.b, arguments.flags)
    except (MeasurementError, OSError, subprocess.CalledProcessError, ValueError,
            LookupError) as error:
        print(f"{parser.prog}: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
