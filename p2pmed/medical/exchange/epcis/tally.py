"""Counts what a capture has moved, and why the rest stayed."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable
from typing import Final

from p2pmed.functions.typed_lookups import day_text
from p2pmed.medical.exchange.epcis.answers import MovedPacks
from p2pmed.medical.exchange.epcis.dialects import Lot
from p2pmed.medical.supply.drugs import Pack
from p2pmed.sentences import say, say_check, say_count

WITHDRAWN: Final = say("withdrawn by an error declaration")
ALREADY_BOOKED: Final = say("withdrawn, but already booked: correct the stock by hand")


class Tally:
    """Of the events about one pack, the last says why it stayed."""

    def __init__(self) -> None:
        self.moves = defaultdict[str, set[Pack]](set)
        """By the field of ``MovedPacks``."""
        self.events, self.warnings = Counter[str](), Counter[str]()
        """By reason, the events that moved nothing; and those that a person must look at."""
        self.other_lots = Counter[tuple[Lot, Lot]]()
        """Packs whose lot or expiry differs: the ledger's, and an event's."""
        self._stayed: dict[Pack, str] = {}
        """Why; empty while it is expected."""

    def note_moved(self, packs: Iterable[Pack], move: str) -> None:
        """A transaction about these packs applies."""
        for pack in packs:
            self.moves[move].add(pack)
            self._stayed.pop(pack, None)

    def note_stayed(self, packs: Iterable[Pack], why: str) -> None:
        """It holds until something else is noted of a pack."""
        self._stayed |= dict.fromkeys(packs, why)

    def note_expected(self, packs: Iterable[Pack]) -> None:
        """They are announced to this place."""
        self.note_stayed(packs, "")

    def result(self) -> MovedPacks:
        """The counts and the reasons."""
        stayed, counts = Counter(self._stayed.values()), self.moves.items()
        expected = stayed.pop("", 0)
        events = ((say_count(n, "event"), why) for why, n in (+self.events).items())
        packs = ((say_count(n, "pack"), why) for why, n in stayed.items())
        reasons = [say("not moved: {0}: {1}", *each) for each in (*packs, *events)]
        return MovedPacks(
            **{move: len(some) for move, some in counts},
            expected=expected,
            not_moved=(*self._warnings(), *reasons),
        )

    def _warnings(self) -> list[str]:
        said = [say("{0}: {1}", say_count(n, "event"), why) for why, n in self.warnings.items()]
        said += [
            say(
                "{0}: the stock has lot {1} until {2}, but the file says lot {3} until {4}",
                *(
                    say_count(n, "pack"),
                    own[0],
                    day_text(own[1]),
                    reported[0],
                    day_text(reported[1]),
                ),
            )
            for (own, reported), n in self.other_lots.items()
        ]
        return [say_check("CAREFUL: {0}", each) for each in said]
