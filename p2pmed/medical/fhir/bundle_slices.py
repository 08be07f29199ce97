"""FHIR bundles taken apart: resources as slices of the input, and the text between them.

Rule of this file: all or nothing, unless the caller takes a bundle in part; then what is left out
is named, and the rest is still a bundle.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from p2pmed.errors import InvalidTransaction, P2pmedError
from p2pmed.medical.fhir.bundles import Leaf, Numbers, leaves_of
from p2pmed.medical.fhir.json import decode_json_as, no_json, parse_json
from p2pmed.medical.fhir.resources import Bundle, BundleEntry, Deleted, read_resource
from p2pmed.medical.fhir.schema import check_resource
from p2pmed.sentences import say
from p2pmed.values import replace

BUNDLE_BYTES_MAX: Final = 128 * 1024 * 1024
"""One document: twice the longest resource; a patient's whole life is under 40 MiB."""
ENTRIES_MAX: Final = 65_536
"""Resources of one bundle."""
FAULTS_MAX: Final = 20
"""Named of one bundle."""
WHOLE: Final = frozenset({"document", "history", "message"})
"""Types of bundles that say something else if a part is missing."""


class _BundleJson(msgspec.Struct):
    resourceType: str  # noqa: N815 (FHIR's own name)
    type: str | msgspec.UnsetType = msgspec.UNSET


def split_bundle(raw: bytes, *, partly: bool = False) -> Bundle:
    """Take a FHIR Bundle apart into resources, as slices of ``raw``, and the text between.

    ``partly`` leaves out resources that cannot be, and names them in ``faults``. Raises
    ``InvalidTransaction`` that names the offending field.
    """
    if len(raw) > BUNDLE_BYTES_MAX:
        raise InvalidTransaction.of(
            "document",
            "{0} bytes where {1} are allowed",
            len(raw),
            BUNDLE_BYTES_MAX,
            hint="split it into smaller bundles",
        )
    document = decode_json_as(raw, _BundleJson, "")
    if document.resourceType != "Bundle":
        raise InvalidTransaction.of("resourceType", "not a Bundle")
    bundle = cut_out(raw, leaves_of(raw), partly=partly and document.type not in WHOLE)
    around = "null".join(bundle.pieces)
    parse_json(around, "document")
    check_resource(around.encode(), "Bundle", entries=False)
    return replace(bundle, type=None if document.type is msgspec.UNSET else document.type)


def cut_out(raw: bytes, leaves: Iterable[Leaf], first: int = 0, *, partly: bool = False) -> Bundle:
    """``leaves`` of ``raw`` as resources, and the text between; ``first`` is their first number.

    ``partly`` leaves out those that cannot be, unless nothing remains or one may be a person, by
    whom others are known. Raises ``InvalidTransaction`` that names all fields that cannot be.
    """
    entries: list[BundleEntry] = []
    deleted: list[Deleted] = []
    pieces: list[str] = []
    faults: list[InvalidTransaction] = []
    end, is_open = 0, False
    for index, leaf in enumerate(leaves, first):
        if leaf.deleted:
            deleted.append(Deleted(index=index, name=leaf.url or leaf.deleted))
        if not leaf.raw:
            continue
        if len(entries) == ENTRIES_MAX:
            raise InvalidTransaction.of(
                "entry", "more than {0}", ENTRIES_MAX, hint="split it into smaller bundles"
            )
        # An equal slice further left may be found; put back, it gives the same bytes.
        start = raw.index(leaf.raw, end)
        between = _utf8(raw[end:start])
        pieces.append(closed(pieces.pop(), between) if is_open else between)
        end, is_open = start + len(leaf.raw), False
        try:
            resource = read_resource(leaf.raw, leaf.path)
        except InvalidTransaction as error:
            faults.append(error)
            is_open, partly = True, partly and not may_be_person(leaf.raw)
            continue
        entries.append(
            BundleEntry(
                index=index,
                path=leaf.path,
                full_url=leaf.url,
                resource=resource,
                within=leaf.within,
                history=leaf.history,
            )
        )
    if faults and not (partly and entries):
        raise _together(faults)
    pieces.append(closed(pieces.pop(), _utf8(raw[end:])) if is_open else _utf8(raw[end:]))
    return Bundle(
        type=None,
        entries=tuple(entries),
        pieces=tuple(pieces),
        deleted=tuple(deleted),
        faults=tuple(map(refusal_with_hint, faults)),
    )


def may_be_person(raw: bytes) -> bool:
    """Whether a resource that cannot be read might be a Patient."""
    try:
        return msgspec.json.decode(raw, type=_BundleJson).resourceType == "Patient"
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return True


def closed(before: str, after: str) -> str:
    """The JSON around a resource that is left out, without the name of that member; an entry that
    had no other goes with it.
    """
    before = before.rstrip()
    if before.endswith(":") and (named := before[:-1].rstrip()).endswith('"resource"'):
        before = named.removesuffix('"resource"').rstrip().removesuffix(",").rstrip()
    if before.endswith("{"):
        after = after.lstrip().removeprefix(",")
        if after.lstrip().startswith("}"):
            before, after = before[:-1].rstrip(), after.lstrip()[1:]
            if before.endswith(","):
                before = before[:-1]
            else:
                after = after.lstrip().removeprefix(",")
    return before + after


def refusal_with_hint(error: P2pmedError) -> str:
    """A refusal with what to do about it."""
    return f"{error}; {error.hint}" if error.hint else str(error)


def _together(faults: Sequence[InvalidTransaction]) -> InvalidTransaction:
    """One refusal that names all: a hospital repairs its file once."""
    if len(faults) == 1:
        return faults[0]
    reported = [f"{error} ({error.hint})" if error.hint else str(error) for error in faults]
    more = f"; and {len(reported) - FAULTS_MAX} more" if len(reported) > FAULTS_MAX else ""
    return InvalidTransaction("; ".join(reported[:FAULTS_MAX]) + more)


def _utf8(raw: bytes) -> str:
    try:
        return raw.decode("utf-8")
    except UnicodeDecodeError:
        raise no_json(raw, "document") from None


# --- lines ------------------------------------------------------------------------------------
# NDJSON: FHIR resources of which each stands on a line of its own, as servers export in bulk. Rule
# of this file: as for a bundle, what stands between the resources is kept, so that the very bytes
# come back (`join_bundle`). A line that cannot be is left out and named: it costs itself, not a
# hospital's export. Implements `spec/fhir-files.md`, clause 1.

LOOKED_AT: Final = 3
"""Lines of which one must be a resource: the first may be the odd one."""


def split_lines(raw: bytes) -> Bundle | None:
    """Resources of which each stands on a line of its own (NDJSON), or ``None`` if it is none such.

    What was left out is in ``faults``. Raises ``InvalidTransaction`` if nothing remains.
    """
    if not is_lines(raw):
        return None
    entries: list[BundleEntry] = []
    deleted: list[Deleted] = []
    pieces = [""]
    faults: list[str] = []
    numbers = Numbers()
    all_people = True
    for number, line in enumerate(raw.split(b"\n"), 1):
        pieces[-1] += "\n" * (number > 1)
        text = line.strip()
        if not text:
            pieces[-1] += line.decode("ascii")
            continue
        try:
            leaves = leaves_of(text, f"line[{number}]", numbers=numbers)
            cut = cut_out(text, leaves, first=len(entries) + len(deleted))
        except InvalidTransaction as error:
            faults.append(refusal_with_hint(error))
            all_people = all_people and not may_be_person(text)
            continue
        start = line.find(text)
        first, *rest = cut.pieces
        pieces[-1] += line[:start].decode("ascii") + first
        pieces += rest
        pieces[-1] += line[start + len(text) :].decode("ascii")
        entries += cut.entries
        deleted += cut.deleted
        if len(entries) > ENTRIES_MAX:
            raise InvalidTransaction(say("line[{0}]: more than {1} resources", number, ENTRIES_MAX))
    if not entries and not deleted:
        raise InvalidTransaction("; ".join(faults[:LOOKED_AT]))
    return Bundle(
        type=None,
        entries=tuple(entries),
        pieces=tuple(pieces),
        deleted=tuple(deleted),
        lines=True,
        faults=tuple(faults),
        all_people=all_people,
    )


def is_lines(raw: bytes) -> bool:
    """Whether it is resources of which each stands on a line of its own."""
    lines: list[bytes] = []
    at = 0
    while at < len(raw) and len(lines) < LOOKED_AT:
        end = raw.find(b"\n", at) + 1 or len(raw)
        lines += [line] if (line := raw[at:end].strip()) else []
        at = end
    if len(lines) < 2 or not any(map(_is_resource, lines)):
        return False
    return _is_resource(lines[0]) or not _is_json(raw)


def _is_json(raw: bytes) -> bool:
    try:
        msgspec.json.decode(raw, type=msgspec.Raw)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return False
    return True


def _is_resource(line: bytes) -> bool:
    try:
        return "resourceType" in msgspec.json.decode(line, type=dict)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return False
