"""From the signed steps of alerts to how each stands. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum
from typing import Final

from p2pmed.identity.credentials import place_covers
from p2pmed.medical.public_health.outbreaks.answers import Alert, Signal
from p2pmed.medical.public_health.outbreaks.rules import StepRow
from p2pmed.medical.public_health.outbreaks.signals import date_of
from p2pmed.values import Moment

OUTCOMES: Final = ("true", "false", "unknown")


class AlertStage(StrEnum):
    """A stage in the follow-up of an outbreak alert; the last three stages close the alert."""

    VERIFIED = "verified"
    INVESTIGATED = "investigated"
    TRUE = "true"
    FALSE = "false"
    UNKNOWN = "unknown"


def alerts_of(steps: Iterable[StepRow], place: str) -> list[Alert]:
    """Every warning, and what is to be looked at within ``place``; open and new ones first."""
    by_alert: dict[tuple[str, bytes], list[StepRow]] = {}
    for row in sorted(steps, key=lambda each: (each.hlc, each.id)):
        by_alert.setdefault((row.alert.place, row.alert.name), []).append(row)
    found = filter(None, map(_alert, by_alert.values()))
    shown = [each for each in found if each.level == "warn" or place_covers(place, each.place)]
    return sorted(shown, key=lambda each: (each.closed is None, each.level, each.raised))[::-1]


def _alert(rows: Sequence[StepRow]) -> Alert | None:
    """A neighbour's step adds a signature, and changes nothing of what the alert says."""
    own = [each for each in rows if place_covers(each.signer, each.alert.place)]
    if not own:
        return None

    def first(*names: str) -> Moment | None:
        return next((Moment(each.hlc >> 16) for each in rows if each.alert.step in names), None)

    said = max((each.alert for each in own), key=lambda e: (e.week, e.cases + e.deaths))
    signed = [each for each in rows if each.alert.step not in ("false", "unknown")]
    current = "provisional" if len({each.signer for each in signed}) > 1 else "unconfirmed"
    outcomes = [each.alert.step for each in own if each.alert.step in OUTCOMES]
    return Alert(
        id=said.name,
        place=said.place,
        illness=said.illness,
        label=said.label,
        village=said.village,
        week=date_of(said.week).isoformat(),
        level=max(each.alert.level for each in own),
        cases=said.cases,
        deaths=said.deaths,
        standing="confirmed" if any(each.is_office for each in signed) else current,
        raised=Moment(own[0].hlc >> 16),
        verified=first("verified", "investigated"),
        investigated=first("investigated"),
        closed=first(*OUTCOMES),
        outcome=outcomes[-1] if outcomes else "",
    )


def is_raised(signal: Signal, alerts: Iterable[Alert]) -> bool:
    """Whether an alert tells as much, so that nobody need be asked to raise the signal."""
    same = (e for e in alerts if (e.illness, e.village) == (signal.illness, signal.village))
    return any(each.level >= signal.level and _is_news(each, signal) for each in same)


def _is_news(alert: Alert, signal: Signal) -> bool:
    """An open alert is outgrown by a later week, a death, or twice its cases; a closed one by any.

    Numbers alone do not show a new case: it may have taken the place of a withdrawn one.
    """
    if alert.closed is None:
        has_grown = signal.deaths > alert.deaths or signal.cases >= 2 * alert.cases
        return alert.week > signal.week or (alert.week == signal.week and not has_grown)
    knew = alert.cases >= signal.cases and alert.deaths >= signal.deaths
    return alert.week == signal.week and knew and (signal.written or 0) <= alert.closed
