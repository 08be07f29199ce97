"""No text of any act reaches somebody who is not meant to read it: ``harness/markers.py``."""

from __future__ import annotations

import json
import logging
import socket
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from homes import PASSPHRASE
from markers import MARKER, Planter, in_files, on_pages, over_http

from p2pmed.node.staff_roles import StaffRole
from p2pmed.web.server import serve_http

PLACES = {
    "Mu clinic": ("clinic", "shan/mu"),
    "hospital": ("hospital", "shan/county"),
    "north": ("clinic", "shan/north"),
    "pharmacy": ("pharmacy", "shan/market"),
    "insurer": ("insurer", "shan"),
    "county": ("county", "shan"),
}


OPEN = ["demographics", "general", "medication", "laboratory", "imaging", "surgery", "immunization"]
FORM = {
    "resourceType": "Questionnaire",
    "url": "urn:test:form",
    "title": "Talk",
    "status": "active",
    "item": [{"linkId": "words", "text": "What was said", "type": "string"}],
}
EXPECTED = {
    *("visits.record note", "prescription.issue directions", "appointment.book why"),
    *("attach.add title", "forms.fill answers", "consult.ask question", "refer.send text"),
    *("surgery.note text", "patient.add fhir"),
}
"""Some that must have been written, or the search would prove little."""


@asynccontextmanager
async def signed_in(node: Any, person: str) -> AsyncIterator[tuple[aiohttp.ClientSession, str]]:
    jar = aiohttp.CookieJar(unsafe=True)
    async with serve_http(node, 0) as port:
        origin = f"http://127.0.0.1:{port}"
        async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
            form = {"person": person, "words": PASSPHRASE, "to": "/find"}
            async with client.post("/signin", data=form, headers={"Origin": origin}) as page:
                assert page.status == 200
            yield client, origin


async def shown_at(node: Any, planter: Planter, person: str = "keeper") -> dict[str, str]:
    """All that a node shows to a person: by its acts, its pages and its interfaces."""
    patient = planter.known["patient"]
    async with signed_in(node, person) as (client, origin):
        made = node.tokens.create(f"look {len(node.tokens.list().tokens)}", staff=person)
        form, headers = {"who": patient[:12]}, {"Origin": origin}
        async with client.post("/find", data=form, headers=headers) as page:
            first = [page.url.path, "/", "/today", "/find"]
        shown = await on_pages(client, first) | await over_http(client, made.secret, patient)
        with node.tokens.using(made.token):
            return shown | await planter.read_all(node)


def leaks(planter: Planter, texts: Mapping[str, str], *may: str) -> dict[str, str]:
    """Arguments whose marker stands in ``texts``, with one place where; not those that are declared
    as seen by ``may``.
    """
    found = {}
    for where, text in texts.items():
        for marker in set(map(str.lower, MARKER.findall(text))):
            act, each = planter.markers[marker]
            if each.says.seen_by not in (*may, "members"):
                found[f"{act.operation} {each.name}"] = where
    return found


@pytest.fixture
def only_here(monkeypatch: Any) -> None:
    """Whatever an act makes of a marker, it reaches no other machine."""
    resolve = socket.getaddrinfo

    def guarded(host: Any, *more: Any, **named: Any) -> Any:
        assert host in ("127.0.0.1", "localhost")
        return resolve(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", guarded)


@pytest.mark.slow
@pytest.mark.timeout(1_800)
@pytest.mark.usefixtures("only_here")
async def test_no_marker_reaches_who_is_not_meant_to_read_it(
    opened_at: Any, meet: Any, ask: Any, tmp_path: Path, caplog: Any
) -> None:
    """Every text names a secret, so a neighbour with an ordinary grant reads only what is declared
    open; a pharmacy, an insurer and the county what is declared public. So does the neighbour after
    a revocation, and the clinic itself after an erasure. Reception is shown no record.
    """
    caplog.set_level(logging.DEBUG, "p2pmed")
    nodes = {name: await opened_at(name, *where) for name, where in PLACES.items()}
    clinic, hospital, north, _, _, county = nodes.values()
    await meet(*nodes.values())
    await ask(county, "vaccines.schedule", confirmed_by="Shan health office")
    await meet(*nodes.values())
    (tmp_path / "form.json").write_text(json.dumps(FORM))
    await ask(clinic, "forms.load", file=str(tmp_path / "form.json"))
    made = await ask(clinic, "card.enrol", family="Htun", birth_date="2025-03-12", gender="female")
    patient, card = made["patient"], made["printed"]["text"]
    grant = await ask(clinic, "patient.grant", patient=patient, reader="north", categories=OPEN)
    known = {"patient": patient, "mother": patient, "card": card, "form": "Talk"}
    known |= {"specialist": "hospital", "refer.send to": "shan/county"}
    (tmp_path / "files").mkdir()
    planter = Planter(tmp_path / "files", known)
    await meet(*nodes.values())
    await planter.plant([clinic, hospital], lambda: meet(clinic, hospital))
    await meet(*nodes.values())
    names = {marker: f"{a.operation} {each.name}" for marker, (a, each) in planter.markers.items()}
    written = {names[marker] for marker in planter.written}
    for name in sorted({*names.values()} - written):
        print("only refused:", name, "-", planter.refusals.get(name.split()[0]))
    print(f"{len(written)} of {len(names)} texts were written")
    found = {}

    async def look(what: str, node: Any, *may: str, person: str = "keeper") -> None:
        found[what] = leaks(planter, await shown_at(node, planter, person), *may)
        print(what, found[what])

    for name in ("pharmacy", "insurer"):
        await look(name, nodes[name])
    await look("county", county, "county")
    await look("north", north, "readers")
    for name in nodes:
        found[f"home of {name}"] = leaks(planter, in_files(tmp_path / name))
        print("home of", name, found[f"home of {name}"])
    await clinic.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.RECEPTION,))
    await look("reception", clinic, "readers", "here", person="Ma Aye")
    await ask(clinic, "patient.revoke", patient=patient, grant=grant["id"])
    await meet(*nodes.values())
    await look("revoked", north)
    await clinic.sessions.unlock(PASSPHRASE, name="keeper")
    reason = {"reason": "patient-wish", "for_good": True}
    await ask(clinic, "erase.patient", patient=patient, card=card, **reason)
    await meet(*nodes.values())
    for name in ("Mu clinic", "hospital", "north", "county"):
        await look(f"erased at {name}", nodes[name])
    found["erased at Mu clinic"] = {
        name: where  # who was registered by a marker is somebody else
        for name, where in found["erased at Mu clinic"].items()
        if not name.startswith(("patient.register", "card.enrol", "episodes.birth"))
    }
    assert not MARKER.search(caplog.text)
    assert {what: each for what, each in found.items() if each} == {}
    assert written >= EXPECTED
