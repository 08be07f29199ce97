"""Check a ``map.write``, and merge its writes into a ledger's state."""

from collections.abc import Iterator

from p2pmed.identity.credentials import place_covers
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act
from p2pmed.ledger.epochs import epoch_of
from p2pmed.ledger.state import View
from p2pmed.ledger.transaction import Entry
from p2pmed.mesh.machines.villages import COUNTY_ROLES, is_county
from p2pmed.mesh.maps import rows
from p2pmed.mesh.maps.fields import split_fields
from p2pmed.mesh.maps.key_state import KeyState, Version
from p2pmed.mesh.maps.rules import KEY_BYTES_MAX, MapWrites, Scope, first_number


def check_writes(act: Act[MapWrites], view: View) -> Rejection | None:
    """Why the transaction is refused, or ``None``."""
    body = act.body
    is_too_long = any(len(each.key.encode()) > KEY_BYTES_MAX for each in body.writes)
    if is_too_long or act.entry.envelope.subject:
        return Rejection.MALFORMED
    is_countys_map = body.owner.is_county and _is_stranger_at_county(act, view)
    return Rejection.NOT_THE_PARTY if is_countys_map else None


def apply_writes(act: Act[MapWrites], view: View) -> None:
    """Merge each write into its key's row."""
    entry, body = act.entry, act.body
    is_guest = _is_stranger_at_county(act, view)
    table = rows.table_of(body.owner, body.name, entry.log_key if is_guest else None)
    for key, written in _states_of(entry, body):
        stored = rows.read_key(view, table, key)
        rows.write_key(view, table, key, stored.merged(written) if stored else written)
    rows.note_progress(view, table, entry)
    if is_guest:
        rows.note_guest(view, body.owner, entry)
    elif _belongs_to_owner(act):  # or a write could give its mesh another village's maps
        rows.note_owner(view, entry.envelope.ledger, body.owner)


def _belongs_to_owner(act: Act[MapWrites]) -> bool:
    owner = act.body.owner
    if owner.is_county:
        return not COUNTY_ROLES.isdisjoint(act.member.roles)
    return place_covers(owner.place, act.member.place)


def _is_stranger_at_county(act: Act[MapWrites], view: View) -> bool:
    """Whether this is a county's ledger, and the author does not belong to the map's owner."""
    if _belongs_to_owner(act):
        return False
    epoch = epoch_of(view)
    return epoch is not None and is_county(view, epoch)


def _states_of(entry: Entry, body: MapWrites) -> Iterator[tuple[str, KeyState]]:
    """Each write's key, and the state that this write alone would give it."""
    writer = rows.writer_of(body.owner, entry.log_key)
    for number, write in enumerate(body.writes, start=first_number(entry.seq)):
        # An author can claim fields for any bytes; refusing that would cost every write a parse.
        has_fields = write.scope is not Scope.VALUE and bool(write.value)
        is_partial = write.scope is Scope.SOME_FIELDS and split_fields(write.value) is not None
        version = Version(writer, number, entry.envelope.wall, write.value, has_fields)
        changed = [name.decode(errors="replace") for name in write.changed] if is_partial else None
        yield write.key, KeyState.of_write(version, dict(write.seen), changed)
