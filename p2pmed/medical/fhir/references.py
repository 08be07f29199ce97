"""References of FHIR R4: how they are written, and where they lead within a document.

Rule of this file: pure, and by R4's "Resolving references in Bundles" (bundle.html#references). An
absolute reference leads to the entry of that ``fullUrl``; a relative one is relative to the server
that its own entry is from. ``Patient/1`` of one server is therefore never that of another.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final
from urllib.parse import unquote

from p2pmed.values import Redacted

_POINTER: Final = re.compile(
    r"(?P<base>.*/)?(?P<type>[A-Z][A-Za-z]*)/(?P<id>[A-Za-z0-9.\-]{1,64})(?:/_history/.*)?",
    re.ASCII,
)
_SEARCH: Final = re.compile(r"(?P<type>[A-Z][A-Za-z]*)\?(?P<query>.*)", re.ASCII | re.DOTALL)
_UUID: Final = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", re.ASCII | re.IGNORECASE)
_ONE_MACHINE: Final = re.compile(r"https?://(localhost|127\.[0-9.]+|\[::1\])(:[0-9]+)?/", re.ASCII)
"""What a server calls itself when nobody told it its name: the next hospital's does the same."""
_URN: Final = "urn:uuid:"
_MADE_UP: Final = f"{_URN}7032706d-6564-8"  # "p2pmed" in ASCII
_BY_NUMBER: Final = "identifier="


class Pointer(Redacted, kw_only=True):
    """A reference by type and id, without its version."""

    base: str
    """The server, up to its last slash; empty for a relative reference."""
    type: str
    id: str

    @property
    def name(self) -> str:
        """Its one spelling."""
        return f"{self.base}{self.type}/{self.id}"


def parse_fhir_reference(reference: str) -> Pointer | None:
    """``Patient/1``, ``https://a.example/fhir/Patient/1/_history/3``; ``None`` for other forms."""
    found = _POINTER.fullmatch(reference)
    return found and Pointer(base=found["base"] or "", type=found["type"], id=found["id"])


def read_search(reference: str) -> tuple[str, str] | None:
    """Type and ``system|value`` of a conditional reference (``Patient?identifier=...``): the server
    that took the bundle was to find whom it means. Another search gives an empty number.
    """
    found = _SEARCH.fullmatch(reference)
    if found is None:
        return None
    requested = found["query"]
    number = unquote(requested.removeprefix(_BY_NUMBER)) if requested.startswith(_BY_NUMBER) else ""
    return found["type"], number


def is_uuid(text: str) -> bool:
    """Whether an id is a UUID: it then means one thing, whichever server says it (RFC 9562)."""
    return _UUID.fullmatch(text) is not None


def made_up_url(digest: str) -> str:
    """A ``fullUrl`` for an entry that has no address; an import knows it as if it had none.

    It is a UUID of version 8 (RFC 9562), with 18 hexadecimal digits of ``digest``.
    """
    return f"{_MADE_UP}{digest[:3]}-8{digest[3:6]}-{digest[6:18]}"


def is_made_up(url: str) -> bool:
    """Whether ``made_up_url`` gave this ``fullUrl``."""
    return url.startswith(_MADE_UP)


def is_everywhere(name: str) -> bool:
    """Whether a reference in full spelling means the same in every document: an address at a server
    that has a name, or a UUID. ``Patient/1`` does not.
    """
    pointer = parse_fhir_reference(name)
    if pointer is None:
        is_urn = name.startswith(_URN) and is_uuid(name.removeprefix(_URN))
        return is_urn and not is_made_up(name)
    return is_uuid(pointer.id) or (bool(pointer.base) and not _ONE_MACHINE.match(name))


def reference_spellings(name: str) -> tuple[str, ...]:
    """All spellings of a name that means the same everywhere; none if it does not."""
    if not is_everywhere(name):
        return ()
    pointer = parse_fhir_reference(name)
    if pointer is None:
        return name, f"Patient/{name.removeprefix(_URN).lower()}"
    own = f"Patient/{pointer.id.lower()}" if is_uuid(pointer.id) else ""
    return tuple(dict.fromkeys(one for one in (name if pointer.base else "", own) if one))


class Place(Redacted, kw_only=True):
    """An entry of a document, as references see it."""

    url: str
    """Its ``fullUrl``, or empty."""
    type: str
    id: str
    within: int = 0
    """The number of the Bundle in which it stands: a search result may hold whole documents."""


class Links:
    """Where references within one document lead.

    ``server`` names where the document is from, if it does not say so itself.
    """

    def __init__(self, places: Sequence[Place], server: str = "") -> None:
        bases = dict.fromkeys(base for place in places if (base := _base(place.url)))
        self.servers: Final = tuple(bases)
        """All servers that the document names."""
        # A batch's answer has no ``fullUrl`` of what it read: it is from the server of the rest.
        self._unsaid = next(iter(bases)) if len(bases) == 1 else "" if bases else server
        self._places = places
        self._by_name: dict[tuple[int, str], int] = {}
        self._anywhere: dict[str, int] = {}
        for index, place in enumerate(places):
            for name in self.names(index):
                self._by_name.setdefault((place.within, name), index)
                known = self._anywhere.setdefault(name, index)
                if known != index and places[known].within != place.within:
                    self._anywhere[name] = -1

    def url(self, index: int) -> str:
        """The ``fullUrl`` of an entry, or empty."""
        return self._places[index].url

    def server(self, index: int) -> str:
        """The server that an entry is from, up to its last slash; empty if nothing tells."""
        return _base(self._places[index].url) or self._unsaid

    def names(self, index: int) -> Iterable[str]:
        """How others may refer to an entry."""
        place = self._places[index]
        pointer = parse_fhir_reference(place.url)
        own = pointer.name if pointer else place.url
        by_id = f"{self.server(index)}{place.type}/{place.id}" if place.id else ""
        return dict.fromkeys(name for name in (own, by_id) if name)

    def find(self, reference: str, index: int) -> int | str:
        """The place of the entry that ``reference`` means in the entry at ``index``; if it is not
        in the document, the reference's full spelling.
        """
        name = reference
        if pointer := parse_fhir_reference(reference):
            name = pointer.name if pointer.base else self.server(index) + pointer.name
        found = self._by_name.get((self._places[index].within, name))
        if found is None:
            found = self._anywhere.get(name, -1)
        return name if found < 0 else found


def _base(url: str) -> str:
    pointer = parse_fhir_reference(url)
    return pointer.base if pointer else ""
