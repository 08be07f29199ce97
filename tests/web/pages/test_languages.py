"""The pages' languages: whole catalogues, and English beside what nobody has confirmed."""

from __future__ import annotations

import json
import re
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from typing import Any

import pytest
from babel.messages.pofile import read_po

from p2pmed.app.web import catalogues
from p2pmed.app.web.pages import languages
from p2pmed.app.web.pages.languages import LANGUAGES, chosen
from p2pmed.cli import main
from p2pmed.errors import ConfigError, Conflict, InvalidTransaction, NotFound
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.medical import PatientName
from p2pmed.medical.care.prescriptions.questions import accepted
from p2pmed.medical.care.visits.measurements.danger_signs import find_danger
from p2pmed.medical.care.visits.measurements.number_checks import read_numbers
from p2pmed.medical.care.visits.privacy import flag_text
from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.fhir.display.parts import member_text
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.record.typed.fields import fhir_json
from p2pmed.medical.supply.medicines.checks import Checked, SafetyFinding
from p2pmed.medical.supply.medicines.tables import FindingLevel
from p2pmed.node.control.control_server import _failed
from p2pmed.sentences import field_and_fault, from_parts, say, say_amount, say_count

PAGES = Path(__file__).parents[3] / "p2pmed" / "app" / "web" / "pages"


def test_what_people_typed_is_never_taken_for_a_sentence_of_ours() -> None:
    """``_`` gives markup, so it takes a text of the template's own; others go by a filter."""
    for path in sorted(PAGES.parents[2].glob("**/templates/*.html")):
        for call in re.findall(r'\b(?:_|[np]*gettext)\((?!["\'])[^)]*', path.read_text("utf-8")):
            raise AssertionError(f"{path.name}: {call}")


async def test_a_refusal_keeps_what_was_typed_as_text(clinic: Any) -> None:
    """The sentence of an error may repeat it."""
    await clinic.post("/register", name="Wang Mei", same="none")
    path = await clinic.find("Wang Mei")
    typed = "<b>2</b> 100%"
    status, _, page = await clinic.post(f"{path}/who", name="Wang Mei", born=typed, sex="unknown")
    assert status == 400
    assert "<b>2</b>" not in page


def test_a_language_is_chosen_or_accepted() -> None:
    """A choice counts more than the browser's list; what nobody translated is English."""
    assert chosen("ar", "zh-CN,en;q=0.8") == "ar"
    assert chosen("FR", "en") == chosen("fr_FR.UTF-8", "en") == "fr"
    assert chosen("", "de-DE,zh-CN;q=0.9,en;q=0.8") == "zh"
    assert chosen("xx", "de") == "en"


@pytest.fixture(scope="module")
def template() -> Any:
    """Every sentence of the source; collecting them takes seconds."""
    spec = spec_from_file_location("messages", PAGES.parents[3] / "tools" / "messages.py")
    assert spec is not None
    assert spec.loader is not None
    messages = module_from_spec(spec)
    spec.loader.exec_module(messages)
    return messages.template()


@pytest.mark.lengthy
@pytest.mark.parametrize("code", sorted(LANGUAGES.keys() - catalogues.BEGUN - {"en"}))
def test_every_sentence_is_translated(code: str, template: Any) -> None:
    """With each of its blanks; ``python tools/messages.py`` adds what is new."""
    with (catalogues.LOCALE / code / "LC_MESSAGES" / "p2pmed.po").open("rb") as file:
        catalogue = read_po(file, locale=code)
    blanks = re.compile(r"%\(\w+\)s")
    numbered = re.compile(r"\{\w+\}")  # of which English may need one more, such as its "is"
    for wanted in template:
        if not wanted.id:
            continue
        several = isinstance(wanted.id, tuple)
        english = wanted.id[1] if several else wanted.id
        found = catalogue.get(english if not several else wanted.id[0], wanted.context)
        assert found is not None, english
        said = found.string if several else (found.string,)
        assert all(said), english
        assert set(blanks.findall(" ".join(said))) == set(blanks.findall(english)), english
        assert set(numbered.findall(" ".join(said))) <= set(numbered.findall(english)), english


def test_english_stands_beside_what_nobody_has_confirmed(tmp_path: Path, monkeypatch: Any) -> None:
    """Only where a wrong word could harm, and only until somebody has read the translation."""
    arabic = ClinicLanguage("ar")
    said = arabic.pgettext(languages.CARE, "Do not give")
    assert "لا تُعطِ" in said
    assert '<span lang="en" dir="ltr" class="original">(Do not give)</span>' in said
    assert arabic.gettext("Medicines") == "الأدوية"
    assert ClinicLanguage("en").pgettext(languages.CARE, "Do not give") == "Do not give"
    assert (
        arabic.care("<b>typed</b>") == '<span lang="en" dir="ltr">&lt;b&gt;typed&lt;/b&gt;</span>'
    )

    text = (catalogues.LOCALE / "ar/LC_MESSAGES/p2pmed.po").read_text("utf-8")
    read = text.replace(
        '#, fuzzy\nmsgctxt "care"\nmsgid "Do not give"', 'msgctxt "care"\nmsgid "Do not give"'
    )
    assert read != text
    path = tmp_path / "ar" / "LC_MESSAGES" / "p2pmed.po"
    path.parent.mkdir(parents=True)
    path.write_text(read, "utf-8")
    monkeypatch.setattr(catalogues, "LOCALE", tmp_path)
    catalogues.catalogue.cache_clear()
    try:
        assert ClinicLanguage("ar").pgettext(languages.CARE, "Do not give") == "لا تُعطِ"
    finally:
        catalogues.catalogue.cache_clear()


async def test_a_page_in_arabic_reads_from_the_right(clinic: Any) -> None:
    """Chosen once, kept by the browser."""
    await clinic.post("/register", name="Fatima", same="none")
    path = await clinic.find("Fatima")
    _, where, page = await clinic.post("/language", language="ar", to=path)
    assert where == path
    assert '<html lang="ar" dir="rtl">' in page
    assert "الحساسية: لم يُسأل عنها بعد" in page
    assert "Allergies: not asked yet" in page


def test_a_sentence_with_values_keeps_them(tmp_path: Path, monkeypatch: Any) -> None:
    """The words are translated; what people typed stands where the translation wants it."""
    path = tmp_path / "zh" / "LC_MESSAGES" / "p2pmed.po"
    path.parent.mkdir(parents=True)
    entries = {"{0} names {1} {2}s": "{0} 指 {1} 个 {2}", "scan it again": "再扫一次"}
    told = [f'msgid "{english}"\nmsgstr "{said}"\n' for english, said in entries.items()]
    header = 'msgid ""\nmsgstr "Content-Type: text/plain; charset=utf-8\\n"\n'
    path.write_text("\n".join([header, *told]), "utf-8")
    monkeypatch.setattr(catalogues, "LOCALE", tmp_path)
    chinese = catalogues.Catalogue("zh")
    said = say("{0} names {1} {2}s. scan it again", "{1}", 2, "card")
    assert chinese.told(said) == "{1} 指 2 个 card. 再扫一次"
    assert chinese.told("Mei names 2 cards") == "Mei names 2 cards"  # finished English stays
    assert chinese.told("something else") == "something else"


def test_an_error_is_translated_by_the_sentence_that_it_carries() -> None:
    """No finished English is matched, also behind the control socket; typed values stay."""
    french = catalogues.Catalogue("fr")
    with pytest.raises(NotFound) as raised:
        find_by_id_prefix([], "ffff", "vial", say("{0}: not a date", "birth_date"))
    error = raised.value
    assert type(str(error)) is str
    assert str(error) == "0 vials have a number that begins with ffff"
    template = french.words.gettext("{0} vials have a number that begins with {1}")
    assert "vials" not in template
    sent = json.loads(json.dumps(_failed(error)))["parts"]
    message, hint = map(from_parts, sent)
    for each in (error, ConfigError(message, hint=hint)):
        assert french.told(each.sentence) == template.format(0, "ffff")
        assert not re.search("birth|not a", french.told(each.hint))
        assert str(each.with_hint) == f"{error}. birth_date: not a date"


def test_errors_and_hints_go_by_their_templates() -> None:
    """Not an untranslated hint either, nor the warnings that an error quotes."""
    french = catalogues.Catalogue("fr")
    unknown = ConfigError("nobody translated {this}. Nor: this", hint="or this; or that")
    assert french.told(unknown.with_hint) == unknown.with_hint
    assert french.told(unknown.hint) == unknown.hint
    texts = (
        say("{0}. This contains it.", say("Allergic to {0}", "Save")),
        say("{0} is there already{1}. Instead of it, or on top?", "amox", ""),
        say("{0}: {1}", "L1", say_count(2, "patient")),
    )
    found = tuple(SafetyFinding(level=FindingLevel.ASK, text=each) for each in texts)
    with pytest.raises(Conflict) as raised:
        accepted(Checked(found=found, checked=(), unchecked=()), "", ())
    said = french.told(raised.value.with_hint)
    assert not re.search("CHECK|Allergic|contains|already|on top|something else", said)
    assert re.search("Save.*amox.*L1.*2 patients", said)
    assert "patient" not in catalogues.Catalogue("zh").error(texts[2])


def test_pages_show_live_errors() -> None:
    """A refusal at the gate, with and without its heading, and what is wrong with one field."""
    chinese = ClinicLanguage("zh")
    found = SafetyFinding(level=FindingLevel.STOP, text=say("Allergic to {0}", "amox"))
    with pytest.raises(Conflict) as raised:
        accepted(Checked(found=(found,), checked=(), unchecked=()), "why", ())
    for refusal in (raised.value, raised.value.findings):
        said, _, english = chinese.warning(refusal).partition("<span")
        assert re.findall("[A-Za-z]+", said) == ["amox"]
        assert "Allergic to amox" in english
    assert "ALONE" not in english
    with pytest.raises(InvalidTransaction) as raised:
        PatientName(text="x" * 2_000)
    field, fault = field_and_fault(raised.value)
    assert field == "PatientName.text"
    assert re.findall("[a-z0-9]+", chinese.told(fault)) == ["1024"]


def test_commands_are_explained_in_the_language_of_the_machine(
    monkeypatch: Any, capsys: Any
) -> None:
    """As its settings say; in English where it has no catalogue."""
    for settings, told in (("ar_EG.UTF-8", "حجز"), ("xx_XX", "book")):
        monkeypatch.setenv("LC_ALL", settings)
        with pytest.raises(SystemExit):
            main(["appointment", "--help"])
        assert told in capsys.readouterr().out


def test_what_speaks_against_a_medicine_is_said_with_its_english() -> None:
    """A sheet has it as English text: sentence by sentence, whatever stands in them."""
    english = (
        "The patient had rash in 2019 from Penicillin. This contains it. "
        "5000 mg a day is 10 times the most for 30 kg. Look at the decimal point."
    )
    said = str(ClinicLanguage("zh").warning(read_stored_sentence(english, "warned")))
    own, _, beside = said.partition(" <span")
    assert own.startswith("患者2019年曾因Penicillin出现rash. 此药含有该成分或属于该类。")
    assert own.endswith("请检查小数点。")
    assert "reacted to Penicillin in 2019 (rash)." + english.partition(".")[2] in beside
    assert ClinicLanguage("en").warning(english) == english


def test_danger_signs_of_today_and_of_an_old_record_are_said_alike() -> None:
    """The value stays as it was measured, and a label may hold a comma itself."""
    readings = read_numbers({"breaths": "62", "arm": "10.5"}, months=8, last={})
    text = flag_text(find_danger(["Very sleepy"], readings, months=8))
    assert text == "Very sleepy, Breaths 62 a minute, Upper arm, round 10.5 cm"
    said, _, english = ClinicLanguage("zh").care(text).partition("<span")
    assert (re.findall("[A-Za-z]+", said), text in english) == (["cm"], True)
    assert "呼吸 62 次/分" in said
    assert ClinicLanguage("zh").care(read_stored_sentence(str(text), "flag")).startswith(said)
    assert ClinicLanguage("en").care(text).endswith("Arm circumference (MUAC) 10.5 cm")


def test_the_question_for_the_age_has_its_sign_translated() -> None:
    """The English page keeps the sentence as it is."""
    readings = read_numbers({"breaths": "45"}, months=None, last={})
    [asked] = find_danger([], readings, months=None).again
    assert "呼吸 45 次/分" in ClinicLanguage("zh").care(asked)
    assert ClinicLanguage("en").care(asked) == asked


@pytest.mark.parametrize(
    "parts",
    ['["{0}", "20 tablets"]', '["{0.__class__}", "x"]', '["{0:>9999999999}", "x"]', "[", "{}", "7"],
)
def test_parts_that_do_not_say_the_english_are_left_aside(parts: str) -> None:
    """Another program may change a record's text, or write anything beside it."""
    stored = json.loads(fhir_json(text=say("{0} twice a day", say_amount(2, "tablets", " "))))
    assert stored["text"] == "2 tablets twice a day"
    assert ClinicLanguage("zh").amount(member_text(stored, "text")) == "每天2次，每次2片"
    stored["_text"]["extension"][0]["valueString"] = parts
    assert (type(said := member_text(stored, "text")), said) == (str, "2 tablets twice a day")
