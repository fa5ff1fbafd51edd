"""Makes the README's sentences that have measured figures."""

from reference_features import added_bytes
from stored_results import Read, caveat, find, load, ratio, whole


def sentences(read: Read) -> str:
    compression, recovery = load(read, "compression_hashicorp"), load(read, "recovery_hashicorp")

    def gains(baseline: str) -> str:
        factors = sorted({ratio(row["per s: stream"], row[f"per s: {baseline}"])
                          for row in compression.tables[0]}, key=float)
        return " to ".join(factors)

    ours, stock = (whole(find(recovery.tables[0], "recovery")[f"p50 ms: {transport}"])
                   for transport in ("Hawser", "own"))
    return (
        f"**Bytes.** The codec adds {added_bytes(read, 'hawser'):g} bytes to a 64-byte entry; "
        f"etcd's stream format adds {added_bytes(read, 'msgapp_v2'):g}. With "
        "[`compression=stream`](bench/RESULTS.md#how-much-does-compression-save), hashicorp/raft "
        f"commits generated JSON on a slow link\nat {gains('stock')} times the stock transport's "
        f"rate, or {gains('stock with zstd')} times if that gets streaming zstd.\n\n"
        "**Recovery.** While a snapshot fills the leader's uplink, hashicorp/raft "
        f"[commits in {ours} ms](bench/RESULTS.md#how-fast-are-commits-while-a-follower-recovers) "
        f"instead of {stock}.\nThe gain is the network's queue, so it disappears with BBR, or "
        "if the queue is in the leader's own kernel.\n"
        + caveat(compression, recovery))
