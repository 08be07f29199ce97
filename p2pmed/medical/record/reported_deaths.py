"""A death that a hospital records under a referral, since it cannot change the patient's details.

It is an Observation among the referral's answers, and ``node.people`` reads it as a part of her
details. It ends when its author withdraws it, or when a correction of the details names it among
its ``refs``. A laptop that has left reports none. Implements ``spec/care.md``, section 3.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final

from p2pmed.functions.hooks import Result
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.ledger.transaction import Entry
from p2pmed.medical.fhir.common_elements import resource_status
from p2pmed.medical.fhir.json import encode_json, json_members_of
from p2pmed.medical.record.access.clinic import clinic_of
from p2pmed.medical.record.access.passed_results import key_by_referral, open_unshown, passed_keys
from p2pmed.medical.record.access.returned_records import with_withdrawals
from p2pmed.medical.record.patients import patient_row
from p2pmed.medical.record.person import versions_of
from p2pmed.medical.record.referrals import ResultReturn, results_of
from p2pmed.medical.record.typed.fields import DIED, deceased, without_empty
from p2pmed.mesh.departures import is_beyond_point
from p2pmed.values import Redacted

if TYPE_CHECKING:
    from p2pmed.medical.access_context import RecordAccess

RECORDED_DEATH: Final = {"system": "urn:p2pmed:fact", "code": "death"}
"""Tells a recorded death from another program's finding, which a person must confirm."""
_DEAD: Final = {"system": "http://snomed.info/sct", "code": "419099009"}
KNOWN_MAX: Final = 100_000
"""Answers of which a node remembers whether they concern a death."""


class ReportedDeath(Redacted, kw_only=True):
    """A death that is recorded under a referral."""

    entry: Entry
    died: str
    """A FHIR date, or ``DIED``."""


def death_finding(moment: str) -> dict[str, Any]:
    """The Observation, without its subject, that records a referred patient's death."""
    code = {"coding": [_DEAD, RECORDED_DEATH], "text": "Died"}
    return without_empty(
        resourceType="Observation", status="final", code=code, effectiveDateTime=moment
    )


def recorded_death(raw: bytes) -> str:
    """The day of the death that a ``death_finding`` tells, or ``DIED``; else nothing."""
    members = json_members_of(raw) if RECORDED_DEATH["system"].encode() in raw else {}
    code, moment = members.get("code"), members.get("effectiveDateTime")
    codings = code.get("coding") if isinstance(code, dict) else None
    if not isinstance(codings, list) or RECORDED_DEATH not in codings:
        return ""
    if resource_status(members) not in ("final", "amended", "corrected"):
        return ""
    return moment[:10] if moment and isinstance(moment, str) else DIED


def with_death(details: bytes | None, died: str) -> bytes:
    """The FHIR Patient ``details``, or else an empty one, with a death unless it has one."""
    members = dict(json_members_of(details)) if details else {"resourceType": "Patient"}
    is_undated = died == DIED and members.get("deceasedBoolean") is True
    if details and (members.get("deceasedDateTime") or is_undated):
        return details
    members.pop("deceasedBoolean", None)
    return encode_json(members | deceased(died))


def _is_dead(details: bytes | None) -> bool:
    members = json_members_of(details) if details and b'"deceased' in details else {}
    return bool(members.get("deceasedDateTime")) or members.get("deceasedBoolean") is True


class ReportedDeaths:
    """``node.people.reported_deaths``: finds the deaths among a patient's referrals' answers.

    Looking for them is not audited. All that comes of it is shown with her details, which are.
    """

    def __init__(self, node: RecordAccess) -> None:
        self._node = node
        self._known: dict[bytes, bool] = {}
        """By answer: whether it is a death or a withdrawal."""

    def __repr__(self) -> str:
        return "<ReportedDeaths>"

    async def of(self, patient: bytes, *, only_own: bool = False) -> list[ReportedDeath]:
        """Those that hold, the first one first; with ``only_own``, those of this facility."""
        node = self._node
        deaths = [
            ReportedDeath(entry=entry, died=recorded_death(each.resource))
            for each in await self.with_withdrawn(patient)
            if each.withdrawal is None and (entry := node.find(each.id))
            if not only_own or clinic_of(node.desk).is_own(each.author)
            if not is_beyond_point(node.state(), entry)
        ]
        denied_until = self._denied_until(patient) if deaths else 0
        held = (each for each in deaths if each.entry.envelope.hlc > denied_until)
        return sorted(held, key=lambda each: (each.entry.envelope.hlc, each.entry.id))

    async def source(self, patient: bytes, opened: Mapping[bytes, bytes | None]) -> Entry | None:
        """The entry that recorded her death, given the ``opened`` versions of her details.

        An answer to a referral goes before the details: its writer may never see those change, so
        only this way do both facilities name the same entry.
        """
        history = self._node.people.versions(patient)
        is_closed = not any(opened.get(each.id) for each, _ in history)
        if reported := await self.of(patient, only_own=is_closed):
            return reported[0].entry
        dead = {each.id for each, _ in history if _is_dead(opened.get(each.id))}
        first = (
            entry
            for each, entry in reversed(history)
            if each.id in dead and each.supersedes not in dead and not each.retracted
        )
        return next(first, None)

    async def with_withdrawn(self, patient: bytes) -> list[Result]:
        """Every answer that opens here and records a death, whether or not it holds."""
        node = self._node
        if not (names := results_of(node.state(), patient)):
            return []
        if len(self._known) > KNOWN_MAX:
            self._known.clear()
        # A death is opened each time, since the permission may have ended.
        with skipping_unreachable():
            wanted = [node.find(each) for each in names if self._known.get(each, True)]
        found = await self._open(patient, filter(None, wanted))
        return [each for each in with_withdrawals(node, found) if recorded_death(each.resource)]

    async def _open(self, patient: bytes, entries: Iterable[Entry]) -> list[Result]:
        node, found = self._node, list[Result]()
        passed: dict[bytes, bytes] | None = None
        async for entry in node.desk.paced(entries, 16):
            body = node.body(entry)
            if not isinstance(body, ResultReturn) or body.sealed.parts:  # a death is short
                continue
            if not (key := key_by_referral(node, entry)):
                passed = passed_keys(node, patient) if passed is None else passed
                key = passed.get(entry.id, b"")
            if result := await open_unshown(node, entry, key):
                matters = result.kind == "Provenance" or bool(recorded_death(result.resource))
                self._known[entry.id] = matters
                found += [result] if matters else []
        return found

    def _denied_until(self, patient: bytes) -> int:
        """The clock of the newest answer that a correction of her details has contradicted."""
        node, state = self._node, self._node.state()
        row, results = patient_row(state, patient), results_of(state, patient)
        versions = versions_of(state, row.entry) if row else []
        corrections = filter(None, (node.find(each.id) for each in versions if not each.retracted))
        named = (ref for each in corrections for ref in each.envelope.refs if ref in results)
        return max((each.envelope.hlc for each in map(node.find, named) if each), default=0)
