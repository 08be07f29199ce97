"""The part of a patient's log that says who changed who can read the record."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

from p2pmed.identity.sealing import public_key_id
from p2pmed.medical.patient.audit.answers import RightChanged
from p2pmed.medical.record.access.rights import change_in, is_void_grant
from p2pmed.medical.record.cards import cards_of
from p2pmed.medical.record.consent import Purpose, grant_row, patient_grants
from p2pmed.medical.record.declines import DECLINES
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE
from p2pmed.medical.record.facilities import facility_of_key
from p2pmed.medical.record.links import linked_pseudonyms, links_of
from p2pmed.medical.record.patients import REGISTRATION_PURPOSE, SOURCES, GrantRow
from p2pmed.medical.record.referrals import ReferralSend, Urgency
from p2pmed.medical.record.withdrawals import follows_withdrawal
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.sentences import say
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.ledger.transaction import Entry
    from p2pmed.medical.context import Records


async def rights_changed(node: Records, patient: bytes) -> tuple[RightChanged, ...]:
    """The oldest first; without the cards, and the grants of the registration itself."""
    names, reported, readers = (
        node.sessions._device_staff.names(),
        node.reader.names.told,
        _Readers(node, patient),
    )
    changes = _changes(node, patient)
    found = [
        (e, what, name, readers.named(e, what, key)) async for e, what, name, key in changes if e
    ]
    return tuple(
        RightChanged(
            time=Moment(entry.envelope.hlc >> 16),
            what=what,
            id=name,
            reader=reader[0],
            place=reader[1],
            device=node.desk.describe(entry.author).name,
            person=entry.envelope.actor,
            name=names.get(entry.envelope.actor) or reported(entry.author, entry.envelope.actor),
            by_card=_is_hers(node, entry, what, name),
        )
        for entry, what, name, reader in sorted(found, key=lambda each: each[0].envelope.hlc)
    )


class _Readers:
    """Names those whose access to one patient's record began or ended."""

    def __init__(self, node: Records, patient: bytes) -> None:
        self._node, state = node, node.state()
        self._known = {
            public_key_id(row.box_key): (row.name, row.place) for _, row in MEMBER_TABLE.scan(state)
        }
        rows = (each.row for each in patient_grants(state, patient))
        self._guardians = {row.grantee for row in rows if row.purpose == DELEGATION_PURPOSE}

    def named(self, entry: Entry, what: str, key: bytes) -> tuple[str, str]:
        """The name and place of a change's reader."""
        if what == "unshared" and (case := _ended_case(self._node, entry)):
            return self._of_case(case)
        if what.startswith("referred_"):
            return self._of_case(entry)
        if what == "revoked" and key in self._guardians:
            return say("a guardian"), ""
        return self._of_key(key)

    def _of_case(self, case: Entry) -> tuple[str, str]:
        """A referral names a place, a consultation a key; an emergency is its author's."""
        if to := getattr(self._node.body(case), "to", None):
            return (to, to) if isinstance(to, str) else self._of_key(to)
        known = self._node.desk.describe(case.author)
        return known.name or "", known.place or ""

    def _of_key(self, key: bytes) -> tuple[str, str]:
        place = (facility_of_key(self._node.state(), key) or "") if key else ""
        return self._known.get(key, (place, place))


def _is_hers(node: Records, entry: Entry, what: str, name: bytes) -> bool:
    """Whether the patient made a change herself. Such an ending refers to her card."""
    patient = entry.envelope.subject
    if what in ("revoked", "unshared"):
        return any(e.entry in entry.envelope.refs for e in cards_of(node.state(), patient).values())
    return what == "granted" and _is_by_card(node, patient, name)


def _ended_case(node: Records, ending: Entry) -> Entry | None:
    """The referral, consultation or emergency that a transaction ends."""
    body = node.body(ending)
    names = (getattr(body, each, b"") for each in ("grant", "referral", "consult", "opening"))
    return next((node.find(each) for each in names if each and isinstance(each, bytes)), None)


def _is_by_card(node: Records, patient: bytes, grant: bytes) -> bool:
    state = node.state()
    row, came_from = grant_row(state, patient, grant), SOURCES.get(state, patient, grant)
    return bool(row and row.proven and not row.under and came_from and came_from.sources)


def _how_granted(node: Records, patient: bytes, row: GrantRow) -> str:
    """After her no, a grant with her key's signature and no card is one that staff recorded."""
    state, entry = node.state(), node.find(row.entry)
    came_from = SOURCES.get(state, patient, row.entry) if row.proven else None
    if entry is None or came_from is None or came_from.sources or row.purpose != Purpose.TREATMENT:
        return "granted"
    noes = (
        no for name in linked_pseudonyms(state, patient) for _, no in DECLINES.scan(state, name)
    )
    return "granted_in_person" if any(no.hlc < entry.envelope.hlc for no in noes) else "granted"


async def _changes(
    node: Records, patient: bytes
) -> AsyncIterator[tuple[Entry | None, str, bytes, bytes]]:
    """Each transaction, what it did, to which grant or link, and the id of the reader's key."""
    rows = {each.id: each.row for each in patient_grants(node.state(), patient)}
    for name, row in rows.items():
        if row.purpose != REGISTRATION_PURPOSE:
            yield node.find(row.entry), _how_granted(node, patient, row), name, row.grantee
    for link in links_of(node.state(), patient):  # also those under the other pseudonym
        yield node.find(link.id), "linked", link.id, b""
        if link.row.undone_by:
            yield node.find(link.row.undone_by), "unlinked", link.id, b""
    # That an entry was closed is for those who may read entries.
    is_reader = node.desk.reads_records() or node.opener.hand(patient) is not None
    elsewhere = {"", "granted", "linked", "unlinked", "card", "" if is_reader else "refiled"}
    await node.desk.find_parts(patient)
    async for entry in node.desk.paced(node.desk.about(patient)):
        if is_void_grant(node, entry):
            key = getattr(node.body(entry), "grantee_key", b"")
            yield entry, "void", entry.id, public_key_id(key) if key else b""
        elif (what := change_in(node, entry)) in elsewhere:
            continue
        elif what == "revoked":
            name = getattr(node.body(entry), "grant", b"")
            if name in rows and rows[name].revoked:
                yield entry, what, name, rows[name].grantee
        elif not node.desk.verdict_of(entry).is_refused:
            yield entry, _in_detail(node, entry, what), entry.id, b""


def _in_detail(node: Records, entry: Entry, what: str) -> str:
    """``what``; for a referral to a facility whose access she had ended, why it was sent."""
    body = node.body(entry)
    if not isinstance(body, ReferralSend) or not follows_withdrawal(node.desk, entry):
        return what
    return "referred_in_emergency" if body.urgency == Urgency.EMERGENCY else "referred_in_person"
