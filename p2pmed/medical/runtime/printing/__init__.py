"""Sheets and labels on paper, in every script, with the codes that phones read."""
