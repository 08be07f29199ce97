"""Work out the write that gives a key a new value: what it changes, and what it has seen."""

from collections.abc import Mapping
from typing import Any

import msgspec
from msgspec import inspect

from p2pmed.mesh.machines.values import ENCODER, TooLarge
from p2pmed.mesh.maps.fields import ABSENT, join_fields, split_fields
from p2pmed.mesh.maps.key_state import KeyState
from p2pmed.mesh.maps.rules import FIELDS_MAX, SEEN_MAX, VALUE_BYTES_MAX, KeyWrite, Scope

_RECORD_TYPES = (inspect.DataclassType, inspect.StructType, inspect.TypedDictType)


class MapEditor:
    """Makes the writes of one program, whose values have the type ``of``.

    In each method ``known`` is the key's state on this node, and ``shown`` the value that the
    program sees: that state's, or its own last write that is still on its way to the disk.
    """

    def __init__(self, of: Any) -> None:
        described = inspect.type_info(of)
        self._own_fields: Mapping[str, inspect.Field] | None = None
        """A record type's fields by stored name; ``None`` for any other type."""
        if isinstance(described, _RECORD_TYPES):
            self._own_fields = {each.encode_name: each for each in described.fields}
        # Fields of two variants of a union would merge into a value of neither.
        self._merges_fields = isinstance(
            described, (*_RECORD_TYPES, inspect.DictType, inspect.AnyType)
        )

    def setting(self, key: str, value: bytes, known: KeyState | None, shown: bytes) -> KeyWrite:
        """The write that stores ``value``. If it changes no field, it settles all conflicts."""
        if not (self._merges_fields and value.startswith(b"{")):
            return _write(key, value, Scope.VALUE, known)
        new = split_fields(value)
        old = split_fields(shown) if shown else None
        if new is None or old is None:
            return _write(key, value, Scope.VALUE if new is None else Scope.ALL_FIELDS, known)
        changes = self._differences(old, new)
        if not changes and known is not None:
            disputed = (name for lost in known.lost_changes() for name in lost.fields)
            changes = {name: old.get(name, ABSENT) for name in disputed}
        return _partial_write(key, old, changes, known)

    def updating(
        self, key: str, changes: Mapping[str, bytes], known: KeyState | None, shown: bytes
    ) -> KeyWrite:
        """Make the write that changes only these fields. The value must pass ``has_fields``."""
        return _partial_write(key, split_fields(shown) or {}, changes, known)

    def has_fields(self, value: bytes) -> bool:
        """Whether this program changes ``value`` field by field."""
        return self._merges_fields and split_fields(value) is not None

    def deleting(self, key: str, known: KeyState | None) -> KeyWrite:
        """The write that deletes the key."""
        return _write(key, ABSENT, Scope.VALUE, known)

    def _differences(self, old: Mapping[str, bytes], new: Mapping[str, bytes]) -> dict[str, bytes]:
        changes = {
            name: value
            for name, value in new.items()
            if value != (old.get(name) or self._default_of(name))
        }
        for name in old:
            # A field that this program's class lacks belongs to a newer class, and stays.
            if name not in new and (self._own_fields is None or name in self._own_fields):
                changes[name] = ABSENT
        return changes

    def _default_of(self, name: str) -> bytes:
        """Return a field's default as JSON, so that filling it in does not count as a change."""
        field = self._own_fields.get(name) if self._own_fields else None
        if field is None:
            return ABSENT
        default = field.default_factory() if callable(field.default_factory) else field.default
        return ABSENT if default is msgspec.NODEFAULT else ENCODER.encode(default)


def _partial_write(
    key: str, old: Mapping[str, bytes], changes: Mapping[str, bytes], known: KeyState | None
) -> KeyWrite:
    value = join_fields({**old, **changes})
    if len(value) > VALUE_BYTES_MAX:
        raise TooLarge("a value of more than {0} bytes", VALUE_BYTES_MAX)
    remembered = known.field_registers().keys() if known else old.keys()
    if len(remembered | old.keys() | changes.keys()) > FIELDS_MAX:
        # A removed field is remembered, so a dict with ever new keys must begin afresh at times.
        scope = Scope.VALUE if split_fields(value) is None else Scope.ALL_FIELDS
        return _write(key, value, scope, known)
    if known is not None and not all(
        each.has_fields for each in known.whole.versions if each.value
    ):
        return _write(key, value, Scope.ALL_FIELDS, known)  # no register has what is shown
    return _write(key, value, Scope.SOME_FIELDS, known, tuple(sorted(map(str.encode, changes))))


def _write(
    key: str, value: bytes, scope: Scope, known: KeyState | None, changed: tuple[bytes, ...] = ()
) -> KeyWrite:
    return KeyWrite(key, value, scope, changed, _seen(known) if known else ())


def _seen(known: KeyState) -> tuple[tuple[bytes, int], ...]:
    """Return the version vector for a new write, cut to ``SEEN_MAX`` writers.

    Writers whose versions are still current are kept first.
    """
    writers = list(known.received)
    if len(writers) > SEEN_MAX:
        registers = (known.whole, *known.field_registers().values())
        current = {each.writer for register in registers for each in register.versions}
        writers.sort(key=lambda writer: writer not in current)
    return tuple((writer, known.received[writer]) for writer in writers[:SEEN_MAX])
