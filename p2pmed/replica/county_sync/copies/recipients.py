"""Put an entry on the lists of the places that its route names, with all that it rests on.

A *topic* is something that entries are about: a subject, a device, a facility, or what a type
declares (``kinds/concerns.py``). A place that *follows* a topic is sent its earlier entries at
once, and each later one. Implements ``spec/copies.md``, section 2.

Rule: an entry is listed after everything that it rests on, so a village can execute each list in
its order. Listing the same entry again changes nothing, so any step can be repeated.

Long work is a generator that yields between small steps.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import product
from typing import Final, TypeAlias

from p2pmed.kinds.concerns import TOPIC_BYTES, Concerns, EntryReach, inbox_topic, topic_of
from p2pmed.kinds.entry_ids import EntryRole
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.author_log import is_side_log
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.mesh.copies import EntryCite, EntryWant
from p2pmed.mesh.membership import member
from p2pmed.mesh.seats import validator_keys
from p2pmed.replica.basics import NodeBasics
from p2pmed.replica.county_sync.anchors.anchor_tracker import VillageBlocks
from p2pmed.replica.county_sync.anchors.rounds import AnchorRounds
from p2pmed.replica.county_sync.copies.copy_keeper import CopyKeeper
from p2pmed.replica.county_sync.copies.lists import EVERYBODY, ListName, Lists
from p2pmed.replica.county_sync.routing import (
    EntryRoute,
    Priority,
    concerns_of,
    declared_topics,
    facility_topic,
    named_ids,
    named_readers,
    route,
)
from p2pmed.replica.county_sync.scope import SyncScope, is_for_all
from p2pmed.replica.county_sync.whole_logs.filters import county_servers
from p2pmed.replica.county_sync.whole_logs.shared_logs import SharedLogs
from p2pmed.replica.logs.erasure_hooks import RecordRules
from p2pmed.replica.logs.subject_index import Subjects
from p2pmed.replica.membership.revocation_cutoffs import HELD
from p2pmed.world import Disk

Steps: TypeAlias = Iterator[None]

UNSHARED_MAX: Final = 65_536
"""Subjects that are remembered to concern only their author's place, as nearly all do."""


class ReplicaFacts:
    """A replica as ``RoutingFacts``."""

    def __init__(
        self,
        basics: NodeBasics,
        *,
        records: RecordRules,
        scope: SyncScope,
        shared_logs: SharedLogs,
        subjects: Subjects,
        village_blocks: VillageBlocks,
        is_ahead_of_ledger: Callable[[], bool],
    ) -> None:
        self._logs, self._chains, self._watches = basics.logs, basics.chains, basics.watches
        self._ledgers = basics.ledgers
        self._records, self._scope, self._subjects = records, scope, subjects
        self._village_blocks, self._is_ahead_of_ledger = village_blocks, is_ahead_of_ledger
        self.registry = basics.registry
        self._shared = shared_logs

    @property
    def state(self) -> Readable:
        """The final state, unless the ledger lags: the provisional one executes entries twice."""
        is_final = self._scope.is_county and not self._is_ahead_of_ledger()
        return (
            self._ledgers.home.chain.state
            if self._ledgers.home and is_final
            else self._ledgers.overlay.state()
        )

    def find(self, entry_id: bytes) -> Entry | None:
        """An entry in a log, or a copy."""
        return self._logs.find_intact(entry_id)

    def home(self, device: bytes) -> str:
        """A device's place."""
        return self._shared.home(device)

    def place_of(self, who: str | bytes) -> str:
        """The place of a device's or a facility's key, or where a place has moved."""
        return self._shared.place_of(self.state, who)

    def addressed(self, place: str) -> list[str]:
        """That place; or, if it has no device, the places within it."""
        return self._shared.addressed(place)

    def is_office(self, device: bytes) -> bool:
        """Whether it speaks to all villages."""
        known = member(self.state, device)
        if known is not None and is_for_all(known.roles):
            return True
        return device in county_servers(self._chains, self._watches)

    def is_patient(self, subject: bytes) -> bool:
        """Whether a subject is a registered patient."""
        return self._records.is_patient(self.state, subject)

    def dependants(self, patient: bytes) -> Iterable[bytes]:
        """The patients with a grant that came from this person's cards or keys."""
        return self._records.dependants(self.state, patient)

    def whole_log_holders(self, subject: bytes) -> Iterable[str]:
        """The places whose ledgers have ordered an entry about a subject."""
        first = dict[LogKey, int]()
        for log_key, seq, _ in self._subjects.places(subject):
            first.setdefault(log_key, seq)
        for ledger, _ in self._chains.heads():
            is_holder = (
                self._village_blocks.ordered_next(ledger, e) > seq for e, seq in first.items()
            )
            epoch = None if ledger in self._watches else self._chains.epoch(ledger)
            if epoch is not None and any(is_holder):
                yield from map(self.home, validator_keys(epoch))


class Recipients:
    """Fills the lists of one device."""

    def __init__(
        self,
        basics: NodeBasics,
        lists: Lists,
        disk: Disk,
        *,
        facts: ReplicaFacts,
        anchoring: AnchorRounds,
        copy_keeper: CopyKeeper,
        records: RecordRules,
        scope: SyncScope,
        shared_logs: SharedLogs,
    ) -> None:
        self._registry, self._logs, self._ledgers = basics.registry, basics.logs, basics.ledgers
        self._anchoring, self._copy_keeper, self._records = anchoring, copy_keeper, records
        self._scope = scope
        self._lists, self._disk = lists, disk
        self._shared, self.facts = shared_logs, facts
        self._unshared: dict[bytes, str] = {}
        self._has_new_facts = True
        """Whether a device or a facility's key may have become known since the last look."""

    @property
    def _is_county(self) -> bool:
        return self._scope.is_county

    def _concerns(self, entry: Entry) -> Concerns:
        return concerns_of(self._registry, entry)

    def _place(self, entry: Entry) -> str:
        return self._shared.home(entry.author)

    # --- one new entry ----------------------------------------------------------------------

    def consider(self, entry: Entry) -> Steps:
        """Put an entry on the lists of all places that it concerns."""
        if is_side_log(entry.log_key):
            yield from self._follow_request(entry)
        elif self._may_be_sent(entry):
            is_local = self._concerns(entry).reach is EntryReach.LOCAL
            yield from self._send_cited(entry) if is_local else self._send_by_route(entry)

    def _follow_request(self, entry: Entry) -> Steps:
        body = self._registry.body(entry)
        if isinstance(body, EntryWant):
            yield from (
                self._want(entry, body) if self._is_county else self._share_names(body.subjects)
            )
        elif isinstance(body, EntryCite) and not self._was_revoked(entry):
            yield from self._cite(body)

    def _send_by_route(self, entry: Entry) -> Steps:
        way, here = route(entry, self.facts), self._place(entry)
        self._has_new_facts = self._has_new_facts or way.is_fact
        self._note_unplaced(entry)
        if way.is_fact:  # a place has one from its first entry on, and after a move
            yield from self._follow(inbox_topic(here), ListName(Priority.REST, here))
        places = dict.fromkeys(way.places)
        for topic in (*way.filed_under, *self._note_cited(entry)):
            self._lists.file(topic, entry.id)
            places |= dict.fromkeys(self._following(topic))
        for undone in way.undone:
            self._lists.note_undoing(undone, entry.id)
            places |= dict.fromkeys(self._lists.holders(undone))
        # What is for everybody comes from the county, or each neighbour's drive would repeat it.
        if self._is_county and (way.is_for_everybody or EVERYBODY in places):
            yield from self.send(entry, ListName(way.priority, EVERYBODY))
        yield from () if self._is_county else self._share_names(self._names_in(entry))
        yield from self._connect(entry, way, places)
        for place in places:
            if place not in (here, EVERYBODY):
                yield from self.send(entry, ListName(way.priority, place))

    def _note_unplaced(self, entry: Entry) -> None:
        """A grant may reach the county before the laptop that it is for has ever called."""
        concerns, state = self._concerns(entry), self.facts.state
        keys = named_readers(entry, self.facts)
        if concerns.opens and (subject := entry.envelope.subject):
            keys += (each.to for each in concerns.opens(state, subject, None))
        to = self._registry.addressee(entry)
        for key in (*keys, to) if concerns.is_traced else keys:
            if key and isinstance(key, bytes) and not self._shared.place_of(state, key):
                self._lists.note_unplaced(entry.id, key)

    def consider_placed(self) -> Steps:
        """Go through the entries again whose addressees have become known."""
        if not self._has_new_facts:
            return
        for name, key in self._lists.unplaced():
            if self.facts.place_of(key):
                if entry := self._logs.find_intact(name):
                    yield from self.consider(entry)
                self._lists.note_unplaced(name, key, is_so=False)
            yield
        self._has_new_facts = False

    def _connect(self, entry: Entry, way: EntryRoute, places: dict[str, None]) -> Steps:
        """Let the places that an entry involves follow what it is about; add its followers."""
        here, subject = self._place(entry), entry.envelope.subject
        yield from self._introduce(here, way.addressees, way.topics)
        if subject and not self._is_unshared(entry, way.addressees):
            yield from self._share(entry, subject, way)
            places |= dict.fromkeys(self._following(subject))
        for patient in way.patients:
            self._unshared.pop(patient, None)
            yield from self._share(entry, patient, way)
            places |= dict.fromkeys(self._following(patient))
        for ended in way.ended:
            places |= dict.fromkeys(self._following(ended, or_ever=True))
        for earlier in way.answered:
            yield from self.send(earlier, ListName(way.priority, here))

    def _introduce(self, here: str, addressees: Sequence[str], topics: Sequence[bytes]) -> Steps:
        """Let an author's place follow its addressees, and all of them an entry's topics."""
        for place in addressees:
            if place != here:
                yield from self._follow(facility_topic(place), ListName(Priority.REST, here))
        for topic, place in product(topics, (here, *addressees)):
            yield from self._follow(topic, ListName(Priority.REST, place))

    def _note_cited(self, entry: Entry) -> list[bytes]:
        """The topics that cite an entry. A correction or an erasure is cited with its original."""
        for name in entry.envelope.refs if entry.envelope.subject else ():
            for topic in self._lists.citing(name):
                self._lists.cite(topic, entry.id)
        return self._lists.citing(entry.id)

    def _following(self, topic: bytes, *, or_ever: bool = False) -> list[str]:
        rows = self._lists.followers(topic).items()
        return [place for place, follows in rows if follows or or_ever]

    def gets_facts(self, place: str, device: bytes) -> bool:
        """Whether a place is sent the facts that a device writes."""
        facility = facility_topic(self._shared.home(device))
        return self.facts.is_office(device) or self._lists.following(facility, place)[0]

    def has_entry(self, place: str, entry_id: bytes) -> bool:
        """Whether an entry is listed for a place, or was written there."""
        entry = self._logs.find_intact(entry_id)
        is_its_own = entry is not None and self._place(entry) == place
        return is_its_own or self._lists.has(ListName(Priority.REST, place), entry_id)

    def follow_files(self, place: str, files: Iterable[bytes]) -> Steps:
        """Send a place who added these files, without which it takes none; later, their end."""
        for file in files:
            yield from self._follow(topic_of(file), ListName(Priority.REST, place))

    # --- subjects ---------------------------------------------------------------------------

    def _is_unshared(self, entry: Entry, addressees: Sequence[str]) -> bool:
        """Whether no other place than its author's has anything to do with the entry's subject."""
        here, subject = self._place(entry), entry.envelope.subject
        is_opening = addressees or self._concerns(entry).opens
        if not is_opening and self._unshared.get(subject) == here:
            return True
        openings = self._registry.openings(self.facts.state, subject, None)
        involved = {
            *addressees,
            *self._lists.followers(subject),
            *self._writers(subject),
            *(self.facts.place_of(each.to) for each in openings),
        }
        self._unshared.pop(subject, None)
        if len(self._unshared) >= UNSHARED_MAX:
            self._unshared.clear()
        if involved <= {here, ""}:
            self._unshared[subject] = here
        return subject in self._unshared

    def _writers(self, subject: bytes) -> list[str]:
        return [self._shared.home(log.author) for log in self._logs.writing_about(subject)]

    def _share(self, entry: Entry, subject: bytes, way: EntryRoute) -> Steps:
        """Bring a subject's followers up to date: a patient's readers, or all involved."""
        lists, addressees = self._lists, way.addressees
        before, involved = lists.followers(subject), {*self._writers(subject), *addressees}
        if not self.facts.is_patient(subject):
            now = {*(e for e in before if before[e]), *addressees, *self._joining(entry)}
        else:
            may_read, could_read = self._shared.readers(self.facts.state, subject)
            now, involved = {*may_read}, involved | could_read
            if self._concerns(entry).opens:  # whoever opens a record shows to whom
                here = ListName(Priority.REST, self._place(entry))
                for place in sorted(now):
                    yield from self._follow(facility_topic(place), here)
                    # A neighbour may have written nothing that is here.
                    yield from self._follow(inbox_topic(place), ListName(Priority.REST, place))
        for place in sorted({*before, *involved, *now} - {""}):
            if place in now:
                yield from self._follow(subject, ListName(way.priority, place))
            elif before.get(place, True):
                lists.set_following(subject, place, follows=False)

    def _names_in(self, entry: Entry) -> Iterable[bytes]:
        """An entry's subject; or, if it opens a patient's record, her names."""
        subject = entry.envelope.subject
        if self._concerns(entry).opens:
            return self._records.names_of(self._disk, subject)
        return [subject] if subject else []

    def _share_names(self, names: Iterable[bytes]) -> Steps:
        """A village sees no neighbour's wants, but knows itself whose its wanted names are."""
        for name in filter(self._copy_keeper.wants.is_wanted, names):
            patient = any(self._logs.about(name)) and self._records.named_patient(self._disk, name)
            readers = self._shared.readers(self.facts.state, patient)[0] if patient else ()
            for place in sorted({*readers} - {self._scope.own_place}):
                self._unshared.pop(name, None)
                yield from self._follow(name, ListName(Priority.FIRST, place))
            yield

    def _joining(self, entry: Entry) -> list[str]:
        """The places that follow a subject for having written under it, and have not given up."""
        subject = entry.envelope.subject
        written = (e for e in self._logs.about(subject) if not self._concerns(e).one_way)
        places = dict.fromkeys(map(self._place, written))
        return [each for each in places if not self._lists.following(subject, each)[1]]

    def _want(self, want: Entry, body: EntryWant) -> Steps:
        """Let a place follow subjects that only a patient's reader can tell to be hers."""
        place, hlc, lists = self._place(want), want.envelope.hlc, self._lists
        if not place or self._was_revoked(want):
            return
        name = ListName(Priority.FIRST, place)
        for subject in body.subjects:
            self._unshared.pop(subject, None)
            if lists.following(subject, place)[1] > hlc or self.facts.is_patient(subject):
                continue
            if body.is_wanted:
                for topic in (subject, *self._records.wanted_with(self.facts.state, subject)):
                    yield from self._send_history(topic, name)
            lists.set_following(subject, place, follows=body.is_wanted, hlc=hlc)
            yield
        # The village then knows that all has come that stood under these subjects.
        if body.is_wanted and not lists.has(name, want.id):
            lists.add(name, want.id)

    def _cite(self, body: EntryCite) -> Steps:
        """File entries under topics, with what has followed from them, and send them."""
        logs = self._logs
        for topic, name in product(body.topics, body.entries):
            self._lists.cite(topic, name)
        found = list(filter(None, map(logs.find_intact, body.entries)))
        subjects = dict.fromkeys(each.envelope.subject for each in found)
        for patient in filter(self.facts.is_patient, subjects):
            for entry in sorted(logs.about(patient), key=lambda each: each.envelope.hlc):
                found += [entry] if self._note_cited(entry) else []
                yield
        for entry in found:
            yield from self._send_cited(entry)

    def _send_cited(self, entry: Entry) -> Steps:
        topics, subject = self._lists.citing(entry.id), entry.envelope.subject
        for place in dict.fromkeys(each for topic in topics for each in self._following(topic)):
            yield from self._list([entry], ListName(Priority.REST, place))
            if inbox_topic(place) in topics and subject and not self.facts.is_patient(subject):
                self._unshared.pop(subject, None)
                yield from self._follow(subject, ListName(Priority.FIRST, place))

    # --- listing ----------------------------------------------------------------------------

    def _follow(self, topic: bytes, name: ListName) -> Steps:
        if name.place and not self._lists.following(topic, name.place)[0]:
            yield from self._send_history(topic, name)
            self._lists.set_following(topic, name.place, follows=True)

    def _history(self, topic: bytes) -> list[Entry]:
        logs = self._logs
        filed = filter(None, map(logs.find_intact, self._lists.filed(topic)))
        return sorted((*logs.about(topic), *filed), key=lambda each: each.envelope.hlc)

    def _send_history(self, topic: bytes, name: ListName) -> Steps:
        yield from self._list(self._history(topic), name)

    def send(self, entry: Entry, name: ListName) -> Steps:
        """List an entry for a place, after what it rests on."""
        subject = entry.envelope.subject
        # What overtakes a backlog takes the rest of its patient's record along.
        is_ahead = subject and name.priority is Priority.FIRST
        if is_ahead and self._lists.following(subject, name.place)[0]:
            behind = self._lists.behind(subject, name.place)
            found = filter(None, map(self._logs.find_intact, behind))
            yield from self._list(sorted(found, key=lambda each: each.envelope.hlc), name)
            self._lists.forget_behind(subject, name.place, behind)
        yield from self._list([entry], name)

    def _list(self, entries: Iterable[Entry], name: ListName) -> Steps:
        """Depth first and without recursion: a pack's history is as deep as it is long."""
        stack = [(each, False) for each in entries][::-1]
        seen: set[bytes] = set()
        facilities: dict[str, None] = {}
        while stack:
            entry, is_ready = stack.pop()
            if is_ready:
                self._lists.add(name, entry.id)
                self._note_holder(entry, name)
                undoing = map(self._logs.find_intact, self._lists.undoing(entry.id))
                stack += ((each, False) for each in undoing if each)
                facilities[self._place(entry)] = None
            elif entry.id not in seen and self._is_new(entry, name):
                seen.add(entry.id)
                stack.append((entry, True))
                stack += ((each, False) for each in reversed(self._rests_on(entry, name)))
            yield
        for place in facilities:
            yield from self._follow(facility_topic(place), name._replace(priority=Priority.REST))

    def _note_holder(self, entry: Entry, name: ListName) -> None:
        """A place that gets one entry of a subject, as a reference say, must get its erasure."""
        subject, place = entry.envelope.subject, name.place
        if subject and place and name.priority is Priority.REST:
            self._lists.note_behind(subject, place, entry.id)
        if subject and place and place not in self._lists.followers(subject):
            self._lists.set_following(subject, place, follows=False)
            self._unshared.pop(subject, None)

    def _is_new(self, entry: Entry, name: ListName) -> bool:
        is_own = name.place != EVERYBODY and self._place(entry) == name.place
        is_own = is_own or (not self._is_county and name.place == self._scope.own_place)
        return not is_own and not self._lists.has(name, entry.id) and self._may_be_sent(entry)

    def _rests_on(self, entry: Entry, name: ListName) -> list[Entry]:
        """Its author's membership, its actor's qualifications, and the entries that it names."""
        logs, envelope = self._logs, entry.envelope
        found = [logs.entry(entry.log_key, 0)]
        for key in filter(None, (entry.author, envelope.actor)):
            if not self._lists.following(topic_of(key), name.place)[0]:
                self._lists.set_following(topic_of(key), name.place, follows=True)
            found += self._history(topic_of(key))
        for topic in declared_topics(self._registry, entry):
            if self.facts.is_patient(topic):  # a link needs the registration of the other record
                found += self._history(topic)[:1]
        earlier = (e for e in found if e and (e.seq == 0 or e.envelope.hlc < envelope.hlc))
        # A revocation ends a log where its author held it. That entry may be about a stranger.
        held = self._anchoring.revocation_cutoffs.said_before(entry)
        named = () if entry.kind == HELD else map(logs.find_intact, envelope.refs)
        return [*earlier, *filter(None, (held, *named)), *self._needed(entry)]

    def _needed(self, entry: Entry) -> list[Entry]:
        needs = self._concerns(entry).needs
        body = self._registry.body(entry) if needs else None
        names = named_ids(self._registry, entry, EntryRole.NAMES)
        names += needs(body, self.facts.state) if needs and body else ()
        found = list[Entry | None]()
        for name in dict.fromkeys(names):
            if len(name) == TOPIC_BYTES:
                found += (e for e in self._history(name) if e.envelope.hlc < entry.envelope.hlc)
            else:
                found.append(self._logs.find_intact(name))
        return [each for each in found if each and not each.envelope.subject]

    def _may_be_sent(self, entry: Entry) -> bool:
        """Not what no other ledger executes, nor what the county has refused or cannot connect."""
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        is_held_back = kind is not None and kind.concerns.reach is EntryReach.LOCAL
        if (kind and kind.local) or (is_held_back and not self._lists.citing(entry.id)):
            return False
        is_connected = all(map(self._logs.has, entry.envelope.refs))
        return is_connected and not is_side_log(entry.log_key) and not self._was_revoked(entry)

    def _was_revoked(self, entry: Entry) -> bool:
        author = member(self.facts.state, entry.author)
        if author is None or not author.revoked:
            return False
        verdict = self._ledgers.final_verdict(entry) or self._ledgers.overlay.verdict_of(entry)
        return verdict.code == Rejection.AUTHOR_REVOKED
