"""One-time admissions: an administrator agrees beforehand, and the laptop admits by itself.

Only the laptop that made an admission knows it, so no second laptop can accept it too. The
newcomer sends the secret with its request, encrypted to that laptop. The row that says "spent"
is stored in the commit that admits. Implements ``spec/facilities.md``, section 9.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.errors import Conflict
from p2pmed.functions.local import LocalTable
from p2pmed.functions.typed_lookups import own_place
from p2pmed.ledger.drafts import Draft
from p2pmed.medical.oversight.facility.answers import AdmissionUse, NewAdmission
from p2pmed.medical.record.access.colleague_notes import note_for
from p2pmed.medical.record.facility_notes import FacilityNote, opened_note
from p2pmed.mesh.admission_texts import (
    NETWORK_BYTES,
    SECRET_BYTES,
    AdmissionText,
    place_digest,
)
from p2pmed.mesh.colleagues import REQUESTS, FacilityAsk
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, OptionalId, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

TOPIC: Final = "admission"
PADDED_TO: Final = 128
OPEN_MAX: Final = 32
"""Admissions that are neither spent nor late."""
REFUSED_MAX: Final = 8
"""The refused devices that are named for one admission."""
LISTED_MS: Final = 7 * 86_400_000
"""How long an admission is still listed after its end."""

ISSUED: Final = LocalTable(b"admissions issued.", erased="never")
"""By a digest of the secret: an ``_Issued``."""
PRESENTED: Final = LocalTable(b"admissions presented.", erased="never")
"""At the newcomer, by a digest of the secret: the id of its request, or ``_ACCEPTED``."""
_ACCEPTED: Final = b"accepted"


class _Issued(Wire):
    made_by: str
    expires_ms: TimeMs
    incarnation: bytes
    """Of the issuer's log. A restored backup has another, and may not know that it was spent."""
    used_by: OptionalId = b""
    used_ms: TimeMs = 0
    refused: tuple[Bytes32, ...] = ()


def _row_key(secret: bytes) -> bytes:
    return labelled_digest("name", TOPIC.encode() + secret)


class IssuedAdmissions:
    """The clinic's half: makes admissions, checks them, and remembers who used each."""

    def __init__(self, node: Records) -> None:
        self._node = node
        self._desk = node.desk

    async def issue(self, minutes: int) -> NewAdmission:
        """Make an admission; it is durable on return."""
        desk, now = self._desk, self._desk.now_ms()
        rows = self._rows()
        if sum(map(self._is_open, rows.values())) >= OPEN_MAX:
            raise Conflict(say("{0} admissions are open already: wait until one ends", OPEN_MAX))
        for key, row in rows.items():
            if row.expires_ms + LISTED_MS < now:
                ISSUED.put(desk.disk, key, None)
        secret = desk.entropy.token(SECRET_BYTES)
        row = _Issued(self._node.sessions.name, now + minutes * 60_000, desk.own_log.incarnation)
        ISSUED.put(desk.disk, _row_key(secret), codec.encode(row))
        await desk.flush()
        made = AdmissionText(
            issuer=desk.key,
            network=desk.network[:NETWORK_BYTES],
            place=place_digest(own_place(desk)),
            secret=secret,
        )
        return NewAdmission(text=made.text, expires=Moment(row.expires_ms))

    def presented_by(self, device: bytes) -> bytes | None:
        """The secret that came with a device's newest request, if any. Raises ``Locked``."""
        desk = self._desk
        row = REQUESTS.get(desk.state(), device)
        request = desk.find(row.id) if row else None
        following = desk.logs.entry(request.log_key, request.seq + 1) if request else None
        note = desk.body(following) if following else None
        if not isinstance(note, FacilityNote):
            return None
        texts = opened_note(note, desk.secrets(), network=desk.network, author=device)
        return next((each.text for each in texts if each.topic == TOPIC), None)

    def spending(self, secret: bytes, device: bytes) -> tuple[bytes, bytes | None] | None:
        """The row that spends an admission on a device; ``None`` if it is not open."""
        row = self._row(secret)
        if row is None or not self._is_open(row):
            return None
        spent = replace(row, used_by=device, used_ms=self._desk.now_ms())
        return ISSUED.row(_row_key(secret), codec.encode(spent))

    def note_refusal(self, secret: bytes, device: bytes) -> None:
        """Remember who came with an admission in vain: its text may have got out."""
        if (row := self._row(secret)) is not None:
            refused = tuple(dict.fromkeys((*row.refused, device)))[:REFUSED_MAX]
            noted = codec.encode(replace(row, refused=refused))
            ISSUED.put(self._desk.disk, _row_key(secret), noted)

    def listed(self) -> tuple[AdmissionUse, ...]:
        """This laptop's open and recent admissions, in the order in which they end."""
        describe, since = self._desk.describe, self._desk.now_ms() - LISTED_MS
        return tuple(
            AdmissionUse(
                made_by=row.made_by,
                expires=Moment(row.expires_ms),
                is_open=self._is_open(row),
                used_by=describe(row.used_by) if row.used_by else None,
                used_at=Moment(row.used_ms) if row.used_by else None,
                refused=tuple(map(describe, row.refused)),
            )
            for row in sorted(self._rows().values(), key=lambda row: row.expires_ms)
            if row.expires_ms >= since
        )

    def _is_open(self, row: _Issued) -> bool:
        is_own = row.incarnation == self._desk.own_log.incarnation
        return is_own and not row.used_by and self._desk.now_ms() < row.expires_ms

    def _row(self, secret: bytes) -> _Issued | None:
        raw = ISSUED.get(self._desk.disk, _row_key(secret))
        return codec.decode(raw, _Issued) if raw else None

    def _rows(self) -> dict[bytes, _Issued]:
        return {key: codec.decode(raw, _Issued) for key, raw in ISSUED.rows(self._desk.disk)}


class PresentedAdmission:
    """The newcomer's half: sends one admission to its issuer, and remembers having done so."""

    def __init__(self, node: Records, admission: AdmissionText) -> None:
        self._node = node
        self._admission = admission
        self._key = _row_key(admission.secret)

    @property
    def was_accepted(self) -> bool:
        """Whether this device once came into its clinic by this admission."""
        return PRESENTED.get(self._node.desk.disk, self._key) == _ACCEPTED

    async def note_accepted(self) -> None:
        """Remember the acceptance, since a program passes the same admission at each start."""
        PRESENTED.put(self._node.desk.disk, self._key, _ACCEPTED)
        await self._node.desk.flush()

    def clinic(self) -> str:
        """The issuer's place; empty until it is known here at the clinic that it admits to."""
        place = self._node.desk.describe(self._admission.issuer).place or ""
        return place if place_digest(place) == self._admission.place else ""

    async def send(self, place: str) -> None:
        """Ask the clinic at ``place``, with the secret; unless that request stands already."""
        node, desk = self._node, self._node.desk
        request = REQUESTS.get(node.state(), node.key)
        if request is not None and PRESENTED.get(desk.disk, self._key) == request.id:
            return
        issuer = member(node.state(), self._admission.issuer)
        assert issuer is not None  # its place is known
        desk.must_know([FacilityAsk(place)])
        note = note_for(desk, [issuer.box_key], TOPIC, self._admission.secret, PADDED_TO)
        await node.submit_drafts(
            [Draft(body=FacilityAsk(place)), note],
            local=lambda ids: [PRESENTED.row(self._key, ids[0])],
        )
        await node.catch_up()
