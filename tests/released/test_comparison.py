"""Two versions get the same generated inputs, and answer alike (``tox -e compare``)."""

import os
from types import ModuleType

import pytest

from tests.released.comparison import probes, unrun
from tests.released.comparison.differences import (
    CORRECTIONS,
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
from tests.released.releases import LAST

OLD, NEW = os.environ.get("P2PMED_OLD") or LAST, os.environ.get("P2PMED_NEW", "")
PLANTED = {
    "a grant opens every category": (
        ("readers", "grant, without", "readers.clinic shan/tam"),
        (
            "patient/consent/service.py",
            "categories, reader = chosen_categories(categories),",
            "categories, reader = EVERY_CATEGORY,",
        ),
    ),
    "every vaccine is due": (
        ("restores", "", "vaccines.card"),
        (
            "care/vaccines/vaccination_status.py",
            "stand=stand_of(following, today)",
            "stand=Stand.DUE",
        ),
    ),
    "a medicine costs nothing": (
        ("restores", "", "bill"),
        ("insurance/cashier/visit_bill.py", "due=due, paid=paid, unpaid", "due=0, paid=0, unpaid"),
    ),
}
"""The family, the cases and the fact that must differ; and the fault's file, text and new text."""


def is_last_release(version):
    return bool(version) and commit_of(version) == commit_of(LAST)


def faults(found, corrections):
    """One line for each unexplained difference, and for each idle correction."""
    return [
        *(f"DIFFERS {each}" for each in unexplained(found, corrections)),
        *(f"UNUSED {each.why} ({each.fact})" for each in unused(found, corrections)),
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
    corrections = listed(family) if is_last_release(OLD) and not is_last_release(NEW) else []
    if lines := [*faults([*differences(old, new)], corrections), *crashes(new, cases_of(family))]:
        pytest.fail("\n".join(lines), pytrace=False)


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", PLANTED)
def test_a_fault_that_is_planted_in_the_last_release_is_found(name):
    """No listed correction may hide it."""
    (family, cases, fact), fault = PLANTED[name]
    sound, faulty = answers(LAST, family, cases), answers(LAST, family, cases, fault)
    found = unexplained(differences(sound, faulty), listed(family))
    assert fact in {each.fact for each in found}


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
    assert faults([found], [change]) == []
    for other in ({"case": "save Iron"}, {"fact": "bills"}, {"new": "1 pieces"}):
        lines = faults([found._replace(**other)], [change])
        assert [each.split()[0] for each in lines] == ["DIFFERS", "UNUSED"]


def test_each_correction_belongs_to_a_family_and_has_its_own_reason():
    reasons = sum(len({each.why for each in listed(family)}) for family in FAMILIES)
    assert reasons == CORRECTIONS.read_text("utf-8").count("\n[[")
