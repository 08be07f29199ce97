"""``node.evidence``: what is known of broken rules, its proofs as files, and what people decide."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin import formatters
from p2pmed.errors import ConfigError, NotFound
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.wide_parameters import IdOrHex
from p2pmed.ledger.evidence import EVIDENCE_BYTES_MAX, Case, check_evidence, decode_evidence
from p2pmed.mesh.evidence import EvidenceReport, EvidenceSettle, Judgement, cases
from p2pmed.node.ports import NodePort
from p2pmed.replica.membership.evidence import EvidencePool
from p2pmed.storage.named_files import local_path, read_named_file
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import Value, field

HINT: Final = "see `p2pmed evidence list`"


class Proof(Value, kw_only=True):
    """What one piece of evidence proves."""

    case: bytes
    kind: str
    """The offence: ``equivocation`` (votes for two blocks in one view), ``nullify_and_finalize``
    (both votes in one view), ``attestations`` (two Raft blocks attested at one height),
    ``log_fork`` (two entries at one position of an author log) or ``ledger_fork`` (two certified
    chains of one ledger).
    """
    ledger: bytes | None
    epoch: int | None
    """The ledger's epoch in which it happened."""
    height: int | None
    """The height at which it happened."""
    guilty: tuple[bytes, ...]
    """The keys of the devices that it convicts."""
    size: int = field(name="bytes")
    """The evidence's size in bytes."""


class KnownCase(Value, kw_only=True):
    """A case that a ledger knows, with the device whose it is."""

    device: bytes
    name: str | None
    """The device's name."""
    place: str | None
    case: bytes
    kind: str
    """The offence: ``equivocation``, ``nullify_and_finalize``, ``attestations``, ``log_fork`` or
    ``ledger_fork``.
    """
    ledger: bytes | None
    epoch: int
    """The ledger's epoch in which it happened."""
    reported_by: bytes
    """The key of the device that reported it."""
    judgement: str
    """``open``, ``restored`` or ``confirmed``."""
    suspended: bool
    """Whether the device may take no seat on account of it."""


class AllEvidence(Value, kw_only=True):
    """Cases of this ledger, and proofs that are kept here."""

    cases: tuple[KnownCase, ...]
    proofs: tuple[Proof, ...]


class Decided(Value, kw_only=True):
    """What people decided about one device."""

    device: bytes
    judgement: str
    """The decision; ``open`` if there is none yet."""


class ShownCase(Proof, kw_only=True):
    """A proof, whom it names, and what people decided."""

    devices: tuple[Device, ...]
    decided: tuple[Decided, ...]


class WrittenProof(Proof, kw_only=True):
    """A proof that was written to a file."""

    file: str


def _known(desk: Desk, text: str) -> bytes:
    return find_by_id_prefix(
        {place: None for _, place, _ in cases(desk.state())}, text, "case", HINT
    )


def _device(desk: Desk, text: str, case: bytes) -> bytes:
    return find_by_id_prefix(_named(desk, case), text, "device", "the case names others")


def _named(desk: Desk, case: bytes) -> list[bytes]:
    return [device for device, place, _ in cases(desk.state()) if place == case]


Digits: TypeAlias = Annotated[str, Says(help="the first digits of the case's number", limit=64)]


class Evidence:
    """``node.evidence``: proofs that a device broke the protocol, and decisions about them."""

    def __init__(self, node: NodePort) -> None:
        self._desk = node.desk
        self._node = node

    @act(ALL_STAFF, name="list", words=formatters.cases)
    def everything(self) -> AllEvidence:
        """List cases of protocol violation, and what was decided."""
        known = []
        for device, place, row in cases(self._desk.state()):
            who = self._desk.describe(device)
            known.append(
                KnownCase(
                    device=device,
                    name=who.name,
                    place=who.place,
                    case=place,
                    kind=row.kind,
                    ledger=row.ledger or None,
                    epoch=row.epoch,
                    reported_by=row.reported_by,
                    judgement=row.judgement or "open",
                    suspended=row.suspends,
                )
            )
        proofs = tuple(Proof(**_case_summary(raw, case)) for raw, case in self._proofs())
        return AllEvidence(cases=tuple(known), proofs=proofs)

    @act(ALL_STAFF, example="3f2a9c01")
    def show(self, case: Digits) -> ShownCase:
        """Show one case of protocol violation, with its proof."""
        raw, found = self._find(case)
        decided = [
            Decided(device=device, judgement=row.judgement or "open")
            for device, place, row in cases(self._desk.state())
            if place == found.place
        ]
        devices = tuple(map(self._desk.describe, found.guilty))
        return ShownCase(**_case_summary(raw, found), devices=devices, decided=tuple(decided))

    @act(ADMIN_ROLES, example="3f2a9c01 fork.evidence", words=formatters.written_file)
    async def export(
        self,
        case: Digits,
        file: Annotated[Path, Says(help="the name of the new file", form="new", find=local_path)],
        *,
        force: Annotated[bool, Says(help="replace the file if it already exists")] = False,
    ) -> WrittenProof:
        """Write the proof of a case to a new file."""
        raw, found = self._find(case)
        await in_thread(lambda: write_new_file(file, raw, force=force))
        return WrittenProof(**_case_summary(raw, found), file=str(file))

    @act(ADMIN_ROLES, example="3f2a9c01 restored --reason power_cut")
    async def settle(
        self,
        case: Annotated[IdOrHex, Says(help="the first digits of the case's number", find=_known)],
        judgement: Annotated[
            Judgement, Says(help="restored lifts the suspension; confirmed keeps it")
        ],
        *,
        device: Annotated[
            IdOrHex | None, Says(help="whose, if the case names several", find=_device, of="case")
        ] = None,
        reason: Annotated[
            str, Says(help="a short code; do not name any patient", limit=64, seen_by="members")
        ] = "decided",
    ) -> Receipt:
        """Decide, as a supervisor, on evidence that a device violated the protocol."""
        named = _named(self._desk, case)
        if device is None and not named:
            raise NotFound("no such case is here")
        if device is None and len(named) > 1:
            raise ConfigError("the case names several devices", hint="say whose: --device")
        body = EvidenceSettle(
            device=device or named[0], place=case, judgement=judgement, reason=reason
        )
        return await self._desk.submit(body)

    def _proofs(self) -> Iterator[tuple[bytes, Case]]:
        """Proofs by their bytes: kept here, then those in reports that are here."""
        seen: dict[bytes, None] = {}
        for raw, evidence in self._node.inner.core.component(EvidencePool).kept():
            seen[raw] = None
            yield raw, check_evidence(evidence)
        for _, _, row in cases(self._desk.state()):
            entry = self._desk.find(row.reported_by)
            body = None if entry is None else self._desk.body(entry)
            if isinstance(body, EvidenceReport) and body.proof not in seen:
                seen[body.proof] = None
                yield body.proof, check_evidence(decode_evidence(body.proof))

    def _find(self, text: str) -> tuple[bytes, Case]:
        """The proof of the case whose number begins with ``text``.

        Raises ``Invalid`` or ``NotFound``.
        """
        found = {case.place: (raw, case) for raw, case in self._proofs()}
        return found[find_by_id_prefix(found, text, "case", HINT)]


def _case_summary(raw: bytes, case: Case) -> dict[str, Any]:
    return {
        "case": case.place,
        "kind": case.kind,
        "ledger": case.ledger or None,
        "epoch": None if case.epoch is None else case.epoch.number,
        "height": case.height,
        "guilty": case.guilty,
        "size": len(raw),
    }


def proof_in(path: Path) -> tuple[bytes, Proof]:
    """The network and what the evidence in ``path`` proves; no home and no key is needed.

    Blocking. Raises ``DecodeError`` or ``CredentialError`` if it proves nothing.
    """
    raw = read_named_file(path, EVIDENCE_BYTES_MAX, "evidence")
    evidence = decode_evidence(raw)
    return evidence.network, Proof(**_case_summary(raw, check_evidence(evidence)))
