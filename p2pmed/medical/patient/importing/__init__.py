"""FHIR files as records: whose each resource is, what is here already, and what is new."""

from __future__ import annotations

from typing import TYPE_CHECKING

from p2pmed.exports import lazy_exports

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.patient.importing.added_bundle import add_bundle
    from p2pmed.medical.patient.importing.bundle_division import divided
    from p2pmed.medical.patient.importing.documents import Document, read_document
    from p2pmed.medical.patient.importing.file_record import FILE_TYPE, FileName, read_file_record
    from p2pmed.medical.patient.importing.filed_records import (
        FiledRecord,
        filed_rows,
        numbered_person,
        sent_person,
        subject_numbers,
    )
    from p2pmed.medical.patient.importing.follow_ups import (
        FollowUp,
        following_up,
        holding,
        if_restricted,
        left_behind,
        restricting_after,
    )
    from p2pmed.medical.patient.importing.journal import (
        JOURNAL,
        PREFIX,
        Imported,
        ImportJournal,
        ImportJournalRow,
        erase,
        journal_key,
        people_in,
    )
    from p2pmed.medical.patient.importing.known_resources import IMPORTED
    from p2pmed.medical.patient.importing.mentions import own_name
    from p2pmed.medical.patient.importing.merged_people import UnclearIdentity
    from p2pmed.medical.patient.importing.own_system import (
        from_own_system,
        is_from_own_system,
    )
    from p2pmed.medical.patient.importing.persons import (
        ImportAnswers,
        Memory,
        Persons,
        UnknownPatient,
        by_details,
        json_of,
        names_in,
    )
    from p2pmed.medical.patient.importing.plan import Plan, Planner, directory
    from p2pmed.medical.patient.importing.referred_patients import referred_names, remember
    from p2pmed.medical.patient.importing.shared_drugs import with_shared_drugs
    from p2pmed.medical.patient.importing.subjects import (
        Sure,
        check_days,
        check_entries,
        check_record,
    )
    from p2pmed.medical.patient.importing.things import THINGS, Things
    from p2pmed.medical.patient.importing.ties import (
        NUMBERS_MAX,
        TIE,
        by_number,
        identifier_of,
        keep_numbers,
        may_be_tied,
        number_value_key,
        set_numbers,
        tied_numbers,
        tied_to,
        with_numbers,
    )
    from p2pmed.medical.patient.importing.way_back import (
        Earlier,
        Said,
        WayBack,
        Withdrawals,
        lacks_keys,
        lasting_id,
        self_contained,
    )

__all__ = [
    "FILE_TYPE",
    "IMPORTED",
    "JOURNAL",
    "NUMBERS_MAX",
    "PREFIX",
    "THINGS",
    "TIE",
    "Document",
    "Earlier",
    "FileName",
    "FiledRecord",
    "FollowUp",
    "ImportAnswers",
    "ImportJournal",
    "ImportJournalRow",
    "Imported",
    "Memory",
    "Persons",
    "Plan",
    "Planner",
    "Said",
    "Sure",
    "Things",
    "UnclearIdentity",
    "UnknownPatient",
    "WayBack",
    "Withdrawals",
    "add_bundle",
    "by_details",
    "by_number",
    "check_days",
    "check_entries",
    "check_record",
    "directory",
    "divided",
    "erase",
    "filed_rows",
    "following_up",
    "from_own_system",
    "holding",
    "identifier_of",
    "if_restricted",
    "is_from_own_system",
    "journal_key",
    "json_of",
    "keep_numbers",
    "lacks_keys",
    "lasting_id",
    "left_behind",
    "may_be_tied",
    "names_in",
    "number_value_key",
    "numbered_person",
    "own_name",
    "people_in",
    "read_document",
    "read_file_record",
    "referred_names",
    "remember",
    "restricting_after",
    "self_contained",
    "sent_person",
    "set_numbers",
    "subject_numbers",
    "tied_numbers",
    "tied_to",
    "with_numbers",
    "with_shared_drugs",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())
