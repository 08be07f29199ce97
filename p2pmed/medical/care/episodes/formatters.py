"""The answers of ``node.episodes`` as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.medical.patient.closing import still_pregnant
from p2pmed.sentences import say, say_check


def ended(answer: Mapping[str, Any]) -> list[str]:
    """What has ended, and what became of its prescriptions."""
    return [
        *(say("ended: {0}", each) for each in answer["ended"]),
        *([say("takes now: {0}", answer["takes"])] if answer["takes"] else []),
        *(say("not checked: {0}", each) for each in answer["unchecked"]),
        *(say("prescription {0} was cancelled", each) for each in answer["cancelled"]),
        *(
            say_check(
                "CAREFUL: prescription {0} can still be filled. Tell the facility that wrote it.",
                each,
            )
            for each in answer["still_open"]
        ),
        *still_pregnant(answer),
    ]


def born(answer: Mapping[str, Any]) -> list[str]:
    """Who was born."""
    return [
        say("the pregnancy has ended; the child is {0} {1}", answer["child"][:8], answer["name"]),
        *(say("{0}: {1}", say("See first"), each) for each in answer["danger"]),
    ]
