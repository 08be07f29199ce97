"""A waiting laptop sends its accounts to the clinic, which shows them before it admits it."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import REQUEST_ERRORS, DecodeError, Locked, StorageError
from p2pmed.functions.local import LocalTable
from p2pmed.functions.staff_list import Applied
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.oversight.facility.applicants import is_waiting, named_clinic, waiting_at
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.colleague_notes import note_for, notes_by
from p2pmed.medical.record.access.parties import claimants
from p2pmed.mesh.colleagues import REQUESTS
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "accounts"
PADDED_TO: Final = 1024
ANNOUNCED: Final = LocalTable(b"applicant accounts.", erased="never")
"""By device: its newest ``_Accounts``."""
READ: Final = LocalTable(b"applicant accounts read.", erased="never")
SENT: Final = LocalTable(b"applicant accounts sent.", erased="never")
"""One row: a digest of what was sent last, and of its readers."""


class _Accounts(Wire):
    accounts: tuple[Applied, ...]


class ApplicantAccounts:
    """Sends and reads the lists of waiting laptops' accounts. They change nobody's roles."""

    def __init__(self, node: Records) -> None:
        self._node, self._desk = node, node.desk

    async def send_own(self) -> None:
        """While this laptop waits, send its accounts to the clinic that it wants to join."""
        desk = self._desk
        if self._node.sessions._home is None or not is_waiting(desk, desk.key):
            return
        # A damaged file of roles, or several clinics under that name: Today says so.
        with suppress(*REQUEST_ERRORS, StorageError):
            accounts = self._node.sessions._device_staff.accounts.local()
            # A laptop that nobody has worked on or asked from has nothing to tell.
            if all(each.is_fixed for each in accounts) and not REQUESTS.get(desk.state(), desk.key):
                return
            text = codec.encode(_Accounts(tuple(accounts)))
            readers = self._readers()
            mark = labelled_digest("name", b"".join((text, *readers)))
            if readers and SENT.get(desk.disk) != mark:
                await self._node.submit_drafts([note_for(desk, readers, TOPIC, text, PADDED_TO)])
                SENT.put(desk.disk, b"", mark)

    def _readers(self) -> list[bytes]:
        """The keys of the named clinic's laptops, and not of others that wait there."""
        desk = self._desk
        there = claimants(desk, named_clinic(desk, desk.key), besides=desk.key)
        return [row.box_key for key, row in there.items() if not clinic_of(desk, key).is_apart]

    def read(self) -> None:
        """Store the accounts that waiting laptops have sent. Raises ``Locked``."""
        for device in self._devices():
            for text in notes_by(self._node, device, TOPIC, READ):
                with suppress(DecodeError):
                    codec.decode(text, _Accounts)
                    ANNOUNCED.put(self._desk.disk, device, text)

    def waiting(self) -> dict[bytes, tuple[Applied, ...]]:
        """The accounts of each waiting laptop that has sent them."""
        rows = ((each, ANNOUNCED.get(self._desk.disk, each)) for each in self._devices())
        return {device: codec.decode(raw, _Accounts).accounts for device, raw in rows if raw}

    def accounts_of(self, device: bytes) -> tuple[dict[str, Any], ...]:
        """A waiting laptop's accounts, each with what it would get in this clinic."""
        with suppress(Locked):  # what was read earlier is still shown
            self.read()
        with suppress(StorageError):
            if self._node.sessions._home is not None:
                return self._node.sessions._device_staff.accounts.view().on_admission(device)
        return ()

    def _devices(self) -> list[bytes]:
        desk, place = self._desk, own_place(self._desk)
        return waiting_at(desk, place) if place and not is_waiting(desk, desk.key) else []
