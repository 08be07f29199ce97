"""What a proof file or a case file proves, as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.errors import counted_noun
from p2pmed.ledger.state import VerdictStatus


def proof(answer: Mapping[str, Any]) -> list[str]:
    """What a proof proves, in words."""
    record, county = answer["record"], answer["county"]
    known = "as you named it" if answer["network_compared"] else "compare this id yourself"
    lines = [
        "the proof holds.",
        f"network     {answer['network_name']}, id {answer['network']} ({known})",
        *_verdict_lines(record),
        *(f"  states    {line}" for line in answer["states"]),
    ]
    if county is not None:
        lines += [
            "",
            f"a county's ledger has received it, up to height {answer['county_executed_height']}:",
            *_verdict_lines(county),
        ]
        if answer["county_refused"]:
            lines.append(f"but the county refused this transaction: {answer['county_refused']}")
    if answer["commitment"]:
        lines += ["", f"commitment  {answer['commitment']}"]
    if answer["content"] is not None:
        lines += ["the content below is what the transaction commits to:", answer["content"]]
    return [*lines, "", "NOT proven:", *(f"  {each}" for each in answer["not_proven"])]


def _verdict_lines(row: Mapping[str, Any]) -> list[str]:
    roles = ", ".join(row["author_roles"])
    then = "valid" if row["credential_valid_then"] else "NOT VALID"
    validators = ", ".join(
        f"{each['seat']} ({each['device'][:12]})" for each in row["certified_by"]
    )
    contradicts = f", contradicts {row['contradicts'][:16]}" if row["contradicts"] else ""
    return [
        f"transaction {row['id']}",
        f"  kind      {row['kind']}" + (f", patient {row['patient']}" if row["patient"] else ""),
        f"  signed by {row['author_name']} ({roles}; {row['author_place'] or 'everywhere'}), "
        f"device {row['author_short']}",
        f"  credential {then} when it was ordered, until {row['credential_until']}",
        f"  written   {row['written_at']} by its author's clock ({row['writer_clock']})",
        f"  ordered   not before {row['ordered_at']}, at height {row['height']} of ledger "
        f"{row['ledger_name']} ({row['ledger'][:16]})",
        f"  certified by seats {validators}: {len(row['certified_by'])} of {row['seats']}, "
        f"{row['quorum']} needed ({row['engine']})",
        f"  epoch     {row['epoch']}: the members changed {row['epoch']} times before it",
        f"  verdict   {row['verdict']}{contradicts}"
        + (f": {row['meaning']}" if row["meaning"] else ""),
    ]


def case(answer: Mapping[str, Any]) -> list[str]:
    """What a case proves, entry by entry."""
    known = "as you named it" if answer["network_compared"] else "compare this id yourself"
    lines = [
        "the case holds: no entry was altered, and no numbered step was left out.",
        f"network   {answer['network_name']}, id {answer['network']} ({known})",
        f"case      {answer['case']}, opened for: {answer['reason']}",
        f"operation {answer['surgery'] or '-'}; "
        f"between them {counted_noun(answer['skipped'], 'entry', 'entries')} about something else",
    ]
    lines += [f"outcome   {answer['outcome'] or 'not closed'}"] * bool(answer["surgery"])
    for each in answer["entries"]:
        lines += _entry_lines(each)
    later = (each for each in answer["entries"] if each["id"] in answer["later"])
    for title, rows in (
        ("corrected, withdrawn, disputed or implanted", [*map(_later_line, later)]),
        ("missing", answer["missing"]),
        ("late", [f"{each['id'][:16]} {each['why']}" for each in answer["late"]]),
        ("answered no", answer["answered_no"]),
    ):
        lines += ["", f"{title}: {'nothing' if not rows else ''}", *(f"  {row}" for row in rows)]
    return [*lines, "", "NOT proven:", *(f"  {each}" for each in answer["not_proven"])]


def _later_line(each: Mapping[str, Any]) -> str:
    words = "(sealed)" if each["sealed"] else " ".join(each["words"].split())
    is_refused = each["verdict"] and VerdictStatus.of(each["verdict"]) is VerdictStatus.REFUSED
    parts = each["id"][:16], each["kind"], each["reason"], words, "REFUSED" * bool(is_refused)
    return " ".join(filter(None, parts))


def _content_lines(each: Mapping[str, Any]) -> list[str]:
    words = ["(sealed: not in this file)"] if each["sealed"] else each["words"].splitlines()
    lines = [f"  says      {line}" for line in words]
    if each["about"]:
        lines.append(f"  about     {each['about'][:16]} {each['reason']}".rstrip())
    return lines


def _entry_lines(each: Mapping[str, Any]) -> list[str]:
    number = f" no. {each['number']}" if each["number"] else ""
    lines = ["", f"{each['kind']}{number} {each['step']}  {each['id'][:16]}"]
    lines += _content_lines(each)
    if each["occurred"]:
        lines.append(f"  happened  {each['occurred']}, says who recorded it")
    lines.append(
        f"  written   {each['written_at']} ({each['writer_clock']}; hybrid {each['hybrid_clock']}) "
        f"by {each['author_name']} ({each['author_place'] or 'everywhere'}), {each['author_short']}"
    )
    if each["ledger"]:
        then = "valid" if each["credential_valid_then"] else "NOT VALID"
        is_elsewhere = VerdictStatus.of(each["verdict"]) is VerdictStatus.ELSEWHERE
        verdict = "carried, and decided by another ledger" if is_elsewhere else each["verdict"]
        lines.append(
            f"  ordered   not before {each['ordered_at']}, at height {each['height']} of "
            f"{each['ledger']}: {verdict}; credential {then} then"
        )
    else:
        lines.append("  ordered   by no ledger yet")
    for person in each["people"]:
        how = "signed" if person["signed"] else "named by the device"
        fit = person["unfit"] or (
            "qualified then"
            if person["checked"]
            else "not checked: no register of qualifications for this entry"
        )
        lines.append(f"  person    {person['person'][:16]} {person['role']} ({how}; {fit})")
    return lines
