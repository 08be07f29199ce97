"""State tables: prefixes that cannot collide, rows that are read back strictly."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from p2pmed.errors import ConfigError, StorageError
from p2pmed.kinds.registry import Member
from p2pmed.kinds.tables import Table
from p2pmed.ledger.state import Layer
from p2pmed.mesh.membership import MEMBER_TABLE


class Nothing:
    """The state below."""

    def get(self, key: bytes) -> bytes | None:
        return None

    def scan(self, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
        return iter(())


MEMBER = Member(
    name="n",
    roles=("clinic",),
    place="",
    box_key=bytes(32),
    issuer=bytes(32),
    serial=bytes(16),
    not_after=1,
)


def test_no_two_tables_share_a_prefix() -> None:
    """A prefix is two letters, and a second table cannot take it."""
    assert Table("member", Member).prefix == MEMBER_TABLE.prefix == b"mb"
    for prefix in (b"mb", b"m", b"\x00m", b"m1"):
        with pytest.raises(ConfigError, match="beds"):
            Table("beds", Member, prefix)
    with pytest.raises(ConfigError, match="beds"):
        Table("beds", Member)


def test_rows_come_back_and_in_order() -> None:
    """What was written is read; a scan gives the rest of each key, in order, and no more."""
    view = Layer(Nothing())
    assert MEMBER_TABLE.get(view, b"a") is None
    for key in (b"ab", b"aa", b"b"):
        MEMBER_TABLE.put(view, MEMBER, key)
    assert MEMBER_TABLE.get(view, b"a", b"b") == MEMBER
    assert [rest for rest, _ in MEMBER_TABLE.scan(view, b"a")] == [b"a", b"b"]
    MEMBER_TABLE.delete(view, b"aa")
    assert [rest for rest, _ in MEMBER_TABLE.scan(view, b"a")] == [b"b"]


def test_a_rotten_row_is_the_disks_fault() -> None:
    """Rows are ours alone: one that does not decode stops the node."""
    view = Layer(Nothing())
    view.put(MEMBER_TABLE.key(b"x"), b"\x80")
    with pytest.raises(StorageError):
        MEMBER_TABLE.get(view, b"x")
