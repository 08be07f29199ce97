"""Tell devices that enrolled themselves by an invitation from those that a person enrolled.

Whoever holds an invitation chooses any name and place below it, so such a device's place proves
nothing. A county's invitation is the exception: it carries the county's own powers.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from p2pmed.errors import CorruptRow, DecodeError
from p2pmed.identity.credentials import issuers_in
from p2pmed.identity.roles import Role
from p2pmed.ledger.author_log import is_accounts_log
from p2pmed.mesh.membership import INVITATION, LogOpen
from p2pmed.wire import codec

if TYPE_CHECKING:
    from p2pmed.ledger.logs import AuthorLogs


def is_invited(logs: AuthorLogs, device: bytes) -> bool:
    """Whether the credential that opens a log of ``device`` came from a village's invitation."""
    author_logs = [log.key for log in logs.of_author(device)]
    for log_key in (*author_logs, *(each.log_key for each in logs.copies.openings_of(device))):
        with suppress(CorruptRow, DecodeError):
            if not is_accounts_log(log_key) and (opening := logs.opening(log_key)):
                above = issuers_in(codec.convert(opening.envelope.body, LogOpen).chain)
                if any(e.name == INVITATION and Role.COUNTY not in e.roles for e in above):
                    return True
    return False
