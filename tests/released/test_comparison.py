"""Two versions get the same generated inputs, and answer alike (``tox -e compare``)."""

import os

import pytest

from tests.released.comparison.cases import FAMILIES
from tests.released.comparison.differences import (
    CHANGES,
    Change,
    Difference,
    differences,
    listed,
    unexplained,
    unused,
)
from tests.released.comparison.versions import answers, commit_of
from tests.released.releases import RELEASES

VERSIONS = [*RELEASES, "next"]


def name_of(version):
    """A release's number; any other commit, like the checkout, is the ``next`` version."""
    commit = commit_of(version) if version else ""
    return next((name for name, each in RELEASES.items() if commit.startswith(each)), "next")


def breaks_of(release, family):
    """The answers that a release has broken, each with its earlier value."""
    if release not in RELEASES or not (breaks := listed(release, "break", family)):
        return []
    before = VERSIONS[VERSIONS.index(release) - 1]
    found = differences(answers(before, family), answers(release, family))
    return [each for each in found if not unexplained([each], breaks)]


def faults(found, changes, broken):
    """One line for each unexplained difference, idle row, and earlier break that is still there."""
    mends = {each._replace(old=each.new, new=each.old) for each in broken}
    moved = {(each.case, each.fact) for each in found}
    found = [each for each in found if each not in mends]
    return [
        *(f"DIFFERS {each}" for each in unexplained(found, changes)),
        *(f"UNUSED {each.why} ({each.fact})" for each in unused(found, changes)),
        *(f"NOT MENDED {each}" for each in broken if (each.case, each.fact) not in moved),
    ]


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("family", FAMILIES)
def test_only_corrected_answers_differ(family):
    old, new = os.environ.get("P2PMED_OLD") or VERSIONS[-2], os.environ.get("P2PMED_NEW", "")
    found = [*differences(answers(old, family), answers(new, family))]
    corrections = listed(name_of(new), "correction", family) if name_of(old) in RELEASES else []
    if lines := faults(found, corrections, breaks_of(name_of(old), family)):
        pytest.fail("\n".join(lines), pytrace=False)


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("family", FAMILIES)
def test_the_known_breaks_of_0_7_are_found(family):
    """They are this judge's planted faults, and no correction may hide one."""
    found = [*differences(answers("0.6.0", family), answers("0.7.0", family))]
    corrections, breaks = (listed("0.7.0", kind, family) for kind in ("correction", "break"))
    lines = faults(unexplained(found, corrections), breaks, ()) + unused(found, corrections)
    assert not lines, "\n".join(map(str, lines))


def test_an_emptied_value_a_new_reader_and_a_new_refusal_are_differences():
    refusal = {"refused": "load", "code": "invalid", "words": "no"}
    old = {"one": [{"times": 2, "reads": ["name"]}, {}, {"price": 1}], "two": [refusal]}
    new = {"one": [{"reads": ["name", "HIV"]}, refusal], "two": [refusal | {"words": "never"}]}
    assert [*map(str, differences(old, new))] == [
        "one | times: 2 -> null",
        "one | reads:  -> HIV",
        "one | load: done -> refused (invalid): no",
    ]


def test_a_correction_explains_only_its_own_change_and_must_be_used():
    change = Change("why", "Zinc", "bill", r"(\d+) tablets", r"\1 pieces")
    found = Difference("save Zinc", "bill", "6 tablets", "6 pieces")
    assert faults([found], [change], ()) == []
    for other in ({"case": "save Iron"}, {"fact": "bills"}, {"new": "1 pieces"}):
        lines = faults([found._replace(**other)], [change], ())
        assert [each.split()[0] for each in lines] == ["DIFFERS", "UNUSED"]


def test_a_break_must_be_mended_and_its_earlier_value_needs_no_correction():
    broken = Difference("Zinc", "price", "200", "2")
    assert faults([], [], [broken]) == [f"NOT MENDED {broken}"]
    assert faults([Difference("Zinc", "price", "2", "200")], [], [broken]) == []
    assert faults([Difference("Zinc", "price", "2", "20")], [], [broken])


def test_each_listed_change_belongs_to_a_family_and_has_its_own_reason():
    for file in CHANGES.iterdir():
        rows = [listed(file.stem, kind, e) for kind in ("correction", "break") for e in FAMILIES]
        reasons = sum(len({each.why for each in some}) for some in rows)
        assert (file.stem in VERSIONS, reasons) == (True, file.read_text("utf-8").count("\n[["))
