"""Codes that are scanned, and written on paper: cards, summaries, PINs typed unseen.

A code's text is read from a file or, with ``-``, from standard input, where a scanner types it:
never from the command line, which every user of the machine can see. It is written as a QR code
by the name of the file: ``.svg``, ``.png``, ``.txt`` (the bare text), or ``-``: on the terminal.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Sequence
from io import BytesIO
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.session import can_type, type_secret
from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.storage.new_file import write_new_file
from p2pmed.wire.saved_text import decode_text_file

__all__ = [
    "add_card",
    "ask_pin",
    "card_values",
    "check_label",
    "check_output",
    "read_code",
    "write_code",
]

PIN_VARIABLE: Final = "P2PMED_PIN"
TEXT_CHARS_MAX: Final = 2_000
ENDINGS: Final = (".svg", ".png", ".txt")
MODULE_PIXELS: Final = 8
"""A printed module of about half a millimetre: cheap cameras read it."""


def add_card(parser: argparse.ArgumentParser, name: str = "card", *, needed: bool = False) -> None:
    """``--card`` and ``--card-pin``: the patient's card on the table, or ``--guardian-card``."""
    whose, pin = name.replace("_", " "), f"{name.removesuffix('_card')}-pin"
    parser.add_argument(
        f"--{name.replace('_', '-')}",
        type=Path,
        required=needed,
        metavar="FILE",
        help=f"the {whose}'s scanned text, or - to scan it now",
    )
    parser.add_argument(f"--{pin}", action="store_true", help=f"ask for the {whose}'s PIN")


def card_values(parsed: argparse.Namespace, name: str = "card") -> dict[str, Any]:
    """The card that was given, for an operation; nothing if none was."""
    file, pin = getattr(parsed, name), f"{name.removesuffix('_card')}_pin"
    if file is None:
        return {}
    question = f"the {name.replace('_', ' ')}'s PIN: "
    requested = ask_pin(question, what="PIN") if getattr(parsed, pin) else ""
    return {name: read_code(file), pin: requested}


def read_code(path: Path) -> str:
    """A code that was scanned or copied, from a file or standard input. Raises ``ConfigError``."""
    if str(path) == "-":
        text = sys.stdin.readline(TEXT_CHARS_MAX + 1)
    else:
        with path.open("rb") as file:
            text = decode_text_file(file.read(2 * TEXT_CHARS_MAX + 2), str(path))
    if len(text) > TEXT_CHARS_MAX:
        raise ConfigError("that is longer than any code", hint="scan or copy it again")
    return text.strip("\r\n\t ")


def ask_pin(question: str, *, new: bool = False, what: str = "passphrase") -> str:
    """A PIN or passphrase from the environment or the terminal: typed twice if it is ``new``."""
    from_environment = os.environ.get(PIN_VARIABLE)
    if from_environment is not None:
        return from_environment
    if not can_type():
        raise ConfigError(
            say("a {0} is needed", what), hint=say("set {0}, or use a terminal", PIN_VARIABLE)
        )
    return type_secret(question, twice=new)


def check_output(*paths: Path | None) -> None:
    """Raises ``ConfigError`` unless a code can be written there: asked before one is made."""
    for path in paths:
        if path is None or str(path) == "-":
            continue
        if path.suffix not in ENDINGS:
            raise ConfigError(say("{0}: a name in .svg, .png or .txt is needed, or -", path))
        if path.exists():
            raise ConfigError(say("{0} is there already", path), hint="name another file")
        if not path.parent.is_dir():
            raise ConfigError(say("{0} is no folder", path.parent))


def check_label(path: Path | None, label: Sequence[str]) -> None:
    """Raises ``ConfigError`` if ``label`` cannot stand in the picture: asked before one is made."""
    if label and path is not None and path.suffix == ".png":
        from p2pmed.medical.runtime.printing.labels import labelled_png

        labelled_png("P2P", label)


def write_code(path: Path, text: str, label: Sequence[str] = ()) -> None:
    """``text`` as a QR code, readable by this user only; a picture has ``label`` beneath."""
    import segno

    picture = b""
    if label and path.suffix in (".svg", ".png"):
        from p2pmed.medical.runtime.printing.labels import labelled_png, labelled_svg

        picture = (labelled_svg if path.suffix == ".svg" else labelled_png)(text, label)
    code = segno.make_qr(text, error="m")
    if str(path) == "-":
        code.terminal(compact=True)
        return
    if path.suffix == ".txt":
        picture = text.encode() + b"\n"
    elif not picture:
        code.save(drawn := BytesIO(), kind=path.suffix[1:], scale=MODULE_PIXELS)
        picture = drawn.getvalue()
    write_new_file(path, picture)
