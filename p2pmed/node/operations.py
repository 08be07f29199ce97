"""What people and other programs ask of a node: JSON in, JSON out, by name.

The command line and the local HTTP face both call these, so that a command does the same whether
the node is running (asked over its control socket) or not (opened for the one question). Each is
an act of a function (``functions/function.py``), named ``function.act``.

An operation takes the node, its arguments (plain JSON values; ids and keys in hex) and ``report``
(progress, plain JSON values), and returns a plain JSON object. It raises ``P2pmedError`` with one
clear sentence.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import nullcontext, suppress
from functools import cache, partial
from typing import Any, Final, TypeAlias

from p2pmed.errors import NotFound
from p2pmed.functions.answers import Written, notes_of, plain
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.completeness import with_completeness
from p2pmed.functions.function import DeclaredOperation, Function
from p2pmed.ledger.partly import skipping_unreachable
from p2pmed.node.functions import all_functions, no_medicine, operation_named
from p2pmed.node.node import Node
from p2pmed.node.requests import around_operation, leaves_rows, only_once
from p2pmed.node.roles import WITHOUT_ROLE, require_role, require_some_role
from p2pmed.node.writing.repeats import note_change
from p2pmed.request import COMMAND, PAGE, OpenRequest, calling, current_request, opening, way_in
from p2pmed.values import Value, replace

PLAIN_AT_ONCE: Final = 1_000

__all__ = ["Arguments", "Operation", "carry_out", "operation_of", "operations", "operations_of"]

Report: TypeAlias = Callable[[dict[str, Any]], None]
"""Takes progress: ``{"done": 3, "of": 10, "what": "files"}``."""
Operation: TypeAlias = Callable[[Node, Arguments, Report], Awaitable[dict[str, Any]]]


@cache
def operations() -> Mapping[str, Operation]:
    """Those of p2pmed's own functions, by name."""
    return {name: found for function in all_functions() for name, found in operations_of(function)}


def operation_of(node: Node, name: str) -> Operation:
    """What ``name`` means at this node. Raises ``ConfigError`` if it means nothing."""
    if found := operation_named(
        name, (*node.functions, *all_functions(medicine=node.has_medicine))
    ):
        return partial(carry_out, *found)
    if not node.has_medicine:
        raise no_medicine()
    raise NotFound(
        "no such operation", hint="the running node may be older", code="unknown-operation"
    )


def operations_of(function: Function) -> Iterator[tuple[str, Operation]]:
    """Each act of a function, by its name."""
    for operation in function.acts():
        yield operation.operation, partial(carry_out, function, operation)


def _require_rights(function: Function, operation: DeclaredOperation, node: Node) -> None:
    require_role(node.sessions, operation.roles)
    if operation.operation not in WITHOUT_ROLE:
        require_some_role(node.sessions)
    if function.name != "session" and operation.operation not in ("staff.passwd", "staff.list"):
        node.sessions._device_staff.refuse_given(node.sessions.person)


async def carry_out(
    function: Function,
    operation: DeclaredOperation,
    node: Node,
    arguments: Arguments,
    report: Report,
) -> dict[str, Any]:
    """Do one operation as it was asked; its answer as JSON values.

    It works for a page's or a token's person, or else for whoever has unlocked the terminal.
    """
    with nullcontext() if current_request().token else node.sessions._serving():
        return await _carry_out(function, operation, node, arguments, report)


async def _carry_out(
    function: Function,
    operation: DeclaredOperation,
    node: Node,
    arguments: Arguments,
    report: Report,
) -> dict[str, Any]:
    service = node.services.serving(function)
    if node.has_medicine:  # else it has no staff
        _require_rights(function, operation, node)
    is_own = any(each.name == "once_key" for each in operation.parameters)  # an application's
    once = "" if is_own else arguments.text("once_key", "", limit=255)
    # The request opens before the arguments are parsed: finding a name is a reading too.
    with (
        nullcontext() if way_in() is PAGE else opening(OpenRequest(way=COMMAND)),
        calling(is_built_in=function not in node.functions) as call,
    ):
        is_change = bool(operation.does) and not operation.writes
        call.must_flush = leaves_rows(function, operation) or (is_change and bool(once))
        async with (
            only_once(node, operation.operation, once, node.sessions._actor)
            if once
            else nullcontext(),
            around_operation(node, operation, call),
        ):
            answer = await _answer(node, operation, service, arguments, report, call.notes)
            if is_change:
                note_change(node)
    notes = call.notes
    if isinstance(answer, Written) and (seconds := arguments.number("wait_s", 0, high=86_400)):
        with suppress(TimeoutError):  # not final yet, which the answer says
            await answer.receipt.decided(timeout=seconds)
    reported = await _plain_in_parts(node, with_completeness(answer, notes))
    if "as_of" in reported:  # its own, which may be a date
        notes.pop("as_of", None)
    return reported | notes if notes else reported


async def _answer(
    node: Node,
    operation: DeclaredOperation,
    service: Any,
    arguments: Arguments,
    report: Report,
    notes: dict[str, Any],
) -> Any:
    """Parse the arguments and call the method, after asking the county about what it shows."""
    desk, county_queries = node.desk, node.desk.asking
    thing = (
        operation.thing_shown(desk, arguments)
        if desk.counties or county_queries.has_county
        else None
    )
    if thing is not None:
        await county_queries.ask(thing, force=True)
    with county_queries.reading(thing) as as_of, skipping_unreachable() as reach:
        answer = await operation.call(service, desk, arguments, report)
    if thing is not None and isinstance(answer, Value) and not hasattr(answer, "as_of"):
        notes |= notes_of(as_of)
    if reach.is_partial:
        notes |= {"record_incomplete": True, "out_of_reach": True}
    return answer


async def _plain_in_parts(node: Node, answer: Any) -> dict[str, Any]:
    """As ``plain``; other tasks run while a long list of the answer is converted."""
    long: dict[str, Any] = {}
    if isinstance(answer, Value):
        for name, own in zip(
            answer.__struct_encode_fields__, answer.__struct_fields__, strict=True
        ):
            if isinstance(items := getattr(answer, own), tuple) and len(items) > PLAIN_AT_ONCE:
                long[name] = [plain(each) async for each in node.desk.paced(items, PLAIN_AT_ONCE)]
                answer = replace(answer, **{own: ()})
    result: dict[str, Any] = {} if answer is None else plain(answer)
    return result | long if long else result
