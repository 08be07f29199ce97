"""Lines of readings, and the short way in which a preview reads thousands of them."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import date
from typing import TYPE_CHECKING, TypeAlias

from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical.care.monitoring.facts import OLDEST_DAYS, Taken
from p2pmed.medical.care.monitoring.resources import read_typed
from p2pmed.medical.care.visits import PRESSURES, Before, Given
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.care.monitoring.alarm_rules import History
    from p2pmed.medical.patient.chart import Age


class WholeDay(int):
    """The beginning of a day that came without an hour; a plain number there is midnight."""


class Line(Redacted):
    """Numbers that were taken together, by the names that a visit has for them."""

    typed: Given
    at_ms: int | None
    note: str = ""


Reads: TypeAlias = Callable[[Line], Iterable[tuple[bytes, Taken]]]
"""Makes the Observations of a line, each with its reading."""


class Preview:
    """Gives the readings that ``read`` gives, without making an Observation of each.

    Equal numbers are read once, and a number that raises no question takes all else from an
    earlier one. Nothing is written, so an Observation is given only where it might be refused
    otherwise than those before it; else it is empty.
    """

    def __init__(self, read: Reads, history: History, now_ms: int, *, jin: bool) -> None:
        self._read, self._history, self._now_ms, self._jin = read, history, now_ms, jin
        self._oldest = max(0, _day(now_ms) - OLDEST_DAYS)
        self._equal: dict[object, Taken] = {}
        self._undoubted: dict[object, Taken] = {}
        self._tried: set[object] = set()

    def read(self, line: Line) -> list[tuple[bytes, Taken]]:
        """As ``Reads``."""
        at, history = line.at_ms, self._history
        if at is None or not 0 < at <= self._now_ms or (day := _day(at)) <= self._oldest:
            return list(self._read(line))
        moment, age, found = (
            0 if isinstance(at, WholeDay) else at - at % 1_000,
            history.age(day),
            [],
        )
        for name, typed in _by_measure(line.typed).items():
            weighed = history.weighed(day) if name == "weight" else None
            kind = name, line.note, age.is_known  # else it may be dated before the birth
            key = kind, age, weighed, *typed.items()
            if known := self._equal.get(key) or self._like(kind, typed, age, weighed):
                self._equal[key] = known
                found.append((b"", replace(known, day=day, at=moment, when=moment or day)))
                continue
            for raw, taken in self._read(replace(line, typed=typed)):
                if not taken.misdated:
                    self._equal[key] = taken
                if not taken.doubted:
                    self._undoubted[kind] = taken
                found.append((raw if self._is_untried(taken) else b"", taken))
        return found

    def _like(self, kind: object, typed: Given, age: Age, weighed: Before | None) -> Taken | None:
        """An earlier reading of this ``kind`` with these numbers, if they raise no question."""
        if (earlier := self._undoubted.get(kind)) is None:
            return None
        read = read_typed(typed, age, weighed=weighed, jin=self._jin)
        values = {e.name: e.value for e in read if e.value is not None and not e.question}
        return earlier.with_values(values) if 0 < len(values) == len(read) else None

    def _is_untried(self, taken: Taken) -> bool:
        """Whether its words are new: they decide its privacy category, and so the key."""
        words = taken.measure, taken.origin.note, "" if taken.is_whole else taken.text
        is_new = words not in self._tried
        self._tried.add(words)
        return is_new


def _day(moment_ms: int) -> int:
    return (date.fromtimestamp(moment_ms // 1_000) - DAY_ZERO).days


def _by_measure(typed: Given) -> dict[str, Given]:
    """The numbers of each Observation, in their order: a pressure is one, and comes first."""
    if len(typed) == 1:
        return dict.fromkeys(typed, typed)
    pressure = {name: typed[name] for name in PRESSURES if name in typed}
    found: dict[str, Given] = {"upper": pressure} if pressure else {}
    return found | {name: {name: text} for name, text in typed.items() if name not in PRESSURES}
