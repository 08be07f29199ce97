"""Erasure carried out: what a patient or a court had erased opens nowhere on this node.

States of one ``record.shred`` here: *heard* (stored, noted in ``Space.LOCAL``), *in force* (its
verdict says so), *done* (no loose key of what it covers is on this disk), *answered* (a signed
``shred.receipt`` says it). What comes later and is covered loses its key as it comes.

The parts of long records lose their keys in several commits, ``AT_ONCE`` in each, so that votes go
on meanwhile. The receipt waits for the last.

What is synced before what is said: the blanked rows, with the WAL folded away, before the receipt.

Failure table:

======================================  ====================================================
power is cut after hearing of it        ``resume`` looks again before anything is served
it comes before what it names           noted; each later transaction of the patient is looked at
a block decides otherwise               ``review`` looks again at what is not in force yet
its author turns out to have left       what was erased on its word is asked for again
a peer pushes an entry with its key     what is stored is the blanked form
a block orders a receipt too early      it is refused, and said again when the word is ordered
a function's erasure hook raises        erased all the same; the receipt waits until it succeeds
the own log forked, the disk is full    erased all the same; the receipt waits for the next start
======================================  ====================================================

Implements ``spec/erasure.md``, clauses 10 to 13.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Final

from p2pmed.engine import Instant
from p2pmed.errors import REQUEST_ERRORS, CorruptRow, OutOfReach
from p2pmed.functions.hooks import Erased, load
from p2pmed.kinds.erasable import has_erasable
from p2pmed.ledger.copies import PART
from p2pmed.ledger.drafts import Draft
from p2pmed.ledger.state import Readable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.patient.search.index_table import CURSOR
from p2pmed.medical.record.access.wanted_names import patient_with, wanted_for
from p2pmed.medical.record.cards import PATIENT_CARDS, card_row
from p2pmed.medical.record.consent import patient_grants, rotation_due
from p2pmed.medical.record.erasure_rules import (
    SHREDS,
    ShredReceipt,
    ShredRow,
    covered_ids,
    is_erased,
    leads_on,
    receipts,
    shreds,
)
from p2pmed.medical.record.facilities import current_facility_key, facility_of_key
from p2pmed.medical.record.grant_sources import wards_of
from p2pmed.medical.record.keys.lost_keys import lost_keys
from p2pmed.medical.record.name_erasure import NAMES, NameShred
from p2pmed.medical.record.named_things import SECRET_BYTES, name_of
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.visitors import visited_places
from p2pmed.medical.runtime.topics import topic
from p2pmed.mesh.departures import CHANGES, MOVING_POINTS, is_held_back
from p2pmed.replica import events
from p2pmed.replica.effects import StepEffects
from p2pmed.replica.logs.erasure_hooks import (
    MARK,
    ErasureContext,
    Erasures,
    RecordRules,
    erasure_mark,
)
from p2pmed.replica.logs.subject_index import AT_ONCE
from p2pmed.replica.maintenance.damage import open_notes
from p2pmed.values import MutableStruct
from p2pmed.wire import codec
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import hash_bytes
from p2pmed.world import Space

SHRED: Final = "record.shred"
SHREDDING: Final = frozenset({SHRED, "name.shred"})
CONFIRMATIONS_KEY: Final = b"shred"
"""Row of ``Space.LOCAL``, before pseudonym and id of a shred: empty, or ``ANSWERED``."""
ANSWERED: Final = b"\x01"
IN_VIEWS: Final = b"in views "
"""Row of ``Space.LOCAL``, before pseudonym and id of a shred that came while the views were locked:
the receipt to sign once the patient is deleted from them."""
VIEWED: Final = b"viewed "
"""Row of ``Space.LOCAL``, before a log's key: no gap of it was filled since the views began it."""
RECEIVED_MAX: Final = 1_000_000
AGAIN_MS: Final = 1_000
"""Between two looks whether a reader of the database, such as a backup, has let erased bytes go."""


def _families_named(state: Readable, name: bytes) -> list[bytes]:
    """Only a county needs it, so it is loaded at the first want."""
    return list(load("p2pmed.medical.insurance.scheme.rules:families_named")(state, name))


def medical_rules(
    forget: Callable[[Erased], bool] = lambda erased: True,
    views: Callable[[bytes], bool] = lambda patient: True,
    remind: Callable[[Erased], bool] | None = None,
) -> RecordRules:
    """For the replica of a medical node; the arguments are those of ``Shredding``."""
    return RecordRules(
        erasures=partial(Shredding, forget=forget, views=views, remind=remind),
        must_keep=leads_on,
        is_patient=lambda state, subject: patient_row(state, subject) is not None,
        facility_of=facility_of_key,
        facility_key=current_facility_key,
        withdrawn=_withdrawn,
        visited=_visited,
        dependants=wards_of,
        lost_readers=_lost_readers,
        names_of=wanted_for,
        named_patient=patient_with,
        topic=topic,
        wanted_with=_families_named,
        cursors=(CURSOR.prefix, VIEWED),
    )


def _visited(state: Readable, patient: bytes) -> set[str]:
    """After an erasure they get the logs too: their own ledgers must execute it."""
    return set() if shreds(state, patient) else visited_places(state, patient)


def _lost_readers(state: Readable, patient: bytes) -> set[bytes]:
    if not (lost := lost_keys(state)) or not rotation_due(state, patient, lost):
        return set()
    return {each.row.grantee for each in patient_grants(state, patient)} & (
        lost.dead | lost.exposed
    )


def _withdrawn(state: Readable, first: bytes) -> Iterator[bytes]:
    yield from ((first + rest)[:16] for rest, _ in SHREDS.scan(state, first))
    for key in (first + rest for rest, _ in PATIENT_CARDS.scan(state, first)):
        if (card := card_row(state, key[16:])) is not None and card.revoked:
            yield key[:16]


class _Sweep(MutableStruct):
    """A pass over the parts of one patient's long records."""

    ids: set[bytes] | None
    """What is covered; ``None``: all."""
    parts: Iterator[Entry]
    erased: int = 0
    left: int = 0
    answer: Callable[[StepEffects, int, int], None] | None = None
    """Signs the receipts at its end, given ``erased`` and ``left``."""
    is_leavers: bool = False
    """Whether what lacks was erased by a laptop that has left, so that its clinic still has it."""
    refused: tuple[bytes, ...] = ()
    """Shreds that stay noted until its end, so that a power cut cannot leave keys unasked for."""


class Shredding(Erasures):
    """Carries out erasures on one node.

    ``forget`` runs the functions' erasure hooks, and says whether all of them succeeded. ``views``
    deletes a patient from the node's views, and says whether it could. ``remind`` runs the
    applications' hooks at each start, for erasures that were finished before: the node may have
    run without an application then.
    """

    def __init__(
        self,
        context: ErasureContext,
        *,
        forget: Callable[[Erased], bool],
        views: Callable[[bytes], bool] = lambda patient: True,
        remind: Callable[[Erased], bool] | None = None,
    ) -> None:
        super().__init__(context)
        self._remind = remind
        self._erase_views = views
        self._forget_copies = forget
        self._disk = context.disk
        self._logs = context.logs
        self._subjects = context.subjects
        self._own = context.own
        self._registry = context.registry
        self._state = context.state
        self._write = context.write
        self._answers = context.answers
        self._peers = context.peers
        self._confirmations: dict[bytes, dict[bytes, bool]] = {}
        """By patient: shreds that are stored here, and whether they were answered."""
        self._erased: dict[bytes, None] = {}
        """Patients of whom nothing is kept."""
        self._sweeps: dict[bytes, _Sweep] = {}
        """Those under way, by patient."""
        self._put_off: dict[bytes, None] = {}
        """Patients whose older entries a seat has dropped, and could not read."""
        rows = self._disk.scan(
            Space.LOCAL, CONFIRMATIONS_KEY, CONFIRMATIONS_KEY + b"\xff" * 49, limit=RECEIVED_MAX
        )
        for key, value in rows:
            patient, shred = (
                key[len(CONFIRMATIONS_KEY) : len(CONFIRMATIONS_KEY) + 16],
                key[len(CONFIRMATIONS_KEY) + 16 :],
            )
            self._confirmations.setdefault(patient, {})[shred] = value == ANSWERED

    def __repr__(self) -> str:
        return f"<Shredding {len(self._confirmations)} patients>"

    # --- what comes in ------------------------------------------------------------------------

    def kept(self, entry: Entry) -> Entry:
        """``entry`` as it is to be stored: blank if all of its patient was erased."""
        return entry.blanked() if entry.envelope.subject in self._erased else entry

    def covers(self, entry: Entry) -> bool:
        """Whether what ``entry`` says was erased."""
        patient = entry.envelope.subject
        if patient in self._erased or patient not in self._confirmations:
            return patient in self._erased
        ids = covered_ids(shreds(self._state(), patient).values(), self._patient_entries(patient))
        return ids is None or entry.id in ids

    def lacks_key(self, entry: Entry) -> bool:
        """An erasure that is here accounts for it too while it still waits to be executed."""
        if not super().lacks_key(entry):
            return False
        names = self._confirmations.get(entry.envelope.subject, ())
        received = (self._logs.find_intact(e) for e in names if not is_held_back(self._state(), e))
        named = (getattr(self._registry.body(each), "records", ()) for each in received if each)
        return all(records and entry.id not in records for records in named)

    def coming(self, entries: Sequence[Entry]) -> None:
        """Entries are being stored: note, in the same commit, what is to be erased and lacks."""
        for entry in entries:
            patient = entry.envelope.subject
            if entry.kind in SHREDDING and len(patient) == 16:
                self._confirmations.setdefault(patient, {}).setdefault(entry.id, False)
                self._disk.stage(Space.LOCAL, CONFIRMATIONS_KEY + patient + entry.id, b"")
            elif entry.kind == PART and patient:
                self._subjects.note(entry)
        super().coming(entries)

    def stored(
        self, effects: StepEffects, entries: Sequence[Entry], peers: Iterable[bytes]
    ) -> None:
        """They are durable: erase whom it concerns, and ask ``peers`` for loose keys that lack."""
        subjects = dict.fromkeys(entry.envelope.subject for entry in entries)
        for entry in entries if self._sweeps else ():
            if entry.kind == PART and entry.envelope.subject in self._sweeps:
                self._rewind(entry.envelope.subject)  # it may stand where the sweep has been
        self._look(effects, [patient for patient in subjects if patient in self._confirmations])
        self._follow_points(effects, entries)
        super().stored(effects, entries, peers)

    def review(self, effects: StepEffects) -> None:
        """A block may have put in force what provisionally was not, or refused it for good."""
        if not self._confirmations:
            return
        finals = [
            effect.notice
            for effect in effects.effects
            if isinstance(effect, events.Notify)
            and isinstance(effect.notice, events.BlockFinalized)
        ]
        if not finals:
            return
        for final in finals:
            for entry, verdict in final.judged:
                if entry.kind in SHREDDING and verdict.applied:
                    self._request_again(effects, entry)
                elif entry.kind in SHREDDING:
                    self._forget(effects, entry)
            self._follow_points(effects, (entry for entry, _ in final.judged))
        self._look_at_unanswered(effects)

    def _follow_points(self, effects: StepEffects, entries: Iterable[Entry]) -> None:
        """A point of leaving may hold back an erasure that was carried out here."""
        if MOVING_POINTS.isdisjoint(each.kind for each in entries):
            return
        for patient in self._by_leavers():
            self._want_again(effects, patient)

    def _by_leavers(self) -> list[bytes]:
        """Whom a laptop has erased beyond its point of leaving. Its clinic has not."""
        rows = (row for _, row in CHANGES.scan(self._state()) if row.kind in SHREDDING)
        return list(dict.fromkeys(row.subject for row in rows))

    def _want_again(self, effects: StepEffects, patient: bytes) -> None:
        """Ask the peers for a patient's keys that no erasure in force covers."""
        self._look(effects, [patient])
        ids = covered_ids(shreds(self._state(), patient).values(), self._patient_entries(patient))
        is_leavers = patient in self._by_leavers()
        for entry in self._subjects.about(patient):
            if entry.is_blank and ids is not None and entry.id not in ids:
                self.key_backfill.note(entry, others_have_it=is_leavers)
                effects.staged = True
        if patient not in self._sweeps:
            self._sweep(effects, patient, ids, None)
        effects.when_durable(self._request_from_peers)

    def _request_from_peers(self, effects: StepEffects) -> None:
        for peer in self._peers:
            self.key_backfill.met(effects, peer)

    def on_deadline(self, effects: StepEffects) -> None:
        """Sign the receipts that had to wait for the disk."""
        if effects.due(self.deadline):
            self.deadline = None
            self._look(effects, [who for who in self._put_off if who in self._confirmations])
            self._look_at_unanswered(effects)

    def _look_at_unanswered(self, effects: StepEffects) -> None:
        self._look(
            effects,
            [who for who, received in self._confirmations.items() if not all(received.values())],
        )

    def _request_again(self, effects: StepEffects, shred: Entry) -> None:
        """A receipt that a block ordered before the word it speaks of was refused: say it again."""
        received = self._confirmations.get(shred.envelope.subject, {})
        if received.get(shred.id) and self._own.key.author not in receipts(self._state(), shred.id):
            received[shred.id] = False
            self._disk.stage(
                Space.LOCAL, CONFIRMATIONS_KEY + shred.envelope.subject + shred.id, b""
            )
            effects.staged = True

    def _forget(self, effects: StepEffects, shred: Entry) -> None:
        """It never counts: what was erased on its word is asked for again."""
        patient = shred.envelope.subject
        if self._confirmations.get(patient, {}).pop(shred.id, None) is None:
            return
        effects.staged = True
        if not self._confirmations[patient]:
            del self._confirmations[patient]
        self._want_again(effects, patient)
        if patient in self._sweeps:
            self._sweeps[patient].refused += (shred.id,)
        else:
            self._disk.stage(Space.LOCAL, CONFIRMATIONS_KEY + patient + shred.id, None)

    def resume(self, effects: StepEffects) -> None:
        """Look at everybody again: before anything is served, and after a backup was restored."""
        if any(space is Space.LOCAL for space, _, _ in open_notes(self._disk)):
            # Damage may have taken the row that remembers an erasure.
            for log in self._logs.readable():
                with suppress(CorruptRow):
                    for shred in self._logs.of_kinds(log.key, 0, log.next_seq, SHREDDING):
                        if shred.id not in self._confirmations.get(shred.envelope.subject, ()):
                            self.coming([shred])
            effects.staged = True
        self._look(effects, list(self._confirmations), at_start=True)

    # --- erasing ------------------------------------------------------------------------------

    def _look(
        self, effects: StepEffects, patients: Iterable[bytes], *, at_start: bool = False
    ) -> None:
        for patient in patients:
            rows = shreds(self._state(), patient)
            self._erased.pop(patient, None)  # a block may have refused what was provisional
            self._put_off.pop(patient, None)
            try:
                if rows:
                    self._erase(effects, patient, rows, at_start)
                elif at_start or patient in self._sweeps:
                    self._sweep(effects, patient, set(), None)
                while at_start and patient in self._sweeps:
                    self._step(effects, patient)
            except OutOfReach:  # the receipt waits too
                self._sweeps.pop(patient, None)
                self._put_off[patient] = None
                self.deadline = Instant(effects.now + AGAIN_MS)

    def _erase(
        self, effects: StepEffects, patient: bytes, rows: dict[bytes, ShredRow], at_start: bool
    ) -> None:
        """Destroy what ``rows`` cover, and answer for those that were not answered."""
        state = self._state()
        if is_erased(state, patient):
            self._erased[patient] = None
        bodies = self._patient_entries(patient)
        ids = covered_ids(rows.values(), bodies)
        gone = {entry.id: entry for entry, _ in bodies if ids is None or entry.id in ids}
        keyed = [(entry, body) for entry, body in bodies if entry.id in gone and entry.loose]
        left = sum(self._has_no_key(entry) for entry in gone.values())
        registration = patient_row(state, patient)
        unanswered = [shred for shred in rows if not self._confirmations[patient].get(shred, False)]
        reported = Erased(
            patient=patient,
            wholly=patient in self._erased,
            records=frozenset(gone),
            losing_keys=tuple(keyed),
            registration=b"" if registration is None else registration.entry,
            disk=self._disk,
        )
        forgotten = True
        if keyed or unanswered:
            forgotten = self._forget_copies(reported)
        elif at_start and self._remind:
            self._remind(reported)
            effects.staged = True  # a hook may have staged something
        self._blank(effects, list(gone.values()))
        if self._answers is not None:
            copies = {*gone, *(each.id for each in self._answers.about(patient))}
            effects.staged |= self._answers.blank(sorted(copies if ids is None else ids))
        erased = sum(bool(entry.mark) for entry in gone.values())

        def answer(later: StepEffects, parts_erased: int, parts_left: int) -> None:
            self._answer(later, patient, unanswered, erased + parts_erased, left + parts_left)

        self._sweep(effects, patient, ids, answer if unanswered and forgotten else None)

    def _blank(self, effects: StepEffects, gone: Sequence[Entry]) -> None:
        """Destroy the loose keys of ``gone``, in this commit."""
        keyed = [entry for entry in gone if entry.loose]
        for entry in keyed:
            self._logs.blank(entry)
        if keyed:
            self._disk.scrub()
            self._mark(keyed[0].id)
            effects.staged = True
        self.key_backfill.forget(gone)

    def _sweep(
        self,
        effects: StepEffects,
        patient: bytes,
        ids: set[bytes] | None,
        answer: Callable[[StepEffects, int, int], None] | None,
    ) -> None:
        """Begin a sweep, or tell the one under way what is covered now."""
        sweep = self._sweeps.get(patient)
        if sweep is None:
            parts, is_leavers = self._subjects.parts(patient), patient in self._by_leavers()
            self._sweeps[patient] = _Sweep(ids, parts, answer=answer, is_leavers=is_leavers)
            self._step(effects, patient)
            return
        if sweep.ids != ids:
            self._rewind(patient)
        sweep.ids, sweep.answer = ids, answer

    def _rewind(self, patient: bytes) -> None:
        sweep = self._sweeps[patient]
        sweep.parts, sweep.erased, sweep.left = self._subjects.parts(patient), 0, 0

    def _step(self, effects: StepEffects, patient: bytes) -> None:
        """Erase the next parts that are covered, and note the others that lack their key."""
        if (sweep := self._sweeps.get(patient)) is None:
            return
        parts, gone = list(islice(sweep.parts, AT_ONCE)), []
        for part in parts:
            if sweep.ids is None or part.id in sweep.ids:
                gone.append(part)
            elif part.is_blank and not self.key_backfill.lacks(part):
                self.key_backfill.note(part, others_have_it=sweep.is_leavers)
                effects.staged = True
        self._blank(effects, gone)
        sweep.erased += sum(bool(part.mark) for part in gone)
        sweep.left += sum(map(self._has_no_key, gone))
        if len(parts) == AT_ONCE:
            effects.when_durable(lambda later: self._step(later, patient))
            return
        del self._sweeps[patient]
        for shred in sweep.refused:
            self._disk.stage(Space.LOCAL, CONFIRMATIONS_KEY + patient + shred, None)
            effects.staged = True
        if (answer := sweep.answer) is not None:
            effects.when_durable(lambda later: answer(later, sweep.erased, sweep.left))

    def _mark(self, cause: bytes) -> None:
        mark = hash_bytes(erasure_mark(self._disk).to_bytes(7) + cause)[:7]
        self._disk.stage(Space.LOCAL, MARK, mark)

    def _patient_entries(self, patient: bytes) -> list[tuple[Entry, Wire | None]]:
        """Everything about a patient but the parts in logs, with its body, causes first."""
        here = [*self._subjects.about(patient), *self._logs.beside(patient)]
        here.sort(key=lambda entry: (entry.envelope.hlc, entry.id))
        return [(entry, self._registry.body(entry)) for entry in here]

    def _has_no_key(self, entry: Entry) -> bool:
        kind = self._registry.find(entry.kind, entry.envelope.kind_version)
        return not entry.mark and kind is not None and has_erasable(entry.envelope.body, kind.body)

    def _answer(
        self, effects: StepEffects, patient: bytes, shreds: Iterable[bytes], erased: int, left: int
    ) -> None:
        """Say that it is done: nothing of it is on this disk any more."""
        if getattr(self._disk, "holds_erased", False):  # only a disk with files can
            self.deadline = Instant(effects.now + AGAIN_MS)
            return
        registration = patient_row(self._state(), patient)
        in_views = not self._erase_views(patient)
        for shred in shreds:
            if self._confirmations[patient].get(shred) or registration is None:
                continue
            refs = tuple(dict.fromkeys((registration.entry, shred)))
            body = ShredReceipt(shred=shred, erased=erased, left=left + in_views)
            drafts = (
                Draft(body=body, subject=patient, refs=refs),
                *self._names_under(patient, shred),
            )
            try:
                self._write(effects, drafts)
            except REQUEST_ERRORS:
                return  # the own log forked: others see that this device does not answer
            self._confirmations[patient][shred] = True
            self._mark(shred)
            self._disk.stage(Space.LOCAL, CONFIRMATIONS_KEY + patient + shred, ANSWERED)
            self._disk.stage(Space.LOCAL, NAMES + shred, None)
            if in_views:
                last = codec.encode(ShredReceipt(shred=shred, erased=erased, left=left))
                self._disk.stage(Space.LOCAL, IN_VIEWS + patient + shred, last)

    def _names_under(self, patient: bytes, shred: bytes) -> Iterator[Draft]:
        """What erases everything that names the patient by other names."""
        secrets = self._disk.get(Space.LOCAL, NAMES + shred) or b""
        for at in range(0, len(secrets), SECRET_BYTES):
            secret = secrets[at : at + SECRET_BYTES]
            reason = shreds(self._state(), patient)[shred].reason
            yield Draft(body=NameShred(reason=reason, secret=secret), subject=name_of(secret))
