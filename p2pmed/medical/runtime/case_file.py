"""What a case's file proves, as plain values; no home is needed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from p2pmed.functions.typed_lookups import moment_text as when
from p2pmed.identity.keys import short_id
from p2pmed.identity.persons import PersonKeys
from p2pmed.medical.care.surgery import target_of, words_of
from p2pmed.medical.oversight.cases.check import CheckedCase, Line, check_case
from p2pmed.medical.oversight.cases.file import CASE_BYTES_MAX, open_sealed_case
from p2pmed.medical.runtime.proofs.evidence_page import as_named, read_evidence
from p2pmed.medical.runtime.proofs.service import CLOCKS
from p2pmed.node.home.setup import read_retirements
from p2pmed.storage.new_file import write_new_file


def check_file(
    path: Path,
    *,
    reviewer: PersonKeys | None = None,
    network: bytes | None = None,
    retired: Sequence[Path] = (),
    save: Path | None = None,
) -> dict[str, Any]:
    """What the case in ``path`` proves, as plain values; no home is needed.

    A sealed file needs the ``reviewer``'s keys; ``save`` keeps what was opened, for a court;
    ``retired`` are files of the roots' statements, known from elsewhere.
    Blocking. Raises ``DecodeError``, ``CredentialError`` or ``Denied``.
    """
    raw = read_evidence(path, CASE_BYTES_MAX, "case")
    if reviewer is not None:
        raw = open_sealed_case(raw, reviewer.box_secret)
    checked = check_case(raw, network=network, retired=read_retirements(retired))
    if save is not None:
        write_new_file(save, as_named(save, raw))
    return {"bytes": len(raw), **_described(checked)}


def _described(checked: CheckedCase) -> dict[str, Any]:
    reported = checked.told
    return {
        "network": checked.network.hex(),
        "network_name": checked.network_name,
        "network_compared": checked.pinned,
        "case": checked.case.entry.id.hex(),
        "reason": checked.reason,
        "surgery": checked.surgery.hex() or None,
        "entries": [_line(line, checked.contents) for line in checked.lines],
        "outcome": checked.outcome,
        "later": [
            each.entry.id.hex() for each in checked.lines if each.entry.id in checked.sequels
        ],
        "skipped": checked.skipped,
        "missing": list(reported.missing) if reported else [],
        "late": [{"id": name.hex(), "why": why} for name, why in reported.late] if reported else [],
        "answered_no": list(reported.unmet) if reported else [],
        "retired_roots": [key.hex() for key in checked.retired],
        "not_proven": list(checked.limits),
    }


def _line(line: Line, contents: Mapping[bytes, bytes]) -> dict[str, Any]:
    content = contents.get(line.entry.id, b"")
    envelope, body = line.entry.envelope, line.body
    phase = getattr(body, "phase", None)
    occurred = getattr(body, "occurred", None)
    return {
        "id": line.entry.id.hex(),
        "kind": line.entry.kind,
        "number": getattr(body, "number", None),
        "step": getattr(body, "step", "") or (phase.name.lower() if phase is not None else ""),
        "words": words_of(body, content),
        "sealed": hasattr(body, "sealed") and not content,
        "about": target_of(body).hex() or None,
        "reason": getattr(body, "reason", ""),
        "content": content.decode("utf-8", "replace") or None,
        "occurred": when(occurred) if occurred is not None else None,
        "written_at": when(envelope.wall),
        "writer_clock": CLOCKS[envelope.clock],
        "hybrid_clock": when(envelope.hlc >> 16),
        "author_name": line.author.name,
        "author_short": short_id(line.entry.author),
        "author_place": line.author.place,
        "ledger": line.ledger_name or None,
        "height": line.height or None,
        "ordered_at": when(line.time_ms) if line.ledger else None,
        "verdict": line.verdict or None,
        "credential_valid_then": line.valid_then,
        "people": [
            {
                "person": signer.person.hex(),
                "role": signer.role,
                "signed": signer.proven,
                "unfit": signer.unfit,
                "checked": signer.is_checked,
            }
            for signer in line.signers
        ],
    }
