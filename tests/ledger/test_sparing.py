"""Old certificates that a later one makes superfluous, and proofs that hold without them."""

from __future__ import annotations

from p2pmed.consensus.interface import Block, Header
from p2pmed.consensus.proofs import TAIL_MAX
from p2pmed.ledger.block import BlockBody, Summary, content_hash, tips_root
from p2pmed.ledger.light import lighten
from p2pmed.ledger.merkle import merkle_root
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock
from p2pmed.ledger.thin_blocks import NEWEST_KEPT, STRETCH, spare_proofs
from p2pmed.quorum.certificate import Certificate, Epoch, Validator, epoch_digest
from p2pmed.storage.memory import MemoryDisk
from p2pmed.wire import codec
from p2pmed.world import Space

LEDGER = bytes([9]) * 32
SEAL = 40


def _stored(height: int) -> StoredBlock:
    validator = Validator(node=bytes(32), vote_key=bytes(32))
    following = Epoch(ledger=LEDGER, number=1, liars=0, validators=(validator,))
    sealing = following if height == SEAL else None
    none = merkle_root([])
    summary = Summary(
        version=1, clock=1, time=1, tips=tips_root(()), entries=none, count=0, verdicts=none,
        state=bytes(32), next_epoch=b"" if sealing is None else epoch_digest(sealing),
    )  # fmt: skip
    header = Header(
        version=1, ledger=LEDGER, epoch=int(height > SEAL), view=height, height=height,
        parent=bytes(32), parent_view=0, proposer=0, content=content_hash(summary),
    )  # fmt: skip
    certificate = Certificate(
        ledger=LEDGER, epoch=header.epoch, kind=3, view=height, digest=bytes(32), signers=1,
        signatures=(bytes(64),),
    )  # fmt: skip
    body = codec.encode(BlockBody(summary=summary, tips=(), next_epoch=sealing))
    return StoredBlock(block=Block(header, body), certificate=certificate)


def test_every_old_block_is_still_proven_within_its_epoch() -> None:
    """One certificate in a stretch is left, and the seal's; a light proof finds one of them."""
    disk, top = MemoryDisk(), NEWEST_KEPT + 4 * STRETCH + 5
    for height in range(1, top + 1):
        key = LEDGER + height.to_bytes(8, "big")
        disk.stage(Space.BLOCK, key, codec.encode(_stored(height)))

    def at(height: int) -> StoredBlock | None:
        raw = disk.get(Space.BLOCK, LEDGER + height.to_bytes(8, "big"))
        return None if raw is None else codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)

    freed = []
    while (size := spare_proofs(disk, LEDGER, top)) is not None:
        freed.append(size)
    assert len(freed) == 4
    assert min(freed) > 0
    kept = [height for height in range(1, top + 1) if (block := at(height)) and block.certificate]
    assert [height for height in kept if height <= 4 * STRETCH] == [32, SEAL, 64, 96, 128]
    assert kept[5:] == list(range(4 * STRETCH + 1, top + 1))
    for height in range(1, top + 1):
        light = lighten(at, height)
        assert light is not None
        assert len(light.above) <= TAIL_MAX
        assert light.certificate.epoch == light.header.epoch
