"""The answer of ``node.takehome`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.medical.patient.summaries import LEFT_OUT
from p2pmed.sentences import say


def sealed(answer: Mapping[str, Any]) -> list[str]:
    """Where the file is, and its code."""
    no_font = say("lines marked [!] have no reliable font here: print from the clinic's pages")
    return [
        say("written: {0}", answer["file"])
        if answer["file"]
        else say("name a file, or add --json"),
        say("the code that opens the file, shown only now: {0}", answer["code"]),
        *([no_font] if answer["doubtful"] else []),
        *(say("Ask the patient first: the copy mentions {0}", each) for each in answer["delicate"]),
        *(say("{0}: {1}", LEFT_OUT, each) for each in answer["left_out"]),
    ]
