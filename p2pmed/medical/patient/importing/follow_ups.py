"""Remember the work that can only follow a write, so that a kill in between does not lose it.

A medicine's findings need the stored chart, and so do the alarms of a corrected reading. The row
that says so is staged before the write, and is therefore durable with it. It names no new record:
those are what this device wrote about the patient in that time.
``exchange/fhir_files/left_follow_ups.py`` does the work of rows that were left behind.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from itertools import count
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.functions.local import LocalTable
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.medical.fhir.resources import Resource
    from p2pmed.medical.record.access.record_batch import RecordBatch

FOLLOW_UPS: Final = LocalTable(b"arrival.owed.", erased="patient")
"""Pseudonym, time and a number -> ``FollowUp``."""
LANDING_MS: Final = 1_000
"""A write that was cancelled may still be on its way."""

_numbers: Final = count()
_in_progress: Final = set[bytes]()
"""The rows whose work a task of this process is doing."""


class FollowUp(Redacted, kw_only=True):
    """A write about one patient whose consequences may not be drawn yet."""

    patient: bytes
    since_ms: int
    until_ms: int = 0
    """When the write failed; 0 if it was killed."""
    gone: tuple[bytes, ...] = ()
    """The records that it replaces or withdraws."""
    is_file: bool = False
    """Files are mostly history, and lower no stock."""
    only_restricts: bool = False
    """Staff wrote it, so its medicines were checked before."""


@contextmanager
def following_up(
    desk: Desk,
    gone: Mapping[bytes, Sequence[bytes]],
    *,
    is_file: bool = False,
    only_restricts: bool = False,
) -> Iterator[None]:
    """The block writes about the patients in ``gone``, and then draws the consequences.

    If it does not reach its end, they are drawn later. ``gone`` has what it replaces or withdraws.
    """
    now = desk.now_ms()
    ending = now.to_bytes(8) + next(_numbers).to_bytes(8)
    rows = {
        patient + ending: FollowUp(
            patient=patient,
            since_ms=now,
            gone=(*records,),
            is_file=is_file,
            only_restricts=only_restricts,
        )
        for patient, records in gone.items()
    }
    for key, each in rows.items():
        FOLLOW_UPS.put(desk.disk, key, msgspec.msgpack.encode(each))
    try:
        with holding(desk, [*rows]):
            yield
    except Exception:
        # The node may go on, and what staff write from now on has its own checks.
        for key in (each for each in rows if FOLLOW_UPS.get(desk.disk, each)):  # unless erased
            failed = replace(rows[key], until_ms=desk.now_ms() + LANDING_MS)
            FOLLOW_UPS.put(desk.disk, key, msgspec.msgpack.encode(failed))
        raise


@contextmanager
def restricting_after(desk: Desk, patient: bytes, batch: RecordBatch) -> Iterator[None]:
    """The block writes ``batch``, and then restricts the stored entries that go with it."""
    with ExitStack() as stack:

        def remember() -> None:
            if any(each.category in RESTRICTED_CATEGORIES for each in batch.filed):
                stack.enter_context(following_up(desk, {patient: ()}, only_restricts=True))

        batch.on_decided = remember
        yield


def if_restricted(patient: bytes, resource: Resource, *gone: bytes) -> dict[bytes, Sequence[bytes]]:
    """For ``following_up``: the patient, if ``resource`` could be a pregnancy's restricted end."""
    return {patient: gone} if resource.category in RESTRICTED_CATEGORIES else {}


@contextmanager
def holding(desk: Desk, keys: Sequence[bytes]) -> Iterator[None]:
    """No other task takes these rows during the block; they are deleted if it reaches its end."""
    _in_progress.update(keys)
    try:
        yield
    finally:
        _in_progress.difference_update(keys)
    for key in keys:
        FOLLOW_UPS.put(desk.disk, key, None)


def left_behind(desk: Desk) -> Iterator[tuple[bytes, FollowUp]]:
    """Yield the rows on which no task works; the caller may wait between two."""
    for key, _ in [*FOLLOW_UPS.rows(desk.disk)]:
        if key not in _in_progress and (value := FOLLOW_UPS.get(desk.disk, key)):
            yield key, msgspec.msgpack.decode(value, type=FollowUp)
