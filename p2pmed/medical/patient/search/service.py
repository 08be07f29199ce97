"""What people ask of ``node.search``: patients by name, birth or number, records by a code."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.receipts import Receipt
from p2pmed.medical.asked import DeviceKey
from p2pmed.medical.clinic_time import today
from p2pmed.medical.fhir.display.stored import describe_person
from p2pmed.medical.function import Says, act
from p2pmed.medical.patient.search import words as told
from p2pmed.medical.patient.search.answers import (
    Indexed,
    PeopleFound,
    PersonFound,
    PutOut,
    RecordFound,
    RecordsFound,
)
from p2pmed.medical.patient.search.namesakes import Learning, namesakes
from p2pmed.medical.patient.search.sealed import FOUND_MAX, FoundPatient, Search
from p2pmed.medical.record.access.deaths import died
from p2pmed.medical.record.blind_index import SCOPES, IndexUse
from p2pmed.medical.record.calendars import typed_date
from p2pmed.medical.record.names import resident_id_fault
from p2pmed.mesh.membership import member

if TYPE_CHECKING:
    from p2pmed.medical.ports import Clinic
    from p2pmed.medical.record.typed import Demographics

RESIDENT_ID_CHARS: Final = 18

Place: TypeAlias = Annotated[
    str | None, Says(help="such as county/village (default: this device's)", limit=256)
]
Linkage: TypeAlias = Annotated[bool, Says(help="for finding duplicates")]


class Finding(Search):
    """``node.search``: search encrypted records for people, diagnoses and medicines."""

    def __init__(self, node: Clinic) -> None:
        super().__init__(node)
        self._node = node
        self.learning = Learning(node)

    def forget_keys(self) -> None:
        """See ``Search.forget_keys``."""
        super().forget_keys()
        self.learning.forget()

    @act(name="patient", example="王小明", words=told.people)
    async def find_people(
        self,
        words: Annotated[
            tuple[str, ...], Says(help="a name or its first letters, in any script and order")
        ] = (),
        *,
        name: Annotated[str, Says(help="the same as an option", limit=256)] = "",
        birth: Annotated[str, Says(metavar="YYYY-MM-DD", limit=32)] = "",
        identifier: Annotated[str, Says(help="a card's or identity number", limit=256)] = "",
        phone: Annotated[str, Says(limit=64)] = "",
        limit: Annotated[int, Says(help="so many of the surest", limit=FOUND_MAX)] = 20,
    ) -> PeopleFound:
        """People, in any script.

        The birth date is in the clinic's calendar. Raises as ``patients``.
        """
        node, day = self._node, today(self._node)
        found = await self.patients(
            name=name or " ".join(words),
            birth=typed_date(birth, node.desk.days.calendar, day) or birth,
            identifier=identifier,
            phone=phone,
            limit=limit,
        )
        return PeopleFound(
            patients=tuple([await self._told(each) for each in found.patients]),
            closed=found.closed,
            more=found.more,
            note=_number_note(identifier),
            unread=found.unread,
        )

    async def alike(self, who: Demographics | bytes) -> tuple[PersonFound, ...]:
        """Who is registered here and may be ``who``, the likeliest first: ask before you register.

        Each ``why`` says what fits. Twins and namesakes fit too: only a person can tell.
        """
        raw = who if isinstance(who, bytes) else who.to_fhir()
        return tuple([await self._told(each) for each in await namesakes(self._node, raw)])

    async def _told(self, found: FoundPatient) -> PersonFound:
        who = describe_person(found.demographics, today(self._node).isoformat())
        linked = len(self._node.linking.person(found.patient)) - 1
        if linked and not who["died"]:
            who["died"] = await died(self._node, found.patient)
        return PersonFound(
            patient=found.patient, score=found.score, why=found.reasons, linked=linked, **who
        )

    @act(name="record", example="--code E11.9", words=told.records)
    async def find_records(
        self,
        *,
        code: Annotated[
            str, Says(help="of a diagnosis, procedure or result: R50.9, 8310-5", limit=64)
        ] = "",
        drug: Annotated[
            str, Says(help="code of a drug, as records have it: an ATC code, mostly", limit=64)
        ] = "",
        limit: Annotated[int, Says(help="so many at most", limit=FOUND_MAX)] = FOUND_MAX,
    ) -> RecordsFound:
        """Records by a code."""
        found = await self.records(code=code, drug=drug, limit=limit)
        return RecordsFound(tuple(RecordFound(patient=r.patient, record=r.record) for r in found))

    @act(name="index", does="Start")
    async def index_all(
        self,
        *,
        again: Annotated[
            bool, Says(help="all people again: after an update that finds more")
        ] = False,
    ) -> Indexed:
        """Index what is not indexed yet."""
        places = sorted({row.place for _, row in SCOPES.scan(self._node.state())})
        return Indexed(indexed=await self.index(again=again), places=tuple(places))

    @act()
    async def begin(self, *, place: Place = None, linkage: Linkage = False) -> Receipt:
        """Make the index keys of a place, for its devices."""
        return await self.keys.begin(_use(linkage), place)

    @act(example="'Mu clinic'")
    async def admit(
        self, device: DeviceKey, *, place: Place = None, linkage: Linkage = False
    ) -> Receipt:
        """Let another device search there."""
        where = self.keys.own_place() if place is None else place
        return await self.keys.admit(_use(linkage), where, self._reader(device))

    @act(example="'Mu clinic'")
    async def expel(
        self, device: DeviceKey, *, place: Place = None, linkage: Linkage = False
    ) -> PutOut:
        """Shut a device out of the search, with new index keys for all others."""
        where = self.keys.own_place() if place is None else place
        receipt = await self.keys.expel(_use(linkage), where, self._reader(device))
        again = await (self._node.linking.encode() if linkage else self.index())
        return PutOut(receipt=receipt, indexed=again)

    def _reader(self, device: bytes) -> bytes:
        known = member(self._node.state(), device)
        assert known is not None  # it was found among the members
        return known.box_key


def _use(linkage: bool) -> IndexUse:
    return IndexUse.LINKAGE if linkage else IndexUse.SEARCH


def _number_note(text: str) -> str:
    """What is wrong with a resident's number that was typed; empty if it is none, or right."""
    plain = "".join(char for char in text.upper() if char.isalnum())
    looks = len(plain) == RESIDENT_ID_CHARS and plain[:-1].isdigit()
    fault = resident_id_fault(plain) if looks else ""
    return f"identifier: {fault}" if fault else ""
