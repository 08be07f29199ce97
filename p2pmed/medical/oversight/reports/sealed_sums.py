"""The sums of a signed report, sealed to the county and to the facility that signs. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Annotated, Final

import msgspec

from p2pmed.engine import Entropy
from p2pmed.errors import DecodeError, Invalid
from p2pmed.identity import sealing
from p2pmed.medical.oversight.reports.rules import (
    READERS_MAX,
    SEALED_BYTES_MAX,
    LongReportDefine,
    ReportDefine,
    ReportSign,
    Wrap,
)
from p2pmed.medical.record.envelope import ReaderEnvelope
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.sentences import say
from p2pmed.wire import codec
from p2pmed.wire.codec import Bytes32, NonNegativeInt, TimeMs, Wire
from p2pmed.wire.compressed_tables import compress, decompress, fits

DOMAIN: Final = "report"
PAD_BYTES: Final = 4_096
"""So that a length says little about how many cells are not zero."""
_CONTENT_BYTES_MAX: Final = SEALED_BYTES_MAX - PAD_BYTES - 1
"""What still fits with its padding and its tag."""
_NOTED: Final = ("uncoded", "no_outcome", "no_cause", "proposed", "undiagnosed", "imported")
PROPOSED: Final = "?proposed:"
"""Among ``Sums.names``, before a row."""
_SUMS: Final = ReaderEnvelope(padding=PAD_BYTES)

Text = Annotated[str, msgspec.Meta(max_length=256)]


class Cell(Wire):
    """One number."""

    name: Text
    value: Annotated[int, msgspec.Meta(ge=-(2**53), le=2**53)]
    is_known: bool


class Sums(Wire, kw_only=True):
    """All that a signature freezes."""

    definition: ReportDefine
    cells: Annotated[tuple[Cell, ...], msgspec.Meta(max_length=10_000)]
    """Those of stock, and the others that are not zero."""
    names: Annotated[tuple[tuple[Text, Text], ...], msgspec.Meta(max_length=1_000)]
    """Of items."""
    not_counted: tuple[NonNegativeInt, NonNegativeInt, NonNegativeInt]
    """Closed, undated, on phones."""
    by: Text
    at: TimeMs
    read: Annotated[
        tuple[tuple[Bytes32, NonNegativeInt], ...], msgspec.Meta(max_length=READERS_MAX)
    ]
    """How many transactions of each of the facility's devices had come."""

    @property
    def noted(self) -> dict[str, int]:
        """The counts that ``noted`` has put among the names."""
        said = {name: dict(self.names).get(f"?{name}", "") for name in _NOTED}
        return {name: int(count) for name, count in said.items() if count.isdecimal()}

    @property
    def proposed(self) -> dict[str, int]:
        """By row, how many count by a proposal."""
        reported = (
            (name.partition(PROPOSED), count) for name, count in self.names if count.isdecimal()
        )
        return {row: int(count) for (before, is_so, row), count in reported if is_so and not before}


class LongSums(Sums, kw_only=True):
    """The totals of a large report, which are compressed before they are encrypted."""

    definition: LongReportDefine
    cells: tuple[Cell, ...]
    names: tuple[tuple[Text, Text], ...]


def noted(**counts: int) -> list[tuple[str, str]]:
    """Further gaps as ``Sums.names``, where a county with an earlier version ignores them."""
    return [(f"?{name}", str(count)) for name, count in counts.items() if count]


def seal_sums(
    sums: Sums, readers: Iterable[bytes], of: tuple[bytes, str, str, int], entropy: Entropy
) -> ReportSign:
    """``of`` is the network, place, period and revision. Raises ``Invalid`` if too large."""
    key = entropy.token(32)
    is_short = fits(sums, Sums, _CONTENT_BYTES_MAX)
    sealed = _SUMS.seal_once(key, codec.encode(sums) if is_short else compress(sums))
    if len(sealed) > SEALED_BYTES_MAX:
        raise Invalid(say("the report has too many numbers: define fewer rows or items"))
    wraps = tuple(Wrap(sealing.public_key_id(each), _keys(*of).wrap(each, key)) for each in readers)
    return ReportSign(period=of[2], revision=of[3], wraps=wraps, sealed=sealed)


def open_sums(
    report: ReportSign, secrets: Mapping[bytes, sealing.BoxSecret], network: bytes, place: str
) -> Sums | None:
    """``None`` if it is not for this device, or is not what it says."""
    keys = _keys(network, place, report.period, report.revision)
    for key in keys.all_for((WrappedKeys(e.reader, e.key) for e in report.wraps), secrets):
        with suppress(DecodeError):
            raw = _SUMS.open_once(key, report.sealed) or b""
            return decompress(raw, LongSums) or codec.decode(raw, Sums, limit=SEALED_BYTES_MAX)
    return None


def _keys(network: bytes, place: str, period: str, revision: int) -> ReaderEnvelope:
    return ReaderEnvelope(DOMAIN, (network, place, period, str(revision)))
