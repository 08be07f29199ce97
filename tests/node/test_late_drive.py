"""A lost laptop's last drive reaches the county after the laptop was revoked and replaced."""

from __future__ import annotations

import asyncio

import pytest

from p2pmed.app.admin.late_work import late_work_lines
from p2pmed.app.drives import exchange
from p2pmed.errors import Conflict
from p2pmed.medical.record.timeline import TimelineMark
from p2pmed.medical.supply.stockbook.formatters import stocked
from p2pmed.mesh.health import DeviceHealth
from p2pmed.mesh.membership import is_distrusted
from p2pmed.mesh.programs import ProgramRuns
from p2pmed.node.admin import own_ledger
from p2pmed.node.home.recovery_words import show_recovery_words
from p2pmed.testing import until
from p2pmed.testing.homes import PASSPHRASE
from tests.node import test_own_part
from tests.node.test_county_model import ask
from tests.node.test_nothing_but_the_answer import findings
from tests.node.test_own_part import allergy, enrolled
from tests.node.test_replacement_laptop import new_laptop
from tests.web.pages.test_two_places import signed_in

county = test_own_part.county


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_what_does_not_count_is_named(county, monkeypatch, tmp_path):
    """On the charts, on the first page, and in the stock until the shelf is counted."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    [mu], office = await county.villages("mu"), county.office
    words = await asyncio.to_thread(show_recovery_words, mu.sessions.folder, PASSPHRASE)
    await mu.stock.item("gloves", "Gloves")
    await mu.stock.receive("gloves", "5", lot="Y", expiry="2090-06")
    wang, stolen = await enrolled(mu), mu.ledger
    await wang.receipt.final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(wang.receipt.entry))
    await allergy(mu, qian := (await enrolled(mu)).patient)
    await mu.submit(ProgramRuns(version="0.9.0"))  # no person's work, so it is not named
    late = (await mu.stock.receive("gloves", "100", lot="Z", expiry="2090-06")).receipt
    await late.final(timeout=30)
    await exchange.exchange(mu, tmp_path)
    await county.stacks["shan/mu"].aclose()
    await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    new = await new_laptop(county, "shan/mu", words)
    await county.comes([new], [new], lambda: new.ledger not in (None, stolen))
    before = [node.timelines.as_of(wang.patient).gaps for node in (office, new)]
    assert all(before)
    assert "came_too_late" not in findings(new)

    await exchange.exchange(office, tmp_path)
    await county.comes([new], [new], lambda: new.find(late.id))
    for node, gaps in zip((office, new), before, strict=True):
        assert node.timelines.as_of(wang.patient).gaps == gaps
        assert node.timelines.as_of(qian).gaps == gaps
        assert not node.timelines.as_of(qian).is_current
    says = findings(new)["came_too_late"].says
    assert says.endswith("do not count: patient.register (1), record.add (1), stock.move (1)")
    assert [(e.item, e.lot, e.id) for e in new.stock.show().not_counted] == [
        ("Gloves", "Z", late.id)
    ]
    assert "A lost computer" in stocked(await ask(new, "stock.show"))[-1]
    async with signed_in(new) as pages:
        assert "Gloves" in (await pages.get("/stock")).partition("A lost computer")[2][:200]

    await new.stock.count("gloves", "5", lot="Y")
    assert new.stock.show().not_counted
    await new.stock.count("gloves", "90", lot="Z")
    assert not new.stock.show().not_counted
    assert [each.quantity for each in new.stock.show().lying] == [5, 90]


@pytest.mark.parametrize(("version", "warns"), [("0.7.0", True), ("0.8.0", False)])
@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_a_lost_0_7_laptop_may_have_taken_deductions(county, version, warns, monkeypatch):
    monkeypatch.setattr("p2pmed.app.health.reports.running_version", lambda: version)
    [mu, tam], office = await county.villages("mu", "tam"), county.office
    numbers = dict.fromkeys(("backed_up_ms", "free_mb", "credential_ms", "line_ms"), 0)
    report = await mu.submit(DeviceHealth(version=version, findings=(), **numbers))
    await report.final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(report.entry))
    assert not mu.stock.show().may_lack_deductions
    await county.stacks["shan/mu"].aclose()
    await office.service("itself").revoke(mu.key)
    spare = await new_laptop(county, "shan/mu")
    await county.comes([spare], [spare, tam], lambda: is_distrusted(spare.state(), mu.key))
    assert any("last day" in each for each in stocked(await ask(spare, "stock.show"))) == warns
    assert not tam.stock.show().may_lack_deductions
    await spare.stock.item("gloves", "Gloves")
    await spare.stock.count("gloves", "5", lot="Y")
    assert not spare.stock.show().may_lack_deductions


@pytest.mark.parametrize("county", ["drive"], indirect=True)
async def test_the_revoker_sees_late_work_and_accepts_it(county, monkeypatch, tmp_path):
    """New facts count at the county and in the village; a change waits for the village."""
    monkeypatch.setattr(own_ledger, "LOOK_S", 0.05)
    monkeypatch.setattr(own_ledger, "CATCH_UP_S", 1)
    [mu], office = await county.villages("mu"), county.office
    words = await asyncio.to_thread(show_recovery_words, mu.sessions.folder, PASSPHRASE)
    await mu.stock.item("gloves", "Gloves")
    wang, broken = await enrolled(mu), mu.ledger
    earlier = await allergy(mu, wang.patient)
    await earlier.final(timeout=30)
    await county.comes([mu], [], lambda: office.is_anchored(earlier.entry))
    qian = await enrolled(mu)
    record = await allergy(mu, qian.patient)
    await mu.stock.receive("gloves", "100", lot="Z", expiry="2090-06")
    change = (await mu.stock.count("gloves", "97", lot="Z")).receipt
    await change.final(timeout=30)
    await exchange.exchange(mu, tmp_path)
    await county.stacks["shan/mu"].aclose()
    await ask(office, "general.revoke", device="mu", reason="key_compromised", wait_s=30)
    new = await new_laptop(county, "shan/mu", words)
    await county.comes([new], [new], lambda: new.ledger not in (None, broken))
    await office.devices.replace(mu.key, new.key)
    with pytest.raises(Conflict):
        await office.devices.accept(mu.key)

    await exchange.exchange(office, tmp_path)
    await county.comes([new], [new], lambda: new.find(change.id))
    assert "late_work" in findings(office)
    assert "late_work" not in findings(new)
    late = [each.kind for each in office.devices.late(mu.key).entries]
    assert {"patient.register", "record.add", "stock.move", "stock.count"} <= {*late}
    assert len(late_work_lines(await ask(office, "general.late", device=mu.key.hex()))) > len(late)
    assert qian.patient not in new.patients.known()
    with pytest.raises(Conflict):
        await new.devices.accept(mu.key)
    with pytest.raises(Conflict):
        await office.devices.accept(mu.key, before=wang.receipt.entry.envelope.wall)

    await office.devices.accept(mu.key)
    await until(lambda: office.receipt(record.id).verdict.applied, "the revival", seconds=30)
    await county.comes([new], [new], lambda: new.receipt(record.id).verdict.applied)
    await county.comes([new], [new], lambda: not new.receipt(change.id).verdict.applied)
    assert qian.patient in new.patients.known()
    chart = await new.charts.show(qian.patient)
    assert [each.records for each in chart.must_not_have.lines] == [(record.id,)]
    assert all(TimelineMark.CONTESTED in e.marks for e in await new.timelines.of(qian.patient))
    assert [each.quantity for each in new.stock.show().lying] == [100]
    for node in (office, new):
        assert not {"late_work", "came_too_late", "county_refused"} & findings(node).keys()
        assert node.receipt(change.id).verdict.code == "awaits_administrator"
    assert [each.change for each in (await new.facility.show()).changes] == [change.id]

    await new.facility.agree(change.id)
    assert [each.quantity for each in new.stock.show().lying] == [97]
    await county.comes([new], [], lambda: office.receipt(change.id).verdict.applied)
