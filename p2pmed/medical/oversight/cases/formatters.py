"""Answers about cases as lines for people."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from p2pmed.sentences import say


def exported(answer: Mapping[str, Any]) -> list[str]:
    """Where the file is, and what its reader needs besides."""
    lines = [
        say("wrote {0} ({1} bytes)", answer["file"], answer["bytes"]),
        say("tell the reviewer the network's id by another way: {0}", answer["network"]),
    ]
    if not answer["with_contents"]:
        lines.append(say("notes and records are left out; --open adds those that open here"))
    if answer["file"].lower().endswith((".html", ".htm")):
        lines.append(say("no browser opens this file: its reviewer makes a page of it with --save"))
    return lines
