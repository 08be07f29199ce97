"""Shorten a long taper for a prescription's label, and spell it out again. Pure.

The label must fit a QR code, and a pharmacy may have nothing else. One with an earlier release
shows the short form, so people can read that too. Implements ``spec/prescriptions.md``, clause 14.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import cycle, groupby
from typing import Final

_THEN: Final = "; then "
_NUMBER: Final = r"[\d./¼½¾]+"
_STEP: Final = re.compile(rf"(from [\d-]+, |)({_NUMBER})(\s[^;]+?) for (\d+) days?(,.*|)")
_RUN: Final = re.compile(
    rf"(from [\d-]+, |)({_NUMBER}(?:→{_NUMBER})+)(\s[^;]+?)"
    r" for (\d+(?:→\d+)*) days (?:each|in turn)(,.*|)"
)


def shortened(directions: str) -> str:
    """Join steps that differ in dose and days alone: ``6→5 tablets once a day for 3 days each``."""
    runs = groupby(
        directions.split(_THEN), lambda e: step[3] if (step := _STEP.fullmatch(e)) else e
    )
    short = _THEN.join(_joined([*steps]) for _, steps in runs)
    # A prescriber's own words may look like steps.
    return short if spelled_out(short) == directions else directions


def _joined(texts: Sequence[str]) -> str:
    steps = [*filter(None, map(_STEP.fullmatch, texts))]
    if not steps[1:]:
        return _THEN.join(texts)
    starts, doses, how, days, remarks = zip(*(each.groups() for each in steps), strict=True)
    length = f"{days[0]} days each" if len({*days}) == 1 else f"{'→'.join(days)} days in turn"
    return f"{starts[0]}{'→'.join(doses)}{how[0]} for {length}{remarks[-1]}"


def spelled_out(directions: str) -> str:
    """The inverse of ``shortened``; other directions stay as they are."""
    return _THEN.join(map(_steps_of, directions.split(_THEN)))


def _steps_of(text: str) -> str:
    if not (run := _RUN.fullmatch(text)):
        return text
    start, doses, how, lengths, remarks = run.groups()
    if lengths.count("→") not in (0, doses.count("→")):
        return text
    steps = (
        f"{dose}{how} for {days} {'day' if days == '1' else 'days'}"
        for dose, days in zip(doses.split("→"), cycle(lengths.split("→")))
    )
    return f"{start}{_THEN.join(steps)}{remarks}"
