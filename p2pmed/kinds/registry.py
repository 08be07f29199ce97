"""The types of transactions a node knows: the medical ones and an embedder's own.

A kind is data: its name, its body, who may author it, whether it must be ordered to count,
and two pure functions. ``check`` reads the view and names the first reason to refuse;
``apply`` writes. Neither sees a clock, dice or anything outside the view, so every node
answers alike.

An embedding application adds kinds by passing them to ``open_node(kinds=...)`` or through the
entry point group ``p2pmed.transactions``. The registry's ``rules_hash`` names the exact set, and
``editions`` are the sets that older programs had (``editions.py``).
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property
from itertools import islice
from typing import Any, Final, TypeVar

from p2pmed.errors import ConfigError, DecodeError
from p2pmed.kinds.class_names import warn_of_class_names
from p2pmed.kinds.concerns import Concerns, PlacePairs, RecordOpening
from p2pmed.kinds.editions import editions_of, own_edition
from p2pmed.kinds.erasable import masked
from p2pmed.kinds.reasons import RefusalReason, Rejection
from p2pmed.kinds.traits import TransactionTrait, require_readership
from p2pmed.ledger.state import BlockContext, Readable, View
from p2pmed.ledger.transaction import Entry
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, Value, field, replace
from p2pmed.wire import cbor, codec
from p2pmed.wire.codec import Bytes16, Bytes32, Text, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

__all__ = [
    "Act",
    "Kind",
    "Member",
    "RecordOpening",
    "Refusal",
    "Registry",
    "always_urgent",
    "nothing",
]

TraitT = TypeVar("TraitT")


class Member(Wire):
    """A device's identity in the ledger, from the credential that opens its log."""

    name: Text
    roles: tuple[Text, ...]
    place: Text
    box_key: Bytes32
    issuer: Bytes32
    serial: Bytes16
    not_after: TimeMs
    revoked: bool = False


class Act[BodyT: Wire](Redacted, kw_only=True):
    """Passed to a type's ``check`` and ``apply``: the transaction, its body, author and block."""

    body: BodyT
    entry: Entry
    member: Member
    context: BlockContext
    edition: int = 0
    """Of p2pmed's own rules, by which the ledger judges it."""


class Refusal(Value, kw_only=True):
    """A rejection that names a conflicting transaction, which opens a discrepancy."""

    reason: RefusalReason
    other: bytes


def always_urgent(_: Wire) -> bool:
    """For ``Kind.urgent``: each of them is."""
    return True


def nothing(_: Wire, state: Readable) -> Iterable[bytes]:
    """For ``Kind.follows``: it stands by itself."""
    return ()


Checked = RefusalReason | Refusal | None


class LeaverRule(Value, kw_only=True):
    """Internal: how a type's entries wait once their author has left (``mesh/departures.py``)."""

    applies: Callable[[Act[Any], Readable], bool]
    """Whether an entry changes, ends or opens something of its author's clinic."""
    before_leaving: Callable[[Act[Any], Readable], Readable]
    """The state without what says that the author has left, on which a waiting entry is judged."""
    destroys: bool = False
    """Whether nodes delete data for it."""
    is_agreeable: bool = True
    """Whether an administrator can let it count; else it can only be made anew."""
    lasting: tuple[bytes, ...] = ()
    """The prefixes of the rows that are never taken back."""
    meanwhile: Callable[[Act[Any], View], None] | None = None
    """Writes those rows for an entry beyond the point, whatever its verdict."""
    has_happened: bool = False
    """Whether it records an access that has taken place: it then stands, and is only named."""


class Kind[BodyT: Wire](Value, kw_only=True):
    """Declares one transaction type: its name, body, rules and who may write it."""

    name: str
    body: type[BodyT]
    check: Callable[[Act[BodyT], View], Checked]
    apply: Callable[[Act[BodyT], View], None]
    version: int = 1
    ordered: bool = True
    """It counts when final; otherwise as soon as it is stored."""
    everywhere: bool = False
    """Every ledger that orders it executes it (recalls, revocations), whoever it names."""
    local: bool = False
    """It speaks of its ledger's own seats: a county that imports the ledger does not execute it."""
    urgent: Callable[[BodyT], bool] | None = None
    """Whether it may not wait behind a backlog: it then travels ahead of its log."""
    roles: frozenset[str] = field(default_factory=frozenset)
    """Who may author it; empty: any member."""
    by_colleagues: bool = False
    """Whether a clinic that has one of ``roles`` lends it to the laptops that it admits."""
    concerns: Concerns = field(default_factory=Concerns)
    """Which other facilities get it."""
    traits: tuple[Hashable, ...] = ()
    """What else holds for it, in typed words (``traits.py``); each holds for all its versions."""
    alarm: str = ""
    """The alarm that a node raises when one comes in and counts."""
    contradicts: bool = False
    """It may be applied and open a discrepancy all the same: both sides are facts."""
    scope: str = ""
    """The qualification that the acting person needs: an ordered act is refused without it, a
    mergeable one is recorded and flagged (``mesh/competence.py``)."""
    prunable: bool = False
    """Whether old entries may be deleted by a retention: nothing later rests on their bytes."""
    skippable: bool = False
    """Its code may change without a new edition. A node that gets another result for a certified
    block with it does not halt, but takes a certified snapshot of a later state."""
    refusals: type[RefusalReason] = Rejection
    """Where ``check`` names reasons of its own beside the general ones."""
    follows: Callable[[BodyT, Readable], Iterable[bytes]] = nothing
    """The transactions that must come before it in any order, by the state that its author sees.
    The node adds them to ``refs`` as it writes, so that nobody has to know them."""
    since: int = 1
    """The first edition of its package's rules that has it."""
    until: int = 0
    """The first edition without it, or with another meaning; 0: it stands."""
    needs: int = 1
    """Of an application's type: the first edition of p2pmed's own rules that can carry it."""
    optional: bool = False
    """A ledger may have been founded without it, and takes it in once every seat has it."""
    rules: str = ""
    """One sentence for the reference: what is refused, and when."""
    in_turn: bool = False
    """Edition 6 only: a county executes it after the steps that its ``refs`` name. From edition 7
    on that holds for every type (``mesh/postponed_steps.py``)."""
    changes: Callable[[BodyT, Readable], int] | None = None
    """How many things it changes, where that can be hundreds. A node executes fewer such
    transactions at once, so that its event loop is not held; no verdict depends on it."""
    after_leaving: LeaverRule | None = None
    """Internal: whether it waits for an administrator if its author has left its clinic."""
    answers: Callable[[BodyT], bytes] | None = None
    """Internal: the transaction that it answers, which then stands even if its author has left."""
    title: str = ""
    """What pages call such a transaction, such as "hand-over of a pack". One version's title names
    all versions; without any, pages say "other entry"."""

    def __post_init__(self) -> None:
        if not self.body.__module__.startswith("p2pmed."):
            warn_of_class_names(self.body)
        else:
            require_readership(self.name, self.body, self.traits)


CHANGE_WEIGHT: Final = 4
"""Of each thing that a transaction changes: 128 packs fill a block that this program builds."""
TRANSACTION: Final = "transaction"
"""The kind of term that ``Registry.titled`` makes; its values are the type's name and its title."""
UNTITLED: Final = "other entry"


class Registry:
    """The transaction types that a node knows, by name and version."""

    def __init__(self, kinds: Iterable[Kind[Any]]) -> None:
        self._all = tuple(kinds)
        self._kinds: dict[tuple[str, int], Kind[Any]] = {}
        self._by_body: dict[type[Wire], Kind[Any]] = {}
        self.adopted: dict[bytes, Registry] = {}
        """Internal: rules with machines or topics that this program lacks, by ``rules_hash``."""
        self.assumed: dict[bytes, Registry] = {}
        """Internal: a guess at rules that could not be rebuilt, by the ledger's name for them.
        It may only execute certified blocks."""
        self.unfit: set[str] = set()
        """Internal: an application's types that may give another result here than on other nodes,
        since one of its classes differs from the ledger's."""
        self.unconfirmed: set[str] = set()
        """Internal: those that may do so, because the ledger's field types are not known yet."""
        for kind in next(editions_of(self._all)):
            if (kind.name, kind.version) in self._kinds or kind.body in self._by_body:
                raise ConfigError(say("transaction type {0} is registered twice", repr(kind.name)))
            self._kinds[kind.name, kind.version] = kind
            self._by_body[kind.body] = kind

    def __iter__(self) -> Iterator[Kind[Any]]:
        return (self._kinds[key] for key in sorted(self._kinds))

    @property
    def of_all_editions(self) -> tuple[Kind[Any], ...]:
        """Internal: the types as they were given, those that have ended too."""
        return self._all

    def find(self, name: str, version: int) -> Kind[Any] | None:
        """The transaction type of this name and version, or ``None`` if it is unknown."""
        return self._kinds.get((name, version))

    def of(self, body: Wire) -> Kind[Any]:
        """The transaction type that ``body`` belongs to.

        Raises ``ConfigError`` if none is registered.
        """
        kind = self._by_body.get(type(body))
        if kind is None:
            raise ConfigError(
                say("{0} is not a registered transaction type", type(body).__name__),
                hint="pass its Kind to open_node(kinds=[...])",
            )
        return kind

    def body(self, entry: Entry) -> Wire | None:
        """The typed body of ``entry``; ``None`` if unknown or malformed.

        If the transaction was erased, its erasable fields hold meaningless bytes.
        """
        kind = self.find(entry.envelope.kind, entry.envelope.kind_version)
        if kind is None:
            return None
        plain = entry.envelope.body
        if entry.loose:
            plain = masked(plain, kind.body, entry.loose)
        try:
            body: Wire = codec.convert(plain, kind.body)
        except DecodeError:
            return None
        return body

    def as_one_of(self, body: Wire | None, wanted: tuple[type[Wire], ...]) -> Wire | None:
        """``body`` as one of the ``wanted`` classes; ``None`` if it is of another type.

        A later version of a type is given as an earlier one, with the fields that they share. A
        class may name another type of which it is a variant in ``VARIANT_OF``, or convert
        itself by ``as_variant()``.
        """
        if body is None or isinstance(body, wanted):
            return body
        if (convert := getattr(body, "as_variant", None)) is not None:
            return variant if isinstance(variant := convert(), wanted) else None
        kind = self.of(body)
        name = getattr(body, "VARIANT_OF", kind.name)
        for other in filter(None, map(self._by_body.get, wanted)):
            if other.name == name and (other.version < kind.version or name != kind.name):
                shared = (each for each in other.body.__struct_fields__ if hasattr(body, each))
                with suppress(TypeError, ValueError):
                    earlier: Wire = other.body(**{each: getattr(body, each) for each in shared})
                    return earlier
        return None

    @cached_property
    def editions(self) -> Mapping[bytes, Registry]:
        """This registry and those of older versions, keyed by ``rules_hash``, newest first."""
        found = {self.rules_hash: self}
        for older in _older_registries(self._all):
            found.setdefault(older.rules_hash, older)
        return found

    def adopt(self, rules: Registry) -> None:
        """Internal: judge by ``rules`` too, where a ledger names them.

        A county may then write those of their types that are for its role.
        """
        self.adopted[rules.rules_hash] = rules
        self._by_body = {each.body: each for each in rules if each.roles} | self._by_body
        vars(self)["skippable"] = self.skippable | rules.skippable

    @cached_property
    def edition(self) -> int:
        """The edition of p2pmed's own rules among these types."""
        return own_edition(self._all)

    def meaning(self, code: str) -> str:
        """Explain a refusal code in a sentence; empty if no registered type uses the code."""
        return self._meanings.get(code, "")

    @cached_property
    def _meanings(self) -> Mapping[str, str]:
        families: list[type[RefusalReason]] = [Rejection, *(kind.refusals for kind in self._all)]
        once = reversed(dict.fromkeys(reversed(families)))  # a code's last meaning counts
        return {reason.value: reason.meaning for family in once for reason in family}

    def titled(self, name: str) -> str:
        """A type's name as a text that pages replace by its ``title``; programs get the name."""
        return say("{0}", say_as(TRANSACTION, name, self._titles.get(name, UNTITLED)))

    @cached_property
    def _titles(self) -> Mapping[str, str]:
        return {kind.name: kind.title for kind in self._all if kind.title}

    def having(self, trait: Hashable) -> frozenset[str]:
        """The names of the types that declare a trait, or any trait of a class."""
        return self._having.get(trait, frozenset())

    def is_work(self, name: str) -> bool:
        """Whether entries of a type are a person's work: neither automatic, nor upkeep."""
        return name not in self.having(TransactionTrait.AUTOMATIC) and name not in self.having(
            TransactionTrait.UPKEEP
        )

    def trait(self, name: str, wanted: type[TraitT]) -> TraitT | None:
        """A type's trait of this class, if it declares one."""
        found: TraitT | None = self._by_class.get((name, wanted))
        return found

    @cached_property
    def _by_class(self) -> Mapping[tuple[str, type], Any]:
        """Each trait under its type's name and its classes: a write asks for several."""
        declared = ((name, each) for name, traits in self._traits.items() for each in traits)
        return {(name, base): each for name, each in declared for base in type(each).__mro__}

    @cached_property
    def _traits(self) -> Mapping[str, set[Hashable]]:
        found = defaultdict[str, set[Hashable]](set)
        for kind in self._all:
            found[kind.name].update(kind.traits)
        return dict(found)

    @cached_property
    def _having(self) -> Mapping[Hashable, frozenset[str]]:
        found = defaultdict[Hashable, set[str]](set)
        for name, traits in self._traits.items():
            for key in (*traits, *map(type, traits)):
                found[key].add(name)
        return {key: frozenset(names) for key, names in found.items()}

    @cached_property
    def scopes(self) -> Mapping[str, str]:
        """The qualification that a transaction's signer needs, by transaction type."""
        return {kind.name: kind.scope for kind in self if kind.scope}

    @cached_property
    def contradicting(self) -> frozenset[str]:
        """Transaction types that may record a conflict (a discrepancy) even when accepted."""
        return frozenset(kind.name for kind in self if kind.contradicts)

    @cached_property
    def alarms(self) -> Mapping[str, str]:
        """The alarm that a node raises when a transaction arrives, by transaction type."""
        return {kind.name: kind.alarm for kind in self if kind.alarm}

    @cached_property
    def has_extracts(self) -> bool:
        """Whether any transaction type goes into an accounts log."""
        return any(kind.concerns.extract for kind in self)

    @cached_property
    def opening(self) -> frozenset[str]:
        """Transaction types that give others access to a patient's record."""
        return frozenset(kind.name for kind in self if kind.concerns.opens)

    @cached_property
    def counted(self) -> frozenset[str]:
        """Transaction types that a village must not miss unnoticed
        (``ledger/subject_numbers.py``)."""
        return frozenset(kind.name for kind in self if kind.concerns.is_counted)

    @cached_property
    def ending(self) -> frozenset[str]:
        """Transaction types that end somebody's access to a patient's record."""
        return frozenset(kind.name for kind in self if kind.concerns.ends)

    def openings(self, state: Readable, first: bytes, at_ms: int | None) -> Iterator[RecordOpening]:
        """Iterate over all access ever given to patients with the pseudonym prefix ``first``."""
        for opens in self._opens:
            yield from opens(state, first, at_ms)

    @cached_property
    def _opens(
        self,
    ) -> tuple[Callable[[Readable, bytes, int | None], Iterable[RecordOpening]], ...]:
        return tuple(dict.fromkeys(filter(None, (kind.concerns.opens for kind in self))))

    def linked_places(self, state: Readable, since_ms: int) -> Iterator[tuple[str, str]]:
        """The pairs of all types' ``links``."""
        for links in self._links:
            yield from links(state, since_ms)

    @cached_property
    def _links(self) -> tuple[PlacePairs, ...]:
        return tuple(dict.fromkeys(filter(None, (kind.concerns.links for kind in self))))

    @cached_property
    def clinic_changes(self) -> frozenset[str]:
        """Transaction types that wait for an administrator once their author has left."""
        return frozenset(kind.name for kind in self if kind.after_leaving)

    @cached_property
    def prunable(self) -> frozenset[str]:
        """Transaction types whose old entries may be deleted from the disk."""
        return frozenset(kind.name for kind in self if kind.prunable)

    @cached_property
    def skippable(self) -> frozenset[str]:
        """Transaction types whose code may change without a new edition."""
        return frozenset(kind.name for kind in self if kind.skippable)

    @cached_property
    def calling(self) -> frozenset[str]:
        """Transaction types that are addressed to places, and open no record to them."""
        every = ((kind.name, kind.concerns) for kind in self)
        return frozenset(name for name, e in every if (e.to or e.joint) and not e.opens)

    @cached_property
    def joint(self) -> frozenset[str]:
        """Transaction types that are steps of a matter between several places."""
        return frozenset(kind.name for kind in self if kind.concerns.joint)

    def called(self, entry: Entry) -> str:
        """The facility that ``entry`` is addressed to, or empty."""
        return to if isinstance(to := self.addressee(entry), str) else ""

    def addressee(self, entry: Entry) -> str | bytes:
        """The facility, device key or entry id that ``entry`` is addressed to; or empty."""
        kind = self.find(entry.envelope.kind, entry.envelope.kind_version)
        to = kind.concerns.to if kind else None
        body = self.body(entry) if to else None
        return to(body) if to and body is not None else ""

    def is_urgent(self, entry: Entry) -> bool:
        """Whether ``entry`` is sent ahead of any backlog."""
        kind = self.find(entry.envelope.kind, entry.envelope.kind_version)
        if kind is None or kind.urgent is None:
            return False
        body = self.body(entry)
        return body is not None and kind.urgent(body)

    def weight(self, entry: Entry, state: Readable) -> int:
        """How many ordinary transactions ``entry`` counts for when work is paced; at least 1."""
        kind = self._kinds.get((entry.envelope.kind, entry.envelope.kind_version))
        if kind is None or kind.changes is None or (body := self.body(entry)) is None:
            return 1
        return max(1, kind.changes(body, state) * CHANGE_WEIGHT)

    @cached_property
    def rules_hash(self) -> bytes:
        """The hash of every transaction type's name, version, edition, fields and flags."""
        described = [
            [
                kind.name,
                kind.version,
                kind.since,
                kind.ordered,
                kind.everywhere,
                kind.local,
                sorted(kind.roles),
                list(kind.body.__struct_fields__),
            ]
            for kind in self
        ]
        return labelled_digest("rules", cbor.encode_trusted(described))


_recent: Final = deque[tuple[tuple[Kind[Any], ...], list[Registry]]](maxlen=4)
"""Not an ``lru_cache``: an application's rule may be an object without a hash."""


def _older_registries(every: tuple[Kind[Any], ...]) -> list[Registry]:
    """Build a registry for each earlier edition of these types, once for all nodes of a process."""
    for known, registries in tuple(_recent):
        if known == every:
            return registries
    registries = [
        Registry(replace(kind, until=0) if kind.until else kind for kind in kinds)
        for kinds in islice(editions_of(every), 1, None)
    ]
    _recent.append((every, registries))
    return registries
