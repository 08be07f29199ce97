"""Lets the tests of this folder import its other modules, and share their servers."""

from __future__ import annotations

import sys
from pathlib import Path

from tests.county.conftest import access, seaweed, server  # noqa: F401

sys.path.append(str(Path(__file__).parent))
