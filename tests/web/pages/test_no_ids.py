"""No sentence that may reach a page calls a thing by hex digits.

Walks through the pages meet few errors and no unknown computer, so this reads the source.
"""

from __future__ import annotations

import ast
import re

import pytest

from p2pmed.app.web.pages.staff_wording import FOR_STAFF
from tests.web.pages.test_nurses_words import PACKAGE

FOLDERS = ("functions", "medical", "mesh", "node/status")
CUT_ID = re.compile(r"(?<!spell_number\()\b[\w.\[\]]+\.(?:hex\(\)\[:\w+\]|vial$)")
STORED = {
    "medical/insurance/payments/dues.py",
    "medical/patient/summaries/service.py",
    "medical/supply/medicines/service.py",
    "medical/oversight/supervision/service.py",
}
"""Their stand-ins for a name go into entries and files, which stay as they are."""
NAMED_BY_THE_PAGE = {
    "medical/oversight/discrepancies/service.py",
    "medical/patient/importing/persons.py",
    "medical/patient/importing/subjects.py",
}
"""``known_to_staff`` or ``with_patient_names`` puts words in place of their digits."""
TYPED_AGAIN = {"medical/supply/waste/service.py"}
"""Nothing else tells two bags with one seal number apart."""
FUNCTIONS = ast.FunctionDef | ast.AsyncFunctionDef


def is_id(value, names=()):
    is_named = isinstance(value, ast.Name) and value.id in names
    return is_named or bool(CUT_ID.search(ast.unparse(value)))


def names_of_ids(function):
    """The variables that hold an id's first digits, or a text made of them."""
    names = set()
    for each in ast.walk(function):
        if isinstance(each, ast.Assign | ast.NamedExpr):
            target = each.targets[0] if isinstance(each, ast.Assign) else each.target
            pairs = [(target, each.value)]
            if isinstance(target, ast.Tuple) and isinstance(each.value, ast.Tuple):
                pairs = zip(target.elts, each.value.elts, strict=False)
            names |= {ast.unparse(name) for name, value in pairs if holds_id(value, names)}
    return names


def holds_id(value, names):
    """Whether its text has an id; a sentence in it answers for itself."""
    if isinstance(value, ast.Call) and not ast.unparse(value.func).endswith(("join", "fromkeys")):
        return False
    if isinstance(value, ast.Name) or CUT_ID.fullmatch(ast.unparse(value)):
        return is_id(value, names)
    is_other = isinstance(value, ast.Compare | ast.Attribute) and "join" not in ast.unparse(value)
    return not is_other and any(holds_id(each, names) for each in ast.iter_child_nodes(value))


def ids_said_in(function):
    names = names_of_ids(function)
    for each in ast.walk(function):
        match each:
            case ast.Call(ast.Name("say" | "say_check"), [ast.Constant(english), *values]):
                shown = re.sub("`.*?`", "", FOR_STAFF.get(english, english))
                if any(f"{{{n}}}" in shown and holds_id(e, names) for n, e in enumerate(values)):
                    yield english
            case ast.BoolOp(ast.Or(), [*_, last]) | ast.IfExp(_, _, last):
                if CUT_ID.fullmatch(ast.unparse(last)):
                    yield ast.unparse(each)


def ids_said(source):
    found = (e for e in ast.walk(ast.parse(source)) if isinstance(e, FUNCTIONS))
    return [*dict.fromkeys(said for each in found for said in ids_said_in(each))]


@pytest.mark.parametrize(
    ("line", "is_found"),
    [
        ('say("bag {0}", key.hex()[:8])', True),
        ('a, b = key.hex()[:8], 1; say("bag {0}", ", ".join([a]))', True),
        ("name or key.hex()[:8]", True),
        ('a, b = key.hex()[:8], 1; say("bag {0}", b)', False),
        ('say("run `p2pmed replace {0}`", key.hex()[:8])', False),
        ('say("visit {0} was withdrawn", key.hex()[:8])', False),
        ('say("claim number {0}", spell_number(key.hex()[:8]))', False),
    ],
)
def test_the_judge_finds_digits_that_a_page_would_show(line, is_found):
    assert bool(ids_said(f"def f(): {line}")) is is_found


def test_no_sentence_and_no_stand_in_for_a_name_is_an_id():
    paths = (path for each in FOLDERS for path in (PACKAGE / each).rglob("*.py"))
    sources = {e.relative_to(PACKAGE).as_posix(): e.read_text("utf-8") for e in paths}
    cutting = {
        name: text for name, text in sources.items() if re.search(r"hex\(\)\[:|\.vial", text)
    }
    said = {name: found for name, text in cutting.items() if (found := ids_said(text))}
    excused = STORED | NAMED_BY_THE_PAGE | TYPED_AGAIN
    assert {*said} >= excused
    found = [f"{name}: {each}" for name in {*said} - excused for each in said[name]]
    assert not found, "\n".join(sorted(found))
