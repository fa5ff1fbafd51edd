"""Makes the tables about single features in bench/RESULTS.md and the README."""

from stored_results import Read, find, footer, load, ratio, rounded, table, tenths, whole

# The words for the rows of each table, by the first cells of the rows that the benchmark prints.
_CODECS = {
    ("hawser", "1"): "Hawser",
    ("hawser", "1000"): "Hawser, if 1,000 groups share the stream",
    ("msgapp_v2", "1"): "etcd's stream format",
    ("protobuf", "1"): "protobuf",
}
_COMPRESSION = {
    "tcp": "plain TCP",
    "hawser": "Hawser",
    "hawser_zstd": "Hawser, `compression` on",
    "hawser_auto": "Hawser, `compression` auto",
}
_LOADS = {"content": "a snapshot", "appends": "appends of 1 MiB"}
_TRAFFIC = {"idle": "none", "appends": "appends of 64 KiB", "content": "a snapshot"}
_CARD = {
    "both nodes poll": "`spin_us` = 200, commits back to back",
    "both poll, with encryption": "`spin_us` = 200, with encryption",
    "Send from another thread": "default options, back to back, `Send` from another thread",
    "descriptor and PollOnce, 100 us between commits":
        "default options, 100 µs between commits, descriptor and `PollOnce`",
    "descriptor and Poll, which sleeps for the response":
        "100 µs between commits, with `Poll`, so that the leader sleeps too",
    "the same over gRPC": "100 µs between commits, over gRPC on loopback, with `PollOnce`",
}
_SNAPSHOTS = {
    "hawser": "Hawser, from memory to memory",
    "tcp": "TCP, from memory to memory",
    "hawser, file to file": "Hawser, from file to file",
    "C interface, file to file": "C interface, from file to file",
    "C interface, pipe to file": "C interface, from a pipe to a file",
    "tcp, file to file": "TCP, from file to file",
}


def first_table(read: Read) -> str:
    """Returns the output of tools/benchmark as a block of text."""
    load(read, "first_table")
    output = read("bench/results/first_table.txt").partition("\n\n")[2]
    return f"```text\n{output}```\n"


def c_interface(read: Read) -> str:
    result = load(read, "c_interface")
    rows = []
    for depth, lines in zip(("1", "256"), result.tables):
        cpp, c = (find(lines, name)["CPU s/M"] for name in ("hawser_poll", "hawser_c"))
        rows.append([depth, rounded(cpp), rounded(c), ratio(c, cpp)])
    return table(("entries in flight", "CPU µs per entry: C++", "C interface", "ratio"),
                 rows) + footer(result)


def heartbeats(read: Read) -> str:
    result = load(read, "heartbeats")
    return table(
        ("round trip, by link and other traffic", "Hawser, p50 ms", "p99 ms",
         "a second TCP connection, p50 ms", "p99 ms"),
        ([f"{link}, {words}", *(rounded(find(rows, name, transport)[title])
                                for transport in ("hawser", "two_tcp")
                                for title in ("p50 ms", "p99 ms"))]
         for link, rows in zip(("1 Gbit/s", "100 Mbit/s"), result.tables)
         for name, words in _TRAFFIC.items())) + footer(result)


def codec(read: Read) -> str:
    result = load(read, "codec")
    titles = ("overhead", "encode ns", "decode ns")
    return table(
        ("one entry of 64 bytes", "bytes added", "ns to encode", "ns to decode"),
        ([words, *(find(result.tables[0], "64", "1", groups, name)[title] for title in titles)]
         for (name, groups), words in _CODECS.items())) + footer(result)


def compression(read: Read) -> str:
    result = load(read, "compression")
    return table(
        ("100 Mbit/s, 256 entries in flight", "entries of 128 bytes: per second", "bytes per entry",
         "256 to 1024 bytes: per second", "bytes per entry"),
        ([words, *(whole(find(rows, name)[title]) for rows in result.tables
                   for title in ("entries/s", "B/entry"))]
         for name, words in _COMPRESSION.items())) + footer(result)


def compression_heartbeats(read: Read) -> str:
    result = load(read, "compression_heartbeats")
    return table(
        ("other traffic", "heartbeat, p99 ms", "with compression", "append of 256 bytes, p99 ms",
         "with compression", "MB/s of data", "with compression"),
        ([f"{link}, {words}", *(rounded(find(rows, name, contestant)[title])
                                for title in ("p99 ms", "append p99", "load MB/s")
                                for contestant in ("hawser", "hawser_zstd"))]
         for link, rows in zip(("100 Mbit/s", "1 Gbit/s"), result.tables)
         for name, words in _LOADS.items())) + footer(result)


def libraft(read: Read) -> str:
    result = load(read, "libraft_commit")
    latency, rate = "p50 us, depth 1", "commits/s, depth 64"
    rows = []
    for ours in (row for row in result.tables[0] if row["transport"] == "hawser"):
        own = find(result.tables[0], ours["log"], ours["entry"], "tcp")
        rows.append([f"{ours['log']}, {ours['entry']}", ours[latency], own[latency],
                     ratio(ours[latency], own[latency]), rounded(ours[rate]), rounded(own[rate]),
                     ratio(ours[rate], own[rate])])
    return table(("log, entry", "Hawser, p50 µs", "C-Raft's TCP", "ratio", "Hawser, commits/s",
                  "C-Raft's TCP", "ratio"), rows) + footer(result)


def card(read: Read) -> str:
    result = load(read, "card")
    times, counts = result.tables
    return table(
        ("one commit of 64 bytes, one follower", "p50 µs", "p99 µs",
         "system calls: leader / follower"),
        ([words, rounded(find(times, name)["p50 us"]), rounded(find(times, name)["p99 us"]),
          find(counts, name)["system calls"]] for name, words in _CARD.items())) + footer(result)


def snapshots(read: Read) -> str:
    result = load(read, "snapshots")
    titles = ("MB/s", "CPU s/GB", "sender MiB", "receiver MiB")
    return table(
        ("1 GiB over the loopback device", "MB/s", "CPU s/GB", "sender, peak MiB",
         "receiver, peak MiB"),
        ([words, *(tenths(find(result.tables[0], name)[title]) for title in titles)]
         for name, words in _SNAPSHOTS.items())) + footer(result)
