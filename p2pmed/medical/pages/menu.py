"""The menu: four destinations beside *Find*, the tabs of each, and the tabs of a patient.

Rule: a tab is shown only if its function is switched on and the reader may open its page.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

from p2pmed.app.web.pages.frame import Tab
from p2pmed.functions.function import CLINIC_DEVICE_ROLES
from p2pmed.functions.roles import (
    ADMIN_ROLES,
    ALL_STAFF,
    BILL_ROLES,
    FRONT_DESK_ROLES,
    STOCK_ROLES,
)
from p2pmed.identity.roles import Role
from p2pmed.medical.pages.desks import desks_of, roles_of
from p2pmed.medical.pages.site_types import Site
from p2pmed.node.roles import own_roles

RECORD: Final = "/p/{handle}"
MENU: Final[Mapping[str, tuple[Tab, ...]]] = {
    "day": (
        Tab("/ward", "Hospital", "refer"),
        Tab("/today", "Today", "visits"),
        Tab("/county", "Places"),
        Tab("/refer", "Referrals", "refer"),
        Tab("/vaccines", "Vaccinations", "vaccines"),
    ),
    "storeroom": (
        Tab("/stock", "Stock", "stock", "what is in stock, what expires soon, and what to order"),
        Tab("/dispense", "Prescriptions", "prescription"),
        Tab("/sell", "Sell", "cashier", "sell medicines at the counter"),
        Tab("/cold", "Refrigerators", "cold"),
    ),
    "office": (
        Tab("/totals", "County totals", "reports"),
        Tab("/reports", "Reports", "reports"),
        Tab("/insurance", "Insurance", "scheme"),
        Tab("/cashier", "Cashier", "cashier", "take payments, give refunds, and see a day's total"),
        Tab("/prices", "Prices", "price"),
        Tab("/outbreaks", "Outbreaks", "outbreaks", "notifiable illnesses and alerts"),
    ),
    "settings": (
        Tab("/staff", "Staff", about="add a colleague, give roles, reset a forgotten PIN"),
        Tab("/security", "Security", about="who is signed in; sign-ins, refusals and changes"),
        Tab("/me", "My PIN", about="set your PIN, or change your passphrase"),
        Tab("/functions", "Functions", about="switch functions on and off"),
        Tab("/backups", "Backups", about="back up to a USB drive, or use one to exchange records"),
        Tab("/updates", "Updates", about="install a new version"),
        Tab(
            "/mesh",
            "Other computers",
            about="which computers are connected, and whether everything is saved",
        ),
    ),
    "search": (
        Tab("/register", "Register a new person", "patient", "add a new patient, and make a card"),
        Tab("/reports/register", "Outpatient register", "reports"),
        Tab("/certificate", "Check a certificate that somebody shows", "certificate"),
        Tab("/emergencies", "Emergencies", "emergency"),
        Tab(
            "/incoming",
            "Incoming",
            "import",
            "results and admissions that are not yet matched to a patient",
        ),
        Tab("/to-be-coded", "To be coded", "reports"),
        Tab("/stock/receive", "Receive a delivery", "stock"),
        Tab("/stock/count", "Count the stock", "stock"),
        Tab("/medicines", "Check a pack", "drugs"),
        Tab("/store", "Send or trace packs", "drugs"),
        Tab("/starter", "Starter set", "medicines"),
        Tab("/rules", "Clinical rules", "medicines"),
        Tab("/forms", "Forms", "forms"),
        Tab("/tables", "All tables", "tables"),
    ),
    "patient": (
        Tab(RECORD, "Record"),
        Tab(f"{RECORD}/insurance", "Insurance", "scheme"),
        Tab(f"{RECORD}/certificate", "Certificate", "certificate"),
        Tab(f"{RECORD}/file", "Add a picture or a file", "attach"),
        Tab(f"{RECORD}/form", "Fill in a form", "forms"),
        Tab(f"{RECORD}/emergency", "Emergency", "emergency"),
    ),
    "living patient": (),
    "search of a patient": (
        Tab(f"{RECORD}/visit", "Visit", "visits"),
        Tab(f"{RECORD}/give", "Give medicine", "medicines"),
        Tab(f"{RECORD}/who", "Personal details", "patient", "correct a name or ID number"),
        Tab(f"{RECORD}/allergy", "Allergies", "visits"),
        Tab(f"{RECORD}/prescribe", "Prescribe", "prescription"),
        Tab("/refer?for={handle}", "Refer", "refer"),
        Tab(f"{RECORD}/end", "Record that an illness, medicine or pregnancy has ended", "episodes"),
        Tab(f"{RECORD}/then", "The record as it was on an earlier date"),
    ),
}
"""The basic tabs by their group; ``Function.menu`` adds others. Searches are in no menu."""

UNDER: Final = dict.fromkeys(
    ("/medicines", "/shelf", "/store", "/formulary", "/supplies"), "/stock"
)
"""Pages whose address does not begin with that of their tab."""

DESTINATIONS: Final = {
    "day": FRONT_DESK_ROLES | ADMIN_ROLES,
    "storeroom": STOCK_ROLES,
    "office": BILL_ROLES,
    "settings": ALL_STAFF,
}
"""The groups of the bar, with the staff roles that work there."""
_ONLY_AT: Final = {"/totals": (Role.COUNTY,), "/reports": (*CLINIC_DEVICE_ROLES, Role.COUNTY)}
"""Other facilities are refused these pages, even if their settings offer every function."""


def tabs(site: Site, group: str, shown: Collection[str]) -> Iterator[Tab]:
    """Those of a group that the reader may open, among the functions that are ``shown``."""
    roles = set(own_roles(site.node.sessions))
    declared = [
        Tab(link.path, link.label, function.name)
        for function in site.functions
        for link in function.menu
        if group == (link.menu if link.menu in MENU else "day")
    ]
    desks = desks_of(site.node)
    applications = {each.name for each in site.node.functions}
    for tab in (*MENU[group], *declared):
        path = tab.path if tab.function in applications else site.own(tab.path)
        access = site.access.get(path.partition("?")[0])
        is_refused = access is not None and roles.isdisjoint(site.roles(access.readers))
        is_refused |= tab.path in _ONLY_AT and roles_of(site.node).isdisjoint(_ONLY_AT[tab.path])
        is_refused |= tab.path in ("/ward", "/today", "/county") and tab.path not in desks
        if not is_refused and (not tab.function or tab.function in shown):
            yield tab._replace(path=path)


def destinations(site: Site, shown: Collection[str]) -> dict[str, list[Tab]]:
    """The reader's destinations with their tabs; ``day`` begins with their first page."""
    node, desks = site.node, [*map(site.own, desks_of(site.node))]
    roles = set(own_roles(node.sessions))
    applications = {each.name for each in node.functions}
    every = {group: list(tabs(site, group, shown)) for group in DESTINATIONS}
    found = {
        group: [
            tab
            for tab in some
            if tab.path != desks[0]
            and (tab.function in applications or not roles.isdisjoint(DESTINATIONS[group]))
        ]
        for group, some in every.items()
    }
    found["day"][:0] = (tab for some in every.values() for tab in some if tab.path == desks[0])
    return {group: some for group, some in found.items() if some}
