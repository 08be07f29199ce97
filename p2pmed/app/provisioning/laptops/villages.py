"""One mesh for each village: its first laptop founds it, and the others follow that one.

The issuer notes the founder before it sends a credential, so no village gets a second founder.
Each laptop keeps what it was told, and settles whenever it runs
(``node/joining/mesh_settlement.py``).
"""

from __future__ import annotations

import unicodedata
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.errors import ConfigError
from p2pmed.identity.credentials import Role, check_passphrase
from p2pmed.mesh.membership import member
from p2pmed.node.joining.mesh_settlement import NAME_CHARS_MAX, Village
from p2pmed.storage.files import read_file, replace_file
from p2pmed.wire import codec
from p2pmed.wire.text import printable

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

ISSUED: Final = "villages"
"""File of an issuer's home: every ``Village`` that it began."""


def tidy_name(typed: str) -> str:
    """A name as it looked to whoever typed it: keyboards and pasting add invisible characters."""
    words = (printable(word) for word in typed.split())
    return unicodedata.normalize("NFC", " ".join(filter(None, words)))


def place_name(typed: str) -> str:
    """A village's or county's name as one part of a place. Raises ``ConfigError``."""
    name = tidy_name(typed)
    if not 0 < len(name) <= NAME_CHARS_MAX or "/" in name:
        raise ConfigError(
            "choose a village or county, or type its name: at most 64 characters, without /"
        )
    check_passphrase(name, name)
    return name


def known_villages(node: OperatorPort, place: str) -> list[Village]:
    """The villages right below ``place``: begun here, or set up by files and heard of since.

    A ledger that exists counts before a founder who has made none, and may be lost.
    """
    issued = {each.name: each for each in _issued(node.sessions.folder)}
    found: dict[str, Village] = {}
    chains, state = node.inner.core.chains, node.state()
    for ledger, _ in chains.heads():
        founding = chains.founding(ledger)
        for validator in founding.genesis.validators if founding else ():
            row = member(state, validator.node)
            if row is None or not {Role.COUNTY, Role.HOSPITAL}.isdisjoint(row.roles):
                continue
            above, _, name = row.place.rpartition("/")
            if name and above == place:
                if name in issued and issued[name].founder == validator.node:
                    found[name] = issued[name]
                found.setdefault(name, Village(name, validator.node))
    return sorted((issued | found).values(), key=lambda each: each.name)


def note_village(home: Path, village: Village) -> None:
    """Remember a new village's founder, durably."""
    replace_file(home / ISSUED, codec.encode([*_issued(home), village]))


def _issued(home: Path) -> tuple[Village, ...]:
    raw = read_file(home / ISSUED)
    return codec.decode(raw, tuple[Village, ...]) if raw else ()
