"""Views of referrals and their results, so that a day's lists do not read all that ever were."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from p2pmed.functions.desk import Desk
from p2pmed.functions.views import Row, View
from p2pmed.medical.record.referrals import REFERRAL_TABLE, RESULTS, ReferralRow


def _rows(desk: Desk, key: bytes, row: ReferralRow) -> Iterator[Row]:
    entry = desk.find(key[16:])
    yield "referral", key[16:], row.place, bool(row.closed), entry.envelope.wall if entry else -1


REFERRALS_VIEW: Final = View(
    name="referrals",
    tables={"referral": "id BLOB, sender TEXT, closed INT, sent_ms INT"},
    indexes=("referral (id)", "referral (closed)", "referral (sender, sent_ms)"),
    source=REFERRAL_TABLE,
    state=_rows,
)
"""``sent_ms`` is -1 where the transaction was not here yet."""
RETURNED: Final = View(
    name="results of referrals",
    tables={"referral_result": "id BLOB, result BLOB"},
    source=RESULTS,
    state=lambda desk, key, row: [("referral_result", key[:32], key[32:])],
)
