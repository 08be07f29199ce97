"""A FHIR bundle that a person puts into one patient's record.

Rule: it is taken apart as an import would, so that each resource is found by itself and kept under
its own category: who may read a blood count does not thereby read the HIV test beside it. If the
file names its patient, an export puts it together again, byte for byte.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import InvalidTransaction
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.resources import Resource
from p2pmed.medical.patient.importing.file_record import FileName, file_record
from p2pmed.medical.patient.importing.subjects import Sure, check_entries
from p2pmed.medical.record.access.record_category import record_sealer, with_chosen_category
from p2pmed.medical.record.arriving_resources import ArrivingResource
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.records import RecordAdd

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.linking import Linking

    class _AddingContext(Records, Protocol):
        linking: Linking


AT_ONCE: Final = 128
"""Transactions of one submission, or one record more."""


async def add_bundle(
    node: _AddingContext,
    raw: bytes,
    patient: bytes,
    *,
    category: Category | None = None,
    sure: Sure,
) -> list[Receipt]:
    """Add each resource of the bundle ``raw`` to the record of ``patient``; a receipt for each.

    ``category`` keeps all of them under its keys. Raises ``InvalidTransaction`` if one is about
    somebody else, or the bundle is empty; nothing is written then.
    """
    from p2pmed.medical.patient.importing.documents import read_document

    bundle = await in_thread_if_large(len(raw), lambda: read_document(raw).bundle)
    if not bundle.entries:
        raise InvalidTransaction.of("entry", "the bundle holds no resource")
    await check_entries(node, patient, bundle.entries, sure)
    resources = [entry.resource for entry in bundle.entries]
    if category is not None:
        resources = [with_chosen_category(resource, category) for resource in resources]
    else:
        arriving = [
            ArrivingResource(place=at, resource=resources[at], url=entry.full_url or "")
            for at, entry in enumerate(bundle.entries)
        ]
        resources = await node.hooks.with_record(patient, arriving)
    receipts: list[Receipt] = []
    drafts: list[Draft] = []
    ends: list[int] = []
    for at, resource in enumerate(resources, 1):
        drafts += await _drafts(node, resource, patient, before=len(drafts))
        ends.append(len(drafts) - 1)
        if len(drafts) >= AT_ONCE or at == len(resources):
            written = await node.submit_drafts(drafts)
            receipts += [written[end] for end in ends]
            drafts, ends = [], []
    skeleton = bundle.skeleton([receipt.id for receipt in receipts])
    if any(resource.type == "Patient" for resource in resources):
        await _name(node, skeleton, patient)
    else:  # by itself the file does not say whose it is: an export puts the Patient to its results
        await node.submit_drafts(await _drafts(node, skeleton, patient))
    await node.hooks.close_pregnancies(patient, resources, only_recent=True)
    return receipts


async def _drafts(
    node: Records, resource: Resource, patient: bytes, *, before: int = 0
) -> list[Draft]:
    sealed = await in_thread_if_large(len(resource.raw), record_sealer(node, patient), resource)
    return record_drafts(sealed, patient, node.patients._refs(patient), before=before)


async def _name(node: Records, skeleton: Resource, patient: bytes) -> None:
    """Write what puts the file together again, and that it was one."""
    drafts = await _drafts(node, skeleton, patient)
    last = len(drafts) - 1

    def named(ids: Sequence[bytes]) -> RecordAdd:
        file = FileName(name=f"added-{ids[last].hex()[:12]}.json", packed=False, skeleton=ids[last])
        return record_sealer(node, patient)(file_record(file)).added()

    refs = node.patients._refs(patient)
    await node.submit_drafts([*drafts, Draft(body=named, subject=patient, refs=refs)])
