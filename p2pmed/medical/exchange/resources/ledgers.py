"""Organizations, locations and practitioners that the ledger and the home know of.

Rule of this file: nothing here is a patient's, and nothing is written over FHIR: a place is where a
member's credential says, a practitioner who may unlock this device. Implements
``spec/fhir-rest.md``, clause 23.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.errors import ConfigError
from p2pmed.medical.exchange.resources.record import Held
from p2pmed.mesh.membership import MEMBERS, incarnations
from p2pmed.wire.hashing import digest

if TYPE_CHECKING:
    from p2pmed.medical.ports import Records

PLACE: Final = "urn:p2pmed:place"
PERSON: Final = "urn:p2pmed:person"


def known_to_ledger(node: Records) -> Iterator[Held]:
    """One resource of each place, as an organization and as a location, and of each person."""
    state = node.state()
    since: dict[str, int] = {}
    for key, member in MEMBERS.scan(state):
        opened = min((each.time for each in incarnations(state, key).values()), default=0)
        steps = member.place.split("/") if member.place else []
        for length in range(1, len(steps) + 1):
            place = "/".join(steps[:length])
            since[place] = min(since.get(place, opened), opened)
    for place, time_ms in since.items():
        name, above = _id(place), place.rpartition("/")[0]
        organization: dict[str, Any] = {
            "resourceType": "Organization",
            "identifier": [{"system": PLACE, "value": place}],
            "active": True,
            "name": place,
        }
        if above:
            organization["partOf"] = {"reference": f"Organization/{_id(above)}"}
        location = {
            "resourceType": "Location",
            "identifier": [{"system": PLACE, "value": place}],
            "status": "active",
            "name": place,
            "managingOrganization": {"reference": f"Organization/{name}"},
        }
        yield _held("Organization", name, organization, time_ms)
        yield _held("Location", name, location, time_ms)
    try:
        staff = node.sessions.staff()
    except ConfigError:  # a node without a home
        return
    for file in staff:
        practitioner = {
            "resourceType": "Practitioner",
            "identifier": [{"system": PERSON, "value": file.person.hex()}],
            "active": True,
            "name": [{"text": file.name}],
        }
        yield _held("Practitioner", file.person.hex(), practitioner, file.created_ms)


def _id(place: str) -> str:
    return digest("p2pmed place", place.encode()).hex()


def _held(kind: str, name: str, members: dict[str, Any], time_ms: int) -> Held:
    raw = msgspec.json.encode(members)
    version = digest("p2pmed version", raw)
    return Held(type=kind, id=name, record=b"", version=version.hex(), updated_ms=time_ms, raw=raw)
