"""Works out once what a long record says many times, such as the diagnosis of each follow-up.

The answers are kept only for the block, so that no patient's words stay in a cache.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from typing import Any, Final

import msgspec

_ANSWERS: Final = ContextVar[dict[object, Any] | None]("answers", default=None)
_UNKNOWN: Final = object()
_encode: Final = msgspec.json.Encoder(enc_hook=lambda other: {repr(type(other)): str(other)}).encode


@contextmanager
def caching_by_resource() -> Iterator[None]:
    """Within the block, each ``cached_by_resource`` function runs once for equal arguments."""
    token = _ANSWERS.set({})
    try:
        yield
    finally:
        _ANSWERS.reset(token)


def cached_by_resource[**P, T](function: Callable[P, T]) -> Callable[P, T]:
    """For a pure function with a frozen answer. Its first argument is hashable, such as a
    catalogue; the others are parts of resources.
    """

    @wraps(function)
    def once(*given: P.args, **named: P.kwargs) -> T:
        if named or (answers := _ANSWERS.get()) is None:
            return function(*given, **named)
        try:
            key = function, given[0], given[1:] and _encode(given[1:])
        except ValueError, TypeError, RecursionError:  # such as half a surrogate pair
            return function(*given, **named)
        answer: T = answers.get(key, _UNKNOWN)
        if answer is _UNKNOWN:
            answer = answers[key] = function(*given, **named)
        return answer

    return once
