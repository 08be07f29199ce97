"""Joins headings that stand in two rows, such as *Balance* over *Qty* and *Value*. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from itertools import zip_longest

from p2pmed.functions.importing.fields import ImportFields
from p2pmed.functions.importing.grids import shape_of


def were_merged(upper: Sequence[str], lower: Sequence[str], fields: ImportFields) -> bool:
    """Whether two lines of a CSV file have the gaps that merged headings leave."""
    pairs = [*zip_longest(upper, lower, fillvalue="")]
    # A letter for each column: text above, below, in both lines, or in none.
    layout = "".join("-ab2"[bool(top) + 2 * bool(low)] for top, low in pairs)
    has_gaps = bool(re.fullmatch(r"-*a+(?:2b+a*)+", layout))
    are_words = all(shape_of(each) == "text" for each in (*upper, *lower))
    return has_gaps and are_words and any(map(fields.named, upper))


def joined_headings(upper: Sequence[str], lower: Sequence[str], fields: ImportFields) -> list[str]:
    """One heading for each column. A lower cell is empty if the upper one covers both rows."""
    pairs, group = list[tuple[str, str]](), ""
    for top, low in zip_longest(upper, lower, fillvalue=""):
        group = top if top or not low else group
        pairs.append((group, low))
        group = group if low else ""
    counts = Counter(_field(low or top, fields) for top, low in pairs)
    # *Name* and *Phone* under *Next of kin* are not the patient's.
    needed = {top for top, low in pairs if (name := _field(low, fields)) and counts[name] > 1}
    return [_heading(top, low, fields, needs_top=top in needed) for top, low in pairs]


def _field(cell: str, fields: ImportFields) -> str:
    return (fields.named(cell) or (0, ""))[1]


def _heading(top: str, low: str, fields: ImportFields, *, needs_top: bool) -> str:
    both, name = f"{top} {low}".strip(), _field(low, fields)
    if not name or needs_top or _field(both, fields):
        return both
    # *Qty* under *Issued* is not what is in stock.
    return both if fields.fields[name].is_count and not _field(top, fields) else low
