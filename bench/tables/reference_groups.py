"""Makes the table about many groups in bench/RESULTS.md from stored results."""

from stored_results import Read, Row, find, footer, load, rounded, table, whole


def raft_rs(read: Read) -> str:
    def cells(rows: list[Row]) -> list[str]:
        rate = find(rows, "commits/s")
        cpu = find(rows, "CPU time of all nodes for a commit, µs")
        groups = next(iter(rate)).split()[0]  # The title of the first column begins with it.
        low, high = map(float, rate["range"].split(" to "))
        span = f"{low:.2f} to {high:.2f}"
        return [whole(groups), rounded(rate["Hawser"]), rounded(rate["gRPC"]),
                f"({span})" if low <= 1 <= high else span, rounded(cpu["Hawser"]),
                rounded(cpu["gRPC"])]

    result = load(read, "groups_raft_rs")
    return table(("groups", "commits/s: Hawser", "gRPC", "ratio",
                  "CPU µs for a commit: Hawser", "gRPC"),
                 map(cells, result.tables)) + footer(read, result)
