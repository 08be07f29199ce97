"""The released commits, and a way to install one beside the checkout."""

import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).parents[2]
RELEASES = {
    "0.1.0": "f4e2a9b",
    "0.2.0": "14ab8440",
    "0.3.0": "8e3ccc6e",
    "0.4.0": "ceddfd85",
    "0.5.0": "40506b31",
    "0.6.0": "73347b4e",
    "0.7.0": "b594fe5b",
    "0.8.0": "8ba12e93",
    "0.9.0": "a8b1f1ff",
    "0.10.0": "0cf18fdc",
}
LAST = [*RELEASES][-1]
"""The release whose programs must keep working, and beside which a node must work."""


def git(*arguments):
    return subprocess.check_output(["git", "-C", ROOT, *arguments], encoding="utf-8")


def install(commit, site):
    """Install a commit's package, without its dependencies, into the folder ``site``."""
    packed = subprocess.check_output(["git", "-C", ROOT, "archive", commit])
    with tempfile.TemporaryDirectory() as source:
        subprocess.run(["tar", "-x", "-C", source], input=packed, check=True)
        pip = [sys.executable, "-m", "pip", "install", "-q", "--no-deps", "--no-compile"]
        subprocess.run([*pip, "--no-build-isolation", "--target", site, source], check=True)
