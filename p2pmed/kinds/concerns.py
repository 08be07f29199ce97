"""Whom a transaction concerns: the one declaration by which a county decides who is sent it.

Without any declaration, an entry goes to:

* whoever may read its patient; under any other subject, whoever wrote under it or asked for it;
* the authors and addressees of the entries that it refers to;
* where its fields of the types in ``entry_ids.py`` say;
* if it has no subject, as far as ``EntryReach.FACILITY`` says.

Whoever gets an entry also gets what that refers to. ``spec/copies.md`` has the rules, and
``replica/county_sync/routing.py`` applies them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final

from p2pmed.exports import imported
from p2pmed.ledger.state import Readable, View
from p2pmed.values import Value
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import labelled_digest

if TYPE_CHECKING:
    from p2pmed.kinds.registry import Act
else:  # help() needs the name. An alias is evaluated on demand: that module imports this one.
    type Act[B] = imported("p2pmed.kinds.registry").Act[B]


class RecordOpening(Value):
    """That a patient's record was opened by somebody to somebody, at another place perhaps.

    Each is a place, or a key: a device's, or the ``box_id`` of one that reads. A request to
    open it has the asker as ``by``, and an empty ``to``.
    """

    patient: bytes
    by: str | bytes
    to: str | bytes
    holds: bool
    """Whether it may be read by that now."""
    may_answer: bool = False
    """Whether that reader may write about the patient. Some entries, such as a prescription, do not
    name her, so a village that gets whole logs needs that reader's."""


Opens = Callable[[Readable, bytes, int | None], Iterable[RecordOpening]]
"""From the state: what stands there of patients that begin with these bytes, and whether it holds
at a moment (``None``: nobody asks)."""
PlacePairs = Callable[[Readable, int], Iterable[tuple[str, str]]]
"""From the state: pairs of places that an entry concerns which was written after a moment."""


class EntryReach(Enum):
    """Who gets an entry besides those whom it involves."""

    FACILITY = auto()
    """A fact about its author's facility, such as a key or a list. Whoever gets anything else of
    that facility gets it; everybody does, if the author is an office such as the county."""
    INVOLVED = auto()
    """Nobody: it is a facility's daily business, such as a stock movement or a receipt."""
    LOCAL = auto()
    """It is sent to no other place, not even to its subject's followers, unless it is cited."""


class Concerns(Value, kw_only=True):
    """Declares which other facilities get the entries of a transaction type."""

    reach: EntryReach = EntryReach.FACILITY
    public_from: frozenset[str] = frozenset()
    """Roles whose entries of this type everybody gets, whatever ``reach`` says."""
    is_public: Callable[[Any], bool] | None = None
    """From the body: whether this entry is a facility's fact, whatever ``reach`` says."""
    to: Callable[[Any], str | bytes] | None = None
    """From the body: the place or device that it is addressed to, or the entry that it answers."""
    topics: Callable[[Any], Iterable[bytes]] | None = None
    """From the body: what it is about besides its subject, such as a device or another patient.
    Whoever follows one of these gets it, and its author follows them."""
    is_about_author: bool = False
    """It changes what its author may write, so it is sent before that device's later entries."""
    readers: Callable[[Any, Readable], Iterable[str | bytes]] | None = None
    """From the body and the state: places, or keys of devices or facilities, that get it and then
    follow its subject and its ``topics``."""
    needs: Callable[[Any, Readable], Iterable[bytes]] | None = None
    """From the body and the county's state: entries that go with it, though it does not refer to
    them; by id, or as the earlier ones under a ``topic_of``. Those with a subject are left out."""
    is_traced: bool = False
    """It is a step in a chain of custody: whoever wrote an earlier step gets it. The entries that
    its fields name are among its ``topics``."""
    opens: Opens | None = None
    """Where it opens a patient's record to others: how the state shows that."""
    ends: bool = False
    """It ends what was opened, or erases: whoever ever had the subject gets it."""
    erases: bool = False
    """It destroys its subject's keys: whoever has any of its entries in a whole log gets it too."""
    is_awaited: bool = False
    """A person waits for it, so it is sent before any backlog. Urgent types always are."""
    is_counted: bool = False
    """It changes a patient's record, so a village must notice if it is left out
    (``ledger/subject_numbers.py``). A released type never gains or loses this."""
    extract: Callable[[str, bytes, int, bytes, bytes], Wire] | None = None
    """If set, it goes into its author's accounts log, and the ledger's rules address it. This is
    the body in which a village before edition 12 copies it (``mesh/extracts.py``)."""
    apply_alone: Callable[[Act[Any], View, bytes], None] | None = None
    """Applies an entry of an accounts log where the rest of that log is not held. The bytes are
    what a ledger with the whole log has worked out about it."""
    links: PlacePairs | None = None
    """Where only the state shows which two places it concerns, such as a pack that is seen at one
    and held at another."""
    joint: bool = False
    """It is a step of a matter between several places, such as a dispute. From edition 10 a
    village's ledger lets it wait for the earlier steps (``mesh/postponed_steps.py``)."""
    one_way: bool = False
    """Its author needs nothing back from the place whose entry it answers."""


TOPIC_BYTES: Final = 16


def topic_of(key: bytes) -> bytes:
    """The name (16 bytes) of a topic. A subject stands for itself, so it can be one too."""
    return key if len(key) == TOPIC_BYTES else labelled_digest("topic", key)[:TOPIC_BYTES]


def inbox_topic(place: str) -> bytes:
    """The topic that only this place follows, and with it the subject of what is cited there."""
    return labelled_digest("inbox topic", place.encode())[:TOPIC_BYTES]


CONCERNS_INVOLVED: Final = Concerns(reach=EntryReach.INVOLVED)
CONCERNS_LOCAL: Final = Concerns(reach=EntryReach.LOCAL)
AWAITED: Final = Concerns(is_awaited=True)
COUNTED: Final = Concerns(is_counted=True)
ENDING: Final = Concerns(ends=True)
