"""``node.service("bundles")``: records and ledgers carried by stick."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin.answer_types import BundleImported, BundleWritten, Holdings
from p2pmed.app.drives import formatters
from p2pmed.app.drives.addressees import Addressees, is_outdated, network_key, own_seeds
from p2pmed.app.drives.audiences import DriveAudiences
from p2pmed.app.drives.bundle_export import export_bundle, missing_files
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.drives.contents import NOTHING, Known, describe_known, read_known
from p2pmed.app.drives.county_blocks import note_county_blocks
from p2pmed.app.drives.exchange import home_for
from p2pmed.app.drives.parcel import is_parcel
from p2pmed.app.health.reports import report_health
from p2pmed.errors import ConfigError, NotFound
from p2pmed.functions.function import Says, act
from p2pmed.functions.roles import ADMIN_ROLES
from p2pmed.node.status.progress import Report, report_figures, silent
from p2pmed.sentences import say
from p2pmed.storage.named_files import local_path

if TYPE_CHECKING:
    from p2pmed.node.ports import FilesOperatorPort


class Bundles:
    """``node.service("bundles")``: carry records between nodes as a file on a USB drive."""

    def __init__(self, node: FilesOperatorPort) -> None:
        self._node = node

    @act(
        ADMIN_ROLES,
        example="/media/stick/mu-2024-05.bundle --since /media/stick/old.bundle",
        words=formatters.exported,
        progress="report",
    )
    async def export(
        self,
        file: Annotated[
            Path, Says(help="a new file, or a folder to put it in", form="new", find=local_path)
        ],
        *,
        to: Annotated[
            str,
            Says(
                metavar="PLACE",
                help="encrypt it for this place's devices; otherwise any device that is or was in "
                "the network can open it",
            ),
        ] = "",
        since: Annotated[
            Path | None,
            Says(
                form="path",
                metavar="FILE",
                help="leave out what this earlier bundle, or a list by `bundle have --json`, has",
                find=local_path,
            ),
        ] = None,
        everything: Annotated[bool, Says(option="all", help="as without --since")] = False,
        force: Annotated[bool, Says(help="replace the file if it already exists")] = False,
        attachments: Annotated[
            bool, Says(help="images and documents too: it may become large")
        ] = False,
        snapshot: Annotated[
            bool,
            Says(help="the ledger's present state too, for a device that begins with this file"),
        ] = False,
        report: Report = silent,
    ) -> BundleWritten:
        """Write all logs and ledgers, or what a receiver lacks, to a new file."""
        node, known = self._node, NOTHING
        if since is not None and not everything:
            known = await in_thread(read_known, since, node.network, own_seeds(node))
        opened_by, audiences = self._audiences(to, known)
        await report_health(node)
        written = await export_bundle(
            node,
            file,
            known=known,
            force=force,
            files=missing_files(node, known) if attachments else (),
            snapshot=snapshot,
            audiences=audiences,
            refuses_older=audiences is not None,
            report=lambda reported: report_figures(report, reported),
        )
        return BundleWritten(written, opened_by=opened_by)

    def _audiences(self, to: str, known: Known) -> tuple[str, DriveAudiences | None]:
        """Who can open an export: in a word, and as keys unless it stays clear."""
        node = self._node
        if not to:
            if known.is_outdated:
                return "anybody", None
            return "network", DriveAudiences([network_key(node)])
        addressees = Addressees(node)
        if not (devices := addressees.at(to)):
            raise NotFound(
                say("no computer of {0} is known here yet", to),
                hint="that facility must first exchange records with us once, over the "
                "network or by USB drive",
            )
        if all(is_outdated(node, each) for each in devices):
            return "anybody", None
        return "addressee", DriveAudiences((*addressees.own(), *devices))

    @act(
        ADMIN_ROLES,
        name="import",
        example="/media/stick/mu-2024-05.bundle",
        words=formatters.imported,
        good="whole",
        progress="report",
    )
    async def take_in(
        self,
        file: Annotated[
            Path, Says(help="a file that `bundle export` wrote", form="path", find=local_path)
        ],
        *,
        report: Report = silent,
    ) -> BundleImported:
        """Import a bundle; what is new is passed on to the peers."""
        home = await home_for(self._node, file)
        reported = await import_bundle(
            home, file, report=lambda reported: report_figures(report, reported)
        )
        if not reported["complete"] and await in_thread(is_parcel, file):
            raise ConfigError("this file is a parcel", hint="use `p2pmed courier take`")
        await note_county_blocks(home)
        left_out = reported["refusals"] or reported["waiting"] or reported["halted"]
        left_out = left_out or reported["for_others"]
        return BundleImported(reported, whole=reported["complete"] and not left_out)

    @act(ADMIN_ROLES, example="--json > county-has.json", words=formatters.held)
    def have(self) -> Holdings:
        """List what is here, for --since of somebody else's export."""
        return Holdings(describe_known(self._node))
