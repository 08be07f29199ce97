"""Pages in other languages have no English lists left, and say a dose in English, too."""

from __future__ import annotations

import re
from fractions import Fraction
from html import unescape
from typing import Any

import pytest

from p2pmed.app.web.pages import site
from p2pmed.functions.calendars import Calendar
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.supply.medicines.dosing.quantities import Unit, how_often
from p2pmed.node.functions import functions
from tests.medical.care.prescriptions.test_pages import _patient

NAMES = frozenset(
    {
        *("Mu", "shan", "Wang", "Mei", "keeper", "Metformin", "Amoxicillin", "Appendectomy"),
        *(
            "mmHg",
            "mmol",
            "HbA1c",
            "GTIN",
            "FHIR",
            "Wi-Fi",
            "PIN",
            "HIV",
            "HPV",
            "penicillin",
            "rash",
        ),
        *("p2pmed", "recovery", "words", "yes", "box"),
    }
)
"""What is written alike in each language, and what somebody typed."""
CITING = ("/readings", "/traditional", "/takehome")
"""A patient's tabs with titles of sources, or names of languages, which stay as they are."""
PAGES = (
    *("today", "find", "medicines", "dispense", "shelf", "cold"),
    *(link.path[1:] for each in functions() for link in each.menu),
    *("vaccines", "refer", "consult", "appointments", "theatre", "mesh", "county"),
    *("forms", "certificate"),
)
OF_PATIENT = ("", "/who", "/allergy", "/arrive", "/visit", "/vaccines", "/prescribe", "/form")


def english_in(page: str) -> list[str]:
    """English words that stand neither beside a translation nor in something typed."""
    main = page.partition("<main")[2].partition("</main>")[0]
    for element in ("svg", "datalist", "code"):
        main = re.sub(rf"<{element}\b.*?</{element}>", " ", main, flags=re.DOTALL)
    main = re.sub(r'<(\w+) lang="en".*?</\1>', " ", main, flags=re.DOTALL)
    text = unescape(re.sub(r"<[^>]*>", " ", main.partition(">")[2]))
    found = re.findall(r"[A-Za-z][\w-]{2,}", re.sub(r"\b\w*\d\w*\b", " ", text), re.ASCII)
    digits = re.compile(r"[a-f]{4,}")  # of a number in hex, which may have letters only
    return [
        each for each in dict.fromkeys(found) if each not in NAMES and not digits.fullmatch(each)
    ]


@pytest.mark.parametrize("clinic", [["clinic", "county"]], indirect=True)
async def test_no_list_stays_english(clinic: Any) -> None:
    """Doses, vaccines, certificates, waste, forms and states are said in Chinese too."""
    await clinic.node.vaccines.publish(since=0)
    at = (await _patient(clinic)).removesuffix("/prescribe")
    order = {"dose": "1", "times": "2", "days": "3", "because": "无关"}
    await clinic.prescribe(f"{at}/prescribe", medicine="Metformin 500 mg", **order)
    await clinic.post(f"{at}/operate", what="Appendectomy")
    await clinic.post(f"{at}/certificate", until=clinic_today(clinic.node).isoformat())
    await clinic.post("/language", language="zh", to="/today")
    left = {}
    paths = (f"/{name}".format(handle=at.removeprefix("/p/")) for name in PAGES)
    paths = (each for each in paths if each.removeprefix(at) not in CITING)
    for path in (*paths, *(f"{at}{name}" for name in OF_PATIENT)):
        if words := english_in(await clinic.get(path)):
            left[path.replace(at, "/p")] = words
    assert not left, str(left)
    page = (await clinic.get(at)).replace("\u00a0", " ")
    entry = re.findall(r'href="([^"]+/e/[^"]+)"><bdi><b>病假条', page)[0]
    paper = await clinic.get(entry)  # it can be printed again
    assert "<svg" in paper.partition('class="code"')[2].partition("</div>")[0]
    assert "P2PC1" not in paper
    original = '<span lang="en" dir="ltr" class="original"> (1 tablet twice a day)</span>'
    assert f"每天2次，每次1片{original}" in page


@pytest.mark.parametrize("code", ["en", "ar"])  # all languages have the same filters
def test_every_template_is_whole(code: str) -> None:
    """A filter or a macro that is missing would fail when somebody opens the page."""
    folders = site.template_folders(functions())
    made = site.templates_in(code, Calendar.GREGORIAN, folders, ClinicLanguage)
    names = [path.name for folder in folders for path in folder.glob("*.html")]
    assert len(names) == len(set(names)), "one template would hide another"
    for name in names:
        made.get_template(name)


def test_a_dose_is_said_as_it_was_written() -> None:
    """Half a tablet is no whole one; what is not said as prescriptions say it stays."""
    arabic = ClinicLanguage("ar")
    half = Unit.TABLET.many(Fraction(1, 2))
    assert "½" in arabic.dose(how_often(half, 1)).partition("<span")[0]
    assert arabic.amount(Unit.TABLET.many(1)) == "قرص\u00a0واحد"
    assert "½" in arabic.amount(half)
    weekly = how_often(Unit.TABLET.many(3), 1, every=7)
    assert weekly == "3\u00a0tablets once on one day a week: NOT every day"
    assert "مرة في الأسبوع" in arabic.dose(weekly)
    assert "(once a week, 3\u00a0tablets at one time)" in arabic.dose(weekly)
    for typed in ("1 morning and evening", "take 2 tablets twice a day with food"):
        assert arabic.dose(read_stored_sentence(typed, "dosage")) == typed
    assert ClinicLanguage("en").dose(weekly) == "3\u00a0tablets once a week"


async def test_a_form_and_a_question_are_asked_in_the_language(clinic: Any) -> None:
    """With their answers; and whether two numbers were typed the wrong way round."""
    at = (await _patient(clinic)).removesuffix("/prescribe")
    await clinic.post("/language", language="zh", to="/today")
    forms = re.findall(rf'href="({at}/form/[^"]+)"', await clinic.get(f"{at}/form"))
    assert forms
    for form in forms:
        assert english_in(await clinic.get(form)) == []
    _, _, page = await clinic.post(f"{at}/visit", upper="84", lower="138")
    assert "收缩压84，舒张压138：要对调吗？" in page


def test_arabic_turns_no_value_round() -> None:
    """A card's number, a sum and a date to be typed have a direction of their own."""
    arabic = ClinicLanguage("ar")
    assert "\u2068%(number)s\u2069" in arabic.gettext("Card %(number)s")
    assert "\u20682027-03-31\u2069" in arabic.told("write it as 2027-03-31")
    assert "\u2068" not in ClinicLanguage("zh").gettext("Card %(number)s")


async def test_why_somebody_comes_is_said_in_usual_words(clinic: Any) -> None:
    """A fit at the door is no fitness for work; what the nurse typed herself stays."""
    at = (await _patient(clinic)).removesuffix("/prescribe")
    await clinic.post(f"{at}/arrive", reason="Fit")
    _, _, page = await clinic.post("/language", language="zh", to="/today")
    assert "<bdi>抽搐</bdi>" in page
    assert 'value="抽搐" label="抽搐 R56.8"' in await clinic.get(f"{at}/visit")
    assert ClinicLanguage("zh").complaint("Headache, since Monday") == "头痛, since Monday"


@pytest.mark.parametrize(
    ("clinic", "first"),
    [(["clinic"], "/today"), (["pharmacy"], "/dispense"), (["insurer"], "/county")],
    indirect=["clinic"],
)
async def test_work_begins_on_the_page_of_its_role(clinic: Any, first: str) -> None:
    """An insurer's clerk has nobody waiting."""
    async with clinic.client.get("/") as page:
        assert page.url.path == first


async def test_a_measured_danger_sign_is_said_in_the_record_and_the_letter(clinic: Any) -> None:
    at = (await _patient(clinic)).removesuffix("/prescribe")
    await clinic.post(f"{at}/visit", upper="230", lower="130")
    _, _, page = await clinic.post("/language", language="zh", to=at)
    assert "Pressure, upper 230" in page
    assert "upper" not in english_in(page)
    letter = (await clinic.get(f"/refer?for={at[3:]}")).partition("<textarea")[2]
    assert re.match(r"[^>]*>\w+压 230 mmHg", letter)
