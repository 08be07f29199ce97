"""``node.intake``: HL7 v2 sources, and the messages and files that wait for a person's answer.

Implements ``spec/hl7.md``.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import aclosing, suppress
from functools import partial
from ipaddress import ip_address
from itertools import count, islice
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import (
    Conflict,
    Invalid,
    InvalidTransaction,
    Locked,
    NotFound,
    P2pmedError,
    StorageError,
    traceback_places,
)
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.exchange.fhir_files import Counts, Importer, Refused, finish_follow_ups
from p2pmed.medical.exchange.hl7 import Unwanted, by_person, codec_of
from p2pmed.medical.exchange.intake import answers as words
from p2pmed.medical.exchange.intake.answers import (
    Answered,
    ChangedTie,
    ImportedMessages,
    NumberedPatient,
    Sources,
    SourceState,
    TiedPatients,
    UntiedReferral,
    Waiting,
    WaitingMessage,
)
from p2pmed.medical.exchange.intake.files import BROKEN_MAX, batches_in
from p2pmed.medical.exchange.intake.folders import LOOK_S, Folders, name_for_service
from p2pmed.medical.exchange.intake.held_messages import (
    CANDIDATES_MAX,
    MessageHolder,
    refusal_with_advice,
)
from p2pmed.medical.exchange.intake.message_import import Filing, zone_of
from p2pmed.medical.exchange.intake.receiver import Receiver, no_room
from p2pmed.medical.exchange.intake.sealed_files import refused_file
from p2pmed.medical.exchange.intake.store import (
    HELD_BYTES_MAX,
    MOVES,
    WAITING,
    Header,
    Message,
    Source,
    Store,
    takes_hl7,
    untied_referrals,
)
from p2pmed.medical.exchange.intake.strays import StrayReports
from p2pmed.medical.exchange.intake.unsure import UnsureRecords
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing import (
    ImportAnswers,
    ImportJournal,
    Memory,
    UnclearIdentity,
    by_number,
    journal_key,
    json_of,
    number_value_key,
    tied_numbers,
)
from p2pmed.medical.patient.search.namesakes import namesakes
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.values import Moment, replace

if TYPE_CHECKING:
    from p2pmed.medical.exchange.intake.context import IntakeContext

SOURCES_MAX: Final = 64
START_S: Final = 1.0
SHOWN: Final = 50
REFERRED_ROUNDS: Final = 5
"""New referrals are read at every fifth look."""

log = logging.getLogger("p2pmed.medical")


def _message(desk: Desk, text: str) -> bytes:
    known = (name for name, _ in WAITING.rows(desk.disk))
    return find_by_id_prefix(known, text, "message", "see `p2pmed import waiting`")


SourceName: TypeAlias = Annotated[str, Says(help="small letters, digits and hyphens", limit=32)]
MessageId: TypeAlias = Annotated[IdOrHex, Says(help="its reference number", find=_message)]
Texts: TypeAlias = tuple[str, ...]


class Intake:
    """``node.intake``: receive HL7 v2, and answer whom a message or a file is about."""

    def __init__(self, node: IntakeContext) -> None:
        self._node, self._store, self._memory = node, Store(node), Memory(node)
        self._arrived, self._importing, self._binding = (
            asyncio.Event(),
            WorkLock(),
            WorkLock(),
        )
        self._receiver = Receiver(node, self._store, self._arrived)
        self._holder, self._folders = MessageHolder(node, self._store), Folders(self._receiver)
        self._is_split = False
        """Whether the waiting messages have been looked at since the start."""
        self._stopped: dict[str, str] = {}
        """By background task, the type of the error that stops it."""
        self._is_running = asyncio.Event()
        self._likely: dict[bytes, list[bytes]] = {}
        """By referred patient without a number, the facility's own patients who may be her."""
        self._filed, self._followed = 0, (0, 0)
        """How many messages were filed; and that with the referrals' changes, when last seen."""
        node.sessions._at_lock.append(self._forget)
        node.erasure.at_erasure.append(self._forget)

    def _forget(self) -> None:
        self._memory, self._likely, self._followed = Memory(self._node), {}, (0, 0)
        self._store.recount()

    def _filing(self) -> Filing:
        return Filing(self._node, self._store, self._memory)

    # --- sources ------------------------------------------------------------------------------

    @act(
        ADMIN_ROLES,
        name="source",
        example="laboratory --port 2575",
        words=words.sources,
        does="Save",
    )
    async def set_source(
        self,
        name: SourceName,
        *,
        port: Annotated[int, Says(help="listen for MLLP on it", limit=65_535)] = 0,
        host: Annotated[str, Says(help="this machine's address to listen on")] = "127.0.0.1",
        allow: Annotated[Texts, Says(help="an address that may connect", items=16)] = (),
        folder: Annotated[
            Path | None, Says(help="take its files, and delete them", form="path", find=local_path)
        ] = None,
        charset: Annotated[str, Says(help="such as GBK, for messages that name none")] = "",
        zone: Annotated[str, Says(help="the zone of times without one: +08:00")] = "",
        numbers: Annotated[str, Says(help="the FHIR system of its patient numbers")] = "",
        authority: Annotated[str, Says(help="what PID-3.4 calls that system")] = "",
        codes: Annotated[
            Texts, Says(option="code", metavar="OWN=LOINC", help="such as K=2823-3", items=2_000)
        ] = (),
        analyser: Annotated[bool, Says(help="it never registers a patient")] = False,
        outside: Annotated[
            bool, Says(help="another facility's: its cases do not count here")
        ] = False,
        both_acks: Annotated[bool, Says(help="it waits for AA after CA")] = False,
        remove: Annotated[bool, Says(help="stop receiving from it")] = False,
    ) -> Sources:
        """Add or replace a system that sends HL7 v2, by MLLP or into a folder."""
        known, where = self._store.sources(), await in_thread(folder.resolve) if folder else None
        if where and not await in_thread(where.is_dir):
            raise NotFound(say("no such file or folder: {0}", folder))
        source = Source(
            name=name, port=port, host=host, allow=allow, folder=str(where or ""), charset=charset,
            zone=zone, numbers=numbers, authority=authority, codes=codes, analyser=analyser,
            own=not outside, both_acks=both_acks,
        )  # fmt: skip
        if remove:  # its queued and waiting messages are still read by its settings
            if name not in known:
                raise NotFound.of("name", "not known here", hint="see `p2pmed import sources`")
            source = replace(known[name], port=0, folder="")
        _check(source, [each for each in known.values() if each.name != name])
        is_unused = remove and not self._store.queued and not self.count()
        self._store.set_source(name, None if is_unused else source)
        await self._node.desk.flush()
        way = (
            "removed"
            if remove
            else " ".join(filter(None, (f"{host}:{port}" * bool(port), source.folder)))
        )
        self._node.sessions._device_staff.note("source_changed", f"{name}: {way}")
        await self._name_folders()
        with suppress(TimeoutError):  # a stopped home listens to nobody
            await asyncio.wait_for(self._is_running.wait(), START_S)
            await self._listen()
        return self.sources()

    @act(ADMIN_ROLES, words=words.sources)
    def sources(self) -> Sources:
        """The systems that send HL7 v2, with their counts since p2pmed started."""
        return Sources(sources=self._states(), queued=self._store.queued)

    def _states(self) -> tuple[SourceState, ...]:
        receiver, found = self._receiver, []
        for name, source in self._store.sources().items():
            faults = (
                receiver.faults.get((name, e)) for e in ("port", "folder") if getattr(source, e)
            )
            state = SourceState(
                source=source,
                received=receiver.received[name],
                refused=receiver.refused[name],
                last_refusal=receiver.last_refusal.get(name, ""),
                fault="; ".join(filter(None, (self._stoppage(), *faults))),
            )
            found.append(state)
        return tuple(found)

    @act(
        ADMIN_ROLES,
        example="results/ --from laboratory",
        words=words.imported,
        good="complete",
        does="Save",
        reads_to="show",
    )
    async def hl7(
        self,
        paths: Annotated[
            OneOrMore[Path],
            Says(help="a file or a folder", form="path", items=10_000, find=local_path),
        ],
        *,
        source: Annotated[
            str, Says(option="from", help="the sender's name: the same each time", limit=32)
        ],
    ) -> ImportedMessages:
        """Import HL7 v2 results, admissions and summaries from files; repeating it adds nothing."""
        self._node.sessions.must_be_open()
        sender = self._store.sources().get(source) or Source(name=source)
        _check(sender, [])
        filing, done, refused = self._filing(), list[bool](), list[Refused]()
        for path in await in_thread(partial(_files, paths)):
            refused += await self._import_file(path, sender, filing, done)
        await self._node.desk.flush()
        return ImportedMessages(
            taken=sum(done), waiting=done.count(False), refused=tuple(refused), complete=not refused
        )

    async def _import_file(
        self, path: Path, source: Source, filing: Filing, done: list[bool]
    ) -> list[Refused]:
        """Add to ``done`` whether each message was imported; the refused ones stay in the file."""
        errors, number, broken = list[tuple[int, InvalidTransaction | OSError]](), 0, 0
        try:
            async with aclosing(batches_in(path)) as batches:
                async for whole in (each async for batch in batches for each in batch):
                    number += 1
                    taken = []
                    for raw in by_person(whole):
                        try:
                            taken.append(await self._import_one(raw, source, filing))
                        except InvalidTransaction as error:
                            errors.append((number, error.with_traceback(None)))
                            broken += not isinstance(error, Unwanted)
                    done += [all(taken)] if taken else []
                    if broken > BROKEN_MAX:
                        why = say("more than {0} messages of a file are broken", BROKEN_MAX)
                        raise InvalidTransaction(why)
        except (InvalidTransaction, OSError) as error:
            errors.append((0, error))
        return [
            Refused(path.name + f" ({n})" * (n > 0 and number > 1), refusal_with_advice(e))
            for n, e in errors
        ]

    async def _import_one(self, raw: bytes, source: Source, filing: Filing) -> bool:
        message = await self._receiver.checked(raw, source)
        if not self._store.has_space(len(raw)):
            raise no_room()
        async with self._importing:
            return await self._file(message, filing)

    # --- in the background --------------------------------------------------------------------

    async def keep(self) -> None:
        """Listen, watch folders and import the queue, until it is cancelled."""
        self._is_running.set()
        try:
            with self._node.sessions.unattended():
                async with asyncio.TaskGroup() as group:
                    group.create_task(self._watch())
                    group.create_task(self._import_queue())
        finally:
            self._is_running.clear()
            await self._receiver.listen(())

    async def _listen(self) -> None:
        async with self._binding:
            await self._receiver.listen(self._store.sources().values())

    async def _name_folders(self) -> None:
        if home := self._node.sessions._home:
            await in_thread(partial(name_for_service, home, [*self._store.sources().values()]))

    async def _watch(self) -> None:
        with suppress(OSError):  # the folder's own fault tells of it, if it matters
            await self._name_folders()
        for round_number in count(1):
            await self._outlast("ports", self._listen)
            await self._outlast(
                "folders", partial(self._folders.look, self._store.sources().values())
            )
            if self._node.sessions.unlocked:
                await self._outlast("follow-ups", partial(finish_follow_ups, self._node))
            if round_number % REFERRED_ROUNDS == 0 and self._node.sessions.unlocked:
                await self._outlast("referrals", self._follow)
            self._report()
            self._arrived.set()  # somebody may have unlocked the node
            await asyncio.sleep(LOOK_S)

    async def _outlast(self, task: str, step: Callable[[], Awaitable[object]]) -> None:
        """Run one step of a task. If it fails, that is a finding until a later step works."""
        try:
            await step()
        except Locked:  # a session has just ended
            return
        except Exception as error:
            if task not in self._stopped:  # its message may name a patient
                log.error(
                    "the intake failed: %s at %s", type(error).__name__, traceback_places(error)
                )
            self._stopped[task] = type(error).__name__
        else:
            self._stopped.pop(task, None)

    def _stoppage(self) -> str:
        errors = ", ".join(sorted({*self._stopped.values()}))
        return say("messages are not imported, because of an error: {0}", errors) if errors else ""

    def _report(self) -> None:
        """Tell ``doctor`` and *Today* what keeps messages from arriving."""
        report = partial(self._node.desk.report, check="intake")
        stopped, states = self._stoppage(), self._states()
        do = say(
            "restart this computer; if that does not help, send its log to whoever looks after it"
        )
        report("intake_stopped", stopped, do, level="fail")
        faults = [
            say("{0}: {1}", e.source.name, e.fault) for e in states if e.fault and not stopped
        ]
        report(
            "intake_source",
            next(iter(faults), ""),
            say("see `p2pmed import sources`"),
            level="fail",
        )
        is_held_up = self._store.queued and not self._node.sessions.unlocked
        says = say("messages from the hospital's systems wait until somebody signs in")
        report("intake_locked", says if is_held_up else "", say("sign in"))

    async def _follow(self) -> None:
        """Learn who was referred; and who has which number, which an erasure goes by."""
        await self._memory.referred.follow()
        if self._store.sources() or self.count():
            async with self._importing:
                await Importer(self._node, lambda _: None, None, self._memory).learn_numbers()
        state = self._memory.referred.changes, self._filed
        if self._store.sources() and state != self._followed:
            ties, known = self._filing().ties, self._likely
            self._likely = {
                each: known[each] if each in known else [*await ties.likely(each)]
                for each in self._unnumbered_referrals()
            }
            await self._refresh_strays()
            self._followed = state

    def _unnumbered_referrals(self) -> dict[bytes, bytes]:
        """By patient, the first open referrals that have no number."""
        node = self._node
        return dict(islice(untied_referrals(node, node.referrals._not_closed()).items(), SHOWN))

    def _strays(self) -> StrayReports:
        filing = self._filing()
        return StrayReports(self._node, self._store, filing.own, filing.ties)

    def _unsure(self) -> UnsureRecords:
        return UnsureRecords(self._node, self._store, self._filing().ties.mover)

    async def _refresh_strays(self, *more: tuple[bytes, bytes]) -> None:
        """Update the items for reports that may be a referred patient's, durably."""
        likely = [(each, referred) for referred, some in self._likely.items() for each in some]
        if likely or more or self.count():
            async with self._importing:
                await self._strays().refresh([*likely, *more])
                await self._unsure().refresh()
            await self._node.desk.flush()

    async def _import_queue(self) -> None:
        while await self._arrived.wait():
            self._arrived.clear()
            await self._outlast("queue", self._drain)

    async def _drain(self) -> None:
        """Import what is queued now. After a crash some are imported again, which adds nothing."""
        if not self._node.sessions.unlocked:
            return
        filing = self._filing()
        if not self._is_split or MOVES.first(self._node.desk.disk, 1):
            async with self._importing:
                await self._holder.split_former()
                self._is_split = True
                await filing.ties.mover.finish()
        for _ in range(left := self._store.queued):
            async with self._importing:
                if not self._store.queued:
                    break
                number, sealed = self._store.oldest()
                if message := self._store.opened(sealed):
                    await self._file_queued(message, filing, self._store.is_doubted(number))
                elif sealed:
                    header = Header(
                        came_ms=self._node.desk.now_ms(), size=len(sealed), candidates=()
                    )
                    self._store.hold(self._node.desk.entropy.token(16), header, sealed)
                self._store.pop(number)
        if left:
            await self._node.desk.flush()

    async def _file_queued(self, message: Message, filing: Filing, is_doubted: bool) -> None:
        raws = by_person(message.raw) if message.format == "hl7" else [message.raw]
        for each in (replace(message, raw=raw) for raw in raws):  # 0.5.0 queued several as one
            if is_doubted:
                why = say("PID-3: an erased patient had this number, and perhaps other details")
                await self._holder.hold(each, UnclearIdentity(why))
            else:
                await self._file(each, filing)

    async def _file(self, message: Message, filing: Filing) -> bool:
        """Import a message, or let it wait with the reason; whether it was imported."""
        name = await self._node.desk.by_size(len(message.raw), self._store.id_of, message)
        try:
            if message.format == "fhir":
                await self._take(message.raw, message.source, message.answers)
            else:
                await filing.file(message, name)
        except Locked, StorageError:
            raise
        except P2pmedError as error:
            await self._holder.hold(message, error)
        except Exception as error:  # one odd message must stop no other
            log.error(
                "a message was not imported: %s at %s",
                type(error).__name__,
                traceback_places(error),
            )
            await self._holder.hold(
                message, InvalidTransaction("this computer failed to import it")
            )
        else:
            self._store.release(name)
            self._filed += 1
            return True
        return False

    # --- for the FHIR doors -------------------------------------------------------------------

    async def take(self, raw: bytes, name: str, answers: ImportAnswers) -> Counts:
        """Import one FHIR document. Raises ``UnclearIdentity``, or why it is refused."""
        async with self._importing:
            return await self._take(raw, name, answers)

    async def _take(self, raw: bytes, name: str, answers: ImportAnswers) -> Counts:
        importer = Importer(self._node, lambda _: None, answers, self._memory)
        await importer.take(raw, name)
        return importer.counts

    async def hold(
        self, answers: ImportAnswers, name: str, raw: bytes, question: UnclearIdentity
    ) -> bool:
        """Keep a FHIR document until a person answers; ``False`` if there is no room for it.

        Of a document about several people, the parts that raise no question are imported.
        """
        if len(raw) > HELD_BYTES_MAX or not self._store.has_space(len(raw)):
            return False
        now = self._node.desk.now_ms()
        message = Message(format="fhir", source=name, raw=raw, came_ms=now, answers=answers)
        await self._holder.hold(message, question)
        await self._node.desk.flush()
        with self._node.sessions.unattended():
            await self._drain()
        return True

    async def referred(self, raw: bytes) -> bytes | None:
        """Whom a FHIR Patient means, if it is like somebody who was referred here, or has the
        number of one. Raises ``UnclearIdentity``.
        """
        node, lent = self._node, self._node.opener.lent_records
        journal = ImportJournal(node.desk.disk, journal_key(node.keys.signing_seed))
        numbers = await node.desk.by_size(len(raw), lambda: patient_identifiers(json_of(raw)))
        owners = (each for number in numbers for each in journal.referred(by_number(number)))
        if not any(map(lent.way_back, owners)) and not await self._memory.referred.like(raw):
            return None
        async with self._importing:
            return await Importer(node, lambda _: None, ImportAnswers(own=True), self._memory).who(
                raw
            )

    async def retry(self) -> None:
        """Try the waiting FHIR documents again: an import may have answered their questions."""
        await self._retry(lambda message, _: message.format == "fhir")

    # --- what waits ---------------------------------------------------------------------------

    def count(self) -> int:
        """How many messages wait for a person."""
        return sum(1 for _ in WAITING.rows(self._node.desk.disk))

    @act(CARE, reads=True, words=words.waiting, reads_to="show")
    async def waiting(self) -> Waiting:
        """Messages and files that wait until a person says whom they are about."""
        node, found = self._node, []
        node.sessions.must_be_open()
        with node.sessions.unattended():
            await self._drain()
        referrals = await self._untied()
        for name, header in islice(self._store.waiting(), SHOWN):
            message = self._store.opened(self._store.held(name) or b"")
            if message and header.is_move:
                message = replace(message, lines=await self._unsure().lines(message))
            person = (message and message.person) or b"{}"
            who, numbers = describe_person(person, clinic_today(node).isoformat()), json_of(person)
            row = WaitingMessage(
                id=name,
                source=message.source if message else "",
                came=Moment(header.came_ms),
                why=message.why if message else say("this computer has no access to this entry"),
                gravity=header.gravity,
                lines=message.lines if message else (),
                name=who["name"],
                birth_date=who["birth_date"],
                gender=who["gender"],
                numbers=tuple(
                    str(e.get("value", "")) for e in json_objects(numbers.get("identifier"))
                ),
                candidates=(
                    await node.patients.who(await self._candidates(header, person))
                ).patients,
                refused=header.is_refused,
            )
            found.append(row)
        return Waiting(waiting=tuple(found), of=self.count(), referrals=referrals)

    async def _candidates(self, header: Header, person: bytes) -> tuple[bytes, ...]:
        """List whom a waiting message may mean; if it may be anybody, search likely patients."""
        if not header.is_open:
            return header.candidates
        with reads_to("select"):
            alike = [each.patient for each in await namesakes(self._node, person, loosely=True)]
        called = (each for each, _ in await self._memory.referred.named(person))
        return (*dict.fromkeys((*header.candidates, *called, *alike)),)[:CANDIDATES_MAX]

    async def _untied(self) -> tuple[UntiedReferral, ...]:
        """List open referrals without a number; without an HL7 feed, only likely matches."""
        node, ties = self._node, self._filing().ties
        found = [await ties.lacking(*each) for each in self._unnumbered_referrals().items()]
        self._likely = {e.patient.patient: [one.patient.patient for one in e.likely] for e in found}
        await self._refresh_strays()
        return tuple(each for each in found if each.likely or takes_hl7(node.desk.disk))

    @act(
        CARE,
        example="77c0 --patient 3f2a",
        words=words.imported,
        does="Save",
        reads_to="show",
        turn=TurnMode.NONE,
    )
    async def answer(
        self,
        message: MessageId,
        *,
        patient: Annotated[Patient | None, Says(help="it is about this patient")] = None,
        new: Annotated[bool, Says(help="it is about somebody who is not registered")] = False,
        discard: Annotated[bool, Says(help="delete it unread")] = False,
    ) -> Answered:
        """Choose the patient for a waiting message, or try to import it again.

        The sender's number for the patient is kept, so the question is asked once.
        """
        if bool(patient) + new + discard > 1:
            raise Invalid("choose one of the answers")
        if patient and not self._node.patients.is_known(patient):
            raise NotFound("no such patient is known here", code="unknown-patient")
        if (sealed := self._store.held(message)) is None:  # an earlier answer has settled it
            return Answered(taken=0, waiting=self.count())
        taken, found = 0, self._store.opened(sealed)
        header = dict(self._store.waiting())[message]
        if found and found.format == "file":
            await self._receiver.settle_files(message, refused_file(found.raw), discard=discard)
        elif found and header.is_move:
            if patient or new or discard:
                async with self._importing:
                    taken = await self._unsure().settle(found, patient or b"", is_new=new)
        elif found and found.filed_for:
            if patient or new or discard:
                async with self._importing:
                    taken = await self._strays().settle(found, header, patient or b"")
                taken += await self._retry_about((), patient_identifiers(json_of(found.person)))
        elif discard:
            self._store.release(message)
        elif found and await self._is_readable(found, header):
            said = ((found.person, patient or b""),) if patient or new else ()
            answers = replace(found.answers, settled=(*found.answers.settled, *said))
            requested = header.candidates
            async with self._importing:
                taken = await self._file(replace(found, answers=answers), self._filing())
            taken += await self._retry_about(
                requested, patient_identifiers(json_of(found.person or b"{}"))
            )
            taken += await self._retry_refused(found) if header.is_refused else 0
        await self._node.desk.flush()
        return Answered(taken=taken, waiting=self.count())

    async def _retry_refused(self, repaired: Message) -> int:
        """Try again what a source had refused for the same reason as a message that is readable."""
        taken, filing = 0, self._filing()
        waiting = sorted(self._store.waiting(), key=lambda each: each[1].came_ms)
        async for name, header in self._node.desk.paced(waiting, 16):
            each = self._store.opened(self._store.held(name) or b"") if header.is_refused else None
            is_alike = each and (each.source, each.why) == (repaired.source, repaired.why)
            if each and is_alike and not each.lines and await self._is_readable(each, header):
                async with self._importing:  # one with lines is cut off: a person must judge it
                    taken += await self._file(each, filing)
        return taken

    async def _is_readable(self, message: Message, header: Header) -> bool:
        """Check a refused message again, since its source's settings may have changed."""
        source = self._store.sources().get(message.source) or Source(name=message.source)
        try:
            return not header.is_refused or bool(await self._receiver.checked(message.raw, source))
        except InvalidTransaction as error:
            await self._holder.refuse(message.raw, source, error)
            return False

    # --- ties ---------------------------------------------------------------------------------

    @act(CARE, reads=True, words=words.ties, reads_to="list")
    async def ties(
        self, *, patient: Annotated[Patient | None, Says(help="only this patient's")] = None
    ) -> TiedPatients:
        """List the numbers by which this facility's systems know its referred patients."""
        node, lent = self._node, self._node.opener.lent_records
        node.sessions.must_be_open()
        sent = {
            entry.envelope.hlc: entry.envelope.subject
            async for key, row in node.desk.paced(REFERRAL_TABLE.scan(node.state(), patient or b""))
            if lent.takes_answers(row) and (entry := node.find(key[-32:]))
        }
        patients = dict.fromkeys(sent[each] for each in sorted(sent, reverse=True))
        tied = {
            e: some async for e in node.desk.paced(patients, 16) if (some := tied_numbers(node, e))
        }
        rows = (await node.patients.who(tuple(tied)[:SHOWN])).patients
        found = (NumberedPatient(patient=e, numbers=tuple(tied[e.patient])) for e in rows)
        return TiedPatients(ties=tuple(found), of=len(tied))

    @act(
        CARE,
        example="3f2a --number H77",
        words=words.tied,
        does="Save",
        reads_to="decide",
        turn=TurnMode.NONE,
    )
    async def tie(
        self,
        patient: Patient,
        *,
        numbers: Annotated[
            Texts, Says(option="number", help="VALUE, or SYSTEM|VALUE", items=8)
        ] = (),
        remove: Annotated[bool, Says(help="she has none of her present numbers")] = False,
        accept: Annotated[bool, Says(help="accept her open referrals too")] = False,
    ) -> ChangedTie:
        """Set the numbers by which this facility's systems know a referred patient.

        What was filed under them since the referral moves to her, and what was filed
        under her former numbers leaves her record.
        """
        node, ties = self._node, self._filing().ties
        if bool(numbers) == remove:
            raise Invalid.of("number", "needed", hint="give --number, or --remove")
        if not node.opener.lent_records.way_back(patient):
            raise NotFound(say("this patient has no referral to this facility"))
        async with self._importing:
            meant = [*dict.fromkeys([e for each in numbers for e in await ties.meant(each)])]
            await ties.must_not_be_mistyped(
                patient, meant, owners := await ties.owners(patient, meant)
            )
            moved = await ties.change(patient, meant, owners)
        for each in node.referrals.all(patient=patient) if accept else ():
            if not each.row.accepted and each.id in node.opener.lent_records.received(patient):
                await node.referrals.accept(each.id)
        taken = await self._retry_about([patient], meant)
        await node.desk.flush()
        return ChangedTie(
            numbers=tuple(meant),
            moved=moved,
            taken=taken,
            waiting=self.count(),
            held_back=ties.mover.held_back,
            unreadable=ties.mover.unreadable,
        )

    async def tie_accepted(self, patient: bytes, identifier: Mapping[str, Any]) -> None:
        """Store the medical record number assigned to a patient when her referral was accepted.

        It replaces the patient's number of that system. A number that another open referral has
        is not taken: the referral then waits for a person. So do reports that are held back.
        """
        node, ties = self._node, self._filing().ties
        system, value = (text_or_empty(identifier.get(each)) for each in ("system", "value"))
        async with self._importing:
            try:
                meant = await ties.meant(f"{system}|{value}")
            except Invalid:
                return
            tied, owners = tied_numbers(node, patient), await ties.owners(patient, meant)
            if {*meant} <= {*tied} or any(map(node.opener.lent_records.received, owners)):
                return
            try:
                await ties.must_not_be_mistyped(patient, meant, owners)
            except Conflict:
                return
            systems = {each.partition("|")[0] for each in meant}
            others = [each for each in tied if each.partition("|")[0] not in systems]
            await ties.change(patient, [*others, *meant], owners)
            doubted = await ties.owners(patient, meant) if ties.mover.held_back else []
        await self._retry_about([patient], meant)
        await self._refresh_strays(*((each, patient) for each in doubted))
        await node.desk.flush()

    def is_missing_number(self, patient: bytes) -> bool:
        """Whether a referred patient still needs a medical record number to match HL7 messages.

        False if this device receives no HL7 v2.
        """
        return takes_hl7(self._node.desk.disk) and not tied_numbers(self._node, patient)

    async def _retry_about(self, patients: Iterable[bytes], numbers: Iterable[str]) -> int:
        """Try the waiting messages again that may mean some patients, or have some numbers."""
        meant, values = set(patients), set(map(number_value_key, numbers))

        def is_about(message: Message, header: Header) -> bool:
            own = map(number_value_key, patient_identifiers(json_of(message.person or b"{}")))
            return not (meant.isdisjoint(header.candidates) and values.isdisjoint(own))

        taken = await self._retry(is_about)
        await self._refresh_strays()
        return taken

    async def _retry(self, wanted: Callable[[Message, Header], bool]) -> int:
        taken, filing = 0, self._filing()
        waiting = sorted(self._store.waiting(), key=lambda each: each[1].came_ms)
        async for name, header in self._node.desk.paced(waiting, 16):
            async with self._importing:
                message = self._store.opened(self._store.held(name) or b"")
                if (
                    message
                    and not (header.is_refused or header.filed_for or header.is_move)
                    and wanted(message, header)
                ):
                    taken += await self._file(message, filing)
        return taken


def _check(source: Source, others: list[Source]) -> None:
    """Raise ``Invalid`` for a setting that cannot work."""
    if not re.fullmatch("[a-z0-9][a-z0-9-]{0,31}", source.name):
        raise Invalid.of("name", "use small letters, digits and hyphens")
    if len(others) >= SOURCES_MAX:
        raise Invalid.of("name", "more than {0}", SOURCES_MAX)
    if source.charset and not codec_of(source.charset):
        raise Invalid.of("charset", "not known here", hint="UTF-8, GBK, BIG5, 8859/1")
    zone_of(source.zone)
    if source.numbers and not re.fullmatch(r"[a-z]+:\S+", source.numbers):
        raise Invalid.of("numbers", "not known here", hint="https://hospital.example/patients")
    if not all(re.fullmatch(r".+=\d{1,7}-\d", each) for each in source.codes):
        raise Invalid.of("codes", "not known here", hint="K=2823-3")
    try:
        host, *_ = map(ip_address, (source.host, *source.allow))
    except ValueError:
        raise Invalid.of("host", "not an IP address") from None
    if not host.is_loopback and not source.allow:
        raise Invalid.of("allow", "needed", hint="MLLP has no sign-in: name the sender's address")
    for field in ("port", "folder"):
        if (own := getattr(source, field)) and any(own == getattr(e, field) for e in others):
            raise Invalid(say("{0}: another source has it", field))


def _files(paths: tuple[Path, ...]) -> list[Path]:
    every = (sorted(each.rglob("*")) if each.is_dir() else [each] for each in paths)
    return [each for some in every for each in some if not each.is_dir() and each.name[0] != "."]
