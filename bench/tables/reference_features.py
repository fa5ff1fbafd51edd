"""Makes the tables about the transport alone in bench/RESULTS.md."""

from stored_results import (FIRST, Read, Row, find, first_cell, footer, load, range_of, rounded,
                            table, whole)

# The words for the rows or columns of each table, by the names that the benchmark prints.
_TRANSPORTS = {"hawser": "Hawser", "etcd": "etcd's formats", "grpc_batch": "gRPC stream"}
# In the order of the printed tables.
_WORKLOADS = ("64 B, 1 in flight", "64 B, 256 in flight", "TLS, 64 B, 1 in flight",
              "TLS, 64 B, 256 in flight", "4 KiB, 256 in flight", "64 KiB, 16 in flight")
# The first table has the CPU time of these, from a more precise measurement.
_IN_FIRST_TABLE = _WORKLOADS[:2]
_DEFAULT_WORKLOADS = tuple(f"{size}, {depth} in flight" for size in ("256 B", "4 KiB", "256 KiB")
                           for depth in (1, 64))
# How the Raft's thread waits, and the workloads, by the end of the contestants' names.
_RAFT_THREADS = {
    "thread": ("on a condition variable, in `LoopMode::kThread`", _DEFAULT_WORKLOADS),
    "shared": ("in `Poll`, in `LoopMode::kShared`", (*_DEFAULT_WORKLOADS, "4 KiB, occasional")),
}
_CODECS = {
    ("hawser", "1"): "Hawser",
    ("hawser", "1000"): "Hawser, if 1,000 groups share the stream",
    ("msgapp_v2", "1"): "etcd's stream format",
    ("protobuf", "1"): "protobuf",
}
_CARD = {
    "both nodes poll": "`spin_us` = 200, commits back to back",
    "both poll, with encryption": "`spin_us` = 200, with encryption",
    "Send from another thread": "no `spin_us`, back to back, `Send` from another thread",
    "descriptor and PollOnce, 100 us between commits":
        "no `spin_us`, 100 µs between commits, descriptor and `PollOnce`",
    "descriptor and Poll, which sleeps for the response":
        "100 µs between commits, with `Poll`, so that the leader sleeps too",
    "the same over gRPC": "100 µs between commits, over gRPC on loopback, with `PollOnce`",
}


def origin(read: Read) -> str:
    return (f"All results are of version {load(read, FIRST).version}. "
            "Each table names its machine and its kernel.\n")


def first_table(read: Read) -> str:
    """Returns the output of tools/benchmark as a block of text."""
    return f"```text\n{load(read, FIRST).text}```\n"


def replicated(rows: list[Row]) -> dict[str, Row]:
    """Returns a table of hawser-bench by the names of its transports, without "(emulated)"."""
    return {first_cell(row).split()[0]: row for row in rows}


def commits(read: Read) -> str:
    def cells(workload: str, rows: dict[str, Row]) -> list[str]:
        ours, tcp = rows["hawser"], rows["tcp"]
        cpu = f"{rounded(ours['CPU s/M'])} / {rounded(tcp['CPU s/M'])}"
        return [workload, f"{rounded(ours['p50 us'])} / {rounded(ours['p99'])}",
                rounded(ours["entries/s"]),
                *(range_of(rows[name]["p50 rel"]) if name in rows else "" for name in _TRANSPORTS),
                "" if workload in _IN_FIRST_TABLE else cpu,
                f"{whole(ours['B/entry'])} / {whole(tcp['B/entry'])}"]

    result = load(read, "commits")
    return table(
        ("entries", "Hawser: p50 / p99 µs", "entries/s",
         *(f"p50 ÷ TCP's: {words}" for words in _TRANSPORTS.values()),
         "CPU µs per entry: Hawser / TCP", "bytes per entry: Hawser / TCP"),
        (cells(workload, replicated(rows))
         for workload, rows in zip(_WORKLOADS, result.tables, strict=True))) + footer(result)


def defaults(read: Read) -> str:
    def cells(workload: str, rows: dict[str, Row]) -> list[str]:
        rdma, grpc = rows[f"hawser_rdma_{kind}"], rows[f"hawser_{kind}"]
        return [workload, *(f"{rounded(rdma[title])} / {rounded(grpc[title])}"
                            for title in ("entries/s", "p50 us", "p99", "CPU s/M")),
                " / ".join(" to ".join(map(rounded, row["min-max"].split("-")))
                           for row in (rdma, grpc))]

    result = load(read, "defaults")
    kind = "shared" if "hawser_shared" in replicated(result.tables[0]) else "thread"
    waits, names = _RAFT_THREADS[kind]
    # The first table has the first workload.
    _, *workloads = zip(names, result.tables, strict=True)
    return f"The Raft's thread waits {waits}.\n\n" + table(
        ("RDMA / gRPC", "entries/s", "p50 µs", "p99 µs", "CPU µs per entry", "range of p50"),
        (cells(workload, replicated(rows)) for workload, rows in workloads)) + footer(result)


def added_bytes(read: Read, name: str) -> float:
    """Returns what a codec adds to an entry of 64 bytes."""
    return float(find(load(read, "codec").tables[0], "64", "1", "1", name)["overhead"])


def codec(read: Read) -> str:
    result = load(read, "codec")
    titles = ("overhead", "encode ns", "decode ns")
    return table(
        ("one entry of 64 bytes", "bytes added", "ns to encode", "ns to decode"),
        ([words, *(find(result.tables[0], "64", "1", groups, name)[title] for title in titles)]
         for (name, groups), words in _CODECS.items())) + footer(result)


def card(read: Read) -> str:
    result = load(read, "card")
    times, counts = result.tables
    return table(
        ("one commit of 64 bytes, one follower", "p50 µs", "p99 µs",
         "system calls: leader / follower"),
        ([words, rounded(find(times, name)["p50 us"]), rounded(find(times, name)["p99 us"]),
          find(counts, name)["system calls"]] for name, words in _CARD.items())) + footer(result)


def rdma_instructions(read: Read) -> str:
    """Returns the counts in user space and in all, without the tables that explain them."""
    result = load(read, "rdma_instructions")
    return "\n".join(
        table(list(rows[0]), ([case, *map(rounded, counts)]
                              for case, *counts in (row.values() for row in rows)))
        for rows in result.tables[:2]) + footer(result)
