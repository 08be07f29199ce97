"""Keep each village's rows of a machine apart in a county's state.

A village's calls run on a table of their own, named by the village's place. While a place has
several ledgers, that table has the calls of all, and each also has an exact copy of its own rows.
When they have merged, the copy of the one that is left becomes the place's table.

A table on which the county has not run the same calls as the village is *out of step*: no calls run
on it, and none are judged by it, until the village has sent its rows (``restatement.py``).
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.registry import Act
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.county import continued_in, is_closed
from p2pmed.mesh.ledger_merge import admitted_ledgers
from p2pmed.mesh.machines.history import History
from p2pmed.mesh.membership import member
from p2pmed.quorum.certificate import Epoch

COUNTY_ROLES: Final = frozenset({"county", "hospital"})
_COPY: Final = "\x01"
"""Between a place and a ledger, in the name of that ledger's copy."""
_UNSTATED: Final = b"pu/"
"""Before a table that has its author's place, since the group stated none: that group's ledger."""


def is_county(state: Readable, epoch: Epoch) -> bool:
    """Whether a ledger is a county's, by the roles of its validators."""
    validators = (member(state, each.node) for each in epoch.validators)
    return any(each and not COUNTY_ROLES.isdisjoint(each.roles) for each in validators)


def village_of(act: Act[Any], view: View, prefix: bytes, epoch: Epoch, stated: bytes) -> str | None:
    """The table for a group of another ledger; ``None`` unless a county is anchoring it."""
    ledger, author = act.context.ledger, act.entry.author
    if not is_county(view, epoch) or ledger in admitted_ledgers(view):
        return None
    if "county" in act.member.roles or History(view, prefix).has_run_in(ledger):
        return None  # the county's own call, from before a recovery
    if (into := line_of(act, view)[0]) != ledger and (known := view.get(prefix + b"p/" + into)):
        return known.decode()
    said = stated.decode(errors="replace")
    own = said if said and place_covers(said, act.member.place) else act.member.place
    rows = prefix + b"p/" + ledger, prefix + b"p/" + author
    if said and said == act.member.place.rpartition("/")[0]:
        _gather_laptops(view, prefix, said, next(filter(None, map(view.get, rows)), b""))
    filed = next(filter(None, map(view.get, rows)), None)
    place = filed or (own or ledger.hex()).encode()
    if not (filed or said):
        view.put(prefix + _UNSTATED + place, ledger)
    for key in rows:
        if view.get(key) != place:
            view.put(key, place)
    return place.decode()


def _gather_laptops(view: View, prefix: bytes, place: str, own: bytes) -> None:
    """Give up the tables that are named after a laptop of ``place``: 0.4.0 stated no place.

    These are the table ``own``, which becomes the place's if that has none, and those of ledgers
    that have merged away. Else the place's table is out of step, and the village sends its rows.
    """
    start = prefix + _UNSTATED
    for key, ledger in list(view.scan(start + place.encode() + b"/")):
        name = key[len(start) :]
        if name != own and not is_closed(view, ledger):
            continue
        table, lines = name.decode(), prefix + b"w/" + name
        copies = copies_of(view, prefix, table)
        if name == own and not copies and not _lines(view, prefix, place):
            _replace(view, prefix, place, table)
            view.put(prefix + b"w/" + place.encode(), view.get(lines) or b"\x80")
        for each in table, *copies:
            _replace(view, prefix, each, None)
        for row in [row for row, filed in view.scan(prefix + b"p/") if filed == name]:
            view.put(row, place.encode())
        view.delete(key)
        view.delete(lines)


def line_of(act: Act[Any], state: Readable) -> tuple[bytes, ...]:
    """The ledger in whose order a county runs a group, and those that it succeeds."""
    return act.context.line or (continued_in(state, act.context.ledger),)


def tables_for(act: Act[Any], view: View, prefix: bytes, place: str) -> list[str]:
    """The tables on which a village's group runs; its outcomes are those of the last."""
    line, before = line_of(act, view), _lines(view, prefix, place)
    own = next((first for first, last in before.items() if last in line), line[-1])
    ledgers = before | {own: line[0]}
    copies = {first: place + _COPY + first.hex() for first in ledgers}
    others = [last for first, last in ledgers.items() if first != own]
    are_merged = all(last == act.context.ledger or is_closed(view, last) for last in others)
    if others and are_merged:
        _replace(view, prefix, place, copies[own])
        for each in copies.values():
            _replace(view, prefix, each, None)
        ledgers = {own: line[0]}
    elif others and len(before) == 1:
        _replace(view, prefix, copies[next(iter(before))], place)
    if ledgers != before:
        view.put(prefix + b"w/" + place.encode(), msgspec.msgpack.encode(ledgers))
    if are_merged:
        return [place]
    is_imported = line[0] != act.context.ledger and bool(act.context.line)
    return [copies[own]] if is_imported else [copies[own], place]


def _lines(state: Readable, prefix: bytes, place: str) -> dict[bytes, bytes]:
    raw = state.get(prefix + b"w/" + place.encode()) or b"\x80"
    return msgspec.msgpack.decode(raw, type=dict[bytes, bytes])


def copies_of(state: Readable, prefix: bytes, place: str) -> list[str]:
    """The tables of a place's ledgers, if it has several."""
    lines = _lines(state, prefix, place)
    return [place + _COPY + first.hex() for first in lines] if len(lines) > 1 else []


def _replace(view: View, prefix: bytes, table: str, source: str | None) -> None:
    """Give a table the rows of ``source``, or none."""
    target, start = table_prefix(prefix, table), table_prefix(prefix, source or "")
    rows = {target + key[len(start) :]: raw for key, raw in view.scan(start)} if source else {}
    for key in [key for key, _ in view.scan(target) if key not in rows]:
        view.delete(key)
    for key, raw in rows.items():
        view.put(key, raw)
    if source and (mark := view.get(_mark(prefix, source))):
        view.put(_mark(prefix, table), mark)
    else:
        note_in_step(view, prefix, table)


def table_prefix(prefix: bytes, place: str) -> bytes:
    """Where a village's rows, history and leases begin."""
    return prefix + b"v/" + place.encode() + b"\x00"


def places(state: Readable, prefix: bytes) -> list[str]:
    """The villages that have a table, sorted."""
    return sorted({place.decode() for _, place in state.scan(prefix + b"p/")})


# --- out of step ------------------------------------------------------------------------------


def _mark(prefix: bytes, table: str) -> bytes:
    return prefix + b"m/" + table.encode()


def note_out_of_step(view: View, prefix: bytes, table: str, ledger: bytes, cause: bytes) -> None:
    """Store that a table needs the rows of ``ledger``, because of the transaction ``cause``."""
    view.put(_mark(prefix, table), ledger + cause)


def note_missed(act: Act[Any], view: View, prefix: bytes, tables: list[str]) -> None:
    """Put tables out of step; one that is keeps its cause, unless its ledger has a successor."""
    ledger = line_of(act, view)[0]
    for table in tables:
        if not (view.get(_mark(prefix, table)) or b"").startswith(ledger):
            note_out_of_step(view, prefix, table, ledger, act.entry.id)


def note_in_step(view: View, prefix: bytes, table: str) -> None:
    """Let calls run on a table again."""
    if is_out_of_step(view, prefix, table):
        view.delete(_mark(prefix, table))


def is_out_of_step(state: Readable, prefix: bytes, table: str) -> bool:
    """Whether the county runs no calls on this table."""
    return state.get(_mark(prefix, table)) is not None


def _marks(state: Readable, prefix: bytes) -> dict[str, bytes]:
    start = _mark(prefix, "")
    return {key[len(start) :].decode(): raw for key, raw in state.scan(start)}


def places_out_of_step(state: Readable, prefix: bytes) -> list[str]:
    """The villages whose rows are outdated here, sorted."""
    return [table for table in _marks(state, prefix) if _COPY not in table]


def ledgers_out_of_step(state: Readable, prefix: bytes) -> dict[bytes, bytes]:
    """The ledgers whose rows the county needs, each with the cause."""
    marks = _marks(state, prefix)
    own = (raw for table, raw in marks.items() if not copies_of(state, prefix, table))
    return {raw[:32]: raw[32:] for raw in own}


def note_group(view: View, prefix: bytes, table: str, group: bytes) -> None:
    """Store the id of the last group that came for a table, whether or not it ran."""
    view.put(table_prefix(prefix, table) + b"e", group)


def last_group(state: Readable, prefix: bytes, table: str) -> bytes | None:
    """The id that ``note_group`` stored."""
    return state.get(table_prefix(prefix, table) + b"e")
