"""A day's list on a phone that leaves the clinic, and the visits that it brings back.

``phone_payloads.py`` is what travels, and how it is sealed both ways; ``answers.py`` what the acts
answer, and ``formatters.py`` how people read it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import CLINIC_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Link, Switch

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.care.phones.service import Phones

__all__ = ["FUNCTION", "Phones"]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="phone",
    help="take a list of patients on a phone for home visits, and bring the visits back",
    service="p2pmed.medical.care.phones.service:Phones",
    attribute="phones",
    local=("p2pmed.medical.care.phones.lists",),
    places=CLINIC_DEVICE_ROLES,
    context="records",
    needs=("charts", "search", "timelines", "tokens", "vaccines", "visits"),
    erase="p2pmed.medical.care.phones.lists:erase",
    pages=(
        "p2pmed.medical.care.phones.pages:add_phones",
        "p2pmed.medical.care.phones.pages:add_day",
    ),
    menu=(Link("/phones", "Phones"),),
    switch=Switch(),
)
