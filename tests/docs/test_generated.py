"""The committed reference pages are those of today's code."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[2] / "docs" / "_ext"))

import argument_rows
import docstrings
import generated
import result_fields
from homes import authority, care_authority, opened_at  # noqa: F401

from p2pmed.medical.public_health.trials.answers import TrialChecked
from p2pmed.node.functions import all_functions


def test_the_generated_pages_are_current():
    pages = generated.pages()
    kept = {*(generated.REFERENCE / "functions").glob("*.md")}
    kept |= {generated.REFERENCE / name for name in ("library.md", "transaction-types.md")}
    assert kept == set(pages), "run `make reference`"
    assert [path.name for path in pages if path.read_text("utf-8") != pages[path]] == []


def test_a_fields_meaning_is_its_docstring_or_that_of_its_class_or_the_usual_one():
    fields = {each.name: each for each in result_fields.fields_of(TrialChecked)}
    assert fields["good"].meaning == "Nothing is withheld, changed or added."
    assert fields["gaps"].meaning == "Each item: A form that is silent or withheld."
    assert fields["title"].meaning == "Its title."
    kinds = [
        result_fields.type_text(fields[e].hint, lambda c: c.__name__) for e in ("good", "gaps")
    ]
    assert kinds == ["boolean", "list of TrialGap"]


def test_an_argument_has_its_flag_and_those_of_python_alone_are_listed():
    acts = {act.operation: (each, act) for each in all_functions() for act in each.acts()}
    table = "".join(argument_rows.rows(*acts["visits.arrive"], lambda kind: ""))
    assert "| `patient` | position 1 | `patient: bytes` |" in table
    assert "| `signs` | `--sign` … | `signs: Sequence[str]` |" in table
    assert "| `seen` | n/a |" in "".join(argument_rows.rows(*acts["visits.save"], lambda kind: ""))


def test_every_argument_has_a_help_text():
    acts = [act for function in all_functions() for act in function.acts()]
    assert not [(act.operation, e.name) for act in acts for e in act.parameters if not e.says.help]


def test_a_description_keeps_its_summary():
    assert docstrings.description("Who waits.\n\nLists the queue.") == "Who waits. Lists the queue."
    assert docstrings.description("Bags.\n\nLists those here.") == "Bags. Lists those here."


def test_every_result_has_fields_and_every_field_a_meaning():
    acts = [act for function in all_functions() for act in function.acts()]
    assert not [e.operation for e in acts if result_fields.type_text(e.answer, str) == "object"]
    todo, seen = [each for act in acts for each in result_fields.classes_in(act.answer)], set()
    while todo:
        if (result := todo.pop()) not in seen:
            seen.add(result)
            fields = result_fields.fields_of(result)
            assert not [(result, each.name) for each in fields if not each.meaning]
            todo += (held for each in fields for held in result_fields.classes_in(each.hint))


async def test_a_typed_dictionary_has_only_keys_that_the_reference_explains(opened_at, tmp_path):  # noqa: F811
    node = await opened_at("Mu")
    written = await node.patients.receive(family="Ko", gender="male", birth_date="1970")
    bundles, file = node.service("bundles"), tmp_path / "all.bundle"
    answers = (
        await bundles.export(file),
        await bundles.take_in(file),
        bundles.have(),
        await node.service("backups").make(tmp_path / "home.backup"),
        await node.service("storage").report(),
        node.service("itself").status(),
        node.service("itself").show(written.receipt.id.hex()),
        node.attachments.status(),
        node.service("session").lock(),
    )
    for each in answers:
        assert {*each} <= {field.name for field in result_fields.fields_of(type(each))}, type(each)
