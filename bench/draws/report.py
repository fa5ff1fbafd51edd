"""The text and the JSON for the results of draws."""

from dataclasses import asdict

from draws.verdict import Pair, Record, Run

WORST_SHOWN = 5
BUSY_SHARE = 0.85  # Above it, the CPUs rather than the transports can have decided a draw.


def _describe(run: Run) -> str:
    if run.failure:
        return f"FAILED ({run.failure})"
    event = f", event {run.event_s:.2f} s" if run.event_s else ""
    return (f"{run.per_s:.1f}/s, median {run.p50_ms:.1f} ms, p99 {run.p99_ms:.1f} ms, "
            f"{run.failed_writes} failed writes, {run.elections} elections{event}")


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
    def typical(figure: str, digits: int = 1) -> str:
        return " / ".join("failed" if run.failure else f"{getattr(run, figure):.{digits}f}"
                          for run in record.typical_pair())

    def total(figure: str) -> str:
        return " / ".join(str(sum(getattr(run, figure) for run in runs))
                          for runs in zip(*record.pairs))

    reasons = ", ".join(f"{reason} {count}" for reason, count in record.losses().items())
    mirrored = Record(record.draw, [Pair(own, hawser) for hawser, own in record.pairs])
    cells = (record.draw.seed, typical("per_s"), typical("p50_ms"), typical("p99_ms"),
             typical("event_s", 2), total("failed_writes"), total("elections"),
             reasons and f"{record.lost_runs()} of {len(record.pairs)} ({reasons})",
             mirrored.lost_runs(), record.draw)
    return f"| {' | '.join(map(str, cells))} |"


def _failures(records: list[Record]) -> list[str]:
    return [f"failed run: seed {record.draw.seed}, {transport}: {run.failure}"
            for record in records for pair in record.pairs
            for transport, run in zip(("Hawser", "stock"), pair) if run.failure]


def summary(records: list[Record]) -> str:
    """Returns a table of the worst draws and all with a loss, the failed runs, and the totals."""
    done = sorted((each for each in records if each.pairs), key=Record.badness, reverse=True)
    shown = max(WORST_SHOWN, sum(map(Record.needs_repetition, done)))
    pairs = [pair for record in done for pair in record.pairs]
    compared = sum(any(map(Pair.has_figures, record.pairs)) for record in done)
    return "\n".join([
        "| seed | per s: Hawser / stock | median ms | p99 ms | event s | failed writes | elections "
        "| lost | stock lost | draw |",
        f"{'|--:' * 7}|---|--:|---|", *map(_row, done[:shown]), "", *_failures(done),
        f"{len(records)} draws: {compared} compared, "
        f"{sum(bool(record.losses()) for record in done)} lost at least once, "
        f"{sum(not record.passes() for record in done)} lost in most runs or by a failure",
        f"{len(pairs)} pairs of runs: {sum(bool(pair.hawser.failure) for pair in pairs)} failed "
        f"over Hawser, {sum(bool(pair.own.failure) for pair in pairs)} over the stock transport; "
        f"{sum(max(run.busy for run in pair) > BUSY_SHARE for pair in pairs)} had CPUs over "
        f"{BUSY_SHARE:.0%} busy"])


def as_json(record: Record) -> dict[str, object]:
    pairs = [{"hawser": pair.hawser._asdict(), "own": pair.own._asdict(), "losses": pair.losses()}
             for pair in record.pairs]
    return {**asdict(record.draw), "pairs": pairs, "passes": record.passes()}
