"""``node.imports`` and ``node.exports``: files of FHIR in and out.

Paths are of the machine on which the node runs.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final, TypeAlias

from p2pmed.aio.threads import in_thread
from p2pmed.app.admin import formatters
from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.argument_types import Patient
from p2pmed.functions.desk import Desk
from p2pmed.functions.function import Says, act
from p2pmed.functions.notes import NotedAnswer
from p2pmed.functions.roles import ADMIN_ROLES, CARE
from p2pmed.functions.wide_parameters import OneOrMore
from p2pmed.medical.exchange.fhir_files.file_export import Exporter
from p2pmed.medical.exchange.fhir_files.file_import import Importer, Refused
from p2pmed.medical.exchange.fhir_files.sources import find_files
from p2pmed.medical.exchange.health_cards import TakenCard, check_card, keep_card
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient.importing import ImportAnswers
from p2pmed.medical.record.policy import RESTRICTED_CATEGORIES
from p2pmed.node.status.progress import Report, report_figures, silent
from p2pmed.storage.named_files import local_path
from p2pmed.values import asdict

if TYPE_CHECKING:
    from p2pmed.medical.exchange.fhir_files.context import ExportsContext, ImportsContext

PATHS_MAX: Final = 10_000
PASSED_OVER_MAX: Final = 20
"""Files that are named of those that no import reads."""
RestrictedCategory: TypeAlias = Annotated[
    Category,
    Says(metavar="CATEGORY", choices={e.value: e for e in sorted(RESTRICTED_CATEGORIES)}),
]


class Imported(NotedAnswer, kw_only=True):
    """What an import did."""

    files: int
    """How many files were read."""
    patients: int
    """How many patients were imported."""
    resources: int
    """What was written."""
    known: int
    """What was in already."""
    newer: int
    """What took an older version's place."""
    withdrawn: int
    """How many records were withdrawn."""
    about_nobody: int
    """Resources that name no patient who is known: they are in no timeline."""
    records: int
    """How many records were written."""
    bytes_in: int
    """Bytes read."""
    bytes_stored: int
    """Bytes stored."""
    skipped: int
    """How many files or parts of files were skipped."""
    erased: int
    """Files of which something was erased here; it stays erased."""
    resumed: int
    """How many interrupted imports were taken up again."""
    bytes_per_resource: int
    """Bytes stored for each resource, on average."""
    seconds: float
    """How long it took."""
    resources_per_s: int
    """Resources a second."""
    refused: tuple[Refused, ...]
    left_out: tuple[Refused, ...]
    """Lines of files that were taken in without them."""
    passed_over: tuple[str, ...]
    """The first of the files that were not read."""
    passed_over_of: int
    """How many files were not read."""
    complete: bool
    """Whether nothing was refused or left out."""
    closed: int = 0
    """Patients whose details named a secret, which went into a restricted note instead."""
    still_pregnant: int = 0
    """Open entries that speak for a pregnancy which the import ended in a closed category."""
    warned: int = 0
    """Medicines and vaccines that got a warning, which is on the day's list."""
    misdated: tuple[Refused, ...] = ()
    """Dates in the future or before a birth. Their resources were taken in, and are marked."""
    other_patients: tuple[bytes, ...] = ()
    """The patients other than a given ``patient`` for whom records were filed, new ones too."""


class Exported(NotedAnswer, kw_only=True):
    """What an export wrote."""

    folder: str
    files: int
    """How many files were written."""
    patients: int
    """How many patients they are about."""
    resources: int
    """How many resources they hold."""
    bytes_out: int
    """Bytes written."""
    changed_since: int
    """Records in the files that were amended or retracted."""
    unreadable: Mapping[str, int]
    """``patients`` and ``records`` that this device may not read, and that are not there."""
    left_out: tuple[Refused, ...]
    seconds: float
    """How long it took."""
    without: tuple[Category, ...] = ()
    """The restricted categories that were left out, whether or not she has entries in them."""


def _server(desk: Desk, text: str) -> str:
    return f"{text}/"


class Imports:
    """``node.imports``: take in FHIR files from other systems."""

    def __init__(self, node: ImportsContext) -> None:
        self._node = node

    @act(
        ADMIN_ROLES,
        example="patients/",
        words=formatters.imported,
        good="complete",
        progress="report",
        does="Save",
        reads_to="show",
    )
    async def fhir(
        self,
        paths: Annotated[
            OneOrMore[Path],
            Says(
                help="folder, or a .json, .ndjson or .zip file",
                form="path",
                items=PATHS_MAX,
                find=local_path,
            ),
        ],
        *,
        patient: Annotated[
            Patient | None, Says(metavar="WHO", help="whose it is where a file leaves that open")
        ] = None,
        new: Annotated[bool, Says(help="whoever may be somebody known is not")] = False,
        server: Annotated[
            str,
            Says(
                option="from",
                metavar="SERVER",
                help="address or name of where files are from that do not say it: the same each "
                "time",
                find=_server,
            ),
        ] = "",
        own: Annotated[
            bool, Says(help="from this facility's own system: its cases count in reports")
        ] = False,
        report: Report = silent,
    ) -> Imported:
        """Import FHIR R4 from JSON files or folders, compressed or not; repeating it adds nothing.

        What is refused is listed, the rest is kept.
        """
        self._node.sessions.must_be_open()  # once, and not for each file
        if not paths:
            raise Invalid.of("paths", "at least one file or folder is needed")
        found = await in_thread(lambda: find_files(list(paths)))
        answers = ImportAnswers(patient=patient or b"", new=new, server=server, own=own)
        importer = Importer(self._node, lambda reported: report_figures(report, reported), answers)
        importer.on_question = partial(self._node.intake.hold, answers)
        await importer.run(found.files)
        if patient or new:  # that may have answered what waits
            await self._node.intake.retry()
        counts, seconds = importer.counts, importer.seconds
        return Imported(
            **asdict(counts),
            bytes_per_resource=counts.bytes_stored // max(counts.resources, 1),
            seconds=round(seconds, 3),
            resources_per_s=round(counts.resources / max(seconds, 0.001)),
            refused=tuple(importer.refused),
            left_out=tuple(importer.left_out),
            misdated=tuple(importer.misdated),
            other_patients=tuple(importer.other_patients),
            passed_over=tuple(found.passed_over[:PASSED_OVER_MAX]),
            passed_over_of=len(found.passed_over),
            complete=not importer.refused and not importer.left_out,
        )

    @act(CARE, name="card", typed=False, does="Save", reads_to="show")
    async def card(
        self,
        chunks: Annotated[OneOrMore[str], Says(help="QR texts, or a card file's", items=32)],
        *,
        issuers: Annotated[OneOrMore[str], Says(help="key files in base64", items=64)],
        issuer_names: Annotated[
            OneOrMore[str],
            Says(help="name of each; ADDRESS= before it if it signs for that alone", items=64),
        ] = (),
        revoked: Annotated[
            OneOrMore[str], Says(help="ids on the issuer's list", items=100_000)
        ] = (),
        patient: Patient | None = None,
        same_person: Annotated[
            bool,
            Says(
                help=(
                    "I have checked that this is the right patient, though the file has a "
                    "different name"
                )
            ),
        ] = False,
    ) -> TakenCard:
        """Read a SMART Health Card or an EU certificate, and keep it for a patient.

        Without a patient the card is only shown.
        """
        card = check_card(self._node.desk, chunks, issuers, issuer_names, revoked)
        return await keep_card(self._node, card, chunks, patient, same=same_person)


class Exports:
    """``node.exports``: write patients' records to FHIR files."""

    def __init__(self, node: ExportsContext) -> None:
        self._node = node

    @act(ADMIN_ROLES, example="out/", words=formatters.exported, progress="report", reads_to="show")
    async def fhir(
        self,
        folder: Annotated[
            Path, Says(help="a folder that is new or empty", form="new", find=local_path)
        ],
        *,
        patient: Annotated[
            Patient | None, Says(metavar="WHO", help="only this patient's record, as it stands")
        ] = None,
        categories: Annotated[
            Iterable[RestrictedCategory],
            Says(
                option="category",
                help="with one patient: a restricted category to include",
                items=32,
            ),
        ] = (),
        report: Report = silent,
    ) -> Exported:
        """Export all that this device can read to a new folder, unencrypted.

        One patient's export has a restricted category only if it is named.
        """
        named = set(categories)
        if not named <= RESTRICTED_CATEGORIES:
            raise InvalidArgument("name only restricted categories", field="categories")
        if named and patient is None:
            raise InvalidArgument("the whole export has every category", field="categories")
        without = sorted(RESTRICTED_CATEGORIES - named) if patient else []
        exporter = Exporter(
            self._node, folder, lambda reported: report_figures(report, reported), patient, without
        )
        await exporter.run()
        return Exported(
            folder=str(folder),
            files=exporter.files,
            patients=exporter.patients,
            resources=exporter.resources,
            bytes_out=exporter.bytes_out,
            changed_since=exporter.changed_since,
            unreadable=exporter.unreadable,
            left_out=tuple(Refused(**each) for each in exporter.left_out),
            seconds=round(exporter.seconds, 3),
            without=tuple(without),
        )
