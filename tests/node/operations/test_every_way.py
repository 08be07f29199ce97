"""A rule holds by every way in: Python, a command and HTTP, but for the table ``WAYS``."""

import asyncio
import json
import typing
from contextlib import asynccontextmanager, contextmanager, nullcontext
from pathlib import Path

import pytest
from homes import PASSPHRASE
from markers import Planter, acts
from ways_in import by_command, by_python, http_way, typed_arguments

import p2pmed
from p2pmed.app.web.pages.operation_forms import value_of
from p2pmed.errors import Conflict, InvalidArgument, P2pmedError
from p2pmed.functions import Desk, Function, NotedAnswer, act
from p2pmed.functions.function import admitting
from p2pmed.functions.local import LocalTable
from p2pmed.medical import Demographics, Encounter, PatientName
from p2pmed.node.functions import all_functions, operation_named
from p2pmed.request import WAYS, WayIn
from p2pmed.values import Value
from p2pmed.wire.codec import Wire

NOTE = b'{"resourceType": "Observation", "status": "final", "code": {"text": "Sugar"}}'


async def register(node, name="Wang"):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text=name),),
        birth_date="1990-01-01",
        gender="female",
    )
    return (await node.patients.register(who))[0]


@contextmanager
def held_back(node, patient, upkeep):
    """Refuse all but ``upkeep``; yields the type and category of each that was tried."""
    submit, tried = node.submit_drafts, []

    def described(draft):
        body = draft.body if isinstance(draft.body, Wire) else draft.body([bytes(32)] * 99)
        key = getattr(getattr(body, "sealed", None), "key_id", b"")
        return node.desk.kind_of(body).name, node.opener.ring(patient).category_of(key)

    async def caught(drafts, **more):
        if all(kind.startswith(upkeep) for kind, _ in map(described, drafts)):
            return await submit(drafts, **more)
        tried.extend(map(described, drafts))
        raise Conflict("held back", code="held-back")

    node.submit_drafts = caught
    try:
        yield tried
    finally:
        del node.submit_drafts


def mistyped(parameter):
    """A value of another type than the declared one, for JSON and Python alike."""
    if parameter.says.form or parameter.type not in (bool, int, str, bytes):
        return ["no such"] if parameter.choices and not parameter.many else None
    wrong = {bool: "false", int: True, str: True, bytes: True}[parameter.type]
    return [wrong] if parameter.many else wrong


async def test_every_operation_that_writes_does_the_same_by_every_way(opened_at, tmp_path):
    node = await opened_at("Mu", ("clinic", "hospital", "county", "insurer"))
    patient = await register(node)
    await node.visits.record(patient, diagnoses=("Gout",), takes=("Aspirin",), weight="60")
    plan = NOTE.replace(b"Observation", b"Procedure").replace(b"final", b"preparation")
    subject = b'{"subject": {"reference": "Patient/%s"}, ' % patient.hex().encode()
    operation = await node.surgery.plan(patient, subject + plan[1:])
    [visit] = [each.id for each in await node.timelines.of(patient) if each.kind == "Encounter"]
    known = {"patient": patient.hex(), "mother": patient.hex(), "any device": ["Mu"]}
    known |= {"surgery": operation.id.hex(), "visits.amend record": visit.hex()}
    known |= {"cashier.take prices": ["Consultation fee:5"], "cashier.take currency": "CNY"}
    planter, differ, written, refused = Planter(tmp_path, known, []), {}, set(), 0
    for each in await node.patients.timeline(patient):
        planter._ids[each.id.hex()] = "patient", "record"

    async def outcome(way, function, *asked):
        upkeep = "audit." if function.name == "find" else ("audit.", "index.")
        with held_back(node, patient, upkeep) as tried:
            try:
                await way(node, function, *asked)
            except P2pmedError as error:
                return tried, error.code, error.field
        return tried, "", ""

    async with http_way(node) as (by_http, _):
        for function, operation in acts(writing=True):
            is_local = any(e.is_local and e.needed for e in operation.parameters)
            if not operation.writes or is_local or function not in node.offered():
                continue
            base = await anext(planter._bases(node, operation), {})
            base = {name: value for name, value in base.items() if value is not None}
            ways = by_python, by_command, by_http
            first, *others = [await outcome(way, function, operation, base) for way in ways]
            if any(each[:2] != first[:2] for each in others):
                differ[operation.operation] = first, *others
            written |= {operation.operation} if first[0] else set()
            try:
                await typed_arguments(node, operation, base)
            except P2pmedError:  # it needs what another operation makes
                base = None
            for each in (e for e in operation.parameters if mistyped(e) is not None):
                method = getattr(node.services.serving(function), operation.method)
                with pytest.raises(InvalidArgument) as raised:
                    await method(**{each.argument: mistyped(each)})
                assert raised.value.field == each.argument
                refused += 1
                for way in (by_command, by_http) if base is not None else ():
                    found = await outcome(
                        way, function, operation, base | {each.name: mistyped(each)}
                    )
                    if found[0] or found[2] != each.name:
                        differ[operation.operation, each.name] = found
    assert differ == {}
    assert written >= {"visits.record", "visits.question", "patient.retract", "prescription.issue"}
    assert written >= {"visits.save", "visits.amend", "cashier.take", "surgery.implant"}
    assert refused > 700


async def test_one_text_is_one_item_and_an_id_may_be_hex(opened, ask):
    node = await opened()
    patient = await register(node)
    await node.visits.record(patient.hex(), takes="Warfarin", temperature=37.5)
    await ask(node, "visits.record", patient=patient.hex(), diagnoses="Gout")
    chart = await node.charts.show(patient.hex())
    assert "'W'" not in repr(p2pmed.functions.answers.plain(chart))
    said = b" ".join(each.resource for each in await node.patients.timeline(patient.hex()))
    assert all(each in said for each in (b'"Warfarin"', b'"Gout"', b"37.5"))
    receipt = await node.patients.add(NOTE, patient=patient.hex())
    assert node.receipt(receipt.id.hex()).entry == node.find(receipt.id.hex()) == receipt.entry
    issued = await node.prescriptions.issue(patient, "Zinc 20 mg", "1", times=1, days=3)
    await node.prescriptions.give(issued.receipt.id, 1, box_empty=True)
    for wrong in ({"patient": None}, {"patient": patient, "takes": {"Zinc": 1}}):
        with pytest.raises(InvalidArgument):
            await node.visits.record(**wrong)
    for name, wrong in (("patient", "Wang"), ("category", "secret"), ("same_person", "no")):
        with pytest.raises(InvalidArgument) as raised:
            await node.patients.add(NOTE, **{"patient": patient, name: wrong})
        assert (raised.value.field, wrong in raised.value.sentence) == (name, False)


@pytest.mark.parametrize("cell", ["", None, float("nan")], ids=repr)
async def test_an_empty_cell_stands_for_the_default(opened, cell):
    node = await opened()
    patient = await register(node)
    empty = dict.fromkeys(("pregnant", "done", "at", "note"), cell)
    await node.visits.record(patient, weight="60", **empty | {"note": cell or ""})
    empty = dict.fromkeys(("route", "frequency", "lasting", "quantity"), cell)
    await node.medicines.give(patient, "Zinc 20 mg tablet", "1", times=1, days=10, **empty)
    said = b" ".join(each.resource for each in await node.patients.timeline(patient))
    assert (b"Zinc" in said, b'"nan"' in said, b"regnan" in said) == (True, False, False)


async def test_a_truth_value_of_numpy_is_taken_and_a_number_is_not(opened):
    numpy = pytest.importorskip("numpy")
    node = await opened()
    patient = await register(node)
    await node.visits.record(patient, weight="60", pregnant=numpy.True_)
    assert b"regnan" in b" ".join(each.resource for each in await node.patients.timeline(patient))
    for wrong in (2, 0.5, numpy.array([1, 0])):
        with pytest.raises(InvalidArgument):
            await node.visits.record(patient, weight="60", pregnant=wrong)


async def test_another_patients_record_is_refused_unless_they_are_one_person(opened):
    node = await opened()
    wang, li = await register(node), await register(node, "Li")
    hers = await node.patients.add(NOTE, patient=li)
    with pytest.raises(InvalidArgument, match="another patient's") as raised:
        await node.patients.replace(wang, hers.id, NOTE, reason="typing-error")
    assert raised.value.field == "record"
    with pytest.raises(InvalidArgument, match="records: this is another patient's"):
        await node.consultations.ask(wang, node.box_key, "Why?", records=[hers.id])
    await node.linking.link(wang, li, reason="same-card")
    await node.patients.replace(
        wang, hers.id, NOTE.replace(b"Sugar", b"Salt"), reason="typing-error"
    )


async def test_a_program_is_told_what_a_command_is_and_repeats_nothing(opened, monkeypatch):
    node = await opened()
    patient = await register(node)
    assert not (await node.visits.before(patient)).record_incomplete
    async with node.request(once_key="first"):
        await node.visits.question(patient, "Why?")
    with pytest.raises(Conflict, match="done before"):
        async with node.request(once_key="first"):
            pytest.fail("it ran again")

    monkeypatch.setattr(type(node.desk), "lacks_keys", True)
    monkeypatch.setattr(node.timelines, "keyless", lambda patient: True)
    assert (await node.visits.before(patient)).record_incomplete
    async with node.request() as notes:
        await node.patients.timeline(patient)
    assert notes.record_incomplete


def test_a_form_that_says_false_has_not_ticked():
    _, give = operation_named("medicines.give", all_functions())
    [happened] = (each for each in give.parameters if each.name == "happened")
    ticks = [value_of(happened, each, {}) for each in ("", "false", "No", "on", "1")]
    assert ticks == [False, False, False, True, True]


def test_every_answer_about_patients_can_carry_notes():
    """Derive a new one from ``NotedAnswer``."""
    for function in all_functions():
        for each in function.acts():
            reads = function.context == "records" and each.reads_to in ("show", "list")
            if reads or any(one.name == "patient" for one in each.parameters):
                for answer in typing.get_args(each.answer) or (each.answer,):
                    assert not issubclass(answer, Value) or issubclass(answer, NotedAnswer), answer


def test_the_manual_has_the_table_of_ways():
    page = (Path(__file__).parents[3] / "docs/library/calls.md").read_text(encoding="utf-8")
    section = page.partition("## Who asks")[2].splitlines()
    head, _, *rows = [line.strip("| ").split(" | ")[1:] for line in section if line.startswith("|")]
    assert head == [way.name for way in WAYS]
    rules = [each for each in WayIn.__struct_fields__[1:-1] if each != "is_page"]
    assert rows[:-1] == [["yes" if getattr(way, rule) else "no" for way in WAYS] for rule in rules]
    unhooked = [", ".join(way.without_hooks) or "nothing" for way in WAYS]
    assert [each.replace("`", "") for each in rows[-1]] == unhooked


DIETS = LocalTable(b"ward.diet.", erased="never")


class Diets:
    def __init__(self, desk: Desk) -> None:
        self.desk = desk

    @act(does="Save")
    async def note(self, foods: tuple[str, ...], *, daily: bool = False) -> None:
        """Note a diet."""
        DIETS.put(self.desk.disk, b"diet", ",".join(foods).encode())

    @act(does="Save")
    def clear(self) -> None:
        """Clear it."""
        DIETS.put(self.desk.disk, b"diet", b"")


class Watching(p2pmed.Application):
    def __init__(self):
        self.seen = []

    def functions(self):
        service = f"{__name__}:Diets"
        return [
            Function(name="diet", help="", service=service, attribute="diets", local=(__name__,))
        ]

    @asynccontextmanager
    async def operation(self, node, act, notes):
        self.seen.append(act.operation)
        yield
        notes["ward"] = "north"


async def test_hooks_and_the_flush_follow_the_outermost_call(make_home, monkeypatch):
    watching, flushed = Watching(), asyncio.Queue()
    async with p2pmed.open_node(
        make_home(), passphrase=PASSPHRASE, network=False, applications=[watching]
    ) as node:
        patient, diets = await register(node), node.service("diets")
        receipt = await node.visits.plan(patient, node.desk.days.this_day() + 7)  # calls `before`
        with admitting(lambda roles: None):
            await node.visits.question(patient, "When?")
        with node.sessions.unattended():
            await node.visits.today()
        assert watching.seen == ["patient.register", "visits.plan", "visits.question"]
        assert receipt.request_notes.others == {"ward": "north"}

        async with node.request(once_key="lunch"):
            await diets.note("beans")
        with pytest.raises(Conflict, match="done before"):
            async with node.request(once_key="lunch"):
                pytest.fail("it ran again")

        monkeypatch.setattr(
            node.desk, "flush", lambda: flushed.put(DIETS.get(node.desk.disk, b"diet"))
        )
        await diets.note("rice")
        assert flushed.get_nowait() == b"rice"
        with pytest.raises(InvalidArgument):
            await diets.note("rice", daily="no")
        diets.clear()
        assert await flushed.get() == b""


async def test_a_hook_refuses_plain_writers_and_fhir_as_their_operations(make_home):
    class Refusing(Watching):
        def operation(self, node, act, notes):
            if is_shut and act.changes:
                self.seen.append(act.operation)
                raise p2pmed.Denied("the ward is shut")
            return nullcontext()

    refusing, is_shut = Refusing(), False
    async with p2pmed.open_node(
        make_home(), passphrase=PASSPHRASE, network=False, applications=[refusing]
    ) as node:
        patient = await register(node)
        visit = Encounter(patient=patient.hex(), period_start="2024-03-01", more_reasons="Cough")
        assert (visit.patient, visit.more_reasons) == (patient, ("Cough",))
        written = await node.submit(visit)
        async with http_way(node) as (_, client):
            is_shut, before = True, len(list(node.desk.about(patient)))
            for write in (
                register(node),
                node.submit(visit),
                node.patients.amend(written.id, visit, reason="wrong"),
                node.consent.grant(patient, node.box_key),
                node.cards.enrol(None),
            ):
                with pytest.raises(p2pmed.Denied, match="shut"):
                    await write
            sent = json.loads(visit.to_fhir())
            entry = {"resource": sent, "request": {"method": "POST", "url": "Encounter"}}
            posted = [("/fhir/Encounter", sent)]
            posted += [
                ("/fhir", {"resourceType": "Bundle", "type": "transaction", "entry": [entry]})
            ]
            for path, body in posted:
                async with client.post(path, json=body) as answer:
                    assert answer.status == 403, await answer.text()
            event = {
                "@context": "https://ref.gs1.org/standards/epcis/2.0.0/epcis-context.jsonld",
                "type": "ObjectEvent",
                "action": "OBSERVE",
                "eventTime": "2024-03-01T08:00:00Z",
                "eventTimeZoneOffset": "+00:00",
                "epcList": ["urn:epc:id:sgtin:0614141.107346.2017"],
            }
            async with client.post("/epcis/events", json=event) as answer:
                assert answer.status == 403, await answer.text()
            assert len(list(node.desk.about(patient))) == before
            await node.consent.rotate(patient)  # ``PYTHON.without_hooks``
    names = "patient.register patient.add patient.amend patient.grant card.enrol"
    assert refusing.seen == [*names.split(), "import.fhir", "import.fhir", "epcis.capture"]
