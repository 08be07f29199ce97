"""Proof files of single records, and the page on which an expert checks one."""
