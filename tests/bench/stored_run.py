"""Makes up the JSON of hawser-bench for the tests of bench/report.py."""

from typing import Any, Sequence


def stored_run(contestants: Sequence[str], rates: Sequence[int] = (0,)) -> dict[str, Any]:
    """Returns a run with TLS and one round, in which each contestant is slower than the last."""
    summary, measurements = [], []
    for rate in rates:
        for number, name in enumerate(contestants, 1):
            workload = {"contestant": name, "followers": 2, "entry_bytes": 64,
                        "max_entry_bytes": 4096, "depth": 1, "rate": rate, "ack_every": 1,
                        "entries_per_message": 1, "storage": "COPIED", "options": [],
                        "spin": "rdma" in name, "emulated": "rdma" in name}
            us = 1000.5 * number + rate / 100
            metrics = {"p50_us": us, "p90_us": 2 * us, "p99_us": 3 * us, "p999_us": 4 * us,
                       "max_us": 5 * us, "entries_per_second": 1234567, "bytes_per_entry": 470,
                       "context_switches_per_entry": 4, "drops": 0, "foreign_cores": 0}
            summary.append({"workload": workload, "median": metrics, "min": metrics, "max": metrics,
                            "p50_verdict": "" if name == "tcp" else "not resolved (0.95 to 1.10)"})
            measurements.append({
                "workload": workload, "appended": 100,
                "usage": [{"cpu_seconds": 0.5, "peak_memory_mib": 20}] * 3,
                "latencies": [{"up_to_us": us, "count": 90}, {"up_to_us": 5 * us, "count": 10}]})
    return {"benchmark": "replicate", "schema_version": 2, "command": "hawser-bench --tls",
            "date": "2026-01-31T12:00:00Z", "version": "7.8.9", "commit": "unknown", "error": "",
            "hosts": [{"cpu_model": "a CPU", "cores": 2, "memory": "8 GiB", "kernel": "6.1",
                       "os": "Debian", "build": "opt", "compiler": "gcc"}],
            "optimized": True, "placement": "one", "tls": True, "rounds": 1, "reference": "tcp",
            "goal": {"entries": 0, "seconds": 0.5}, "counted_traffic": "a device", "left_out": [],
            "not_run": [], "summary": summary, "measurements": measurements}
