"""JSON schemas of typed values, and the hooks by which pydantic and FastAPI use them."""

from __future__ import annotations

from functools import partial
from typing import Any, Literal

from p2pmed.errors import P2pmedError
from p2pmed.functions.answers import schema
from p2pmed.functions.json_values import from_json, to_json


def json_schema(kind: type, *, of: Literal["input", "output"] = "input") -> dict[str, Any]:
    """Return the JSON schema of a type, as ``from_json`` accepts it or as ``to_json`` writes it."""
    return schema(kind, is_input=of == "input")


def core_schema_of(kind: type) -> Any:
    """Tell pydantic to convert by ``from_json`` and ``to_json``. Only pydantic calls this."""
    from pydantic_core import core_schema

    return core_schema.no_info_plain_validator_function(
        partial(_validated, kind),
        ref=f"{kind.__module__}.{kind.__qualname__}",
        serialization=core_schema.plain_serializer_function_ser_schema(to_json, when_used="json"),
    )


def _validated(kind: type, given: object) -> object:
    from pydantic_core import PydanticCustomError

    try:
        return given if isinstance(given, kind) else from_json(kind, given)
    except P2pmedError as error:
        reported = {"text": str(error), "field": error.field, "hint": str(error.hint)}
        raise PydanticCustomError("p2pmed", "{text}", reported) from None
