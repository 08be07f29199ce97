"""A page shows of a patient only what the operations of its reader's role give."""

import json
import re
from contextlib import suppress

import pytest
from markers import acts
from ways_in import by_command

from p2pmed.app.staff.staff_roles import keep_roles
from p2pmed.errors import P2pmedError
from p2pmed.functions.roles import EVERY_ROLE, StaffRole
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.pages.first import listed_pages
from p2pmed.node.functions import operation_named
from p2pmed.node.roles import allowed

MARKER = re.compile("mark[a-z]{3,10}?end")
NAME, WORDS = "Ma Aye", "seven other words"


async def marked_patient(node, folder):
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang marknameend"),),
        birth_date="1980-01-01",
        gender="female",
    )
    patient, _ = await node.patients.register(who)
    texts = {
        "diagnoses": "markdiagnosisend",
        "tests": "marktestend: markresultend",
        "takes": "marktakenend",
    }
    await node.visits.record(patient, **texts, note="marknoteend", weight="60")
    order = {"medicine": "markorderend", "dose": 1, "times": 1, "days": 3}
    visit = {"procedures": ["markprocedureend"], "orders": [order]}
    save = operation_named("visits.save", node.offered())
    await by_command(node, *save, {"patient": patient.hex(), "visit": visit})
    await node.visits.arrive(patient, reasons="markreasonend")
    await node.visits.question(patient, "markquestionend")
    await node.prescriptions.issue(
        patient, "Zinc 20 mg", "1", days=3, directions="markdirectionsend"
    )
    await node.monitoring.record(patient, oxygen="85", device="markreadingend")
    day = node.desk.days.this_day() + 1
    await node.appointments.offer(node.key, "Ward", day, at=(540,), weeks=1)
    await node.appointments.book(patient, node.appointments.free().times[0].slot, why="markwhyend")
    await node.intake.set_source("lab")
    (file := folder / "result.hl7").write_bytes(
        b"MSH|^~\\&|LAB|H|||20240301||ORU^R01|1|P|2.5\rPID|1||||markstrangerend||19800101|F\r"
        b"OBR|1||O1|X^Culture^L|||20240301\rOBX|1|ST|X^Culture^L||markwaitingend|||A|||F\r"
    )
    await node.intake.hl7([file], source="lab")
    return patient


async def told_by_operations(node, role, patient):
    told = []
    for function, act in acts(writing=False):
        names = {each.name for each in act.parameters}
        needed = {each.name for each in act.parameters if each.needed}
        if function.context == "records" and role in act.roles and needed <= {"patient"}:
            for values in ({}, {"patient": patient.hex()})[bool(needed) : 1 + ("patient" in names)]:
                with suppress(P2pmedError):
                    told.append(await by_command(node, function, act, values))
    return set(MARKER.findall(json.dumps(told)))


@pytest.mark.parametrize(
    "roles",
    [[StaffRole.RECEPTION], pytest.param(list(StaffRole), marks=pytest.mark.slow)],
    ids=["reception", "every role"],
)
async def test_every_page_as_every_role(clinic, tmp_path, roles):
    node, leaks, seen = clinic.node, {}, {}
    patient = await marked_patient(node, tmp_path)
    await node.service("staff").add(NAME, words=WORDS, roles=EVERY_ROLE)
    await clinic.post("/signin", person=NAME, words=WORDS, to="/find")
    handle = (await clinic.find("Wang")).split("/")[2]
    listed = {e.path: e.access.readers for own in listed_pages().values() for e in own if e.access}
    listed |= {"/today": "visits.today"}
    paths = {path.replace("{handle}", handle): readers for path, readers in listed.items()}
    token = node.tokens.create("own", staff=NAME, may=("*",)).token
    for role in roles:
        keep_roles(node.sessions.folder, NAME, [role])
        with node.tokens.using(token):
            told = await told_by_operations(node, role, patient)
        for path in (each for each in paths if "{" not in each):
            async with clinic.client.get(path) as page:
                text = (await page.read()).decode(errors="replace")
            assert page.status < 500, (role, path)
            is_reader = any(role in allowed(each) for each in paths[path].split())
            if is_reader and "an administrator gives roles" in text:
                leaks[role.value, path] = "it calls an operation that its reader may not"
            seen.setdefault(role, set()).update(found := set(MARKER.findall(text)))
            if found - told:
                leaks[role.value, path.replace(handle, "")] = found - told
    assert leaks == {}
    assert len(roles) == 1 or seen[StaffRole.NURSE] >= {
        "markwaitingend",
        "marknoteend",
        "markprocedureend",
        "markresultend",
        "markdirectionsend",
    }
    assert "marknameend" in seen[StaffRole.RECEPTION]


async def test_reception_writes_under_words_that_it_may_not_read(clinic):
    node = clinic.node
    who = Demographics(patient=node.patients.new_pseudonym(), names=(PatientName(text="Wang"),))
    patient, _ = await node.patients.register(who)
    await node.visits.record(patient, diagnoses="Leprosy", close="Leprosy")
    await node.service("staff").add(NAME, words=WORDS, roles=StaffRole.RECEPTION)
    await clinic.post("/signin", person=NAME, words=WORDS, to="/find")
    node.opener.forget()
    status, _, text = await clinic.post(
        f"{await clinic.find('Wang')}/arrive", reason="Leprosy rash"
    )
    assert status == 200, text
    items = await node.patients.timeline(patient)
    shown = await node.timelines.without_closed(items)
    assert [b"rash" in b"".join(e.resource for e in each) for each in (items, shown)] == [
        True,
        False,
    ]
