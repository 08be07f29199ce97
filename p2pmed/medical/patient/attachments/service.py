"""What people do with attachments: named by a patient and first digits. ``node.attachments``."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated, Any, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.errors import ConfigError, LocalProtocolError
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical.asked import Patient
from p2pmed.medical.columns import field_lines
from p2pmed.medical.desk import Desk
from p2pmed.medical.finding import find_one
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.attachments.answers import (
    AllAttachments,
    AttachedFile,
    AttachmentRow,
    DeletedFile,
    MendedFile,
    SavedFile,
    SpreadFile,
)
from p2pmed.medical.patient.attachments.attachments import Attachments, Progress, silent
from p2pmed.medical.patient.attachments.words import listed
from p2pmed.medical.record.access.files import local_path
from p2pmed.medical.record.attachments import Attached, attached_in
from p2pmed.storage.files import read_file


def _spread(desk: Desk, text: str) -> tuple[int, int] | None:
    if not text:
        return None
    match = re.fullmatch(r"(\d{1,3})/(\d{1,3})", text, re.ASCII)
    if match is None:
        raise ConfigError(
            f"spread: {text!r} is not of the form K/M", hint="4/6: any 4 of 6 fragments are enough"
        )
    return int(match[1]), int(match[2])


Digits: TypeAlias = Annotated[str, Says(help="its first digits, as `attach list` prints them")]
SPREAD_HELP = "no copies but M fragments, each for another node; any K give the file back (4/6)"


class PatientFiles(Attachments):
    """``node.attachments``: store and read patients' images and documents."""

    @act(name="add", example="3f2a wound.jpg", words=field_lines, progress="report")
    async def attach_file(
        self,
        patient: Patient,
        file: Annotated[Path, Says(form="path", find=local_path)],
        *,
        title: Annotated[str, Says(help="for people; the file's name if not given")] = "",
        type: Annotated[str, Says(help="MIME type; told by the name if not given")] = "",
        kind: Annotated[str, Says(metavar="LOINC", help="what it is: 11524-6 is an ECG")] = "",
        made: Annotated[
            str | None, Says(metavar="DATE", help="when it was taken or written")
        ] = None,
        copies: Annotated[int, Says(metavar="N", help="how many nodes", limit=16)] = 0,
        spread: Annotated[
            tuple[int, int] | None, Says(metavar="K/M", help=SPREAD_HELP, find=_spread)
        ] = None,
        report: Annotated[Progress, Says(hidden=True)] = silent,
    ) -> AttachedFile | SpreadFile:
        """Attach a file to a patient's record."""
        attached, receipt = await self.attach(
            patient,
            file,
            title=title,
            type=type,
            kind=kind,
            made=made,
            copies=copies,
            spread=spread,
            report=report,
        )
        name = attached.link.file
        if spread is None:
            return AttachedFile(receipt=receipt, attachment=name)
        return SpreadFile(receipt=receipt, attachment=name, **self.outlook(attached.link))

    @act(name="list", example="3f2a", reads=True, words=listed)
    async def overview(self, patient: Patient) -> AllAttachments:
        """Attachments of a patient."""
        rows = {
            attached.link.file: (record, attached) for record, attached in await self.of(patient)
        }
        return AllAttachments(
            tuple(self._row(record, attached) for record, attached in rows.values())
        )

    def _row(self, record: bytes, attached: Attached) -> AttachmentRow:
        here, chunks = self.here(attached.link)
        return AttachmentRow(
            attachment=attached.link.file,
            record=record,
            title=attached.title,
            type=attached.type,
            bytes=attached.link.size,
            here=here == chunks,
        )

    @act(name="get", example="3f2a 77c0 wound.jpg", reads=True, progress="report")
    async def save(
        self,
        patient: Annotated[str, Says(help="first digits, card number or name")],
        attachment: Digits,
        file: Annotated[Path, Says(help="a new file", form="new", find=local_path)],
        *,
        resource: Annotated[
            Path | None,
            Says(
                metavar="FILE",
                help="a FHIR resource that names it, such as `consult show --into` writes; "
                "the patient is then not looked at",
                form="path",
                find=local_path,
            ),
        ] = None,
        report: Annotated[Progress, Says(hidden=True)] = silent,
    ) -> SavedFile:
        """Write an attachment to a file.

        It is fetched from others if it is not here.
        """
        if resource is None:
            attached = await self._one(await self._node.desk.patient(patient), attachment)
        else:
            raw = await in_thread(read_file, resource)
            if raw is None or len(raw) > RECORD_BYTES_MAX:
                raise ConfigError(f"no FHIR resource at {resource}")
            attached = _named(attached_in(raw), attachment)
        here, chunks = self.here(attached.link)
        if here != chunks and self.is_dropped(attached.link):
            raise LocalProtocolError(
                "that attachment was deleted everywhere", hint="who added it may have it elsewhere"
            )
        await self.write(attached.link, file, report=report)
        return SavedFile(file=str(file), bytes=attached.link.size, type=attached.type)

    @act(name="drop", example="3f2a 77c0", does="Delete")
    async def delete(self, patient: Patient, attachment: Digits) -> DeletedFile:
        """Delete an attachment on every node, for good.

        Its record stays, and opens nothing.
        """
        attached = await self._one(patient, attachment)
        await self.drop(attached.link)
        return DeletedFile(attached.link.file)

    @act(name="mend", example="3f2a 77c0", does="Make")
    async def make_again(self, patient: Patient, attachment: Digits) -> MendedFile:
        """Restore the lost fragments of an attachment."""
        attached = await self._one(patient, attachment)
        made = await self.mend(attached.link)
        return MendedFile(made_again=made, **self.outlook(attached.link))

    @act()
    def status(self) -> dict[str, Any]:
        """Room, copies, and what is on its way."""
        return super().status()

    async def _one(self, patient: bytes, digits: str) -> Attached:
        return _named([attached for _, attached in await self.of(patient)], digits)


def _named(several: list[Attached], digits: str) -> Attached:
    """The one whose name begins so. Raises ``ConfigError``."""
    found = {each.link.file: each for each in several}
    return found[find_one(found, digits, "attachment", "see `p2pmed attach list`")]
