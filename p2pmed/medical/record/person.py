"""Who a patient is: the registration, and every correction since, put together.

Rule of this file: a correction is a whole FHIR Patient in the place of an earlier version, and it
counts by what it *changes* of that version. So of two corrections made apart (the name here, the
birth date there) both hold; of two of one member the later does; and what is retracted takes its
own change back and no other. With nothing made apart the last version stands as it was written,
byte for byte. Pure. Implements ``spec/records.md``, clauses 19.2 to 19.4.

A name that was wrong goes; a name that was right once stays as a former one (``fhir.is_former``).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.ledger.state import Readable
from p2pmed.medical.fhir.json import encode_json, json_objects, parse_json
from p2pmed.medical.fhir.resources import is_former
from p2pmed.medical.record.records import amendments, record_row
from p2pmed.medical.record.typed.fields import (
    Identifier,
    check_birth_date,
    check_died,
    check_one_of,
    check_phone,
    check_several,
    check_text,
    deceased,
    numbered,
    telephones,
    without_empty,
)
from p2pmed.medical.record.typed.resources import Demographics
from p2pmed.values import Redacted, Value

NAME_MEMBERS: Final = ("text", "_family", "_given")
"""Of a name: what repeats or annotates its parts."""


class Version(Value, kw_only=True):
    """A transaction that says who a patient is."""

    id: bytes
    supersedes: bytes = b""
    """The version in whose place it was written; empty: the registration."""
    retracted: bool = False


def versions_of(view: Readable, registration: bytes) -> list[Version]:
    """The registration, and whatever was written in its place or in that of a later version."""
    found = [Version(id=registration)]
    for version in found:  # it grows meanwhile
        for name in amendments(view, version.id):
            row = record_row(view, name)
            retracted = row is not None and row.retracted
            found.append(Version(id=name, supersedes=version.id, retracted=retracted))
    return found


def put_together(versions: Iterable[tuple[Version, bytes | None]]) -> bytes | None:
    """The FHIR Patient that ``versions`` say, causes first, each with its bytes or ``None``.

    What is closed here is passed over; what was written in its place then counts whole.
    """
    known: dict[bytes, dict[str, Any]] = {}
    now: dict[str, Any] = {}
    last, newest = b"", now
    for version, raw in versions:
        if raw is None:
            continue
        members = known[version.id] = parse_json(raw, "Patient")
        if version.retracted:
            continue
        before = known.get(version.supersedes)
        now = dict(members) if before is None else _changed(now, before, members)
        last, newest = raw, members
    if not now:
        return None
    return last if newest == now else encode_json(now)


def _changed(now: dict[str, Any], before: dict[str, Any], after: dict[str, Any]) -> dict[str, Any]:
    """``now`` with what ``after`` changed of ``before``."""
    touched = {name for name in {*before, *after} if before.get(name) != after.get(name)}
    kept = {name: value for name, value in now.items() if name not in touched}
    return kept | {name: after[name] for name in after if name in touched}


class Correction(Redacted, kw_only=True):
    """What is to be changed of a patient's details; ``None`` leaves it, empty removes it."""

    family: str | None = None
    given: tuple[str, ...] | None = None
    renamed: bool = False
    """The name before was right until now: it stays as a former one, and goes on finding."""
    birth_date: str | None = None
    gender: str | None = None
    phone: str | None = None
    """In the place of the first number."""
    phones: tuple[str, ...] | None = None
    """In the place of all numbers."""
    died: str | None = None
    """As ``Demographics.died``."""
    address: str | None = None
    identifiers: tuple[Identifier, ...] = ()
    """Each takes the place of those of its system; an empty value removes them."""

    def __post_init__(self) -> None:
        check_several(self.given or (), "Correction.given")
        check_several(self.identifiers, "Correction.identifiers")
        for part in (self.family or "", *(self.given or ())):
            check_text(part, "Correction.name", empty=True)
        if self.birth_date:
            check_birth_date(self.birth_date, "Correction.birth_date")
        if self.gender is not None:
            check_one_of(self.gender, Demographics.GENDERS, "Correction.gender")
        if self.phone:
            check_phone(self.phone, "Correction.phone")
        check_several(self.phones or (), "Correction.phones", of=str, hint='write phones=("0911",)')
        for phone in self.phones or ():
            check_phone(phone, "Correction.phones")
        check_died(self.died or "", self.birth_date or "", "died")
        check_text(self.address or "", "Correction.address", empty=True)
        reported = (
            *(self.family, self.given, self.birth_date, self.gender),
            *(self.phone, self.phones, self.address, self.died),
        )
        if reported == (None,) * len(reported) and not self.identifiers:
            raise InvalidTransaction(
                "you have not entered anything to change", hint="enter a name, a date or a number"
            )

    def applied(self, raw: bytes) -> bytes:
        """Return the FHIR Patient ``raw`` with this correction made and all else unchanged.

        Raises ``InvalidTransaction`` if no name would be left.
        """
        patient: dict[str, Any] = parse_json(raw, "Patient")
        if self.family is not None or self.given is not None:
            patient["name"] = self._names(json_objects(patient.get("name")))
        for member, value in (("birthDate", self.birth_date), ("gender", self.gender)):
            if value is not None:
                patient.pop(f"_{member}", None)  # it spoke of the value that goes
                patient[member] = value
        if self.phone is not None:
            phone = {"system": "phone", "value": self.phone} if self.phone else None
            patient["telecom"] = _replaced(patient.get("telecom"), {"system": "phone"}, phone)
        if self.phones is not None:
            others = [
                item
                for item in json_objects(patient.get("telecom"))
                if item.get("system") != "phone"
            ]
            patient["telecom"] = [*telephones(self.phones), *others]
        if self.died is not None:
            check_died(self.died, str(patient.get("birthDate", "")), "died")
            dead = ("deceasedBoolean", "deceasedDateTime", "_deceasedBoolean", "_deceasedDateTime")
            patient = {name: value for name, value in patient.items() if name not in dead}
            patient |= deceased(self.died)
        if self.address is not None:
            address = {"text": self.address} if self.address else None
            patient["address"] = _replaced(patient.get("address"), {}, address)
        for one in self.identifiers:
            identifier = numbered(one) if one.value else None
            system = {"system": one.system or None}
            patient["identifier"] = _replaced(patient.get("identifier"), system, identifier)
        return encode_json(without_empty(**patient))

    def _names(self, names: list[Any]) -> list[Any]:
        """The new name first; the one in whose place it is only if it was right once."""
        before: dict[str, Any] = next((name for name in names if not is_former(name)), {})
        family = before.get("family", "") if self.family is None else self.family
        given = before.get("given", []) if self.given is None else list(self.given)
        # ``text`` spells the whole name: it would go on saying the wrong one.
        rest = {key: value for key, value in before.items() if key not in NAME_MEMBERS}
        name = without_empty(
            **{**rest, "family": family, "given": [part for part in given if part]}
        )
        if not name.get("family") and not name.get("given"):
            raise InvalidTransaction.of("Correction.name", "nothing would be left of the name")
        others = [other for other in names if other is not before]
        return [name, *([{**before, "use": "old"}] if self.renamed and before else []), *others]


def _replaced(items: Any, like: dict[str, Any], new: dict[str, Any] | None) -> list[Any]:
    """``items`` with ``new`` in the place of the first that is ``like``; for ``None``, without."""
    found = json_objects(items)
    for at, item in enumerate(found):
        if all(item.get(name) == value for name, value in like.items()):
            return found[:at] + ([new] if new else []) + found[at + 1 :]
    return found + ([new] if new else [])
