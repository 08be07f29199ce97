"""The one rule for PINs and passphrases that people choose, after NIST SP 800-63B, 5.1.1.

A secret has a least length, and is no leaked password, repetition, sequence or word of its context.
Nothing else is asked of it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from p2pmed.errors import Invalid
from p2pmed.sentences import say
from p2pmed.wire.text import digits

PIN_CHARS: Final = 6
PASSPHRASE_CHARS: Final = 8
CONTEXT: Final = (
    *("p2pmed", "clinic", "hospital", "pharmacy", "county", "patient", "passphrase"),
    *("keeper", "envelope", "nurse", "doctor", "reception", "administrator"),
)
"""Words that a guesser tries first; a caller adds the person's and the facility's names."""
_GUESSES: Final = {True: 5_000, False: 1_000_000}
"""The fewest that zxcvbn may estimate, for a PIN and for a passphrase."""
_BY_HAND: Final = 100_000
"""Fewer guesses find a passphrase in the list of leaked passwords, or a plain variant of one."""
_WORDS_ENOUGH, _WORD_CHARS = 4, 3
"""So many different words of this length need more guesses than the rule asks for."""
_JUDGED_CHARS: Final = 64
_TRIMMINGS: Final = 8
"""So many digits and signs do not save a common word: people add years, dates and "!"."""
_DAY, _MONTH, _YEAR = r"(0[1-9]|[12]\d|3[01])", r"(0[1-9]|1[0-2])", r"(19[2-9]\d|20[0-4]\d)"
_DATE: Final = re.compile(
    rf"{_YEAR}\d{{2,4}}|\d{{2,4}}{_YEAR}|({_DAY}{_MONTH}|{_MONTH}{_DAY})\d\d|\d\d{_MONTH}{_DAY}"
)
_SAYINGS: Final = re.compile(
    r"(?:520|521|1314|3344|7758|168|518|147|258|369|159|357|(\d)\1{2,3}|66|88|99|8){1,4}"
)
"""PINs made of numbers that sound like a Chinese saying, of lucky runs and of a keypad's lines.
zxcvbn's lists are English. The choice is model-made."""
_PINYIN: Final = ("woaini", "woaini1314", "woaini520", "5201314", "1314520", "mima", "weishengshi")


def check_chosen_secret(
    secret: str, *, is_pin: bool = False, names: Iterable[str] = (), field: str = "words"
) -> None:
    """Raise ``Invalid`` for a new secret that breaks the rule; ``field`` is its argument."""
    if fault := weakness(secret, is_pin=is_pin, names=names):
        hint = say("six random words are easy to remember and hard to guess")
        if is_pin:
            hint = say("choose six digits or more, without a pattern")
        raise Invalid(fault, hint=hint, code="weak-secret", field=field)


def weakness(secret: str, *, is_pin: bool = False, names: Iterable[str] = ()) -> str:
    """Why a secret breaks the rule; empty if it does not."""
    if is_pin and len(secret) < PIN_CHARS:
        return say("a PIN must have at least {0} characters", PIN_CHARS)
    if not is_pin and len(secret) < PASSPHRASE_CHARS:
        return say("a passphrase must have at least {0} characters", PASSPHRASE_CHARS)
    # Enough words pass without loading the word lists, which would slow each first start.
    if not _has_enough_words(secret) and _is_guessed(secret, is_pin, names):
        return say("this is too easy to guess")
    return ""


def _has_enough_words(secret: str) -> bool:
    return len({word for word in secret.split() if len(word) >= _WORD_CHARS}) >= _WORDS_ENOUGH


def _is_guessed(secret: str, is_pin: bool, names: Iterable[str]) -> bool:
    words = [word for name in names for word in (name, "".join(name.split()), *name.split())]
    context = (*CONTEXT, *_PINYIN, *words)
    return (
        _guesses(secret, context) < _GUESSES[is_pin]
        or (is_pin and _is_common_number(secret))
        or any(_guesses(stem, context) < _BY_HAND for stem in (() if is_pin else _stems(secret)))
    )


def is_weak(secret: str, is_pin: bool, name: str) -> bool:
    """Whether a secret in use breaks the rule. A long one passes without loading the word lists."""
    is_long = len(secret) >= 20 and len(set(secret)) >= 8
    return not is_long and bool(weakness(secret, is_pin=is_pin, names=(name,)))


def _is_common_number(pin: str) -> bool:
    number = digits(pin)
    return len(number) == len(pin) and bool(_DATE.fullmatch(number) or _SAYINGS.fullmatch(number))


def _stems(secret: str) -> list[str]:
    """The secret without the digits and signs at its ends, and without all of them."""
    found = re.sub(r"^[\W\d_]+|[\W\d_]+$", "", secret), re.sub(r"[\W\d_]", "", secret)
    extra = sum(not each.isspace() for each in secret) - _TRIMMINGS
    return [each for each in dict.fromkeys(found) if max(1, extra) <= len(each) < len(secret)]


def _guesses(secret: str, context: Iterable[str]) -> float:
    from zxcvbn import zxcvbn

    plain = digits(secret) if len(digits(secret)) == len(secret) else secret  # of any script
    return float(zxcvbn(plain[:_JUDGED_CHARS], user_inputs=list(context))["guesses"])
