"""Who is shown the words of a reported reaction, and the audit of that.

The overseeing office reads a report without knowing the patient. At the reporting place the words
are part of a record, and follow its rules.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.functions.function import act
from p2pmed.functions.roles import STOCK_ROLES
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.care.vaccines import formatters
from p2pmed.medical.care.vaccines.answers import AdverseEvents
from p2pmed.medical.care.vaccines.book import DOSES
from p2pmed.medical.care.vaccines.event_service import EventDesk
from p2pmed.medical.care.vaccines.events import VaccineEvent
from p2pmed.medical.care.vaccines.reactions import reported, revoked
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.keys.keyring import Category
from p2pmed.medical.record.patients import PATIENT_TABLE
from p2pmed.mesh.successors import acts_as_device

if TYPE_CHECKING:
    from p2pmed.medical.care.vaccines.context import VaccinesContext

AT_ONCE: Final = 16
"""Patients whose keys are tried before other tasks get their turn."""


class EventReaders:
    """The part of ``node.vaccines`` that lists adverse events with their details."""

    def __init__(self, node: VaccinesContext, events: EventDesk) -> None:
        self._node, self._events = node, events
        self._owners: dict[bytes, bytes] = {}
        """The patient of each dose that has a report, as far as it was looked for."""
        node.sessions._at_lock.append(self._owners.clear)
        node.erasure.at_erasure.append(self._owners.clear)

    @act(STOCK_ROLES, words=formatters.events, reads_to="list")
    def events(self) -> AdverseEvents:
        """List the reported reactions after vaccinations, here and at the facilities overseen.

        Only staff who read records get their details; the audit entry is written on the loop's next
        turn.
        """
        node, desk = self._node, self._node.desk
        if not desk.reads_records():
            return self._events.listed()
        ended, shown = set(map(self._dose, revoked(node))), list[bytes]()

        def shows(entry: Entry, category: Category | None) -> bool:
            if not clinic_of(desk).has_place(desk.describe(entry.author).place):
                return True
            is_closed = category is not None and not acts_as_device(
                desk.state(), desk.key, entry.author
            )
            if is_closed or (dose := self._dose(entry)) in ended:
                return False
            shown.append(dose)
            return True

        async def audit() -> None:
            await node.reader.reading(lines=await self.audit_lines(shown))

        found = self._events.listed(shows)
        if shown:
            node.reader.soon(audit, service="vaccines", shown=shown)
        return found

    def _dose(self, entry: Entry) -> bytes:
        """What all reports about one dose share, also one that is not in the log yet."""
        body = self._node.body(entry)
        assert isinstance(body, VaccineEvent)
        return body.sealed.key_id

    async def audit_lines(self, shown: Sequence[bytes]) -> list[tuple[bytes, Category]]:
        """Internal: patient and category that showing the reports about these doses tells of."""
        node, owners = self._node, dict(self._owners)
        patients = await self._likeliest_first() if set(shown) - owners.keys() else []
        async for at in node.desk.paced(range(0, len(patients), AT_ONCE), 1):
            found = reported(node, patients[at : at + AT_ONCE])
            owners |= {body.sealed.key_id: patient for patient, _, body in found}
            if owners.keys() >= set(shown):
                break
        self._owners.update(owners)
        return [(owners[each], Category.IMMUNIZATION) for each in shown if each in owners]

    async def _likeliest_first(self) -> list[bytes]:
        """All patients, since a dose may have been undone; the lately vaccinated come first."""
        views = self._node.views
        await views.refresh(DOSES)
        sql = "SELECT patient FROM vaccine_dose WHERE is_new = 1 ORDER BY written_ms DESC LIMIT ?"
        lately = [patient for (patient,) in views.query(DOSES, sql, (10_000,))]
        everybody = self._node.desk.paced(PATIENT_TABLE.scan(self._node.state()), 1_000)
        return list(dict.fromkeys([*lately, *[patient async for patient, _ in everybody]]))
