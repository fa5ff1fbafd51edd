"""Measures the rows of bench/first_table.py. Each function describes its workload and baseline."""

import json
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path
from typing import Any, Callable, NamedTuple, Sequence

BENCH = Path(__file__).resolve().parent
SITUATIONS = BENCH.parent / "tests/situations"
sys.path.append(str(SITUATIONS))
from driver import network  # noqa: E402
from driver.member import Program  # noqa: E402
from measuring import contests, ratios, results, turns  # noqa: E402
from waiting import Broken  # noqa: E402

TIME_LIMIT_S = 300
FAULTS = ratios.ROUNDS_MIN
GAP_MS = 300
# At this many writes a second, all members sleep between two of them.
OCCASIONAL_RATE = 2000
# Each group has one entry in flight. A commit then takes milliseconds, so a turn must be longer.
MANY_GROUPS = ("--groups=1000", "--threads=4", "--depth=1000", "--seconds=0.2")
NETWORKS = {"RDMA": "hawser_rdma_network", "gRPC": "hawser_network"}
# The words for each rival of RaftNetwork, with a place for the version of gRPC.
RIVALS = {"grpc_batch_network": "gRPC library {}", "tcp_network": "TCP with protobuf"}
LINKS = {100: "100 Mbit/s", 1000: "1 Gbit/s"}
# Entries are random parts of so many bytes, which is much more than the history of a stream.
ORDERS_BYTES = 32 << 20
# What failover.py prints after a failed check or a crash. Discarded trials alone are no failure.
BROKEN = re.compile("^(FAILED (?!or incomplete)|Traceback)", re.MULTILINE)


class Unavailable(Exception):
    """The machine lacks what a measurement needs."""


class Failed(Exception):
    """A measurement has failed."""

    def __init__(self, reason: str, output: str = "") -> None:
        super().__init__(reason)
        self.output = output


class Row(NamedTuple):
    name: str
    baseline: str
    ours: float  # Both values are those of the median round, so `ratio` is their quotient.
    theirs: float
    ratio: ratios.Ratio  # Ours to theirs.
    more_is_better: bool = False
    note: str = ""
    control: ratios.Ratio | None = None  # The baseline against itself.
    is_comparable: bool = True


class Replicated(NamedTuple):
    series: dict[str, list[float]]  # A metric in each turn, by transport. 0 if it was left out.
    limit: str  # What has limited Hawser.
    libraries: str  # The versions of the baselines' libraries.


class Question(NamedTuple):
    subject: str
    measure: Callable[[Path], list[Row]]  # Gets the directory with the programs.


def _of_median_round(name: str, baseline: str, pairs: Sequence[tuple[float, float]],
                     ratio: ratios.Ratio) -> Row:
    """Returns a row with the values of the round whose ratio is the (lower) median."""
    rounds = sorted((pair for pair in pairs if min(pair) > 0), key=lambda pair: pair[0] / pair[1])
    ours, theirs = rounds[(len(rounds) - 1) // 2]
    return Row(name, baseline, ours, theirs, ratio._replace(median=ours / theirs))


def compared(name: str, baseline: str, ours: Sequence[float], theirs: Sequence[float],
             per_start: int = 1) -> Row:
    """Returns the row for two series, in which `per_start` rounds share their processes."""
    pairs = list(zip(ours, theirs))
    ratio = ratios.of_starts([
        [one / other for one, other in pairs[first:first + per_start] if one > 0 and other > 0]
        for first in range(0, len(pairs), per_start)])
    if not ratio:
        raise Unavailable("the machine was too busy")
    return _of_median_round(name, baseline, pairs, ratio)


def _run(*command: object, result: Path | None = None) -> str:
    """Returns the output of a command, or the file `result` if the command has written it."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False,
                              timeout=TIME_LIMIT_S)
    except subprocess.TimeoutExpired:
        raise Failed(f"the measurement has not ended within {TIME_LIMIT_S} s") from None
    is_broken = done.returncode != 0 and BROKEN.search(f"{done.stdout}\n{done.stderr}")
    if result and result.exists() and result.stat().st_size and not is_broken:
        return result.read_text(encoding="utf-8")
    if done.returncode != 0:
        raise Failed("the measurement has failed with the messages above",
                     f"{' '.join(words)}\n{done.stdout}{done.stderr}")
    return done.stdout


def _json_of(*command: object) -> Any:
    with tempfile.TemporaryDirectory() as directory:
        result = Path(directory, "result.json")
        return json.loads(_run(*command, f"--json={result}", result=result))


def _need_network(feature: str, probe: str) -> None:
    """Raises Unavailable unless `probe` succeeds in a new network namespace."""
    def works(script: str) -> bool:
        return any(subprocess.run([*unshare, "sh", "-ec", script], capture_output=True,
                                  check=False).returncode == 0
                   for unshare in (["unshare", "-n"], ["unshare", "-r", "-n"]))

    if not shutil.which("unshare") or not works("true"):
        raise Unavailable("this user cannot create network namespaces (unshare -r -n)")
    if not works(f"ip link add near type veth peer name far; {probe}"):
        raise Unavailable(f"a network namespace has no veth or no {feature} here")


def _need_slow_links() -> None:
    _need_network("tbf", "tc qdisc add dev near root tbf rate 1gbit burst 64kb limit 1mb")


def _member(programs: Path) -> Path:
    if not (programs / "libraft_member").exists():
        raise Unavailable("CMake has not found C-Raft")
    return programs / "libraft_member"


def raft_row(name: str, rounds: list[results.Round], transport: str) -> Row:
    ratio, control = results.ratio(rounds, transport), results.ratio(rounds, "again")
    if not ratio or not control:
        raise Unavailable("the machine was too busy")
    pairs = [(ours["per_s"], own["per_s"]) for each in rounds
             if (ours := each[transport]) and (own := each["own"])]
    failed = sum(each[transport] is None for each in rounds)
    note = f"{name}: {failed} of {len(rounds)} turns of Hawser have failed." if failed else ""
    return _of_median_round(name, "stock transport", pairs, ratio)._replace(
        more_is_better=True, note=note, control=control, is_comparable=not failed)


def _card(programs: Path) -> Path:
    card = programs / "libhawser_card.so"
    if not card.exists():
        raise Unavailable("CMake has not found the headers of rdma-core")
    return card


def _card_for_polling(programs: Path) -> Path:
    card = _card(programs)
    if len(os.sched_getaffinity(0)) < 2:
        raise Unavailable("two members that poll need two cores")
    return card


def _network_rows(programs: Path, unit: str, load: str, *flags: str) -> dict[str, list[Row]]:
    """Returns the rows of RaftNetwork on both links for each rival, for a time in us or a rate."""
    is_rate, turns_per_start = unit.endswith("/s"), 5
    card = _card_for_polling(programs)
    with tempfile.TemporaryDirectory() as directory:
        series, _, libraries = _replicate(
            programs, "entries_per_second" if is_rate else "p50_us",
            f"--contestants={','.join((*NETWORKS.values(), *RIVALS))}", "--tls",
            "--entry_bytes=256", "--placement=split", "--storage=copy", "--seconds=0.05",
            "--rounds=5", f"--turns={turns_per_start}", *flags,
            variables=(f"HAWSER_CARD={directory}", f"LD_PRELOAD={card}"))
    version = re.findall(r"gRPC (\d+\.\d+)", libraries)[0]

    def row(link: str, rival: str) -> Row:
        name, ours = f"{unit}, {link}, TLS, {load}", series[NETWORKS[link]]
        note = (f"{name}: {ours.count(0)} of {len(ours)} measurements were left out, because a "
                "stream fell back to gRPC.")
        return compared(name, RIVALS[rival].format(version), ours, series[rival],
                        turns_per_start)._replace(more_is_better=is_rate,
                                                  note=note if 0 in ours else "")

    return {rival: [row(link, rival) for link in NETWORKS] for rival in RIVALS}


def raft_network(programs: Path) -> list[Row]:
    """Three members with the Ready loop of a port of etcd-raft commit entries of 256 bytes.

    RaftNetwork has its default options and mutual TLS. Both rivals have TLS too, send each Ready to
    a peer in one write, and parse into one object. The leader has one core, and the followers share
    another. With many clients, most of Hawser's gain comes from merging a Ready's appends and
    responses, which the rivals do not do. bench/RESULTS.md also has TCP that merges them.

    With 1,000 groups, Hawser's members use RaftGroups, and all members have four threads. The
    rivals then have a connection for each thread and peer.
    """
    loads = (_network_rows(programs, "commit in us", "1 client", "--depth=1"),
             _network_rows(programs, "commits/s", "64 clients", "--depth=64"),
             _network_rows(programs, "commits/s", "1,000 groups", *MANY_GROUPS),
             _network_rows(programs, "commit in us", "occasional", f"--rate={OCCASIONAL_RATE}"))
    *others, last = (row for rival in RIVALS for load in loads for row in load[rival])
    note = ("In the rows with TLS, three members use RaftNetwork with its defaults, on RDMA or on "
            "Hawser's own gRPC link. With groups, they use RaftGroups on four threads. The rivals "
            "are a stream of batches over gRPC's library, and hand-written TCP. Entries have 256 "
            f"bytes. Occasional writes are {OCCASIONAL_RATE:,} a second, and their time includes "
            "waking the leader. The speed of gRPC's library depends on its build; --conda "
            "measures a current one.")
    return [*others, last._replace(note=f"{note} {last.note}")]


def raft(clients: int, programs: Path) -> list[Row]:
    """Clusters of two members of C-Raft take turns committing entries of 128 bytes.

    The baseline is the stock transport, with a second stock cluster as the control.
    """
    card = _card_for_polling(programs)
    own, hawser = (Program(programs, _member(programs), each) for each in ("own", "hawser"))
    comparison = turns.Comparison(
        contests.RAFTS["libraft"],
        {"own": own, "again": own, "hawser": hawser, "rdma": turns.over_card(hawser, card)},
        Path(tempfile.gettempdir()), make_host=network.host_with_free_port)
    load = f"{clients} client{'s' * (clients > 1)}"
    try:
        rounds = comparison.run(contests.Contest(load, members=2, clients=clients))
    except Broken as broken:
        raise Failed(str(broken)) from None
    rdma, grpc = (raft_row(f"C-Raft commits/s, {link}, {load}", rounds, transport)
                  for transport, link in (("rdma", "RDMA"), ("hawser", "gRPC")))
    note = f"With {load}, the stock transport against itself gave {rdma.control}."
    return [rdma._replace(note=f"{note} {rdma.note}"), grpc]


def fallback(programs: Path) -> list[Row]:
    """The median pause of C-Raft's commits when the emulated card is cut.

    The baseline has rdma_silent_ms=0, so that only keepalives notice the cut.
    """
    def cuts(*flags: str) -> Any:
        return _json_of(sys.executable, SITUATIONS / "fallback.py", "libraft", programs,
                        _member(programs), f"--card={_card(programs)}", f"--cuts={FAULTS}", *flags)

    ours, theirs = cuts(), cuts("--silent-ms=0")
    row = compared("C-Raft pause in ms, RDMA is cut", "keepalives only",
                   [cut["pause_ms"] for cut in ours], [cut["pause_ms"] for cut in theirs])
    our_lost, their_lost = (sum(cut["lost"] for cut in each) for each in (ours, theirs))
    return [row._replace(note=f"Messages lost in {len(ours)} cuts of RDMA: {our_lost}, and "
                              f"{their_lost} with keepalives only (rdma_silent_ms=0).")]


def crash(programs: Path) -> list[Row]:
    """The median wait of the surviving servers' clients when C-Raft's leader is killed.

    Hawser has fast_election=direct. The stock transport waits for its election timeout of 1 s.
    """
    waits = _json_of(sys.executable, BENCH / "crash.py", _member(programs),
                     f"--faults={FAULTS}")
    return [compared("C-Raft pause in ms, kill -9", "stock transport",
                     waits["fast"], waits["own"])]


def gap(programs: Path) -> list[Row]:
    """The median time from the start of an outage of C-Raft's leader until a write succeeds.

    The leader's packets are dropped for GAP_MS. Hawser has fast_election=on.
    """
    _need_network("routing", "echo 1 > /proc/sys/net/ipv4/ip_forward; ip rule add table 79")
    cells = _json_of(sys.executable, SITUATIONS / "failover.py", "gaps", "libraft", programs,
                     _member(programs), "leader", "--variants=on,own", f"--faults={FAULTS}",
                     f"--lengths-ms={GAP_MS}", f"--directory={tempfile.gettempdir()}")
    waits = {cell["variant"]: [trial["actual_ms"] + trial["ms"] for trial in cell["trials"]
                               if not trial["discarded"]] for cell in cells}
    return [compared(f"C-Raft pause in ms, {GAP_MS} ms outage", "stock transport",
                     waits["on"], waits["own"])]


def _replicate(programs: Path, metric: str, *flags: str,
               variables: Sequence[str] = ()) -> Replicated:
    results = _json_of("env", *variables, programs / "replicate", "--progress=false", *flags)
    if results["error"]:
        raise Failed(results["error"])
    series: dict[str, list[float]] = {}
    for each in sorted(results["measurements"] + results["left_out"],
                       key=lambda each: (each["round"], each["turn"])):
        series.setdefault(each["workload"]["contestant"], []).append(
            0 if each["left_out_because"] else each["metrics"][metric])
    limits = (each["limited_by"] for each in results["summary"] if each.get("limited_by"))
    return Replicated(series, next(limits, "nothing"), results["libraries"])


def rates(programs: Path) -> list[Row]:
    """A leader replicates to two followers behind one link, with 256 entries of 64 bytes in flight.

    A gain comes from shorter headers, so it shrinks with larger entries. All members share one
    core, which can be the limit on 1 Gbit/s.
    """
    _need_slow_links()
    rows, limits = [], []
    for mbit, link in LINKS.items():
        series, limit, _ = _replicate(programs, "entries_per_second", f"--line={mbit}mbit",
                                      "--depth=256", "--contestants=hawser_poll,tcp_short,etcd",
                                      "--seconds=0.08", "--rounds=2", "--turns=5")
        if limit != "nothing":
            limits.append(f"{limit} on {link}")
        rows += [compared(f"codec: entries/s on {link}", words, series["hawser_poll"],
                          series[name], per_start=5)._replace(more_is_better=True)
                 for name, words in (("etcd", "etcd's formats"), ("tcp_short", "TCP with varints"))]
    note = f"What held entries back in Hawser's own queues: {'; '.join(limits)}." if limits else ""
    return [rows[0]._replace(note=note), *rows[1:]]


def orders(size: int) -> bytes:
    """Returns at least `size` bytes of orders in JSON, which are the same in each run."""
    rng = random.Random(1)
    text = bytearray()
    while len(text) < size:
        items = [{"article": f"A-{rng.randrange(5000)}", "count": rng.randrange(1, 6),
                  "cents": rng.randrange(10000)} for _ in range(rng.randrange(1, 6))]
        text += json.dumps({"order": rng.getrandbits(40), "customer": rng.randrange(100000),
                            "state": rng.choice(("new", "paid", "shipped")),
                            "items": items}).encode()
    return bytes(text)


def compression(programs: Path) -> list[Row]:
    """A leader replicates entries of 512 bytes on a link of 10 Mbit/s, with compression=stream.

    The entries are parts of generated orders in JSON, and rarely repeat within the last 2 MiB,
    against which the link compresses. TCP with a zstd stream sends about as few bytes as Hawser.
    """
    _need_slow_links()
    with tempfile.NamedTemporaryFile() as records:
        records.write(orders(ORDERS_BYTES))
        records.flush()
        series = _replicate(programs, "entries_per_second", "--line=10mbit", "--depth=64",
                            "--contestants=hawser_stream,hawser_zstd,tcp", "--entry_bytes=512",
                            f"--records={records.name}", "--seconds=0.5", "--rounds=5").series
    return [compared("JSON entries/s on 10 Mbit/s, stream", words,
                     series["hawser_stream"], series[name])._replace(more_is_better=True)
            for name, words in (("tcp", "plain TCP"), ("hawser_zstd", "compression=on"))]


def shared_path(programs: Path) -> list[Row]:
    """A leader sends entries of 64 KiB to one follower for 6 s, beside another TCP flow.

    The emulated path has 50 Mbit/s, a round trip of 30 ms and a queue of 30 ms. The other flow
    takes what it can, and all use CUBIC. An equal share is about 3 MB/s. The figure is the median
    of five runs, which vary widely.
    """
    _need_network("tun device, routing or CUBIC",
                  "ip tuntap add mode tun; echo 1 > /proc/sys/net/ipv4/ip_forward; ip link set lo "
                  "up; ip rule add table 78; ip route add default dev lo congctl cubic")
    series = _json_of(sys.executable, BENCH / "shared_path.py", programs / "replicate")
    return [compared("MB/s on a shared 30 ms path", "plain TCP",
                     series["hawser"], series["tcp"])._replace(more_is_better=True)]


def cpu_time(depth: int, programs: Path) -> list[Row]:
    """The CPU time of a leader and two followers on one core, beside that of plain TCP.

    The network is no limit and nothing fails, so this is what Hawser's flow control, accounting and
    HTTP/2 cost.
    """
    series = _replicate(programs, "cpu_seconds_per_million_entries", "--contestants=hawser,tcp",
                        f"--depth={depth}", "--seconds=0.01", "--rounds=3", "--turns=20").series
    return [compared(f"CPU us per entry, {depth} in flight", "plain TCP",
                     series["hawser"], series["tcp"], per_start=20)]


QUESTIONS = (Question("RaftNetwork and its rivals", raft_network),
             Question("the pause of a fallback", fallback),
             Question("rates on slow links", rates),
             Question("compression on a slow link", compression),
             Question("C-Raft over the emulated RDMA card", partial(raft, 1)),
             Question("the wait after a brief outage", gap),
             *(Question(f"CPU time with {depth} in flight", partial(cpu_time, depth))
               for depth in (1, 256)))
# The README's figures come from these rows.
HEADLINE_QUESTIONS = tuple(each for each in QUESTIONS if each.measure in (raft_network, rates))
# The factors of these rows differ the most between runs.
VARYING_QUESTIONS = (Question("C-Raft with 64 clients", partial(raft, 64)),
                     Question("the wait after a crash", crash),
                     Question("a shared long path", shared_path))
