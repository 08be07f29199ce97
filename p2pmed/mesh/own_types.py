"""Run the rules of an application's transaction type, so that a bug refuses one transaction.

An error that follows from the transaction and the state strikes every node alike, and is the
verdict ``malformed``. Any other, such as a missing import, may strike one node alone. It is raised,
and the transaction waits for mended code (``spec/block.md``, 4.9).
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Container
from enum import Enum
from traceback import walk_tb
from types import ModuleType
from typing import Any, Final

from p2pmed.errors import InvalidTransaction
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Checked, Kind, Refusal
from p2pmed.kinds.tables import UnfitRowError
from p2pmed.ledger.state import Layer, View
from p2pmed.ledger.verdict_replay import Replay

REFUSING_ERRORS: Final = (ArithmeticError, LookupError, TypeError, ValueError)
OWN_ERRORS: Final = (
    *REFUSING_ERRORS,
    AttributeError,
    StopIteration,
    InvalidTransaction,
    UnfitRowError,
)
FAILURES_MAX: Final = 256
_failures: Final = OrderedDict[bytes, str]()
"""By transaction, for its receipt. No verdict depends on it, so a process's nodes may share it."""


def is_own_type(kind: Kind[Any]) -> bool:
    """Whether an application wrote the type's rules. A state machine guards its own commands."""
    return is_applications(kind) and "machine" not in vars(kind.body)


def failure_of(transaction: bytes) -> str:
    """The error that a transaction's rules raised in this process, and its line; or empty."""
    return _failures.get(transaction, "")


def execute_own(kind: Kind[Any], act: Act[Any], view: View) -> Checked:
    """Check and apply a transaction; if it is refused, its ``apply`` has written nothing."""
    replay = act.context.replay or Replay()
    if act.entry.id in replay.failed:
        replay.refused.add(act.entry.id)
        return Rejection.MALFORMED
    layer = Layer(view)
    try:
        if (refusal := kind.check(act, view)) is None:
            kind.apply(act, layer)
        elif not isinstance(refusal, Refusal | Enum) and refusal not in {*Rejection}:
            raise TypeError  # a check has returned ``False``, or a text of its own
        writes = _checked(layer)
    except Exception as error:
        if not _strikes_all(error):
            error.add_note(f"The rules of {kind.name} raised this. Mend them, and start again.")
            raise
        _note(kind, act.entry.id, error)
        replay.refused.add(act.entry.id)
        return Rejection.MALFORMED
    replay.ran[act.entry.id] = kind.name
    _write(view, writes, layer.added)
    return refusal


def _strikes_all(error: Exception) -> bool:
    if isinstance(error, AttributeError):  # of a missing row, but not of another library version
        return not isinstance(error.obj, ModuleType)
    return isinstance(error, OWN_ERRORS)


def _note(kind: Kind[Any], transaction: bytes, error: Exception) -> None:
    """Keep the error's class and place. Its message may hold a patient's data."""
    text = f"{kind.name} raised {type(error).__name__}"
    for frame, line in reversed([*walk_tb(error.__traceback__)]):
        module = frame.f_globals.get("__name__", "")
        if module.partition(".")[0] != "p2pmed":
            text += f" in {module}.{frame.f_code.co_name}, line {line}"
            break
    else:
        text += ": rows must be bytes, and a check must return a reason or None"
    _failures[transaction] = text
    if len(_failures) > FAILURES_MAX:
        _failures.popitem(last=False)


def _checked(layer: Layer) -> dict[bytes, bytes | None]:
    """Raises ``TypeError`` for a row that is not bytes, on which the ledger would fail later."""
    return {_as_bytes(key): e if e is None else _as_bytes(e) for key, e in layer.writes.items()}


def _write(view: View, writes: dict[bytes, bytes | None], added: Container[bytes]) -> None:
    for key, value in writes.items():
        if value is None:
            view.delete(key)
        elif key in added:
            view.add(key, value)
        else:
            view.put(key, value)


def _as_bytes(given: bytes) -> bytes:
    return given if isinstance(given, bytes) else bytes(memoryview(given))
