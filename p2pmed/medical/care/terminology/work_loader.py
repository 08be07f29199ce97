"""Putting a work into the library, and taking it out.

Rule: a work is named by its type, url and version. The same one again changes nothing; another
content under the same name takes the old one's place; other versions stay beside it.
"""

from __future__ import annotations

import gzip
import re
import tarfile
import zlib
from collections.abc import Iterable, Iterator, Mapping
from hashlib import sha256
from io import BytesIO
from typing import Any, Final, Literal, TypeAlias

import msgspec

from p2pmed.errors import Invalid, InvalidTransaction
from p2pmed.functions.desk import Rows
from p2pmed.medical.care.terminology.resources import (
    CodeSystem,
    Concept,
    ConceptMap,
    Group,
    Resource,
    Target,
    kind_of,
    written,
)
from p2pmed.medical.care.terminology.rows import WORK, TerminologyRow, name_id
from p2pmed.medical.catalogue.name_spelling import keys, searchable
from p2pmed.medical.fhir.json import decode_json_as
from p2pmed.sentences import error_sentence, say
from p2pmed.values import Value, replace
from p2pmed.wire.saved_text import decode_text_file

Outcome: TypeAlias = Literal["loaded", "replaced", "there already"]

BATCH: Final = 5_000
"""Concepts whose rows are in memory at once."""
GONE: Final = frozenset({"retired", "inactive", "DEPRECATED"})
"""Of a property ``status``. LOINC's DEPRECATED is not to be used; FHIR's ``deprecated`` may be."""
ABSTRACT: Final = frozenset({"notSelectable", "abstract"})
EQUIVALENCE: Final[Mapping[str, str]] = {
    "related-to": "relatedto",
    "source-is-narrower-than-target": "wider",
    "source-is-broader-than-target": "narrower",
    "not-related-to": "disjoint",
}
"""R5's words in R4's, which say what the target is."""


def loaded_terminologies(
    rows: Rows, where: str = "1", values: tuple[object, ...] = ()
) -> Iterator[TerminologyRow]:
    """What is in the library; ``where`` is an SQL condition of ours."""
    for row in rows.execute(f"{WORK} WHERE {where} ORDER BY type, url, id", values):
        yield TerminologyRow(**dict(zip(TerminologyRow.__struct_fields__, row, strict=True)))


def put(rows: Rows, resource: Resource, raw: bytes, *, package: str, now_ms: int) -> Outcome:
    """Add a resource, which was read from ``raw``."""
    digest = sha256(raw).digest()
    name = (resource.resource_type, resource.url, resource.version)
    held = rows.execute(
        "SELECT id, digest FROM work WHERE type = ? AND url = ? AND version = ?", name
    ).fetchone()
    if held is not None and held[1] == digest:
        return "there already"
    if held is not None:
        _drop(rows, held[0])
    system = resource if isinstance(resource, CodeSystem) else None
    work = rows.execute(
        "INSERT INTO work (type, url, version, name, title, content, adds_to, package, digest,"
        " loaded, concepts, newest, body) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0, 0, ?)",
        (
            *name,
            resource.name,
            resource.title,
            system.content if system else "",
            system.supplements.partition("|")[0] if system else "",
            package,
            digest,
            now_ms,
            _body(resource, raw),
        ),
    ).lastrowid
    if system:
        _put_concepts(rows, work, system)
    if isinstance(resource, ConceptMap):
        _put_map(rows, work, resource)
    _mark_newest(rows, resource.resource_type, resource.url)
    return "replaced" if held else "loaded"


def _body(resource: Resource, raw: bytes) -> str:
    """What is kept as JSON: all but what has rows of its own."""
    match resource:
        case CodeSystem():
            return written(replace(resource, concept=()))
        case ConceptMap():
            groups = tuple(replace(each, element=()) for each in resource.group)
            return written(replace(resource, group=groups))
    return raw.decode()


def remove(rows: Rows, work: TerminologyRow) -> None:
    """Take a work out, with all that was made of it."""
    _drop(rows, work.id)
    _mark_newest(rows, work.type, work.url)


# --- concepts --------------------------------------------------------------------------------


def _walk(system: CodeSystem, again: list[tuple[int, int]]) -> Iterator[tuple[Concept, int]]:
    """Every concept, each before those below it, with its parent's place; 0 for none.

    A code that stands twice is one concept: its further parent and its place are added to
    ``again``. Raises ``Invalid`` if it has two meanings.
    """
    waiting = [(concept, 0) for concept in reversed(system.concept)]
    seen: dict[str, tuple[int, str]] = {}
    while waiting:
        concept, parent = waiting.pop()
        is_new = concept.code not in seen
        place, display = seen.setdefault(concept.code, (len(seen) + 1, concept.display))
        if is_new:
            yield concept, parent
        elif concept.display and searchable(display) != searchable(concept.display):
            raise Invalid(
                say(
                    "{0}: the code {1} stands twice, with different names",
                    system.url,
                    concept.code[:64],
                )
            )
        elif parent not in (0, place):
            again.append((parent, place))
        waiting += ((each, place) for each in reversed(concept.concept))


def _put_concepts(rows: Rows, work: int, system: CodeSystem) -> None:
    first = rows.execute("SELECT coalesce(max(id), 0) FROM concept").fetchone()[0]
    roles, language, count = system.roles, system.language, 0
    batch: list[tuple[int, Concept, int]] = []
    again: list[tuple[int, int]] = []
    for count, (concept, parent) in enumerate(_walk(system, again), 1):
        batch.append((first + count, concept, first + parent if parent else 0))
        if len(batch) == BATCH:
            _put_batch(rows, work, batch, roles, language)
            batch = []
    _put_batch(rows, work, batch, roles, language)
    rows.executemany(
        "INSERT OR IGNORE INTO below VALUES (?, ?)", ((first + a, first + b) for a, b in again)
    )
    rows.execute("UPDATE work SET concepts = ? WHERE id = ?", (count, work))
    _put_hierarchy(rows, work, roles)
    rows.execute(
        "INSERT INTO words (rowid, folded) SELECT id, folded FROM name"
        " WHERE concept BETWEEN ? AND ? ORDER BY id",
        (first + 1, first + count),
    )
    fresh = rows.execute(
        "SELECT term FROM vocabulary WHERE length(term) > 3 AND NOT EXISTS"
        " (SELECT 1 FROM spelling WHERE key = term AND word = term)"
    ).fetchall()
    rows.executemany(
        "INSERT OR IGNORE INTO spelling VALUES (?, ?)",
        ((key, word) for (word,) in fresh for key in keys(word)),
    )


def _put_batch(
    rows: Rows,
    work: int,
    batch: list[tuple[int, Concept, int]],
    roles: Mapping[str, str],
    language: str,
) -> None:
    rows.executemany(
        "INSERT INTO concept VALUES (?, ?, ?, ?, ?, ?, ?)",
        (
            (
                at,
                work,
                concept.code,
                concept.display,
                *_concept_flags(concept, roles),
                written(replace(concept, concept=(), extension=_numbers(concept))),
            )
            for at, concept, _ in batch
        ),
    )
    rows.executemany(
        "INSERT INTO below VALUES (?, ?)", ((parent, at) for at, _, parent in batch if parent)
    )
    rows.executemany(
        "INSERT OR IGNORE INTO property VALUES (?, ?, ?, ?)",
        ((work, each.code, each.text, at) for at, concept, _ in batch for each in concept.property),
    )
    rows.executemany(
        "INSERT INTO name VALUES (?, ?, ?, ?, ?)",
        (row for at, concept, _ in batch for row in _names(at, concept, language)),
    )


def _numbers(concept: Concept) -> tuple[Any, ...]:
    """The extensions that may be weights."""
    return tuple(each for each in concept.extension if each.value_decimal is not None)


def _concept_flags(concept: Concept, roles: Mapping[str, str]) -> tuple[bool, bool]:
    """Whether a concept is inactive, and whether it only groups others."""
    said = [(roles.get(each.code, each.code), each.text) for each in concept.property]
    inactive = any(
        (role == "inactive" and value == "true") or (role.lower() == "status" and value in GONE)
        for role, value in said
    )
    return inactive, any(role in ABSTRACT and value == "true" for role, value in said)


def _names(at: int, concept: Concept, language: str) -> Iterator[tuple[int, int, str, str, str]]:
    """Rows of what a concept is called; the code itself is found beside its first name."""
    code = searchable(concept.code)
    also = f"{code} {code.replace(' ', '')}" if " " in code else code
    names = dict.fromkeys(
        [(language, concept.display)]
        + [(each.language or language, each.value) for each in concept.designation]
    )
    for number, (spoken, text) in enumerate(names):
        if text or not number:
            folded = searchable(text)
            with_code = folded if number else f"{folded} {also}".strip()
            yield name_id(folded, at, number), at, spoken, text, with_code


def _put_hierarchy(rows: Rows, work: int, roles: Mapping[str, str]) -> None:
    """What lies below what, where properties say it by codes."""
    for name, other in (("parent", "child"), ("child", "parent")):
        called = [code for code, role in roles.items() if role == name] or [name]
        called += ["subsumedBy"] if name == "parent" else []
        for each in called:
            rows.execute(
                f"INSERT OR IGNORE INTO below ({other}, {name})"
                " SELECT property.concept, other.id FROM property JOIN concept AS other"
                " ON other.work = property.work AND other.code = property.value"
                " WHERE property.work = ? AND property.name = ?",
                (work, each),
            )


# --- maps ------------------------------------------------------------------------------------


def _put_map(rows: Rows, work: int, found: ConceptMap) -> None:
    rows.executemany(
        "INSERT INTO mapping VALUES (?, ?, ?, ?, ?, ?, ?, ?)",
        ((work, *row) for group in found.group for row in _mapped(group)),
    )


def _mapped(group: Group) -> Iterator[tuple[str, ...]]:
    for element in group.element:
        for target in element.target or (Target(equivalence="unmatched"),):
            said = target.equivalence or target.relationship
            row = (target.code, target.display, EQUIVALENCE.get(said, said), _remark(target))
            yield group.source, element.code, group.target, *row


def _remark(target: Target) -> str:
    """What must hold for it to be true, and what was noted."""
    needs = [
        f"only if {each.property or each.attribute} is {each.value}" for each in target.depends_on
    ]
    gives = [f"with {each.property or each.attribute} {each.value}" for each in target.product]
    return "; ".join(filter(None, [*needs, *gives, target.comment]))


# --- keeping order ---------------------------------------------------------------------------


def _drop(rows: Rows, work: int) -> None:
    low, high = rows.execute(
        "SELECT coalesce(min(id), 0), coalesce(max(id), -1) FROM concept WHERE work = ?", (work,)
    ).fetchone()
    rows.execute(
        "INSERT INTO words (words, rowid, folded) SELECT 'delete', id, folded FROM name"
        " WHERE concept BETWEEN ? AND ? ORDER BY id",  # any other order takes 50 times longer
        (low, high),
    )
    rows.execute("DELETE FROM name WHERE concept BETWEEN ? AND ?", (low, high))
    rows.execute("DELETE FROM below WHERE parent BETWEEN ? AND ?", (low, high))
    for table in ("concept", "property", "mapping"):
        rows.execute(f"DELETE FROM {table} WHERE work = ?", (work,))
    rows.execute("DELETE FROM work WHERE id = ?", (work,))


def _mark_newest(rows: Rows, type_: str, url: str) -> None:
    """Which version is meant where none is named: the highest.

    Versions that are numbered in different ways, as 2018-08-12, 2.9 and 4.0.0 are, go by their
    ``date``; without one, numbers come after dates, as with HL7.
    """
    held = rows.execute(
        "SELECT version, id, json_extract(body, '$.date') FROM work WHERE type = ? AND url = ?",
        (type_, url),
    ).fetchall()
    rows.execute("UPDATE work SET newest = 0 WHERE type = ? AND url = ?", (type_, url))
    if held:
        held.sort(key=lambda row: (bool(row[0]), not _is_day(row[0]), _order(row[0]), row[1]))
        best = list({(_is_day(row[0]), row[0].count(".")): row for row in held}.values())
        is_dated = all(row[2] for row in best)
        newest = max(best, key=lambda row: (str(row[2]) if is_dated else "", held.index(row)))[1]
        rows.execute("UPDATE work SET newest = 1 WHERE id = ?", (newest,))


def _is_day(version: str) -> bool:
    return bool(re.fullmatch(r"\d{4}-\d\d-\d\d", version))


def _order(version: str) -> list[tuple[int, int, str]]:
    """2.10 is after 2.9, 2026a after 2026, and 4.0.0 after its draft 4.0.0-ballot."""
    found = [
        (3, int(part), "") if part.isdecimal() else (0 if part[0] == "-" else 2, 0, part)
        for part in re.findall(r"\d+|-?[^\W\d_]+", version)
    ]
    return [*found, (1, 0, "")]


# --- files that bring works: a FHIR package (`.tgz`), a Bundle, or one resource as JSON -------
# Rule: a package is read whole before anything of it is kept, and a fault names the file within it.
# Nothing is unpacked to the disk. Implements what https://registry.fhir.org gives: a gzipped tar
# whose `package/` holds `package.json` and a file for each resource; examples lie deeper.

FILE_BYTES_MAX: Final = 512 * 1024 * 1024
KEPT: Final = frozenset({"CodeSystem", "ValueSet", "ConceptMap", "Questionnaire", "PlanDefinition"})
"""Types that somebody here reads: a package of FHIR itself has thousands of others."""
UNPACKED_BYTES_MAX: Final = 2 * 1024 * 1024 * 1024
MEMBER_BYTES_MAX: Final = 256 * 1024 * 1024
"""Of one file in an archive; reading it takes twice as much for a moment."""
MEMBERS_MAX: Final = 100_000
HEAD_BYTES_MAX: Final = 64 * 1024
"""Between two files of an archive; ``tarfile`` reads a long name whole, whatever its length."""
_PAX_MAX: Final = 64
GZIP: Final = b"\x1f\x8b"


class _Manifest(Value):
    name: str = ""
    version: str = ""


class _Entry(Value):
    resource: msgspec.Raw = msgspec.Raw(b"")


class _Bundle(Value):
    entry: tuple[_Entry, ...] = ()


class Package(Value):
    """What a file holds: resources as their bytes, each with its type and the name of its file."""

    name: str
    """``name#version`` of a package; empty for a single resource."""
    resources: tuple[tuple[str, str, bytes], ...]
    left: int
    """Resources of types that nobody here reads."""


def work_bytes(raw: bytes) -> int:
    """The most that ``open_package`` may have to read: gzip packs up to 1,032 bytes into one."""
    return len(raw) * (1_032 if raw.startswith(GZIP) else 1)


def open_package(raw: bytes, file: str) -> Package:
    """Read ``raw``, which came from ``file``. Raises ``Invalid`` that names what is broken."""
    try:
        if raw.startswith(GZIP):
            return _archive(raw, file)
        raw = decode_text_file(raw, file).encode()
        if kind_of(raw, file) != "Bundle":
            return _package("", [(file, raw)])
        entries = (bytes(each.resource) for each in decode_json_as(raw, _Bundle, file).entry)
        return _package(
            "", [(f"{file}: entry[{at}]", each) for at, each in enumerate(entries) if each]
        )
    except InvalidTransaction as error:
        raise Invalid(error_sentence(error), hint=error.hint) from None


def _package(name: str, files: Iterable[tuple[str, bytes]]) -> Package:
    """What is kept of some resources, each with the name of its file."""
    kept, left, size = [], 0, 0
    for file, content in files:
        if (kind := kind_of(content, file)) in KEPT:
            kept.append((kind, file, content))
            if (size := size + len(content)) > FILE_BYTES_MAX:
                raise _too_large(file, FILE_BYTES_MAX)
        else:
            left += 1
    return Package(name, tuple(kept), left)


def _archive(raw: bytes, file: str) -> Package:
    manifests: list[_Manifest] = []

    def resources() -> Iterator[tuple[str, bytes]]:
        for path, content in _members(raw, file):
            if path == "package/package.json":
                manifests.append(
                    decode_json_as(
                        decode_text_file(content, file).encode(), _Manifest, f"{file}: {path}"
                    )
                )
            elif path.count("/") == 1 and not path.startswith("package/."):
                yield f"{file}: {path}", decode_text_file(content, file).encode()

    found = _package("", resources())
    if not manifests:
        raise Invalid(say("{0}: no package/package.json: not a FHIR package", file))
    return replace(found, name=f"{manifests[0].name}#{manifests[0].version}")


def _too_large(file: str, most: int) -> Invalid:
    return Invalid(say("{0}: more than {1} bytes when unpacked", file, most))


class _Unpacked(gzip.GzipFile):
    """A stream that refuses to be read beyond ``end``."""

    end = HEAD_BYTES_MAX

    def read(self, size: int | None = -1) -> bytes:
        if self.tell() > self.end:
            raise tarfile.ReadError
        return super().read(size)


def _members(raw: bytes, file: str) -> Iterator[tuple[str, bytes]]:
    """JSON files of the archive, read in order. Each is measured before it is unpacked."""
    stream, size = _Unpacked(fileobj=BytesIO(raw)), 0
    try:
        with stream, tarfile.open(fileobj=stream, mode="r|") as archive:
            for number, member in enumerate(iter(archive.next, None), 1):
                path = member.name.removeprefix("./")
                size += member.size
                stream.end = member.offset_data + member.size + HEAD_BYTES_MAX
                if number > MEMBERS_MAX:
                    raise Invalid(say("more than {0} files", MEMBERS_MAX))
                if max(size, member.offset_data) > UNPACKED_BYTES_MAX:
                    raise _too_large(file, UNPACKED_BYTES_MAX)
                if len(member.pax_headers) > _PAX_MAX:  # global ones add up
                    raise tarfile.ReadError
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep every head
                if member.isfile() and path.startswith("package/") and path.endswith(".json"):
                    if member.size > MEMBER_BYTES_MAX:
                        raise _too_large(f"{file}: {path}", MEMBER_BYTES_MAX)
                    content = archive.extractfile(member)
                    yield path, content.read() if content else b""
    except (tarfile.TarError, EOFError, OSError, zlib.error) as error:
        raise Invalid(
            say("{0}: damaged, or cut short", file), hint="copy or fetch it again"
        ) from error
