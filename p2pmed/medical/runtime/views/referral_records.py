"""Opens the records that were written under a referral's key, for the feeder of views.

No rule of the ledger amends or retracts such a record. A later one says so inside its encrypted
body (``record/access/returned_records.py``), so all of a patient's are opened together.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from p2pmed.functions.hooks import Result
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.views import OpenedRecord
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.access.case_texts import category_in
from p2pmed.medical.record.access.pieces import is_erased
from p2pmed.medical.record.access.returned_records import CORRECTED, WITHDRAWAL, following
from p2pmed.medical.record.referrals import results_of
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import Viewed


class ReferralRecord(Redacted, kw_only=True):
    """A decrypted record under a referral's key that is neither withdrawn nor corrected."""

    type: str
    raw: bytes
    category: Category
    first: Entry
    """Its first version."""
    finished_ms: int
    """Of an ``Encounter`` with earlier versions: when its visit was saved."""

    def as_version(self, record: OpenedRecord) -> OpenedRecord:
        """Add to ``record`` what the ledger's state tells of an ordinary record's versions."""
        writer = self.first.author + self.first.envelope.actor
        return replace(
            record, first=self.first.id, first_writer=writer, finished_ms=self.finished_ms
        )


async def open_referral_records(
    node: Viewed, patient: bytes
) -> list[tuple[Entry, ReferralRecord | None]]:
    """Audit and decrypt a patient's current records under referrals; ``None`` if one is closed."""
    with reads_to("select"):
        results = {each.id: each for each in await node.hooks.returned(patient)}
    members = {
        name: await node.desk.by_size(len(each.resource), json_members_of, each.resource)
        async for name, each in node.desk.paced(results.items(), 16)
    }
    before = _earlier_versions(node, results, members)
    found = list[tuple[Entry, ReferralRecord | None]]()
    entries = filter(None, map(node.find, results_of(node.state(), patient)))
    async for entry in node.desk.paced(sorted(entries, key=lambda e: (e.envelope.hlc, e.id)), 16):
        result = results.get(entry.id)
        if result is None:
            found += [] if is_erased(node.desk, entry) else [(entry, None)]
        elif result.withdrawal is None and result.kind != WITHDRAWAL:
            versions = _versions(node, entry, before)
            record = ReferralRecord(
                type=result.kind,
                raw=result.resource,
                category=await node.desk.by_size(
                    len(result.resource), category_in, result.resource
                ),
                first=versions[0],
                finished_ms=_finished_ms(versions, members) if result.kind == "Encounter" else 0,
            )
            found.append((entry, record))
    return found


def _earlier_versions(
    node: Viewed, results: Mapping[bytes, Result], members: Mapping[bytes, Mapping[str, Any]]
) -> dict[bytes, bytes]:
    """By correction, the record that it replaces. Any other may follow a withdrawal too."""
    ended = {each.withdrawal.id: name for name, each in results.items() if each.withdrawal}

    def is_correction(new: bytes, old: bytes) -> bool:
        withdrawal, name = results[old].withdrawal, members[old].get("id")
        is_said = withdrawal is not None and withdrawal.reason == CORRECTED
        is_same = bool(name) and name == members[new].get("id")
        return results[new].kind == results[old].kind and (is_said or is_same)

    return {new: old for new, old in following(node, ended, results) if is_correction(new, old)}


def _versions(node: Viewed, entry: Entry, before: Mapping[bytes, bytes]) -> list[Entry]:
    """A record's versions up to ``entry``, the oldest first."""
    versions = [entry]
    while versions[0].id in before and (earlier := node.find(before[versions[0].id])):
        versions.insert(0, earlier)
    return versions


def _finished_ms(versions: list[Entry], members: Mapping[bytes, Mapping[str, Any]]) -> int:
    finished = (each for each in versions if resource_status(members[each.id]) == "finished")
    return next(finished, versions[-1]).envelope.hlc >> 16 if len(versions) > 1 else 0
