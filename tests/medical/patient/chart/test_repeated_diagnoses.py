"""The list of what holds today puts a diagnosis that each visit repeats into words once."""

from __future__ import annotations

import json

from p2pmed.medical.pages.current_facts import is_listed, now
from p2pmed.medical.pages.person import open_patient_for_page

PRESSURE = {"resourceType": "Condition", "code": {"text": "Hypertension"}}
OTHERS = (
    {"severity": {"text": "severe"}},
    {"onsetString": "as a child"},
    {"bodySite": [{"text": "lung"}]},
    {"code": {"text": "Asthma"}},
    {"code": {"coding": [{"system": "urn:x"}]}, "onsetDateTime": "2019-01-01"},
    {"code": {"coding": [{"system": "urn:x"}]}, "onsetDateTime": "2019-01-02"},
)


async def test_the_list_is_as_if_each_diagnosis_were_put_into_words(opened_at):
    node = await opened_at("clinic")
    patient, _ = await node.patients.register(b'{"resourceType":"Patient","name":[{"text":"Li"}]}')
    for day, more in enumerate(({}, {}, *OTHERS, {}), 1):
        visit = {"encounter": {"reference": f"Encounter/{day}"}, "recordedDate": f"2020-01-0{day}"}
        about = {"id": f"c{day}", "subject": {"reference": f"Patient/{patient.hex()}"}}
        raw = json.dumps(PRESSURE | visit | about | more).encode()
        await node.patients.add(raw, patient=patient)
    person = await open_patient_for_page(node, patient, "")
    listed = (item for item, members in person.records() if is_listed(members, person.chart))
    every, once = [*map(person.worded, listed)], [*person.current(person.records())]
    assert (len(every), len(once)) == (9, 7)
    assert now(once, person.chart) == now(every, person.chart)
    assert now(once, person.chart).problems[0].since == "2020-01-09"
