"""Ask which column of a stock table has the quantity, where several could. Pure.

A stock-take has the book's figure beside the count, and a note what was ordered beside what came.
The words are model-made.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

from p2pmed.functions.importing.column_mapping import MappedSheet
from p2pmed.functions.importing.fields import SKIP_COLUMN, fits, folded_name
from p2pmed.functions.importing.spellings import read_thousands
from p2pmed.functions.table_files import LOOSE_UNITS, WHOLE_PACKS
from p2pmed.medical.supply.medicines import is_pack_size
from p2pmed.sentences import say
from p2pmed.values import replace

KEY: Final = "quantity/column"
_FOUND: Final = re.compile(
    r"盘|清点|实[存收发有际物]|到货|验收|\b(?:count(?:ed)?\b|actual|physi|found|receiv|deliver"
    r"|supplied|shipped|compté|réel|reçu|livré|contad|recibid)"
)
"""Headings of what is really there."""
_AMOUNT: Final = re.compile(
    r"数|量|[库结现]存|账|qty|quant|cantidad|stock|balance|on hand|\bon shelf|book|[剩结]余"
    r"|\b(?:left|remain|closing|available|soh\b|units\b)"
)
_CLOSING: Final = re.compile(r"closing|balance|remaining|结存|期末")
_FLOW: Final = re.compile(
    r"\b(?:opening|receiv|issued|used|consum|dispensed|sold|expired|damaged|in\Z|out\Z)"
    r"|[入出]库|期初|上[月期]"
)
"""Headings of what a stock card adds and subtracts."""
_OTHER: Final = re.compile(
    r"[价额差盈亏号码期限]|包装|[装含剂]量|pack|price|prix|cost|value|diff|varia|écart|date|code"
    r"|\b(?:no|min|max|per|minimum|maximum|re-?order|level|months|days)\b"
)
_OF_PACKS: Final = re.compile(r"\b(?:packs|boxes|bottles)\b|[盒瓶]")
_SUM: Final = "packs-and-loose"


def ask_for_quantity(table: MappedSheet, *, is_delivery: bool) -> None:
    """Ask which column counts the goods, if another one may. Add loose units to whole packs."""
    choices, own = table.choices, table.places["quantity"][0]
    rivals = {table.keys[at]: at for at in table.places[SKIP_COLUMN] if _may_count(table, at, own)}
    pair = _packs_and_loose(table, own, [*rivals.values()])
    is_sum = pair is not None and len(rivals) == 1 and _is_plain_sum(table, *pair)
    if not (is_sum or _needs_answer(table, own, [*rivals.values()], is_delivery=is_delivery)):
        return
    question = say("which column has the actual quantity?")
    options = (table.keys[own], *rivals, *([_SUM] if pair else []))
    answer = choices.ask(KEY, question, options, _SUM if is_sum else "", holds_for="file")
    choices.labels = {**choices.labels, **_labels(table)}
    choices.settle()
    if pair and answer == _SUM:
        _add_loose(table, own, *pair)
    elif answer in rivals:
        _swap(table, own, rivals[answer])


def _needs_answer(
    table: MappedSheet, own: int, rivals: Sequence[int], *, is_delivery: bool
) -> bool:
    is_said = _was_said(table, own) and not _has_loose(table, rivals)
    is_settled = is_said or _is_plain(table, own, rivals, is_delivery=is_delivery)
    return KEY in table.choices.chosen or not is_settled


def _labels(table: MappedSheet) -> dict[str, str]:
    """Columns with one heading are called by their numbers."""
    columns = {f"{KEY}={key}": key for key in table.keys}
    return {**columns, _SUM: say("Whole packs plus loose units")}


def _head(table: MappedSheet, at: int) -> str:
    return folded_name(table.head[at])


def _is_plain(table: MappedSheet, own: int, rivals: Iterable[int], *, is_delivery: bool) -> bool:
    """Whether the headings say which column holds, as a stock card's balance does."""
    heads, head = [_head(table, at) for at in rivals], _head(table, own)
    is_balance = _CLOSING.search(head) and not (is_delivery or _FLOW.search(head))
    if is_balance and all(map(_FLOW.search, heads)):
        return True
    is_doubted = any(_FOUND.search(each) or LOOSE_UNITS.search(each) for each in heads)
    return not heads or bool(_FOUND.search(head) and not is_doubted)


def _has_loose(table: MappedSheet, columns: Iterable[int]) -> bool:
    return any(LOOSE_UNITS.search(_head(table, at)) for at in columns)


def _packs_and_loose(table: MappedSheet, own: int, rivals: Sequence[int]) -> tuple[int, int] | None:
    """The columns that may have the whole packs, and the units beside them."""
    columns = {own, *rivals}
    packs = {at for at in sorted(columns) if _OF_PACKS.search(_head(table, at))}
    loose = {at for at in sorted(columns) if _has_loose(table, [at])} - packs
    loose = loose or (columns - packs if packs else set())
    packs = packs or columns - loose
    return (min(packs), min(loose)) if len(packs) == len(loose) == 1 else None


def _is_plain_sum(table: MappedSheet, packs: int, loose: int) -> bool:
    return bool(_OF_PACKS.search(_head(table, packs))) and _has_loose(table, [loose])


def _add_loose(table: MappedSheet, own: int, packs: int, loose: int) -> None:
    """Write each quantity as ``2 + 60``; the line's pack size turns that into units."""
    if packs != own:
        _swap(table, own, packs)
    table.places[SKIP_COLUMN].remove(loose)
    read = {f"{table.keys[loose]}={SKIP_COLUMN}": say("Added to the whole packs")}
    table.choices.labels = {**table.choices.labels, **read}
    for row in table.rows:
        whole, more = (row.cells[at].strip("-– ") and row.cells[at] for at in (packs, loose))
        if more and (more != "0" or not whole):
            row.cells[packs] = "0" if more == "0" else f"{whole or 0} + {more}"


def _swap(table: MappedSheet, own: int, other: int) -> None:
    made, key = table.choices.made, folded_name(table.keys[own])
    table.places[SKIP_COLUMN].append(table.places["quantity"].pop())
    made[key] = replace(made[key], answer=SKIP_COLUMN)
    table.choices.learn(key, SKIP_COLUMN)
    table.place(other, "quantity")
    read_thousands(table, ("quantity",))


def _was_said(table: MappedSheet, at: int) -> bool:
    return folded_name(table.keys[at]) in table.choices.chosen or bool(
        table.choices.known(table.keys[at])
    )


def _may_count(table: MappedSheet, at: int, own: int) -> bool:
    head = _head(table, at)
    if LOOSE_UNITS.search(head) and not _OTHER.search(head.replace("pack", "")):
        return table.shapes[at] == "number" and not _is_skipped_by_choice(table, at)
    if not _is_amount(head) or table.shapes[at] == "date" or _is_in_units(table, at, own):
        return False
    differs = any(e.cells[at][:1].isdecimal() and e.cells[at] != e.cells[own] for e in table.rows)
    return differs and folded_name(table.keys[at]) not in table.choices.chosen


def _is_skipped_by_choice(table: MappedSheet, at: int) -> bool:
    """A page has no other answer for a column of loose units."""
    return folded_name(table.keys[at]) in table.choices.chosen and not table.choices.is_on_page


def _is_amount(head: str) -> bool:
    if fits(f"{WHOLE_PACKS}|(qty|quantity)\\W+packs\\W?", head):
        return True
    return not _OTHER.search(head) and any(e.search(head) for e in (_FOUND, _AMOUNT, _FLOW))


def _is_in_units(table: MappedSheet, at: int, own: int) -> bool:
    """Whether a column only repeats the whole packs, multiplied by their size."""
    size = next((e for e in table.places[SKIP_COLUMN] if is_pack_size(table.keys[e])), None)
    if size is None or not _OF_PACKS.search(_head(table, own)):
        return False
    lines = [[row.cells[e] for e in (own, size, at)] for row in table.rows if row.cells[at]]
    are_numbers = all(re.fullmatch(r"\d{1,9}", cell) for line in lines for cell in line)
    return are_numbers and all(int(n) * int(each) == int(units) for n, each, units in lines)
