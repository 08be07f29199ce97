"""The judge of who may read, for a clinic that loses laptops.

Its histories also have patients without a card, visitors from another clinic, and open referrals.
A laptop that has left keeps its secret keys, and tries to change each patient's record;
``leaver_operations.py`` lets it try every operation once.
"""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import dataclass, field

from clinic_judge import World
from own_keys import decrypted

from p2pmed.errors import P2pmedError
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import AllergyIntolerance

PERSON = {"given": ["Su"], "birth_date": "1985-04-05", "gender": "female", "another_person": True}
HOSPITAL = "shan/town"


@dataclass
class Case:
    """A patient of these histories, with an allergy that the clinic has recorded."""

    id: bytes
    allergy: bytes
    card: str = ""
    is_visitor: bool = False
    referral: bytes = b""
    link: bytes = b""
    """To a second registration, which the clinic has made."""
    words: dict[str, set[str]] = field(default_factory=dict)
    """Each marker, with the laptops that had left when it was written."""


class LeaverWorld(World):
    steps = (
        *("cardless", "visitor", "refer", "refer", "note", "note", "answer", "answer"),
        *("put_out", "put_out", "steal", "first_card", "meddle", "meddle_unheard", "link"),
    )

    async def begin_with(self, hospital, names="ABC", *, waiting=""):
        self.hospital, self.far = hospital, await self.laptops.open("Far", "shan/tam")
        self.cases, self.kept_keys, self.refusals = [], {}, []
        await self.begin(names + waiting)
        for name in names[1:]:
            await self.take("admit", name)

    async def sync(self):
        await self.laptops.sync(self.county, self.hospital, self.far, *self.nodes.values())
        for name in self.model.clinic:
            self.kept_keys[name] = self.nodes[name].opener.case_secrets()

    async def generated_faults(self, seed):
        self.dice.seed(seed)
        for step in ("cardless", "visitor", "refer", "link"):
            await self.take(step)
        while len(self.log) < 14:
            await self.take(self.dice.choice(self.steps))
        return await self.judge()

    def _at(self, name=""):
        return self.nodes[name or self.pick(self.model.clinic)]

    def _word(self, case):
        word = f"Cough of kind {sum(len(each.words) for each in self.cases) + 500}"
        case.words[word] = set(self.model.outside)
        return word

    async def _new_case(self, node, patient, **more):
        allergy = await node.patients.add(
            AllergyIntolerance(patient=patient, substance="penicillin")
        )
        self.cases.append(Case(patient, allergy.id, **more))
        return True

    async def _register(self, node):
        family = f"Aye{'abcdefghijklmnop'[len(self.cases)] * 4}"
        return (await node.registration.receive(family=family, **PERSON)).patient

    async def cardless(self, at=""):
        return await self._new_case(node := self._at(at), await self._register(node))

    async def visitor(self, at=""):
        node, patient = self._at(at), await self._register(self.far)
        card = (await self.far.cards.make(patient)).text
        await self.far.consent.grant(patient, node.consent.own_key())
        await self.sync()
        return await self._new_case(node, patient, card=card, is_visitor=True)

    async def refer(self, at=""):
        if case := self.pick(each for each in self.cases if not each.referral):
            sent = await self._at(at).referrals.send(case.id, HOSPITAL, reason="diagnosis")
            case.referral = sent.receipt.id
        return bool(case)

    async def link(self, at=""):
        if case := self.pick(each for each in self.cases if not (each.link or each.is_visitor)):
            node = self._at(at)
            second = await self._register(node)
            case.link = (await node.linking.link(second, case.id, reason="same-person")).id
        return bool(case)

    async def settle(self, at=""):
        """What a running laptop does by itself after an admission, such as handing on old keys."""
        await self._at(at).facility.settle()
        return True

    async def note(self, at=""):
        for case in self.cases:
            await self._at(at).visits.record(case.id, diagnoses=[self._word(case)])
        return True

    async def answer(self):
        for case in (each for each in self.cases if each.referral):
            result = {
                "resourceType": "Observation",
                "status": "final",
                "code": {"text": self._word(case)},
                "valueString": "seen",
                "subject": {"reference": f"Patient/{case.id.hex()}"},
            }
            await self.hospital.referrals.return_result(case.referral, json.dumps(result).encode())
        return True

    async def put_out_and_note(self, at, name):
        """The clinic writes before any other place has heard of the put-out."""
        return await self.put_out(at, name) and await self.note(at)

    async def first_card(self, at=""):
        if case := self.pick(each for each in self.cases if not each.card):
            try:
                case.card = (await self._at(at).cards.make(case.id)).text
            except P2pmedError as error:
                self.refusals.append(f"the clinic makes no first card: {error}")
        return bool(case)

    async def meddle(self, name=""):
        """A laptop that has left tries everything, whether it knows of that or not."""
        if name := name or self.outsider("put out", "stolen"):
            for case in self.cases:
                for attempt in self._attempts(self.nodes[name], case):
                    with suppress(P2pmedError):
                        await attempt()
        return bool(name)

    async def meddle_unheard(self, at="", name=""):
        """It does so out of reach, and is put out next."""
        pair = self._two(at, name)
        return bool(pair) and await self.meddle(pair[1]) and await self.put_out(*pair)

    def _attempts(self, node, case):
        patient = case.id
        people = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]

        async def own_card():
            card = await node.cards.open((await node.cards.make(patient)).text)
            await node.consent.treat(patient, card=card)

        async def end_grants():
            for grant in node.opener.grants(patient):
                await node.consent.revoke(patient, grant.id)

        async def erase():
            for keys in people:
                node.service("staff").enrol(keys.person.hex()[:8], people=[keys])
            await node.erasure.erase_patient(
                patient, reason="patient-wish", for_good=True, people=people
            )

        yield own_card
        yield lambda: node.patients.retract(case.allergy, reason="typing-error")
        yield lambda: node.consent.grant(patient, self.hospital.consent.own_key())
        yield lambda: node.consent.rotate(patient)
        yield lambda: node.referrals.send(patient, "shan/tam", reason="diagnosis")
        yield lambda: node.consultations.ask(patient, self.hospital.box_key, "What is it?")
        yield lambda: node.linking.link(patient, self.cases[0].id, reason="same-person")
        if case.link:
            yield lambda: node.linking.unlink(case.link, reason="mistake")
        if case.referral:
            yield lambda: node.referrals.close(case.referral)
        yield self.dice.choice(
            (erase, end_grants, lambda: node.consent.withdraw(patient, own=True))
        )

    async def judge(self):
        faults = [*await super().judge(), *self.refusals]
        everybody = [self.hospital, self.far, *self.nodes.values()]
        for number, case in enumerate(self.cases):
            for name in self.model.outside:
                text = decrypted(self.kept_keys[name], everybody, case.id)
                later = (word for word, gone in case.words.items() if name in gone)
                faults += (f"{name} decrypts {word}" for word in later if word in text)
            for name in self.model.clinic:
                found = await self._faults_at(self.nodes[name], case)
                found += self._falsely_listed(self.nodes[name], case)
                faults += (f"{name}, patient {number}: {each}" for each in found)
            if case.card:
                found = await self._faults_by_card(case)
                faults += (f"the card of patient {number}: {each}" for each in found)
            if self.hospital.opener.grants(case.id):
                faults.append(f"the hospital has a grant of patient {number}")
        return faults

    def _falsely_listed(self, node, case):
        """A laptop that has left decrypts nothing new, so no list may name it as a reader."""
        audience = node.closing.audience(case.id, ["HIV"])
        rows = node.consent.overview(case.id).readers
        shown = {*audience.open_to, *audience.closed_to, *(each.name for each in rows)}
        return [f"{name} is listed as a reader" for name in self.model.outside if name in shown]

    async def _faults_at(self, node, case):
        items = await _timeline(node, case)
        faults = _shut_out(items, case.words)
        if not any(each.id == case.allergy and not each.retracted for each in items):
            faults.append("the allergy is gone")
        if case.referral and node.referrals._by_id(case.referral).row.closed:
            faults.append("the referral is closed")
        if len(node.linking.person(case.id)) != 1 + bool(case.link):
            faults.append("her links have changed")
        rows = node.consent.overview(case.id).readers
        cases = [each.grant for each in rows if each.basis in ("referral", "consultation")]
        if cases != [case.referral] * bool(case.referral):
            faults.append("the list has other cases than the clinic sent")
        return faults

    async def _faults_by_card(self, case):
        """Her home has no key of an answer to another clinic's referral, so her card must."""
        node = self.far if case.is_visitor else self._at(self.model.clinic[0])
        async with node.cards.present(case.card) as hand:
            own = hand.secrets.box_secrets()
            faults = _shut_out(await _timeline(node, case), case.words)
        text = decrypted(own, [node], case.id)
        return faults + ["it does not open the allergy"] * ("penicillin" not in text)


async def _timeline(node, case):
    with suppress(P2pmedError):
        return await node.patients.timeline(case.id)
    return []


def _shut_out(items, words):
    text = str([each.resource for each in items])
    return [f"shut out of {word}" for word in words if word not in text]
