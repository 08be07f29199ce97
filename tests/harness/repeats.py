"""Parameters that only repeat a test, such as further seeds, are left to ``make test-slow``."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import pytest


def first(count: int, values: Iterable[Any]) -> list[Any]:
    """All ``values`` as parameters; those after the first ``count`` are marked slow."""
    return [
        pytest.param(value, marks=() if place < count else pytest.mark.slow)
        for place, value in enumerate(values)
    ]
