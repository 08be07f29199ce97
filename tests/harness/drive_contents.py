"""What a file on a drive shows to its carrier, and to those who have some devices' keys."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path
from typing import Any

from p2pmed.app.drives import parts, signed_file
from p2pmed.app.drives.addressees import own_seeds
from p2pmed.app.drives.encrypted_files import decrypt
from p2pmed.errors import DecodeError
from p2pmed.replica.transfer.bundle import BundleReader
from p2pmed.wire import codec


def shown_by(file: Path, *nodes: Any) -> bytes:
    """The bytes of a file, and all that each of these nodes can decrypt of it."""
    raw = file.read_bytes()
    shown = [raw]
    for node in nodes:
        with suppress(DecodeError):  # it is torn, or of another network
            if file.suffix == ".bundle":
                shown += map(codec.encode, BundleReader(None, seeds=own_seeds(node)).feed(raw))
            elif file.suffix == parts.SUFFIX:
                contents = signed_file.opened(node, parts.DOMAIN, raw).contents
                shown.append(codec.encode(parts._decode(node, contents)))
            else:
                shown.append(decrypt(node, raw) or b"")
    return b"".join(shown)


def shown_on(drive: Path, *nodes: Any) -> bytes:
    """The same of all files on a drive."""
    return b"".join(shown_by(file, *nodes) for file in drive.iterdir())
