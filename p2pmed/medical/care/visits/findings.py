"""Read a visit's diagnoses and tests into what they count as, once. Pure.

Rule: a name is split only if it stands alone. A code, a certainty or a number is copied.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import Final

from p2pmed.errors import InvalidArgument
from p2pmed.medical.care.visits import resources as fhir
from p2pmed.medical.care.visits.numbers import Question
from p2pmed.medical.care.visits.resources import About
from p2pmed.medical.care.visits.usual import usual
from p2pmed.medical.care.visits.value import ClinicVisit, LabTest, VisitDiagnosis
from p2pmed.medical.catalogue import (
    Catalogue,
    Certainty,
    Diagnosis,
    Result,
    result_of,
    typed_diagnosis,
    typed_result,
)
from p2pmed.medical.catalogue.diagnoses import diagnosis_with
from p2pmed.medical.catalogue.proposals import proposed_test
from p2pmed.medical.catalogue.results import GivenNumber
from p2pmed.medical.record.typed_fields import Quantity
from p2pmed.sentences import say, say_as
from p2pmed.values import Discreet, replace

_VALUE: Final = re.compile(
    r"(?<![A-Za-z\d.,/-])[<>]?\d+(?P<decimals>[.,]\d+)? ?(?:(?P<unit>%|[^\s/]*[^\s\d/]/|×10)|$)"
)
"""A number that stands apart, before a concentration's unit or at the end. B12 and 19-9 do not."""


class Findings(Discreet):
    """Why a patient came and what was found, as the catalogue understands it."""

    reasons: tuple[str, ...]
    diagnoses: tuple[Diagnosis, ...] = ()
    tests: tuple[Result, ...] = ()
    closed: tuple[Result, ...] = ()
    """The tests that their writer has restricted."""
    period: str = ""

    def resources(self, about: About) -> list[bytes]:
        """Build the FHIR resources from which the chart reads them before they are saved.

        Beside a diagnosis, a complaint in free words is the Encounter's, and so needs no code.
        """
        reasons = {e: typed_diagnosis(about.catalogue, e) for e in filter(str.strip, self.reasons)}
        uncoded = (text for text, each in reasons.items() if each.waits and self.diagnoses)
        free = [text for text in uncoded if not about.secret_of(text)]
        problems = (*(each for text, each in reasons.items() if text not in free), *self.diagnoses)
        found = [fhir.condition(about, each) for each in problems]
        found += (fhir.lab_test(about, each) for each in (*self.tests, *self.closed))
        found += [fhir.last_period(about, self.period)] if self.period else []
        if free:
            found.append(fhir.encounter(about, status="finished", start=about.at, reasons=free))
        return found


def findings_of(catalogue: Catalogue, visit: ClinicVisit, reasons: Sequence[str]) -> Findings:
    """Read a visit. Without a diagnosis, a suspected notifiable reason counts as one."""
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


def _notifiable(catalogue: Catalogue, reasons: Sequence[str]) -> tuple[Diagnosis, ...]:
    meant = (typed_diagnosis(catalogue, each) for each in reasons)
    return tuple(e for e in meant if e.row and e.row.notify and e.certainty is Certainty.SUSPECTED)


def read_diagnosis(catalogue: Catalogue, given: VisitDiagnosis) -> Diagnosis:
    """What a diagnosis counts as. Raises ``InvalidArgument`` for an unknown code."""
    if given.code:
        found = diagnosis_with(catalogue, given.name, given.code, given.certainty)
        if found.waits:
            raise InvalidArgument.of("code", say("no such choice"), hint="such as J06.9")
        return found
    found = (diagnosis_with if given.literal else typed_diagnosis)(catalogue, given.name)
    is_said = given.certainty is not Certainty.DIAGNOSED  # else the words may say it: "?malaria"
    return replace(found, certainty=given.certainty) if is_said else found


def read_test(catalogue: Catalogue, given: LabTest) -> Result:
    """What a test and its result count as."""
    result = given.result
    if isinstance(result, Quantity):
        number = GivenNumber(Decimal(result.value), result.unit, result.comparator)
        return result_of(catalogue, given.name, number)
    if isinstance(result, int | Decimal):
        return result_of(catalogue, given.name, GivenNumber(Decimal(result)))
    if result or given.literal:
        return result_of(catalogue, given.name, str(result))
    return typed_result(catalogue, given.name)


def doubts_of_tests(said: Findings) -> Iterator[Question]:
    """Ask about each result that looks like a slip. It is saved, and counts, as it was given."""
    for test in (*said.tests, *said.closed):
        if test.row and test.is_far_out(_limits_as_measurement(test)):
            # A question also goes to a health worker's phone, so it names no confidential test.
            is_secret = test.row.secret or test in said.closed
            what = say_as("typed", test.said if is_secret else test.line)
            text = say("{0}? {1}", what, say("That is unusual: measure again"))
            yield Question(name="tests", typed=test.said, text=text, recorded=False)


def _limits_as_measurement(test: Result) -> tuple[Decimal, Decimal] | None:
    for each in usual().measurements:
        if each.code in test.codes and test.row and test.row.units[:1] == (each.unit,):
            least, _, _, most = usual().limits(each.name, None, has_unit=True)
            return least, most
    return None


def result_in_name(catalogue: Catalogue, test: LabTest) -> LabTest | None:
    """What may have been meant by a pending test whose name seems to hold a value."""
    read = read_test(catalogue, test)
    if test.literal or read.said or read.row:
        return None
    for value in _VALUE.finditer(read.words):
        name, said = read.words[: value.start()].strip(" :："), read.words[value.start() :]
        row = proposed_test(catalogue, result_of(catalogue, name)).row
        # A whole number alone may end a name, as in CA 125, unless that names a measured test.
        if name and (value["unit"] or value["decimals"] or (row and row.units)):
            return replace(test, name=name, result=said)
    return None


def doubtful_lines(catalogue: Catalogue, visit: ClinicVisit) -> list[str]:
    """A warning for each test's name that was split before words that are no known result, and
    for each that was not split and seems to hold a value.

    Nothing tells ``Urine:cloudy`` from a pending ``Kappa:lambda``, so the caller must look.
    """
    alone = [(e.name, read_test(catalogue, e)) for e in visit.tests if e.result == ""]
    split = [
        say("“{0}” was saved with the result “{1}”. If it is pending, set `literal`.", name, e.said)
        for name, e in alone
        if e.said and e.answer is None and e.value is None
    ]
    return split + [
        say("“{0}” was saved without a result. If “{1}” is its result, correct it.", e.name, said)
        for e in visit.tests
        if (meant := result_in_name(catalogue, e)) and (said := meant.result)
    ]
