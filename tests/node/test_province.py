"""Two counties, each with a village, and a province: real nodes."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncIterator
from io import BytesIO
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from p2pmed.app.drives.parcel import Packer, Parcel
from p2pmed.app.web.server import serve_http
from p2pmed.errors import ConfigError, CredentialError, Denied, Invalid
from p2pmed.functions.answers import plain
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.revocation import Revocation, RevocationReason
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.prescriptions.rows import prescription_facts
from p2pmed.medical.exchange.province import answers, at_county
from p2pmed.medical.exchange.province.at_province import ProvinceBooks
from p2pmed.medical.exchange.province.letters import (
    Answer,
    Control,
    Head,
    Mark,
    Report,
    Rows,
    Use,
)
from p2pmed.medical.exchange.province.spends import spent_twice
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.medical.record.withdrawn_certificates import CertificateNotice, certificate_notices
from p2pmed.medical.supply.drugs.pack_trace import lot_standing
from p2pmed.medical.supply.drugs.packs import Recall
from p2pmed.medical.supply.medicines.lots.recalled_lots import is_recalled
from p2pmed.medical.supply.medicines.rules import MedicineRecall
from p2pmed.mesh.discrepancies import Ruling
from p2pmed.mesh.membership import is_revoked
from p2pmed.mesh.qualifications import QualificationNotice
from p2pmed.node.node import Node
from p2pmed.testing import LocalNetwork, local_network, until

PASSED_ON = ("drug.recall", "medicine.recall", "credential.revoke", "qual.suspend")

GTIN = "09506000134352"


class Land:
    def __init__(self, network: LocalNetwork) -> None:
        self.network, self._files = network, count()

    def file(self) -> Path:
        return self.network.folder / f"letter-{next(self._files)}"

    async def node(self, role: str, place: str, *, founds: bool = True) -> Node:
        node = await self.network.open(self.network.home(role, place=place), connect=False)
        if founds:
            await node.found_mesh(name=place)
        return node

    async def county(self, place: str) -> tuple[Node, Node]:
        county, village = await self.node("county", place), await self.node("clinic", f"{place}/mu")
        village.dial(f"127.0.0.1:{county.port}")
        await until(lambda: county.desk.describe(village.key).name, "the village is known")
        await county.service("province").join(self.invitation)
        return county, village

    async def begin(self) -> None:
        self.province = await self.node("authority", "shan", founds=False)
        self.invitation = Path((await self.province.service("province").invite(self.file())).file)
        self.east, self.mu = await self.county("shan/east")
        self.west, self.nam = await self.county("shan/west")

    async def letters(self, *counties: Node) -> None:
        for county in counties or (self.east, self.west, self.east):
            await until(lambda: not county.status()["pending"], "all is ordered")
            report, answer = self.file(), self.file()
            await county.service("province").report(report)
            for _ in range(2):  # each comes twice
                answer.unlink(missing_ok=True)
                await self.province.service("province").answer(report, answer)
                await county.service("province").take(answer)


@pytest.fixture
async def land() -> AsyncIterator[Land]:
    async with local_network() as network:
        made = Land(network)
        await made.begin()
        yield made


async def patient_at(node: Node) -> bytes:
    name, names = node.patients.new_pseudonym(), (PatientName(text="Wang"),)
    who = Demographics(patient=name, names=names, birth_date="1980-01-01")
    return (await node.patients.register(who))[0]


async def anchored(*receipts: Any) -> None:
    await until(lambda: all(each.level == "anchored" for each in receipts), "anchored")


@pytest.mark.promise("threats.md", "a pack handed out twice")
async def test_what_two_counties_spent_is_a_discrepancy_in_both(land: Land) -> None:
    """A copied pack and a prescription filled twice; one decision serves both. No log passes."""
    mu, nam = land.mu, land.nam
    patient = await patient_at(mu)
    issued = await mu.prescriptions.issue(patient, "Amlodipine 5 mg", "1", days=5)
    await nam.import_entries([mu.desk.logs.entry(mu.desk.own_log, 0).raw])  # they met once
    await nam.catch_up()
    sheet = mu.prescriptions.sheet(issued.receipt.id.hex()).code
    receipts = []
    for village, own in ((mu, "M1"), (nam, "N1")):
        await village.drugs.commission(GTIN, "L1", "2099-01-01", ("COPY", own))
        who = await patient_at(village)
        receipts += [(await village.drugs.dispense(GTIN, e, who)).receipt for e in ("COPY", own)]
        gave = await village.prescriptions.give(sheet, box_empty=True)
        receipts.append(gave.receipt)
    await anchored(*receipts)
    assert not land.east.discrepancies()
    await land.letters()

    def sides(node: Node) -> dict[str, set[bytes]]:
        found = node.contradictions.unresolved().discrepancies
        return {each.reason: {each.first, each.second} for each in found}

    twice = {
        "unit_dispensed": {receipts[0].id, receipts[3].id},
        "prescription_twice": {receipts[2].id, receipts[5].id},
    }
    for node in (land.east, land.west, mu, nam):
        await until(lambda: sides(node) == twice, "both discrepancies")
    shown = land.province.service("province").show()
    assert [each.counties for each in shown.spent_twice] == [("shan/east", "shan/west")] * 2
    namesakes = plain(shown)
    for each in namesakes["counties"]:
        each["name"] = "Hospital"
    for each in namesakes["spent_twice"]:
        each["counties"] = ["Hospital"] * 2
    said = "\n".join(answers.status(namesakes))
    assert "Hospital (shan/east), Hospital (shan/west)" in said
    assert f"Hospital (shan/west) reports by the device {land.west.key.hex()}" in said
    assert {log_key.author for log_key, _ in land.province.desk.logs.frontier()} == {
        land.province.key
    }
    assert land.west.find(receipts[0].id) is None
    assert not land.east.desk.logs.of_author(nam.key)
    report = Parcel(land.province, BytesIO(await land.east.service("province")._report()))._label
    assert patient not in report

    decided = await land.east.contradictions.resolve(
        shown.spent_twice[0].id, Ruling.BOTH_STAND, "copy"
    )
    await decided.receipt.final()
    await land.letters()
    [adopted] = land.west.contradictions.decided().discrepancies
    assert (adopted.id, adopted.ruling) == (shown.spent_twice[0].id, "both_stand")
    assert adopted.decided is None
    assert land.east.contradictions.decided().discrepancies[0].decided is not None
    assert len(land.province.service("province").show().spent_twice) == 1

    # Both decide the other one before they hear of each other; then West gives in.
    ends, name = (land.province, land.east, land.west), shown.spent_twice[1].id
    for county, ruling in ((land.east, Ruling.FIRST_STANDS), (land.west, Ruling.NEITHER_STANDS)):
        await (await county.contradictions.resolve(name, ruling, "seen")).receipt.final()
    await land.letters()
    for status in (each.service("province").show() for each in ends):
        assert [each.rulings for each in status.spent_twice] == [("first_stands", "neither_stands")]
        assert "shan/west: neither_stands); one must" in " ".join(answers.status(plain(status)))
    await (await land.west.contradictions.resolve(name, Ruling.FIRST_STANDS, "yes")).receipt.final()
    await land.letters(land.west, land.east)
    assert not any(each.service("province").show().spent_twice for each in ends)


async def test_heads_recalls_and_revocations_pass_over_http(land: Land) -> None:
    """Each is written once by the province; one county cannot revoke in another."""
    east, west, province = land.east, land.west, land.province
    stolen = await land.node("clinic", "shan/east/ka", founds=False)
    await patient_at(stolen)
    before = list(stolen.desk.logs.entries(stolen.desk.own_log, 0, 99))
    for county in (east, west):
        await county.import_entries([each.raw for each in before])
        await county.catch_up()
    await (await east.submit(Recall(gtin=GTIN, lot="L9", reason="sterility"))).final()
    for device in (stolen.key, land.nam.key):
        await (await east.service("itself").revoke(device)).receipt.final()
    async with serve_http(province, 0):
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        await province.pages.share(port=port)
        for county in (east, west):
            await county.service("province").join(land.invitation, address=f"127.0.0.1:{port}")
        for county in (east, west, east, west):
            await county.service("province").exchange()
    await until(lambda: is_revoked(land.nam.state(), stolen.key), "revoked in the other county")
    assert lot_standing(land.nam.state(), GTIN, "L9")[1]
    assert not is_revoked(west.state(), land.nam.key)
    for node in (east, land.mu, west):  # the province never held them, which must not taint them
        assert not node.desk.is_doubtful(before[-1])
        assert node.receipt(before[-1].id).verdict.applied
    assert province.service("province").show().unchecked == (land.nam.key,)
    written = province.desk.logs.of_kinds(province.desk.own_log, 0, 99, PASSED_ON)
    assert [each.kind for each in written] == ["drug.recall", "credential.revoke"]
    head = west.service("province").show().counties[0]
    assert head.ledger == east.ledger
    assert head.digest == at_county.header_digest(
        east.desk.chains.block_at(east.ledger, head.height).block.header
    )
    with pytest.raises(ConfigError, match="cannot be reached"):
        await east.service("province").exchange()
    assert "cannot be reached" in east.service("province").show().fault


async def test_letters_that_do_not_hold_and_a_new_province(land: Land, monkeypatch) -> None:
    """Nothing is taken of a torn or false one; a province with an empty disk is told all again."""
    east, province = land.east, land.province

    async def answered(report: Report, by: Node = east) -> None:
        await province.service("province").answered(
            Packer(by, [province.keys.box_public], report).seal()
        )

    report = await at_county.report(east)
    with pytest.raises(ConfigError, match="damaged"):
        await province.service("province").answered((await east.service("province")._report())[:-1])
    false = replace(report.head, header=replace(report.head.header, height=99))
    for letter, by in ((replace(report, head=false), east), (report, land.west), (report, land.mu)):
        with pytest.raises(CredentialError):
            await answered(letter, by)
    assert not province.service("province").show().counties
    with pytest.raises(Invalid, match="does not speak for a county"):
        await land.mu.service("province").join(land.invitation)
    with pytest.raises(Invalid, match="is no address"):
        await east.service("province").join(land.invitation, address="somewhere")

    for lot in "AB":
        await (await east.submit(Recall(gtin=GTIN, lot=lot, reason="sterility"))).final()
    await land.letters(east)
    await (await east.submit(Recall(gtin=GTIN, lot="C", reason="sterility"))).final()
    assert not province.service("province").show().counties[0].forked
    await answered(replace(await at_county.report(east), start_digest=bytes(32)))
    assert province.service("province").show().counties[0].forked
    new = await land.node("authority", "shan", founds=False)
    monkeypatch.setattr(at_county, "FULL_BYTES", 1)
    async with serve_http(new, 0) as port:
        invitation = Path((await new.service("province").invite(land.file())).file)
        await east.service("province").join(invitation, address=f"127.0.0.1:{port}")
        monkeypatch.setattr("p2pmed.medical.exchange.province.service.EVERY_S", 0.05)
        by_itself = asyncio.create_task(east.service("province").keep())
        await until(lambda: all(lot_standing(new.state(), GTIN, e)[1] for e in "ABC"), "recalls")
        by_itself.cancel()
        await asyncio.wait([by_itself])


def given(*uses: tuple[int, int, int], supply: Any = None, is_pack: bool = False) -> Mark:
    made = tuple(Use(bytes([name]) * 32, day, quantity) for name, day, quantity in uses)
    return Mark(bytes(16), is_pack, made, supply)


MONTHLY = (30, 3, 30)


@pytest.mark.parametrize(
    ("east", "west", "twice"),
    [
        (given((1, 0, 1), is_pack=True), given((2, 0, 1), is_pack=True), True),
        (given((1, 0, 1), is_pack=True), given((1, 0, 1), is_pack=True), False),
        (given((1, 0, 1), is_pack=True), given(is_pack=True), False),
        (given((1, 0, 30), supply=MONTHLY), given((2, 28, 30)), False),
        (given((1, 0, 30), supply=MONTHLY), given((2, 3, 30)), True),
        (given((1, 0, 10), supply=MONTHLY), given((2, 0, 20)), False),
        (given((1, 0, 30), supply=MONTHLY), given((1, 0, 30)), False),
        (given(supply=MONTHLY), given((2, 0, 30), (3, 1, 30)), True),
        (given((1, 0, 30)), given((2, 0, 30)), False),
    ],
)
def test_only_what_was_too_much_is_spent_twice(east: Mark, west: Mark, twice: bool) -> None:
    """A repeat that is due, two parts of one supply, and one spend that both hold are in order."""
    assert bool(spent_twice({b"e": east, b"w": west})) == twice


async def test_a_late_answer_puts_no_head_back(land: Land) -> None:
    """The stick with the first answer turns up after the second."""
    east, report, late = land.east.service("province"), land.file(), land.file()
    await until(lambda: not land.east.status()["pending"], "all is ordered")
    await east.report(report)
    await land.province.service("province").answer(report, late)
    await land.letters(land.west, land.east, land.east)
    heads = east.show().counties
    assert len(heads) == 2
    assert (await east.take(late)).counties == heads


async def test_a_recall_stops_a_pack_that_the_other_county_never_heard_of(land: Land) -> None:
    """Packs do not pass the province; the lot in the scanned code is enough."""
    await (await land.east.drugs.recall(GTIN, "L9", "sterility")).receipt.final()
    await land.letters()
    checked = land.west.drugs.verify(f"(01){GTIN}(10)L9(21)Z1")
    assert (checked.status, checked.recalled) == ("unknown_here", True)
    assert not land.west.drugs.verify(f"(01){GTIN}(10)L8(21)Z1").recalled


async def test_a_loose_lot_is_recalled_until_all_have_lifted_it(land: Land, monkeypatch) -> None:
    """Not by a clinic, nor lifted by another county; a cut answer and a revoked county show."""
    east, west, province = land.east, land.west, land.province

    async def says(node: Node, lot: str, *, lifted: bool = False) -> None:
        receipt = await node.submit(MedicineRecall("zinc", lot, "contamination", lifted))
        await (node.catch_up() if node is province else receipt.final())

    def stopped(node: Node) -> list[str]:
        return [lot for lot in "ABCD" if is_recalled(node.desk, "zinc", lot, "nowhere")]

    for node, lots in ((east, "ABC"), (west, "B"), (province, "C"), (land.mu, "D")):
        for lot in lots:
            await says(node, lot)
    logs, own = land.mu.desk.logs, land.mu.desk.own_log
    [local] = logs.of_kinds(own, 0, 99, PASSED_ON)  # as if that clinic sat in the county's mesh
    control = Control(local.raw, logs.entry(own, 0).raw, None)
    await ProvinceBooks(province)._pass_on(control, Head(east.ledger, "", "", 0, b"", 0))
    with monkeypatch.context() as patch:
        patch.setattr("p2pmed.medical.exchange.province.at_province.FULL_BYTES", 1)
        await land.letters(east)
    assert east.service("province").show().more
    await land.letters()
    assert not east.service("province").show().more
    await until(lambda: stopped(land.nam) == ["A", "B", "C"], "the other county's village")
    await says(west, "A", lifted=True)
    await land.letters(west)
    assert stopped(province) == ["A", "B", "C"]
    for lot in "ABC":
        await says(east, lot, lifted=True)
    await land.letters(east, west)
    assert stopped(province) == stopped(west) == ["B", "C"]

    [device, _] = [each.device for each in province.service("province").show().counties]
    assert device == east.key
    await province.submit(Revocation(device, bytes(16), RevocationReason.SUPERSEDED, ""))
    await province.catch_up()
    await land.letters(west)
    assert [each.revoked for each in west.service("province").show().counties] == [True, False]


async def test_a_withdrawn_qualification_ends_wherever_it_is_or_becomes_known(land: Land) -> None:
    """The person's own in the other county stays, with a warning; no county ends another's."""
    east, west, nam, doctor = land.east, land.west, land.nam, bytes([5] * 32)

    async def issue(node: Node) -> bytes:
        issued = await node.qualifications.issue(doctor, role="doctor", scopes=["prescribe"])
        await issued.receipt.final()
        return issued.receipt.id

    async def meet(up_to: bytes) -> None:
        end = east.find(up_to).seq + 1
        await west.import_entries(
            [e.raw for e in east.desk.logs.entries(east.desk.own_log, 0, end)]
        )

    async def stands(node: Node, name: bytes, how: str) -> None:
        def all_of() -> dict[bytes, str]:
            known = node.qualifications.overview().qualifications
            return {each.qualification: each.standing for each in known}

        await until(lambda: not node.status()["pending"] and all_of().get(name) == how, how)

    early, late, own = await issue(east), await issue(east), await issue(west)
    await meet(early)
    await stands(nam, early, "valid")
    await (await east.qualifications.suspend(early, until_ms=2**42, reason="inquiry")).final()
    await (await east.qualifications.revoke(late, reason="struck-off")).final()
    await land.letters(east, west)
    await stands(nam, early, "suspended")
    [told] = west.qualifications.overview(doctor).elsewhere
    assert (told.qualification, told.place, told.reason) == (late, "shan/east", "struck-off")
    again = await west.qualifications.issue(doctor, role="doctor", scopes=["record"])
    assert again.elsewhere == (told,)

    await (await east.qualifications.lift(early, reason="cleared")).final()
    await land.letters(east)
    await (await east.qualifications.suspend(early, until_ms=2**42, reason="again")).final()
    await land.letters(west)
    await stands(nam, early, "valid")
    await meet(late)
    await stands(nam, late, "revoked")
    assert not west.qualifications.overview().elsewhere

    def notice(name: bytes, until_ms: int | None, seq: int) -> QualificationNotice:
        log_key = east.desk.own_log
        return QualificationNotice(name, doctor, until_ms, "x", *log_key, seq, 0, "shan/east", True)

    await land.province.submit(notice(own, None, 999))
    await land.letters()
    await land.province.submit(notice(early, 0, 1))  # an echo of something old
    await land.letters()
    await stands(west, own, "valid")
    await stands(east, early, "suspended")
    await stands(nam, early, "suspended")


async def test_a_referral_across_the_border_brings_no_ledger(land: Land, tmp_path) -> None:
    """The other county reads and answers it, and anchors nothing. The province takes no parcel."""
    mu, west = land.mu, land.west
    ward = await land.node("hospital", "shan/west", founds=False)
    await land.letters()
    for each in (ward, west):
        await mu.import_entries([each.desk.logs.entry(each.desk.own_log, 0).raw])
    await mu.catch_up()
    sent = await mu.referrals.send(await patient_at(mu), "shan/west", reason="rash")
    await anchored(sent.receipt)
    there = Path((await mu.service("couriers").pack("shan/west", tmp_path)).file)
    for each in (ward, west):
        assert (await each.service("couriers").take(there)).whole
        await each.catch_up()
    assert not west.desk.chains.height(mu.ledger)
    await until(lambda: not west.status()["pending"], "no anchor waits there for blocks")
    assert (await ward.referrals._letter(sent.receipt.id)).reason == "rash"
    await ward.referrals.accept(sent.receipt.id)
    await ward.referrals.close(sent.receipt.id)
    with pytest.raises(Denied, match="closed"):
        await ward.referrals.accept(sent.receipt.id)
    await until(lambda: mu.desk.describe(land.province.key).name, "the province is known")
    with pytest.raises(Invalid, match="is a health authority"):
        await mu.service("couriers").pack("shan", tmp_path)

    # Only a parcel tells them of an erasure, which also closes what is still open.
    erased, couriers = await patient_at(mu), mu.service("couriers")
    second = (await mu.referrals.send(erased, "shan/west", reason="cough")).receipt.id
    await ward.service("couriers").take(Path((await couriers.pack("shan/west", tmp_path)).file))
    await ward.catch_up()
    assert [each.id for each in ward.referrals._not_closed()] == [second]
    staff = [PersonKeys.generate(mu.inner.world.entropy) for _ in range(2)]
    for each in (await patient_at(mu), erased):
        await mu.erasure.shred(each, (), reason=ShredReason.PATIENT_WISH, staff=staff)
    assert [each.untold for each in couriers.road().places] == [1]
    await ward.service("couriers").take(Path((await couriers.pack("shan/west", tmp_path)).file))
    await ward.catch_up()
    assert [each.untold for each in couriers.road().places] == [0]
    assert not ward.referrals._not_closed()
    assert all(each.closed for each in (await ward.referrals.overview()).referrals)
    with pytest.raises(Denied, match="closed"):
        await ward.referrals.accept(second)


async def test_a_parcel_takes_only_the_logs_abroad_that_are_needed(land: Land, tmp_path) -> None:
    """A neighbour's log and image go once it has opened a record there; so does its erasure."""
    mu, lo = land.mu, await land.node("clinic", "shan/east/lo")
    ward = await land.node("hospital", "shan/west", founds=False)
    for each in (mu, lo):
        await each.import_entries(
            [e.desk.logs.entry(e.desk.own_log, 0).raw for e in (ward, land.west)]
        )
        await each.catch_up()
    await anchored((await mu.referrals.send(await patient_at(mu), "shan/west", reason="a")).receipt)
    patient = await patient_at(lo)
    (tmp_path / "rash.jpg").write_bytes(bytes(1_000))
    link = (await lo.attachments.attach(patient, tmp_path / "rash.jpg"))[0].link

    async def carry() -> None:
        await lo.service("bundles").export(file := land.file(), attachments=True)
        await mu.service("bundles").take_in(file)
        await mu.catch_up()
        await until(lambda: link.file in mu.desk.files.held or not lo.desk.files.held, "the image")
        made = await mu.service("couriers").pack("shan/west", tmp_path)
        assert (await ward.service("couriers").take(Path(made.file))).whole
        await ward.catch_up()

    await carry()
    assert ward.desk.logs.next_seq(lo.desk.own_log) == 1
    assert link.file not in ward.desk.files.held
    assert (await mu.service("couriers").pack("shan/west", tmp_path)).left_behind == 0
    sent = (await lo.referrals.send(patient, "shan/west", reason="cough")).receipt.id
    await carry()
    assert (await ward.referrals._letter(sent)).reason == "cough"
    await until(lambda: link.file in ward.desk.files.held, "the image is there")
    staff = [PersonKeys.generate(lo.inner.world.entropy) for _ in range(2)]
    await lo.erasure.shred(patient, (), reason=ShredReason.PATIENT_WISH, staff=staff)
    await carry()
    assert sent not in [each.id for each in ward.referrals._not_closed()]
    back = await ward.service("couriers").pack("shan/east/mu", tmp_path)
    await mu.service("couriers").take(Path(back.file))
    later = await patient_at(lo)
    await carry()
    assert not [*ward.desk.logs.about(later)]


async def test_a_lost_card_and_a_withdrawn_certificate_are_refused_everywhere(land: Land) -> None:
    """Where they are known, unknown, or become known later; no letter names the patient."""
    mu, nam, west = land.mu, land.nam, land.west
    who = Demographics(patient=mu.patients.new_pseudonym(), names=(PatientName(text="Wang"),))
    made = await mu.cards.enrol(who)
    void, good = [await mu.certificates.fit(made.patient, each) for each in ("ship", "mine")]
    before = [each.raw for each in mu.desk.logs.entries(mu.desk.own_log, 0, 99)]
    await west.import_entries(before)
    await west.catch_up()
    assert west.cards.scan(made.card.text).good
    await mu.cards.revoke(made.card.card)
    await anchored(await mu.certificates.withdraw(void.receipt.id))
    report = Parcel(land.province, BytesIO(await land.east.service("province")._report()))._label
    assert made.patient not in report
    far = await land.node("county", "shan/north")
    await far.service("province").join(land.invitation)
    await land.letters(land.east, west, far)
    assert land.province.desk.logs.next_seq(land.province.desk.own_log) == 3  # each once

    async def refuses(node: Node) -> None:
        with pytest.raises(Denied, match="reported lost"):
            await node.cards.open(made.card.text)
        assert (await node.certificates.check(void.code)).standing == "withdrawn"

    await refuses(far)
    await far.import_entries(before)
    await far.catch_up()
    await until(lambda: nam.cards.scan(made.card.text).revoked, "the other county's village")
    for node in (far, west):
        await refuses(node)
        assert node.cards.known(made.patient)[made.card.card].revoked
        assert node.cards.scan(made.family.text).good
        assert (await node.certificates.check(good.code)).standing == "genuine"

    # One county does not withdraw another's certificate.
    false = CertificateNotice(bytes.fromhex(good.number), mu.key, "shan/east/mu")
    letter = replace(await at_county.report(west), certificates=(false,))
    await land.province.service("province").answered(
        Packer(west, [land.province.keys.box_public], letter).seal()
    )
    assert not certificate_notices(land.province.state(), false.number)


async def test_a_county_that_lost_blocks_reports_those_that_it_makes_again(land: Land) -> None:
    """The province has a later block of a history that the restored county no longer has."""
    east, books = land.east, ProvinceBooks(land.province)
    await land.letters(east)
    head = books.heads.get(east.ledger)
    lost = replace(head, height=east.desk.chains.height(east.ledger) + 3, digest=bytes(32))
    books.heads.put(lost, east.ledger)
    await land.letters(east)
    for lot in "ABCD":
        await (await east.submit(Recall(gtin=GTIN, lot=lot, reason="sterility"))).final()
        await land.letters(east)
        assert lot_standing(land.province.state(), GTIN, lot)[1]
    [shown] = east.service("province").show().counties
    assert shown.forked
    assert shown.digest == at_county.header_digest(
        east.desk.chains.block_at(east.ledger, shown.height).block.header
    )

    old = replace(at_county.last_answer(east), heads=(replace(head, heard_ms=1),))
    Rows(east.desk.disk, "answer", Answer).put(old)
    assert "NO NEWS from" in " ".join(answers.status(plain(east.service("province").show())))
    await east.service("province").report(own := land.file())
    for file, said in ((own, "for another device"), (land.invitation, "no report and no answer")):
        with pytest.raises(Invalid, match=said):
            await east.service("province").take(file)


async def test_a_county_with_a_new_ledger_takes_the_old_ones_place(land: Land) -> None:
    """It hears of what its village spent, here a prescription that was cancelled and given."""
    mu, nam = land.mu, land.nam
    issued = await mu.prescriptions.issue(await patient_at(mu), "Amlodipine 5 mg", "1", days=5)
    name = issued.receipt.id.hex()
    await nam.import_entries([mu.desk.logs.entry(mu.desk.own_log, 0).raw])
    await nam.catch_up()
    gave = await nam.prescriptions.give(mu.prescriptions.sheet(name).code, box_empty=True)
    ended = await mu.prescriptions.cancel(name, "allergy")
    await anchored(gave.receipt, getattr(ended, "receipt", ended))
    await land.letters()
    [found] = land.west.contradictions.unresolved().discrepancies
    assert (found.reason, found.second) == ("prescription_after_end", gave.receipt.id)
    await (
        await land.west.contradictions.resolve(found.id, Ruling.FIRST_STANDS, "ok")
    ).receipt.final()
    await land.letters(land.west)

    new = await land.node("county", "shan/east")
    await new.import_entries([e.raw for e in mu.desk.logs.entries(mu.desk.own_log, 0, 99)])
    await until(
        lambda: prescription_facts(new.final_state(), issued.receipt.id).ended, "the village's log"
    )
    await new.service("province").join(land.invitation)
    await land.letters(new)
    assert [each.ruling for each in new.contradictions.decided().discrepancies] == ["first_stands"]
    heads = land.province.service("province").show().counties
    assert [each.ledger for each in heads if each.replaced] == [land.east.ledger]
    await new.service("province").report(land.invitation, force=True)
