"""``node.certificates``: papers that a clinic signs, and anybody checks without a network.

Rule of this file: a certificate is in the patient's record. Withdrawing it takes that record back,
with the random number as the reason: so the number reaches every member, and the patient does not.
"""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Any, TypeAlias

from p2pmed.errors import Conflict, DecodeError, Invalid, NotFound
from p2pmed.functions.argument_types import Day, Patient, Record
from p2pmed.functions.as_of import AS_OF_OWN_VIEW
from p2pmed.functions.function import Says, act
from p2pmed.functions.partly_saved import note_saved_so_far
from p2pmed.functions.receipts import Receipt
from p2pmed.functions.roles import ALL_STAFF, CARE
from p2pmed.functions.typed_lookups import day_number_of, day_text
from p2pmed.medical.care.certificates import formatters
from p2pmed.medical.care.certificates.answers import CertificateStatus, Issued, Read
from p2pmed.medical.care.certificates.papers import (
    Certificate,
    Fitness,
    birth,
    check_birth,
    death,
    fitness,
    parse_certificate,
    print_certificate,
    sick_note,
    vaccination,
)
from p2pmed.medical.care.certificates.withdrawals import certificate_thing, is_withdrawn
from p2pmed.medical.care.visits import Person
from p2pmed.medical.fhir.display.parts import json_objects, text_or_empty
from p2pmed.medical.fhir.display.sections import CERTIFICATES
from p2pmed.medical.fhir.display.stored_summary import describe_person
from p2pmed.medical.fhir.resources import occurred_day
from p2pmed.medical.fhir.secrecy import with_restriction_choices
from p2pmed.medical.record.access import lookups
from p2pmed.medical.record.access.dates import check_dates
from p2pmed.medical.record.access.opener import parse_record
from p2pmed.medical.record.cards import fallback_number
from p2pmed.medical.record.person import Correction
from p2pmed.medical.record.records import record_row
from p2pmed.medical.record.timeline import rival_amendments
from p2pmed.medical.record.typed.fields import fhir_json, patient_reference, record_named
from p2pmed.medical.record.withdrawn_certificates import WITHDRAWN
from p2pmed.mesh.membership import member
from p2pmed.sentences import say
from p2pmed.values import Moment

if TYPE_CHECKING:
    from p2pmed.medical.care.certificates.context import CertificatesContext

Sure: TypeAlias = Annotated[
    bool, Says(help="print the certificate even though it mentions something confidential")
]


class NamesSecret(Invalid):
    """A text would tell a secret to the employer or registrar who gets the paper."""

    code = "names-secret"


class Certificates:
    """``node.certificates``: issue and verify signed sick notes and other certificates."""

    def __init__(self, node: CertificatesContext) -> None:
        self._node = node

    async def _must_reveal_no_secret(self, patient: bytes, *texts: str, sure: bool) -> None:
        """Raises ``NamesSecret``, also for a diagnosis that was closed by hand.

        A village may be called like an illness, so the writer can insist.
        """
        restricted = await self._node.restricted.words(patient)
        with with_restriction_choices():
            if not sure and any(map(restricted.hints_at, texts)):
                raise NamesSecret(
                    "this text mentions something confidential, and whoever gets the paper can "
                    "read it",
                    hint="use other words, or confirm that it must be printed (--sure)",
                )

    @act(CARE, example="3f2a 2027-03-31", words=formatters.issued, reads_to="show")
    async def sick(
        self,
        patient: Patient,
        until: Annotated[Day, Says(help="the last day of sick leave")],
        *,
        since: Annotated[
            Day | None,
            Says(help="the first day of sick leave, up to three days ago; today if empty"),
        ] = None,
        light: Annotated[bool, Says(help="light work is possible")] = False,
    ) -> Issued:
        """Write a sick note: name, days, and whether light work is possible."""
        today = self._node.desk.days.this_day()
        first = today if since is None else since
        return await self.issue(patient, today, sick_note(today, first, until, light=light))

    @act(CARE, example="3f2a 'work on a ship'", words=formatters.issued, reads_to="show")
    async def fit(
        self,
        patient: Patient,
        purpose: Annotated[str, Says(help="what the person must be fit for", limit=80)],
        *,
        result: Annotated[Fitness, Says(help="what the examination found")] = Fitness.FIT,
        limits: Annotated[str, Says(help="what the person cannot do", limit=60)] = "",
        sure: Sure = False,
    ) -> Issued:
        """Issue a signed certificate of fitness for one purpose."""
        await self._must_reveal_no_secret(patient, purpose, limits, sure=sure)
        today = self._node.desk.days.this_day()
        return await self.issue(patient, today, fitness(today, purpose, result, limits))

    @act(CARE, example="77c0", words=formatters.issued, reads_to="show")
    async def vaccinated(self, record: Record) -> Issued:
        """Issue a signed certificate for a single vaccination in the patient's record."""
        patient, members = await self._opened(record, "Immunization")
        state = self._node.state()
        row = record_row(state, record)
        if row is None or row.retracted or rival_amendments(state, record):
            raise Conflict(
                "that vaccination was withdrawn or corrected",
                hint="certify the current one: `p2pmed patient timeline`",
            )
        day = day_number_of(occurred_day(members)) or 0
        series = text_or_empty(
            next(iter(json_objects(members.get("protocolApplied"))), {}).get("series")
        )
        number = await self._node.hooks.number_of(patient, record, series) if series else None
        return await self.issue(patient, day, vaccination(members, day, number), of=[record])

    @act(
        CARE,
        example="3f2a 2027-03-04 --sex female --place 'Mu clinic'",
        words=formatters.issued,
        reads_to="show",
    )
    async def born(
        self,
        mother: Patient,
        day: Annotated[Day, Says(help="the day of the birth")],
        *,
        sex: Annotated[str, Says(help="the child's sex", limit=20)],
        place: Annotated[str, Says(help="where the child was born", limit=60)],
        child: Annotated[
            str, Says(seen_by="readers", help="the name of the child, if already given", limit=80)
        ] = "",
        hour: Annotated[str, Says(help="such as 04:30", limit=5)] = "",
        weight: Annotated[str, Says(help="such as 3100 g", limit=20)] = "",
        twin: Annotated[
            str, Says(help="for a twin or multiple birth, such as 'first of two'", limit=20)
        ] = "",
        sure: Sure = False,
    ) -> Issued:
        """Write the birth notice for the registrar; it names no father and no illness."""
        await self._must_reveal_no_secret(mother, place, twin, sure=sure)
        person = await self._person(mother)
        await check_dates(self._node, [("day", day_text(day))])
        check_birth(person.birth_date, day, hour=hour, weight=weight)
        more = {"Weight": weight, "Of several": twin}
        reported = birth(person.name, child, day, sex=sex, at=hour, place=place, more=more)
        return await self.issue(mother, self._node.desk.days.this_day(), reported)

    @act(
        CARE,
        example="3f2a 2027-03-04 'Mu village' --reported 'her son'",
        words=formatters.issued,
        reads_to="show",
    )
    async def died(
        self,
        patient: Patient,
        day: Annotated[Day, Says(help="the day of death")],
        place: Annotated[str, Says(help="where the person died", limit=80)],
        *,
        reported: Annotated[str, Says(help="who reported the death", limit=80)] = "",
        sure: Sure = False,
    ) -> Issued:
        """Write the death notice for the registrar, without the cause.

        The person is then on no list of visits or calls.
        """
        await self._must_reveal_no_secret(patient, place, reported, sure=sure)
        node, person = self._node, await self._person(patient)
        await check_dates(self._node, [("day", day_text(day))])
        known = describe_person(await node.people.details(patient) or b"{}")["died"]
        if known in ("", "yes"):
            died = Correction(died=day_text(day))
            await node.patients._correct(patient, died, reason="died")
        elif not day_text(day).startswith(known):
            raise Conflict.of(
                "day",
                "the record says that this person died on {0}",
                known,
                hint="if that date is wrong, correct the record first",
            )
        note_saved_so_far(say("the day of death"), say("write the death notice again"))
        cards = [fallback_number(card) for card in node.cards.known(patient)]
        result = death(
            day, sex=person.gender, card=", ".join(cards[:1]), place=place, reported=reported
        )
        return await self.issue(patient, node.desk.days.this_day(), result)

    async def _person(self, patient: bytes) -> Person:
        person = (await self._node.visits._people([patient])).get(patient)
        if person is None:
            raise lookups.unreadable(self._node, patient)
        return person

    async def issue(
        self, patient: bytes, seen: int, result: dict[str, Any], *, of: Sequence[bytes] = ()
    ) -> Issued:
        """Sign a certificate with the fields in ``result``, and add it to the patient's record.

        That entry is as closed as the records ``of`` which it tells.
        """
        node, person = self._node, await self._person(patient)
        node.desk.days.must_be_sure()
        # A home without named staff has one account, whose name is nobody's.
        signer = "" if node.sessions.name == "keeper" else node.sessions.name
        issuers = signer, node.desk.clinic_name() or "clinic"
        whose: dict[str, Any] = {"name": person.name[:100] or "-", "birth": person.birth_date[:10]}
        certificate = Certificate(
            version=1,
            network=node.network,
            number=node.desk.entropy.token(16)[:8],
            seen=seen,
            by=", ".join(filter(None, issuers))[:100],
            **whose | result,
        )
        code = print_certificate(certificate, seed=node.keys.signing_seed, signer=node.key)
        lines, title = tuple(formatters.lines_of(certificate)), formatters.TITLES[certificate.paper]
        number = certificate.number.hex()
        paper = {"contentType": "text/plain", "data": b64encode(code.encode()).decode()}
        record = fhir_json(
            resourceType="DocumentReference",
            identifier=[{"system": CERTIFICATES, "value": number}],
            status="current",
            type={"text": title},
            subject=patient_reference(patient),
            description=". ".join(lines[1:]),
            content=[{"attachment": paper}],
            context={"related": [*map(record_named, of)]} if of else None,
        )
        secret = await node.hooks.restriction_among(patient, of)
        receipt = await node.patients.add(record, patient=patient, category=secret)
        return Issued(receipt=receipt, number=number, code=code, title=title, lines=lines)

    @act(ALL_STAFF, example="'P2PC1:...'", words=formatters.read)
    async def check(self, code: Annotated[str, Says(help="the scanned code")]) -> Read:
        """Check that a certificate is genuine and still valid."""
        node = self._node
        try:
            found = parse_certificate(code)
        except DecodeError:
            empty: Any = {"number": "", "title": "", "lines": (), "ended": False}
            return Read(standing=CertificateStatus.CHANGED, signer=None, news=None, **empty)
        thing, as_of = (
            certificate_thing(node.desk, found.certificate.number, found.signer),
            AS_OF_OWN_VIEW,
        )
        if found.certificate.network == node.network:
            await node.desk.asking.ask(thing, force=True)
            as_of = node.desk.asking.as_of(thing)
        withdrawn = await is_withdrawn(node.desk, found.certificate.number, found.signer)
        certificate, state = found.certificate, node.state()
        signer = member(state, found.signer)
        status = CertificateStatus.GENUINE
        if signer is None or signer.revoked or certificate.network != node.network:
            status = CertificateStatus.UNKNOWN_SIGNER
        if withdrawn and (signer is None or status is CertificateStatus.GENUINE):
            status = CertificateStatus.WITHDRAWN
        news = node.desk.news_ms()
        return Read(
            standing=status,
            number=certificate.number.hex(),
            title=formatters.TITLES.get(certificate.paper, certificate.paper),
            lines=tuple(formatters.lines_of(certificate)),
            ended=0 < certificate.last < node.desk.days.this_day(),
            signer=node.desk.describe(found.signer) if signer else None,
            news=None if news is None else Moment(news),
            elsewhere=not (
                as_of.recent or status is CertificateStatus.WITHDRAWN or (signer and signer.revoked)
            ),
            as_of=as_of,
        )

    @act(CARE, example="77c0", does="Withdraw", reads_to="decide")
    async def withdraw(self, record: Record) -> Receipt:
        """Withdraw a certificate, so that every computer shows it as no longer valid."""
        if not (reason := await self.withdrawal(record)):
            raise (Invalid if self._node.find(record) else NotFound)(
                "that record is not a certificate", hint="`p2pmed patient timeline`"
            )
        return await self._node.patients.retract(record, reason=reason)

    async def withdrawal(self, record: bytes) -> str:
        """The withdrawal reason to publish for the certificate ``record``; empty if it is no
        certificate.
        """
        opened = await self._node.patients._opened(self._node.find(record))
        members = (
            await parse_record(opened[1]) if opened and opened[0] == "DocumentReference" else {}
        )
        numbers = [each["value"] for each in members.get("identifier", ()) if _is_ours(each)]
        return f"{WITHDRAWN}{numbers[0]}" if numbers else ""

    async def _opened(self, record: bytes, kind: str) -> tuple[bytes, dict[str, Any]]:
        entry = self._node.find(record)
        opened = await self._node.patients._opened(entry)
        if entry is None or opened is None or opened[0] != kind:
            raise (NotFound if entry is None else Invalid)(
                say("that record is not of this kind: {0}", kind), hint="`p2pmed patient timeline`"
            )
        return entry.envelope.subject, await parse_record(opened[1])


def _is_ours(identifier: dict[str, Any]) -> bool:
    return identifier.get("system") == CERTIFICATES
