"""Measures a Raft over both transports, and formats the results."""
