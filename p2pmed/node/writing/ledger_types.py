"""Check an application's transaction against the ledger's type for it, before it is signed.

Otherwise the ledger would refuse it as malformed, and that verdict is final.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import ConfigError, Conflict
from p2pmed.kinds.registry import Kind
from p2pmed.mesh.machines.type_shapes import find_misfit, find_unfit_value, shape_of
from p2pmed.mesh.own_types import is_own_type
from p2pmed.replica.ordering.rule_outlines import RuleOutlines
from p2pmed.sentences import say
from p2pmed.values import replace
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.node.ports import NodePort

SHAPES_S: Final = 5.0
"""How long a submission waits for peers that were asked for the ledger's field types."""


def is_in_rules(node: NodePort, kind: Kind[Any]) -> bool:
    """Whether the ledger has this type, and not only an earlier edition with other fields."""
    ruling = node.desk.kind(kind.name, kind.version)
    if ruling is None:
        return False
    has_same_fields = ruling.body.__struct_fields__ == kind.body.__struct_fields__
    return has_same_fields or ruling.since == kind.since


async def wait_for_shapes(node: NodePort, bodies: Iterable[Wire]) -> None:
    """Wait briefly for peers to report the ledger's field types, if these bodies need them."""
    outlines = node.inner.core.component(RuleOutlines)
    if outlines.awaits_shapes and any(is_own_type(node.desk.kind_of(each)) for each in bodies):
        await node.inner.until(lambda: not outlines.awaits_shapes, SHAPES_S)


def must_fit_ledger(node: NodePort, bodies: Iterable[Wire]) -> None:
    """Raise ``ConfigError`` if a body's class was changed without an edition.

    Raises ``Conflict`` if the class has a new edition that the ledger has not adopted yet.
    """
    for body in bodies:
        if is_own_type(kind := node.desk.kind_of(body)):
            _must_fit(node, kind, body)


def _must_fit(node: NodePort, kind: Kind[Any], body: Wire) -> None:
    shape = node.inner.core.component(RuleOutlines).ledger_shape(kind.name, kind.version)
    own = shape_of(kind)
    if shape is None or shape == own:
        return
    # Another edition may have other roles and flags, and still take this body.
    compared = replace(shape, since=own.since, flags=own.flags, roles=own.roles)
    misfit = find_misfit(shape if shape.since == own.since else compared, kind)
    misfit = misfit or find_unfit_value(shape, body)
    if misfit is None:
        return
    text = say("not written: the type {0} does not fit its network: {1}", kind.name, misfit.text)
    if shape.since < kind.since:
        hint = say("update the program on every computer: `p2pmed mesh status` shows which need it")
        raise Conflict(text, hint=hint, code="older-rules", field=misfit.field)
    edition = max(each.since for each in node.desk.types if is_own_type(each)) + 1
    options = f"version={kind.version + 1}, since={edition}"
    hint = say("keep the earlier class, and declare the changed one beside it with {0}", options)
    raise ConfigError(text, hint=hint, code="type-unfit", field=misfit.field)
