"""Read a range of keys in small steps from several sorted sources, the newer over the older.

Rule: a step costs what it returns. A deletion stays in a log or a layer until a checkpoint, so a
queue would walk over all its taken rows again and again; ``EmptyRanges`` lets it jump over them.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Protocol, TypeAlias

STEP_KEYS_MIN: Final = 4
STEP_KEYS_MAX: Final = 256
"""Of one step. Steps begin small, for a reader that wants one row."""
RANGES_MAX: Final = 1_024
"""Empty ranges that are remembered; beyond that all are forgotten, and found again."""

Step: TypeAlias = tuple[list[tuple[bytes, bytes]], bytes | None]
"""Rows in key order, and the key at which the next step begins; ``None`` after the last."""
Source: TypeAlias = tuple[Sequence[bytes], Mapping[bytes, bytes | None]]
"""Sorted keys, and their values; ``None`` is a deletion."""


class Stepper(Protocol):
    """Reads one step: the rows with ``prefix`` from ``start``, about ``count`` of them."""

    def __call__(self, prefix: bytes, start: bytes, count: int, /) -> Step: ...


def walk(
    step: Stepper, prefix: bytes, start: bytes, wanted: int = 0
) -> Iterator[tuple[bytes, bytes]]:
    """Iterate over the rows with ``prefix`` from ``start``, in steps that double.

    Steps are as large as what is still ``wanted``, if the caller knows how many rows it will take.
    """
    at: bytes | None = max(prefix, start)
    least = STEP_KEYS_MIN
    while at is not None and at.startswith(prefix):
        rows, at = step(prefix, at, min(max(wanted, least), STEP_KEYS_MAX))
        yield from rows
        wanted, least = wanted - len(rows), min(2 * least, STEP_KEYS_MAX)


def _first_end(
    end: bytes | None, sources: Sequence[Source], places: Sequence[int], count: int
) -> bytes | None:
    """The key before which the sources have about ``count`` keys together, or ``end``."""
    keys: list[bytes] = []
    for (source, _), at in zip(sources, places, strict=True):
        if at + count < len(source) and (end is None or source[at + count] < end):
            end = source[at + count]
        stop = min(at + count, len(source))
        keys += source[at : stop if end is None else bisect_left(source, end, at, stop)]
    if len(keys) > count:
        keys.sort()
        # Sources may share keys, and a step must pass at least one.
        if (cut := max(count, bisect_right(keys, keys[0]))) < len(keys):
            return keys[cut] if end is None else min(end, keys[cut])
    return end


def merge_step(
    below: Step, sources: Sequence[Source], prefix: bytes, start: bytes, count: int
) -> Step:
    """Lay ``sources``, the oldest first, over a step, for about ``count`` of their keys."""
    rows, end = below
    places = [bisect_left(keys, start) for keys, _ in sources]
    end = _first_end(end, sources, places, count)
    found: dict[bytes, bytes | None] = dict(rows)
    for (keys, values), at in zip(sources, places, strict=True):
        stop = min(at + count + 1, len(keys))
        taken = keys[at : stop if end is None else bisect_left(keys, end, at, stop)]
        found.update(zip(taken, map(values.__getitem__, taken), strict=True))
    ordered = sorted(found)
    if end is not None:
        del ordered[bisect_left(ordered, end) :]
    while ordered and not ordered[-1].startswith(prefix):  # all are from ``start`` on
        ordered.pop()
    kept = [(key, value) for key in ordered if (value := found[key]) is not None]
    return kept, end if end is not None and end.startswith(prefix) else None


class EmptyRanges:
    """Ranges of keys that are known to hold no row. Its owner reports each written key."""

    def __init__(self) -> None:
        self._bounds: list[bytes] = []
        """Each range's first key, and the first key after it; in order."""

    def __bool__(self) -> bool:
        return bool(self._bounds)

    def skip(self, key: bytes) -> bytes:
        """The first key from ``key`` on that may have a row."""
        at = bisect_right(self._bounds, key)
        return self._bounds[at] if at % 2 else key

    def note(self, start: bytes, step: Step) -> None:
        """Remember the range of a step from ``start``, if it found no row."""
        (rows, end), bounds = step, self._bounds
        if rows or end is None or end <= start:
            return
        if len(bounds) >= 2 * RANGES_MAX:
            bounds.clear()
        first, last = bisect_left(bounds, start), bisect_right(bounds, end)
        bounds[first:last] = ([] if first % 2 else [start]) + ([] if last % 2 else [end])

    def fill(self, key: bytes) -> None:
        """Take a key that now has a row out of its range."""
        bounds = self._bounds
        at = bisect_right(bounds, key)
        if at % 2:
            before, after = [bounds[at - 1], key], [key + b"\x00", bounds[at]]
            parts = (part for part in (before, after) if part[0] < part[1])
            bounds[at - 1 : at + 1] = [bound for part in parts for bound in part]
            if len(bounds) > 2 * RANGES_MAX:
                bounds.clear()
