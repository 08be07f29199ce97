"""Adds rows to a place's list of medicines, unless they would change what its records mean."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from p2pmed.errors import Conflict, Invalid
from p2pmed.functions.importing.published_loads import write_table
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.kinds.roles import OVERSEER_ROLES
from p2pmed.medical.supply.medicines import formulary
from p2pmed.medical.supply.medicines.answers import MedicinesListed
from p2pmed.medical.supply.medicines.dosing.quantities import Unit
from p2pmed.medical.supply.medicines.names import substances_named_in
from p2pmed.medical.supply.medicines.rules import MedicineList, rows_of
from p2pmed.mesh.membership import member
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.supply.medicines.context import MedicinesContext


def list_with(
    node: MedicinesContext,
    name: str,
    *,
    unit: Unit | None,
    ingredients: OneOrMore[str],
    gtins: OneOrMore[str],
) -> MedicineList:
    """The row of a medicine, and the other rows that lose its bar codes."""
    if len(name.strip()) == 1:  # or the refusal would name the row's place in the list
        raise Invalid.of("name", "shorter than {0} characters", 2)
    tables, changed = node.medicines.tables, msgspec.structs.replace
    row = formulary.row_for(
        name,
        tables,
        unit=unit or "",
        ingredients=ingredients,
        gtins=gtins,
        source=node.medicines._place,
    )
    if gtins and not (unit or ingredients) and (known := node.medicines.row_of(name)):
        row = changed(known, gtins=tuple(dict.fromkeys((*known.gtins, *row.gtins))))
    mistaken = (
        changed(each, gtins=tuple(gtin for gtin in each.gtins if gtin not in row.gtins))
        for place in dict.fromkeys(("", node.medicines._place))
        for each in rows_of(node.state(), place)
        if each.code != row.code and not {*each.gtins}.isdisjoint(row.gtins)
    )
    return validated_body(lambda: MedicineList(medicines=(row, *mistaken)))


async def write_lists(
    node: MedicinesContext, bodies: Sequence[MedicineList], *, is_table: bool = False
) -> MedicinesListed:
    """Raises ``Conflict`` for a row that would change what its stock and records mean."""
    known, tables, state = node.medicines.rows(), node.medicines.tables, node.state()
    me = member(state, node.key)
    oversees = me is not None and not OVERSEER_ROLES.isdisjoint(me.roles)
    official = set() if oversees else {row.code for row in rows_of(state, "")}
    rows = [row for body in reversed(bodies) for row in body.medicines]
    for row in rows:
        before = known.get(row.code)
        if row.code in official:
            raise Conflict(
                say(
                    "{0}: a health authority published this entry, so you cannot change it",
                    row.name,
                )
            )
        if before is not None and formulary.differs(before, row):
            raise Conflict(
                say("{0}: its code is already used for {1}", row.name, before.name),
                hint="a different strength or unit needs its own code",
            )
    desk, sheet = node.desk, formulary.SHEET
    written = write_table(desk, sheet, bodies, len(rows)) if is_table else desk.submit(bodies[0])
    return MedicinesListed(
        receipt=await written,
        codes=tuple(row.code for row in rows),
        unknown=tuple(
            row.name
            for row in rows
            if not row.ingredients
            or not all(substances_named_in(e, tables) for e in row.ingredients)
        ),
    )
