"""What an operation reads records for; the reader chooses its audit entries from this.

==========  ==============================================================  ====================
purpose     the answer                                                      is audited as
==========  ==============================================================  ====================
``show``    shows one patient's records                                     a person's reading
``list``    shows several patients, whom other members must not tell apart  a person's search
``decide``  shows nothing, but a refusal may (``decision_reads.py``)        upkeep, until refused
``select``  shows nothing: the records are only compared or counted         upkeep
==========  ==============================================================  ====================

What runs within ``decide`` or ``select`` stays upkeep, whatever it declares itself, and what runs
within ``list`` names no patient. A task has the purpose of the block that started it, until that
block ends. Implements ``spec/reads.md``.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any, Final, Literal, TypeAlias, TypeVar, cast, get_args

from p2pmed.functions.decision_reads import DECISION, deciding
from p2pmed.values import MutableStruct

ReadsTo: TypeAlias = Literal["show", "list", "decide", "select"]
StepReadsTo: TypeAlias = Literal["show", "list", "select"]
MethodT = TypeVar("MethodT", bound=Callable[..., Any])


class Scope(MutableStruct):
    """What the running block has declared."""

    lists: bool = False
    selects: bool = False
    undeclared: str = ""
    """A built-in operation that is running and has declared no purpose."""
    is_over: bool = False


_NOTHING: Final = Scope()
_SCOPE: Final = ContextVar("reading scope", default=_NOTHING)


def scope() -> Scope:
    """The declarations in force for the running task."""
    found = _SCOPE.get()
    return _NOTHING if found.is_over else found


class reads_to:  # noqa: N801 (a decorator)
    """Declare why a step reads records, where that differs from its operation's ``reads_to``.

    Use it as a ``with`` block, or as the decorator of a method that several operations share.
    """

    def __init__(self, purpose: StepReadsTo) -> None:
        _check(purpose, StepReadsTo)
        self._purpose = purpose

    def __enter__(self) -> None:
        self._block = _declaring(self._purpose)
        self._block.__enter__()

    def __exit__(self, *raised: Any) -> None:
        self._block.__exit__(*raised)

    def __call__(self, method: MethodT) -> MethodT:
        """``method``, with this purpose during each call."""
        return _within(method, lambda: _declaring(self._purpose))


def as_operation[MethodT: Callable[..., Any]](method: MethodT, purpose: ReadsTo | None) -> MethodT:
    """``method``, whose readings are audited for ``purpose``; without one, as shown."""
    if purpose is None:
        name = method.__qualname__ if method.__module__.startswith("p2pmed.") else ""
        return _within(method, lambda: _declaring("show", undeclared=name))
    _check(purpose, ReadsTo)
    if purpose == "decide":
        if not inspect.iscoroutinefunction(method):  # a refusal waits for its audit entries
            raise TypeError(f'{method.__qualname__} reads to "decide", so it must be async')
        method = cast("MethodT", deciding(method))
    return _within(method, lambda: _declaring(purpose))


def _check(purpose: str, choices: Any) -> None:
    if purpose not in get_args(choices):
        raise ValueError(f"reads_to takes one of {get_args(choices)}, not {purpose!r}")


@contextmanager
def _declaring(purpose: ReadsTo, undeclared: str = "") -> Iterator[None]:
    outer, selects = scope(), purpose == "select"
    own = Scope(
        lists=purpose == "list" or (purpose == "show" and outer.lists),
        selects=selects or outer.selects,
        undeclared=undeclared or outer.undeclared,
    )
    token = _SCOPE.set(own)
    decision = DECISION.set(None) if selects else None  # no refusal shows what was only compared
    try:
        yield
    finally:
        own.is_over = True
        if decision is not None:
            DECISION.reset(decision)
        _SCOPE.reset(token)


def _within[MethodT: Callable[..., Any]](
    method: MethodT, block: Callable[[], AbstractContextManager[None]]
) -> MethodT:
    @wraps(method)
    def called(*by_place: Any, **named: Any) -> Any:
        with block():
            return method(*by_place, **named)

    @wraps(method)
    async def awaited(*by_place: Any, **named: Any) -> Any:
        with block():
            return await method(*by_place, **named)

    return cast("MethodT", awaited if inspect.iscoroutinefunction(method) else called)
