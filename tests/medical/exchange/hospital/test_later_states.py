"""What later messages do to earlier ones, how all that arrives is ranked, and what is erased."""

from __future__ import annotations

import gzip
import json
import socket
from datetime import datetime

import aiohttp
import pytest
from aiohttp import web
from published import DATA

from p2pmed.app.web.server import serve_http
from p2pmed.bench.lone_home import lone_home
from p2pmed.bench.worker import PASSPHRASE as BENCH_WORDS
from p2pmed.errors import InvalidTransaction
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.care.inbox.gravity import gravity_of
from p2pmed.medical.exchange.hl7.message import by_person, messages_in, read_message
from p2pmed.medical.exchange.intake import store
from p2pmed.medical.exchange.intake.message_import import part_in
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.home.config import Config
from p2pmed.node.node import open_node
from p2pmed.testing import until

PID = "PID|1||H77||Sai^Kham||19680719|M"
PERSON = {"resourceType": "Patient", "name": [{"family": "Sai", "given": ["Kham"]}]}


def message(*lines, kind="ORU^R01", hour=9, pid=PID):
    return "\r".join((f"MSH|^~\\&|||||20260312{hour:02}00||{kind}|7|P|2.5", pid, *lines))


def obr(number, status="F", at="202603120800"):
    return f"OBR|1||{number}|BIO^Chemistry^L|||{at}{'|' * 18}{status}"


def obx(name, value, flag="", status="F", limits=""):
    return f"OBX|1|NM|{name}^{name}^L||{value}|U/L|{limits}|{flag}|||{status}"


def pv1(**fields):
    return "|".join(["PV1", "1", *(fields.get(f"f{at}", "") for at in range(2, 46))])


def resources(raw, charset=""):
    parts = [part_in(each, store.Source(name="lab", charset=charset)) for each in by_person(raw)]
    bundles = [json_members_of(part.bundle(bytes(16)) or b"{}") for part in parts]
    return [entry["resource"] for each in bundles for entry in each.get("entry", ())]


@pytest.fixture
def take(hospital, tmp_path):
    async def take(*texts):
        (file := tmp_path / "some.hl7").write_text("\r".join(texts))
        done = await hospital.node.intake.hl7((file,), source="lab")
        assert done.complete
        return done

    return take


@pytest.fixture
async def known(case, take):
    """He is referred, and the hospital's number is known to be his."""
    await case.refer()
    await take(message(kind="ADT^A31"))
    (waiting,) = (await case.node.intake.waiting()).waiting
    await case.node.intake.answer(waiting.id, patient=case.patient)
    return case


async def headlines(case):
    await case.meet()
    await case.mu.inbox.of(case.patient)
    (row,), _ = await case.mu.inbox.unseen([case.patient], 9)
    return [(each.gravity, each.text) for each in row.headlines]


async def test_a_later_message_finds_the_earlier_result(known, take):
    steps = [
        message(obr("B1"), obx("Alpha", 52, "LL")),
        message(obr("B1", "C", "202603120815"), obx("Alpha", 152, "N", "C"), hour=10),
        message(obr("B2"), obx("Beta", 31, "HH")),
        message(obr("B2", "X"), "NTE|1||Wrong tube", hour=10),
        message(obr("B3"), obx("Gamma", 9, "HH")),
        message("ORC|CA||B3", obr("", "", ""), hour=10),
        message(obr("B4", "P"), obx("Delta", 1, status="P")),
        message(obr("B4", at="202603120805"), obx("Delta", 2), hour=10),
        message(obr("B4", at="202603130800"), obx("Delta", 3), hour=11),
    ]
    for _ in range(2):
        assert not (await take(*steps)).waiting
        await known.meet()
        items = (await known.mu.inbox.of(known.patient)).items
        assert sorted((e.text.split(" U/L")[0], e.change) for e in items) == [
            ("Chemistry: Alpha: 152", "corrected"),
            ("Chemistry: Beta: 31", "withdrawn"),
            ("Chemistry: Delta: 2", "corrected"),
            ("Chemistry: Delta: 3", "new"),
            ("Chemistry: Gamma: 9", "withdrawn"),
        ]
        assert "critical" not in [each.gravity for each in items]
        assert [each.reason for each in items if "Beta" in each.text] == ["Wrong tube"]
    await take(message(obr("B4", "C", "202603120900"), obx("Delta", 4, status="C"), hour=12))
    await known.meet()
    items = [e for e in (await known.mu.inbox.of(known.patient)).items if "Delta" in e.text]
    assert ["Unclear" in each.text for each in items] == [True] * 3


async def test_an_empty_field_of_a_visit_changes_nothing(hospital, take):
    steps = [
        ("A01", {"f2": "I", "f44": "202603100800"}, "in-progress", ["start"]),
        ("A03", {}, "finished", ["end", "start"]),
        ("A08", {}, "finished", ["end", "start"]),
        ("A08", {"f44": '""'}, "finished", ["end"]),
        ("A13", {}, "in-progress", []),
    ]
    for hour, (event, fields, status, ends) in enumerate(steps, 9):
        await take(message(pv1(f19="V9", **fields), kind=f"ADT^{event}", hour=hour))
        (visit,) = await hospital.found("Encounter")
        assert (visit["status"], sorted(visit.get("period", ()))) == (status, ends)
        assert visit["class"]["code"] == "IMP"


async def test_a_death_a_refusal_and_a_changed_letter_are_said_first(known, take):
    def letter(number, dose, parent="", **more):
        txa = f"TXA|1|DS{'|' * 10}{number}|{parent}"
        return message(txa, "OBX|1|TX|||Rest.", f"OBX|2|TX|||Warfarin {dose} mg", **more)

    await take(message(obr("S1"), obx("Alpha", 4, "N")), letter("D1", 30, kind="MDM^T02"))
    await take(letter("D2", 3, "D1", kind="MDM^T10", hour=10))
    await take(message(pv1(f19="V9", f36="20"), kind="ADT^A03"))
    (task,) = await known.found("Task")
    for status in ("in-progress", "accepted", "in-progress"):
        put = await known.ask("PUT", f"Task/{task['id']}", task | {"status": status})
        assert put["status"] == (await known.found("Task"))[0]["status"] == status
    refusal = {"status": "rejected", "note": [{"text": "Go to the province"}]}
    await known.ask("PUT", f"Task/{task['id']}", task | refusal)
    death, refused, changed, *_ = await headlines(known)
    assert (death[0], refused[0]) == ("critical", "critical")
    assert death[1].startswith("Died: ")
    assert "Go to the province" in refused[1]
    assert changed[1].endswith("Warfarin 3 mg (before: Discharge summary: Warfarin 30 mg)")


def test_a_death_without_a_visit_is_told():
    (found,) = resources(message(kind="ADT^A31", pid=PID + "|" * 22 + "Y").encode())
    assert gravity_of(found) == "critical"


@pytest.mark.parametrize(
    ("fields", "gravity"),
    [
        ("NM|1^A||>50.0|ng/mL|<0.04", "abnormal"),
        ("NM|1^A||<0.01|ng/mL|＜0.04", "result"),
        ("NM|1^A||<5|U|2-9", "uncompared"),
        ("NM|1^A||45|mL/min|≥60", "abnormal"),
        ("NM|1^A||900|umol/L|150～420", "abnormal"),
        ("NM|1^A||150|umol/L|57〜111 umol/L", "abnormal"),
        ("NM|1^A||1|umol/L|57-111 mg/dL", "uncompared"),
        ("NM|1^A||-5|mmol/L|-3--1", "abnormal"),
        ("NM|1^A||2,1|mmol/L|3,9-6,1", "abnormal"),
        ("NM|1^A||5,0|mmol/L|3,9-6,1", "result"),
        ("NM|1^A||5|U|men 1-3, women 2-6", "uncompared"),
        ("NM|1^A||5|U", "uncompared"),
        ("NM|1^A||1.2|U||危急", "critical"),
        ("NM|1^A||1.2|U||↓↓", "critical"),
        ("NM|1^A||1.2|U||偏低", "abnormal"),
        ("ST|1^A||Positive", "abnormal"),
        ("ST|1^A||阳性（+）", "abnormal"),
        ("ST|1^A||3+||阴性", "abnormal"),
        ("ST|1^A||阴性", "result"),
        ("ST|1^A||Cloudy||Clear", "uncompared"),
    ],
)
def test_only_what_was_compared_ranks_as_normal(fields, gravity):
    assert gravity_of(resources(message(obr("S1"), f"OBX|1|{fields}").encode())[0]) == gravity


async def test_a_positive_test_waits_with_the_patient_s_name(known, take):
    names = ("疟原虫", "恙虫病抗体")
    tests = (f"OBX|1|ST|T{n}^{name}^L||阳性" for n, name in enumerate(names))
    await take(message(obr("S1", at=f"{datetime.now().astimezone():%Y%m%d}"), *tests))
    cases = (await known.node.reports.uncounted()).cases
    assert [(e.name, e.text) for e in cases] == [("Kham Sai", "疟原虫: 阳性")]
    assert [e.words for e in (await known.node.reports.uncoded()).lines] == ["恙虫病抗体: 阳性"]


def test_a_message_is_read_in_the_named_character_set_or_refused():
    with pytest.raises(InvalidTransaction, match="MSH-18: the message is not in gb18030"):
        resources(message(obr("S1"), obx("钠钾氯", 1)).encode()[:-1] + b"\xff", "GBK")
    with pytest.raises(InvalidTransaction, match="MSH-18: the message is not in utf-8"):
        resources(message(obr("S1"), obx("钠钾", 1)).encode("gbk"))
    head = "MSH|^~\\&|東院|東||||||7|P|2.5||||||GBK".encode("gbk")  # 東 ends in the byte of |
    assert [e.get(n) for e in read_message(head) for n in (3, 10)] == ["東院", "7"]
    found = resources(message(obr("S1"), obx("镁", 1)).encode("gbk"), "GBK")  # valid UTF-8 too
    assert found[0]["code"]["text"] == "镁"


async def test_what_waits_is_ranked_and_shown(hospital, take):
    await take(message(obr("S0"), obx("Alpha", 1)))
    other = PID.replace("Sai^Kham", "Sai^Hom").replace("0719", "0720")
    await take(message(obr("S1"), obx("HIV", 1), pid="PID|1"))
    await take(message(obr("S2"), obx("Beta", 7.7, "HH"), pid=other.replace("H77", "")))
    first, second = (await hospital.node.intake.waiting()).waiting
    assert (first.gravity, first.lines[0][:9], second.lines[0]) == ("critical", "Beta: 7.7", "***")


async def test_an_erasure_reaches_what_is_in_no_record_yet(hospital, take):
    node, intake = hospital.node, hospital.node.intake
    nameless = message(obr("S1"), obx("Alpha", 1), pid="PID|1||H77")
    assert (await take(nameless, nameless.replace("H77", "H78"))).waiting == 2
    await take(message(obr("S2"), obx("Alpha", 2)))
    (row,) = (await node.patients.everybody()).patients
    async with intake._importing:  # the import is behind
        await intake._receiver.queue([message(obr("S3")).encode()], store.Source(name="lab"))
        staff = [PersonKeys.generate(node.inner.world.entropy) for _ in range(2)]
        await node.erasure.shred(row.patient, reason=ShredReason.PATIENT_WISH, staff=staff)
        await until(lambda: not [*store.QUEUE.rows(node.desk.disk)], "it is erased")
    assert [each.numbers for each in (await intake.waiting()).waiting] == [("H78",)]
    assert not [*store.REPORTS.rows(node.desk.disk)]
    assert not [each.name for each in (await node.patients.everybody()).patients if each.name]


async def test_a_linked_registration_s_record_is_on_the_day_s_list(opened_at, meet):
    mu, county = await opened_at("mu"), await opened_at("county", "hospital", "shan")
    raw = json.dumps(PERSON | {"birthDate": "1968-07-19"}).encode()
    (ours, _), (theirs, _) = await mu.patients.register(raw), await county.patients.register(raw)
    await county.consent.grant(theirs, mu.keys.box_public)
    await meet(mu, county)
    await mu.linking.link(ours, theirs, reason="same-person")
    await meet(mu, county)
    await county.visits.record(theirs, tests=("Malaria test: positive",))
    await meet(mu, county)
    assert "Malaria" in str([e.headlines[0].text for e in (await mu.visits.today()).results])


async def test_the_feed_keeps_only_what_went_under_the_referral_s_key(known, take):
    await take(message(obr("S1"), obx("Alpha", 1)))
    await known.close()
    assert len(await known.found("Observation/_history")) == (not known.is_shared)


async def test_a_hook_is_called_after_a_restart(tmp_path):
    home, calls, status = lone_home(tmp_path, "hospital"), [], 503

    async def hook(_):
        calls.append(status)
        return web.Response(status=status)

    (app := web.Application()).router.add_post("/", hook)
    await (runner := web.AppRunner(app)).setup()
    await web.SockSite(runner, line := socket.create_server(("127.0.0.1", 0))).start()
    channel = {"type": "rest-hook", "endpoint": f"http://127.0.0.1:{line.getsockname()[1]}/"}
    wanted = {"status": "requested", "reason": "new", "criteria": "Patient", "channel": channel}
    config = Config(host="127.0.0.1", port=0, discovery=False)
    try:
        async with open_node(home, passphrase=BENCH_WORDS, config=config) as node:
            headers = {"Authorization": f"Bearer {node.tokens.create('emr', may=('*',)).secret}"}
            async with (
                serve_http(node, 0) as port,
                aiohttp.ClientSession(headers=headers) as emr,
            ):
                for each in ({"resourceType": "Subscription", **wanted}, PERSON):
                    url = f"http://127.0.0.1:{port}/fhir/{each['resourceType']}"
                    async with emr.post(url, json=each) as answer:
                        assert answer.status == 201, await answer.text()
                await until(lambda: calls, "the hook is tried")
        status = 200
        async with (
            open_node(home, passphrase=BENCH_WORDS, config=config) as node,
            serve_http(node, 0),
        ):
            await until(lambda: 200 in calls, "the hook is tried again")
    finally:
        await runner.cleanup()


CONVERTED = sorted(
    path
    for each in (DATA, DATA.with_name("more-data"))
    for path in each.glob("hl7v2/*/*-expected.json.gz")
)


@pytest.mark.skipif(not CONVERTED, reason="needs the published sample data")
def test_published_conversions_agree_on_people_and_numbers():
    """Ids, statuses and the split into resources are each converter's own."""

    def numbers(some):
        found = (e.get("valueQuantity", {}) for e in some if e["resourceType"] == "Observation")
        return {float(str(each["value"])) for each in found if "value" in each}

    differences = {}
    for path in CONVERTED:
        theirs = [e["resource"] for e in json.loads(gzip.decompress(path.read_bytes()))["entry"]]
        sent = path.with_name(path.name.replace("-expected.json.gz", ".hl7"))
        raw, *_ = messages_in(sent.read_bytes())
        ours = part_in(by_person(raw)[0], store.Source(name="lab")).person()
        wrong = [*(numbers(theirs) - numbers(resources(raw)))]
        for person in [each for each in theirs if each["resourceType"] == "Patient"][:1]:
            said = {e: person[e] for e in ("birthDate", "gender") if e in person}
            wrong += (e for e, each in said.items() if each not in (ours.get(e), "unknown"))
            known = {each.get("value") for each in person.get("identifier", ())}
            wrong += {each["value"] for each in ours.get("identifier", ())} - known
        differences |= {sent.name: wrong} if wrong else {}
    assert differences == {}


def test_a_diagnosis_has_the_system_that_its_segment_names_and_may_be_words_alone():
    lines = ("DG1|1|I10|J18.9^Pneumonia", "DG1|2|I10||Fever", "DG1|3|I10|233604007^Pneumonia^SCT")
    found = resources(message(pv1(f2="I", f19="V1"), *lines, kind="ADT^A01").encode())
    codes = [each["code"] for each in found if each["resourceType"] == "Condition"]
    assert [[each.get("system") for each in code.get("coding", ())] for code in codes] == [
        ["http://hl7.org/fhir/sid/icd-10"],
        [],
        ["http://snomed.info/sct"],
    ]


async def test_a_corrected_result_under_a_final_order_changes_the_earlier_sample(known, take):
    """Only OBX-11 says so, and the time of the sample was corrected with it."""
    await take(message(obr("L1"), obx("ALT", 30)))
    await take(message(obr("L1", at="202603120830"), obx("ALT", 35, status="C"), hour=10))
    await known.meet()
    items = (await known.mu.inbox.of(known.patient)).items
    found = [(e.text.split(" U/L")[0], e.change) for e in items if "U/L" in e.text]
    assert found == [("Chemistry: ALT: 35", "corrected")]


def test_a_source_s_character_set_is_for_messages_that_name_none():
    def name(named, codec):
        raw = f"MSH|^~\\&||||||||7|P|2.5||||||{named}\rPID|1||||刘桂兰".encode(codec)
        return read_message(raw, "gb18030")[1].get(5)

    pairs = ("UNICODE UTF-8", "utf-8"), ("", "gbk"), ("ASCII", "gbk"), ("GB 18030-2000", "gbk")
    assert [name(*each) for each in pairs] == ["刘桂兰"] * 4
    with pytest.raises(InvalidTransaction, match="is not in utf-8"):
        name("UNICODE UTF-8", "gbk")
    with pytest.raises(InvalidTransaction, match="names iso8859-1, and its source gb18030"):
        name("8859/1", "gbk")
    assert read_message(b"MSH|^~\\&||||||||7|P|2.5||||||8859/1", "gb18030")[0].get(10) == "7"
