"""The HTTP interface described for machines: OpenAPI 3.1, from what the acts declare."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from typing import Any, Final

from p2pmed.exports import running_version
from p2pmed.functions.function import DeclaredOperation, Function

_PROBLEM: Final = {
    "type": "object",
    "properties": {
        "type": {"type": "string"},
        "status": {"type": "integer"},
        "title": {"type": "string", "description": "one sentence for a person"},
        "detail": {"type": "string", "description": "what to do next"},
        "class": {"type": "string", "description": "such as invalid, not-found or conflict"},
        "code": {"type": "string", "description": "the cause; it stays when the words change"},
        "field": {"type": "string", "description": "the argument at fault, or empty"},
        "written": {
            "type": "array",
            "items": {"type": "string"},
            "description": "the ids of entries that were saved before the failure, if any",
        },
    },
    "required": ["type", "status", "title", "detail"],
}
_IDEMPOTENCY: Final = {
    "name": "Idempotency-Key",
    "in": "header",
    "required": False,
    "description": "new for each request; a repeat within 7 days gets the first answer",
    "schema": {"type": "string", "pattern": "^[!#-~]{1,255}$"},
}
_FAULTS: Final = {
    "400": "an argument is wrong; the title names it",
    "401": "no token, or one that does not hold",
    "403": "this token, or this reader, may not",
    "404": "what an argument names is not known here",
    "409": "it does not fit what is recorded, or the first request with this key is still running",
    "410": "it was booked under this Idempotency-Key, and the answer is gone",
    "415": "the arguments are not JSON",
    "421": "the request names another host",
    "422": "this Idempotency-Key was used for another request",
    "423": "nobody who may has unlocked the node",
    "500": "a fault of the node",
    "503": "what it needs is out of reach now, or the node is closing",
}
_WAIT: Final = {
    "type": "integer",
    "minimum": 0,
    "maximum": 86_400,
    "description": "seconds to wait until the transaction is final",
}


def openapi(functions: Iterable[Function], server: str) -> dict[str, Any]:
    """The whole interface of a node with these functions."""
    operations = [(function, operation) for function in functions for operation in function.acts()]
    named: dict[str, Any] = {"Problem": _PROBLEM}
    tags: dict[str, str] = {}
    for function, _ in operations:  # those of one name share a tag; the first says what it is
        tags.setdefault(function.name, function.help)
    paths = {}
    for function, operation in operations:
        try:
            paths[f"/v1/{operation.operation}"] = {"post": _operation(operation)}
        except Exception as error:  # an application's type without a schema hides no other
            if function.service.startswith("p2pmed."):
                raise
            logging.getLogger(__name__).warning("%s has no schema: %r", operation.operation, error)
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "p2pmed",
            "version": running_version(),
            "description": "Everything that a clinic's node can do, for programs on its machine.",
        },
        "servers": [{"url": server}],
        "security": [{"token": []}],
        "tags": [{"name": name, "description": help} for name, help in tags.items()],
        "paths": _by_name(paths, named),
        "components": {
            "schemas": named,
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
        },
    }


def _by_name(part: Any, named: dict[str, Any]) -> Any:
    """``part`` with each object that has a title kept in ``named`` once, and referred to.

    Generators of clients make a class of each. Of two that share a title, the second stays whole.
    """
    if isinstance(part, list):
        return [_by_name(each, named) for each in part]
    if not isinstance(part, dict):
        return part
    part = {name: _by_name(each, named) for name, each in part.items()}
    title = part.get("title")
    if isinstance(title, str) and named.setdefault(title, part) == part:
        return {"$ref": f"#/components/schemas/{title}"}
    return part


def _operation(operation: DeclaredOperation) -> dict[str, Any]:
    requested, public = operation.request(), ", ".join(each.name for each in operation.public)
    text = f"{operation.text}\n\nPublic: {public}." if public else operation.text
    if local := ", ".join(each.name for each in operation.parameters if each.is_local):
        text += f"\n\nRefused over HTTP, because they name files on the node: {local}."
    if operation.writes:
        requested["properties"]["wait_s"] = _WAIT
    problem = {"schema": {"$ref": "#/components/schemas/Problem"}}
    faults = {
        status: {"description": words, "content": {"application/problem+json": problem}}
        for status, words in _FAULTS.items()
    }
    return {
        "operationId": operation.operation.replace(".", "_"),
        "tags": [operation.function],
        "summary": operation.help,
        "description": text,
        **({"parameters": [_IDEMPOTENCY]} if operation.writes or operation.does else {}),
        "requestBody": {"required": True, "content": {"application/json": {"schema": requested}}},
        "responses": {
            "200": {
                "description": "done; of a transaction, `verdict` says whether the rules allow it",
                "content": {"application/json": {"schema": operation.response()}},
            },
            **faults,
        },
    }
