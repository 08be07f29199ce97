"""What ``node.kits`` answers, and those answers as lines for people."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from typing import Any, Final

from p2pmed.app.health import formatters
from p2pmed.functions.columns import column_lines
from p2pmed.functions.table_files import IgnoredContent, left_out_lines
from p2pmed.kinds.editions import OLDEST_EDITION, release_of
from p2pmed.sentences import join_sentences, say, say_check, say_code
from p2pmed.values import Redacted, Value


class KitState(StrEnum):
    """How far a village is; those that need somebody come first."""

    USED_TWICE = "used-twice"
    LAPTOP_REVOKED = "laptop-revoked"
    EXPIRED = "expired"
    PLANNED = "planned"
    READY = "ready"
    IN_USE = "in-use"
    ENROLLED = "enrolled"
    REVOKED = "revoked"


STATES: Final = {
    KitState.USED_TWICE: say(
        "kit used on two laptops: the clinic must admit the second one, or you must revoke it"
    ),
    KitState.LAPTOP_REVOKED: say("this village's laptop was blocked: replace it"),
    KitState.EXPIRED: say("kit too old: revoke it, then make a new one"),
    KitState.PLANNED: say("no kit yet"),
    KitState.READY: say("kit made, nothing received from the village yet"),
    KitState.IN_USE: say("kit in use"),
    KitState.ENROLLED: say("has a laptop, and needs no kit"),
    KitState.REVOKED: say("kit revoked"),
}
NAMES_SHOWN: Final = 20
OFF_SHEET: Final = say("not on the latest list of villages, but its set-up kit is still valid")
CHANGED: Final = say("this village's details in the list have changed since its kit was made")
NO_FILE: Final = say(
    "the kit's file is on another computer: if the village does not have it, make a new kit"
)
REPLACED: Final = say("this village's earlier laptop and kit are blocked")
REFUSED: Final = formatters.REFUSED
UNKNOWN_LAPTOP: Final = say_check(
    "CAREFUL: a laptop set up from this kit will be refused until you admit it, unless "
    "it is already known here. If the village has already set up its laptop, import "
    "its USB drive first."
)
KNOWN_LAPTOP: Final = say(
    "Laptops already set up from this kit stay in the network, but villages that do "
    "not know them yet will refuse them. To block a stranger's laptop, revoke that "
    "laptop."
)


class KitLaptop(Value, kw_only=True):
    """A laptop that has started from a kit."""

    device: bytes
    name: str
    """The laptop's name."""
    short: str
    """The start of its short id, as in the names of its backup files."""


class VillageKit(Value, kw_only=True):
    """One clinic or pharmacy, and its kit."""

    name: str
    """The name of the clinic or pharmacy, which the other operations take."""
    village: str
    role: str
    """Whether it is a clinic or a pharmacy."""
    state: KitState
    """How far its kit has come."""
    country: str
    """Its country."""
    language: str
    scopes: tuple[str, ...]
    """Of its first person's qualification, where the network has qualifications."""
    is_valid: bool
    """Whether it has a kit that is not revoked."""
    use_by: str = ""
    """The last day on which a laptop starts from that kit."""
    laptops: tuple[KitLaptop, ...] = ()
    notes: tuple[str, ...] = ()


class VillageKits(Value, kw_only=True):
    """Every village of the last sheet, and every other that has had a kit."""

    kits: tuple[VillageKit, ...]
    left_out: IgnoredContent | None = None


class Slip(Redacted, kw_only=True):
    """What is printed for one kit."""

    name: str
    """The name of the clinic or pharmacy."""
    county: str
    """The county's name."""
    code: str
    """Secret: with the kit's file it enrols a laptop."""
    file: str
    """The name of the kit's file."""
    use_by: str
    """The last day on which the kit can be used."""
    language: str
    is_new: bool
    """Whether the kit was made just now."""
    least_version: str = ""
    """The first version of p2pmed that can use it; empty if its file is on another computer."""


class Slips(Value, kw_only=True):
    """The slips of the kits that are not in use yet."""

    slips: tuple[Slip, ...]
    qualified: int
    """How many first persons got their qualification now."""
    without_code: tuple[str, ...] = ()
    """Kits that an earlier issuing key has made: their codes cannot be shown again."""
    folder: str = ""


def _noted(answer: Mapping[str, Any]) -> Iterator[str]:
    for each in answer["kits"]:
        for note in each["notes"]:
            yield say_check("CAREFUL: {0}", say("{0}: {1}", each["name"], say(note)))


def listed(answer: Mapping[str, Any]) -> list[str]:
    """A line for each village."""
    rows = [
        (
            each["name"],
            each["use_by"] if each["state"] == KitState.READY else "",
            STATES[each["state"]],
            ", ".join(f"{one['short']} {one['device'][:12]}" for one in each["laptops"]),
        )
        for each in answer["kits"]
    ]
    return [*column_lines(rows, empty=say("no list of villages has been loaded")), *_noted(answer)]


def planned(answer: Mapping[str, Any]) -> list[str]:
    """How many villages are in each state, and the next step."""
    counts = Counter(each["state"] for each in answer["kits"])
    states = [say("{0}: {1}", STATES[state], count) for state, count in counts.items()]
    new = [each["name"] for each in answer["kits"] if each["state"] == KitState.PLANNED]
    names = ", ".join(new[:NAMES_SHOWN] + ["…"] * (len(new) > NAMES_SHOWN))
    onward = [say("check the names: {0}", names), say("next: `p2pmed kits make`")] if new else []
    return [*left_out_lines(answer), *states, *onward, *_noted(answer)]


def shown(answer: Mapping[str, Any]) -> list[str]:
    """One kit, and what its revocation would do."""
    scopes = join_sentences(", ", map(say_code, answer["scopes"]))
    lines = [*listed({"kits": [answer]}), say("its first staff member may: {0}", scopes)]
    if answer["is_valid"]:
        lines += [
            say("If you revoke this kit:"),
            KNOWN_LAPTOP if answer["laptops"] else UNKNOWN_LAPTOP,
        ]
    return lines


def made(answer: Mapping[str, Any]) -> list[str]:
    """Each kit's code, and what else was done."""
    rows = [
        (each["name"], each["code"], each["file"], say("new") if each["is_new"] else "")
        for each in answer["slips"]
    ]
    lines = column_lines(rows, empty=say("no village needs a kit"))
    if rows:
        lines.append(
            say("the kits are in {0}; send their codes separately from the kits", answer["folder"])
        )
    versions = ((each["name"], each.get("least_version", "")) for each in answer["slips"])
    return [*lines, *besides(answer["qualified"], answer["without_code"]), *too_new(versions)]


def too_new(kits: Iterable[tuple[str, str]]) -> Iterator[str]:
    """Name the kits, each by its name and least version, that the last release cannot use."""
    needing = defaultdict[str, list[str]](list)
    for name, version in kits:
        if version not in ("", release_of(OLDEST_EDITION)):
            needing[version].append(name)
    for version, names in needing.items():
        yield say(
            "these kits need p2pmed {0} or later: {1}",
            version,
            ", ".join(names[:NAMES_SHOWN] + ["…"] * (len(names) > NAMES_SHOWN)),
        )


def replaced(answer: Mapping[str, Any]) -> list[str]:
    """Format the command-line output for replacing a lost laptop and issuing a new setup kit."""
    return [REPLACED, *made(answer)]


def besides(qualified: int, without_code: tuple[str, ...]) -> Iterator[str]:
    """What making kits did, and could not do, beside the slips."""
    if qualified:
        yield say("qualifications that were issued: {0}", qualified)
    if without_code:
        yield say_check(
            "CAREFUL: these kits were made with an earlier key, so their codes cannot be shown: "
            "{0}",
            ", ".join(without_code),
        )
