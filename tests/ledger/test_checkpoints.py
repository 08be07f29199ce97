"""A ledger is followed from a checkpoint's text to its head, and only along what holds."""

from __future__ import annotations

import msgspec
import pytest
from light_story import Story
from toy_ledger import devices

from p2pmed.consensus.interface import Block, header_digest
from p2pmed.errors import CredentialError, LocalProtocolError, Unavailable
from p2pmed.ledger.block import BlockBody
from p2pmed.ledger.checkpoints import follow, mark_of, parse_mark
from p2pmed.ledger.light import Checkpoint, LightBlock
from p2pmed.ledger.stored_blocks import StoredBlock
from p2pmed.quorum.certificate import Epoch
from p2pmed.wire import codec
from p2pmed.wire.hashing import hash_bytes

replace = msgspec.structs.replace
IDS = [hash_bytes(bytes([n])) for n in range(3)]
SEALS = (2, 4)


def _stored(light: LightBlock, following: Epoch | None = None) -> StoredBlock:
    body = BlockBody(summary=light.summary, tips=(), next_epoch=following)
    block = Block(header=light.header, content=codec.encode(body))
    return StoredBlock(block, light.above, light.certificate)


def _kept(*, sealed: bool = False) -> tuple[dict[int, StoredBlock], list[Checkpoint]]:
    """Blocks of three epochs by height, and the checkpoint at each height."""
    everybody = devices(9)
    story = Story(everybody[:4])
    blocks: dict[int, StoredBlock] = {}
    marks = [Checkpoint(story.epoch, 0, story.digest)]
    for number in range(4 if sealed else 6):
        if number + 1 in SEALS:
            handover = story.seal(everybody[number : number + 5], tails=number - 1)
            blocks[story.height] = _stored(handover.seal, handover.following)
        else:
            light = story.block(IDS)
            blocks[story.height] = _stored(light)
        marks.append(Checkpoint(story.epoch, story.height, story.digest))
    return blocks, marks


@pytest.mark.parametrize("sealed", [False, True], ids=["in an epoch", "at a seal"])
def test_every_checkpoint_leads_to_the_same_head(sealed: bool) -> None:
    """Through each change of members above it; and no block at or below it is looked at."""
    blocks, marks = _kept(sealed=sealed)
    for start in marks:
        above = {height: block for height, block in blocks.items() if height > start.height}
        found = follow(start, len(blocks), above.get)
        assert found.end == marks[-1]
        assert found.handovers == sum(seal > start.height for seal in SEALS)


def test_a_checkpoint_is_one_line_of_text() -> None:
    """What is written down is read again, also after somebody typed it in capitals."""
    mark = mark_of(_kept()[1][3])
    assert parse_mark(f" {str(mark).upper()}\n") == mark
    assert mark.height == 3
    for text in ("", "5512f2", str(mark)[:-1], f"{mark}:1", str(mark).replace(":3:", ":-3:")):
        with pytest.raises(LocalProtocolError, match="no checkpoint") as caught:
            parse_mark(text)
        assert "mesh status" in caught.value.hint


def test_a_block_that_is_missing_is_named() -> None:
    """And so is one that nothing proves."""
    blocks, marks = _kept()
    unproven = blocks | {6: replace(blocks[6], certificate=None)}
    del blocks[5]
    for kept, missing in ((blocks, 5), (unproven, 6)):
        with pytest.raises(Unavailable, match=f"block {missing} is not here"):
            follow(marks[1], 6, kept.get)


def test_a_block_that_was_exchanged_is_found() -> None:
    """In the middle of an epoch by the next header, at the head by the certificate."""
    blocks, marks = _kept()
    for height, wrong in ((1, "block 2 does not follow"), (6, "certificate is that of another")):
        block = blocks[height].block
        other = replace(block, header=replace(block.header, parent_view=99))
        kept = blocks | {height: replace(blocks[height], block=other)}
        with pytest.raises(CredentialError, match=wrong):
            follow(marks[0], 6, kept.get)


def test_seats_that_nobody_handed_over_to_convince_nobody() -> None:
    """Above a checkpoint five strangers go on by themselves, with an epoch of their own."""
    blocks, marks = _kept()
    start = marks[3]
    thieves = Story(devices(14)[9:])
    thieves.epoch = replace(thieves.epoch, ledger=start.epoch.ledger, number=1)
    thieves.height, thieves.digest = start.height, start.digest
    forged = _stored(thieves.block(IDS))
    assert forged.block.header.parent == header_digest(blocks[3].block.header)
    with pytest.raises(CredentialError):
        follow(start, 4, {4: forged}.get)
