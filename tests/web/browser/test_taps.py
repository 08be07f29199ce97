"""How many taps a visit takes in a real browser on a phone, from *Today* until it is saved.

A tap is a press on a button, link or choice, on a field that does not have the cursor, or on a
suggestion; so is the Enter that sends a search. Typing and scrolling are not counted.
"""

from __future__ import annotations

from datetime import timedelta
from typing import Any

from person import faults
from window import PASSPHRASE, PHONE

from p2pmed.medical import ClinicVisit, MedicationOrder
from p2pmed.medical.clinic_time import clinic_today


class Thumb:
    """Counts what it presses."""

    def __init__(self, browser: Any) -> None:
        self.browser, self.taps = browser, 0

    async def begin(self, url: str, name: str, language: str = "") -> None:
        """Open the visit's form, in which no medicine and no finding is chosen."""
        await self.browser.size(*PHONE)
        await self.browser.go(f"{url}/today")
        if language:
            await self.browser.press(f"[name=language][value={language}]")
        await self.browser.enter("[name=words]", PASSPHRASE)
        await self.find(name)
        await self.press("[href$='/visit']")
        chosen = "[name=give], [name=sign], [name=diagnosis], [name^='test ']:not([value=''])"
        assert await self.browser.count(f":is({chosen}):checked") == 0
        assert await self.browser.run("return document.documentElement.scrollWidth") <= PHONE[0]

    async def find(self, name: str) -> None:
        self.taps += not await self._has_cursor("#who")
        await self.browser.enter("#who", name)
        self.taps += 1

    async def tap(self, css: str) -> None:
        """What is folded away cannot be tapped."""
        await self.browser.run(
            f"document.querySelector({css!r}).scrollIntoView({{block: 'center'}})"
        )
        await self.browser.click(css)
        self.taps += 1

    async def press(self, css: str) -> None:
        async with self.browser.next_page():
            await self.tap(css)

    async def next_step(self) -> None:
        await self._look_at_the_step()
        await self.tap("[data-turn='1']")

    async def save(self, css: str = ".go") -> None:
        await self._look_at_the_step()
        await self.press(f".save {css}")

    async def _look_at_the_step(self) -> None:
        shown = "[...document.querySelectorAll('.step')].filter(e => e.offsetParent).length"
        assert await self.browser.run(f"return {shown}") == 1
        height = "document.querySelector('.save').parentNode.getBoundingClientRect().height"
        strip = "document.querySelector('.who').offsetHeight"
        assert await self.browser.run(f"return {height} + {strip}") <= 2 * PHONE[1]
        assert await faults(self.browser) == []

    async def choose(self, name: str, value: str) -> None:
        await self.tap(f"label:has(> [name='{name}'][value='{value}'])")

    async def type(self, name: str, text: str) -> None:
        if not await self._has_cursor(f"[name={name}]"):
            await self.tap(f"[name={name}]")
        await self.browser.keys(text)

    async def give(self, typed: str, dose: str, times: str, days: str) -> None:
        """WebDriver cannot reach the browser's own list of suggestions: this does what it does."""
        await self.type("medicine", typed)
        await self.browser.run(
            "const field = document.activeElement, inputType = 'insertReplacementText';"
            "field.value = [...field.list.options]"
            "  .find(e => e.value.startsWith(field.value)).value;"
            "field.dispatchEvent(new InputEvent('input', {bubbles: true, inputType}))"
        )
        self.taps += 1
        for name, text in (("dose", dose), ("times", times), ("days", days)):
            await self.type(name, text)

    async def _has_cursor(self, css: str) -> bool:
        return await self.browser.run(f"return document.activeElement.matches({css!r})")


async def patient_of(node: Any, days: int, country: str = "") -> bytes:
    if country:
        await node.medicines.country(country)
    await node.medicines.adopt()
    born = (clinic_today(node) - timedelta(days=days)).isoformat()
    return (await node.patients.receive(family="Mei", gender="female", birth_date=born)).patient


async def test_a_sick_child_takes_twelve_taps(browser: Any, served: Any) -> None:
    """In Chinese: complaint, sign, two numbers, illness, a medicine and the allergy question."""
    (node, url), thumb = served, Thumb(browser)
    child = await patient_of(node, 900, "cn")
    await thumb.begin(url, "Mei", "zh")
    headings = await browser.run("return [...document.querySelectorAll('form h2')].map(e => e.id)")
    assert headings == ["why", "signs", "tests", "found", "words-h", "drugs", "next"]
    await thumb.choose("reason", "Fever")
    await thumb.choose("sign", "Had fits")
    await thumb.next_step()
    await thumb.type("temperature", "39.1")
    await thumb.type("weight", "12")
    await thumb.choose("diagnosis", "扁桃体炎")
    await thumb.next_step()
    so_far = await browser.text(".so-far")
    assert all(each in so_far for each in ("39.1", "扁桃体炎"))
    await thumb.give("布洛芬混悬液", "4", "3", "2")
    await browser.find("#judged [data-amount='24']")
    assert await browser.run("return document.querySelector('[name=quantity]').value") == "24"
    await thumb.choose("allergies", "none")
    await browser.find("#judged [name=allergies][checked]")
    await thumb.save("[value=refer]")
    assert thumb.taps <= 12
    chart = await node.charts.read(child)
    assert (chart.weight.grams, chart.problems.items[0].name) == (12_000, "扁桃体炎")
    assert chart.medicines.items[0].name.startswith("布洛芬混悬液")
    assert (await node.visits.today()).waiting[0].danger == ("Had fits, Temperature 39.1 °C",)
    assert "/refer?for=" in await browser.address()


async def test_an_antenatal_contact_takes_eleven_taps(browser: Any, served: Any) -> None:
    """Pressure, weight, womb, the baby's heart, urine and iron; the next contact is planned."""
    (node, url), thumb = served, Thumb(browser)
    woman, days = await patient_of(node, 9_000), node.desk.days
    begun = days.this_day() - 30 * 7
    await node.visits.record(woman, last_period=begun, at=days.begins_ms(begun + 140))
    await thumb.begin(url, "Mei")
    await thumb.choose("reason", "Pregnancy check")
    await thumb.next_step()
    await thumb.type("upper", "11874")
    for name, number in (("weight", "61"), ("womb", "29"), ("heart", "140")):
        await thumb.type(name, number)
    await thumb.choose("test Urine strip, protein", "negative")
    await thumb.next_step()
    await thumb.give("Iron", "1", "1", "30")
    await browser.find("#judged [data-amount='30']")
    await thumb.save()
    assert (thumb.taps <= 11, (await browser.address())[-5:]) == (True, "/slip")
    saved = await node.visits.before(woman)
    assert [each.name for each in saved.measured] == ["upper", "lower", "weight", "womb", "heart"]
    assert (len(saved.medicines), saved.planned) == (
        1,
        str(clinic_today(node) + timedelta(weeks=4)),
    )


async def test_a_follow_up_takes_five_taps_and_undoing_it_three(browser: Any, served: Any) -> None:
    """In Chinese; the undoing is counted from the patient's page."""
    (node, url), thumb = served, Thumb(browser)
    patient, days = await patient_of(node, 21_000, "cn"), node.desk.days
    gives, at = ("苯磺酸氨氯地平片 5mg, 30 tablets",), days.begins_ms(days.this_day() - 28)
    await node.visits.record(patient, diagnoses=("Hypertension",), gives=gives, at=at)
    before = await node.visits.before(patient)
    await thumb.begin(url, "Mei", "zh")
    await thumb.type("upper", "13884")
    await thumb.next_step()
    await thumb.choose("give", gives[0])
    await thumb.save()
    assert (thumb.taps <= 5, (await browser.address())[-5:]) == (True, "/slip")
    assert await browser.run("return document.activeElement.id") == "who"  # for the next patient
    await browser.type("[data-units]", "0.35")
    assert await browser.text("[data-total]") == "10.50"
    await browser.run("document.querySelector('#who').focus()")
    assert (await node.visits.before(patient)).planned
    await thumb.find("Mei")
    thumb.taps = 0
    await thumb.press(".seen .why a")
    await thumb.tap("[aria-labelledby=wrong] summary")
    await thumb.press("[name=reason][value=written-twice]")
    assert thumb.taps <= 3
    assert await node.visits.before(patient) == before


async def test_a_visit_takes_as_many_orders_as_it_needs(browser: Any, served: Any) -> None:
    """Each medicine that is picked offers its own units, and brings a further row."""
    (node, url), thumb = served, Thumb(browser)
    patient = await patient_of(node, 21_000)
    await thumb.begin(url, "Mei")
    await thumb.next_step()
    await thumb.next_step()
    names = ["Insulin 100 IU/ml b", "Salbutamol", "Zinc", "Loratadine", "Folic acid", "Nystatin"]
    for at, name in enumerate(names):
        await browser.run(
            f"const field = document.querySelectorAll('[name=medicine]')[{at}];"
            f"field.value = [...field.list.options].find(e => e.value.startsWith({name!r})).value;"
            "field.dispatchEvent(new InputEvent('input', {bubbles: true}))"
        )
        await browser.keys("1")
    units = await browser.run(
        "return [...document.querySelectorAll('[name=unit]')].map(e => e.value)"
    )
    assert units == ["IU", "puff", "tablet", "tablet", "tablet", "ml", ""]
    await browser.find("#judged > div:nth-of-type(6)")
    await thumb.press(".save .go")
    assert len((await node.charts.read(patient)).medicines.items) == len(names)


async def test_a_repeat_keeps_its_illness_and_an_earlier_visit_its_weeks(
    browser: Any, served: Any
) -> None:
    """And a finding is named above the button, wherever the page is scrolled to."""
    (node, url), thumb = served, Thumb(browser)
    patient, days, bag = await patient_of(node, 21_000, "cn"), node.desk.days, "氯化钠注射液"
    at = days.begins_ms(days.this_day() - 3)
    await node.visits.record(patient, diagnoses=("肺炎",), gives=(f"{bag} 0.9% 250ml",), at=at)
    await thumb.begin(url, "Mei", "zh")
    yesterday = clinic_today(node) - timedelta(days=1)
    await browser.run(
        f"const at = document.querySelector('[name=at]'); at.value = '{yesterday}';"
        "at.dispatchEvent(new InputEvent('input', {bubbles: true}))"
    )
    await thumb.tap(".steps button:last-child")
    await thumb.tap("label:has(> [name=give])")
    assert "肺炎" in await browser.text(".so-far")
    await thumb.tap("label:has(> [data-days='28'])")
    await thumb.give("布洛芬片", "40", "3", "2")
    await browser.find("#judged [data-amount='240']")
    shown = (
        "return [...document.querySelectorAll('.save .held')].filter(e => e.offsetParent).length"
    )
    assert await browser.run(shown) == 1
    await browser.run(
        "const field = document.querySelector('[name=medicine]'); field.value = '三七片';"
        "field.dispatchEvent(new Event('change'))"
    )
    assert await browser.run("return document.querySelector('[name=dose]').value") == ""
    await thumb.tap("[name=drop]")
    await thumb.press(".save .go")
    assert "肺炎" in await browser.text(".rx .heading")
    assert (await node.visits.before(patient)).planned == str(yesterday + timedelta(weeks=4))


async def test_a_childs_dose_follows_the_weight_that_is_typed(browser: Any, served: Any) -> None:
    """The chart has no weight yet: 15 mg for each of 8 kg are 5 ml."""
    (node, url), thumb = served, Thumb(browser)
    await patient_of(node, 900)
    await thumb.begin(url, "Mei")
    await thumb.choose("reason", "Fever")
    await thumb.next_step()
    await thumb.type("weight", "8")
    await thumb.next_step()
    await browser.find("#judged data[data-usual]")
    await browser.type("[name=medicine]", "Paracetamol 120 mg/5 ml suspension")
    await browser.find("#judged [data-amount='45']")
    assert await browser.run("return document.querySelector('[name=dose]').value") == "5"


async def test_a_skin_test_outlasts_its_row(browser: Any, served: Any) -> None:
    """Whether the row is left out, or gets another medicine."""
    (node, url), thumb = served, Thumb(browser)
    patient = await patient_of(node, 21_000)
    await thumb.begin(url, "Mei")
    await thumb.tap(".steps button:last-child")

    async def tested(row: int, medicine: str) -> None:
        at = f".medicine:nth-child({row})"
        await browser.type(f"{at} [name=medicine]", medicine)
        await thumb.tap(f"{at} summary")
        await browser.click(f"{at} [name=skin] [value=positive]")

    await tested(1, "Procaine")
    await browser.run(
        "const field = document.querySelector('[name=medicine]');"
        "field.value = 'Sodium-chloride 0.9% 500 ml infusion';"
        "field.dispatchEvent(new Event('change'))"
    )
    await browser.find("[data-part=additive]:not([hidden])")
    await thumb.tap("[data-part=additive]:not([hidden])")
    await tested(3, "Ceftriaxone")
    await thumb.tap(".medicine:nth-child(2) [name=drop]")
    await thumb.press(".save .go")
    chart = await node.charts.read(patient)
    assert {each.name for each in chart.must_not_have.items} == {"Procaine", "Ceftriaxone"}
    assert [each for each in chart.given_today if "infusion" in each.name] == []


async def test_stop_and_change_keep_a_courses_illness(browser: Any, served: Any) -> None:
    """Its next dose alone gets no reason, which would make it a consultation."""
    (node, url), thumb = served, Thumb(browser)
    patient = await patient_of(node, 21_000)
    order = MedicationOrder(
        medicine="Ceftriaxone 1 g vial", dose=1, times=1, days=3, route="intramuscular"
    )
    visit = ClinicVisit(
        diagnoses=("Pneumonia",), orders=(order,), at=clinic_today(node) - timedelta(1)
    )
    await node.visits.save(patient, visit, happened=True)
    await thumb.begin(url, "Mei")
    await thumb.tap(".steps button:last-child")
    assert await browser.count(".taken [name=running]") == 1
    for choice in ("give", "stop", "change"):
        await browser.run(
            "document.querySelector('[name=reason][value=Pneumonia]').checked = false"
        )
        await thumb.tap(f".taken label:has(> [name={choice}])")
        assert await browser.count("[name=reason][value=Pneumonia]:checked") == (choice != "give")


async def test_the_next_visit_follows_the_tick_of_an_illness(browser: Any, served: Any) -> None:
    (node, url), thumb = served, Thumb(browser)
    await node.visits.record(await patient_of(node, 21_000), diagnoses=("Diabetes",))
    await thumb.begin(url, "Mei")
    for chosen in ("[value='']", "[data-days='28']"):
        await browser.run("document.querySelector('[data-lasting]').click()")
        assert await browser.count(f"[name=next]{chosen}:checked") == 1
