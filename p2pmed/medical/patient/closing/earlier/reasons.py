"""Public reasons in the logs that name a secret, as earlier versions allowed them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.medical.patient.closing.answers import ExposedEntry
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.public_reasons import reason_in, secret_in_reason
from p2pmed.medical.record.traits import HasPublicReason
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


async def exposed_reasons(node: Records, patient: bytes | None) -> list[ExposedEntry]:
    """Those under the pseudonym of ``patient``, or all on this device. Nothing is decrypted."""
    found, types = [], node.desk.types
    with_reason = types.having(HasPublicReason)
    entries = (
        node.desk.paced(node.desk.about(patient), lookups.ENTRIES_A_SLICE)
        if patient
        else lookups.of_kinds(node, with_reason)
    )
    async for entry in entries:
        reason = reason_in(types, entry.kind, node.body(entry)) if entry.kind in with_reason else ""
        if reason and (secret := secret_in_reason(reason)):
            subject = entry.envelope.subject
            found.append(
                ExposedEntry(
                    patient=subject if node.patients.is_known(subject) else b"",
                    record=entry.id,
                    kind=node.desk.titled(entry.kind),
                    category=secret,
                    closed=False,
                    why_not=say(
                        "every facility can read the reason that was entered ({0}), "
                        "and it cannot be erased: tell the patient",
                        reason,
                    ),
                )
            )
    return found
