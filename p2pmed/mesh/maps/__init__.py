"""Shared maps: keys and values that devices change offline, and that merge when they sync."""
