"""Strict deterministic CBOR: one spelling per value (RFC 8949, section 4.2.1).

Allowed: integers of 64 bits, byte strings, NFC text, booleans, null, arrays, and maps whose
keys are text. No float, no tag, no indefinite length, no duplicate key, bounded depth.
Keys of a map sort length-first, which for text keys under 24 bytes equals the bytewise
order of RFC 8949.

``decode`` accepts exactly one spelling. Without maps the deterministic spelling is the only one
that is as short as can be, so lengths are compared; all else is encoded again and compared.
It is done by cbor2, whose permissive defaults are all switched off here; built-in tags are
refused before they can build anything.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, NoReturn

import cbor2

from p2pmed.errors import DecodeError, InvalidTransaction
from p2pmed.limits import CBOR_DEPTH_MAX, CBOR_KEYS_MAX, FRAME_BYTES_MAX
from p2pmed.wire.text import is_composed, nfc_text

Value = Any
"""An integer, bytes, text, boolean, ``None``, or a list or text-keyed dict of such values."""

FOREIGN_BYTES_MAX = 1024 * 1024
"""A document in a format of others; read whole, never kept as it is."""

_NOT_COMPOSED = "text that is not NFC"
_RETYPE = "type words with accents on the keyboard instead of copying them from a file or its name"
_INT_MIN, _INT_MAX = -(2**63), 2**63 - 1
_HEAD_BYTES: Final = (2,) * 9 + (3,) * 8 + (5,) * 16 + (9,) * 32
"""Of the head of an item whose number or length is 24 or more, by the bits that this has."""
_NO_BOUND: Final = -(2**62)
"""No sum of lengths makes up for it."""
_CONTROL: Final = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]")
"""Control, direction and surrogate characters; line feed and tab are text."""


def _refuse_tag(*_: object) -> NoReturn:
    raise DecodeError("a CBOR tag where none is allowed")


class _EveryTag(Mapping[int, Callable[..., Any]]):
    """Claims to decode every tag, the built-in ones too, and refuses each."""

    def __getitem__(self, number: int) -> Callable[..., Any]:
        return _refuse_tag

    def __len__(self) -> int:
        return 1

    def __iter__(self) -> Iterator[int]:
        return iter((0,))


_EVERY_TAG = _EveryTag()


class _DatesAsWritten(_EveryTag):
    """Lets the tags of dates (RFC 8949, section 3.4) pass without building anything."""

    def __getitem__(self, number: int) -> Callable[..., Any]:
        if number in (0, 1):
            return lambda value, *_: value
        return _refuse_tag


_DATES_AS_WRITTEN = _DatesAsWritten()


def _text_fault(text: str) -> str:
    if text.isascii():
        return "a control character" if not text.isprintable() and _CONTROL.search(text) else ""
    if not is_composed(text):
        return _NOT_COMPOSED
    return "a control or direction character" if _CONTROL.search(text) else ""


def _new_text_fault(text: str) -> str:
    return _text_fault(text) if text.isascii() or text == nfc_text(text) else _NOT_COMPOSED


def encode(value: Value, text_fault: Callable[[str], str] = _text_fault) -> bytes:
    """The one spelling of ``value``.

    Raises ``InvalidTransaction`` for a value outside the allowed set.
    """
    fault = _fault(value, CBOR_DEPTH_MAX, text_fault)
    if fault:
        hint = _RETYPE if fault == _NOT_COMPOSED else ""
        raise InvalidTransaction(f"cannot be encoded: {fault}", hint=hint)
    return cbor2.dumps(value, canonical=True)


def encode_new(value: Value) -> bytes:
    """As ``encode``, for what is signed here and now: its text is in Unicode 16.0's NFC.

    What is read may be older (see ``is_composed``), and is spelled again as it came.
    """
    return encode(value, _new_text_fault)


def encode_trusted(value: Value) -> bytes:
    """Like ``encode`` for values that a typed Struct has already bounded: no second walk."""
    return cbor2.dumps(value, canonical=True)


def decode(raw: bytes, *, limit: int = FRAME_BYTES_MAX, again: bool = False) -> Value:
    """The value that ``raw`` spells.

    Raises ``DecodeError`` if ``raw`` is longer than ``limit`` bytes, is not exactly one
    deterministic CBOR item, or holds anything outside the allowed set. ``again`` is for bytes
    that have passed here before: their spelling is not checked a second time.
    """
    if len(raw) > limit:
        raise DecodeError(f"{len(raw)} bytes of CBOR where {limit} are allowed")
    try:
        value = cbor2.loads(
            raw,
            max_depth=CBOR_DEPTH_MAX,
            allow_indefinite=False,
            allow_duplicate_keys=False,
            strict_hashable_types=True,
            semantic_decoders=_EVERY_TAG,
            tag_hook=_refuse_tag,
        )
        if again or (type(value) is list and _shortest(value, CBOR_DEPTH_MAX) == len(raw)):
            return value
        fault = _fault(value, CBOR_DEPTH_MAX, _text_fault)
        if not fault and cbor2.dumps(value, canonical=True) != raw:
            fault = "not the deterministic spelling"
    except DecodeError:
        raise
    except (cbor2.CBORDecodeError, cbor2.CBOREncodeError, ValueError, RecursionError) as error:
        raise DecodeError(
            f"not CBOR: {type(error).__name__}",
            hint="p2pmed did not write this, or it was damaged on the way: copy it again",
        ) from None
    if fault:
        raise DecodeError(f"refused CBOR: {fault}")
    return value


def decode_own(raw: bytes) -> Value:
    """What ``encode`` has just spelled, read back: nothing to check, nothing to compare."""
    return cbor2.loads(raw)


def decode_foreign(raw: bytes, *, tag: int | None = None) -> Value:
    """What others spelled, for formats that are not ours (EU certificates) and only read.

    Any length form, any key, floats; no tag but ``tag`` around the whole, and 0 and 1, whose
    dates stay the text or number they are. Raises ``DecodeError``.
    """
    if len(raw) > FOREIGN_BYTES_MAX:
        raise DecodeError(f"{len(raw)} bytes of CBOR where {FOREIGN_BYTES_MAX} are allowed")
    head = b"" if tag is None else bytes([0xC0 | tag])
    try:
        return cbor2.loads(
            raw.removeprefix(head) if tag is not None and tag < 24 else raw,
            max_depth=CBOR_DEPTH_MAX,
            allow_duplicate_keys=False,
            semantic_decoders=_DATES_AS_WRITTEN,
            tag_hook=_refuse_tag,
        )
    except DecodeError:
        raise
    except (cbor2.CBORDecodeError, ValueError, TypeError, RecursionError) as error:
        raise DecodeError(f"not CBOR: {type(error).__name__}") from None


def _shortest(array: list[Value], depth: int) -> int:
    """The length of the deterministic spelling of an array that was decoded.

    Negative unless it holds only arrays, bytes, integers from 0, printable ASCII, booleans and
    null, all within the limits: the rest is for ``_fault`` to judge.
    """
    size = len(array)
    total = _HEAD_BYTES[size.bit_length()] if size > 23 else 1
    for item in array:
        kind = type(item)
        if kind is bytes or (kind is str and item.isascii() and item.isprintable()):
            size = len(item)
            total += size
        elif kind is int and 0 <= item <= _INT_MAX:
            size = item
        elif kind is list and depth > 1:
            total += _shortest(item, depth - 1)
            continue
        elif kind is bool or item is None:
            size = 0
        else:
            return _NO_BOUND
        total += 1 if size < 24 else 2 if size < 0x100 else _HEAD_BYTES[size.bit_length()]
    return total


def _fault(value: Value, depth: int, text_fault: Callable[[str], str]) -> str:
    """What is wrong with ``value``, in a few words without its contents; empty if nothing."""
    kind = type(value)
    if kind is bytes or kind is bool or value is None:
        return ""
    if kind is int:
        return "" if _INT_MIN <= value <= _INT_MAX else "an integer beyond 64 bits"
    if kind is str:
        return text_fault(value)
    if depth == 0:
        return "nested too deep"
    if kind is list or kind is tuple:
        for item in value:
            # The common kinds without another call: this walk is most of what encoding costs.
            if type(item) is bytes or (type(item) is int and _INT_MIN <= item <= _INT_MAX):
                continue
            if fault := _fault(item, depth - 1, text_fault):
                return fault
        return ""
    if kind is dict:
        if len(value) > CBOR_KEYS_MAX:
            return f"a map of {len(value)} keys"
        for key, item in value.items():
            if type(key) is not str:
                return "a map key that is not text"
            if fault := text_fault(key) or _fault(item, depth - 1, text_fault):
                return fault
        return ""
    return f"a {kind.__name__}"
