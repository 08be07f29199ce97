"""Rewords an error's hint for a program: it names Python calls, and not commands."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from p2pmed.errors import P2pmedError
from p2pmed.node.functions import all_functions, bundled_attributes, operation_named
from p2pmed.request import PYTHON, way_in

_COMMAND: Final = re.compile(r"`(?:p2pmed )?([a-z][a-z-]*)(?: ([a-z][a-z-]*))?(?: [^`]*)?`")
_OWN_CALLS: Final = {
    "unlock": "await node.sessions.unlock(passphrase)",
    "status": "node.status()",
    "patient.timeline": "node.patients.timeline(...)",
    "patient.register": "node.patients.register(...)",
}
"""Commands whose work a program does by another call than the operation's method."""


@contextmanager
def python_hints() -> Iterator[None]:
    """Reword the hint of an error that leaves the block, if a program has made the call."""
    try:
        yield
    except P2pmedError as error:
        for_its_caller(error)
        raise


def for_its_caller[E: P2pmedError](error: E) -> E:
    """The same error; its hint is reworded if the running request is a program's."""
    if way_in().name == PYTHON.name and (hint := in_python(error.hint)) != error.hint:
        error.reword_hint(hint)
    return error


def in_python(hint: str) -> str:
    """A hint with each quoted command as a call. One that only an operator can run stays."""
    return _COMMAND.sub(_call_of, hint)


def _call_of(command: re.Match[str]) -> str:
    name = ".".join(filter(None, command.groups()))
    if name in _OWN_CALLS:
        return f"`{_OWN_CALLS[name]}`"
    found = command[2] and operation_named(name.replace("-", "_"), all_functions())
    if not found:
        return command[0]
    function, operation = found
    service = f"node.{function.attributes[-1]}"  # the manual uses a service's alias
    if function.attribute not in (*bundled_attributes(True), "devices", "drives", "staff"):
        service = f'node.service("{function.attribute}")'
    return f"`{service}.{operation.method}(...)`"
