"""*Today* shows a safety report that is owed, and an answer that a specialist withdrew."""

from __future__ import annotations

import re
from contextlib import asynccontextmanager

import aiohttp
from window import PASSPHRASE

from p2pmed.app.web.server import serve_http
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.record.consent import patient_grants
from tests.medical.public_health.trials.test_trials import later, net, person  # noqa: F401


@asynccontextmanager
async def pages(node):
    """A signed-in browser: gets a page, or posts fields to it."""
    async with serve_http(node, 0) as port:
        url, jar = f"http://127.0.0.1:{port}", aiohttp.CookieJar(unsafe=True)
        async with aiohttp.ClientSession(url, cookie_jar=jar, headers={"Origin": url}) as client:

            async def page(path, **fields):
                method = "POST" if fields else "GET"
                async with client.request(method, path, data=fields or None) as answer:
                    assert answer.status == 200, await answer.text()
                    return await answer.text()

            await page("/signin", person="keeper", words=PASSPHRASE)
            yield page


async def test_an_owed_report_and_a_withdrawn_answer(net, meet, later):  # noqa: F811
    """The one until it is sent, the other also after the question was closed."""
    trial, mu, mei, hospital = await net.begin(), net.mu, await person(net.mu), net.nodes[4]
    await mu.trials.consent(mei, trial, 1, "patient")
    asked = await mu.consultations.ask(mei, hospital.keys.box_public, "How much?")
    await meet(*net.nodes)
    await hospital.consultations.reply(asked.id, "500 mg")
    async with pages(mu) as clinic, pages(hospital) as specialist:
        assert not re.search("unreported|withdrew", await clinic("/today"))
        path = re.search(r'href="(/consult/[^"]+)"', await specialist("/consult"))[1]
        await mu.consultations.close(asked.id)
        await meet(*net.nodes)
        await mu.patients.put_right(mei, died=day_text(mu.desk.days.this_day()))
        owed = re.search(r'(?s)id="unreported".*?</section>', await clinic("/today"))[0]
        assert ("Wang Mei" in owed, "Overdue" in owed, "Zinc" in owed) == (True, False, False)
        later(2)
        assert "Overdue" in await clinic("/today")
        await mu.trials.safety(mei, trial, "death", "died at home")
        assert "unreported" not in await clinic("/today")
        hers = re.search(r'href="(/p/[^"]+/trial)"', owed)[1]
        fields = dict(re.findall(r'name="(for|trial|entry)" value="([^"]+)"', await clinic(hers)))
        assert "disabled" in await clinic(hers, act="retract", mistake="another's", **fields)
        assert "unreported" in await clinic("/today")
        assert "Has died" in await clinic("/trials")
        died = day_text(mu.desk.days.this_day() - 2)
        await clinic(hers, act="safety", grade="death", text="at home", began=died, **fields)
        await clinic(hers, act="withdraw", left=died, **fields)
        [one] = (await mu.trials.participants(trial)).participants
        assert (one.must_report, one.has_died, one.entries[-1].day) == (False, False, died)

        wrong = re.search(r'name="wrong" value="([^"]+)"', await specialist(path))[1]
        await specialist(path, act="withdraw", wrong=wrong, instead="50 mg")
        await meet(*net.nodes)
        notice = r'(?s)A specialist withdrew.*?href="([^"]+)".*?"mark" value="(\w+)"'
        link, mark = re.search(notice, await clinic("/today")).groups()
        assert "withdrew" not in await clinic("/seen", mark=mark)
        shown = await clinic(link)
        assert "<s><bdi>500 mg" in shown
        assert "50 mg" in shown


async def test_a_linked_registration_that_does_not_open(net, meet):  # noqa: F811
    """A serious event may stand there, so *Today* asks for a grant until there is one."""
    trial, mu, north = await net.begin(), net.mu, net.north
    here, there = await person(mu), await person(north)
    await mu.trials.consent(here, trial, 1, "patient")
    await meet(mu, north)
    await north.linking.link(there, here, reason="moved")
    by_link = next(
        e for e in patient_grants(north.state(), there) if e.row.grantee_key == mu.keys.box_public
    )
    await north.consent.revoke(there, by_link.id)
    await north.reactions.report(there, "bleeding", serious="hospital")
    await meet(mu, north)
    async with pages(mu) as clinic:
        page = await clinic("/today")
        hers = re.search(r'href="([^"]+/trial)"><bdi>Wang Mei.*ask the patient for access', page)[1]
        assert not re.search("Zinc|unreported", page)
        assert "ask the patient for access" in await clinic(hers)
        await north.consent.grant(there, mu.keys.box_public)
        await meet(mu, north)
        page = await clinic("/today")
        assert ("ask the patient for access" in page, "unreported" in page) == (False, True)
