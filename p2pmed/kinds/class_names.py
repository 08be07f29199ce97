"""Warn of a body that cannot be stored, or whose bytes would change if a class were renamed."""

from __future__ import annotations

import warnings
from contextlib import suppress
from typing import Any, get_args

import msgspec


def warn_of_class_names(body: type[Any]) -> None:
    """msgspec makes a tag of the class's name if it is given ``tag=True`` or only ``tag_field``."""
    found: list[Any] = [body]
    for each in found:
        parts = list(get_args(each))
        if isinstance(each, type) and issubclass(each, msgspec.Struct):
            tag = each.__struct_config__.tag
            if tag is not None and type("Renamed", (each,), {}).__struct_config__.tag != tag:  # type: ignore[attr-defined]
                text = f"renaming {each.__name__} would lose its entries: write tag={tag!r}"
                warnings.warn(text, stacklevel=3)
            with suppress(NameError):  # a field's class may be defined after its kind
                parts += (field.type for field in msgspec.structs.fields(each))
        found += [part for part in parts if part not in found]
    if float in found:
        text = f"{body.__name__} has a float, which no ledger holds: count in smaller units"
        warnings.warn(text, stacklevel=3)
