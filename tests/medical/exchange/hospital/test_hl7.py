"""HL7 v2 by MLLP, from a watched folder and from files."""

from __future__ import annotations

import asyncio
import json
import re
import signal
import socket
import sys
from base64 import b64decode
from datetime import UTC

import aiohttp
import pytest
from fhirclient.models.bundle import Bundle
from homes import PASSPHRASE
from published import DATA
from served_pages import Clinic

from p2pmed.bench.hl7 import message as numbered
from p2pmed.bench.lone_home import lone_home
from p2pmed.bench.worker import PASSPHRASE as BENCH_WORDS
from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.medical.exchange.hl7.message import MESSAGE_BYTES_MAX, by_person, messages_in, time_of
from p2pmed.medical.exchange.intake import service, store
from p2pmed.medical.exchange.intake.message_import import part_in
from p2pmed.medical.exchange.intake.store import Source
from p2pmed.node.node import open_node
from p2pmed.testing import until

PID = "PID|1||H77||Sai^Kham||19680719|M"
OBR = "OBR|1||S1|24326-1^Electrolytes^LN|||202603120800"


def message(*lines, kind="ORU^R01", at="20260312093000", more=""):
    return "\r".join((f"MSH|^~\\&|||||{at}||{kind}|7|P|2.5{more}", *lines))


def potassium(value="7.1", status="F", pid=PID, **more):
    return message(pid, OBR, f"OBX|1|NM|2823-3^Potassium^LN||{value}|mmol/L|||||{status}", **more)


def resources(raw):
    parts = [part_in(each, Source(name="lab", zone="+08:00")) for each in by_person(raw)]
    bundles = [json.loads(part.bundle(bytes(16)) or b'{"entry":[]}') for part in parts]
    for each in bundles:
        Bundle({"type": "collection", **each} if each["entry"] else None)  # strict
    return [entry["resource"] for each in bundles for entry in each["entry"]]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as line:
        return line.getsockname()[1]


@pytest.fixture
async def send(hospital):
    """Send a message by MLLP, wait until it is imported, and return the MSA segment."""
    await hospital.node.intake.set_source("lab", port=(port := free_port()))
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def send(text, before=b""):
        writer.write(
            before + b"\x0b" + (text if isinstance(text, bytes) else text.encode()) + b"\x1c\r"
        )
        answer = await reader.readuntil(b"\x1c\r")
        if hospital.node.sessions.unlocked:
            await hospital.node.intake.waiting()
        return answer.split(b"\r")[1].decode("gbk")

    yield send
    writer.close()


async def values(hospital):
    return [(e["status"], e["valueQuantity"]["value"]) for e in await hospital.found("Observation")]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ("NM|1^A||05.100|10^9/L", {"valueQuantity": {"value": 5.1, "unit": "10^9/L"}}),
        ("NM|1^A||-.5", {"valueQuantity": {"value": -0.5}}),
        ("NM|1^A||0", {"valueQuantity": {"value": 0}}),
        ("NM|1^A||<0.5|mg", {"valueQuantity": {"value": 0.5, "comparator": "<", "unit": "mg"}}),
        ("SN|1^A||>=^60", {"valueQuantity": {"value": 60, "comparator": ">="}}),
        ("SN|1^A||^1^:^128", {"valueString": "1:128"}),
        ("NM|1^A||1,5|mg", {"valueString": "1,5 mg"}),
        ("NM|1^A||60~120", {"valueString": "60~120"}),
        ("ST|1^A||1\\2 daily \\XE78E8B\\ a\\T\\b", {"valueString": "1\\2 daily 王 a&b"}),
        ("TX|1^A||one\\.br\\two\nthree", {"valueString": "one\ntwo\nthree"}),
        ("NM|1^A||", {}),
    ],
)
def test_a_value_keeps_its_meaning(fields, expected):
    found, _ = resources(message(PID, OBR, f"OBX|1|{fields}").encode())
    assert {name: each for name, each in found.items() if name.startswith("value")} == expected
    assert found["effectiveDateTime"] == "2026-03-12T08:00:00+08:00"


def test_a_time_is_as_exact_as_it_was_sent():
    texts = ("1985", "198507", "2026-03-12", "20260230", "DOB", "2026031208-0500")
    expected = ["1985", "1985-07", "2026-03-12", "", "", "2026-03-12T08:00:00-05:00"]
    assert [time_of(each, UTC) for each in texts] == expected


def test_a_tilde_between_numbers_stays():
    lines = ("OBX|1|ST|A^A||low~high|/min", "OBX|2|ST|B^B||1~3", "OBX|3|TX|C^C||one~two")
    found = [each["valueString"] for each in resources(message(PID, OBR, *lines).encode())[:3]]
    assert found == ["low~high /min", "1~3", "one\ntwo"]


def test_a_bare_local_code_is_restricted():
    lines = ("OBX|1|ST|T17||Reactive", "OBX|2|NM|WBC||7", "OBX|3|NM|T18^Urea||7")
    found = resources(message(PID, OBR, *lines).encode())
    assert ["security" in each["meta"] for each in found[:3]] == [True, False, False]


async def test_corrections_replace_and_a_status_never_falls(hospital, send):
    steps = [
        (potassium("4.1", "P"), [("preliminary", 4.1)]),
        (potassium("6.3", "C", at="20260312100000"), [("corrected", 6.3)]),
        (potassium("4.1", "P", at="20260312110000"), [("corrected", 6.3)]),
        (potassium("4.3", "F", at="20260312094000"), [("corrected", 6.3)]),
        (potassium("6.3", "W", at="20260312120000"), []),
        (potassium("6.3", "C", at="20260312100000"), []),
    ]
    for text, expected in steps:
        assert await send(text) == "MSA|AA|7"
        assert await values(hospital) == expected
    assert len(await hospital.found("Patient")) == 1


async def test_a_stay_and_its_summary_in_gbk(hospital, send):
    """東, 區 and 錦 end in the bytes of delimiters."""
    pid, pv1, gbk = "PID|1||H9||東^區錦||19680719|M", "PV1|1|I" + "|" * 17 + "V1", "||||||GBK"
    for event, hour, status in (
        ("A01", 10, "in-progress"),
        ("A03", 11, "finished"),
        ("A01", 10, "finished"),
    ):
        text = message(pid, pv1, kind=f"ADT^{event}", at=f"20260312{hour}00", more=gbk)
        assert await send(text.encode("gbk")) == "MSA|AA|7"
        assert [each["status"] for each in await hospital.found("Encounter")] == [status]
    lines = pid + "|||1 Main St", "TXA|1|DS||||||||||D1", "OBX|1|TX|||停用二甲双胍", "OBX|2|TX|||東"
    await send(message(*lines, kind="MDM^T02", more=gbk).encode("gbk"))
    (letter,) = await hospital.found("DocumentReference")
    assert b64decode(letter["content"][0]["attachment"]["data"]).decode() == "停用二甲双胍\n東"
    assert "address" not in (await hospital.found("Patient"))[0]  # only ADT changes a patient
    await send(message(lines[0], kind="ADT^A31", at="202603121200"))
    (patient,) = await hospital.found("Patient")
    assert patient["name"] == [{"family": "東", "given": ["區錦"]}]
    assert patient["address"] == [{"line": ["1 Main St"]}]


async def test_what_is_refused_is_answered_and_stops_nothing(hospital, send, monkeypatch):
    refused = {
        b"hello": "MSA|AE||MSH: missing",
        message(PID, kind="ORM^O01"): "MSA|AR|7|MSH-9: ORM O01",
        message(PID): "MSA|AE|7|OBR: missing",
        potassium().replace("|P|", "|T|"): "MSA|AR|7|MSH-11",
        potassium("王").encode("gbk"): "MSA|AE|7|MSH-18",
        potassium("9" * MESSAGE_BYTES_MAX): "MSA|AR|7|more than",
    }
    for text, answer in refused.items():
        assert (await send(text)).startswith(answer)
    assert await send(potassium(more="|||AL|NE"), before=b"stray\x0bcut off") == "MSA|CA|7"
    assert await values(hospital) == [("final", 7.1)]
    monkeypatch.setattr(store, "MESSAGES_MAX", 0)
    assert (await send(potassium())).startswith("MSA|AR|7|too many")
    assert hospital.node.intake.sources().sources[0].refused == len(refused) + 1


async def test_an_unclear_patient_waits_on_the_page(hospital, send):
    await send(potassium())
    await send(potassium("3.3", pid="PID|1||||Sai^Kham||19680719|M").replace("S1", "S2"))
    await send(potassium("2.2", pid="PID|1||H77||Nang^Hom||19790402|F").replace("S1", "S3"))
    assert await values(hospital) == [("final", 7.1)]
    origin, jar = f"http://127.0.0.1:{hospital.port}", aiohttp.CookieJar(unsafe=True)
    async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
        clinic = Clinic(hospital.node, client, origin)
        await clinic.post("/signin", person="keeper", words=PASSPHRASE, to="/find")
        assert 'href="/incoming"' in await clinic.get("/ward")
        page = await clinic.get("/incoming")
        assert ("Somebody with other details has" in page, "PID-" in page) == (True, False)
        for act in ("answer", "new"):
            page = await clinic.get("/incoming")
            form = dict(
                re.findall(r'name="(message|patient)" value="([^"]+)"', page)[: 2 - (act == "new")]
            )
            await clinic.post("/incoming", act=act, **form)
    assert sorted(await values(hospital)) == [("final", 2.2), ("final", 3.3), ("final", 7.1)]
    assert len(await hospital.found("Patient")) == 2
    await send(potassium("4.4", pid="PID|1||||Sai^Kham||19680719|M").replace("S1", "S4"))
    assert hospital.node.intake.count() == 1  # a name alone is never enough


async def test_a_changed_number_is_asked_once(hospital, send):
    await send(potassium())
    other = PID.replace("H77", "H78")
    await send(message(other, "MRG|H77", kind="ADT^A47"))
    (waiting,) = (await hospital.node.intake.waiting()).waiting
    await hospital.node.intake.answer(waiting.id, patient=waiting.candidates[0].patient)
    await send(potassium("4.0", pid=other).replace("S1", "S2"))
    assert (len(await values(hospital)), len(await hospital.found("Patient"))) == (2, 1)


async def test_a_locked_node_keeps_messages_sealed(hospital, send):
    node = hospital.node
    node.sessions.lock()
    assert await send(potassium()) == "MSA|AA|7"
    ((_, kept),) = store.QUEUE.rows(node.desk.disk)
    assert b"Kham" not in kept
    await node.sessions.unlock(PASSPHRASE)
    await until(lambda: not node.intake.sources().queued, "it is imported")
    assert await values(hospital) == [("final", 7.1)]


async def test_a_watched_folder(hospital, tmp_path, monkeypatch):
    monkeypatch.setattr(service, "LOOK_S", 0.05)
    (folder := tmp_path / "drop").mkdir()
    (folder / "a.hl7").write_bytes(
        (potassium(pid="PID|1||H1||王^伟") + "\r").replace("\r", "\r\n").encode("gbk")
    )
    (folder / "b.hl7").write_text("no message\n")
    (folder / "c.tmp").write_text("half")
    await hospital.node.intake.set_source("lab", folder=folder, charset="GBK")
    await until(lambda: {e.suffix for e in folder.iterdir()} == {".tmp", ".sealed"}, "read")
    assert hospital.node.intake.sources().sources[0].last_refusal == "MSH: missing"
    await hospital.node.intake.waiting()
    assert await values(hospital) == [("final", 7.1)]
    with pytest.raises(Invalid, match="allow"):
        await hospital.node.intake.set_source("other", port=2575, host="192.0.2.1")


SENDER = """
import asyncio, sys
from p2pmed.node.node import open_node
from p2pmed.node.home.config import Config
config = Config(host="127.0.0.1", port=0, discovery=False)
async def main():
    async with open_node(sys.argv[1], passphrase=sys.argv[2], config=config) as node:
        await node.intake.set_source("lab", port=int(sys.argv[3]))
        print("ready", flush=True)
        await asyncio.sleep(120)
asyncio.run(main())
"""


@pytest.mark.lengthy
@pytest.mark.skipif(sys.platform == "win32", reason="SIGKILL")
async def test_a_kill_loses_no_acknowledged_message_and_doubles_none(tmp_path):
    home, port, acknowledged = lone_home(tmp_path, "hospital"), free_port(), 0
    for until_number in (23, 47):
        command = sys.executable, "-c", SENDER, home, BENCH_WORDS, str(port)
        child = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
        try:
            assert await child.stdout.readline() == b"ready\n"
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            for number in range(max(acknowledged - 3, 0), until_number):  # some are sent again
                writer.write(b"\x0b" + numbered(number) + b"\x1c\r")
                assert b"MSA|AA" in await reader.readuntil(b"\x1c\r")
        finally:
            child.send_signal(signal.SIGKILL)
            await child.wait()
        writer.close()
        acknowledged = until_number
    async with open_node(home, passphrase=BENCH_WORDS, network=False) as node:
        assert not (await node.intake.waiting()).of
        people = (await node.patients.everybody()).patients
        kinds = [e.kind for each in people for e in await node.patients.timeline(each.patient)]
    assert [kinds.count(e) for e in ("Patient", "DiagnosticReport", "Observation")] == [10, 47, 141]


PUBLISHED = sorted(
    path for each in (DATA, DATA.with_name("more-data")) for path in each.glob("hl7v2/*/*.hl7")
)
REFUSED = {"msh_present_but_missing_msh-10": "MSH-10"}


@pytest.mark.skipif(not PUBLISHED, reason="needs the published sample data")
async def test_published_messages_are_taken_wait_or_are_refused_by_name(hospital, tmp_path):
    for path in PUBLISHED:
        raw, *_ = messages_in(path.read_bytes())
        if path.stem in REFUSED:
            with pytest.raises(InvalidTransaction, match=REFUSED[path.stem]):
                resources(raw)
            continue
        sent = [line.split(b"|") for line in raw.split(b"\r") if line.startswith(b"OBX")]
        numbers = [float(e[5]) for e in sent if e[2] == b"NM" and re.fullmatch(rb"[\d.]+", e[5])]
        found = [e["valueQuantity"]["value"] for e in resources(raw) if "valueQuantity" in e]
        assert [each for each in found if each in numbers] == numbers, path.name
        (tmp_path / path.name).write_bytes(re.sub(rb"^((?:[^|]*\|){10})[^|\r]*", rb"\1P", raw))
    done = await hospital.node.intake.hl7(tuple(tmp_path.glob("*.hl7")), source="samples")
    assert (done.refused, done.taken + done.waiting) == ((), len(PUBLISHED) - len(REFUSED))
    waiting = (await hospital.node.intake.waiting()).waiting
    print(done, *((each.name, each.why) for each in waiting), sep="\n")
    assert all(re.search("PID-3|MRG-1|known here", each.why) for each in waiting)


def test_an_admission_s_results_are_results_and_a_z_segment_stays_with_what_it_follows():
    lines = "PV1|1|I", "ZAB|of the stay", "OBX|1|NM|A^Alpha||7|U", "ZCD|of the result"
    found = resources(message(PID, *lines, kind="ADT^A01").encode())
    said = {each["resourceType"]: json.dumps(each) for each in found}
    assert "of the stay" in said["Encounter"]
    assert ("of the result" in said["Observation"], "of the stay" in said["Observation"]) == (
        True,
        False,
    )
