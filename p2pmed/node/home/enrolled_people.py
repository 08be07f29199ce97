"""``people.json``: what a home knows of its people beside their staff files."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from p2pmed.errors import StorageError
from p2pmed.sentences import say
from p2pmed.storage.files import read_file, replace_file
from p2pmed.values import MutableStruct

FILE: Final = "people.json"


class Enrolled(MutableStruct):
    """Each person's key is in hex."""

    key_files: dict[str, str] = msgspec.field(default_factory=dict)
    """Keys that people carry in files of their own, with their owners' names."""
    ended: dict[str, str] = msgspec.field(default_factory=dict)
    """The same, of people who were removed."""
    given: list[str] = msgspec.field(default_factory=list)
    """Staff whose passphrase somebody else chose."""
    updated_ms: int = 0
    """When a home of 0.4.0 or earlier was first opened with this list; 0 if it always had one."""
    from_county: dict[str, str] = msgspec.field(default_factory=dict)
    """In an adopted home: staff who stand for one of the county's, with that person's key."""

    def end(self, key: str) -> None:
        """Let a key file count no more."""
        self.ended[key] = self.key_files.pop(key)


def enrolled_at(home: Path) -> Enrolled:
    """Read the file. Raises ``StorageError``."""
    raw = read_file(home / FILE)
    try:
        return msgspec.json.decode(raw, type=Enrolled) if raw else Enrolled()
    except msgspec.DecodeError:
        raise StorageError(
            say("{0} is damaged", FILE), hint="delete it, and enrol the key files again"
        ) from None


def begin_enrolled(home: Path, *, updated_ms: int = 0) -> None:
    """Write an empty list, unless the home has one."""
    if not (home / FILE).exists():
        replace_file(home / FILE, msgspec.json.encode(Enrolled(updated_ms=updated_ms)))


def keep_enrolled(home: Path, enrolled: Enrolled) -> None:
    """Write the file, if anything has changed."""
    if enrolled != enrolled_at(home):
        replace_file(home / FILE, msgspec.json.encode(enrolled))
