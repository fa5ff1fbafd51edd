"""Makes the README's sentences that have measured figures."""

from reference_features import added_bytes
from stored_results import Read, caveat, find, load, rounded, whole


def sentences(read: Read) -> str:
    compression, recovery = load(read, "compression_hashicorp"), load(read, "recovery_hashicorp")
    orders = find(compression.tables[0], "slow link, orders")
    stream, plain, zstd = (rounded(orders[f"per s: {name}"])
                           for name in ("stream", "stock", "stock with zstd"))
    ours, stock = (whole(find(recovery.tables[0], "recovery")[f"p50 ms: {transport}"])
                   for transport in ("Hawser", "own"))
    return (
        f"**Bytes.** The codec adds {added_bytes(read, 'hawser'):g} bytes to a 64-byte entry; "
        f"etcd's stream format adds {added_bytes(read, 'msgapp_v2'):g}. With "
        "[`compression=stream`](bench/RESULTS.md#how-much-does-compression-save), hashicorp/raft "
        f"commits {stream} entries of generated JSON\nper second on a slow link. The stock "
        f"transport commits {plain}, or {zstd} if it gets streaming zstd.\n\n"
        "**Recovery.** While a snapshot fills the leader's uplink, hashicorp/raft "
        f"[commits in {ours} ms](bench/RESULTS.md#how-fast-are-commits-while-a-follower-recovers) "
        f"instead of {stock}.\nThe gain is the network's queue, so it disappears with BBR, or "
        "if the queue is in the leader's own kernel.\n"
        + caveat(compression, recovery))
