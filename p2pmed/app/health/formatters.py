"""Health reports in words, for somebody who is not at that device."""

from __future__ import annotations

from typing import Final

from p2pmed.functions.columns import minute_text
from p2pmed.mesh.health import Reported, Trouble
from p2pmed.sentences import join_sentences, say, say_as

REFUSED: Final = say("a laptop set up from a cancelled kit was refused")
_RESTORED: Final = say("not backed up since it was restored or set up")
_BY_CODE: Final = {
    "kit_revoked": say("this computer does not know yet that it was admitted to the clinic"),
    "files_single": say("some attached files have no second copy"),
    "backup_none": say("never backed up"),
    "backup_old": say("its last backup is old"),
    "backup_failed": say("its backups are failing"),
    "envelope_exposed": say("a former administrator may know the reset words in the envelope"),
    "envelope_used": say("the passphrase reset envelope has been used"),
    "database_locked": say("another program has locked its database"),
    "disk_low": say("its disk is nearly full"),
    "disk_full": say("its disk is full"),
    "no_recovery_words": say("its recovery words are not written down"),
    "clock_unconfirmed": say("nobody has confirmed that its date is right"),
    "ledger_ahead": say("its clock shows a time earlier than its latest records"),
    "halted": say("it has stopped confirming records"),
    "rules_assumed": say(
        "its program lacks a feature that the other computers have, so it cannot confirm records"
    ),
    "class_changed": say("it has stopped confirming records"),
    "not_voting": say("it was restored from a backup, and is still catching up"),
    "discrepancies": say("conflicting records need a decision"),
    "no_ledger": say("it belongs to no group of computers"),
    "county_silent": say("it is receiving nothing from the county"),
    "files_lost": say("attached files have not been recovered yet"),
    "twin": say("two computers there are set up as the same computer"),
    "peer_too_old": say("a computer there has a program that is too old to connect"),
    "program_too_old": say("its program is too old to connect"),
    "county_refused": say("the county refused some of its records"),
    "late_work": say("a lost computer's records arrived late, and wait to be accepted"),
    "came_too_late": say("a lost computer's records arrived too late, and were not accepted"),
    "bundle_waits": say("it is waiting for records from an earlier USB drive"),
    "revoked": say("it knows that it has been blocked"),
    "records_awaited": say("it is waiting for the records of the laptop that it replaces"),
    "gap_unanswered": say(
        "a computer was lost or restored, and nobody has checked yet which records are missing"
    ),
    "not_successor": say(
        "it has not yet been confirmed as the replacement for a lost laptop: `p2pmed replace`"
    ),
    "successor_unseen": say(
        "its computers were restored as a group, and the county has not confirmed that yet"
    ),
    "machine_out_of_step": say("it uses an add-on program that the county cannot check"),
    "visitor_card_lost": say("a visitor there showed a patient card that was reported lost"),
}
_BY_CHECK: Final = {
    "clock": say("its clock is wrong"),
    "damage": say("records on its disk are damaged"),
    "mesh": say("its group of computers needs attention"),
    "security": say("its security log needs attention"),
    "county": say("it is receiving nothing from the county"),
    "line": say("it is receiving nothing from the county"),
    "database": say("it cannot write to its database"),
    "store": say("its file storage needs attention"),
    "villages": say("the villages that it serves need attention"),
}
_ADVICE: Final = {
    "silent": say("call that facility, or send somebody with a USB drive"),
    "no_report": say(
        "if no report has arrived by tomorrow, ask that facility which program version it runs"
    ),
    "version_old": say("update that facility's computers, then connect or exchange a USB drive"),
    "not_started": say(
        "take the set-up kit to that facility, and bring back a USB drive with its records"
    ),
    "revoked": say("give that facility a new computer, unless it has closed"),
    "kit_used_twice": say("call that facility, then block the wrong laptop: `p2pmed kits show`"),
    "laptop_waits": say(
        "if the laptop is not admitted soon, call that facility and ask whose it is"
    ),
    "laptop_refused": say(
        "call that facility, and admit the laptop if it is theirs: `p2pmed kits admit`"
    ),
    "kit_revoked": say("call that facility, or send somebody with a USB drive"),
    "successor_unseen": say("call that facility, or send somebody with a USB drive"),
    "clock_ahead": say("check this computer's date, then call that facility"),
}


def day(moment_ms: int) -> str:
    """A day by this machine's time zone; any number that a device may have sent."""
    text = minute_text(moment_ms).partition(" ")[0]
    return text if text == "?" else say_as("day", text)


def trouble(found: Trouble, *, is_restored: bool = False) -> str:
    """A reported finding. One of a later version, or of an application, is named by its code."""
    if is_restored and found.code == "backup_none":
        return _RESTORED
    known = _BY_CODE.get(found.code) or _BY_CHECK.get(found.check)
    return known or say("it reports {0}", found.code)


def advice(code: str) -> str:
    """What the county does about a place's worst problem."""
    return _ADVICE.get(code) or say("call that facility: its home page says what to do")


def revoked(at_ms: int) -> str:
    """A revoked device; 0 if the revocation's date is not here."""
    return say("revoked on {0}", day(at_ms)) if at_ms else say("revoked")


def summary(
    report: Reported | None, version: str, credential_ms: int, *, is_restored: bool = False
) -> str:
    """What is known of a working device, and of which day that is."""
    runs = say("version {0}", version) if version else say("version unknown")
    credential = say("network membership until {0}", day(credential_ms))
    if report is None:
        return join_sentences(", ", [runs, say("backup status and disk space unknown"), credential])
    health, written = report.health, day(report.written_ms)
    backup = say("backup of {0}", day(health.backed_up_ms)) if health.backed_up_ms else ""
    free = "" if health.free_mb is None else say("{0} GB free", f"{health.free_mb / 1_000:.1f}")
    none = _RESTORED if is_restored else say("no backup")
    facts = join_sentences(", ", filter(None, [runs, backup or none, free, credential]))
    if report.arrived_ms and (arrived := day(report.arrived_ms)) != written:
        return say("report of {0}, arrived on {1}: {2}", written, arrived, facts)
    return say("report of {0}: {1}", written, facts)
