"""Adds read auditing, and warnings about incomplete records, to each medical request."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from functools import reduce
from typing import TYPE_CHECKING, Any

from p2pmed.functions.answers import notes_of
from p2pmed.functions.as_of import AsOf
from p2pmed.functions.notes import has_field
from p2pmed.functions.roles import ALL_STAFF
from p2pmed.request import OperationCall, running_call, way_in
from p2pmed.values import replace

if TYPE_CHECKING:
    from p2pmed.functions.function import DeclaredOperation


@contextmanager
def noting(node: Any, operation: DeclaredOperation | None, call: OperationCall) -> Iterator[None]:
    """Log an API call's patient record accesses, and warn if a record may be incomplete."""
    from p2pmed.medical.patient.search.patient_lookup import naming_patient

    way, desk, opened = way_in(), node.desk, dict[bytes, None]()

    def note_opened(patient: bytes) -> None:
        if running_call() in (None, call):  # a request's operations have their own notes
            opened[patient] = None

    may_be_partial = desk.counties or desk.scope.held or desk.lacks_keys or desk.asking.has_lost
    with (
        # A program's block is no operation: each call in it is guarded by itself.
        node.reader.operation() if operation else nullcontext(),
        naming_patient()
        if operation and operation.reads and way.finds_names
        else nullcontext() as found,
        desk.watching(note_opened) if may_be_partial else nullcontext(),
    ):
        yield
    opened |= dict.fromkeys(_awaited_patients(node, operation, call) if may_be_partial else ())
    if _needs_dates(operation, opened):
        _note_completeness(node, operation, list(opened), call)
    _date_report(node, operation, call)
    _note_awaited_records(node, operation, call, has_opened=bool(opened))
    if found:
        call.notes["found"] = found


def _awaited_patients(
    node: Any, operation: DeclaredOperation | None, call: OperationCall
) -> list[bytes]:
    """The patient whom an operation reads about, if the county may know more of her.

    It may have decrypted nothing: her record has not come, or an earlier reading was kept.
    """
    if not operation or operation.changes or not (call.patient and node.sessions.unlocked):
        return []
    is_its_own = any(each.argument == "patient" for each in operation.parameters)
    return [call.patient] if is_its_own and node.timelines.is_behind(call.patient) else []


def _needs_dates(operation: DeclaredOperation | None, opened: dict[bytes, None]) -> bool:
    """Whether an operation has opened records, and not only to index them."""
    return bool(opened) and not (operation and operation.operation in ("find.index", "find.expel"))


def _date_report(node: Any, operation: DeclaredOperation | None, call: OperationCall) -> None:
    """A report has the date of the county's last news, whichever records it had to open."""
    if operation and operation.operation == "reports.show" and "as_of" not in call.notes:
        call.as_of = as_of = node.desk.asking.as_of_own()
        call.notes |= notes_of(as_of)


def _note_awaited_records(
    node: Any, operation: DeclaredOperation | None, call: OperationCall, *, has_opened: bool
) -> None:
    """A replacement's lists lack patients, and anybody whom it registers may have a record."""
    if (
        has_opened or (operation and operation.reads_to == "list")
    ) and node.desk.asking.awaits_records:
        call.notes["record_incomplete"] = True


def _note_completeness(
    node: Any, operation: DeclaredOperation | None, patients: Sequence[bytes], call: OperationCall
) -> None:
    """Note what an answer that read these patients may lack, and of which date it is.

    A list that all staff may see only names people. It does not rest on their records at other
    places, so it is as new as the county's last news.
    """
    answer, timelines = operation and operation.answer, node.timelines
    is_one = {*patients} <= {patients[0], *node.linking.person(patients[0])}
    # Going through the names of everybody on a list would take long.
    awaited = [*filter(timelines.is_awaited if is_one else timelines.is_behind, patients)]
    as_of, county_queries = None, node.desk.asking
    if (
        awaited
        and county_queries.has_county
        and operation
        and operation.reads_to == "list"
        and operation.roles == ALL_STAFF
    ):
        awaited, as_of = [], _as_of_list(node, awaited)
    if as_of is None and (dated := patients[:1] if is_one else awaited):
        as_of = reduce(AsOf.with_other, map(timelines.as_of, dated))
    if as_of and "as_of" not in call.notes and not has_field(answer, "as_of"):
        call.notes |= notes_of(as_of)
        call.as_of = as_of
    if not has_field(answer, "awaited") and (awaited or any(map(timelines.keyless, patients))):
        call.notes["record_incomplete"] = True


def _as_of_list(node: Any, awaited: Sequence[bytes]) -> AsOf:
    """The county's last news. A loss at this place may have taken registrations, so it is named."""
    own = node.desk.scope.own_place
    gaps = dict.fromkeys(gap for each in awaited for gap in node.timelines.as_of(each).gaps)
    dated: AsOf = node.desk.asking.as_of_own()
    return replace(dated, gaps=tuple(each for each in gaps if each.place == own))
