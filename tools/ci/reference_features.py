"""Makes the tables about the transport alone in bench/RESULTS.md."""

from stored_results import FIRST, Read, find, footer, load, rounded, table, whole

# The words for the rows of each table, by the first cells of the rows that the benchmark prints.
_TRANSPORTS = {
    "hawser": "Hawser",
    "tcp": "plain TCP",
    "etcd": "etcd's formats over TCP",
    "grpc_batch": "gRPC stream with batches",
}
# In the order of the printed tables.
_WORKLOADS = ("64 B, 1 in flight", "64 B, 256 in flight", "TLS, 64 B, 1 in flight",
              "TLS, 64 B, 256 in flight", "4 KiB, 256 in flight", "64 KiB, 16 in flight")
# The first table has the CPU time of these, from a more precise measurement.
_IN_FIRST_TABLE = _WORKLOADS[:2]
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


def commits(read: Read) -> str:
    result = load(read, "commits")
    return table(
        ("entries and transport", "p50 µs", "range of the p50", "p99 µs", "entries/s",
         "CPU µs per entry", "bytes per entry"),
        ([f"{workload}: {_TRANSPORTS[row['contestant']]}",
          rounded(row["p50 us"]), row["min-max"].replace("-", " to "),
          rounded(row["p99"]), rounded(row["entries/s"]),
          "" if workload in _IN_FIRST_TABLE else rounded(row["CPU s/M"]),
          whole(row["B/entry"])]
         for workload, rows in zip(_WORKLOADS, result.tables, strict=True)
         for row in rows)) + footer(result)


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
