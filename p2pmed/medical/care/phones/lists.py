"""Lists on phones, as this node keeps them: who has which, and what came back, still sealed.

Rule of this file: it works while the device is locked, for a phone comes back when it comes back.
Rows of ``Space.LOCAL``:

========  =============================  ======================================================
key       after it                       row
========  =============================  ======================================================
phone.l   list (16)                      ``Lent``
phone.v   list (16) + visit (16)         a digit, when it came (8), and the sealed visit (digit 0;
                                         1: somebody began to save it) or nothing (2: it is saved)
phone.r   list (16)                      a digest of who had revoked access when it was made
phone.b   list (16)                      ``Rights``
phone.p   somebody whom a phone met (16) the patient that it was
========  =============================  ======================================================

A list's name is random and comes of PIN and code: only whoever had both can ask for it, or bring a
visit of it.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import IntEnum
from typing import TYPE_CHECKING, Final

from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.local import LocalTable
from p2pmed.medical.record.access.ended_access import revoking
from p2pmed.values import Redacted, replace
from p2pmed.wire import codec
from p2pmed.wire.codec import TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.functions.hooks import Erased
    from p2pmed.node.ports import DeskPort

LISTS: Final = LocalTable(b"phone.l", erased="hook")
VISITS: Final = LocalTable(b"phone.v", erased="never")
PEOPLE: Final = LocalTable(b"phone.p", erased="never")
REVOKED: Final = LocalTable(b"phone.r", erased="never")
RIGHTS: Final = LocalTable(b"phone.b", erased="never")
KEPT_MS: Final = 100 * 86_400_000
"""A phone that was forgotten in a drawer still brings its visits in."""
VISITS_MAX: Final = 500
VISIT_BYTES_MAX: Final = 32 * 1024
SECRETS_BYTES_MAX: Final = 8 * 1024
LEARNT_MAX: Final = 8
"""Lists of another computer: anybody on the Wi-Fi could bring some."""
NAME_BYTES: Final = 16


class State(IntEnum):
    """Where a list is."""

    OFFERED = 0
    TAKEN = 1
    BACK = 2
    ENDED = 3
    """By the clinic: the phone was lost, say."""


class Step(IntEnum):
    """How far a visit has come."""

    HERE = 0
    BEGUN = 1
    SAVED = 2


class Lent(Wire):
    """A list, of which this row tells nobody whom it names."""

    made_ms: TimeMs
    until_ms: TimeMs
    state: State
    since_ms: TimeMs
    secrets: bytes
    """``Secrets``, wrapped to this device."""
    sealed: bytes
    """As the phone gets it; empty once it has."""


class Secrets(Wire):
    """What opens the visits of a list."""

    key: bytes
    token: str
    by: str
    people: tuple[bytes, ...]


class Rights(Wire):
    """Whose rights a list ends with."""

    lender: bytes
    """The staff member who made it, and so knows its PIN and code; empty for the device."""
    token: str
    """The ``id`` of the token that made it; empty if none did."""
    carrier: bytes
    """Empty if that is nobody of the staff."""
    readings: tuple[bytes, ...]
    """The carrier's audit entries (``AuditSearch``), until the list is handed out."""
    name: bytes
    """The carrier's name, as ``BY_PHONE`` keeps it."""


class Carried(Redacted, kw_only=True):
    """A visit that is here, still sealed."""

    list: bytes
    visit: bytes
    came_ms: int
    step: Step
    sealed: bytes


def erase(erased: Erased) -> None:
    """End the lists that no phone has taken yet: any of them may name the erased patient."""
    rows = list(LISTS.rows(erased.disk)) if erased.losing_keys else []
    for name, raw in rows:
        if (lent := codec.decode(raw, Lent)).state is State.OFFERED:
            ended = replace(lent, state=State.ENDED, sealed=b"")
            LISTS.put(erased.disk, name, codec.encode(ended))


class PhoneRows:
    """The rows, and what a phone may ask of them."""

    def __init__(self, node: DeskPort) -> None:
        self._node = node

    # --- for phones -------------------------------------------------------------------------

    def offered(self, name: bytes) -> Lent | None:
        """The list of this name, if a phone may take it now."""
        lent = self.lent(name)
        holds = lent is not None and lent.state is State.OFFERED and lent.until_ms > self._now()
        return lent if holds else None

    def holds(self, name: bytes) -> bool:
        """Whether a phone may go on using the list."""
        lent = self.lent(name)
        return lent is not None and lent.state in (State.OFFERED, State.TAKEN)

    async def move(self, name: bytes, state: State) -> None:
        """Note where a list is; it goes forwards only. Durable on return."""
        lent = self.lent(name)
        if lent is not None and lent.state < state:
            row = replace(lent, state=state, since_ms=self._now(), sealed=b"")
            await self._set(LISTS, name, codec.encode(row))

    async def learn(self, name: bytes, secrets: bytes) -> None:
        """Know a list by what its phone carries: the computer that made it is gone.

        Whoever has that one's recovery words can open its visits. Raises ``Invalid``.
        """
        learnt = sum(lent.until_ms == lent.made_ms for _, lent in self.lists())
        if len(secrets) > SECRETS_BYTES_MAX or learnt >= LEARNT_MAX:
            raise Invalid(
                "the phone has more visits than the clinic can receive",
                hint="keep the visits on the phone",
            )
        if self.lent(name) is None:
            now = self._now()
            row = Lent(
                made_ms=now,
                until_ms=now,
                state=State.BACK,
                since_ms=now,
                secrets=secrets,
                sealed=b"",
            )
            await self._set(LISTS, name, codec.encode(row))

    async def bring(self, name: bytes, visit: bytes, sealed: bytes) -> None:
        """Keep a visit; durable on return, and once however often it is brought.

        Raises ``NotFound`` for an unknown list, or one that has brought too many.
        """
        if (lent := self.lent(name)) is None:
            raise NotFound(
                "this clinic has no such visit list",
                hint="ask at the clinic where the list was made",
            )
        if VISITS.get(self._node.desk.disk, name + visit) is not None:
            return
        if len(sealed) > VISIT_BYTES_MAX or len(list(self.visits(name))) >= VISITS_MAX:
            raise Invalid(
                "too many patients or details for one list", hint="keep the visits on the phone"
            )
        # Visits are saved in the order of their arrival, also within one millisecond.
        before = [each.came_ms for each in self.visits(name)]
        before += [lent.since_ms] if lent.state is State.ENDED else []
        came_ms = max([self._now(), *(each + 1 for each in before)])
        await self.note(
            Carried(list=name, visit=visit, came_ms=came_ms, step=Step.HERE, sealed=sealed)
        )

    # --- for the clinic ---------------------------------------------------------------------

    def lent(self, name: bytes) -> Lent | None:
        """A list by its name."""
        raw = LISTS.get(self._node.desk.disk, name) if name else None
        return codec.decode(raw, Lent) if raw and len(name) == NAME_BYTES else None

    def rights(self, name: bytes) -> Rights | None:
        """Whose rights a list ends with; ``None`` if another computer made it."""
        raw = RIGHTS.get(self._node.desk.disk, name)
        return codec.decode(raw, Rights) if raw else None

    def lists(self) -> Iterator[tuple[bytes, Lent]]:
        """All that are known."""
        for name, raw in LISTS.rows(self._node.desk.disk):
            yield name, codec.decode(raw, Lent)

    def visits(self, of: bytes = b"") -> Iterator[Carried]:
        """Visits that came; of one list, or of all."""
        for key, raw in VISITS.rows(self._node.desk.disk, of):
            whole = of + key
            yield Carried(
                list=whole[:NAME_BYTES],
                visit=whole[NAME_BYTES:],
                step=Step(raw[0]),
                came_ms=int.from_bytes(raw[1:9]),
                sealed=raw[9:],
            )

    async def keep(self, name: bytes, lent: Lent, rights: Rights) -> None:
        """A new list; what is long over is forgotten."""
        now, disk = self._now(), self._node.desk.disk
        for known, row in list(self.lists()):
            visits = list(self.visits(known))
            if row.made_ms < now - KEPT_MS and all(each.step is Step.SAVED for each in visits):
                for each in visits:
                    VISITS.put(disk, known + each.visit, None)
                LISTS.put(disk, known, None)
                REVOKED.put(disk, known, None)
                RIGHTS.put(disk, known, None)
            elif row.sealed and row.until_ms < now:  # no phone took it
                LISTS.put(disk, known, codec.encode(replace(row, sealed=b"")))
        REVOKED.put(disk, name, self._revoked())
        RIGHTS.put(disk, name, codec.encode(rights))
        await self._set(LISTS, name, codec.encode(lent))

    def is_in_doubt(self, name: bytes) -> bool:
        """Whether any patient has revoked this device's access since the list was made."""
        return REVOKED.get(self._node.desk.disk, name) != self._revoked()

    def _revoked(self) -> bytes:
        return labelled_digest("phone revoked", b"".join(sorted(revoking(self._node.desk))))

    async def note(self, carried: Carried) -> None:
        """Where a visit stands now; of one that is saved only that is kept."""
        head = bytes([carried.step]) + carried.came_ms.to_bytes(8)
        sealed = b"" if carried.step is Step.SAVED else carried.sealed
        await self._set(VISITS, carried.list + carried.visit, head + sealed)

    def met(self, person: bytes) -> bytes:
        """The patient whom a phone met as ``person``; the same if nobody said otherwise."""
        return PEOPLE.get(self._node.desk.disk, person) or person

    async def was(self, person: bytes, patient: bytes) -> None:
        """Whom a phone met as ``person`` is known here as ``patient``."""
        await self._set(PEOPLE, person, patient)

    def _now(self) -> int:
        return self._node.desk.clock.wall_ms()

    async def _set(self, table: LocalTable, key: bytes, value: bytes | None) -> None:
        table.put(self._node.desk.disk, key, value)
        await self._node.desk.flush()
