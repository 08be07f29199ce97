"""Rules applied without a node."""

# ruff: noqa: F401
import sys
from pathlib import Path

from toy_hamlet import hamlet, new_hamlet
from toy_ward import entropy, ward

sys.path.append(str(Path(__file__).parent))  # toy_mesh.py
