"""Read a visit's diagnoses and tests into what they count as, once. Pure.

Rule: a name is split only if it stands alone. A code, a certainty or a number is copied.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal

from p2pmed.errors import InvalidArgument
from p2pmed.medical.care.visits.measurements.number_checks import Question
from p2pmed.medical.care.visits.resources import (
    VisitSubject,
    condition,
    encounter,
    lab_test,
    last_period,
)
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import ClinicVisit, LabTest, VisitDiagnosis
from p2pmed.medical.catalogue import (
    Certainty,
    ConceptCatalogue,
    Diagnosis,
    LabResult,
    lab_result_of,
    typed_diagnosis,
)
from p2pmed.medical.catalogue.diagnoses import diagnosis_with
from p2pmed.medical.catalogue.lab_lines import read_lab_line, value_in_name
from p2pmed.medical.catalogue.results import GivenNumber
from p2pmed.medical.record.typed.fields import Quantity
from p2pmed.sentences import say, say_as
from p2pmed.values import Redacted, replace


class Findings(Redacted):
    """Why a patient came and what was found, as the catalogue understands it."""

    reasons: tuple[str, ...]
    diagnoses: tuple[Diagnosis, ...] = ()
    tests: tuple[LabResult, ...] = ()
    closed: tuple[LabResult, ...] = ()
    """The tests that their writer has restricted."""
    period: str = ""

    def resources(self, about: VisitSubject) -> list[bytes]:
        """Build the FHIR resources from which the chart reads them before they are saved.

        Beside a diagnosis, a complaint in free words is the Encounter's, and so needs no code.
        """
        reasons = {e: typed_diagnosis(about.catalogue, e) for e in filter(str.strip, self.reasons)}
        uncoded = (text for text, each in reasons.items() if each.waits and self.diagnoses)
        free = [text for text in uncoded if not about.secret_of(text)]
        problems = (*(each for text, each in reasons.items() if text not in free), *self.diagnoses)
        found = [condition(about, each) for each in problems]
        found += (lab_test(about, each) for each in (*self.tests, *self.closed))
        found += [last_period(about, self.period)] if self.period else []
        if free:
            found.append(encounter(about, status="finished", start=about.at, reasons=free))
        return found


def findings_of(
    catalogue: ConceptCatalogue, visit: ClinicVisit, reasons: Sequence[str]
) -> Findings:
    """Read a visit. Without a diagnosis, a suspected notifiable reason counts as one."""
    must_be_unambiguous(catalogue, visit.tests)
    named = (each for each in visit.diagnoses if each.name.strip() or each.code)
    tests = [(read_test(catalogue, e), e.restricted) for e in visit.tests if e.text.strip()]
    diagnoses = tuple(read_diagnosis(catalogue, each) for each in named)
    return Findings(
        reasons=tuple(reasons),
        diagnoses=diagnoses or _notifiable(catalogue, visit.complaints),
        tests=tuple(each for each, is_closed in tests if not is_closed),
        closed=tuple(each for each, is_closed in tests if is_closed),
        period=str(visit.last_period or ""),
    )


def _notifiable(catalogue: ConceptCatalogue, reasons: Sequence[str]) -> tuple[Diagnosis, ...]:
    meant = (typed_diagnosis(catalogue, each) for each in reasons)
    return tuple(e for e in meant if e.row and e.row.notify and e.certainty is Certainty.SUSPECTED)


def read_diagnosis(catalogue: ConceptCatalogue, given: VisitDiagnosis) -> Diagnosis:
    """What a diagnosis counts as. Raises ``InvalidArgument`` for an unknown code."""
    if given.code:
        found = diagnosis_with(catalogue, given.name, given.code, given.certainty)
        if found.waits:
            raise InvalidArgument.of("code", say("no such choice"), hint="such as J06.9")
        return found
    found = (diagnosis_with if given.literal else typed_diagnosis)(catalogue, given.name)
    is_said = given.certainty is not Certainty.DIAGNOSED  # else the words may say it: "?malaria"
    return replace(found, certainty=given.certainty) if is_said else found


def read_test(catalogue: ConceptCatalogue, given: LabTest) -> LabResult:
    """What a test and its result count as."""
    result = given.result
    if isinstance(result, Quantity):
        number = GivenNumber(Decimal(result.value), result.unit, result.comparator)
        return lab_result_of(catalogue, given.name, number)
    if isinstance(result, int | Decimal):
        return lab_result_of(catalogue, given.name, GivenNumber(Decimal(result)))
    if result or given.literal:
        return lab_result_of(catalogue, given.name, str(result))
    return read_lab_line(catalogue, given.name)


def doubts_of_tests(said: Findings) -> Iterator[Question]:
    """Ask about each result that looks like a slip. It is saved, and counts, as it was given."""
    for test in (*said.tests, *said.closed):
        if test.row and test.is_far_out(_limits_as_measurement(test)):
            # A question also goes to a health worker's phone, so it names no confidential test.
            is_secret = test.row.secret or test in said.closed
            what = say_as("typed", test.said if is_secret else test.line)
            text = say("{0}? {1}", what, say("That value is unusual: measure again"))
            yield Question(name="tests", typed=test.said, text=text, recorded=False)


def _limits_as_measurement(test: LabResult) -> tuple[Decimal, Decimal] | None:
    for each in usual_clinic_values().measurements:
        if each.code in test.codes and test.row and test.row.units[:1] == (each.unit,):
            least, _, _, most = usual_clinic_values().limits(each.name, None, has_unit=True)
            return least, most
    return None


def result_in_name(catalogue: ConceptCatalogue, test: LabTest) -> LabTest | None:
    """What may have been meant by a pending test whose name may hold a value, as CRP 120 does."""
    name, said, _ = value_in_name(catalogue, read_test(catalogue, test))
    return replace(test, name=name, result=said) if said and not test.literal else None


def must_be_unambiguous(catalogue: ConceptCatalogue, tests: Iterable[LabTest]) -> None:
    """Raise ``InvalidArgument`` for a test whose number may be a result, or part of its name."""
    if any(result_in_name(catalogue, each) for each in tests):
        raise InvalidArgument.of(
            "tests",
            say("the result seems to be typed in the test’s name"),
            hint=say("write it as “CRP: 120”; if the number is part of the name, set `literal`"),
            code="value-in-name",
        )
