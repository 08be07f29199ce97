"""Lets the tests of this folder import ``decoders`` and ``mutations``."""

from __future__ import annotations

import gc
import sys
from pathlib import Path

import pytest

from p2pmed.aio.loop import GARBAGE_AFTER, SWITCH_S

sys.path.append(str(Path(__file__).parent))


@pytest.fixture(autouse=True)
def _as_a_running_node():
    """The interpreter's settings of ``p2pmed run``."""
    interval, thresholds = sys.getswitchinterval(), gc.get_threshold()
    sys.setswitchinterval(SWITCH_S)
    gc.set_threshold(GARBAGE_AFTER)
    yield
    sys.setswitchinterval(interval)
    gc.set_threshold(*thresholds)
