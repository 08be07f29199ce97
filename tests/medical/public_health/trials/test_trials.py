"""Trials on real nodes: a sponsor who drops results, one who falls silent, consent and safety."""

from __future__ import annotations

import json
from codecs import BOM_UTF8
from datetime import timedelta
from functools import partial
from itertools import combinations
from types import SimpleNamespace

import msgspec
import pytest

from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.answers import plain
from p2pmed.functions.typed_lookups import day_text
from p2pmed.identity import sealing
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import (
    Correction,
    Demographics,
    PatientName,
    Seriousness,
    SeriousReaction,
    ShredReason,
)
from p2pmed.medical.clinic_time import ClinicDays
from p2pmed.medical.public_health import shares
from p2pmed.medical.public_health.trials import formatters, packets, rules
from p2pmed.medical.public_health.trials.site import ConsentBy, SafetyGrade, unreported
from p2pmed.medical.record.access import dates
from p2pmed.medical.record.consent import patient_grants
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from tests.medical.patient.erasure.test_erasure import answered

FORM = json.dumps(
    {
        "resourceType": "Questionnaire",
        "url": "urn:test:wound",
        "title": "Wound",
        "status": "active",
        "item": [
            {"linkId": "healed", "text": "Healed?", "type": "boolean", "required": True},
            {"linkId": "note", "text": "Note", "type": "string"},
        ],
    }
)
PROTOCOL = "Main outcome: the wound has healed by Quetzal's scale."
PLACES = (
    ("Maker", "manufacturer", "maker"),
    ("Ethics", "regulator", "ethics"),
    ("Mu", "clinic", "shan/mu"),
    ("North", "clinic", "shan/north"),
    ("Hospital", "hospital", "shan/county"),
    ("Office", "county", "shan"),
)


async def person(node, name="Wang Mei", born="1980-01-01"):
    who = Demographics(
        patient=node.patients.new_pseudonym(), names=(PatientName(text=name),), birth_date=born
    )
    return (await node.patients.register(who))[0]


@pytest.fixture
def later(monkeypatch):
    """Lets days pass at all places."""
    this_day, passed = ClinicDays.this_day, [0]
    monkeypatch.setattr(ClinicDays, "this_day", lambda self: this_day(self) + sum(passed))
    today = dates.clinic_today
    monkeypatch.setattr(dates, "clinic_today", lambda node: today(node) + timedelta(sum(passed)))
    return passed.append


@pytest.fixture
async def net(opened_at, meet, request):
    """Sites and holders have run ``mesh hold all``, as the manual asks; a parameter undoes that."""
    holds_all = getattr(request, "param", True)
    nodes = [await opened_at(*each, holds_all=holds_all) for each in PLACES]
    sponsor, board, mu, north, *_ = nodes
    await meet(*nodes)

    async def begin(title="Zinc for wounds", days=(0, 30, 60, 90), *, ready=True):
        trial = await sponsor.trials.register(
            *(title, PROTOCOL, FORM, "I agree.", sponsor.desk.days.this_day() + 200),
            days=days,
            sites=("shan/mu",),
            board=board.key,
            holders=tuple(each.key for each in nodes[1:]),
        )
        await meet(*nodes)
        if ready:
            await board.trials.approve(trial.id, 1)
            for each in nodes[1:]:
                await each.trials.hold(trial.id)
            await meet(*nodes)
        return trial.id

    return SimpleNamespace(
        nodes=nodes, sponsor=sponsor, board=board, mu=mu, north=north, begin=begin
    )


def without(raw, is_dropped):
    file = packets.read_file(raw)
    kept = (each for each in file.items if not is_dropped(each.content))
    return packets.file_of(bytes.fromhex(file.trial), kept)


@pytest.mark.lengthy
async def test_a_sponsor_who_drops_five_bad_results_is_found_out(
    net, meet, later, opened_at, monkeypatch
):
    """40 enrolled and 160 due: 150 committed, 7 missing, 3 silent; 145 revealed, 5 withheld.

    The auditor joins afterwards, has no part in the trial, and cannot decrypt.
    """
    trial, site = await net.begin(), net.mu.trials
    patients = [await person(net.mu, f"Patient {number}") for number in range(40)]
    for each in patients:
        await site.consent(each, trial, 1, ConsentBy.PATIENT)
    for visit in range(1, 5):
        for number, each in enumerate(patients):
            if visit < 4 or number >= 10:
                is_bad = visit == 4 and number >= 35
                await site.fill(each, trial, visit, {"healed": "no" if is_bad else "yes"})
            elif number < 7:
                await site.missing(each, trial, visit, "did not come")
        later(30)
    await meet(net.mu, net.sponsor)
    whole = await net.sponsor.trials.file(trial)
    published = without(whole, lambda content: '"valueBoolean":false' in content)
    await net.sponsor.trials.announce(published)
    auditor = await opened_at("Newspaper", "insurer", "elsewhere")
    await meet(net.sponsor, auditor)
    monkeypatch.delattr(sealing, "unwrap")
    monkeypatch.delattr(sealing, "open_sealed")

    found = await auditor.trials.checked(published)
    assert formatters.verdict(plain(found))[:3] == [
        "The file is not what was committed.",
        "40 enrolled, 160 forms due: 150 committed, 7 declared missing, 3 silent",
        "145 revealed, 5 withheld",
    ]
    assert [(e.participant.split()[1].split("-")[0], e.visit, e.state) for e in found.gaps] == [
        *((str(number), 4, "silent") for number in (8, 9, 10)),
        *((str(number), 4, "withheld") for number in range(36, 41)),
    ]
    assert found.is_announced
    assert (await auditor.trials.show(trial)).counts == found.counts
    honest = await auditor.trials.checked(whole)
    assert (honest.good, honest.counts.revealed, honest.is_announced) == (True, 150, False)
    changed = await auditor.trials.checked(whole.replace(b":false", b":true"))
    assert (changed.good, changed.changed, changed.counts.withheld) == (False, 5, 5)
    items = packets.read_file(whole).items
    twice = await auditor.trials.checked(packets.file_of(trial, (*items, items[-1])))
    assert (twice.good, twice.added) == (False, 1)
    other = await auditor.trials.checked(whole.replace(b"Main outcome", b"Minor outcome"))
    assert (other.good, other.counts.other_withheld) == (False, 1)


async def test_three_holders_open_a_silent_sponsor_s_trial(net, meet, later, tmp_path):
    """Not early, not two, and not by a false share. The sponsor is never asked."""
    trial, patient = await net.begin(days=(0,)), await person(net.mu)
    await net.mu.trials.consent(patient, trial, 1, ConsentBy.PATIENT)
    await net.mu.trials.fill(patient, trial, 1, {"healed": "no"})
    board, first, second, third, liar = holders = net.nodes[1:]
    later(229)
    assert (await board.trials.show(trial)).state == "overdue"
    with pytest.raises(Conflict, match="not released before"):
        await first.trials.release(trial)
    later(1)
    await first.trials.release(trial)
    await first.trials.release(trial)
    await second.trials.release(trial)
    await meet(*holders)
    with pytest.raises(Denied):
        await board.trials.file(trial)
    false = packets.wrapped(board.keys.box_public, bytes([7] * 32), trial)
    await liar.submit(rules.TrialRelease(trial, board.key, false))
    await meet(*holders)
    with pytest.raises(Invalid, match="only these are here: Mu, North"):
        await board.trials.file(trial)
    await third.trials.release(trial)
    await meet(*holders)
    assert (await board.trials.reveal(trial, tmp_path / "all.json")).unopened == 0
    await meet(*holders)
    found = await liar.trials.check(str(tmp_path / "all.json"))
    assert (found.good, found.is_announced, found.counts.revealed) == (True, True, 1)
    assert (await liar.trials.show(trial)).state == "opened"
    *_, form = packets.read_file((tmp_path / "all.json").read_bytes()).items
    assert '"version":1,"visit":1' in form.content
    assert "Quetzal" in (tmp_path / "all.json").read_text()
    assert patient.hex() not in (tmp_path / "all.json").read_text()


@pytest.mark.parametrize("net", [False], indirect=True)
async def test_a_site_with_only_its_own_part_says_what_is_not_known_and_what_to_do(net):
    trial, patient = await net.begin(), await person(net.mu)
    with pytest.raises(Conflict, match=r"not known here.*`p2pmed mesh hold all`"):
        await net.mu.trials.consent(patient, trial, 1, ConsentBy.PATIENT)


async def test_consent_is_by_version_and_safety_never_waits(net, meet, later):
    """A new version stops forms until it is signed; nothing stops a safety report."""
    trial, site = await net.begin(ready=False), net.mu.trials
    patient, child = await person(net.mu), await person(net.mu, "Li Na", born="2020-01-01")
    await net.board.trials.approve(trial, 1)
    await net.north.submit(rules.TrialAmend(trial, net.sponsor.trials._version(trial)))
    for each in net.nodes[1:]:
        with pytest.raises(Conflict, match="not known here"):
            await site.consent(patient, trial, 1, ConsentBy.PATIENT)
        await each.trials.hold(trial)
        await meet(*net.nodes)
    with pytest.raises(Invalid, match="18 or older"):
        await site.consent(child, trial, 1, ConsentBy.PATIENT)
    with pytest.raises(NotFound, match="no consent"):
        await site.fill(patient, trial, 1, {"healed": "no"})
    before = len(own(net.mu))
    await site.consent(patient, trial, 1, ConsentBy.PATIENT)
    await site.fill(patient, trial, 1, {"healed": "no"})
    assert all(each.envelope.subject != patient for each in own(net.mu)[before:])
    with pytest.raises(Conflict, match="why it is corrected"):
        await site.fill(patient, trial, 1, {"healed": "yes"})
    with pytest.raises(Invalid, match="planned for"):
        await site.fill(patient, trial, 2, {"healed": "yes"})
    await meet(*net.nodes)
    await net.sponsor.trials.amend(trial, "a new risk", consent="I know of the liver.")
    await meet(*net.nodes)
    await site.fill(patient, trial, 1, {"healed": "yes"}, reason="ticked wrongly")
    await net.board.trials.approve(trial, 2)
    await meet(*net.nodes)
    later(30)
    with pytest.raises(Conflict, match="version 2"):
        await site.fill(patient, trial, 2, {"healed": "yes"})
    sent = await site.safety(patient, trial, SafetyGrade.DANGER, "liver failure")
    assert net.mu.desk.kind_of(net.mu.body(sent.entry)).urgent
    await site.consent(patient, trial, 2, ConsentBy.WITNESS)
    await site.fill(patient, trial, 2, {"healed": "yes"})
    await site.withdraw(patient, trial)
    later(30)
    with pytest.raises(Conflict, match="withdrawn"):
        await site.fill(patient, trial, 3, {"healed": "no"})
    await site.safety(patient, trial, SafetyGrade.SERIOUS, "in hospital")
    await meet(*net.nodes)
    later(8)
    first, second = net.board.trials.reports().reports
    assert (first.text, first.overdue, second.overdue) == ("liver failure", True, False)
    assert "Overdue" in formatters.reports(plain(net.board.trials.reports()))[0]
    assert "Wang Mei" in formatters.participants(plain(await site.participants(trial)))[0]
    assert "Zinc" in formatters.listed(plain(await site.all()))[0]
    assert net.north.trials.reports().reports == ()
    await net.sponsor.trials.forward(first.report)
    await meet(*net.nodes)
    later(100)
    shown = await net.north.trials.show(trial)
    n = shown.counts
    assert (n.committed, n.corrected, n.withdrawn, n.silent, n.unconsented) == (2, 1, 2, 0, 0)
    assert "Forms that were corrected: 1" in formatters.shown(plain(shown))
    assert (shown.safety, shown.forwarded) == (2, 1)
    assert [each.enrolled_before for each in shown.versions] == [0, 1]
    assert net.north.trials.protocol(trial).protocol == ""
    kinds = [each.kind for each in await net.mu.timelines.of(patient)]
    assert (kinds.count("QuestionnaireResponse"), kinds.count("AdverseEvent")) == (3, 2)


async def test_names_stay_at_the_site_and_errors_can_be_corrected(net, meet, later):
    """Also after a new version, a withdrawal and the reveal; the record asks for safety reports."""
    trial, site = await net.begin(), net.mu.trials
    mei, li = await person(net.mu, "Mei Green"), await person(net.mu, "王小明")
    for each in (mei, li):
        await site.consent(each, trial, 1, "patient")
    before = len(own(net.mu))
    with pytest.raises(Invalid, match="patient's name"):
        await site.fill(mei, trial, 1, {"healed": "no", "note": "GREEN, Mei limps"})
    await site.fill(mei, trial, 1, {"healed": "no", "note": "green pus on 2026-03-01"})
    await site.safety(li, trial, "serious", "患者王小明黄疸")
    assert all(each.envelope.subject not in (mei, li) for each in own(net.mu)[before:])

    async def owed():
        return [each.must_report for each in (await site.participants(trial)).participants]

    later(1)
    assert await owed() == [False, False]
    await net.mu.reactions.report(mei, "liver failure", medicine="zinc", serious="danger-to-life")
    assert await owed() == [True, False]
    assert (
        "needs a safety report"
        in formatters.participants(plain(await site.participants(trial)))[-1]
    )
    await site.safety(mei, trial, SafetyGrade.DANGER, "liver failure")
    assert await owed() == [False, False]
    await net.sponsor.trials.amend(trial, "a new risk", form=FORM.replace("healed", "closed"))
    await meet(*net.nodes)
    await net.board.trials.approve(trial, 2)
    await meet(*net.nodes)
    assert "患者[…]黄疸" in [each.text for each in net.board.trials.reports().reports]
    await net.sponsor.trials.announce(raw := await net.sponsor.trials.file(trial))
    await meet(*net.nodes)
    assert (await net.north.trials.checked(b"\xef\xbb\xbf" + raw)).good
    await site.withdraw(mei, trial, "Mei Green moved away")
    await site.fill(mei, trial, 1, {"healed": "yes"}, reason="ticked wrongly")
    await meet(*net.nodes)
    found = await net.north.trials.checked(raw)
    assert (found.good, found.newer, found.counts.unconsented) == (False, 2, 0)
    assert "Reveal again" in formatters.verdict(plain(found))[-1]
    raw = await net.sponsor.trials.file(trial)
    assert (await net.north.trials.checked(raw)).good
    assert b"Green" not in raw
    assert b"green pus on 2026-03-01" in raw


@pytest.mark.parametrize("is_dated", [True, False])
async def test_a_death_asks_for_a_safety_report(net, later, is_dated):
    """The list marks a participant who died, until the sponsor is told."""
    trial, site, mei = await net.begin(), net.mu.trials, await person(net.mu)
    await site.consent(mei, trial, 1, ConsentBy.PATIENT)
    day = net.mu.desk.days.this_day()
    await net.mu.patients._correct(mei, Correction(died=day_text(day) if is_dated else "yes"))
    assert (await site.participants(trial)).participants[0].must_report
    later(5)
    await site.safety(mei, trial, SafetyGrade.DEATH, "at home", day=day if is_dated else day + 3)
    assert not (await site.participants(trial)).participants[0].must_report


def own(node):
    log = node.desk.own_log
    return list(node.desk.logs.entries(log, 0, node.desk.logs.next_seq(log)))


@pytest.mark.promise("privacy.md", "An entry that mentions a sensitive topic")
async def test_a_secret_trial_is_closed_and_an_erasure_reaches_it(net, meet):
    """Another reader of the record finds no trace of it; the erased form is counted as erased."""
    patient = await person(net.mu)
    await net.mu.consent.grant(
        patient, net.north.keys.box_public, categories=set(Category) - RESTRICTED_CATEGORIES
    )
    trials = [await net.begin(title, days=(0,)) for title in ("Zinc in HIV", "Zinc for wounds")]
    for trial, note in zip(trials, ("Quetzal", "has syphilis"), strict=True):
        await net.mu.trials.consent(patient, trial, 1, ConsentBy.PATIENT)
        await net.mu.trials.fill(patient, trial, 1, {"healed": "no", "note": note})
    await meet(*net.nodes)

    async def read(node):
        return b"".join(each.resource or b"" for each in await node.timelines.of(patient))

    here, there = await read(net.mu), await read(net.north)
    assert all(each in here for each in (b"HIV", b"Quetzal", b"syphilis"))
    assert b"Zinc for wounds" in there
    assert not any(each in there for each in (b"HIV", b"Quetzal", b"syphilis"))
    assert (await net.north.trials.site(trials[0])).seat(patient) is None
    [one] = (await net.mu.trials.participants(trials[0])).participants
    assert one.name == "Wang Mei"

    staff = [PersonKeys.generate(net.mu.desk.entropy) for _ in range(2)]
    await net.mu.erasure.shred(patient, reason=ShredReason.PATIENT_WISH, staff=staff)
    for node in (net.mu, net.sponsor):
        await meet(net.mu, net.sponsor)
        await answered(node, patient)
    for trial in trials:
        raw = await net.sponsor.trials.file(trial)
        found = await net.sponsor.trials.checked(raw)
        assert b"healed\\" not in raw
        assert (found.good, found.counts.erased, found.counts.withheld) == (True, 1, 0)
        assert (await net.mu.trials.participants(trial)).participants[0].patient is None


def test_any_three_shares_give_the_key_and_two_do_not(entropy):
    """Also where the dealer shared a number that X25519 does not take as it is."""
    points, parts = packets.new_escrow(entropy)
    odd, pairs = shares.deal(12345 << 200, entropy, threshold=3, count=5, is_blinded=False)
    for made, some in ((points, parts), (odd, [a.to_bytes(32, "little") for a, _ in pairs])):
        numbered = list(enumerate(some, 1))
        assert all(packets.is_share(share, number, made) for number, share in numbered)
        assert not packets.is_share(some[0], 2, made)
        for count in (2, 3):
            for chosen in combinations(numbered, count):
                found = sealing.box_public(packets.escrow_secret(dict(chosen)))
                assert (found == packets.escrow_key(made)) == (count == 3)


async def test_a_lesser_report_hides_no_death_and_an_erasure_no_report(net, meet, later):
    """An itch that was reported, a withdrawal or an erasure leaves the duty where it was."""
    trial, site = await net.begin(), net.mu.trials
    mei, li = await person(net.mu), await person(net.mu, "Li Na")
    for each in (mei, li):
        await site.consent(each, trial, 1, ConsentBy.PATIENT)

    async def owed():
        return [each.must_report for each in (await site.participants(trial)).participants]

    await site.safety(mei, trial, SafetyGrade.SERIOUS, "in hospital")
    await net.mu.patients.put_right(mei, died=day_text(net.mu.desk.days.this_day()))
    await site.withdraw(li, trial)
    later(1)
    await site.safety(li, trial, SafetyGrade.NOT, "itch")
    await net.mu.reactions.report(li, "liver failure", serious="danger-to-life")
    before = len(own(net.mu))
    assert await owed() == [True, True]
    assert all(each.envelope.subject not in (mei, li) for each in own(net.mu)[before:])
    await site.safety(mei, trial, SafetyGrade.DEATH, "died")
    await site.safety(li, trial, SafetyGrade.DANGER, "liver failure")
    assert await owed() == [False, False]
    staff = [PersonKeys.generate(net.mu.desk.entropy) for _ in range(2)]
    await net.mu.erasure.shred(mei, reason=ShredReason.UNLAWFUL, staff=staff)
    await meet(*net.nodes)
    erased = [each for each in net.sponsor.trials.reports().reports if each.grade == "erased"]
    assert [(each.text, bool(each.until)) for each in erased] == [("", True)] * 2
    await net.sponsor.trials.forward(erased[0].report)
    assert len(net.sponsor.trials.reports().reports) == 3


@pytest.mark.parametrize("more", ['"results": "all healed"', '"items": []', '"id": "0"'])
def test_a_file_has_nothing_that_is_not_checked(more):
    """Else a result could stand in a file that is called unchanged."""
    raw = packets.file_of(bytes(32), [packets.Item("0" * 64, "0" * 64, "x")])
    assert packets.read_file(raw).items
    for name in (b'"trial"', b'"salt"'):
        with pytest.raises(Invalid):
            packets.read_file(raw.replace(name, more.encode() + b"," + name))


@pytest.mark.parametrize("count", [0, 1, 3])
@pytest.mark.parametrize("text", ['"', "\\", '\\"艾'])
def test_a_file_is_written_and_read_in_pieces(count, text):
    """A piece may end within an escape."""
    items = tuple(packets.Item("0" * 64, "0" * 64, "x" * n + text * 140_000) for n in range(count))
    raw, whole = packets.file_of(bytes(32), items), packets.Revealed("0" * 64, items)
    assert raw == msgspec.json.format(msgspec.json.encode(whole))
    assert packets.read_file(raw) == packets.read_file(BOM_UTF8 + raw) == whole


async def test_one_person_who_enrolled_twice_leaves_under_both_numbers(net):
    """The later number is marked; one report settles both, and a new consent takes the first."""
    trial, site = await net.begin(), net.mu.trials
    mei, again = await person(net.mu), await person(net.mu)
    for each in (mei, again):
        await site.consent(each, trial, 1, ConsentBy.PATIENT)
    await net.mu.linking.link(again, mei, reason="same")
    first, second = (await site.participants(trial)).participants
    assert (first.same_as, second.same_as) == ("", first.participant)
    await net.mu.reactions.report(again, "liver failure", serious="hospital")
    assert [each.participant for each in await site.owed()] == [first.participant]
    await site.safety(again, trial, SafetyGrade.SERIOUS, "liver failure")
    assert await site.owed() == []
    await site.withdraw(again, trial)
    assert [each.version for each in (await site.participants(trial)).participants] == [0, 0]
    await site.consent(again, trial, 1, ConsentBy.PATIENT)
    assert [each.version for each in (await site.participants(trial)).participants] == [1, 0]


async def test_an_entry_under_the_wrong_participant_is_taken_back_in_sight(net, meet):
    """It stops counting, and the sponsor can no more leave it out than any other."""
    trial, site, mei = await net.begin(), net.mu.trials, await person(net.mu)
    enrolled = await site.consent(mei, trial, 1, ConsentBy.PATIENT)
    await net.mu.reactions.report(mei, "jaundice", serious="hospital")
    form = await site.fill(mei, trial, 1, {"healed": "no"})
    report = await site.safety(mei, trial, SafetyGrade.SERIOUS, "a stroke")
    left = await site.withdraw(mei, trial)
    assert await site.owed() == []
    with pytest.raises(Conflict, match="other entries stand"):
        await site.retract(mei, trial, enrolled.id.hex(), "wrong")
    for each in (form, report, left):
        taken = await site.retract(mei, trial, each.id.hex()[:8], "not Wang Mei")
    for each, why in ((form, "already"), (taken, "cannot")):
        with pytest.raises(Conflict, match=why):
            await site.retract(mei, trial, each.id.hex(), "wrong")
    [one] = await site.owed()
    assert (one.version, one.visits[0].state) == (1, "awaited")
    assert [each.retracted for each in one.entries] == [False, True, True, True]
    gone = {each.id for each in await net.mu.timelines.of(mei) if each.withdrawal}
    assert gone == {form.id, report.id, left.id}
    await site.fill(mei, trial, 1, {"healed": "yes"})
    await meet(*net.nodes)
    [read] = net.board.trials.reports().reports
    assert (read.text, read.retracted, read.until) == ("a stroke", "not […]", "")
    whole = await net.sponsor.trials.file(trial)
    found = await net.north.trials.checked(whole)
    assert (found.good, found.counts.retracted, found.counts.corrected) == (True, 3, 0)
    hidden = without(whole, lambda content: '"valueBoolean":false' in content)
    assert not (await net.north.trials.checked(hidden)).good


async def test_a_late_paper_or_a_wrong_link_moves_nobody(net, later):
    """An older consent undoes no withdrawal; no form goes to another number, or to the dead."""
    trial, site = await net.begin(), net.mu.trials
    mei, li, today = await person(net.mu), await person(net.mu), net.mu.desk.days.this_day()
    for each in (mei, li):
        await site.consent(each, trial, 1, ConsentBy.PATIENT)
    link = await net.mu.linking.link(li, mei, reason="same")
    with pytest.raises(Invalid, match="same person"):
        await site.fill(li, trial, 1, {"healed": "no"})
    await site.safety(li, trial, SafetyGrade.NOT, "itch")
    await net.mu.linking.unlink(link.id, reason="sisters")
    assert [len(e.entries) for e in (await site.participants(trial)).participants] == [1, 2]
    await net.mu.patients.put_right(li, died=day_text(today))
    later(30)
    await site.fill(li, trial, 1, {"healed": "no"})
    with pytest.raises(Conflict, match="had died"):
        await site.fill(li, trial, 2, {"healed": "no"})
    await site.withdraw(mei, trial)
    with pytest.raises(Conflict, match="decided again"):
        await site.consent(mei, trial, 1, ConsentBy.PATIENT, day=today)


async def test_a_serious_event_asks_for_a_report_wherever_it_was_recorded(net, meet):
    """Under a linked registration, with a vaccine's dose, or at the hospital."""
    trial, mu, (*_, hospital, office) = await net.begin(), net.mu, net.nodes
    await office.vaccines.publish(since=0)
    mei, li, sai, again = [await person(mu) for _ in range(4)]
    for each in (mei, li, sai):
        await mu.trials.consent(each, trial, 1, ConsentBy.PATIENT)
    await mu.consent.grant(sai, hospital.keys.box_public)
    await meet(mu, hospital, office)
    await mu.patients.put_right(again, died=day_text(mu.desk.days.this_day()))
    await mu.linking.link(mei, again, reason="same")
    dose = await mu.vaccines.give(li, "td", lot="V7", because="needed")
    await mu.vaccines.reaction(dose.receipt.id, "seizure", serious=SeriousReaction.HOSPITAL)
    await hospital.reactions.report(sai, "jaundice", medicine="zinc", serious="hospital")
    await meet(mu, hospital)
    assert [each.patient for each in await mu.trials.owed()] == [mei, li, sai]
    assert [each.medicine for each in (await mu.reactions.show()).counts] == ["Td"]
    await mu.trials.safety(li, trial, SafetyGrade.SERIOUS, "seizure")
    assert len(await mu.trials.owed()) == 2


async def test_the_paper_of_a_visit_before_the_withdrawal_is_still_taken(net, later):
    """Else a bad last visit could only be called missing. A later visit takes no form."""
    trial, site, patient = await net.begin(), net.mu.trials, await person(net.mu)
    await site.consent(patient, trial, 1, ConsentBy.PATIENT)
    later(30)
    await site.withdraw(patient, trial)
    later(30)
    [one] = (await site.participants(trial)).participants
    assert [each.before_withdrawal for each in one.visits] == [True, True, False, False]
    for visit, reason in ((2, ""), (3, "typed late")):
        with pytest.raises(Conflict, match="withdrawn"):
            await site.fill(patient, trial, visit, {"healed": "no"}, reason=reason)
    await site.fill(patient, trial, 2, {"healed": "no"}, reason="before she withdrew")
    counts = (await site.show(trial)).counts
    assert (counts.committed, counts.unconsented, counts.late) == (1, 0, 0)


async def test_a_wrong_enrolment_is_taken_back_in_sight(net, meet):
    """Its number is not used again, and the sponsor must still reveal it."""
    trial, site, mei = await net.begin(), net.mu.trials, await person(net.mu)
    enrolled = await site.consent(mei, trial, 1, ConsentBy.PATIENT)
    await site.retract(mei, trial, enrolled.id.hex(), "her sister signed")
    assert (await site.participants(trial)).participants == ()
    assert [each.id for each in await net.mu.timelines.of(mei) if each.withdrawal] == [enrolled.id]
    await site.consent(mei, trial, 1, ConsentBy.WITNESS)
    [one] = (await site.participants(trial)).participants
    assert one.participant.startswith("shan/mu 2-")
    await meet(net.mu, net.sponsor)
    whole = await net.sponsor.trials.file(trial)
    found = await site.checked(whole)
    assert (found.good, found.counts.enrolled, found.counts.unenrolled) == (True, 1, 1)
    assert not (await site.checked(without(whole, lambda said: '"how":"patient"' in said))).good


async def test_each_paper_counts_from_its_own_day(net, meet, later, monkeypatch):
    """Consent, form, withdrawal and event, typed after a death, a pause or a new version."""
    trial, site, start = await net.begin(), net.mu.trials, net.mu.desk.days.this_day()
    mei, li, sai = [await person(net.mu) for _ in range(3)]
    await site.consent(mei, trial, 1, "patient")
    later(70)
    await site.withdraw(mei, trial, day=start + 10)
    await site.consent(mei, trial, 1, "patient")
    for act in (site.fill(mei, trial, 2, {"healed": "no"}), site.missing(mei, trial, 2, "away")):
        with pytest.raises(Conflict, match="withdrawn"):
            await act
    monkeypatch.setattr(
        net.mu.people, "deaths", partial(dead_since, li, day_text(start + 20))
    )  # the record takes no date that lies ahead of the real clock
    with pytest.raises(Conflict, match="had died"):
        await site.consent(li, trial, 1, "patient")
    await site.consent(li, trial, 1, "patient", day=start)
    await site.withdraw(li, trial)
    listed = (await site.participants(trial)).participants
    assert [[each.state[0] for each in one.visits] for one in listed] == [[*"swwa"], [*"swww"]]
    await site.safety(li, trial, "death", "at home", day=start + 20)
    await net.sponsor.trials.amend(trial, "a new risk", consent="I know of the liver.")
    await meet(net.mu, net.sponsor, net.board)
    assert net.board.trials.reports().reports[0].began == day_text(start + 20)
    await net.board.trials.approve(trial, 2)
    await meet(net.mu, net.board)
    board = await site.board(trial)
    assert [board.held_on(trial, day) for day in (start - 2, start + 2)] == [True, False]
    with pytest.raises(Conflict, match="version 2"):
        await site.consent(sai, trial, 1, "patient", day=start + 2)


async def dead_since(patient, day, patients, **_):
    return {patient: day} if patient in patients else {}


def test_one_report_does_not_hide_another_event():
    """A stroke on the first and a fall on the fifth need a report each."""
    events = [("2027-03-01", 1), ("2027-03-05", 1), ("2027-03-05", 2)]
    assert unreported(events, [("", "2027-03-06", 2)]) == ["2027-03-01"]
    assert unreported(events, [("", "2027-03-06", 1)]) == ["2027-03-05"]
    assert unreported(events, [("2027-03-01", "2027-03-06", 3)]) == ["2027-03-05"]
    assert unreported(events[:1], [("2027-03-04", "2027-03-06", 3)]) == ["2027-03-01"]
    assert unreported(events, [("", "2027-03-06", 1), ("", "2027-03-06", 3)]) == []
    assert unreported(events[:1], [("2027-02-21", "2027-03-06", 3)]) == ["2027-03-01"]
    assert unreported(events[:1], [("2027-02-22", "2027-03-06", 1)]) == []
    assert unreported([("2027-03-01", 3)], [("2027-01-01", "2027-03-06", 3)]) == []


def test_one_report_of_a_death_settles_that_death():
    """Also if its day is corrected, or a fatal side effect has another; no other event hides."""
    report = [("2027-03-03", "2027-03-06", 3)]
    assert unreported([("2027-03-02", 3)], report) == []
    assert unreported([("2027-03-03", 3), ("2027-03-05", 3)], report) == []
    events = [("2027-03-03", 1), ("2027-03-04", 1), ("2027-03-05", 3)]
    assert unreported(events, report) == ["2027-03-04"]
    assert unreported([("2027-03-07", 3)], report) == ["2027-03-07"]


async def test_one_person_at_two_sites(net, meet):
    """Without the first record the second site would enrol her again, and hide her withdrawal."""
    trial, mu, north = await net.begin(), net.mu, net.north
    gated = {"question": "healed", "operator": "=", "answerBoolean": False}
    form = json.loads(FORM)
    form["item"][1]["enableWhen"] = [gated]
    await net.sponsor.trials.amend(trial, "more", form=json.dumps(form), sites=("shan/north",))
    await meet(*net.nodes)
    await net.board.trials.approve(trial, 2)
    await meet(*net.nodes)
    there, here = await person(mu), await person(north)
    await mu.trials.consent(there, trial, 2, ConsentBy.PATIENT)
    with pytest.raises(Invalid, match="note: this question does not apply"):
        await mu.trials.fill(there, trial, 1, {"healed": "yes", "note": "still open"})
    await meet(mu, north)
    await north.linking.link(here, there, reason="moved")
    by_link = next(
        e for e in patient_grants(north.state(), here) if e.row.grantee_key == mu.keys.box_public
    )
    await north.consent.revoke(here, by_link.id)
    with pytest.raises(Invalid, match="may be enrolled at another site"):
        await north.trials.consent(here, trial, 2, ConsentBy.PATIENT)
    await north.reactions.report(here, "bleeding", serious=Seriousness.DANGER)
    await meet(mu, north)
    assert (
        "ask the patient for access"
        in formatters.participants(plain(await mu.trials.participants(trial)))[-1]
    )
    await mu.consent.grant(there, north.keys.box_public)
    await meet(mu, north)
    assert (await mu.trials.owed(), len(await north.trials.owed())) == ([], 1)
    await north.trials.safety(here, trial, SafetyGrade.DANGER, "bleeding")
    assert (await north.trials.participants(trial)).participants == ()
    await north.trials.withdraw(here, trial)
    await meet(mu, north)
    [one] = (await mu.trials.participants(trial)).participants
    assert (one.version, one.has_closed_link) == (0, False)
    await north.trials.consent(await person(north, "Sai Kham"), trial, 2, ConsentBy.PATIENT)


async def test_two_laptops_of_a_site_out_of_touch(net, opened_at, meet, later):
    """What both wrote is marked, and an older paper does not undo a withdrawal."""
    trial, mu, other = (
        await net.begin(),
        net.mu,
        await opened_at("Mu 2", "clinic", "shan/mu", holds_all=True),
    )
    another = await net.begin("Honey for wounds")
    await meet(other, *net.nodes)
    await mu.consent.renew()
    mei, li = await person(mu), await person(mu, "Li Na")
    for each in (mei, li):
        await mu.consent.grant(each, other.keys.box_public)
    await mu.trials.consent(mei, trial, 1, ConsentBy.PATIENT)
    await meet(mu, other)
    later(5)
    await mu.trials.consent(li, another, 1, ConsentBy.PATIENT)  # so the two choose different names
    for node, healed in ((mu, "yes"), (other, "no")):
        await node.trials.fill(mei, trial, 1, {"healed": healed})
        await node.trials.consent(li, trial, 1, ConsentBy.PATIENT)
    await mu.trials.withdraw(mei, trial)
    await other.trials.consent(mei, trial, 1, ConsentBy.PATIENT, day=mu.desk.days.this_day() - 2)
    await meet(mu, other)
    listed = await mu.trials.participants(trial)
    one, first, second = listed.participants
    assert (one.version, one.typed_twice, one.visits[1].state) == (0, (1,), "withdrawn")
    assert sorted(each.by for each in one.entries if each.visit) == ["Mu", "Mu 2"]
    assert (first.same_as, second.same_as) == ("", first.participant)
    assert "Visit 1 was typed in on two devices" in formatters.participants(plain(listed))[-1]

    async def counted():
        await meet(mu, other)
        counts = (await mu.trials.show(trial)).counts
        return counts.conflicting, counts.corrected

    assert await counted() == (1, 0)
    for node in (mu, other):
        await node.trials.fill(mei, trial, 1, {"healed": "no"}, reason="each corrects it")
    assert await counted() == (1, 0)
    await mu.trials.fill(mei, trial, 1, {"healed": "yes"}, reason="as on the paper")
    assert await counted() == (0, 1)
    double = (await (await mu.trials.site(trial)).of_patient(li)).entries[-1]
    assert double.participant == second.participant
    await mu.trials.retract(li, trial, double.entry.hex(), "enrolled twice")
    listed = (await mu.trials.participants(trial)).participants
    assert [(each.typed_twice, each.same_as) for each in listed] == [((), "")] * 2


async def test_a_promised_day_in_a_mistyped_year_is_refused(opened_at):
    """It never changes, so 2072 for 2027 would keep the escrow shut."""
    sponsor = await opened_at("Mu")
    terms = {"days": (0, 30), "sites": ("shan/mu",), "board": sponsor.key, "holders": ()}
    promised = sponsor.desk.days.this_day() + 45 * 365
    with pytest.raises(Invalid, match="over 20 years"):
        await sponsor.trials.register("Zinc", PROTOCOL, FORM, "I agree.", promised, **terms)
