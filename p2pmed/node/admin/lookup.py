"""What people type, found: a device by name, a transaction by its first digits, a person's keys.

Rule: one thing or none. What names several is refused with how many; nothing is guessed.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import INPUT_ERRORS, ConfigError, NotFound
from p2pmed.functions.columns import minute_text
from p2pmed.functions.desk import Desk
from p2pmed.functions.typed_lookups import DIGITS_MIN, PLACE_NOT_HERE, find_by_id_prefix
from p2pmed.identity.keys import short_id
from p2pmed.identity.keystore import KEYSTORE_BYTES_MAX, open_keystore
from p2pmed.identity.persons import PersonKeys
from p2pmed.kinds.registry import Member
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.mesh.successors import in_office
from p2pmed.sentences import join_sentences, say
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire.typed_codes import is_same_code, read_hex
from p2pmed.world import Space

if TYPE_CHECKING:
    from p2pmed.node.ports import DeskPort

FACILITY: Final = "place:"
"""Before the name of a place: the facility, not a device."""


def find_entry_id(node: DeskPort, text: str, *, also: Iterable[bytes] = ()) -> bytes:
    """The id of the transaction here whose id begins with these digits. Raises ``ConfigError``.

    ``also`` are such ids from outside the logs.
    """
    wanted = read_hex(text)
    if len(wanted) < DIGITS_MIN or not set(wanted) <= set("0123456789abcdef"):
        raise ConfigError.of(
            "id", "at least {0} digits of a transaction's id are needed", DIGITS_MIN
        )
    start, end = (bytes.fromhex(wanted[:64].ljust(64, fill)) for fill in "0f")
    stored = node.desk.disk.scan(Space.ENTRY_ID, start, end + b"\x00", limit=2)
    copies = node.desk.logs.copies.ids_between(start, end, limit=2)
    rows = list(dict.fromkeys((*(name for name, _ in stored), *copies, *also)))
    if not rows and node.desk.scope.limited and node.desk.settings.mesh.own_part:
        raise NotFound(
            "no such transaction is here",
            hint="this village holds its own part, with only copies of an insurer's decisions "
            "and payments: the county can show and prove them",
        )
    if not rows:
        raise NotFound("no such transaction is here")
    if len(rows) > 1:
        raise ConfigError(
            say("several transactions begin with {0}", wanted[:64]), hint="give more digits"
        )
    return rows[0]


def _several(desk: Desk, members: dict[bytes, Member], named: list[bytes]) -> ConfigError:
    """Of a lost laptop and its replacement, the lost one has been silent longer."""
    keys = []
    for written, key in sorted((desk.last_written_ms(each), each) for each in named):
        digits = say("{0} (revoked)", key.hex()[:8]) if members[key].revoked else key.hex()[:8]
        keys.append(
            say(
                "{0} at {1}, last active {2}",
                digits,
                members[key].place,
                minute_text(written or None),
            )
        )
    hint = say(
        "give the first digits of the key instead; the longest silent is first: {0}",
        join_sentences("; ", keys),
    )
    return ConfigError(say("{0} devices are called so", len(named)), hint=hint)


def find_device(desk: Desk, text: str, *, working_first: bool = False) -> bytes:
    """A member's device key by its name, its short number, or the first digits of the key.

    With ``working_first``, a name that a revoked device had too means its replacement.
    """
    members = list(MEMBER_TABLE.scan(desk.state()))
    wanted = text.strip()
    named = [
        key
        for key, row in members
        if row.name.casefold() == wanted.casefold() or is_same_code(short_id(key), wanted)
    ] or _by_start_of_number(members, wanted)
    if working_first:
        named = [key for key, row in members if key in named and not row.revoked] or named
    if len(named) == 1:
        return named[0]
    if len(named) > 1:
        raise _several(desk, dict(members), named)
    if not _are_key_digits(read_hex(wanted)):
        raise _no_member(desk, wanted)
    return find_by_id_prefix((key for key, _ in members), wanted, "device", "see `p2pmed peers`")


def _are_key_digits(digits: str) -> bool:
    return len(digits) >= DIGITS_MIN and set(digits) <= set("0123456789abcdef")


def _by_start_of_number(members: list[tuple[bytes, Member]], wanted: str) -> list[bytes]:
    """The devices whose short number begins with these two groups, as lists and files show it."""
    # Somebody could choose a key whose number looks like the digits of another's key.
    if any(key.hex().startswith(read_hex(wanted)) for key, _ in members):
        return []
    return [key for key, _ in members if is_same_code(short_id(key)[:9], wanted)]


def _no_member(desk: Desk, name: str) -> NotFound:
    """A village knows most places only from its county's list, which has no devices."""
    if (place := find_place(desk, name)) in desk.listed_places():
        return NotFound(
            say("the devices of {0} are not known here", place),
            hint="try again after the next sync with the county",
            code=PLACE_NOT_HERE,
        )
    return NotFound(say("no member is called {0}", repr(name[:64])), hint="see `p2pmed peers`")


def find_revoked(desk: Desk, text: str) -> bytes:
    """Find a revoked device by its name or key; of namesakes, the one without a successor."""
    name, state = text.strip().casefold(), desk.state()
    named = [
        key for key, row in MEMBER_TABLE.scan(state) if row.revoked and row.name.casefold() == name
    ]
    named = [key for key in named if in_office(state, key) == key] or named
    return named[0] if len(named) == 1 else find_device(desk, text)


def find_working(desk: Desk, text: str) -> bytes:
    """As ``find_device``; a name that a revoked device had too means its replacement."""
    return find_device(desk, text, working_first=True)


def find_any_device(desk: Desk, text: str) -> bytes:
    """As ``find_device``; a whole key is also taken if no log here is that device's."""
    return _whole_key(text) or find_device(desk, text)


def find_successor(desk: Desk, text: str) -> bytes:
    """As ``find_working``; a whole key is also taken if that device has not connected yet."""
    return _whole_key(text) or find_working(desk, text)


def _whole_key(text: str) -> bytes:
    digits = read_hex(text.strip().removeprefix("\\x"))  # as psql shows it
    is_key = len(digits) == 64 and set(digits) <= set("0123456789abcdef")
    return bytes.fromhex(digits) if is_key else b""


def find_reader(desk: Desk, text: str) -> bytes:
    """The encryption key of a member's device."""
    known = member(desk.state(), find_device(desk, text, working_first=True))
    assert known is not None  # it was found among the members
    return known.box_key


def find_place(desk: Desk, text: str) -> str:
    """A facility's place as it is written, or by the name of a device that stands there."""
    wanted = text.strip()
    members = [row for _, row in MEMBER_TABLE.scan(desk.state())]
    named = {row.place for row in members if row.name.casefold() == wanted.casefold()}
    listed = desk.listed_places()
    named |= {at for at, row in listed.items() if row.name.casefold() == wanted.casefold()}
    is_place = wanted in listed or any(row.place == wanted for row in members)
    return wanted if is_place or len(named) != 1 else named.pop()


def open_person(path: Path, passphrase: str) -> PersonKeys:
    """A person's keys. Blocking, and slow on purpose.

    Raises ``Locked`` for another passphrase, ``ConfigError`` for a file that holds none.
    """
    raw = read_named_file(path, KEYSTORE_BYTES_MAX, "person's keys")
    try:
        return PersonKeys.from_secret_bytes(open_keystore(raw, passphrase))
    except INPUT_ERRORS:
        raise ConfigError(
            say("{0} holds no keys of a person", path.name),
            hint="`p2pmed card person FILE` makes them",
        ) from None
