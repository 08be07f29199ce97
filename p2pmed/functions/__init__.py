"""Everything that an application needs to declare a function of its own.

A ``Function`` names a service and its hooks. Each method of the service that is marked with
``@act`` becomes a Python call, a command, an HTTP route and a form. Built-in functions are declared
in the same way; ``docs/library/add-a-function.md`` has a whole example.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:
    from p2pmed.functions.answers import Written
    from p2pmed.functions.desk import Desk
    from p2pmed.functions.function import Function, Says, act
    from p2pmed.functions.hooks import Erased, Link, Result, TimelineSource
    from p2pmed.functions.local import LocalTable
    from p2pmed.functions.lock_modes import TurnMode
    from p2pmed.functions.notes import NotedAnswer
    from p2pmed.functions.own_arguments import Patient
    from p2pmed.functions.purposes import reads_to
    from p2pmed.functions.views import OpenedRecord, View
    from p2pmed.sentences import say, say_check, say_stop
    from p2pmed.values import Value

__all__ = [
    "Desk",
    "Erased",
    "Function",
    "Link",
    "LocalTable",
    "NotedAnswer",
    "OpenedRecord",
    "Patient",
    "Result",
    "Says",
    "TimelineSource",
    "TurnMode",
    "Value",
    "View",
    "Written",
    "act",
    "reads_to",
    "say",
    "say_check",
    "say_stop",
]
if not TYPE_CHECKING:  # or type checkers would accept every misspelt name
    __getattr__ = lazy_exports(globals())


def __dir__() -> list[str]:
    return sorted(__all__)
