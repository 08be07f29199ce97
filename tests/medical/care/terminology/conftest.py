"""A library on a disk, and FHIR packages as its registry gives them."""

from __future__ import annotations

import io
import json
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from p2pmed.medical.runtime.library import Library, open_library
from p2pmed.node.desk import NodeDesk

Pack = Callable[..., Path]


@pytest.fixture
def library(tmp_path: Path) -> Iterator[Library]:
    """An empty one."""
    found = open_library(tmp_path)
    yield found
    found.close()


class Clinic(NodeDesk):
    """The part of a desk that the library's functions use, without a running node."""

    def __init__(self, library: Library) -> None:
        self.library = library

    def now_ms(self) -> int:
        return 1_800_000_000_000


@pytest.fixture
def clinic(library: Library) -> Clinic:
    """A desk with the library, its clock standing still."""
    return Clinic(library)


@pytest.fixture
def pack(tmp_path: Path) -> Pack:
    """``pack(resource, ..., name=...)``: a FHIR package with these resources."""

    def made(*resources: dict[str, Any], name: str = "clinic.test", **files: bytes) -> Path:
        path = tmp_path / f"{name}.tgz"
        inside = {
            "package.json": json.dumps({"name": name, "version": "1.0.0"}).encode(),
            ".index.json": b'{"index-version": 2, "files": []}',
        }
        for number, each in enumerate(resources):
            inside[f"{each['resourceType']}-{number}.json"] = json.dumps(each).encode()
        inside |= {each.replace("_", "."): content for each, content in files.items()}
        with tarfile.open(path, "w:gz") as archive:
            for each, content in inside.items():
                entry = tarfile.TarInfo(f"package/{each}")
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))
        return path

    return made
