"""Who the people of a file are: who is known here already, and whom a reference means.

Rule: a person is known by an address at a server, by a UUID, or by a number with its system against
which nothing speaks. Where it is not clear, the person who imports is asked (``UnclearIdentity``),
and the answer is an argument of the next import (``ImportAnswers``); nothing is guessed.
``Patient/1`` without a server means somebody within one export only: the files of one folder.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from typing import TYPE_CHECKING, Any, Final

import msgspec

from p2pmed.aio.threads import in_thread_if_large
from p2pmed.errors import InvalidTransaction
from p2pmed.functions.local import put_rows
from p2pmed.functions.purposes import reads_to
from p2pmed.medical.fhir.json import canonical_json
from p2pmed.medical.fhir.references import parse_fhir_reference, reference_spellings
from p2pmed.medical.fhir.same_person import (
    agreement,
    are_namesakes,
    is_another,
    is_relative,
    name_words,
    who,
)
from p2pmed.medical.fhir.subject import patient_identifiers
from p2pmed.medical.patient.importing.documents import Document
from p2pmed.medical.patient.importing.journal import ImportJournal, ImportJournalRow
from p2pmed.medical.patient.importing.mentions import Outside, Person, own_name
from p2pmed.medical.patient.importing.merged_people import (
    UnclearIdentity,
    going_by,
    merged_and_unlike,
    two_were_merged,
)
from p2pmed.medical.patient.importing.referred_patients import Referred, Tail
from p2pmed.medical.patient.importing.ties import by_number, may_be_tied, tied_to
from p2pmed.medical.record.access.people import entries_of_histories
from p2pmed.medical.record.links import linked_pseudonyms
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.medical.record.person import Version
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

SEEN_AT_ONCE: Final = 64
"""Patients whose names are read at once, the first time that a file may mean them."""
WHO: Final = frozenset(
    {"patient.register", "record.amend", "record.retract", "access.grant", "referral.send"}
)
"""Types after which a patient may have other details, or details that open here."""
SAY_WHO: Final = "--patient WHO"


class UnknownPatient(InvalidTransaction):
    """Resources are about patients who are neither in their document nor known here (yet)."""

    def __init__(self, outside: list[Outside], reported: list[str], hint: str) -> None:
        super().__init__("about a patient who is not in the file and is not known here", hint=hint)
        self.outside = outside
        self.told = reported
        """For each, where it stands and what it says: for the person who has the file, and for no
        log."""


class ImportAnswers(Value, kw_only=True):
    """What the person who imports says beforehand."""

    patient: bytes = b""
    """Whoever is not clear is this patient."""
    new: bool = False
    """Whoever may be somebody known is not."""
    server: str = ""
    """Where files are from that do not say it."""
    own: bool = False
    """The files are from this facility's own system, so their cases count in its reports."""
    settled: tuple[tuple[bytes, bytes], ...] = ()
    """Answers, each a FHIR Patient, and the pseudonym or nothing for somebody new."""


class Memory:
    """What several imports can share, so that each reads only what the ledger has gained."""

    def __init__(self, node: Records) -> None:
        self.tail, self.referred = Tail(node), Referred(node)
        self.unseen: set[bytes] = set()


class Persons:
    """Tells who the patients of one import are."""

    def __init__(
        self,
        node: Records,
        journal: ImportJournal,
        answers: ImportAnswers,
        memory: Memory | None = None,
    ) -> None:
        self._node = node
        self._memory = memory or Memory(node)
        self._journal = journal
        self._answers = answers
        self._exports: dict[tuple[str, str], tuple[bytes, ...]] = {}
        """By folder and bare name: who is called so."""
        self._ids: dict[tuple[str, bytes], str] = {}
        """By folder and pseudonym: the bare name."""
        self._servers: dict[str, frozenset[str]] = {}
        """By folder: the servers that its files name."""
        self.whole = False
        """All files were read once: it is known which servers each folder names."""
        self._open_question: tuple[str, str] | None = None
        """Whom ``ImportAnswers.patient`` speaks of: the first who was not clear."""
        self._seen = False

    @property
    def says_new(self) -> bool:
        """Whether the person who imports said that what may be known is not."""
        return self._answers.new

    @property
    def says_own(self) -> bool:
        """Whether the user declared that the imported files are from this facility's software."""
        return self._answers.own

    # --- the patients of a file ---------------------------------------------------------------

    async def find(
        self,
        key: bytes,
        document: Document,
        person: Person,
        folder: str,
        others: AbstractSet[bytes] = frozenset(),
    ) -> bytes | None:
        """Whom the ledger knows as ``person``; ``None`` if new. Raises ``UnclearIdentity``.

        ``key`` is the document's; ``others`` of its patients are other people, whatever number they
        share.
        """
        raw = document.bundle.entries[person.index].resource.raw
        own = next(filter(None, map(own_name, (*person.bare, *person.names))), None)
        if own and self._node.patients.is_known(own):  # this network's own export
            return own
        if person.doubt and not self._answers.new:
            raise merged_and_unlike(document, person)
        patient = await in_thread_if_large(len(raw), json_of, raw)
        tied = [e for e in tied_to(self._node, self._journal, person.numbers) if e not in others]
        if (
            len(tied) == 1
            and not self._answers.new
            and may_be_tied(patient, await self.known(tied[0]) or {})
        ):
            return tied[0]
        names = (*person.names, _place(key, person))
        named = {one for name in names for one in self._journal.referred(name)}
        named = named or {one for each in person.former for one in going_by(self._journal, each)}
        if len(named) == 1:
            return await self._checked(named.pop(), patient, document, person)
        if (settled := dict(self._answers.settled).get(raw)) is not None:
            return settled or None
        former = self._journal.named(person.identity)
        if former and (person.proven or await self._is_said(former, raw)):
            return former
        await self._see_all()
        alike = [
            one
            for one in self._journal.referred(person.alike)
            if person.alike and not self._is_elsewhere(one, person, folder)
        ]
        numbered = [
            one
            for number in person.numbers
            for one in self._journal.referred(by_number(number))
            if one not in others and not self._is_elsewhere(one, person, folder)
        ]
        found = await self._by_number(document, person, patient, [*sorted(named), *numbered])
        found = found or (alike[0] if len(alike) == 1 and alike[0] not in others else None)
        if not found and await self._is_the_one_named(person, patient, folder, others):
            return self._answers.patient
        return found or await self._among_referred(document, person, folder, others)

    async def _is_the_one_named(
        self, person: Person, patient: Any, folder: str, others: AbstractSet[bytes]
    ) -> bool:
        """Whether ``person`` is the patient given in ``ImportAnswers.patient``.

        Name and birth date must agree, and neither an id nor a number may tell the two apart.
        """
        named = self._answers.patient
        if not named or self._answers.new or named in others:
            return False
        known = await self.known(named) or {}
        systems = {number.rpartition("|")[0] for number in person.numbers}
        differs = any(number.rpartition("|")[0] in systems for number in patient_identifiers(known))
        is_other = differs or self._is_elsewhere(named, person, folder)
        return not is_other and are_namesakes(patient, known)

    async def _among_referred(
        self, document: Document, person: Person, folder: str, others: AbstractSet[bytes]
    ) -> bytes | None:
        """Who was referred here and is like ``person``, once somebody has said so."""
        entry = document.bundle.entries[person.index]
        like = [] if self._answers.new else await self._memory.referred.like(entry.resource.raw)
        like = [e for e in like if e not in others and not self._is_elsewhere(e, person, folder)]
        if not like or self._answers.patient in like:
            return self._answers.patient if like else None
        name = like[0].hex()[:8]
        raise UnclearIdentity(
            say("it may be a patient who was referred here"),
            hint=say(
                "answer on the page Incoming, or import the file with --patient {0} or --new", name
            ),
        ).about(entry.resource.raw, like)

    def merged(self, document: Document, person: Person, into: bytes) -> bytes:
        """Whose record has ``person``, merged ``into`` somebody. Raises ``UnclearIdentity``."""
        known = going_by(self._journal, person) - {into}
        if (
            not known
            or self._answers.new
            or min(known) in linked_pseudonyms(self._node.state(), into)
        ):
            return min(known, default=into)
        raise two_were_merged(document, person, (min(known), into))

    async def _by_number(
        self, document: Document, person: Person, patient: Any, candidates: list[bytes]
    ) -> bytes | None:
        """Who has one of the numbers, if nothing speaks against it."""
        unclear = []
        for one in dict.fromkeys(candidates):
            known = await self.known(one)
            agrees = agreement(patient, known) if known else "same"
            if agrees == "same":
                return one
            if agrees == "unclear":
                unclear.append(one)
        return (
            self._question_identity(document, person, unclear, "has a number of")
            if unclear
            else None
        )

    async def _checked(
        self, found: bytes, patient: Any, document: Document, person: Person
    ) -> bytes | None:
        """Who goes by the same address, unless it is clearly somebody else: two clinics may have
        given their servers one name.
        """
        known = await self.known(found)
        if known is None or (
            set(patient_identifiers(known)) & set(person.numbers) and not self._answers.new
        ):
            return found
        if is_another(patient, known):
            return self._question_identity(document, person, [found], "has the address of")
        return found

    async def may_replace(self, patient: bytes, raw: bytes) -> bool:
        """Whether the Patient ``raw`` may replace the details of ``patient``.

        Raises ``UnclearIdentity`` if that would leave no name, or clearly another person.
        """
        known, new = (
            await self.known(patient) or {},
            await in_thread_if_large(len(raw), json_of, raw),
        )
        name, blanks = patient.hex()[:8], name_words(known) and not name_words(new)
        if self._answers.patient == patient or not (blanks or is_another(new, known)):
            return True
        if self._answers.new:
            return False
        raise UnclearIdentity(
            say("Patient: it would remove the name of {0}", name)
            if blanks
            else say("Patient: it would turn {0} into another person", name),
            hint=say(
                "if that is right, import the file with --patient {0}; if not, with --new", name
            ),
        )

    def _question_identity(
        self, document: Document, person: Person, maybe: list[bytes], why: str
    ) -> bytes | None:
        if self._answers.new:
            return None
        if self._answers.patient in maybe:
            return self._answers.patient
        raw = document.bundle.entries[person.index].resource.raw
        if (settled := dict(self._answers.settled).get(raw)) is not None:
            return settled or None
        name = maybe[0].hex()[:8]
        path = document.bundle.entries[person.index].path or "Patient"
        question = UnclearIdentity(
            say("{0}: {1} {2}, who is known here, and other details", path, why, name),
            hint=say(
                "if it is the same person, import the file with --patient {0}; if not, with --new",
                name,
            ),
        )
        raise question.about(raw, maybe).against(maybe)

    def _is_elsewhere(self, patient: bytes, person: Person, folder: str) -> bool:
        """Whether the person's own server knows ``patient`` by another id: it has two people."""
        if not person.server:
            bare = self._ids.get((folder, patient))
            return bare is not None and bare not in person.bare
        known = self._journal.id_at(patient, person.server)
        return known not in (None, self._journal.id_row(patient, person.server, person.id)[1])

    async def numbered(self, numbers: Iterable[str]) -> list[bytes]:
        """Who is known here by one of ``numbers``, each ``system|value``."""
        await self._see_all()
        found = [one for number in numbers for one in self._journal.referred(by_number(number))]
        return list(dict.fromkeys(found))

    async def known(self, patient: bytes) -> Any:
        """Who ``patient`` is, as members; ``None`` if that is closed here."""
        history = self._node.people.versions(patient)
        entries = [entry for _, entry in history]
        with reads_to("select"):
            async with self._node.reader.reading(entries):
                raw = await self._node.people.as_written(history)
        return await in_thread_if_large(len(raw), json_of, raw) if raw else None

    async def _is_said(self, patient: bytes, raw: bytes) -> bool:
        """Whether ``raw`` is, word for word, what is known of ``patient``, who has a name."""
        known = await self.known(patient)

        def is_same() -> bool:
            said = known and canonical_json(msgspec.json.encode(known))
            return bool(said == canonical_json(msgspec.json.encode(json_of(raw))))

        return bool(await in_thread_if_large(len(raw), is_same) and name_words(known))

    # --- references ---------------------------------------------------------------------------

    async def referred(
        self, document: Document, folder: str, *, settled: bool, last: bool
    ) -> dict[tuple[str, ...], bytes]:
        """Whom references out of the document mean, by their keys.

        Raises ``UnknownPatient``, which names all that lead nowhere. Until the ``folder`` is
        ``settled`` a bare name waits: another file may have a second person of that name. ``last``:
        nobody comes in any more, and what has only a number that nobody has is about nobody.
        """
        found: dict[tuple[str, ...], bytes] = {}
        unclear: list[tuple[Outside, tuple[bytes, ...]]] = []
        desk = self._node.desk
        async for outside in desk.paced(await desk.by_size(document.work, document.outside), 64):
            people = await self._meant(outside, folder if settled else "")
            if len(people) == 1:
                found[outside.key] = people[0]
            elif outside.must or not last:
                unclear.append((outside, people))
        if len(unclear) == 1 and self._is_answered(unclear[0][0], folder):
            return {**found, unclear[0][0].key: self._answers.patient}
        if any(one.must for one, _ in unclear) or (unclear and not document.persons):
            reported = [(document.where(one), *self._why(one, people)) for one, people in unclear]
            hint = "; ".join(dict.fromkeys(hint for _, _, hint in reported))
            raise UnknownPatient(
                [one for one, _ in unclear], [f"{where}: {why}" for where, why, _ in reported], hint
            )
        return found

    def _is_answered(self, outside: Outside, folder: str) -> bool:
        """Whether the person who imports said who that is: one word cannot speak of two people."""
        said = (outside.name or "|".join(outside.numbers), folder)
        self._open_question = self._open_question or said
        return bool(self._answers.patient) and said == self._open_question

    async def _meant(self, outside: Outside, folder: str) -> tuple[bytes, ...]:
        own = own_name(outside.name)
        if own is not None and self._node.patients.is_known(own):
            return (own,)
        names = reference_spellings(outside.name)
        people = dict.fromkeys(one for name in names for one in self._journal.referred(name))
        people = people or dict.fromkeys(await self._beside(outside, folder))
        if outside.numbers:
            tied = tied_to(self._node, self._journal, outside.numbers)
            numbered = dict.fromkeys(tied or await self.numbered(outside.numbers))
            people = (
                numbered
                if tied and {*people} <= {*await self.numbered(outside.numbers)}
                else people
            )
            if people and numbered and not set(people) & set(numbered):
                return (*people, *numbered)
            if people and not numbered:
                return await self._without_others(tuple(people), outside)
            people = people or numbered
        if outside.name or not outside.display:
            return tuple(people)
        # A newborn's sample has the mother's number.
        found = [(one, await self.known(one) or {}) for one in people]
        return tuple(o for o, who in found if not is_relative(outside.display, who, outside.day))

    async def _beside(self, outside: Outside, folder: str) -> tuple[bytes, ...]:
        """Who is called so in the files of the same export. Some of these may name the server that
        they are from, and others not; if they name one, all are from there.
        """
        people = self._exports.get((folder, outside.name), ())
        servers = self._servers.get(folder, frozenset())
        pointer = parse_fhir_reference(outside.name)
        if people or not pointer or not self.whole or len(servers) != 1:
            return people
        (server,) = servers
        if pointer.base:
            name = pointer.name.removeprefix(server)
            people = self._exports.get((folder, name), ()) if pointer.base == server else ()
        else:
            people = self._journal.referred(server + pointer.name)
        return tuple([one for one in people if await self._may_be_called(one, outside.display)])

    async def _may_be_called(self, patient: bytes, display: str) -> bool:
        """Whether the words beside a bare reference fit, as far as one script tells."""
        said = frozenset(display.casefold().replace(",", " ").split())
        called = name_words(await self.known(patient) or {}) if said else said
        reported = said and called and "".join((*said, *called)).isascii()
        return not (reported and said.isdisjoint(called))

    async def _without_others(
        self, people: tuple[bytes, ...], outside: Outside
    ) -> tuple[bytes, ...]:
        """``people`` without those who have another number of the same system."""
        systems = {number.rpartition("|")[0] for number in outside.numbers}
        found = []
        for one in people:
            numbers = patient_identifiers(await self.known(one) or {})
            if not any(number.rpartition("|")[0] in systems for number in numbers):
                found.append(one)
        return tuple(found)

    def _why(self, outside: Outside, people: tuple[bytes, ...]) -> tuple[str, str]:
        # An identifier may be somebody's national number: its place says enough.
        who_ = outside.name or "a patient by a number"
        if people:
            return f"about {who_}, the name of several patients here", f"say which: {SAY_WHO}"
        if outside.name and not reference_spellings(outside.name):
            return (
                f"about {who_}, who is in no file beside it; it does not say at which server",
                f"import it in one folder with the Patient's file, or say whose it is: {SAY_WHO}, "
                "or where it is from: --from SERVER",
            )
        return (
            f"about {who_}, who is not in the file and is not known here",
            f"import the Patient's file first or together with it, or say whose it is: {SAY_WHO}",
        )

    # --- remembering --------------------------------------------------------------------------

    def visit(self, document: Document, folder: str) -> None:
        """``document`` was read, in ``folder``."""
        known = self._servers.get(folder, frozenset())
        self._servers[folder] = known.union(document.links.servers)

    def meet(self, person: Person, patient: bytes, folder: str) -> None:
        """``person`` of a file in ``folder`` is ``patient``."""
        for name in person.bare:
            others = self._exports.get((folder, name), ())
            self._exports[folder, name] = tuple(dict.fromkeys((*others, patient)))
            self._ids[folder, patient] = name

    def names(self, key: bytes, person: Person, patient: bytes) -> Iterable[tuple[bytes, bytes]]:
        """What is to be added to the journal of ``person`` of a document, who is ``patient``."""
        names = [*person.names, *map(by_number, person.numbers), *filter(None, [person.alike])]
        for each in person.former:
            if not going_by(self._journal, each):
                names += [*each.names, *map(by_number, each.numbers)]
        return self._journal.leads(names or [_place(key, person)], patient)

    def look_again(self) -> None:
        """Patients may have been registered or corrected since this import began."""
        self._seen = False

    async def _see_all(self) -> None:
        """Read by which numbers those are known who were registered by hand, received from others
        or corrected since the last import.
        """
        if self._seen:
            return
        self._seen = True
        node, unseen = self._node, self._memory.unseen
        if (entries := self._memory.tail.new()) is None:
            unseen.update(patient for patient, _ in PATIENT_TABLE.scan(node.state()))
        else:
            unseen.update(
                [e.envelope.subject async for e in node.desk.paced(entries) if e.kind in WHO]
            )
        waiting = [
            patient
            for patient in sorted(unseen)
            if (history := self._node.people.versions(patient))
            and self._journal.known_version(patient) != history[-1][1].id
        ]
        for at in range(0, len(waiting), SEEN_AT_ONCE):
            await self._see(waiting[at : at + SEEN_AT_ONCE])
        unseen.clear()

    async def _see(self, patients: list[bytes]) -> None:
        histories = self._node.people.lives(patients)
        with reads_to("select"):
            async with self._node.reader.reading(entries_of_histories(histories)):
                for patient, history in histories.items():
                    versions = [
                        await self._node.people.brief([(Version(id=e.id), e)]) for _, e in history
                    ]
                    raw = await self._node.people.brief(history)
                    if raw is None or not history:
                        continue
                    before = {name for each in versions if each for name in names_in(json_of(each))}
                    now = names_in(json_of(raw))
                    wrong = [name for name in sorted(before) if name not in now]
                    self._stage(self._journal.no_longer_leads(wrong, patient))
                    self._stage(self._journal.added(self._journal.leads(now, patient)).items())
                    self._stage([self._journal.is_known(patient, history[-1][1].id)])

    def _stage(self, rows: Iterable[ImportJournalRow]) -> None:
        put_rows(self._node.desk.disk, rows)


def _place(key: bytes, person: Person) -> str:
    """What means somebody in one document, for an import that goes on after a power cut."""
    return f"{key.hex()} {person.index}"


def names_in(patient: Any) -> list[str]:
    """The names by which a journal knows a FHIR Patient."""
    numbers = map(by_number, patient_identifiers(patient))
    return [*numbers, *by_details(patient), *filter(None, [who(patient)])]


def by_details(patient: Any) -> list[str]:
    """Build lookup keys that combine each patient number with the name and birth date.

    They are for the import journal. There are none if both name and birth date are missing.
    """
    details = [*sorted(name_words(patient)), *filter(None, [patient.get("birthDate")])]
    return [f"details {each} {details}" for each in patient_identifiers(patient) if details]


def json_of(raw: bytes) -> Any:
    """A resource's members."""
    return msgspec.json.decode(raw)
