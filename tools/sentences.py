"""Sentences of ours outside the templates: errors and hints, refusals, and how acts are explained.

A sentence that names a value is spelled with numbered blanks, as ``p2pmed/app/web/catalogues.py``
looks for it.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any, TypeGuard

from p2pmed.app.web.pages.answer_terms import codes_in
from p2pmed.app.web.pages.field_labels import called, offered
from p2pmed.app.web.pages.staff_wording import LABELS
from p2pmed.cli import overview
from p2pmed.cli.table import read_names
from p2pmed.extras import OptionalExtra
from p2pmed.functions.columns import field_lines
from p2pmed.functions.roles import StaffRole
from p2pmed.functions.typed_lookups import several
from p2pmed.kinds.reasons import Rejection
from p2pmed.medical import kinds
from p2pmed.medical.countries import countries
from p2pmed.medical.fhir.display.findings import WARNED
from p2pmed.medical.patient.cards.formatters import scanned
from p2pmed.medical.supply.medicines.checks import (
    ALLERGY_QUESTION,
    ASK_OTHERS,
    DIED,
    MISSING,
    ON_THE_CARD,
)
from p2pmed.medical.supply.medicines.checks.doses import HOW_OLD, NO_TABLE, NO_WEIGHT
from p2pmed.medical.supply.medicines.checks.findings import (
    AWAITED,
    CAME_LATER,
    CLOSED,
    ERASED,
    NO_LOT,
    OTHER_STOCK_UNIT,
)
from p2pmed.medical.supply.medicines.gate import CONSIDERED
from p2pmed.medical.supply.medicines.lots.loose_lots import NO_COUNT
from p2pmed.medical.supply.medicines.order_figures import NO_UNIT
from p2pmed.medical.supply.medicines.starter import substances
from p2pmed.mesh.machines.answers import CallRefusal
from p2pmed.node.functions import functions
from p2pmed.wire.faults import PATTERNS, SAID

PACKAGE = Path(__file__).parent.parent / "p2pmed"
SAID_IN = ("app", "cli", "functions", "identity", "kinds", "medical", "mesh", "node", "replica")
"""Packages whose errors a person may read; those of others are a program's or a peer's."""
BETWEEN_PEERS = re.compile(r"replica/(attachments/|reconciliation/|transfer/|.*/mesh_founding)")
TELLING = (
    *("/doubts.py", "/supplies/donation_checks.py", "/forms/filled_form.py", "/forms/support.py"),
    *("/stockbook/movement_entry.py", "/prescriptions/sentences.py", "/medical/clinic_time.py"),
)
"""Files whose functions return sentences."""
WARNING = (
    *(f"/checks/{each.name}" for each in PACKAGE.glob("medical/supply/medicines/checks/*.py")),
    *("/lots/stock_deductions.py", "/doubts.py"),
)
"""Files whose sentences are collected as warnings, and so not as answers."""
OURS = re.compile(
    r"\b(?:[A-Z]\w*Error|Invalid\w*|NotFound|Conflict|Denied|Locked|Unavailable|Closed|FieldFault)\b"
)
ERRORS = re.compile(rf"{OURS.pattern}|\w*Fault|Question|BoxUnseen")
PROGRAMS = frozenset({"KeyError", "RuntimeError", "TypeError", "ValueError", "NotImplementedError"})
"""What people never read."""
SAYS = ("say", "say_check", "say_stop")
TOO_LONG = "expected text of at most \\1 characters"
FINDERS = {"find_by_id_prefix": 2, "find_row": 2, "find_by_digits": 1}
"""Functions that raise what they are given as a hint, and from which argument on."""


def errors() -> Iterator[str]:
    """What errors say, their hints, and the files that return sentences."""
    yield from (each.value[1] for each in OptionalExtra)
    yield from (each.value for each in StaffRole)
    yield "pip install 'p2pmed[{0}]'"
    for path, tree in _trees():
        for said in _said_in(tree, is_distinctive=path.as_posix().endswith(TELLING)):
            inside = [each for each in ast.walk(said) if _is_say(each) and each is not said]
            yield from filter(None, map(_sentence, (said, *inside)))


@cache
def _trees() -> list[tuple[Path, ast.Module]]:
    paths = [path for folder in SAID_IN for path in sorted((PACKAGE / folder).rglob("*.py"))]
    paths = [path for path in paths if not BETWEEN_PEERS.search(path.as_posix())]
    paths.append(PACKAGE / "wire/compressed_tables.py")  # it refuses a person's table
    paths += [PACKAGE / "storage/home_folders.py", PACKAGE / "storage/staff_files.py"]
    paths.remove(PACKAGE / "functions/receipts.py")  # only a program waits for a receipt
    return [(path, ast.parse(path.read_text(encoding="utf-8"))) for path in paths]


def _said_in(tree: ast.Module, *, is_distinctive: bool) -> Iterator[ast.expr]:
    """The expressions that a module raises or gives as hints; a constant stands for its name."""
    named = {
        target.id: each.value
        for each in tree.body
        if isinstance(each, ast.Assign | ast.AnnAssign) and each.value
        for target in (each.targets if isinstance(each, ast.Assign) else [each.target])
        if isinstance(target, ast.Name)
    }
    for each in ast.walk(tree):
        for said in _told(each, is_distinctive):
            for one in (said.body, said.orelse) if isinstance(said, ast.IfExp) else (said,):
                yield named.get(one.id, one) if isinstance(one, ast.Name) else one


def _has_values(said: ast.AST) -> TypeGuard[ast.expr]:
    return isinstance(said, ast.JoinedStr) or _is_say(said)


def _is_say(said: ast.AST) -> bool:
    return isinstance(said, ast.Call) and getattr(said.func, "id", "") in SAYS


def _told(each: ast.AST, is_distinctive: bool) -> Iterator[ast.expr]:
    """What a statement or a call says to people."""
    if is_distinctive and isinstance(each, ast.Return | ast.Yield) and each.value:
        is_one_of_two = isinstance(each.value, ast.IfExp)
        yield from (each.value.body, each.value.orelse) if is_one_of_two else (each.value,)
    if isinstance(each, ast.Assign) and ast.unparse(each.targets[0]) == "hint":
        yield from (
            (each.value.body, each.value.orelse)
            if isinstance(each.value, ast.IfExp)
            else (each.value,)
        )
    call = each.exc if isinstance(each, ast.Raise) else each
    if not isinstance(call, ast.Call):
        return
    name = _called(call.func)
    if name in FINDERS:
        yield from (given := call.args[FINDERS[name] :])
        for noun in given[:2]:
            if isinstance(noun, ast.Constant) and " " not in str(noun.value):
                yield ast.Constant(
                    f"{{0}} {several(noun.value)} have a number that begins with {{1}}"
                )
    if name == "error_text":
        yield from call.args
    if name == "Safeguard":
        yield from (one.value for one in call.keywords if one.arg in ("text", "renewal"))
    if _is_about_a_field(call):
        yield _behind_field(*call.args)
        yield from (one.value for one in call.keywords if one.arg == "hint")
        return
    is_raised = isinstance(each, ast.Raise) and name[:1].isupper() and name not in PROGRAMS
    if is_raised or OURS.fullmatch(name):
        yield from (*call.args[:1], *(one.value for one in call.keywords if one.arg == "hint"))


def _called(function: ast.expr) -> str:
    """The name of what is called; a choice of classes, and ``error``, stand for one of ours."""
    name = ast.unparse(function.body if isinstance(function, ast.IfExp) else function)
    return "NotFound" if name == "error" else name


def _is_about_a_field(call: Any) -> TypeGuard[ast.Call]:
    is_of = isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "of"
    return is_of and len(call.args) > 1 and bool(ERRORS.fullmatch(_called(call.func.value)))


def _behind_field(field: Any, fault: Any, *values: Any) -> ast.expr:
    """The message that ``P2pmedError.of`` makes."""
    words, *values = fault.args if _is_say(fault) else (fault, *values)
    if not isinstance(words, ast.Constant):  # it is collected where it is written
        return ast.Constant("")
    named = f"{field.value}: " if isinstance(field, ast.Constant) else ""
    whole = ast.Constant(named + words.value)
    return ast.Call(ast.Name("say"), [whole, *values], []) if values else whole


def _sentence(said: ast.expr) -> str:
    """A sentence with its blanks; empty for what has no words of ours."""
    if isinstance(said, ast.Constant):
        return said.value if isinstance(said.value, str) and " " in said.value else ""
    if isinstance(said, ast.JoinedStr):
        blanks = count()
        text = "".join(
            str(part.value) if isinstance(part, ast.Constant) else f"{{{next(blanks)}}}"
            for part in said.values
        )
    elif isinstance(said, ast.Call) and _is_say(said) and isinstance(said.args[0], ast.Constant):
        text = str(said.args[0].value)
    else:
        return ""
    own = re.sub(r"\{\d\}", "", text)
    is_ours = re.search(r"[A-Za-z]{2,}.*[A-Za-z]{2,}|^wrong ", own) and not set(own) & set("{}")
    return text if is_ours else ""


def answers() -> Iterator[str | tuple[str, str]]:
    """What answers say (``p2pmed/sentences.py``); a pair where a number decides."""
    for path in sorted(PACKAGE.rglob("*.py")):
        text = path.read_text(encoding="utf-8")
        if "from p2pmed.sentences import" not in text or path.as_posix().endswith(WARNING):
            continue
        tree = ast.parse(text)
        raised = {part for said in _said_in(tree, is_distinctive=False) for part in ast.walk(said)}
        raised |= {call.args[1] for call in ast.walk(tree) if _is_about_a_field(call)}
        for call in ast.walk(tree):
            if (
                isinstance(call, ast.Call)
                and isinstance(call.func, ast.Name)
                and call not in raised
            ):
                yield from _answered(call.func.id, call.args)


def answer_fields() -> Iterator[str]:
    """What the fields of answers are called that have no words of their own."""
    for function in functions():
        for act in function.acts():
            if act.words in (None, field_lines, scanned):
                yield from _fields(act.response())


def answer_codes() -> Iterator[str]:
    """The codes that answers declare."""
    for function in functions():
        for act in function.acts():
            codes = codes_in(act.response())
            yield from (each.replace("_", " ").replace("-", " ") for each in codes)


def _fields(schema: Any) -> Iterator[str]:
    if isinstance(schema, dict):
        for name, each in schema.get("properties", {}).items():
            yield name.replace("_", " ")
            yield from _fields(each)
        for name in ("items", "anyOf", "oneOf", "additionalProperties"):
            yield from _fields(schema.get(name))
    for each in schema if isinstance(schema, list) else ():
        yield from _fields(each)


def _answered(made_by: str, given: list[ast.expr]) -> Iterator[str | tuple[str, str]]:
    texts = [each.value for each in given if isinstance(each, ast.Constant)]
    words = [each.strip() for each in texts if isinstance(each, str)]
    if not words or not re.search(r"[A-Za-z]", re.sub(r"\{\d\}", "", words[0])):
        return
    if made_by == "say_count":
        one, several = words[0], words[1] if len(words) > 1 else f"{words[0]}s"
        yield f"{{0}} {one}", f"{{0}} {several}"
    elif made_by in (*SAYS, "join_sentences"):
        yield words[0]
    elif made_by == "say_code":
        yield words[0].replace("_", " ").replace("-", " ")


def _rules() -> Iterator[Any]:
    return (each for code in countries() for each in substances("", code).rules.values())


def effects() -> Iterator[str]:
    """What two medicines can cause."""
    return (each.effect for each in _rules() if each.effect)


def warnings() -> Iterator[str]:
    """What speaks against a medicine, a sentence at a time."""
    yield from ("CHECK FIRST", "DO NOT PRESCRIBE WITHOUT A SECOND PRESCRIBER")
    yield from (
        *(NO_TABLE, NO_WEIGHT, "the age is not known", "no recent eGFR", "its table says nothing"),
        *(
            "nobody has asked",
            "found",
            "clear",
            "unknown",
            "no rule covers this medicine, so look it up",
        ),
        *("allergies", "the same medicine twice", "interactions", "age", "dose", "pregnancy"),
        *("kidneys", "illnesses", "test results", "serotonin syndrome", "blood clots"),
        *("{0} mg a day", "at most {0} mg a day", "for {0} kg", "from week {0} on", "at {0}"),
        "allergies recorded since it was prescribed",
        "DO NOT GIVE IT",
    )
    folder = PACKAGE / "medical/supply/medicines"
    files = (*sorted(folder.glob("checks/*.py")), folder / "lots/stock_deductions.py")
    trees = (ast.parse(each.read_text("utf-8")) for each in files)
    told = [each for tree in trees for each in ast.walk(tree) if _has_values(each)]
    texts = [
        ALLERGY_QUESTION,
        ASK_OTHERS,
        CONSIDERED,
        "Weigh the child first.",
        DIED,
        ON_THE_CARD,
        WARNED,
    ]
    texts += [
        NO_LOT,
        NO_COUNT,
        NO_UNIT,
        CAME_LATER,
        OTHER_STOCK_UNIT,
        "The book has too few. Count them.",
        "DO NOT GIVE IT WITHOUT A SECOND PRESCRIBER",
        "Look at the decimal point.",
    ]
    texts += [
        "Could the patient be pregnant?",
        "Instead of it, or on top?",
        HOW_OLD,
        AWAITED,
        CLOSED,
        ERASED,
        MISSING,
    ]
    texts += filter(None, map(_sentence, told))
    texts += [each.advice for each in _rules()]
    for part in [part for text in texts for part in re.split(r"(?<=[.?]) ", text)]:
        part = re.sub(r"^\{\d\} (?=[A-Z])", "", part)  # a blank is a sentence of its own
        for number, blank in enumerate(re.findall(r"\{\d\}", part)):
            part = part.replace(blank, f"{{{number}}}")
        is_whole = part[:1] != " " and not part.endswith("mg a day")
        if is_whole and len(re.findall(r"[A-Za-z]{2,}", part)) > 1:
            yield part


def refusals() -> Iterator[str]:
    """Why the rules refuse something."""
    families = dict.fromkeys([Rejection, CallRefusal, *(kind.refusals for kind in kinds())])
    for family in families:
        yield from (reason.meaning for reason in family)


def shapes() -> Iterator[str]:
    """What is wrong with a field, behind its name."""
    for words in (*PATTERNS.values(), *(words for _, words in SAID), TOO_LONG):
        yield f"{{0}}: {words}".replace("\\1", "{1}")
        if " " in words:
            yield words.replace("\\1", "{0}")


def names() -> Iterator[str]:
    """What the fields of acts are called."""
    yield from LABELS
    for function in functions():
        for act in function.acts():
            yield from (called(act, each) for each in act.parameters)


def choices() -> Iterator[str]:
    """What can be chosen in them, and what their buttons say."""
    yield from ("Save", "Show")
    for function in functions():
        for act in function.acts():
            yield act.does
            for each in act.parameters:
                yield from (offered(each, choice) for choice in each.choices or ())


def explanations() -> Iterator[str]:
    """What commands, functions, acts and their arguments are for."""
    for function in functions():
        yield function.help
        for act in function.acts():
            yield act.help
            for parameter in act.parameters:
                yield parameter.says.help
    yield from overview.SENTENCES
    yield from (row["help"] for row in read_names().values())
