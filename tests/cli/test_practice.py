"""``p2pmed practice`` refuses a real home. ``tests/docs/test_newcomer.py`` runs its sites."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from p2pmed.node.home.setup import create_network, init_home, self_enrol

PROGRAM = [sys.executable, "-m", "p2pmed"]


def test_nobody_practises_in_a_real_home(tmp_path: Path) -> None:
    """Whoever mistypes a folder is told, and nothing starts."""
    home = tmp_path / "clinic-a"
    create_network(tmp_path / "authority", "Shan", "for these tests only", cheap=True)
    words = {"passphrase": "for these tests only", "cheap": True}
    init_home(home, name="a", roles=["clinic"], place="a", **words)
    self_enrol(tmp_path / "authority", words["passphrase"], home, words["passphrase"])
    done = subprocess.run(
        [*PROGRAM, "practice", "--home", str(home)], capture_output=True, text=True, check=False
    )
    assert done.returncode == 1
    assert "no practice home" in done.stderr
