"""``route``, clause by clause (``spec/copies.md``, section 2), on transaction types made for it."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import count

import msgspec
import pytest

from p2pmed.kinds.concerns import Concerns, EntryReach, topic_of
from p2pmed.kinds.declarations import accept
from p2pmed.kinds.entry_ids import EntryId, NamedEntryId, UndoneEntryId
from p2pmed.kinds.registry import Kind, Member, Registry
from p2pmed.ledger.state import EmptyState, Layer
from p2pmed.ledger.transaction import PLAIN, Entry, Envelope, LogKey
from p2pmed.mesh.membership import MEMBER_TABLE
from p2pmed.replica.county_sync import routing
from p2pmed.replica.county_sync.routing import EntryRoute, Priority, facility_topic, route
from p2pmed.replica.membership.revocation_cutoffs import HELD
from p2pmed.wire.codec import Wire

HER, OTHER, WARD, NAME = (bytes([each]) * 16 for each in range(1, 5))
DAILY = EntryReach.INVOLVED
FIELDS = [
    ("to", bytes, b""),
    ("place", str, ""),
    ("topics", tuple[bytes, ...], ()),
    ("mentioned", tuple[EntryId, ...], ()),
    ("named", tuple[NamedEntryId, ...], ()),
    ("undone", tuple[UndoneEntryId, ...], ()),
]


def kind(name, *, module="p2pmed", urgent=False, everywhere=False, **concerns):
    return Kind(
        name=name,
        body=msgspec.defstruct("Body", FIELDS, bases=(Wire,), module=module),
        check=accept,
        apply=accept,
        everywhere=everywhere,
        urgent=(lambda body: True) if urgent else None,
        concerns=Concerns(**concerns),
        follows=lambda body, state: body.topics,
    )


def addressee(body):
    return body.place or body.to


TYPES = Registry(
    [
        kind("a.fact"),
        kind("a.daily", reach=DAILY),
        kind("a.local", reach=EntryReach.LOCAL, to=addressee),
        kind("a.letter", reach=DAILY, to=addressee),
        kind("a.notice", reach=DAILY, to=addressee, one_way=True),
        kind("a.link", reach=DAILY, topics=lambda body: body.topics),
        kind("a.grant", readers=lambda body, state: body.topics),
        kind("a.step", reach=DAILY, is_traced=True),
        kind("a.sighting", reach=DAILY, links=lambda state, since: ()),
        kind("a.answer", is_awaited=True),
        kind("a.end", ends=True),
        kind("a.erasure", erases=True),
        kind("a.key", reach=DAILY, is_about_author=True),
        kind("a.price", reach=DAILY, is_public=lambda body: bool(body.place)),
        kind("a.lot", reach=DAILY, public_from=frozenset({"manufacturer"})),
        kind("a.recall", reach=DAILY, urgent=True, everywhere=True),
        kind("a.hurry", reach=DAILY, urgent=True),
        kind("a.norm", reach=DAILY, everywhere=True),
        kind("a.referral", reach=DAILY, urgent=True, everywhere=True, to=addressee),
        kind("their.own", module="application"),
        kind(HELD, reach=DAILY),
    ]
)


def key(place):
    return place.encode().ljust(32, b"\0")


@dataclass
class Facts:
    """``RoutingFacts``: each place has one device, whose key spells it."""

    registry = TYPES
    state: Layer = field(default_factory=lambda: Layer(EmptyState()))
    entries: dict[bytes, Entry] = field(default_factory=dict)
    numbers: count = field(default_factory=count)

    def find(self, entry_id):
        return self.entries.get(entry_id)

    def home(self, device):
        return device.rstrip(b"\0").decode() if device not in self.entries else ""

    def place_of(self, who):
        return who if isinstance(who, str) else self.home(who)

    def addressed(self, place):
        return [place] if place else []

    def is_office(self, device):
        return device == key("county")

    def is_patient(self, subject):
        return subject in (HER, OTHER)

    def dependants(self, patient):
        return [WARD]

    def whole_log_holders(self, subject):
        return ["old"]

    def write(self, name, by="mu", *, subject=b"", refs=(), seq=1, **given):
        """The entry's id."""
        body = [given.get(each, default) for each, _, default in FIELDS]
        envelope = Envelope(
            PLAIN, bytes(16), seq, bytes(32), b"", 0, 0, 0, name, 1, b"", subject, (*refs,), body
        )
        entry_id = next(self.numbers).to_bytes(32)
        self.entries[entry_id] = Entry(
            entry_id, LogKey(key(by), bytes(16)), envelope, b"", b"", b""
        )
        return entry_id

    def route(self, *given, **more):
        return route(self.entries[self.write(*given, **more)], self)


@pytest.fixture
def it():
    return Facts()


def test_daily_business_and_a_local_entry_go_nowhere(it):
    assert it.route("a.daily") == it.route("a.local", place="tam") == EntryRoute()
    assert it.route("a.fact", subject=HER) == EntryRoute()


def test_a_fact_stands_under_its_facility_and_an_offices_goes_to_everybody(it):
    assert it.route("a.fact") == EntryRoute(is_fact=True, filed_under=(facility_topic("mu"),))
    assert it.route("a.fact", "county") == EntryRoute(is_fact=True, is_for_everybody=True)
    assert it.route("a.daily", "county") == EntryRoute()


def test_a_fact_rests_only_on_facts(it):
    assert it.route("a.fact", refs=[it.write("a.fact")]).is_fact
    assert not it.route("a.fact", refs=[it.write("a.fact"), it.write("a.daily")]).is_fact
    assert not it.route("a.fact", refs=[it.write("a.fact", subject=HER)]).is_fact


@pytest.mark.parametrize(("between", "is_fact"), [(7, False), (8, True)])
def test_references_are_followed_to_a_depth(it, between, is_fact):
    last = it.write("a.daily")
    for _ in range(between):
        last = it.write("a.fact", refs=[last])
    assert it.route("a.fact", refs=[last]).is_fact is is_fact


def test_an_unknown_type_and_an_applications_are_facts_whatever_their_subject(it):
    assert it.route("a.future", subject=NAME).is_fact
    assert it.route("their.own", subject=NAME).is_fact


def test_a_body_or_its_authors_role_can_make_a_fact(it):
    assert it.route("a.price", place="yes").is_fact
    assert not it.route("a.price").is_fact
    for place, role in ("maker", "manufacturer"), ("mu", "clinic"):
        row = Member(place, (role,), place, bytes(32), bytes(32), bytes(16), 0)
        MEMBER_TABLE.put(it.state, row, key(place))
    assert [it.route("a.lot", by).is_fact for by in ("maker", "mu", "new")] == [True, False, False]


def test_a_logs_first_entry_and_a_key_stand_under_their_author(it):
    for way in (it.route("a.daily", seq=0), it.route("a.key")):
        assert way.filed_under == (topic_of(key("mu")),)


def test_only_an_alert_about_nobody_and_for_nobody_goes_to_everybody(it):
    assert it.route("a.recall") == EntryRoute(priority=Priority.FIRST, is_for_everybody=True)
    assert not it.route("a.recall", subject=HER).is_for_everybody
    assert not any(it.route(e).is_for_everybody for e in ("a.hurry", "a.norm", "a.referral"))


def test_what_is_urgent_or_awaited_goes_first(it):
    assert it.route("a.hurry").priority is it.route("a.answer").priority is Priority.FIRST


def test_addressees_and_readers_get_it_and_follow(it):
    for way in (it.route("a.letter", place="tam"), it.route("a.letter", to=key("tam"))):
        assert way == EntryRoute(places=("tam",), addressees=("tam",))
    readers = key("tam"), b"", key(""), key("loi")
    assert it.route("a.grant", subject=HER, topics=readers).addressees == ("tam", "loi")


def test_a_link_goes_first_to_the_readers_of_each_patient(it):
    way = it.route("a.link", subject=HER, topics=(OTHER, NAME))
    assert (way.patients, way.priority) == ((OTHER,), Priority.FIRST)
    assert way.topics == way.filed_under == (OTHER, NAME)
    assert it.route("a.link", topics=(NAME,)).priority is Priority.REST


def test_an_answer_goes_to_the_author_and_addressee_of_what_it_refers_to(it):
    letter, own = it.write("a.letter", "tam", subject=NAME, place="loi"), it.write("a.daily")
    for way in (it.route("a.daily", refs=[letter, own]), it.route("a.letter", to=letter)):
        assert (way.places, way.answered) == (("tam", "loi"), (it.entries[letter],))
    assert it.route("a.notice", to=letter) == EntryRoute(places=("tam", "loi"))


def test_only_a_linking_type_answers_what_the_state_says_it_follows(it):
    shipment = it.write("a.daily", "tam")
    assert it.route("a.sighting", topics=(shipment,)).places == ("tam",)
    assert it.route("a.daily", topics=(shipment,)).places == ()


def test_her_entries_go_to_no_earlier_author_but_for_an_erasures_receipt(it):
    record, end = (it.write(each, "tam", subject=HER) for each in ("a.fact", "a.end"))
    assert it.route("a.fact", subject=HER, refs=[record]).places == ()
    assert it.route("a.fact", subject=HER, refs=[end]).places == ("tam",)
    assert it.route("a.fact", subject=NAME, refs=[record]).places == ("tam",)


def test_taking_back_reaches_the_addressee_unless_a_subject_is_concerned(it):
    shipment = it.write("a.letter", place="tam")
    assert it.route("a.daily", refs=[shipment]).places == ("tam",)
    assert it.route("a.daily", subject=NAME, refs=[shipment]).places == ()
    assert it.route(HELD, refs=[shipment]).places == ()
    assert it.route("a.daily", refs=[it.write("a.letter", subject=NAME, place="tam")]).places == ()


def test_a_named_or_undone_entry_involves_its_author_and_addressee(it):
    bag = it.write("a.letter", "tam", place="loi")
    assert it.route("a.daily", named=(bag,)) == EntryRoute(places=("tam", "loi"))
    assert it.route("a.daily", undone=(bag,)) == EntryRoute(places=("tam", "loi"), undone=(bag,))
    assert it.route("a.step", named=(bag,)).topics == (topic_of(bag),)


def test_a_mentioned_entry_involves_nobody(it):
    letter = it.write("a.letter", "tam", place="loi")
    assert it.route("a.daily", mentioned=(letter,)) == EntryRoute()
    assert it.route("a.step", mentioned=(letter,)) == EntryRoute()


def test_a_step_of_custody_reaches_the_nearest_earlier_holders(it, monkeypatch):
    last = it.write("a.daily", "maker", refs=[it.write("a.daily", "supplier")])
    for place in ("depot", "town"):
        last = it.write("a.step", place, refs=[last, it.write("a.daily", "opening", seq=0)])
    own = it.write("a.step", refs=[last])
    assert it.route("a.step", refs=[own, own]).places == ("mu", "town", "depot", "maker")
    assert it.route("a.daily", refs=[own]).places == ()
    monkeypatch.setattr(routing, "TRACED_MAX", 3)
    assert it.route("a.step", refs=[own]).places == ("mu", "town")


def test_a_step_that_two_ways_lead_to_counts_once(it, monkeypatch):
    first = it.write("a.step", "depot", refs=[it.write("a.step", "maker")])
    halves = [it.write("a.step", refs=[first]) for _ in range(2)]
    monkeypatch.setattr(routing, "TRACED_MAX", 5)
    assert it.route("a.step", refs=halves).places == ("mu", "depot", "maker")


def test_an_end_reaches_past_holders_and_an_erasure_whole_logs(it):
    assert it.route("a.end", subject=HER) == EntryRoute(ended=(HER, WARD))
    assert it.route("a.end").ended == ()
    assert it.route("a.erasure", subject=HER) == EntryRoute(places=("old",))
