"""A Windows laptop under Wine, driven from Linux. ``P2PMED_WINE`` comes from tools/wine.sh."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryFile

import pytest

from p2pmed.testing.homes import PASSPHRASE

ROOT = Path(__file__).parents[2]
sys.path.append(str(ROOT / "tests" / "web" / "browser"))  # window.py


class Laptop:
    def __init__(self, folder: Path, prefix: Path) -> None:
        self.folder, self.prefix = folder, prefix
        self.python, self.wine = str(folder / "python"), str(folder / "wine")

    def run(self, *words: object, cwd: Path = ROOT, status: int = 0, secret: bool = True) -> str:
        """What a program prints: into a file, since Wine's own services would keep a pipe open."""
        ours = {"P2PMED_PASSPHRASE": PASSPHRASE, "P2PMED_CHEAP_KEYSTORE": "1"} if secret else {}
        with TemporaryFile() as file:
            done = subprocess.run(
                list(map(str, words)),
                cwd=cwd,
                env=os.environ | ours,
                input=b"",
                stdout=file,
                stderr=file,
            )
            file.seek(0)
            lines = file.read().decode(errors="replace").splitlines()
        said = "".join(f"{line}\n" for line in lines if not line.startswith("wine: Read access"))
        assert done.returncode == status, said
        return said

    def pull_the_plug(self) -> None:
        """End every program of this prefix."""
        for flag in ("-k", "-w"):
            subprocess.run(["/usr/lib/wine/wineserver64", flag], env={"WINEPREFIX": self.prefix})


@pytest.fixture(scope="module")
def laptop(request: pytest.FixtureRequest, tmp_path_factory) -> Iterator[Laptop]:
    if "P2PMED_WINE" not in os.environ:
        pytest.skip("run it with: tox -e windows")
    folder = Path(os.environ["P2PMED_WINE"]).absolute()
    is_new = getattr(request.module, "NEW_LAPTOP", False)
    found = Laptop(folder, (tmp_path_factory.mktemp("laptop") if is_new else folder) / "prefix")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("WINEPREFIX", str(found.prefix))
        yield found
    found.pull_the_plug()
