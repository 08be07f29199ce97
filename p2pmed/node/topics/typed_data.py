"""The values of a topic or a question as bytes: themselves, or JSON that fits their type."""

from __future__ import annotations

from typing import Any

import msgspec

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.mesh.machines.values import Json, TooLarge, contains_itself, require_known_fields
from p2pmed.sentences import say


class TypedData:
    """Converts the values of one type. Raises ``ConfigError`` for a type that has no JSON form."""

    def __init__(self, of: Any, bytes_max: int) -> None:
        self._of, self._bytes_max = of, bytes_max
        self._json = None if of is bytes else Json(of, bytes_max)
        require_json_form(of)

    def encode(self, value: Any) -> bytes:
        """Raises ``InvalidTransaction`` for a value of another type, or one that is too long."""
        if self._json is None and not isinstance(value, bytes):
            hint = say("a {0} was given", type(value).__name__)
            raise InvalidTransaction.of("data", "bytes are needed", hint=hint)
        try:
            raw: bytes = self._json.encode(value) if self._json else value
        except TooLarge:
            raise self._too_long() from None
        except RecursionError:
            raise contains_itself("data") from None
        except (TypeError, ValueError, msgspec.MsgspecError) as error:
            raise wrong_type("data", value, error) from None
        if len(raw) > self._bytes_max:
            raise self._too_long()
        if self._json is not None:
            require_known_fields("data", raw, self._json)
        return raw

    def _too_long(self) -> InvalidTransaction:
        text = say("a message is up to {0} bytes", self._bytes_max)
        return InvalidTransaction(text, code="too-long")

    def decode(self, raw: bytes) -> Any:
        """Raises ``InvalidTransaction`` if the sender used another type."""
        try:
            return self._json.decode(raw) if self._json else raw
        except ValueError, msgspec.MsgspecError:
            raise InvalidTransaction.of(
                "data", "a value is of the wrong type", code="wrong-type"
            ) from None


def wrong_type(argument: str, value: object, cause: Exception) -> InvalidTransaction:
    """The refusal of a value that does not fit its type, which never quotes the value."""
    # These texts of msgspec name only types and fields; its others may quote what was given.
    is_about_types = str(cause).startswith(("Expected `", "Expected a ", "Only dicts with"))
    hint = str(cause) if is_about_types else say("a {0} was given", type(value).__name__)
    return InvalidTransaction.of(argument, "a value is of the wrong type", hint=hint)


def require_json_form(of: Any) -> None:
    """Raise ``ConfigError`` if values of the type ``of`` cannot be written as JSON."""
    if not _has_json_form(of):
        raise ConfigError(
            say("{0} has no JSON form", getattr(of, "__name__", type(of).__name__)),
            hint="use a dataclass, a msgspec Struct, a TypedDict or a built-in type",
        )


def _has_json_form(of: Any) -> bool:
    try:
        return not isinstance(msgspec.inspect.type_info(of), msgspec.inspect.CustomType)
    except TypeError:
        return False
