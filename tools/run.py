"""``make demo`` and ``make test`` without make: ``python tools/run.py demo``, or ``test``.

Each sets up .venv first; ``make test`` itself calls this file.
Further arguments go to ``p2pmed demo`` or to pytest.
"""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VENV = ROOT / ".venv"
PYTHON = VENV / ("Scripts/python.exe" if sys.platform == "win32" else "bin/python")
PIP = (PYTHON, "-m", "pip", "install", "--quiet", "--constraint", "constraints.txt")


def run(*words):
    child = subprocess.Popen(words, cwd=ROOT)
    try:
        child.wait()
    except KeyboardInterrupt:  # it was told too, and cleans up
        sys.exit(child.wait())
    if child.returncode:
        sys.exit(child.returncode)


def once(name, *commands):
    """Run the commands unless they ran since the dependencies changed; the Makefile's stamps."""
    stamp = VENV / name
    changed = max((ROOT / each).stat().st_mtime for each in ("pyproject.toml", "constraints.txt"))
    if not stamp.exists() or stamp.stat().st_mtime < changed:
        for words in commands:
            run(*words)
        stamp.touch()


def main(job="", *more):
    if job not in ("demo", "test"):
        sys.exit(__doc__)
    if sys.version_info < (3, 14):
        sys.exit("Python 3.14 or later is needed")
    # Images for containers often set it, and then each process would compile p2pmed anew.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    make = (sys.executable, "-m", "venv", VENV)
    once(".installed", make, (*PIP, "--upgrade", "pip>=25.1"), (*PIP, "--editable", ".[clinic]"))
    if job == "demo":
        run(PYTHON, "-m", "p2pmed", "demo", *more)
        return
    once(".tested", (*PIP, "--group", "test"))
    listed = ROOT / "tests" / ("quick.txt" if sys.platform == "linux" else "portable.txt")
    lines = listed.read_text(encoding="utf-8").splitlines()
    tests = [f"tests/{line}" for line in lines if line[:1].isalpha()]
    options = ("-q", "-n2", "--dist=worksteal", "-m", "not slow and not lengthy")
    run(PYTHON, "-P", "-m", "pytest", *options, *tests, *more)


if __name__ == "__main__":
    main(*sys.argv[1:])
