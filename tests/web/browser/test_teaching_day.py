"""In a real browser: a round of specialists, a case for teaching, and a traditional formula."""

from __future__ import annotations

import os
from contextlib import AsyncExitStack
from pathlib import Path

import pytest
from homes import meet  # noqa: F401 (a fixture)
from person import Person
from window import PASSPHRASE, PHONE

from p2pmed.app.drives.bundle_export import export_bundle, missing_files
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.web.server import serve_http
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home.setup import create_network
from p2pmed.testing import until
from tests.medical.care.teaching.samples import NAME, photograph, scan
from tests.medical.care.traditional.test_traditional import TABLE

from .test_month import opened

PLACES = (
    ("Mu", "clinic", "shan/mu"),
    ("Chest", "hospital", "shan/county"),
    ("Skin", "hospital", "shan/city"),
    ("Office", "county", "shan"),
)


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("language", ["en", "ar"])
async def test_a_round_a_lesson_and_a_formula(browser, tmp_path, meet, language):  # noqa: F811
    """Nurse, specialists, learner and herbalist each do their part on the pages, on a phone."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    async with AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(opened(tmp_path, *each)) for each in PLACES]
        ports = [await stack.enter_async_context(serve_http(each, 0)) for each in nodes]
        urls = [f"http://127.0.0.1:{port}" for port in ports]
        mu, chest, skin, county = nodes
        await until(lambda: all(each.status()["entries"] for each in nodes), "the first entries")
        await county.prescriptions.publish(TABLE)
        names, pictures = (PatientName(text=f"Mei {NAME}"),), os.environ.get("P2PMED_PICTURES")
        who = Demographics(patient=mu.patients.new_pseudonym(), names=names, birth_date="1968")
        made = await mu.cards.enrol(who, cost=CHEAP)
        await meet(*nodes)
        await mu.medicines.give(made.patient, "Warfarin 5 mg", "1", times=1, days=30)
        (tmp_path / "ct.dcm").write_bytes(scan(burned_in=True))
        (tmp_path / "rash.jpg").write_bytes(photograph())
        me = Person(browser, language, Path(pictures) if pictures else None)
        await browser.size(*PHONE)

        await me.sign_in(urls[0], "")
        at = await me.find(made.card.text)
        await me.press("[href$='/traditional']", "traditional medicine")
        typed = {"diagnoses": "Blood stasis", "formula": "Our tea", "days": "5"}
        await me.send("[value=check]", "no amount", 400, ingredients="丹参三钱", **typed)
        await me.send("[value=check]", "the gate", ingredients="丹参 15克，Da Zao 4 pieces")
        assert await browser.count("#ingredients .check") == 1
        assert await browser.count("#ingredients .pending") == 1
        await me.press("[value=keep]")
        await me.press("[value=give]", "no reason", 400)
        await me.send("[value=give]", "the formula is given", because="INR on Monday")
        await me.go(at, "the chart with a formula")
        chart = await browser.text("main")
        assert all(each in chart for each in ("Blood stasis", "丹参", "Our tea")), chart
        assert ("(TM)" in chart) is (language == "en")
        await me.go(f"{at}/traditional")
        await me.send("[value=check]", formula="Our tea", days="2")
        assert "Da Zao" in await browser.text("#ingredients")
        await me.go(at)
        await me.press("[href^='/refer?for']")
        await me.send("main .go", to="shan/city", question="Still in pain")

        await me.go(f"{at}/file")
        await me.send("main .go", file=str(tmp_path / "ct.dcm"), title="Chest")
        await me.go(at)
        await me.press("[href^='/consult?for']", "ask several")
        await me.tap(f"[name='also {skin.key.hex()}']")
        await me.tap("[name^=with]")
        typed = {
            "question": f"{NAME} has a rash. Ask Thandar.",
            "photo": str(tmp_path / "rash.jpg"),
        }
        await me.send("main .go", "a round", to=chest.key.hex(), **typed)
        assert await browser.count("article img") == 2
        await export_bundle(mu, tmp_path / "stick", files=missing_files(mu))
        await import_bundle(skin, tmp_path / "stick")
        for url, answer in ((urls[1], "The lung is clear."), (urls[2], "Mei: stop the tea.")):
            await meet(*nodes)
            await me.sign_in(url, "")
            await me.go("/consult")
            assert await browser.count(".rows .pending") == 1
            await me.press(".rows .name")
            await me.send("[value=answer]", answer=answer)
        assert await browser.count("article img") == 2
        assert "The lung is clear." in await browser.text("article")
        await me.go("/refer")
        await me.press(".rows .name", "a referral with a formula")
        letter = await browser.text("main")
        assert all(each in letter for each in ("Blood stasis", "丹参", "Da Zao")), letter
        assert ("(TM)" in letter) is (language == "en")
        await meet(*nodes)

        await me.sign_in(urls[0], "")
        await me.go("/consult")
        await me.press(".rows .name", "all have answered")
        assert await browser.count("#asked .pending") == 0
        await me.press("[href^='/teaching/from']", "consent")
        await me.tap("[name=pictures]")
        await me.send("[value=consent]", "the draft", card=made.card.text)
        assert "Thandar" in await browser.text("main .note")
        for name in ("picture 1", "picture 2", "reader shan/city", "reviewed"):
            await me.tap(f"[name='{name}']")
        text = f"{NAME} had a rash from a tea."
        await me.send("[value=publish]", "case has changed", 400, title="A rash", text=text)
        await me.tap("[name=reviewed]")
        await me.press("[value=publish]", "text is burned in", 400)
        await me.tap("[name='cover 2:top']")
        await me.press("[value=look]", "it is covered")
        await me.tap("[name=reviewed]")
        await me.press("[value=publish]", "published")
        await meet(*nodes)

        await me.sign_in(urls[2], "")
        await me.press("[href='/teaching']", "cases")
        await me.press(".rows .name", "a case")
        assert "had a rash from a tea" in await browser.text("article")
        assert NAME not in await browser.ask("GET", "/source")
        saved = "return fetch(document.querySelector('article a').href).then(e => e.text())"
        assert "DICM" in await browser.run(saved)
        assert await browser.count("article img") == 2

        await me.sign_in(urls[0], "")
        await me.go("/consult")
        await me.press(".rows .name")
        await me.press("[href^='/teaching/from']")
        await me.send("[value=revoke]", "taken back", card=made.card.text)
        await me.find(made.card.text, "the record afterwards")
        await meet(*nodes)
        await me.sign_in(urls[2], "")
        await me.go("/teaching")
        assert await browser.count(".rows .name") == 0
        assert me.wrong == []
