"""Checks a cluster against what its clients have seen."""
