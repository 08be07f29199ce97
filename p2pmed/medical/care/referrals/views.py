"""Views of referrals and their results, so that a day's lists do not read all that ever were."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.views import View
from p2pmed.medical.care.referrals.rules import RESULTS
from p2pmed.medical.record.referrals import REFERRALS

SENT: Final = View(
    name="referrals",
    tables={"referral": "id BLOB, sender TEXT, closed INT"},
    indexes=("referral (id)", "referral (closed)"),
    source=REFERRALS,
    state=lambda desk, key, row: [("referral", key[16:], row.place, bool(row.closed))],
)
RETURNED: Final = View(
    name="results of referrals",
    tables={"referral_result": "id BLOB, result BLOB"},
    source=RESULTS,
    state=lambda desk, key, row: [("referral_result", key[:32], key[32:])],
)
