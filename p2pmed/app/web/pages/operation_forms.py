"""A form for every act, made from what the act declares.

These are the pages of what has no page of its own: a function that is added has one at once.
Whatever people sign with key files, or write into a file of this computer, is done in a terminal.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from multidict import MultiDict

from p2pmed.aio.threads import in_thread
from p2pmed.aio.workbooks import table_file
from p2pmed.app.web.pages.field_labels import (
    PAGE_LANGUAGE,
    called,
    has_no_default_choice,
    offered,
    passed_over,
    with_labels,
)
from p2pmed.app.web.pages.outcomes import outcome
from p2pmed.app.web.pages.patient_digits import with_patient_names
from p2pmed.app.web.pages.site import SIGNED_IN, Site
from p2pmed.app.web.pages.task_search import is_about_patient, is_patient, tasks
from p2pmed.app.web.pages.uploads import Sent, sent
from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.function import DeclaredOperation, Function, Parameter
from p2pmed.functions.roles import CARE
from p2pmed.functions.saved_tables import json_or_sheet, loaded_as, read_json
from p2pmed.functions.typed_numbers import whole_number
from p2pmed.node.functions import operation_named
from p2pmed.node.node import Node
from p2pmed.node.operations import Arguments, carry_out
from p2pmed.node.roles import require_role
from p2pmed.sentences import join_sentences, say
from p2pmed.wire.saved_text import decode_text_file

CHOSEN: Final = "{} chosen"
"""The field of the patient who was picked, beside the one for typing."""


def add_operation_forms(site: Site[Node]) -> None:
    """The search for tasks at ``/acts``, and a form for each act."""

    async def listed(request: web.Request) -> web.StreamResponse:
        words = str((await request.post()).get("look", "")).strip()
        handle = request.query.get("for", "")
        found = tasks(site, request, words, handle if handle in site.handles else "")
        return site.show(request, "acts.html", look=words, tasks=found)

    async def form(request: web.Request) -> web.StreamResponse:
        function, operation = _requested_operation(site, request)
        usual: dict[str, Any] = {
            each.name: each.usual
            for each in operation.parameters
            if each.usual is not None and not has_no_default_choice(operation, each)
        }
        usual |= {
            e.name: e.says.begins(site.node.desk) for e in operation.parameters if e.says.begins
        }
        patients = (
            CHOSEN.format(each.name) for each in filter(is_about_patient, operation.parameters)
        )
        usual.update(zip(patients, request.query.getall("for", ("",)), strict=False))
        return await _form(site, request, function, operation, usual, "")

    async def done(request: web.Request) -> web.StreamResponse:
        is_ours = _requested_operation(site, request)[0].service.startswith(
            "p2pmed."
        )  # others may call open()
        async with sent(request, real_files=not is_ours) as form:
            return await _done(site, request, form)

    site.add("/acts", listed, changes=listed, does="", readers=SIGNED_IN)
    site.add("/acts/{operation}", form, changes=done, does="", readers=SIGNED_IN)


def _requested_operation(
    site: Site[Node], request: web.Request
) -> tuple[Function, DeclaredOperation]:
    among = *site.node.functions, *site.functions
    if not (found := operation_named(request.match_info["operation"], among)):
        raise web.HTTPNotFound
    site.node.services.serving(found[0])  # raises where it is not offered
    require_role(site.node.sessions, found[1].roles)
    return found


async def _form(
    site: Site[Node],
    request: web.Request,
    function: Function,
    operation: DeclaredOperation,
    given: Mapping[str, Any],
    fault: str,
    requests: Sequence[str] = (),
    *,
    is_unclear: bool = False,
) -> web.StreamResponse:
    given, patients = dict(given), {}
    for each in filter(is_patient, operation.parameters):
        chosen, typed = CHOSEN.format(each.name), given.get(each.name, "").strip()
        patients[each.name] = await site.frame.candidates(
            typed if is_unclear else "", "" if typed else given.get(chosen, "")
        )
        if typed and patients[each.name]:  # nobody is chosen for being likelier
            given |= {each.name: "", chosen: ""}
            fault = say("which of these is it?")
    if fault:
        fault = with_labels(fault, operation, site.words(request))
    return site.show(
        request,
        "act.html",
        400 if fault else 200,
        function=function,
        act=operation,
        given=given,
        fault=fault,
        asks=requests,
        kind=_kind,
        writes_words=function.context == "records" and _takes_free_text(operation),
        audience=_audience(site, given.get(CHOSEN.format("patient"), "")),
        patients=patients,
        options=partial(site.frame.options, operation),
        suggestions=partial(site.frame.suggestions, operation),
        fields=sorted(operation.parameters, key=lambda each: each.is_document and not each.needed),
        called=partial(called, operation),
        offered=offered,
        asked=has_no_default_choice,
        is_for_terminals=any(
            _kind(each) == "terminal" and (each.needed or each.says.roles is not None)
            for each in operation.parameters
        ),
    )


def _takes_free_text(operation: DeclaredOperation) -> bool:
    """Whether the form should say who will read what is typed into it."""
    if (
        operation.writes_words
        or operation.previews
        or any(e.name == "leave_open" for e in operation.parameters)
    ):
        return True
    has_words = any(each.type is str or each.says.form == "text" for each in operation.parameters)
    return operation.writes and has_words and operation.roles <= CARE


def _audience(site: Site[Node], handle: str) -> Callable[[], Any] | None:
    """Finds who reads the chosen patient's record, if one is chosen."""
    return site.frame.audience(site.handles.patient(handle)) if handle in site.handles else None


def _kind(parameter: Parameter) -> str:
    """Which field a parameter gets."""
    if parameter.choices:
        return "choices" if parameter.many else "choice"
    if parameter.type is bool:
        return "decision" if parameter.is_decision else "tick"
    match parameter.says.form:
        case "people" | "new":
            return "terminal"
        case "path":  # a browser sends files, and no folder
            return "terminal" if parameter.name == "folder" else "file"
        case "secret":
            return "secret"
    if parameter.many or parameter.says.form:
        return "lines"
    return "number" if parameter.type is int and parameter.says.find is None else "text"


async def _done(site: Site[Node], request: web.Request, form: Sent) -> web.StreamResponse:
    function, operation = _requested_operation(site, request)
    shown = [each for each in operation.parameters if _kind(each) != "terminal"]
    given: dict[str, Any] = {
        each.name: form.texts.getall(each.name, [])
        if _kind(each) == "choices"
        else "\n".join(form.texts.getall(each.name, []))
        if each.many
        else form.texts.get(each.name, "")
        for each in shown
    }
    picked = {each.name: CHOSEN.format(each.name) for each in shown if is_patient(each)}
    given |= {field: form.texts.get(field, "") for field in picked.values()}
    decoded: list[str] = []
    try:
        for each in shown:
            if each.is_document and each.name in form.files:
                given[each.name], said = await in_thread(_document, each, form.files[each.name])
                decoded += filter(None, [said])
            if f"{operation.operation}.{each.name}" in PAGE_LANGUAGE:
                given[each.name] = given[each.name] or site.language(request)
        if passed_over(operation, given):
            raise Invalid("choose one of the answers")
        values = {each.name: value_of(each, given[each.name], form.files) for each in shown}
        for name, field in picked.items():
            if given[field] and not values[name]:
                values[name] = site.handles.patient(given[field]).hex()
        pins = [each.pin for each in shown if each.says.form == "card"]
        values |= {name: form.texts.get(name, "") for name in pins}  # never shown again
        given |= {each.name: "" for each in shown if _kind(each) == "secret"}
        questions = await _asked_first(site, function, operation, values)
        if questions and form.texts.get("agreed", "") != "; ".join(
            questions
        ):  # or it was changed since
            return await _form(site, request, function, operation, given, "", questions)
        arguments = Arguments(values)  # its only paths are those of files that came along
        answer = await carry_out(function, operation, site.node, arguments, lambda progress: None)
    except P2pmedError as error:
        [fault] = await with_patient_names(site, [error.with_hint])
        return await _form(
            site, request, function, operation, given, fault, is_unclear=bool(error.patients)
        )
    result = await outcome(site, operation, answer)
    result["lines"] += decoded
    return site.show(
        request, "answer.html", function=function, act=operation, answer=answer, **result
    )


def _document(parameter: Parameter, file: Any) -> tuple[str, str]:
    """A file's text, and how a table was decoded: this form has no preview that shows it."""
    if parameter.says.form != "table" and not parameter.says.sheet:
        return decode_text_file(file.read_bytes(), file.name), ""
    table = table_file(file.read_bytes(), file.name)
    return table.text, loaded_as(table)


async def _asked_first(
    site: Site[Node], function: Function, operation: DeclaredOperation, values: Mapping[str, Any]
) -> list[str]:
    """What somebody must confirm: what another act tells of it, and whose records are deleted."""
    if operation.confirm:
        first = next(each for each in function.acts() if each.name == operation.confirm)
        known = {each.name: values[each.name] for each in first.parameters if each.name in values}
        result = await carry_out(
            function, first, site.node, Arguments(known), lambda progress: None
        )
        return first.lines(result)
    warning = [sentence for name, sentence in operation.warns if values.get(name)][:1]
    if not ((operation.deletes or warning) and values.get("patient")):
        return warning
    patient = await site.node.desk.patient(str(values["patient"]))
    people = await site.frame.people([patient])
    names = [
        join_sentences(", ", filter(None, (each.name, each.birth_date))) for each in people.values()
    ]
    return [
        *(names or [say("this computer has no access to this patient's name: {0}", patient.hex())]),
        *warning,
    ]


def value_of(parameter: Parameter, text: Any, files: MultiDict[Path]) -> Any:
    """What was typed into a field, as the act asks for it."""
    match _kind(parameter):
        case "choices":
            return text
        case "secret":
            return str(text)
        case "tick":
            return str(text or "").casefold() not in ("", "0", "false", "no", "off")
        case "decision":
            return _decided(parameter, text)
        case "file":
            paths = list(map(str, files.getall(parameter.name, [])))
            return paths if parameter.many else next(iter(paths), None)
        case "number" if text.strip():
            if (count := whole_number(text, parameter.name)) is None:
                raise Invalid(
                    say("{0}: a whole number is needed", parameter.name), code="not-a-number"
                )
            return count
        case "lines":
            return _lines_of(parameter, text)
    return text.strip() or None


def _decided(parameter: Parameter, text: str) -> bool | None:
    if text not in ("yes", "no") and (text or parameter.needed):
        raise Invalid(say("{0}: choose yes or no", parameter.name))
    return text == "yes" if text else None


def _lines_of(parameter: Parameter, text: str) -> Any:
    if parameter.many:
        return [line.strip() for line in text.splitlines() if line.strip()]
    if parameter.says.form == "json" and text.strip():
        return (json_or_sheet if parameter.says.sheet else read_json)(text, parameter.name)
    if parameter.says.form == "table" and text.strip():
        return text  # the mark of a hidden line is made of spaces
    return text.strip() or None
