"""What programs send that is not in the published samples: spellings, and rubbish."""

from __future__ import annotations

import pytest

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.epcis.documents import read_document
from p2pmed.medical.exchange.epcis.identifiers import box_of, canonical, pack_of, pack_uri, pattern
from p2pmed.medical.exchange.epcis.members import EpcisFieldError
from p2pmed.medical.exchange.epcis.rules import Location, packed, unpacked
from p2pmed.medical.exchange.epcis.subscription_request import read_schedule
from p2pmed.medical.exchange.epcis.times import epcis_time_text, parse_epcis_time

XML = b"""<?xml version="1.0"?>%s<e:EPCISDocument xmlns:e="urn:epcglobal:epcis:xsd:1"
schemaVersion="1.2" creationDate="2026-03-01T10:00:00Z"><EPCISBody><EventList>%s</EventList>
</EPCISBody></e:EPCISDocument>"""


@pytest.mark.parametrize(
    ("raw", "xml", "words"),
    [
        (b"", False, "JSON"),
        (b"\xff\xfe", False, "JSON"),
        (b"[]", False, "type"),
        (b"null", False, "type"),
        (b'{"type": ["ObjectEvent"], "eventTime": 1}', False, "type"),
        (b'{"a":' * 5_000 + b"1" + b"}" * 5_000, False, "deep|JSON"),
        (b"<a/>", True, "neither"),
        (b"<a", True, "line 1"),
        (XML % (b"<!DOCTYPE x [<!ENTITY y 'z'>]>", b""), True, "entities"),
        (XML % (b"", b"<QuantityEvent/>"), True, "QuantityEvent"),
        (
            XML % (b"", b"<ObjectEvent>%s</ObjectEvent>" % (b"<a>" * 9_000 + b"</a>" * 9_000)),
            True,
            "deep",
        ),
        (XML.replace(b"1.0", b'1.0" encoding="none') % (b"", b""), True, "XML"),
    ],
)
def test_rubbish_is_refused_in_words(raw: bytes, xml: bool, words: str) -> None:
    """Whatever it is, it raises nothing else."""
    with pytest.raises(EpcisFieldError, match=words):
        read_document(raw, xml=xml)


@pytest.mark.parametrize("number", [b"NaN", b"-Infinity"])
def test_what_json_cannot_say_is_no_number(number: bytes) -> None:
    """It would be kept, and could not be read again."""
    event = (
        b"<ObjectEvent><eventTime>2026-03-01T10:00:00Z</eventTime>"
        b"<eventTimeZoneOffset>+00:00</eventTimeZoneOffset><epcList/><action>OBSERVE</action>"
        b"<extension><quantityList><quantityElement><epcClass>urn:x:y</epcClass>"
        b"<quantity>%s</quantity></quantityElement></quantityList></extension></ObjectEvent>"
    )
    assert read_document(XML % (b"", event % b"5"), xml=True).faults == ()
    (fault,) = read_document(XML % (b"", event % number), xml=True).faults
    assert "quantity: not a number" in str(fault)


EVENT = b"""<ObjectEvent xmlns:%s="https://maker.example/">
<eventTime>2026-03-01T10:00:00Z</eventTime><eventTimeZoneOffset>+06:30</eventTimeZoneOffset>
<epcList><epc>urn:epc:id:sgtin:0614141.107346.1</epc></epcList><action>OBSERVE</action>
<bizStep>urn:epcglobal:cbv:bizstep:storing</bizStep>%s</ObjectEvent>"""


def test_an_event_has_one_id_under_any_prefix() -> None:
    """Also under one that is called like the scheme of an address; fields keep their order."""
    ids = set()
    for prefix in (b"maker", b"https", b"urn"):
        shelves = b"".join(b"<%s:shelf>%d</%s:shelf>" % (prefix, n, prefix) for n in (3, 1, 2))
        (event,) = read_document(XML % (b"", EVENT % (prefix, shelves)), xml=True).events
        assert event[f"{prefix.decode()}:shelf"] == ["3", "1", "2"]
        ids.add(event["eventID"])
    assert len(ids) == 1


def test_what_would_grow_in_memory_is_refused_with_its_bound() -> None:
    """Many short parts, lists within lists, and what is copied for each element."""
    default = b'<!DOCTYPE e [<!ATTLIST a b CDATA "c">]>'
    for raw, words in (
        (XML % (b"", b"<a/>" * 400_000), "400000 elements"),
        (XML % (b"", b"<EventList/>"), "too deep"),
        (XML % (b"", b'<a xmlns="%s"/>' % (b"x" * 257)), "256 characters"),
        (XML % (default, b""), "entities"),
        (XML % (b"", b"<ObjectEvent/>" * 2_001), "2000 events"),
        (b"[" + b"{}," * 500_000 + b"{}]", "1000000 values"),
    ):
        with pytest.raises(EpcisFieldError, match=words):
            read_document(raw, xml=raw.startswith(b"<"))


def test_one_pack_has_one_name() -> None:
    """In links of any shop, with short names, a lot beside the serial, and zeros left out."""
    name = "https://id.gs1.org/01/09506000134352/21/A%2F1"
    for spelling in (
        "urn:epc:id:sgtin:9506000.013435.A%2F1",
        "https://shop.example/a/gtin/9506000134352/lot/L1/ser/A%2F1?x=1#y",
        "http://id.gs1.org/01/09506000134352/22/2A/10/L1/21/A%2F1/",
    ):
        assert canonical(spelling) == name
    pack = pack_of(name)
    assert pack is not None
    assert (pack.gtin, pack.serial, pack_uri(pack.gtin, pack.serial)) == (
        "09506000134352",
        "A/1",
        name,
    )
    assert box_of("urn:epc:id:sscc:030001.41234567890") == "00403000112345678901"
    assert pattern("urn:epc:idpat:sgtin:9506000.*.*") == "https://id.gs1.org/01/?9506000*"
    for strange in ("urn:epc:id:sgtin:1.2.3", "urn:epc:id:sgtin", "https://x.example/01/12", "a"):
        assert canonical(strange) == strange


@pytest.mark.parametrize("gln", ["", "Ñ", "0614141000006", "061414100000", "061414100000५"])
def test_a_location_number_has_a_right_check_digit(gln: str) -> None:
    """Whatever was typed."""
    assert Location(gln="0614141000005").gln
    with pytest.raises(InvalidTransaction, match="gln"):
        Location(gln=gln)


def test_moments_of_any_year_and_zone() -> None:
    """A leap second is the next minute's first."""
    assert parse_epcis_time("2016-12-31T23:59:60Z") == parse_epcis_time("2017-01-01T00:00:00Z")
    assert parse_epcis_time("0000-01-01T00:00:00+23:59") is not None
    assert parse_epcis_time("2026-02-29T00:00:00Z") is None
    for text in (
        "0001-01-01T00:00:00.000Z",
        "9999-12-31T23:59:59.999Z",
        "0000-03-01T00:00:00.000Z",
    ):
        assert epcis_time_text(parse_epcis_time(text) or 0) == text


def test_what_is_kept_is_small_and_safe_to_open() -> None:
    """A few bytes that would fill the memory are no event."""
    assert unpacked(packed(b"{}")) == b"{}"
    assert unpacked(packed(bytes(50_000_000))) == b""
    assert unpacked(b"no") == b""


def test_a_schedule_names_the_next_moment() -> None:
    """Every morning at 1.05, and on Mondays at noon."""
    now = parse_epcis_time("2026-03-01T10:00:00Z") or 0  # a Sunday
    due = {
        "2026-03-02T01:05:00.000Z": {"hour": "1", "minute": "5"},
        "2026-03-02T12:00:00.000Z": {"dayOfWeek": "1", "hour": "12"},
        "2026-03-01T10:00:30.000Z": {"second": "30"},
        "2028-02-29T00:00:00.000Z": {"month": "2", "dayOfMonth": "29", "hour": "[0-5]"},
    }
    for moment, asked in due.items():
        assert epcis_time_text(read_schedule(asked).after(now) or 0) == moment
    assert read_schedule({"month": "2", "dayOfMonth": "30"}).after(now) is None
