"""A file is previewed, mapped, loaded, taken back and loaded again."""

from __future__ import annotations

import pytest

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.importing.choices import ImportChoices
from p2pmed.functions.importing.loads import LAYOUTS, LOADS, PUBLISHED, UNDO, loads_at
from p2pmed.functions.typed_dates import Stamp
from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.care.monitoring import service as monitoring
from p2pmed.medical.care.monitoring.device_files import read_device_file
from p2pmed.medical.insurance.payments.bookkeeping import Bookkeeper
from p2pmed.medical.insurance.payments.books import Books
from p2pmed.medical.insurance.payments.journal import balances_of
from p2pmed.medical.insurance.payments.quarter_audit import journal_findings
from p2pmed.medical.insurance.payments.statement_tables import read_statement_table
from p2pmed.medical.record.access.record_batch import RecordBatch

HEAD = "Tarehe;Maelezo;Aina;Kiasi;Salio\n"
MARCH = f"{HEAD}03/03/2020;Wanjiru;Weka;500.00;600.00\n05/03/2020;Bank charge;Toa;300.00;300.00\n"
APRIL = f"{HEAD}05/03/2020;Bank charge;Toa;300.00;300.00\n02/04/2020;Kodi;Toa;50.00;250.00\n"
CHOSEN = ("Kiasi=amount", "Salio=balance", "Aina=direction", "Aina:Weka=in", "Aina:Toa=out")
RIGHT = (*CHOSEN, "Tarehe/order=day-first")
KES = ("currency=KES",)


def asked(preview):
    return [each.key for each in preview.choices if not each.answer]


async def balances(node):
    return {each.account: each.amount for each in (await node.payments.books()).balances}


async def test_an_unknown_statement_is_mapped_once(opened, ask):
    """A wrong load leaves nothing behind but its reversal, which an auditor accepts."""
    node = await opened("Fund", "insurer", "shan")
    tables = node.tables
    assert {"Kiasi", "Salio"} <= set(asked(await tables.preview("statement", MARCH)))
    shown = await ask(
        node, "tables.preview", kind="statement", file=MARCH, choose=[*RIGHT], given=[*KES]
    )
    assert shown["summary"]["sums"] == {"in": 50_000, "out": 30_000}
    assert (shown["ready"], shown["summary"]["last"]) == (True, "2020-03-05")
    assert not any((await balances(node), tables.loads().loads, *LAYOUTS.rows(node.desk.disk)))
    wrong = await tables.load(
        "statement", MARCH, choose=(*CHOSEN, "Tarehe/order=month-first"), given=KES
    )
    with pytest.raises(Conflict, match="read in another way"):
        await tables.load("statement", MARCH, choose=RIGHT)
    await tables.undo(wrong.load[:8])
    assert (await balances(node), (await node.payments.books()).open) == ({}, ())
    march = await tables.load("statement", MARCH, choose=RIGHT)
    assert (await node.payments.reconcile(APRIL)).known == 1
    assert await balances(node) == {
        "bank": 25_000,
        "capital": -10_000,
        "fees": 30_000,
        "unexplained": -45_000,
    }
    with pytest.raises(Conflict, match="take back the load"):
        await tables.undo(march.load)
    journal = await node.payments._journal(node.key)
    assert not [
        *journal_findings(journal.postings, balances_of(journal.books().values(), None), 9_000)
    ]
    kept = repr([*LAYOUTS.rows(node.desk.disk), *LOADS.rows(node.desk.disk)]).lower()
    assert not any(each in kept for each in ("wanjiru", "weka", "kiasi"))


async def test_a_reworded_or_corrected_statement_doubles_nothing(opened):
    """It has no balance that would show it."""
    node = await opened("Fund", "insurer", "shan")
    first = "Date,Text,Amount\n2020-03-01,Gift,5.00\n2020-03-02,Rent,-2.00\n"
    loaded = await node.tables.load("statement", first, choose=("Amount/sign=in",), given=KES)
    reworded = first.upper() + "2020-03-03,Tea,-1.00\n"
    for text in (first.replace("2.00", "2.50"), reworded):
        assert asked(await node.tables.preview("statement", text)) == ["/overlap"]
        with pytest.raises(Invalid, match="that this file lacks") as refused:
            await node.payments.reconcile(text)
        assert "/overlap" in refused.value.hint
        assert f"`p2pmed tables undo {loaded.load[:8]}`" in refused.value.command_hint
        assert (refused.value.field, loaded.load[:8] in refused.value.hint) == ("choose", True)
        assert (await balances(node))["bank"] == 300
    await node.payments.reconcile(reworded, choose=("/overlap=same",))
    assert (await balances(node))["bank"] == 200
    april = "Date,Text,Amount\n2020-04-01,A,1\n2020-04-02,B,2\n2020-04-03,C,3\n"
    await node.payments.reconcile(april, choose=("Text=text",))
    later = april.lower().replace("2020-04-01", "2020-04-04")  # it begins within the last load
    assert (await node.payments.reconcile(later, choose=("/overlap=same", "Text=text"))).new == 1


async def test_a_county_publishes_a_layout(opened, meet):
    """It keeps no books, and tells no word of its sample. The order of dates is each account's."""
    county, fund = await opened("County", "county", "shan"), await opened("Fund", "insurer", "shan")
    await county.tables.publish("statement", MARCH, "Benki", choose=RIGHT)
    await meet(county, fund)
    assert asked(await fund.tables.preview("statement", APRIL, given=KES)) == ["Tarehe/order"]
    own = {"given": KES, "choose": RIGHT[-1:]}
    shown = await fund.tables.preview("statement", APRIL, **own)
    assert (shown.ready, shown.layout, shown.summary.last) == (True, "Benki", "2020-04-02")
    await fund.tables.undo((await fund.tables.load("statement", APRIL, **own)).load)
    corrected = ("Aina:Toa=in", "Salio=skip", "Tarehe/order=month-first")
    await county.tables.publish("statement", MARCH, "Benki", choose=corrected)
    await meet(county, fund)
    summary = (await fund.tables.preview("statement", APRIL)).summary
    assert (summary.sums["in"], summary.last) == (35_000, "2020-04-02")
    assert b"weka" not in b"".join(raw for _, raw in fund.state().scan(PUBLISHED.prefix)).lower()


async def test_a_register_is_taken_back_but_for_records_in_use(opened_at):
    """Its words and short dates are read."""
    node = await opened_at("Mu")
    text = "Name,Born,Died\nAna Ruiz,19850312,No\nBo Tun,14-Mar-85,Yes\nCy Oo,1990,No\n"
    done = await node.tables.load("register", text)
    rows = (await node.roster.table())[0][1:]
    assert [(e[2], e[-1]) for e in rows] == [
        ("1985-03-12", ""),
        ("1985-03-14", "yes"),
        ("1990", ""),
    ]
    await node.monitoring.record(await node.desk.patient("Cy Oo"), pulse="70")
    assert "Cy Oo was not removed" in (await node.tables.undo(done.load)).told[1]
    assert [each[0] for each in (await node.roster.table())[0][1:]] == ["Cy Oo"]
    with pytest.raises(NotFound):
        await node.desk.patient("Ana Ruiz")
    assert (await node.roster.add(text)).counts == {"registered": 2, "known": 1}


async def test_an_interrupted_meters_file_stays_one_load(opened_at, monkeypatch):
    """Its unit is remembered for this patient only."""
    node = await opened_at("Mu")
    await node.roster.add("name,born\nAna,1970\nBo,1950\n")
    (ana, bo), today, tables = node.patients.known(), node.desk.days.this_day(), node.tables
    text = "date,sugar\n" + "".join(f"{day_text(today - e)},126\n" for e in (1, 2, 3))
    write = RecordBatch.write

    async def cut(self):
        await write(self)
        raise OSError

    with monkeypatch.context() as patched:
        patched.setattr(monitoring, "WRITTEN_MAX", 2)
        patched.setattr(RecordBatch, "write", cut)
        with pytest.raises(OSError, match=r"^$"):
            await tables.load("meter", text, patient=ana, choose=("sugar/unit=mg/dL",))
    [half] = tables.loads(patient=ana).loads
    done = await tables.load("meter", text, patient=ana)
    assert (half.state, done.load, done.answer["saved"]) == ("interrupted", half.load, 1)
    assert asked(await tables.preview("meter", text, patient=bo)) == ["sugar/unit"]
    await tables.undo(done.load)
    assert not (await node.monitoring.show(ana)).readings
    await node.monitoring.upload(ana, text)
    assert [e.text for e in (await node.monitoring.show(ana)).readings] == ["7 mmol/L"] * 3
    assert "more than 40000" in (await tables.preview("meter", "1\n" * 90_000, patient=bo)).fault


async def test_a_loggers_file_is_taken_back(opened_at):
    """The thermometer shows what it did before."""
    node = await opened_at("Mu")
    await node.cold.load("fridge", "Time,Temp\n2020-01-01 08:00,4\n")
    before, text = node.cold.overview(), "Time,Temp\n2020-01-02 08:00,9\n"
    for _ in range(2):
        done = await node.tables.load("logger", text, given=("sensor=fridge",))
        assert node.cold.overview() != before
        await node.tables.undo(done.load)
        assert node.cold.overview() == before


async def test_a_published_table_may_have_other_names(opened):
    """A choice that names nothing in the file is a slip."""
    tables = (await opened("County", "county", "shan")).tables
    text = "Code,Price,currency,from\n09506000134352,2.50,CNY,03/04/2027\n"
    assert asked(await tables.preview("price.publish", text)) == ["Code"]
    choose = ("Code=gtin", "Price=amount", "from/order=day-first")
    with pytest.raises(Invalid, match="nothing is called 'prize'"):
        await tables.load("price.publish", text, choose=(*choose, "Prize=skip"))
    assert (await tables.load("price.publish", text, choose=choose)).answer["verdict"] == "applied"
    assert "2027-04-03" in (await tables.preview("price.publish", text)).summary.rows[1]


async def test_signs_and_dates_are_remembered_for_one_account(opened):
    """And signs that nothing proves, only until a column has a new word."""
    tables = (await opened("Fund", "insurer", "shan")).tables
    text = "Date,Way,Amount\n03/04/2020,Weka,5\n"
    choose = ("Way=text", "Amount/sign=in", "Date/order=day-first")
    await tables.load("statement", text, choose=choose, given=(*KES, "bank=A"))
    assert asked(await tables.preview("statement", text, given=("bank=B",))) == [
        "Date/order",
        "Amount/sign",
    ]
    await tables.load("statement", MARCH, choose=RIGHT, given=("currency=TZS", "bank=B"))
    shown = await tables.preview("statement", text + "04/04/2020,Weka,7\n")
    assert (shown.ready, shown.summary.into) == (True, "A")
    assert not any(b'"a"' in raw.lower() for _, raw in LOADS.rows(tables._node.desk.disk))
    assert asked(await tables.preview("statement", text + "04/04/2020,Toa,7\n")) == ["Amount/sign"]
    assert asked(await tables.preview("statement", APRIL + "03/04/2020;x;Toa;5\n")) == ["/pending"]


async def test_what_two_files_have_goes_with_the_last_of_them(opened_at):
    """Patients, and readings."""
    node = await opened_at("Mu")
    await node.roster.add("name,born\nAna,1970\n")
    [ana], day = node.patients.known(), day_text(node.desk.days.this_day() - 1)
    for kind, text in (
        ("register", "name,born\nBo Tun,1950\n"),
        ("meter", f"date,pulse\n{day},70\n"),
    ):
        loads = [await node.tables.load(kind, e, patient=ana) for e in (text, text.upper())]
        told = [(await node.tables.undo(each.load)).told for each in loads]
        assert told == [("Lines undone: 0",), ("Lines undone: 1",)]


@pytest.mark.parametrize(
    "files",
    [
        ("01,Cash,5", "01,Cash,6"),  # morning and afternoon
        ("01,Ana,5 02,Bo,7 03,Cy,9", "01,Rent,-2 02,Bo,-7 03,Tea,-1"),  # money out, with a refund
        ("01,Ana,5 02,Fee,-1 02,Bo,7", "02,Bo,7 02,Fee,-2"),  # it begins within a day
        ("01,Ana,5 03,Bo,7 05,Cy,9", "03,Bo,7 04,Ana,5 05,Cy,9"),  # a line that came late
        ("01,Ana,5 02,Bo,5 03,Cy,5", "01,Di,5 02,Ed,5 03,Fe,5"),  # a second till, with one fee
        ("01,Ana,5 02,Bo,7 03,Cy,9", "01,Ana,5 03,Cy,9 04,Di,1"),  # an export without Bo
    ],
)
async def test_a_direct_call_books_a_text_that_recurs_once_it_is_called_new(opened, files):
    """Only a person can tell a further payment from a corrected one."""
    node = await opened("Fund", "insurer", "shan")
    first, second = (
        "Date,Text,Amount\n" + "".join(f"2020-03-{e}\n" for e in lines.split()) for lines in files
    )
    await node.payments.reconcile(first, currency="KES", choose=("Text=text",))
    with pytest.raises(Invalid, match="that this file lacks"):
        await node.payments.reconcile(second, choose=("Text=text",))
    await node.payments.reconcile(second, choose=("Text=text", "/overlap=new"))
    total = sum(int(each.split(",")[2]) for each in {*" ".join(files).split()})
    assert (await balances(node))["bank"] == 100 * total


async def test_a_further_name_of_balances_counts_once_it_is_confirmed(opened):
    """0.3.0 took such a column as text, and its books have no opening balance."""
    node = await opened("Fund", "insurer", "shan")
    for at, name in enumerate(("可用余额", "RunningBalance", "Balance KES"), 1):
        text = f"Date,Amount,{name}\n2020-0{at}-01,5,90\n2020-0{at}-02,-2,70\n"
        done = await node.payments.reconcile(text, currency="KES")
        assert (done.checked, [each.text for each in done.open]) == (False, ["90", "70"])
    text = "Date,Amount,账户余额\n2020-04-01,5,14\n2020-04-02,-2,12\n"
    assert (await node.tables.load("statement", text)).answer["checked"]
    done = await node.payments.reconcile(text + "2020-04-03,-2,10\n")
    assert (done.checked, done.new) == (True, 1)


async def test_a_token_needs_the_operation_of_the_kind_too(opened_at):
    """To preview, load, list and take back."""
    node, text = await opened_at("Mu"), "name,born\nAna,1970\n"
    tables, tokens = node.tables, node.tokens
    with tokens.using(tokens.create("desk", may=("tables.*", "roster.add")).token):
        done = await tables.load("register", text)
        assert tables.loads().loads
    with tokens.using(tokens.create("fridge", may=("tables.*", "cold.load")).token):
        for call, *given in (
            (tables.load, "register", text),
            (tables.preview, "roster.add", text),
            (tables.undo, done.load),
        ):
            with pytest.raises(Denied, match=r"roster\.add"):
                await call(*given)
        assert not tables.loads().loads


async def test_no_word_of_a_file_is_in_a_layout_or_a_clear_row(opened, opened_at):
    """Not as a title, a column, a word or a typed answer, nor where a patient is taken as head."""
    county, node = await opened("County", "county", "shan"), await opened_at("Mu")
    await node.roster.add("name,born\nAna,1970\n")
    [ana], day = node.patients.known(), day_text(node.desk.days.this_day() - 1)
    for kind, text, *choose in (
        ("register", "Zqx\nname,born,sex\nBo Zqx,1950,Zqx\n", "sex:Zqx=male"),
        ("register", "Zqx,1960\nCy Oo,1990\n", "/head=1", "1=name", "2=birth_date"),
        ("register", "Zqx,1961\nDi Win,1980\n", "/head=1", "1=name", "2=birth_date"),
        ("meter", f"date,pulse,note\n{day},70,Zqx\n{day},Zqx,\n", "pulse@Zqx=80"),
    ):
        await node.tables.load(kind, text, patient=ana, choose=tuple(choose))
        await county.tables.publish(kind, text, "Ours", choose=tuple(choose))
    published = [row for _, row in PUBLISHED.scan(county.state())]
    kept = [published, *([*each.rows(node.desk.disk)] for each in (LAYOUTS, LOADS, UNDO))]
    assert [len(each) for each in kept] == [4, 4, 5, 5]
    assert "zqx" not in repr([[e.answers for e in published], kept[1:]]).lower()
    keys = [key for row in published for key, _ in row.answers]
    assert len(set(keys)) == len(keys), "a name alone gives its hash"


@pytest.mark.parametrize(
    ("first", "corrected"),
    [
        ("01,Ana,5 01,Bo,-7", "01,Ana,6 01,Bo,-8"),
        ("01,Ana,5", "01,Ana,-5"),
        ("01,Ana,5 02,Bo,7 03,Cy,9", "01,Ana,50 02,Bo,70 03,Cy,90"),
        ("01,Ana,5 03,Bo,7 05,Cy,9", "02,Ana,5 03,Bo,7 05,Cy,9"),
        ("01,Ana,5 03,Bo,7 05,Cy,9", "01,Ana,5 03,Bo,7 04,Cy,9"),
        ("01,Ana,5 03,Bo,7 05,Cy,9", "03,Bo,7 05,Cy,9 06,Ana,5"),
        ("01,Ana,5 03,Bo,7 05,Cy,9", "02,Ana,5 04,Bo,7 06,Cy,9"),
        ("01,Ana,5 01,Bo,7", "01,Bo,7 01,Ana,6"),
        ("01,Ana,5 03,Bo,7 05,Cy,9", "01,Ana,5 03,Bo,7 04,Cyrus,8"),
        ("01,,5 03,,7 05,,9", "02,,5 03,,7 05,,9"),
        ("01,Ana,5 01,Bo,7", "02,Ana,5 02,Bo,7"),
        ("05,Ana,5 06,Bo,7", "2020-05-03,Ana,5 2020-06-03,Bo,7"),
    ],
)
def test_a_line_with_another_day_or_amount_is_not_booked_twice(first, corrected):
    """A preview asks; and "loaded already" is no answer, since it would book it."""
    keeper, choices = Bookkeeper(Books("KES"), 0, 30_000), ImportChoices(is_shown=True)

    def book(lines, month="03"):
        days = (
            each if each.startswith("2020") else f"2020-{month}-{each}" for each in lines.split()
        )
        text = "Date,Text,Amount\n" + "\n".join(days)
        file = read_statement_table(text, ImportChoices(["Text=text"]), "KES")
        return keeper.statement("A", file, choices=choices)

    book(first)
    with pytest.raises(Invalid, match="that this file lacks"):
        book(corrected)
    assert choices.made["/overlap"].options == ("new",)
    assert len(book(first, "04")) == len(first.split()), "the same payments recur"


@pytest.mark.parametrize(
    ("lines", "options"),
    [
        ("2020-03-01,B1,5 2020-03-01,B2,7", ("same", "new")),
        ("2021-03-01,A1,5 2021-03-01,A2,7", ("new",)),
        ("2020-03-01,A3,6 2020-03-02,A4,7", None),
    ],
    ids=["other numbers", "another year", "the rest of the day"],
)
def test_the_banks_numbers_tell_a_correction_from_further_lines(lines, options):
    """Without balances."""
    keeper, choices = Bookkeeper(Books("KES"), 0, 30_000), ImportChoices(["/overlap=new"])
    for each in ("2020-03-01,A1,5 2020-03-01,A2,7", lines):
        file = read_statement_table(
            "\n".join(["Date,Id,Amount", *each.split()]), ImportChoices(), "KES"
        )
        keeper.statement("A", file, choices=choices)
    assert [each.options for each in choices.made.values()] == [options] * bool(options)


@pytest.mark.parametrize(
    ("first", "second", "is_asked"),
    [
        ("10,TX01,5", "09,TX01,6", True),
        ("10,TX01,5 12,TX02,7", "12,TX01,6 12,TX02,7", True),
        ("10,TX01,5 12,TX02,7", "02,TX02,7 10,TX01,5", True),
        ("10,1,5", "11,1,6", False),  # each day's file counts its lines
        ("01,RENT,5", "29,RENT,6", False),
    ],
)
def test_the_banks_number_gives_away_a_line_that_was_moved(first, second, is_asked):
    """Also with another amount, or beyond the days that both files have."""
    keeper, choices = Bookkeeper(Books("KES"), 0, 30_000), ImportChoices(["/overlap=new"])
    for each in (first, second):
        text = "\n2020-03-".join(["Date,Id,Amount", *each.split()])
        keeper.statement("A", read_statement_table(text, ImportChoices(), "KES"), choices=choices)
    assert bool(choices.made) == is_asked


@pytest.mark.parametrize(
    ("cell", "second", "zone"),
    [
        ("Tue Mar 17 17:02:14 GMT+01:00 2026", 61_334, 3_600),
        ("Tue Mar 17 2026 17:02:14 GMT+0100 (Central European Standard Time)", 61_334, 3_600),
        ("Tue, 17 Mar 2026 17:02:14 +0000", 61_334, 0),
        ("Tuesday, March 17, 2026 5:02 PM", 61_320, None),
        ("mar. 17 mars 2026", -1, None),
        ("martes, 17 de marzo de 2026", -1, None),
        ("Mar 17 2026 (Tue)", -1, None),
        ("Di. 17.03.2026", -1, None),
        ("2026年3月17日 星期二 17:02", 61_320, None),
        ("2026-03-17 17:02 周二", 61_320, None),
        ("الثلاثاء، 17 مارس 2026", -1, None),
    ],
)
def test_a_date_may_name_its_weekday(cell, second, zone):
    """*Mar* is a Tuesday too."""
    [line], _ = read_device_file(f"date;pulse\n{cell};70\n")
    assert line.stamp == Stamp("2026-03-17", second, zone)


async def test_a_load_that_was_cut_after_its_last_write_is_finished(opened):
    """Loading it again books nothing, and ends its being listed as interrupted."""
    fund, county = await opened("Fund", "insurer", "shan"), await opened("C", "county", "shan")
    for node, kind, text, how in (
        (fund, "statement", MARCH, {"choose": RIGHT, "given": KES}),
        (county, "price.publish", "gtin,amount,currency\n09506000134352,2,CNY\n", {}),
    ):
        await node.tables.load(kind, text, **how)
        await loads_at(node.desk)[0].store(node.desk, "interrupted")
        await node.tables.load(kind, text, **how)
        assert [each.state for each in node.tables.loads().loads] == ["loaded"]
    assert (await balances(fund))["bank"] == 30_000


async def test_a_spreadsheets_own_forms_are_not_taken_as_values(opened_at):
    """A day's serial number is no birth date, and 1.26E+01 is not 1.26."""
    node = await opened_at("Mu")
    done = await node.roster.add("name,born\nAna,1970\nBo,31120\n")
    assert done.counts == {"registered": 1, "refused": 1}
    text = f"date,sugar mmol/L\n{day_text(node.desk.days.this_day() - 1)},1.26E+01\n"
    assert (await node.monitoring.upload(node.patients.known()[0], text)).doubted == 1


@pytest.mark.parametrize(
    ("options", "hint"),
    [(["yes"], '"/far=yes"'), (["yes", "no"], '"/far=…": yes, no'), ([], '"/far=…"')],
)
def test_an_open_question_names_its_argument_and_answer(options, hint):
    choices = ImportChoices()
    choices.ask("/far", "Is it right?", options, holds_for="file")
    with pytest.raises(Invalid) as refused:
        choices.settle()
    assert (refused.value.field, refused.value.hint) == ("choose", f"answer with --choose {hint}")
