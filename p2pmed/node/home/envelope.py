"""A sealed envelope: the way back into a home whose passphrase nobody remembers.

The node makes random words and prints them once. On paper, in the county's safe, they open
nothing: they need this very device. On the device they open nothing until somebody reads them out,
which a telephone call can do. They stand for a staff member of their own, and for the home's
passphrase; after use they are worthless, and a new envelope is made.

Rule of this file: nothing new is trusted. The envelope is a staff file (``identity/staff.py``) and
a keystore (``identity/keystore.py``) like others. Implements ``spec/identity.md``,
section 9, clause 6.
"""

from __future__ import annotations

import asyncio
import contextlib
from base64 import b32encode
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.engine import Entropy
from p2pmed.errors import ConfigError, Locked
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.keystore import open_keystore
from p2pmed.identity.staff import make_staff, open_staff
from p2pmed.identity.stretching import CHEAP, USUAL, Cost
from p2pmed.node.access.endings import mark_ended
from p2pmed.node.access.tokens import ended_with
from p2pmed.node.home import staff_files as files
from p2pmed.node.home.setup import check_passphrase, load_keys, seal_secret
from p2pmed.node.home.staff_files import ENVELOPE
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile, lock_home
from p2pmed.wire.typed_codes import read_base32

if TYPE_CHECKING:
    from p2pmed.node.ports import Machine

WORDS_BYTES: Final = 15
"""120 bits: nobody guesses them, and a person reads them out in a minute."""
WORDS_SIGNS: Final = WORDS_BYTES * 8 // 5


async def make_envelope(node: Machine) -> str:
    """New words in the place of older ones. Raises ``Locked`` unless somebody is unlocked."""
    words, sessions = _draw(node.desk.entropy), node.sessions
    if any(each.name == ENVELOPE for each in sessions.staff()):
        await sessions.reset(ENVELOPE, words)
    else:
        await sessions.add(ENVELOPE, words)
    await asyncio.to_thread(_keep_keys, node, ENVELOPE, words)
    return words


async def change_start(node: Machine, passphrase: str) -> None:
    """Another passphrase for the home itself, which starts its node. Raises ``Locked``."""
    node.sessions.must_be_open()
    check_passphrase(passphrase)
    await asyncio.to_thread(_keep_keys, node, HomeFile.KEYSTORE, passphrase)


def first_envelope(home: Path, passphrase: str, *, cheap: bool = False) -> str:
    """The words of a home that was just enrolled and never ran; for its only staff member.

    Raises ``Locked`` for another passphrase, ``ConfigError`` if there are several people.
    """
    entropy = SystemEntropy()
    words = _draw(entropy)
    with lock_home(home):
        keys, pepper = load_keys(home, passphrase), files.pepper_of(home)
        _, raw = files.file_of(home, "")
        opened = open_staff(raw, passphrase, device=keys.node_id, pepper=pepper)
        made = make_staff(
            ENVELOPE,
            words,
            boxes=opened.boxes,
            device=keys.node_id,
            pepper=pepper,
            created_ms=SystemClock().wall_ms(),
            entropy=entropy,
            cost=CHEAP if cheap else USUAL,
        )
        files.keep_staff(home, made)
        replace_file(home / ENVELOPE, seal_secret(keys.to_secret_bytes(), words, cheap))
    return words


def as_printed(typed: str) -> str:
    """The words with their hyphens and capitals, however they were copied from the paper."""
    words = next(read_base32(typed), "")
    return words if len(words.replace("-", "")) == WORDS_SIGNS else typed


def _draw(entropy: Entropy) -> str:
    drawn = b32encode(entropy.token(WORDS_BYTES)).decode("ascii")
    return "-".join(drawn[at : at + 4] for at in range(0, len(drawn), 4))


def _keep_keys(node: Machine, name: str, words: str) -> None:
    """The running node's keys under ``words``, as the home's file ``name``."""
    sealed = seal_secret(node.keys.apart().to_secret_bytes(), words)
    replace_file(node.sessions.folder / name, sealed)


def open_envelope(
    home: Path, words: str, passphrase: str, *, name: str = "", cost: Cost = USUAL
) -> str:
    """Give a stopped home, and its staff member ``name``, a new passphrase; who that was.

    Empty ``name``: the only one beside the envelope. The envelope is used up.
    Raises ``Locked`` for other words, ``ConfigError`` if there is no envelope or no such person,
    or while a node runs.
    """
    with lock_home(home):
        sealed = read_file(home / ENVELOPE)
        if sealed is None:
            raise ConfigError(
                "this home has no envelope",
                hint="restore a backup; without one, treat the device as lost",
            )
        words, secret = _opened(sealed, words)
        keys = DeviceKeys.from_secret_bytes(secret)
        paper, raw = files.file_of(home, ENVELOPE)
        pepper = files.pepper_of(home)
        opened = open_staff(raw, words, device=keys.node_id, pepper=pepper)
        others = [each.name for each, _ in files.every_staff(home) if each.name != ENVELOPE]
        who = name or (others[0] if len(others) == 1 else "" if others else files.DEFAULT_NAME)
        if others and who not in others:
            raise ConfigError(
                "which staff member?", hint=say("add a name to the command: {0}", ", ".join(others))
            )
        # Nobody beside the paper: this very act was cut short before.
        old = files.file_of(home, who)[0] if others else None
        entropy = SystemEntropy()
        made = make_staff(
            who,
            passphrase,
            boxes=opened.boxes,
            device=keys.node_id,
            pepper=pepper,
            created_ms=SystemClock().wall_ms(),
            entropy=entropy,
            cost=cost,
            anonymous=old is None or old.anonymous,
        )
        replace_file(home / HomeFile.KEYSTORE, seal_secret(keys.to_secret_bytes(), passphrase))
        if old is not None:
            files.remove_staff(home, old.person)
            mark_ended(home, ended_with(home, old.person))
        files.keep_staff(home, made)
        files.remove_staff(home, paper.person)
        (home / ENVELOPE).unlink()
    return who


def _opened(sealed: bytes, typed: str) -> tuple[str, bytes]:
    """The words as they were printed, and what they open; ``typed`` is how they came back."""
    readings = list(read_base32(typed))
    signs = len(readings[0].replace("-", "")) if readings else 0
    for words in readings if signs == WORDS_SIGNS else ():
        with contextlib.suppress(Locked):
            return words, open_keystore(sealed, words, exact=True)
    raise Locked(
        "those are not the words of this home's newest envelope",
        hint=say("they have {0} letters and digits; {1} were typed", WORDS_SIGNS, signs)
        if signs != WORDS_SIGNS
        else "let them be read out once more: M or N, S or F, 5 or 9",
    )
