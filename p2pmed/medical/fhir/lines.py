"""NDJSON: FHIR resources of which each stands on a line of its own, as servers export in bulk.

Rule of this file: as for a bundle, what stands between the resources is kept, so that the very
bytes come back (``join_bundle``). A line that cannot be is left out and named: it costs itself,
not a hospital's export. Implements ``spec/fhir-files.md``, clause 1.
"""

from __future__ import annotations

from typing import Final

import msgspec

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.fhir.bundles import Numbers, leaves_of
from p2pmed.medical.fhir.resources import Bundle, BundleEntry, Deleted
from p2pmed.medical.fhir.splitting import ENTRIES_MAX, cut_out, may_be_person, told
from p2pmed.sentences import say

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
            faults.append(told(error))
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
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return False
    return True


def _is_resource(line: bytes) -> bool:
    try:
        return "resourceType" in msgspec.json.decode(line, type=dict)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return False
