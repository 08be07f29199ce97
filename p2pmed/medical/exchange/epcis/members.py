"""What a member of an EPCIS document may be: addresses, moments, GS1's words, lists and objects.

Rule of this file: each of these looks at a value and the place at which it stands, and an
``EpcisFieldError`` begins with that place.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final, TypeAlias

from p2pmed.errors import InvalidTransaction
from p2pmed.medical.exchange.epcis.times import parse_epcis_time
from p2pmed.medical.exchange.epcis.vocabulary import word
from p2pmed.sentences import say

JSON_LD_CONTEXT: Final = "@context"
WORDS_TOLD: Final = 12
_URI: Final = re.compile(
    r"\A[A-Za-z][A-Za-z0-9+.-]*:(?:[A-Za-z0-9._~:/?@!$&'()*+,;=-]|%[0-9A-Fa-f]{2})*"
    r"(?:#(?:[A-Za-z0-9._~:/?@!$&'()*+,;=-]|%[0-9A-Fa-f]{2})*)?\Z"
)
_HOST: Final = re.compile(
    r"\A[^:]+://(?:[^/?#@]*@)?(?:\[[0-9A-Fa-f:.]+\]|[^/?#:@\[\]]*)(?::\d*)?(?:[/?#]|\Z)"
)
_BRACKETS: Final = re.compile(r"\A([^:]+://(?:[^/?#@\[\]]*@)?)\[[0-9A-Fa-f:.]+\]")


class EpcisFieldError(InvalidTransaction):
    """A member is not what the standard says; the message begins with its place."""


Rule: TypeAlias = Callable[[Any, str], None]
"""Raises ``EpcisFieldError`` if a value is not what may stand at a place."""


def is_uri(value: Any) -> bool:
    """Whether it is an absolute address (RFC 3986)."""
    if not isinstance(value, str):
        return False
    if "[" in value:
        value = _BRACKETS.sub(r"\1host", value)
    return bool(_URI.match(value)) and ("://" not in value[:32] or bool(_HOST.match(value)))


def uri(value: Any, at: str) -> None:
    """An absolute address."""
    if not is_uri(value):
        raise EpcisFieldError(say("{0}: not an address such as urn:... or https://...", at))


def time(value: Any, at: str) -> None:
    """A moment with its zone."""
    if not isinstance(value, str) or parse_epcis_time(value) is None:
        raise EpcisFieldError(say("{0}: not a moment such as 2026-07-22T06:45:00+02:00", at))


def text(value: Any, at: str) -> None:
    """Any text."""
    if not isinstance(value, str):
        raise EpcisFieldError(say("{0}: not a text", at))


def number(value: Any, at: str) -> None:
    """A number."""
    if isinstance(value, bool | str) or not hasattr(value, "__abs__"):
        raise EpcisFieldError(say("{0}: not a number", at))


def truth(value: Any, at: str) -> None:
    """True or false."""
    if not isinstance(value, bool):
        raise EpcisFieldError(say("{0}: neither true nor false", at))


def matching(expression: str, what: str) -> Rule:
    """A text that an expression matches; ``what`` it is, for people."""
    compiled = re.compile(expression, re.ASCII)

    def check(value: Any, at: str) -> None:
        if not isinstance(value, str) or not compiled.match(value):
            raise EpcisFieldError(say("{0}: not {1}", at, what))

    return check


def one_of(words: Collection[str], ours: re.Pattern[str] | None = None) -> Rule:
    """One of GS1's words; or an address that is none of theirs, which ``ours`` recognizes. Some
    programs spell GS1's words as XML does, which says the same.
    """

    def check(value: Any, at: str) -> None:
        if isinstance(value, str) and value in words:
            return
        if ours is not None and is_uri(value) and (not ours.match(value) or word(value) in words):
            return
        reported = ", ".join(sorted(words)[:WORDS_TOLD]) + (
            ", ..." if len(words) > WORDS_TOLD else ""
        )
        extra = "; a word of your own has a prefix" if ours else ""
        raise EpcisFieldError(
            say("{0}: none of GS1's words", at), hint=say("one of {0}{1}", reported, extra)
        )

    return check


def listed(item: Rule, *, least: int = 0, unique: bool = False) -> Rule:
    """A list of ``item``."""

    def check(value: Any, at: str) -> None:
        if not isinstance(value, list):
            raise EpcisFieldError(say("{0}: not a list", at))
        if len(value) < least:
            raise EpcisFieldError(say("{0}: it is empty", at))
        for number, each in enumerate(value):
            item(each, f"{at}[{number}]")
        if unique and len(set(map(repr, value))) < len(value):
            raise EpcisFieldError(say("{0}: one of them stands there twice", at))

    return check


def either(one: Rule, other: Rule) -> Rule:
    """A list that is ``one``, or a single value that is ``other``."""

    def check(value: Any, at: str) -> None:
        (one if isinstance(value, list) else other)(value, at)

    return check


def record(
    members: Mapping[str, Rule], needed: Collection[str] = (), *, names: str = "extended"
) -> Rule:
    """An object with these members. ``names`` are those of others that it may have: ``extended``
    with a prefix, ``any``, or ``none``.
    """

    def check(value: Any, at: str) -> None:
        if not isinstance(value, dict):
            raise EpcisFieldError(say("{0}: not an object", at or "document"))
        for name in needed:
            if name not in value:
                raise EpcisFieldError(say("{0}: it is missing", within(at, name)))
        for name, each in value.items():
            if rule := members.get(name):
                rule(each, within(at, name))
            elif names == "none" or (names == "extended" and not is_uri(name)):
                hint = "" if names == "none" else "an extension's name has a prefix: example:field"
                raise EpcisFieldError(say("{0}: no such field", within(at, name[:64])), hint=hint)

    return check


def within(at: str, name: str) -> str:
    """The place of a member."""
    return f"{at}.{name}" if at else name


def context(value: Any, at: str) -> None:
    """A context of JSON-LD: addresses, or objects that name prefixes."""
    for each in value if isinstance(value, list) else [value]:
        if not isinstance(each, dict) and not is_uri(each):
            raise EpcisFieldError(say("{0}: neither an address nor an object", at))
