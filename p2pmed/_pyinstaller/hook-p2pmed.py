"""PyInstaller's hook: p2pmed imports most modules on first use, and reads files beside them."""

# ruff: noqa: N999
from __future__ import annotations

from importlib.util import find_spec
from pathlib import Path

import p2pmed

_PACKAGE = Path(p2pmed.__file__).parent
_FILES = [
    path.relative_to(_PACKAGE.parent)
    for path in sorted(_PACKAGE.rglob("*"))
    if path.is_file() and not {"__pycache__", "_pyinstaller"} & set(path.parts)
]
_MODULES = (".".join(path.with_suffix("").parts) for path in _FILES if path.suffix == ".py")

hiddenimports = [name.removesuffix(".__init__") for name in _MODULES]
datas = [
    (str(_PACKAGE.parent / path), str(path.parent))
    for path in _FILES
    if path.suffix not in (".py", ".pyi")
]
if (_NEPALI := find_spec("nepali_datetime")) and _NEPALI.origin:  # it brings no hook of its own
    datas.append((str(Path(_NEPALI.origin).parent / "data"), "nepali_datetime/data"))
