"""Whom a resource is about, and when an import refuses rather than guess."""

from __future__ import annotations

import gzip
import json
from typing import Any

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.resources import join_bundle
from p2pmed.medical.patient.importing.documents import Document, read_document
from p2pmed.medical.patient.importing.file_record import FileName, file_record, read_file_record

A, B, KNOWN = b"a" * 16, b"b" * 16, b"k" * 16


def _patient(name_: str, **more: Any) -> dict[str, Any]:
    return {"resourceType": "Patient", "id": name_, **more}


def _about(reference: str | None, kind: str = "Observation") -> dict[str, Any]:
    subject = {} if reference is None else {"subject": {"reference": reference}}
    needed = {"status": "final", "code": {"text": "seen"}} if kind == "Observation" else {}
    return {"resourceType": kind, **needed, **subject}


def _bundle(*resources: dict[str, Any], urls: tuple[str | None, ...] = ()) -> Document:
    entries = [
        {"resource": resource, **({"fullUrl": url} if url else {})}
        for resource, url in zip(resources, urls or [None] * len(resources), strict=True)
    ]
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    return read_document(json.dumps(bundle).encode())


def _outside(document: Document) -> list[str]:
    return [one.name or "|".join(one.numbers) for one in document.outside()]


@pytest.mark.parametrize(
    ("reference", "whose"),
    [
        ("Patient/p", A),
        ("Patient/p/_history/3", A),
        ("urn:uuid:1", A),
        (None, A),
        ("#contained", None),
        ("Group/g", None),
        ("Location/well-3", None),
        ("urn:uuid:2", None),
    ],
)
def test_the_only_patient_has_what_names_her_or_nobody(
    reference: str | None, whose: bytes | None
) -> None:
    """A well, a household, a device and a donor are not the patient at hand."""
    document = _bundle(
        _patient("p"),
        _about(reference),
        {"resourceType": "Device"},
        urls=("urn:uuid:1", None, "urn:uuid:2"),
    )
    assert not document.outside()
    device = None if reference == "urn:uuid:2" else A
    assert document.subjects({0: A}, {}) == [A, whose, device]


def test_a_well_goes_with_its_sample() -> None:
    """What a result of somebody or something else is about is no more the patient's."""
    well, ward = ({"resourceType": "Location", "id": name} for name in ("well", "ward"))
    document = _bundle(_patient("p"), _about("Location/well"), well, ward)
    assert document.subjects({0: A}, {}) == [A, None, None, A]


@pytest.mark.parametrize(
    ("subject", "whose"),
    [
        ({"display": "Wang Mei"}, A),
        ({"display": "the donor"}, None),
        ({"display": "B/O Wang Mei"}, None),
        ({"display": "Baby of Wang Mei", "identifier": {"value": "0001"}}, None),
        ({"display": "Wang Mei, twin 2", "identifier": {"system": "urn:x", "value": "7"}}, None),
        ({"display": "Wang Mei D/O Wang Li"}, A),
        ({"identifier": {"value": "0001"}}, A),
        ({"identifier": {"value": "0002"}}, None),
    ],
)
def test_a_subject_without_a_reference_is_the_only_patient_if_it_says_so(
    subject: Any, whose: bytes | None
) -> None:
    """Words, or a number that does not say whose numbers these are."""
    numbers = [{"value": "0001"}, {"system": "urn:x", "value": "7"}]
    wang = _patient("p", name=[{"text": "Wang Mei"}], identifier=numbers)
    document = _bundle(wang, {**_about(None), "subject": subject})
    assert document.subjects({0: A}, {}) == [A, whose]


def test_a_newborn_keeps_what_was_found_before_it_had_a_name() -> None:
    """The number is its own then, and the laboratory knows it as its mother's boy."""
    number = {"system": "urn:mrn", "value": "6946"}
    liam = _patient("p", name=[{"text": "Liam Smart"}], identifier=[number], birthDate="2026-03-02")
    subject = {"identifier": number, "display": "SMART, BABY BOY"}
    early = {**_about(None), "subject": subject, "effectiveDateTime": "2026-03-03"}
    assert _bundle(liam, early).subjects({0: A}, {}) == [A, A]
    assert _bundle({**liam, "birthDate": "1990"}, early).subjects({0: A}, {}) == [A, None]


def test_a_bundle_s_label_holds_for_what_says_nothing() -> None:
    """Unless one of its resources has it: then it is the sum of theirs."""
    wang, restricted = _patient("p"), {"security": [{"code": "R"}]}

    def categories(*resources: Any, **members: Any) -> list[str]:
        entry = [{"resource": resource} for resource in (*resources, wang, _about("Patient/p"))]
        bundle = {"resourceType": "Bundle", "type": "collection", **members, "entry": entry}
        return [r.category.value for r in read_document(json.dumps(bundle).encode()).resources]

    assert categories() == ["demographics", "general"]
    assert categories(meta=restricted) == ["demographics", "mental_health"]
    own = {**_about("Patient/p"), "meta": restricted}
    assert categories(own, meta=restricted) == ["mental_health", "demographics", "general"]


def test_a_reference_and_a_number_beside_it_must_agree() -> None:
    """A laboratory's slip: the reference leads to one patient, the card's number is another's."""
    number = {"system": "urn:cards", "value": "7"}
    seen = {**_about("Patient/p"), "subject": {"reference": "Patient/p", "identifier": number}}
    assert _bundle(_patient("p", identifier=[number]), seen).subjects({0: A}, {}) == [A, A]
    other = _patient("p", identifier=[{**number, "value": "8"}])
    with pytest.raises(InvalidTransaction, match=r"entry\[1\].resource.subject: its reference"):
        _bundle(other, seen).outside()


def test_with_two_patients_each_reference_decides_and_the_rest_is_nobodys() -> None:
    """What refers to no patient is in the directory, not at the first patient's."""
    document = _bundle(
        _about("Patient/q"), _patient("p"), _patient("q"), _about(None, "Practitioner")
    )
    assert document.subjects({1: A, 2: B}, {}) == [B, A, B, None]
    assert document.order == [1, 2, 0, 3]


def test_a_number_leads_to_its_patient() -> None:
    """A reference may be an identifier only; an unknown one is nobody's, and no other patient's."""
    number = {"system": "urn:cards", "value": "7"}
    seen = [
        {**_about(None), "subject": {"identifier": {**number, "value": value}}} for value in "78"
    ]
    document = _bundle(_patient("p"), _patient("q", identifier=[number]), *seen)
    assert document.subjects({0: A, 1: B}, {}) == [A, B, B, None]
    assert _outside(document) == ["urn:cards|8"]


@pytest.mark.parametrize(
    ("reference", "whose"),
    [
        ("Patient?identifier=urn:cards|7", B),
        ("Patient?identifier=urn%3Acards%7C7", B),
        ("Practitioner?identifier=urn:cards|7", None),
    ],
)
def test_a_transaction_may_search_for_its_patient(reference: str, whose: bytes | None) -> None:
    """A conditional reference, in clear or escaped, leads to the patient with that identifier."""
    number = {"system": "urn:cards", "value": "7"}
    document = _bundle(_patient("p"), _patient("q", identifier=[number]), _about(reference))
    assert document.outside() == []
    assert document.subjects({0: A, 1: B}, {}) == [A, B, whose]


def test_each_server_has_a_patient_of_its_own() -> None:
    """Both are called Patient/1: a relative reference means the one of the entry's own server, and
    nobody at another; a Patient without an id is named by its URL.
    """
    a, b = "https://a.org/", "https://b.org/"
    nameless = {"resourceType": "Patient"}
    document = _bundle(
        _patient("1"),
        _patient("1", gender="male"),
        nameless,
        *(_about(reference) for reference in ("Patient/1", "Patient/1", f"{a}Patient/1")),
        _about("Patient/2"),
        urls=(
            *(f"{server}Patient/{name}" for server, name in ((a, 1), (b, 1), (b, 2))),
            *(f"{server}Observation/{name}" for server, name in ((a, 1), (b, 1), (b, 2), (a, 4))),
        ),
    )
    c = b"c" * 16
    assert _outside(document) == [f"{a}Patient/2"]
    assert document.subjects({0: A, 1: B, 2: c}, {}) == [A, B, c, A, B, A, None]


def test_what_is_wrong_in_lines_is_named_by_its_line() -> None:
    """Who looks for it in a long file counts lines, not entries."""
    lines = [b"", *(json.dumps(each).encode() for each in (_patient("p"), _about("Patient/x")))]
    document = read_document(b"\n".join(lines))
    assert [document.where(one) for one in document.outside()] == ["line[3].subject"]
    with pytest.raises(InvalidTransaction, match=r"line\[4\].id: two patients"):
        read_document(b"\n".join([*lines, json.dumps(_patient("p", gender="male")).encode()]))


def test_a_patient_may_come_again_with_each_page() -> None:
    """Pages of a search put together: a copy is the same person, anything else is refused."""
    page = (_patient("p"), _about("Patient/p"))
    assert [person.first for person in _bundle(*page, *page).persons] == [0, 0]
    with pytest.raises(InvalidTransaction, match=r"entry\[2\].resource.id: two patients"):
        _bundle(*page, _patient("p", gender="male"))


def test_a_number_that_two_patients_share_leads_to_neither() -> None:
    """A family's insurance number: whose visit it was is not guessed."""
    family = [{"system": "urn:family", "value": "7"}]
    seen = {**_about(None), "subject": {"identifier": family[0]}}
    searched = _about("Patient?identifier=urn:family|7")
    people = (_patient("p", identifier=family), _patient("q", identifier=family))
    assert _bundle(*people, seen).subjects({0: A, 1: B}, {}) == [A, B, None]
    assert _outside(_bundle(*people, searched)) == ["urn:family|7"]


def test_a_patient_outside_the_document_must_be_known() -> None:
    """The reference is handed out to be looked up, once; then it counts as the only patient's."""
    document = _bundle(_about("Patient/k"), _about("Patient/k"), _about(None, "Device"))
    (outside,) = document.outside()
    assert outside.name == "Patient/k"
    assert document.subjects({}, {outside.key: KNOWN}) == [KNOWN, KNOWN, KNOWN]
    unknown = _bundle(_patient("p"), _about("urn:uuid:not-here"), _about("http://h/Patient/x"))
    assert _outside(unknown) == ["urn:uuid:not-here", "http://h/Patient/x"]


def test_lines_of_somebody_unknown_can_be_left_out() -> None:
    """The others go in, and the file comes back without these."""
    lines = [json.dumps(one) for one in (_patient("p"), _about("Patient/x"), _about("Patient/p"))]
    document = read_document("\n".join(lines).encode())
    rest = document.without(document.outside(), ["line[2]: who is that?"])
    assert rest is not None
    assert rest.bundle.faults == ("line[2]: who is that?",)
    assert rest.subjects({0: A}, {}) == [A, A]
    parts = [resource.raw for resource in rest.resources]
    assert join_bundle(rest.bundle.skeleton().raw, parts).decode() == f"{lines[0]}\n\n{lines[2]}"
    assert _bundle(_about("Patient/x"), _patient("p")).without(document.outside(), []) is None


def test_without_any_patient_all_is_the_directorys() -> None:
    """Hospitals and practitioners."""
    document = _bundle(_about(None, "Organization"), _about(None, "Practitioner"))
    assert document.subjects({}, {}) == [None, None]


def test_only_an_address_a_uuid_or_a_number_with_its_system_means_somebody_everywhere() -> None:
    """Two hospitals both have a Patient/1 with the number 0001, and two a server on localhost."""
    uuid = "3f2a0c1e-0000-4000-8000-00000000000a"
    numbers = [{"system": "urn:card", "value": "7"}, {"value": "0001"}]
    (first,) = _bundle(_patient("1", identifier=numbers)).persons
    assert (first.names, first.bare, first.numbers) == ((), ("Patient/1",), ("urn:card|7",))
    for url, names in (
        ("https://a.org/Patient/1", ("https://a.org/Patient/1",)),
        ("http://localhost:8080/Patient/1", ()),
        ("urn:uuid:1", ()),
        (f"urn:uuid:{uuid}", (f"urn:uuid:{uuid}", f"Patient/{uuid}")),
    ):
        assert _bundle(_patient("1"), urls=(url,)).persons[0].names == names


def test_resources_of_search_results_within_a_batch_are_records_of_their_own() -> None:
    """The answer to a batch of reads: each resource is found, and the bytes come back."""
    found = {"resourceType": "Bundle", "type": "searchset", "entry": [
        {"fullUrl": "http://a.org/Observation/1", "resource": _about("Patient/p")}]}  # fmt: skip
    batch = {"resourceType": "Bundle", "type": "batch-response", "entry": [
        {"resource": _patient("p")}, {"resource": found}]}  # fmt: skip
    everything = {"resourceType": "Parameters", "parameter": [{"name": "a", "resource": batch}]}
    for members in (batch, everything):
        raw = json.dumps(members).encode()
        document = read_document(raw)
        assert [resource.type for resource in document.resources] == ["Patient", "Observation"]
        assert document.subjects({0: A}, {}) == [A, A]
        parts = [resource.raw for resource in document.resources]
        assert join_bundle(document.bundle.skeleton().raw, parts) == raw


@pytest.mark.parametrize(
    ("raw", "hint"),
    [
        (gzip.compress(b"{}", mtime=0), "it is packed: name it .json.gz"),
        ('{"resourceType": "Müller"}'.encode("latin-1"), "save the file as UTF-8"),
        (b'<Patient xmlns="http://hl7.org/fhir"/>', "XML is not taken: convert it to JSON"),
    ],
)
def test_what_else_a_file_may_be_is_said(raw: bytes, hint: str) -> None:
    """Who sees *not JSON* learns what to do about it."""
    with pytest.raises(InvalidTransaction, match="not JSON") as caught:
        read_document(raw)
    assert caught.value.hint == hint


def test_a_single_resource_is_a_bundle_of_one() -> None:
    """Its bytes are the whole document, spaces around it included."""
    raw = b' {"resourceType": "Patient", "id": "p"}\n'
    document = read_document(raw)
    assert [resource.raw for resource in document.resources] == [raw]
    assert document.bundle.pieces == ("", "")


@pytest.mark.parametrize(
    ("raw", "complaint"),
    [
        (b"", "the file is empty"),
        (b" \n", "the file is empty"),
        (b"not json", "not JSON"),
        (b"[]", "expected an object"),
        (b"{}", "resourceType: missing"),
        (b'{"resourceType": 5}', "resourceType: expected a text"),
        (b'{"resourceType": "Spell"}', "resourceType: not a resource type"),
        (b'{"resourceType": "Bundle", "entry": {}}', "entry: expected a list"),
        (b'{"resourceType": "Bundle", "entry": [{"fullUrl": 5}]}', r"entry\[0\].fullUrl"),
        (
            b'{"resourceType":"Bundle","entry":[{"resource":{"resourceType":"Patient","id":5}}]}',
            r"entry\[0\].resource.id",
        ),
        (
            b'{"resourceType":"Bundle","entry":[{"resource":{"resourceType":"Patient",'
            b'"identifier":"x"}}]}',
            r"entry\[0\].resource.identifier",
        ),
        (b'{"resourceType": "Patient", "birthDate": "2001", "birthDate": "2002"}', "twice"),
    ],
)
def test_rubbish_is_refused_with_the_field(raw: bytes, complaint: str) -> None:
    """The path of what is wrong, never its contents."""
    with pytest.raises(InvalidTransaction, match=complaint):
        read_document(raw)


def test_two_patients_of_one_id_are_refused() -> None:
    """Nobody could say which of them a reference means."""
    with pytest.raises(InvalidTransaction, match="same id"):
        _bundle(_patient("p", gender="male"), _patient("p", gender="female"))


def test_a_history_holds_versions_of_one_person() -> None:
    """The newest version is the person's; the others are records of the same one."""
    entries = [{"resource": _patient("p", gender=gender)} for gender in ("male", "unknown")]
    entries.append({"resource": _about("Patient/p/_history/1")})
    bundle = {"resourceType": "Bundle", "type": "history", "entry": entries}
    document = read_document(json.dumps(bundle).encode())
    assert [person.first for person in document.persons] == [0, 0]
    assert document.subjects({0: A, 1: A}, {}) == [A, A, A]


@pytest.mark.parametrize(
    "raw",
    [
        '{"resourceType":"Patient","id":"p"}\n{"resourceType":"Patient","id":"q"}\r\n\n  ',
        '\n {"resourceType":"Patient","id":"p"} \n\t{"resourceType":"Patient","id":"q"}',
        '\ufeff{"resourceType":"Patient","id":"p"}\n{"resourceType":"Patient","id":"q"}',
        '\ufeff{"resourceType":"Patient","id":"p"}',
        '\ufeff\n{"resourceType":"Bundle","type":"batch"}',
    ],
)
def test_lines_and_byte_order_marks_come_back_as_they_came(raw: str) -> None:
    """NDJSON, as servers export in bulk, and files that an editor on Windows has saved."""
    document = read_document(raw.encode())
    assert len(document.resources) == len(document.persons) == raw.count("Patient")
    parts = [resource.raw for resource in document.resources]
    assert join_bundle(document.bundle.skeleton().raw, parts) == raw.encode()


def test_a_wrong_line_costs_itself_and_is_named() -> None:
    """By its number in the file, with the field; the first may be the odd one."""
    raw = b'{"resourceType":"Patient"\n\n{"resourceType":"Patient","gender":"?"}\n'
    document = read_document(raw + b'{"resourceType":"Patient"}')
    first, second = document.bundle.faults
    assert first.startswith("line[1]: not JSON")
    assert second.startswith("line[3].gender: not one of its codes")
    assert len(document.persons) == 1
    with pytest.raises(InvalidTransaction, match=r"line\[1\].*; line\[3\].gender: not one of"):
        read_document(raw + b'{"resourceType":"Patient","gender":"?"}')


WRONG = {"resourceType": "Observation", "status": "final", "code": {}}


@pytest.mark.parametrize("indent", [None, 2])
@pytest.mark.parametrize(
    "entries",
    [
        [{"resource": WRONG}, {"fullUrl": "urn:uuid:1", "resource": _patient("p")}],
        [{"resource": _patient("p")}, {"resource": WRONG, "fullUrl": "urn:uuid:2"}],
        [{"fullUrl": "urn:uuid:2", "resource": WRONG}, {"resource": _patient("p")}],
        [{"resource": WRONG}, {"resource": _patient("p")}, {"resource": WRONG}],
        [{"resource": _patient("p")}, {"resource": WRONG}, {"resource": _about("Patient/p")}],
    ],
)
def test_a_wrong_resource_costs_itself(entries: list[dict[str, Any]], indent: int | None) -> None:
    """Not the bundle; what comes out again is a bundle without it, which can be taken in."""
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    raw = json.dumps(bundle, indent=indent).encode()
    document = read_document(raw, partly=True)
    places = [place for place, entry in enumerate(entries) if entry["resource"] is WRONG]
    assert [fault.partition(":")[0] for fault in document.bundle.faults] == [
        f"entry[{place}].resource.code" for place in places
    ]
    parts = [resource.raw for resource in document.resources]
    assert [json.loads(part) for part in parts] == [
        entry["resource"] for entry in entries if entry["resource"] is not WRONG
    ]
    again = read_document(join_bundle(document.bundle.skeleton().raw, parts))
    assert [resource.raw for resource in again.resources] == parts
    with pytest.raises(InvalidTransaction, match="code"):
        read_document(raw)


@pytest.mark.parametrize("kind", ["document", "history", "message"])
def test_what_is_one_statement_is_not_taken_in_part(kind: str) -> None:
    """A history without its newest version would tell the older one."""
    entries = [{"resource": _patient("p")}, {"resource": WRONG}]
    with pytest.raises(InvalidTransaction, match="code"):
        read_document(
            json.dumps({"resourceType": "Bundle", "type": kind, "entry": entries}).encode(),
            partly=True,
        )


def test_without_a_person_nobody_is_the_only_one() -> None:
    """What names nobody would be filed under whoever is left."""
    wrong, right = _patient("q", gender="?"), _patient("p")
    entries = [{"resource": each} for each in (wrong, right, _about(None))]
    bundle = {"resourceType": "Bundle", "type": "collection", "entry": entries}
    with pytest.raises(InvalidTransaction, match="gender"):
        read_document(json.dumps(bundle).encode(), partly=True)
    lines = "\n".join(json.dumps(entry["resource"]) for entry in entries)
    assert read_document(lines.encode()).subjects({0: A}, {}) == [A, None]
    lines = "\n".join(json.dumps(each) for each in (WRONG, right, _about(None)))
    assert read_document(lines.encode()).subjects({0: A}, {}) == [A, A]


def test_all_that_is_wrong_in_a_bundle_is_named_at_once() -> None:
    """A hospital repairs its file once."""
    with pytest.raises(InvalidTransaction, match=r"entry\[0\].*gender.*; entry\[2\].*birthDate"):
        _bundle(_patient("p", gender="?"), _patient("q"), _patient("r", birthDate="yesterday"))


def test_a_file_record_says_name_packing_and_skeleton() -> None:
    """There and back, and rubbish in it is refused."""
    file = FileName(name="north/p.json.gz", packed=True, skeleton=b"s" * 32)
    record = file_record(file)
    frozen = b'{"p2pmed":1,"name":"north/p.json.gz","packed":true,"skeleton":"' + b"73" * 32 + b'"}'
    assert (record.raw, record.type) == (frozen, "p2pmed/file")
    assert read_file_record(frozen) == file
    for raw in (
        b"{}",
        b'{"p2pmed":2,"name":"x","packed":false,"skeleton":"' + b"00" * 32 + b'"}',
        b'{"p2pmed":1,"name":"x","packed":false,"skeleton":"00"}',
        b'{"p2pmed":1,"name":"","packed":false,"skeleton":"' + b"00" * 32 + b'"}',
        b'{"p2pmed":1,"name":"x","packed":false,"skeleton":"zz"}',
    ):
        with pytest.raises(InvalidTransaction, match="file record"):
            read_file_record(raw)
