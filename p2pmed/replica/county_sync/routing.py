"""Where an entry goes, and how urgently: ``route``, the one answer for every way of carrying it.

It reads and changes nothing but its arguments. ``replica/county_sync/copies/recipients.py`` keeps
who follows which topic, and turns a route into lists. Implements ``spec/copies.md``, sections 1 and
2.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import Final, Protocol

from p2pmed.kinds.concerns import Concerns, EntryReach, topic_of
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.entry_ids import EntryRole, has_ids, ids_in
from p2pmed.kinds.registry import Registry
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.membership import member
from p2pmed.replica.membership.revocation_cutoffs import HELD
from p2pmed.values import Value
from p2pmed.wire.hashing import labelled_digest

FACT_DEPTH_MAX: Final = 8
"""References that are followed to find out whether a facility's fact rests on daily business."""
TRACED_MAX: Final = 256
"""Earlier steps of custody, the nearest first, whose authors are sent a new one."""
_DEFAULT: Final = Concerns()


class Priority(IntEnum):
    """A village is sent all that is ``FIRST`` before any of the ``REST``."""

    FIRST = 0
    REST = 1


class RoutingFacts(Protocol):
    """What a device knows. Places are empty where they are unknown."""

    @property
    def registry(self) -> Registry:
        """The transaction types."""

    @property
    def state(self) -> Readable:
        """The ledger's state."""

    def find(self, entry_id: bytes) -> Entry | None:
        """An entry that is here."""

    def home(self, device: bytes) -> str:
        """A device's place."""

    def place_of(self, who: str | bytes) -> str:
        """The place of a device's or a facility's key, or where a place has moved."""

    def addressed(self, place: str) -> list[str]:
        """That place; or, if it has no device, the places within it."""

    def is_office(self, device: bytes) -> bool:
        """Whether it speaks to all villages: a county, a regulator, an insurer, a maker."""

    def is_patient(self, subject: bytes) -> bool:
        """Whether a subject is a registered patient."""

    def dependants(self, patient: bytes) -> Iterable[bytes]:
        """The patients with a grant that came from this person's cards or keys."""

    def whole_log_holders(self, subject: bytes) -> Iterable[str]:
        """The places whose ledgers have ordered an entry about a subject."""


class EntryRoute(Value, kw_only=True):
    """Who gets an entry, besides the followers of its subject."""

    priority: Priority = Priority.REST
    is_for_everybody: bool = False
    is_fact: bool = False
    """Whether it is about its facility as a whole."""
    places: tuple[str, ...] = ()
    """They get it whatever they follow."""
    addressees: tuple[str, ...] = ()
    """Those of ``places`` that follow its subject and its ``topics`` from now on."""
    topics: tuple[bytes, ...] = ()
    """What it is about besides its subject. Its author's place follows these too."""
    filed_under: tuple[bytes, ...] = ()
    """Whoever follows one of these topics gets it, now or later."""
    patients: tuple[bytes, ...] = ()
    """The patients that it names besides its subject: their readers get it."""
    ended: tuple[bytes, ...] = ()
    """Whoever ever had an entry about one of these subjects gets it."""
    undone: tuple[bytes, ...] = ()
    """Whoever was sent one of these entries gets it, and whoever is sent one later."""
    answered: tuple[Entry, ...] = ()
    """Other places' entries that its author's place needs for it."""


def route(entry: Entry, facts: RoutingFacts) -> EntryRoute:
    """Where an entry goes, and how urgently."""
    concerns, subject = concerns_of(facts.registry, entry), entry.envelope.subject
    if concerns.reach is EntryReach.LOCAL:
        return EntryRoute()
    named = named_ids(facts.registry, entry, EntryRole.NAMES)
    undone = named_ids(facts.registry, entry, EntryRole.UNDOES)
    topics = declared_topics(facts.registry, entry)
    topics += map(topic_of, named) if concerns.is_traced else ()
    patients = tuple(filter(facts.is_patient, topics))
    addressees, answered = _addressees(entry, facts), _answered(entry, facts)
    places = (*addressees, *_involved(entry, answered, [*named, *undone], facts))
    is_fact = _is_fact(entry, facts)
    is_offices_fact = is_fact and facts.is_office(entry.author)
    of_author = _authors_topics(entry, facts, is_facilitys=is_fact and not is_offices_fact)
    # A link changes what every check of these patients must find.
    is_first = concerns.is_awaited or patients or facts.registry.is_urgent(entry)
    return EntryRoute(
        priority=Priority.FIRST if is_first else Priority.REST,
        is_for_everybody=is_offices_fact or (not subject and is_alert(facts.registry, entry)),
        is_fact=is_fact,
        places=tuple(filter(None, dict.fromkeys(places))),
        addressees=tuple(addressees),
        topics=tuple(topics),
        filed_under=(*topics, *of_author),
        patients=patients,
        ended=_ended(entry, facts),
        undone=tuple(undone),
        answered=tuple(answered) if not concerns.one_way else (),
    )


def is_alert(registry: Registry, entry: Entry) -> bool:
    """Whether an entry is urgent and counts in every ledger, as a recall or a revocation does."""
    kind = registry.find(entry.kind, entry.envelope.kind_version)
    if kind is None or not kind.everywhere or kind.concerns.to is not None:
        return False
    return registry.is_urgent(entry)


def facility_topic(place: str) -> bytes:
    """The topic of a facility's facts."""
    return labelled_digest("facility topic", place.encode())[:16]


# --- what an entry's type declares --------------------------------------------------------------


def concerns_of(registry: Registry, entry: Entry) -> Concerns:
    """The declaration of an entry's type; the default one for an unknown type."""
    kind = registry.find(entry.kind, entry.envelope.kind_version)
    return kind.concerns if kind else _DEFAULT


def declared_topics(registry: Registry, entry: Entry) -> list[bytes]:
    """What an entry is about besides its subject."""
    topics = concerns_of(registry, entry).topics
    body = registry.body(entry) if topics else None
    return [*map(topic_of, topics(body))] if topics and body else []


def named_ids(registry: Registry, entry: Entry, role: EntryRole) -> list[bytes]:
    """The ids of the entries that its body names, or undoes."""
    kind = registry.find(entry.kind, entry.envelope.kind_version)
    return ids_in(registry.body(entry), role) if kind and has_ids(kind.body, role) else []


def named_readers(entry: Entry, facts: RoutingFacts) -> list[str | bytes]:
    """The places and keys that an entry's type names as its readers."""
    readers = concerns_of(facts.registry, entry).readers
    body = facts.registry.body(entry) if readers else None
    return [*readers(body, facts.state)] if readers and body else []


# --- the places that it involves ----------------------------------------------------------------


def _involved(
    entry: Entry, answered: list[Entry], named: list[bytes], facts: RoutingFacts
) -> Iterator[str]:
    """The places that get an entry for having a part in earlier ones."""
    subject = entry.envelope.subject
    yield from _custodians(entry, facts)
    yield from _reported_before(entry, facts)
    if concerns_of(facts.registry, entry).erases:
        yield from facts.whole_log_holders(subject)
    # Her entries go only to her readers; an erasure's receipts also go to its author.
    is_hers = bool(subject) and facts.is_patient(subject)
    announced = [each for each in answered if not is_hers or concerns_of(facts.registry, each).ends]
    for earlier in (*announced, *filter(None, map(facts.find, named))):
        yield from (facts.home(earlier.author), *_called(earlier, facts))


def _ended(entry: Entry, facts: RoutingFacts) -> tuple[bytes, ...]:
    subject = entry.envelope.subject
    is_ending = subject and concerns_of(facts.registry, entry).ends
    return (subject, *facts.dependants(subject)) if is_ending else ()


def _authors_topics(entry: Entry, facts: RoutingFacts, *, is_facilitys: bool) -> Iterator[bytes]:
    if entry.seq == 0 or concerns_of(facts.registry, entry).is_about_author:
        yield topic_of(entry.author)
    if is_facilitys:
        yield facility_topic(facts.home(entry.author))


def _addressees(entry: Entry, facts: RoutingFacts) -> list[str]:
    readers = (facts.place_of(key) for key in named_readers(entry, facts) if key)
    return [*_called(entry, facts), *filter(None, readers)]


def _called(entry: Entry, facts: RoutingFacts) -> list[str]:
    to = facts.registry.addressee(entry)
    return facts.addressed(facts.place_of(to)) if to else []


def _reported_before(entry: Entry, facts: RoutingFacts) -> Iterator[str]:
    """The addressees of what an entry refers to, such as a shipment that it takes back."""
    names = () if entry.envelope.subject or entry.kind == HELD else entry.envelope.refs
    for earlier in filter(None, map(facts.find, names)):
        yield from () if earlier.envelope.subject else _called(earlier, facts)


def _answered(entry: Entry, facts: RoutingFacts) -> list[Entry]:
    """Other places' entries that this one follows from, or that the county knows it does."""
    registry, names, here = facts.registry, [*entry.envelope.refs], facts.home(entry.author)
    kind = registry.find(entry.kind, entry.envelope.kind_version)
    if isinstance(to := registry.addressee(entry), bytes):
        names.append(to)
    if kind and kind.concerns.links and (body := registry.body(entry)):
        names += kind.follows(body, facts.state)
    found = filter(None, map(facts.find, filter(None, dict.fromkeys(names))))
    return [each for each in found if facts.home(each.author) != here]


def _custodians(entry: Entry, facts: RoutingFacts) -> list[str]:
    """The places that wrote the earlier steps of a chain of custody."""
    steps, seen = [entry], {entry.id}
    for step in steps:  # it grows meanwhile
        if len(steps) < TRACED_MAX and concerns_of(facts.registry, step).is_traced:
            names = [name for name in step.envelope.refs if name not in seen]
            seen.update(names)
            steps += filter(None, map(facts.find, names))
    return [facts.home(step.author) for step in steps[1:] if step.seq]


# --- facts about a facility ---------------------------------------------------------------------


def _is_fact(entry: Entry, facts: RoutingFacts, depth: int = 0) -> bool:
    """Whether it is about its facility as a whole, and rests on nothing about anybody else."""
    kind = facts.registry.find(entry.kind, entry.envelope.kind_version)
    if kind and kind.concerns.is_public and (body := facts.registry.body(entry)):
        return kind.concerns.is_public(body)
    if kind is not None and not _reaches_facility(entry, kind.concerns, facts):
        return False
    if kind is None or is_applications(kind):  # nothing here knows what its subjects are
        return True
    if entry.envelope.subject or depth == FACT_DEPTH_MAX:
        return not entry.envelope.subject
    earlier = filter(None, map(facts.find, entry.envelope.refs))
    return all(_is_fact(each, facts, depth + 1) for each in earlier)


def _reaches_facility(entry: Entry, concerns: Concerns, facts: RoutingFacts) -> bool:
    author = member(facts.state, entry.author) if concerns.public_from else None
    is_public = author is not None and not concerns.public_from.isdisjoint(author.roles)
    return is_public or concerns.reach is EntryReach.FACILITY
