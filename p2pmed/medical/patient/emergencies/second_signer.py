"""An emergency whose second signer is at another device: asked, seconded there, opened here.

Rule of this file: who seconds sees who asks, for whom, why and until when, before anything of the
share leaves their vault; and what leaves opens this patient's keys only, for the device that asked.
Two devices on one switch are enough: no quorum, no server. A hospital that has never seen the
patient asks where the patient is at home: who seconds there lends it the keys for that time.
Implements ``spec/emergency.md``, clauses 12 to 17. ``node.emergency.asks``.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final, Protocol

from p2pmed.errors import Conflict, Denied, NotFound
from p2pmed.identity import sealing
from p2pmed.identity.persons import Countersignature, PersonKeys
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.consent import EPOCH_KEY_TABLE, Purpose, patient_grants
from p2pmed.medical.record.drafts import wraps_in
from p2pmed.medical.record.emergency import OPEN_PURPOSE, EmergencyOpen, Reason, open_digest
from p2pmed.medical.record.emergency_requests import (
    EMERGENCY_REQUESTS,
    PARTIAL_DOMAIN,
    PARTIALS_MAX,
    EmergencyAsk,
    EmergencyRequestRow,
    EmergencySecond,
    Given,
)
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.key_authority import MANAGING
from p2pmed.medical.record.keys.fresh_secrets import secret_entries
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY, Category
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.vault.face import ephemeral_of
from p2pmed.medical.record.vault.messages import OwnShare
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records
    from p2pmed.medical.patient.emergencies.event import EmergencyEvent
    from p2pmed.medical.patient.emergencies.service import Emergencies

    class _RequestsContext(Records, Protocol):
        emergency: Emergencies


DEFAULT_MS: Final = 3_600_000
PAD_BYTES: Final = 512
NAME_CHARS_MAX: Final = 64


class Asked(Redacted, kw_only=True):
    """A request, as a colleague sees it before seconding."""

    ask: bytes
    patient: bytes
    row: EmergencyRequestRow


class EmergencyRequests:
    """``node.emergency.asks``. Without key files it is whoever is unlocked who speaks."""

    def __init__(self, node: _RequestsContext) -> None:
        self._node = node

    async def ask(
        self,
        patient: bytes,
        *,
        reason: Reason,
        by: PersonKeys | None = None,
        categories: Iterable[Category] = EVERY_CATEGORY,
        for_ms: int = DEFAULT_MS,
    ) -> Receipt:
        """Ask for a second person to open a patient's record here; the receipt's id is the request.

        Raises ``InvalidTransaction`` for a longer time, ``Denied`` if a rule says no, ``Locked``.
        """
        await self._node.catch_up()
        wanted, until = self._node.emergency.terms(categories, for_ms)
        message = open_digest(patient, self._node.key, reason, wanted, until)
        body = EmergencyAsk(
            reason=reason,
            categories=wanted,
            until=until,
            name=self._node.sessions.name[:NAME_CHARS_MAX],
            first=self._word(by, message),
        )
        draft = Draft(
            body=body,
            subject=patient,
            refs=self._node.consent.refs(patient),
            actor=body.first.signer,
        )
        return await self._written(draft)

    def waiting(self) -> list[Asked]:
        """Requests that nobody has seconded yet, the newest first: of this place, and of others
        about patients whose keys this device manages.
        """
        now, place = self._node.opener.now_ms(), self._node.consent.facility.place
        found = [
            Asked(ask=name[16:], patient=name[:16], row=row)
            for name, row in EMERGENCY_REQUESTS.scan(self._node.state())
            if not row.second
            and now < row.until
            and (row.place == place or self._manages(name[:16]))
        ]
        return sorted(found, key=lambda each: (-each.row.asked, each.ask))

    async def seconded(self, request: bytes, *, wait_s: float = 0) -> bool:
        """Whether a colleague has agreed, within ``wait_s`` seconds. May be cancelled."""
        try:
            async with asyncio.timeout(wait_s):
                while True:
                    change_event = self._node.heard
                    await self._node.catch_up()
                    if self._find(request).row.second:
                        return True
                    if not await self._node.news(change_event):
                        return False
        except TimeoutError:
            return bool(self._find(request).row.second)

    async def second(self, request: bytes, *, by: PersonKeys | None = None) -> Receipt:
        """Agree to a request: with this person's word, and what their share gives for it.

        Raises ``NotFound`` or ``Conflict`` if there is no such request, ``Denied`` if this person
        holds no share of the emergency key or a rule says no, ``Locked``.
        """
        await self._node.catch_up()
        requested, node = self._find(request), self._node
        row, patient = requested.row, requested.patient
        requester = member(node.state(), row.author)
        if requester is None or node.opener.now_ms() >= row.until:
            raise Conflict("that request has expired", hint="ask them to send a new request")
        with node.emergency.lending([by] if by else []) as lent:
            given = list(self._given(patient, lent))
        if by is not None:
            node.sessions._vault.take_back(lent)
        lending = self._lending(requested) if requester.place != node.consent.facility.place else []
        if not given and not lending:
            raise Denied("this person cannot approve emergency access to this patient's record")
        message = open_digest(patient, row.author, row.reason, row.categories, row.until)
        envelope = ReaderEnvelope(PARTIAL_DOMAIN, (node.network, patient, request), PAD_BYTES)
        body = EmergencySecond(
            ask=request,
            second=self._word(by, message),
            given=envelope.wrap(requester.box_key, codec.encode(given[-PARTIALS_MAX:])),
        )
        refs = node.consent.refs(patient, request)
        draft = Draft(body=body, subject=patient, refs=refs, actor=body.second.signer)
        return await self._written(*lending, draft)

    def _manages(self, patient: bytes) -> bool:
        grants = self._node.opener.grants(patient)
        return any(grant.row.purpose in MANAGING for grant in grants)

    def _lending(self, requested: Asked) -> list[Draft]:
        """The patient's keys for the device of another place that asked, until it is over."""
        requester = member(self._node.state(), requested.row.author)
        if requester is None or not self._manages(requested.patient):
            return []
        return [
            self._node.consent.grant_draft(
                requested.patient,
                requester.box_key,
                categories=requested.row.categories,
                purpose=Purpose.EMERGENCY,
                period=(0, requested.row.until),
                answers=requested.ask,
            )
        ]

    async def open(self, request: bytes, *, by: PersonKeys | None = None) -> EmergencyEvent:
        """Open what was asked for here and seconded elsewhere; ``by`` is the requester.

        Raises ``NotFound`` or ``Conflict`` if nobody has seconded it yet, else as
        ``emergency.open``.
        """
        await self._node.catch_up()
        requested, node = self._find(request), self._node
        entries = [node.find(name) for name in (request, requested.row.second) if name]
        bodies = [node.body(entry) for entry in entries if entry is not None]
        match bodies:
            case [EmergencyAsk(first=first), EmergencySecond(second=second, given=wrapped)]:
                pass
            case _:
                raise Conflict(
                    "no colleague has agreed yet",
                    hint="a colleague can agree with `p2pmed emergency second`",
                )
        own = node.sessions._boxes()[sealing.public_key_id(node.keys.box_public)]
        envelope = ReaderEnvelope(
            PARTIAL_DOMAIN, (node.network, requested.patient, request), PAD_BYTES
        )
        given = codec.decode(envelope.must_unwrap(wrapped, own), list[Given])
        row = requested.row
        body = EmergencyOpen(
            reason=row.reason,
            categories=row.categories,
            until=row.until,
            first=first,
            second=second,
        )
        seconder = member(node.state(), entries[-1].author) if entries[-1] else None
        if seconder is not None and seconder.place != node.consent.facility.place:
            given = []  # parts of another place's emergency key open nothing here
        with node.emergency.lending([by] if by else []) as lent:
            if given and not lent:
                given += self._given(requested.patient, ())
            # Where the patient is at home, the keys themselves were lent instead.
            keys = node.emergency.shares(lent, given) if given else {}
            return await node.emergency.begin(requested.patient, body, keys, lent)

    # --- parts ------------------------------------------------------------------------------

    def _find(self, request: bytes) -> Asked:
        for name, row in EMERGENCY_REQUESTS.scan(self._node.state()):
            if name[16:] == request:
                return Asked(ask=request, patient=name[:16], row=row)
        raise NotFound("no such request is known here", hint="see `emergency asked`")

    def _word(self, by: PersonKeys | None, message: bytes) -> Countersignature:
        if by is not None:
            return by.countersign(self._node.network, OPEN_PURPOSE, message)
        return self._node.sessions._countersign(OPEN_PURPOSE, message)

    async def _written(self, *drafts: Draft) -> Receipt:
        receipt = (await self._node.submit_drafts(drafts))[-1]
        if not receipt.verdict.applied:
            error = NotFound if receipt.verdict.code == "patient_unknown" else Denied
            raise error(
                say("refused: {0}", receipt.verdict.code), hint="your attempt has been logged"
            )
        return receipt

    def _given(self, patient: bytes, lent: tuple[bytes, ...]) -> Iterator[Given]:
        """What a share gives for each of the patient's wraps to this place: that of the key file
        that was ``lent``, or else of the person who is signed in.
        """
        sessions, network = self._node.sessions, self._node.network
        vault = sessions._vault if lent else sessions._own_vault
        boxes = lent or (sealing.public_key_id(sessions._person_box),)
        for key in self._node.emergency.published():
            name = sealing.public_key_id(key.public)
            ephemerals = [ephemeral_of(wrapped) for wrapped in self.wraps(patient, name)][
                -PARTIALS_MAX:
            ]
            for holder in key.holders:
                if holder.grantee in boxes and ephemerals:
                    share = OwnShare(holder.grantee, holder.point, holder.wrapped)
                    partials = vault.give_partials(key.public, share, network, ephemerals)
                    for ephemeral, partial in zip(ephemerals, partials, strict=True):
                        yield Given(ephemeral=ephemeral, point=holder.point, partial=partial)

    def wraps(self, patient: bytes, grantee: bytes) -> Iterator[bytes]:
        """Everything wrapped to ``grantee`` of a patient's keys, by grants in force and epochs."""
        state = self._node.state()
        row = patient_row(state, patient)
        granted = [
            each.row.entry for each in patient_grants(state, patient) if not each.row.revoked
        ]
        epochs = [name for name, _ in EPOCH_KEY_TABLE.scan(state, patient)]
        first = [row.entry] if row else []
        for name in dict.fromkeys([*first, *granted, *epochs, *secret_entries(state, patient)]):
            entry = self._node.find(name)
            for who, wrapped, _ in wraps_in(self._node.body(entry)) if entry else ():
                if who == grantee:
                    yield wrapped
