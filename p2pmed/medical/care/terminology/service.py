"""``node.codes``: load code systems, and find, look up, check and translate codes."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal
from functools import cache
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.errors import INPUT_ERRORS, Invalid, InvalidTransaction, NotFound
from p2pmed.functions.desk import Desk, Rows
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.medical.care.terminology import formatters
from p2pmed.medical.care.terminology.answers import (
    Expanded,
    FoundCodes,
    Loaded,
    LoadedWork,
    LookedUp,
    Shelf,
    Shelved,
    Translated,
    Validated,
)
from p2pmed.medical.care.terminology.catalogue_editor import LocalCatalogue
from p2pmed.medical.care.terminology.code_queries import (
    PAGE_MAX,
    expand,
    look_up,
    translate,
    validate,
)
from p2pmed.medical.care.terminology.code_search import find_codes
from p2pmed.medical.care.terminology.resources import (
    KINDS,
    CodeSystem,
    Coding,
    Concept,
    Contained,
    Resource,
    ValueSet,
    read,
)
from p2pmed.medical.care.terminology.rows import TerminologyRow
from p2pmed.medical.care.terminology.sets import find_work, given_set, system_of
from p2pmed.medical.care.terminology.work_loader import (
    FILE_BYTES_MAX,
    Package,
    loaded_terminologies,
    open_package,
    put,
    remove,
    work_bytes,
)
from p2pmed.medical.fhir.display.codes import codings_of, concept_text
from p2pmed.medical.fhir.display.parts import text_or_empty
from p2pmed.medical.parts import delegate
from p2pmed.sentences import error_sentence
from p2pmed.system.paths import basename
from p2pmed.values import Moment

CODES: Final = "type NOT IN ('Questionnaire', 'PlanDefinition')"
"""The library has forms and care pathways, too."""

FOUND: Final = 10
FOUND_MAX: Final = 50

TypedCode: TypeAlias = Annotated[str, Says(help="a code, such as E11.9")]
System: TypeAlias = Annotated[str, Says(help="the code system: its address or name")]
Set: TypeAlias = Annotated[str, Says(help="a value set or code system: its address or name")]


class Terminology:
    """``node.codes``: load code systems, and search, look up and translate codes."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk
        self._local = LocalCatalogue(desk)
        self._systems: tuple[int, frozenset[str]] = -1, frozenset()
        """The library's ``changes``, and the URLs of the code systems that it had then."""

    catalogue = delegate("_local", LocalCatalogue.catalogue)
    current = delegate("_local", LocalCatalogue.current)
    defining = delegate("_local", LocalCatalogue.defining)
    searchable = delegate("_local", LocalCatalogue.searchable)
    rows = delegate("_local", LocalCatalogue.rows)
    publish = delegate("_local", LocalCatalogue.publish)
    wording = delegate("_local", LocalCatalogue.wording)
    own_names = delegate("_local", LocalCatalogue.own_names)
    can_seal = delegate("_local", LocalCatalogue.can_seal)
    name_for = delegate("_local", LocalCatalogue.name_for)
    hold_name = delegate("_local", LocalCatalogue.hold_name)
    define = delegate("_local", LocalCatalogue.define)

    @act(ADMIN_ROLES, example="/media/stick/icd-10.tgz", words=formatters.loaded, does="Save")
    async def load(
        self, file: Annotated[str, Says(help="a FHIR package or resource", form="path")]
    ) -> Loaded:
        """Load code systems, value sets and maps from a file.

        A FHIR package (.tgz), a Bundle or a single resource. The same file again changes nothing;
        other versions stay beside the new one.
        """
        raw, name = await self._desk.file(file, FILE_BYTES_MAX), basename(file)
        return await self.put(await self._desk.by_size(work_bytes(raw), open_package, raw, name))

    async def put(self, package: Package) -> Loaded:
        """Store parsed code systems, value sets and maps.

        Raises ``Invalid``; then none is stored.
        """
        now, known = self._desk.now_ms(), [each for each in package.resources if each[0] in KINDS]
        left = package.left + len(package.resources) - len(known)
        if left and not known:
            raise Invalid("no code system, value set or map is in it")

        def work(rows: Rows) -> tuple[LoadedWork, ...]:
            return tuple(_put(rows, package.name, now, *each[1:]) for each in known)

        return Loaded(package=package.name, works=await self._desk.library.write(work), left=left)

    @act(ALL_STAFF, words=formatters.shelf)
    async def list(self) -> Shelf:
        """Code systems, value sets and maps that are loaded."""
        return Shelf(
            await self._desk.library.read(
                lambda rows: tuple(
                    _shelved(rows, each) for each in loaded_terminologies(rows, CODES)
                )
            )
        )

    @act(
        ADMIN_ROLES,
        example="http://hl7.org/fhir/sid/icd-10",
        words=formatters.shelf,
        deletes=True,
    )
    async def remove(
        self, work: Annotated[str, Says(help="its address; with |version, that one only")]
    ) -> Shelf:
        """Take a code system, value set or map out of the library.

        Records keep their codes, and the names that their authors gave them.
        """
        url, _, version = work.partition("|")

        def drop(rows: Rows) -> tuple[Shelved, ...]:
            found = list(
                loaded_terminologies(
                    rows,
                    f"url = ? AND ? IN ('', version) AND {CODES}",
                    (url, version),
                )
            )
            if not found:
                raise NotFound("nothing of that address is loaded", hint="see `p2pmed codes list`")
            gone = tuple(_shelved(rows, each) for each in found)
            for each in found:
                remove(rows, each)
            return gone

        return Shelf(await self._desk.library.write(drop))

    @act(ALL_STAFF, example="'fever three days'", words=formatters.found)
    async def find(
        self,
        text: Annotated[
            str, Says(help="words in any order, or the beginning of a code", limit=256)
        ],
        *,
        within: Set = "",
        count: Annotated[
            int, Says(help="the maximum number of results to list", limit=FOUND_MAX)
        ] = FOUND,
    ) -> FoundCodes:
        """Find codes by words.

        Beginnings of words are enough, typing errors are forgiven, and names in other languages
        count where they are loaded.
        """
        return await self._desk.library.read(
            lambda rows: find_codes(rows, text, _within(rows, within), count)
        )

    @act(ALL_STAFF, example="E11.9", words=formatters.looked_up)
    async def lookup(self, code: TypedCode, *, system: System = "") -> LookedUp:
        """What a code means."""
        return await self._desk.library.read(lambda rows: look_up(rows, code, system))

    @act(
        ALL_STAFF,
        example="http://hl7.org/fhir/ValueSet/administrative-gender",
        words=formatters.expanded,
    )
    async def expand(
        self,
        set: Set,
        *,
        count: Annotated[
            int | None, Says(help="the maximum number of results to list", limit=PAGE_MAX)
        ] = None,
        offset: Annotated[int, Says(help="how many results to skip", limit=2**31)] = 0,
        active: Annotated[bool, Says(help="leave out codes that are no longer in use")] = False,
    ) -> Expanded:
        """The codes of a value set."""
        return await self._desk.library.read(
            lambda rows: expand(rows, _set(rows, set), count=count, offset=offset, active=active)
        )

    async def name(self, resources: Iterable[Any]) -> None:
        """Fill in missing display names of codes in FHIR resources, and mark them as added."""
        library = self._desk.library
        if library.is_there and self._systems[0] != library.changes:
            self._systems = library.changes, await library.read(loaded_systems)
        if not (systems := self._systems[1]):
            return
        bare = [
            coding
            async for resource in self._desk.paced(resources)
            for coding in bare_codings(resource, systems)
        ]
        if bare:
            await library.read(lambda rows: name_codings(rows, bare))

    async def expand_given(self, raw: bytes, *, count: int) -> Expanded:
        """List the codes of a value set that is given directly, such as one inside a form."""
        found = read(raw, "the value set", needs_url=False)
        work = given_set(found, raw)
        return await self._desk.library.read(
            lambda rows: expand(rows, work, count=count, active=True)
        )

    async def weights(
        self, codes: Sequence[Coding], *, within: str = "", beside: Sequence[bytes] = ()
    ) -> dict[tuple[str, str], Decimal]:
        """The numeric weights of answer codes in a questionnaire's score, by system and code."""
        return await self._desk.library.read(lambda rows: weights_of(rows, codes, within, beside))

    @act(
        ALL_STAFF,
        command="validate",
        example="E11.9 --system icd-10",
        words=formatters.validated,
        good="result",
    )
    async def validate(
        self,
        code: TypedCode,
        *,
        system: System = "",
        within: Set = "",
        display: Annotated[str, Says(help="the name to check against the code")] = "",
    ) -> Validated:
        """Whether a code exists, or belongs to a value set."""
        return await self._desk.library.read(
            lambda rows: validate(
                rows, code, system=system, within=_within(rows, within), display=display
            )
        )

    @act(
        ALL_STAFF,
        example="E11.9 http://hl7.org/fhir/sid/icd-10",
        words=formatters.translated,
        good="result",
    )
    async def translate(
        self,
        code: TypedCode,
        system: Annotated[str, Says(help="the code system's address")],
        *,
        target: Annotated[str, Says(help="the other code system's address")] = "",
        by: Annotated[str, Says(help="one map only: its address or name")] = "",
    ) -> Translated:
        """What a code is in another code system, by the maps that are loaded."""
        return await self._desk.library.read(
            lambda rows: translate(rows, code, system, target=target, by=by)
        )


def _put(rows: Rows, package: str, now_ms: int, file: str, raw: bytes) -> LoadedWork:
    try:
        resource: Resource = read(raw, file)
    except InvalidTransaction as error:
        raise Invalid(error_sentence(error), hint=error.hint) from None
    outcome = put(rows, resource, raw, package=package, now_ms=now_ms)
    name = (resource.resource_type, resource.url, resource.version)
    (work,) = loaded_terminologies(rows, "type = ? AND url = ? AND version = ?", name)
    return LoadedWork(
        type=work.type,
        url=work.url,
        version=work.version,
        name=work.called,
        concepts=work.concepts,
        outcome=outcome,
    )


def _shelved(rows: Rows, work: TerminologyRow) -> Shelved:
    return Shelved(
        type=work.type,
        url=work.url,
        version=work.version,
        name=work.called,
        package=work.package,
        concepts=work.concepts,
        content=work.content,
        newest=bool(work.newest),
        loaded=Moment(work.loaded),
        copyright=msgspec.json.decode(work.body, type=Resource).copyright,
    )


def _set(rows: Rows, name: str) -> TerminologyRow:
    """A value set, or a whole code system."""
    try:
        return find_work(rows, "ValueSet", name)
    except INPUT_ERRORS:
        return find_work(rows, "CodeSystem", name)


def _within(rows: Rows, name: str) -> TerminologyRow | None:
    return _set(rows, name) if name else None


# Names for codes that came without words, such as a laboratory's bare LOINC codes. Rule: the words
# that an author chose for a concept stay. Only a code without any words gets the name that its code
# system gives it, and the name says so.


def loaded_systems(rows: Rows) -> frozenset[str]:
    """The URLs of the code systems in the library."""
    found = rows.execute("SELECT url FROM work WHERE type = 'CodeSystem'")
    return frozenset(url for (url,) in found)


def bare_codings(members: Any, systems: Container[str]) -> Iterator[dict[str, Any]]:
    """A resource's codings of ``systems`` for which neither author nor program has words."""
    waiting = [members]
    while waiting:
        if type(one := waiting.pop()) is str:  # most are
            continue
        if isinstance(one, dict):
            if "coding" in one and not text_or_empty(one.get("text")):
                wanted = [
                    each for each in codings_of(one) if text_or_empty(each.get("system")) in systems
                ]
                text = concept_text(one) if wanted else ""
                yield from (each for each in wanted if _is_bare(each, text))
            waiting += one.values()
        elif isinstance(one, list):
            waiting += one


def _is_bare(coding: dict[str, Any], text: str) -> bool:
    code = text_or_empty(coding.get("code"))
    return bool(code and text_or_empty(coding.get("system"))) and text.startswith(code)


def name_codings(rows: Rows, codings: Iterable[dict[str, Any]]) -> None:
    """Give them the names of their code systems, where these are loaded."""
    sql = (
        "SELECT display, coalesce(nullif(title, ''), name) FROM work"
        " CROSS JOIN concept ON concept.work = work.id"
        " WHERE type = 'CodeSystem' AND url = ? AND newest AND code = ? AND display != ''"
    )
    row_of = cache(lambda *named: rows.execute(sql, named).fetchone())
    for coding in codings:
        row = row_of(text_or_empty(coding["system"]), text_or_empty(coding["code"]))
        if row is not None:
            coding["display"] = f"{row[0]} ({row[1]}’s name for {text_or_empty(coding['code'])})"


# What codes count for in a score: FHIR's ``ordinalValue`` and ``itemWeight``. Rule: the value set's
# word comes before the code system's, and a code system within a form before one that is loaded. A
# code of which none speaks has no weight, which is not 0.

NAMES: Final = ("ordinalValue", "itemWeight")
PHQ_ANSWERS: Final = {
    ("http://loinc.org", code): Decimal(score)
    for score, code in enumerate(("LA6568-5", "LA6569-3", "LA6570-1", "LA6571-9"))
}
"""LOINC's answer list LL358-3, "Not at all" to "Nearly every day", which the PHQ scores 0 to 3.
HL7's example offers it and leaves the scores to LOINC."""
_Weights = Iterator[tuple[tuple[str, str], Decimal]]


def weights_of(
    rows: Rows, codes: Sequence[Coding], within: str, beside: Sequence[bytes]
) -> dict[tuple[str, str], Decimal]:
    """Weights by system and code. ``within`` names the value set that offers the codes, or is
    empty; ``beside`` are the resources that stand within the form.
    """
    given: list[Resource] = []
    for raw in beside:
        with suppress(InvalidTransaction):  # a form may hold resources of any type
            given.append(read(raw, "contained", needs_url=False))
    is_phq = {(code.system, code.code) for code in codes} == PHQ_ANSWERS.keys()
    found = dict(PHQ_ANSWERS) if is_phq else {}
    found.update(each for code in codes for each in _loaded(rows, code))
    for resource in given:
        if isinstance(resource, CodeSystem):
            found.update(_of_concepts(resource.url, resource.concept, resource.roles))
    found.update(_of_set(rows, within, given, set()))
    return found


def _said(system: str, one: Concept | Contained, roles: Mapping[str, str]) -> _Weights:
    for each in one.property if isinstance(one, Concept) else ():
        number = each.value_integer if each.value_decimal is None else each.value_decimal
        if roles.get(each.code, each.code) in NAMES and number is not None:
            yield (system, one.code), Decimal(number)
    for extension in one.extension:
        if extension.url.endswith(NAMES) and extension.value_decimal is not None:
            yield (system, one.code), extension.value_decimal
        elif any(part.value_code in NAMES for part in extension.extension):  # R5's, in R4
            numbers = (part.value_decimal for part in extension.extension)
            yield from (((system, one.code), each) for each in numbers if each is not None)


def _of_concepts(system: str, concepts: Sequence[Concept], roles: Mapping[str, str]) -> _Weights:
    for each in concepts:
        yield from _said(system, each, roles)
        yield from _of_concepts(system, each.concept, roles)


def _loaded(rows: Rows, code: Coding) -> _Weights:
    if work := system_of(rows, code.system):
        roles = msgspec.json.decode(work.body, type=CodeSystem).roles
        requested = "SELECT more FROM concept WHERE work = ? AND code = ?"
        for (raw,) in rows.execute(requested, (work.id, code.code)).fetchall():
            yield from _said(code.system, msgspec.json.decode(raw, type=Concept), roles)


def _of_set(rows: Rows, name: str, given: Sequence[Resource], seen: set[str]) -> _Weights:
    """Of a value set and those that it includes; its own come last."""
    if not name or name in seen:
        return
    seen.add(name)
    found = next((each for each in given if name == f"#{each.id}"), None)
    with suppress(*INPUT_ERRORS):  # one that is not loaded is named with its question
        found = found or msgspec.json.decode(find_work(rows, "ValueSet", name).body, type=ValueSet)
    if not isinstance(found, ValueSet):
        return
    for listed in found.listed():
        yield from _said(listed.system, listed, {})
    for part in found.compose.include if found.compose else ():
        for inner in part.value_set:
            yield from _of_set(rows, inner, given, seen)
        yield from _of_concepts(part.system, part.concept, {})
