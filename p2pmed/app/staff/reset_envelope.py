"""A sealed envelope: the way back into a home whose passphrase nobody remembers.

The node makes random words and prints them once. On paper, in the county's safe, they open
nothing: they need this very device. On the device they open nothing until somebody reads them out,
which a telephone call can do. They set one person's passphrase, and the one that starts the home;
after use they are worthless. They are no account: nobody signs in with them.

Rule of this file: nothing new is trusted. The envelope is a staff file (``identity/staff.py``) and
a keystore (``identity/keystore.py``) like others. Implements ``spec/identity.md``,
section 9, clause 6.
"""

from __future__ import annotations

import asyncio
import contextlib
from base64 import b32encode
from collections.abc import Collection
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.clock import SystemClock, SystemEntropy
from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.endings import mark_ended
from p2pmed.app.staff.security_log import SecurityEvent, SecurityLog
from p2pmed.app.staff.staff_roles import roles_at
from p2pmed.app.staff.takeover_code import check_any_code, check_code
from p2pmed.app.staff.tokens import ended_with
from p2pmed.engine import Entropy
from p2pmed.errors import ConfigError, Conflict, Locked, StorageError
from p2pmed.functions.roles import NO_ROLE
from p2pmed.identity.key_stretching import CHEAP, USUAL_STRETCH_COST, Cost
from p2pmed.identity.keys import DeviceKeys
from p2pmed.identity.keystore import open_keystore
from p2pmed.identity.staff import StaffFile, make_staff, open_staff, read_staff, with_passphrase
from p2pmed.node.home.device_secret import is_device_secret
from p2pmed.node.home.setup import load_keys, seal_secret
from p2pmed.sentences import say
from p2pmed.storage import staff_files as files
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import HomeFile, lock_home
from p2pmed.storage.staff_files import ENVELOPE
from p2pmed.wire.typed_codes import read_base32

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort
    from p2pmed.node.sessions import Sessions

WORDS_BYTES: Final = 15
"""120 bits: nobody guesses them, and a person reads them out in a minute."""
WORDS_SIGNS: Final = WORDS_BYTES * 8 // 5


async def make_envelope(node: NodePort) -> str:
    """New words in the place of older ones. Raises ``Locked`` unless somebody is unlocked."""
    words, sessions = _draw(node.desk.entropy), node.sessions
    if any(each.name == ENVELOPE for each in sessions._staff()):
        await staff_of(sessions).reset(ENVELOPE, words)
    else:
        await staff_of(sessions).add(ENVELOPE, words)
    await asyncio.to_thread(_keep_keys, node, ENVELOPE, words)
    staff_of(sessions).note(SecurityEvent.ENVELOPE_MADE)
    _update_accounts(node)
    return words


def end_envelope(node: NodePort) -> None:
    """Make the envelope's words worthless, if there are any; *Today* then asks for new ones."""
    sessions = node.sessions
    for file in [each for each in sessions._staff() if each.name == ENVELOPE]:
        (sessions.folder / ENVELOPE).unlink(missing_ok=True)
        files.remove_staff(sessions.folder, file.person)
        staff_of(sessions).note_change(SecurityEvent.ENVELOPE_USED, ENVELOPE)
        _update_accounts(node)


def _update_accounts(node: NodePort) -> None:
    with contextlib.suppress(StorageError):  # a damaged file of roles must not bar the way back
        staff_of(node.sessions).accounts.update()


def only_starts(home: Path) -> bool:
    """Whether a stopped home's envelope sets only the start-up passphrase, and resets nobody."""
    with contextlib.suppress(StorageError):  # as above
        return roles_at(home).get(ENVELOPE) == NO_ROLE
    return False


async def change_start(node: NodePort, passphrase: str) -> None:
    """Another passphrase for the home itself, which starts its node. Raises ``Locked``.

    The default account, if the old one opens it, and the adopted homes get it too.
    """
    sessions = node.sessions
    sessions.must_be_open()
    is_keeper_away = any(
        e.anonymous and e.name not in sessions.signed_in() for e in sessions._staff()
    )
    if is_keeper_away and is_device_secret(node.inner.adoptions.passphrase):
        raise Conflict(
            "the old passphrase would still open the account without a name",
            hint="sign in with that account, or remove it",
        )
    await staff_of(sessions).judge_secret(passphrase)
    await _set_start(node, passphrase)


async def _set_start(node: NodePort, passphrase: str, by: str | None = None) -> None:
    sessions, adoptions = node.sessions, node.inner.adoptions
    await adoptions.make_spares()
    # The keystore comes last: after a power cut the old passphrase still starts the node.
    await _change_default(node, adoptions.passphrase, passphrase)
    await asyncio.to_thread(_keep_keys, node, HomeFile.KEYSTORE, passphrase)
    await adoptions.follow(passphrase)
    staff_of(sessions).note_change(
        SecurityEvent.SECRET_CHANGED, files.DEFAULT_NAME, "start-up passphrase", by=by
    )


async def _change_default(node: NodePort, old: str, new: str) -> None:
    home = node.sessions.folder
    for file, raw in [each for each in files.every_staff(home) if each[0].anonymous]:
        here = [e for e in node.sessions._everybody() if e.begun.person == file.person]
        if here and is_device_secret(old):  # a service does not know the old passphrase
            await staff_of(node.sessions).set_passphrase(here[0], new)
            continue
        pepper = files.pepper_of(home)
        try:
            opened = await asyncio.to_thread(open_staff, raw, old, device=node.key, pepper=pepper)
        except Locked:  # it has a passphrase of its own
            continue
        if here:
            await staff_of(node.sessions).set_passphrase(here[0], new)
            continue
        made = await asyncio.to_thread(
            with_passphrase,
            raw,
            new,
            opened,
            pepper=pepper,
            entropy=SystemEntropy(),
            cost=USUAL_STRETCH_COST,
        )
        files.keep_staff(home, made)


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
            cost=CHEAP if cheap else USUAL_STRETCH_COST,
        )
        files.keep_staff(home, made)
        replace_file(home / ENVELOPE, seal_secret(keys.to_secret_bytes(), words, cheap))
    return words


def _draw(entropy: Entropy) -> str:
    drawn = b32encode(entropy.token(WORDS_BYTES)).decode("ascii")
    return "-".join(drawn[at : at + 4] for at in range(0, len(drawn), 4))


def _keep_keys(node: NodePort, name: str, passphrase: str) -> None:
    """The running node's keys under ``passphrase``, as the home's file ``name``."""
    sealed = seal_secret(node.keys.apart().to_secret_bytes(), passphrase)
    replace_file(node.sessions.folder / name, sealed)


def open_envelope(
    home: Path, secret: str, passphrase: str, *, name: str = "", cost: Cost = USUAL_STRETCH_COST
) -> str:
    """Give a stopped home, and its staff member ``name``, a new passphrase; who that was.

    Empty ``name``: the only one beside the envelope. The envelope is used up. If it
    ``only_starts`` the home, the answer is empty, and it stays valid for ``use_envelope``.
    Raises ``Locked`` for other words, ``ConfigError`` if there is no envelope or no such person,
    or while a node runs.
    """
    with lock_home(home):
        secret, keys = _unsealed(home, secret)
        made = None if only_starts(home) else _new_file(home, secret, keys, passphrase, name, cost)
        replace_file(home / HomeFile.KEYSTORE, seal_secret(keys.to_secret_bytes(), passphrase))
        log = SecurityLog(home, lambda: keys.signing_seed, SystemClock().wall_ms)
        if made is None:
            log.note(SecurityEvent.SECRET_CHANGED, ENVELOPE, "start-up passphrase")
            return ""
        who, old = _use_up(home, made)
        if old is not None:
            mark_ended(home, ended_with(home, old.person))
        log.note(SecurityEvent.ENVELOPE_USED, about=who)
    return who


async def use_envelope(
    node: NodePort, secret: str, passphrase: str, name: str, *, start: bool = False, code: str = ""
) -> None:
    """Give ``name`` a new passphrase at a running node; the envelope is used up.

    An administrator of the clinic who has no account here gets one with her take-over ``code``.
    Where a former administrator may know the words, any use needs an administrator's code.
    With ``start`` the passphrase starts the node too. Raises as ``open_envelope``, and ``Denied``.
    """
    sessions = node.sessions
    coming = _check_code(sessions, name, code)
    await staff_of(sessions).judge_secret(passphrase, name, field="passphrase")
    try:
        async with staff_of(sessions).guesses.passphrase(
            ENVELOPE
        ):  # one at a time, so they work once
            secret, keys = await asyncio.to_thread(_unsealed, sessions.folder, secret)
            made = await asyncio.to_thread(
                _new_file,
                sessions.folder,
                secret,
                keys,
                passphrase,
                name,
                USUAL_STRETCH_COST,
                coming,
            )
            if start:  # first, so that a power cut leaves the envelope valid
                await _set_start(node, passphrase, ENVELOPE)
            who, old = _use_up(sessions.folder, made)
    except Locked:
        staff_of(sessions).note(SecurityEvent.SIGN_IN_FAILED, who=ENVELOPE)
        raise
    if code:
        staff_of(sessions).accounts.renew_secret()
    _update_accounts(node)
    staff_of(sessions).note_change(SecurityEvent.ENVELOPE_USED, who, by=ENVELOPE)
    if old is not None:
        await staff_of(sessions).end_former_keys(old)


def _check_code(sessions: Sessions, name: str, code: str) -> list[str]:
    """Raise unless ``code`` allows this use; return the administrator who gets a new account."""
    accounts = staff_of(sessions).accounts
    needs_code = accounts.envelope_needs_code()
    is_new = name not in (each.name for each in sessions._staff() if each.name != ENVELOPE)
    if is_new and (needs_code or name in accounts.administrators_elsewhere()):
        return [check_code(sessions, name, code)]
    if needs_code:
        check_any_code(sessions, code)
    return []


def _unsealed(home: Path, typed: str) -> tuple[str, DeviceKeys]:
    """The envelope's words as they were printed, and the device's keys that they open."""
    sealed = read_file(home / ENVELOPE)
    if sealed is None:
        raise ConfigError(
            "this home has no envelope",
            hint="restore a backup; if there is none, report this computer as lost",
        )
    words, secret = _opened(sealed, typed)
    return words, DeviceKeys.from_secret_bytes(secret)


def _new_file(
    home: Path,
    secret: str,
    keys: DeviceKeys,
    passphrase: str,
    name: str,
    cost: Cost,
    coming: Collection[str] = (),
) -> bytes:
    """A staff file with new keys for the person; nothing is written."""
    _, raw = files.file_of(home, ENVELOPE)
    pepper = files.pepper_of(home)
    opened = open_staff(raw, secret, device=keys.node_id, pepper=pepper)
    others = {each.name: each for each, _ in files.every_staff(home) if each.name != ENVELOPE}
    # Nobody beside the paper: an earlier version was cut short in this very act.
    who = name or (next(iter(others)) if len(others) == 1 else "" if others else files.DEFAULT_NAME)
    if others and who not in (*others, *coming):
        raise ConfigError(
            "which staff member?", hint=say("add a name to the command: {0}", ", ".join(others))
        )
    return make_staff(
        who,
        passphrase,
        boxes=opened.boxes,
        device=keys.node_id,
        pepper=pepper,
        created_ms=SystemClock().wall_ms(),
        entropy=SystemEntropy(),
        cost=cost,
        anonymous=others[who].anonymous if who in others else who not in coming,
    )


def _use_up(home: Path, made: bytes) -> tuple[str, StaffFile | None]:
    """Store the new staff file and delete the envelope; the person's name and former file."""
    who, known = read_staff(made).name, {each.name: each for each, _ in files.every_staff(home)}
    if old := known.get(who):
        files.remove_staff(home, old.person)
    files.keep_staff(home, made)
    files.remove_staff(home, known[ENVELOPE].person)
    (home / ENVELOPE).unlink()
    return who, old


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
