"""Each field of a transaction that can hold an entry's id says whether it does."""

from __future__ import annotations

import msgspec
import pytest
from msgspec import inspect

from p2pmed.kinds.entry_ids import EntryId, EntryRole, UndoneEntryId, ids_in
from p2pmed.medical import medical_registry
from p2pmed.mesh.gap_answers import GapAnswer, LaterWork
from p2pmed.wire.codec import Bytes16, Bytes32, OptionalId, Wire

KEYS = """
AccessDelegate.grantee_key AccessDelegate.sign_key AccessGrant.grantee_key
AccessRequest.requester_key ArbiterOffer.box AttachmentDrop.added_by Attestation.insurer
CardIssue.card_key CardRequest.requester_key CaseOpen.counts CaseOpen.reviewers
CertificateNotice.device Commission.maker Countersignature.signer CountyAsk.signer
CredentialAdmit.device CredentialLost.device DeviceLastSeen.device DeviceSucceed.device
DeviceSucceed.successor EmergencyKey.public EvidenceSettle.device FacilityAdmit.device
FacilityExpel.device FacilityKeep.leaving FacilityKeep.lost FacilityKeep.staying FacilityKey.public
FacilityPoint.device FacilityWraps.public FraudNote.to Head.author Holder.person Holding.sign_key
Listed.keys ListedKit.key ListedKit.person LogAccept.device LogHeld.device LogOpen.box_key
LogWitness.device
Matter.insurer Matter.office Matter.speaker MeshBallot.approve MeshChange.add MeshChange.remove
MeshKeys.lost PanelSeat.arbiters PatientCustody.patient_key PatientKeyRow.author
PatientKeyRow.patient_key PatientKeyRow.sign_key PatientRegister.patient_key
PatientRekey.patient_key PatientRow.author PatientRow.patient_key ProductPublish.hospital
ProductPublish.insurer ProvenKey.key QualificationIssue.holder QualificationNotice.author
QualificationNotice.holder RebateOffer.payee Renewal.device Retirement.retired Revocation.subject
SchemeClaim.insurer SealShare.auditor Share.key Ship.to SlotOffer.to SumOffer.key
SurgeryClose.counts SurgeryPlan.team Terms.board Terms.holders TheftNotice.device TrialRelease.to
"""
LEDGERS_AND_NETWORKS = """
Anchor.ledger MeshAdmit.ledger MeshClose.into MeshImport.into MeshImport.ledger OutdatedMesh.ledger
Predecessor.ledger Release.network Retirement.network
"""
HASHES_AND_DERIVED_NAMES = """
Addressed.note Adopted.content Anchor.head AttachmentAdd.file AttachmentDrop.file AuditEnding.mark
AuditRead.root DiscrepancyResolve.discrepancy EvidenceSettle.place Extract.note FeedbackBox.marks
JournalEntry.after LotRecord.digest MeshJoin.digest MeshReady.rules MeshRules.rules
NamelessClaim.visits Packet.commitment QuarterSeal.after Release.files Retirement.kept
SealedContent.commitment SlotBook.slot SlotNote.slot SumGive.commitments SurgeryNote.media
TeachingCase.consent Terms.points TrialReveal.file
"""
SECRETS_AND_CIPHERTEXTS = """
IssueReceipt.sealed JournalPart.sealed NameShred.secret QuarterSeal.sealed RebateNote.sealed
RebateOffer.sealed SettleHandOver.sealed
"""
NO_ENTRY_IDS = {
    *(KEYS + LEDGERS_AND_NETWORKS + HASHES_AND_DERIVED_NAMES + SECRETS_AND_CIPHERTEXTS).split(),
    *("BroughtKeys.keys", "KeyWrite.changed"),  # an application's data
}


def fields(info, name="", role=None, *, is_read=True):
    """Name and role of each field of up to 32 bytes or any length; and if ``ids_in`` reads it."""
    match info:
        case inspect.Metadata():
            role = (info.extra or {}).get("entry", role)
            yield from fields(info.type, name, role, is_read=is_read)
        case inspect.BytesType(max_length=32 | None):
            yield name, role, is_read
        case inspect.VarTupleType():
            yield from fields(info.item_type, name, role, is_read=is_read)
        case inspect.StructType():
            for each in info.fields:
                owner = next(e for e in info.cls.__mro__ if each.name in e.__annotations__)
                yield from fields(each.type, f"{owner.__name__}.{each.name}", is_read=is_read)
        case _:
            inner = (*getattr(info, "item_types", ()), *getattr(info, "types", ()))
            single = (getattr(info, e, None) for e in ("item_type", "key_type", "value_type"))
            for each in (*inner, *filter(None, single)):
                yield from fields(each, name, role, is_read=False)


@pytest.fixture(scope="module")
def every():
    return {each for kind in medical_registry() for each in fields(inspect.type_info(kind.body))}


def test_a_field_has_a_type_of_entry_ids_or_is_listed_as_something_else(every):
    """For a new one: choose its type in ``kinds/entry_ids.py``, or add it to a list above."""
    assert {name for name, role, _ in every if role is None} == NO_ENTRY_IDS


def test_no_field_that_routes_stands_where_the_router_does_not_look(every):
    routing = EntryRole.NAMES, EntryRole.UNDOES
    assert not [name for name, role, is_read in every if role in routing and not is_read]


def test_the_search_finds_a_field_however_deep():
    inner = msgspec.defstruct("Inner", [("deep", tuple[tuple[int, Bytes32], ...])], bases=(Wire,))
    named = [("a", OptionalId), ("b", inner | None), ("c", Bytes16), ("d", EntryId)]
    body = msgspec.defstruct("Body", [*named, ("e", UndoneEntryId | None)], bases=(Wire,))
    assert list(fields(inspect.type_info(body))) == [
        ("Body.a", None, True),
        ("Inner.deep", None, False),
        ("Body.d", EntryRole.MENTIONS, True),
        ("Body.e", EntryRole.UNDOES, False),
    ]


def test_a_new_answer_about_a_gap_undoes_those_that_it_replaces():
    earlier = bytes(range(32))
    answer = GapAnswer(bytes(16), LaterWork.UNKNOWN, (), (earlier,))
    assert ids_in(answer, EntryRole.UNDOES) == [earlier]
