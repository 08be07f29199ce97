"""Reads the folders of the countries that ship."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from p2pmed.kinds.fields import gtin_check_digit
from p2pmed.medical.countries.identity import IdentityNumber
from p2pmed.values import Value
from p2pmed.wire.keyboards import ascii_form

GENERAL_COUNTRY: Final = "general"
"""The folder that every other one extends."""


class NationalPackCode(Value, kw_only=True, forbid_unknown_fields=True):
    """A code on packs that is not GS1's. All of it is the pack's serial."""

    source: str
    pattern: str
    """Of the whole code; its group ``product`` is the same on all packs of a product."""
    resembles: str
    """Of what was meant as such a code, though it is mistyped."""
    prefix: str
    """Before the product's digits, it makes a GTIN of the range that GS1 leaves for local use."""


class VaccineRelations(Value, kw_only=True, forbid_unknown_fields=True):
    """How the lines of a schedule depend on each other, by their codes."""

    instead: Mapping[str, str] = {}
    """Who has begun with the first goes on with it, and is not called for the usual second."""
    after: Mapping[str, str] = {}
    """The first waits until the series of the second is complete."""
    spared: Mapping[str, int] = {}
    """Further doses of the series that it comes after count for it, and so many in all end it."""
    later: Mapping[str, Mapping[str, str]] = {}
    """By language, what holds once nobody is called for it any longer."""


class NotifiableClass(Value, kw_only=True, forbid_unknown_fields=True):
    """Illnesses that a country's law treats alike."""

    names: Mapping[str, str]
    """By language."""
    hours: int
    """From the diagnosis, or the suspicion, to the report."""
    illnesses: tuple[str, ...]
    """Their ids in the catalogue."""


class Notifiable(Value, kw_only=True, forbid_unknown_fields=True):
    """The classes of a country's law on notifiable illnesses."""

    source: str
    classes: tuple[NotifiableClass, ...]


class Papers(Value, kw_only=True, forbid_unknown_fields=True):
    """A country's rules for printed prescriptions and the outpatient register.

    Each label is given by language.
    """

    source: str = ""
    title: Mapping[str, str] = {}
    """Of a prescription."""
    medicines: int = 0
    """The most on one prescription; 0 for no limit."""
    valid_days: int = 0
    """On how many days a prescription without repeats can be filled; 0 for the program's own."""
    valid_days_max: int = 0
    """To how many its prescriber may extend that; 0 if it cannot be extended."""
    signs_remarks: bool = False
    """Whether the prescriber signs again beside the reason for going against a warning."""
    usual_days: int = 0
    """A longer supply needs a written reason; 0 if none does."""
    covers_given: bool = False
    """Whether medicines that the clinic hands out itself need a prescription too."""
    blanks: tuple[Mapping[str, str], ...] = ()
    """Fields of a prescription's heading that are filled in by hand."""
    signers: tuple[Mapping[str, str], ...] = ()
    """Who signs a prescription after its prescriber."""
    register_blanks: tuple[Mapping[str, str], ...] = ()
    """Columns of the printed register that are filled in by hand."""


class VisitForm(Value, kw_only=True, forbid_unknown_fields=True):
    """A country's default tests and diagnoses to suggest on the visit form.

    Illnesses are ids of the catalogue.
    """

    child_tests: tuple[str, ...] = ("Malaria test",)
    child_illnesses: tuple[str, ...] = ("malaria", "pneumonia", "common-cold", "diarrhoea")
    adult_illnesses: tuple[str, ...] = ("high-blood-pressure", "malaria", "common-cold", "diabetes")
    """Both lists give way to the clinic's own commonest diagnoses."""


class Country(Value, kw_only=True, forbid_unknown_fields=True):
    """A folder's ``country.toml``."""

    code: str
    """The folder's name: ISO 3166-1's two letters."""
    names: Mapping[str, str]
    """By language."""
    language: str = ""
    """Who sets a computer up in it is offered this country first."""
    currency: str = ""
    """Of ISO 4217; it is taken where neither a person nor a price list names one."""
    weighs_in_jin: bool = False
    """People tell weights in jin as well as in kilograms."""
    systolic_goal_from_65: int = 0
    """Of treated hypertension from 65 years on, if it is not the usual one."""
    functions: tuple[str, ...] = ()
    """Optional functions that its clinics show from the start."""
    identity: IdentityNumber | None = None
    pack_code: NationalPackCode | None = None
    vaccines: VaccineRelations | None = None
    notifiable: Notifiable | None = None
    papers: Papers = Papers()
    visit: VisitForm = VisitForm()
    brands: Mapping[str, str] = {}
    """The generic name and form of brands that are no plain tablets; empty for several forms."""

    def name(self, language: str) -> str:
        """Its name in a language, or in English."""
        return self.names.get(language, self.names["en"])

    def class_of(self, illness: str) -> NotifiableClass | None:
        """The class of a row of the catalogue, if the folder gives it one."""
        classes = self.notifiable.classes if self.notifiable else ()
        return next((each for each in classes if illness in each.illnesses), None)


@cache
def text_of(country: str, name: str) -> str:
    """A file of a country's folder; empty if it has none."""
    file = files(__package__).joinpath(country).joinpath(name)
    return file.read_text("utf-8") if file.is_file() else ""


@cache
def resources_of(country: str, folder: str) -> Mapping[str, bytes]:
    """The FHIR resources in ``forms`` or ``pathways`` of a country's folder, by file name."""
    found = files(__package__).joinpath(country).joinpath(folder)
    names = sorted(each.name for each in found.iterdir()) if found.is_dir() else ()
    return {name: found.joinpath(name).read_bytes() for name in names if name.endswith(".json")}


def file_of(country: str, name: str) -> str:
    """A file of a country's folder, or else of the general set."""
    return text_of(country, name) or text_of(GENERAL_COUNTRY, name)


@cache
def countries() -> Mapping[str, Country]:
    """By code, the general set first."""
    folders = sorted(each.name for each in files(__package__).iterdir() if each.is_dir())
    return {
        code: msgspec.convert({"code": code, **tomllib.loads(text)}, Country)
        for code in (GENERAL_COUNTRY, *folders)
        if (text := text_of(code, "country.toml"))
    }


@cache
def _relations() -> Mapping[str, VaccineRelations]:
    return {
        _title(msgspec.json.decode(text_of(code, "schedule.json"))["source"]): each.vaccines
        for code, each in countries().items()
        if each.vaccines
    }


def _title(source: str) -> str:
    return source.partition(" (")[0]


def vaccine_relations(source: str) -> VaccineRelations | None:
    """Those of the shipped schedule that a row's source names, in whichever edition."""
    return _relations().get(_title(source))


def brand_in(name: str) -> tuple[str, str] | None:
    """The brand that a medicine's name begins with, and what ``Country.brands`` says of it."""
    having = (each.brands for each in countries().values() if name.startswith((*each.brands,)))
    brands = (pair for each in having for pair in each.items())
    return next((pair for pair in brands if name.startswith(pair[0])), None)


def national_pack(text: str) -> tuple[str, str] | None:
    """The GTIN and serial of a pack that bears any country's own code: packs cross borders."""
    code = re.sub(r"^\][A-Za-z]\d|[\s'-]", "", ascii_form(text))
    for kind in filter(None, (each.pack_code for each in countries().values())):
        if found := re.fullmatch(kind.pattern, code, re.ASCII):
            first = kind.prefix + found["product"]
            return first + gtin_check_digit(first), code
    return None


def resembles_national_pack(text: str) -> bool:
    """Whether it was meant as some country's own code."""
    kinds = filter(None, (each.pack_code for each in countries().values()))
    return any(re.fullmatch(kind.resembles, ascii_form(text).replace(" ", "")) for kind in kinds)


def country_names(language: str) -> dict[str, str]:
    """By code, what each country is called in a language; that language's country first."""
    ordered = sorted(countries().values(), key=lambda each: each.language != language)
    return {each.code: each.name(language) for each in ordered}
