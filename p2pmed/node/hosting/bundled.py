"""Loads the parts of the applications that ship with p2pmed, which ``_bundle.py`` names."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache, partial
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, Final

from p2pmed.exports import BUNDLED
from p2pmed.functions.function import Function
from p2pmed.functions.hooks import load
from p2pmed.identity.roles import Role

if TYPE_CHECKING:
    from p2pmed.ledger.state import Readable
    from p2pmed.node.staff_accounts import StaffAccounts

MEDICAL: Final = BUNDLED["medical"]
MEDICINE: Final = f"{MEDICAL}.application:Medicine"
LOADED_WORKS: Final = f"{MEDICAL}.runtime.backup_works"
"""The module that packs a clinic's forms and pathways into a backup."""
LIBRARY: Final = f"{MEDICAL}.runtime.library:open_library"
FACILITY_READERS: Final = f"{MEDICAL}.record.access.case_texts:readers_at"
FACILITY_KEYS: Final = f"{MEDICAL}.record.access.case_texts:facility_parties"
"""These three need no patients, so ``Desk`` offers them on a node without medicine too."""
RECORDS: Final = f"{MEDICAL}.context:Records"
"""The protocol of ``Function(context="records")``."""
COUNTY: Final = f"{BUNDLED['county']}.application:County"
COPIES: Final = f"{BUNDLED['county']}.application:copies_of"

# The clinic's program. The library loads each part when it is first needed.
APP: Final = BUNDLED["app"]
ACCESS_FINDINGS: Final = f"{APP}.staff.findings:access_findings"
METRICS: Final = f"{APP}.health.metrics:metrics"
MUST_ALLOW_ADOPTION: Final = f"{APP}.provisioning.system_service:must_allow_adoption"
PLACES: Final = f"{APP}.health.observations:places_of"
PROVER: Final = f"{APP}.verify.proofs.prover:Prover"
RELEASE_EARLY: Final = f"{APP}.drives.early_entries:release"
REPORT_HEALTH: Final = f"{APP}.health.reports:report_health"
SECOND_COPY_FINDINGS: Final = f"{APP}.health.second_copy:second_copy_findings"
SERVE_METRICS: Final = f"{APP}.web.metrics:serve_metrics"
SHARE_STAFF: Final = f"{APP}.staff.county_staff:sharing_staff"
SPARE_KEYS: Final = f"{APP}.staff.county_staff:SpareKeys"

_own = partial(Function, context="machine")

ACCESS_FUNCTIONS: Final = (
    _own(
        name="token",
        help="let programs use this node over HTTP",
        service=f"{APP}.staff.tokens:Tokens",
        attribute="tokens",
        needs=("functions",),
        erase="p2pmed.node.writing.repeats:erase",
    ),
    _own(
        name="pages",
        help="let phones and tablets use the clinic's pages, encrypted",
        service=f"{APP}.web.shared_pages:Pages",
        attribute="pages",
        local=("p2pmed.node.functions",),
    ),
)
SERVED_FUNCTIONS: Final = (
    _own(
        name="drives",
        help="daily backups, and exchange of records, on USB drives",
        service=f"{APP}.backup.daily_backup:Drives",
        attribute="drives",
        local=(f"{APP}.drives.early_entries", f"{APP}.drives.notes"),
        needs=("attachments",),
        tasks=("p2pmed.node.home.drive_watch:keep",),
    ),
    _own(
        name="kits",
        help="prepare a county's villages from a spreadsheet",
        service=f"{APP}.provisioning.kits.service:Kits",
        attribute="kits",
        places=(Role.COUNTY,),
        local=(f"{APP}.provisioning.kits.register",),
    ),
    _own(
        name="clock",
        help="confirm today's date after this computer's clock has jumped",
        service=f"{APP}.admin.clocks:Clocks",
        attribute="clock",
    ),
    _own(
        name="evidence",
        help="proofs that somebody broke the protocol",
        service=f"{APP}.verify.proofs.evidence:Evidence",
        attribute="evidence",
    ),
    _own(
        name="update",
        help="new versions of p2pmed: offer, list, install, roll back",
        service=f"{APP}.updates.service:Updates",
        attribute="updates",
        needs=("attachments",),
    ),
    _own(
        name="general",
        help="what the node does, and any transaction",
        service=f"{APP}.admin.node_commands:Itself",
        attribute="itself",
        needs=("devices",),
    ),
    _own(
        name="general",
        help="the network's devices",
        service=f"{APP}.admin.devices:Devices",
        attribute="devices",
    ),
    _own(
        name="general",
        help="other nodes",
        service=f"{APP}.admin.peer_commands:Nearby",
        attribute="nearby",
    ),
    _own(
        name="rows",
        help="rows of an application's own types",
        service=f"{APP}.admin.node_commands:Rows",
        attribute="rows",
    ),
    _own(
        name="storage",
        help="room on the disk",
        service=f"{APP}.admin.disk_space:Storage",
        attribute="storage",
        needs=("attachments",),
    ),
)
HOME_FUNCTIONS: Final = (
    _own(
        name="network",
        help="create a network and issue credentials",
        service=f"{APP}.admin.roots:Roots",
        attribute="roots",
    ),
    _own(
        name="laptops",
        help="enrol laptops over the LAN, by short codes",
        service=f"{APP}.provisioning.laptops.service:Laptops",
        attribute="laptops",
        tasks=("keep",),
    ),
    _own(
        name="session",
        help="who is at the device",
        service=f"{APP}.staff.service:Session",
        attribute="session",
    ),
    _own(
        name="staff",
        help="who may unlock a device",
        service=f"{APP}.staff.service:Staff",
        attribute="staff",
        local=(f"{APP}.staff.accounts",),
        needs=("tokens",),
    ),
    _own(
        name="security",
        help="the security log, and who is signed in",
        service=f"{APP}.staff.security:Security",
        attribute="security",
        hears=("heard",),
    ),
    _own(
        name="bundle",
        help="transfer records by USB drive",
        service=f"{APP}.drives.service:Bundles",
        attribute="bundles",
    ),
    _own(
        name="backup",
        help="copies of the home",
        service=f"{APP}.admin.disk_space:Backups",
        attribute="backups",
    ),
    _own(
        name="updating",
        help="steps of an update",
        service=f"{APP}.updates.node_steps:Updating",
        attribute="updating",
        needs=("updates",),
    ),
)
"""The program's services, in the order in which help lists them; ``node/functions.py`` has all."""


def staff_accounts(sessions: object, node: object) -> StaffAccounts:
    """The accounts behind a node's sessions."""
    made: StaffAccounts = load(f"{APP}.staff.device_staff:DeviceStaff")(sessions, node)
    return made


@cache
def is_medicine_installed() -> bool:
    """A program that ships p2pmed may leave ``p2pmed/medical`` out."""
    found = find_spec(MEDICAL)
    return found is not None and found.origin is not None


def medical_modules() -> Iterable[str]:
    """The modules that a node with medicine imports while it opens."""
    return load(f"{MEDICAL}.runtime.module_loader:modules")() if is_medicine_installed() else ()


def countries(language: str) -> dict[str, str]:
    """By code, the names of the countries that a clinic can choose; the likeliest first."""
    named: dict[str, str] = load(f"{MEDICAL}.countries.folders:country_names")(language)
    return named


def country_folders() -> Mapping[str, Any]:
    """By code, each country's data, such as its ``names`` and its ``language``."""
    found: Mapping[str, Any] = load(f"{MEDICAL}.countries.folders:countries")()
    return found


def country_at(state: Readable, place: str) -> str:
    """The code of the country that a place has chosen."""
    return str(load(f"{MEDICAL}.countries.adoption:country_at")(state, place).code)


def scopes() -> tuple[str, ...]:
    """The tasks that a qualification can allow."""
    return tuple(load(f"{MEDICAL}.oversight.qualifications.service:KNOWN_SCOPES"))


def languages() -> dict[str, str]:
    """By code, the own name of each language of the pages."""
    return dict(load(f"{APP}.web.catalogues:LANGUAGES"))
