"""What a transaction must come after: added to its ``refs`` as it is written.

Rule: whoever writes, in a program or by a command, gives the same references, because the type
says what it follows (``Kind.follows``) and the node looks it up. Two nodes that wrote before there
was a ledger then get the order in which things happened, and the verdicts with it.

Only what this node holds is named: a reference to what nobody has is a refusal.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from p2pmed.kinds.registry import nothing
from p2pmed.ledger.transaction import Entry, LogKey
from p2pmed.limits import REFS_MAX

if TYPE_CHECKING:
    from p2pmed.functions.desk import Desk
    from p2pmed.functions.ports import Ledger
    from p2pmed.ledger.state import Readable
    from p2pmed.wire.codec import Wire

    class _OrderingDesk(Desk, Protocol):
        def follows(self, body: Wire) -> Callable[[Any, Readable], Iterable[bytes]]: ...
        def subject_refs(self, subject: bytes, *, so_far: bool = ...) -> Sequence[bytes] | None: ...

    class _OrderingLedger(Ledger, Protocol):
        @property
        def desk(self) -> _OrderingDesk: ...


async def references(
    node: _OrderingLedger, body: Wire, patient: bytes, given: Iterable[bytes]
) -> tuple[bytes, ...]:
    """``given``, and what ``body`` follows in the state as this node sees it now, each once."""
    own = tuple(dict.fromkeys(given))
    follows = node.desk.follows(body)
    registration = node.desk.subject_refs(patient, so_far=True) if patient else ()
    if follows is nothing and registration == ():
        return own
    if follows is not nothing or registration is None:
        await node.catch_up()
        registration = node.desk.subject_refs(patient) if patient else ()
    found = dict.fromkeys(registration or ())
    if follows is not nothing:
        found |= dict.fromkeys(follows(body, node.state()))
    entries = [node.find(ref) for ref in found if ref and ref not in own]
    # Of what came only as the county's answer, this ledger can follow nothing but a registration.
    known = (entry for entry in entries if entry is not None)
    here = [e for e in known if e.id in (registration or ()) or node.desk.is_in_logs(e.id)]
    if len(own) + len(here) > REFS_MAX:
        here = _latest(here)
    return (*own, *(entry.id for entry in here[: max(0, REFS_MAX - len(own))]))


def _latest(entries: Iterable[Entry]) -> list[Entry]:
    """The last one of each log: it has the earlier ones before it anyway."""
    last: dict[LogKey, Entry] = {}
    for entry in sorted(entries, key=lambda each: each.seq):
        last[entry.log_key] = entry
    return list(last.values())
