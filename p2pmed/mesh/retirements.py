"""``roots.retire``: a stolen root key ends, and with it what a thief made of it.

Rule of this file: the statement proves itself (``identity/roots.py``), so any member may bring it,
and every ledger that orders it executes it. Members whose credentials began with the retired
root, and are not kept, are revoked; what they had revoked of others is taken back. What they
wrote stays, signed by a revoked author: people judge it. Implements
``spec/identity.md``, section 10.
"""

from __future__ import annotations

from typing import Annotated, Any, Final

import msgspec

from p2pmed.errors import CredentialError, DecodeError
from p2pmed.identity.manifest import MANIFEST_BYTES_MAX, open_manifest
from p2pmed.identity.roots import SignedRootStatement, check_retirement, voters_after
from p2pmed.kinds.declarations import transaction
from p2pmed.kinds.reasons import Rejection
from p2pmed.kinds.registry import Act, Kind
from p2pmed.kinds.traits import NotSealed
from p2pmed.ledger.state import Readable, View
from p2pmed.mesh.membership import MEMBER_TABLE, forget_revocations
from p2pmed.mesh.root_tables import RETIRED, TOPS, VOTERS, RetiredRow, VotersRow
from p2pmed.wire import cose
from p2pmed.wire.codec import Wire
from p2pmed.wire.hashing import hash_bytes


class RootsRetire(Wire):
    """``roots.retire``: what a majority of the network's roots said."""

    manifest: Annotated[bytes, msgspec.Meta(max_length=MANIFEST_BYTES_MAX)]
    """The network's signed manifest: its hash is the network's id, and names the first roots."""
    statement: SignedRootStatement


def roots_now(view: Readable, manifest: bytes) -> VotersRow:
    """The roots that may vote. Raises ``CredentialError`` or ``DecodeError`` for no manifest."""
    first = VotersRow(number=0, voters=open_manifest(manifest)[0].root_keys, pages=())
    return VOTERS.get(view) or first


def _check(act: Act[RootsRetire], view: View) -> Rejection | None:
    statement, network = act.body.statement, act.context.network
    try:
        if open_manifest(act.body.manifest)[1] != network:
            return Rejection.MALFORMED
        now = roots_now(view, act.body.manifest)
        check_retirement(statement, network=network, voters=now.voters, number=now.number)
    except CredentialError, DecodeError:
        return Rejection.ISSUER_NOT_ABOVE
    return None


@transaction("roots.retire", RootsRetire, _check, everywhere=True, traits=(NotSealed.PUBLIC,))
def _retire(act: Act[RootsRetire], view: View) -> None:
    """Refused `issuer_not_above` unless a majority of the network's roots, and at least two, signed
    it as the next retirement; `malformed` if the manifest is another network's.
    """
    says = act.body.statement.says
    now = roots_now(view, act.body.manifest)
    voters = voters_after(says, now.voters, cose.verify)
    pages = (*now.pages, hash_bytes(says.successor)) if says.successor else now.pages
    row = VotersRow(number=now.number + 1, voters=voters, pages=pages)
    VOTERS.put(view, row)
    RETIRED.put(view, RetiredRow(kept=says.kept), says.retired)
    goes_on = {*says.kept, *pages}
    ended = [
        device
        for device, top in TOPS.scan(view)
        if top.root == says.retired and top.page not in goes_on
    ]
    for device in ended:
        known = MEMBER_TABLE.get(view, device)
        if known is not None:
            MEMBER_TABLE.put(view, msgspec.structs.replace(known, revoked=True), device)
    forget_revocations(view, ended)


KINDS: Final[tuple[Kind[Any], ...]] = (_retire,)
