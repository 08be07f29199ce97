"""Files that a command names, and that its node cannot reach because it is a system service.

A service writes to its home and to sticks only, and has a temporary folder of its own. So the
command copies what is to be read into the home, and brings what the node wrote there to the place
that was named. Whatever the node reaches by itself is left alone. The copies are deleted when the
command ends, or after a crash when the node starts.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from p2pmed.app.admin.control_client import call_running_node, is_served
from p2pmed.errors import P2pmedError, class_of
from p2pmed.node.control.socket_file import PASSING, view_of
from p2pmed.sentences import from_parts, to_parts
from p2pmed.storage.new_file import NewFile
from p2pmed.system.files import FOLDER_MODE


def call_with_files(
    home: Path,
    forms: Mapping[str, str],
    values: Mapping[str, Any],
    requesting: Callable[[Mapping[str, Any]], dict[str, Any]],
) -> dict[str, Any]:
    """What ``requesting`` answers to ``values``. ``forms`` names those that are paths: ``"path"``
    of what is read, ``"new"`` of what is written. Raises ``P2pmedError`` or ``OSError``.
    """
    named = [(form, path) for name, form in forms.items() for path in _listed(values[name])]
    hidden = asyncio.run(_out_of_reach(home, named))
    if not hidden:
        return requesting(values)
    (home / PASSING).mkdir(mode=FOLDER_MODE, exist_ok=True)
    with TemporaryDirectory(dir=home.absolute() / PASSING) as folder:
        copies, requested = {}, dict(values)
        for number, (form, path) in enumerate(hidden):
            copy = Path(folder, str(number), Path(path).name)
            copy.parent.mkdir()
            (_copy_in if form == "path" else _outline)(Path(path), copy)
            copies[form, path] = str(copy)
        for name, form in forms.items():
            paths = [copies.get((form, path), path) for path in _listed(values[name])]
            requested[name] = paths if isinstance(values[name], list) else paths[0]
        back = {copy: path for (_, path), copy in copies.items()}
        try:
            answer = requesting(requested)
        except P2pmedError as error:
            parts = [to_parts(error.sentence), to_parts(error.command_hint)]
            says, hint = map(from_parts, _as_named(parts, back))
            raise class_of(error.category)(
                says, hint=hint, patients=error.patients, code=error.code, field=error.field
            ) from None
        for (form, path), written in copies.items():
            if form == "new":
                _bring_out(Path(written), Path(path))
    return {name: _as_named(value, back) for name, value in answer.items()}


def _listed(value: str | list[str]) -> list[str]:
    return value if isinstance(value, list) else [value]


def _is_mine(home: Path) -> bool:
    """The node could not open what another user, such as root, put there."""
    return sys.platform == "linux" and home.stat().st_uid == os.geteuid()


async def _out_of_reach(home: Path, named: list[tuple[str, str]]) -> list[tuple[str, str]]:
    """Those that the running node sees otherwise than this process does."""
    if not await is_served(home) or not _is_mine(home):
        return []
    try:
        result = await call_running_node(
            home, "view", {"paths": [path for _, path in named]}, lambda _: None
        )
    except P2pmedError:  # an older node knows no such question
        return []
    found = []
    for (form, path), theirs in zip(named, result["views"], strict=True):
        compared = 3 if form == "new" else 2  # what is read may be read-only
        if theirs[:compared] != view_of(Path(path))[:compared]:
            found.append((form, path))
    return list(dict.fromkeys(found))


def _copy_in(path: Path, copy: Path) -> None:
    if path.is_dir():
        shutil.copytree(path, copy)
    else:
        shutil.copyfile(path, copy)


def _outline(path: Path, copy: Path) -> None:
    """Empty files for what is there already: the node refuses to replace them as it would there."""
    path.parent.stat()  # a folder that is missing is said before anything is done
    if path.is_dir():
        copy.mkdir()
        for each in path.iterdir():
            (copy / each.name).touch()
    elif path.exists():
        copy.touch()


def _bring_out(copy: Path, path: Path) -> None:
    """Each file whole or not at all; an empty one replaces nothing."""
    if copy.is_dir():
        path.mkdir(mode=FOLDER_MODE, exist_ok=True)
        for each in copy.iterdir():
            _bring_out(each, path / each.name)
    elif copy.exists() and (copy.stat().st_size or not path.exists()):
        with copy.open("rb") as source, NewFile(path, force=True) as file:
            shutil.copyfileobj(source, file)
            file.keep()


def _as_named(value: Any, back: Mapping[str, str]) -> Any:
    """A part of an answer, with the paths that were typed."""
    if isinstance(value, dict):
        return {_as_named(name, back): _as_named(each, back) for name, each in value.items()}
    if isinstance(value, list):
        return [_as_named(each, back) for each in value]
    if isinstance(value, str):
        for copy, path in back.items():
            value = value.replace(copy, path)
    return value
