"""The calls of one machine on one node: they wait in a queue, and go to the ledger in groups.

One group is under way at a time, so calls run in the order in which they were made. There is no
timer: a lone call goes at once, and what comes meanwhile is the next group.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict, deque
from collections.abc import Iterable
from contextlib import suppress
from contextvars import Context
from itertools import zip_longest
from typing import TYPE_CHECKING, Final

import msgspec

from p2pmed.aio.task_ends import cause_of_end, error_for_callers
from p2pmed.errors import REQUEST_ERRORS, CommandFailed, Conflict, LocalProtocolError
from p2pmed.functions.receipts import Receipt
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import Layer, Verdict
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.machines import groups
from p2pmed.mesh.machines.rows import ChangeDropped, FieldDropped
from p2pmed.mesh.machines.schema import read_schema
from p2pmed.mesh.own_machine import SLOTS, Rules, not_assigned
from p2pmed.mesh.reclaims import RECLAIM_TYPE, EntryReclaim
from p2pmed.mesh.seats import validator_keys
from p2pmed.node.joining.obstacles import (
    is_reclaiming,
    leaving_obstacle,
    ledger_obstacle,
    names_of,
    unfit_validator,
    validators_without,
)
from p2pmed.node.joining.settler import Settler
from p2pmed.node.machines.overturned_calls import CountyOutcomes, FirstAnswers
from p2pmed.node.machines.purge import Purger
from p2pmed.node.machines.type_check import Fit
from p2pmed.node.topics.allowance import Allowance
from p2pmed.replica.ordering.local_ledger import other_result
from p2pmed.sentences import say
from p2pmed.values import MutableStruct
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

AGAIN_S: Final = 0.5
"""Before calls that the seats could not run are sent again."""
PAUSES_S: Final = (0, 5, 60, 600)
"""Before each further try of a call that a BFT validator left unrun, unless that one restarts."""
CALL_BYTES: Final = 16
"""What a call takes in its group beside its name, arguments and key, at most."""
DEFLATED_FILL: Final = 0.95
"""How full a compressed group is planned: the next calls may compress less than the last."""
ANSWERS_AT_ONCE: Final = 64
"""Callers that one turn of the loop wakes. More would keep the node's own work waiting, and make so
many objects at once that the garbage collector searches all waiting calls again and again."""

Answer = tuple[bytes, BaseException | None, Entry]
"""A call's outcome, the exception behind it if this node has seen that, and its transaction."""


class _Call(MutableStruct, gc=False):
    name: str
    arguments: bytes
    key: bytes
    answer: asyncio.Future[Answer]


class _Ran(MutableStruct):
    """A final group whose callers have not all been answered yet."""

    entry: Entry
    calls: list[_Call]
    outcomes: list[bytes]
    causes: dict[int, BaseException]
    """By place: the exceptions that this node has seen."""
    answered: int = 0


class _Pause(MutableStruct):
    """A call that BFT validators have left unrun; each try costs the ledger a round of views."""

    call: _Call
    height: int
    """Of the block that left it unrun."""
    tries: int
    until: float
    seats: list[object]
    """``CallQueue._validator_links`` when it began."""


class CallQueue:
    """A call that is cancelled before its group leaves is dropped; after that it may still run."""

    def __init__(self, node: OperatorPort, rules: Rules, allowance: Allowance) -> None:
        self._node, self._rules, self._allowance = node, rules, allowance
        self.rules, self.fit, self.answers = rules, Fit(node, rules), FirstAnswers(node, rules)
        self._place = [(groups.PLACE, self.answers.village.encode(), b"")]
        self.overruled = CountyOutcomes(node, rules)
        self.purger, self.settler = Purger(node, self), Settler(node, self)
        self.turn = asyncio.Lock()
        """Held while a group is under way; whoever else holds it keeps the calls back."""
        self.under_way = 0
        """Calls, reads and requests for leases whose callers are waiting."""
        self._waiting: OrderedDict[asyncio.Future[Answer], _Call] = OrderedDict()
        """The calls that have not been sent, in order, by the future of each."""
        self._ran: deque[_Ran] = deque()
        self._sender: asyncio.Task[None] | None = None
        self._changes, self._loop = node.inner.changes, node.inner.shell.stopped.get_loop()
        self._most = groups.GROUP_CALLS_MAX - 1
        """Calls for the next group: fewer after one that stopped early."""
        self._deflatable = groups.INFLATED_BYTES_MAX
        """So many bytes of calls are expected to fit a group when they are compressed."""
        self._own_hash = groups.schema_hash(rules.schema_json)
        self._is_stalled = False
        """Whether the last group was final, and none of its calls ran."""
        self._is_held = False
        """Whether the sender waits because none of the queued calls can be sent."""
        self._pause: _Pause | None = None
        self.held_by = ""
        """Why calls cannot be sent, if that is for the application's classes."""

    def put(self, name: str, arguments: bytes, key: bytes = b"") -> asyncio.Future[Answer]:
        """Queue a call."""
        self._node.inner.changes.must_be_own_loop()
        call = _Call(name, arguments, key, self._loop.create_future())
        self._waiting[call.answer] = call
        if self._sender is None:
            self._sender = asyncio.create_task(self._send_all(), context=Context())
            self._sender.add_done_callback(self._on_sender_ended)
        elif self._is_held:
            self._changes.announce()
        return call.answer

    def withdraw(self, answer: asyncio.Future[Answer]) -> bool:
        """Free a call whose caller has given up. Returns whether it was still waiting here."""
        return self._waiting.pop(answer, None) is not None

    def _put_back(self, calls: list[_Call]) -> None:
        """Make these the first that wait, except those whose callers have given up."""
        for call in reversed(calls):
            if not call.answer.done():
                self._waiting[call.answer] = call
                self._waiting.move_to_end(call.answer, last=False)

    def post(self, name: str, arguments: bytes) -> asyncio.Future[Answer]:
        """Queue a call whose failure nobody has to hear of."""
        answer = self.put(name, arguments)
        answer.add_done_callback(lambda done: done.cancelled() or done.exception())
        return answer

    def must_announce(self) -> bool:
        """Whether this seat has to tell the ledger of its class's types."""
        node, rules, own = self._node, self._rules, self._rules.schema_json
        home, state = node.inner.core.home, node.final_state()
        agreed = groups.agreed_schema(state, rules.prefix)
        if home is None or home.halted or home.seat is None or agreed is None:
            return False
        reported = groups.announced(state, rules.prefix, node.key)
        if agreed == own:
            return reported not in (b"", self._own_hash)  # it has gone back to the agreed class
        if self.fit.fault():
            return False
        is_stale = epoch_of(state) != home.epoch  # the state names new seats only after a block
        return (
            is_stale
            or reported != self._own_hash
            or not groups.seats_without(state, rules.prefix, own)
        )

    async def _send_all(self) -> None:
        inner, sent = self._node.inner, list[_Call]()
        try:
            while self._waiting:
                sent = []
                inner.refuse_if_stopped()
                inner.refuse_if_halted()
                is_grouped = self._knows(self._rules.group.name)
                if not leaving_obstacle(self._node):
                    sent, calls = self._take(is_grouped=is_grouped)
                if not sent:
                    await self._change()
                    continue
                try:
                    await (self._send_group(sent, calls) if is_grouped else self._send_each(sent))
                except Exception as error:  # it belongs to these callers
                    inner.refuse_if_stopped()  # then this error is only a consequence
                    _fail(sent, error)
        except GeneratorExit:
            raise  # the loop may be closed, and the task is being collected as garbage
        except BaseException as cause:
            _fail([*sent, *self._waiting.values()], error_for_callers(cause))
            if not isinstance(cause, Exception):
                raise
        finally:
            for call in (*sent, *self._waiting.values()):
                call.answer.cancel()
            self._waiting.clear()
            self._sender = None

    def _on_sender_ended(self, sender: asyncio.Task[None]) -> None:
        """A sender that was cancelled before it began has not run its own handlers."""
        cause = cause_of_end(sender)
        if cause is not None and self._sender is sender:
            _fail(self._waiting.values(), error_for_callers(cause))
            self._waiting.clear()
            self._sender = None

    async def _change(self) -> None:
        """Wait for a change of the node, for another call, or for a cancelled one."""
        held, self._is_held = list(self._waiting), True
        for answer in held:
            answer.add_done_callback(self._on_given_up)
        try:
            if held:
                await self._changes.after(self._changes.count)
        finally:
            self._is_held = False
            for answer in held:
                answer.remove_done_callback(self._on_given_up)

    def _on_given_up(self, _: object) -> None:
        """The calls behind a cancelled one may be free to go."""
        self._changes.announce()

    def _knows(self, kind: str, version: int = 1) -> bool:
        home = self._node.inner.core.home
        return home is not None and not home.halted and self._node.desk.knows(kind, version)

    def _group_bytes_max(self) -> int:
        """The bytes that a group's calls may take. A village's county may have older rules."""
        most, name = groups.GROUP_BYTES_MAX, self._rules.group.name
        if not self.answers.village and self._knows(name, self._rules.deflated_group.version):
            most = self._deflatable
        elif not self.answers.village and self._knows(name, self._rules.long_group.version):
            most = groups.LONG_GROUP_BYTES_MAX
        return most - 2 * CALL_BYTES - len(self._place[0][1])

    def _refuse_if_newer(self, agreed: bytes, unfit: Exception | None) -> None:
        if read_schema(agreed).version > self._rules.version:
            raise unfit or Conflict(
                say("the network runs a newer version of {0}", self._rules.machine.__name__),
                hint="update this program",
            )

    def _take(self, *, is_grouped: bool) -> tuple[list[_Call], list[groups.Call]]:
        """The next calls that the seats can run, also as they go into a group."""
        rules, waiting = self._rules, self._waiting
        agreed = groups.agreed_schema(self._node.final_state(), rules.prefix) or rules.schema_json
        is_agreed, paused, unfit = agreed == rules.schema_json, self._paused(), self.fit.error()
        if not is_agreed:
            self._refuse_if_newer(agreed, unfit)
        taken: list[_Call] = []
        calls: list[groups.Call] = []
        held: list[_Call] = []
        known: dict[str, bool] = {}
        trial = Layer(self._node.final_state())
        space, is_behind, most = self._group_bytes_max(), False, self._most if is_grouped else SLOTS
        needs_trial = not is_agreed or rules.store.values.is_mutable
        while waiting and len(taken) < most:
            _, call = waiting.popitem(last=False)
            if call.answer.done():
                continue
            name = call.name
            arguments: bytes | None = call.arguments
            if name in rules.commands:
                error = None if is_agreed else self.fit.lossy_call(agreed, name, call.arguments)
                if error := unfit or error:
                    _fail([call], error)
                    continue
                if name not in known:
                    known[name] = self._knows(rules.kind(name).name)
                is_plain = not call.key and rules.version == 1
                if is_behind or call is paused or not (known[name] and (is_grouped or is_plain)):
                    arguments = None
                elif needs_trial:
                    arguments = self._tried_arguments(agreed, call, trial)
                    if call.answer.done():
                        continue
                is_behind = arguments is None  # later commands must not overtake it
            elif not is_grouped:
                arguments = None
            if arguments is None:
                held.append(call)
                continue
            space -= len(name) + len(arguments) + len(call.key) + CALL_BYTES
            if space < 0 and taken:
                self._put_back([call])
                break
            taken.append(call)
            calls.append((name, arguments, call.key))
        self._put_back(held)
        self.held_by = self._needs_update(is_grouped=is_grouped) if held else ""
        return taken, calls

    def _tried_arguments(self, agreed: bytes, call: _Call, trial: Layer) -> bytes | None:
        """Try a call after those before it, and refuse it if it changes a row in place.

        Returns its arguments for the seats; ``None`` if they cannot run it, or would drop a field.
        """
        node, rules = self._node, self._rules
        arguments = rules.arguments_under(agreed, call.name, call.arguments)
        if arguments is None or not rules.extends(agreed):
            return arguments
        tried = call.name, call.arguments, call.key
        error = rules.trial(agreed, tried, trial, node.key, node.desk.now_ms())
        if isinstance(error, ChangeDropped):
            _fail([call], not_assigned(call.name))
        return None if isinstance(error, FieldDropped) else arguments

    def _needs_update(self, *, is_grouped: bool) -> str:
        node, rules = self._node, self._rules
        if is_grouped:
            validators = groups.seats_without(node.final_state(), rules.prefix, rules.schema_json)
            needed = f"have this {rules.machine.__name__} class"
        else:
            validators = validators_without(node.inner.core, rules.group.name)
            needed = f"run this version of p2pmed, and {rules.machine.__name__}"
        missing = f"; update {names_of(node, validators)}" if validators else ""
        return f"every seat must first {needed}{missing}"

    async def _send_group(self, sent: list[_Call], calls: list[groups.Call]) -> None:
        node, rules = self._node, self._rules
        if groups.agreed_schema(node.final_state(), rules.prefix) is None:
            await self._order_group([(groups.ANNOUNCE, rules.schema_json, b"")])
            self._put_back(sent)  # another class may have come first
            sent.clear()
            return
        is_full = bool(self._waiting)
        entry, outcomes = await self._order_group(calls)
        failures = rules.failures
        places = range(len(outcomes) if failures else 0)
        causes = {at: failures[entry.id, at] for at in places if (entry.id, at) in failures}
        self._ran.append(_Ran(entry, sent[: len(outcomes)], outcomes, causes))
        if len(self._ran) == 1:
            self._answer_some()
        rest, sent[:] = sent[len(outcomes) :], []
        self._put_back(rest)
        grown = len(outcomes) + 1 if rest else 2 * self._most
        self._most = min(grown, groups.GROUP_CALLS_MAX - 1)
        self._is_stalled = not outcomes
        if not outcomes:
            self._note_unrun(rest[0], entry)
        elif is_full and len(self._waiting) >= len(outcomes):
            return  # the next group is full too, so it travels while these callers are answered
        # Callers that were just answered may call again at once, and then join the next group.
        while self._ran:  # noqa: ASYNC110
            await asyncio.sleep(0)
        await asyncio.sleep(0 if outcomes else AGAIN_S)

    def _answer_some(self) -> None:
        """Answer the next callers, in the order of their calls, and go on in the next turn."""
        ran = self._ran[0]
        first, ran.answered = ran.answered, min(ran.answered + ANSWERS_AT_ONCE, len(ran.calls))
        for at in range(first, ran.answered):
            if not (answer := ran.calls[at].answer).done():
                answer.set_result((ran.outcomes[at], ran.causes.get(at), ran.entry))
        if ran.answered == len(ran.calls):
            self._ran.popleft()
        if self._ran:
            self._loop.call_soon(self._answer_some)

    def _validator_links(self) -> list[object]:
        """For each validator an object that is another one once it has reconnected."""
        core = self._node.inner.core
        return [
            core.links.get(each) for each in (validator_keys(core.home.epoch) if core.home else ())
        ]

    def _note_unrun(self, call: _Call, entry: Entry) -> None:
        home, before = self._node.inner.core.home, self._pause
        if home and home.founding.genesis.engine == "bft" and len(home.epoch.validators) > 1:
            tries = before.tries + 1 if before and before.call is call else 0
            until = self._loop.time() + PAUSES_S[min(tries, len(PAUSES_S) - 1)]
            self._pause = _Pause(
                call, home.chain.height_of(entry) or 0, tries, until, self._validator_links()
            )

    def _paused(self) -> _Call | None:
        """The call that must not be sent yet."""
        pause = self._pause
        if pause is None or pause.call.answer.done():
            self._pause = None
            return None
        links = zip_longest(pause.seats, self._validator_links())
        is_same = all(then is now for then, now in links)
        return pause.call if is_same and not self._changes.is_past(pause.until) else None

    async def _order_group(self, calls: list[groups.Call]) -> tuple[Entry, list[bytes]]:
        node, rules = self._node, self._rules
        if self.must_announce() and calls[0][0] != groups.ANNOUNCE:
            await self._order_group([(groups.ANNOUNCE, rules.schema_json, b"")])
        body = self._group_of(calls)
        async with self.turn:
            entry = await self.order(body, len(body.calls))
        if node.inner.core.is_placing:  # no row can be read meanwhile
            await node.inner.until(lambda: not node.inner.core.is_placing)
        outcomes = groups.outcomes_of(node.final_state(), rules.prefix, node.key, entry.id)
        if outcomes is None:  # only a copy of this home can have written since
            raise LocalProtocolError(say("{0} was run, but its result is gone", calls[0][0]))
        if groups.has_commands(calls):
            self.answers.note(entry.id, groups.of_commands(calls, outcomes))
        return entry, outcomes

    def _group_of(self, calls: list[groups.Call]) -> groups.Group:
        """The body for as many of the first calls as fit; the others get no outcome."""
        rules, most = self._rules, groups.LONG_GROUP_BYTES_MAX
        names_place = self.answers.village and self._knows(rules.answered.name)
        raw = msgspec.msgpack.encode(calls + self._place if names_place else calls)
        if len(raw) <= most:
            kind = rules.long_group if len(raw) > groups.GROUP_BYTES_MAX else rules.group
            return kind.body(rules.version, raw)
        deflated = groups.deflate(raw)
        expected = int(DEFLATED_FILL * most * len(raw) / len(deflated))
        self._deflatable = min(max(expected, most), groups.INFLATED_BYTES_MAX)
        if len(deflated) > most:
            return self._group_of(calls[: len(calls) * most // len(deflated)])
        return rules.deflated_group.body(rules.version, deflated)

    async def _send_each(self, sent: list[_Call]) -> None:
        """Before edition 7: one transaction for each call."""

        async def send(slot: int, call: _Call) -> None:
            rules, arguments = self._rules, call.arguments
            try:
                entry = await self.order(
                    rules.kind(call.name).body(slot, arguments), len(arguments)
                )
                outcome = rules.outcome(self._node.final_state(), entry, slot)
                if outcome is None:
                    raise LocalProtocolError(say("{0} was run, but its result is gone", call.name))
            except REQUEST_ERRORS as error:
                _fail([call], error)
            else:
                with suppress(asyncio.InvalidStateError):
                    call.answer.set_result((outcome, rules.failures.get((entry.id, 0)), entry))

        await asyncio.gather(*(send(slot, call) for slot, call in enumerate(sent)))

    async def order(self, body: Wire, size: int) -> Entry:
        """Write a transaction, and wait until it is final. Raises ``CommandFailed`` if refused."""
        node = self._node
        receipt = await self._allowance.submit(body, size)
        if isinstance(body, groups.Group):
            self.answers.sent(receipt.id)
        verdict = await self._verdict(receipt)
        if verdict.code == Rejection.CARRIED and self._knows(RECLAIM_TYPE):
            # Earlier calls run first.
            await node.inner.until(lambda: not is_reclaiming(node) or node.inner.halted)
            # Its ledger was recovered meanwhile. A reclaim runs it in the successor, at most once.
            await self._verdict(await node.submit(EntryReclaim(), refs=(receipt.id,)))
            verdict = receipt.verdict
        if not verdict.applied:
            raise CommandFailed(node.meaning(verdict.code) or verdict.code)
        return receipt.entry

    async def _verdict(self, receipt: Receipt) -> Verdict:
        inner = self._node.inner
        await inner.waiters.until(
            receipt.entry, lambda: bool(receipt.final_place or inner.halted), None
        )
        if (place := receipt.final_place) is None:
            inner.refuse_if_halted()
        return (place or await receipt.decided()).verdict

    def _unfit_validators(self) -> str:
        """That validators have answered this node's calls without running them; else empty."""
        if not (self._is_stalled or self._paused()) or not self._sender:
            return ""
        home = self._node.inner.core.home
        if home and home.chain.omitted_by in validator_keys(home.epoch):
            return unfit_validator(self._node, home.chain.omitted_by, self._rules.machine.__name__)
        if home and self._pause and home.chain.disagreed >= self._pause.height:
            return other_result([self._rules.group.name])
        others = (
            (each for each in validator_keys(home.epoch) if each != self._node.key) if home else ()
        )
        validators = names_of(self._node, others)
        return validators and (
            f"a validator's {self._rules.machine.__name__} class is missing or does not fit, so it "
            f"runs no calls: give it the newest class (validators: {validators})"
        )

    def obstacle(self) -> str:
        """Why calls wait, and what helps; empty if nothing is known to be wrong."""
        misfit, home = self.fit.fault(), self._node.inner.core.home
        is_validator = home is not None and home.seat is not None
        if misfit and (not misfit.is_older or (is_validator and self._sender)):
            return f"{misfit.text}: {misfit.hint}"
        return ledger_obstacle(self._node, self._unfit_validators()) or (
            self.held_by if self._sender else ""
        )


def _fail(calls: Iterable[_Call], error: Exception) -> None:
    for call in calls:
        if not call.answer.done():
            call.answer.set_exception(error)
