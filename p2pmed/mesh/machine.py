"""The medical state machine: what gives the ledger's sequence its meaning.

Rule: deterministic, total and cheap. Every node that applies the same entries in the same
order answers the same verdicts and writes the same bytes; no entry makes it raise.

Theory of operation. An entry meets questions in the rank of ``Rejection``, and the first
that says no is the verdict:

1. is the type known (``unknown_type``), and does the body fit it (``malformed``)?
2. is it this ledger's to execute (``carried``)? An ordered type that names another ledger is
   only carried, unless its kind acts everywhere;
3. who speaks: ``author_unknown``, ``author_revoked``, ``author_expired``, ``role_missing``.
   Expiry is judged by block time and only for ordered types, which count once the credential is
   renewed (``renewals.py``);
4. is the acting person qualified (``mesh/competence.py``), where the type is ordered;
5. then the kind's own ``check``, and only if it has nothing to say, ``apply``; a mergeable act of
   somebody who was not qualified is applied and flagged. A change by a laptop that has left its
   clinic waits instead (``departures.py``).

A refused entry has written nothing, with one exception that is the point of it: a ``Refusal``
(two facts that cannot both be right) opens a discrepancy. The ledger therefore keeps what an
entry wrote whatever its verdict.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import cached_property, lru_cache, partial
from itertools import chain
from typing import Any, Final

from p2pmed.errors import DecodeError
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Member, Refusal, Registry
from p2pmed.ledger import enclosed_types
from p2pmed.ledger.state import APPLIED, BlockContext, Verdict, View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.colleagues import has_lent_role
from p2pmed.mesh.competence import flag_transaction, refuse_unqualified
from p2pmed.mesh.departures import (
    MOVING_POINTS,
    POINT,
    execute_answer,
    execute_change,
    settle_points,
)
from p2pmed.mesh.discrepancies import record_discrepancy
from p2pmed.mesh.membership import MEMBER_TABLE, LogOpen, is_turned_away
from p2pmed.mesh.own_types import REFUSING_ERRORS, execute_own, is_own_type
from p2pmed.mesh.reclaims import RECLAIM_TYPE
from p2pmed.mesh.renewals import RENEW, note_lapsed, valid_until
from p2pmed.mesh.time_reset import TIME_SET
from p2pmed.values import replace
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

RULES_VERSION: Final = 1
"""Of the way in which kinds are judged at all; one kind's meaning changes by an edition."""

MEMBERS_CACHED_MAX: Final = 1_024
"""Decoded members; a village has tens, a county hundreds."""

OpenCredential = Callable[[tuple[bytes, ...], bytes], Member | None]
"""``open_credential(chain, device)``: the member whom a verified chain names, or ``None`` if the
chain does not lead from the network's authority to this device key. Pure: no clock."""

_APPLIED: Final = Verdict(code=APPLIED)
_REFUSED: Final[Mapping[str, Verdict]] = {
    reason: Verdict(code=reason.value) for reason in Rejection
}
_TIMELESS: Final = (TIME_SET, RECLAIM_TYPE)
"""Ordered types that count whether or not their author has expired."""
_OF_LEDGERS: Final = ("county.anchor", "mesh.import")
"""A node writes these again by itself, so they wait for no renewal."""


class MedicalMachine:
    """The ledger's state machine: it checks and applies the types in ``registry``."""

    def __init__(self, registry: Registry, open_credential: OpenCredential) -> None:
        self.registry = registry
        self._open_credential = open_credential
        self._adopted: dict[bytes, MedicalMachine] = {}
        self._members: dict[bytes, Member] = {}
        self._rules_hash = rules_name(registry.rules_hash)
        self._renews = registry.find(RENEW, 1) is not None
        self._has_points = registry.find(POINT, 1) is not None

    @property
    def rules_hash(self) -> bytes:
        """The hash (32 bytes) that identifies these transaction types and their rules."""
        return self._rules_hash

    @cached_property
    def _editions(self) -> Mapping[bytes, MedicalMachine]:
        """This machine, and the same one under each older edition of the rules."""
        return {
            rules_name(rules): self
            if registry is self.registry
            else MedicalMachine(registry, self._open_credential)
            for rules, registry in self.registry.editions.items()
        }

    @property
    def edition(self) -> int:
        """The edition of p2pmed's own rules that it judges by."""
        return self.registry.edition

    @property
    def rules_known(self) -> tuple[bytes, ...]:
        """The hashes of all editions of the rules that this program can execute, newest first."""
        return tuple(self._editions)

    def under(self, rules: bytes) -> MedicalMachine | None:
        """The state machine for the edition ``rules``; ``None`` if it is unknown here."""
        if (assumed := self.registry.assumed.get(rules)) is not None:
            return MedicalMachine(assumed, self._open_credential)
        known = self._editions.get(rules) or self._adopted.get(rules)
        if known is None and (adopted := kinds_for_edition(self.registry, rules)):
            known = self._adopted[rules] = MedicalMachine(adopted, self._open_credential)
        return known

    def apply(
        self, entry: Entry, view: View, context: BlockContext, *, before_revocation: bool = False
    ) -> Verdict:
        """Execute ``entry`` and return its verdict.

        With ``before_revocation`` it counts even if its author has been revoked since.
        Raises only ``StorageError`` for a corrupt row, and what ``own_types.py`` lets pass.
        """
        envelope = entry.envelope
        kind = self.registry.find(envelope.kind, envelope.kind_version)
        if kind is None:
            return _REFUSED[self._without_type(entry)]
        try:
            body: Wire = codec.convert(envelope.body, kind.body)
        except DecodeError:
            return _REFUSED[Rejection.MALFORMED]
        if kind.ordered and not kind.everywhere and envelope.ledger not in (b"", context.ledger):
            return _REFUSED[Rejection.CARRIED]
        member = self._author(entry, body, view)
        if member is None:
            return _REFUSED[Rejection.AUTHOR_UNKNOWN]
        if before_revocation and member.revoked:
            member = replace(member, revoked=False)
        rejection = _why_ignored(kind, member, entry, view, context)
        if rejection is Rejection.AUTHOR_EXPIRED and self._renews:
            rejection = self._why_renewed_is_ignored(kind, member, entry, view, context)
        if member.revoked and _may_lapse(kind) and is_turned_away(view, entry.author):
            note_lapsed(view, entry, context)
        if rejection is not None:
            return _REFUSED[rejection]
        act = Act(body=body, entry=entry, member=member, context=context, edition=self.edition)
        no = refuse_unqualified(kind, act, view) or self._execute(kind, act, view)
        if no is None:
            flag_transaction(kind, act, view)
            return _APPLIED
        if isinstance(no, Refusal):
            record_discrepancy(view, no.reason.value, no.other, entry.id, context.time_ms)
            return Verdict(code=no.reason.value, other=no.other)
        return _REFUSED.get(no) or Verdict(code=no.value)

    def _execute(self, kind: Kind[Any], act: Act[Any], view: View) -> Checked:
        """As ``_execute``, with the rules for laptops that have left their clinics."""
        if not self._has_points:
            return _execute(kind, act, view)
        if (rule := kind.after_leaving) and rule.applies(act, view):
            return execute_change(rule, act, view, partial(_execute, kind, act))
        if kind.answers:
            return execute_answer(kind.answers(act.body), act, view, partial(_execute, kind, act))
        refusal = _execute(kind, act, view)
        if refusal is None and kind.name in MOVING_POINTS:
            settle_points(act, view)
        return refusal

    def _without_type(self, entry: Entry) -> Rejection:
        """Earlier releases judge an enclosed entry as the type that encloses it."""
        is_older = entry.is_enclosed and self.edition < enclosed_types.SINCE
        is_misfit = is_older and self.registry.find(enclosed_types.OUTER, 1) is not None
        return Rejection.MALFORMED if is_misfit else Rejection.UNKNOWN_TYPE

    def _why_renewed_is_ignored(
        self, kind: Kind[Any], member: Member, entry: Entry, view: View, context: BlockContext
    ) -> Rejection | None:
        """As ``_why_ignored``, with renewals; an act that only lacks one is kept for it."""
        renewed = replace(member, not_after=valid_until(view, entry.author, member))
        rejection = _why_ignored(kind, renewed, entry, view, context)
        if rejection is Rejection.AUTHOR_EXPIRED and _may_lapse(kind):
            note_lapsed(view, entry, context)
        return rejection

    def _author(self, entry: Entry, body: Wire, view: View) -> Member | None:
        """Who speaks: from the credential in a log's first entry, else from the state."""
        if isinstance(body, LogOpen):
            return self._open_credential(body.chain, entry.author)
        raw = view.get(MEMBER_TABLE.prefix + entry.author)
        if raw is None:
            return None
        member = self._members.get(raw)
        if member is None:
            if len(self._members) >= MEMBERS_CACHED_MAX:
                self._members.clear()
            member = self._members[raw] = MEMBER_TABLE.read(raw)
        return member


@lru_cache(maxsize=64)  # every submission looks its edition up
def rules_name(rules: bytes) -> bytes:
    """What a ledger calls the rules of a registry."""
    return labelled_digest("medical", RULES_VERSION.to_bytes(4, "big") + rules)


def rules_names(kinds: Iterable[Kind[Any]]) -> tuple[bytes, ...]:
    """All rules that a program with these ``kinds`` can judge by, newest first."""
    return tuple(map(rules_name, Registry(kinds).editions))


def kinds_for_edition(registry: Registry, rules: bytes) -> Registry | None:
    """The kinds by which a ledger under ``rules`` is judged; ``None`` if they are unknown here."""
    known = chain(registry.editions.items(), registry.adopted.items())
    named = (edition for hashed, edition in known if rules_name(hashed) == rules)
    return next(named, None) or registry.assumed.get(rules)


def kind_in_edition(registry: Registry, rules: bytes, name: str, version: int) -> Kind[Any] | None:
    """A type as a ledger under ``rules`` has it; as the newest have it where those are unknown
    here, or there is no ledger yet (``rules`` is empty).
    """
    return (kinds_for_edition(registry, rules) or registry).find(name, version)


def _may_lapse(kind: Kind[Any]) -> bool:
    return not kind.local and kind.name not in _OF_LEDGERS


def _why_ignored(
    kind: Kind[Any], member: Member, entry: Entry, view: View, context: BlockContext
) -> Rejection | None:
    """Why this author is not heard, in the order of rank."""
    if member.revoked:
        return Rejection.AUTHOR_REVOKED
    if kind.ordered and context.time_ms >= member.not_after and kind.name not in _TIMELESS:
        return Rejection.AUTHOR_EXPIRED
    if kind.roles and kind.roles.isdisjoint(member.roles):
        return None if has_lent_role(view, entry.author, kind) else Rejection.ROLE_MISSING
    return None


def _execute(kind: Kind[Any], act: Act[Any], view: View) -> Checked:
    """Apply a transaction unless its check refuses it, or stumbles over its body."""
    if is_own_type(kind):
        return execute_own(kind, act, view)
    try:
        refusal = kind.check(act, view)
    except REFUSING_ERRORS:
        return Rejection.MALFORMED
    if refusal is None:
        kind.apply(act, view)
    return refusal
