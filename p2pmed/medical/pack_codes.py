"""The former place of ``p2pmed.medical.supply.drugs.codes``."""

from __future__ import annotations

import warnings
from typing import Any

from p2pmed.medical.supply.drugs import codes


def __getattr__(name: str) -> Any:
    if name not in codes.__all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    text = "p2pmed.medical.pack_codes is now p2pmed.medical.supply.drugs.codes"
    warnings.warn(text, DeprecationWarning, stacklevel=2)
    return getattr(codes, name)
