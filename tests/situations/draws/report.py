"""The text and the JSON for the results of draws."""

from dataclasses import asdict

from draws.verdict import Pair, Record, Run

WORST_SHOWN = 5
BUSY_SHARE = 0.85  # Above it, the CPUs rather than the transports can have decided a draw.


def _describe(run: Run) -> str:
    if run.failure:
        return f"FAILED ({run.failure})"
    event = f", event {run.event_s:.1f} s" if run.event_s else ""
    return f"{run.per_s:.1f}/s, median {run.p50_ms:.1f} ms, {run.elections} elections{event}"


def progress(record: Record) -> str:
    """Returns the lines for the latest pair of a draw."""
    pair = record.pairs[-1]
    verdict = "ok" if pair.has_figures() else "not compared"
    if losses := pair.losses():
        verdict = f"LOST ({', '.join(losses)})"
    return (f"seed {record.draw.seed}, run {len(record.pairs)}: {verdict}; {record.draw}\n"
            f"    Hawser: {_describe(pair.hawser)}; stock: {_describe(pair.own)}; "
            f"CPUs {max(run.busy for run in pair):.0%} busy")


def _row(record: Record) -> str:
    def both(pair: Pair, figure: str) -> str:
        return " / ".join("failed" if run.failure else f"{getattr(run, figure):.1f}"
                          for run in pair)

    typical = record.typical_pair()
    elections = (sum(run.elections for run in runs) for runs in zip(*record.pairs))
    lost = (f"{reason} {count} of {len(record.pairs)}" for reason, count in record.losses().items())
    cells = (record.draw.seed, both(typical, "per_s"), both(typical, "p50_ms"),
             " / ".join(map(str, elections)), ", ".join(lost), ", ".join(record.repeated_losses()),
             record.draw)
    return f"| {' | '.join(map(str, cells))} |"


def _failures(records: list[Record]) -> list[str]:
    return [f"failed run: seed {record.draw.seed}, {transport}: {run.failure}"
            for record in records for pair in record.pairs
            for transport, run in zip(("Hawser", "stock"), pair) if run.failure]


def summary(records: list[Record]) -> str:
    """Returns a table of the worst draws and of all that fail, the failed runs, and the totals."""
    done = sorted((each for each in records if each.pairs), key=Record.badness, reverse=True)
    shown = max(WORST_SHOWN, sum(not record.passes() for record in done))
    pairs = [pair for record in done for pair in record.pairs]
    compared = sum(any(map(Pair.has_figures, record.pairs)) for record in done)
    return "\n".join([
        "| seed | per s: Hawser / stock | median ms | elections | lost | repeats | draw |",
        "|--:|--:|--:|--:|---|---|---|", *map(_row, done[:shown]), "", *_failures(done),
        f"{len(records)} draws: {compared} compared, "
        f"{sum(bool(record.losses()) for record in done)} lost at least once, "
        f"{sum(bool(record.repeated_losses()) for record in done)} with a loss that repeats",
        f"{len(pairs)} pairs of runs: {sum(bool(pair.hawser.failure) for pair in pairs)} failed "
        f"over Hawser, {sum(bool(pair.own.failure) for pair in pairs)} over the stock transport; "
        f"{sum(max(run.busy for run in pair) > BUSY_SHARE for pair in pairs)} had CPUs over "
        f"{BUSY_SHARE:.0%} busy"])


def as_json(record: Record) -> dict[str, object]:
    pairs = [{"hawser": pair.hawser._asdict(), "own": pair.own._asdict(), "losses": pair.losses()}
             for pair in record.pairs]
    return {**asdict(record.draw), "pairs": pairs, "repeated_losses": record.repeated_losses()}
