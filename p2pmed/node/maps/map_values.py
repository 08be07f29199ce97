"""Convert a shared map's keys and values, and refuse those that cannot be stored."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec
from msgspec import inspect

from p2pmed.errors import InvalidTransaction
from p2pmed.mesh.machines.values import Json, TooLarge, contains_itself, require_known_fields
from p2pmed.mesh.maps.fields import join_fields, split_fields
from p2pmed.mesh.maps.rules import KEY_BYTES_MAX, SEEN_MAX, VALUE_BYTES_MAX
from p2pmed.node.topics.typed_data import require_json_form, wrong_type
from p2pmed.sentences import say
from p2pmed.wire.text import nfc_text

MERGED_BYTES_MAX: Final = SEEN_MAX * VALUE_BYTES_MAX
"""The limit for reading: fields merged from several writes can exceed the limit of one."""


class MapValues:
    """Encodes and decodes a map's values. Raises ``ConfigError`` if their type has no JSON form."""

    def __init__(self, of: Any) -> None:
        require_json_form(of)
        self._written = Json(of, VALUE_BYTES_MAX)
        self._read = Json(of, MERGED_BYTES_MAX)
        described = inspect.type_info(of)
        self._fields = {each.name: each for each in getattr(described, "fields", ())}

    def encode(self, value: Any) -> bytes:
        """A value as JSON. Raises ``InvalidTransaction`` if it has another type or is too long."""
        try:
            raw = self._written.encode(value)
        except TooLarge as error:
            raise too_large(error) from None
        except RecursionError:
            raise contains_itself("value") from None
        except (TypeError, ValueError, msgspec.MsgspecError) as error:
            raise wrong_type("value", value, error) from None
        require_known_fields("value", raw, self._written)
        return raw

    def decode(self, raw: bytes) -> Any:
        """A stored value. Raises ``InvalidTransaction`` if it does not fit this type."""
        try:
            return self._read.decode(raw)
        except ValueError, msgspec.MsgspecError:
            raise InvalidTransaction.of(
                "value",
                "a stored value does not fit the type of this map",
                code="wrong-type",
                hint="give new fields a default; a map that is opened without a type reads it",
            ) from None

    def field_names(self, stored_names: Iterable[str]) -> tuple[str, ...]:
        """Translate the stored names of fields to their names in the program's class."""
        own_names = {each.encode_name: name for name, each in self._fields.items()}
        return tuple(own_names.get(name, name) for name in stored_names)

    def changed_fields(self, shown: bytes, given: Mapping[str, Any]) -> dict[str, bytes]:
        """Check new values for fields of ``shown``, and return their JSON by stored name.

        Raises ``InvalidTransaction`` for an unknown field, or if the result does not fit the type.
        """
        for name in given:
            if self._fields and name not in self._fields:
                raise InvalidTransaction.of(name, "the type of this map has no such field")
        stored_names = {name: each.encode_name for name, each in self._fields.items()}
        plain = {stored_names.get(name, name): value for name, value in given.items()}
        changes = split_fields(_ANY.encode(plain)) or {}
        whole = join_fields((split_fields(shown) or {}) | changes)
        try:
            # Through the type, so that 1 and 1.0 are spelt as ``set`` would spell them.
            typed = split_fields(self.encode(self._read.decode(whole))) or {}
        except (ValueError, msgspec.MsgspecError) as error:
            raise wrong_type("value", given, error) from None
        require_known_fields("value", join_fields(typed | changes), self._read)
        return {name: typed.get(name, raw) for name, raw in changes.items()}


_ANY: Final = MapValues(Any)


def too_large(cause: TooLarge) -> InvalidTransaction:
    """Return the error that a caller gets for a value that is too large."""
    return InvalidTransaction.of("value", str(cause), code="too-long")


def stored_key(argument: str, key: object) -> str:
    """Return a key in Unicode form NFC. Raises ``InvalidTransaction`` if it cannot be stored."""
    with suppress(UnicodeEncodeError):
        if isinstance(key, str) and len((composed := nfc_text(key)).encode()) <= KEY_BYTES_MAX:
            return composed
    raise InvalidTransaction.of(argument, say("a key is a text of up to {0} bytes", KEY_BYTES_MAX))
