"""The version of what is being built, for hatchling: pip must see that a later commit is newer.

A commit with the tag ``v<next>`` is that release. Between releases it is ``<next>.dev<commits>``,
counted from the last release. A source archive has no history, and says in its PKG-INFO what it is.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

NEXT = "0.11.0"
RELEASED = "0cf18fdc300d9f944188eb2099340a3d57bca896"
"""The commit of the release before (0.10.0)."""
ROOT = Path(__file__).parents[1]


def version() -> str:
    """Of this checkout or source archive."""
    archive = ROOT / "PKG-INFO"
    if archive.is_file():
        lines = archive.read_text(encoding="utf-8").splitlines()
        return next(line.split()[1] for line in lines if line.startswith("Version:"))
    refs = ROOT / "tools" / "archived_refs.txt"  # `git archive` writes the commit's tags into it
    if refs.is_file() and f"tag: v{NEXT}" in refs.read_text(encoding="utf-8").strip().split(", "):
        return NEXT
    try:
        if f"v{NEXT}" in _git("tag", "--points-at", "HEAD"):
            return NEXT
        return f"{NEXT}.dev{_git('rev-list', '--count', f'{RELEASED}..HEAD')[0]}"
    except OSError, subprocess.CalledProcessError:
        return f"{NEXT}.dev0"  # no git, or a history that was cut off


def _git(*words: str) -> list[str]:
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=True)
    return done.stdout.split()
