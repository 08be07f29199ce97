"""Words that hold a row's exact name count as a proposal; an update changes no signed month."""

from __future__ import annotations

from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

import p2pmed
from p2pmed.functions.answers import plain
from p2pmed.medical.catalogue import PROBLEM_KINDS, shipped_catalogue
from p2pmed.medical.catalogue.choices import meaning_of
from p2pmed.medical.catalogue.name_spelling import every_word
from p2pmed.medical.catalogue.proposals import HOMONYMS, proposed_problems
from p2pmed.medical.oversight.reports import formatters, service, tally
from tests.medical.oversight.reports.test_counting import MONTH, days, person, rows, totals, visit

DAY = "2025-03-10"


def test_every_name_is_found_among_other_words():
    """In all languages, and never where it is denied."""
    catalogue = shipped_catalogue()
    for row in (each for each in catalogue.of("illness") if each.id != "other"):
        for name in row.every_name:
            if catalogue.named(name, PROBLEM_KINDS) and name.replace(" ", "").isalpha():
                among_unknown = [] if " ".join(every_word(name)) in HOMONYMS else [row]
                assert proposed_problems(catalogue, f"xq {name} zz") == among_unknown, name
                assert proposed_problems(catalogue, f"xq, {name} since zz") == [row], name
                assert not proposed_problems(catalogue, f"no sign of {name}"), name


@pytest.mark.parametrize(
    ("text", "ids"),
    [
        ("measles with pneumonia", ["measles", "pneumonia"]),
        ("麻疹合并肺炎", ["measles", "pneumonia"]),
        ("pneumonia, no measles", ["pneumonia"]),
        ("measles, no rash", ["measles"]),
        ("cholera test negative", []),
        ("malaria with fever", ["malaria"]),
        ("fever since Monday", ["fever"]),
        ("measels with rashes", []),
        ("antimalarial given", []),
        ("non-bloody diarrhoea since monday", ["diarrhoea"]),
        ("not improving measles", ["measles"]),
        ("cough without fever measles", ["measles"]),
        ("no pneumonia or measles", []),
        ("not a case of measles", []),
        ("无明显肺炎", []),
        ("hot and cold at night", []),
        ("fit for work", []),
        ("cold hands and fever", ["fever"]),
        ("cough and a cold", ["cough", "cold"]),
        ("cold, since Monday", ["cold"]),
        ("common cold since Monday", ["common-cold"]),
        ("Cold hands", []),
        ("needs hearing aids", []),
        ("HEARING AIDS", []),
        ("Aids for walking", []),
        ("AIDS since May", ["hiv"]),
        ("AIDS晚期", ["hiv"]),
        ("aids, since May", ["hiv"]),
        ("aids and pneumonia", ["hiv", "pneumonia"]),
        ("hiv since May", ["hiv"]),
        ("fever, brought by mam and Sam", ["fever"]),
        ("SAM since May", ["severe-malnutrition"]),
        ("fièvre vers le soir", ["fever"]),
        ("cold since Monday", ["cold"]),
        ("aids since May", ["hiv"]),
        ("AIDS for walking", []),
        ("heat stroke", []),
        ("stroke volume low", []),
        ("acute ischaemic stroke x3 days", ["stroke"]),
        ("hot weather, stroke", ["stroke"]),
        ("stroke, xq", ["stroke"]),
        ("其中风湿", []),
        ("中风3年伴言语不清", ["stroke"]),
        ("晚上感觉不适", []),
        ("ST depression", []),
        ("respiratory depression", []),
        ("mother with depression", []),
        ("non-severe depression due to xq", ["depression"]),
        ("fits of rage", []),
        ("suspicion de rage", ["rabies"]),
        ("zona lumbar", []),
        ("hay fever", []),
        ("xq, fever at night", ["fever"]),
        ("high fever at night", ["fever"]),
        ("bubonic plague", ["plague"]),
        ("fracture of hip", ["broken-bone"]),
    ],
)
def test_only_an_exact_name_that_is_not_denied_is_proposed(text, ids):
    assert [row.id for row in proposed_problems(shipped_catalogue(), text)] == ids


def test_a_safety_check_asks_about_a_homonym_in_any_sense():
    assert proposed_problems(shipped_catalogue(), "fit last night", in_any_sense=True)
    assert proposed_problems(shipped_catalogue(), "hay fever", in_any_sense=True)
    assert all(shipped_catalogue().named(each, PROBLEM_KINDS) for each in HOMONYMS)


def test_a_doubted_name_is_offered_and_not_counted():
    doubted = meaning_of(shipped_catalogue(), "diagnosis", "the old man had a stroke last winter")
    assert (doubted.options[0].pick, doubted.proposed) == ("stroke", "")
    assert meaning_of(shipped_catalogue(), "reason", "barking cough").proposed == "Cough"


async def test_a_proposal_is_counted_marked_and_never_confirmed(opened_at, meet):
    """In the report, at the county and in the line list, until a person decides otherwise."""
    county, node = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, node)
    mei, tests = await person(node), ("Malaria test: positive",)
    await visit(node, mei, DAY, "malaria since May, confirmed", tests=tests, reasons=("bad fever",))
    await visit(node, await person(node), DAY, "Malaria", tests=("malaria xq: positive",))
    found = await rows(node)
    marked = {name: (row.total, row.proposed) for name, row in found.items() if row.proposed}
    assert marked == {"malaria_s": (2, 1), "fever": (1, 1), "tested": (2, 1), "positive": (2, 1)}
    assert found["malaria"].total == 0
    await node.reports.sign(MONTH)
    await meet(county, node)
    at_county = county.reports.totals(MONTH)
    assert {row.row for row in at_county.rows if row.proposed} == {*marked}
    assert "counted by proposed codes: 4" in "".join(formatters.totals(plain(at_county)))
    await node.visits.record(mei, diagnoses=("measles with pneumonia",))
    listed = await node.outbreaks.cases("measles")
    assert [(e.is_proposed, e.is_confirmed) for e in listed.lines] == [(True, False)]
    assert listed.not_counted.proposed == 1
    [signal] = [e for e in (await node.outbreaks.show()).signals if e.illness == "measles"]
    curve = (await node.outbreaks.course("measles")).curve
    assert (signal.cases, signal.proposed, sum(each.proposed for each in curve)) == (1, 1, 1)
    behind = (await node.reports.register(MONTH, cell="malaria_s")).lines
    assert sorted(each.is_proposed for each in behind) == [False, True]
    waiting = {each.words: each.proposed for each in (await node.reports.uncoded()).lines}
    assert waiting["measles with pneumonia"] == "Measles; Pneumonia"
    await node.reports.code("measles with pneumonia", ("pneumonia",))
    assert not (await node.outbreaks.cases("measles")).lines


async def test_a_definition_counts_an_unknown_test_by_its_words(opened_at):
    node = await opened_at("Office", "county", "shan")
    form = "row,count,codes,only\nneg,tests,rdt,negative\nu,tests,urine,\nr,tests,uri,\n"
    await node.reports.publish(form, since=days("2025-01-01"))
    await visit(node, await person(node), DAY, tests=("RDT: neg", "Urine: trace protein"))
    assert await totals(node, "neg", "u", "r") == (1, 1, 0)


async def test_a_signed_month_keeps_the_form_that_was_shipped_then(opened_at, meet, monkeypatch):
    county, node = await opened_at("Office", "county", "shan"), await opened_at("Mu")
    await meet(county, node)
    await visit(node, await person(node), DAY, "Measles")
    now = service.starter(weekly=False)
    old = replace(now, lines=tuple(each for each in now.lines if each.row != "measles"))
    with monkeypatch.context() as earlier:
        earlier.setattr(service, "starter", lambda **_: old)
        await node.reports.sign(MONTH)
        signed = await node.reports.show(MONTH)
    await meet(county, node)
    report, at_county = await node.reports.show(MONTH), county.reports.totals(MONTH)
    assert (report.rows, report.needs_revision, report.is_starter) == (signed.rows, False, True)
    assert at_county.rows == signed.rows
    assert node.reports.period("2025-04")[1] == now


@pytest.mark.parametrize("change", ["late visit", "coding", "withdrawal"])
async def test_an_update_alone_changes_no_signed_month(opened_at, monkeypatch, change):
    """However the signing version counted. Later work leaves it; a change of the month does not."""
    node = await opened_at("Mu")
    mei = await person(node)
    saved = await visit(node, mei, DAY, "measles with pneumonia")
    with monkeypatch.context() as earlier:
        earlier.setattr(p2pmed, "__version__", "0.0.1")
        earlier.setattr(tally, "_fits", lambda line, *_: line.row == "other")
        await node.reports.sign(MONTH)
        signed = await totals(node, "measles", "other")
    await node.visits.record(mei, diagnoses=("Cholera",))
    report = await node.reports.show(MONTH)
    assert (report.needs_revision, report.changed) == (False, ())
    assert await totals(node, "measles", "other") == signed != (1, 0)
    assert ("measles", 0, 1) in [(e.cell, e.signed, e.now) for e in report.recounted]
    assert "signed numbers" in " ".join((await node.quality.show(MONTH)).notes)
    with monkeypatch.context() as only_stock:
        of_stock = replace(
            report, recounted=(replace(report.recounted[0], cell="stock:zinc:used"),)
        )
        only_stock.setattr(node.reports, "show", AsyncMock(return_value=of_stock))
        assert "signed numbers" not in " ".join((await node.quality.show(MONTH)).notes)
    if change == "late visit":
        await visit(node, await person(node), DAY, "Cholera")
    elif change == "coding":
        await node.reports.code("measles with pneumonia", ("measles",))
    else:
        await node.visits.withdraw(saved.receipt.id, reason="never-happened")
    assert (await node.reports.show(MONTH)).needs_revision


@pytest.mark.parametrize(
    ("text", "own"),
    [
        *(
            (each, "")
            for each in (
                "family history of cancer and diabetes",
                "FH: asthma",
                "TB contact",
                "contact with a measles case",
                "mother has diabetes",
                "asthma in her sister",
                "高血压、糖尿病家族史",
                "家族史：高血压、糖尿病",
                "肺结核患者密切接触者",
                "父亲患高血压",
                "antécédents familiaux de diabète",
            )
        ),
        *(
            (each, "measles")
            for each in (
                "measles after contact with a case",
                "mother says measles",
                "brought by mother with measles",
                "mother brought him with measles",
                "lactating mother with measles",
                "妈妈带来看麻疹",
                "sister had measles, now measles",
                "TB contact with measles",
                "母亲代诉麻疹3天",
                "measles with family history of asthma",
            )
        ),
        ("哮喘，有高血压家族史", "asthma"),
        ("son asthme sévère", "asthma"),
        ("pregnant mother with malaria", "pregnancy malaria"),
        ("接触花粉后哮喘", "asthma"),
    ],
)
def test_the_illness_of_a_relative_or_a_contact_is_not_proposed(text, own):
    assert " ".join(row.id for row in proposed_problems(shipped_catalogue(), text)) == own
