"""Cutting proofs out of what a node keeps: for an expert, and for evidence.

``Prover`` reads the disk's blocks and logs and makes the self-contained forms of
``ledger/light.py`` and ``mesh/proofs.py``: light blocks, handovers, Merkle
places. What it makes is checked by its receiver; a piece that is not here is named in a
``LocalProtocolError``.

Verdicts of a ledger that is only carried are not known here. A block of it is proven if its
verdict root is that of all applied or carried, which is the common case, and for a county's anchor
the only one that is of use.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.aio.loop_yield import yield_to_loop
from p2pmed.consensus.interface import Header, header_digest
from p2pmed.errors import REQUEST_ERRORS, Conflict, Unavailable
from p2pmed.kinds.reasons import Rejection
from p2pmed.ledger.author_log import anchor_log_of
from p2pmed.ledger.block import decode_block_body, verdict_leaf
from p2pmed.ledger.block_order import ordering_of
from p2pmed.ledger.epochs import Epochs
from p2pmed.ledger.light import LightBlock, Placed, handovers_to, lighten
from p2pmed.ledger.merkle import merkle_proof, merkle_root
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.transaction import Entry, open_entry
from p2pmed.limits import BLOCK_CONTENT_BYTES_MAX
from p2pmed.mesh.copies import copy_verdict
from p2pmed.mesh.county import ANCHOR_TYPE, Anchor, Refused
from p2pmed.mesh.discrepancies import decided_discrepancies, open_discrepancies
from p2pmed.mesh.membership import LogOpen
from p2pmed.mesh.proofs import Anchored, Ordered
from p2pmed.node.admin.known_roots import valid_chain, valid_founding
from p2pmed.sentences import say
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.ports import DeskPort

BLOCKS_A_SLICE: Final = 32
"""County blocks looked through before other tasks get their turn."""


class _Block(Value):
    ids: list[bytes]
    verdicts: list[Verdict]
    light: LightBlock


class Prover:
    """Proofs of what one node holds."""

    def __init__(self, node: DeskPort) -> None:
        self._node = node
        self._chains = node.desk.chains
        self._villages = node.desk.villages
        self._logs = node.desk.logs

    def take_of(self, entry: Entry) -> Entry | None:
        """The ``entry.take`` that brought another place's entry, if the ledger executed it so."""
        if copy_verdict(self._node.state(), entry.id) is None:
            return None
        taken_at = self._logs.copies.taken_at(entry.id)
        return self._logs.entry(*taken_at) if taken_at else None

    def ordered(self, ledger: bytes, height: int, entry: Entry) -> Ordered:
        """That ``ledger`` ordered ``entry`` at ``height``.

        Raises ``Conflict`` or ``Unavailable``.
        """
        founding = self._chains.founding(ledger)
        if founding is None:
            raise Unavailable("the ledger's founding is not here")
        block = self._block(ledger, height)
        if entry.id not in block.ids:
            raise Conflict("another branch of a forked log was ordered")
        return Ordered(
            founding=valid_founding(self._node, founding),
            handovers=handovers_to(
                block.light.header.epoch,
                Epochs(self._node.desk.disk, founding.genesis.epoch()),
                lambda at: self._chains.block_at(ledger, at),
            ),
            block=block.light,
            placed=_place(block, block.ids.index(entry.id)),
            entry=entry.blanked().raw,
            chain=self.chain_of(entry),
        )

    async def anchored(self, ledger: bytes, height: int, *, first: int = 1) -> Anchored | None:
        """The anchor by which a county took in block ``height``; ``None`` if none is known.

        The county's blocks below ``first`` are not looked at.
        """
        for county, watch in self._node.desk.counties.items():
            if county == ledger:
                continue
            for at in range(first, watch.height + 1):
                if at % BLOCKS_A_SLICE == 0:
                    await yield_to_loop()
                for block in self._villages.blocks(county, at - 1, at):
                    for entry in block.entries:
                        anchor = self._covers(entry, ledger, height)
                        # A village may hold a block without its verdicts, and the anchor's proof.
                        if anchor and (found := self._vouched(county, at, entry, height, anchor)):
                            return found
            if (found := await self._from_proofs(county, ledger, height)) is not None:
                return found
        return None

    async def _from_proofs(self, county: bytes, ledger: bytes, height: int) -> Anchored | None:
        """As ``anchored``, on a node that has its anchors' proofs and not the county's blocks."""
        proving, founding = self._node.desk.anchor_proofs, self._chains.founding(county)
        assert founding is not None  # it is watched
        for count, proof in enumerate(proving.proofs(county, ledger), 1):
            if count % BLOCKS_A_SLICE == 0:
                await yield_to_loop()
            entry = open_entry(proof.entry, network=self._node.network)
            if (anchor := self._covers(entry, ledger, height)) is None:
                continue
            for opening in self._logs.openings_of(entry.author):
                if entry.log_key in (opening.log_key, anchor_log_of(opening.log_key)):
                    ordered = Ordered(
                        founding=valid_founding(self._node, founding),
                        handovers=proving.handovers(county, proof.block.header.epoch),
                        block=proof.block,
                        placed=proof.placed,
                        entry=entry.raw,
                        chain=self.chain_of(opening),
                    )
                    return Anchored(headers=self._headers(anchor, height), anchor=ordered)
        return None

    def refusal(self, entry: Entry) -> Refused | None:
        """Why a county refused a village's transaction, as far as this node can know."""
        return None if self._node.desk.is_revived(entry.id) else self._first_refusal(entry)

    def _first_refusal(self, entry: Entry) -> Refused | None:
        for other, refused, code in self._node.desk.told_by_county():
            if refused == entry.id:
                return Refused(refused, code, other)
        return self._overtaken(entry) or self._refusal_in_anchor(entry)

    def _refusal_in_anchor(self, entry: Entry) -> Refused | None:
        desk, ledger = self._node.desk, entry.envelope.ledger
        height = self._villages.height_of(ledger, entry) if ledger else None
        for county, watch in desk.counties.items() if height else ():
            if height and county != ledger and watch.village_height(ledger) >= height:
                anchors = self._anchors_after(county, watch.height, entry)
                covering = filter(None, (self._covers(each, ledger, height) for each in anchors))
                if (anchor := next(covering, None)) is not None:
                    return next((each for each in anchor.refused if each.id == entry.id), None)
        return None

    def _overtaken(self, entry: Entry) -> Refused | None:
        """The refusal of a transaction that every ledger executes itself; no anchor lists it.

        If the home ledger refused a rival of the same type for coming second, then a county that
        ordered the rival first has refused this one.
        """
        node, state = self._node, self._node.state()
        for row in (*open_discrepancies(state), *decided_discrepancies(state)):
            rival = node.find(row.second) if row.first == entry.id else None
            if rival is None or rival.kind != entry.kind or (body := node.body(rival)) is None:
                continue
            if (
                node.desk.kind_of(body).everywhere
                and node.receipt(rival.id).verdict.other == entry.id
            ):
                counties = (each for each in node.desk.counties if each != node.ledger)
                if any(self._is_before(county, rival, entry) for county in counties):
                    return Refused(entry.id, row.reason, rival.id)
        return None

    def _is_before(self, ledger: bytes, one: Entry, other: Entry) -> bool:
        first, second = (self._villages.height_of(ledger, each) for each in (one, other))
        if not first or not second or first != second:
            return bool(first and second and first < second)
        blocks = self._villages.blocks(ledger, first - 1, first)
        ids = (each.id for block in blocks for each in block.entries)
        return next((each for each in ids if each in (one.id, other.id)), None) == one.id

    def _anchors_after(self, county: bytes, top: int, entry: Entry) -> Iterator[Entry]:
        """A county orders a transaction before it anchors it, so older blocks are not read."""
        if first := self._villages.height_of(county, entry):
            for block in self._villages.blocks(county, first - 1, top):
                yield from block.entries
        for proof in self._node.desk.anchor_proofs.proofs(county, entry.envelope.ledger):
            yield open_entry(proof.entry, network=self._node.network)

    def _headers(self, anchor: Anchor, height: int) -> tuple[Header, ...]:
        """The village's headers above ``height``, up to the one that the anchor names."""
        above = range(height + 1, anchor.height + 1)
        blocks = (self._chains.block_at(anchor.ledger, at) for at in above)
        return tuple(stored.block.header for stored in blocks if stored)  # chains have no holes

    def _covers(self, entry: Entry, ledger: bytes, height: int) -> Anchor | None:
        if entry.kind != ANCHOR_TYPE:
            return None
        anchor = self._node.body(entry)
        if not isinstance(anchor, Anchor) or anchor.ledger != ledger:
            return None
        if not anchor.start < height <= anchor.height:
            return None
        top = self._chains.block_at(ledger, anchor.height)
        known = top is not None and header_digest(top.block.header) == anchor.head
        return anchor if known else None

    def _vouched(
        self, county: bytes, at: int, entry: Entry, height: int, anchor: Anchor
    ) -> Anchored | None:
        try:
            ordered = self.ordered(county, at, entry)
        except REQUEST_ERRORS:
            return None
        return Anchored(headers=self._headers(anchor, height), anchor=ordered)

    def _block(self, ledger: bytes, height: int) -> _Block:
        stored = self._chains.block_at(ledger, height)
        light = lighten(lambda at: self._chains.block_at(ledger, at), height)
        ordering = None
        if stored is not None and light is not None:
            body = decode_block_body(stored.block.content, limit=BLOCK_CONTENT_BYTES_MAX)
            disk = self._node.desk.disk
            ordering = ordering_of(disk, self._logs, ledger, height, body)
        if light is None or ordering is None:
            raise Unavailable(
                say("block {0} is not here with all that it orders and what proves it", height),
                hint="wait until the node has caught up",
            )
        ids, verdicts = ordering.names(), ordering.verdicts()
        if merkle_root(_leaves(ids, verdicts)) != light.summary.verdicts:
            verdicts = self._with_carried(ledger, height, ids, verdicts)
        if merkle_root(_leaves(ids, verdicts)) != light.summary.verdicts:
            raise Unavailable(
                say("the verdicts of block {0} are not known here", height),
                hint="ask a member of that ledger for the proof",
            )
        return _Block(ids, verdicts, light)

    def _with_carried(
        self, ledger: bytes, height: int, ids: Sequence[bytes], verdicts: Sequence[Verdict]
    ) -> list[Verdict]:
        """The verdicts, with ``carried`` for what was spent elsewhere; that needs no state."""
        registry = self._node.desk.machine.registry
        carried = {
            entry.id
            for block in self._villages.blocks(ledger, height - 1, height)
            for entry in block.entries
            if entry.envelope.ledger not in (b"", ledger)
            and (kind := registry.find(entry.kind, entry.envelope.kind_version))
            and kind.ordered
            and not kind.everywhere
        }
        return [
            Verdict(code=Rejection.CARRIED.value) if name in carried else verdict
            for name, verdict in zip(ids, verdicts, strict=True)
        ]

    def chain_of(self, entry: Entry) -> tuple[bytes, ...]:
        """The credentials of the device that signed ``entry``. Raises ``Unavailable``."""
        opening = self._logs.opening(entry.log_key)
        body = None if opening is None else self._node.body(opening)
        if not isinstance(body, LogOpen):
            raise Unavailable("the author's credentials are not here")
        return valid_chain(self._node, entry.author, body.chain)


def _leaves(ids: Sequence[bytes], verdicts: Sequence[Verdict]) -> list[bytes]:
    return [verdict_leaf(*each) for each in zip(ids, verdicts, strict=True)]


def _place(block: _Block, index: int) -> Placed:
    verdict = block.verdicts[index]
    return Placed(
        index=index,
        path=tuple(merkle_proof(block.ids, index)),
        code=verdict.code,
        other=verdict.other,
        verdict_path=tuple(merkle_proof(_leaves(block.ids, block.verdicts), index)),
    )
