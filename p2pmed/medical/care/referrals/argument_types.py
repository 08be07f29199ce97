"""The arguments of the operations about referrals."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING, Annotated, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says
from p2pmed.functions.typed_lookups import find_by_id_prefix
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.functions.wide_parameters import IdOrHex, OneOrMore
from p2pmed.medical.care.referrals.chart_part import ChartPart
from p2pmed.medical.care.referrals.exam_windows import DAYS_MAX
from p2pmed.medical.care.referrals.views import REFERRALS_VIEW
from p2pmed.medical.record.referrals import REFERRAL_TABLE, Urgency
from p2pmed.wire.typed_codes import read_hex

if TYPE_CHECKING:
    pass

HowSoon: TypeAlias = Annotated[
    Urgency | None, Says(help="if empty: routine, or emergency after a danger sign")
]


def _referral(desk: Desk, text: str) -> bytes:
    start = bytes.fromhex(re.findall("^(?:[0-9a-f]{2})*", read_hex(text))[0])
    sql = "SELECT id FROM referral WHERE id BETWEEN ? AND ?"
    known = [
        name for (name,) in desk.views.query(REFERRALS_VIEW, sql, (start, start + b"\xff" * 32))
    ]
    known = known or [key[16:] for key, _ in REFERRAL_TABLE.scan(desk.state())]  # a visitor's
    return find_by_id_prefix(known, text, "referral", "see `p2pmed refer list`")


def _window(desk: Desk, text: str) -> tuple[str, int]:
    code, _, typed = text.partition("=")
    days = whole_number(typed, "days")
    if days is None or days > DAYS_MAX:
        raise Invalid("write a time limit as CODE=DAYS", hint="such as 4548-4=60")
    return code, days


ReferralId: TypeAlias = Annotated[
    IdOrHex, Says(name="referral", help="the referral's reference number", find=_referral)
]
Orders: TypeAlias = Annotated[
    Iterable[str], Says(option="order", help="an examination, by LOINC code", items=64)
]
LeftOutParts: TypeAlias = Annotated[
    OneOrMore[ChartPart],
    Says(help="a part of the record that should not be sent", items=len(ChartPart)),
]
Window: TypeAlias = Annotated[tuple[str, int], Says(find=_window)]
