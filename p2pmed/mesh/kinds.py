"""The transaction types that every ledger needs: members, seats, rules and evidence."""

from __future__ import annotations

from importlib import import_module
from typing import Any, Final

from p2pmed.kinds.registry import Kind

_KINDS_IN: Final = (
    "p2pmed.mesh.earlier.rules",
    "p2pmed.mesh.membership",
    "p2pmed.mesh.held_logs",
    "p2pmed.mesh.late_machine",
    "p2pmed.mesh.ledger_merge",
    "p2pmed.mesh.reclaims",
    "p2pmed.mesh.renewals",
    "p2pmed.mesh.time_reset",
    "p2pmed.mesh.files",
    "p2pmed.mesh.qualifications",
    "p2pmed.mesh.retirements",
    "p2pmed.mesh.discrepancies",
    "p2pmed.mesh.county",
    "p2pmed.mesh.evidence",
    "p2pmed.mesh.seat_changes",
    "p2pmed.mesh.rule_changes",
    "p2pmed.mesh.elections",
    "p2pmed.mesh.programs",
    "p2pmed.mesh.health",
    "p2pmed.mesh.news",
    "p2pmed.mesh.gap_answers",
    "p2pmed.mesh.restore_gaps",
    "p2pmed.mesh.successors",
    "p2pmed.mesh.colleagues",
    "p2pmed.mesh.outdated_meshes",
    "p2pmed.mesh.kit_list",
    "p2pmed.mesh.places",
    "p2pmed.mesh.county_requests",
    "p2pmed.mesh.copies",
    "p2pmed.mesh.lost_work",
    "p2pmed.mesh.maps.rules",
)


def mesh_kinds() -> tuple[Kind[Any], ...]:
    """The mesh's own transaction types, none of which is medical."""
    return tuple(kind for name in _KINDS_IN for kind in import_module(name).KINDS)
