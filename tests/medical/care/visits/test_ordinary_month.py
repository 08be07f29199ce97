"""A village doctor's 30 ordinary visits, through the form, its check and the sheet. Model-made."""

import html
import json
import re
from datetime import timedelta

import pytest
from served_pages import clinic as clinic

from p2pmed.errors import NotFound
from p2pmed.medical.care.visits.orders.medicine_fields import as_fields
from p2pmed.medical.care.visits.orders.stocked_names import with_stocked_names
from p2pmed.medical.clinic_time import clinic_today

NOTICE = re.compile(
    r'class="(?:verdict )?(?:check|stop|unknown)[ "].{300}|class="error".{80}'
    r"|Not checked:.{80}|still taken|visible to everyone who can read",
    re.DOTALL,
)
PRESSURE, SUGAR, MOOD = "苯磺酸氨氯地平片 5mg", "二甲双胍片 0.5g", "盐酸舍曲林片 50mg"
NEEDLE, BAG, DRIP = "注射用青霉素钠 0.48g", "氯化钠注射液 0.9% 100ml", "注射用头孢曲松钠 1g"


def row(medicine, dose="", times="", days="", **more):
    """Without a dose, the form's proposal is taken."""
    return {"medicine": medicine, "dose": str(dose), "times": str(times), "days": str(days), **more}


LASTING = [
    ("高血压", row(PRESSURE, 1, 1, 28, quantity="30"), row("依那普利片 10mg", 1, 1, 28)),
    (
        "高血压",
        row("缬沙坦胶囊 80mg", 1, 1, 28),
        row("氢氯噻嗪片 25mg", 1, "", 28, frequency="every-other-day"),
    ),
    ("高血压", row("硝苯地平缓释片 20mg", 1, 2, 28), row("阿司匹林肠溶片 100mg", 1, 1, 28)),
    ("2型糖尿病", row(SUGAR, 1, 2, 28), row("格列齐特片 80mg", 1, 1, 28)),
    ("抑郁症", row(MOOD), row(PRESSURE), row(SUGAR, 1, 2, 28)),
    ("肺结核", row("异福片 300/150mg", 2, 1, 28)),
]
ACUTE = [
    (
        40,
        65,
        "感冒",
        row("复方氨酚烷胺片", 1, 2, 3),
        row("氨溴索片 30mg"),
        row("板蓝根颗粒", 1, 3, 3),
    ),
    (3, 15, "急性扁桃体炎", row("阿莫西林颗粒 0.125g"), row("布洛芬混悬液 100mg/5ml", 5, 3, 3)),
    (
        1.2,
        10,
        "腹泻",
        row("口服补液盐Ⅲ"),
        row("葡萄糖酸锌片 70mg"),
        row("蒙脱石散 3g", "1/2", 2, 3),
    ),
    (6, 20, "肺炎", row("阿奇霉素颗粒 0.1g"), row("对乙酰氨基酚颗粒 0.1g")),
    (50, 70, "胃炎", row("奥美拉唑肠溶胶囊 20mg", 1, 1, 14)),
    (45, 70, "腰痛", row("布洛芬缓释胶囊 0.3g", 1, 2, 5)),
    (30, 60, "荨麻疹", row("氯雷他定片 10mg", 1, 1, 5)),
    (35, 60, "急性支气管炎", row("阿莫西林胶囊 0.25g")),
]


class Doctor:
    def __init__(self, clinic):
        self.clinic, self.node, self.notices, self.visits = clinic, clinic.node, [], 0

    async def register(self, years, gender="male"):
        name, born = (
            f"Wang {chr(0x4E50 + self.visits)}",
            clinic_today(self.node) - timedelta(int(years * 365)),
        )
        made = await self.node.patients.receive(family=name, gender=gender, birth_date=str(born))
        _, path, found = await self.clinic.post("/find", who=name)
        self.patient, self.page = (
            made.patient,
            re.search("/p/[a-z]+", path + " " + found.split("<main")[1])[0],
        )

    async def visit(self, *rows, ago=0, same=False, form="visit", **fields):
        """Returns the page on which saving ends."""
        self.form = await self.clinic.get(f"{self.page}/{form}")
        fields = {"allergies": "none", "follows": values(self.form, "follows"), **fields}
        fields["give"] = values(self.form, "give") if same else []
        fields["at"] = f"{clinic_today(self.node) - timedelta(ago)}T10:00" if ago else ""
        early = (
            await self._checked(fields | as_fields([row(e["medicine"]) for e in rows]))
            if rows
            else ""
        )
        fields |= as_fields([e if e["dose"] else e | self._usual(e, early) for e in rows])
        checked = await self._checked(fields)
        seen = ["", *values(checked, "seen")]
        status, self.path, saved = await self.clinic.post(f"{self.page}/visit", **fields, seen=seen)
        assert status == 200
        shown = (e.split("<main")[-1] for e in (self.form, early, checked, saved))
        self.notices += dict.fromkeys(NOTICE.findall("".join(shown)))
        self.visits += 1
        return saved

    async def _checked(self, fields):
        return (await self.clinic.post(f"{self.page}/visit/check", **fields))[2]

    def _usual(self, order, checked):
        code = self.node.medicines.row_of(order["medicine"]).code
        if by_weight := re.search('data-usual="(.*?)"', checked):
            return json.loads(html.unescape(by_weight[1]))[code]
        return json.loads(html.unescape(re.search(f'"{code}"[^>]*usual="(.*?)"', self.form)[1]))

    async def in_chinese(self):
        return words(await self.clinic.get(self.path, **{"Accept-Language": "zh"}))


def values(page, name):
    return [*map(html.unescape, re.findall(f'name="{name}" value="([^"]*)"', page))]


def words(page):
    return " ".join(html.unescape(re.sub("<[^>]*>", "", page.split("<main")[-1])).split())


@pytest.fixture
async def doctor(clinic):
    await clinic.node.medicines.country("cn")
    await clinic.node.medicines.adopt()
    return Doctor(clinic)


@pytest.mark.lengthy
async def test_thirty_ordinary_visits_bring_at_most_three_notices(doctor):
    node, sheets = doctor.node, []
    for name in (PRESSURE, SUGAR, MOOD, NEEDLE, "复方氨酚烷胺片", "口服补液盐Ⅲ"):
        await node.stock.receive(
            name, "500", lot="A", expiry="2099-01", day=node.desk.days.this_day() - 40
        )
    for illness, *rows in LASTING:
        await doctor.register(58)
        await doctor.visit(*rows, ago=28, diagnosis=illness, weight="65")
        sheets.append(words(await doctor.visit(same=True, upper="130", lower="80")))
        assert doctor.form.index('name="temperature"') < doctor.form.index("More measurements")
    assert "30 tablets" in sheets[0]
    assert "1 tablet every other day" in sheets[1]
    for years, kg, illness, *rows in ACUTE:
        await doctor.register(years)
        sheets.append(words(await doctor.visit(*rows, diagnosis=illness, weight=str(kg))))
    assert "8 sachets100 ml as needed, after each loose stool, by mouth" in sheets[8]
    assert not [each for each in sheets if "Route:" in each]

    await doctor.register(27, "female")
    rows = [row(e, 1, 1, 30) for e in ("叶酸片 0.4mg", "琥珀酸亚铁片 0.1g", "碳酸钙D3片")]
    period = str(clinic_today(node) - timedelta(weeks=20))
    await doctor.visit(*rows, ago=28, reason="Pregnancy check", last_period=period)
    assert "碳酸钙D3片 30 tablets" in words(await doctor.visit(same=True, reason="Pregnancy check"))
    assert 'value="Pregnancy check" checked' in doctor.form

    await doctor.register(35)
    await doctor.visit(
        row(NEEDLE, "80万", 2, 3, unit="IU", route="im", skin="negative"),
        diagnosis="急性扁桃体炎",
        ago=1,
    )
    assert "80万单位" in await doctor.in_chinese()
    await doctor.visit(same=True, form="give")
    assert node.medicines.find(NEEDLE).medicines[0].stock == 494

    await doctor.register(60)
    await doctor.visit(
        row(BAG, 100, 1, 3),
        row(DRIP, 2, route="additive", skin="negative"),
        diagnosis="肺炎",
        ago=2,
    )
    for ago in (1, 0):
        await doctor.visit(same=True, form="give", ago=ago)
    assert "Give dose 3 of 3" in doctor.form

    await doctor.register(62)
    await doctor.visit(row(SUGAR, 1, 2, 14), diagnosis="2型糖尿病", sugar="9", ago=28)
    await doctor.visit(row(SUGAR, 1, 3, 14, instead=SUGAR), change=SUGAR, ago=14)
    assert "42 tablets" in words(await doctor.visit(same=True))
    print(*doctor.notices, sep="\n")
    assert doctor.visits == 30
    assert len(doctor.notices) <= 3


async def test_an_unlisted_medicine_is_named_once_and_a_late_patient_is_asked(doctor):
    await doctor.register(58)
    await doctor.visit(row("Quorbex 5 mg tablet", 1, 1, 28), row(PRESSURE), ago=36)
    form = await doctor.clinic.get(f"{doctor.page}/visit")
    assert (form.count("Not checked:"), form.count("still take it?")) == (0, 2)
    assert (await doctor._checked({"give": values(form, "give")})).count("Not checked:") == 1
    assert "interactions with" not in form
    await doctor.visit(row(SUGAR, 1, 2, 28))
    assert "interactions with Quorbex" in str(doctor.notices[-2:])


async def test_an_answered_warning_is_not_repeated_and_an_unanswered_one_is(doctor):
    for answer, is_told in (({"because": "as advised"}, False), ({"happened": "1"}, True)):
        await doctor.register(58)
        assert ("was given." in await doctor.visit(row(PRESSURE, 3, 1, 7), **answer)) is is_told


async def test_a_typed_name_means_the_stocked_product_that_it_describes(doctor):
    medicines, vials = doctor.node.medicines, "藿香正气水"
    for name in (PRESSURE, SUGAR, vials):
        await doctor.node.stock.receive(name, "5 boxes", pack=100, lot="A", expiry="2099-01")
    await doctor.register(58)
    rows = (
        row("氨氯地平片 5mg", 1, 1, 7),
        row("盐酸二甲双胍片 500mg", 1, 2, 7),
        row(vials, "1支", 2, 3),
    )
    await doctor.visit(*rows, because="as advised")
    assert [medicines.find(e).medicines[0].stock for e in (PRESSURE, SUGAR, vials)] == [
        493,
        486,
        440,
    ]
    others = [
        "氨氯地平片 10mg",
        "氨氯地平片",
        "左旋氨氯地平片 5mg",
        "二甲双胍缓释片 0.5g",
        "氨氯地平贝那普利片 5mg",
        "氨氯地平片 5mg, 7片",
        "x" * 999,
    ]
    assert with_stocked_names(medicines, {"medicine": others}) == {"medicine": others}


async def test_stock_is_received_and_moved_under_the_name_on_its_box(doctor):
    stock, medicines = doctor.node.stock, doctor.node.medicines
    for typed, listed in (("盐酸二甲双胍片 0.5g", SUGAR), ("盐酸氨溴索片 30mg", "氨溴索片 30mg")):
        for name in (typed, listed):
            await stock.receive(name, "50", lot="A", expiry="2099-01")
        await stock.move(typed, "10", "ward 2")
        assert medicines.find(listed).medicines[0].stock == 90
    for other in ("盐酸二甲双胍缓释片 0.5g", "盐酸氨溴索片 60mg", "盐酸氨溴索片 30mg*20片"):
        with pytest.raises(NotFound):
            await stock.receive(other, "50", lot="A", expiry="2099-01")


async def test_the_weight_of_a_sachet_leaves_a_mixture_the_listed_one(doctor):
    await doctor.register(36)
    await doctor.visit(row("口服补液盐III 5.125g", 1, 3, 2), row("感冒灵颗粒 10g", 1, 3, 3))
    assert doctor.notices == []
    sheet = await doctor.in_chinese()
    assert "口服补液盐Ⅲ 6袋" in sheet
    assert "感冒灵颗粒 9袋" in sheet
    for kept in (
        {"medicine": ["口服补液盐II 13.95g", "口服补液盐 14.75g", "复方感冒灵颗粒 14g"]},
        {"medicine": ["感冒灵颗粒 10g"], "dose": ["10"], "unit": ["g"]},
    ):
        assert with_stocked_names(doctor.node.medicines, kept) == kept


async def test_the_form_proposes_the_bottle_that_is_handed_out(doctor):
    syrup = "布洛芬混悬液 100mg/5ml"
    await doctor.node.stock.receive(syrup, "5 boxes", pack=100, lot="A", expiry="2099-01")
    await doctor.register(30)
    assert '[["100", "ml"' in html.unescape(await doctor._checked(as_fields([row(syrup, 5, 3, 3)])))


@pytest.mark.parametrize("label", ["100ml:2g", "2g：100ml"])
async def test_a_liquid_has_the_strength_that_its_chinese_label_says(doctor, label):
    await doctor.register(3)
    syrup = f"布洛芬混悬液 {label}"
    await doctor.visit(row(syrup, 5, 3, 2), weight="15")
    assert doctor.notices == []
    await doctor.register(3)
    assert "900 mg" in words(await doctor.visit(row(syrup, 15, 3, 2), weight="15"))


async def test_a_bare_dose_of_an_enema_with_a_volume_counts_tubes(doctor):
    for dose, unit, printed in ((1, "", "1支"), (10, "", "10 ml"), (2, "ml", "2 ml")):
        await doctor.register(50)
        await doctor.visit(row("开塞露 20ml", dose, 1, 1, unit=unit))
        assert f"开塞露 20ml {printed}" in await doctor.in_chinese()


async def test_an_enema_s_dose_and_amount_are_counted_in_one_word(doctor):
    await doctor.register(70)
    await doctor.visit(row("开塞露", 1, 1, 2))
    printed = await doctor.in_chinese()
    assert (printed.count("每次1支"), "1个" in printed) == (2, False)


@pytest.mark.parametrize(
    ("medicine", "route"), [("氢溴酸右美沙芬片 15mg", ""), ("维生素B12注射液 1ml:0.5mg", "im")]
)
async def test_a_substance_without_a_listed_product_has_its_limits(doctor, medicine, route):
    await doctor.register(50)
    await doctor.visit(row(medicine, 1, 1, 5, route=route))
    assert doctor.notices == []
    await doctor.register(50)
    assert "Do not give" in words(await doctor.visit(row(medicine, 5, 1, 5, route=route)))


@pytest.mark.parametrize("taken", ["盐酸舍曲林片 50mg", "氟西汀胶囊 20mg"])
async def test_a_cough_medicine_beside_an_antidepressant_is_questioned(doctor, taken):
    await doctor.register(50)
    page = await doctor.visit(row(taken, 1, 1, 28), row("氢溴酸右美沙芬片 15mg", 1, 3, 5))
    assert "serotonin syndrome" in words(page)


async def test_a_product_that_was_listed_before_its_substance_was_known(clinic):
    """Its row names no substance. A mixture's rest is still named as not checked."""
    alone, mixed = "维生素B12注射液 1ml:0.5mg", "复方肝素维生素B12注射液 1ml:0.5mg"
    for name in (alone, mixed):
        await clinic.node.medicines.add(name)
    await clinic.node.medicines.country("cn")
    await clinic.node.medicines.adopt()
    doctor = Doctor(clinic)
    for name in (alone, mixed):
        await doctor.register(50)
        await doctor.visit(row(name, 1, 1, 5, route="im"))
        assert bool(doctor.notices) is (name == mixed)


async def test_a_refill_s_papers_name_the_illness_and_not_the_errand(doctor):
    """A new complaint stays, and is not called a diagnosis on the sheet."""
    for reason, printed in (("取药", "诊断 高血压 本室发药"), ("头晕", "主诉 高血压；头晕")):
        await doctor.register(60)
        await doctor.visit(row(PRESSURE, 1, 1, 28), diagnosis="高血压", ago=27)
        await doctor.visit(same=True, reason=["高血压", reason])
        sheet = await doctor.in_chinese()
        assert (printed in sheet, "取药" in sheet) == (True, False)


async def test_checks_that_are_unknown_for_one_reason_say_it_once(doctor):
    await doctor.register(50)
    checked = await doctor._checked(
        {"allergies": "none", **as_fields([row("Zorbex 5 mg", 1, 1, 3)])}
    )
    folded = checked.partition("What was checked")[2]
    assert folded.count(": could not be checked") > 7
    assert folded.count("Ask about allergies") == 1, folded


async def test_a_visit_that_is_entered_late_keeps_its_next_date_and_meets_only_its_days(doctor):
    await doctor.register(40)
    name, day = "奥美拉唑肠溶胶囊 20mg", clinic_today(doctor.node)
    assert "when needed" not in await doctor.visit(row(PRESSURE), ago=28, next_day=str(day))
    await doctor.visit(row(name, 1, 1, 14))
    for ago, meets in ((7, False), (6, True)):
        fields = as_fields([row(name, 1, 1, 7)]) | {"at": f"{day - timedelta(ago)}T10:00"}
        assert (
            "Should this replace it, or be taken as well?" in await doctor._checked(fields)
        ) is meets


async def test_a_second_order_is_told_only_days_that_are_left_of_the_first(doctor):
    await doctor.register(40)
    name, day = "奥美拉唑肠溶胶囊 20mg", clinic_today(doctor.node)
    await doctor.visit(row(name, 1, 1, 14), ago=4)
    fields = as_fields([row(name, 1, 1, 7)])
    assert "was already ordered (days left: 10)." in await doctor._checked(fields)
    before = await doctor._checked(fields | {"at": f"{day - timedelta(10)}T10:00"})
    assert "The patient already has" in before
    assert ". Should this replace it, or be taken as well?" in before


async def test_a_formula_asks_about_allergies_once(doctor):
    await doctor.register(40)
    herbs = {"ingredients": "桂枝 9g\n白芍 9g", "days": "5", "act": "check"}
    page = words((await doctor.clinic.post(f"{doctor.page}/traditional", **herbs))[2])
    assert (page.count("any medicine ever"), "Read the pack" in page) == (1, False)
    assert "Not checked" in page


async def returned(doctor, sheet):
    """Press the sheet's button; returns the page on which that ends."""
    event = values(sheet, "event")
    status, _, page = await doctor.clinic.post(doctor.path, act="return", event=event)
    assert (len(event), status) == (1, 200), words(page)
    return page


async def test_one_press_returns_what_a_stopped_drip_has_left(doctor):
    node, day = doctor.node, doctor.node.desk.days.this_day() - 9
    await node.stock.receive(DRIP, "20", lot="A", expiry="2099-01", day=day)
    await doctor.register(60)
    await doctor.visit(row(BAG, 100, 1, 3), row(DRIP, 2, route="additive"), diagnosis="肺炎", ago=1)
    sheet = words(await doctor.visit(same=True, form="give"))
    assert ("2 of 3 doses given" in sheet, "Sign the receipt" in sheet) == (True, False)
    assert "Left over" not in sheet
    await node.stock.receive(DRIP, "20", lot="B", expiry="2098-01", day=day)
    sheet = await doctor.visit(form="give", stop=BAG, running=BAG)
    assert "1g: 2 " in words(sheet)
    assert "Next dose" not in sheet
    for _ in range(2):
        assert "Left over" not in await returned(doctor, sheet)
        [lots] = node.medicines.loose.lying(node.medicines.loose.store).values()
        assert (lots["A"][0], lots["B"][0]) == (16, 20)
    assert not (await node.charts.read(doctor.patient)).medicines.items
    history = words(await doctor.clinic.get(doctor.page))
    assert (history.count("dose 2 of 3"), "once only" in history) == (2, False)
    doctor.path = doctor.page
    assert "第2剂，共3剂" in await doctor.in_chinese()


@pytest.mark.parametrize("clinic", [["county", "clinic"]], indirect=True)
@pytest.mark.parametrize("ago", [0, 1])
@pytest.mark.parametrize("why", ["change", "allergy"])
async def test_a_return_keeps_the_answer_and_raises_no_warning(doctor, why, ago):
    node, day = doctor.node, doctor.node.desk.days.this_day() - 9
    await node.stock.receive(NEEDLE, "50", lot="A", expiry="2099-01", day=day)
    await node.prices.set(NEEDLE, "3", currency="CNY")
    await doctor.register(35)
    await doctor.visit(row("阿莫西林胶囊 0.25g", 2, 3, 5), ago=2)
    await doctor.visit(
        row(NEEDLE, 1, 2, 3, route="im", skin="negative"), because="as advised", ago=ago
    )
    assert (await node.cashier.take(doctor.patient)).issued.total == 1800
    if why == "change":
        more = row(NEEDLE, 2, 2, 2, route="im", instead=NEEDLE)
        sheet = await doctor.visit(more, change=NEEDLE, because="worse")
    else:
        sheet = await doctor.visit(diagnosis="青霉素过敏", allergies="", stop=NEEDLE)
    before = await node.charts.read(doctor.patient)
    assert "15.00" in words(await returned(doctor, sheet))
    after = await node.charts.read(doctor.patient)
    assert node.medicines.find(NEEDLE).medicines[0].stock == (41 if why == "change" else 49)
    assert [e.record for e in after.medicines.items] == [e.record for e in before.medicines.items]
    assert len(after.records) == len(before.records)
    assert "as advised" in str(after.records)
    assert len(after.must_not_have.items) == len(before.must_not_have.items)


async def test_a_page_names_only_what_was_not_compared_and_each_once(doctor):
    await doctor.register(60)
    for count, illness, *rows in (
        (0, "高血压", row("硝苯地平缓释片(Ⅰ) 10mg", 1, 2, 9), row("盐酸氟桂利嗪胶囊 5mg", 1, 1, 7)),
        (0, "高血压", row("厄贝沙坦片 0.15g", 1, 1, 9), row("左氧氟沙星滴眼液 5ml", 1, 4, 5)),
        (1, "湿疹", row("炉甘石洗剂", "适量", 3, 5, quantity="1"), row("氯雷他定片 10mg", 1, 1, 5)),
        (1, "湿疹", row("复方地塞米松乳膏", "适量", 2, 5)),
        (1, "感冒", row("布洛芬伪麻片 0.2g", 1, 2, 3)),
        (1, "智齿冠周炎", row("甲硝唑片 0.2g", 2, 3, 3), row("布洛芬片 0.2g", 1, 2, 3)),
    ):
        page = await doctor._checked(as_fields(rows) | {"diagnosis": illness, "allergies": "none"})
        shown = "".join(re.findall("<summary>.*?</summary>", page, re.DOTALL))
        assert (shown.count("<small>"), "made you ill" in shown) == (count, False), words(shown)


async def test_a_typed_name_finds_the_delivered_product(doctor):
    lines = "盐酸氟桂利嗪胶囊,5mg*20粒,盒,5", "阿昔洛韦乳膏,3%,支,5"
    lines += "急支糖浆,100ml,瓶,5", "小儿肺热咳喘口服液,10ml*10支,盒,5", "氯霉素滴眼液,8ml,支,5"
    table = "\n".join(("药品名称,规格,单位,数量", *lines))
    await doctor.node.tables.load("stock.delivery", table, choose=("/unlisted=yes",))
    typed = [" ".join(re.split("[,*]", each)[:2]) for each in lines]
    names = with_stocked_names(doctor.node.medicines, {"medicine": typed})["medicine"]
    await doctor.register(60)
    assert "60 ml" in words(await doctor._checked(as_fields([row(typed[3], "1支", 2, 3)])))
    assert not [each for each in names if not doctor.node.medicines.row_of(each)]


async def test_a_correction_does_not_meet_what_came_after_its_course(doctor):
    await doctor.register(60)
    await doctor.visit(row(DRIP, 2, 1, 3, route="iv"), ago=28)
    record = values(await doctor.clinic.get(f"{doctor.page}/visit/saved"), "corrects")
    await doctor.visit(row("阿莫西林胶囊 0.25g"), ago=26)
    for days, meets in ((2, False), (4, True)):
        fields = as_fields([row(DRIP, 2, 1, days, route="iv")]) | {"corrects": record}
        assert ("same class" in await doctor._checked(fields)) is meets


async def test_a_complaint_that_repeats_a_recorded_allergy_is_quiet(doctor):
    await doctor.register(35)
    await doctor.visit(diagnosis="青霉素过敏", allergies="")
    for reason, is_named in (("咽痛，青霉素过敏", False), ("咽痛，磺胺过敏", True)):
        fields = as_fields([row("阿奇霉素片 0.25g", 2, 1, 3)]) | {
            "reason": reason,
            "diagnosis": "急性扁桃体炎",
        }
        assert ("Not checked:" in await doctor._checked(fields)) is is_named


async def test_no_sheet_is_taken_back_after_the_form_has_asked(doctor):
    await doctor.register(58)
    page, fields = doctor.page, as_fields([row(PRESSURE, 1, 1, 7)]) | {"seen": "", "note": "Well"}
    _, path, form = await doctor.clinic.post(f"{page}/visit", **fields)
    for days, is_told in (("7", False), ("14", True)):
        fields |= {"corrects": values(form, "corrects"), "allergies": "none", "days": days}
        assert ("Print the sheet again" in (await doctor.clinic.post(path, **fields))[2]) is is_told
        form, history = await doctor.clinic.get(path), await doctor.clinic.get(page)
        assert ("Corrected on" in history, "typing error" in history) == (is_told, False)


async def test_a_positive_skin_test_is_said_in_one_language(doctor):
    await doctor.register(35)
    await doctor.visit(row(NEEDLE, 1, 2, 3, route="im", skin="positive"), diagnosis="肺炎")
    assert "0.48g皮试阳性" in await doctor.in_chinese()


@pytest.mark.parametrize("at_the_door", [False, True])
async def test_a_positive_pregnancy_test_stays_closed_and_the_sheet_asks(doctor, at_the_door):
    await doctor.register(27, "female")
    clinic, fields = doctor.clinic, {"test": "Pregnancy test: positive"}
    if at_the_door:
        await clinic.post(f"{doctor.page}/arrive", **fields)
        fields = {"tested": values(await clinic.get(f"{doctor.page}/visit"), "tested")}
    assert "Record the pregnancy" in await doctor.visit(reason="Tired", **fields)
    assert 'value="Pregnancy check" checked' not in await clinic.get(f"{doctor.page}/visit")
    sheet = (await clinic.post(doctor.path, act="pregnant"))[2]
    assert "Record the pregnancy" not in sheet
    assert "In 2 weeks" in sheet
    assert "typing error" not in await clinic.get(doctor.page)
    opened = await doctor.node.charts._open(doctor.patient)
    public = str([each for at, each in opened.records if at in opened.unrestricted])
    assert ("Pregnancy status" in public, "Pregnancy test" in public) == (True, False)


async def test_a_dose_right_after_the_last_is_questioned(doctor):
    await doctor.register(35)
    await doctor.visit(row(NEEDLE, 1, 2, 3, route="im", skin="negative"), ago=1)
    day = clinic_today(doctor.node) - timedelta(1)
    for time, asks in (("10:01", True), ("12:59", True), ("13:00", False)):
        page = await doctor._checked({"give": NEEDLE, "running": NEEDLE, "at": f"{day}T{time}"})
        assert ("Is the next dose due?" in page) is asks
    await doctor.visit(same=True, form="give")
    assert "Is the next dose due?" in await doctor.visit(same=True, form="give")
    assert "Is the next dose due?" not in doctor.form


async def test_an_older_patient_with_hypertension_has_one_goal(doctor):
    for years, illness, is_high in (
        (72, "感冒", True),
        (60, "高血压", True),
        (72, "高血压", False),
    ):
        await doctor.register(years)
        page = await doctor.visit(diagnosis=illness, upper="144", lower="82", procedure="换药")
        assert ("The blood pressure is high" in page) is is_high
    assert "150/90" in await doctor.clinic.get(f"{doctor.page}/visit")
    assert 'name="heart"' not in await doctor.clinic.get(f"{doctor.page}/arrive")


async def test_only_an_allergy_to_antibiotics_lets_a_patent_medicine_pass(doctor):
    for allergen, name, asks in (
        ("青霉素", "连花清瘟胶囊", False),
        ("青霉素", "无名胶囊", True),
        ("阿司匹林", "连花清瘟胶囊", True),
        ("金银花片", "连花清瘟胶囊", True),
    ):
        await doctor.register(40)
        await doctor.visit(row(allergen, skin="positive", dose=1), allergies="")
        page = await doctor._checked(as_fields([row(name, 4, 3, 2)]))
        assert ("Check first" in page, "allergies: clear" in page) == (asks, False), allergen


async def test_the_register_keeps_the_order_of_diagnoses_and_today_is_quiet(doctor):
    node, illnesses = doctor.node, ["冠心病", "高血压", "痛风", "便秘", "湿疹"]
    table = "药品名称,规格,单位,数量\n云南白药膏,5贴,盒,2"
    await node.tables.load("stock.delivery", table, choose=("/unlisted=yes",))
    await doctor.register(60)
    assert "5 plasters" in words(
        await doctor.visit(row("云南白药膏", 1, 1, 5), diagnosis=illnesses)
    )
    [line] = (await node.reports.register(node.reports.periods(weekly=False)[0].name)).lines
    assert line.diagnoses.split(", ") == illnesses
    paper = {"to": "/paper", "name": "Shan", "question": "Why?", "with": "needed"}
    letter = words((await doctor.clinic.post(f"/refer?for={doctor.page[3:]}", **paper))[2])
    assert sorted(illnesses, key=letter.partition("Problems")[2].index) == illnesses
    assert "Breath" in words(await doctor.visit(reason="量血压", breaths="18"))
    assert (await node.reports.count_uncoded(), await node.reports.has_urgent_coding()) == (
        1,
        False,
    )


async def test_a_missed_goal_offers_its_day_as_the_next_visit(doctor):
    clinic, day = doctor.clinic, clinic_today(doctor.node)
    await doctor.register(64)
    numbers = {"upper": "156", "lower": "94", "weight": "70"}
    await doctor.visit(diagnosis="高血压", next_day=str(day + timedelta(28)), **numbers)
    path = re.search('href="([^"]*cn-hypertension)"', await clinic.get(doctor.page))[1]
    form = (await clinic.get(path)).split("<main")[1]
    inputs = re.findall('<input([^>]*)name="([^"]*)"[^>]*value="([^"]*)"([^>]*)>', form)
    fields = {'["danger"]': ["none-of-these"]}
    for kind, name, value, rest in inputs:
        is_first = re.search("problems|adherence", name) and html.unescape(name) not in fields
        if is_first or "checked" in rest or not re.search("radio|checkbox", kind):
            fields.setdefault(html.unescape(name), []).append(html.unescape(value))
    saved = (await clinic.post(path, **fields))[2]
    assert values(saved, "next") == [str(day + timedelta(14))], words(saved)
    await clinic.post(f"{doctor.page}/visit/next", next=values(saved, "next"))
    assert (await doctor.node.visits.before(doctor.patient)).planned == str(day + timedelta(14))
    assert words(await clinic.get(doctor.page)).count("Weight: 70 kg") == 2
