"""Makes the README's tables of Rafts from the tables of bench/RESULTS.md."""

from typing import Callable, Optional

Rows = dict[str, dict[str, str]]

# For each Raft, the number of clients that counts as many, and its workload with a disk.
_RAFTS = {
    "hashicorp/raft": (64, "1 ms, raft-boltdb, 16 clients"),
    "etcd": (100, "1 ms, disk, 16 clients"),
    "openraft": (64, "1 ms, disk, 16 clients"),
    "NuRaft": (16, "1 ms, disk, 16 clients"),
    "C-Raft": (64, "1 ms, disk, 16 clients"),
}

_LABELS = (
    "rate with 1 client, log in memory",
    "rate with many clients, log in memory",
    "rate with 16 clients, log on disk, round trip of 1 ms",
    "rate of a snapshot",
    "median ms for a round of heartbeats while entries fill 100 Mbit/s (own transport)",
    "median ms without writes after `kill -9` of the leader, with `fast_election=direct` "
    "(own transport)",
)


def _rows(page: str, heading: str) -> Rows:
    """Returns the rows of the table under a heading by their first cell."""
    section = page.partition(f"# {heading}\n")[2].partition("\n#")[0]
    lines = [[cell.strip() for cell in line.split("|")[1:-1]]
             for line in section.splitlines() if line.startswith("|")]
    if not lines:
        raise ValueError(f'bench/RESULTS.md has no table under "{heading}"')
    # A column "own" belongs to the column before it.
    head = lines[0]
    names = [head[i - 1].replace("Hawser", "own") if name == "own" else name
             for i, name in enumerate(head)]
    return {cells[0]: dict(zip(names, cells)) for cells in lines[2:]}


def _ratio(row: Optional[dict[str, str]]) -> str:
    if row is None:
        return "-"
    least, most = (float(end) for end in row["range of the ratio"].split(" to "))
    if least <= 1 <= most:
        return f"≈ {row['ratio']}"
    return f"**{row['ratio']}**" if most < 1 else row["ratio"]


def _heartbeat(row: dict[str, str]) -> str:
    ours, own = row["verify, p50 ms: Hawser"], row["verify, p50 ms: own"]
    if not own:
        return "-"
    return (f"**{ours}**" if float(ours) > float(own) else ours) + f" ({own})"


def _pause(row: dict[str, str]) -> str:
    ours, own = (row[f"3 members: {transport}"].split()[0] for transport in ("Hawser", "own"))
    return f"{ours} ({own})"


def table(read: Callable[[str], str]) -> str:
    page = read("bench/RESULTS.md")
    rates = _rows(page, "Are other Rafts faster over Hawser?")
    heartbeats = _rows(page, "Heartbeats of the five Rafts on a full link")
    pauses = _rows(page, "How long writes pause when the leader fails")
    columns = [(_ratio(rates.get(f"{raft}: 1 client")),
                _ratio(rates[f"{raft}: {many} clients"]),
                _ratio(rates[f"{raft}: {on_disk}"]), _ratio(rates.get(f"{raft}: snapshot")),
                _heartbeat(heartbeats[f"{raft}: 100 Mbit/s, 1 MiB"]),
                _pause(pauses[f"{raft}: `kill -9`"]))
               for raft, (many, on_disk) in _RAFTS.items()]
    text = f"| | {' | '.join(_RAFTS)} |\n|---|{'--:|' * len(_RAFTS)}\n"
    for label, cells in zip(_LABELS, zip(*columns)):
        # A cell must not be broken into lines, however narrow its column is.
        text += f"| {label} | {' | '.join(cell.replace(' ', '&nbsp;') for cell in cells)} |\n"
    return text


def many_groups(read: Callable[[str], str]) -> str:
    """Returns the column for 10,000 groups of the table of raft-rs."""
    rows = _rows(read("bench/RESULTS.md"), "How does raft-rs run with many groups?")
    text = ("| 10,000 groups of raft-rs on three nodes | Hawser | a gRPC stream with batches |\n"
            "|---|--:|--:|\n")
    for name, row in rows.items():
        values = [cell.split(" / ") for head, cell in row.items() if head.startswith("10,000 ")]
        if [len(pair) for pair in values] != [2]:
            raise ValueError(f'bench/RESULTS.md: "{name}" has no two values for 10,000 groups')
        text += f"| {name} | {' | '.join(values[0])} |\n"
    return text
