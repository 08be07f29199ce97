"""``node.forms``: load forms, and fill them in for a patient.

Rule: answers are checked here, whatever a page has checked before. The response and all records
that are made of it are one submission, the response last: whoever has it has all.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Collection, Iterator, Mapping
from datetime import date, datetime, timedelta
from decimal import Decimal
from functools import cache
from hashlib import sha256
from importlib.resources import files
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.aio.threads import in_thread_if_many
from p2pmed.errors import INPUT_ERRORS, Invalid, NotFound
from p2pmed.functions.argument_types import Patient, When
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.functions.desk import Rows
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.care.forms import formatters
from p2pmed.medical.care.forms.answer_parser import Clock, options_of
from p2pmed.medical.care.forms.answers import (
    AllForms,
    FilledIn,
    Form,
    FormShown,
    LoadedForms,
    Made,
    Question,
)
from p2pmed.medical.care.forms.expressions import names_in
from p2pmed.medical.care.forms.extraction import as_terms, danger_signs, extracted, terms_of
from p2pmed.medical.care.forms.filled_form import Filled, Offer, fill
from p2pmed.medical.care.forms.measurements import known_values, measured_items
from p2pmed.medical.care.forms.questionnaire import Answer, Item, Questionnaire, read_form
from p2pmed.medical.care.forms.support import check_form, unsupported_features, unweighed
from p2pmed.medical.care.terminology import (
    FILE_BYTES_MAX,
    Coding,
    Resource,
    TerminologyRow,
    find_work,
    loaded_terminologies,
    open_package,
    put,
    remove,
    work_bytes,
)
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.countries import GENERAL_COUNTRY, country_of, resources_of
from p2pmed.medical.fhir.display.parts import with_parts
from p2pmed.medical.fhir.json import decode_json_as, encode_json
from p2pmed.medical.fhir.labels import category_meta
from p2pmed.medical.fhir.secrecy import hinted_restriction
from p2pmed.medical.patient.chart import ANTENATAL_FORM
from p2pmed.medical.patient.importing import restricting_after
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.manual_restrictions import filing_as_chosen
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.typed.fields import patient_reference
from p2pmed.medical.supply.medicines import MedicationOrder
from p2pmed.sentences import error_text, join_sentences, placed, say
from p2pmed.system.local_time import local_datetime
from p2pmed.system.paths import basename

if TYPE_CHECKING:
    from p2pmed.medical.care.forms.context import FormsContext

QUESTIONNAIRE: Final = "Questionnaire"
CODES: Final = ("CodeSystem", "ValueSet", "ConceptMap")
OPTIONS_MAX: Final = 200
"""Codes that are offered in a list; of more, those that fit what was typed."""
FOUND: Final = 10
GIVEN_MEDICINES: Final = ("Iron and folic acid", "Malaria tablets")
TETANUS: Final = "Tetanus vaccine"
"""Answers of the antenatal form to "Given today"."""
FOLDER: Final = files("p2pmed.medical.care.forms").joinpath("own")

FormName: TypeAlias = Annotated[str, Says(help="the form's title or URL")]
Answers: TypeAlias = Annotated[
    Mapping[str, Any],
    Says(help='answers by linkId: {"fever": "yes", "signs": ["Fits"]}', form="json"),
]
_Listed: TypeAlias = tuple[tuple[Answer, ...], list[Coding], dict[tuple[str, str], Decimal], bool]
"""A question's own answers, its codes, their weights, and whether its value set is long."""


@cache
def _own(country: str = GENERAL_COUNTRY) -> dict[str, Questionnaire]:
    """Forms that come with p2pmed, by their address; a country's own come first."""
    names = sorted(each.name for each in FOLDER.iterdir() if each.name.endswith(".json"))
    common = {name: FOLDER.joinpath(name).read_bytes() for name in names}
    every = (*resources_of(country, "forms").items(), *common.items())
    found = [read_form(raw, name) for name, raw in every]
    return {form.url: form for form in found}


class Forms:
    """``node.forms``: load FHIR Questionnaires, and fill them in for patients."""

    def __init__(self, node: FormsContext) -> None:
        self._node = node

    # --- which there are --------------------------------------------------------------------

    @act(ADMIN_ROLES, example="/media/stick/antenatal.json", words=formatters.loaded, does="Save")
    async def load(
        self,
        file: Annotated[str, Says(help="a Questionnaire, or a FHIR package", form="path")],
    ) -> LoadedForms:
        """Load forms from a file.

        The result lists unsupported features of a form. Code systems and value sets in the same
        package are loaded too.
        """
        name = basename(file)
        return await self.take(await self._node.desk.file(file, FILE_BYTES_MAX), name)

    async def take(self, raw: bytes, name: str) -> LoadedForms:
        """Load forms from the bytes of a file called ``name``."""
        desk, size = self._node.desk, work_bytes(raw)
        package = await desk.by_size(size, open_package, raw, name)
        forms = [each for each in package.resources if each[0] == QUESTIONNAIRE]
        if not forms:
            raise Invalid(say("{0}: this file contains no form (FHIR Questionnaire)", name))
        checked = (checked_form(raw, file) for _, file, raw in forms)
        made: tuple[Questionnaire, ...] = await desk.by_size(size, tuple, checked)
        has_codes = any(kind in CODES for kind, _, _ in package.resources)
        loaded = await self._node.codes.put(package) if has_codes else None
        now = self._node.desk.now_ms()

        def write(rows: Rows) -> None:
            for form in made:
                head = Resource(
                    resource_type=QUESTIONNAIRE,
                    url=form.url,
                    version=form.version,
                    name=form.name,
                    title=form.title,
                )
                put(rows, head, bytes(form.source), package=package.name, now_ms=now)

        await self._node.desk.library.write(write)
        reported = tuple([await self._form_answer(form) for form in made])
        others = package.left + sum(
            kind not in (QUESTIONNAIRE, *CODES) for kind, _, _ in package.resources
        )
        return LoadedForms(forms=reported, works=len(loaded.works) if loaded else 0, others=others)

    @act(ALL_STAFF, name="list", words=formatters.listed)
    async def all(self) -> AllForms:
        """Forms that can be filled in."""
        loaded = await self._loaded()
        every = {**self._shipped(), **{form.url: form for form in loaded}}
        return AllForms(tuple([await self._form_answer(form) for form in every.values()]))

    @act(
        ADMIN_ROLES,
        example="http://clinic.example/forms/tea",
        words=formatters.listed,
        deletes=True,
    )
    async def remove(self, form: FormName) -> AllForms:
        """Remove a loaded form; answers already given are kept."""

        def drop(rows: Rows) -> None:
            remove(rows, find_work(rows, QUESTIONNAIRE, form))

        await self._node.desk.library.write(drop)
        return await self.all()

    async def form(self, name: str) -> Questionnaire:
        """Find a form by its URL or title. Raises ``NotFound`` unless exactly one matches."""

        def find(rows: Rows) -> TerminologyRow | None:
            try:
                return find_work(rows, QUESTIONNAIRE, name)
            except INPUT_ERRORS:
                return None

        work = await self._node.desk.library.read(find)
        if work is not None:
            return await self._read(work)
        for form in self._shipped().values():
            if name.casefold() in (form.url, form.title.casefold(), form.name.casefold()):
                return form
        raise NotFound(say("no form is called {0}", name[:200]), hint="see `p2pmed forms list`")

    def _shipped(self) -> dict[str, Questionnaire]:
        return _own(country_of(self._node.desk).code)

    async def _loaded(self) -> list[Questionnaire]:
        found = await self._node.desk.library.read(
            lambda rows: tuple(loaded_terminologies(rows, "type = 'Questionnaire' AND newest"))
        )
        return [await self._read(work) for work in found]

    async def _read(self, work: TerminologyRow) -> Questionnaire:
        raw = work.body.encode()
        return await self._node.desk.by_size(len(raw), read_form, raw, work.called)

    async def _form_answer(self, form: Questionnaire) -> Form:
        missing = await asyncio.to_thread(list, unsupported_features(form))
        if await asyncio.to_thread(_is_scored, form):
            missing += unweighed(await self._offers(form, {}))
        for item in form.every():
            if item.answer_value_set:
                try:
                    if not await self._codes(form, item.answer_value_set):
                        missing.append(
                            f"{item.link_id}: its value set has no codes that are loaded"
                        )
                except INPUT_ERRORS as error:
                    missing.append(say("{0}: {1}", item.link_id, error))
        return Form(
            url=form.url,
            version=form.version,
            title=form.called,
            questions=sum(each.is_question for each in form.every()),
            own=form.url in self._shipped(),
            lacks=tuple(dict.fromkeys(missing)),
        )

    @act(ALL_STAFF, example="'Antenatal contact'", words=formatters.shown)
    async def show(self, form: FormName) -> FormShown:
        """The questions of a form."""
        found = await self.form(form)
        offers = await self._offers(found, {})
        questions = tuple(_questions(found.items, offers, 0))
        return FormShown(form=await self._form_answer(found), questions=questions)

    # --- filling in -------------------------------------------------------------------------

    async def filled(
        self,
        form: Questionnaire,
        answers: Mapping[str, Any],
        patient: bytes,
        *,
        seen: Collection[str] | None = None,
        measured: bool = False,
        at_ms: int | None = None,
    ) -> Filled:
        """Validate answers and compute a form's calculated fields, without saving anything.

        ``seen`` is as in ``fill``. With ``measured``, numbers that the record has need no answer:
        on a page any of today, and else those of questions with an ``observationLinkPeriod``.
        """
        days, now = self._node.desk.days, self._moment(at_ms)
        today = DAY_ZERO + timedelta(days=days.this_day()) if at_ms is None else now.date()
        clock = Clock(today, days.calendar, now.isoformat()[-6:], f"{now:%H:%M:%S}")
        person = {}
        if any("patient" in each for each in _expressions(form)):
            person = json.loads(await self._node.people.details(patient) or b"{}")
        offers, known = await self._offers(form, answers), {}
        if measured and (items := measured_items(form, with_period=seen is None)):
            chart = await self._node.charts.read(patient, day=today)
            known = await in_thread_if_many(len(chart.observations), known_values, items, chart)
        return await asyncio.to_thread(
            fill, form, answers, offers, clock, seen=seen, patient=person, known=known
        )

    @act(
        CARE,
        example="3f2a 'Antenatal contact' answers.json",
        words=formatters.filled,
        within=filing_as_chosen,
        reads_to="show",
    )
    async def fill(
        self,
        patient: Patient,
        form: FormName,
        answers: Answers,
        *,
        at: When = None,
        close: OneOrMore[str] = (),
        leave_open: OneOrMore[str] = (),
    ) -> FilledIn:
        """Fill in a form for a patient.

        The answers are kept as they were given; observations, conditions and tasks are made of
        them where the form says so.
        """
        if at is not None:
            await check_dates(self._node, [("at", local_time(at))], patient)
        filled = await self.filled(await self.form(form), answers, patient, measured=True, at_ms=at)
        faults = [
            say("{0}: {1}", each.item.link_id, error_text(each.fault)) for each in filled.faults()
        ]
        if faults:
            raise Invalid(
                join_sentences("; ", faults[:20]), hint="nothing was saved: correct these answers"
            )
        return await self.keep(filled, patient, at)

    async def keep(self, filled: Filled, patient: bytes, at_ms: int | None = None) -> FilledIn:
        """Save a form's validated answers in the patient's record."""
        response = filled.response()
        if not response["item"]:
            raise Invalid("nothing was answered")
        response |= {
            "id": self._node.desk.entropy.token(16).hex(),
            "subject": patient_reference(patient),
            "authored": self._moment(at_ms).isoformat(timespec="seconds"),
        }
        labels = [{"system": e.system, "code": e.code} for e in filled.form.meta.security]
        if not labels and (meta := category_meta(hinted_restriction(filled.form.called))):
            labels = meta["security"]  # what is made of a secret form is as closed as the form
        together, types, raws = RecordBatch(self._node, patient), [], []
        terms = terms_of(filled.form) if filled.form.url in self._shipped() else frozenset()
        for resource in (*extracted(filled, response), response):
            if resource["resourceType"] == "MedicationRequest":
                self._node.desk.require("prescription.issue")
            said = with_parts(as_terms(resource, terms)) if terms else resource
            raws.append(encode_json(said | ({"meta": {"security": labels}} if labels else {})))
            together.add(raws[-1])
            types.append(resource["resourceType"])
        warned = await self._given(together, patient, response)
        await self._node.visits._mark_urgent(together, patient, raws, danger_signs(filled), at_ms)
        with restricting_after(self._node.desk, patient, together):
            receipts = await together.write()
            stay = await self._node.closing.close_pregnancies(patient, together.filed)
        *receipts, last = receipts[: len(types)]
        warned += await self._vaccinated(patient, response)
        made = zip(types, receipts, strict=False)
        return FilledIn(
            receipt=last,
            records=tuple(Made(type=type_, id=each.id) for type_, each in made),
            notes=(*warned, *filled.notes()),
            still_read=stay,
        )

    async def _given(
        self, together: RecordBatch, patient: bytes, response: Mapping[str, Any]
    ) -> tuple[str, ...]:
        """Medicines that a form says were given go through the gate as what has happened."""
        medicines, at = self._node.medicines, response["authored"]
        warned = await medicines.review(together, patient, list(together.resources), at=at)
        orders = [MedicationOrder(medicine=e) for e in _ticked(response) if e in GIVEN_MEDICINES]
        giving = await medicines.hand_out(together, patient, orders, at=at, happened=True)
        return (*warned, *giving.despite)

    async def _vaccinated(self, patient: bytes, response: Mapping[str, Any]) -> tuple[str, ...]:
        """The antenatal form's tetanus vaccine is one dose on the card, also if it is there."""
        vaccines, day = self._node.vaccines, date.fromisoformat(response["authored"][:10])
        if TETANUS not in _ticked(response) or await vaccines.had_today(patient, "td", day):
            return ()
        on = (day - DAY_ZERO).days
        return (await vaccines.give(patient, "td", on=on, happened=True, unlisted=True)).doubts

    def _moment(self, at_ms: int | None) -> datetime:
        return local_datetime(self._node.desk.now_ms() if at_ms is None else at_ms)

    async def _offers(self, form: Questionnaire, answers: Mapping[str, Any]) -> dict[str, Offer]:
        """What each question offers; of a long value set, what fits the words that were typed."""
        listed: dict[str, _Listed] = {}
        is_scored = await asyncio.to_thread(_is_scored, form)
        for item in form.every():
            if item.type == "display":
                listed.setdefault(item.link_id, ((), [], {}, False))
                continue
            codes: list[Coding] = []
            is_long = False
            if item.answer_value_set:
                try:
                    codes = await self._codes(form, item.answer_value_set)
                except INPUT_ERRORS:
                    codes = []  # said when it was loaded
                is_long = len(codes) > OPTIONS_MAX
                if is_long:
                    texts = _typed(answers, item.link_id)
                    codes = [c for text in texts for c in await self._fitting(item, text)]
            weights = await self._weights(form, item, codes) if is_scored else {}
            listed[item.link_id] = item.answer_option, codes, weights, is_long

        def offered() -> dict[str, Offer]:
            return {link: Offer(options_of(*each[:3]), each[3]) for link, each in listed.items()}

        return await asyncio.to_thread(offered)

    async def _weights(
        self, form: Questionnaire, item: Item, codes: list[Coding]
    ) -> dict[tuple[str, str], Decimal]:
        """What a question's codes count for, by its value set or their code systems."""
        every = [*codes, *(each.value_coding for each in item.answer_option if each.value_coding)]
        if not every:
            return {}
        inside = [bytes(each) for each in form.contained]
        return await self._node.codes.weights(every, within=item.answer_value_set, beside=inside)

    async def _codes(self, form: Questionnaire, name: str) -> list[Coding]:
        """Codes of a value set, of the form's own too; one more than are offered of a long one."""
        codes, count = self._node.codes, OPTIONS_MAX + 1
        inside = {f"#{json.loads(bytes(each)).get('id')}": bytes(each) for each in form.contained}
        if name in inside:
            members = await codes.expand_given(inside[name], count=count)
        else:
            members = await codes.expand(name, count=count, active=True)
        return [
            Coding(system=each.system, code=each.code, display=each.display)
            for each in members.codes
            if not each.abstract
        ]

    async def _fitting(self, item: Item, text: str) -> list[Coding]:
        found = await self._node.codes.find(text, within=item.answer_value_set, count=FOUND)
        return [
            Coding(system=each.system, code=each.code, display=each.display) for each in found.codes
        ]


def _ticked(response: Mapping[str, Any]) -> list[str]:
    """What the antenatal form says was given; nothing of any other form."""
    if response.get("questionnaire", "").partition("|")[0] != ANTENATAL_FORM:
        return []
    given = (each for each in response["item"] if each["linkId"] == "given")
    return [answer.get("valueString", "") for each in given for answer in each.get("answer", ())]


def checked_form(raw: bytes, file: str) -> Questionnaire:
    """A form from a file. Raises ``Invalid`` that names it."""
    try:
        form = read_form(raw, file)
        check_form(form)
        form = form if form.url else _with_address(form, file)
    except INPUT_ERRORS as error:
        raise Invalid(placed(file, error), hint=error.hint) from None
    return form


def _with_address(form: Questionnaire, file: str) -> Questionnaire:
    """A form that has no ``url``, with one that is made of its content: every device gives it the
    same, and no other form takes its place. Without a title it is called as its file is.
    """
    members = decode_json_as(bytes(form.source), dict[str, msgspec.Raw], file)
    digest = sha256(msgspec.json.format(bytes(form.source), indent=-1)).hexdigest()
    more = {"url": f"urn:p2pmed:form:{digest[:16]}"}
    if not form.called:
        more["title"] = form.id or basename(file).removesuffix(".json")
    return read_form(msgspec.json.encode({**members, **more}), file)


def _expressions(form: Questionnaire) -> Iterator[str]:
    return (each.expression for owner in (form, *form.every()) for each in owner.expressions())


def _is_scored(form: Questionnaire) -> bool:
    """Whether it asks what chosen answers count for."""
    return any(names_in(each, "function") & {"ordinal", "weight"} for each in _expressions(form))


def _typed(answers: Any, link: str) -> list[str]:
    """All that was typed for a question, in whatever group."""
    if isinstance(answers, list):
        return [text for each in answers for text in _typed(each, link)]
    if not isinstance(answers, Mapping):
        return []
    own = answers.get(link)
    texts = [str(each) for each in (own if isinstance(own, list) else [own]) if each]
    return texts + [text for each in answers.values() for text in _typed(each, link)]


def _questions(
    items: tuple[Item, ...], offers: Mapping[str, Offer], level: int
) -> Iterator[Question]:
    for item in items:
        if not item.is_hidden:
            yield Question(
                link=item.link_id,
                text=" ".join(filter(None, (item.prefix, item.text))),
                type=item.type,
                needed=item.required,
                repeats=item.repeats,
                choices=tuple(each.text for each in offers[item.link_id].options),
                unit=", ".join(each.display or each.code for each in item.units),
                level=level,
            )
        yield from _questions(item.item, offers, level + 1)
