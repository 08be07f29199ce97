"""Tell PyInstaller what p2pmed loads by name; the entry point ``pyinstaller40`` leads it here."""

from __future__ import annotations

from pathlib import Path


def hook_folders() -> list[str]:
    """The folders with PyInstaller's hooks."""
    return [str(Path(__file__).parent)]
