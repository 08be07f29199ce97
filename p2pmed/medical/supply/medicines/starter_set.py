"""How a place stands with the starter set, and its adoption and confirmation there."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from p2pmed.errors import Invalid
from p2pmed.functions.function import CLINIC_DEVICE_ROLES
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.medical.countries import country_at
from p2pmed.medical.countries.adoption import Adopted
from p2pmed.medical.supply.coldchain import limits_of
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.answers import StarterLine
from p2pmed.medical.supply.medicines.rulebook.in_force import safety_rules_at
from p2pmed.medical.supply.medicines.rules import StarterAdopt, rows_of
from p2pmed.medical.supply.medicines.starter import StarterPart
from p2pmed.medical.supply.medicines.tables import substances
from p2pmed.medical.supply.stockbook import own_place
from p2pmed.mesh.membership import member
from p2pmed.mesh.qualifications import qualification_fault
from p2pmed.sentences import say

if TYPE_CHECKING:
    from p2pmed.medical.context import Records


def starter_status(node: Records) -> tuple[StarterLine, ...]:
    """Of each part, whether it is published, adopted and confirmed."""
    state, lines = node.state(), []
    country = country_at(state, own_place(node.desk)).code
    published = {
        StarterPart.MEDICINES: bool(substances(state)) and any(rows_of(state, "")),
        StarterPart.ILLNESSES: False,
        StarterPart.VACCINES: node.hooks.has_schedule(),
        StarterPart.COLD: bool(limits_of(state)),
    }
    for part in StarterPart:
        by = starter.confirmed_by(state, own_place(node.desk), part)
        if part is StarterPart.MEDICINES and by == "":  # a county may have, rule by rule
            names = dict.fromkeys(
                each.confirmed_by
                for each in safety_rules_at(state, own_place(node.desk)).rules.values()
            )
            by = ", ".join(names) if all(names) else ""
        lines.append(
            StarterLine(
                part=part,
                published=published[part],
                adopted=by is not None,
                confirmed_by=by or "",
                source=starter.source_of(part, country),
            )
        )
    return tuple(lines)


async def confirm(node: Records, part: StarterPart, by: str) -> Receipt:
    """Raises ``Invalid`` unless a prescriber of a clinic or a hospital does it."""
    me = member(node.state(), node.key)
    if me is not None and {role.value for role in CLINIC_DEVICE_ROLES}.isdisjoint(me.roles):
        raise Invalid("only a clinic or a hospital confirms the starter set")
    unable = qualification_fault(
        node.state(), node.sessions._actor, "prescribe", node.desk.now_ms()
    )
    if unable is not None:
        raise Invalid(
            say("only somebody who may prescribe can confirm the starter set: {0}", unable.meaning)
        )
    if not by.strip():
        raise Invalid.of("by", "who has checked these rules, and takes responsibility?")
    return await adopt(node, {part: " ".join(by.split())})


async def adopt(node: Records, parts: Mapping[StarterPart, str]) -> Receipt:
    """Adopt parts as they ship now, each with who has confirmed it."""
    country = country_at(node.state(), own_place(node.desk)).code
    said = tuple(Adopted(e, starter.content_of(e, country), by) for e, by in parts.items())
    return await node.desk.submit(validated_body(lambda: StarterAdopt(parts=said)))
