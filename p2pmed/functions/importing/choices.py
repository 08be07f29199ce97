"""The decisions about one file. Pure.

Each has a key: ``Type`` for a column, ``Type:Withdrawal`` for one of its words, ``Date/order`` for
anything else about it. A layout is a set of answers. What a person says comes first, then a
remembered layout, then one that ships, then what the file suggests. The rest are questions.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, Literal

from p2pmed.errors import Invalid, P2pmedError
from p2pmed.functions.importing.fields import ImportFields, folded_name
from p2pmed.sentences import say
from p2pmed.values import Redacted
from p2pmed.wire.hashing import labelled_digest

LABELS: Final = {
    "yes": say("Yes"),
    "no": say("No"),
    "empty": say("Leave this cell empty"),
    "no-column": say("No column has it"),
    "excel-days": say("A spreadsheet’s days since 1900"),
    "unix-seconds": say("Seconds since 1970"),
    "unix-milliseconds": say("Milliseconds since 1970"),
    "point": "1,234.56",
    "comma": "1.234,56",
    "same-day": say("This day"),
    "next-day": say("The next day"),
    "each-line": say("Each line has this much"),
    "first-line": say("Read only the first line"),
}
"""What pages call the answers that any kind of table may have."""


class Choice(Redacted):
    """One decision about a file; ``--choose KEY=ANSWER`` makes or changes it."""

    key: str
    """Its name in ``--choose``."""
    question: str
    """What is asked, for people."""
    options: tuple[str, ...]
    """None if the answer is typed."""
    answer: str
    """Empty while it is open."""


class SkippedLine(Redacted):
    """A line of a file that is not loaded."""

    line: str
    """Its number, after the sheet's name if there is one."""
    why: str
    """Why it is not loaded."""
    text: str
    """What the line says."""


class Summary(Redacted, kw_only=True):
    """What a file comes to."""

    lines: int
    """How many lines it has."""
    into: str = ""
    """The account or the thermometer."""
    first: str = ""
    """The first day in it, if it has days."""
    last: str = ""
    """The last day in it, if it has days."""
    sums: Mapping[str, int] = {}
    """For programs; money is in minor units, temperatures in hundredths of a degree."""
    told: tuple[str, ...] = ()
    """Remarks on the file, a sentence each."""
    rows: tuple[tuple[str, ...], ...] = ()
    """The first lines, as they are understood."""


def fingerprint(*parts: object) -> str:
    """Stands for text of a file wherever that is stored: any cell may be somebody's name."""
    return labelled_digest("import", ascii(parts).encode()).hex()[:32]


def how_to_answer(key: str, options: Sequence[str]) -> str:
    """The hint of an open question. With a single option it can be pasted."""
    if len(options) > 1:
        return say('answer with --choose "{0}=…": {1}', key, ", ".join(options))
    return say('answer with --choose "{0}={1}"', key, options[0] if options else "…")


def open_question(question: str, hint: str) -> Invalid:
    """The refusal of a file about which something is undecided."""
    return Invalid(question, hint=hint, code="open-question", field="choose")


def is_open_question(error: P2pmedError) -> bool:
    """Whether a refusal waits for an answer; some questions have a code of their own."""
    return error.code == "open-question" or error.field == "choose"


class ImportChoices:
    """Collects what is decided and left out while a file is read."""

    def __init__(self, chosen: Iterable[str] = (), *, is_shown: bool = False) -> None:
        pairs = (each.rpartition("=") for each in chosen)
        self.chosen = {folded_name(key or answer): answer.strip() for key, _, answer in pairs}
        self.is_on_page = False
        """Whether a page shows the answer, which is then worded for it."""
        self.is_shown = is_shown
        """Whether a person sees a preview. If not, ``usual`` answers hold."""
        self.is_preview = False
        """Whether nothing is written. It asks the same questions as a load."""
        self.is_sample = False
        """Whether its layout is for others, and so without what holds for one source only."""
        self.defaults: Mapping[str, str] = {}
        """By field, what is proposed for all lines if it is needed and no column has it."""
        self.without: set[str] = set()
        """Fields for which no column is proposed."""
        self.layouts: Mapping[str, tuple[str, Mapping[str, str]]] = {}
        """Remembered ones by the fingerprint of their head: a name, and answers."""
        self.source = ""
        """The account, patient or thermometer: equal heads may differ in signs, unit and dates."""
        self.made: dict[str, Choice] = {}
        self.learnt: dict[str, dict[str, str]] = {}
        self.left_out: list[SkippedLine] = []
        self.top: list[tuple[str, ...]] = []
        self.labels: Mapping[str, str] = {}
        self.results: dict[str, tuple[str, ...]] = {}
        """By the words of a kind of line, what each such line comes to."""
        self.places: dict[str, tuple[str, ...]] = {}
        """Beside each of these, its line's number, lot and expiry."""
        self.absent: tuple[str, ...] = ()
        """Fields without a column; ``FIELD/all`` gives one of them a value for all lines."""
        self.decided: object = None
        """What a table's ``prepare`` hands to its operation, beside the lines."""
        self.head = self.layout = ""
        self._shipped: dict[str, str] = {}
        self._salt = ""

    def name_columns(self, columns: Iterable[str]) -> None:
        """Take columns that are given as ``FIELD=HEAD``; ``FIELD=`` is none."""
        for field, _, head in (each.partition("=") for each in columns):
            self.without.add(field.strip())
            if head.strip():
                self.chosen[folded_name(head)] = field.strip()

    def recognise(self, fields: ImportFields, head: Sequence[str]) -> None:
        """Look up the layouts for a head."""
        self.head = fingerprint(fields.kind, *map(folded_name, head))
        self.labels = {**self.labels, **LABELS, **fields.labels}
        # A patient's line may be taken for the head: guessing one cell must not confirm it.
        self._salt = fingerprint("keys", *map(folded_name, head))
        names = {folded_name(fields.parted(each)[0]) for each in head}
        found = next((e for e in fields.layouts if names >= set(map(folded_name, e.head))), None)
        self._shipped = {folded_name(key): e for key, e in found.answers.items()} if found else {}
        self.layout = found.name if found else self.layouts.get(self.head, ("",))[0]
        self.learnt.setdefault(self.head, {})

    def known(self, key: str, source: str = "") -> str:
        """What a layout answers."""
        answers = self.layouts[self.head][1] if self.head in self.layouts else {}
        own = answers.get(fingerprint(self._salt, source, folded_name(key)))
        return own or self._shipped.get(folded_name(key), "")

    def ask(
        self,
        key: str,
        question: str,
        options: Iterable[str],
        proposed: str = "",
        *,
        usual: str = "",
        holds_for: Literal["head", "source", "file"] = "head",
    ) -> str:
        """The answer; empty if it is open. Raises ``Invalid`` for one that is no option."""
        options, source = tuple(options), self.source * (holds_for == "source")
        answer = self.chosen.get(folded_name(key), "")
        if answer and options and answer not in options:
            hint = say("one of {0}", ", ".join(options))
            raise Invalid(say("{0}: no such choice", key), hint=hint, code="no-such-choice")
        if holds_for == "head" or (holds_for == "source" and not self.is_sample):
            known = next((e for e in options if e == self.known(key, source)), "")
            self.learn(
                key, answer or proposed * (len(options) == 1) or known * (not source), source
            )
            answer = answer or known
        answer = answer or proposed or ("" if self.is_shown else usual)
        self.made[folded_name(key)] = Choice(key, question, options, answer)
        return answer

    def learn(self, key: str, answer: str, source: str = "") -> None:
        """Note an answer for the layout that a confirmation stores."""
        if answer:
            self.learnt[self.head][fingerprint(self._salt, source, folded_name(key))] = answer

    def must_all_be_used(self) -> None:
        """Raise ``Invalid`` for an answer to nothing: it is probably misspelt."""
        for key in (each for each in self.chosen if each not in self.made):
            raise Invalid.of("table", "nothing is called {0}", repr(key))

    def settle(self) -> None:
        """Raise the first open question as a ``Invalid``."""
        for each in self.made.values():
            if not each.answer:
                raise open_question(each.question, how_to_answer(each.key, each.options))
