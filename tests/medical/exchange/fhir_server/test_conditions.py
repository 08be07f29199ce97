"""No condition of a change is ignored, and a drug that is sent by reference has its name."""

from __future__ import annotations

import base64
import gzip
import json
from typing import Any

RESULT = {"resourceType": "Observation", "status": "final", "code": {"text": "Potassium"}}
NAME = "urn:uuid:5f0c1f3e-0000-4000-8000-000000000001"


async def about(fhir: Any) -> dict[str, Any]:
    return {"subject": {"reference": f"Patient/{await fhir.patient()}"}}


def entry(resource: dict[str, Any], name: str = "", **request: str) -> dict[str, Any]:
    request = {"method": "POST", "url": resource["resourceType"], **request}
    return {"resource": resource, "request": request, **({"fullUrl": name} if name else {})}


async def transaction(fhir: Any, *entries: dict[str, Any], status: int = 200) -> list[str]:
    bundle = {"resourceType": "Bundle", "type": "transaction", "entry": entries}
    told = await fhir.ask("POST", "", status, json=bundle)
    return [e["response"]["location"].partition("/_history")[0] for e in told.get("entry", [])]


async def test_every_part_of_a_condition_counts_or_is_refused(fhir: Any) -> None:
    """An unknown name, an empty value or a header that is not looked at overwrites nothing."""
    result = {**RESULT, **await about(fhir)}
    first = await fhir.ask("POST", "Observation?_format=json", 201, json=result)
    at = f"Observation?patient={result['subject']['reference']}"
    other = {**result, "code": {"text": "Sodium"}, "meta": {"source": "urn:lab:77"}}
    for more in ("_lastupdated=2020", "identifier=", "zzz="):
        await fhir.ask("PUT", f"{at}&{more}", 400, json=other)
        await fhir.ask(
            "POST", "Observation", 400, json=other, headers={"If-None-Exist": f"{at}&{more}"}
        )
    await fhir.ask("PUT", at, 400, json=other, headers={"If-None-Match": "*"})
    await fhir.ask("DELETE", f"Observation/{first['id']}?status=amended", 400)
    await transaction(fhir, entry(other, method="PUT", url=at, ifNoneMatch="*"), status=400)
    await fhir.ask("PUT", f"{at}&_source=urn:lab:77", 201, json=other)
    whole = {"If-None-Exist": f"{fhir.url}{at}&_source=urn%3Alab%3A77"}
    assert (await fhir.ask("POST", "Observation", json=other, headers=whole))["id"] != first["id"]
    assert await fhir.ask("GET", f"Observation/{first['id']}") == first


async def test_a_withdrawn_result_does_not_come_back(fhir: Any) -> None:
    """Neither its first message nor its withdrawal makes a second record when it is sent again."""
    result = {**RESULT, **await about(fhir), "identifier": [{"value": "7"}]}
    made = await fhir.ask("POST", "Observation", 201, json=result)
    for _ in range(2):
        await fhir.ask(
            "PUT", "Observation?identifier=7", json={**result, "status": "entered-in-error"}
        )
    await fhir.ask("POST", "Observation", json=result, headers={"If-None-Exist": "identifier=7"})
    again = await transaction(fhir, entry(result, ifNoneExist="identifier=7"))
    assert (again, await fhir.found("Observation")) == ([f"Observation/{made['id']}"], [])


async def test_if_match_counts_in_every_change(fhir: Any) -> None:
    """By a search and within a transaction too, where a JSON Patch comes in a Binary."""
    result = {**RESULT, **await about(fhir)}
    made = await fhir.ask("POST", "Observation", 201, json=result)
    at, tag = f"Observation?_id={made['id']}", f'W/"{made["meta"]["versionId"]}"'
    steps = json.dumps([{"op": "replace", "path": "/status", "value": "amended"}]).encode()
    patch = {"resourceType": "Binary", "contentType": "application/json-patch+json"}
    patch["data"] = base64.b64encode(steps).decode()
    change = entry(patch, method="PATCH", url=f"Observation/{made['id']}", ifMatch=tag)
    await transaction(fhir, change, entry(result, method="PUT", url=at), status=400)
    await transaction(fhir, change)
    await transaction(fhir, change, status=412)
    for method, to in (("PUT", at), ("PATCH", at), ("PUT", "Observation?identifier=none")):
        await fhir.ask(method, to, 412, json=result, headers={"If-Match": tag})
    assert (await fhir.ask("GET", f"Observation/{made['id']}"))["status"] == "amended"
    await fhir.ask("PUT", at, json=result, headers={"If-Match": "*"})


async def test_a_drug_sent_by_reference_has_its_name_in_the_record(fhir: Any) -> None:
    """Singly, in a transaction and after a change; its sender reads back what was sent."""
    warfarin, aspirin, insulin = (
        {"resourceType": "Medication", "code": {"text": name}}
        for name in ("Warfarin", "Aspirin", "Insulin")
    )
    order = {"resourceType": "MedicationRequest", "status": "active", "intent": "order"}
    whose = await about(fhir)

    def of(drug: str) -> dict[str, Any]:
        return {**order, **whose, "medicationReference": {"reference": drug}}

    async def summary() -> str:
        return json.dumps(await fhir.ask("GET", f"{whose['subject']['reference']}/$summary"))

    first, second = await transaction(fhir, entry(warfarin), entry(aspirin))
    made = await fhir.ask("POST", "MedicationRequest", 201, json=of(first))
    await transaction(fhir, entry(of(NAME)), entry(insulin, NAME))
    assert made["medicationReference"] == {"reference": first}
    told = await summary()
    assert "Warfarin" in told
    assert "Insulin" in told
    at = f"MedicationRequest/{made['id']}"
    assert await fhir.ask("PUT", at, json=made) == made
    stored = json.loads(fhir.node.patients.open(fhir.node.find(bytes.fromhex(made["id"])))[1])
    stored["medicationReference"]["reference"] = second  # the old name still stands beside it
    await fhir.ask("PUT", at, json={**stored, "id": made["id"]})
    told = await summary()
    assert "Aspirin" in told
    assert "Warfarin" not in told


async def test_a_name_that_is_used_again_leaves_earlier_references_alone(fhir: Any) -> None:
    """Also those of an entry without a ``fullUrl``."""
    whose = await about(fhir)
    visit = {"resourceType": "Encounter", "status": "finished", "class": {"code": "AMB"}, **whose}
    entries = entry(visit, NAME), entry({**RESULT, **whose, "encounter": {"reference": NAME}})
    for to, result in [await transaction(fhir, *entries) for _ in range(2)]:
        assert (await fhir.ask("GET", result))["encounter"]["reference"] == to


async def test_what_is_too_large_is_refused_with_its_bound(fhir: Any) -> None:
    """A packed search, one resource, a Bundle of empty entries, and a patch that doubles."""
    form = {"Content-Type": "application/x-www-form-urlencoded", "Content-Encoding": "gzip"}
    packed = gzip.compress(b"code=a&" * 40_000)
    told = await fhir.ask("POST", "Observation/_search", 413, data=packed, headers=form)
    assert "262144" in str(told)
    large = {**RESULT, "note": [{}] * 50_000}
    for to in ("Observation", "Observation/$validate"):
        assert "100000 values" in str(await fhir.ask("POST", to, 413, json=large))
    await transaction(fhir, entry(large), status=413)
    empty = b'{"resourceType":"Bundle","type":"batch","entry":[' + b"{}," * 500_000 + b"{}]}"
    told = await fhir.ask("POST", "", 413, data=gzip.compress(empty), headers=form)
    assert "1000000 values" in str(told)
    made = await fhir.ask("POST", "Observation", 201, json={**RESULT, **await about(fhir)})
    steps = [{"op": "copy", "from": "", "path": f"/a{n}"} for n in range(40)]
    assert "262144" in str(await fhir.ask("PATCH", f"Observation/{made['id']}", 400, json=steps))
