"""Decide which places an entry concerns, and put it on their lists with all that it rests on.

A *topic* is something that entries are about: a subject, a device, a facility, or what a type
declares (``kinds/concerns.py``). A place that *follows* a topic is sent its earlier entries at
once, and each later one. Implements ``spec/copies.md``, section 2.

Rule: an entry is listed after everything that it rests on, so a village can execute each list in
its order. Listing the same entry again changes nothing, so any step can be repeated.

Long work is a generator that yields between small steps.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import product
from typing import TYPE_CHECKING, Final, TypeAlias

from p2pmed.kinds.concerns import TOPIC_BYTES, Concerns, EntryReach, topic_of
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.lane import is_side_log
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.copies import EntryCite, EntryWant
from p2pmed.mesh.membership import member
from p2pmed.node.core.copies.lists import EVERYBODY, ListName, Lists, Priority
from p2pmed.node.core.membership.revocation_cutoffs import HELD
from p2pmed.node.core.partial.answering import final_verdict
from p2pmed.node.core.partial.filters import county_seats
from p2pmed.node.core.partial.scope import is_for_all
from p2pmed.wire.hashing import digest

if TYPE_CHECKING:
    from p2pmed.node.core.replica import Replica

Steps: TypeAlias = Iterator[None]

UNSHARED_MAX: Final = 65_536
"""Subjects that are remembered to concern only their author's place, as nearly all do."""
FACT_DEPTH_MAX: Final = 8
"""References that are followed to find out whether a facility's fact rests on daily business."""
TRACED_MAX: Final = 256
"""Earlier steps of custody, the nearest first, whose authors are sent a new one."""
_DEFAULT: Final = Concerns()


class Recipients:
    """Fills the lists of one county device."""

    def __init__(self, node: Replica, lists: Lists) -> None:
        self._node, self._lists = node, lists
        self._shared = node.gossip_driver.openings
        self._unshared: dict[bytes, str] = {}
        self._has_new_facts = True
        """Whether a device or a facility's key may have become known since the last look."""

    @property
    def _state(self) -> Readable:
        """The final state, unless the ledger lags: the provisional one executes entries twice."""
        node = self._node
        is_final = node.home is not None and not node.copy_server.is_ahead_of_ledger
        return node.home.chain.state if node.home and is_final else node.overlay.state()

    def _concerns(self, entry: Entry) -> Concerns:
        kind = self._node.registry.find(entry.kind, entry.envelope.kind_version)
        return kind.concerns if kind else _DEFAULT

    def _place(self, entry: Entry) -> str:
        return self._shared.home(entry.author)

    # --- one new entry ----------------------------------------------------------------------

    def consider(self, entry: Entry) -> Steps:
        """Put an entry on the lists of all places that it concerns."""
        if is_side_log(entry.lane):
            if isinstance(body := self._node.registry.body(entry), EntryWant):
                yield from self._want(entry, body)
            elif isinstance(body, EntryCite) and not self._was_revoked(entry):
                yield from self._cite(body)
            return
        if not self._may_be_sent(entry):
            return
        concerns, here = self._concerns(entry), self._place(entry)
        if concerns.reach is EntryReach.LOCAL:
            yield from self._send_cited(entry)
            return
        is_first = concerns.is_awaited or self._node.registry.is_urgent(entry)
        priority = Priority.FIRST if is_first else Priority.REST
        places: dict[str, None] = {}
        self._note_unplaced(entry, concerns)
        for topic in self._filed_under(entry, concerns):
            self._lists.file(topic, entry.id)
            places |= dict.fromkeys(self._following(topic))
        if self._is_for_everybody(entry):
            yield from self.send(entry, ListName(priority, EVERYBODY))
        yield from self._connect(entry, concerns, places, priority)
        places |= dict.fromkeys(filter(None, self._custodians(entry)))
        for place in places:
            if place != here:
                yield from self.send(entry, ListName(priority, place))

    def _note_unplaced(self, entry: Entry, concerns: Concerns) -> None:
        """A grant may reach the county before the laptop that it is for has ever called."""
        self._has_new_facts = self._has_new_facts or self._is_fact(entry)
        state, keys = self._state, self._named_readers(entry, concerns)
        if concerns.opens and (subject := entry.envelope.subject):
            keys += (each.to for each in concerns.opens(state, subject, None))
        to = self._node.registry.addressee(entry)
        for key in (*keys, to) if concerns.is_traced else keys:
            if key and isinstance(key, bytes) and not self._shared.place_of(state, key):
                self._lists.note_unplaced(entry.id, key)

    def consider_placed(self) -> Steps:
        """Go through the entries again whose addressees have become known."""
        if not self._has_new_facts:
            return
        for name, key in self._lists.unplaced():
            if self._shared.place_of(self._state, key):
                if entry := self._node.logs.find_intact(name):
                    yield from self.consider(entry)
                self._lists.note_unplaced(name, key, is_so=False)
            yield
        self._has_new_facts = False

    def _connect(
        self, entry: Entry, concerns: Concerns, places: dict[str, None], priority: Priority
    ) -> Steps:
        """Add the places that an entry involves, and let them follow what it is about."""
        here, subject = self._place(entry), entry.envelope.subject
        addressees = self._addressees(entry, concerns)
        places |= dict.fromkeys(addressees)
        yield from self._introduce(here, addressees, self._declared_topics(entry, concerns))
        is_patients = bool(subject) and self._is_patient(subject)
        if subject and not self._is_unshared(entry, concerns, addressees):
            readers = self._readers(subject) if is_patients else None
            yield from self._share(entry, addressees, readers, priority)
            places |= dict.fromkeys(self._following(subject, or_ever=concerns.ends))
        for ward in self._node.records.dependants(self._state, subject) if concerns.ends else ():
            places |= dict.fromkeys(self._following(ward, or_ever=True))
        for earlier in self._answered(entry, concerns, here):
            # Her entries go only to her readers; an erasure's receipts also go to its author.
            if not is_patients or self._concerns(earlier).ends:
                places |= dict.fromkeys((self._place(earlier), *self._called(earlier)))
            if not concerns.one_way:
                yield from self.send(earlier, ListName(priority, here))
        places |= dict.fromkeys(self._told_before(entry))
        places.pop(EVERYBODY, None)

    def _told_before(self, entry: Entry) -> list[str]:
        """The addressees of what an entry refers to, such as a shipment that it takes back."""
        names = () if entry.envelope.subject or entry.kind == HELD else entry.envelope.refs
        earlier = filter(None, map(self._node.logs.find_intact, names))
        return [
            place for each in earlier if not each.envelope.subject for place in self._called(each)
        ]

    def _introduce(self, here: str, addressees: list[str], topics: list[bytes]) -> Steps:
        """Let an author's place follow its addressees, and all of them an entry's topics."""
        for place in addressees:
            if place != here:
                yield from self._follow(_facility(place), ListName(Priority.REST, here))
        for topic, place in product(topics, (here, *addressees)):
            yield from self._follow(topic, ListName(Priority.REST, place))

    def _answered(self, entry: Entry, concerns: Concerns, here: str) -> list[Entry]:
        """Other places' entries that this one follows from, or that the county knows it does."""
        node, names = self._node, [*entry.envelope.refs]
        kind = node.registry.find(entry.kind, entry.envelope.kind_version)
        if isinstance(to := node.registry.addressee(entry), bytes):
            names.append(to)
        if kind and concerns.links and (body := node.registry.body(entry)):
            names += kind.follows(body, self._state)
        found = ((name, node.logs.place(name)) for name in dict.fromkeys(names))
        foreign = (name for name, at in found if at and self._shared.home(at[0].author) != here)
        return list(filter(None, map(node.logs.find_intact, foreign)))

    def _named_readers(self, entry: Entry, concerns: Concerns) -> list[str | bytes]:
        body = self._node.registry.body(entry) if concerns.readers else None
        return [*concerns.readers(body, self._state)] if concerns.readers and body else []

    def _addressees(self, entry: Entry, concerns: Concerns) -> list[str]:
        keys = self._named_readers(entry, concerns)
        readers = (self._shared.place_of(self._state, key) for key in keys if key)
        return [*self._called(entry), *filter(None, readers)]

    def _called(self, entry: Entry) -> list[str]:
        to = self._node.registry.addressee(entry)
        return self._shared.addressed(self._shared.place_of(self._state, to)) if to else []

    def _declared_topics(self, entry: Entry, concerns: Concerns) -> list[bytes]:
        body = self._node.registry.body(entry) if concerns.topics else None
        return [*map(topic_of, concerns.topics(body))] if concerns.topics and body else []

    def _filed_under(self, entry: Entry, concerns: Concerns) -> list[bytes]:
        topics = self._declared_topics(entry, concerns)
        if entry.seq == 0 or concerns.is_about_author:
            topics.append(topic_of(entry.author))
        if self._is_fact(entry) and not self._is_office(entry.author):
            topics.append(_facility(self._place(entry)))
        return [*topics, *self._note_cited(entry)]

    def _note_cited(self, entry: Entry) -> list[bytes]:
        """The topics that cite an entry. A correction or an erasure is cited with its original."""
        for name in entry.envelope.refs if entry.envelope.subject else ():
            for topic in self._lists.citing(name):
                self._lists.cite(topic, entry.id)
        return self._lists.citing(entry.id)

    def _custodians(self, entry: Entry) -> list[str]:
        """The places that wrote the earlier steps of a chain of custody."""
        steps, seen = [entry], {entry.id}
        for step in steps:  # it grows meanwhile
            if len(steps) < TRACED_MAX and self._concerns(step).is_traced:
                names = [name for name in step.envelope.refs if name not in seen]
                seen.update(names)
                steps += filter(None, map(self._node.logs.find_intact, names))
        return [self._place(step) for step in steps if step.seq]

    def _following(self, topic: bytes, *, or_ever: bool = False) -> list[str]:
        rows = self._lists.followers(topic).items()
        return [place for place, follows in rows if follows or or_ever]

    # --- facts about a facility -------------------------------------------------------------

    def _is_for_everybody(self, entry: Entry) -> bool:
        if self._node.admission.urgent.is_for_all(entry) and not entry.envelope.subject:
            return True
        return self._is_fact(entry) and self._is_office(entry.author)

    def _is_office(self, device: bytes) -> bool:
        """Whether it speaks to all villages: a county, a regulator, an insurer, a maker."""
        known = member(self._state, device)
        return (known is not None and is_for_all(known.roles)) or device in county_seats(self._node)

    def gets_facts(self, place: str, device: bytes) -> bool:
        """Whether a place is sent the facts that a device writes."""
        facility = _facility(self._shared.home(device))
        return self._is_office(device) or self._lists.following(facility, place)[0]

    def _is_fact(self, entry: Entry, depth: int = 0) -> bool:
        """Whether it is about its facility as a whole, and rests on nothing about anybody else."""
        kind = self._node.registry.find(entry.kind, entry.envelope.kind_version)
        if kind and kind.concerns.is_public and (body := self._node.registry.body(entry)):
            return kind.concerns.is_public(body)
        if kind is not None and not self._reaches_facility(entry, kind.concerns):
            return False
        if kind is None or is_applications(kind):  # nothing here knows what its subjects are
            return True
        if entry.envelope.subject or depth == FACT_DEPTH_MAX:
            return not entry.envelope.subject
        earlier = filter(None, map(self._node.logs.find_intact, entry.envelope.refs))
        return all(self._is_fact(each, depth + 1) for each in earlier)

    def _reaches_facility(self, entry: Entry, concerns: Concerns) -> bool:
        author = member(self._state, entry.author) if concerns.public_from else None
        is_public = author is not None and not concerns.public_from.isdisjoint(author.roles)
        return is_public or concerns.reach is EntryReach.FACILITY

    # --- subjects ---------------------------------------------------------------------------

    def _is_patient(self, subject: bytes) -> bool:
        return self._node.records.is_patient(self._state, subject)

    def _readers(self, patient: bytes) -> tuple[frozenset[str], frozenset[str]]:
        return self._shared.readers(self._state, patient)

    def _is_unshared(self, entry: Entry, concerns: Concerns, addressees: list[str]) -> bool:
        """Whether no other place than its author's has anything to do with the entry's subject."""
        here, subject = self._place(entry), entry.envelope.subject
        if not (addressees or concerns.opens) and self._unshared.get(subject) == here:
            return True
        openings = self._node.registry.openings(self._state, subject, None)
        involved = {
            *addressees,
            *self._lists.followers(subject),
            *self._writers(subject),
            *(self._shared.place_of(self._state, each.to) for each in openings),
        }
        self._unshared.pop(subject, None)
        if len(self._unshared) >= UNSHARED_MAX:
            self._unshared.clear()
        if involved <= {here, ""}:
            self._unshared[subject] = here
        return subject in self._unshared

    def _writers(self, subject: bytes) -> list[str]:
        return [self._shared.home(log.author) for log in self._node.logs.writing_about(subject)]

    def _share(
        self,
        entry: Entry,
        addressees: list[str],
        readers: tuple[frozenset[str], frozenset[str]] | None,
        priority: Priority,
    ) -> Steps:
        """Bring a subject's followers up to date: a patient's ``readers``, or all involved."""
        subject, lists = entry.envelope.subject, self._lists
        before, involved = lists.followers(subject), {*self._writers(subject), *addressees}
        if readers is None:
            now = {*(e for e in before if before[e]), *addressees, *self._joining(entry)}
        else:
            now, involved = {*readers[0]}, involved | readers[1]
            if self._concerns(entry).opens:  # whoever opens a record shows to whom
                here = ListName(Priority.REST, self._place(entry))
                for place in sorted(now):
                    yield from self._follow(_facility(place), here)
        for place in sorted({*before, *involved, *now} - {""}):
            if place in now:
                yield from self._follow(subject, ListName(priority, place))
            elif before.get(place, True):
                lists.set_following(subject, place, follows=False)

    def _joining(self, entry: Entry) -> list[str]:
        """The places that follow a subject for having written under it, and have not given up."""
        subject = entry.envelope.subject
        written = (e for e in self._node.logs.about(subject) if not self._concerns(e).one_way)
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
            if lists.following(subject, place)[1] > hlc or self._is_patient(subject):
                continue
            if body.is_wanted:
                yield from self._send_history(subject, name)
            lists.set_following(subject, place, follows=body.is_wanted, hlc=hlc)
            yield
        # The village then knows that all has come that stood under these subjects.
        if body.is_wanted and not lists.has(name, want.id):
            lists.add(name, want.id)

    def _cite(self, body: EntryCite) -> Steps:
        """File entries under topics, with what has followed from them, and send them."""
        logs = self._node.logs
        for topic, name in product(body.topics, body.entries):
            self._lists.cite(topic, name)
        found = list(filter(None, map(logs.find_intact, body.entries)))
        subjects = dict.fromkeys(each.envelope.subject for each in found)
        for patient in filter(self._is_patient, subjects):
            for entry in sorted(logs.about(patient), key=lambda each: each.envelope.hlc):
                found += [entry] if self._note_cited(entry) else []
                yield
        for entry in found:
            yield from self._send_cited(entry)

    def _send_cited(self, entry: Entry) -> Steps:
        topics = self._lists.citing(entry.id)
        for place in dict.fromkeys(each for topic in topics for each in self._following(topic)):
            yield from self._list([entry], ListName(Priority.REST, place))

    # --- listing ----------------------------------------------------------------------------

    def _follow(self, topic: bytes, name: ListName) -> Steps:
        if name.place and not self._lists.following(topic, name.place)[0]:
            yield from self._send_history(topic, name)
            self._lists.set_following(topic, name.place, follows=True)

    def _history(self, topic: bytes) -> list[Entry]:
        logs = self._node.logs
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
            yield from self._send_history(subject, name)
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
                self._note_holder(entry.envelope.subject, name.place)
                facilities[self._place(entry)] = None
            elif entry.id not in seen and self._is_new(entry, name):
                seen.add(entry.id)
                stack.append((entry, True))
                stack += ((each, False) for each in reversed(self._rests_on(entry, name)))
            yield
        for place in facilities:
            yield from self._follow(_facility(place), name._replace(priority=Priority.REST))

    def _note_holder(self, subject: bytes, place: str) -> None:
        """A place that gets one entry of a subject, as a reference say, must get its erasure."""
        if subject and place and place not in self._lists.followers(subject):
            self._lists.set_following(subject, place, follows=False)
            self._unshared.pop(subject, None)

    def _is_new(self, entry: Entry, name: ListName) -> bool:
        is_own = name.place != EVERYBODY and self._place(entry) == name.place
        return not is_own and not self._lists.has(name, entry.id) and self._may_be_sent(entry)

    def _rests_on(self, entry: Entry, name: ListName) -> list[Entry]:
        """Its author's membership, its actor's qualifications, and the entries that it names."""
        logs, envelope = self._node.logs, entry.envelope
        found = [logs.entry(entry.lane, 0)]
        for key in filter(None, (entry.author, envelope.actor)):
            if not self._lists.following(topic_of(key), name.place)[0]:
                self._lists.set_following(topic_of(key), name.place, follows=True)
            found += self._history(topic_of(key))
        for topic in self._declared_topics(entry, self._concerns(entry)):
            if self._is_patient(topic):  # a link needs the registration of the other record
                found += self._history(topic)[:1]
        earlier = (e for e in found if e and (e.seq == 0 or e.envelope.hlc < envelope.hlc))
        # A revocation ends a log where its author held it. That entry may be about a stranger.
        held = self._node.anchoring.ended_logs.said_before(entry)
        named = () if entry.kind == HELD else map(logs.find_intact, envelope.refs)
        return [*earlier, *filter(None, (held, *named)), *self._needed(entry)]

    def _needed(self, entry: Entry) -> list[Entry]:
        needs = self._concerns(entry).needs
        body = self._node.registry.body(entry) if needs else None
        found = list[Entry | None]()
        for name in dict.fromkeys(needs(body, self._state) if needs and body else ()):
            if len(name) == TOPIC_BYTES:
                found += (e for e in self._history(name) if e.envelope.hlc < entry.envelope.hlc)
            else:
                found.append(self._node.logs.find_intact(name))
        return [each for each in found if each and not each.envelope.subject]

    def _may_be_sent(self, entry: Entry) -> bool:
        """Not what no other ledger executes, nor what the county has refused or cannot connect."""
        kind = self._node.registry.find(entry.kind, entry.envelope.kind_version)
        is_held_back = kind is not None and kind.concerns.reach is EntryReach.LOCAL
        if (kind and kind.local) or (is_held_back and not self._lists.citing(entry.id)):
            return False
        is_connected = all(map(self._node.logs.place, entry.envelope.refs))
        return is_connected and not is_side_log(entry.lane) and not self._was_revoked(entry)

    def _was_revoked(self, entry: Entry) -> bool:
        author = member(self._state, entry.author)
        if author is None or not author.revoked:
            return False
        verdict = final_verdict(self._node, entry) or self._node.overlay.verdict_of(entry)
        return verdict.code == Rejection.AUTHOR_REVOKED


def _facility(place: str) -> bytes:
    return digest("facility topic", place.encode())[:16]
