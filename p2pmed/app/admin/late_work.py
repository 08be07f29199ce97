"""What a revoked laptop wrote and arrived too late: list it for its revoker, and accept it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict
from p2pmed.functions.columns import minute_text
from p2pmed.functions.desk import Device
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import parse_clinic_time
from p2pmed.functions.wide_parameters import IntOrDate
from p2pmed.mesh.lost_work import AcceptedRange, LogAccept
from p2pmed.mesh.outcomes import log_end
from p2pmed.node.status.county_refusals import late_entries_of, may_accept
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

LISTED_MAX: Final = 1_000
WrittenBefore: TypeAlias = Annotated[
    IntOrDate | None,
    Says(
        metavar="TIME",
        help="accept only what it wrote before this time, by its own clock",
        find=lambda desk, text: parse_clinic_time(desk.days, text, "before"),
    ),
]
"""A moment in milliseconds since 1970."""


class LateEntry(Value, kw_only=True):
    """An entry that arrived after its device's revocation."""

    id: bytes
    """The transaction's id."""
    kind: str
    """Its type."""
    what: str
    """Its type, as pages name it."""
    written_ms: int
    """In milliseconds since 1970, by the revoked device's clock, which a thief can set."""
    patient: bytes | None
    """The pseudonym of the patient whom it is about, if it names one."""


class LateWork(Value, kw_only=True):
    """A revoked device's entries that do not count, because they arrived after its revocation."""

    device: Device
    """The revoked device."""
    count: int
    """How many such entries it has."""
    entries: tuple[LateEntry, ...]
    """The first 1,000 of them, the oldest first."""


def late_work_of(node: NodePort, device: bytes) -> LateWork:
    """What people wrote on a revoked device, and what came too late to count."""
    found = sorted(late_entries_of(node, device), key=lambda each: each.envelope.hlc)
    entries = tuple(
        LateEntry(
            id=each.id,
            kind=each.kind,
            what=node.desk.titled(each.kind),
            written_ms=each.envelope.wall,
            patient=each.envelope.subject or None,
        )
        for each in found[:LISTED_MAX]
    )
    return LateWork(device=node.desk.describe(device), count=len(found), entries=entries)


def acceptance(node: NodePort, device: bytes, until_ms: int | None) -> LogAccept:
    """The transaction that accepts a device's logs as far as they are here. Raises ``Conflict``.

    With ``until_ms``, each log ends before its first entry from that time on.
    """
    if not may_accept(node, device):
        raise Conflict(
            "this computer cannot accept that device's late entries",
            hint="only the county or the authority can, and only those of a village's laptop",
        )
    logs, ranges = node.desk.logs, list[AcceptedRange]()
    for log in logs.of_author(device):
        start = end = log_end(node.state(), log.key) or 0
        for entry in logs.entries(log.key, start, log.next_seq):
            if until_ms and entry.envelope.wall >= until_ms:
                break
            end = entry.seq + 1
        ranges.append(AcceptedRange(log.key.incarnation, start, end))
    if all(each.start == each.end for each in ranges):
        raise Conflict("no entries of that device have arrived late", hint="import its drive first")
    return LogAccept(device, tuple(ranges))


def late_work_lines(answer: Mapping[str, Any]) -> list[str]:
    """The entries, for people."""
    name = answer["device"]["name"]
    heading = say("entries of {0} that arrived after its revocation: {1}", name, answer["count"])
    rows = (say("{0}: {1}", minute_text(e["written_ms"]), e["what"]) for e in answer["entries"])
    return [heading, *rows]
