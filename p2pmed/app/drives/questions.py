"""Questions to the county and its answers, carried on a USB drive (``spec/questions.md``).

A village leaves ``NAME.questions`` beside its bundle. The county leaves ``NAME.answers`` for each
such file, and the village takes it at the drive's next visit. A lost or late file costs time only:
a question stays open, and an answer names its date. Both are sealed (``sealed_questions.py``).
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.drives.addressees import county_devices
from p2pmed.app.drives.quota import Quota
from p2pmed.app.drives.sealed_questions import (
    SEALED,
    open_answers,
    open_questions,
    seal_answers,
    seal_questions,
)
from p2pmed.app.drives.signed_file import BYTES_MAX, read_file
from p2pmed.errors import DecodeError
from p2pmed.gossip.messages import Mark, mark
from p2pmed.ledger.author_log import is_side_log
from p2pmed.replica.county_sync.copies.need_mode import LISTINGS_TOPIC, listings_thing
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.log_ends import LOG_ENDS
from p2pmed.replica.county_sync.questions import county_verdicts, signed_answers
from p2pmed.replica.county_sync.questions.kept_answers import Kept
from p2pmed.replica.county_sync.questions.question_carrier import Questions
from p2pmed.replica.county_sync.questions.signed_answers import Answer, Question
from p2pmed.replica.county_sync.questions.visitor_rights import VisitorRights
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.events import RunDriveStep
from p2pmed.values import Value
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, TimeMs, Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.node.ports import OperatorPort

QUESTIONS: Final = ".questions"
ANSWERS: Final = ".answers"
DOMAIN: Final = "questions"
READERS_MAX: Final = 32
"""The most devices of a county to which questions are sealed."""
_CLEAR_TOPICS: Final = (county_verdicts.TOPIC, LISTINGS_TOPIC)
"""They name no patient, and go with a first drive, which knows no device to seal them to."""


class _Head(Wire):
    time: TimeMs
    ends: tuple[Mark, ...]
    """Of the asker's own logs at that time."""
    questions: Bytes32
    """Their digest."""


class _DriveQuestions(Wire):
    chain: tuple[bytes, ...]
    signed: bytes
    """A ``_Head``."""
    questions: tuple[Question, ...]


class DriveQuestions(Value):
    """The decrypted queries that an offline clinic sent to the county's server by USB drive."""

    questions: tuple[Question, ...]
    seal_to: bytes
    """The device that asked; empty if it is too old to open sealed answers."""


def _digest(questions: tuple[Question, ...]) -> bytes:
    return labelled_digest(DOMAIN, codec.encode(questions))


async def questions_file(
    node: OperatorPort, quota: Quota, counties: Iterable[bytes] = ()
) -> bytes | None:
    """Encode an offline clinic's pending queries as a file to carry to the server by USB drive.

    It holds as many as fit.
    Call it before writing the bundle.
    ``counties`` are the county's devices that have left a note on this drive.
    """
    core, now = node.inner.core, node.desk.clock.wall_ms()
    if core.scope.is_county:
        return None
    await node.inner.ask(partial(RunDriveStep, take=partial(_ask_routine_questions, node)))
    rights, due = core.component(VisitorRights), core.kept_answers.open_questions(now)
    named = set(due)
    rest = [each for each in core.kept_answers.kept.values() if each not in named]
    others = node.desk.paced(rest, 8)
    kept = node.desk.paced([*due, *[each async for each in others if rights.is_open(each)]], 8)
    found = list(quota.take_any([core.kept_answers.question(each, now) async for each in kept]))
    clear = [each for each in found if each.topic in _CLEAR_TOPICS]
    secret = [each for each in found if each.topic not in _CLEAR_TOPICS]
    readers = county_devices(node, counties)[:READERS_MAX]
    clear += core.component(Questions).log_ends.kept()
    questions = (*clear, *seal_questions(secret, readers, node.network, node.desk.entropy))
    own = (log for log in core.logs.of_author(node.key) if not is_side_log(log.key))
    head = _Head(now, tuple(mark(log.key, log.durable_next) for log in own), _digest(questions))
    requested = _DriveQuestions(
        core.identity.chain, signed_answers.sign(core.identity, DOMAIN, head), questions
    )
    return codec.encode(requested)


def _ask_routine_questions(node: OperatorPort, effects: StepEffects) -> None:
    """The drive that brings a new neighbour's keys must also say what a parcel for it may omit."""
    core = node.inner.core
    core.component(Questions).ask(effects, core.county_verdicts.thing())
    if core.by_need.is_possible:
        core.component(Questions).ask(effects, listings_thing())


async def read_questions(node: OperatorPort, bundle: Path) -> DriveQuestions | None:
    """At a county: the questions beside a village's ``bundle``, once that is imported.

    It notes up to when the village's news is here. Raises ``ConfigError`` or ``DecodeError`` if the
    file is damaged, or no member signed it.
    """
    core = node.inner.core
    answering = core.component(Questions).answering
    if not answering.is_county or (raw := await read_file(bundle.with_suffix(QUESTIONS))) is None:
        return None
    requested = await in_thread(lambda: codec.decode(raw, _DriveQuestions, limit=BYTES_MAX))
    device, _, payload = signed_answers.opened(
        requested.signed, requested.chain, DOMAIN, node.network, core.trust
    )
    if core.trust.is_revoked(device):
        return None
    head = codec.decode(payload, _Head)
    if head.questions != _digest(requested.questions):
        raise DecodeError("other questions than were signed")

    def note(effects: StepEffects) -> None:
        if all(core.logs.next_seq(each.log_key) >= each.next_seq for each in head.ends):
            core.component(DeviceNews).note_stated(effects, device, head.time)
        relay = core.component(Questions).log_ends
        for stated in (each for each in requested.questions if each.topic == LOG_ENDS):
            relay.take(stated)
        relay.note_arrived(effects)

    await node.inner.ask(partial(RunDriveStep, take=note))
    clear = [each for each in requested.questions if each.topic not in (SEALED, LOG_ENDS)]
    is_sealed = any(each.topic == SEALED for each in requested.questions)
    secret = await in_thread(
        open_questions, requested.questions, node.keys.signing_seed, node.network
    )
    return DriveQuestions((*clear, *secret), device if is_sealed else b"")


async def answers_file(node: OperatorPort, query: DriveQuestions, quota: Quota) -> bytes:
    """At a county: the answers to one village's questions, as many as fit."""
    answering, found = node.inner.core.component(Questions).answering, list[Answer]()
    async for question in node.desk.paced(query.questions, 1):
        if answer := answering.answer(question):
            found += quota.take([answer])
    if not query.seal_to:
        return codec.encode(found)
    return await in_thread(seal_answers, found, query.seal_to, node.network)


async def take_answers(node: OperatorPort, bundle: Path) -> bool:
    """At a village: take the answers beside its own ``bundle``; whether one has a patient's record.

    Raises as ``read_questions``.
    """
    if (raw := await read_file(bundle.with_suffix(ANSWERS))) is None:
        return False
    found = await in_thread(open_answers, raw, node.keys.signing_seed, node.network)
    taken = list[Kept | None]()

    def take(answer: Answer, effects: StepEffects) -> None:
        taken.append(node.inner.core.component(Questions).take(effects, answer))

    for answer in found:
        await node.inner.ask(partial(RunDriveStep, take=partial(take, answer)))
    return any(each and each.asked.is_record for each in taken)
