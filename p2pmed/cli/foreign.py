"""``p2pmed import card``: SMART Health Cards and EU certificates, checked offline."""

from __future__ import annotations

import argparse
import base64
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.derived_commands import add_function
from p2pmed.cli.session import add_flag, add_home_option, call_node, command, print_answer
from p2pmed.cli.table import read_table
from p2pmed.errors import ConfigError, counted_noun
from p2pmed.sentences import say
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire.saved_text import decode_text_file

FILE_BYTES_MAX: Final = 256 * 1024


def add(commands: Any) -> None:
    """Declare the command."""
    parser = command(
        add_function(commands, read_table()["import"]),
        "card",
        _take,
        "--home clinic-a --issuer jwks.json card.txt --patient 3f2a",
        add_home_option,
    )
    parser.add_argument(
        "card", nargs="+", help="a QR code's text, or a file: QR texts, or a .smart-health-card"
    )
    parser.add_argument(
        "--issuer",
        action="append",
        default=[],
        metavar="FILE",
        required=True,
        help="public keys that are believed: a JWKS, or certificates (PEM or DER); "
        "https://...=FILE for those of one issuer alone",
    )
    parser.add_argument("--revoked", type=Path, metavar="FILE", help="the issuer's revocation list")
    parser.add_argument("--patient", help="whose card it is; without, the card is only shown")
    add_flag(parser, "--same-person", "compared, though the names or birth dates differ")


def _take(parsed: argparse.Namespace) -> int:
    """Read a SMART Health Card or an EU certificate, and keep it for a patient."""
    values = {
        "chunks": [_text(given) for given in parsed.card],
        "issuers": [base64.b64encode(_read(_file(given))).decode() for given in parsed.issuer],
        "issuer_names": [_named(given) for given in parsed.issuer],
        "revoked": _revoked(parsed.revoked),
        "patient": parsed.patient,
        "same_person": parsed.same_person,
    }
    return print_answer(parsed, call_node(parsed, "import.card", values), lines=_shown)


def _text(given: str) -> str:
    """A code that was typed, or the text of a file."""
    is_code = given[:5].lower() == "shc:/" or given[:4].upper() == "HC1:"
    return given if is_code else decode_text_file(_read(Path(given)), given)


def _file(given: str) -> Path:
    """The file in ``https://...=FILE``, or all of it."""
    return Path(given.partition("=")[2] if given.startswith("https://") else given)


def _named(given: str) -> str:
    """The file's name, with the issuer whose keys these are if it was said."""
    issuer = given.partition("=")[0] + "=" if given.startswith("https://") else ""
    return issuer + _file(given).name


def _read(path: Path) -> bytes:
    return read_named_file(path, FILE_BYTES_MAX, "card or key")


def _revoked(path: Path | None) -> list[str]:
    if path is None:
        return []
    try:
        revoked = json.loads(decode_text_file(_read(path), str(path)))
        owner = f"{revoked['kid']}/" if "kid" in revoked else ""
        return [f"{owner}{line}" for line in revoked["rids"]]
    except ValueError, KeyError, TypeError, RecursionError:
        raise ConfigError(
            say("{0}: not a revocation list", path), hint='expected {"rids": [...]}'
        ) from None


def _shown(answer: Mapping[str, Any]) -> list[str]:
    holder = answer["holder"]
    signed = (
        f"signed by {answer['issuer']} ({answer['signer']})"
        if answer["issuer_known"]
        else f"signed with a key of {answer['signer']}; it names {answer['issuer']} as its issuer"
    )
    lines = [
        f"{answer['format']} {signed}",
        f"holder   {holder.get('name') or '?'}  born {holder.get('birth_date') or '?'}",
        *(f"says     {text}" for text in answer["records"]),
    ]
    if answer["expired"]:
        lines.append("expired  what it says stays true; it is no valid pass any more")
    if answer["patient"] and not answer["kept"]:
        lines.append("nothing is new: this card is in the patient's record already")
    elif answer["kept"]:
        lines.append(
            f"kept     {counted_noun(len(answer['kept']), 'record')} "
            f"of patient {answer['patient'][:8]}"
        )
    else:
        lines.append("nothing was kept: compare with the holder, then add --patient")
    return lines
