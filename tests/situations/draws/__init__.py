"""The random draws of compare.py. See docs/situations.md."""
