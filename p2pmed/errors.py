"""The exception tree: one class for each category, directly below ``P2pmedError``.

Rule of this file: an exception says what was wrong, where, and (``hint``) what to do;
it never carries a key, a name or a diagnosis.

::

    P2pmedError
    ├── Invalid                  the input is wrong in itself
    │   ├── InvalidTransaction   a field of a transaction breaks its type's rule
    │   │   └── InvalidArgument  an argument of a call
    │   ├── ConfigError          a setting, a file, a form or a command line
    │   └── CommandFailed        a state machine's command raised, and changed nothing
    ├── NotFound                 what the input names is not known here
    ├── Conflict                 it does not fit what is recorded
    │   └── InUse                another process has the file
    ├── Denied                   no grant or role allows it
    ├── Locked                   the keystore is locked, or the passphrase is wrong
    ├── Unavailable              it is out of reach now; a later try may succeed
    ├── Closed                   the node has been closed
    ├── CredentialError          a statement of identity that does not hold
    ├── RemoteProtocolError      a peer's fault: drop the channel, keep the node
    │   └── DecodeError          bytes that are not the one spelling of a value
    ├── StorageError             the disk's: stop before the next send
    │   ├── DiskFull
    │   ├── OutOfReach           old rows are elsewhere, and no copy answers; the node goes on
    │   └── CorruptRow            one row is not what was written; the others are
    └── Failed                   a program's own mistake
        ├── LocalProtocolError   the caller's: it used a call in a way that cannot work
        └── InvariantError       ours; raised where safety must survive ``python -O``

A rule of a ledger that says no is none of these: it is a ``Verdict`` value. Only a wait for
``final`` or ``anchored`` turns that into a ``Conflict``.
"""

from __future__ import annotations

from collections.abc import Sequence
from errno import ENOSPC
from typing import Any, Final, Self

from p2pmed.sentences import Sentence, error_text, say

__all__ = [
    "INPUT_ERRORS",
    "REQUEST_ERRORS",
    "Closed",
    "CommandFailed",
    "ConfigError",
    "Conflict",
    "CorruptRow",
    "CredentialError",
    "DecodeError",
    "Denied",
    "DiskFull",
    "Failed",
    "InUse",
    "Invalid",
    "InvalidArgument",
    "InvalidTransaction",
    "InvariantError",
    "LocalProtocolError",
    "Locked",
    "NotFound",
    "OutOfReach",
    "P2pmedError",
    "RemoteProtocolError",
    "StorageError",
    "Unavailable",
    "class_of",
    "counted_noun",
    "from_system",
    "traceback_places",
]

PLACES: Final = 3
"""Of the code, innermost last, that a log line names."""


class P2pmedError(Exception):
    """Root of all errors that p2pmed raises on purpose.

    ``str(error)`` is one sentence for a person; ``hint`` says what to do next, or is empty.
    ``patients`` are the pseudonyms of patients that the error may refer to, for the caller to look
    up. ``sentence`` is ``str(error)`` with the template and values that it was made of (``say``),
    so that pages and commands can translate it. ``hint`` keeps its own likewise.

    Programs decide by values, which stay when the wording changes. ``category`` says what sort of
    fault it is, such as ``invalid``, ``not-found`` or ``conflict``. ``code`` names the cause, such
    as ``too-long``; it is the category where nothing finer is known. ``field`` is the argument at
    fault, or empty.
    """

    category = "failed"
    """The sort of fault, such as ``invalid`` or ``not-found``."""
    code = ""
    """The cause, such as ``too-long``; the category if nothing finer is known."""
    written: tuple[bytes, ...] = ()
    """The ids of the entries that the operation had saved before it failed; as a rule, none."""
    _for_people: tuple[str, str] | None = None
    """The hint for Python, and the one with commands of which it was made."""

    def __init__(
        self,
        message: str,
        *,
        hint: str = "",
        patients: Sequence[bytes] = (),
        code: str = "",
        field: str = "",
    ) -> None:
        super().__init__(str(message))
        self.sentence = error_text(message)
        self.hint = error_text(hint)
        self.patients = patients
        self.code = code or self.code or self.category
        self.field = field

    @classmethod
    def of(cls, field: str, fault: str, *values: object, hint: str = "", code: str = "") -> Self:
        """The error about one argument. Its message is ``field: fault``, made as ``say`` does."""
        said: Any = fault if type(fault) is Sentence else say(fault, *values)
        return cls(say(f"{field}: {said.english}", *said.values), hint=hint, code=code, field=field)

    def after_saving(self, written: tuple[bytes, ...], message: str, hint: str) -> Self:
        """Internal: this error in other words, since a part was saved. Class and code stay."""
        # A copy, since a failed disk raises one error for all; subclasses take other arguments.
        made = type(self).__new__(type(self), str(message))
        vars(made).update(vars(self))
        made.written, made.sentence, made.hint = written, error_text(message), error_text(hint)
        return made

    def values(self) -> dict[str, Any]:
        """What ``--json`` and HTTP say of it beside its words."""
        written = {"written": [each.hex() for each in self.written]} if self.written else {}
        return {"class": self.category, "code": self.code, "field": self.field, **written}

    def reword_hint(self, hint: str) -> None:
        """Internal: give a program another hint; ``command_hint`` stays."""
        self._for_people, self.hint = (hint, self.command_hint), hint

    @property
    def command_hint(self) -> str:
        """The hint as commands and pages show it; in Python, ``hint`` names calls instead."""
        is_reworded = self._for_people is not None and self._for_people[0] is self.hint
        return self._for_people[1] if self._for_people and is_reworded else self.hint

    @property
    def with_hint(self) -> str:
        """The message and the hint as one translatable text."""
        if not self.hint:
            return error_text(say("{0}.", self.sentence))
        return error_text(say("{0}. {1}", self.sentence, error_text(self.command_hint)))


class Invalid(P2pmedError):
    """The input is wrong or incomplete, whatever has been recorded so far."""

    category = "invalid"


class InvalidTransaction(Invalid):
    """A transaction breaks its type's rule; the message names the field."""


class InvalidArgument(InvalidTransaction):
    """An argument has the wrong type, or names a record of another patient."""


class ConfigError(Invalid):
    """A setting, an input file, a form or a command line is invalid."""


class NotFound(P2pmedError):
    """The input names something, such as a patient or a record, that this node does not know."""

    category = "not-found"


class Conflict(P2pmedError):
    """The input contradicts what is recorded: the thing is already done or taken, or too late."""

    category = "conflict"


class InUse(Conflict):
    """Another process has locked the file, such as a node that is still starting."""

    code = "in-use"


class Locked(P2pmedError):
    """The keystore is locked, or the passphrase does not open it."""

    category = "locked"


class Unavailable(P2pmedError):
    """The data or peer that the call needs cannot be reached yet; a later attempt may succeed."""

    category = "unavailable"


class Closed(P2pmedError):
    """The node has been closed; open it again."""

    category = "closed"


class Failed(P2pmedError):
    """The call failed because of a mistake in a program, not because of its user's input."""


class LocalProtocolError(Failed):
    """The program used the library in a way that cannot work; nothing but ``written`` was saved."""


class WrongLoop(LocalProtocolError):
    """The program's own mistake, and not its user's; a traceback shows the remedy."""

    code = "wrong-loop"

    def __str__(self) -> str:
        return ": ".join((self.sentence, self.hint))


def wrong_loop() -> LocalProtocolError:
    """The error for a call of a node from another thread or event loop."""
    return WrongLoop(
        "p2pmed was called from another thread or event loop than its own",
        hint="call it on the loop that opened it, as from an `async def` route; "
        "or use `p2pmed.NodeThread`",
    )


class CommandFailed(Invalid):
    """A state machine's command raised an exception, and so changed nothing.

    Raise it in a command to give the caller a reason and a ``code``. Of other errors only the
    class is passed on, with the code ``raised``.
    """


class Denied(P2pmedError):
    """The caller lacks the staff role for this call, or the grant and key for this record."""

    category = "denied"


class RemoteProtocolError(P2pmedError):
    """A peer broke the protocol: its channel is dropped, the node goes on."""

    category = "protocol"


class DecodeError(RemoteProtocolError):
    """Bytes are not the canonical encoding of a value of the expected type."""

    code = "unreadable"


class CredentialError(P2pmedError):
    """A credential is invalid: its signature, chain, scope, network or validity period."""

    category = "credential"


class StorageError(P2pmedError):
    """The disk failed or returned corrupt data; nothing that depends on the write was sent."""

    category = "storage"


class DiskFull(StorageError):
    """The disk is full. Earlier acknowledged writes are safe; this one was not made."""

    code = "disk-full"


class OutOfReach(StorageError):
    """A county has moved these old rows to storage that it cannot reach now.

    Newer rows can still be read.
    """

    code = "out-of-reach"

    def __init__(self) -> None:
        super().__init__(
            say("older records are in the database and the store, and neither gives them now"),
            hint=say("try again later; `p2pmed doctor` names the cause"),
        )


class CorruptRow(StorageError):
    """A row is not what was written: its checksum does not match. Others can be read."""

    def __init__(self, space: str, key: bytes) -> None:
        super().__init__(
            f"a row of {space} is corrupt: its checksum does not match",
            hint="let this computer run beside the others: entries are fetched again; else restore "
            "a backup",
        )
        self.space, self.key = space, key


class InvariantError(Failed):
    """A promise of our own does not hold; the node stops rather than guess."""


INPUT_ERRORS: Final = (Invalid, NotFound, Conflict)
"""What other input can avoid: for a handler that shows the error beside a form, or skips a line."""
REQUEST_ERRORS: Final = (*INPUT_ERRORS, Denied, Locked, Unavailable, Closed, LocalProtocolError)
"""Every way in which a sound node turns down its own caller: not damage, and not a peer's fault."""


def class_of(category: str) -> type[P2pmedError]:
    """The class of a ``category``, to raise again what another process reported."""
    ours = (each for each in P2pmedError.__subclasses__() if each.__module__ == __name__)
    return next((each for each in ours if each.category == category), Failed)


def counted_noun(count: int, noun: str, several: str = "") -> str:
    """``1 file``, ``2 files``; ``several`` is a plural that does not just add an s: ``entries``."""
    return f"{count} {noun if count == 1 else several or f'{noun}s'}"


def from_system(error: OSError) -> P2pmedError:
    """The operating system's refusal, as one sentence for whoever named the file."""
    where = f": {error.filename}" if error.filename else ""
    if error.errno == ENOSPC:
        return DiskFull(f"the disk is full{where}", hint="free some room; nothing was lost")
    message = f"{error.strerror or type(error).__name__}{where}"
    if isinstance(error, FileNotFoundError):
        return NotFound(message, code="no-such-file")
    return StorageError(message)


def traceback_places(error: BaseException, count: int = PLACES) -> str:
    """Where an error that nobody foresaw came from, without a word of what was handled: a log may
    say this, and not the error's own words, which may be a patient's.
    """
    import traceback  # a quarter of the time of `import p2pmed`

    frames = traceback.extract_tb(error.__traceback__)[-count:]
    return " > ".join(f"{frame.name}:{frame.lineno}" for frame in frames)
