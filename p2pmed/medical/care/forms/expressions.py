"""Scores and other calculations of a form, in FHIRPath.

The package ``fhirpathpy`` (2.2) does the work. It has no ``ordinal()`` and ``weight()``, by which
Structured Data Capture adds up choices; its ``sum()`` fails on answers; and its ``today()`` is the
machine's, not the clinic's: these four are ours. Its parser passes over errors, and gives 1 for
``1 2``, so each expression is checked by its grammar first. It takes a third of a second to load,
and is loaded when the first form calculates.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import date
from decimal import Decimal
from functools import cache
from typing import Any, Final

from p2pmed.errors import ConfigError

__all__ = ["calculate", "check_expression"]

SCORES: Final = ("ordinalValue", "itemWeight")
REFUSED: Final = ("matches", "replaceMatches", "now", "timeOfDay", "resolve", "memberOf", "trace")
"""Functions that hang, ask others, or tell the machine's time."""


@cache
def _parsed(expression: str) -> Any:
    from antlr4 import CommonTokenStream, InputStream
    from antlr4.error.ErrorStrategy import BailErrorStrategy
    from fhirpathpy.parser import parse
    from fhirpathpy.parser.generated.FHIRPathLexer import FHIRPathLexer
    from fhirpathpy.parser.generated.FHIRPathParser import FHIRPathParser

    try:
        found = parse(expression)  # this refuses characters that FHIRPath does not have
        strict = FHIRPathParser(CommonTokenStream(FHIRPathLexer(InputStream(expression))))
        strict._errHandler = BailErrorStrategy()
        strict.entireExpression()
    except Exception as error:  # neither package has errors of its own
        raise ConfigError(f"not FHIRPath: {expression[:200]}") from error
    return found


def check_expression(expression: str) -> None:
    """Raise ``ConfigError`` if it cannot be calculated here."""
    _parsed(expression)
    for name in REFUSED:
        if f"{name}(" in expression:
            raise ConfigError(f"{name}() is not calculated here")


def _scores(values: list[Any]) -> list[Any]:
    """What chosen codes count for."""
    return [
        Decimal(str(each["valueDecimal"]))
        for value in values
        if isinstance(value, Mapping)
        for each in value.get("extension", ())
        if each["url"].rpartition("/")[2] in SCORES
    ]


def calculate(
    expression: str, resource: Any, variables: Mapping[str, Any], today: date
) -> list[Any]:
    """The values that an expression gives for an answered form. Raises ``ConfigError``."""
    from fhirpathpy import apply_parsed_path
    from fhirpathpy.models import models

    def own(function: Callable[[list[Any]], Any]) -> Any:
        return {"fn": function, "arity": {0: []}}

    table = {
        "ordinal": own(_scores),
        "weight": own(_scores),
        "sum": own(lambda values: [sum(values)] if values else []),
        "today": own(lambda values: [today.isoformat()]),
    }
    try:
        found = apply_parsed_path(
            resource, _parsed(expression), variables, models["r4"], {"userInvocationTable": table}
        )
    except Exception as error:  # the package has no errors of its own
        raise ConfigError(f"cannot be calculated: {expression[:200]}") from error
    return list(found)
