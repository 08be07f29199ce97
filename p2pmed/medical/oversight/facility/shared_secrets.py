"""Give a clinic the letters, prescriptions and receipts that were encrypted to one laptop alone.

It is repeatable background work: how far each log was searched is stored with what is written.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.functions.local import LocalTable
from p2pmed.identity.sealing import public_key_id
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.medical.insurance.scheme import Kept
from p2pmed.medical.oversight.reports import Wrap
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.ended_access import has_access_ended
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.declines import DECLINE, AccessDecline
from p2pmed.medical.record.facilities import WRAPS, facility_keys
from p2pmed.medical.record.keys.colleague_keys import WRAPS_AT_ONCE, seal_secrets
from p2pmed.medical.record.keys.keyring import Category, WrappedKeys
from p2pmed.medical.record.traits import SealedFor
from p2pmed.medical.record.vault.face import ephemeral_of
from p2pmed.mesh.extracts import Extract

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

SEARCHED: Final = LocalTable(b"facility searched.", erased="never")
"""By whether clinical entries were included (1) and log: the next seq to search (8)."""
WITHHELD: Final = LocalTable(b"facility withheld.", erased="never")
"""By transaction: those that a patient's no keeps back, and that are shared if she grants again."""
ENTRIES_AT_ONCE: Final = 512


class WrapSharing:
    """One pass over the logs, which shares what this device alone can open."""

    def __init__(self, node: Records) -> None:
        facility = node.consent.facility
        self._node, self._key = node, lookups.own_key(node)
        self._shared = {
            public_key_id(row.public) for row in facility_keys(node.state(), facility.place)
        }
        secrets = node.opener.secrets().items()
        self._own = {name: box for name, box in secrets if name not in self._shared}
        is_open = len(facility.policies.shared_unasked()) == len(Category)
        self._is_clinical = is_open and facility.is_pooled()

    async def run(self) -> None:
        """Search each log from where the last pass ended. It may be cancelled at any time."""
        desk = self._node.desk
        if public_key_id(self._key) not in self._shared or not desk.knows(WRAPS, 1):
            return
        await self._share_withheld()
        kinds = desk.types.having(SealedFor.FACILITY)
        if self._is_clinical:
            kinds |= desk.types.having(SealedFor.ADMITTED)
        for log_key, end in list(desk.logs.readable_ends()):
            name = bytes([self._is_clinical]) + log_key.to_bytes()
            start = int.from_bytes(SEARCHED.get(desk.disk, name) or b"")
            for at in range(start, end, ENTRIES_AT_ONCE):
                upto = min(end, at + ENTRIES_AT_ONCE)
                if drafts := list(self._drafts(desk.logs.of_kinds(log_key, at, upto, kinds))):
                    await self._node.submit_drafts(drafts)
                SEARCHED.put(desk.disk, name, upto.to_bytes(8))
                await desk.give_way()

    async def _share_withheld(self) -> None:
        node, disk = self._node, self._node.desk.disk
        entries = filter(None, (node.find(name) for name, _ in list(WITHHELD.rows(disk))))
        due = [each for each in entries if not self._has_declined(each)]
        if drafts := list(self._drafts(due)):
            await node.submit_drafts(drafts)
        for each in due:
            WITHHELD.put(disk, each.id, None)

    def _drafts(self, entries: Iterable[Entry]) -> Iterator[Draft]:
        node = self._node
        wraps = [wrap for entry in entries for wrap in self._unshared(entry)]
        for name, box in self._own.items():
            ephemerals = [ephemeral_of(each.wrapped) for each in wraps if each.grantee == name]
            for at in range(0, len(ephemerals), WRAPS_AT_ONCE):
                secrets = box.vault.shared_secrets(name, ephemerals[at : at + WRAPS_AT_ONCE])
                body = seal_secrets(node.network, self._key, box.public, secrets)
                yield Draft(body=body, refs=lookups.facility_refs(node))

    def _unshared(self, entry: Entry) -> list[WrappedKeys]:
        wraps = list(_wraps_in(self._body(entry)))
        if any(each.grantee in self._shared for each in wraps):
            return []
        if entry.kind == "consult.request" and entry.author != self._node.key:
            return []  # it was put to one specialist
        own = [each for each in wraps if each.grantee in self._own]
        if own and self._has_declined(entry):
            WITHHELD.put(self._node.desk.disk, entry.id, b"\x01")
            return []
        return own

    def _body(self, entry: Entry) -> object:
        """A transaction's body; of an extract, that of the insurer's entry in it."""
        body = self._node.body(entry)
        if isinstance(body, Extract):
            with suppress(DecodeError):
                return self._node.body(open_entry(body.entry, network=self._node.network))
        return body

    def _has_declined(self, entry: Entry) -> bool:
        """Whether an entry's patient has ended the clinic's access, or all grants to its key."""
        patient = entry.envelope.subject
        if not patient or entry.kind == DECLINE:
            return False
        rows = (each.row for each in patient_grants(self._node.state(), patient))
        ended = [row.revoked for row in rows if row.grantee in self._shared]
        if ended and all(ended):
            return True
        return has_access_ended(self._node.desk, patient) or entry.id in self._revoked_sheets

    @cached_property
    def _revoked_sheets(self) -> set[bytes]:
        return self._node.hooks.revoked_sheets()


def _wraps_in(value: object) -> Iterator[WrappedKeys]:
    if isinstance(value, WrappedKeys):
        yield value
    elif isinstance(value, Kept | AccessDecline):
        yield WrappedKeys(value.grantee, value.wrapped)
    elif isinstance(value, Wrap):  # a report's
        yield WrappedKeys(value.reader, value.key)
    elif isinstance(value, msgspec.Struct):
        yield from _wraps_in(msgspec.structs.astuple(value))
    elif isinstance(value, tuple):
        for each in value:
            yield from _wraps_in(each)
