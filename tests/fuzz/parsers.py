"""Parsers and evaluators of what people type and programs send, each with inputs of any size."""

from __future__ import annotations

import base64
import csv
import gzip
import io
import json
import math
import os
import tarfile
import warnings
import zlib
from collections.abc import Callable, Mapping
from contextlib import suppress
from copy import copy
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any, Final
from urllib.parse import parse_qsl

from multidict import MultiDict
from toy_bank import Bank
from toy_workbooks import ods, ods_cell, xls, xlsx, zipped

import p2pmed.medical
from p2pmed.aio.workbooks import table_file
from p2pmed.app.drives import parcel
from p2pmed.app.drives import questions as drive
from p2pmed.app.updates import release_archive
from p2pmed.app.web.event_ids import read_event_id
from p2pmed.cli.output import harmless
from p2pmed.county import gateway, store
from p2pmed.county.months import read_month
from p2pmed.engine import Instant
from p2pmed.errors import INPUT_ERRORS, ConfigError, P2pmedError
from p2pmed.functions import calendars, saved_tables, table_files, typed_dates, typed_numbers
from p2pmed.functions.arguments import read_values
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.identity.mailed_text import find_armoured
from p2pmed.identity.release import Release, version_order
from p2pmed.ledger.transaction import Envelope, open_entry, sign_entry
from p2pmed.medical.care.appointments.booking_lookup import parse_slip
from p2pmed.medical.care.certificates.papers import parse_certificate
from p2pmed.medical.care.forms import answer_parser, expressions, filled_form, questionnaire
from p2pmed.medical.care.forms.pages import add_time, answers_of
from p2pmed.medical.care.pathways.plan import read_plan
from p2pmed.medical.care.phones.phone_payloads import read_visit
from p2pmed.medical.care.prescriptions.sheet import parse_sheet
from p2pmed.medical.care.teaching.pictures import cleaned
from p2pmed.medical.care.teaching.service import _boxes
from p2pmed.medical.care.terminology import resources as terminology
from p2pmed.medical.care.terminology import work_loader
from p2pmed.medical.care.traditional.typed_formulas import read_diagnosis, read_ingredients
from p2pmed.medical.care.visits import privacy, typed_texts
from p2pmed.medical.care.visits.measurements import growth, number_checks
from p2pmed.medical.catalogue import name_spelling, typed_diagnosis
from p2pmed.medical.catalogue import shipped_catalogue as starter_catalogue
from p2pmed.medical.catalogue.choices import meaning_of
from p2pmed.medical.exchange.couriers.labels import Label, Reach
from p2pmed.medical.exchange.epcis import documents, query_language, rules
from p2pmed.medical.exchange.epcis import subscription_request as epcis_subscribing
from p2pmed.medical.exchange.fhir_files import sources
from p2pmed.medical.exchange.fhir_server.operations import read_parameters
from p2pmed.medical.exchange.fhir_server.path_patch import is_path_patch, path_patched
from p2pmed.medical.exchange.fhir_server.smart import read_launch
from p2pmed.medical.exchange.province import letters, spends
from p2pmed.medical.fhir.display import resource_description
from p2pmed.medical.fhir.json import gunzip_bounded, parse_json
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.fhir.rest import changes, patches, subscription_request
from p2pmed.medical.fhir.rest.outcomes import outcome_of
from p2pmed.medical.fhir.rest.search_parser import pairs_of, parse_search_pairs
from p2pmed.medical.fhir.secrecy import hinted_restriction, texts_in_file
from p2pmed.medical.functions import FOLDERS
from p2pmed.medical.insurance.fraud import table_file as fraud
from p2pmed.medical.insurance.payments.service import read_statements
from p2pmed.medical.insurance.payments.statements import CHARS_MAX
from p2pmed.medical.insurance.rebates.table_file import read_packs
from p2pmed.medical.oversight.cases.file import CASE_BYTES_MAX
from p2pmed.medical.oversight.reports import definitions, dhis2
from p2pmed.medical.oversight.reports.periods import period_named
from p2pmed.medical.pages import photos
from p2pmed.medical.patient.attachments import photographs, xrays
from p2pmed.medical.patient.chart.allergies import suspects_of
from p2pmed.medical.patient.importing.documents import read_document
from p2pmed.medical.patient.roster import lines as roster
from p2pmed.medical.record.names.anonymiser import Names
from p2pmed.medical.runtime.printing import bidi
from p2pmed.medical.runtime.proofs import evidence_page
from p2pmed.medical.supply.coldchain.loggers import FILE_CHARS_MAX, read_logger
from p2pmed.medical.supply.drugs.boxes import box_name
from p2pmed.medical.supply.drugs.codes import expiry_day, pack_readings
from p2pmed.medical.supply.drugs.questions import packs_apart
from p2pmed.medical.supply.medicines.earlier.old_orders import part_of
from p2pmed.medical.supply.medicines.order_figures import incomplete, planned
from p2pmed.medical.supply.medicines.order_reader import read_part
from p2pmed.medical.supply.medicines.wishes import Wish, read_line
from p2pmed.medical.supply.products.stability import read_bands
from p2pmed.medical.supply.products.table_file import read_products
from p2pmed.medical.supply.stockbook.quantities import read_quantity
from p2pmed.node.home import recovery_words
from p2pmed.node.joining.invitations import LABEL, read_invitation
from p2pmed.replica.county_sync.questions import signed_answers as county
from p2pmed.replica.transfer import bundle as bundles
from p2pmed.testing.clock import SimEntropy
from p2pmed.transport import pairing_protocol
from p2pmed.wire import cbor, codec
from p2pmed.wire.compressed_tables import PLAIN_BYTES_MAX
from p2pmed.wire.hashing import hash_bytes
from p2pmed.wire.keyboards import retyped
from p2pmed.wire.saved_text import decode_text_file
from p2pmed.wire.typed_codes import read_digits, read_hex

MIB: Final = 1024 * 1024
TYPED: Final = 4_096
"""Characters of an argument, unless it declares more."""
TODAY: Final = date(2027, 1, 1)
NETWORK: Final = bytes(range(32))
_CODE: Final = base64.b32encode(bytes(range(90))).decode()
_LETTERS: Final = str.maketrans("0123456789", "bcdfghjkmn")
BASE: Final = "http://127.0.0.1/fhir/"
FORMS: Final = Path(p2pmed.medical.__file__).parent / "care" / "forms" / "own"


@dataclass(frozen=True)
class Parser:
    """``grown(n)`` is an input of ``n`` parts; ``limit`` the most bytes that any door lets in."""

    read: Callable[[bytes], Any]
    grown: Callable[[int], bytes]
    limit: int
    usual: int = 10
    samples: tuple[bytes, ...] = ()
    is_typed: bool = False
    slower: int = 1
    """So many times fewer inputs are tried."""


def typed(read: Callable[[str], Any], *samples: str, limit: int = TYPED) -> Parser:
    """Of a line that somebody types or scans."""
    return Parser(
        read=lambda raw: read(_text(raw)),
        grown=lambda n: " ".join([samples[0]] * n).encode(),
        limit=limit,
        usual=1,
        samples=tuple(each.encode() for each in samples),
        is_typed=True,
    )


def _text(raw: bytes) -> str:
    return raw.decode("utf-8", "replace")


def _ordered(words: str) -> object:
    """The same words as the dose, the evening dose and the frequency of three products."""
    names = "Zinc 20 mg tablet", "Insulin 100 IU/ml injection", "Tea"
    wishes = (Wish(medicine=e, dose=words, evening=words, frequency=words, days=5) for e in names)
    read = (planned(read_part(part_of(wish), lambda name, unit: None)) for wish in wishes)
    return [(e.amounts, e.order.directions(), incomplete(e, is_known=True)) for e in read]


def _json(**members: Any) -> bytes:
    return json.dumps(members).encode()


def observation(n: int, patient: str = "1") -> bytes:
    part = {"code": {"text": "Pulse"}, "valueQuantity": {"value": 72, "unit": "/min"}}
    return _json(
        resourceType="Observation",
        status="final",
        code={"coding": [{"system": "http://loinc.org", "code": "8867-4"}], "text": "Pulse"},
        subject={"reference": f"Patient/{patient}"},
        effectiveDateTime="2026-03-12T10:00:00+06:30",
        component=[part] * n,
    )


def letter(n: int, patient: str = "1") -> bytes:
    data = base64.b64encode(b"The wound heals well. " * n).decode()
    return _json(
        resourceType="DocumentReference",
        status="current",
        subject={"reference": f"Patient/{patient}"},
        content=[{"attachment": {"contentType": "text/plain", "data": data}}],
    )


def bundle(n: int, kind: str = "transaction", patient: str = "1", parts: int = 2) -> bytes:
    entry = {"resource": json.loads(observation(parts, patient))}
    if kind == "transaction":
        entry["request"] = {"method": "POST", "url": "Observation"}
    return _json(resourceType="Bundle", type=kind, entry=[entry] * n)


def patients(n: int) -> bytes:
    """One on each line, as a bulk export has them."""
    names = ((f"p{at}", [{"family": str(at).translate(_LETTERS)}]) for at in range(n))
    return b"".join(
        _json(resourceType="Patient", id=each, name=name) + b"\n" for each, name in names
    )


def _bank(n: int) -> Bank:
    return Bank(lines=[(20_000 + at // 99, -150, "PM3F2A91B0C4") for at in range(n)])


def form(n: int) -> bytes:
    url = "http://hl7.org/fhir/uv/sdc/StructureDefinition/sdc-questionnaire-calculatedExpression"
    total = "%resource.item.where(linkId.startsWith('q')).answer.value.sum()"
    score = {"url": url, "valueExpression": {"language": "text/fhirpath", "expression": total}}
    items = [{"linkId": f"q{at}", "text": "How often?", "type": "integer"} for at in range(n)]
    last = {"linkId": "score", "text": "Score", "type": "integer", "extension": [score]}
    head = {"url": "urn:test:form", "title": "Long", "status": "active"}
    return _json(resourceType="Questionnaire", **head, item=[*items, last])


def _filled(raw: bytes) -> object:
    read = questionnaire.read_form(raw, "form")
    clock = answer_parser.Clock(TODAY, next(iter(calendars.Calendar)), "+06:30")
    answers = {each.link_id: "1" for each in read.items if each.link_id.startswith("q")}
    return filled_form.fill(read, answers, {}, clock).response()


def _calculated(text: str) -> object:
    focus = json.loads(observation(3))
    return expressions.calculate(text, focus, lambda name: [], "2027-01-01", expressions.Budget())


def pathway(n: int) -> bytes:
    steps = [
        {"id": f"s{at}", "title": "Pulse", "code": [{"text": "Pulse"}], "timingDuration": _DAYS}
        for at in range(n)
    ]
    return _json(resourceType="PlanDefinition", url="urn:test:plan", status="active", action=steps)


_DAYS: Final = {"value": 7, "unit": "d", "system": "http://unitsofmeasure.org", "code": "d"}


def code_system(n: int) -> bytes:
    concepts = [{"code": f"A{at}", "display": f"Illness number {at}"} for at in range(n)]
    head = {"url": "urn:test:codes", "status": "active", "content": "complete"}
    return _json(resourceType="CodeSystem", **head, concept=concepts)


def _archive(n: int) -> bytes:
    packed, raw = io.BytesIO(), code_system(n)
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in (("package", _json(name="a", version="1")), ("CodeSystem-a", raw)):
            member = tarfile.TarInfo(f"package/{name}.json")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return gzip.compress(packed.getvalue(), 0, mtime=0)


def _event(at: int) -> dict[str, Any]:
    return {
        "type": "ObjectEvent",
        "eventTime": "2026-03-12T10:00:00Z",
        "eventTimeZoneOffset": "+06:30",
        "epcList": [f"urn:epc:id:sgtin:0614141.107346.{at}"],
        "action": "OBSERVE",
        "bizStep": "inspecting",
    }


def epcis_json(n: int) -> bytes:
    context = {"@context": ["https://ref.gs1.org/standards/epcis/epcis-context.jsonld"]}
    head = {"type": "EPCISDocument", "schemaVersion": "2.0", "creationDate": "2026-03-12T10:00:00Z"}
    return _json(**context, **head, epcisBody={"eventList": [_event(at) for at in range(n)]})


def epcis_xml(n: int) -> bytes:
    """One event with many packs."""
    packs = "".join(f"<epc>urn:epc:id:sgtin:0614141.107346.{at}</epc>" for at in range(n))
    return (
        '<epcis:EPCISDocument xmlns:epcis="urn:epcglobal:epcis:xsd:2" schemaVersion="2.0" '
        'creationDate="2026-03-12T10:00:00Z"><EPCISBody><EventList><ObjectEvent>'
        "<eventTime>2026-03-12T10:00:00Z</eventTime><eventTimeZoneOffset>+06:30"
        f"</eventTimeZoneOffset><epcList>{packs}</epcList><action>OBSERVE</action>"
        "</ObjectEvent></EventList></EPCISBody></epcis:EPCISDocument>"
    ).encode()


def logger(n: int) -> bytes:
    times = (datetime(2025, 1, 1) + timedelta(minutes=5 * at) for at in range(n))
    return "".join(["time,°C\n", *(f"{each:%Y-%m-%d %H:%M},4.5\n" for each in times)]).encode()


def _gtin(at: int) -> str:
    digits = f"0950{at:09}"
    check = -sum(int(each) * (1 if i % 2 else 3) for i, each in enumerate(digits)) % 10
    return f"{digits}{check}"


def products(n: int) -> bytes:
    lines = (f"{_gtin(at)},Amoxicillin {at} mg,tablet,100,Example,\n" for at in range(n))
    return "".join(["gtin,name,unit,units,maker,keeping\n", *lines]).encode()


def _workbook(grown: Callable[[int], bytes], limit: int = saved_tables.TABLE_BYTES_MAX) -> Parser:
    """Each input starts a process."""
    return Parser(lambda raw: table_file(raw, "file").text, grown, limit, slower=30)


def _patch(n: int) -> bytes:
    steps = [{"op": "copy", "from": "/code", "path": "/component/0/code"}] * n
    return json.dumps([*steps, {"op": "test", "path": "/status", "value": "final"}]).encode()


def _operation(kind: str, path: str, **more: Mapping[str, Any]) -> dict[str, Any]:
    parts = {"type": {"valueCode": kind}, "path": {"valueString": path}, **more}
    return {"name": "operation", "part": [{"name": name, **each} for name, each in parts.items()]}


def _path_patch(n: int) -> bytes:
    """Each step makes longer the list that the next one looks through."""
    part = {"part": [{"name": "code", "valueCodeableConcept": {"text": "Rhythm"}}]}
    steps = (
        _operation("add", "Observation", name={"valueString": "component"}, value=part),
        _operation("delete", "Observation.component.where(code.text = 'none')"),
    )
    return _json(resourceType="Parameters", parameter=[steps[at % 2] for at in range(n)])


_PATH_STEPS: Final = (
    _operation("replace", "Observation.status", value={"valueCode": "amended"}),
    _operation("replace", "component[0].value.ofType(Quantity).value", value={"valueDecimal": 7}),
    _operation("insert", "code.coding", index={"valueInteger": 1}, value={"valueCoding": {}}),
    _operation("move", "component", source={"valueInteger": 1}, destination={"valueInteger": 0}),
    _operation("delete", "component.where(code.text.startsWith('P')).last().extension('urn:a')"),
    _operation("delete", "Observation.component.first()"),
)


def _path_patched(raw: bytes) -> object:
    patch = parse_json(raw, "document")
    return is_path_patch(patch) and path_patched(parse_json(observation(2), "Observation"), patch)


def _subscription(n: int) -> bytes:
    channel = {"type": "rest-hook", "endpoint": "http://127.0.0.1:9/", "header": ["A: b"] * n}
    wish = {"status": "requested", "reason": "lab", "criteria": "Observation?code=8867-4"}
    return _json(resourceType="Subscription", **wish, channel=channel)


def _visit_words(text: str) -> object:
    tested = meaning_of(starter_catalogue(), "test", text), typed_texts.is_suspected(text)
    shown = privacy.is_private(text), privacy.shown_danger(text)
    return tested, shown, meaning_of(starter_catalogue(), "diagnosis", text)


def _measured(text: str) -> object:
    names = ("upper", "temperature", "weight", "sugar")
    return number_checks.read_numbers(dict.fromkeys(names, text), months=400, last={})


def _dates(text: str) -> object:
    found = typed_dates.date_meanings(text), typed_dates.read_stamp(text), typed_dates.zone_s(text)
    return found, [calendars.typed_date(text, each, TODAY) for each in calendars.Calendar]


def _values(raw: bytes) -> Any:
    """A JSON value, as the doors read it."""
    return read_values(b'{"value": %s}' % raw).get("value")


def lines_of(example: str, n: int) -> bytes:
    """A table of about ``n`` lines: those of ``example`` again and again, under other names."""
    head, *rows = csv.reader(io.StringIO(example))
    written, times = io.StringIO(), range(max(1, n // len(rows)))
    csv.writer(written).writerows([head, *rows])
    for at in times[1:]:
        if head[0] == "gtin":
            csv.writer(written).writerows(
                [_gtin(at * len(rows) + i), *r[1:]] for i, r in enumerate(rows)
            )
        else:
            word = str(at).translate(_LETTERS)
            named = [number == 0 or name == "name" for number, name in enumerate(head)]
            csv.writer(written).writerows(
                [
                    word * (is_name and bool(cell)) + cell
                    for cell, is_name in zip(row, named, strict=False)
                ]
                for row in rows
            )
    return written.getvalue().encode()


def register(n: int) -> bytes:
    return lines_of("name,sex,birth date,phone,village\nHtun Aye,f,25/03/1980,0991555111,Mu\n", n)


def _register(raw: bytes) -> object:
    sheets, days = (
        roster.read_sheets(_text(raw), ImportChoices()),
        (calendars.Calendar.GREGORIAN, TODAY, TODAY),
    )
    return [roster.person_in(row, bytes(16), days).to_fhir() for _, row in sheets.lines()]


def _facts(n: int) -> bytes:
    rows = "beds,shan/mu,4,2026-01-01\nphone,ab,+95 991555111\naway,ab,,25/03/2026,26/03/2026\n"
    return f"fact,about,value,from,until\n{rows * n}".encode()


def _read_facts(raw: bytes) -> object:
    days: Any = SimpleNamespace(calendar=calendars.Calendar.GREGORIAN, this_day=lambda: 20_819)
    return fraud.facts_of(_text(raw), days, places={"shan/mu": "shan/mu"}, items={}, members={"ab"})


def _dhis2_values(n: int) -> list[dict[str, str]]:
    return [{"dataElement": f"a{at:010}", "value": "7"} for at in range(n)]


def _dhis2_answer(raw: bytes) -> object:
    answer, sent = dhis2.read_answer(raw), {"dataValues": _dhis2_values(len(raw) // 500 + 1)}
    return dhis2.conflicts_in(answer), dhis2.differing_in(answer, sent)


def _dhis2_ids(raw: bytes) -> object:
    ids = dhis2.read_ids(_text(raw))
    return [dhis2.value_set(ids, "202703", place, {}) for place in list(ids.places)[:1]]


def _grown_table(raw: bytes) -> object:
    with suppress(*INPUT_ERRORS):  # only the WHO's own numbers pass, and they may not ship
        return growth.read_table(_text(raw), "length")
    return None


def _growth(n: int) -> bytes:
    rows = (
        f"{1 + at % 2}\t{45 + at // 2 / 10:.1f}\t-0.35\t{2.4 + at / 90:.4f}\t0.09"
        for at in range(n)
    )
    return "\n".join(["sex\tlength\tl\tm\ts", *rows]).encode()


def photograph(n: int, kind: str = "PNG") -> bytes:
    """Of about ``n`` thousand pixels, with a square code in a corner; not packed."""
    import segno
    from PIL import Image

    code, written, side = io.BytesIO(), io.BytesIO(), 90 + math.isqrt(1_000 * n)
    segno.make_qr("P2PMED").save(code, kind="png", scale=max(2, side // 200))
    picture, told = Image.new("L", (side, side), 255), Image.Exif()
    picture.paste(Image.open(code))
    told[0x0112] = 6  # it lies on its side
    picture.save(written, format=kind, compress_level=0, exif=told)
    return written.getvalue()


def x_ray(n: int) -> bytes:
    """Of about ``n`` thousand pixels."""
    import pydicom

    found, written = pydicom.dcmread(io.BytesIO(_dicom("MR_small"))), io.BytesIO()
    found.Rows = found.Columns = side = math.isqrt(1_000 * n)
    found.PixelData = (bytes(range(256)) * (side * side // 128 + 1))[: 2 * side * side]
    found.save_as(written)
    return written.getvalue()


def _dicom(name: str) -> bytes:
    import pydicom

    return (Path(pydicom.__file__).parent / "data" / "test_files" / f"{name}.dcm").read_bytes()


def _quietly(read: Callable[[bytes], Any]) -> Callable[[bytes], Any]:
    """Pillow and pydicom warn of damaged files, which tests would make errors of."""

    def quiet(raw: bytes) -> Any:
        with warnings.catch_warnings(action="ignore"):
            return read(raw)

    return quiet


def _paired(raw: bytes) -> object:
    """What a stranger says to either side of a pairing, inside its encrypted connection."""
    laptop = pairing_protocol.Newcomer(b"", SimEntropy(b"laptop"))
    issuer = pairing_protocol.Exchange(
        pairing_protocol.Window(b"", Instant(0)), SimEntropy(b"issuer")
    )
    (greeting,) = issuer.receive(laptop.hello, Instant(0), 0)
    last, _ = laptop.receive(greeting)
    issuer.receive(last, Instant(0), 0)
    assert issuer._ciphers is not None
    with suppress(P2pmedError):  # the issuer's own ciphers, so that each message is the first
        issuer.receive(copy(issuer._ciphers[1]).encrypt(b"", raw), Instant(0), 0)
    with suppress(P2pmedError):
        laptop.receive(issuer._ciphers[0].encrypt(b"", raw))
    return laptop.stage


def _mail(n: int) -> bytes:
    return b"> <p>P2PMED-REQUEST-1:\n%s> =2E</p>\n" % (b"> ABCD2345=\n" * n)


def _as_file(name: str, read: Callable[[Path], Any]) -> Callable[[bytes], Any]:
    def given(raw: bytes) -> Any:
        with TemporaryDirectory() as folder:
            (path := Path(folder) / name).write_bytes(raw)
            try:
                return read(path)
            except P2pmedError as error:  # another folder is no other outcome
                raise ConfigError(str(error).replace(folder, "")) from None

    return given


def _page(held: bytes) -> bytes:
    return b'<p>Proof</p><script type="text/plain" id="evidence">%s</script>' % held


_read_page: Final = _as_file(
    "a.html", lambda path: evidence_page.read_evidence(path, CASE_BYTES_MAX, "case")
)


def _or_refused(read: Callable[..., Any], *given: Any) -> object:
    """For input that is of interest although it is refused."""
    with suppress(P2pmedError):
        return read(*given)
    return None


def _store_file(n: int) -> bytes:
    access = store.Access("http://127.0.0.1:9/shan", "a", "b", key="ab" * 32)
    return access.text() + b"# a note\n" * n


def _upload(n: int) -> bytes:
    """A bundle of ``n`` frames, cut off before its manifest."""
    entry = open_entry(_ENTRY, network=NETWORK)
    writer = bundles.BundleWriter(bytes, network=NETWORK, author=entry.author, created_ms=0)
    frames = (
        each for at in range(n) for each in writer.author_log(entry.log_key, 4 * at, [_ENTRY] * 4)
    )
    return b"".join((writer.header(), *frames))


def _uploaded(raw: bytes) -> object:
    """What a gateway does with a bundle before it asks the database."""
    reader = bundles.BundleReader(NETWORK)
    for at in range(0, len(raw), gateway.PIECE):
        for frame in reader.feed(raw[at : at + gateway.PIECE]):
            for each in frame.entries if isinstance(frame, bundles.AuthorLogFrame) else ():
                open_entry(each, network=NETWORK)
    if reader.fault:
        raise ConfigError(reader.fault.reason)
    return reader.finish()


_ENTRY: Final = sign_entry(
    Envelope(1, bytes(16), 0, bytes(32), b"", 0, 0, 0, "log.open", 1, b"", b"", (), [bytes(200)]),
    seed=bytes(32),
    author=bytes(32),
    network=NETWORK,
).raw


def label(n: int) -> Label:
    """Of a parcel from a device that has ``n`` logs."""
    logs = tuple(Reach(at.to_bytes(32), bytes(16), at) for at in range(n))
    return Label(bytes(16), 0, "shan/mu", b"", logs, (), (bytes(32),) * n, tuple(range(n)), ())


def marks(n: int) -> tuple[letters.Mark, ...]:
    """Of ``n`` prescriptions that were filled twice."""
    uses = [letters.Use(at.to_bytes(32), 20_000 + at, 30) for at in range(2)]
    return tuple(letters.Mark(at.to_bytes(16), False, (*uses,), (30, 1, 30)) for at in range(n))


def _marks_compared(raw: bytes) -> object:
    """Each against what another county said of the same thing."""
    there = letters.Mark(bytes(16), False, (letters.Use(bytes(range(32)), 20_000, 30),), None)
    read = codec.decode(raw, tuple[letters.Mark, ...], limit=parcel.LABEL_BYTES_MAX)
    return [spends.spent_twice({b"east": each, b"west": there}) for each in read]


def _answer(n: int) -> bytes:
    head = letters.Head(bytes(32), "East", "shan/east", 7, bytes(32), 0)
    twice = letters.Conflict(bytes(32), bytes(32), "unit-dispensed", bytes(32))
    return codec.encode(letters.Answer((head,) * n, (twice,), (_ENTRY,) * n))


def _county_answer(n: int) -> bytes:
    rows = tuple(county.Row(b"un%d" % at, bytes(40), False) for at in range(n))
    judged = tuple(county.Judged(at.to_bytes(32), 7, "applied", b"", False) for at in range(n))
    content = codec.encode(county.Content(rows, (bytes(16),), judged))
    news = (county.News("shan/mu", 1, True),)
    said = county.Statement(bytes(32), 1, 2, bytes(32), news, county.content_id(content))
    return codec.encode(county.Answer((bytes(300),), codec.encode(said), content, (bytes(200),)))


def _county_answer_read(raw: bytes) -> object:
    """As if the county had signed it."""
    answer = codec.decode(raw, county.Answer, limit=county.ANSWER_BYTES_MAX)
    content = codec.decode(answer.content, county.Content, limit=county.ANSWER_BYTES_MAX)
    return codec.decode(answer.signed, county.Statement), content


def _drive_questions(n: int) -> bytes:
    asked = (county.Question("pack", (b"0950", b"%d" % at), 1, b"", bytes(8)) for at in range(n))
    head = drive._Head(1, (), bytes(32))
    return codec.encode(drive._DriveQuestions((bytes(300),), codec.encode(head), tuple(asked)))


def _drive_questions_read(raw: bytes) -> object:
    """As if a village had signed them."""
    asked = codec.decode(raw, drive._DriveQuestions, limit=drive.BYTES_MAX)
    names = [county.question_id(each.topic, each.arguments) for each in asked.questions]
    return codec.decode(asked.signed, drive._Head), names


def _form_fields(raw: bytes) -> object:
    """A line is the name of a field; the last one asks for one more time of a group."""
    *names, another = _text(raw).split("\n")
    answers = answers_of(MultiDict((name, "1") for name in names))
    add_time(answers, another)
    return answers


def _imported(path: Path) -> object:
    reader = sources.Reader()
    return [len(reader.read(each).raw) for each in sources.find_files([path]).files[:3]]


def _update(n: int) -> bytes:
    with TemporaryDirectory() as folder:
        (Path(folder) / "p2pmed-0.3.0-py3-none-any.whl").write_bytes(bytes(n))
        return b"".join(release_archive.pack(Path(folder)))


def _updated(raw: bytes) -> object:
    """As if an authority had signed whatever it is."""
    release = Release(network=NETWORK, version="0.3.0", files=hash_bytes(raw), size=len(raw))
    with TemporaryDirectory() as folder:
        release_archive.unpack(iter([raw]), release, Path(folder) / "new")
    return None


def _spaced_out(n: int) -> bytes:
    """A bundle whose second resource is left out, behind ``n`` spaces."""
    wrong = b'"fullUrl": "urn:a",%s "id": "a", "resource": {"resourceType": "Flag"}' % (b" " * n)
    return bundle(1, "collection")[:-2] + b", {%s}]}" % wrong


PARSERS: Final[dict[str, Parser]] = {
    # what people type and scan
    "secrets in words": typed(hinted_restriction, "HIV抗体 (B20) 7918-6 فحص الايدز", limit=65_536),
    "text of an embedded file": typed(
        lambda text: list(
            texts_in_file(base64.b64encode(text.encode(errors="replace")).decode(), "")
        ),
        r"{\rtf1 d\'e9pression\par \u-32130?}",
        r'<b code="F32">&#33406;\u6ecb</b>',
        limit=65_536,
    ),
    "words of a visit": typed(
        _visit_words, "Zinc 20 mg, 30 tablets, 2 a day", "?Gout (M10)", limit=10_000
    ),
    "measurements": typed(_measured, "37,5", "98.6 F", "Hi", limit=32),
    "dates": typed(_dates, "12/03/2027 10:00 PM", "2027-03-12T10:00+06:30", "၁၂.၃.၂၀၂၇"),
    "numbers": typed(typed_numbers.number_meanings, "1.234,5", "-0.5", "٣٫٥"),
    "line of a medicine": typed(
        lambda text: read_line(Wish(medicine=text)),
        "Amoxicillin 250 mg/5 ml, 30 tablets, 2 a day for 5 days",
        "阿莫西林 1/2 tablet twice daily",
    ),
    "ingredients": typed(
        lambda text: read_ingredients([text]), "Gui Zhi 9 g", "附子6g(先煎)，大枣4枚"
    ),
    "traditional diagnosis": typed(lambda text: read_diagnosis(text, ""), "Cold pattern (SE73)"),
    "text for teaching": typed(
        Names(["Wang", "王秀英"]).without, "Dr Hla saw Wang on 3 March 2026: 138 0013 8000, a@b.org"
    ),
    "dose": typed(_ordered, "12.5 mg/kg", "1/2", "10袋", "2 1/2 tabs", "80万单位"),
    "quantity": typed(lambda text: read_quantity(text, None), "80", "8 vials"),
    "expiry": typed(expiry_day, "2027-03", "270300"),
    "code of a pack": typed(
        pack_readings,
        "(01)09506000134352(17)270300(10)L1(21)A0001",
        "01095060001343521727030010L121A0001",
        "https://id.gs1.org/01/09506000134352/10/L1/21/A1?17=270331",
    ),
    "other keyboard": typed(lambda text: list(retyped(text)), "àçàé&'è"),
    "prescription sheet": typed(lambda text: parse_sheet(text, network=NETWORK), "P2PRX:" + _CODE),
    "appointment slip": typed(lambda text: parse_slip(text, network=NETWORK), "P2PA1:" + _CODE),
    "certificate paper": typed(parse_certificate, "P2PC1:" + _CODE),
    "text for a terminal": typed(harmless, "a\x1b[2J\u202e\n", limit=65_536),
    "text for paper": typed(bidi.drawn, "Amoxicillin (أموكسيسيلين) 250 mg ١٢ 阿莫西林"),
    "digits of a code": typed(lambda text: (read_digits(text), read_hex(text)), "٠٩٥٠ 6000-3F2a"),
    "words to find a code": typed(name_spelling.typed_words, "Fièvre typhoïde A01.0 伤寒"),
    "invitation to join": typed(read_invitation, f"{LABEL}{_CODE}", limit=16 * 1024),
    "recovery words": typed(recovery_words.read_words, "ABCD-EF23-" * 7),
    "version": typed(version_order, "0.3.0rc1", "1.2.dev4"),
    "id of an event": typed(lambda text: read_event_id(text, [bytes(48)]), "AAECAwQFBgcICQ"),
    "table of stability": typed(lambda text: read_bands(text, "line"), "8..25=72h 25..37.5=2d"),
    "period of a report": typed(
        lambda text: [period_named(text, each) for each in calendars.Calendar], "2027-03", "2027W9"
    ),
    "month of a county": typed(read_month, "2026-05"),
    "code of a box": typed(
        box_name, "(00)106141411234567897", "urn:epc:id:sscc:0614141.1234567890"
    ),
    "serials": typed(lambda text: packs_apart([text]), "A0001-A0009", "A1,A2"),
    "diagnosis for a report": typed(
        lambda text: typed_diagnosis(starter_catalogue(), text),
        "Severe malaria with anaemia, ruled out",
        limit=10_000,
    ),
    "suspect of a reaction": typed(
        lambda text: suspects_of({"event": {"text": text}}),
        "Rash (after Amoxicillin, lot L1",
        "Rash (after Amoxicillin)",
        limit=65_536,
    ),
    "place in a refusal": typed(
        lambda text: outcome_of(ConfigError(text)), "entry[0].resource.status: it is missing"
    ),
    "address of a SMART launch": typed(
        lambda text: read_launch(dict(parse_qsl(text))),
        "response_type=code&code_challenge_method=S256&redirect_uri=http://127.0.0.1:9/a",
    ),
    "covers of a picture": typed(lambda text: _boxes([text]), "1:0,0,100,15", "2:top"),
    "FHIRPath": typed(
        _calculated,
        "component.where(code.text.contains('u')).valueQuantity.value.sum() / 2 +",
        "iif(today() - 3 days > @2026-01-01, 2.power(3).round(1), 'a' & status.substring(1, 2))",
        "descendants().select($this.toString().length()).max() in (1 | 2) implies true",
        "component.repeat(code).aggregate($total + 1, 0) mod 3 = (4 'kg').toDecimal()",
    ),
    "FHIR search": Parser(
        lambda raw: parse_search_pairs("Observation", pairs_of(_text(raw))),
        lambda n: b"&".join([b"code=http://loinc.org|8867-4,a&date=ge2026-03"] * n),
        256 * 1024,
        usual=2,
        samples=(b"patient.name:exact=W\\,a&value-quantity=ap5.4||mg&_sort=-date&_include=*",),
        is_typed=True,
    ),
    # what programs send
    "arguments": Parser(read_values, observation, MIB),
    "FHIR resource": Parser(read_resource, observation, 16 * MIB),
    "FHIR in words": Parser(
        lambda raw: resource_description(parse_json(read_resource(raw).raw, "record")).line(),
        observation,
        16 * MIB,
    ),
    "answer of DHIS2": Parser(
        _dhis2_answer,
        lambda n: _json(
            response={"status": "WARNING", "conflicts": [{"object": "a", "value": "b"}]},
            dataValues=_dhis2_values(n),
        ),
        dhis2.ANSWER_BYTES_MAX,
    ),
    "FHIR letter": Parser(read_resource, letter, 16 * MIB, usual=200),
    "FHIR transaction": Parser(lambda raw: changes.read_changes(raw, BASE), bundle, 64 * MIB),
    "FHIR file": Parser(read_document, lambda n: bundle(n, "collection"), 16 * MIB),
    "FHIR file, spaced out": Parser(
        lambda raw: read_document(raw, partly=True), _spaced_out, 16 * MIB
    ),
    "FHIR file of lines": Parser(read_document, lambda n: (observation(2) + b"\n") * n, 16 * MIB),
    "ZIP file of an import": Parser(
        _as_file("a.zip", _imported),
        lambda n: zipped({"a.zip": zipped({f"{at}.json": b"{}" for at in range(n)})}),
        4 * MIB,
    ),
    "files of an update": Parser(_updated, _update, 16 * MIB),
    "FHIR patch": Parser(
        lambda raw: patches.patched(json.loads(observation(1)), _values(raw)), _patch, MIB
    ),
    "FHIRPath patch": Parser(
        _path_patched,
        _path_patch,
        MIB,
        samples=tuple(_json(resourceType="Parameters", parameter=[each]) for each in _PATH_STEPS),
    ),
    "FHIR parameters": Parser(
        read_parameters,
        lambda n: _json(resourceType="Parameters", parameter=[{"name": "a", "valueUri": "b"}] * n),
        MIB,
    ),
    "FHIR subscription": Parser(
        lambda raw: subscription_request.read_subscription(raw, frozenset()),
        _subscription,
        MIB,
        usual=1,
    ),
    "EPCIS JSON": Parser(documents.read_document, epcis_json, 16 * MIB),
    "EPCIS XML": Parser(lambda raw: documents.read_document(raw, xml=True), epcis_xml, 16 * MIB),
    "EPCIS subscription": Parser(
        lambda raw: epcis_subscribing.read_subscription(_values(raw)),
        lambda n: _json(dest="http://127.0.0.1:9/", schedule={"minute": "[0-59]," * n + "5"}),
        MIB,
    ),
    "fields of a form's page": Parser(
        _form_fields, lambda n: b"".join(b'["g",1,"q%d"]\n' % at for at in range(n)) + b'["g"]', MIB
    ),
    "EPCIS query": Parser(
        lambda raw: query_language.question(query_language.read_query(read_values(raw))),
        lambda n: _json(EQ_bizStep=["shipping"] * n, GE_eventTime="2026-03-12T10:00:00Z"),
        MIB,
    ),
    "packed event": Parser(rules.unpacked, lambda n: rules.packed(epcis_json(n)), 64 * 1024),
    "gzip": Parser(
        lambda raw: gunzip_bounded(raw, 16 * MIB),
        lambda n: gzip.compress(observation(n), 0, mtime=0),
        16 * MIB,
    ),
    "visit from a phone": Parser(
        read_visit,
        lambda n: _json(token="a", at_ms=0, who=0, numbers={"pulse": "72"}, note="a" * n),
        32 * 1024,
    ),
    # files
    "form": Parser(
        _filled, form, MIB, samples=tuple(map(Path.read_bytes, sorted(FORMS.iterdir())))
    ),
    "pathway": Parser(lambda raw: read_plan(raw, "plan"), pathway, MIB),
    "code system": Parser(lambda raw: terminology.read(raw, "codes"), code_system, 16 * MIB, 1_000),
    "code package": Parser(
        lambda raw: work_loader.open_package(raw, "a.tgz"), _archive, 16 * MIB, 1_000
    ),
    "saved text": Parser(
        lambda raw: decode_text_file(raw, "file"), logger, saved_tables.TABLE_BYTES_MAX
    ),
    "CSV in a code page": Parser(
        lambda raw: saved_tables.csv_file(raw, "file"),
        lambda n: "阿莫西林胶囊,100\n".encode("gbk") * n,
        saved_tables.TABLE_BYTES_MAX,
        samples=("Paracétamol à 25 °C".encode("cp1252"),),
    ),
    "workbook": _workbook(
        lambda n: xlsx("".join(f'<row><c r="A{r + 1}"><v>{r}</v></c></row>' for r in range(n)))
    ),
    "workbook without addresses": _workbook(lambda n: xlsx("<row><c><v>7</v></c></row>" * n)),
    "workbook in xls": _workbook(lambda n: xls(divmod(at, 8) for at in range(n)), 7_000_000),
    "workbook in ods": _workbook(lambda n: ods(ods_cell("7") * n, 2)),
    "table": Parser(
        lambda raw: table_files.find_table(_text(raw), ("gtin", "name"), ("gtin",)),
        products,
        saved_tables.TABLE_BYTES_MAX,
    ),
    "products": Parser(
        lambda raw: read_products(_text(raw)), products, saved_tables.TABLE_BYTES_MAX
    ),
    "register of patients": Parser(_register, register, saved_tables.TABLE_BYTES_MAX),
    "facts for the search for fraud": Parser(_read_facts, _facts, fraud.CHARS_MAX),
    "facts about a place": Parser(
        _read_facts,
        lambda n: b"fact,about,value,from,until\n" + b"beds,shan/mu,4,2026-01-01\n" * n,
        fraud.CHARS_MAX,
    ),
    "definition of a report": Parser(
        lambda raw: definitions.read_lines(_text(raw)),
        lambda n: lines_of(definitions.SHEET.example, n),
        200_000,
    ),
    "ids of DHIS2": Parser(
        _dhis2_ids,
        lambda n: lines_of(dhis2.IDS.example, n),
        500_000,
    ),
    "table of growth": Parser(_grown_table, _growth, 200_000),
    "pairing": Parser(
        _paired,
        lambda n: codec.encode(pairing_protocol.Commit(bytes(n), bytes(32))),
        60_000,
        samples=tuple(
            codec.encode(each)
            for each in (
                pairing_protocol.Offer(bytes(9), 1, bytes(32)),
                pairing_protocol.Grant("answer", "Mu", bytes(32)),
                pairing_protocol.Refusal(pairing_protocol.Reason.BUSY),
            )
        ),
    ),
    "statement in camt.053": Parser(
        lambda raw: read_statements(_text(raw)), lambda n: _bank(n).camt().encode(), CHARS_MAX
    ),
    "statement as a table": Parser(
        lambda raw: read_statements(_text(raw), "CNY"), lambda n: _bank(n).csv().encode(), CHARS_MAX
    ),
    "packs of a rebate": Parser(
        lambda raw: read_packs(_text(raw)),
        lambda n: b"gtin,serial\n" + b"".join(b"09506000134352,A%d\n" % at for at in range(n)),
        200_000,
    ),
    "mail": Parser(lambda raw: find_armoured(_text(raw), "REQUEST"), _mail, MIB),
    "photograph": Parser(
        _quietly(photos.read_photo),
        photograph,
        photographs.PIXELS_MAX,
        samples=tuple(photograph(1, each) for each in ("JPEG", "WEBP")),
    ),
    "picture for teaching": Parser(
        _quietly(lambda raw: cleaned(raw, [(0, 0, 100, 15)], Names([]), (1, 2, 3))),
        x_ray,
        2 * xrays.PIXELS_MAX,
        samples=tuple(map(_dicom, ("MR_small_RLE", "SC_rgb_rle", "SC_rgb_jpeg_dcmtk"))),
        slower=6,
    ),
    "X-ray": Parser(
        _quietly(lambda raw: (xrays.about(raw), xrays.drawn(raw, 1_600))),
        x_ray,
        2 * xrays.PIXELS_MAX,
        samples=tuple(map(_dicom, ("MR_small_RLE", "MR_small_jp2klossless", "MR_small_implicit"))),
        slower=6,
    ),
    "logger": Parser(
        lambda raw: read_logger(_text(raw), lambda day, minute: (day * 1440 + minute) * 60_000),
        logger,
        FILE_CHARS_MAX,
        usual=1_000,
    ),
}
PARSERS["head of a parcel"] = Parser(
    lambda raw: parcel.read_wraps(io.BytesIO(raw)),
    lambda n: parcel.MAGIC + b"\x01" + bytes(parcel.WRAP_BYTES * n),
    parcel.LABEL_BYTES_MAX,
)
PARSERS |= {
    "first piece of a parcel": Parser(
        parcel.read_signed,
        lambda n: cbor.encode([[bytes(300)] * 2, bytes(100 * n), bytes(140)]),
        parcel.LABEL_BYTES_MAX,
    ),
    "label of a parcel": Parser(
        lambda raw: codec.decode(raw, Label, limit=parcel.LABEL_BYTES_MAX).known,
        lambda n: codec.encode(label(n)),
        parcel.LABEL_BYTES_MAX,
    ),
    "marks of a county's report": Parser(
        _marks_compared, lambda n: codec.encode(marks(n)), parcel.LABEL_BYTES_MAX
    ),
    "answer of a province": Parser(
        lambda raw: codec.decode(raw, letters.Answer, limit=parcel.LABEL_BYTES_MAX),
        _answer,
        parcel.LABEL_BYTES_MAX,
    ),
    "answer of a county": Parser(_county_answer_read, _county_answer, county.ANSWER_BYTES_MAX),
    "questions on a drive": Parser(_drive_questions_read, _drive_questions, 16 * MIB),  # of 256
    "upload to a gateway": Parser(_uploaded, _upload, 16 * MIB),  # of 1 GiB, read in pieces
    "file of a store": Parser(
        _as_file("store.toml", store.read_access), _store_file, store.ACCESS_BYTES_MAX
    ),
    "file of a store, with one long key": Parser(
        _as_file("store.toml", lambda path: _or_refused(store.read_access, path)),
        lambda n: b"a." * n + b"a = 1",
        40_000,
    ),
    "page with evidence": Parser(
        _read_page,
        lambda n: _page(base64.encodebytes(bytes(57 * n))),
        CASE_BYTES_MAX * 3 // 2,
    ),
    "page with evidence, spread out": Parser(
        _read_page, lambda n: _page(b"A A A A " * n), CASE_BYTES_MAX * 3 // 2
    ),
}
if "supply.waste" in FOLDERS:
    from p2pmed.medical.supply.waste.ways import read_weight

    PARSERS["weight of waste"] = typed(read_weight, "2,1 kg")
if "care.monitoring" in FOLDERS:
    from p2pmed.medical.care.monitoring import device_files

    PARSERS["meter's file"] = Parser(
        lambda raw: device_files.read_device_file(_text(raw)),
        lambda n: b"Date,Time,SYS (mmHg),DIA\n" + b"31/03/2026,07:30,150,95\n" * n,
        device_files.CHARS_MAX,
    )
if "care.messages" in FOLDERS:
    from p2pmed.medical.care.messages.message_parser import understand
    from p2pmed.medical.care.messages.spool import Spool

    def _spooled(raw: bytes) -> object:
        """A line is a file of the inbox: its name, a tab and its contents."""
        with TemporaryDirectory() as folder:
            (inbox := Path(folder) / "inbox").mkdir()
            for name, _, text in (each.partition(b"\t") for each in raw.split(b"\n")):
                with suppress(OSError, ValueError):  # no file has such a name
                    (inbox / f"IN{os.fsdecode(name).replace('/', '')}").write_bytes(text)
            try:
                return [codec.encode(each) for each, *_ in Spool(folder).arrived(0)]
            except P2pmedError as error:
                raise AssertionError("one message would stop all behind it") from error

    PARSERS["spool of Gammu"] = Parser(
        _spooled,
        lambda n: b"\n".join(
            b"20270331_073000_%02d_+95991555111_%02d.txt\tBP 150/95" % divmod(at, 2)
            for at in range(n)
        ),
        100_000,
        samples=(
            "20270331_073000_00_Bank_00.txt\t\u202bضغط ١٨٥/١١٥\u202c e\u0301".encode(),
            b"20270331_073000_00_Caf\xe9_00.txt\t" + "血压 150/95".encode("utf-16"),
        ),
        slower=3,
    )
    PARSERS["text message"] = typed(understand, "BP 150/95 血糖7.8", "sugar: 126 mg/dl")
if "public_health.feedback" in FOLDERS:
    from p2pmed.medical.public_health.feedback.slips import secrets_in

    PARSERS["code of a slip"] = typed(lambda text: list(secrets_in(text)), "24CU-ENQU-QNN4-4MX1")
if "public_health.reactions" in FOLDERS:
    from p2pmed.medical.public_health.reactions import records as reactions

    PARSERS["medicine and lot of a reaction"] = typed(
        lambda text: (reactions.may_name_somebody(text), reactions.pieces(text)),
        "Amoxicillin and Zinc, 20270331 TEL 0991 555 111",
    )
if "public_health.trials" in FOLDERS:
    from p2pmed.medical.public_health.trials import packets

    PARSERS["revealed trial"] = Parser(
        packets.read_file,
        lambda n: packets.file_of(bytes(32), [packets.Item("0" * 64, "0" * 64, "{}" * 500)] * n),
        packets.FILE_BYTES_MAX,
    )
    PARSERS["revealed trial, with a further member"] = Parser(
        lambda raw: _or_refused(packets.read_file, raw),
        lambda n: b'{"more": [%s[]],' % (b"[]," * n) + packets.file_of(bytes(32), [])[1:],
        packets.FILE_BYTES_MAX,
    )
if "insurance.scheme" in FOLDERS:
    from p2pmed.medical.insurance.scheme import openimis, terms
    from p2pmed.medical.insurance.scheme.table_file import SHEET as PRODUCT
    from p2pmed.medical.insurance.scheme.table_file import read_terms

    def _product(n: int) -> bytes:
        """Of ``n`` lines, and a version of its own."""
        items = "".join(f"item,i{at},,1.50,80\n" for at in range(n - 8))
        return f"{PRODUCT.example}version,,,{n}\n{items}".encode()

    PARSERS["insurance product"] = Parser(
        lambda raw: read_terms(_text(raw), str, lambda text, name: 0),
        _product,
        2_000_000,
    )

    def _packed_terms(n: int) -> bytes:
        items = tuple(terms.Item(code=f"i{at}", name="Amoxicillin", price=150) for at in range(n))
        return codec.encode(terms.Terms(code="basic", currency="CNY", items=items, places=()))

    PARSERS["terms in a transaction"] = Parser(
        lambda raw: terms.unpacked(zlib.compress(raw, 0)), _packed_terms, PLAIN_BYTES_MAX
    )
    PARSERS["openIMIS table"] = Parser(
        lambda raw: openimis.Export(
            dict.fromkeys(openimis.TABLES, b"") | {"Items": raw}, "TZS", {}
        ),
        lambda n: b"\n".join(
            _json(ItemID=at, ItemCode=f"i{at}", ItemPrice="1.50") for at in range(n)
        ),
        openimis.FILE_BYTES_MAX,
    )

    def _export(raw: bytes) -> object:
        """Each line begins with the name of its table."""
        lines: dict[str, list[bytes]] = {name: [] for name in openimis.TABLES}
        for name, _, row in (each.partition(b" ") for each in raw.split(b"\n")):
            lines.get(_text(name), []).append(row)
        files = {name: b"\n".join(rows) for name, rows in lines.items()}
        return openimis.Export(files, "TZS", {}).compared()

    def export_rows(at: int) -> dict[str, dict[str, Any]]:
        """Of every table of openIMIS, a row with this id."""
        year = {"DateFrom": "2026-01-01", "DateTo": "2026-12-31"}
        days = dict.fromkeys(("DateFrom", "DateTo", "DateClaimed"), "2026-03-12")
        cover = {"EffectiveDate": "2026-01-01", "ExpiryDate": "2026-12-31"}
        line = {"ClaimID": at, "QtyProvided": "2.00", "PriceAsked": "1.50", "QtyApproved": 1}
        dues = {"LumpSum": "9.00", "MemberCount": 5, "StartCycle1": "01-06", "MaxNoVisits": 3}
        return {
            "Product": {"ProdID": at, "ProductCode": f"P{at}", "MaxPolicy": "90", **year, **dues},
            "Items": {"ItemID": at, "ItemCode": f"i{at}", "ItemPrice": "1.50"},
            "Services": {"ServiceID": at, "ServCode": f"s{at}", "ServCategory": "C"},
            "ProductItems": {"ProdID": at, "ItemID": at, "LimitAdult": 80, "LimitNoChild": 2},
            "ProductServices": {"ProdID": at, "ServiceID": at, "WaitingPeriodAdult": 1},
            "HF": {"HfID": at, "HFCode": f"h{at}", "PLItemID": at, "PLServiceID": at},
            "PLItemsDetail": {"PLItemID": at, "ItemID": at, "PriceOverule": "1.40"},
            "PLServicesDetail": {"PLServiceID": at, "ServiceID": at},
            "Insuree": {"InsureeID": at, "FamilyID": at, "DOB": "1990-02-28", "Gender": "F"},
            "Policy": {"PolicyID": at, "ProdID": 0},
            "InsureePolicy": {"InsureeID": at, "PolicyId": at, **cover},
            "Claim": {"ClaimID": at, "InsureeID": at, "HFID": 0, "ClaimStatus": 16, **days},
            "ClaimItems": {"ItemID": 0, "RemuneratedAmount": "1.12", **line},
            "ClaimServices": {"ServiceID": 0, "RejectionReason": 7, **line},
        }

    def _exported(n: int, *growing: str, **same: Any) -> bytes:
        """One row of each table, and ``n`` of some."""
        return b"\n".join(
            b"%s %s" % (name.encode(), _json(**row | {k: v for k, v in same.items() if k in row}))
            for at in range(n)
            for name, row in export_rows(at).items()
            if not at or name.startswith(growing)
        )

    for what, grown in {
        "claims": lambda n: _exported(n, "Insuree", "Policy", "Claim"),
        "claims of one person": lambda n: _exported(n, "InsureePolicy", "Claim", InsureeID=0),
        "products": lambda n: _exported(n, "Product", "Items"),
        "prices": lambda n: _exported(n, "HF", "Items", "PL", PLItemID=0),
        "empty rows": lambda n: b"Insuree {}\n" * n,
    }.items():
        PARSERS[f"openIMIS export of {what}"] = Parser(_export, grown, openimis.FILE_BYTES_MAX)
