"""Shared maps: values that devices write apart, and that merge when the devices meet."""
