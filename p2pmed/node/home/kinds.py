"""Which transaction types a home has: p2pmed's, with or without medicine, and those of installed
applications (entry points ``p2pmed.transactions``).
"""

from __future__ import annotations

import os
import re
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.errors import ConfigError
from p2pmed.kinds.registry import Kind
from p2pmed.mesh.kinds import mesh_kinds
from p2pmed.mesh.posts import POST_KINDS
from p2pmed.node.hosting import bundled, bundled_applications
from p2pmed.sentences import say
from p2pmed.storage.files import NO_MEDICINE

if TYPE_CHECKING:
    from importlib.metadata import EntryPoint

GROUP: Final = "p2pmed.transactions"
_OURS: Final = re.compile(r"p2pmed-\d")


def has_medicine(home: Path) -> bool:
    """Whether the node of this home has the medical types and services."""
    return not (home / NO_MEDICINE).exists()


def built_in_kinds(*, medicine: bool) -> tuple[Kind[Any], ...]:
    """p2pmed's own types: the mesh's, and either the medical ones or those of topics."""
    if not medicine:
        return (*mesh_kinds(), *POST_KINDS)
    return tuple(bundled_applications.medicine().kinds())


def installed(group: str) -> list[EntryPoint]:
    """The entry points of a group, by name."""
    points = _every()
    return sorted(points.select(group=group), key=lambda point: point.name) if points else []


def loaded(point: EntryPoint) -> Any:
    """What an entry point names. Raises ``ConfigError`` if its application cannot be imported."""
    try:
        return point.load()
    except Exception as error:
        raise ConfigError(
            say("the installed application {0} cannot be loaded: {1}", point.value, repr(error)),
            hint="repair it, or uninstall it",
        ) from error


@cache
def _every() -> Any:
    """Read once in a process: it opens two files of each package that is installed."""
    if not any(map(_may_bring_entry_points, sys.path)) and not _has_own_finder():
        return None  # nearly always; importlib.metadata takes a twentieth of a node's start
    from importlib.metadata import entry_points

    return entry_points()


def _has_own_finder() -> bool:
    """Whether packages may be installed elsewhere than in folders, as in a frozen program."""
    return sum(hasattr(finder, "find_distributions") for finder in sys.meta_path) > 1


def _may_bring_entry_points(folder: str) -> bool:
    """Whether another package in this part of ``sys.path`` may name one of p2pmed's groups."""
    try:
        names = os.listdir(folder or ".")
    except OSError:
        return os.path.exists(folder)  # an archive
    for name in names:
        if name.lower().endswith(("dist-info", "egg-info")) and not _OURS.match(name):
            with (
                suppress(OSError),
                open(os.path.join(folder, name, "entry_points.txt"), "rb") as file,
            ):
                if b"p2pmed." in file.read():
                    return True
    return False


def discovered_kinds() -> list[Kind[Any]]:
    """Kinds of every installed application but our own; each entry point gives a callable."""
    found: list[Kind[Any]] = []
    for point in installed(GROUP):
        if point.value.partition(":")[0] != bundled.MEDICAL:
            found.extend(loaded(point)())
    for point in installed("p2pmed.functions"):
        found.extend(loaded(point).transaction_types())
    return each_once(*found)


def each_once(*kinds: Kind[Any]) -> list[Kind[Any]]:
    """``kinds`` without repeats: an application may name one both by itself and by its function."""
    return list({id(kind): kind for kind in kinds}.values())
