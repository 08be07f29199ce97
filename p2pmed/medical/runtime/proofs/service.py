"""Proof files: writing one for a record, and telling in words what one proves."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, Final

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin import formatters
from p2pmed.app.admin.node_commands import TransactionDigits
from p2pmed.app.verify.proofs.prover import Prover
from p2pmed.errors import REQUEST_ERRORS, Denied, Unavailable
from p2pmed.functions.columns import utc_text
from p2pmed.functions.function import Says, act
from p2pmed.functions.hooks import load
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.roles import CARE
from p2pmed.identity.keys import short_id
from p2pmed.identity.retired_roots import wrap
from p2pmed.kinds.reasons import Rejection, meaning_of
from p2pmed.ledger.state import APPLIED
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.oversight.cases.proof import (
    PROOF_BYTES_MAX,
    Checked,
    CopyProof,
    Opened,
    ProvenVerdict,
    RecordProof,
    check_proof,
)
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.timeline import TimelineMark, rival_amendments
from p2pmed.medical.runtime.proofs.evidence_page import as_named, read_evidence
from p2pmed.medical.runtime.proofs.evidence_page.shapes import stated_in
from p2pmed.mesh.discrepancies import decided_discrepancies, open_discrepancies
from p2pmed.mesh.membership import is_revoked
from p2pmed.node.admin.known_roots import known_retirements
from p2pmed.node.admin.lookup import find_entry_id
from p2pmed.node.functions import all_functions
from p2pmed.node.home.setup import read_retirements
from p2pmed.storage.named_files import local_path
from p2pmed.storage.new_file import write_new_file
from p2pmed.values import asdict, field
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.medical.context import Records

CLOCKS: Final = ("unknown", "unknown", "set from the county")
"""By ``Envelope.clock``. Its value 1 numbers an entry, and says nothing of the author's clock."""


class ProofFile(NotedAnswer, kw_only=True):
    """A proof that was written to a file."""

    file: str
    size: int = field(name="bytes")
    """The file's size in bytes."""
    network: bytes
    since: str = ""
    """``retracted`` or ``superseded``, if this node knows that of the record; the file does not."""
    doubts: tuple[str, ...] = ()
    """What else speaks against it here: ``refused``, ``contradicted``, ``revoked`` (its device);
    or ``carried``, if the file does not hold the verdict of the ledger that judged it."""


async def prove(node: Records, entry: Entry, *, reveal: bool = False) -> bytes:
    """The proof file of a transaction that is final in the home ledger.

    Of one that the home ledger only carries, it shows the block of the ledger that judged it, if
    that can be proven here. Of a copy, it shows the block that took it. ``reveal`` adds its content
    in clear, which takes the patient's keys.
    Raises ``Unavailable`` if it is not final, not sealed or not readable here, or a piece of
    the proof is not here. Cancelling leaves nothing behind.
    """
    prover = Prover(node)
    ordered = prover.take_of(entry) or entry
    place = node.final_place(ordered)
    if place is None:
        raise Unavailable(
            "the transaction is not final in a ledger of this node",
            hint="a proof is of what was ordered; see `p2pmed show`",
        )
    opened = None
    if reveal:
        async with node.reader.reading([entry]):
            body = node.patients._read(entry)
        if body is None:
            raise Denied(
                "this device cannot open that transaction's content",
                hint="leave --open out: it opens only a patient's record, with the patient's keys",
            )
        opened = Opened(salt=body.salt, resource=body.resource)
    ledger, height, first = place.ledger, place.height, 1
    record = prover.ordered(ledger, height, ordered)
    judge = ordered.envelope.ledger
    if record.placed.code == Rejection.CARRIED and (
        there := node.desk.villages.height_of(judge, ordered)
    ):
        with contextlib.suppress(*REQUEST_ERRORS):  # the file then says "carried"
            record = prover.ordered(judge, there, ordered)
            first = height if ledger in node.desk.counties else 1  # it orders, then anchors
            ledger, height = judge, there
    proof = RecordProof(
        format="p2pmed/1 proof",
        manifest=node.desk.manifest,
        record=record,
        anchored=await prover.anchored(ledger, height, first=first),
        opened=opened,
    )
    if ordered is not entry:
        proof = CopyProof(**asdict(proof), entry=entry.blanked().raw, chain=prover.chain_of(entry))
    return wrap(codec.encode(proof), await known_retirements(node))


class Proofs:
    """``node.service("proofs")``: make proofs that single transactions are in a ledger."""

    def __init__(self, node: Records) -> None:
        self._node = node

    @act(
        CARE,
        command="proof",
        alone=True,
        example="3f2a... -o visit.proof --open",
        words=formatters.proven,
        reads_to="show",
    )
    async def make(
        self,
        id: TransactionDigits,
        *,
        file: Annotated[
            Path,
            Says(
                help="the file for the proof",
                option="output o",
                metavar="FILE",
                form="new",
                find=local_path,
            ),
        ],
        open: Annotated[
            bool,
            Says(help="put the content in clear into the file; needs the patient's keys"),
        ] = False,
        force: Annotated[bool, Says(help="replace the file if it already exists")] = False,
    ) -> ProofFile:
        """Write the proof of one transaction, for `p2pmed verify --proof`.

        A file whose name ends in `.html` also checks itself in a browser.
        """
        node = self._node
        entry = node.find(find_entry_id(node, id))
        if entry is None:
            raise Unavailable(
                "only the id of that transaction is here", hint="ask a node that has it"
            )
        raw = await prove(node, entry, reveal=open)
        checked = check_proof(raw, network=node.network)  # what is handed out holds
        raw = await in_thread(lambda: as_named(file, raw))
        await in_thread(lambda: write_new_file(file, raw, force=force))
        since = ""
        row = record_row(node.state(), entry.id)
        hooks = (load(each.undone) for each in all_functions(medicine=True) if each.undone)
        if (row and row.retracted) or any(undone(node, entry) for undone in hooks):
            since = TimelineMark.RETRACTED.value
        elif rival_amendments(node.state(), entry.id):
            since = TimelineMark.SUPERSEDED.value
        doubts = tuple(_doubts(node, checked))
        return ProofFile(
            file=str(file), size=len(raw), network=node.network, since=since, doubts=doubts
        )


def _doubts(node: Records, checked: Checked) -> Iterator[str]:
    """What the node knows against a transaction, whatever its type."""
    entry, state = checked.record.entry, node.state()
    place = node.final_place(entry)
    verdicts = {checked.record.verdict, place.verdict.code if place else APPLIED}
    by_county = checked.refused_by_county or Prover(node).refusal(entry)
    if by_county or verdicts - {APPLIED, Rejection.CARRIED.value}:
        yield "refused"
    if checked.record.verdict == Rejection.CARRIED:
        yield "carried"
    rows = (*open_discrepancies(state), *decided_discrepancies(state))
    sides = [(row.first, row.second) for row in rows]
    if any(entry.id in each[:2] for each in (*sides, *node.desk.told_by_county())):
        yield "contradicted"
    if is_revoked(state, entry.author):
        yield "revoked"


def check_file(
    path: Path, *, network: bytes | None = None, retired: Sequence[Path] = ()
) -> dict[str, Any]:
    """What the proof in ``path`` proves, as plain values; no home and no key is needed.

    ``retired`` are files of the roots' statements, known from elsewhere.

    Blocking. Raises ``DecodeError`` or ``CredentialError`` if it does not hold, ``ConfigError``
    if it is longer than any proof.
    """
    raw = read_evidence(path, PROOF_BYTES_MAX, "proof", "name the .proof file")
    checked = check_proof(raw, network=network, retired=read_retirements(retired))
    return {"bytes": len(raw), **describe_checked(checked)}


def describe_checked(checked: Checked) -> dict[str, Any]:
    """A checked proof as plain values, ready for people."""
    resource = checked.resource
    return {
        "network": checked.network.hex(),
        "network_name": checked.network_name,
        "network_compared": checked.pinned,
        "record": _verdict_json(checked.record),
        "states": stated_in(checked.record.entry),
        "county": None if checked.anchored is None else _verdict_json(checked.anchored),
        "county_executed_height": checked.anchor_height,
        "county_refused": checked.refused_by_county,
        "commitment": checked.committed.hex() if checked.committed else None,
        "content": None if resource is None else resource.decode("utf-8", "replace"),
        "retired_roots": [key.hex() for key in checked.retired],
        "not_proven": list(checked.limits),
    }


def _verdict_json(status: ProvenVerdict) -> dict[str, Any]:
    author, envelope = status.author, status.entry.envelope
    return {
        "id": status.entry.id.hex(),
        "kind": status.entry.kind,
        "author": status.entry.author.hex(),
        "author_short": short_id(status.entry.author),
        "author_name": author.name,
        "author_roles": [role.value for role in author.roles],
        "author_place": author.place,
        "credential_until": utc_text(author.not_after),
        "credential_valid_then": status.valid_then,
        "actor": envelope.actor.hex() or None,
        "patient": envelope.subject.hex() or None,
        "written_at": utc_text(envelope.wall),
        "writer_clock": CLOCKS[envelope.clock],
        "ledger": status.ledger.hex(),
        "ledger_name": status.name,
        "engine": status.engine,
        "height": status.height,
        "ordered_at": utc_text(status.time_ms),
        "epoch": status.epoch,
        "seats": status.seats,
        "quorum": status.quorum,
        "liars": status.liars,
        "certified_by": [{"seat": s, "device": device.hex()} for s, device in status.signers],
        "verdict": status.verdict,
        "meaning": meaning_of(status.verdict),
        "contradicts": status.contradicts.hex() or None,
    }
