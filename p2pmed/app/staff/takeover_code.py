"""The code with which a clinic's administrator gets an account on a laptop that has none left.

Whoever is signed in there cannot vouch for her: a receptionist could type any name. So she shows a
code that only administrators are told, at another laptop. It is derived from a secret in the
laptop's report, and therefore works while the two laptops are apart. The same code allows the use
of an envelope whose words a former administrator may know.
"""

from __future__ import annotations

from collections.abc import Iterable
from secrets import compare_digest
from typing import TYPE_CHECKING, Final

from p2pmed.app.staff.device_port import staff_of
from p2pmed.app.staff.security_log import SecurityEvent
from p2pmed.errors import Conflict, Denied, Invalid, NotFound
from p2pmed.functions.roles import manages
from p2pmed.functions.staff_list import Report, person_of
from p2pmed.wire.hashing import labelled_digest
from p2pmed.wire.typed_codes import encode_crockford, read_crockford

if TYPE_CHECKING:
    from p2pmed.app.staff.accounts import LocalAccounts
    from p2pmed.node.sessions import Sessions

CODE_BYTES: Final = 10
"""80 bits, so tries need no limit."""


def take_over_code(accounts: LocalAccounts, name: str, device: bytes) -> str:
    """The code for one administrator and one of the clinic's other laptops."""
    status = accounts.stored().standing(name)
    if status is None or not manages(status.roles):
        raise (NotFound if status is None else Invalid)(
            "that person is not an administrator of this clinic",
            hint="first add yourself as a staff member, under your own name",
            field="name",
        )
    if device not in accounts.colleagues() or (report := accounts.report_of(device)) is None:
        raise NotFound(
            "that is not another laptop of this clinic, or it has not connected yet",
            hint="see `p2pmed staff list`",
        )
    return encode_crockford(_code(report, name))


def check_code(sessions: Sessions, name: str, typed: str) -> str:
    """Return the administrator's name as the clinic spells it. Raises unless the code is hers."""
    accounts = staff_of(sessions).accounts
    if not accounts.lacks_administrator():
        raise Conflict(
            "this computer has an administrator",
            hint="ask the administrator to add you under Staff",
        )
    named = [e for e in accounts.administrators_elsewhere() if person_of(e) == person_of(name)]
    return _owner_of(sessions, typed, named)


def check_any_code(sessions: Sessions, typed: str) -> None:
    """Raise ``Denied`` unless an administrator of the clinic got this code for this laptop."""
    if not typed:
        raise Denied(
            "these reset words also need a code, because a former administrator may know them",
            hint="an administrator gets the code under Staff, on another computer of the clinic",
        )
    _owner_of(sessions, typed, staff_of(sessions).accounts.stored().administrators())


def _owner_of(sessions: Sessions, typed: str, administrators: Iterable[str]) -> str:
    report, code = staff_of(sessions).accounts.own_report(), read_crockford(typed)
    for each in administrators:
        if compare_digest(code, _code(report, each)):
            return each
    staff_of(sessions).note(SecurityEvent.REFUSED, "take-over code")
    raise Denied(
        "that is not this administrator's code for this computer",
        hint="the administrator gets the code under Staff, on another computer of the clinic",
    )


def _code(report: Report, name: str) -> bytes:
    return labelled_digest("take over", report.secret + person_of(name).encode())[:CODE_BYTES]
