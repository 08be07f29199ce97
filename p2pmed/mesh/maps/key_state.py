"""The state of one key of a shared map, and how two such states merge.

Rule: ``merged`` is commutative, associative and idempotent. Nodes that have the same writes
therefore show the same value, in whatever order the writes came. No clock decides whether a write
replaces another; the time only picks the winner among writes that had not seen each other.

A *writer* is one author log, and a write's *number* is its place in that log. A *version vector*
has a number for each writer, and *covers* that writer's writes up to it. Each field is a
multi-value register, as in Dynamo. Each write also carries the whole value, so a change that beats
a deletion, or arrives before the key's first write, is complete. ``spec/maps.md`` has the rules.
"""

from collections.abc import Iterable, Mapping

import msgspec

from p2pmed.mesh.maps.fields import ABSENT, join_fields, split_fields

type VersionVector = dict[bytes, int]


class Version(msgspec.Struct, array_like=True, frozen=True, omit_defaults=True):
    """What one write gave a key or a field."""

    writer: bytes
    number: int
    time_ms: int
    value: bytes
    """JSON, or ``ABSENT``."""
    has_fields: bool = False
    """Whether the value is an object whose fields merge one by one."""

    def __repr__(self) -> str:
        return f"<Version {self.number} of {self.writer.hex()}>"


class Register(msgspec.Struct, array_like=True):
    """The versions of a key or of a field that no write has replaced."""

    replaced: VersionVector
    versions: list[Version]


class LostChange(msgspec.Struct, frozen=True):
    """A write that lost against one that it had not seen."""

    version: Version
    value: bytes
    """What the key would show if this write had won; ``ABSENT`` for a deletion."""
    fields: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"<LostChange of {self.version!r}>"


class KeyState(msgspec.Struct, array_like=True):
    """All that a node knows of one key: its current versions, and which writes they replace."""

    received: VersionVector
    """Each writer's last write that was merged into this state."""
    cleared: VersionVector
    """The writes of which no field counts, because a write replaced the whole value."""
    whole: Register
    fields: dict[str, Register] | None
    """Each field's register; ``None`` while the key has just one write of its whole value."""

    @classmethod
    def of_write(
        cls, version: Version, seen: VersionVector, changed: Iterable[str] | None
    ) -> KeyState:
        """The state of a key that has only this write; ``changed`` is ``None`` for all fields."""
        replaced = {**seen, version.writer: version.number - 1}
        received = {version.writer: version.number}
        whole = Register(replaced, [version])
        if changed is None:
            return cls(received, replaced, whole, None)
        return cls(received, {}, whole, _field_registers(version, changed, replaced))

    def merged(self, other: KeyState) -> KeyState:
        """The state of a key that has the writes of both."""
        cleared = _highest(self.cleared, other.cleared)
        whole = _merged_register((self.whole, other.whole), {})
        ours = self.field_registers()
        theirs = other.field_registers()
        fields = {}
        for name in sorted(ours.keys() | theirs.keys()):
            registers = [side[name] for side in (ours, theirs) if name in side]
            register = _merged_register(registers, cleared)
            if register.versions or register.replaced:
                fields[name] = register
        return KeyState(_highest(self.received, other.received), cleared, whole, fields)

    def field_registers(self) -> dict[str, Register]:
        """The register of each field that was written since the whole value last was."""
        if self.fields is not None:
            return self.fields
        (version,) = self.whole.versions
        return _field_registers(version, None, {}) if version.has_fields else {}

    def without_repeated_value(self) -> KeyState | None:
        """Return a copy without the whole value, if the fields can rebuild it; else ``None``."""
        if self.fields is None or len(self.whole.versions) != 1:
            return None
        if self.whole.versions[0].value != join_fields(self._winning_fields()):
            return None
        return self._with_value(ABSENT)

    def with_repeated_value(self) -> KeyState:
        """Undo ``without_repeated_value``."""
        return self._with_value(join_fields(self._winning_fields()))

    def _with_value(self, value: bytes) -> KeyState:
        version = msgspec.structs.replace(self.whole.versions[0], value=value)
        whole = Register(self.whole.replaced, [version])
        return KeyState(self.received, self.cleared, whole, self.fields)

    def value(self) -> bytes:
        """The JSON that every node with these writes shows; ``ABSENT`` if the key is deleted."""
        present = self._present_versions()
        if not present:
            return ABSENT
        winner = max(present, key=_rank)
        if self.fields is None or not _all_have_fields(present):
            return winner.value
        return join_fields(self._shown_fields(winner))

    def lost_changes(self) -> list[LostChange]:
        """The writes that lost a conflict which no later write has settled, the newest first."""
        present = self._present_versions()
        if self.fields is None or not present:
            return []
        winner = max(present, key=_rank)
        lost = [LostChange(each, ABSENT) for each in self.whole.versions if not each.value]
        if _all_have_fields(present):
            lost += self._lost_fields(self._shown_fields(winner))
        else:
            lost += [LostChange(each, each.value) for each in present if each.value != winner.value]
        return sorted(lost, key=lambda each: _rank(each.version), reverse=True)

    def _present_versions(self) -> list[Version]:
        return [each for each in self.whole.versions if each.value]

    def _shown_fields(self, winner: Version) -> dict[str, bytes]:
        # The winner's own value supplies the fields whose writes are deleted or have not come.
        return (split_fields(winner.value) or {}) | self._winning_fields()

    def _winning_fields(self) -> dict[str, bytes]:
        return {
            name: max(register.versions, key=_rank).value
            for name, register in self.field_registers().items()
            if register.versions
        }

    def _lost_fields(self, shown: Mapping[str, bytes]) -> list[LostChange]:
        by_write: dict[Version, dict[str, bytes]] = {}
        for name, register in self.field_registers().items():
            for each in register.versions:
                if each.value != shown[name]:
                    write = Version(each.writer, each.number, each.time_ms, ABSENT)
                    by_write.setdefault(write, {})[name] = each.value
        return [
            LostChange(write, join_fields({**shown, **fields}), tuple(fields))
            for write, fields in by_write.items()
        ]


def _all_have_fields(versions: Iterable[Version]) -> bool:
    return all(each.has_fields for each in versions)


def _rank(version: Version) -> tuple[bool, int, bytes, int]:
    """The sort key of concurrent versions: a value beats a removal, then the later time wins."""
    return bool(version.value), version.time_ms, version.writer, version.number


def _field_registers(
    version: Version, names: Iterable[str] | None, replaced: VersionVector
) -> dict[str, Register]:
    """The registers of the fields that one write changed: ``names``, or else all that it has."""
    values = split_fields(version.value) or {}
    registers = {}
    for name in values if names is None else names:
        value = values.get(name, ABSENT)
        field = Version(version.writer, version.number, version.time_ms, value)
        registers[name] = Register(replaced, [field])
    return registers


def _highest(first: VersionVector, second: VersionVector) -> VersionVector:
    highest = dict(first)
    for writer, number in second.items():
        highest[writer] = max(number, highest.get(writer, 0))
    return highest


def _merged_register(registers: Iterable[Register], cleared: VersionVector) -> Register:
    """Join registers, and drop the versions that they or ``cleared`` cover."""
    covered = cleared
    candidates: dict[bytes, Version] = {}
    for register in registers:
        covered = _highest(covered, register.replaced)
        for version in register.versions:
            # Of one writer only the last can count: each write replaces its writer's earlier ones.
            known = candidates.get(version.writer)
            if known is None or version.number > known.number:
                candidates[version.writer] = version
    current = [
        version
        for writer, version in sorted(candidates.items())
        if version.number > covered.get(writer, 0)
    ]
    implied = _highest(cleared, {version.writer: version.number for version in current})
    replaced = {
        writer: number for writer, number in covered.items() if number > implied.get(writer, 0)
    }
    return Register(replaced, current)
