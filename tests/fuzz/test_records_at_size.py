"""A record at its limit is written, and read in every way, without holding the loop."""

from __future__ import annotations

import base64
import json
import random
import sys
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from test_parsers_at_size import not_held

from p2pmed.app.web.server import serve_http
from p2pmed.identity.persons import PersonKeys
from p2pmed.limits import RECORD_BYTES_MAX
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.exchange.couriers.service import staying
from p2pmed.medical.exchange.fhir_files.file_export import Exporter
from p2pmed.medical.exchange.resources.record import ResourceState
from p2pmed.medical.fhir.resources import read_resource
from p2pmed.medical.record.drafts import record_drafts
from p2pmed.medical.record.erasure_rules import ShredReason, receipts
from p2pmed.medical.record.records import reseals, seal_record
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.testing import local_network, until

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1_800),
    pytest.mark.skipif(sys.platform != "linux", reason="other clocks of a thread are too coarse"),
]

REASON = ShredReason.COURT_ORDER


def scan(patient: bytes, size: int) -> bytes:
    """A DocumentReference of nearly ``size`` bytes, with a file that does not compress."""
    data = base64.b64encode(random.Random(1).randbytes((size - 1_000) // 4 * 3)).decode()
    return json.dumps(
        {
            "resourceType": "DocumentReference",
            "id": "scan",
            "status": "current",
            "date": "2026-03-12T09:00:00Z",
            "subject": {"reference": f"Patient/{patient.hex()}"},
            "content": [{"attachment": {"contentType": "application/pdf", "data": data}}],
        }
    ).encode()


class Ways:
    """Measures each way, and fails at the end, so that one run names all that are too slow."""

    def __init__(self, *, counts: bool) -> None:
        self._counts, self.too_long = counts, list[str]()

    async def __call__(self, what: str, work: Awaitable[Any]) -> Any:
        if not self._counts:
            return await work
        done = []
        try:
            async with not_held(what):
                done.append(await work)
        except AssertionError:
            if not done:
                raise
            self.too_long.append(what)
        return done[0]


async def fetched(client: aiohttp.ClientSession, path: str) -> int:
    """How many bytes the answer has."""
    async with client.get(path) as answer:
        assert answer.status == 200, await answer.text()
        return sum([len(piece) async for piece in answer.content.iter_any()])


async def written_and_read(way: Ways, node: Any, other: Any, size: int, folder: Path) -> None:
    who = Demographics(
        patient=node.patients.new_pseudonym(),
        names=(PatientName(text="Wang"),),
        birth_date="2025-01-01",
    )
    patient, _ = await node.patients.register(who)
    raw = scan(patient, size)
    added = await way("writing", node.patients.add(raw, patient=patient))
    await way("arriving", until(lambda: other.find(added.id), "the record", seconds=600))
    await way("becoming final", added.final(timeout=600))
    assert (await way("opening", node.patients._opened(node.find(added.id))))[1] == raw
    await way("search index", node.search._index())
    await way("chart", node.charts.show(patient))
    await way("Today", node.visits.today())
    await way("vaccine list", node.vaccines.due())
    await way("vaccine card", node.vaccines.show(patient))
    await way("patient's copy", node.takehome.seal(patient))
    export = Exporter(node, folder, lambda told: None)
    await way("export", export.run())
    assert export.bytes_out > len(raw)
    token = {"Authorization": f"Bearer {node.tokens.create(f'test{size}', may=('*',)).secret}"}
    async with (
        serve_http(node, 0) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", headers=token) as client,
    ):
        search = f"/fhir/DocumentReference?patient={patient.hex()}"
        assert await way("FHIR search", fetched(client, search)) > len(raw)
        async with client.get(f"{search}&_elements=id") as answer:
            [found] = (await answer.json(content_type=None))["entry"]
        read = f"/fhir/DocumentReference/{found['resource']['id']}"
        assert await way("FHIR read", fetched(client, read)) > len(raw) - 100
    place = node.desk.describe(other.key).place
    sending = node.referrals.send(patient, place, reason="E11", records=[added.id])
    sent = (await way("referring", sending)).receipt
    await until(lambda: other.find(sent.id), "the referral", seconds=600)
    await other.receipt(sent.id).final(timeout=600)
    [lent] = await way("lent with a referral", other.referrals.records(sent.id))
    assert lent.resource == raw
    items = await way("lent, in the timeline", other.timelines.of(patient))
    assert [item.resource == raw for item in items if item.id == added.id] == [True]
    await way("lent, in the chart", other.charts.show(patient))
    await way("lent, Today", other.visits.today())
    await way("who read it", node.audit.all_of(patient))
    await way("courier's border", staying(node, place, {}))
    await way("first look after a start", first_look(node, patient))
    await returned_and_retracted(way, node, other, sent.id, added.id, raw)
    await erased(way, node, other, patient, [added.id])
    await erased(way, node, other, patient, [])


async def returned_and_retracted(
    way: Ways, node: Any, other: Any, referral: bytes, record: bytes, raw: bytes
) -> None:
    patient = node.find(record).envelope.subject
    await node.patients.retract(record, reason="wrong-patient")
    await way("retracted, FHIR index", node.resources.whole([patient]))
    assert (
        node.resources.table.row("DocumentReference", record.hex()).how is ResourceState.WITHDRAWN
    )
    back = await way("returning a result", other.referrals.return_result(referral, raw))
    await until(lambda: node.find(back.id), "the result", seconds=600)
    await node.receipt(back.id).final(timeout=600)
    [result] = await way("returned result", node.referrals._results(patient))
    assert result.resource == raw
    await way("returned, in the chart", node.charts.show(patient))


async def erased(way: Ways, node: Any, other: Any, patient: bytes, records: list[bytes]) -> None:
    staff = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]

    async def everywhere() -> None:
        said = await node.erasure.shred(patient, records, reason=REASON, staff=staff)
        await until(lambda: len(receipts(node.state(), said.id)) == 2, "receipts", seconds=600)
        await said.final(timeout=600)

    await way("erasing a record" if records else "erasing the patient", everywhere())
    for each in (node, other):
        assert not any(each.find(name).loose for name in records)
        assert records or not any(entry.loose for entry in each.patients._entries(patient))


async def first_look(node: Any, patient: bytes) -> None:
    assert list(Subjects(node.desk.logs, node.inner.world.disk).about(patient))


async def test_a_record_at_its_limit_does_not_hold_the_loop(tmp_path: Path) -> None:
    """A short one comes first, to load the code. Both nodes share the loop that is measured."""
    async with local_network() as network:
        clinic = await network.open(network.home("clinic", place="shan/mu"))
        hospital = await network.open(network.home("hospital", place="shan/county"))
        await network.in_sight()
        await network.found_mesh(engine="raft")
        await written_and_read(Ways(counts=False), clinic, hospital, 2_000, tmp_path / "short")
        way = Ways(counts=True)
        await written_and_read(way, clinic, hospital, RECORD_BYTES_MAX, tmp_path / "long")
        assert not way.too_long


async def test_an_amendment_at_its_limit_does_not_hold_the_loop() -> None:
    """A short scan is replaced by the longest."""
    async with local_network("clinic") as network:
        patients = network.nodes[0].patients
        who = Demographics(patient=patients.new_pseudonym(), names=(PatientName(text="Wang"),))
        patient, _ = await patients.register(who)
        first = await patients.add(scan(patient, 2_000), patient=patient)
        raw = scan(patient, RECORD_BYTES_MAX)
        async with not_held("amending"):
            second = await patients.amend(first.id, raw, reason="corrected")
            items = await patients.timeline(patient)
        assert [item.resource == raw for item in items if item.id == second.id] == [True]


@pytest.mark.parametrize("size", [200_000, RECORD_BYTES_MAX], ids=["short", "longest"])
async def test_resealing_does_not_hold_the_loop(size: int) -> None:
    """A scan is sealed before the keys turn and stored after it, so it is late."""
    async with local_network("clinic") as network:
        node = network.nodes[0]
        patients = node.patients
        who = Demographics(patient=patients.new_pseudonym(), names=(PatientName(text="Wang"),))
        patient, _ = await patients.register(who)
        late = seal_record(
            read_resource(scan(patient, size)),
            ring=patients._ring(patient),
            place=patients._place(patient),
            entropy=node.desk.entropy,
        )
        drafts = record_drafts(late, patient, patients._refs(patient))
        await node.consent.rotate(patient)
        record = (await node.submit_drafts(drafts))[-1].id
        async with not_held("resealing"):
            await node.consent.resealing.run(patient)
        assert len(reseals(node.state(), record)) == 1
