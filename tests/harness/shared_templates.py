"""Compiles each page's template once in a process.

The pages have an environment for each language, calendar and set of functions, and each would
compile all templates again: six seconds for all of them.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

from jinja2 import Environment
from jinja2.defaults import DEFAULT_FILTERS

_COMPILED: dict[tuple[Any, ...], Any] = {}


class SharingEnvironment(Environment):
    """Takes the code that another made of the same source, with filters of the same names."""

    def compile(self, source: Any, *more: Any, **named: Any) -> Any:
        key = (source, more, tuple(named.items()), tuple(self.filters))
        if key in _COMPILED:
            return _COMPILED[key]
        watched, called = self.overlay(), []
        watched.filters = {
            name: each if each is DEFAULT_FILTERS.get(name) else _noting(each, called)
            for name, each in self.filters.items()
        }
        code = Environment.compile(watched, source, *more, **named)
        # Jinja applies a filter to a constant while it compiles, so that code is in one language.
        if not called:
            _COMPILED[key] = code
        return code


def _noting(function: Callable[..., Any], called: list[Any]) -> Callable[..., Any]:
    @wraps(function)
    def noted(*given: Any, **named: Any) -> Any:
        called.append(function)
        return function(*given, **named)

    return noted
