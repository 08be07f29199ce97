"""A maker's records of a lot, as people commit, release and compare them."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256
from typing import Annotated, Any, Final, TypeAlias

from p2pmed.errors import Conflict, NotFound
from p2pmed.functions.answers import Written
from p2pmed.functions.argument_types import ReasonCode
from p2pmed.functions.columns import column_lines, device_text, local_iso_time, verdict_lines
from p2pmed.functions.desk import Desk, Device
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ALL_STAFF, STOCK_ROLES
from p2pmed.functions.typed_lookups import validated_body
from p2pmed.medical.supply.drugs.argument_types import LotNumber, Scanned
from p2pmed.medical.supply.drugs.lot_production import LotRecord, LotRelease, records_of
from p2pmed.medical.supply.drugs.questions import parse_scanned_pack
from p2pmed.sentences import say, say_check, say_count
from p2pmed.values import Moment, Value

__all__ = ["LotRecords", "Makers", "RecordedStep"]

PACK: Final = "09506000134352"
FILE_BYTES_MAX: Final = 1 << 30

RecordFile: TypeAlias = Annotated[
    str,
    Says(
        form="path",
        help="the record's file; it stays here, and only a code for detecting changes is published",
    ),
]


class RecordedStep(Written, kw_only=True):
    """A record that was committed, or a release."""

    records: int
    """Of this lot, by now."""


class OneRecord(Value, kw_only=True):
    """One record of a lot."""

    id: bytes
    step: str
    """The step of production that it records."""
    digest: bytes
    """The hash of its file."""
    by: Device
    at: Moment
    """When it was committed."""
    released: bool
    """Whether a release covers it."""


class LotRecords(Value, kw_only=True):
    """What a maker has committed of a lot."""

    gtin: str
    lot: str
    released: bool
    """Whether the lot is released."""
    records: tuple[OneRecord, ...]
    same: str
    """Of the file that was compared: the step whose record it is; empty if it is none."""
    compared: bool
    """Whether a file was compared with the records."""
    good: bool
    """The lot is released, and the file, if one was compared, is one of its records."""


def _recorded(answer: Mapping[str, Any]) -> list[str]:
    applied = answer["verdict"] == "applied"
    head = [say_count(answer["records"], "record")] if applied else []
    return [*head, *verdict_lines(answer)]


def _listed(answer: Mapping[str, Any]) -> list[str]:
    rows = [
        (
            local_iso_time(row["at"]),
            row["step"],
            say("by {0}", device_text(row["by"])),
            row["digest"][:16],
            "" if row["released"] else say_check("NOT RELEASED"),
        )
        for row in answer["records"]
    ]
    lines = column_lines(rows, empty=say("the maker has published no production record here"))
    if answer["compared"]:
        same = answer["same"]
        lines.append(
            say("this file is the record {0}, unchanged", f"{same!r}")
            if same
            else say(
                "THIS FILE MATCHES NONE OF THE RECORDS: it was changed, or belongs to another lot"
            )
        )
    return lines


class Makers:
    """What a manufacturer writes of its lots."""

    def __init__(self, desk: Desk) -> None:
        self._desk = desk

    @act(STOCK_ROLES, name="record", example=f"{PACK} L1 sterility-test test.pdf", words=_recorded)
    async def commit_record(
        self, gtin: Scanned, lot: LotNumber, step: ReasonCode, file: RecordFile
    ) -> RecordedStep:
        """Register a production or test record when it is written, so that changes can be detected.

        Nobody can change it, leave it out or date it back afterwards without being found out. A lot
        that was released is stopped by a further record until it is released again.
        """
        code = parse_scanned_pack(self._desk, gtin, lot=lot, needed=("lot",))
        digest = sha256(await self._desk.file(file, FILE_BYTES_MAX)).digest()
        known = records_of(self._desk.state(), code.gtin, code.lot)
        if any(row.digest == digest for _, row in known):
            raise Conflict("this file was recorded already")
        body = LotRecord(
            gtin=code.gtin,
            lot=code.lot,
            step=step,
            digest=digest,
            previous=known[-1][0] if known else b"",
        )
        receipt = await self._desk.submit(validated_body(lambda: body))
        return RecordedStep(receipt=receipt, records=len(known) + 1)

    @act(STOCK_ROLES, example=f"{PACK} L1", words=_recorded)
    async def release(self, gtin: Scanned, lot: LotNumber) -> RecordedStep:
        """Release a lot for use, confirming that you have read all of its records."""
        code = parse_scanned_pack(self._desk, gtin, lot=lot, needed=("lot",))
        known = tuple(each for each, _ in records_of(self._desk.state(), code.gtin, code.lot))
        if not known:
            raise NotFound(
                "this lot has no production record, so it cannot be released",
                hint="see `p2pmed drugs record`",
            )
        body = validated_body(lambda: LotRelease(gtin=code.gtin, lot=code.lot, records=known))
        return RecordedStep(receipt=await self._desk.submit(body), records=len(known))

    @act(ALL_STAFF, example=f"{PACK} L1", words=_listed, good="good")
    async def records(
        self,
        gtin: Scanned,
        lot: LotNumber,
        *,
        file: Annotated[
            str | None,
            Says(form="path", help="a record that you were given, to check that it is unchanged"),
        ] = None,
    ) -> LotRecords:
        """List a lot's production and test records, and check that one is unchanged."""
        code = parse_scanned_pack(self._desk, gtin, lot=lot, needed=("lot",))
        known = records_of(self._desk.state(), code.gtin, code.lot)
        same = ""
        if file is not None:
            digest = sha256(await self._desk.file(file, FILE_BYTES_MAX)).digest()
            same = next((row.step for _, row in known if row.digest == digest), "")
        released = bool(known) and all(row.release for _, row in known)
        return LotRecords(
            gtin=code.gtin,
            lot=code.lot,
            released=released,
            records=tuple(
                OneRecord(
                    id=entry_id,
                    step=row.step,
                    digest=row.digest,
                    by=self._desk.describe(row.by),
                    at=Moment(row.time),
                    released=bool(row.release),
                )
                for entry_id, row in known
            ),
            same=same,
            compared=file is not None,
            good=released and (file is None or bool(same)),
        )
