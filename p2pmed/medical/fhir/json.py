"""JSON read strictly: one value per key, no NaN, every number as it was written.

Rule of this file: bytes in, bytes or plain values out; whatever is not exactly JSON (RFC 8259,
UTF-8, without a byte order mark) is refused with a sentence that names the place and never the
contents. Implements ``spec/records.md``, clause 30 (the canonical form).

What it does not do: know FHIR; that is ``fhir.py``.
"""

from __future__ import annotations

import json
import math
import re
import zlib
from decimal import Decimal, InvalidOperation
from itertools import chain
from json.encoder import encode_basestring
from typing import Any, Final, NoReturn

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.sentences import say

_GZIP_WBITS: Final = 31
DIGITS_MAX: Final = 400
"""Of a number that is calculated with, written without an exponent; every float has fewer."""
DEPTH_MAX: Final = 900
"""Of objects and lists in each other. Python's parsers stop only at the end of the stack."""
_PACKED: Final = (
    (b"\x1f\x8b", "it is packed: name it .json.gz"),
    (b"PK\x03\x04", "it is a ZIP file: name it .zip"),
    (b"BZh", "it is packed: unpack it first"),
    (b"\xfd7zXZ", "it is packed: unpack it first"),
)
"""How files begin that were packed, and what to do with them."""
_OTHERS: Final = (
    ("ustar", "it is a TAR file: unpack it first"),
    ("MSH|", "it is HL7 version 2: ask for FHIR R4 as JSON"),
)
_WEB_PAGE: Final = "it is a web page, perhaps the server's refusal: download the file again"


class JsonNumber(str):
    """A JSON number as it was written: 6.50 is not 6.5."""

    __slots__ = ()


def decimal_of(value: object) -> Decimal | None:
    """The value of a number; ``None`` if it is none, or has more than ``DIGITS_MAX`` digits.

    ``1e-999999999`` is valid JSON of twelve characters, and a fraction of a billion digits.
    """
    text = str(value)
    try:
        number = Decimal(text) if len(text) <= DIGITS_MAX else None
    except InvalidOperation:
        return None
    if number is None or not number.is_finite() or abs(number.adjusted()) > DIGITS_MAX:
        return None
    return number


class _TwiceError(ValueError):
    """A key stands twice in one object."""


def _once(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members = dict(pairs)
    if len(members) != len(pairs):
        raise _TwiceError
    return members


def _refuse_constant(_: str) -> NoReturn:
    raise ValueError


_STRICT: Final = json.JSONDecoder(
    object_pairs_hook=_once,
    parse_int=JsonNumber,
    parse_float=JsonNumber,
    parse_constant=_refuse_constant,
)
_LENIENT: Final = json.JSONDecoder(
    parse_int=JsonNumber, parse_float=JsonNumber, parse_constant=_refuse_constant
)
_encode: Final = msgspec.json.Encoder(enc_hook=len).encode


def parse_json(text: str | bytes, path: str) -> Any:
    """The value that ``text`` spells, numbers as ``JsonNumber``.

    Raises ``InvalidTransaction``, naming ``path``, if it is not JSON, or a key stands twice.
    """
    try:
        return _STRICT.decode(text if isinstance(text, str) else text.decode("utf-8"))
    except _TwiceError:
        raise InvalidTransaction(say("{0}: a key stands twice in one object", path)) from None
    except RecursionError:
        raise InvalidTransaction(say("{0}: nested too deep", path)) from None
    except ValueError:
        raise no_json(text, path) from None


def decode_json_as[T](raw: bytes | msgspec.Raw, kind: type[T], path: str) -> T:
    """``raw`` as ``kind``, what ``kind`` does not name left aside.

    Raises ``InvalidTransaction`` that names the field under ``path``.
    """
    try:
        return msgspec.json.decode(raw, type=kind)
    except msgspec.ValidationError as error:
        raise _named(str(error), path) from None
    except RecursionError:
        raise InvalidTransaction(say("{0}: nested too deep", path or "document")) from None
    except msgspec.DecodeError, UnicodeDecodeError:
        raise no_json(bytes(raw), path or "document") from None


def must_be_shallow(raw: bytes, path: str) -> None:
    """Raises ``InvalidTransaction`` for JSON that is nested deeper than ``DEPTH_MAX``."""
    if raw.count(b"{") + raw.count(b"[") <= DEPTH_MAX:
        return
    level = [parse_json(raw, path)]
    for _ in range(DEPTH_MAX):
        inner = chain.from_iterable(e.values() if isinstance(e, dict) else e for e in level)
        if not (level := [each for each in inner if isinstance(each, dict | list)]):
            return
    raise InvalidTransaction(say("{0}: nested too deep", path))


def no_json(text: str | bytes, path: str) -> InvalidTransaction:
    """Where it ceases to be JSON, and what it may be instead."""
    line, hint = 0, ""
    try:
        json.loads(text if isinstance(text, str) else text.decode("utf-8"))
    except json.JSONDecodeError as error:
        line = error.lineno
        if error.doc.lstrip()[:1] == "<":
            page = "<html" in error.doc[:1_000].lower()
            hint = _WEB_PAGE if page else "XML is not taken: convert it to JSON"
        hint = next((says for mark, says in _OTHERS if mark in error.doc[:300]), hint)
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        hint = next(
            (says for magic, says in _PACKED if error.object.startswith(magic)),
            "save the file as UTF-8",
        )
    except RecursionError, ValueError:
        pass
    where = f" (line {line})" if line else ""
    return InvalidTransaction(say("{0}: not JSON in UTF-8{1}", path, where), hint=hint)


def canonical_json(raw: bytes) -> bytes:
    """The one spelling of a JSON document: keys sorted, no space, numbers as written.

    Two documents are equal when their canonical forms are. Raises ``InvalidTransaction``.
    """
    return encode_json(parse_json(raw, "document"))


def encode_json(value: Any) -> bytes:
    """The one spelling of a value as ``parse_json`` reads it. Raises ``InvalidTransaction``."""
    written: list[str] = []
    try:
        _write(value, written)
        return "".join(written).encode("utf-8")
    except RecursionError:
        raise InvalidTransaction.of("document", "nested too deep") from None
    except UnicodeEncodeError:
        raise InvalidTransaction.of("document", "half of a surrogate pair") from None


def _write(value: Any, written: list[str]) -> None:
    if isinstance(value, JsonNumber):
        written.append(value)
    elif isinstance(value, str):
        written.append(encode_basestring(value))
    elif isinstance(value, dict):
        mark = "{"
        for key in sorted(value):
            written += (mark, encode_basestring(key), ":")
            _write(value[key], written)
            mark = ","
        written.append("}" if value else "{}")
    elif isinstance(value, list):
        mark = "["
        for item in value:
            written.append(mark)
            _write(item, written)
            mark = ","
        written.append("]" if value else "[]")
    elif value is None or isinstance(value, bool):
        written.append("null" if value is None else "true" if value else "false")
    elif isinstance(value, int) or (isinstance(value, float) and math.isfinite(value)):
        written.append(json.dumps(value))
    else:
        raise InvalidTransaction.of("document", "not JSON")


def gunzip_bounded(raw: bytes, limit: int) -> bytes:
    """The contents of a gzip file (RFC 1952), at most ``limit`` bytes.

    Raises ``InvalidTransaction`` if it is no gzip file, cut short, damaged, or too long.
    """
    contents: list[bytes] = []
    space = limit
    while raw:
        stream = zlib.decompressobj(_GZIP_WBITS)
        try:
            piece = stream.decompress(raw, space + 1)
        except zlib.error:
            raise InvalidTransaction("not a gzip file, or a damaged one") from None
        if len(piece) > space:
            raise InvalidTransaction(
                say("a gzip file that unpacks to more than {0} bytes", limit),
                hint="split it into smaller bundles",
            )
        if not stream.eof:
            raise InvalidTransaction("the gzip file is cut short", hint="copy it again")
        contents.append(piece)
        space -= len(piece)
        raw = stream.unused_data
    if not contents:
        raise InvalidTransaction("the gzip file is empty", hint="copy it again")
    return b"".join(contents)


_KINDS: Final = {
    "array": "a list",
    "bool": "true or false",
    "float": "a number",
    "int": "a whole number",
    "null": "nothing",
    "object": "an object",
    "str": "a text",
}
_MISTAKEN: Final = re.compile(r"Expected `?(\w+)`?, got `?(\w+)`?")


def in_words(complaint: str) -> tuple[str, str]:
    """What msgspec says of a value of the wrong kind, for the file's author, and what to do."""
    found = _MISTAKEN.match(complaint)
    if found is None:
        return complaint, ""
    wanted, got = found.groups()
    is_quoted = wanted in ("float", "int") and got == "str"
    hint = "write it with a point and without quotation marks, such as 7.2" if is_quoted else ""
    return f"expected {_KINDS.get(wanted, wanted)}, got {_KINDS.get(got, got)}", hint


def _named(complaint: str, path: str) -> InvalidTransaction:
    """msgspec's complaint with its place in front: ``entry[3].fullUrl: expected a text``..."""
    what, _, at = complaint.replace("`", "").partition(" - at ")
    at = at.removeprefix("$").removeprefix(".")
    if what.startswith("Object missing required field "):
        at = ".".join(filter(None, (at, what.rpartition(" ")[2])))
        what = "missing"
    if what.startswith("Invalid "):
        what = "an invalid value"
    what, _ = in_words(what)
    place = ".".join(filter(None, (path, at))).replace(".[", "[") or "document"
    return InvalidTransaction(say("{0}: {1}", place, what[:1].lower() + what[1:]), field=place)


def json_members_of(raw: bytes) -> dict[str, Any]:
    """The members of a stored resource, numbers as they were written; none if it is no object."""
    try:
        members = _without_repeated_keys(raw) or parse_json(raw, "record")
    except InvalidTransaction:
        return {}
    return members if isinstance(members, dict) else {}


def _without_repeated_keys(raw: bytes) -> Any:
    """``parse_json`` without a call for each object; ``None`` where only that can tell.

    A key that stands twice is dropped with its colon, so the value is then spelled with fewer.
    """
    if b"\\u003" in raw:  # a colon that is escaped would make up for it
        return None
    try:
        value, end = _LENIENT.raw_decode(text := raw.decode("utf-8").strip(" \t\r\n"))
        return value if end == len(text) and _encode(value).count(b":") == raw.count(b":") else None
    except ValueError, RecursionError:
        return None


def json_objects(value: Any) -> list[dict[str, Any]]:
    """The objects of an array; none of anything else."""
    return [each for each in value if isinstance(each, dict)] if isinstance(value, list) else []


def as_objects(value: Any, path: str) -> list[dict[str, Any]]:
    """An array of objects. Raises ``InvalidTransaction`` that names what is none."""
    if not isinstance(value, list):
        raise InvalidTransaction(say("{0}: expected a list", path))
    for index, item in enumerate(value):
        if not isinstance(item, dict):
            raise InvalidTransaction(say("{0}[{1}]: expected an object", path, index))
    return value


def as_text(value: Any, path: str) -> str:
    """A text. Raises ``InvalidTransaction`` for anything else: a ``JsonNumber`` is none."""
    if type(value) is not str:
        raise InvalidTransaction(say("{0}: expected a text", path))
    return value


def refuse_empty(value: Any, path: str) -> None:
    """Find the object that has no member, if it is not within a text."""
    if value == {}:
        raise InvalidTransaction(say("{0}: an empty object", path))
    members = value.items() if isinstance(value, dict) else ()
    for name, member in members:
        refuse_empty(member, f"{path}.{name}" if path else name)
    for index, item in enumerate(value if isinstance(value, list) else ()):
        refuse_empty(item, f"{path}[{index}]")
