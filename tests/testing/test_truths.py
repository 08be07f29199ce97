"""The checker of final blocks sees what is wrong with one, and shares nothing with the ledger."""

from __future__ import annotations

import msgspec
import pytest

from p2pmed.ledger import lthash
from p2pmed.ledger.state import Verdict
from p2pmed.ledger.stored_blocks import STORED_BYTES_MAX, StoredBlock
from p2pmed.ledger.transaction import Entry, Envelope, LogKey
from p2pmed.replica import events
from p2pmed.testing.clock import seeded_random
from p2pmed.testing.truths import Truths, certificate_fault, sum_of_rows
from p2pmed.testing.village import Village
from p2pmed.wire import codec, cose
from p2pmed.world import Space


@pytest.fixture(scope="module")
def village() -> Village:
    made = Village(1)
    assert made.form()
    for number in range(12):
        made.workload.write(seeded_random(number, "write"))
        made.simulation.run_for(300)
    assert made.simulation.run_until_settled(30_000)
    return made


def _finals(village: Village) -> list[tuple[bytes, events.BlockFinalized]]:
    node = village.nodes[0]
    found = []
    for notice in node.notices:
        if isinstance(notice, events.BlockFinalized):
            key = notice.ledger + notice.height.to_bytes(8, "big")
            raw = node.disk.durable(Space.BLOCK, key)
            assert raw is not None
            found.append((raw, notice))
    return found


def test_what_the_ledger_made_is_true(village: Village) -> None:
    """Every block passes, in order, for a second reader of the protocol pages."""
    truths = Truths()
    for raw, final in _finals(village):
        assert truths.block(raw, final.entries, final.verdicts, b"") == []


def test_each_lie_about_a_block_is_seen(village: Village) -> None:
    """Entries left out, in another order, other verdicts, another state."""
    raw, final = next(pair for pair in _finals(village) if len(pair[1].entries) > 1)
    applied = tuple(Verdict(code="consent_missing") for _ in final.verdicts)
    assert Truths().block(raw, final.entries[1:], final.verdicts[1:], b"")
    assert Truths().block(raw, final.entries[::-1], final.verdicts[::-1], b"")
    assert Truths().block(raw, final.entries, applied, b"")
    assert Truths().block(raw, final.entries, final.verdicts, bytes(32))


def test_a_certificate_counts_only_with_its_own_signatures(village: Village) -> None:
    """Fewer, repeated, false, or of another block: none of them makes anything final."""
    home = village.nodes[0].home
    assert home is not None
    keys = [validator.vote_key for validator in home.epoch.validators]
    liars = home.epoch.liars
    for raw, _ in _finals(village):
        stored = codec.decode(raw, StoredBlock, limit=STORED_BYTES_MAX)
        certificate = stored.certificate
        if certificate is None:
            continue
        assert certificate_fault(raw, keys, liars, cose.verify) is None
        first = certificate.signatures[0]
        for lie in (
            {"signers": 1, "signatures": (first,)},
            {"signatures": (first,) * len(certificate.signatures)},
            {"digest": bytes(32)},
            {"kind": 1},
            {"view": certificate.view + 1},
            {"signers": certificate.signers << 8},
        ):
            changed = msgspec.structs.replace(certificate, **lie)
            other = codec.encode(msgspec.structs.replace(stored, certificate=changed))
            assert certificate_fault(other, keys, liars, cose.verify)


def test_a_sum_of_rows_is_the_ledgers_commitment() -> None:
    """Two implementations of one page agree."""
    rows = [(b"a", b"1"), (b"b", b""), (b"a" * 40, b"x" * 300)]
    total = lthash.changed(lthash.EMPTY, [(key, None, value) for key, value in rows])
    assert sum_of_rows(rows) == lthash.state_root(total)
    assert sum_of_rows(rows[1:]) != lthash.state_root(total)


def _entry(author: int, seq: int, *refs: Entry, subject: bytes = b"wang") -> Entry:
    envelope = Envelope(
        version=1, incarnation=bytes(16), seq=seq, prev=bytes(32), ledger=b"", hlc=0, wall=0,
        clock=0, kind="access.grant", kind_version=1, actor=b"", subject=subject,
        refs=tuple(each.id for each in refs), body=[],
    )  # fmt: skip
    log_key = LogKey(bytes([author]) * 32, bytes(16))
    return Entry(bytes([author, seq]) * 16, log_key, envelope, b"", b"", b"")


@pytest.mark.parametrize(
    ("subject", "code", "right"),
    [(b"wang", "applied", True), (b"wang", "not_the_party", True), (b"li", "applied", False)],
    ids=["applied", "refused for what it says", "about somebody else"],
)
def test_what_came_too_early_is_judged_once_with_what_it_refers_to(
    subject: bytes, code: str, right: bool
) -> None:
    """The verdict is the rules' business; that there is one on the whole of it, the promise."""
    truths, ledger = Truths(), bytes(32)
    registered = _entry(1, 0)
    early = _entry(2, 0, registered)
    truths._orders(ledger, [early], [Verdict(code="reference_missing")])
    assert truths.too_early(ledger) == [], "what it refers to may never come"
    truths._orders(ledger, [registered], [Verdict(code="applied")])
    assert truths.too_early(ledger) == [early]
    again = _entry(2, 1, early, registered, subject=subject)
    truths._orders(ledger, [again], [Verdict(code=code)])
    assert truths.too_early(ledger) == ([] if right else [early])
