"""The random draws of compare.py. See docs/internals/situations.md."""
