"""The one list of who reads a patient's record, and by what.

``patient readers``, the patient's page, the staff's page and each "Who will read this" show it, and
``reader_removal.py`` ends any of its rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.patient.consent.answers import AccessBasis, ReaderRow, RequestRow
from p2pmed.medical.patient.consent.requests import AccessRequestView
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.ended_access import is_declined_since, is_stopped
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.access.link_grants import by_links, granted_with
from p2pmed.medical.record.access.open_emergencies import loans
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE
from p2pmed.medical.record.emergency import EMERGENCIES, emergency_of
from p2pmed.medical.record.facilities import facility_of_key, holders_named
from p2pmed.medical.record.keys.fresh_secrets import FRESH
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.keys.lost_keys import lost_keys
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.records import all_record_versions
from p2pmed.medical.record.referrals import REFERRAL_TABLE, as_it_stands
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.consent.readers import Reader


def who_reads(
    node: Records, patient: bytes, category: Category | None = None, record: bytes = b""
) -> tuple[ReaderRow, ...]:
    """Everybody who reads something of a patient's record now.

    With ``category``, those who would read a new entry of it; with ``record`` too, also those to
    whom that entry was sent.
    """
    found = _ReaderList(node, patient)
    rows = found.without_leavers(of_new_entry=category is not None)
    if category is None:
        return rows
    versions = {record, *all_record_versions(node.state(), record)} if record else set()
    sent = (e.grant for e in rows if versions and not versions.isdisjoint(found.carried(e)))
    with_record = set(sent)
    return tuple(each for each in rows if each.grant in with_record or _covers(each, category))


def _covers(row: ReaderRow, category: Category) -> bool:
    if row.basis is AccessBasis.REFERRAL and category is Category.DEMOGRAPHICS:
        return not row.is_ended  # corrections of her details follow the letter
    return row.categories is None or category in row.categories


class _ReaderList:
    """Works out the rows of one patient. Do not keep it across an ``await``."""

    def __init__(self, node: Records, patient: bytes) -> None:
        self._node, self._patient, self._state = node, patient, node.state()
        self._grants = {each.grant: each for each in node.consent.known_readers(patient)}
        self._own, self._exposed = clinic_of(node.desk).key_ids(), exposed_keys(node.desk)
        self._devices = {
            public_key_id(row.box_key): key for key, row in MEMBER_TABLE.scan(self._state)
        }
        heirs = lost_keys(self._state).succeeded.items()
        self._devices |= {key: self._devices[public_key_id(heir)] for key, heir in heirs}

    def rows(self) -> tuple[ReaderRow, ...]:
        """Referrals and emergencies come first here, since their rows take in their grants."""
        others = [*self._referrals(self._patient), *self._emergencies()]
        others += self._consultations(self._patient)
        linked = by_links(self._node.desk, self._patient)
        granted = [self._granted(e, by_link=e.grant in linked) for e in self._grants.values()]
        return (*granted, *others, *self._through_links())

    def without_leavers(self, *, of_new_entry: bool) -> tuple[ReaderRow, ...]:
        """The rows, less the laptops that have left.

        Where its clinic has no access, she is such a laptop's own patient. It reads what it writes
        itself, so it stays on her list.
        """
        every = self.rows()
        rows = tuple(each for each in every if not self.is_shut_out(each))
        if of_new_entry:
            return rows
        places = {each.place for each in rows}
        return tuple(each for each in every if each in rows or each.place not in places)

    def is_shut_out(self, row: ReaderRow) -> bool:
        """Whether a row is a laptop's that has left its clinic, and opens no new entry."""
        who = member(self._state, row.device) if row.device else None
        exposed = self._exposed
        if who is None or row.basis is AccessBasis.EMERGENCY:
            return False
        if not exposed.has_left(public_key_id(who.box_key)):
            return False
        has_fresh_keys = self._node.desk.knows(FRESH, 1)
        return has_fresh_keys or not exposed.has_newest_keys(self._patient, only_left=True)

    def carried(self, row: ReaderRow) -> list[bytes]:
        """The entries that went along with a referral or a consultation, as far as is known."""
        node, lent = self._node, self._node.opener.lent_records
        if row.basis is AccessBasis.CONSULTATION:
            return [*entry.envelope.refs] if (entry := node.find(row.grant)) else []
        if not (sent := lent.sent(row.patient, row.grant)):
            return []
        return [*sent.keys, *(each.record for each in lent.quotes(row.patient, row.grant))]

    def _through_links(self) -> Iterator[ReaderRow]:
        """What was sent under a linked registration, and took entries of this one along."""
        for other in (
            e for e in linked_pseudonyms(self._state, self._patient) if e != self._patient
        ):
            for row in (*self._referrals(other), *self._consultations(other)):
                entries = filter(None, map(self._node.find, self.carried(row)))
                if any(each.envelope.subject == self._patient for each in entries):
                    yield row

    def _granted(self, held: Reader, *, by_link: bool) -> ReaderRow:
        row = replace(
            self._row(held.grant, self._patient, AccessBasis.GRANT, held.grantee),
            purpose=held.purpose,
            until=Moment(held.until_ms) if held.until_ms else None,
            categories=held.categories,
            by="patient" if held.proven else "clinic",
            under=held.under or None,
            is_this_clinic=held.grantee in self._own,
        )
        if held.purpose == DELEGATION_PURPOSE:
            name = say("the card of a linked registration") if by_link else "a guardian"
            row = replace(row, basis=AccessBasis.GUARDIAN, device=None, name=name, place=None)
        elif where := emergency_of(self._state, held.grantee):
            name = f"two at {where} in an emergency"
            row = replace(row, basis=AccessBasis.EMERGENCY, device=None, name=name, place=where)
        return replace(row, basis=AccessBasis.LINK) if by_link else row

    def _referrals(self, patient: bytes) -> Iterator[ReaderRow]:
        desk = self._node.desk
        for name, stored in REFERRAL_TABLE.scan(self._state, patient):
            row = as_it_stands(self._state, patient + name, stored)
            if row.has_ended(desk.now_ms()) or is_declined_since(desk, patient, row.to, name):
                continue
            yield replace(
                self._row(name, patient, AccessBasis.REFERRAL, b""),
                name=holders_named(self._state, row.to),
                place=row.to,
                until=Moment(row.until) if row.until else None,
                categories=self._taken_in([e.id for e in granted_with(desk, patient, name)]),
                is_ended=is_stopped(desk, patient, name),
            )

    def _consultations(self, patient: bytes) -> Iterator[ReaderRow]:
        for consult, specialist in self._node.hooks.specialists_reading(patient):
            yield self._row(consult, patient, AccessBasis.CONSULTATION, specialist)

    def _emergencies(self) -> Iterator[ReaderRow]:
        desk, patient = self._node.desk, self._patient
        for name, row in EMERGENCIES.scan(self._state, patient):
            if row.is_open(desk.now_ms()):
                self._taken_in([e.id for e in loans(self._state, patient, row.author, row.until)])
                yield replace(
                    self._row(name, patient, AccessBasis.EMERGENCY, b""),
                    device=row.author,
                    name=desk.describe(row.author).name,
                    place=row.place,
                    purpose=Purpose.EMERGENCY.value,
                    until=Moment(row.until),
                    categories=row.categories,
                )

    def _taken_in(self, grants: Sequence[bytes]) -> tuple[Category, ...] | None:
        """Take grants off the list, since another row stands for them; return their categories."""
        scopes = [self._grants.pop(each).categories for each in grants if each in self._grants]
        if None in scopes:
            return None
        return tuple(each for each in Category if any(each in (scope or ()) for scope in scopes))

    def _row(self, access: bytes, patient: bytes, basis: AccessBasis, key: bytes) -> ReaderRow:
        """A row that opens no category, for the holder of the key with this id."""
        device, name, place = self._holder(key)
        return ReaderRow(
            grant=access,
            patient=patient,
            basis=basis,
            device=device,
            name=name,
            place=place,
            purpose=Purpose.TREATMENT.value,
            until=None,
            categories=(),
            by="clinic",
            under=None,
        )

    def _holder(self, key: bytes) -> tuple[bytes | None, str | None, str | None]:
        """Device, name and place. A village may know a reader only from its county's list."""
        if key and (place := facility_of_key(self._state, key)):
            return None, holders_named(self._state, place), place
        if device := self._devices.get(key):
            known = self._node.desk.describe(device)
            return device, known.name, known.place
        rows = self._node.desk.listed_places().values() if key else ()
        found = ((None, row.name, row.place) for row in rows if key in map(public_key_id, row.keys))
        return next(found, (None, None, None))


def request_row(node: Records, requested: AccessRequestView) -> RequestRow:
    """Name a device that asks to read."""
    known = node.desk.describe(requested.author)
    return RequestRow(
        request=requested.request,
        device=known.device,
        name=known.name,
        place=known.place,
        purpose=requested.purpose,
        categories=requested.categories,
        words=requested.words,
    )
