"""What a hospital writes of a referred patient goes back with the referral, and so does its end.

No rule of the ledger retracts a ``result.return``. A withdrawal is therefore a further result: a
FHIR Provenance that names the first. It counts if both were written at one facility. A correction
is a withdrawal and a new result. Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from p2pmed.errors import Conflict, Denied, NotFound
from p2pmed.functions.hooks import Result, Withdrawal
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.json import parse_json
from p2pmed.medical.fhir.resources import Resource, read_resource
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.case_texts import Islands, sealed_drafts
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.record_category import with_chosen_category
from p2pmed.medical.record.referrals import REFERRAL_PURPOSE, ResultReturn
from p2pmed.medical.record.sealed_body import SealedDraft
from p2pmed.medical.record.typed.fields import HL7_CODE_SYSTEMS, fhir_json
from p2pmed.mesh.departures import is_beyond_point
from p2pmed.mesh.membership import member
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

RESULT_RETURN_TYPE: Final = "result.return"
WITHDRAWAL: Final = "p2pmed/withdrawal"
"""Its type in a timeline, where the slash keeps it among the notes."""
RESULT: Final = "urn:p2pmed:result"
CORRECTED: Final = "corrected"
"""The reason of a withdrawal whose record is replaced by the result that follows it."""
_Pairs: TypeAlias = Iterator[tuple[bytes, bytes]]
NULLIFY: Final = {"system": HL7_CODE_SYSTEMS + "v3-DataOperation", "code": "NULLIFY"}


def returned_entry(node: RecordAccess, record: bytes) -> Entry | None:
    """The transaction ``record``, if it went back with a referral."""
    entry = node.find(record) if record else None
    return entry if entry is not None and entry.kind == RESULT_RETURN_TYPE else None


def referral_for_return(node: RecordAccess, patient: bytes, category: Category) -> bytes:
    """The referral whose key seals a record because this device lacks its category's, or empty."""
    if referral := node.opener.lent_records.way_back(patient):
        try:
            node.opener.ring(patient).current(category)
        except Denied, NotFound:
            return referral
    return b""


def result_drafts(
    node: RecordAccess,
    patient: bytes,
    referral: bytes,
    resource: Resource,
    *,
    before: int,
    ahead: SealedDraft | None = None,
    names: bytes = b"",
) -> list[Draft]:
    """The drafts that send a resource back, with ``before`` others before them in a submission.

    ``ahead`` is the resource, if it is sealed already; it ``names`` the retracted record that it
    corrects, or the dispute that it answers.
    """
    seal = _sealing(node, patient, referral, resource)  # the referral may have ended since
    return sealed_drafts(
        ahead or seal(),
        lambda sealed: ResultReturn(referral=referral, sealed=sealed),
        patient=patient,
        refs=lookups.refs(node, patient, referral, names, *lookups.facility_refs(node)),
        before=before,
    )


def _sealing(
    node: RecordAccess, patient: bytes, referral: bytes, resource: Resource
) -> Callable[[], SealedDraft]:
    key = node.opener.lent_records.case_key(patient, referral)
    if key is None:
        raise NotFound("this referral is not known here, or is not valid")
    islands = Islands(node, REFERRAL_PURPOSE)
    return lambda: islands.seal_result(resource, key=key, patient=patient)


async def sealed_result(
    node: RecordAccess, patient: bytes, referral: bytes, resource: Resource
) -> SealedDraft:
    """For ``result_drafts``: a result, sealed in a thread if it is long."""
    return await node.desk.by_size(len(resource.raw), _sealing(node, patient, referral, resource))


async def sealed_correction(node: RecordAccess, result: Entry, resource: Resource) -> SealedDraft:
    """For ``correction``: the new result, sealed in a thread if it is long."""
    return await sealed_result(node, result.envelope.subject, _own_referral(node, result), resource)


def withdrawal(node: RecordAccess, result: Entry, reason: str, answers: bytes = b"") -> Draft:
    """The draft by which a result should not have been written; it ``answers`` a dispute."""
    raw = fhir_json(
        resourceType="Provenance",
        target=[{"identifier": {"system": RESULT, "value": result.id.hex()}}],
        recorded=local_time(node.desk.now_ms()),
        reason=[{"text": reason}],
        activity={"coding": [NULLIFY], "text": "An earlier result is withdrawn"},
        agent=[{"who": {"display": node.desk.clinic_name() or "?"}}],
    )
    referral = _own_referral(node, result)
    note = with_chosen_category(read_resource(raw), Category.GENERAL)  # its reason is public anyway
    [draft] = result_drafts(node, result.envelope.subject, referral, note, before=0, names=answers)
    return draft


def correction(
    node: RecordAccess,
    result: Entry,
    resource: Resource,
    reason: str,
    *,
    before: int,
    ahead: SealedDraft | None = None,
    answers: bytes = b"",
) -> list[Draft]:
    """The drafts by which ``resource`` takes the place of a result; it is the last."""
    patient, referral = result.envelope.subject, _own_referral(node, result)
    new = result_drafts(node, patient, referral, resource, before=before + 1, ahead=ahead)
    return [withdrawal(node, result, reason, answers), *new]


def following(
    node: RecordAccess, withdrawn: Mapping[bytes, bytes], names: Iterable[bytes]
) -> _Pairs:
    """Those results among ``names`` that come right after a withdrawal in their log, each with
    what that withdrew. ``withdrawn`` has the records by their withdrawals.
    """
    ends = {(e.log_key, e.seq): withdrawn[e.id] for e in map(node.find, withdrawn) if e}
    for name in names if ends else ():
        new = returned_entry(node, name)
        if not new or not isinstance(body := node.body(new), ResultReturn):
            continue
        if old := ends.get((new.log_key, new.seq - len(body.sealed.parts) - 1)):
            yield name, old


def _own_referral(node: RecordAccess, result: Entry) -> bytes:
    body = node.body(result)
    is_own = clinic_of(node.desk).shares_place(result.author)
    if not is_own or not isinstance(body, ResultReturn):
        raise Conflict("this entry cannot be changed here", hint="ask the person who wrote it")
    return body.referral


def with_withdrawals(node: RecordAccess, results: Sequence[Result]) -> list[Result]:
    """The same results, each with what withdrew it."""
    state, authors = node.state(), {each.id.hex(): each.author for each in results}
    notes, ended = set[bytes](), dict[str, Withdrawal]()

    def place(author: bytes) -> object:
        row = member(state, author)
        return row.place if row and row.place else author

    for each in (each for each in results if each.kind == "Provenance"):
        members = parse_json(each.resource, "record")
        for target in _withdrawn_by(members):
            if target in authors and place(authors[target]) == place(each.author):
                reason = " ".join(
                    text_or_empty(e.get("text")) for e in json_objects(members.get("reason"))
                )
                ended = _withdrawing(node, each, target, reason) | ended
                notes.add(each.id)
    return [
        replace(each, kind=WITHDRAWAL)
        if each.id in notes
        else replace(each, withdrawal=ended.get(each.id.hex()))
        for each in results
    ]


def _withdrawing(
    node: RecordAccess, note: Result, target: str, reason: str
) -> dict[str, Withdrawal]:
    """A laptop that has left withdraws nothing."""
    entry = node.find(note.id)
    is_leavers = entry is not None and is_beyond_point(node.state(), entry)
    return {} if is_leavers else {target: Withdrawal(id=note.id, reason=reason)}


def _withdrawn_by(provenance: Mapping[str, Any]) -> list[str]:
    if not any(
        NULLIFY in json_objects(e.get("coding")) for e in json_objects([provenance.get("activity")])
    ):
        return []
    named = json_objects(
        [each.get("identifier") for each in json_objects(provenance.get("target"))]
    )
    return [text_or_empty(each.get("value")) for each in named if each.get("system") == RESULT]


def without_withdrawn(results: Sequence[Result]) -> list[Result]:
    """Without what was withdrawn, and without the withdrawals."""
    return [each for each in results if each.withdrawal is None and each.kind != WITHDRAWAL]
