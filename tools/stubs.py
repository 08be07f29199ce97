"""Build hook: type stubs at the earlier paths of public modules, which go into the wheel.

At run time ``p2pmed/_moved.py`` serves those paths, but type checkers do not follow import hooks.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PACKAGE = Path(__file__).parents[1] / "p2pmed"
PUBLIC = ("__init__.py", "*answers.py", "service.py")
"""The modules of a moved folder that programs may import."""


def moved() -> dict[str, str]:
    """``MOVED``, read without importing the package, whose dependencies a build lacks."""
    tree = ast.parse((PACKAGE / "_moved.py").read_text("utf-8"))
    table = next(each for each in tree.body if ast.unparse(each).startswith("MOVED"))
    return ast.literal_eval(table.value)


def stubs() -> Iterator[tuple[str, str]]:
    """Each stub's path in the wheel, and the module that it stands for."""
    for old, new in moved().items():
        if old.startswith("web."):
            continue
        was, now = old.replace(".", "/"), PACKAGE / new.replace(".", "/")
        if now.with_suffix(".py").exists():
            yield f"p2pmed/{was}.pyi", f"p2pmed.{new}"
        for path in (path for pattern in PUBLIC for path in sorted(now.glob(pattern))):
            module = f"p2pmed.{new}.{path.stem}".removesuffix(".__init__")
            yield f"p2pmed/{was}/{path.stem}.pyi", module


class Stubs(BuildHookInterface):
    """Writes the stubs outside the source tree."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """An editable install gets none: a folder of stubs would hide the checkout."""
        self._folder = TemporaryDirectory()
        for path, module in stubs() if version == "standard" else ():
            file = Path(self._folder.name, path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(f"from {module} import *\n", "utf-8")
            build_data["force_include"][str(file)] = path

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Delete them."""
        self._folder.cleanup()
