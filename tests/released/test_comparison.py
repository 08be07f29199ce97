"""Two versions get the same generated inputs, and answer alike (``tox -e compare``)."""

import os
from types import ModuleType

import pytest

from tests.released.comparison import probes, unrun
from tests.released.comparison.differences import (
    CHANGES,
    Change,
    Difference,
    differences,
    listed,
    unexplained,
    unused,
)
from tests.released.comparison.families import FAMILIES
from tests.released.comparison.versions import (
    KEPT,
    answers,
    cases_of,
    code_for,
    commit_of,
    lines_run,
    root_of,
)
from tests.released.releases import RELEASES

VERSIONS = [*RELEASES, "next"]
OLD, NEW = os.environ.get("P2PMED_OLD") or VERSIONS[-2], os.environ.get("P2PMED_NEW", "")
BROKEN = [
    (each, family) for each in RELEASES for family in FAMILIES if listed(each, "break", family)
]


def name_of(version):
    """A release's number; any other commit, like the checkout, is the ``next`` version."""
    commit = commit_of(version) if version else ""
    return next((name for name, each in RELEASES.items() if commit.startswith(each)), "next")


def around_breaks(release, family):
    """How a release differs from the one before it, in the cases that its breaks name."""
    named = "|".join(sorted({each.case for each in listed(release, "break", family)}))
    before = answers(VERSIONS[VERSIONS.index(release) - 1], family, named)
    is_kept = release == VERSIONS[-2]  # all its cases are played anyway
    return [*differences(before, answers(release, family, "" if is_kept else named))]


def breaks_of(release, family):
    """The answers that a release has broken, each with its earlier value."""
    if release not in RELEASES or not (breaks := listed(release, "break", family)):
        return []
    return [each for each in around_breaks(release, family) if not unexplained([each], breaks)]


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


def crashes(played, cases):
    """The cases that end early without a refusal. If both versions do, nothing would differ."""
    for case, steps in cases.items():
        last = (played[case] or [{}])[-1]
        if last.get("code") == "crash":
            yield f"CRASH {case}: {last['words']}"
        elif len(played[case]) < len(steps) and "refused" not in last:
            yield f"CRASH {case}: step {len(played[case]) + 1} names something that does not exist"


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("family", FAMILIES)
def test_only_corrected_answers_differ(family):
    old, new = answers(OLD, family), answers(NEW, family)
    corrections = listed(name_of(NEW), "correction", family) if name_of(OLD) in RELEASES else []
    lines = faults([*differences(old, new)], corrections, breaks_of(name_of(OLD), family))
    if lines := [*lines, *crashes(new, cases_of(family) if name_of(NEW) == "next" else {})]:
        pytest.fail("\n".join(lines), pytrace=False)


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("release", "family"), BROKEN)
def test_the_known_breaks_are_found(release, family):
    """They are this judge's planted faults, and no correction may hide one."""
    corrections, breaks = (listed(release, kind, family) for kind in ("correction", "break"))
    lines = faults(unexplained(around_breaks(release, family), corrections), breaks, ())
    assert not lines, "\n".join(lines)


@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_lines_that_no_case_ran_are_reported():
    runs = [lines_run(NEW, family) for family in FAMILIES]
    assert all(runs), "a family ran no medical code, or the probes are missing"
    old, new = (unrun.sources(root_of(each)) for each in (OLD, NEW))
    text = "\n".join(unrun.report(unrun.changed_statements(old, new), runs))
    (KEPT / "not-run.txt").write_text(text + "\n")
    print(text)


RELEASED = """
def price(many):
    if many < 0:
        raise ValueError
    return many
"""
CHANGED = """
def price(many):
    if many < 0:
        raise ValueError
    if many > 9:
        return _rebate(
            many)
    return many + 1

def _rebate(many):
    "A docstring is no statement."
    return many - 1
    raise NotFound

def new_operation():
    return 0

class Cashier:
    act = staticmethod
    @act
    def price(self):
        return 0
"""


@pytest.mark.parametrize(("many", "missed"), [(1, ["price: 6", "_rebate: 12"]), (10, ["price: 8"])])
def test_only_changed_lines_that_a_release_can_reach_are_reported(tmp_path, many, missed):
    folder = tmp_path / "p2pmed" / "medical"
    folder.mkdir(parents=True)
    for name in ("bills.py", "bill_pages.py"):
        (folder / name).write_text(CHANGED)
    module = ModuleType("bills")
    probes.Loader("bills", str(folder / "bills.py")).exec_module(module)
    assert module.price(many) == {1: 2, 10: 9}[many]
    changed = unrun.changed_statements(
        {"p2pmed/medical/bills.py": RELEASED}, unrun.sources(tmp_path)
    )
    *lines, _, total = unrun.report(changed, [probes.lines_run(tmp_path)])
    assert lines == [f"NOT RUN p2pmed/medical/bills.py {each}" for each in missed]
    assert total == f"{len(missed)} of 4 changed statements were not run"


def test_kept_answers_depend_only_on_the_steps_that_a_family_uses():
    before = code_for(RELEASED, {"price"})
    assert code_for(f"{RELEASED}def other(): pass", {"price"}) == before
    assert code_for(f"{RELEASED}LIMIT = 2", {"price"}) != before
    assert code_for(CHANGED.replace("- 1", "- 2"), {"price"}) != code_for(CHANGED, {"price"})


def test_a_crash_is_a_fault_even_if_both_versions_have_it():
    crash = {"refused": "save", "code": "crash", "words": "KeyError"}
    played = {"one": [{}, crash], "two": [crash | {"code": "invalid"}], "three": []}
    assert [*crashes(played, dict.fromkeys(played, ("save", "read")))] == [
        "CRASH one: KeyError",
        "CRASH three: step 1 names something that does not exist",
    ]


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
