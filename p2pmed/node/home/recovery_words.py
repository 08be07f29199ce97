"""Recovery words: the paper with which a new device reads what a lost one could.

Records come back from the peers that hold them, sealed. Their keys are wrapped to the lost device's
box secret, which was nowhere else. So the words *are* that secret, spelled for a person: no server,
no custodian and no transaction is needed, and homes that were enrolled long ago have them too.

On the new device they become one of the box secrets in the staff's files (``identity/staff.py``).
Records open at once, and the county names it the lost one's successor (``mesh/successors.py``).
Old keys stay wrapped to the lost device, so the new one's words go on with those that it took over.

Rule of this file: the words are shown for a staff member's passphrase, and kept nowhere.
The home remembers only that they were told, and of which device. Implements
``spec/identity.md``, section 9, clause 7.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

from p2pmed.errors import ConfigError, Locked, NotFound
from p2pmed.identity.sealing import box_public, public_key_id
from p2pmed.identity.staff import BOXES_MAX, OpenedStaff, open_staff, with_boxes
from p2pmed.node.home.setup import device_of
from p2pmed.storage import staff_files as files
from p2pmed.storage.files import read_file, replace_file
from p2pmed.storage.home import lock_home
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.typed_codes import encode_crockford, read_crockford

SHOWN_MARK: Final = "recovery"
"""File of the home: the device whose words were told."""
TAKEN_OVER: Final = "taken-over"
"""File of the home: the box ids (16 bytes each) of the devices whose words were last entered."""
CHECK_BYTES: Final = 3
"""A slip of the pen passes once in sixteen million."""
_SECRET_BYTES: Final = 32 + CHECK_BYTES


def encode_recovery_words(secret: bytes) -> str:
    """A box secret (32 bytes) in fourteen groups of four."""
    return encode_crockford(secret + _check(secret))


def read_words(text: str) -> bytes:
    """Decode a device's own secret from its recovery words, however they are formatted.

    Raises ``ConfigError``.
    """
    return read_secrets(text)[0]


def read_secrets(text: str) -> list[bytes]:
    """Decode a paper recovery code into the secret keys of a device and of those it replaced.

    The device's own comes first.
    Raises ``ConfigError``.
    """
    hint = "compare each group of four letters and digits with the paper, and type all of them"
    raw = read_crockford(text)
    secrets = [raw[at : at + 32] for at in range(0, len(raw), _SECRET_BYTES)]
    if not raw or raw != b"".join(each + _check(each) for each in secrets if len(each) == 32):
        raise ConfigError("those are not valid recovery words", hint=hint, field="recovery_words")
    return secrets


def show_recovery_words(home: Path, passphrase: str, *, name: str = "") -> str:
    """The words of the device at ``home``, which may be running, for its staff member ``name``.

    Takes 0.1 s. Raises ``Locked`` for another passphrase, ``ConfigError`` if the home is not
    enrolled or has several people and none is named.
    """
    opened, device = _opened(home, passphrase, name), device_of(home)
    replace_file(home / SHOWN_MARK, device)
    return "-".join(
        map(encode_recovery_words, opened.boxes[: BOXES_MAX - 1])
    )  # its successor has one too


def unshown_recovery_words(home: Path, passphrase: str) -> str:
    """The words, if nobody was told them yet and ``passphrase`` is the default user's."""
    if were_words_shown(home, device_of(home)):
        return ""
    try:
        return show_recovery_words(home, passphrase, name=files.DEFAULT_NAME)
    except Locked, NotFound:
        return ""


def were_words_shown(home: Path, device: bytes) -> bool:
    """Whether somebody was told the words of ``device`` (its public key), whose home it is."""
    return read_file(home / SHOWN_MARK) == device


def take_over(home: Path, words: str, passphrase: str, *, name: str = "") -> bytes:
    """Let the stopped device at ``home`` read what the lost one could; the lost one's box key.

    Raises ``ConfigError`` (other words, a running node, too many lost devices) or ``Locked``.
    """
    secrets = read_secrets(words)
    with lock_home(home):
        opened, device = _opened(home, passphrase, name), device_of(home)
        if (boxes := (*dict.fromkeys((*opened.boxes, *secrets)),)) != (*opened.boxes,):
            for _, raw in list(files.every_staff(home)):
                files.keep_staff(home, with_boxes(raw, boxes, device))
            (home / SHOWN_MARK).unlink(missing_ok=True)  # a paper of this device lacks them
            replace_file(home / TAKEN_OVER, b"".join(public_key_id(box_public(e)) for e in secrets))
    return box_public(secrets[0])


def taken_over(home: Path) -> list[bytes]:
    """The box ids of the devices whose recovery words were last entered here."""
    raw = read_file(home / TAKEN_OVER) or b""
    return [raw[at : at + 16] for at in range(0, len(raw), 16)]


def _opened(home: Path, passphrase: str, name: str) -> OpenedStaff:
    _, raw = files.file_of(home, name)
    return open_staff(raw, passphrase, device=device_of(home), pepper=files.pepper_of(home))


def _check(secret: bytes) -> bytes:
    return labelled_digest("recovery words", secret)[:CHECK_BYTES]
