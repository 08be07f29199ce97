"""Notice what a county has left out of a patient's copies (``spec/copies.md``, section 5)."""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING

from p2pmed.ledger.subject_numbers import has_gap
from p2pmed.mesh.copies import is_waiting

if TYPE_CHECKING:
    from p2pmed.replica.interface import Core


def count_left_out(node: Core, subject: bytes) -> int:
    """Count the other places' logs from which an entry about a subject is known to be missing."""
    logs, state = node.logs, node.overlay.state()
    if next(logs.copies.about(subject, parts=False), None) is None:
        return 0
    every = (*node.subjects.about(subject, strict=False), *node.kept_answers.about(subject))
    count = 0
    for log_key, group in groupby(
        sorted(every, key=lambda e: (e.log_key, e.seq)), lambda e: e.log_key
    ):
        entries = list(group)
        copies = [each.id for each in entries if each.id in logs.copies]
        is_skipping = copies and has_gap(entries, node.registry.counted, logs.next_seq(log_key))
        count += bool(is_skipping or any(is_waiting(state, each) for each in copies))
    return count
