"""A Windows laptop under Wine, driven from Linux. ``P2PMED_WINE`` comes from tools/wine.sh."""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from p2pmed.testing.homes import PASSPHRASE

ROOT = Path(__file__).parents[2]
SERVER = "/usr/lib/wine/wineserver64"
sys.path.append(str(ROOT / "tests" / "web" / "browser"))  # window.py


class Laptop:
    def __init__(self, folder: Path, prefix: Path) -> None:
        self.folder, self.prefix = folder, prefix
        self._own = {"WINEPREFIX": str(prefix), "LC_ALL": "C.UTF-8"}
        self.python, self.wine = str(folder / "python"), str(folder / "wine")

    def run(self, *words: object, cwd: Path = ROOT, status: int = 0, secret: bool = True) -> str:
        """What a program printed until it ended; Wine's own services keep its pipe open."""
        ours = {"P2PMED_PASSPHRASE": PASSPHRASE, "P2PMED_CHEAP_KEYSTORE": "1"} if secret else {}
        reading, writing = os.pipe()
        fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 1 << 20)
        os.set_blocking(reading, False)
        with open(reading, "rb") as pipe, open(writing, "wb") as out:
            done = subprocess.run(
                list(map(str, words)), cwd=cwd, env=os.environ | ours, stdout=out, stderr=out
            )
            lines = (pipe.read() or b"").decode(errors="replace").splitlines()
        said = "".join(f"{line}\n" for line in lines if not line.startswith("wine: Read access"))
        assert done.returncode == status, said
        return said

    def switch_on(self) -> None:
        """Keep Wine running between programs, and start what starts at sign-in."""
        subprocess.run([SERVER, "-p60"], env=self._own)
        self.run(self.wine, "wineboot", secret=False)

    def pull_the_plug(self) -> None:
        """End every program of this prefix."""
        for flag in ("-k", "-w"):
            subprocess.run([SERVER, flag], env=self._own)


@pytest.fixture(scope="module")
def laptop(request: pytest.FixtureRequest, tmp_path_factory) -> Iterator[Laptop]:
    if "P2PMED_WINE" not in os.environ:
        pytest.skip("run it with: tox -e windows")
    folder = Path(os.environ["P2PMED_WINE"]).absolute()
    is_new = getattr(request.module, "NEW_LAPTOP", False)
    found = Laptop(folder, (tmp_path_factory.mktemp("laptop") if is_new else folder) / "prefix")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("WINEPREFIX", str(found.prefix))
        if not found.prefix.exists():
            found.run(found.wine, "cmd", "/c", "exit")
        found.pull_the_plug()
        found.switch_on()
        yield found
    found.pull_the_plug()
