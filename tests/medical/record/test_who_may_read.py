"""Stories of cards, guardians, referrals and staff, against a small model of who may read.

After each step the registering clinic writes a result. The model then says which devices open the
record, whose raw keys may open that newest result, and which staff read it under their own name.
It also says what a card opens beside a linked registration, whose referral is still read, and whom
the patient's log names. Random sequences are the test county's (``harness/county_story.py``).
"""

from __future__ import annotations

import tempfile
from contextlib import AsyncExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
from homes import PASSPHRASE
from raw_copy import RawCopy, box_of

import p2pmed
from p2pmed.errors import Denied, Invalid, P2pmedError
from p2pmed.identity.key_stretching import CHEAP
from p2pmed.medical import Category, Demographics, PatientName
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.node.home.config import Config
from p2pmed.node.home.setup import init_home, self_enrol
from p2pmed.node.joining.invitations import newcomer_home, read_invitation
from p2pmed.node.node import open_node
from p2pmed.node.operations import Arguments, operations

STAFF = {"Nora": "nurse", "Rita": "reception"}
WORDS = "plum kettle river moss"
WHOLE = {"categories": EVERY_CATEGORY, "until_ms": 0}
RESULT = b'{"resourceType":"Observation","status":"final","code":{"text":"Haemoglobin"}}'
IN_THE_BACKGROUND = {("audit.ending", "", b"")}
"""Type, purpose and person of all that a device may write by itself while somebody reads: that a
member of staff was removed a moment ago."""


@dataclass
class Grant:
    reader: str
    sources: frozenset[bytes]
    """The grants and cards that it came from."""
    is_for_a_day: bool


class Model:
    """A right lasts while everything that it came from does."""

    def __init__(self) -> None:
        self.grants: dict[bytes, Grant] = {}
        self.ended: set[bytes] = set()
        self.taken_back: set[bytes] = set()
        self.written: dict[bytes, tuple[str, bytes]] = {}
        """A guest's own records, with the guest and the card's grant under which it wrote."""
        self.letters: dict[bytes, Grant] = {}
        """Referrals to Kyi."""
        self.changes: list[tuple[str, str]] = []
        """What staff did to the patient's rights, and who."""

    def holds(self, right: bytes) -> bool:
        sources = self.grants[right].sources if right in self.grants else ()
        return right not in self.ended and all(map(self.holds, sources))

    def of(self, device: str) -> list[bytes]:
        return [n for n, grant in self.grants.items() if grant.reader == device and self.holds(n)]

    def passed_on(self, giver: str, reader: str, refs: tuple[bytes, ...]) -> Grant:
        sources = frozenset(self.of(giver)).intersection(refs)
        assert sources or giver == "Mu", "it does not record what it came from"
        return Grant(reader, sources, any(self.grants[each].is_for_a_day for each in sources))

    def reads(self, device: str) -> bool:
        return device == "Mu" or bool(self.of(device))


class World:
    """The devices, driven by the operations that commands, routes and pages use."""

    def __init__(self, authority: Path, invitation: str) -> None:
        self.authority, self.invitation = authority, invitation
        self.stack, self.model = AsyncExitStack(), Model()
        self.nodes, self.revoked, self.hired, self.gone = {}, set(), {}, set()
        self.card, self.boxes = None, {}

    async def begin(self) -> None:
        self.folder = Path(self.stack.enter_context(tempfile.TemporaryDirectory()))
        await self.join("County", "county", "shan")
        for name in ("Mu", "Tam", "Kyi"):
            await self.join(name, "clinic", "" if name == "Mu" else f"shan/{name.lower()}")
        self.mu = self.nodes["Mu"]
        self.mu.sessions._cost = CHEAP
        await self.register()

    async def join(self, name: str, role: str, place: str) -> None:
        """Without a place, by the invitation and under the name that Mu has."""
        home = self.folder / name
        if place:
            init_home(home, name=name, roles=[role], place=place, passphrase=PASSPHRASE, cheap=True)
            self_enrol(self.authority, PASSPHRASE, home, PASSPHRASE)
        else:
            invited = read_invitation(self.invitation)
            newcomer_home(home, invited, "east", PASSPHRASE, config=Config(port=0))
        node = await self.stack.enter_async_context(
            open_node(home, passphrase=PASSPHRASE, network=False)
        )
        self.nodes[name], self.boxes[name] = node, box_of(node)

    async def register(self) -> None:
        """A new patient takes the place of the earlier one."""
        who = Demographics(patient=self.mu.patients.new_pseudonym(), names=(PatientName(text="A"),))
        self.patient, _ = await self.mu.patients.register(who)
        self.first = (await self.mu.patients.add(RESULT, patient=self.patient)).id
        self.model, self.card, self.link = Model(), None, None
        self.guardianship, self.guardian_cards, self.replaced_cards = b"", [], []

    async def ask(self, device: str, operation: str, /, **values):
        return await operations()[operation](self.nodes[device], Arguments(values), lambda _: None)

    async def meet(self) -> None:
        for source in self.nodes.values():
            logs = source.inner.replica.logs
            for log_key, end in logs.frontier():
                for target in self.nodes.values():
                    have = target.inner.replica.logs.next_seq(log_key)
                    if have < end:
                        await target.import_entries(logs.read(log_key, have, end, bytes_max=2**30))
        for node in self.nodes.values():
            await node.catch_up()

    async def twin(self) -> None:
        await self.join("Twin", "clinic", "")
        await self.meet()
        with suppress(P2pmedError):
            await self.ask("Twin", "patient.facility")
        await self.meet()
        await self.register()

    async def revoke(self, device: str) -> None:
        key = self.nodes[device].key.hex()
        await self.ask("County", "general.revoke", device=key, reason="key_compromised")
        self.revoked.add(device)

    async def hire_or_dismiss(self, name: str) -> None:
        if self.hired.pop(name, None):
            await self.ask("Mu", "staff.remove", name=name)
            self.gone.add(name)
        else:
            await self.ask(
                "Mu", "staff.add", name=name, words=WORDS, roles=[STAFF[name]], given=False
            )
            self.hired[name] = await self.mu.sessions.sign_in(WORDS, name)
            self.gone.discard(name)

    async def first_card(self, maker: str) -> None:
        with self.mu.sessions._serving(self.hired.get(maker)):
            if maker == "Rita" and maker in self.hired:
                with pytest.raises(Denied):
                    await self.mu.cards.first(self.patient)
            else:
                self.card = await self.mu.cards.first(self.patient)
                if maker in self.hired:  # the patient's own key, and the record's
                    self.model.changes += [("rekeyed", maker)] * 2

    async def replace_card(self, device: str) -> None:
        cards = self.nodes[device].cards
        self.model.ended.add(self.card.card)
        self.card = await cards.renew(await cards.open(self.card.text))

    async def lose_card(self) -> None:
        await self.mu.cards.revoke(self.card.card)
        self.model.ended.add(self.card.card)

    async def appoint_guardian(self) -> None:
        """She has two cards."""
        cards, names = self.mu.cards, (PatientName(text="G"),)
        made = await cards.enrol(
            Demographics(patient=self.mu.patients.new_pseudonym(), names=names)
        )
        hand = await cards.open(made.card.text)
        self.guardian_cards = [made.card, await cards.issue(hand)]
        own = await cards.open(self.card.text)
        given = await self.mu.consent.make_guardian(card=own, guardian_card=hand, **WHOLE)
        self.guardianship = given.receipt.id
        sources = frozenset({self.card.card})
        self.model.grants[self.guardianship] = Grant("Guardian", sources, is_for_a_day=False)

    async def lose_guardian_card(self, number: int, *, is_replaced: bool) -> None:
        cards, card = self.mu.cards, self.guardian_cards[number]
        if card.card in self.model.ended:
            return
        if is_replaced:  # with new keys for her, to which nothing was given
            await cards.renew(await cards.open(card.text))
            self.model.ended |= {self.guardianship, *(each.card for each in self.guardian_cards)}
            self.replaced_cards += self.guardian_cards
        else:
            await cards.revoke(card.card)
            self.model.ended.add(card.card)

    async def by_card(self, device: str, *, for_a_day: bool, guardians: int | None = None) -> None:
        node = self.nodes[device]
        card = self.card if guardians is None else self.guardian_cards[guardians]
        sources = frozenset({card.card} if guardians is None else {card.card, self.guardianship})
        if not all(map(self.model.holds, sources)):
            with pytest.raises(Denied if card.card in self.model.ended else Invalid):
                await node.consent.treat(self.patient, card=await node.cards.open(card.text))
            return
        hand = await node.cards.open(card.text)
        if for_a_day:
            given = await node.consent.treat(self.patient, card=hand)
        else:
            given = await node.consent.share(self.patient, node.keys.box_public, card=hand, **WHOLE)
        self.model.grants[given.id] = Grant(device, sources, for_a_day)
        own = await node.patients.add(RESULT, patient=self.patient)
        self.model.written[own.id] = device, given.id

    async def grant_as(self, name: str, reader: str) -> None:
        """A member of staff fills in nothing but the reader."""
        key = self.nodes[reader].keys.box_public
        request = (
            await self.nodes[reader].consent.ask(self.patient, categories=RESTRICTED_CATEGORIES)
        ).id
        await self.meet()
        with self.mu.sessions._serving(self.hired[name]):
            how = {"until_ms": 0} if name == "Rita" else WHOLE
            given = await self.mu.consent.share(self.patient, key, **how)
            if name == "Rita":
                mixed = ({"categories": [Category.GENERAL, each]} for each in RESTRICTED_CATEGORIES)
                for how in (
                    {"categories": sorted(RESTRICTED_CATEGORIES)},
                    {"request": request},
                    *mixed,
                ):
                    with pytest.raises(Denied, match="a confidential category"):
                        await self.mu.consent.share(self.patient, key, **how)
        (row,) = (e for e in self.mu.consent.readers(self.patient) if e.grant == given.id)
        assert RESTRICTED_CATEGORIES.isdisjoint(row.categories) == (name == "Rita")
        self.model.grants[given.id] = Grant(reader, frozenset(), is_for_a_day=False)
        self.model.changes.append(("granted", name))

    async def link_or_undo(self, name: str) -> None:
        """Link the patient with a new registration, whose card the same person makes."""
        mu = self.mu
        with mu.sessions._serving(self.hired[name]):
            if self.link:
                await mu.linking.unlink(self.link, reason="mistake")
                self.link = None
            else:
                names = (PatientName(text="B"),)
                other, _ = await mu.patients.register(
                    Demographics(patient=mu.patients.new_pseudonym(), names=names)
                )
                self.other_card = await mu.cards.first(other)
                self.link = (await mu.linking.link(other, self.patient, reason="same-person")).id
        self.model.changes.append(("linked" if self.link else "unlinked", name))
        line = [
            each for each in mu.sessions._device_staff.log.recent if each.event == "access_changed"
        ][-1]
        kind = "patient.link" if self.link else "patient.unlink"
        assert (line.about.split()[0], line.who) == (kind, name)

    async def grant(self, giver: str, reader: str) -> None:
        key, consent = self.nodes[reader].keys.box_public, self.nodes[giver].consent
        if not self.model.reads(giver):
            with pytest.raises(Denied):
                await consent.share(self.patient, key, **WHOLE)
            return
        given = await consent.share(self.patient, key, **WHOLE)
        refs = self.nodes[giver].find(given.id).envelope.refs
        self.model.grants[given.id] = self.model.passed_on(giver, reader, refs)

    async def refer(self, giver: str) -> None:
        node = self.nodes[giver]
        if self.model.reads(giver):
            sent = await node.referrals.send(
                self.patient,
                "shan/kyi",
                reason="anaemia",
                records=[self.first],
                patient_agrees=True,
            )
            refs = sent.receipt.entry.envelope.refs
            self.model.letters[sent.receipt.id] = self.model.passed_on(giver, "Kyi", refs)

    async def take_back(self, number: int) -> None:
        if held := [each for each in self.model.grants if self.model.holds(each)]:
            grant = held[number % len(held)]
            await self.mu.consent.revoke(self.patient, grant)
            self.model.ended.add(grant)
            self.model.taken_back.add(grant)

    async def check(self) -> None:
        await self.meet()
        await self.mu.consent.turning.run()
        newest = (await self.mu.patients.add(RESULT, patient=self.patient)).id
        await self.meet()
        about = [e for e in self.mu.desk.about(self.patient) if not e.kind.startswith("audit.")]
        shared = [e for log, end in self.mu.desk.logs.frontier() for e in self._keys(log, end)]
        copy = RawCopy([*about, *shared], self.mu.network)
        for name, node in self.nodes.items():
            may = self.model.reads(name)
            assert may or not copy.plunder([self.boxes[name]]).opens(newest), name
            if name not in self.revoked and name != "Mu":
                may |= name == "Kyi" and await self._check_letters()
                assert bool(await node.reader.read([node.find(self.first)])) == may, name
        if self.replaced_cards:
            logs = self.mu.desk.logs
            every = (e for log, end in logs.frontier() for e in logs.entries(log, 0, end))
            found = [(each.text, "") for each in self.replaced_cards]
            assert not RawCopy(every, self.mu.network).plunder(cards=found).opens(newest)
        ends = {each.grant: each.until_ms for each in self.mu.consent.readers(self.patient)}
        for name, grant in self.model.grants.items():
            assert (name in ends) == self.model.holds(name)
            assert name not in ends or bool(ends[name]) == grant.is_for_a_day
        for record, (name, grant) in self.model.written.items():
            if name not in self.revoked and grant not in self.model.taken_back:
                assert await self.nodes[name].reader.read([self.nodes[name].find(record)]), name
        await self._check_staff(newest)
        await self._check_link()
        if self.model.changes:
            changes = (await self.mu.consent.read_by(self.patient)).changes
            assert [(each.what, each.name) for each in changes if each.name] == self.model.changes

    async def _check_letters(self) -> bool:
        """Whether Kyi still reads any."""
        referrals, reads = self.nodes["Kyi"].referrals, False
        for name, letter in self.model.letters.items():
            if all(map(self.model.holds, letter.sources)):
                assert bool(referrals._by_id(name).row.until) == letter.is_for_a_day
                assert (await referrals._letter(name)).reason == "anaemia"
                reads = True
            else:
                with pytest.raises(Denied, match="has ended"):
                    await referrals._letter(name)
        return reads

    async def _check_link(self) -> None:
        """On a patient's own page a card opens its own registration, and no linked one."""
        if not self.link:
            return
        async with self.mu.cards.present(self.other_card.text) as hand:
            with self.mu.reader.by_patient():
                items = await self.mu.timelines.of(hand.patient, person=True)
        assert {each.patient for each in items if each.resource} == {hand.patient}
        changes = (await self.mu.consent.read_by(hand.patient)).changes
        linker = [name for what, name in self.model.changes if what == "linked"][-1]
        assert [each.name for each in changes if each.what == "linked"] == [linker]

    def _keys(self, log, end):
        return [e for e in self.mu.desk.logs.entries(log, 0, end) if e.kind == "facility.key"]

    async def _check_staff(self, newest: bytes) -> None:
        sessions, logs, own = self.mu.sessions, self.mu.desk.logs, self.mu.desk.own_log
        for name in self.gone:
            with pytest.raises(P2pmedError):
                await sessions.sign_in(WORDS, name)
        for name, who in self.hired.items():
            before = logs.next_seq(own)
            with sessions._serving(who):
                if name == "Rita":
                    with pytest.raises(Denied):
                        await self.ask("Mu", "patient.timeline", patient=self.patient.hex())
                    continue
                assert await self.mu.reader.read([self.mu.find(newest)])
                with self.mu.reader.by_patient():  # on a screen that she handed over
                    assert await self.mu.reader.read([self.mu.find(newest)])
            new = logs.entries(own, before, logs.next_seq(own))
            seen = [(e.kind, self._why(e), e.envelope.actor) for e in new]
            assert [each for each in seen if each not in IN_THE_BACKGROUND] == [
                ("audit.search", Purpose.TREATMENT, who.begun.person),
                ("audit.search", Purpose.PATIENT, who.begun.person),
            ]

    def _why(self, entry) -> str:
        return getattr(self.mu.body(entry), "purpose", "")


STORIES = {
    "a day is passed on": lambda w: [w.by_card("Tam", for_a_day=True), w.grant("Tam", "Kyi")],
    "its source ends": lambda w: [w.grant("Mu", "Tam"), w.grant("Tam", "Kyi"), w.take_back(0)],
    "its card is lost": lambda w: [w.by_card("Tam", for_a_day=False), w.lose_card()],
    "a day's card is lost": lambda w: [w.by_card("Tam", for_a_day=True), w.lose_card()],
    "a guardian's card is lost": lambda w: [
        w.appoint_guardian(),
        w.by_card("Tam", for_a_day=False, guardians=0),
        w.by_card("Kyi", for_a_day=False, guardians=1),
        w.lose_guardian_card(0, is_replaced=False),
        w.lose_guardian_card(1, is_replaced=True),
    ],
    "a day's clinic refers": lambda w: [
        w.by_card("Tam", for_a_day=True),
        w.refer("Tam"),
        w.take_back(0),
        w.refer("Mu"),
    ],
    "reception links": lambda w: [
        w.hire_or_dismiss("Rita"),
        w.link_or_undo("Rita"),
        w.link_or_undo("Rita"),
    ],
    "each role grants": lambda w: [
        *map(w.hire_or_dismiss, STAFF),
        w.grant_as("Rita", "Tam"),
        w.grant_as("Nora", "Kyi"),
    ],
    "a device joins under the clinic's name": lambda w: [w.twin()],
    "staff make a first card": lambda w: [
        *map(w.hire_or_dismiss, STAFF),
        w.register(),
        *map(w.first_card, ("Rita", "Nora")),
        w.hire_or_dismiss("Rita"),
    ],
    "its printer is revoked": lambda w: [
        w.replace_card("Kyi"),
        w.revoke("Kyi"),
        w.by_card("Tam", for_a_day=True),
    ],
}


@pytest.mark.parametrize("story", STORIES)
@pytest.mark.promise("threats.md", "a day's grant made permanent")
@pytest.mark.promise("threats.md", "reception that reads by linking")
@pytest.mark.promise("threats.md", "reception that opens restricted entries")
@pytest.mark.promise("threats.md", "reception that reads by making a card")
@pytest.mark.promise("privacy.md", "The registering clinic, any reader")
@pytest.mark.promise("privacy.md", "Access that a reader has passed on")
@pytest.mark.promise("records.md", "Only devices that were given")
@pytest.mark.promise("privacy.md", "Nobody without a grant")
@pytest.mark.promise("privacy.md", "The county stores a copy")
async def test_devices_and_staff_read_what_the_model_allows(authority: Path, story: str) -> None:
    invitation = p2pmed.invite(authority, role="clinic", place="shan/mu", passphrase=PASSPHRASE)
    world = World(authority, invitation)
    async with world.stack:
        await world.begin()
        for step in (world.first_card(""), *STORIES[story](world)):
            await step
            await world.check()
