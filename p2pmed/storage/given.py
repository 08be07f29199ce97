"""Files that people name: read whole, and never longer than what they hold can be."""

from __future__ import annotations

from pathlib import Path

from p2pmed.errors import ConfigError


def read_given(path: Path, bytes_max: int, what: str, hint: str = "") -> bytes:
    """All bytes of a file that somebody named. Raises ``OSError``; ``ConfigError`` if it is longer
    than any ``what``.
    """
    with path.open("rb") as file:
        content = file.read(bytes_max + 1)
    if len(content) > bytes_max:
        raise ConfigError(f"{path} is longer than any {what}", hint=hint)
    return content


def local_path(desk: object, text: str) -> Path:
    """For ``Says.find``: a file on this machine."""
    return Path(text)
