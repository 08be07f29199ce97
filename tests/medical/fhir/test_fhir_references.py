"""Where references lead within a document, by R4's rules for Bundles."""

from __future__ import annotations

import pytest

from p2pmed.medical.fhir.references import Links, Place, parse_fhir_reference, read_search

A, B = "http://a.example/fhir/", "http://b.example/fhir/"


def _place(url: str, name: str = "", *, within: int = 0) -> Place:
    kind, _, id_ = name.rpartition("/")
    return Place(url=url, type=kind or "Patient", id=id_, within=within)


@pytest.mark.parametrize(
    ("reference", "start", "found"),
    [
        ("Patient/23", 1, 0),
        ("Patient/23/_history/4", 1, 0),
        (f"{A}Patient/23", 2, 0),
        (f"{A}Patient/23/_history/4", 2, 0),
        # HL7's example: "nor does this one (FullUrl base is different)".
        ("Patient/23", 2, f"{B}Patient/23"),
        (f"{B}Patient/23", 1, f"{B}Patient/23"),
        ("urn:uuid:not-here", 1, "urn:uuid:not-here"),
    ],
)
def test_a_relative_reference_is_to_its_entry_s_own_server(
    reference: str, start: int, found: int | str
) -> None:
    """Two servers both have a Patient/23; what is not in the document is spelled in full."""
    places = [_place(f"{A}Patient/23", "Patient/23"), _place(f"{A}Observation/1")]
    assert Links([*places, _place(f"{B}Observation/14")]).find(reference, start) == found


def test_entries_without_a_url_are_from_the_document_s_only_server() -> None:
    """A batch's answer: the patient as it was read, beside a search result with full URLs."""
    places = [_place("", "Patient/f"), _place(f"{A}Observation/f", within=1)]
    assert Links(places).find("Patient/f", 1) == 0
    assert Links(places).find(f"{A}Patient/f", 1) == 0
    assert Links([*places, _place(f"{B}Observation/f")]).find("Patient/f", 1) == f"{A}Patient/f"


def test_where_a_document_does_not_say_its_server_a_person_can() -> None:
    """Lines of a bulk export have no URLs."""
    assert Links([_place("", "Observation/1")]).find("Patient/1", 0) == "Patient/1"
    assert Links([_place("", "Observation/1")], A).find("Patient/1", 0) == f"{A}Patient/1"


def test_a_document_in_a_search_result_has_names_of_its_own() -> None:
    """Two summaries that were stored: each calls its patient by the same name."""
    urn = "urn:uuid:1"
    places = [
        *(_place(urn, "Patient/p", within=1), _place("urn:uuid:2", within=1)),
        *(_place(urn, "Patient/p", within=2), _place("urn:uuid:2", within=2)),
        _place("urn:uuid:3"),
    ]
    links = Links(places)
    assert [links.find(urn, index) for index in (1, 3, 4)] == [0, 2, urn]


def test_references_are_read_with_and_without_a_server() -> None:
    """Type and id, what stands before them, and the number of a conditional reference."""
    pointer = parse_fhir_reference(f"{A}Patient/1/_history/3")
    assert pointer is not None
    assert (pointer.base, pointer.type, pointer.id, pointer.name) == (
        *(A, "Patient", "1"),
        f"{A}Patient/1",
    )
    assert parse_fhir_reference("urn:uuid:1") is None
    assert read_search("Patient?identifier=urn%3Acards%7C7") == ("Patient", "urn:cards|7")
    assert read_search("Patient?name=Wang") == ("Patient", "")
