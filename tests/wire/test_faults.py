"""A wrong field is told in words, by its name and without what stood there."""

from __future__ import annotations

import json

import msgspec
import pytest

from p2pmed.errors import ConfigError, InvalidTransaction
from p2pmed.kinds.fields import check_body
from p2pmed.medical import Dispense, Recall, kinds
from p2pmed.node.home.config import Config, read_config, write_config
from p2pmed.wire.faults import PATTERNS

GTIN = "09506000134352"


def test_every_pattern_of_a_transaction_has_words() -> None:
    """Nobody at a counter is shown a regular expression."""
    schemas = msgspec.json.schema_components([kind.body for kind in kinds()])
    found = set(_patterns(json.loads(json.dumps(schemas))))
    assert found
    assert found <= set(PATTERNS)


def _patterns(schema: object) -> list[str]:
    if isinstance(schema, list):
        return [found for each in schema for found in _patterns(each)]
    if not isinstance(schema, dict):
        return []
    own = [schema["pattern"]] if isinstance(schema.get("pattern"), str) else []
    return own + [found for each in schema.values() for found in _patterns(each)]


@pytest.mark.parametrize(
    ("body", "said"),
    [
        (Dispense(gtin=GTIN, serial="阿莫西林"), "serial: not 1 to 20 letters"),
        (Dispense(gtin=GTIN, serial="A" * 21), "serial: not 1 to 20 letters"),
        (Recall(gtin=GTIN, lot="L1", reason="bad pills"), "reason: use only letters"),
    ],
)
def test_what_a_field_should_look_like_is_said(body: msgspec.Struct, said: str) -> None:
    """By the field's name, without its contents."""
    with pytest.raises(InvalidTransaction) as caught:
        check_body(body)  # type: ignore[arg-type]
    assert str(caught.value).startswith(said)
    assert "regex" not in str(caught.value)


def test_settings_that_no_node_can_use_are_refused_when_they_are_written() -> None:
    """A port that there is none of is told at ``init``, not when the clinic opens."""
    with pytest.raises(ConfigError, match="port: more than 65535"):
        write_config(Config(port=99_999))
    with pytest.raises(ConfigError, match=r"p2pmed\.toml: mesh\.size: expected `int`, got `str`"):
        read_config('[mesh]\nsize = "four"\n')
