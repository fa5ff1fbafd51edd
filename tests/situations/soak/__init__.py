"""The soak: random commands, faults and options for a cluster of each Raft.

See docs/internals/soak.md.
"""
