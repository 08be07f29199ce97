"""What a program does with a typed value: change a copy of it, or print it."""

from __future__ import annotations

import dataclasses
from enum import Enum
from typing import TYPE_CHECKING

from msgspec import Struct, structs

if TYPE_CHECKING:
    from dataclasses import replace as replace  # mypy checks the fields that this one is given
else:

    def replace(value, /, **changes):
        """Copy a value with some fields changed. They are checked as its constructor does."""
        if dataclasses.is_dataclass(value):
            return dataclasses.replace(value, **changes)
        return structs.replace(value, **changes)


def reveal(value: object) -> str:
    """Show a value with its contents, without the fields that have their default.

    Its ``repr`` shows only its type, so that no patient's data gets into a log by accident.
    """
    if isinstance(value, Struct):
        given = ((each, getattr(value, each.name)) for each in structs.fields(value))
        said = (f"{field.name}={reveal(each)}" for field, each in given if each != field.default)
        return f"{type(value).__name__}({', '.join(said)})"
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        names = (each.name for each in dataclasses.fields(value) if each.repr)
        said = (f"{name}={reveal(getattr(value, name))}" for name in names)
        return f"{type(value).__name__}({', '.join(said)})"
    if isinstance(value, tuple):
        return f"({', '.join(map(reveal, value))}{',' * (len(value) == 1)})"
    if isinstance(value, list):
        return f"[{', '.join(map(reveal, value))}]"
    return repr(value.value if isinstance(value, Enum) else value)
