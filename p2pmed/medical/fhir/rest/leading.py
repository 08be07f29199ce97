"""Where the references of stored resources lead, by the names that they have here.

Rule of this file: a resource keeps the references that its author wrote, such as ``urn:uuid:`` of a
transaction or ``Encounter/7`` of another hospital. They are followed in the document that the
resource came in, then among all names that mean one thing everywhere, and else left as they are.
Pure. Implements ``spec/fhir-rest.md``, clause 7.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from p2pmed.medical.fhir.references import Links, Place, names_of
from p2pmed.values import Discreet

_OWN: Final = re.compile(r"(?:Patient/[0-9a-f]{32}|[A-Z][A-Za-z]+/[0-9a-f]{64})")


class Named(Discreet, kw_only=True):
    """A resource, by its name here and those that it came with."""

    target: str
    """``Type/id`` here."""
    type: str
    id: str = ""
    """What it says of itself."""
    url: str = ""
    """Its ``fullUrl`` in the document."""
    document: bytes = b""
    """What the resources of one document have in common; empty for one that came alone."""


def is_own(name: str) -> bool:
    """Whether a relative reference is spelled as this server does it."""
    return _OWN.fullmatch(name) is not None


class Leading:
    """Resources that are looked at together, each with where its references lead."""

    def __init__(
        self, named: Sequence[Named], elsewhere: Callable[[Sequence[str]], str | None]
    ) -> None:
        self._named = named
        self._elsewhere = elsewhere
        together: dict[bytes | int, list[int]] = {}
        for number, each in enumerate(named):
            together.setdefault(each.document or number, []).append(number)
        self._places: dict[int, tuple[Links, Sequence[int], int]] = {}
        for numbers in together.values():
            found = (named[number] for number in numbers)
            links = Links([Place(url=each.url, type=each.type, id=each.id) for each in found])
            for index, number in enumerate(numbers):
                self._places[number] = links, numbers, index

    def names(self, number: int) -> tuple[str, ...]:
        """By what names others may refer to a resource, wherever they came from."""
        links, _, index = self._places[number]
        every = (name for own in links.names(index) for name in names_of(own))
        return tuple(dict.fromkeys(every))

    def led(
        self, number: int, references: Sequence[str], patient: Mapping[str, str]
    ) -> dict[str, str]:
        """By reference as it is written: what leads to the same thing here, where it is another.

        ``patient`` is what the resource calls the person whose record it is in.
        """
        links, beside, index = self._places[number]
        found: dict[str, str] = {}
        for written in references:
            if written.startswith("#"):
                continue
            to: str | None = None
            place = links.find(written, index)
            if isinstance(place, int):
                to = self._named[beside[place]].target
            elif written in patient:
                to = patient[written]
            elif not is_own(written):
                to = self._elsewhere(names_of(place) or (place,))
            if to is not None and to != written:
                found[written] = to
        return found
