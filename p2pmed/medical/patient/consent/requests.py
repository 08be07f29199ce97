"""Asking a patient for leave to read, and answering. ``node.consent.requests``.

Rule of this file: what is asked for is sealed to the patient and to the clinic that registered:
that somebody asks for the category *HIV* is nobody else's business.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, Final

import msgspec

from p2pmed.errors import DecodeError, Invalid, NotFound
from p2pmed.identity import sealing
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.record.access.exposed_keys import exposed_keys
from p2pmed.medical.record.consent import Purpose
from p2pmed.medical.record.delegation import REQUEST_PURPOSE, REQUESTS, AccessRequest, AskedOf
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import patient_keys, patient_row
from p2pmed.mesh.membership import member
from p2pmed.values import Redacted
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.functions.receipts import Receipt
    from p2pmed.medical.context import Records

WORDS_CHARS_MAX: Final = 256
PAD_BYTES: Final = 512
DOMAIN: Final = "request"


class _Content(Wire):
    categories: Annotated[tuple[Category, ...], msgspec.Meta(max_length=len(Category))]
    words: Annotated[str, msgspec.Meta(max_length=WORDS_CHARS_MAX)]


class AccessRequestView(Redacted, kw_only=True):
    """A request, as those see it who may answer."""

    request: bytes
    author: bytes
    """The device that asks."""
    requester_key: bytes
    purpose: str
    until_ms: int
    categories: tuple[Category, ...] | None
    """``None``: it was not told to this device."""
    words: str
    answered: bool


class Requests:
    """``node.consent.requests``."""

    def __init__(self, node: Records) -> None:
        self._node = node

    async def ask(
        self,
        patient: bytes,
        categories: Iterable[Category],
        *,
        purpose: Purpose = Purpose.TREATMENT,
        until_ms: int = 0,
        words: str = "",
    ) -> Receipt:
        """Ask to read ``categories``; its receipt's id is the request.

        Raises ``NotFound`` if the patient is not known here, ``DecodeError`` if the
        words are too long.
        """
        state, network = self._node.state(), self._node.network
        row = patient_row(state, patient)
        if row is None:
            raise NotFound("no such patient is known here", code="unknown-patient")
        content = _Content(tuple(dict.fromkeys(categories)), words)
        codec.convert(codec.plain(content), _Content)
        registrar = member(state, row.author)
        keys = [patient_keys(state, patient)[-1].patient_key]
        if registrar is not None:
            keys.append(registrar.box_key)
            exposed = exposed_keys(self._node.desk)
            if (
                sealing.public_key_id(registrar.box_key) in exposed
            ):  # its clinic answers in its stead
                hers = filter(None, [exposed.patient_key(patient)])
                keys = [*hers, *exposed.safe_keys_at(registrar.place)] or keys
        envelope = ReaderEnvelope(DOMAIN, (network, patient, REQUEST_PURPOSE), PAD_BYTES)
        wraps = tuple(
            AskedOf(
                grantee=sealing.public_key_id(key),
                wrapped=envelope.wrap(key, codec.encode(content)),
            )
            for key in dict.fromkeys(keys)
        )
        body = AccessRequest(
            requester_key=self._node.keys.box_public,
            purpose=purpose.value,
            until=until_ms,
            wraps=wraps,
        )
        draft = Draft(body=body, subject=patient, refs=self._node.consent.refs(patient))
        return (await self._node.submit_drafts([draft]))[-1]

    def of(self, patient: bytes) -> list[AccessRequestView]:
        """Every request about ``patient``, answered ones too."""
        found = []
        for request, row in REQUESTS.scan(self._node.state(), patient):
            content = self._request_content(patient, request)
            requested = AccessRequestView(
                request=request,
                author=row.author,
                requester_key=row.requester_key,
                purpose=row.purpose,
                until_ms=row.until,
                categories=content.categories if content else None,
                words=content.words if content else "",
                answered=bool(row.answer),
            )
            found.append(requested)
        return found

    def _request_content(self, patient: bytes, request: bytes) -> _Content | None:
        entry = self._node.find(request)
        body = self._node.body(entry) if entry else None
        secrets = self._node.opener.secrets(patient)
        envelope = ReaderEnvelope(DOMAIN, (self._node.network, patient, REQUEST_PURPOSE), PAD_BYTES)
        for raw in envelope.all_for(body.wraps if isinstance(body, AccessRequest) else (), secrets):
            with contextlib.suppress(DecodeError):
                return codec.decode(raw, _Content)
        return None

    def named(self, patient: bytes, request: bytes) -> AccessRequestView:
        """A request that is to be answered. Raises ``NotFound`` or ``Invalid``."""
        requested = next((each for each in self.of(patient) if each.request == request), None)
        if requested is None:
            raise NotFound("no such request is known here")
        if requested.purpose not in {each.value for each in Purpose}:
            raise Invalid("the request gives a purpose that is not known here")
        return requested
