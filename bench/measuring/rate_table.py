"""Makes the table of rates, with a row for each transport of each contest."""

from measuring import results
from measuring.results import Round

# "again" is the control: a second cluster with the stock transport.
TRANSPORTS = {"own": "stock", "again": "stock again", "tuned": "stock, tuned", "hawser": "gRPC",
              "rdma": "RDMA"}
CONTROL_TOLERANCE = 0.05
# The title, the figure and its decimals.
_COSTS = (("p50 µs", "p50_us", 0), ("p99 µs", "p99_us", 0), ("CPU µs", "cpu_us", 1),
          ("sleeps", "sleeps", 2), ("bytes", "bytes", 0), ("syncs", "syncs", 2),
          ("short form, %", "short_percent", 1))


def _ratio(rounds: list[Round], transport: str) -> str:
    ratio = results.ratio(rounds, transport)
    if not ratio or transport == "own":
        return ""
    return str(ratio) if transport == "again" else ratio.verdict(results.ratio(rounds, "again"))


def _row(contest: str, rounds: list[Round], transport: str) -> dict[str, str]:
    columns = [results.median("per s", transport, "per_s"),
               results.Column("ratio (range)", lambda each: _ratio(each, transport)),
               *(results.median(title, transport, key, digits) for title, key, digits in _COSTS),
               results.failed_runs("failed runs", [transport])]
    return {"contest": contest, "transport": TRANSPORTS[transport],
            **{column.title: column.cell(rounds) for column in columns}}


def table(contests: dict[str, list[Round]]) -> str:
    """Returns the table, and a warning for each contest whose control is off."""
    rows = [_row(contest, rounds, transport) for contest, rounds in contests.items()
            for transport in TRANSPORTS if transport in rounds[0]]
    text = results.markdown(list(rows[0]), [list(row.values()) for row in rows])
    for contest, rounds in contests.items():
        control = results.ratio(rounds, "again")
        if control and abs(control.median - 1) > CONTROL_TOLERANCE:
            text += (f"\n{contest}: the stock transport differs from itself by over "
                     f"{CONTROL_TOLERANCE:.0%}. Repeat the run on an idle machine.\n")
    return text
