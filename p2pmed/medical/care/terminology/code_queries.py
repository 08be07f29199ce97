"""What a code means, what belongs to a value set, and what a code is elsewhere.

FHIR's ``$lookup``, ``$expand``, ``$validate-code`` and ``$translate`` over the library.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

import msgspec

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Rows
from p2pmed.medical.care.terminology.answers import (
    Code,
    Expanded,
    Fact,
    LookedUp,
    Named,
    TooCostly,
    Translated,
    Translation,
    UnknownCode,
    Validated,
)
from p2pmed.medical.care.terminology.resources import CodeSystem, Coding, Concept, ConceptMap
from p2pmed.medical.care.terminology.rows import TerminologyRow
from p2pmed.medical.care.terminology.sets import Query, find_work, members, system_of
from p2pmed.medical.care.terminology.work_loader import loaded_terminologies
from p2pmed.medical.catalogue.name_spelling import searchable
from p2pmed.sentences import say

PAGE_MAX: Final = 1_000
"""Codes in one answer."""
RELATED_MAX: Final = 200
"""Concepts above or below one that are told with it."""
NO_MATCH: Final = frozenset({"unmatched", "disjoint"})
_CODE: Final = "SELECT work.url, concept.code, concept.display, inactive, abstract"


def _code(row: tuple[str, str, str, int, int]) -> Code:
    system, code, display, inactive, abstract = row
    return Code(
        system=system,
        code=code,
        display=display,
        inactive=bool(inactive),
        abstract=bool(abstract),
    )


def look_up(rows: Rows, code: str, system: str = "") -> LookedUp:
    """A concept with all that is known of it. Raises ``UnknownCode``, ``Invalid``."""
    work, at, raw, reported = _concept(rows, code, system)
    concept = msgspec.json.decode(raw, type=Concept)
    names = [
        (each.language, each.use.display or each.use.code if each.use else "", each.value)
        for more in (concept, *_supplements(rows, work.url, reported.code))
        for each in more.designation
    ]
    return LookedUp(
        **msgspec.structs.asdict(reported),
        version=work.version,
        source=work.called,
        definition=concept.definition,
        names=tuple(Named(language=each[0], use=each[1], value=each[2]) for each in names),
        facts=tuple(
            Fact(
                name=each.code,
                value=each.text,
                display=each.value_coding.display if each.value_coding else "",
            )
            for each in concept.property
        ),
        above=_related(rows, "parent", "child", at),
        below=_related(rows, "child", "parent", at),
        copyright=msgspec.json.decode(work.body, type=CodeSystem).copyright,
    )


def _concept(rows: Rows, code: str, system: str) -> tuple[TerminologyRow, int, str, Code]:
    """A concept by its code, as its system writes it, or in the one system that has it."""
    held = [find_work(rows, "CodeSystem", system)] if system else []
    found = []
    for work in held or loaded_terminologies(
        rows, "type = 'CodeSystem' AND newest AND adds_to = ''"
    ):
        row = rows.execute(
            f"{_CODE}, concept.id, more FROM concept JOIN work ON work.id = concept.work"
            " WHERE work.id = ? AND code = ?",
            (work.id, code),
        ).fetchone()
        if row is None and not msgspec.json.decode(work.body, type=CodeSystem).case_sensitive:
            row = rows.execute(
                f"{_CODE}, concept.id, more FROM concept JOIN work ON work.id = concept.work"
                " WHERE work.id = ? AND code = ? COLLATE NOCASE",
                (work.id, code),
            ).fetchone()
        if row is not None:
            found.append((work, row[5], row[6], _code(row[:5])))
    if len(found) > 1:
        where = ", ".join(work.called for work, *_ in found)
        raise Invalid(say("{0} is a code of {1}", code[:64], where), hint="name the code system")
    if not found:
        where = held[0].called if held else "any code system that is loaded"
        raise UnknownCode(say("{0} is no code of {1}", repr(code[:64]), where))
    return found[0]


def _supplements(rows: Rows, system: str, code: str) -> Iterator[Concept]:
    """The same concept in works that add names to its system."""
    for (raw,) in rows.execute(
        "SELECT more FROM work CROSS JOIN concept ON concept.work = work.id"
        " WHERE adds_to = ? AND newest AND code = ?",
        (system, code),
    ):
        yield msgspec.json.decode(raw, type=Concept)


def _related(rows: Rows, wanted: str, known: str, at: int) -> tuple[Code, ...]:
    found = rows.execute(
        f"{_CODE} FROM below JOIN concept ON concept.id = below.{wanted}"
        f" JOIN work ON work.id = concept.work WHERE below.{known} = ? ORDER BY concept.id LIMIT ?",
        (at, RELATED_MAX),
    )
    return tuple(map(_code, found))


# --- value sets ------------------------------------------------------------------------------


def _listed(query: Query) -> Query:
    """Members once each, in their order."""
    text = (
        "SELECT system, code, min(place) AS place, max(display) AS display"
        f" FROM ({query.text}) GROUP BY system, code"
    )
    return Query(text, query.values)


def expand(
    rows: Rows,
    work: TerminologyRow,
    *,
    count: int | None = None,
    offset: int = 0,
    active: bool = False,
) -> Expanded:
    """Members of a value set, or of a code system; without the inactive ones if ``active``.

    Raises ``TooCostly`` if there are more than ``PAGE_MAX`` and no page was asked for.
    """
    query = _listed(members(rows, work))
    text = (
        f"FROM ({query.text}) AS member LEFT JOIN work ON work.type = 'CodeSystem'"
        " AND work.url = member.system AND newest LEFT JOIN concept ON concept.work = work.id"
        " AND concept.code = member.code"
    )
    text += " WHERE NOT coalesce(inactive, 0)" if active else ""
    total = rows.execute(f"SELECT count(*) {text}", query.values).fetchone()[0]
    if count is None and total > PAGE_MAX:
        raise TooCostly(
            say(
                "{0} has {1} codes, and one answer has at most {2}",
                work.called,
                f"{total:,}",
                f"{PAGE_MAX:,}",
            ),
            hint="ask for a page (count, offset), or find codes by words",
        )
    found = rows.execute(
        "SELECT member.system, member.code, coalesce(member.display, concept.display, ''),"
        f" coalesce(inactive, 0), coalesce(abstract, 0) {text} ORDER BY place LIMIT ? OFFSET ?",
        (*query.values, PAGE_MAX if count is None else min(count, PAGE_MAX), offset),
    )
    return Expanded(
        url=work.url,
        version=work.version,
        total=total,
        offset=offset,
        codes=tuple(map(_code, found)),
    )


def validate(
    rows: Rows,
    code: str,
    *,
    system: str = "",
    within: TerminologyRow | None = None,
    display: str = "",
) -> Validated:
    """Whether ``code`` is one of its system, or belongs to a value set, and is called so."""
    if within is None or within.type == "CodeSystem":
        return _validate_in_system(rows, code, within.url if within else system, display)
    normalised = rows.execute(
        "SELECT url, code FROM work CROSS JOIN concept ON concept.work = work.id"
        " WHERE type = 'CodeSystem' AND newest AND ? IN ('', url)"
        " AND json_extract(body, '$.caseSensitive') = 0 AND code = ? COLLATE NOCASE",
        (system, code),
    ).fetchall()
    query = members(rows, within, only=[code, *(row[1] for row in normalised)])
    alike = {(row[0], row[1]) for row in normalised}
    found = [
        row
        for row in rows.execute(query.text, query.values)
        if system in ("", row[0]) and (row[1] == code or (row[0], row[1]) in alike)
    ]
    if not found:
        return Validated(
            result=False, display="", message=f"{code[:64]!r} is not in {within.called}"
        )
    its_system, _, _, own = found[0]
    if system_of(rows, its_system) is None:
        return _called(own or "", (), display)
    return _validate_in_system(rows, code, its_system, display, own or "")


def _validate_in_system(
    rows: Rows, code: str, system: str, display: str, own: str = ""
) -> Validated:
    try:
        found = look_up(rows, code, system)
    except UnknownCode as error:
        return Validated(result=False, display="", message=str(error))
    return _called(own or found.display, (found.display, *(a.value for a in found.names)), display)


def _called(name: str, others: Iterable[str], display: str) -> Validated:
    """Whether the code is called as it was said to be; without a name of its own, it may be."""
    known = {searchable(each) for each in (name, *others) if each}
    wrong = bool(display and known) and searchable(display) not in known
    message = f"its name is {name!r}, not {display[:200]!r}" if wrong else ""
    return Validated(result=not wrong, display=name, message=message)


# --- maps ------------------------------------------------------------------------------------


def translate(rows: Rows, code: str, system: str, *, target: str = "", by: str = "") -> Translated:
    """What a code is in another system, by all maps or by one."""
    source = system.partition("|")[0]
    held = (
        [find_work(rows, "ConceptMap", by)]
        if by
        else loaded_terminologies(rows, "type = 'ConceptMap' AND newest")
    )
    matches = [
        match
        for work in list(held)
        for match in _by_map(rows, work, Coding(system=source, code=code))
        if not target or match.system == target
    ]
    result = any(match.equivalence not in NO_MATCH for match in matches)
    return Translated(result=result, matches=tuple(matches))


def _by_map(rows: Rows, work: TerminologyRow, coding: Coding) -> Iterator[Translation]:
    found = rows.execute(
        "SELECT target_system, target, display, equivalence, comment FROM mapping"
        " WHERE work = ? AND system = ? AND code = ?",
        (work.id, coding.system, coding.code),
    ).fetchall()
    for system, target, display, equivalence, comment in found or _unmapped(work, coding):
        yield Translation(
            system=system,
            code=target,
            display=display or _display(rows, system, target),
            equivalence=equivalence,
            comment=comment,
            map=work.url,
        )


def _unmapped(work: TerminologyRow, coding: Coding) -> Iterator[tuple[str, str, str, str, str]]:
    """What a map says of codes that it does not list."""
    for group in msgspec.json.decode(work.body, type=ConceptMap).group:
        rule = group.unmapped
        if group.source != coding.system or rule is None:
            continue
        if rule.mode == "fixed":
            yield group.target, rule.code, rule.display, "relatedto", "for every code it lacks"
        elif rule.mode in ("provided", "use-source-code"):
            yield group.target, coding.code, "", "relatedto", "the code as it is"
        elif rule.mode == "other-map":
            yield group.target, "", "", "unmatched", f"see the map {rule.url or rule.other_map}"


def _display(rows: Rows, system: str, code: str) -> str:
    work = system_of(rows, system) if code else None
    row = (
        work
        and rows.execute(
            "SELECT display FROM concept WHERE work = ? AND code = ?", (work.id, code)
        ).fetchone()
    )
    return row[0] if row else ""
