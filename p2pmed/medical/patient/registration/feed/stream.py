"""What both feeds share: an iterator that survives a timeout, and the checks of their arguments."""

from __future__ import annotations

import asyncio
from abc import abstractmethod
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from dataclasses import is_dataclass
from hashlib import blake2b
from typing import TYPE_CHECKING, Final, TypeVar

from p2pmed.aio.streams import Stream
from p2pmed.errors import Closed, DecodeError, Invalid, Locked
from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.fhir.application_records import RESOURCE_TYPE
from p2pmed.medical.fhir.json import json_members_of
from p2pmed.medical.record.facilities import shared_wrap_entries
from p2pmed.medical.record.typed.decoder import CLASSES, read_built_in
from p2pmed.medical.record.typed.record_types import declaration_of, read_own, require_declaration
from p2pmed.mesh.colleagues import facility_places
from p2pmed.request import changed_request, open_request
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.medical.patient.registration.context import RegistrationContext
    from p2pmed.medical.patient.timelines import TimelineItem

T = TypeVar("T")

CURSOR_BYTES_MAX: Final = 18 * 1024 * 1024
"""Two places in every log that a node may have."""
LOOK_S: Final = 5.0
"""How often an idle feed looks at the clock, by which grants begin and end."""
LOCKED_LOOK_S: Final = 0.5
"""How often it looks whether the node is unlocked: who signs in expects a current table."""
KEY_BYTES: Final = 6
_FOR_ALL_STAFF: Final = ("Claim", "Coverage", "Patient")
_OTHERS: Final = "follow MedicationDispense for dispensings; node.events has the ledger's own types"


class RecordStream(Stream[T]):
    """A stream that decrypts only while it is read, and also goes on after a failed ``anext``.

    So ``_next`` keeps its progress in attributes, and drops a piece of work only once it is done.
    """

    def __init__(self, node: RegistrationContext, types: Iterable[str]) -> None:
        self._node, self._types = node, sorted(types)
        self._stack = ExitStack()

    @abstractmethod
    async def _next(self) -> T | None:
        """The next event; ``None`` if there is none yet."""

    async def _next_if_open(self) -> T | None:
        """As ``_next``. The program's own feed has no event while the node is locked."""
        # Within somebody's request it reads as that person, and so it ends when she leaves.
        if open_request():
            for each in (each for each in self._types if each not in _FOR_ALL_STAFF):
                is_medicine = each.startswith(("Medication", "Allergy"))  # also a pharmacist's
                self._node.desk.require("chart.asked" if is_medicine else "chart.show")
            return await self._next()
        # Otherwise it is the program's own, whoever has unlocked the node.
        with suppress(Locked, Closed), changed_request(served=None, acting=b""):
            return await self._next()
        return None

    async def _wait_for_item(self) -> T:
        self._node.desk.changes.must_be_own_loop()
        while not (self._is_closed or self._node.desk.is_stopped):
            change_event = self._node.heard  # taken first: what happens meanwhile is not lost
            if (event := await self._next_if_open()) is not None:
                return event
            look_s = LOOK_S if self._node.sessions.unlocked else LOCKED_LOOK_S
            with suppress(TimeoutError):
                async with asyncio.timeout(look_s):
                    await self._node.news(change_event)
        raise StopAsyncIteration

    async def _release(self) -> None:
        self._stack.close()


def resource_type(wanted: object) -> str:
    """The FHIR type of a class such as ``Encounter``. Raises ``Invalid`` for any other."""
    if isinstance(wanted, type) and is_dataclass(wanted):
        require_declaration(wanted)
        return RESOURCE_TYPE
    for name, each in CLASSES.items():
        if each is wanted:
            return name
    name = getattr(wanted, "__name__", type(wanted).__name__)
    raise Invalid(say("{0} is no clinical fact, such as Encounter", name), hint=_OTHERS)


def typed_as[T](item: TimelineItem, wanted: type[T]) -> T | None:
    """An open record as a value of ``wanted``; ``None`` if it is of another type."""
    typed: object
    if item.kind != RESOURCE_TYPE:
        typed = item.typed
    elif declaration_of(wanted):  # this version of the class, whichever was declared last
        typed = read_own(json_members_of(item.resource or b""), item.patient, wanted)
    else:
        typed = read_built_in(json_members_of(item.resource or b""), item.patient)
    return typed if isinstance(typed, wanted) else None


def decode_cursor(cursor: bytes | str, *forms: type[Wire]) -> Wire:
    """Decode a cursor that has one of these forms. Raises ``Invalid``."""
    for form in forms:
        with suppress(DecodeError, ValueError, TypeError):
            raw = bytes.fromhex(cursor) if isinstance(cursor, str) else bytes(memoryview(cursor))
            return codec.decode(raw, form, limit=CURSOR_BYTES_MAX)
    raise Invalid("not a cursor of this node's events")


def own_keys(node: RegistrationContext) -> tuple[bytes, ...]:
    """Short ids of the keys to which this device's grants are made. Raises ``Locked``."""
    return tuple(sorted(name[:KEY_BYTES] for name in node.opener.secrets()))


def own_places(node: RegistrationContext) -> list[str]:
    """This device's facility, and the places at which its laptops worked before they joined."""
    return facility_places(node.state(), own_place(node.desk))


def shared_key(node: RegistrationContext) -> bytes:
    """A short id of all that colleagues have shared of their earlier letters and claims."""
    shared = (name for at in own_places(node) for name in shared_wrap_entries(node.state(), at))
    return blake2b(b"".join(shared), digest_size=KEY_BYTES).digest()
