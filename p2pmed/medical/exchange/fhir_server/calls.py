"""Calls of operations, read: by an address, a Parameters resource, or a resource alone."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from p2pmed.medical.fhir.json import typed
from p2pmed.values import Discreet, field


class Called(Discreet, kw_only=True):
    """An operation, as it was called."""

    type: str
    id: str
    """Of the resource that it is asked of, or empty."""
    values: Mapping[str, str]
    """Parameters of the address, and simple ones of a Parameters resource."""
    resource: bytes
    """The resource that was sent, if one was."""
    base: str
    reader: str
    now: str
    """As a FHIR instant."""


class _Parameter(Discreet, kw_only=True):
    name: str = ""
    resource: msgspec.Raw = msgspec.Raw(b"")
    valueBoolean: bool | None = None  # noqa: N815 (FHIR's own names)
    valueInteger: int | None = None  # noqa: N815
    valueString: str | None = None  # noqa: N815
    valueDate: str | None = None  # noqa: N815
    valueInstant: str | None = None  # noqa: N815
    valueCode: str | None = None  # noqa: N815
    valueUri: str | None = None  # noqa: N815
    valueUrl: str | None = None  # noqa: N815
    valueCoding: dict[str, str | bool] | None = None  # noqa: N815
    valueCodeableConcept: msgspec.Raw = msgspec.Raw(b"")  # noqa: N815

    @property
    def value(self) -> str | None:
        """The simple value, as an address spells it; a concept as JSON."""
        told = (self.valueString, self.valueDate, self.valueInstant, self.valueCode)
        for value in (*told, self.valueUri, self.valueUrl):
            if value is not None:
                return value
        if concept := bytes(self.valueCodeableConcept):
            return concept.decode(errors="replace")
        if self.valueBoolean is not None:
            return str(self.valueBoolean).lower()
        return None if self.valueInteger is None else str(self.valueInteger)


class _Parameters(Discreet):
    resourceType: str = ""  # noqa: N815
    parameter: list[_Parameter] = field(default_factory=list)


def read_parameters(raw: bytes) -> tuple[dict[str, str], bytes]:
    """Simple values by name, and the resource, of what was sent to an operation: a Parameters
    resource, the resource itself, or nothing. Raises ``InvalidTransaction``.
    """
    if not raw.strip():
        return {}, b""
    told = typed(raw, _Parameters, "")
    if told.resourceType != "Parameters":
        return {}, raw
    values = {each.name: each.value for each in told.parameter if each.value is not None}
    for each in told.parameter:  # a Coding says what ``system``, ``code`` and ``display`` do
        values |= {name: str(value) for name, value in (each.valueCoding or {}).items()}
    sent = next((bytes(each.resource) for each in told.parameter if bytes(each.resource)), b"")
    return values, sent
