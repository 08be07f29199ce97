"""How referrals have ended, so that neither side loses one from its lists in silence."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.referrals.rules import ReferralClose
from p2pmed.medical.care.referrals.views import REFERRALS_VIEW
from p2pmed.medical.record.access.addenda import Addendum, addenda_of, addendum_draft, seen_subject
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.sentences import say
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext
    from p2pmed.medical.care.referrals.service import Referral

DECLINED: Final = "declined"
"""The reason with which a receiver closes a referral that it does not take."""
DONE: Final = "done"
CLOSING: Final = say(
    "The receiving facility can then no longer read the letter or the record. A closed referral "
    "cannot be opened again."
)
LATELY_MS: Final = 30 * DAY_MS
WATCHED_MS: Final = 365 * DAY_MS
"""Referrals that were sent longer ago are on no list of ended ones."""


class ReferralEnding(Redacted, kw_only=True):
    """Who has closed a referral, when, and why."""

    at_ms: int
    is_by_us: bool
    is_declined: bool
    is_done: bool
    """Whether it has the ordinary reason: it was not cancelled, for example."""
    is_recent: bool


def _closing(
    node: ReferralsContext, referral: Referral
) -> tuple[Entry | None, ReferralClose | None]:
    entry = node.find(referral.row.closed) if referral.row.closed else None
    body = node.body(entry) if entry else None
    return entry, body if isinstance(body, ReferralClose) else None


def ending_of(node: ReferralsContext, referral: Referral) -> ReferralEnding | None:
    """``None`` for an open referral, and for one that an erasure has closed."""
    entry, body = _closing(node, referral)
    if entry is None or body is None:
        return None
    at_ms = entry.envelope.hlc >> 16
    return ReferralEnding(
        at_ms=at_ms,
        is_by_us=clinic_of(node.desk).is_own(entry.author),
        is_declined=body.reason == DECLINED,
        is_done=body.reason == DONE,
        is_recent=node.desk.now_ms() - at_ms < LATELY_MS,
    )


def unusual_reason(node: ReferralsContext, referral: Referral) -> str:
    """Why a referral was closed, such as ``cancelled``; empty if it is open, or was done."""
    body = _closing(node, referral)[1]
    return body.reason if body and body.reason != DONE else ""


def closed_keys(node: ReferralsContext) -> Iterator[bytes]:
    """The keys of the closed referrals of the last year."""
    sql = "SELECT key FROM referral WHERE closed = 1 AND sent_ms > ?"
    return (
        key for (key,) in node.views.query(REFERRALS_VIEW, sql, (node.desk.now_ms() - WATCHED_MS,))
    )


class SendersEndings:
    """The referrals to this place that their senders have closed, until somebody has seen that.

    The receiver may have no key of the patient, and a Task would go back as an answer. So the
    mark is an addendum under the referral's own key, which names the closing transaction.
    """

    def __init__(self, node: ReferralsContext) -> None:
        self._node = node
        self._settled = set[bytes]()
        """The keys of those that were seen or ended as usual: a hospital has thousands a year."""

    def unseen(self) -> list[tuple[Referral, ReferralEnding]]:
        """Those that somebody must see. Refresh ``INBOX`` first."""
        node, found = self._node, []
        sql = "SELECT key FROM referral WHERE closed = 1 AND sent_ms > ? AND sender != ?"
        since = node.desk.now_ms() - WATCHED_MS
        keys = {
            key for (key,) in node.views.query(REFERRALS_VIEW, sql, (since, own_place(node.desk)))
        }
        self._settled &= keys
        for each in node.referrals._keyed(keys - self._settled):
            if (end := self._ending(each)) is None:
                continue
            if not self._is_news(each, end):
                self._settled.add(each.patient + each.id)
            elif self._key(each):  # without it, this laptop neither listed it nor can mark it
                found.append((each, end))
        return found

    def seen_draft(self, referral: bytes) -> Draft | None:
        """The mark that its end was seen; ``None`` for any other id than such a referral's."""
        found = self._node.referrals._by_id(referral)
        end = self._ending(found) if found else None
        if not (found and end) or end.is_by_us or (key := self._key(found)) is None:
            return None
        mark = Addendum((), None, (found.row.closed,))
        return addendum_draft(self._node, seen_subject(key), key, mark)

    def _ending(self, referral: Referral) -> ReferralEnding | None:
        clinic = clinic_of(self._node.desk)
        is_received = clinic.has_place(referral.row.to) and not clinic.has_place(referral.row.place)
        return ending_of(self._node, referral) if is_received else None

    def _is_news(self, referral: Referral, end: ReferralEnding) -> bool:
        is_awaited = referral.row.urgency or referral.row.accepted
        if end.is_by_us or not (is_awaited or end.is_recent):
            return False
        if end.is_done and (referral.results or self._node.referrals._count_answers(referral)):
            return False
        return not self._is_seen(referral)

    def _is_seen(self, referral: Referral) -> bool:
        node, key = self._node, self._key(referral)
        notes = addenda_of(node, seen_subject(key), key, referral.row.to) if key else ()
        return any(referral.row.closed in each.seen for _, each in notes)

    def _key(self, referral: Referral) -> CategoryKey | None:
        if not self._node.desk.knows(RECORD_NOTE_TYPE, 1):
            return None
        return self._node.opener.lent_records.case_key(referral.patient, referral.id)
