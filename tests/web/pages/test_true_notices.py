"""A notice, a label or a question is true of the thing beside it."""

from datetime import date

from situations import words_of

from p2pmed.errors import Invalid
from p2pmed.medical.care.inbox.answers import InboxItem
from p2pmed.medical.pages.record_translation import ClinicLanguage


def test_an_error_and_its_hint_are_two_sentences():
    for message in ("No USB drive is plugged in", "No USB drive is plugged in."):
        shown = ClinicLanguage("en").told(Invalid(message, hint="plug one in").with_hint)
        assert shown == "No USB drive is plugged in. Plug one in"


async def test_the_report_names_the_vaccines_that_it_leaves_out(clinic):
    page = words_of(await clinic.get(f"/reports?period={date.today():%Y%m}"))
    named = page.partition("no row for these vaccines:")[2].partition(".")[0]
    assert [each in named for each in ("Pneumococcal", "Rotavirus", "BCG")] == [True, True, False]


async def test_a_pressure_has_its_usual_name_and_its_numbers_must_fit(clinic):
    _, her, _ = await clinic.post("/register", name="Khin Oo", sex="male", years="57")
    [patient] = clinic.node.patients.known()
    saved = await clinic.node.visits.record(patient, upper="195", lower="125")
    for path in (her, "/today", f"{her}/visit"):
        page = words_of(await clinic.get(path))
        assert "Systolic BP" in page
        assert "Pressure, upper" not in page
    corrected = await clinic.node.visits._amend_measurement(saved.measured[0].record, upper="120")
    [question] = corrected.questions
    assert question.offers == ("125/120",)
    swapped = await clinic.node.visits._amend_measurement(
        corrected.receipt.id, upper=question.offers[0], sure=True
    )
    assert not swapped.questions


async def test_a_birth_date_is_found_in_either_order(clinic):
    await clinic.post("/register", name="Khin Oo", sex="male", year="1975", month="2", day="12")
    for typed in ("12/2/1975", "2.12.1975"):
        assert "Khin Oo" in (await clinic.post("/find", who=typed))[2]


def test_a_result_unfolds_only_what_its_line_does_not_say():
    plain = (("status", "final"), ("at which visit", "Pain"), ("when", "2027-01-10 13:17"))
    plain += (("what", "Hb"), ("result", "9.1 g/dL"))
    telling = (("status", "preliminary"), ("result", "1"), ("note", "Hb"), ("when", "2027-01-09"))
    blank = dict.fromkeys(InboxItem.__struct_fields__, "")
    shown = {"type": "Observation", "text": "Hb: 9.1 g/dL", "day": "2027-01-10"}
    item = InboxItem(**blank | shown | {"details": plain + telling})
    assert (item.time, item.findings) == ("13:17", telling)
