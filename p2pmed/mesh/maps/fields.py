"""Split a JSON object into its fields, and join them again, without decoding their values."""

from collections.abc import Mapping
from typing import Final

import msgspec

from p2pmed.mesh.machines.values import ENCODER, Json, TooLarge
from p2pmed.mesh.maps.rules import FIELDS_MAX, VALUE_BYTES_MAX

ABSENT: Final = b""
"""Stands for a field that was removed, or a key that was deleted. No JSON is empty."""

_OBJECT: Final = Json(dict[str, msgspec.Raw], VALUE_BYTES_MAX)


def split_fields(value: bytes) -> dict[str, bytes] | None:
    """Each field's JSON by its name; ``None`` if ``value`` is no object within the limits."""
    try:
        fields = _OBJECT.decode(value)
    except TooLarge, ValueError, msgspec.MsgspecError:
        return None
    if len(fields) > FIELDS_MAX:
        return None
    return {name: bytes(raw) for name, raw in fields.items()}


def join_fields(fields: Mapping[str, bytes]) -> bytes:
    """The JSON object with these fields, leaving out those that are ``ABSENT``."""
    return ENCODER.encode({name: msgspec.Raw(raw) for name, raw in fields.items() if raw})
