"""The Python programs on the manual's pages run, and print what the pages show."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[2] / "docs"


def blocks(page: str, language: str) -> list[str]:
    """Fenced blocks of one language, in order."""
    text = (DOCS / page).read_text(encoding="utf-8")
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


def run_shell(script: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """Run in ``folder`` as a reader would."""
    environment = {
        **os.environ,
        "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
        "P2PMED_CHEAP_KEYSTORE": "1",
        "TMPDIR": str(folder),
    }
    return subprocess.run(
        ["bash", "-euc", script],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=280,
        check=False,
    )


PROGRAMS = sorted(
    str(path.relative_to(DOCS))
    for path in DOCS.rglob("*.md")
    if "```python" in path.read_text(encoding="utf-8")
)


@pytest.mark.timeout(300)  # the tutorial starts a dozen nodes, twice
@pytest.mark.parametrize("page", PROGRAMS)
def test_the_programs_of_a_page_run(page: str, tmp_path: Path) -> None:
    """All Python of a page, in order, is one program that runs twice without a warning."""
    (tmp_path / "program.py").write_text("".join(blocks(page, "python")), encoding="utf-8")
    done = run_shell("python -W error program.py >/dev/null; python -W error program.py", tmp_path)
    assert done.returncode == 0, done.stderr
    assert done.stderr == ""
    for shown in blocks(page, "text"):
        for line in shown.splitlines():
            assert line in done.stdout, f"{line!r} is not printed:\n{done.stdout}"
