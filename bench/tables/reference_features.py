"""Makes the tables about the transport alone in bench/RESULTS.md."""

from stored_results import (FIRST, Read, Row, find, first_cell, footer, load, range_of, rounded,
                            systems, table)

# The words for the rows or columns of each table, by the names that the benchmark prints.
_TRANSPORTS = {"hawser": "Hawser", "etcd": "etcd's formats", "grpc_batch": "gRPC stream"}
_NETWORKS = {"hawser_rdma_network": "Hawser on RDMA", "hawser_network": "Hawser on gRPC",
             "grpc_batch_network": "gRPC's library", "tcp_network": "TCP",
             "tcp_merged_network": "TCP that merges"}
# In the order of the printed tables.
_WORKLOADS = ("64 B, 1 in flight", "64 B, 256 in flight", "TLS, 64 B, 1 in flight",
              "TLS, 64 B, 256 in flight", "4 KiB, 256 in flight", "64 KiB, 16 in flight")
_DEFAULT_WORKLOADS = (*(f"{size}, {depth} in flight" for size in ("256 B", "4 KiB", "256 KiB")
                        for depth in (1, 64)), "4 KiB, occasional")
_CODECS = {
    ("hawser", "1"): "Hawser",
    ("hawser", "1000"): "Hawser, if 1,000 groups share the stream",
    ("msgapp_v2", "1"): "etcd's stream format",
    ("protobuf", "1"): "protobuf",
}


def origin(read: Read) -> str:
    first = load(read, FIRST)
    return (f"All results are of version {first.version}. Unless a table names another machine, "
            f"they come from {systems(first)}.\n")


def first_table(read: Read) -> str:
    """Returns the output of tools/benchmark as a block of text."""
    return f"```text\n{load(read, FIRST).text}```\n"


def replicated(rows: list[Row]) -> dict[str, Row]:
    """Returns a table of hawser-bench by the names of its transports, without "(emulated)"."""
    return {first_cell(row).split()[0]: row for row in rows}


def commits(read: Read) -> str:
    def cells(workload: str, rows: dict[str, Row]) -> list[str]:
        return [workload, rounded(rows["hawser"]["p50 us"]),
                *(range_of(rows[name]["p50 rel"]) if name in rows else "" for name in _TRANSPORTS)]

    result = load(read, "commits")
    return table(
        ("entries", "Hawser's median, µs", *(f"{words} ÷ TCP" for words in _TRANSPORTS.values())),
        (cells(workload, replicated(rows))
         for workload, rows in zip(_WORKLOADS, result.tables, strict=True))) + footer(read, result)


def defaults(read: Read) -> str:
    def cells(workload: str, rows: dict[str, Row]) -> list[str]:
        return [workload, *(f"{rounded(rows[name]['p50 us'])} "
                            f"({' to '.join(map(rounded, rows[name]['min-max'].split('-')))})"
                            for name in _NETWORKS)]

    result = load(read, "defaults")
    # The first table has the first workload.
    _, *workloads = zip(_DEFAULT_WORKLOADS, result.tables, strict=True)
    return table(
        ("median commit in µs (range)", *_NETWORKS.values()),
        (cells(workload, replicated(rows)) for workload, rows in workloads)) + footer(read, result)


def codec(read: Read) -> str:
    def cells(name: str, groups: str) -> list[str]:
        row = find(result.tables[0], "64", "1", groups, name)
        # Only the rows with the same number of groups take turns, so other times do not compare.
        times = [row["encode ns"], row["decode ns"]] if groups == "1" else ["", ""]
        return [row["overhead"], *times]

    result = load(read, "codec")
    return table(("one entry of 64 bytes", "bytes added", "ns to encode", "ns to decode"),
                 ([words, *cells(*key)] for key, words in _CODECS.items())) + footer(read, result)
