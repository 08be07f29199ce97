"""The answers of ``node.closure`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.sentences import join_sentences, say, say_check


def _name(device: Mapping[str, Any]) -> str:
    return str(device["name"] or device["device"][:8])


def _lines(answer: Mapping[str, Any]) -> list[str]:
    counts = answer["hands_over"]
    sentences = {
        "patients": say("patients whom nobody else reads: {0}", counts["patients"]),
        "packs": say("packs: {0}", counts["packs"]),
        "lots": say("lots of loose goods: {0}", counts["lots"]),
        "packs_written_off": say("packs written off: {0}", counts["packs_written_off"]),
        "lots_written_off": say("lots written off: {0}", counts["lots_written_off"]),
        "holds": say("prescriptions released to other pharmacies: {0}", counts["holds"]),
        "slots": say("free appointment times: {0}", counts["slots"]),
    }
    result = [text for name, text in sentences.items() if counts[name]] or [say("nothing")]
    lines = [join_sentences("", ("  ", each)) for each in result]
    if answer["objecting"]:
        lines.append(
            say_check("CAREFUL: not handed over, since they object: {0}", answer["objecting"])
        )
    if patients := answer["with_closed_entries"]:
        numbers = ", ".join(each[:8] for each in patients)
        lines.append(say("with restricted entries, and without a card: {0}", numbers))
    if len(answer["closing"]) > 1:
        names = ", ".join(map(_name, answer["closing"]))
        lines.append(say("these close together, so run this on each (else --alone): {0}", names))
    return [*lines, *answer["notes"], *(say_check("TO DO: {0}", each) for each in answer["to_do"])]


def planned(answer: Mapping[str, Any]) -> list[str]:
    """What would be handed over, and what comes after."""
    return [
        say("This would hand over to {0}:", _name(answer["to"])),
        *_lines(answer),
        *([say("Then this device gives up its seat.")] if answer["seat"] else []),
        say("Revoking comes last, when this says that it is finished."),
    ]


def progress(answer: Mapping[str, Any]) -> list[str]:
    """What was handed over, what is waited for, and whether to revoke."""
    return [
        say("Handed over to {0} by this run:", _name(answer["to"])),
        *_lines(answer),
        *(say("WAITING: {0}", each) for each in answer["waits"]),
        say("Finished. Revoke this device last: `p2pmed revoke DEVICE --reason affiliation_ended`.")
        if answer["finished"]
        else say_check("Not finished: run this again, and do not revoke this device yet."),
    ]
