"""With the pages' scripts running, a draft ends when its form is saved, and not before."""

import json
from contextlib import asynccontextmanager

import pytest
from window import LAPTOP, PASSPHRASE

from p2pmed.node.writing.repeats import Repeats
from tests.harness.served_pages import pages_of
from tests.web.pages.test_every_button import fill, kind_of, stick  # noqa: F401
from tests.web.pages.test_forms_come_back import LAST, crawl

MEDICINE = "Paracetamol 500 mg tablet"
FAST_PAUSES = """
const later = window.setTimeout, ask = window.fetch;
window.busy = 0;
window.setTimeout = (act, ms) => {
  if (!(ms <= 1000)) return later(act, ms);
  const timer = later(() => { waiting.delete(timer); act(); }, ms / 20);
  waiting.add(timer);
  return timer;
};
const waiting = window.waiting = new Set(), cancel = window.clearTimeout;
window.clearTimeout = (timer) => { waiting.delete(timer); cancel(timer); };
window.fetch = (...given) => { busy += 1; return ask(...given).finally(() => later(() => { busy -= 1; }, 15)); };
"""  # noqa: E501
"""The scripts' delays run twenty times as fast, in the same order, and can be waited for."""
PAUSE = """
const done = arguments[0], timer = setInterval(() => {
  if (!busy && !waiting.size) { clearInterval(timer); done(); }
}, 10);
"""
PUT = """
const put = (field, value) => {
  for (let up = field; up = up.parentElement.closest('details');) up.open = true;
  if (/checkbox|radio/.test(field.type)) field.checked = value; else field.value = value;
  field.dispatchEvent(new InputEvent('input', { bubbles: true, inputType: 'insertText' }));
  field.dispatchEvent(new Event('change', { bubbles: true }));
};
"""
VALUES = """
return [...document.querySelectorAll('main :is(input:not([type=hidden]), textarea)')]
  .filter((each) => each.checked || !/checkbox|radio/.test(each.type)).map((each) => each.value);
"""


class Tab:
    """A browser in which somebody types, pauses and presses buttons."""

    def __init__(self, browser, url):
        self.browser, self.url = browser, url

    async def pause(self):
        await self.browser.ask("POST", "/execute/async", script=PAUSE, args=[])

    async def go(self, path):
        await self.browser.go(self.url + path)
        await self.pause()

    async def put(self, css, value=True):
        field = f"document.querySelector({'main ' + css!r})"
        await self.browser.run(f"{PUT} put({field}, {json.dumps(value)})")
        await self.pause()

    async def type(self, **fields):
        for name, text in fields.items():
            await self.put(f"[name={name}]:not([type=checkbox], [type=hidden])", text)

    async def press(self, css, before=""):
        """Run the script ``before``, and press a button without a pause."""
        async with self.browser.next_page():
            await self.browser.run(f"{PUT} {before}; document.querySelector({css!r}).click()")
        await self.pause()
        return await self.browser.text("main")

    async def values(self):
        return await self.browser.run(VALUES)

    async def find(self, name):
        await self.go("/find")
        await self.browser.enter("#who", name)
        return (await self.browser.address()).removeprefix(self.url)


@asynccontextmanager
async def working(browser, served):
    node, url = served
    await fill(node)
    await node.stockbook.receive(MEDICINE, "100", lot="PCM77", expiry="2090-01-31")
    script = {"source": FAST_PAUSES}
    command = "Page.addScriptToEvaluateOnNewDocument"
    await browser.ask("POST", "/goog/cdp/execute", cmd=command, params=script)
    await browser.size(*LAPTOP)
    await browser.go(f"{url}/signin?to=/find")
    await browser.enter("[name=words]", PASSPHRASE)
    yield Tab(browser, url)


async def two_sales(tab, node):
    for sold in (1, 2):
        await tab.go("/sell")
        assert MEDICINE not in await tab.values()
        await tab.type(currency="KES", item0=MEDICINE, count0="20", price0="80")
        await tab.go("/sell")
        assert MEDICINE in await tab.values()  # it is not signed yet
        await tab.type(count0="10")
        await tab.press("button[value=sell]")
        assert len(node.cashier.day().receipts) == sold
    await tab.go("/drafts")
    assert "You have no unfinished" in await tab.browser.text("main")


async def a_refused_visit(tab, her):
    await tab.go(f"{her}/visit")
    await tab.put("[name=sign]")
    await tab.type(diagnosis="Migraine", next_day="2001-02-03")
    at_once = "put(document.querySelector('[name=note]'), 'Since market day')"
    page = await tab.press(".save button.go", before=at_once)
    assert "Saved: the check-in with its danger signs" in page
    await tab.go(her)
    await tab.go(f"{her}/visit")
    assert {"Migraine", "Since market day"} <= {*await tab.values()}
    await tab.type(next_day="")
    await tab.press(".save button.go")
    await tab.go(f"{her}/visit")
    assert "Migraine" not in await tab.values()


async def a_question_at_check_in(tab, her):
    await tab.go(f"{her}/arrive")
    await tab.put("[name=sign]")
    await tab.type(temperature="365", test="CRP 120")
    await tab.press(".save button.go")
    assert await tab.browser.count("[name=sign]:checked") == 1
    await tab.go(her)
    await tab.go(f"{her}/arrive")
    assert {"CRP", "120"} <= {*await tab.values()}


async def each_suggestion(tab, node, her):
    line, number, offered = "Potassium repeat 7.2 mmol/L", 0, 1
    while number < offered:
        await tab.go(f"{her}/visit")
        await tab.type(diagnosis="Fever", test=line)
        offered = await tab.browser.count("[name^='as test']")
        number += 1
        await tab.put(f"label:nth-of-type({number}) > [name^='as test']")
        await tab.press(".save button.go")
        [patient] = node.patients.known()
        stored = [each.resource or b"" for each in await node.patients.timeline(patient)]
        assert sum(b"7.2" in each and b'"final"' in each for each in stored) >= number
    assert offered > 1


async def test_a_draft_lasts_until_its_form_is_saved(browser, served):
    async with working(browser, served) as tab:
        her = await tab.find("Wang Mei")
        await two_sales(tab, served[0])
        await a_refused_visit(tab, her)
        await each_suggestion(tab, served[0], her)
        await a_question_at_check_in(tab, her)


FILL_FORM = """
const [names, bad, medicine, round] = GIVEN;
const fillable = (form) => [...form.elements].filter(({ name, type }) => (
  name && !/hidden|password|file|submit|button/.test(type)));
const form = [...document.querySelectorAll('main form[method=post]')].find((each) => (
  !('look' in each.dataset) && names.every((name) => each.elements[name])));
if (!form) return null;
form.id = 'tried';
form.noValidate = true;
const texts = fillable(form).filter(({ type }) => /^text/.test(type));
const usual = (field) => {
  if (/^(item|medicine|drug)0?$/.test(field.name)) return medicine;
  if (/^currency/.test(field.name)) return 'KES';
  if (field.inputMode || /^(count|quantity|price|dose|times|days)0?$/.test(field.name)) return '3';
  return field.required || field === texts[0] ? `Typed ${round}` : field.value;
};
for (const field of texts) if (!/[1-9]$/.test(field.name)) put(field, field.value || usual(field));
for (const field of fillable(form).filter(({ required }) => required)) {
  if (/radio|checkbox/.test(field.type)) put(field, true);
  if (field.type === 'date') put(field, field.value || new Date().toISOString().slice(0, 10));
  if (field.length && !field.value) put(field, field.options[field.length - 1].value);
}
const spoilt = texts.find((each) => each.inputMode) ?? texts[0];
if (bad && spoilt) put(spoilt, '?');
const buttons = [...form.elements].filter(({ type }) => type === 'submit');
(buttons.find((each) => each.matches('.go')) ?? buttons.at(-1)).id = 'save';
return texts.filter(({ name }) => !/^(words|scan)|(^|_)(pin|card|secret|token)$/.test(name))
  .map(({ value }) => value).filter(Boolean);
"""


async def sent(tab, node, at, names, *, is_bad, turn):
    """Send a form once: whether it was saved or refused, and what is wrong with its draft."""
    await tab.go(at)
    given = json.dumps([names, is_bad, MEDICINE, turn])
    if not (typed := await tab.browser.run(PUT + FILL_FORM.replace("GIVEN", given))):
        return "", ""
    await tab.pause()
    token = await tab.browser.run("return document.getElementById('tried').once.value")
    await tab.press("#save")
    status = await tab.browser.run(
        "return performance.getEntriesByType('navigation')[0].responseStatus"
    )
    await tab.go("/drafts")
    has_draft = await tab.browser.count("main [name=drop]")
    outcome = fault = ""
    if status == 400:
        await tab.go(at)
        lost = {*typed} - {*await tab.values()}
        outcome, fault = "refused", f"lost {sorted(lost)}" * bool(lost)
    elif has_booked(node, token):
        outcome, fault = "saved", "is listed as unsaved" * bool(has_draft)
    for patient, name in node.visits._unfinished.forms(b""):
        await node.visits._unfinished.drop(patient, name)
    return outcome, fault


def has_booked(node, token):
    repeats = Repeats(node)
    return repeats.any_under(repeats.digest(token.encode()))


@pytest.mark.lengthy
@pytest.mark.timeout(900)
async def test_every_form_twice_in_a_row_and_with_a_bad_field(browser, served):
    node, faults, outcomes = served[0], {}, {"saved": set(), "refused": set(), "": set()}
    async with working(browser, served) as tab, pages_of(node) as clinic:
        hers = await clinic.find("Wang Mei")
        forms = await crawl(clinic, ["/", hers, f"/refer?for={hers[3:]}"])
        her = await tab.find("Wang Mei")
        for address, form in sorted(forms, key=lambda each: each[0].endswith(LAST)):
            at = address.replace(hers[3:], her[3:])
            names = [each["name"] for each in form["fields"]]
            for turn in range(3 * (not at.startswith("/acts/"))):
                outcome, fault = await sent(tab, node, at, names, is_bad=not turn, turn=turn)
                outcomes[outcome].add(kind_of(at))
                faults |= {(kind_of(at), names[-1], turn): fault} if fault else {}
    assert faults == {}, "\n".join(map(str, faults.items()))
    assert min(len(outcomes["saved"]), len(outcomes["refused"])) > 8
