"""Builds the applications that ship with p2pmed, by the names in ``bundled.py``."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing, contextmanager, nullcontext
from typing import TYPE_CHECKING

from p2pmed.functions.hooks import load
from p2pmed.node.application import Application
from p2pmed.node.home.config import Config, read_config
from p2pmed.node.hosting.bundled import COPIES, COUNTY, MEDICINE, is_medicine_installed
from p2pmed.storage.home import HomeFile, read_home

if TYPE_CHECKING:
    from pathlib import Path

    from p2pmed.ledger.history import Copies


def medicine() -> Application:
    """The medical application, or an empty one if it is not installed."""
    made: Application = load(MEDICINE)() if is_medicine_installed() else Application()
    return made


def bundled(settings: Config, *, has_medicine: bool) -> tuple[Application, ...]:
    """Those that a node with these settings runs."""
    is_county = settings.database or settings.store
    return (*([medicine()] if has_medicine else ()), *([load(COUNTY)()] if is_county else ()))


@contextmanager
def copies_at(folder: Path) -> Iterator[Copies | None]:
    """``copies_of`` a home that is only read, by its own settings."""
    copies = copies_of(folder, read_config(read_home(folder, HomeFile.CONFIG)))
    with closing(copies) if copies else nullcontext():
        yield copies


def copies_of(folder: Path, settings: Config) -> Copies | None:
    """Where a home reads the entries and blocks that it has dropped; ``None`` without a store."""
    return load(COPIES)(folder, settings) if settings.store else None
