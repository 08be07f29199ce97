"""The same people and resources in a later file: nobody twice, no fact twice, nothing undone."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from hashlib import blake2b
from pathlib import Path
from typing import Any

import pytest

from p2pmed.app.admin.formatters import imported
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.patient.importing.journal import journal_key
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.keys.category_keys import Category
from p2pmed.medical.record.person import Correction
from p2pmed.world import Space, rows_under

A, B = "http://a.example/fhir", "http://b.example/fhir"
Bring = Callable[..., Any]


def _resource(kind: str, id_: str, **members: Any) -> dict[str, Any]:
    about = {} if kind == "Patient" else {"subject": {"reference": "Patient/1"}}
    return {"resourceType": kind, "id": id_, **about, **members}


def _person(id_: str = "1", **members: Any) -> dict[str, Any]:
    known = {"name": [{"family": "Aung", "given": ["Thida"]}], "birthDate": "1990-02-03"}
    return _resource("Patient", id_, **known | members)


def _seen(id_: str, value: str, version: int = 0, **members: Any) -> dict[str, Any]:
    meta = {"meta": {"versionId": str(version)}} if version else {}
    code = {"status": "final", "code": {"text": "Potassium"}, "valueString": value}
    return _resource("Observation", id_, **code | meta | members)


def _bundle(*resources: dict[str, Any], server: str = A, kind: str = "searchset") -> Any:
    """A server's answer."""
    entry = [
        {"fullUrl": f"{server}/{one['resourceType']}/{one['id']}", "resource": one}
        for one in resources
    ]
    return {"resourceType": "Bundle", "type": kind, "entry": entry}


def _deleted(name: str) -> dict[str, Any]:
    request = {"method": "DELETE", "url": name}
    return {"fullUrl": f"{A}/{name}", "request": request, "response": {"status": "204"}}


@pytest.fixture
def bring(ask: Any, node: Any, tmp_path: Path) -> Bring:
    """Import one document, each from a folder of its own."""
    folders = iter(range(100))

    async def call(*documents: Any, node: Any = node, **said: Any) -> Any:
        folder = tmp_path / f"export {next(folders)}"
        folder.mkdir()
        for number, document in enumerate(documents):
            (folder / f"{number}.json").write_text(json.dumps(document))
        return await ask(node, "import.fhir", paths=[str(folder)], **said)

    return call


@pytest.fixture
def told(ask: Any, node: Any) -> Callable[[], Any]:
    """Who is here, with what holds of each: texts of records neither retracted nor superseded."""

    async def call() -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for row in (await ask(node, "patient.list"))["patients"]:
            answer = await ask(node, "patient.timeline", patient=row["patient"])
            gone = {"retracted", "superseded"}
            texts = [
                one["text"]
                for one in answer["records"]
                if one["type"] != "Patient" and one["text"] and not gone & set(one["marks"])
            ]
            found.setdefault(row["name"], []).extend(sorted(texts))
        return found

    return call


async def test_each_server_s_patient_1_is_somebody_else(bring: Bring, told: Any) -> None:
    """Same id and same number without a system: two people, and each has what is theirs."""
    number = [{"value": "0001"}]
    other = {"name": [{"text": "Yaw Frimpong"}], "birthDate": "2010-05-06", "identifier": number}
    await bring(_bundle(_person(identifier=number), _seen("1", "4.1")))
    await bring(_bundle(_person(**other), _seen("1", "5.5"), server=B))
    both = {"Thida Aung": ["Potassium: 4.1"], "Yaw Frimpong": ["Potassium: 5.5"]}
    assert await told() == both
    # Without a word on where it is from, it is nobody's here.
    answer = await bring(_seen("2", "7.9"))
    assert "about Patient/1, who is in no file beside it" in answer["refused"][0]["why"]
    assert await told() == both
    answer = await bring(_seen("2", "7.9"), server=B)
    assert answer["refused"] == []
    assert (await told())["Yaw Frimpong"] == ["Potassium: 5.5", "Potassium: 7.9"]


async def test_a_later_export_brings_what_is_new_and_what_changed(bring: Bring, told: Any) -> None:
    """A result corrected, one withdrawn, one new; an older export afterwards changes nothing."""
    first = _bundle(_person(), _seen("k", "7.9", 1), _seen("e", "1.0", 1), _seen("s", "4.0", 1))
    second = _bundle(
        *(_person(), _seen("k", "3.9", 2), _seen("e", "1.0", 2, status="entered-in-error")),
        *(_seen("s", "4.0", 1), _seen("n", "4.4", 1)),
    )
    await bring(first)
    answer = await bring(second)
    counts = {name: answer[name] for name in ("patients", "known", "newer", "withdrawn")}
    assert counts == {"patients": 0, "known": 2, "newer": 1, "withdrawn": 1}
    holds = {"Thida Aung": ["Potassium: 3.9", "Potassium: 4.0", "Potassium: 4.4"]}
    assert await told() == holds
    old = _bundle(_person(), _seen("k", "8.8", 1), _seen("e", "1.0", 1))
    assert (await bring(old))["newer"] == 0
    assert await told() == holds


async def test_every_export_comes_back_as_it_came(
    bring: Bring, ask: Any, node: Any, tmp_path: Path
) -> None:
    """Also where its resources are an older export's, or do not hold any more."""
    exports = [
        _bundle(_person(), _seen("k", "7.9", 1), _seen("e", "1.0", 1)),
        _bundle(_person(), _seen("k", "3.9", 2), _seen("e", "1.0", 2, status="entered-in-error")),
        _bundle(_person(), _seen("k", "8.8", 1), _seen("e", "1.0", 1)),
    ]
    for export in exports:
        await bring(export)
    out = tmp_path / "out"
    assert (await ask(node, "export.fhir", folder=str(out)))["left_out"] == []
    came = [json.loads(path.read_text()) for path in out.iterdir()]
    assert len(came) == 3
    assert all(export in came for export in exports)


async def test_who_imports_can_say_whose_it_is(
    bring: Bring, told: Any, ask: Any, node: Any
) -> None:
    """By naming the patient, or the server that a file does not name; of two people one word says
    nothing.
    """
    await bring(_bundle(_person()))
    (patient,) = (row["patient"] for row in (await ask(node, "patient.list"))["patients"])
    await bring(_seen("1", "4.1"), patient=patient[:8])
    await bring(_seen("2", "4.2"), server=A)
    both = [{**_seen(name, "9"), "subject": {"reference": f"Patient/{name}"}} for name in "xy"]
    assert len((await bring(_bundle(*both), patient=patient))["refused"]) == 1
    assert len((await bring(*(_bundle(one) for one in both), patient=patient))["refused"]) == 1
    assert await told() == {"Thida Aung": ["Potassium: 4.1", "Potassium: 4.2", "Potassium: 9"]}


async def test_a_file_goes_to_the_named_patient_or_the_answer_says_to_whom(
    bring: Bring, node: Any
) -> None:
    """Another birth date, sex, name, number, or id at one server may be somebody else."""

    def numbered(value: str) -> dict[str, Any]:
        return {"identifier": [{"system": "urn:oid:1.2", "value": value}], "gender": "female"}

    patient, _ = await node.patients.register(
        json.dumps(_person("own", **numbered("4711"))).encode()
    )
    others = (
        {"birthDate": "1990-02-04"},
        {"gender": "male"},
        {"name": [{"text": "Thida Win"}]},
        numbered("4712"),
    )
    files = [_bundle(_person(f"o{at}", **e), server=f"{B}{at}") for at, e in enumerate(others)]
    files += [_bundle(_person(), _seen("1", "4.1")), _bundle(_person("2"))]
    answers = [await bring(each, patient=patient.hex()) for each in files]
    for answer, new in zip(answers, (1, 1, 1, 1, 0, 1), strict=True):
        assert (answer["patients"], len(answer["other_patients"])) == (new, new)
        assert any("other patients" in line for line in imported(answer)) == bool(new)
    assert "Observation" in [each.kind for each in await node.timelines.of(patient)]


async def test_what_was_kept_as_a_secret_is_one_elsewhere(
    bring: Bring, told: Any, ask: Any, node: Any, tmp_path: Path
) -> None:
    """An export says so, and brings nothing new back."""
    known = {key: value for key, value in _person().items() if key != "id"}
    patient = (await node.patients.register(json.dumps(known).encode()))[0]
    result = {key: value for key, value in _seen("1", "positive").items() if key != "id"}
    result["subject"] = {"reference": f"Patient/{patient.hex()}"}
    await node.patients.add(json.dumps(result).encode(), patient=patient, category=Category.HIV_STI)
    await ask(node, "export.fhir", folder=str(tmp_path / "out"))
    (made,) = (tmp_path / "out").iterdir()
    document = json.loads(made.read_text())
    assert document["entry"][1]["resource"]["meta"]["security"][0]["code"] == "HIV"
    await bring(document)
    assert await told() == {"Thida Aung": ["Potassium: positive"]}


async def test_a_result_that_its_hospital_moved_is_moved_here(bring: Bring, told: Any) -> None:
    """It was somebody else's all the time; an older export does not bring it back."""
    yaw = _person("2", name=[{"text": "Yaw"}], birthDate="1980-01-01")
    his = {**_seen("k", "7.9", 2), "subject": {"reference": "Patient/2"}}
    first = _bundle(_person(), _seen("k", "7.9", 1), _seen("s", "4.0", 1))
    await bring(first)
    answer = await bring(_bundle(_person(), yaw, his))
    assert answer["withdrawn"] == 1
    found = {"Thida Aung": ["Potassium: 4.0"], "Yaw": ["Potassium: 7.9"]}
    assert await told() == found
    await bring({**first, "id": "again"})
    assert await told() == found
    await bring(_bundle(_person(), yaw, _seen("k", "7.9", 3)))
    assert await told() == {"Thida Aung": ["Potassium: 4.0", "Potassium: 7.9"], "Yaw": []}


async def test_who_has_the_newer_export_first_keeps_it(bring: Bring, told: Any) -> None:
    """The older one says of a result that it is somebody's who never had it."""
    yaw = _person("2", name=[{"text": "Yaw"}], birthDate="1980-01-01")
    his = {**_seen("k", "7.9", 2), "subject": {"reference": "Patient/2"}}
    await bring(_bundle(yaw, his))
    await bring(_bundle(_person(), _seen("k", "7.9", 1)))
    assert await told() == {"Thida Aung": [], "Yaw": ["Potassium: 7.9"]}


async def test_a_history_says_what_holds_now(bring: Bring, told: Any) -> None:
    """Newest first; what was deleted since is no fact, whether it was known or not."""
    await bring(_bundle(_person(), _seen("k", "7.9", 1), _seen("d", "1.1", 1)))
    versions = _bundle(
        *(_person(), _seen("k", "3.9", 3), _seen("k", "5.9", 2), _seen("d", "1.1", 1)),
        *(_seen("x", "2.2", 2), _seen("x", "3.3", 1)),
        kind="history",
    )
    for entry in versions["entry"]:
        entry |= {"request": {"method": "PUT", "url": "x"}, "response": {"status": "200"}}
    versions["entry"][:0] = [_deleted("Observation/d"), _deleted("Observation/x")]
    answer = await bring(versions)
    assert answer["refused"] == []
    assert await told() == {"Thida Aung": ["Potassium: 3.9"]}


async def test_a_person_keeps_one_record_when_numbers_are_added(bring: Bring, told: Any) -> None:
    """The address at the server is the identity; then the new number finds her too."""
    numbers = [{"system": "urn:card", "value": "7"}, {"system": "urn:insurance", "value": "9"}]
    await bring(_bundle(_person(identifier=numbers[:1]), _seen("1", "4.1")))
    await bring(_bundle(_person(identifier=numbers, telecom=[{"value": "+95 9"}])))
    result = {**_seen("2", "4.2"), "subject": {"identifier": numbers[1]}}
    assert (await bring(result))["about_nobody"] == 0
    assert await told() == {"Thida Aung": ["Potassium: 4.1", "Potassium: 4.2"]}


async def test_a_correction_made_here_holds(bring: Bring, told: Any, node: Any, ask: Any) -> None:
    """An export whose Patient has not changed changes nothing; a new address leaves the name."""
    await bring(_bundle(_person(name=[{"family": "Aunk", "given": ["Thida"]}])))
    (patient,) = (row["patient"] for row in (await ask(node, "patient.list"))["patients"])
    await node.patients._correct(bytes.fromhex(patient), Correction(family="Aung"))
    wrong = _person(name=[{"family": "Aunk", "given": ["Thida"]}])
    await bring(_bundle(wrong, _seen("1", "4.1")))
    assert list(await told()) == ["Thida Aung"]
    await bring(_bundle({**wrong, "address": [{"text": "House 9"}]}))
    known = json.loads(await node.people.known(bytes.fromhex(patient)))
    assert (known["name"][0]["family"], known["address"]) == ("Aung", [{"text": "House 9"}])


async def test_who_was_registered_by_hand_is_found_by_a_number(
    bring: Bring, told: Any, node: Any
) -> None:
    """A result with the card's number, and her own file from a hospital that knows the number."""
    card = {"system": "urn:card", "value": "7"}
    typed = {key: value for key, value in _person(identifier=[card]).items() if key != "id"}
    await node.patients.register(json.dumps(typed).encode())
    await bring({**_seen("1", "4.1"), "subject": {"identifier": card}})
    await bring({**_seen("2", "4.2"), "subject": {"reference": "Patient?identifier=urn:card|7"}})
    mine = [card, {"system": "urn:mrn", "value": "100"}]
    answer = await bring(_bundle(_person("100", identifier=mine)))
    assert answer["patients"] == 0
    assert await told() == {"Thida Aung": ["Potassium: 4.1", "Potassium: 4.2"]}


async def test_a_shared_number_merges_nobody(bring: Bring, told: Any) -> None:
    """A family's insurance number: the server's own ids tell them apart; where nothing does, the
    person who imports is asked.
    """
    family = {"identifier": [{"system": "urn:insurance", "value": "9"}], "birthDate": "2020-01-01"}
    twins = [_person(str(at), name=[{"given": [name]}], **family) for at, name in enumerate("AB")]
    await bring(_bundle(twins[0]))
    await bring(_bundle(twins[1]))
    assert sorted(await told()) == ["A", "B"]
    third = _person("9", name=[{"given": ["C"]}], **family)
    (refused,) = (await bring(_bundle(third, server=B)))["refused"]
    assert "has a number of" in refused["why"]
    assert "--new" in refused["why"]
    assert (await bring(_bundle(third, server=B), new=True))["patients"] == 1
    assert sorted(await told()) == ["A", "B", "C"]


async def test_a_family_s_name_alone_merges_nobody(bring: Bring, told: Any) -> None:
    """Where one text has the whole name, another first name is another person, perhaps."""
    card = {"identifier": [{"system": "urn:card", "value": "71"}], "birthDate": "1980-01-01"}
    await bring(_bundle(_person(name=[{"text": "Ann Smith"}], **card)))
    (refused,) = (await bring(_bundle(_person(name=[{"text": "Bob Smith"}], **card), server=B)))[
        "refused"
    ]
    assert "has a number of" in refused["why"]
    await bring(_bundle(_person("2", name=[{"text": "Mrs Ann Smith"}], **card), server=B))
    assert list(await told()) == ["Ann Smith"]


async def test_a_file_saved_again_adds_nothing(bring: Bring, told: Any) -> None:
    """Other line ends, other spaces, and resources without an id."""
    seen = {key: value for key, value in _seen("1", "4.1").items() if key != "id"}
    document = {
        "resourceType": "Bundle",
        "type": "collection",
        "entry": [{"fullUrl": f"{A}/Patient/1", "resource": _person()}, *({"resource": seen},) * 2],
    }
    await bring(document)
    answer = await bring({**document, "id": "saved-again"})
    assert (answer["known"], answer["patients"]) == (3, 0)
    assert await told() == {"Thida Aung": ["Potassium: 4.1"] * 2}


def _as_released(node: Any, name: str, patient: bytes) -> None:
    """Leave of the journal what version 0.1.0 wrote: who was imported by which id and numbers."""
    disk = node.inner.world.disk
    for key, _ in list(rows_under(disk, Space.LOCAL, b"fhir.")):
        if key[:1] in (b"i", b"k", b"r", b"s"):
            disk.stage(Space.LOCAL, b"fhir." + key, None)
    key = journal_key(node.keys.signing_seed)
    asked = blake2b(key=key, digest_size=32, person=b"w")
    for part in (b"named", name.encode(), b"urn:mrn|100"):
        asked.update(len(part).to_bytes(8, "big") + part)
    disk.stage(Space.LOCAL, b"fhir.w" + asked.digest(), patient)


async def test_what_a_released_version_imported_is_known(
    bring: Bring, told: Any, node: Any, ask: Any
) -> None:
    """The records themselves say what is in already, and from which server it came."""
    number = [{"system": "urn:mrn", "value": "100"}]
    await bring(_bundle(_person(identifier=number), _seen("k", "7.9", 1), _seen("s", "4.0", 1)))
    (row,) = (await ask(node, "patient.list"))["patients"]
    _as_released(node, "1", bytes.fromhex(row["patient"]))
    later = _bundle(_person(identifier=number), _seen("k", "3.9", 2), _seen("s", "4.0", 1))
    answer = await bring(later)
    assert [answer[name] for name in ("patients", "known", "newer")] == [0, 2, 1]
    assert await told() == {"Thida Aung": ["Potassium: 3.9", "Potassium: 4.0"]}


@pytest.mark.parametrize("ends", ["status", "deleted"])
async def test_what_is_withdrawn_takes_its_earlier_versions_along(
    bring: Bring, told: Any, ends: str
) -> None:
    """A corrected result that was in error all the same does not leave the uncorrected one."""
    await bring(_bundle(_person(), _seen("k", "7.9", 1)))
    await bring(_bundle(_person(), _seen("k", "3.9", 2)))
    last = _bundle(_seen("k", "3.9", 3, status="entered-in-error"))
    if ends == "deleted":
        last = {"resourceType": "Bundle", "type": "history", "entry": [_deleted("Observation/k")]}
    await bring(last)
    assert await told() == {"Thida Aung": []}


async def test_taking_a_record_back_takes_its_earlier_versions_along(
    bring: Bring, told: Any, ask: Any, node: Any
) -> None:
    """At the command line as on the record's page."""
    await bring(_bundle(_person(), _seen("k", "7.9", 1)))
    await bring(_bundle(_person(), _seen("k", "3.9", 2)))
    [row] = (await ask(node, "patient.list"))["patients"]
    items = (await ask(node, "patient.timeline", patient=row["patient"]))["records"]
    [holds] = [each for each in items if "3.9" in each["text"]]
    asked = {"patient": row["patient"], "record": holds["id"], "reason": "wrong-patient"}
    await ask(node, "patient.retract", **asked)
    assert await told() == {"Thida Aung": []}


def _moved(**members: Any) -> Any:
    """Two Patients of one server, which merged the first into the second; each has a result."""
    link = {"type": "replaced-by", "other": {"reference": "Patient/2"}}
    other = {**_seen("b", "4.2"), "subject": {"reference": "Patient/2"}}
    old = _person(link=[link], active=False, identifier=[{"system": "urn:card", "value": "7"}])
    return _bundle(old, _seen("a", "4.1"), _person("2", **members), other)


async def test_who_was_merged_elsewhere_is_one_patient(bring: Bring, told: Any) -> None:
    """Later files reach that record by the old address and number, too."""
    answer = await bring(_moved())
    assert (answer["patients"], answer["refused"]) == (1, [])
    by_number = {
        **_seen("c", "4.3"),
        "subject": {"identifier": {"system": "urn:card", "value": "7"}},
    }
    assert (await bring(_bundle(_seen("d", "4.4")), by_number))["refused"] == []
    assert await told() == {"Thida Aung": [f"Potassium: 4.{number}" for number in range(1, 5)]}
    assert (await bring(_moved(telecom=[{"value": "+95 9"}])))["resources"] == 1


async def test_a_merger_that_is_not_clear_is_asked_about(
    bring: Bring, told: Any, ask: Any, node: Any
) -> None:
    """Where details speak against it, and where both were here and nobody linked them."""
    stranger = {"name": [{"given": ["Yaw"]}], "birthDate": "2010-05-06"}
    (refused,) = (await bring(_moved(**stranger)))["refused"]
    assert "merged into another patient, who has other details" in refused["why"]
    assert (await bring(_moved(**stranger), new=True))["patients"] == 2
    apart = [_bundle(_person(), server=B), _bundle(_person("2"), server=B)]
    for each in apart:
        await bring(each, new=True)
    both = json.loads(json.dumps(_moved()).replace(A, B))
    (refused,) = (await bring(both))["refused"]
    joined = re.search(r"link join (\w+) (\w+)`", refused["why"])
    assert joined is not None
    await ask(node, "link.join", one=joined[1], other=joined[2], reason="same-card")
    assert (await bring(both))["refused"] == []


async def test_what_was_erased_stays_erased(bring: Bring, told: Any, node: Any) -> None:
    """The answer says so, and not what it was."""
    file = _bundle(_person(), _seen("1", "4.1"), _seen("2", "4.2"))
    await bring(file)
    (patient,) = node.patients.known()
    result = next(
        item.id for item in await node.timelines.of(patient) if b"4.1" in (item.resource or b"")
    )
    staff = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
    reason = ShredReason.PATIENT_WISH
    assert (await bring(file))["erased"] == 0
    await node.erasure.shred(patient, [result], reason=reason, staff=staff)
    answer = await bring(file)
    assert (answer["resources"], answer["erased"]) == (0, 1)
    assert "and stays erased" in " ".join(imported(answer))
    later = _bundle(_person(), _seen("1", "4.1"), _seen("2", "4.2"), _seen("3", "4.3"))
    answer = await bring(later)
    assert (answer["resources"], answer["erased"]) == (1, 1)
    assert await told() == {"Thida Aung": ["Potassium: 4.2", "Potassium: 4.3"]}
    await node.erasure.shred(patient, reason=reason, staff=staff)
    assert (await bring(file))["erased"] == 1
    latest = _bundle(_person(), _seen("4", "4.4"))
    assert (await bring(latest, _bundle(_seen("5", "4.5"))))["erased"] == 2
    assert await told() == {"": []}
    assert (await bring(latest, new=True))["refused"] == []
    assert await told() == {"": [], "Thida Aung": ["Potassium: 4.4"]}
    await bring(_bundle(_person(), _seen("6", "4.6")))
    assert await told() == {"": [], "Thida Aung": ["Potassium: 4.4", "Potassium: 4.6"]}


@pytest.mark.parametrize("status", ["final", "corrected"])
async def test_a_preliminary_result_displaces_no_final_one(
    bring: Bring, told: Any, status: str
) -> None:
    """Whether it calls itself newer, says nothing, or stands in the same file."""
    await bring(_bundle(_person(), _seen("k", "6.9", 1, status=status)))
    holds = await told()
    for version in (0, 2):
        await bring(_bundle(_person(), _seen("k", "4.0", version, status="preliminary")))
        assert await told() == holds
    await bring(_bundle(_person(), _seen("n", "5.0"), _seen("n", "3.0", status="preliminary")))
    assert sorted((await told())["Thida Aung"]) == sorted(["Potassium: 5.0", *holds["Thida Aung"]])


@pytest.mark.parametrize("is_same", [True, False])
async def test_it_asks_before_a_patient_becomes_another_or_nameless(
    bring: Bring, told: Any, ask: Any, node: Any, is_same: bool
) -> None:
    """Though address and number are the same; both answers are obeyed."""
    card = {"identifier": [{"system": "urn:card", "value": "7"}]}
    await bring(_bundle(_person(**card)))
    other = _person(name=[{"text": "Gang Zhao"}], birthDate="1950", **card)
    for newer, why in ((other, "another person"), (_resource("Patient", "1", **card), "the name")):
        assert why in (await bring(_bundle(newer)))["refused"][0]["why"]
        assert list(await told()) == ["Thida Aung"]
    [row] = (await ask(node, "patient.list"))["patients"]
    await bring(_bundle(other), **({"patient": row["patient"]} if is_same else {"new": True}))
    await bring(_bundle(other, _seen("k", "4.1")))
    assert await told() == {"Gang Zhao": ["Potassium: 4.1"]} | (
        {} if is_same else {"Thida Aung": []}
    )


async def test_a_wrong_date_is_taken_in_and_named(bring: Bring) -> None:
    """By the file's birth date or the record's; the long dead are no mistake."""
    visit = {"status": "finished", "class": {"code": "AMB"}, "period": {"start": "1989-01-01"}}
    early, late = _resource("Encounter", "3", **visit), _seen("2", "9", effectiveDateTime="2999")
    file = _bundle(_person(), _seen("1", "4.1"), late, early)
    first = await bring(file)
    ahead, unborn = (each["why"] for each in first["misdated"])
    assert "effectiveDateTime: 2999 is in the future" in ahead
    assert "1989-01-01 is before the birth" in unborn
    assert (first["resources"], first["complete"]) == (4, True)
    assert "before the birth" in (await bring(_bundle(early)))["misdated"][0]["why"]
    for born, misdated in (("2999", 1), ("1850", 0)):
        other = _person(birthDate=born, name=[{"text": f"Yaw {born}"}])
        answer = await bring(_bundle(other, _seen("1", "4"), server=f"{B}{born}"))
        assert (answer["patients"], len(answer["misdated"])) == (1, misdated)
