"""The guard that keeps one operation from writing both under a pseudonym and in public.

Every member sees the order and the times of a log, so an entry that names nobody is that patient's
whose pseudonym stands beside it. Such an entry waits in ``desk.held_back`` instead. Every
operation and page runs in ``guarding``, and every submission passes ``check``.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import Conflict
from p2pmed.kinds.editions import is_applications
from p2pmed.medical.record.patients import PatientRegister, patient_row
from p2pmed.request import change, changed_request, current_request
from p2pmed.sentences import say
from p2pmed.wire.codec import Wire

if TYPE_CHECKING:
    from p2pmed.ledger.drafts import Draft
    from p2pmed.medical.access_context import RecordAccess

SILENT: Final = (
    *("audit.", "index.", "match.", "record.part", "attachment."),
    *("facility.", "emergency.", "name.shred", "shred.", "tables."),
    *("log.", "entry.", "mesh.", "credential.", "county.", "place.", "time.", "program."),
)
"""Types that may stand beside anything: keys, sealed indexes, upkeep, and audit entries, which must
name the patient in an emergency. Any other type without a pseudonym is public, also a new one."""


class _Written:
    """A type of each sort that an operation has written."""

    named = ""
    public = ""
    is_foreign = True
    """All public types are an application's, whose meaning is unknown here."""
    is_over = False

    def __init__(self) -> None:
        self.registered: set[bytes] = set()
        """Its new patients: an import submits their records before the registration is stored."""


@contextlib.contextmanager
def guarding() -> Iterator[None]:
    """The block is one operation, with the tasks that it starts and the blocks within it."""
    if (outer := current_request().written) and not outer.is_over:
        yield
        return
    change(written=(written := _Written()))
    try:
        yield
    finally:
        written.is_over = True


def for_all_patients() -> contextlib.AbstractContextManager[None]:
    """The block writes for every patient alike, so what stands beside it is nobody's."""
    return changed_request(written=None)


def has_named() -> bool:
    """Whether this operation has written under a pseudonym, so that public entries must wait."""
    written: _Written | None = current_request().written
    return bool(written and not written.is_over and written.named)


def check(node: RecordAccess, drafts: Sequence[Draft]) -> None:
    """Raise ``Conflict`` if ``drafts`` would tie a public entry to a pseudonym.

    An application's own types, and rules before edition 7, which cannot hide everything, only get a
    line in the security log.
    """
    written: _Written | None = current_request().written
    if written is None or written.is_over or not node.sessions._is_attended:
        return
    named, public, is_foreign = written.named, written.public, written.is_foreign
    is_known: dict[bytes, bool] = {b"": False}
    for at, draft in enumerate(drafts):
        body: Any = draft.body if isinstance(draft.body, Wire) else draft.body([bytes(32)] * at)
        kind, subject = node.desk.kind_of(body), draft.subject
        if kind.name.startswith(SILENT):
            continue
        if isinstance(body, PatientRegister):
            written.registered.add(subject)
        if subject not in is_known:
            is_known[subject] = subject in written.registered or _is_patient(node, subject)
        if is_known[subject]:
            named = kind.name
        else:
            public, is_foreign = kind.name, is_foreign and is_applications(kind)
    was_tied = written.named and written.public
    if named and public:
        what = f"{public}, {named}"
        if not is_foreign and node.desk.knows("catalogue.define", 1):
            node.sessions._device_staff.note("refused", what)
            raise Conflict(
                say(
                    "not saved, because other facilities could work out which patient this "
                    "{0} belongs to",
                    public,
                ),
                hint="do the two actions separately, and wait a while between them",
                code="ties-patient",
            )
        if not was_tied:
            node.sessions._device_staff.note("patient_tied", what)
    written.named, written.public, written.is_foreign = named, public, is_foreign


def _is_patient(node: RecordAccess, subject: bytes) -> bool:
    return bool(patient_row(node.desk.so_far, subject) or patient_row(node.state(), subject))
