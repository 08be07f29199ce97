"""``tables.layout`` says how files are read, and ``tables.withdraw`` takes back published rows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Annotated, Any, Final, TypeAlias

import msgspec

from p2pmed.errors import DecodeError
from p2pmed.functions.importing.loads import PUBLISHED, LayoutRow
from p2pmed.kinds.declarations import refuse_named_patient, transaction
from p2pmed.kinds.entry_ids import UndoneEntryId
from p2pmed.kinds.published_tables import BY_PREFIX, OFFERS_BY_PREFIX, WITHDRAWN, WithdrawnRow
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.kinds.tables import PREFIX_BYTES, put_newest
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import View
from p2pmed.limits import ENTRY_BYTES_MAX
from p2pmed.wire.codec import Text, Wire

ROWS_MAX: Final = 500
_Key: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=1_024)]
_Row: TypeAlias = Annotated[bytes, msgspec.Meta(max_length=ENTRY_BYTES_MAX)]


class TableLayout(Wire):
    """``tables.layout``: answers by the fingerprints of their keys. It has no text of a file."""

    head: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{32}\Z")]
    name: Text
    answers: Annotated[tuple[tuple[Text, Text], ...], msgspec.Meta(max_length=1_000)]


@transaction(
    "tables.layout",
    TableLayout,
    refuse_named_patient,
    everywhere=True,
    roles=OVERSEER_ROLES,
    since=7,
)
def _layout(act: Act[TableLayout], view: View) -> None:
    """It names no patient. For each head, the one that was written last holds."""
    row = LayoutRow(act.entry.envelope.hlc, act.entry.id, act.body.name, act.body.answers)
    put_newest(PUBLISHED, view, row, act.body.head.encode())


class TableWithdraw(Wire):
    """``tables.withdraw``: rows that the transaction ``published`` wrote no longer count."""

    published: UndoneEntryId
    table: Annotated[bytes, msgspec.Meta(min_length=PREFIX_BYTES, max_length=PREFIX_BYTES)]
    rows: Annotated[tuple[tuple[_Key, _Row], ...], msgspec.Meta(min_length=1, max_length=ROWS_MAX)]
    """Each key with the row that counts again; empty if there was none."""


def withdrawals(
    published: bytes, replaced: Iterable[tuple[bytes, bytes]]
) -> Iterator[TableWithdraw]:
    """As many as the replaced rows of one table need."""
    table, rows, size = b"", list[tuple[bytes, bytes]](), 0
    for key, before in replaced:
        if rows and (len(rows) == ROWS_MAX or size + len(before) > ENTRY_BYTES_MAX // 2):
            yield TableWithdraw(published, table, tuple(rows))
            rows, size = [], 0
        table, size = key[:PREFIX_BYTES], size + len(key) + len(before)
        rows.append((key[PREFIX_BYTES:], before))
    if rows:
        yield TableWithdraw(published, table, tuple(rows))


def _check_withdraw(act: Act[TableWithdraw], view: View) -> Checked:
    table, rows = BY_PREFIX.get(act.body.table), act.body.rows
    if act.body.table in OFFERS_BY_PREFIX and not act.entry.envelope.subject:
        return None if rows == ((act.entry.author, b""),) else Rejection.NOT_THE_PARTY
    if table is None or act.entry.envelope.subject:
        return Rejection.MALFORMED
    if not all(table.may(act.member, key) for key, _ in rows):
        return Rejection.NOT_THE_PARTY
    try:
        earlier = [table.read_part(key, raw) for key, raw in rows if raw]
    except DecodeError:
        return Rejection.MALFORMED
    fields = (each for row in earlier for each in msgspec.structs.astuple(row))
    return Rejection.MALFORMED if any(getattr(each, "fault", "") for each in fields) else None


@transaction(
    "tables.withdraw",
    TableWithdraw,
    _check_withdraw,
    ordered=False,
    since=10,
    traits=(NotSealed.PUBLIC,),
)
def withdraw_rows(act: Act[TableWithdraw], view: View) -> None:
    """Refused `not_the_party` unless its author could publish these rows. It names no patient."""
    body = act.body
    for key, before in body.rows:
        row = WithdrawnRow(act.entry.envelope.hlc, act.entry.id, before)
        put_newest(WITHDRAWN, view, row, body.table, key, body.published)
    if table := BY_PREFIX.get(body.table):
        table.changed(act, view)


KINDS: Final[tuple[Kind[Any], ...]] = (_layout, withdraw_rows)
