"""The parser of the command line.

Of an option that takes one value, none is dropped in silence: ``argparse`` keeps the last of
several, and in a clinic that was a second telephone number, or one of two birth dates. A mistyped
command names those that are spelled alike, and not all there are.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Final, NoReturn

if TYPE_CHECKING:
    from p2pmed.app.web.catalogues import Catalogue

CHOICES: Final = re.compile(r"invalid choice: '(.*?)'.* \(choose from (.*)\)")
CHOICES_MAX: Final = 12
"""More are no help in one line."""
OWN_PLACE: Final = "application:"
"""Before the name under which an application's argument is kept, apart from p2pmed's own."""


def sentence_translator() -> Callable[[str], str] | None:
    """What says a sentence of ours in the language of this machine; ``None`` for English."""
    words = machine_language()
    return words.told if words else None


def machine_language() -> Catalogue | None:
    """The language of this machine; ``None`` for English."""
    names = ("LC_ALL", "LC_MESSAGES", "LANG")
    code = next(filter(None, map(os.environ.get, names)), "")[:2].lower()
    if code in ("", "en", "c", "c.", "po"):
        return None
    from p2pmed.app.web.catalogues import LANGUAGES, catalogue

    return catalogue(code) if code in LANGUAGES else None


class _Once(argparse.Action):
    """Stores one value; a second, different one is an error."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: str | Sequence[Any] | None,
        option_string: str | None = None,
    ) -> None:
        before = getattr(namespace, self.dest, None)
        if option_string is not None and before not in (self.default, values):
            parser.error(f"{option_string} was given twice, and only one can be kept")
        setattr(namespace, self.dest, values)


class Parser(argparse.ArgumentParser):
    """An ``ArgumentParser`` whose options, and those of its commands, are given once."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        self._yielded: frozenset[str] = frozenset()
        super().__init__(*arguments, **named)
        self.register("action", None, _Once)
        self.register("action", "store", _Once)
        self._wants_json = False

    def yield_flags(self, flags: Iterable[str]) -> None:
        """Keep ``flags`` for an application: p2pmed's own become ``--p2pmed-NAME``."""
        self._yielded = frozenset(flags)
        if not self._yielded.isdisjoint(("-h", "--help")):
            self._optionals.conflict_handler = "resolve"

    def add_argument(self, *flags: str, **named: Any) -> argparse.Action:
        """As in ``argparse``, with the flags that were yielded."""
        if flags[0] in self._yielded and not named.get("dest", "").startswith(OWN_PLACE):
            name = flags[0].lstrip("-")
            flags, named = (f"--p2pmed-{name}",), {"dest": name.replace("-", "_")} | named
        return super().add_argument(*flags, **named)

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:
        self._wants_json = "--json" in (args or ())
        return super().parse_known_args(args, namespace)

    def format_help(self) -> str:
        """In the language of this machine."""
        result = sentence_translator()
        if result is not None:
            self.description = result(self.description or "")
            self.epilog = result(self.epilog or "")
            for group in self._action_groups:
                group.description = group.description and result(group.description)
            for each in self._actions:
                named = getattr(each, "_choices_actions", ())
                for one in (each, *named):
                    one.help = result(one.help) if one.help else one.help
        return super().format_help()

    def spelled_like(self, word: str, known: list[str]) -> list[str]:
        """What to suggest in the place of ``word``, the likeliest first."""
        from difflib import get_close_matches

        return get_close_matches(word, known)

    def error(self, message: str) -> NoReturn:
        """Say what is wrong, and end with status 2."""
        found = CHOICES.search(message)
        known = re.findall(r"[\w-]+", found[2]) if found else []
        if found and len(known) > CHOICES_MAX:
            close = " or ".join(self.spelled_like(found[1], known))
            meant = f", did you mean {close}? See" if close else "; see"
            message = f"there is no {found[1]!r}{meant} {self.prog} --help"
        from p2pmed.cli.output import harmless

        if self._wants_json:
            import json

            named = getattr(sys.exception(), "argument_name", None) or ""
            field = named.partition("/")[0].lstrip("-").replace("-", "_")
            values = {"class": "invalid", "code": "usage", "field": field}
            print(json.dumps({"ok": False, "error": message, "hint": "", **values}))
        super().error(harmless(message))
