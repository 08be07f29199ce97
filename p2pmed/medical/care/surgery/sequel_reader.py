"""Finds an operation's corrections, disputes and implants, and decrypts the readable ones."""

from __future__ import annotations

from collections.abc import Container, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from p2pmed.errors import REQUEST_ERRORS, DecodeError
from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.surgery.sequels import SEQUEL_BODIES, sequels_of, target_of
from p2pmed.medical.record.access.case_texts import Islands
from p2pmed.medical.record.access.returned_records import WITHDRAWAL
from p2pmed.medical.record.disputes import DisputeAnswer
from p2pmed.medical.record.implants import DEVICE_TYPES
from p2pmed.medical.record.referrals import REFERRAL_PURPOSE, ResultReturn
from p2pmed.medical.record.sealed_body import OpenedBody
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.care.surgery.context import SurgeryContext


class Sequel(NamedTuple):
    """A later entry about an operation: a correction, withdrawal, dispute or implant."""

    entry: Entry
    body: Wire
    opened: OpenedBody | None


async def read_sequels(
    node: SurgeryContext, patient: bytes, surgery: bytes, *, with_contents: bool
) -> list[Sequel]:
    """Return the later entries about an operation, the oldest first.

    Implants are found only ``with_contents``, because only their encrypted part names it.
    """
    bodies = ((each, node.body(each)) for each in node.patients.about(patient))
    entries = [(each, body) for each, body in bodies if isinstance(body, SEQUEL_BODIES)]
    opened = await _opened(node, patient, surgery, entries) if with_contents else {}
    found = sequels_of(surgery, entries, {name: each.resource for name, each in opened.items()})
    entries.sort(key=lambda each: (each[0].envelope.hlc, each[0].id))
    return [Sequel(each, body, opened.get(each.id)) for each, body in entries if each.id in found]


async def _opened(
    node: SurgeryContext, patient: bytes, surgery: bytes, entries: Sequence[tuple[Entry, Wire]]
) -> dict[bytes, OpenedBody]:
    """Decrypt the operation's sequels that the patient's timeline shows to this reader.

    A dispute is readable if the disputed record is.
    """
    with reads_to("select"):
        items = await node.timelines.held_items(patient, bundles=True)
    readable = {each.id for each in items if each.resource}
    naming = {e.id: e.resource or b"" for e in items if e.kind in (*DEVICE_TYPES, WITHDRAWAL)}
    wanted = sequels_of(surgery, entries, naming)
    opened = dict[bytes, OpenedBody]()
    for entry, body in entries:
        if entry.id in wanted and _is_readable(node, entry, body, readable):
            with suppress(*REQUEST_ERRORS, DecodeError):
                opened |= await _open(node, entry, body)
    return opened


def _is_readable(
    node: SurgeryContext, entry: Entry, body: Wire, readable: Container[bytes]
) -> bool:
    dispute = node.find(body.dispute) if isinstance(body, DisputeAnswer) else entry
    objection = node.body(dispute) if dispute else None
    is_about_readable = objection is not None and target_of(objection) in readable
    return hasattr(body, "sealed") and (entry.id in readable or is_about_readable)


async def _open(node: SurgeryContext, entry: Entry, body: Wire) -> dict[bytes, OpenedBody]:
    if not isinstance(body, ResultReturn):
        return await node.reader.read([entry])
    patient = entry.envelope.subject
    if (key := node.opener.lent_records.case_key(patient, body.referral)) is None:
        return {}
    await node.reader.reading([entry], about=patient, under=body.referral)
    return {entry.id: Islands(node, REFERRAL_PURPOSE).open(entry, body.sealed, key)}
