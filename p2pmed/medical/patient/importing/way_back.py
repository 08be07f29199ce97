"""What a facility's own systems write about a patient who was referred to it.

POST, transactions, documents, files and HL7 v2 all ask here, so what comes twice by any of them is
written once. The journal remembers it by keyed hashes: after a referral has ended, the facility
can no longer read what it wrote in shared categories. ``WayBack`` decides which earlier record a
resource replaces, and which records go with a report or document. Implements ``spec/care.md``,
section 3b.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final
from uuid import NAMESPACE_URL, UUID, uuid5

import msgspec

from p2pmed.functions.purposes import reads_to
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import death_of
from p2pmed.medical.fhir.json import encode_json, parse_json
from p2pmed.medical.fhir.references import is_uuid, parse_fhir_reference
from p2pmed.medical.fhir.resources import Resource, occurred_day, read_resource
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.fhir.rest.served_resources import CHOSEN, led_to
from p2pmed.medical.fhir.versions import THINGS, order
from p2pmed.medical.patient.importing.contents import (
    DOCUMENT,
    Containers,
    Contents,
    Part,
    parts_named,
)
from p2pmed.medical.patient.importing.filed_records import FiledRecord, filed_rows, sent_person
from p2pmed.medical.patient.importing.journal import (
    ID_BYTES,
    JOURNAL,
    ImportJournal,
    ImportJournalRow,
    journal_key,
)
from p2pmed.medical.record.access.record_category import decide_categories, record_sealer
from p2pmed.medical.record.access.refiled_categories import as_refiled
from p2pmed.medical.record.access.returned_records import (
    CORRECTED,
    referral_for_return,
    result_drafts,
    returned_entry,
    sealed_result,
)
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.records import all_record_versions, record_row
from p2pmed.medical.record.reported_deaths import death_finding, recorded_death
from p2pmed.medical.record.retractions import amendment, retraction, sealed_ahead
from p2pmed.medical.record.subject import led_to as about
from p2pmed.sentences import say
from p2pmed.values import Redacted, replace

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records

_UNSAID: Final = frozenset({"id", "meta"})
_LINKS: Final = frozenset(
    {
        *("subject", "patient", "for", "encounter", "context", "basedOn", "result", "hasMember"),
        *("entry", "derivedFrom", "specimen", "author", "performer", "requester", "recorder"),
    }
)
"""Elements whose references are spelled differently by each door."""
_REPEATED: Final = frozenset({"MedicationAdministration", "MedicationDispense"})
"""Two of these may be alike on one day."""
_ENDED: Final = ("cancelled", "entered-in-error")
_ADDING: Final = ("registered", "partial", "preliminary", "appended")
"""A report in one of these states may list only some of its results."""
_OF_A_SAMPLE: Final = ("effectiveDateTime", "bodySite", "method")
_SEVERAL: Final = bytes(ID_BYTES)
_LET_GO: Final = say("no longer in its report").replace(" ", "-")
"""The reason of a part's withdrawal; the inbox translates it."""


class Said(Redacted, kw_only=True):
    """The journal's rows by which a resource is recognised when it comes again."""

    type: str
    patient: bytes
    content: bytes
    """Empty if two that are alike may be two events."""
    identities: tuple[bytes, ...]
    standing: bytes
    """Its status and version, as JSON for ``order``."""
    status: str
    likely: bytes = b""
    """Its id in an export that names no server, with its identifiers, code and day."""
    local: bytes = b""
    """That id alone, which another export may give to something else."""
    moment: bytes = b""
    """Of a result: its code and the minute of its sample."""
    nameless: bytes = b""
    """A row for what has neither ``content`` nor ``identities``; only its container uses it."""
    has_address: bool = False
    parts: tuple[str, ...] = ()
    """Of a report or document: the references to its parts."""
    contents: Contents | None = None
    """The records that it has from now on, once ``WayBack.with_contents`` has found them."""

    @property
    def is_correction(self) -> bool:
        """Whether its status says that it replaces an earlier version."""
        return self.status in ("amended", "corrected", *_ENDED)

    @property
    def is_ended(self) -> bool:
        """Whether its status takes it back."""
        return self.status in _ENDED


class Withdrawals(Redacted, kw_only=True):
    """What goes with a change of reports and documents."""

    drafts: tuple[Draft, ...] = ()
    rows: tuple[ImportJournalRow, ...] = ()
    """For the journal, in the same commit."""


class Earlier(Redacted, kw_only=True):
    """A resource that was written before."""

    first: bytes
    """The transaction that names it."""
    newest: bytes
    is_current: bool = True
    """Whether what came now adds nothing: it is known, or older."""


class WayBack:
    """Recognises what was written about referred patients."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))

    def is_referred(self, patient: bytes) -> bool:
        """Whether a referral takes this facility's records of ``patient`` back."""
        return bool(self._node.opener.lent_records.way_back(patient))

    async def said(
        self,
        patient: bytes,
        resource: Resource,
        address: str = "",
        *,
        also: Sequence[Any] = (),
        by_id: bool = False,
    ) -> Said:
        """``address`` is the resource's name at its own server, if that is known everywhere.

        A Composition is ``also`` known by the Identifiers of its Bundle. With ``by_id``, the
        resource's id is one that its sender keeps.
        """
        local = f"{resource.type}/{resource.id}".encode() if by_id and resource.id else b""
        return await self._node.desk.by_size(
            len(resource.raw), self._said, patient, resource, address, also, local
        )

    def _said(
        self, patient: bytes, resource: Resource, address: str, also: Sequence[Any], local: bytes
    ) -> Said:
        members, row = parse_json(resource.raw, resource.type), self._journal.sent_row
        thing = next((members[name] for name in THINGS if name in members), None)
        codes = [
            each.get("code")
            for one in json_objects([thing])
            for each in json_objects(one.get("coding"))
        ]
        what = encode_json([resource.type, codes or thing, occurred_day(members)])
        numbers = [each for each in json_objects(members.get("identifier")) if each.get("value")]
        names = [what + encode_json([each.get("system"), each["value"]]) for each in numbers]
        if len(names) > 1:  # a sample's number beside the result's own
            names = [b"".join(sorted(names))]
        if resource.type == DOCUMENT:  # its date is that of its last change
            names = [encode_json([e.get("system"), e["value"]]) for e in _numbers_of(members, also)]
        likely = local and row(patient, b"likely", local, what, *names)
        tags = json_objects(members.get("meta", {}).get("tag"))
        chosen = (str(e.get("code")) for e in tags if str(e.get("system")).startswith(CHOSEN))
        if address := address or next((f"{resource.type}/{each}" for each in chosen), ""):
            names = [address.encode(), *names]
        is_single = names or (occurred_day(members) and resource.type not in _REPEATED)
        content = {name: _bare(name, each) for name, each in members.items() if name not in _UNSAID}
        meta = {
            k: v for k, v in members.get("meta", {}).items() if k in ("lastUpdated", "versionId")
        }
        status = members.get("docStatus", members.get("status"))
        says = row(patient, b"says", encode_json(content))
        is_timed = resource.type == "Observation" and "T" in text_or_empty(
            members.get(_OF_A_SAMPLE[0])
        )
        sample = [members.get(each) for each in _OF_A_SAMPLE]
        return Said(
            type=resource.type,
            patient=patient,
            content=says if is_single else local and row(patient, b"says", says, local),
            identities=tuple(row(patient, b"is", name) for name in names),
            standing=encode_json({"status": status, "meta": meta}),
            status=text_or_empty(status),
            likely=likely,
            local=local and row(patient, b"id", local),
            moment=row(patient, b"at", what, encode_json(sample)) if is_timed else b"",
            nameless=b"" if is_single else row(patient, b"part", says),
            has_address=bool(address),
            parts=tuple(parts_named(resource.type, members)),
        )

    # --- versions -----------------------------------------------------------------------------

    def earlier(self, said: Said, *, is_change: bool = True) -> Earlier | None:
        """What the resource is a copy of, or a version. Only a copy counts unless ``is_change``."""
        sent = self._journal.sent
        copy = sent(said.content) if said.content else b""
        guess = said.moment if said.is_correction and not (said.identities or said.local) else b""
        keys = (*said.identities, said.content, said.likely, guess) if is_change else ()
        return self.earlier_as(said, next(filter(None, map(sent, filter(None, keys))), copy))

    def earlier_as(self, said: Said, first: bytes) -> Earlier | None:
        """Find the stored version of a FHIR resource that is being imported again.

        ``first`` is the id of its first version.
        """
        sent = self._journal.sent
        if not (head := sent(self._head(said.patient, said.type, first)) if first else b""):
            return None
        newest, is_known = head[:32], bool(said.content) and sent(said.content) == first
        content, current = msgspec.msgpack.decode(head[32:])
        newer = order(said.standing, current)
        is_current = newer < 0 or (is_known and (newer == 0 or content == said.content))
        if self.is_gone(said.patient, first):
            return Earlier(first=first, newest=newest) if is_current or said.is_ended else None
        return Earlier(first=first, newest=newest, is_current=is_current)

    def is_unsure(self, said: Said) -> bool:
        """Of what has no ``earlier``: whether an export gave its id to another code or day."""
        first = self._journal.sent(said.local) if said.local else b""
        return bool(first) and not self.is_gone(said.patient, first)

    def written(self, patient: bytes, kind: str, first: bytes) -> Earlier | None:
        """The resource of this type that the transaction ``first`` names, if it is remembered."""
        head = self._journal.sent(self._head(patient, kind, first))
        return Earlier(first=first, newest=head[:32]) if head else None

    def is_noted(self, patient: bytes, first: bytes) -> bool:
        """Whether the import journal records how a resource was matched to its patient.

        Versions before 0.6.0 did not record that.
        """
        return bool(self._journal.sent(self._journal.sent_row(patient, b"noted", first)))

    def rows(self, said: Said, record: bytes, first: bytes = b"") -> list[ImportJournalRow]:
        """What the journal stores with ``record``, which is a version of ``first`` or new."""
        name, patient = first or record, said.patient
        head = record + msgspec.msgpack.encode((said.content, said.standing))
        keys = [said.content, *said.identities, self._key(said)]
        keys += () if said.has_address else (said.likely, said.local)
        rows: list[ImportJournalRow] = [(key, name) for key in dict.fromkeys(keys) if key]
        if said.moment:
            is_only = self._journal.sent(said.moment) in (b"", name)
            rows.append((said.moment, name if is_only else _SEVERAL))
        if said.contents is not None:
            rows.append(self._containers(patient).row(name, record, said.contents))
        if first:
            rows.append((self._containers(patient).gone_row(first), None))
        else:
            rows.append((self._journal.sent_row(patient, b"noted", record), record))
        return [*rows, (self._head(patient, said.type, name), head)]

    def follow(self, patient: bytes, old: bytes, new: bytes) -> None:
        """Let later versions replace ``new``, which a person here has put in ``old``'s place."""
        disk = self._node.desk.disk
        for name, value in list(JOURNAL.rows(disk, b"b" + patient)):
            if len(value) > ID_BYTES and value.startswith(old):
                JOURNAL.put(disk, b"b" + patient + name, new + value[ID_BYTES:])

    # --- reports and documents ----------------------------------------------------------------

    def is_gone(self, patient: bytes, first: bytes) -> bool:
        """Whether a resource was deleted, or withdrawn with its report or document."""
        return self._containers(patient).is_gone(first)

    def gone_row(self, patient: bytes, first: bytes) -> ImportJournalRow:
        """Build the import log's database row that marks an imported FHIR resource as removed."""
        return self._containers(patient).gone_row(first), first

    def with_contents(
        self,
        said: Said,
        first: bytes,
        find: Callable[[str], Said | bytes | str] = str,
        *,
        is_whole: bool = True,
    ) -> Said:
        """A new version of ``first``, or a new resource, with the records that it has.

        ``find`` gives for a reference what is new beside it, or a record's first transaction, or
        else its full spelling. Where it is not sure that a part was dropped, the part is kept.
        """
        if not (said.parts or first):
            return said
        held, is_document = self._containers(said.patient), said.type == DOCUMENT
        before, found = held.of(first), [find(each) for each in said.parts if each]
        if not (said.parts or before.has):
            return said
        if said.is_ended and is_whole:
            return replace(said, contents=Contents(is_document))
        has = [self._part(said.patient, each) for each in found]
        brought = [part for part, e in zip(has, found, strict=True) if isinstance(e, Said)]
        is_whole &= all(said.parts) and (is_document or (bool(has) and said.status not in _ADDING))
        is_open = any(len(each) > 1 and not held.first(each) for each in has)
        now = held.firsts(has)
        kept = (each for each in before.has if not is_whole or (is_open and len(each) == 1))
        has = list(dict.fromkeys((*has, *(each for each in kept if held.first(each) not in now))))
        now = held.firsts(has)
        own = [*brought, *(e for e in before.own if held.first(e) in now)] if is_document else has
        return replace(said, contents=Contents(is_document, tuple(has), tuple(own)))

    async def withdrawals(
        self, patient: bytes, written: Iterable[tuple[bytes, Said]], deleted: Sequence[bytes] = ()
    ) -> Withdrawals:
        """What goes when these versions, each with its first transaction if it has one, are
        written and those resources are ``deleted``. Raises ``Denied`` for another's order.
        """
        node, held, written = self._node, self._containers(patient), list(written)
        changed = dict.fromkeys(deleted, Contents())
        for number, (first, said) in enumerate(written):
            if said.contents is not None:
                changed[first or number.to_bytes(4)] = said.contents
        spared = {*deleted, *(first for first, _ in written)}
        gone = {e: [*self._entries_to_retract(patient, e)] for e in held.let_go(changed, spared)}
        if records := [record for some in gone.values() for record in some]:
            await node.patients._must_have_role(patient, records)
        return Withdrawals(
            drafts=tuple(retraction(node, each, patient, reason=_LET_GO) for each in records),
            rows=tuple((held.gone_row(e), e) for e in (*deleted, *filter(gone.get, gone))),
        )

    def _entries_to_retract(self, patient: bytes, first: bytes) -> Iterator[bytes]:
        """The transactions to retract, if this device wrote a resource and has not ended it."""
        heads = (self._journal.sent(self._head(patient, kind, first)) for kind in resource_types())
        if not (head := next(filter(None, heads), b"")):
            return
        state, current = self._node.state(), msgspec.msgpack.decode(head[ID_BYTES:])[1]
        if msgspec.json.decode(current)["status"] in _ENDED:
            return
        if returned_entry(self._node, head[:ID_BYTES]):
            yield head[:ID_BYTES]
        else:
            rows = ((each, record_row(state, each)) for each in all_record_versions(state, first))
            yield from (each for each, row in rows if row and not row.retracted)

    def _part(self, patient: bytes, found: Said | bytes | str) -> Part:
        if not isinstance(found, str):
            return (self._key(found) if isinstance(found, Said) else found,)
        pointer = parse_fhir_reference(found)
        if pointer and not pointer.base and re.fullmatch("[0-9a-f]{64}", pointer.id):
            return (bytes.fromhex(pointer.id),)
        return tuple(self._journal.sent_row(patient, e, found.encode()) for e in (b"is", b"id"))

    def _key(self, said: Said) -> bytes:
        """A row that leads to a resource once it is written."""
        return next(filter(None, (*said.identities, said.content)), said.nameless)

    def _containers(self, patient: bytes) -> Containers:
        return Containers(self._node.desk.disk, self._journal, patient)

    # --- writing ------------------------------------------------------------------------------

    async def write(
        self,
        resource: Resource,
        said: Said,
        earlier: Earlier | None,
        *,
        leaving: Withdrawals | None = None,
        noted: Callable[[bytes], Iterable[ImportJournalRow]] = lambda _: (),
    ) -> Receipt:
        """Write one resource, in the place of ``earlier`` or as a new one.

        The same commit has what is ``leaving`` another record, and the rows ``noted`` for its id.
        """
        node, patient, first = self._node, said.patient, earlier.first if earlier else b""
        back = b"" if earlier else node.opener.lent_records.way_back(patient)
        [resource] = await decide_categories(node, patient, [resource], goes_back=back)
        said = self.with_contents(said, first)
        along = await self.withdrawals(patient, [(first, said)])
        if leaving:
            along = Withdrawals(
                drafts=leaving.drafts + along.drafts, rows=leaving.rows + along.rows
            )
        at = len(along.drafts)
        if earlier:
            old = as_refiled(node, earlier.newest)
            new = await sealed_ahead(node, old, resource, patient)
            drafts = amendment(
                node, old, resource, patient, reason=CORRECTED, before=at, sealed=new
            )
        elif referral := self._referral_for(patient, resource):
            ahead = await sealed_result(node, patient, referral, resource)
            drafts = result_drafts(node, patient, referral, resource, before=at, ahead=ahead)
        else:
            seal = record_sealer(node, patient)
            sealed = await node.desk.by_size(len(resource.raw), seal, resource)
            drafts = record_drafts(sealed, patient, node.patients._refs(patient), before=at)
        receipts = await node.submit_drafts(
            [*along.drafts, *drafts],
            local=lambda ids: [*along.rows, *self.rows(said, ids[-1], first), *noted(ids[-1])],
        )
        return receipts[-1]

    def _referral_for(self, patient: bytes, resource: Resource) -> bytes:
        """The referral that takes a new resource back. A death counts only from there."""
        if recorded_death(resource.raw):
            return self._node.opener.lent_records.way_back(patient)
        return referral_for_return(self._node, patient, resource.category)

    async def announce_death(self, patient: bytes, person: bytes) -> Receipt | None:
        """Write it as a finding if the FHIR Patient ``person``, which is not kept, tells a death.

        A referred patient's details are the village's, and would not change.
        """
        if b'"deceased' not in person or not self.is_referred(patient):
            return None
        node = self._node
        members = await node.desk.by_size(len(person), parse_json, person, "Patient")
        if not death_of(members):
            return None
        with reads_to("select"):
            known = await node.people.known(patient) or b"{}"
        if death_of(await node.desk.by_size(len(known), parse_json, known, "Patient")):
            return None
        finding = death_finding(text_or_empty(members.get("deceasedDateTime")))
        finding["subject"] = {"reference": f"Patient/{patient.hex()}"}
        resource = read_resource(encode_json(finding))
        said = await self.said(patient, resource, "urn:p2pmed:death")
        earlier = self.earlier(said)
        if earlier and earlier.is_current:
            return None
        sent = b"" if earlier else sent_person(members, patient)

        def noted(record: bytes) -> list[ImportJournalRow]:
            filed = FiledRecord(first=record, type=resource.type, person=sent)
            return filed_rows(node, [(patient, filed)] if sent else [])

        return await self.write(resource, said, earlier, noted=noted)

    def _head(self, patient: bytes, kind: str, first: bytes) -> bytes:
        return self._journal.sent_row(patient, b"head", kind.encode(), first)


def _numbers_of(document: Mapping[str, Any], also: Sequence[Any]) -> list[dict[str, Any]]:
    """The Identifiers of a Composition, and of those that it says it replaces."""
    replaced = (e for e in json_objects(document.get("relatesTo")) if e.get("code") == "replaces")
    every = [document.get("identifier"), *also, *(e.get("targetIdentifier") for e in replaced)]
    return [each for each in json_objects(every) if each.get("value")]


def _bare(name: str, value: Any) -> Any:
    """A member without the spelling of its references to the patient and to parts of a report."""
    if isinstance(value, list):
        return [_bare(name, each) for each in value]
    if not isinstance(value, dict):
        return value
    if name in ("subject", "patient", "for") or (name in _LINKS and "reference" in value):
        return {}
    return {key: _bare(key, each) for key, each in value.items()}


def lasting_id(patient: bytes, resource: Resource, address: str) -> str:
    """A UUID by which other resources find this one without the Bundle that they came in."""
    own = resource.id or ""
    name = address or resource.raw.decode()
    return own if is_uuid(own) else str(uuid5(NAMESPACE_URL, f"{patient.hex()} {name}"))


def self_contained(
    resource: Resource,
    patient: bytes,
    name: str,
    led: Mapping[str, str],
    *,
    is_imported: bool = False,
) -> Resource:
    """A resource with the id ``name``, its patient's pseudonym, and its references as in ``led``.

    A referral's key seals only FHIR, so the frame that names a Bundle's entries cannot go along.
    What ``is_imported`` names the patient by a UUID, as reports tell imports by that.
    """
    whose = f"urn:uuid:{UUID(bytes=patient)}" if is_imported else f"Patient/{patient.hex()}"
    members = about(
        parse_json(led_to(resource.raw, led) if led else resource.raw, resource.type), whose
    )
    raw = encode_json({**members, "id": name})
    return replace(resource, raw=raw, id=name, patient=resource.patient and whose)


def lacks_keys(node: Records, patient: bytes, resources: Sequence[Resource]) -> bool:
    """Whether one of a Bundle's resources, or its frame, would need the referral's key."""
    categories = {Category.GENERAL, *(each.category for each in resources)}
    return any(referral_for_return(node, patient, each) for each in categories)
