"""What records and tables hold, in another language: medicines, illnesses, signs and doses.

Rule: sentences come with their templates and values, and names are looked up whole. What somebody
typed stays as it is, and the English stands beside a translated dose or warning.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator
from copy import copy
from decimal import Decimal
from functools import cache, cached_property, partial
from typing import Any, Final
from unicodedata import numeric

from markupsafe import escape

from p2pmed.app.web.catalogues import NAME
from p2pmed.app.web.pages.languages import CARE, Language
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.importing.vocabulary import file_name
from p2pmed.medical.care.episodes.resources import OUTCOMES
from p2pmed.medical.care.visits.typed_texts import is_suspected
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.catalogue import shipped_catalogue
from p2pmed.medical.clinic_time import day_before
from p2pmed.medical.countries import GENERAL_COUNTRY, countries
from p2pmed.medical.earlier.stored_english import read_stored_sentence as read_english
from p2pmed.medical.fhir.display import ResourceDescription
from p2pmed.medical.fhir.display.elements import spaced
from p2pmed.medical.fhir.display.long_texts import UNTITLED
from p2pmed.medical.pages.dose_wording import in_staff_english, reworded
from p2pmed.medical.record.names.romanisation import initials
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.forms import container_of, with_container
from p2pmed.medical.supply.medicines.formulary import as_item
from p2pmed.medical.supply.medicines.starter import (
    LANGUAGES,
    medicines,
    printed_names,
    translations,
)
from p2pmed.sentences import (
    Sentence,
    Term,
    error_sentence,
    first_term,
    in_words,
    packed,
    say,
    say_amount,
    say_as,
    severity_of,
    terms_of,
    unpacked,
)
from p2pmed.system.local_time import local_datetime
from p2pmed.values import replace

COMPLAINT: Final = "complaint"
"""The context of why people come: a fit is something else on a certificate."""
RECORD: Final = "record"
"""The context of what entries are called, and of short words such as ``over``."""
PIECES: Final = (Unit.PIECE.word(1), Unit.PIECE.word(2))
_MEASURED: Final = re.compile(r"([0-9]{0,9})([¼½¾])\s(ml|mg|mcg|grams?|g|IU)")
RECORD_TYPES: Final = {
    "AllergyIntolerance": "Allergy",
    "Condition": "Diagnosis",
    "Encounter": "Visit",
    "Observation": "Findings",
    "QuestionnaireResponse": "Form",
    "MedicationRequest": "Medicine ordered",
    "MedicationStatement": "Takes",
    "MedicationDispense": "Medicine handed out",
    "MedicationAdministration": "Medicine given",
    "Immunization": "Vaccine",
    "Procedure": "Procedure",
    "DeviceUseStatement": "Implant",
    "DiagnosticReport": "Result",
    "CarePlan": "Plan",
    "Goal": "Goal",
    "Patient": "Personal details",
    "ImagingStudy": "Picture taken",
    "Media": "Picture or sound",
    "DocumentReference": "Letter",
    "Composition": "Letter",
    "ServiceRequest": "Asked for",
    "Appointment": "Appointment",
    "Claim": "Bill",
    "ExplanationOfBenefit": "Insurer’s answer",
    "FamilyMemberHistory": "In the family",
    "Consent": "Consent",
    "Flag": "Warning",
    "Coverage": "Insurance",
    "ClinicalImpression": "Note",
    "Task": "To do",
    "Communication": "Message",
    "AdverseEvent": "Side effect",
    "DetectedIssue": "Warning",
    "RelatedPerson": "In the family",
}
"""What pages call FHIR's resources."""


class ClinicLanguage(Language):
    """A language that can also say what records hold."""

    def __init__(
        self, code: str, calendar: Calendar = Calendar.GREGORIAN, country: str = GENERAL_COUNTRY
    ) -> None:
        super().__init__(code, calendar)
        self._country = country

    def term(self, term: Term) -> str:
        """A pressure as nurses of all languages read it, and the names in the clinic's tables."""
        if term.kind == "pressure":
            return self.kept(f"{'/'.join(term.values)} mmHg")
        if term.kind == "record type":
            return self.record_types.get(str(term), str(term))
        if decimal := _as_decimal(term):
            return self._term(decimal) or self.kept(str(decimal))
        return self._term(term)

    def _term(self, term: Term) -> str:
        said, english = _chinese_amount(term, self.code), str(term)
        match term.kind if self.is_translated and english else "":
            case "medicine" | "substance" | "entry":
                said = self.medicine(english)
            case "code":
                said = self.record_types.get(english, english)
            case "listed":
                said = self.medicine(english)
                said = self._translations.pgettext(NAME, english) if said == english else said
            case "complaint":
                said = self.complaint(english)
                said = self._translations.pgettext(CARE, english) if said == english else said
            case "sign":
                said = self._translations.pgettext(CARE, english)
                said = self._complaint(english) if said == english else said
            case "result":
                is_ours = any(english in each for each in usual_clinic_values().tests.values())
                said = (
                    self.gettext(english) if is_ours else self._translations.pgettext(CARE, english)
                )
            case "record":
                values = (in_words(each, self) for each in term.values)
                said = self._translations.pgettext(RECORD, term.english).format(*values)
            case "choice":
                said = self.choice(english)
            case "illness":
                said = self.illness(english, is_sure=True)
            case "table":  # the operation that loads it
                said = file_name(name := english.replace(".", "-"), self.code)
                said = english if said == name else said
            case "unit":
                said = self._catalogue.amount("1", english).removeprefix("1").strip()
            case "name" | "title":
                said = super().term(term) or self.medicine(english)
        return super().term(term) if said == english else said

    @cached_property
    def record_types(self) -> dict[str, str]:
        """What each type of record is called."""
        return {name: self.gettext(words) for name, words in RECORD_TYPES.items()}

    def amount(self, text: str, medicine: str = "") -> str:
        """An amount, or a sentence with one; of a ``medicine``, in the word for its container."""
        return super().amount(self._in_containers(text, medicine))

    def said(self, line: str) -> str:
        """A line of an answer, which counts the medicine that it names as ``amount`` does."""
        return super().said(self._in_containers(line))

    def unit_of(self, word: str, medicine: str) -> str:
        """The word for the unit in which a medicine is counted."""
        own = _in_place_of(word, container_of(medicine))
        said = self.gettext(word) if own == word else own
        return self._said_as("unit", own) if said == own else said

    def _reworded(self, text: str) -> str:
        said: str = reworded(text, is_translated=self.is_translated)
        return said

    def _in_containers(self, text: str, medicine: str = "") -> str:
        """``text``, counting containers of ``medicine``, or of the medicines that it names."""
        text = self._reworded(text)
        if not any(each.endswith(PIECES) for each in terms_of(text, "amount")):
            return text
        kinds = ("medicine", "listed", "entry")
        named = {each for kind in kinds for each in terms_of(text, kind)}
        only = medicine or (next(iter(named)) if len(named) == 1 else "")
        word = container_of(only) if only else ""
        if not word and len(named) > 1 and isinstance(text, Sentence):  # each part has its own
            made = copy(text)
            made.values = tuple(map(self._in_containers, text.values))
            return made
        return _with_pieces_as(text, word) if word else text

    def warning(self, text: str | BaseException) -> str:
        """What speaks against a medicine, with the English beside it."""
        text = self._reworded(error_sentence(text) if isinstance(text, BaseException) else text)
        if self.is_translated:
            return self.care(say("{0}", say(text)))
        return str(in_staff_english(text))

    def recorded(self, text: str, medicine: str = "") -> str:
        """What a record says; only a part that can harm has its English beside it."""
        text = self._in_containers(text, medicine)
        if not isinstance(text, Sentence) or not severity_of(text):
            return in_words(text, self) if text else ""
        if text.severity:
            return self.care(text)
        return escape(text.english).format(*map(self.recorded, text.values))

    def dose(self, text: str) -> str:
        """How a medicine is taken, with the English beside the translation."""
        return self.care(self._reworded(text)) if isinstance(text, Sentence) else text

    def printed(self, line: str, kind: str = "certificate") -> str:
        """A line that was signed as English text, such as a certificate's."""
        return self.amount(read_english(line, kind))

    def born(self, birth_date: str) -> str:
        """A date of birth; a bare year is marked, since it mostly comes from an age."""
        day = self.day(birth_date)
        return self.gettext("about %(age)s") % {"age": day} if len(birth_date) == 4 else day

    def stock_name(self, line: str) -> str:
        """An item with its unit, as a report has it; a piece gets the word for its container."""
        return self.printed(with_container(line), "stock")

    def illness(self, label: str, is_sure: bool = False) -> str:
        """The name of an illness or test, by the catalogue where the pages have no translation.

        ``is_sure``: it is no vaccine of that name, so the catalogue comes first, and a vaccine's
        translation is not taken.
        """
        is_vaccine = self._translations.pgettext(NAME, label) != label
        said = label if is_sure and is_vaccine else self.gettext(label)
        if (said == label or is_sure) and self.is_translated:
            return _illness_names(self.code).get(label, said)
        return said

    def row_label(self, label: str, count: str) -> str:
        """A row of a report or of the thresholds, by what it counts: one of cases or tests is never
        called after the vaccine of the same name.
        """
        return (
            self.illness(label, is_sure=True)
            if count in ("cases", "tests")
            else self.gettext(label)
        )

    def medicine(self, text: str) -> str:
        """A name in the clinic's tables, or of a kind of entry; typed words stay as they are."""
        if not (self.is_translated and text):
            return text
        said = _medicine_names(self.code, self._country).get(text) or self._translations.pgettext(
            RECORD, text
        )
        return _illness_names(self.code).get(text, text) if said == text else said

    def complaint(self, text: str) -> str:
        """Why somebody comes, where it is said in usual words; several have commas between them."""
        if isinstance(text, Sentence):
            return in_words(text, self)
        whole = self._complaint(text)  # a name may have a comma of its own
        return whole if whole != text else ", ".join(map(self._complaint, text.split(", ")))

    def suggested(self, text: str) -> str:
        """A usual complaint as it is put into a field: translated, if that can be read back."""
        said = self._complaint(text)
        return said if self.usual_words(said) == text else text

    def usual_words(self, typed: str) -> str:
        """A typed reason with its usual complaints in English, by which codes and plans go."""
        return ", ".join(self._english.get(each.strip(), each) for each in typed.split(", "))

    @cached_property
    def _english(self) -> dict[str, str]:
        """Usual complaints by their translation, unless two have the same."""
        every = usual_clinic_values().complaints
        said = [self._complaint(words) for words in every]
        pairs = zip(said, every, strict=True)
        return {own: words for own, words in pairs if said.count(own) == 1 and own not in every}

    def _complaint(self, text: str) -> str:
        said = self._translations.pgettext(COMPLAINT, text)
        return said if said != text else self.medicine(text)

    def _said_as(self, kind: str, text: str) -> str:
        return in_words(say_as(kind, text), self) if text else ""

    def filters(self) -> Iterator[tuple[str, Any]]:
        yield from super().filters()
        yield "spaced", spaced
        yield "said_once", _doubt_said_once
        yield "clock", lambda at_ms: f"{local_datetime(at_ms):%H:%M}"
        yield "born", self.born
        yield "stock_name", self.stock_name
        yield "heading", lambda title: "" if title in UNTITLED else self.gettext(title)
        yield "initials", initials
        yield "term", lambda text, kind: str(first_term(text, kind))
        yield "named", partial(self._said_as, "name")
        yield "unit", partial(self._said_as, "unit")
        yield "day_before", day_before
        yield "packed", packed
        yield "unpacked", unpacked
        names = (
            "complaint dose illness medicine printed recorded row_label suggested unit_of warning"
        )
        for name in names.split():
            yield name, getattr(self, name)


@cache
def language_in(country: str) -> Callable[[str, Calendar], ClinicLanguage]:
    """``ClinicLanguage`` for a clinic of a country; templates are cached by this object."""
    return (
        ClinicLanguage if country == GENERAL_COUNTRY else partial(ClinicLanguage, country=country)
    )


def _doubt_said_once(entry: ResourceDescription) -> ResourceDescription:
    """Drop the mark *provisional* from a diagnosis whose words say that it is suspected.

    A question mark is easily overlooked, so the mark stays beside it. Nor is a birth *resolved*.
    """
    if any(entry.what == words for words, _ in OUTCOMES.values()):
        return replace(entry, marks=tuple(each for each in entry.marks if each != "resolved"))
    if "provisional" not in entry.marks or not {*"?¿？؟"}.isdisjoint(entry.what):
        return entry
    others = tuple(each for each in entry.marks if each != "provisional")
    return replace(entry, marks=others) if is_suspected(entry.what) else entry


def _as_decimal(amount: Term) -> Term | None:
    """A measured amount as a syringe shows it: 12.5 ml. A tablet keeps its half."""
    found = _MEASURED.fullmatch(amount) if amount.kind == "amount" else None
    if found is None:
        return None
    made = say_amount(int(found[1] or 0) + numeric(found[2]), found[3])
    assert isinstance(made, Term)
    return made


def _chinese_amount(amount: Term, language: str) -> str:
    """Chinese counts many units in 万, and herbs in 克; any other amount stays as it is."""
    if language != "zh" or amount.kind != "amount":
        return str(amount)
    if amount.endswith(" g"):
        return f"{amount.removesuffix(' g')}克"
    found = re.fullmatch(r"([0-9]{2,9}000)\sIU", amount)
    return f"{Decimal(found[1]) / 10_000}万单位" if found else str(amount)


def _in_place_of(word: str, container: str) -> str:
    """``bottle`` for ``piece``, and ``bottles`` for ``pieces``; any other word stays."""
    return word.replace(Unit.PIECE, container) if container and word in PIECES else word


def _with_pieces_as(text: Any, word: str) -> Any:
    """A copy of a sentence whose amounts have ``word`` for their pieces; its English stays."""
    if not isinstance(text, Sentence):
        return text
    made = copy(text)
    made.values = tuple(_with_pieces_as(each, word) for each in text.values)
    if isinstance(text, Term) and text.kind == "amount":
        made.values = (*text.values[:-1], _in_place_of(text.values[-1], word))
    return made


@cache
def _illness_names(language: str) -> dict[str, str]:
    """Of the catalogue's rows, by their English names."""
    rows = [row for code in countries() for row in shipped_catalogue(code).rows.values()]
    return {row.name(): row.name(language) for row in reversed(rows)}


@cache
def _medicine_names(language: str, country: str) -> dict[str, str]:
    """By their English names; substances by their codes."""
    substances = {
        code: name
        for code, names in translations().items()
        for each, name in zip(LANGUAGES, names, strict=True)
        if each == language and name
    }
    rows = {row.name: row for code in countries() for row in medicines("", code)}.values()
    booked = Counter(as_item(row).name for row in rows)  # the stock book cuts long names
    names = printed_names(language, country)
    cut = {name: names[e.name] for e in rows if booked[name := as_item(e).name] == 1}
    return substances | cut | names
