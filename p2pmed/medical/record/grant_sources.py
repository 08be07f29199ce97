"""Edition 8 of grants: each records what it came from, stays within it, and ends with it.

A grant's sources are the author's own grants, or the cards, whose transactions it names in its
``refs``. The clinic that manages a patient's consent grants in the patient's name, so its grants
have no source and outlast its own: that is how a patient moves to another clinic.

A period that exceeds its source is cut, not refused: earlier versions wrote such grants, a home
without a ledger judges them again, and later transactions stand on them.

The modules that declare these types import this one, so it imports them late.
Implements ``spec/records.md``, clause 24.3.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Readable, View
from p2pmed.medical.record.patients import (
    GRANT_TABLE,
    SOURCES,
    GrantRow,
    SourcesRow,
    patient_keys,
    patient_row,
)
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.record.cards import CardRow

_LONG_AGO: Final = 1
"""The end of a referral whose source has ended: the same in every order."""


class _Noted(Wire):
    """The key says it all."""


_DEPENDANTS: Final = Table("grant_dependants", _Noted, b"gD")
"""Key: an outside source (32) + the pseudonym of a patient with a grant from it (16). That is the
``card.issue`` of a guardian or a visitor, or the key to which a guardianship was given."""
_ENDED: Final = Table("grant_source_ended", _Noted, b"gE")
"""Key: the ``card.issue`` of a blocked card, or a patient's replaced signing key (32)."""


def ending_with(view: Readable, patient: bytes, origins: set[bytes]) -> set[bytes]:
    """The grants that came from one of ``origins``, directly or through others."""
    came_from = {
        name: {row.under, *_sources(view, patient, name)}
        for name, row in GRANT_TABLE.scan(view, patient)
    }
    ended = set(origins)
    while more := {name for name, its in came_from.items() if its & ended} - ended:
        ended |= more
    return ended - origins


def ended_with_guardians(view: Readable, patient: bytes, grants: Iterable[bytes]) -> set[bytes]:
    """Find the record access grants that ended when a guardian's credentials were revoked.

    Only the cards and keys from which ``grants`` derive are checked.
    A ledger marks these as revoked. A visitor's rows are an older answer of the county, though,
    while the village's own state may already know that her guardian's card is blocked.
    That is, a card was blocked or a key was replaced.
    """
    sources = {source for name in grants for source in _sources(view, patient, name)}
    ended = {source for source in sources if _has_ended(view, source)}
    return ending_with(view, patient, ended) if ended else set()


def is_by_blocked_card(view: Readable, patient: bytes, grant: bytes) -> bool:
    """Whether a grant was made with a card that is blocked now."""
    from p2pmed.medical.record.cards import card_row

    return any(
        bool((card := card_row(view, name)) and card.revoked) or _has_ended(view, name)
        for name in _sources(view, patient, grant)
    )


def wards_of(view: Readable, guardian: bytes) -> list[bytes]:
    """The patients with a grant that came from this person's cards or keys."""
    from p2pmed.medical.record.cards import cards_of

    cards = (row.entry for row in cards_of(view, guardian).values())
    keys = (row.sign_key for row in patient_keys(view, guardian))
    return [patient for source in (*cards, *keys) for patient, _ in _DEPENDANTS.scan(view, source)]


def within(period: tuple[int, int], grants: Collection[GrantRow]) -> tuple[int, int]:
    """Clip a period to the time in which all ``grants`` are valid; an end of 0 is unlimited."""
    since = max((period[0], *(row.since for row in grants)))
    return since, min(filter(None, (period[1], *(row.until for row in grants))), default=0)


def giving(kind: Kind[Any]) -> Kind[Any]:
    """Complete a type that gives a grant: the grant is cut to its sources, and ends with them."""

    def check(act: Act[Any], view: View) -> Checked:
        return kind.check(act, view) or _source_fault(act, view)

    def apply(act: Act[Any], view: View) -> None:
        passed_on = {} if act.body.proof else _grants(act, view)
        kind.apply(act, view)
        if act.body.proof:
            _note_cards(act, view)
        else:
            _note_grants(act, view, passed_on)

    rules = f"{kind.rules} It is cut to the card or grants that it refers to, and ends with them."
    return replace(kind, since=8, check=check, apply=apply, rules=rules)


def ending(kind: Kind[Any], end: Callable[[Act[Any], View], None]) -> Kind[Any]:
    """The same for a type that may end a source; ``end`` ends what came from that."""

    def apply(act: Act[Any], view: View) -> None:
        kind.apply(act, view)
        end(act, view)

    rules = f"{kind.rules} Grants that came from what it ends end too."
    return replace(kind, since=8, apply=apply, rules=rules)


def cut_referral(act: Act[Any], view: View) -> None:
    """Cut a new referral's access to the grants by which its author sends it."""
    patient, sources = act.entry.envelope.subject, _grants(act, view)
    if sources:
        SOURCES.put(view, SourcesRow(tuple(sorted(sources))), patient, act.entry.id)
        is_over = not all(_holds(view, patient, row) for row in sources.values())
        until = _LONG_AGO if is_over else within((0, act.body.until), sources.values())[1]
        _limit_referral(view, patient, act.entry.id, until)


def end_source(view: View, patient: bytes, source: bytes) -> None:
    """End the patient's grants and referrals that came from a grant, card or key."""
    from p2pmed.medical.record.consent import request_rotation
    from p2pmed.medical.record.referrals import REFERRAL_TABLE

    ended = ending_with(view, patient, {source})
    for name in sorted(ended):
        if (row := GRANT_TABLE.get(view, patient, name)) and not row.revoked:
            GRANT_TABLE.put(view, msgspec.structs.replace(row, revoked=True), patient, name)
            request_rotation(view, patient)
    for name, _ in list(REFERRAL_TABLE.scan(view, patient)):
        if not {source, *ended}.isdisjoint(_sources(view, patient, name)):
            _limit_referral(view, patient, name, _LONG_AGO)


def end_everywhere(view: View, source: bytes) -> None:
    """End all patients' grants that came from a ``card.issue`` or a signing key."""
    _ENDED.put(view, _Noted(), source)
    for patient, _ in list(_DEPENDANTS.scan(view, source)):
        end_source(view, patient, source)


def _sources(view: Readable, patient: bytes, name: bytes) -> tuple[bytes, ...]:
    return row.sources if (row := SOURCES.get(view, patient, name)) else ()


def _has_ended(view: Readable, source: bytes) -> bool:
    return _ENDED.get(view, source) is not None


def _holds(view: Readable, patient: bytes, row: GrantRow) -> bool:
    from p2pmed.medical.record.delegation import delegation_holds

    return not row.revoked and delegation_holds(view, patient, row.under, None)


def _cards(act: Act[Any], view: Readable) -> dict[bytes, CardRow]:
    """The cards that a grant with the patient's signature names; else any may have made it."""
    from p2pmed.medical.record.cards import CardKind, cards_of

    every = {} if act.body.under else cards_of(view, act.entry.envelope.subject)
    own = {name: row for name, row in every.items() if row.kind == CardKind.PATIENT}
    named = {name: row for name, row in own.items() if row.entry in act.entry.envelope.refs}
    return named or {name: row for name, row in own.items() if not row.revoked}


def _outside(act: Act[Any], view: Readable, cards: Iterable[CardRow]) -> list[bytes]:
    """What a signed grant may have come from, and the patient's own rows do not tell."""
    patient = act.entry.envelope.subject
    rows = (patient_row(view, patient), *patient_keys(view, patient), *cards)
    known = {act.body.under, *(row.entry for row in rows if row)}
    guardian = getattr(act.body, "sign_key", b"")
    return [each for each in (*act.entry.envelope.refs, guardian) if each and each not in known]


def _grants(act: Act[Any], view: Readable) -> dict[bytes, GrantRow]:
    """The author's own grants that a transaction names, except those by which it manages."""
    from p2pmed.medical.record.key_authority import is_grantee, is_managing

    envelope = act.entry.envelope
    own = {
        name: row
        for name, row in GRANT_TABLE.scan(view, envelope.subject)
        if is_grantee(view, act.member, row) and not is_managing(view, envelope.subject, row)
    }
    named = {name: row for name, row in own.items() if name in envelope.refs}
    if named and all(0 < row.until <= envelope.wall for row in named.values()):
        # Earlier versions named any one of them, also one that had run out.
        lasting = (n for n, row in own.items() if not (row.until or row.revoked or row.under))
        return {name: own[name]} if (name := next(lasting, b"")) else named
    return named


def _source_fault(act: Act[Any], view: View) -> Checked:
    from p2pmed.medical.record.key_authority import is_manager

    envelope = act.entry.envelope
    if act.body.proof:
        is_lost = any(row.revoked for row in _cards(act, view).values())
        is_lost = is_lost or any(_has_ended(view, ref) for ref in envelope.refs)
        return Rejection.PROOF_INVALID if is_lost else None
    if not (named := _grants(act, view)):
        return None if is_manager(act, view) else Rejection.REFERENCE_MISSING
    holds = all(_holds(view, envelope.subject, row) for row in named.values())
    return None if holds else Rejection.NOT_THE_PARTY


def _note_grants(act: Act[Any], view: View, sources: dict[bytes, GrantRow]) -> None:
    patient, name = act.entry.envelope.subject, act.entry.id
    SOURCES.put(view, SourcesRow(tuple(sorted(sources))), patient, name)
    if sources and (row := GRANT_TABLE.get(view, patient, name)):
        since, until = within((row.since, row.until), sources.values())
        GRANT_TABLE.put(view, msgspec.structs.replace(row, since=since, until=until), patient, name)


def _note_cards(act: Act[Any], view: View) -> None:
    from p2pmed.medical.record.cards import cards_of

    patient, cards = act.entry.envelope.subject, _cards(act, view)
    outside = _outside(act, view, cards.values())
    if not (cards or outside) and (act.body.under or cards_of(view, patient)):
        return  # an earlier version named no card, so its source stays unknown
    SOURCES.put(view, SourcesRow(tuple(sorted({*cards, *outside}))), patient, act.entry.id)
    for source in outside:
        _DEPENDANTS.put(view, _Noted(), source, patient)
        if _has_ended(view, source):
            end_source(view, patient, source)


def _limit_referral(view: View, patient: bytes, name: bytes, until: int) -> None:
    from p2pmed.medical.record.referrals import REFERRAL_TABLE

    if row := REFERRAL_TABLE.get(view, patient, name):
        REFERRAL_TABLE.put(view, msgspec.structs.replace(row, until=until), patient, name)
