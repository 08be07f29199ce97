"""A trial and its safety reports, as people are shown them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import day_text, own_place
from p2pmed.identity.keys import unknown_device
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.public_health.trials import packets
from p2pmed.medical.public_health.trials.answers import (
    SafetyReport,
    Trial,
    TrialCounts,
    TrialGap,
    TrialVersion,
)
from p2pmed.medical.public_health.trials.rules import TrialEntry, TrialSafety, What
from p2pmed.medical.public_health.trials.site import SafetyGrade
from p2pmed.medical.public_health.trials.tally import ESCROW_DAYS, Board

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

FORWARD_DAYS: Final = {SafetyGrade.DEATH: 7, SafetyGrade.DANGER: 7, SafetyGrade.SERIOUS: 15}
"""For what is unexpected, from the day of the report. Start values that no regulator confirmed."""


def may(desk: Desk, board: Board) -> Iterator[str]:
    """The acts that this device can do now."""
    me, terms, today = board.party(desk.key), board.terms, desk.days.this_day()
    if me == board.sponsor:
        yield "amend"
    if me in (board.sponsor, terms.board):
        yield "protocol"
    if me == terms.board and board.versions[-1].id not in board.approved:
        yield "approve"
    if me in terms.holders and me not in board.holding:
        yield "hold"
    if me in terms.holders and today >= terms.promised + ESCROW_DAYS:
        yield "release"
    if me in board.openers:
        yield "reveal"
    if own_place(desk) in board.sites:
        yield "participants"


def trial(
    desk: Desk, board: Board, counts: TrialCounts, gaps: list[TrialGap], *, is_whole: bool
) -> Trial:
    """All that is public."""
    terms, today = board.terms, desk.days.this_day()
    safety = {each.id for each in board.entries if each.what == What.SAFETY}

    def name(device: bytes) -> str:
        known = desk.describe(device)
        return f"{known.name} ({known.place})" if known.name else unknown_device(device)

    versions = (
        TrialVersion(
            number=number,
            day=day_text((each.hlc >> 16) // DAY_MS),
            reason=version.reason if (version := version_in(desk, each.id)) else "?",
            approved=each.id in board.approved,
            enrolled_before=sum(e.first.hlc < each.hlc for e in board.participants.values()),
        )
        for number, each in enumerate(board.versions, 1)
    )
    return Trial(
        trial=board.id,
        title=terms.title,
        sponsor=name(board.sponsor),
        board=name(terms.board),
        sites=tuple(sorted(board.sites)),
        state=board.state(today),
        promised=day_text(terms.promised),
        visits=terms.visits,
        versions=tuple(versions),
        holders=tuple((name(each), each in board.holding) for each in terms.holders),
        released=len({each.device for each in board.releases}),
        safety=len(safety),
        forwarded=len(safety & _forwarded(board)),
        counts=counts,
        gaps=tuple(gaps),
        may=tuple(may(desk, board)),
        is_whole=is_whole,
    )


def version_in(desk: Desk, name: bytes) -> Any:
    """The ``Version`` of a registration or an amendment; ``None`` if it is not here."""
    entry = desk.find(name)
    return getattr(desk.body(entry), "version", None) if entry else None


def _forwarded(board: Board) -> set[bytes]:
    return {each.about for each in board.steps(What.FORWARDED, (board.sponsor,))}


def safety(node: Records, board: Board) -> Iterator[SafetyReport]:
    """A trial's reports, also those that came ahead of their site's log."""
    filed = (node.find(each.id) for each in board.entries if each.what == What.SAFETY)
    early = (e for e in node.urgent() if node.desk.describe(e.author).place in board.sites)
    for entry in {each.id: each for each in (*early, *filed) if each}.values():
        body = node.body(entry)
        if isinstance(body, TrialSafety) and body.trial == board.id and not entry.is_blank:
            yield _report(node.desk, board, entry, body)
    done = _forwarded(board)
    for step in (e for e in board.entries if e.what == What.SAFETY and e.id not in done):
        if (gone := node.find(step.id)) and gone.is_blank:  # the sponsor's duty outlasts an erasure
            yield _shown(node.desk, board, gone, step.day, {})


def _report(desk: Desk, board: Board, entry: Entry, body: TrialSafety) -> SafetyReport:
    """One that does not open, or says nothing of its grade, has the shortest deadline."""
    return _shown(desk, board, entry, body.day, _said(desk, entry))


def _said(desk: Desk, entry: Entry | None) -> dict[str, Any]:
    """A site's entry, if it opens here."""
    body = desk.body(entry) if entry and not entry.is_blank else None
    if entry is None or not isinstance(body, TrialEntry):
        return {}
    packet, said = body.packet, {}
    keys = packets.unwrapped(packet.keys, list(desk.secrets().values()), packet.commitment)
    if item := packets.opened(entry.id, packet, keys):
        with suppress(ValueError, TypeError, RecursionError):
            said = dict(json.loads(item.content))
    return said


def _shown(desk: Desk, board: Board, entry: Entry, day: int, said: dict[str, Any]) -> SafetyReport:
    grade = next((each for each in SafetyGrade if each == said.get("grade")), None)
    days = None if said.get("expected") is True else FORWARD_DAYS.get(grade or SafetyGrade.DEATH)
    one, is_done = board.participants.get(entry.envelope.subject), entry.id in _forwarded(board)
    why = ""
    if ended := board.retracted.get(entry.id):
        days, why = None, str(_said(desk, desk.find(ended.id)).get("reason") or "?")
    return SafetyReport(
        report=entry.id,
        trial=board.id,
        title=board.terms.title,
        participant=one.label if one else str(said.get("participant", "?")),
        day=day_text(day),
        grade=grade.value if grade else "erased" if entry.is_blank else "unknown",
        text=str(said.get("text", "")),
        until=day_text(day + days) if days else "",
        forwarded=is_done,
        overdue=bool(days and not is_done and desk.days.this_day() > day + days),
        may_forward=board.party(desk.key) == board.sponsor and not is_done and not why,
        retracted=why,
        began=str(said.get("began", ""))[:10],
    )
