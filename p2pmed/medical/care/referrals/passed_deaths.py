"""Opens a death that a hospital recorded under a referral to the other readers of her details.

They lack the referral's key, so the facility that sent the referral passes on that one entry's.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.functions.typed_lookups import own_place
from p2pmed.medical.record.access.passed_results import key_note_drafts
from p2pmed.medical.record.consent import active_grants
from p2pmed.medical.record.referrals import REFERRAL_TABLE
from p2pmed.mesh.colleagues import is_at_facility

if TYPE_CHECKING:
    from p2pmed.medical.care.referrals.context import ReferralsContext


async def pass_on_death(node: ReferralsContext, patient: bytes) -> None:
    """Write the keys of her recorded death and of its withdrawal, unless they are written."""
    state, here = node.state(), own_place(node.desk)
    senders = (row.place for _, row in REFERRAL_TABLE.scan(state, patient))
    if not any(is_at_facility(state, here, each) for each in senders):
        return
    with node.sessions.unattended(), node.opener.lasting():
        deaths = await node.people.reported_deaths.with_withdrawn(patient)
        if not deaths or not _has_other_readers(node, patient):
            return
        names = [each.id for each in deaths]
        names += (each.withdrawal.id for each in deaths if each.withdrawal)
        if drafts := key_note_drafts(node, patient, node.people.category(patient), names):
            await node.desk.write_by_itself(drafts)


def _has_other_readers(node: ReferralsContext, patient: bytes) -> bool:
    own = {each.id for each in node.opener.grants(patient)}
    return any(e.id not in own for e in active_grants(node.state(), patient, node.desk.now_ms()))
