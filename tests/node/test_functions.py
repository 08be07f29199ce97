"""A function of an application's own: one class with its acts, and every face is there."""

from __future__ import annotations

import json
from argparse import ArgumentParser
from collections.abc import Sequence
from enum import IntEnum
from pathlib import Path
from typing import Annotated, Any, TypedDict, Unpack

import pytest

from p2pmed.aio.clock import SystemEntropy
from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.table import row_of
from p2pmed.errors import Invalid, NotFound
from p2pmed.functions.answers import Written, plain
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Function, Says, act
from p2pmed.identity.keystore import seal_keystore
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical import Kind
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.node import open_node
from p2pmed.node.operations import Arguments, operation_of
from p2pmed.values import Moment, Value
from p2pmed.wire.codec import Wire

PASSPHRASE = "for these tests only"


class BedTaken(Wire):
    """A patient lies in a bed of our ward from here on."""

    ward: str
    bed: int


def row(ward: str) -> bytes:
    return b"x/ward.bed/" + ward.encode()


KIND = Kind(
    name="ward.bed_taken",
    body=BedTaken,
    check=lambda taken, view: None,
    apply=lambda taken, view: view.put(row(taken.body.ward), bytes([taken.body.bed])),
    rules="Never refused.",
)


class Bed(Value):
    """The bed that was taken last."""

    bed: int | None


class Sheets(Value):
    """Whether they can be used."""

    clean: bool


class Shift(IntEnum):
    """Of a ward's day."""

    EARLY = 1
    LATE_NIGHT = 2


class HandedOver(Value):
    """Who signed, and for which shift."""

    shift: Shift
    people: tuple[tuple[bytes, Shift], ...]


class Beds:
    """Beds of the ward."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(example="B 3")
    async def take(
        self,
        ward: Annotated[str, Says(help="its letter")],
        bed: int,
        *,
        notes: tuple[str, ...] = (),
    ) -> Written:
        """Lay a patient in a bed."""
        return Written(receipt=await self._desk.submit(BedTaken(ward, bed)))

    @act(example="B --sign nurse=nurse.keys")
    def hand_over(
        self,
        ward: str,
        *,
        shift: Annotated[Shift, Says(help="which begins")] = Shift.LATE_NIGHT,
        people: Annotated[
            Sequence[tuple[PersonKeys, Shift]],
            Says(name="person_files", form="people", roles=Shift),
        ] = (),
    ) -> HandedOver:
        """Who hands a ward to whom."""
        return HandedOver(shift, tuple((who.person, role) for who, role in people))

    @act(example="B", command="newest")
    def last(self, ward: str) -> Bed:
        """Which bed was taken last."""
        raw = self._desk.state().get(row(ward))
        return Bed(raw[0] if raw else None)


class Bedding:
    """What further declarations mean to a command."""

    @act(alone=True, good="clean", words=lambda answer: ["clean" if answer["clean"] else "used"])
    def sheets(
        self,
        ward: str,
        bed: str | None,
        colour: str,
        *,
        torn: Annotated[tuple[str, ...], Says(together=True)] = (),
    ) -> Sheets:
        """Are the sheets clean?"""
        return Sheets(clean=not torn)


class Sure(TypedDict, total=False):
    """What somebody has looked at."""

    is_clean: Annotated[bool, Says(help="somebody looked")]


class Cleaned(Written, kw_only=True):
    """Beds that were cleaned."""

    beds: int


class Cleaning:
    """How clean beds are."""

    @act(confirm="used")
    def clean(
        self, beds: Annotated[tuple[str, ...], Says(option="bed")] = (), **sure: Unpack[Sure]
    ) -> Bed | Cleaned:
        """Clean beds, or say which is next."""
        return Bed(len(beds) if sure["is_clean"] else None)

    @act(progress="report")
    def used(
        self,
        beds: Annotated[tuple[str, ...], Says(option="bed")] = (),
        *,
        report: Annotated[Any, Says(hidden=True)],
    ) -> Bed:
        """Tell in how many of these beds somebody lies."""
        report(1, 2)
        return Bed(len(beds))


CLEANING = Function(name="clean", help="", service=f"{__name__}:Cleaning", attribute="cleaning")
BEDS = Function(name="beds", help="beds of a ward", service=f"{__name__}:Beds", attribute="beds")


@pytest.fixture
async def node(tmp_path: Path) -> Any:
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    home = tmp_path / "home"
    init_home(home, name="a", roles=["clinic"], place="a", passphrase=PASSPHRASE, cheap=True)
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)
    opening = open_node(home, passphrase=PASSPHRASE, network=False, kinds=[KIND], functions=[BEDS])
    async with opening as opened:
        yield opened


async def test_an_application_s_function_is_a_service_and_operations(node: Any) -> None:
    """Typed in Python, plain JSON for everybody who asks the node."""
    written = await node.service("beds").take("B", 3)
    assert written.receipt.verdict.code == "applied"

    async def ask(name: str, **values: Any) -> Any:
        return await operation_of(node, name)(node, Arguments(values), lambda told: None)

    assert (await ask("beds.take", ward="B", bed=4))["verdict"] == "applied"
    assert await ask("beds.last", ward="B") == {"bed": 4}
    assert await ask("beds.last", ward="C") == {"bed": None}
    with pytest.raises(Invalid, match="ward is needed"):
        await ask("beds.last")
    with pytest.raises(Invalid, match="bed: a whole number"):
        await ask("beds.take", ward="B", bed="four")
    with pytest.raises(NotFound, match="no such operation"):
        await ask("beds.make")


async def test_people_sign_with_their_key_files(node: Any, tmp_path: Path) -> None:
    """Each is a person with a role; a file without its role or passphrase is refused, and so is
    one that a program names from another machine.
    """
    keys, file = PersonKeys.generate(SystemEntropy()), tmp_path / "nurse.keys"
    file.write_bytes(seal_keystore(keys.to_secret_bytes(), PASSPHRASE, entropy=SystemEntropy()))

    async def ask(local: bool = True, **values: Any) -> Any:
        arguments = Arguments({"ward": "B", **values}, local=local)
        return await operation_of(node, "beds.hand_over")(node, arguments, lambda told: None)

    signed = {"person_files": [str(file)], "person_passphrases": [PASSPHRASE]}
    answer = await ask(**signed, person_roles=["early"])
    assert answer == {"shift": "late_night", "people": [[keys.person.hex(), "early"]]}
    with pytest.raises(Invalid, match="needs a key file, a role and a passphrase"):
        await ask(**signed)
    with pytest.raises(Invalid, match="no such choice") as refused:
        await ask(**signed, person_roles=["noon"])
    assert refused.value.hint == "one of early, late-night"
    with pytest.raises(Invalid, match="the node's own machine only"):
        await ask(local=False, **signed, person_roles=["early"])


def test_its_commands_come_from_the_same_declaration() -> None:
    """By place, by flag, repeated; with the help that the method has."""
    parser = ArgumentParser()
    add_function(parser.add_subparsers(), json.loads(json.dumps(row_of(BEDS))))
    parsed = parser.parse_args(["beds", "take", "B", "3", "--note", "a", "--note", "b"])
    assert (parsed.ward, parsed.bed, parsed.notes) == ("B", 3, ["a", "b"])
    assert parsed.operation == "beds.take"
    assert parser.parse_args(["beds", "newest", "B"]).operation == "beds.last"
    signed = parser.parse_args(["beds", "hand_over", "B", "--sign", "early=n.keys"])
    assert (signed.person, signed.shift) == (["early=n.keys"], "late-night")


def test_a_command_can_stand_alone_and_fail_by_its_answer(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Beside the function's others; what stands in the middle may be left out."""
    function = Function(name="linen", help="-", service=f"{__name__}:Bedding", attribute="linen")
    row = json.loads(json.dumps({**row_of(function)}))
    row["acts"][0]["words"] = ""  # a lambda has no place of its own
    parser = ArgumentParser()
    add_function(parser.add_subparsers(), row)
    parsed = parser.parse_args(["sheets", "B", "white", "--torn", "a", "b", "--torn", "c"])
    assert (parsed.ward, parsed.bed, parsed.colour) == ("B", None, "white")
    assert parsed.torn == ["a", "b", "c"]
    [sheets] = function.acts()
    assert sheets.request()["required"] == ["ward", "colour"]
    for clean, status in ((True, 0), (False, 1)):
        answer = {"clean": clean}
        monkeypatch.setattr(
            "p2pmed.cli.derived_commands.call_node", lambda *asked, told=answer, **more: told
        )
        assert parsed.run(parsed) == status
        assert sheets.is_good(answer) is clean
        assert sheets.lines(answer) == ["clean" if clean else "used"]


def test_a_page_tells_an_answer_as_a_terminal_does() -> None:
    """People read no ``None``, no braces and no empty field, whatever an act answers."""
    take, _, last = BEDS.acts()
    written = {"id": "ab", "level": "stored", "verdict": "applied", "height": None, "meaning": ""}
    assert take.lines(written) == ["stored  ab"]
    beds = [{"bed": 1, "free": True}]
    assert last.lines({"beds": beds, "ward": None}) == ["beds  bed 1, free yes"]
    assert last.lines({"ward": None}) == ["ward  -"]


def test_its_schema_says_what_is_asked_and_answered() -> None:
    """For OpenAPI and forms."""
    take, hand_over, last = BEDS.acts()
    asked = hand_over.request()["properties"]
    assert asked["shift"] == {
        "type": "string",
        "enum": ["early", "late-night"],
        "description": "which begins",
    }
    assert {"person_files", "person_roles", "person_passphrases"} < set(asked)
    assert take.request()["required"] == ["ward", "bed"]
    assert take.request()["properties"]["bed"] == {
        "type": "integer",
        "minimum": 0,
        "maximum": 4_096,
    }
    assert take.response()["properties"]["verdict"]["type"] == "string"
    assert last.response()["properties"] == {
        "bed": {"anyOf": [{"type": "integer"}, {"type": "null"}]}
    }


async def test_flags_may_stand_together_in_a_typed_dict(node: Any) -> None:
    """Several acts share them; an argument that a program gives by place can be a flag too."""
    clean, _ = CLEANING.acts()
    parser = ArgumentParser()
    add_function(parser.add_subparsers(), json.loads(json.dumps(row_of(CLEANING))))
    parsed = parser.parse_args(["clean", "clean", "--bed", "a", "--bed", "b", "--is-clean"])
    assert (parsed.beds, parsed.is_clean) == (["a", "b"], True)
    asked = Arguments({"beds": parsed.beds, "is_clean": parsed.is_clean})
    assert await clean.call(Cleaning(), node.desk, asked) == Bed(2)
    assert await clean.call(Cleaning(), node.desk, Arguments({})) == Bed(None)


def test_an_act_that_may_write_offers_to_wait() -> None:
    """One of its answers tells of a transaction."""
    clean, _ = CLEANING.acts()
    assert clean.writes
    assert [sorted(each["properties"])[0] for each in clean.response()["anyOf"]] == ["bed", "beds"]


def test_a_moment_is_told_as_people_write_it() -> None:
    """A program has milliseconds."""
    assert plain((Moment(0), 0)) == ["1970-01-01T00:00:00Z", 0]


def test_an_act_that_is_confirmed_first_asks_another_one() -> None:
    """With the arguments that both have; a script says yes beforehand."""
    row = json.loads(json.dumps(row_of(CLEANING)))
    assert row["acts"][0]["confirm"] == {"operation": "clean.used", "words": "", "asks": ["beds"]}
    parser = ArgumentParser()
    add_function(parser.add_subparsers(), row)
    assert parser.parse_args(["clean", "clean", "--yes"]).yes


async def test_an_act_tells_how_far_it_has_come(node: Any) -> None:
    """Whoever asks sees it; nobody gives an argument for it."""
    _, used = CLEANING.acts()
    assert list(used.request()["properties"]) == ["beds"]
    told: list[Any] = []
    assert await used.call(Cleaning(), node.desk, Arguments({"beds": ["a"]}), told.append) == Bed(1)
    assert told == [{"what": "bytes", "done": 1, "of": 2}]
