"""A release changes its own ledger type and forgets the edition; nothing halts."""

from typing import Literal

import msgspec
import pytest

import p2pmed
from p2pmed.kinds import Table, Wire, transaction
from p2pmed.node.writing import submissions
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.ordering import stored_outlines
from p2pmed.replica.ordering.rule_outlines import RulesShapes
from p2pmed.testing import local_network, until
from tests.node.joining.test_missing_classes import registers
from tests.node.joining.test_villages import Beds, invite, joined, quick  # noqa: F401

NUMBER = ("number", int)
STERILE = ("is_sterile", bool, False)


class Release:
    """A program with the type ``anc.kit``; its row is the body, unless ``row`` has other fields."""

    def __init__(self, *fields, row=(), **options):
        self.Kit = msgspec.defstruct("Kit", fields, bases=(Wire,), module=__name__)
        Row = msgspec.defstruct("Row", row, bases=(Wire,), module=__name__) if row else self.Kit  # noqa: N806
        self.table = Table("anc.kits", Row)

        @transaction("anc.kit", self.Kit, lambda *_: None, **{"roles": {"clinic"}} | options)
        def issue(act, view):
            self.table.put(view, Row(b"by") if row else act.body, act.entry.id)

        self.kinds = [issue]

    def rows(self, node):
        return [row for _, row in self.table.scan(node.state())]


async def verdict(node, body):
    return (await (await node.submit(body)).decided(timeout=60)).verdict.code


async def refusal(node, body):
    """The error of a ``submit`` that has signed nothing."""
    before = [*node.desk.logs.entries(node.desk.own_log, 0, 1 << 30)]
    with pytest.raises(p2pmed.ConfigError) as refused:
        await node.submit(body)
    after = [*node.desk.logs.entries(node.desk.own_log, 0, 1 << 30)][len(before) :]
    assert not [each for each in after if each.kind == "anc.kit"]
    assert refused.value.code == "type-unfit"
    assert "version=2, since=2" in refused.value.hint
    return refused.value


def sending_no_shapes(effects, peer, message, send=StepEffects.send, **options):
    if not isinstance(message, RulesShapes):
        send(effects, peer, message, **options)


async def founded(old):
    """The validator ``east`` and the follower ``west`` have run the old release."""
    text = invite("east", "clinic", "shan")
    async with (
        joined("east", text, kinds=old.kinds) as east,
        joined("west", text, kinds=old.kinds, near=[east]) as west,
    ):
        assert await verdict(west, old.Kit(1)) == "applied"
    return text


CHANGES = {
    "a default": (Release(NUMBER, STERILE), (2, True), "Kit.is_sterile"),
    "no default": (Release(NUMBER, ("lot", str)), (2, "A"), "Kit.lot"),
    "renamed": (Release(("count", int)), (2,), "Kit.count"),
    "retyped": (Release(("number", str)), ("2",), "Kit.number"),
    "roles": (Release(NUMBER, roles={"clinic", "hospital"}), (2,), "Kit"),
}


@pytest.mark.parametrize("change", CHANGES)
async def test_a_follower_with_a_changed_class_is_refused_and_goes_on(change):
    old, (new, values, field) = Release(NUMBER), CHANGES[change]
    text = await founded(old)
    async with (
        joined("east", text, kinds=old.kinds) as east,
        joined("west", text, kinds=new.kinds, near=[east]) as west,
    ):
        assert (await refusal(west, new.Kit(*values))).field == field
        assert await verdict(east, old.Kit(3)) == "applied"
        assert await registers(west)
        assert not west.status().halted
        assert "type_unfit" in [each.kind for each in west.alarms]
        assert not east.alarms


@pytest.mark.parametrize(
    ("row", "new_row", "new_field", "code"),
    [
        ((), (), STERILE, "applied"),
        ([("by", bytes)], [("by", bytes), STERILE], STERILE, "applied"),
        ((), (), ("lot", str), "malformed"),
    ],
)
async def test_an_older_follower_goes_on_under_a_changed_validator(row, new_row, new_field, code):
    old, new = Release(NUMBER, row=row), Release(NUMBER, new_field, row=new_row)
    text = await founded(old)
    async with (
        joined("east", text, kinds=new.kinds) as east,
        joined("west", text, kinds=old.kinds, near=[east]) as west,
    ):
        assert await verdict(west, old.Kit(2)) == code
        assert await registers(west)
        if code == "applied":
            assert len(old.rows(west)) == 2
            assert [each.is_sterile for each in new.rows(east)] == [False, False]


@pytest.mark.parametrize("change", ["renamed", "retyped"])
async def test_a_newcomer_learns_the_ledgers_type_from_a_peer(change):
    old, (new, values, field) = Release(NUMBER), CHANGES[change]
    text = await founded(old)
    async with (
        joined("east", text, kinds=old.kinds) as east,
        joined("north", text, kinds=new.kinds, near=[east]) as north,
    ):
        assert (await refusal(north, new.Kit(*values))).field == field
        assert await verdict(east, old.Kit(3)) == "applied"
        assert await registers(north)
        assert "type_unfit" in [each.kind for each in north.alarms]
    async with joined("north", text, kinds=new.kinds) as north:
        assert (await refusal(north, new.Kit(*values))).field == field


async def test_a_type_that_was_added_later_is_learnt_and_passed_on():
    old, (new, values, field) = Release(NUMBER), CHANGES["retyped"]
    text = invite("east", "clinic", "shan")
    async with joined("east", text) as east:
        assert await registers(east)
    async with joined("east", text, kinds=old.kinds) as east:
        assert await verdict(east, old.Kit(1)) == "applied"
        async with (
            joined("north", text, kinds=new.kinds, near=[east]) as north,
            joined("south", text, kinds=old.kinds, near=[north]) as south,
        ):
            assert (await refusal(north, new.Kit(*values))).field == field
            assert await verdict(south, old.Kit(2)) == "applied"
            assert await registers(north)
            assert not [*east.alarms, *south.alarms]


async def test_a_peer_that_has_only_its_own_class_teaches_nobody(monkeypatch):
    """``north`` joins while nobody sends shapes, as among laptops of the last release."""
    old, (new, values, field) = Release(NUMBER), CHANGES["retyped"]
    text = invite("east", "clinic", "shan")
    with monkeypatch.context() as patch:
        patch.setattr(StepEffects, "send", sending_no_shapes)
        async with (
            joined("east", text, kinds=old.kinds) as east,
            joined("north", text, kinds=new.kinds, near=[east]) as north,
            joined("south", text, kinds=old.kinds, near=[east]) as south,
        ):
            assert (await registers(north), await registers(south)) == (True, True)
    async with (
        joined("north", text, kinds=new.kinds) as north,
        joined("south", text, kinds=old.kinds, near=[north]) as south,
    ):
        await until(lambda: north.key in south.inner.core.links, "the channel")
        receipt = await south.submit(old.Kit(1))
        async with joined("east", text, kinds=old.kinds, near=[north, south]):
            assert (await receipt.decided(timeout=60)).verdict.applied
            await until(lambda: "type_unfit" in [e.kind for e in north.alarms], "the alarm")
            assert (await refusal(north, new.Kit(*values))).field == field
            assert not south.alarms


async def test_folders_of_the_last_release_go_on_and_the_remedy_works(monkeypatch):
    """They stored no shapes. A new machine does not bring the changed class into the rules."""
    old, new = Release(NUMBER), Release(NUMBER, STERILE)
    with monkeypatch.context() as patch:
        patch.setattr(stored_outlines, "_store_shapes", lambda *_: None)
        text = await founded(old)
    monkeypatch.setattr("p2pmed.mesh.machines.type_shapes.GUESSED_EDITIONS", ())  # this edition too
    async with (
        joined("east", text, Beds, kinds=new.kinds) as east,
        joined("west", text, Beds, kinds=new.kinds, near=[east]) as west,
    ):
        assert await west.machine(Beds).take("B1", "Li") == "Li"
        for node in (east, west):
            assert (await refusal(node, new.Kit(2))).field == "Kit.is_sterile"
        assert await registers(west)
    monkeypatch.setattr(submissions, "ADOPTION_S", 60)
    monkeypatch.setattr(submissions, "ANNOUNCEMENT_S", 60)
    mended = Release(NUMBER, STERILE, version=2, since=2)
    kinds = [*old.kinds, *mended.kinds]
    async with (
        joined("east", text, Beds, kinds=kinds) as east,
        joined("west", text, Beds, kinds=kinds, near=[east]) as west,
    ):
        assert await verdict(west, mended.Kit(2, True)) == "applied"
        assert sorted(each.is_sterile for each in mended.rows(west)) == [False, True]
        assert not west.alarms


async def test_a_wider_field_takes_only_the_values_that_the_ledger_knows():
    old, new = Release(("number", Literal[1])), Release(("number", Literal[1, 2] | None))
    text = await founded(old)
    async with joined("east", text, kinds=new.kinds) as east:
        assert await verdict(east, new.Kit(1)) == "applied"
        for value in (2, None):
            assert (await refusal(east, new.Kit(value))).field == "Kit.number"
        assert not east.alarms


async def test_a_new_edition_of_the_same_version_waits_for_the_older_laptop(monkeypatch):
    old, new = Release(NUMBER), Release(NUMBER, STERILE, since=2)
    kinds = [*Release(NUMBER, until=2).kinds, *new.kinds]
    text = await founded(old)
    monkeypatch.setattr(submissions, "ADOPTION_S", 0)
    monkeypatch.setattr(submissions, "ANNOUNCEMENT_S", 0)
    async with (
        joined("east", text, kinds=old.kinds) as east,
        joined("west", text, kinds=kinds, near=[east]) as west,
    ):
        with pytest.raises(p2pmed.Conflict) as refused:
            await west.submit(new.Kit(2, True))
        assert (refused.value.code, [*west.alarms]) == ("older-rules", [])
        assert await registers(west)


async def test_a_county_with_a_changed_class_still_anchors_its_village():
    old, new = Release(NUMBER), Release(NUMBER, STERILE)
    async with local_network() as network:
        county = await network.open(network.home("county", place="shan"), kinds=old.kinds)
        await network.found_mesh(county, engine="raft", name="shan")
        village = await network.open(network.home("clinic", place="shan/mu"), kinds=old.kinds)
        await network.found_mesh(village, engine="raft", name="mu")
        county = await network.open(await network.close(county), kinds=new.kinds)
        await (await village.submit(old.Kit(1))).anchored(timeout=60)
        assert new.rows(county) == [new.Kit(1)]
