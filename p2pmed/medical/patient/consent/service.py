"""What people do about who may read: patients by name, grants by digits, a card on the table.

``node.consent``. A card makes it the patient's own word, or a guardian's.
"""

from __future__ import annotations

from typing import Annotated, TypeAlias

from p2pmed.aio.receipts import Receipt
from p2pmed.errors import ConfigError
from p2pmed.identity.sealing import box_id
from p2pmed.medical.answers import Written
from p2pmed.medical.asked import (
    Card,
    Categories,
    CategoryName,
    DeviceKey,
    LeaveEnd,
    Patient,
    ReaderKey,
)
from p2pmed.medical.desk import Desk
from p2pmed.medical.finding import find_one
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.audit.answers import ReadsOf
from p2pmed.medical.patient.audit.words import reads
from p2pmed.medical.patient.consent.access import Consent
from p2pmed.medical.patient.consent.answers import (
    Delegated,
    OpenedCategory,
    PolicyNow,
    ReaderRow,
    ReadersOf,
    RenewedKey,
    RequestRow,
)
from p2pmed.medical.patient.consent.readers import Reader
from p2pmed.medical.patient.consent.requests import Asked
from p2pmed.medical.patient.consent.words import policy, readers, renewed
from p2pmed.medical.record.access.patient_keys import Hand, at_hand
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.consent import readers as grants_in_force
from p2pmed.medical.record.delegation import DELEGATION_PURPOSE, REQUESTS
from p2pmed.medical.record.emergency import emergency_of
from p2pmed.medical.record.keyring import EVERY_CATEGORY, Category
from p2pmed.medical.record.policy import Audience
from p2pmed.mesh.membership import MEMBERS
from p2pmed.values import Moment

LOOK = "see `p2pmed patient readers`"


def _grant(desk: Desk, text: str, patient: bytes) -> bytes:
    found = grants_in_force(desk.state(), patient, desk.now_ms())
    return find_one((each.id for each in found), text, "grant", LOOK)


def _request(desk: Desk, text: str, patient: bytes) -> bytes:
    found = REQUESTS.scan(desk.state(), patient)
    return find_one((request for request, _ in found), text, "request", LOOK)


GrantId: TypeAlias = Annotated[
    bytes, Says(help="first digits of the grant", find=_grant, of="patient")
]
RequestId: TypeAlias = Annotated[
    bytes, Says(help="the request that it answers", find=_request, of="patient")
]
Why: TypeAlias = Annotated[Purpose, Says(metavar="CODE", help="why")]
AnyCategory: TypeAlias = Annotated[Category, Says(metavar="CATEGORY")]
Words: TypeAlias = Annotated[str, Says(help="a line to the patient, sealed", limit=256)]
Passphrase: TypeAlias = Annotated[
    str, Says(form="secret", help="the patient's passphrase", limit=256)
]


class Sharing(Consent):
    """``node.consent``: grant and revoke access to a patient's record."""

    @act(name="grant", example='3f2a "County hospital" --category laboratory', wrote="grant")
    async def share(
        self,
        patient: Patient,
        reader: ReaderKey | None = None,
        *,
        categories: Categories = (),
        purpose: Why = Purpose.TREATMENT,
        until_ms: LeaveEnd = 0,
        request: RequestId = b"",
        card: Card | None = None,
    ) -> Receipt:
        """Let another device or facility read.

        With ``request``, what was asked for, until when it was asked for, unless told otherwise.
        """
        chosen = tuple(categories)
        with at_hand(self._node, patient, card) as hand:
            if request:
                return await self.requests.answer(
                    patient, request, categories=chosen or None, until_ms=until_ms, by=hand
                )
            if reader is None:
                raise ConfigError("who may read?", hint="name a device, or place:PLACE")
            return await self.grant(
                patient,
                reader,
                categories=chosen or EVERY_CATEGORY,
                purpose=purpose,
                until_ms=until_ms,
                by=hand,
            )

    @act(name="revoke", example="3f2a 77c0")
    async def withdraw(
        self,
        patient: Patient,
        grant: GrantId,
        *,
        own: Annotated[
            bool, Says(help="also this clinic's own: then nobody here reads the record")
        ] = False,
        card: Card | None = None,
    ) -> Receipt:
        """Stop somebody reading a patient's record, with new keys.

        Its reader opens nothing here any more, and nothing new anywhere. The last one by which
        this device reads ends only with ``own``: it could not give it back.
        """
        ours = [
            each.grant
            for each in self.readers(patient)
            if each.grantee in self._node.opener.secrets()
        ]
        if ours == [grant] and not own:
            raise ConfigError(
                "that is this clinic's own leave: it would read and write nothing of the patient's",
                hint="if the patient wants that, say --own",
            )
        with at_hand(self._node, patient, card):
            return await self.revoke(patient, grant)

    @act(name="readers", example="3f2a", reads=True, words=readers)
    def overview(
        self,
        patient: Patient,
        *,
        category: Annotated[CategoryName | None, Says(help="only who can read this one")] = None,
        card: Card | None = None,
    ) -> ReadersOf:
        """Who may read, and who asks to."""
        with at_hand(self._node, patient, card):
            found = self.readers(patient, category)
            asked = [each for each in self.requests.of(patient) if not each.answered]
        devices = {box_id(row.box_key): key for key, row in MEMBERS.scan(self._node.state())}
        return ReadersOf(
            patient=patient,
            readers=tuple(self._reader(each, devices.get(each.grantee)) for each in found),
            requests=tuple(map(self._asking, asked)),
        )

    def _reader(self, held: Reader, device: bytes | None) -> ReaderRow:
        known = self._node.desk.describe(device) if device else None
        name, place = (known.name, known.place) if known else (None, None)
        if held.purpose == DELEGATION_PURPOSE:
            device, name, place = None, "a guardian", None
        elif held.facility:
            device, name, place = None, f"everybody at {held.facility}", held.facility
        elif where := emergency_of(self._node.state(), held.grantee):
            device, name, place = None, f"two at {where} in an emergency", where
        return ReaderRow(
            grant=held.grant,
            device=device,
            name=name,
            place=place,
            purpose=held.purpose,
            until=Moment(held.until_ms) if held.until_ms else None,
            categories=held.categories,
            by="patient" if held.proven else "clinic",
            under=held.under or None,
        )

    def _asking(self, asked: Asked) -> RequestRow:
        known = self._node.desk.describe(asked.author)
        return RequestRow(
            request=asked.request,
            device=known.device,
            name=known.name,
            place=known.place,
            purpose=asked.purpose,
            categories=asked.categories,
            words=asked.words,
        )

    @act(name="delegate", example="--card child.txt --guardian-card mother.txt")
    async def make_guardian(
        self,
        *,
        card: Card | None = None,
        guardian_card: Card,
        until_ms: LeaveEnd = 0,
        may_hand_on: Annotated[bool, Says(help="the guardian may name another")] = False,
    ) -> Delegated:
        """Make a guardian, with both cards."""
        if card is None:
            raise ConfigError("the patient's card is needed", hint="give --card")
        guardian: Hand = guardian_card
        with at_hand(self._node, card.patient, card):
            receipt = await self.delegate(
                card.patient,
                guardian.secrets.patient_key,
                guardian.secrets.sign_key,
                by=card,
                until_ms=until_ms,
                depth=int(may_hand_on),
            )
        return Delegated(receipt=receipt, patient=card.patient)

    @act(name="reads", example="3f2a", reads=True, words=reads)
    async def read_by(self, patient: Patient) -> ReadsOf:
        """Who has read what.

        Which categories is told where the patient's own key is here.
        """
        return self._node.reads.told(await self._node.reads.all_of(patient))

    @act(
        name="request",
        example="3f2a --category laboratory --words 'for the operation'",
        wrote="request",
    )
    async def ask(
        self,
        patient: Patient,
        *,
        categories: Categories = (),
        purpose: Why = Purpose.TREATMENT,
        until_ms: LeaveEnd = 0,
        words: Words = "",
    ) -> Receipt:
        """Ask for leave to read."""
        wanted = tuple(categories) or EVERY_CATEGORY
        return await self.requests.ask(
            patient, wanted, purpose=purpose, until_ms=until_ms, words=words
        )

    @act(
        name="policy",
        example="--category surgery --to device --to facility",
        words=policy,
        does="Show or save",
    )
    async def hand_out(
        self,
        *,
        category: Annotated[AnyCategory | None, Says(help="change this one")] = None,
        audiences: Annotated[
            tuple[Audience, ...],
            Says(option="to", metavar="WHOM", help="to whom"),
        ] = (),
    ) -> PolicyNow:
        """See or change who may read a new patient's record."""
        if category is not None:
            await self.facility.set_policy({**self.facility.policy(), category: audiences})
            await self._node.catch_up()
        elif audiences:
            raise ConfigError("which category?", hint="give --category with --to")
        found = self.facility.policy()
        return PolicyNow({each: tuple(found[each]) for each in Category})

    @act(name="facility", example="--device 'Ward 1' --device 'Ward 2'", words=renewed)
    async def renew(
        self,
        *,
        devices: Annotated[
            tuple[DeviceKey, ...], Says(help="instead of all staff's", items=32)
        ] = (),
    ) -> RenewedKey:
        """Renew the key that this facility's devices share."""
        receipt = await self.facility.publish(devices or None)
        await self._node.catch_up()
        given = await self.own_place.run()
        await self._node.catch_up()
        due = self.facility.due()
        for patient in due:
            await self.rotate(patient, reason="staff-changed")
        return RenewedKey(
            receipt=receipt,
            place=self.facility.place,
            patients=len(due) + given,
            devices=tuple(map(self._node.desk.describe, devices or self.facility.staff())),
        )

    @act(name="passphrase", example="3f2a --category mental_health")
    async def lock(
        self,
        patient: Patient,
        *,
        category: AnyCategory,
        words: Passphrase,
        open: Annotated[
            bool, Says(help="open it now, until the session ends; else the passphrase is set")
        ] = False,
    ) -> Written | OpenedCategory:
        """Close a category with the patient's passphrase, or open it.

        Empty words take the passphrase off.
        """
        if open:
            await self.passphrases.open(patient, category, words)
            return OpenedCategory(patient=patient, open=category)
        return Written(receipt=await self.passphrases.set(patient, category, words))
