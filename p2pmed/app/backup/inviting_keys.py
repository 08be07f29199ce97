"""What a network's first home invites with, in a backup: its root key and its open invitations.

They are encrypted with the home's passphrase already. A home without one keeps them out of its
backups, since whoever found the drive could enrol any device. They are a row of text, which
earlier releases pass over. Blocking.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from p2pmed.errors import StorageError
from p2pmed.node.home.setup import AUTHORITY_FILE, MANIFEST_FILE, RETIRED_FILE, SUCCESSOR_FILE
from p2pmed.node.joining.invitations import OPEN, OPEN_1, ROOT
from p2pmed.storage.files import make_folder, open_passphrase, read_file, replace_file

ROW: Final = "inviting"
_OF_ROOT: Final = (AUTHORITY_FILE, MANIFEST_FILE, RETIRED_FILE, SUCCESSOR_FILE)
_FILES: Final = (OPEN, OPEN_1, *(f"{ROOT}/{name}" for name in _OF_ROOT))


def is_root_left_out(home: Path) -> bool:
    """Whether the home has a root key that no backup takes."""
    return bool(open_passphrase(home)) and (home / ROOT / AUTHORITY_FILE).exists()


def pack_inviting_keys(home: Path) -> dict[str, str]:
    """The row for a backup, if there is anything for it."""
    if open_passphrase(home):
        return {}
    found = {name: read_file(home / name) for name in _FILES if (home / name).is_file()}
    return {ROW: msgspec.json.encode(found).decode()} if found else {}


def unpack_inviting_keys(home: Path, text: str) -> None:
    """Write a backup's root key and invitations into a restored home. Raises ``StorageError``."""
    try:
        found = msgspec.json.decode(text or "{}", type=dict[str, bytes])
    except msgspec.DecodeError as error:
        raise StorageError("the database is damaged") from error
    for name in filter(found.__contains__, _FILES):
        if not (home / name).parent.is_dir():
            make_folder((home / name).parent)
        replace_file(home / name, found[name])
