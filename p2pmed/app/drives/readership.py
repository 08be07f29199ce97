"""Who reads what one device leaves on a drive, and so how its files are encrypted."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from p2pmed.app.drives.addressees import Addressees, is_outdated, network_key
from p2pmed.app.drives.audiences import DriveAudiences
from p2pmed.app.drives.carried_files import DueFiles, shared_files
from p2pmed.app.drives.difference import Want
from p2pmed.app.drives.encrypted_files import encrypt_for
from p2pmed.app.drives.notes import Visitor
from p2pmed.app.drives.state import is_state_due
from p2pmed.app.drives.wants import gets_everything, is_any_county
from p2pmed.identity.keys import unknown_device

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort


class Readership:
    """The ``readers`` among a drive's ``visitors``; for a village also its county."""

    def __init__(
        self, node: FilesOperatorPort, visitors: Sequence[Visitor], readers: Sequence[Visitor]
    ) -> None:
        self._node, self._readers = node, readers
        self.addressees = Addressees(node, visitors)
        self._is_village = not is_any_county(node)
        self._county = self.addressees.county() if self._is_village else []
        self._outdated_county = self.addressees.outdated_county() if self._is_village else None
        self._outdated = {e.device: e.place for e in readers if is_outdated(node, e.device)}
        if county := self._outdated_county:
            places = (each.place for each in visitors if each.device == county)
            self._outdated[county] = next(places, node.desk.describe(county).place or "")

    async def audiences(self, wants: Sequence[Want], due: DueFiles) -> DriveAudiences:
        """Who can open which frame. ``wants`` has each reader's, and then the county's."""
        node, every_file = self._node, (*due.shared, *due.others)
        found = DriveAudiences((*self.addressees.own(), *self._county))
        found.public.update(node.inner.core.watches)
        for reader, want in zip(self._readers, wants, strict=False):
            is_whole = gets_everything(node, reader)
            files = every_file if is_whole else await self._files_for(reader, due)
            if reader.device in self._outdated:
                found.add_outdated(want.held, want.series, want.up_to, files)
            elif is_whole:
                found.reading_all |= dict.fromkeys(self.addressees.of(reader))
            else:
                found.add_party(self.addressees.of(reader), want.series, want.up_to, files)
        if self._outdated_county:
            found.add_outdated(wants[-1].held, wants[-1].series, {}, every_file)
        found.is_snapshot_clear = bool(self._outdated) and is_state_due(node)
        return found

    async def _files_for(self, reader: Visitor, due: DueFiles) -> list[bytes]:
        """The attachments that a reader has asked for, and those of patients shared with it."""
        requested = list(due.requested.get(reader.device, ()))
        if self._is_village and due.shared:
            requested += await shared_files(self._node, reader.part)
        return requested

    def encrypt_for_all(self, plain: bytes) -> bytes:
        """A file beside the bundle, for all of its readers."""
        if self._outdated:
            return plain
        readers = (device for each in self._readers for device in self.addressees.of(each))
        return encrypt_for(self._node, (*self._county, *readers), plain)

    def describe(self) -> dict[str, Any]:
        """For the answer: where the encryption is weaker than usual, if anywhere."""
        found = dict[str, Any]()
        if self._outdated:
            names = (self._name(device, place) for device, place in self._outdated.items())
            found["unencrypted_for"] = sorted(set(names))
        if self._county == [network_key(self._node)]:
            found["open_to_network"] = True
        return found

    def _name(self, device: bytes, place: str) -> str:
        return place or self._node.desk.describe(device).name or unknown_device(device)
