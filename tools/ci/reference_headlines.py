"""Makes the README's four figures from stored results."""

import re

from reference_features import added_bytes
from reference_rafts import RAFTS, gain, needless_elections, wait
from stored_results import FIRST, Read, caveat, first_cell, load, table, whole

# The workload and the transport of each column.
_RATES = {"emulated RDMA, 1 client": ("2 members, 1 client", "RDMA"),
          "emulated RDMA, 64 clients": ("2 members, 64 clients", "RDMA"),
          "gRPC, 1 client": ("2 members, 1 client", "gRPC")}


def rdma(read: Read) -> str:
    results = {title: load(read, f"rates_{name}") for name, title in reversed(RAFTS.items())}
    return table(("commit rate, Hawser / stock", *_RATES), (
        [title, *(gain(result.tables[0], *column) for column in _RATES.values())]
        for title, result in results.items())) + caveat(*results.values())


def _factor(read: Read, name: str, baseline: str) -> str:
    """Returns the range of Hawser's figure divided by the baseline's, in the first table."""
    row = {(first_cell(row), row["which is"]): row
           for row in load(read, FIRST).tables[0]}[name, baseline]
    if not row["range"]:
        return "within the noise of"
    low, high = map(float, row["range"].split("-"))
    # The table prints each factor as a number above 1, and only for CPU time is less better.
    if row["Hawser is"].endswith("better") == name.startswith("CPU"):
        low, high = 1 / high, 1 / low
    return f"{low:.2f} to {high:.2f} times"


def codec(read: Read) -> str:
    etcd, varints = (_factor(read, "entries per second on 100 Mbit/s", baseline)
                     for baseline in ("etcd's formats", "TCP with varints"))
    return (
        f"**Bytes.** The codec adds {added_bytes(read, 'hawser'):g} bytes to an append with one "
        f"64-byte entry, where etcd's stream format adds {added_bytes(read, 'msgapp_v2'):g}.\n"
        f"If a network of 100 Mbit/s is the bottleneck, Hawser sends such appends at {etcd} "
        f"the rate of etcd's format,\nand at {varints} the rate of a minimal TCP protocol with "
        "varints. Larger appends gain less.\n"
        + caveat(load(read, FIRST), load(read, "codec")))


def elections(read: Read) -> str:
    result = load(read, "waits_hashicorp")
    variants = {"fast": "Hawser, `fast_election=direct`",
                "tuned": "stock, election timeout tuned to 100 ms"}

    def pause(fault: str, variant: str) -> str:
        median, maximum = map(whole, re.findall(r"[\d.]+", wait(result, fault, variant)))
        return f"{median} ms (at most {maximum})"

    return table(
        ("hashicorp/raft", "pause if the leader is killed", "pause if it freezes",
         "outages of 300 ms that caused a needless election"),
        ([words, pause("kill", variant), pause("freeze", variant),
          needless_elections(result, variant)]
         for variant, words in variants.items())) + caveat(result)


def cost(read: Read) -> str:
    one, many = (_factor(read, f"CPU us per entry, {depth} in flight", "plain TCP")
                 for depth in (1, 256))
    return (
        f"**Cost.** Over gRPC on a fast network, Hawser's CPU time per entry is {one} that of "
        f"plain TCP if one entry is in flight.\n"
        f"With 256 in flight, it is {many} that of plain TCP.\n"
        + caveat(load(read, FIRST)))
