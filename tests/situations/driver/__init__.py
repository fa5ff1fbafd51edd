"""Runs the members of a cluster, their network and their faults."""
