"""Custodians of a patient's key: who they are, and how two of three give it back.

Rule of this file: a share leaves its custodian only for a request that is in the ledger, wrapped
to the requester, on the signed word of a person. Implements ``spec/card.md``, clauses 10 to
14. ``node.cards.custodians``.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

import msgspec

from p2pmed.errors import Conflict, DecodeError, Denied, NotFound
from p2pmed.identity import sealing
from p2pmed.identity.credentials import Role, place_covers
from p2pmed.identity.persons import PersonKeys
from p2pmed.identity.shamir import SecretShare
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.access.parties import refuse_leaver, shared_key
from p2pmed.medical.record.access.patient_keys import Custody, UnlockedKeys
from p2pmed.medical.record.cards import CardKind, CardRow, cards_of, wrap_master
from p2pmed.medical.record.clinic_custody import CUSTODY, PatientCustody, may_take_custody
from p2pmed.medical.record.custody import (
    CARDS_RENEWED_MAX,
    RELEASE_PURPOSE,
    RELEASES_MIN,
    CardRelease,
    CardRequest,
    MasterWrap,
    PatientRekey,
    card_request_row,
    card_requests,
    release_digest,
    releases,
)
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.key_custody import (
    GENERATIONS_MAX,
    Holding,
    PatientSecrets,
    join_master,
    open_share,
    open_vault,
)
from p2pmed.medical.record.patients import PatientRegister, patient_keys
from p2pmed.medical.record.proofs import signed_message
from p2pmed.mesh.expulsions import is_expelled
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records

COUNTY: tuple[str, ...] = (Role.COUNTY.value, Role.HOSPITAL.value)
"""Whose devices keep a county's share."""
RELEASE_DOMAIN = "release"
GENERATIONS_SPARED = 8
"""So many of a patient's keys are left for her cards, however many laptops her clinic loses."""


class Custodians:
    """``node.cards.custodians``."""

    def __init__(self, node: Records) -> None:
        self._node = node

    def choose(self, third: bytes) -> list[bytes]:
        """Keys of the custodians: this facility, a county facility if one is known, the third."""
        own = self._node.consent.own_key()
        found = [own, self._county_key(own), third]
        return list(dict.fromkeys(key for key in found if key))

    def _county_key(self, own: bytes) -> bytes:
        """The key of a county facility: one above this place if there is one, else any."""
        state = self._node.state()
        me = member(state, self._node.key)
        known = [
            (not (me and row.place and place_covers(row.place, me.place)), device, row)
            for device, row in MEMBER_TABLE.scan(state)
            if not row.revoked and device != self._node.key and set(COUNTY) & set(row.roles)
        ]
        for _, device, row in sorted(known, key=lambda found: found[:2]):
            key = shared_key(self._node.desk, device) or row.box_key
            if key != own:
                return key
        return b""

    def rekey(
        self,
        unlocked_keys: UnlockedKeys,
        custody: Custody,
        *,
        request: bytes,
        kept: Mapping[bytes, CardRow],
    ) -> PatientRekey:
        """The transaction that changes the patient's key, signed with the key before it."""
        patient, network = unlocked_keys.patient, self._node.network
        cards = tuple(
            MasterWrap(
                card=name,
                wrapped=wrap_master(custody.master, row.card_key, patient=patient, network=network),
            )
            for name, row in sorted(kept.items())[:CARDS_RENEWED_MAX]
        )
        body = PatientRekey(
            patient_key=custody.secrets.patient_key,
            holding=custody.holding,
            before=unlocked_keys.custody,
            request=request,
            cards=cards,
            proof=b"",
        )
        message = signed_message("rekey", network, patient, body.words)
        return msgspec.structs.replace(body, proof=unlocked_keys.secrets.sign(message))

    def alone(self, patient: bytes) -> UnlockedKeys:
        """The patient's keys, where this clinic or device alone keeps them. Raises ``Denied``."""
        entry, holding = self._current(patient)
        if holding.threshold > 1:
            raise Denied(
                "this computer alone cannot make a card for this patient",
                hint="use the patient's card, or `p2pmed card reissue`",
            )
        shares, made = self._own_shares(patient, holding), self._node.find(entry)
        if made and not shares:
            name = self._node.desk.describe(made.author).name
            raise Denied(say("make the first card at {0}, which registered this patient", name))
        return self._opened(patient, entry, holding, shares)

    async def for_first_card(self, patient: bytes) -> UnlockedKeys:
        """As ``alone``, after taking the key over if another laptop of the clinic kept it."""
        node = self._node
        refuse_leaver(node.desk, patient)
        with contextlib.suppress(Denied):
            return self.alone(patient)
        # A card from here would lack the categories that a policy keeps on the other laptop.
        is_gone = not exposed_keys(node.desk).patient_key(patient)
        if is_gone or not lookups.lacks_key(node, patient):
            await self.take_custody(patient)
        return self.alone(patient)

    async def take_custody(self, patient: bytes) -> None:
        """Hook: give a patient a new key that only this clinic holds, if this device may.

        Her earlier keys come along if they open here, and so do her cards.
        """
        node, unlocked_keys = self._node, None
        entry, old = self._current(patient)
        me, cards = member(node.state(), node.key), cards_of(node.state(), patient)
        with contextlib.suppress(Denied):
            unlocked_keys = self.alone(patient)
        if old.generation >= GENERATIONS_MAX - GENERATIONS_SPARED or not node.desk.knows(
            CUSTODY, 1
        ):
            return
        if me is None or me.revoked or is_expelled(node.state(), me):
            return
        if unlocked_keys is None and (cards or not may_take_custody(node.state(), patient, me)):
            return
        secrets = (
            unlocked_keys.secrets if unlocked_keys else PatientSecrets.generate(node.desk.entropy)
        )
        while secrets.generation <= old.generation:
            secrets = secrets.renewed(node.desk.entropy)
        custodians = self.choose(b"") if cards else [node.consent.facility.custodian_key()]
        custody = Custody.made(patient, secrets, custodians, node.network, node.desk.entropy)
        body = self._replacing(patient, entry, custody, unlocked_keys)
        refs = node.consent.refs(patient, entry, *node.consent.standing(patient))
        await node.submit_drafts([Draft(body=body, subject=patient, refs=refs)])
        await node.catch_up()

    def _replacing(
        self, patient: bytes, before: bytes, custody: Custody, unlocked_keys: UnlockedKeys | None
    ) -> PatientRekey | PatientCustody:
        if unlocked_keys and (cards := cards_of(self._node.state(), patient)):
            good = {e: row for e, row in cards.items() if row.kind == CardKind.PATIENT}
            kept = {name: row for name, row in good.items() if not row.revoked}
            return self.rekey(unlocked_keys, custody, request=b"", kept=kept)
        body = PatientCustody(custody.secrets.patient_key, custody.holding, before, b"")
        message = signed_message("custody", self._node.network, patient, body.words)
        return (
            msgspec.structs.replace(body, proof=unlocked_keys.secrets.sign(message))
            if unlocked_keys
            else body
        )

    def _own_shares(self, patient: bytes, holding: Holding) -> list[SecretShare]:
        found = []
        for secret in self._node.opener.secrets().values():
            with contextlib.suppress(Denied, DecodeError):
                found.append(
                    open_share(holding, secret, patient=patient, network=self._node.network)
                )
        return found

    def _opened(
        self, patient: bytes, entry: bytes, holding: Holding, shares: Sequence[SecretShare]
    ) -> UnlockedKeys:
        master = join_master(holding, shares)
        secrets = open_vault(holding, master, patient=patient, network=self._node.network)
        return UnlockedKeys(patient=patient, secrets=secrets, master=master, custody=entry)

    def _current(self, patient: bytes) -> tuple[bytes, Holding]:
        """The transaction that made the patient's current key, and what it says."""
        keys = patient_keys(self._node.state(), patient)
        holding = self._holding(keys[-1].entry) if keys else None
        if holding is None:
            raise NotFound("this computer has no access to that patient's record")
        return keys[-1].entry, holding

    def _holding(self, entry: bytes) -> Holding | None:
        found = self._node.find(entry)
        body = self._node.body(found) if found else None
        return (
            body.holding
            if isinstance(body, PatientRegister | PatientRekey | PatientCustody)
            else None
        )

    # --- the flow -----------------------------------------------------------------------------

    async def request(self, patient: bytes, *, reason: str = "lost") -> Receipt:
        """Ask the patient's custodians for their shares; its receipt's id is the request."""
        entry, _ = self._current(patient)
        body = CardRequest(custody=entry, requester_key=self._node.keys.box_public, reason=reason)
        refs = self._node.consent.refs(patient, entry)
        return (await self._node.submit_drafts([Draft(body=body, subject=patient, refs=refs)]))[-1]

    def asked(self) -> list[tuple[bytes, bytes]]:
        """Patient and request, of those that this facility keeps a share for and has not given."""
        state, found = self._node.state(), []
        for patient, request in card_requests(state):
            row = card_request_row(state, patient, request)
            holding = self._holding(row.custody) if row else None
            if holding is None:
                continue
            points = {share.point for share in self._own_shares(patient, holding)}
            if points - set(releases(state, request)):
                found.append((patient, request))
        return found

    async def release(
        self,
        patient: bytes,
        request: bytes,
        person: PersonKeys,
        *,
        secrets: Iterable[bytes] = (),
    ) -> Receipt:
        """Give this custodian's share to the requester, on the word of ``person``.

        ``secrets`` are X25519 secrets of another custodian who is here (a family card, a
        guardian's); without them it is this facility's share. Raises ``NotFound`` if
        there is no such request, ``Denied`` if no share of it is here.
        """
        row = card_request_row(self._node.state(), patient, request)
        holding = self._holding(row.custody) if row else None
        if row is None or holding is None:
            raise NotFound("no such request is known here")
        self._node.sessions._device_staff.people.note_unknown([person.person])
        network = self._node.network
        given = list(secrets)
        if given:
            share = open_share(holding, given[0], patient=patient, network=network)
        else:
            shares = self._own_shares(patient, holding)
            if not shares:
                raise Denied(
                    "this facility is not one of those that can approve a new card for that patient"
                )
            share = shares[0]
        envelope = ReaderEnvelope(RELEASE_DOMAIN, (network, patient, request, bytes([share.point])))
        wrapped = envelope.wrap(row.requester_key, share.data)
        said_digest = release_digest(patient, request, share.point, wrapped)
        body = CardRelease(
            request=request,
            point=share.point,
            wrapped=wrapped,
            word=person.countersign(network, RELEASE_PURPOSE, said_digest),
        )
        refs = self._node.consent.refs(patient, request)
        draft = Draft(body=body, subject=patient, refs=refs, actor=person.person)
        return (await self._node.submit_drafts([draft]))[-1]

    def joined(self, patient: bytes, request: bytes) -> tuple[UnlockedKeys, list[bytes]]:
        """The patient's keys from what was released to this device, and by which transactions.

        Raises ``NotFound`` or ``Conflict`` if there is no such request, ``Denied`` if too few
        released.
        """
        state, network = self._node.state(), self._node.network
        row = card_request_row(state, patient, request)
        holding = self._holding(row.custody) if row else None
        if row is None or holding is None:
            raise NotFound("no such request is known here")
        own = self._node.opener.secrets().get(sealing.public_key_id(row.requester_key))
        if own is None:
            raise Denied("that request was made by another device")
        if row.custody != self._current(patient)[0]:
            raise Conflict(
                "the patient's record has a new access key, so that request is no longer valid",
                hint="if the newest card is lost too, ask again: `p2pmed card request`",
            )
        shares, entries = [], []
        people: set[bytes] = set()
        for point, release in sorted(releases(state, request).items()):
            found = self._node.find(release.entry)
            body = self._node.body(found) if found else None
            if not isinstance(body, CardRelease):
                continue
            # A custodian's rubbish takes nothing away from the others' shares.
            envelope = ReaderEnvelope(RELEASE_DOMAIN, (network, patient, request, bytes([point])))
            if (data := envelope.unwrap(body.wrapped, [own])) is not None:
                shares.append(SecretShare(point, data))
                entries.append(release.entry)
                people.add(release.person)
        if len(shares) > 1 and len(people) < RELEASES_MIN:
            raise Denied(
                "one person gave both approvals, and two different people are needed",
                hint="ask again, and let another person approve",
            )
        return self._opened(patient, row.custody, holding, shares), entries
