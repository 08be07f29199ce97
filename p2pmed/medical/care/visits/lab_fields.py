"""A form's tests: results that are ticked, and rows of a test and its result.

Rule: what is typed as a result is one. A test without it may be a whole line, such as ``K 6.9``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import zip_longest

from p2pmed.errors import Invalid
from p2pmed.medical.care.visits.findings import read_test, result_in_name
from p2pmed.medical.care.visits.orders.medicine_fields import TypedFieldTexts
from p2pmed.medical.care.visits.usual_values import usual_clinic_values
from p2pmed.medical.care.visits.value import LabTest
from p2pmed.medical.catalogue import ConceptCatalogue
from p2pmed.medical.catalogue.choices import chosen_test, without_choice
from p2pmed.sentences import say
from p2pmed.values import replace


def typed_tests(typed: TypedFieldTexts) -> list[LabTest]:
    """The rows that are not empty, as they were typed."""
    rows = zip_longest(typed.get("test", ()), typed.get("result", ()), fillvalue="")
    requested = typed.get("parted", ())  # a name that was put together again is only a name
    return [
        LabTest(name.strip(), said.strip(), literal=name.strip() in requested)
        for name, said in rows
        if (name + said).strip()
    ]


def fields_of_tests(tests: Sequence[LabTest]) -> dict[str, list[str]]:
    """The fields of a form that shows these tests."""
    found: dict[str, list[str]] = {"test": [], "result": [], "closed": []}
    for each in tests:
        name, said = without_choice(each.name), without_choice(each.text[len(each.name) + 2 :])
        if f"test {name}" not in found and said in usual_clinic_values().tests.get(name, ()):
            found[f"test {name}"] = [said]
        else:  # also the second result of a test that has ticks
            found["test"].append(name)
            found["result"].append(said)
            found["closed"] = ["1"] if each.restricted else found["closed"]
    return found


def entered_tests(
    catalogue: ConceptCatalogue, typed: TypedFieldTexts, before: Sequence[LabTest] = ()
) -> list[LabTest]:
    """A form's tests; one that it showed ``before`` keeps its codes. Raises ``Invalid``."""
    stored = {without_choice(each.text): each for each in before}
    is_closed = bool(typed.get("closed"))
    keeps_closing = is_closed == bool(fields_of_tests(before)["closed"])
    ticks = (
        f"{e}: {said}"
        for e in usual_clinic_values().tests
        for said in typed.get(f"test {e}", ())[:1]
        if said
    )
    found = [stored.get(each) or LabTest(each) for each in ticks]
    for row in typed_tests(typed):
        if not row.name:
            raise Invalid(say("a test result was typed, but not the name of the test"))
        test, picks = stored.get(row.text, row), typed.get(f"as test {row.text}", ())
        test = _with_choice(catalogue, test, picks) if picks else test
        is_kept = keeps_closing and row.text in stored
        found.append(test if is_kept else replace(test, restricted=is_closed))
    return found


def _with_choice(catalogue: ConceptCatalogue, test: LabTest, picks: Sequence[str]) -> LabTest:
    """The row is read first: a pick names the test, and must not hide a value in its name."""
    name, said = chosen_test(catalogue, read_test(catalogue, test), picks)
    return replace(test, name=name, result=said)


def with_results_apart(
    catalogue: ConceptCatalogue, typed: TypedFieldTexts, before: Sequence[LabTest] = ()
) -> TypedFieldTexts:
    """The form that comes back to ask, if a test's name seems to hold its result; else empty.

    ``parted`` has those names, so that each is asked about once.
    """
    known = {without_choice(each.text) for each in before}
    rows = typed_tests(typed)
    meant = [e if e.text in known else result_in_name(catalogue, e) or e for e in rows]
    if meant == rows:
        return {}
    return {
        **typed,
        **dict(_choices_kept(typed, rows, meant)),
        "test": [each.name for each in meant],
        "result": [str(each.result) for each in meant],
        "parted": [*typed.get("parted", ()), *(each.name for each in rows if each not in meant)],
    }


def _choices_kept(
    typed: TypedFieldTexts, rows: Sequence[LabTest], meant: Sequence[LabTest]
) -> Iterator[tuple[str, Sequence[str]]]:
    for old, new in zip(rows, meant, strict=True):
        yield f"as test {new.text}", typed.get(f"as test {old.text}", ())
