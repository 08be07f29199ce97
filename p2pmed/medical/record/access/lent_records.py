"""Single records that go along with a referral, and the keys that open them where they arrive.

Rule of this file: the gateway (``opener.py``) asks here where the patient's own keys do not open a
record, so a record that came along is read wherever records are: in the timeline, in the question
what was examined already, in the patient's name. It opens while the referral does, and at the
receiver only. Implements ``spec/care.md``, section 3. What ``guests.py`` keeps opens here too.
"""

from __future__ import annotations

import contextlib
from collections import OrderedDict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from p2pmed.errors import DecodeError, Denied, Invalid, NotFound
from p2pmed.functions.typed_lookups import own_place
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.addenda import (
    LATER_ENTRIES,
    Addendum,
    Fate,
    QuotedEntry,
    SentRecords,
    addenda_of,
    addendum_draft,
    fate_of_quote,
    is_followed_in,
    quotes_in,
    seen_subject,
)
from p2pmed.medical.record.access.ended_access import last_access_decline
from p2pmed.medical.record.access.guests import kept_keys, past_days
from p2pmed.medical.record.access.quoted_copies import EntryCopy, later_copies
from p2pmed.medical.record.erasure_rules import is_erased
from p2pmed.medical.record.keys.case_keys import RECORDS_MAX, RecordKey, open_case, record_key
from p2pmed.medical.record.keys.category_keys import CategoryKey
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import PatientRegister
from p2pmed.medical.record.records import RecordAdd, RecordAmend, all_record_versions
from p2pmed.medical.record.referrals import (
    REFERRAL_PURPOSE,
    REFERRAL_TABLE,
    ReferralRow,
    ReferralSend,
)
from p2pmed.medical.record.unlinkable_notes import RECORD_NOTE_TYPE
from p2pmed.mesh.colleagues import is_at_facility
from p2pmed.mesh.membership import is_distrusted, member

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

REFERRALS_HELD_MAX: Final = 512
"""Referrals whose records' keys are kept open in a session."""
LATE_DAYS: Final = 90
"""For so long after a referral has ended, its receiver's records still go back with it."""


class LentRecords:
    """``node.opener.lent_records``."""

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._held: OrderedDict[bytes, tuple[CategoryKey, Mapping[bytes, bytes]]] = OrderedDict()
        self._kept: dict[bytes, tuple[object, Mapping[bytes, bytes]]] = {}
        self._sent: dict[bytes, SentRecords] = {}
        self._sent_at: object = None

    def __repr__(self) -> str:
        return f"<LentRecords of {len(self._held)} referrals>"

    def forget(self) -> None:
        """Drop all keys: the session is over."""
        self._held.clear()
        self._kept.clear()
        self._sent.clear()

    def key(self, entry: Entry) -> bytes:
        """What opens the body of ``entry`` now (``body_key``), or nothing."""
        if self._node.opener.is_beyond_card(entry.envelope.subject):
            return b""
        sent = (key for _, key in self._found(entry.envelope.subject, entry.id))
        return next(sent, b"") or self._of_guest(entry.envelope.subject).get(entry.id, b"")

    def is_lent_directly(self, entry: Entry) -> bool:
        """Whether it opens without a link. A view sees only a registration's own access end."""
        patient = entry.envelope.subject
        if not self.key(entry):
            return False
        is_referred = not {*self.came_with(entry)}.isdisjoint(self.received(patient))
        return is_referred or entry.id in self._of_guest(patient)

    def _of_guest(self, patient: bytes) -> Mapping[bytes, bytes]:
        node = self._node
        if not (days := past_days(node, patient)) or is_erased(node.state(), patient):
            return {}
        stamp = [each.id for each in days], node.desk.logs.grown
        if patient not in self._kept or self._kept[patient][0] != stamp:
            if len(self._kept) > REFERRALS_HELD_MAX:
                self._kept.clear()
            self._kept[patient] = stamp, kept_keys(node, patient, days)
        return self._kept[patient][1]

    def under(self, patient: bytes, records: Iterable[bytes]) -> tuple[bytes, ...]:
        """The referrals and past days' grants without which this device could not read ``records``
        of ``patient``.
        """
        days = [each.id for each in past_days(self._node, patient)]
        if not (days or self.of_person(patient)):
            return ()
        category_of, find = partial(lookups.category_of, self._node), self._node.find
        closed = [record for record in records if category_of(find(record)) is None]
        found = (name for record in closed for name, _ in self._found(patient, record))
        return tuple(dict.fromkeys((*found, *(days[-1:] if closed else ()))))

    def came_with(self, entry: Entry) -> list[bytes]:
        """The open referrals to this place that brought the key of a record."""
        return [referral for referral, _ in self._found(entry.envelope.subject, entry.id)]

    def received(self, patient: bytes) -> list[bytes]:
        """Referrals of ``patient`` to this place that are open now."""
        return list(self.ends(patient))

    def was_referred_here(self, patient: bytes) -> bool:
        """Whether a referral came to this place since her last no to it, ended or not."""
        node = self._node
        no, here = last_access_decline(node.desk, patient), own_place(node.desk)
        rows = (
            () if is_erased(node.state(), patient) else REFERRAL_TABLE.scan(node.state(), patient)
        )
        sent = (node.find(name) for name, row in rows if row.place != here == row.to)
        return any(each and (no is None or each.envelope.hlc > no.hlc) for each in sent)

    def of_person(self, patient: bytes) -> list[tuple[bytes, bytes]]:
        """The open referrals to this place of all linked registrations, each after its own."""
        state = self._node.state()
        found = [
            (each, name)
            for each in linked_pseudonyms(state, patient)
            for name in self.received(each)
        ]
        return [] if found and is_erased(state, patient) else found

    def ends(self, patient: bytes) -> dict[bytes, int]:
        """The same, each with the moment at which it ends, or 0."""
        state = self._node.state()
        rows = REFERRAL_TABLE.scan(state, patient)
        found = {name: row.until for name, row in rows if self._is_open(row)}
        if found and (
            no := last_access_decline(self._node.desk, patient)
        ):  # a later referral is her wish
            later = (e for e in map(self._node.find, found) if e and e.envelope.hlc > no.hlc)
            found = {each.id: found[each.id] for each in later}
        return {} if found and is_erased(state, patient) else found

    def _is_open(self, row: ReferralRow) -> bool:
        me = member(self._node.state(), self._node.key)
        received = me is not None and row.place != me.place == row.to
        return received and not row.has_ended(self._node.opener.now_ms())

    def _found(self, patient: bytes, record: bytes) -> Iterator[tuple[bytes, bytes]]:
        for registration, referral in self.of_person(patient):
            sent = self.sent(registration, referral)
            if sent and (key := sent.key(record)):
                yield referral, key

    def sent(self, patient: bytes, referral: bytes) -> SentRecords | None:
        """The keys that a referral has brought so far, if this device is one of its parties."""
        node, held = self._node, self._case(patient, referral)
        row = REFERRAL_TABLE.get(node.state(), patient, referral) if held else None
        if held is None or row is None:
            return None
        if (stamp := (node.desk.logs.grown, node.state())) != self._sent_at:
            self._sent, self._sent_at = {}, stamp
        if referral not in self._sent:
            case = node.opener.fresh_keys.of_case(patient, held[0])
            addenda = addenda_of(node, patient, case, row.place)
            later = (key for _, each in addenda for key in each.keys)
            self._sent[referral] = SentRecords(node, held[1], later)
        return self._sent[referral]

    def quotes(self, patient: bytes, referral: bytes) -> list[QuotedEntry]:
        """The entries that a referral's letter quotes, and those that have followed as copies."""
        # The letter has no line of the latter, so any bytes stand in for its id.
        later = (QuotedEntry(each, each, False) for each in self.later_copies(patient, referral))
        return [*quotes_in(self._keys(patient, referral)), *later]

    def later_copies(self, patient: bytes, referral: bytes) -> dict[bytes, tuple[bytes, EntryCopy]]:
        """By record, each copy that has followed a referral's letter, after the id of its note."""
        key = self.case_key(patient, referral)
        row = REFERRAL_TABLE.get(self._node.state(), patient, referral)
        return later_copies(self._node, key, row.place) if key and row else {}

    def _named(self, patient: bytes, referral: bytes) -> list[QuotedEntry]:
        """All of a referral that has a name of its own."""
        is_followed = is_followed_in(self._keys(patient, referral))
        return [*self.quotes(patient, referral), *([LATER_ENTRIES] if is_followed else [])]

    def quote_names(self, patient: bytes, referral: bytes) -> list[bytes]:
        """The names under which a referral's sender tells what became of these entries."""
        key = self.case_key(patient, referral)
        return [each.subject(key) for each in self._named(patient, referral)] if key else []

    def quote_secrets(self, patient: bytes) -> Iterator[bytes]:
        """What the names are made of under which a patient's quoted entries were updated."""
        for referral, _ in REFERRAL_TABLE.scan(self._node.state(), patient):
            if key := self.case_key(patient, referral):
                quotes = self._named(patient, referral)
                yield from (
                    e.secret(key) for e in quotes if any(self._node.desk.about(e.subject(key)))
                )

    def quote_fates(self, patient: bytes, referral: bytes) -> list[Fate]:
        """What became of each entry that a referral's letter quotes."""
        node, key = self._node, self.case_key(patient, referral)
        row = REFERRAL_TABLE.get(node.state(), patient, referral)
        if key is None or row is None:
            return []
        return [fate_of_quote(node, e, key, row.place) for e in self.quotes(patient, referral)]

    def seen(self, patient: bytes) -> Iterator[bytes]:
        """The inbox's items that this place has read under the keys of a person's cases."""
        node = self._node
        for key in self._case_keys(patient):
            for _, addendum in addenda_of(node, seen_subject(key), key, own_place(node.desk)):
                yield from addendum.seen

    def seen_drafts(self, patient: bytes, items: Sequence[bytes]) -> list[Draft]:
        """The notes that ``seen`` reads; none unless ``_case_keys`` has a key."""
        node, starts = self._node, range(0, len(items), RECORDS_MAX)
        notes = [Addendum((), None, tuple(items[at : at + RECORDS_MAX])) for at in starts]
        keys = self._case_keys(patient) if node.desk.knows(RECORD_NOTE_TYPE, 1) else []
        return [addendum_draft(node, seen_subject(key), key, e) for key in keys for e in notes]

    def _case_keys(self, patient: bytes) -> list[CategoryKey]:
        """Of the open referrals to this place, and after her no of the cases that it began."""
        node, referrals, requested = self._node, self.of_person(patient), list[CategoryKey]()
        for name in (
            linked_pseudonyms(node.state(), patient)
            if last_access_decline(node.desk, patient)
            else ()
        ):
            rows, here = REFERRAL_TABLE.scan(node.state(), name), own_place(node.desk)
            referrals += (
                (name, e) for e, row in rows if is_at_facility(node.state(), here, row.place)
            )
            requested += node.hooks.own_consultation_keys(name)
        return [*(key for each in referrals if (key := self.case_key(*each))), *requested]

    def awaits_key(self, entry: Entry) -> bool:
        """Whether it is a new version of a record that came along, and its key has not come."""
        referrals = self.of_person(entry.envelope.subject) if entry.kind == "record.amend" else []
        if not referrals or self.key(entry):
            return False
        versions = all_record_versions(self._node.state(), entry.id)
        sent = filter(None, (self.sent(*referral) for referral in referrals))
        return any(each in (*one.first, *one.added) for one in sent for each in versions)

    def case_key(self, patient: bytes, referral: bytes) -> CategoryKey | None:
        """The key of what is written back with a referral, if this device is one of its parties."""
        held = self._case(patient, referral)
        return self._node.opener.fresh_keys.of_case(patient, held[0]) if held else None

    def answering(self, patient: bytes) -> tuple[bytes, CategoryKey] | None:
        """The newest open referral of ``patient`` to this place, and its key."""
        sent = [entry for name in self.received(patient) if (entry := self._node.find(name))]
        for entry in sorted(sent, key=lambda each: -each.envelope.hlc):
            if key := self.case_key(patient, entry.id):
                return entry.id, key
        return None

    def way_back(self, patient: bytes) -> bytes:
        """The referral that takes this place's records of ``patient`` back, or nothing.

        It is the newest open one, else the newest that ended within ``LATE_DAYS``.
        """
        node, state = self._node, self._node.state()
        sent = [
            (self._is_open(row), entry.envelope.hlc, name)
            for name, row in REFERRAL_TABLE.scan(state, patient)
            if self.takes_answers(row) and (entry := node.find(name))
        ]
        if not sent or is_erased(state, patient):
            return b""
        names = (name for *_, name in sorted(sent, reverse=True))
        return next((name for name in names if self.case_key(patient, name)), b"")

    def takes_answers(self, row: ReferralRow) -> bool:
        """Whether a referral came to this place, and is open or ended within ``LATE_DAYS``."""
        me = member(self._node.state(), self._node.key)
        if me is None or not row.place != me.place == row.to:
            return False
        now = self._node.opener.now_ms()
        return now < (ended_ms(self._node, row) or now) + LATE_DAYS * DAY_MS

    def for_claims(self, patient: bytes, name: bytes) -> bytes:
        """Find the encryption key for a patient's insurance claims in an accepted referral.

        It serves for as long as this place's records go back: a claim follows the discharge.
        """
        rows = REFERRAL_TABLE.scan(self._node.state(), patient)
        accepted = [referral for referral, row in rows if row.accepted and self.takes_answers(row)]
        if not accepted or is_erased(self._node.state(), patient):
            return b""
        return next(filter(None, (self._keys(patient, e).get(name) for e in accepted)), b"")

    def _keys(self, patient: bytes, referral: bytes) -> Mapping[bytes, bytes]:
        return held[1] if (held := self._case(patient, referral)) else {}

    def _case(
        self, patient: bytes, referral: bytes
    ) -> tuple[CategoryKey, Mapping[bytes, bytes]] | None:
        """The keys in the case; ``None`` if it is for others, or not here yet."""
        if is_distrusted(self._node.state(), self._node.key):
            self._held.clear()
        if referral in self._held:
            return self._held[referral]
        entry, opener = self._node.find(referral), self._node.opener
        body = self._node.body(entry) if entry else None
        if not isinstance(body, ReferralSend):
            return None
        with contextlib.suppress(Denied, NotFound, DecodeError):
            case = open_case(
                body.wraps,
                opener.case_secrets(patient),
                network=self._node.network,
                patient=patient,
                purpose=REFERRAL_PURPOSE,
            )
            found = case.key, {each.record: each.key for each in case.records}
            if opener.hand(patient) is None:  # what a card opens leaves with the card
                self._held[referral] = found
                while len(self._held) > REFERRALS_HELD_MAX:
                    self._held.popitem(last=False)
            return found
        return None


def ended_ms(node: RecordAccess, row: ReferralRow) -> int:
    """When a referral was closed, or runs out; 0 if it has no end yet."""
    closing = node.find(row.closed) if row.closed else None
    return min(filter(None, (row.until, closing.envelope.hlc >> 16 if closing else 0)), default=0)


def record_keys(
    node: RecordAccess, patient: bytes, records: Iterable[bytes]
) -> tuple[RecordKey, ...]:
    """What opens each of ``records`` (transaction ids) of ``patient``, and nothing else.

    Raises ``NotFound`` for one that is not here or is another patient's, ``Denied`` for
    one that this device cannot open.
    """
    ring = node.opener.ring(patient)
    found = []
    for name in dict.fromkeys(records):
        entry = node.find(name)
        body = node.body(entry) if entry else None
        if not isinstance(body, PatientRegister | RecordAdd | RecordAmend):
            raise NotFound("no such record is here")
        if entry is None or entry.envelope.subject != patient:
            raise Invalid("that record belongs to another patient")
        found.append(record_key(name, body.sealed, ring.find(body.sealed.key_id)))
    return tuple(found)


def version_key(node: RecordAccess, patient: bytes, record: bytes) -> RecordKey:
    """As ``record_keys``, but a patient's details may also open by a key that was lent here.

    A place that refers her onward has no other, and its receiver too must know who comes.
    """
    entry = node.find(record)
    if entry and node.people.is_about(entry) and (key := node.opener.lent_records.key(entry)):
        return RecordKey(record, key)
    return record_keys(node, patient, [record])[0]


def person_keys(node: RecordAccess, patient: bytes, *, room: int) -> tuple[RecordKey, ...]:
    """What opens who ``patient`` is, so that the receiver knows who comes.

    None where that is closed to this device, or needs more than ``room`` keys: half of it would
    name a person wrongly.
    """
    versions = [each.id for each, _ in node.people.versions(patient) if not each.retracted]
    if len(versions) > room:
        return ()
    with contextlib.suppress(Denied, NotFound):
        return tuple(version_key(node, patient, each) for each in versions)
    return ()
