"""``node.messages``: reminders by consent, each once; what is not sent is on the list to call."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.loop_yield import next_tick
from p2pmed.aio.write_locks import WorkLock
from p2pmed.errors import ConfigError, Denied, InvalidTransaction, Locked, NotFound, P2pmedError
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.calendars import calendar_day
from p2pmed.functions.completeness import reasons_from
from p2pmed.functions.function import Says, act
from p2pmed.functions.local import put_rows
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.purposes import reads_to
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE, FRONT_DESK_ROLES
from p2pmed.functions.typed_lookups import day_text, find_by_id_prefix
from p2pmed.kinds.fields import DAY_MS
from p2pmed.medical.care.messages import colleagues, formatters, rows
from p2pmed.medical.care.messages import resources as fhir
from p2pmed.medical.care.messages.answers import (
    Exchanged,
    MessageConsent,
    ModemStatus,
    Reminder,
    Reminders,
    Sender,
    Unsorted,
    UnsortedMessage,
    WhyCall,
)
from p2pmed.medical.care.messages.call_notes import NOTED, announce_call
from p2pmed.medical.care.messages.due_messages import MUST_SPEAK, NOTIFIED, Agreed, Due, Occasions
from p2pmed.medical.care.messages.inbox import NO_HEADERS, Inbox
from p2pmed.medical.care.messages.message_parser import dialled, distinct, is_same_number
from p2pmed.medical.care.messages.recipients import (
    customers,
    fills_of_lots,
    product_name,
    recipients,
)
from p2pmed.medical.care.messages.resources import TEXTED
from p2pmed.medical.care.messages.rows import Fate, Modem, fate_row, fates, modem_of
from p2pmed.medical.care.messages.spool import STAGED, Spool
from p2pmed.medical.care.messages.texts import NAMELESS, Occasion, Tongue, text_for
from p2pmed.medical.care.visits import DAYS, VisitSubject, is_private
from p2pmed.medical.clinic_time import local_time
from p2pmed.medical.record.access.recall_contacts import contacts
from p2pmed.medical.record.access.record_batch import RecordBatch
from p2pmed.medical.record.access.shared_rows import read_rows, shares_rows
from p2pmed.medical.record.implants import Implant
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.supply.medicines.lots.recalled_lots import Recalls
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path
from p2pmed.system.files import is_read_only
from p2pmed.values import Moment
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.care.messages.context import MessagesContext

log = logging.getLogger("p2pmed.node")

LOOK_S: Final = 3.0
ROUND_MS: Final = 15 * 60_000
"""So often reminders are worked out, and at each sign-in."""
STUCK_MS: Final = 12 * 3_600_000
"""A message that the daemon has not taken by then is withdrawn, and somebody calls."""
GRACE_MS: Final = 15 * 60_000
"""The same outside the hours for sending: a modem that recovers must wake nobody."""
SHOWN_MS: Final = 3 * DAY_MS
KEPT_MS: Final = 400 * DAY_MS
PATIENCE_S: Final = 2.0
REVEALED_CATEGORIES: Final = {
    Occasion.VACCINE: Category.IMMUNIZATION,
    **dict.fromkeys(MUST_SPEAK, Category.MEDICATION),
}
"""The category that a reminder tells of, where it is not the general one."""

Hour: TypeAlias = Annotated[int, Says(help="the hour of the day, in the clinic's time", limit=24)]
MessageId: TypeAlias = Annotated[
    str, Says(help="the message's reference number, from `messages unsorted`", limit=20)
]


class Messages:
    """``node.messages``: text messages to and from patients, or a list to call."""

    def __init__(self, node: MessagesContext) -> None:
        self._node = node
        self._occasions = Occasions(node)
        self._inbox = Inbox(node, self._occasions)
        self._working = WorkLock()
        self._is_failing = False
        """Whether the last look at the spool failed, as for a file that we may not read."""
        self._last_round = (0, 0)
        """The number of its session, and its time."""
        self._passed: dict[tuple[int, frozenset[bytes]], set[bytes]] = {}
        """For one day and its recalls, the hand-overs that are of no recalled lot."""

    # --- the modem --------------------------------------------------------------------------

    @act(ADMIN_ROLES, example="/var/spool/gammu", words=formatters.status, does="Save")
    async def modem(
        self,
        folder: Annotated[
            Path | None,
            Says(
                help="the modem's folder, which contains inbox, outbox, sent and error",
                form="path",
                find=local_path,
            ),
        ] = None,
        *,
        from_hour: Hour = 8,
        until_hour: Hour = 20,
        off: Annotated[bool, Says(help="stop using the modem")] = False,
    ) -> ModemStatus:
        """Name the folder of Gammu's SMS daemon on this computer, and the hours for sending."""
        if (folder is None) != off:
            raise ConfigError(
                "choose exactly one of these",
                hint=(
                    "enter the folder that the text message modem uses, or switch messages off "
                    "(--off)"
                ),
            )
        named = str(await asyncio.to_thread(Path(folder).absolute)) if folder else ""
        if named and (unusable := Spool(named).unusable()):
            hint = (
                say("a service needs ReadWritePaths={0}: add it with `systemctl edit`", named)
                if is_read_only(named)
                else "install gammu-smsd, and add this user to the group gammu"
            )
            raise ConfigError(say("cannot read and write {0}", unusable), hint=hint)
        if not 0 <= from_hour < until_hour <= 24:
            raise ConfigError("with these hours, no messages could ever be sent")
        async with self._working:
            if (old := self._modem()) and old.folder != named:
                with contextlib.suppress(OSError):
                    await self._inbox.collect(Spool(old.folder))
                    await self._settle(Spool(old.folder), keep=set(), others=Fate.FAILED)
            row = codec.encode(Modem(named, from_hour, until_hour)) if named else None
            await self._set(rows.MODEM.prefix, row)
        self._last_round = (0, 0)
        return self.status()

    @act(ALL_STAFF, words=formatters.status)
    def status(self) -> ModemStatus:
        """Show the modem's folder, and how many messages wait or have failed."""
        modem, since = self._modem(), self._node.desk.now_ms() - SHOWN_MS
        found = [fate for _, _, fate, at in fates(self._node.desk.disk) if at > since]
        return ModemStatus(
            folder=modem.folder if modem else "",
            hours=(modem.from_hour, modem.until_hour) if modem else (0, 0),
            no_headers=bool(NO_HEADERS.get(self._node.desk.disk)),
            unusable=Spool(modem.folder).unusable() or modem.folder * self._is_failing
            if modem
            else "",
            queued=found.count(Fate.QUEUED),
            failed=found.count(Fate.FAILED),
            unsorted=len(self._inbox.keys()),
            urgent=len(self._inbox.urgent),
            is_elsewhere=colleagues.colleagues_modem(self._node.desk) is not None,
        )

    @reads_to("list")
    async def to_call_now(self) -> list[tuple[str, list[str]]]:
        """Internal: the numbers of the urgent messages that wait, each with whose it may be.

        It has none of their words, so reception may see it.
        """
        waiting = self._inbox.waiting() if self._inbox.urgent else {}
        found = dict[str, list[str]]()
        for message in (each for key, each in waiting.items() if key in self._inbox.urgent):
            people = await self._node.visits._people(self._inbox.senders(message))
            found[message.sender] = [each.name for each in people.values()]
        return [*found.items()]

    async def keep(self) -> None:
        """Look at the spool for as long as the node runs."""
        node, fault = self._node, ""
        while True:
            seen, is_idle = node.desk.changes.count, False
            try:
                session, last_ms = self._last_round
                is_recent = abs(node.desk.now_ms() - last_ms) < ROUND_MS
                if (
                    self._modem()
                    and node.sessions.unlocked
                    and not (is_recent and session == node.sessions._number)
                ):
                    await self.exchange()
                else:
                    await self.receive()
                fault, is_idle = "", not (self._modem() or self._inbox.has_work())
            except Locked:
                pass  # the last person left meanwhile
            except (P2pmedError, OSError) as error:
                if fault != (fault := type(error).__name__):
                    log.warning("text messages wait: %s; see `p2pmed messages status`", fault)
            await next_tick(LOOK_S)
            if is_idle:  # without a modem, only a colleague's note brings a message
                await node.desk.changes.after(seen)

    @act(CARE, words=formatters.exchanged, does="Send", reads_to="list", turn=TurnMode.NONE)
    async def exchange(self) -> Exchanged:
        """Save the text messages received, and send those due; this also happens automatically."""
        node, modem = self._node, self._modem()
        if modem is None:
            raise ConfigError(
                "this computer has no text message modem", hint="see `p2pmed messages due`"
            )
        if unusable := Spool(modem.folder).unusable():
            raise ConfigError(say("cannot read and write {0}", unusable))
        node.sessions.must_be_open()
        self._last_round = node.sessions._number, node.desk.now_ms()
        await node.views.refresh(TEXTED, DAYS)  # a wish to stop must not be among the unread
        filed, count = await self.receive(), 0
        node.desk.days.must_be_sure()
        with node.sessions.unattended():
            async with self._working:
                pending = await self._pending()
                going = []
                for each in pending:
                    if agreed := self._occasions.allowed(each.patient):
                        going.append((each, agreed))
                    await node.sessions._give_way()
                spool = Spool(modem.folder)
                wanted = {e.key: (to.number, self._text(e, to.language)) for e, to in going}
                await self._settle(spool, keep=await asyncio.to_thread(spool.revise, wanted))
                await self._note_failures(pending)
                if self._is_time_to_send():
                    count = await self._send_all(spool, going)
                await self._settle(spool)
        return Exchanged(filed=filed, handed_over=count, modem=self.status())

    async def receive(self) -> int:
        """Take in what has come, and file it if somebody is signed in; how many were filed."""
        node = self._node
        async with self._working:
            if modem := self._modem():
                try:
                    await self._inbox.collect(Spool(modem.folder))
                    await self._settle(Spool(modem.folder))
                    self._is_failing = False
                except OSError:  # a file that we cannot delete must not be filed again and again
                    self._is_failing = True
                    return 0
            if node.sessions.unlocked:
                colleagues.notify_modem(node.desk, modem)
                await self._inbox.take_shared()
            if not (node.sessions.unlocked and self._inbox.has_work()):
                return 0
            with node.sessions.unattended():
                if await node.views.refresh(TEXTED, patience_s=PATIENCE_S):
                    return 0  # an unread patient may have the same number
                await self._inbox.forget_erased()
                filed = await self._inbox.sort()
                await self._withdraw_stopped()
        return filed

    async def _note_failures(self, pending: list[Due]) -> None:
        """So that the timeline says so, and the other computers of this place list them."""
        for due in pending:
            has_failed = due.fate in (Fate.FAILED, Fate.WITHDRAWN)
            if has_failed and self._occasions.noted(due) is Fate.SENT:
                await self._notify_colleagues(due, Fate.FAILED)
            if has_failed and self._occasions.recorded(due.name) is Fate.SENT:
                with contextlib.suppress(Denied, NotFound, InvalidTransaction):
                    await self._entry(due, Fate.FAILED, self._text(due, Tongue.EN)).write()
                    await self._node.views.refresh(TEXTED, patients=[due.patient])

    async def _send_all(self, spool: Spool, going: list[tuple[Due, Agreed]]) -> int:
        """Several occasions with the same words make one message; how many were staged."""
        staged: set[tuple[bytes, str]] = set()
        for due, agreed in going:
            if due.fate is None:
                text = self._text(due, agreed.language)
                is_welcome = due.occasion is Occasion.WELCOME
                shared = self._occasions.shared_welcomes(agreed) if is_welcome else set()
                if Fate.QUEUED in shared:
                    continue  # it may yet fail, or be withdrawn
                if Fate.SENT in shared or (agreed.patient, text) in staged:
                    with contextlib.suppress(Denied, NotFound, InvalidTransaction):
                        await self._note(due, Fate.SENT, text)
                elif await self._send(spool, due, agreed.number, text):
                    staged.add((agreed.patient, text))
        return len(staged)

    async def _send(self, spool: Spool, due: Due, number: str, text: str) -> bool:
        """Stage it, then note it durably; ``_settle`` hands it over."""
        await asyncio.to_thread(spool.stage, due.key, number, text)
        try:
            await self._note(due, Fate.QUEUED, text)
        except (
            Denied,
            NotFound,
            InvalidTransaction,
        ):  # the record has closed: it stays on the list to call
            await self._set(rows.OUT.prefix + due.patient + due.key, self._row(Fate.FAILED))
            return False
        return True

    async def _settle(
        self, spool: Spool, keep: set[bytes] | None = None, others: Fate = Fate.WITHDRAWN
    ) -> None:
        """Bring rows and spool into step. With ``keep``, withdraw all other queued messages."""
        desk, files = self._node.desk, await asyncio.to_thread(spool.ours)
        now, is_changed = desk.now_ms(), False
        if not files and keep is None:
            return  # a file that has vanished is found at the next round
        patience = STUCK_MS if self._is_time_to_send() else GRACE_MS
        for patient, key, fate, since in fates(desk.disk):
            where, path = files.get(key, ("", Path()))
            row: bytes | None = None
            end = Fate.SENT if where == "sent" else Fate.FAILED
            if fate is Fate.QUEUED and where in (STAGED, "outbox"):
                is_fresh = now - since < patience
                if is_fresh and keep is not None and key not in keep:
                    end = others
                elif is_fresh and self._has_closed(patient):
                    end = Fate.WITHDRAWN
                elif is_fresh:
                    del files[key]
                    if where == STAGED:
                        spool.release(path)
                    continue
                spool.delete(path)
            if fate is Fate.QUEUED:
                row = self._row(end)
            elif since > now - KEPT_MS:
                continue
            rows.OUT.put(desk.disk, patient + key, row)
            is_changed = True
        if is_changed:
            await desk.flush()
        await asyncio.to_thread(spool.delete, *(path for _, path in files.values()))

    def _has_closed(self, patient: bytes) -> bool:
        """Whether this place has lost the right to a record; a locked node cannot tell."""
        try:
            with contextlib.suppress(Locked), self._node.sessions.unattended():
                self._node.desk.ring(patient)
        except Denied, NotFound:
            return self._node.sessions.unlocked
        return False

    async def _withdraw_stopped(self) -> None:
        if modem := self._modem():
            queued = [
                (p, k) for p, k, fate, _ in fates(self._node.desk.disk) if fate is Fate.QUEUED
            ]
            keep = {key for patient, key in queued if self._occasions.allowed(patient)}
            with contextlib.suppress(OSError):  # ``status`` says so
                await self._settle(Spool(modem.folder), keep=keep)

    def _text(self, due: Due, language: Tongue) -> str:
        desk = self._node.desk
        name = desk.clinic_name()
        day = calendar_day(due.day[:10], desk.days.calendar) + due.day[10:]
        return text_for(due.occasion, language, sender="" if is_private(name) else name, day=day)

    async def _note(self, due: Due, fate: Fate, text: str) -> None:
        key, row = rows.OUT.prefix + due.patient + due.key, self._row(fate)
        if due.occasion is Occasion.LOT and fate is Fate.CALLED:
            rows.CALL.put(self._node.desk.disk, due.patient + due.key, NOTIFIED.encode())
            await announce_call(self._node, due.patient, due.name, NOTIFIED)
        if due.occasion in NAMELESS:
            await self._set(key, row)
            await self._notify_colleagues(due, fate)
            return
        written = self._entry(due, fate, text)
        written.local.append((key, row))
        await written.write()

    async def _notify_colleagues(self, due: Due, fate: Fate) -> None:
        """Of an appointment's reminder, which no record has. A recall's call has its own note."""
        if due.occasion not in MUST_SPEAK and shares_rows(self._node.desk):
            await announce_call(self._node, due.patient, due.name, NOTED[fate])

    def _entry(self, due: Due, fate: Fate, text: str) -> RecordBatch:
        written = RecordBatch(self._node, due.patient)
        written.add(fhir.reminder(self._now(due.patient), due.occasion, due.name, text, fate))
        return written

    # --- the list to call -------------------------------------------------------------------

    async def _pending(self, *, stays: tuple[Occasion, ...] = ()) -> list[Due]:
        """Reminders of which the patient has not been told."""
        await self._occasions.refresh(PATIENCE_S)
        with reads_to("select"):
            every = await self._occasions.all()
            dead = await self._node.visits._reported_dead() if every else ()
        every = [e for e in every if e.patient not in dead or e.occasion in MUST_SPEAK]
        done = (Fate.SENT, Fate.CALLED)
        return [e for e in every if e.fate not in ((Fate.CALLED,) if e.occasion in stays else done)]

    @act(FRONT_DESK_ROLES, words=formatters.reminders, reads_to="list")
    async def due(self) -> Reminders:
        """List patients who need a reminder or a call, and have not received a message."""
        node = self._node
        await read_rows(node)
        unread = await self._occasions.refresh(PATIENCE_S)
        unread = max(unread, await node.visits._agenda.refresh())
        pending = await self._pending(stays=MUST_SPEAK)
        with reads_to("select"):
            people = await node.visits._people(each.patient for each in pending)
        left = await contacts(node, (e.patient for e in pending if e.occasion in MUST_SPEAK))
        modem = self._modem() or colleagues.colleagues_modem(node.desk)
        found = [
            Reminder(
                patient=each.patient,
                name=person.name,
                phone=person.phone,
                occasion=each.occasion,
                day=each.day,
                why=self._why(each, modem),
                lot=each.lot,
                pack_lot=each.pack_lot,
                product=await self._product(each),
            )
            for each in pending
            if each.occasion is not Occasion.WELCOME
            if (person := left.get(each.patient) or people.get(each.patient))
            if each.patient in left or not people[each.patient].died
        ]
        await node.visits._people(each.patient for each in found)
        await node.reader.reading(
            lines=(
                (e.patient, REVEALED_CATEGORIES.get(e.occasion, Category.GENERAL)) for e in found
            )
        )
        reasons = reasons_from(closed=self._node.views.closed(DAYS, ours=True))
        return Reminders(people=tuple(found), unread=unread, incomplete_because=reasons)

    async def _product(self, due: Due) -> str:
        lot = due.lot or due.pack_lot
        return await product_name(self._node, due.patient, due.code, lot) if due.code else ""

    async def recalled_lots(self) -> list[str]:
        """The recalled lots of loose goods and implants of which somebody is still to be told."""
        return sorted({lot or "?" for lot, _, _ in await self.recalled_goods()})

    async def recalled_goods(self) -> list[tuple[str, str, str]]:
        """Internal: lot, product code and name of each recall with a patient still to call."""
        if not self._occasions.has_recalls():
            return []
        await self._occasions.refresh(PATIENCE_S)
        with reads_to("select"):
            due = self._occasions.wanted(self._occasions.of_lots())
            lots = {(each.lot, each.code) for each in due if each.fate is not Fate.CALLED}
        return sorted((lot, code, Recalls(self._node.desk).name_of(code)) for lot, code in lots)

    async def recalled_sales(self) -> list[tuple[str, str, str]]:
        """Internal: list the recalled lots whose customers have not all been called yet."""
        desk = self._node.desk
        recalls = Recalls(desk)
        if not recalls.entries:
            return []
        # A first page asks this, and must not open a year's hand-overs each time.
        key = desk.days.this_day(), recalls.entries
        self._passed = {key: (passed := self._passed.get(key, set()))}
        await self._occasions.refresh(PATIENCE_S)
        with reads_to("select"):
            due = map(self._occasions.call_to, await customers(self._node, None, passed))
            lots = {(each.lot, each.code) for each in due if each.fate is not Fate.CALLED}
        return sorted((lot, code, recalls.name_of(code)) for lot, code in lots)

    async def lot_calls(self, code: str, lot: str) -> dict[bytes, str]:
        """Who got loose goods or an implant of a lot, each with what came of the call."""
        return {each.patient: each.outcome for each in await self._got(code, lot)}

    async def lot_prescribed(self, code: str, lot: str) -> list[tuple[int, int]]:
        """Day and amount of each prescription that was filled from a loose lot for a customer."""
        found = await fills_of_lots(self._node, (code, lot), set())
        return [(each.day, each.goods.count) for each in {e.id: e for e, _, _ in found}.values()]

    async def lot_implants(self, gtin: str, lot: str) -> dict[bytes, Implant]:
        """Find the implants of a GTIN and lot, by patient."""
        await self._occasions.refresh(None, is_asked=True)
        with reads_to("select"):
            found = recipients(self._node, (gtin, lot), with_own_packs=True)
        return {each.patient: each.implant for each in found if each.implant}

    async def note_lot_call(self, code: str, lot: str, patient: bytes, outcome: str) -> None:
        """Store what came of the call to somebody whom ``lot_calls`` lists."""
        for due in (each for each in await self._got(code, lot) if each.patient == patient):
            await self._set(rows.CALL.prefix + due.patient + due.key, outcome.encode())
            await announce_call(self._node, due.patient, due.name, outcome)

    async def _got(self, code: str, lot: str) -> list[Due]:
        await self._occasions.refresh(None, is_asked=True)
        with reads_to("select"):
            others = map(self._occasions.call_to, await customers(self._node, (code, lot)))
            return [*dict.fromkeys((*self._occasions.of_lots((code, lot)), *others))]

    def _why(self, due: Due, modem: Modem | None) -> WhyCall:
        if modem is None:
            return WhyCall.NO_MODEM
        if self._occasions.is_wrong(due.patient):
            return WhyCall.WRONG_NUMBER
        if due.occasion in MUST_SPEAK:
            return WhyCall.MUST_SPEAK
        if self._occasions.allowed(due.patient) is None:
            return WhyCall.NO_CONSENT
        if due.fate in (Fate.FAILED, Fate.WITHDRAWN):
            return WhyCall.FAILED
        desk = self._node.desk
        is_over = int(local_time(desk.now_ms())[11:13]) >= modem.until_hour
        is_near = "" < due.day[:10] <= day_text(desk.days.this_day() + 1)
        is_late = is_over and is_near and due.occasion is not Occasion.MISSED
        return WhyCall.TOO_LATE if is_late else WhyCall.WILL_BE_SENT

    @act(
        FRONT_DESK_ROLES,
        example="3f2a visit",
        words=formatters.reminders,
        does="Save",
        reads_to="list",
    )
    async def called(
        self,
        patient: Patient,
        occasion: Annotated[
            Occasion, Says(help="what the reminder is about, as shown by `messages due`")
        ],
    ) -> Reminders:
        """Record that a patient on the list was informed by telephone or in person."""
        if occasion is Occasion.RECALL:
            raise ConfigError(
                "a call about a recall must be recorded in the recall's list",
                hint="`p2pmed drugs called`",
            )
        await self._node.visits._agenda.refresh()
        async with self._working:
            pending = await self._pending(stays=MUST_SPEAK)
            names = self._occasions.names(patient)
            theirs = [e for e in pending if e.patient in names and e.occasion == occasion]
            if not theirs:
                raise (ConfigError if self._node.patients.is_known(patient) else NotFound)(
                    "this reminder is not on the list", hint="see `p2pmed messages due`"
                )
            for each in theirs:
                await self._note(each, Fate.CALLED, self._text(each, Tongue.EN))
        return await self.due()

    # --- consent ----------------------------------------------------------------------------

    @act(FRONT_DESK_ROLES, example="3f2a zh", reads_to="decide")
    async def agree(
        self,
        patient: Patient,
        language: Annotated[Tongue, Says(help="the language of the messages")],
        *,
        number: Annotated[
            str, Says(help="which telephone number, if the patient has several", limit=40)
        ] = "",
    ) -> Receipt:
        """Record that a patient agrees to text messages from this place."""
        await self._node.people.must_live(patient)
        known = await self.numbers(patient)
        chosen = [each for each in known if not number or is_same_number(each, dialled(number))]
        if len(chosen) > 1:
            raise ConfigError(
                "the patient has several telephone numbers", hint="choose one of them (--number)"
            )
        if not chosen:
            hint = (
                "add the number to the patient's registration first, each number separately and "
                "without words"
            )
            error = ConfigError if self._node.patients.is_known(patient) else NotFound
            raise error("the patient has no such telephone number", hint=hint)
        written = RecordBatch(self._node, patient)
        written.add(fhir.consent(self._now(patient), chosen[0], language))
        written.local.append(rows.NUMBER.row(patient, self._inbox.sealed(chosen[0].encode())))
        [receipt] = await written.write()
        self._last_round = (0, 0)
        return receipt

    async def numbers(self, patient: bytes) -> list[str]:
        """The patient's telephone numbers, as a modem dials them."""
        person = (await self._node.visits._people([patient])).get(patient)
        return distinct(person.phone.split(", ") if person else ())

    @act(FRONT_DESK_ROLES, example="3f2a", partly=True, reads_to="decide")
    async def stop(self, patient: Patient) -> Receipt:
        """Record that a patient wants no more text messages; those not sent yet are withdrawn."""
        written = RecordBatch(self._node, patient)
        written.add(fhir.consent(self._now(patient), "", (await self.show(patient)).language))
        [receipt] = await written.write()
        await self._node.views.refresh(TEXTED, patients=[patient])
        async with self._working:
            await self._withdraw_stopped()
        return receipt

    @act(FRONT_DESK_ROLES, example="3f2a", words=formatters.consent, reads=True, reads_to="show")
    async def show(self, patient: Patient) -> MessageConsent:
        """Show whether a patient gets text messages, and in which language."""
        await self.numbers(patient)  # audits the name
        await self._node.reader.reading(lines=[(patient, Category.GENERAL)])
        await self._node.views.refresh(TEXTED, patients=self._occasions.names(patient))
        await self._node.visits._agenda.of(patient)
        agreed, holds = self._occasions.agreed(patient), self._occasions.allowed(patient)
        return MessageConsent(
            number=holds.number if holds else "",
            language=agreed.language if agreed else Tongue.EN,
            lapsed=bool(agreed and agreed.number and not holds)
            or self._occasions.is_wrong(patient),
        )

    # --- what waits for a person ------------------------------------------------------------

    @act(CARE, words=formatters.unsorted, reads_to="list")
    async def unsorted(self) -> Unsorted:
        """List messages from unknown or shared numbers, and others that are in no record."""
        await self.receive()
        await self._node.views.refresh(TEXTED, patience_s=PATIENCE_S)
        found = []
        for key, message in self._inbox.waiting().items():
            people = (await self._node.visits._people(self._inbox.senders(message))).values()
            found.append(
                UnsortedMessage(
                    message=key,
                    sender=message.sender,
                    came=Moment(self._inbox.sent_ms(message)),
                    urgent=key in self._inbox.urgent,
                    doubted=await self._inbox.is_doubted(message),
                    may_be_half=self._inbox.may_be_half(key, message),
                    text=message.text,
                    patients=tuple(
                        Sender(patient=e.patient, name=e.name, birth_date=e.birth_date)
                        for e in people
                    ),
                )
            )
        return Unsorted(tuple(sorted(found, key=lambda each: not each.urgent)))

    @act(
        CARE, example="77c0 --patient 3f2a", words=formatters.unsorted, does="Save", reads_to="list"
    )
    async def sort(
        self,
        message: MessageId,
        *,
        patient: Annotated[
            Patient | None, Says(help="the patient that the message is about")
        ] = None,
        drop: Annotated[bool, Says(help="discard it: it is not about any patient")] = False,
    ) -> Unsorted:
        """Choose the patient that a message is about, or discard the message."""
        if (patient is None) != drop:
            raise ConfigError(
                "choose exactly one of these",
                hint="choose a patient (--patient), or discard the message (--drop)",
            )
        await self.receive()
        async with self._working:
            waiting = self._inbox.waiting()
            key = find_by_id_prefix(waiting, message, "message", "see `p2pmed messages unsorted`")
            if patient is None:
                await self._inbox.drop(key)
            else:
                await self._inbox.file(key, waiting[key], patient)
        return await self.unsorted()

    def _modem(self) -> Modem | None:
        return modem_of(self._node.desk.disk)

    def _is_time_to_send(self) -> bool:
        modem, hour = self._modem(), int(local_time(self._node.desk.now_ms())[11:13])
        return modem is not None and modem.from_hour <= hour < modem.until_hour

    def _row(self, fate: Fate) -> bytes:
        return fate_row(fate, self._node.desk.now_ms())

    def _now(self, patient: bytes) -> VisitSubject:
        return VisitSubject(patient=patient, visit="", at=local_time(self._node.desk.now_ms()))

    async def _set(self, key: bytes, row: bytes | None) -> None:
        put_rows(self._node.desk.disk, [(key, row)])
        await self._node.desk.flush()
