"""While today's date is in doubt, pages link to its confirmation and name no command."""

import pytest

from p2pmed.errors import ConfigError
from p2pmed.functions.clinic_days import doubts_of_today
from p2pmed.values import replace
from p2pmed.web.pages.languages import Language
from tests.medical.care.visits.test_questions import IBUPROFEN, fields
from tests.medical.care.visits.test_sheet import words

COMMAND = "p2pmed clock confirm DATE"


@pytest.mark.parametrize(
    ("doubt", "value"), [("unconfirmed_since_ms", 0), ("is_ledger_ahead", True)]
)
async def test_a_warning_names_no_command(clinic, monkeypatch, doubt, value):
    """Only its display changes: a prescription's accepted warnings are compared by text."""
    node = clinic.node
    await node.medicines.adopt()
    await node.patients.receive(family="Mei", gender="male", age="30")
    at = await clinic.find("Mei")
    monkeypatch.setattr(type(node.desk), doubt, lambda _: value)
    for path in ("give/check", "visit"):
        _, _, page = await clinic.post(f"{at}/{path}", **dict(fields([IBUPROFEN], {"pulse": "80"})))
        assert "right, confirm it." in words(page)
        assert COMMAND not in words(page)
    with pytest.raises(ConfigError, match=COMMAND) as refused:
        node.desk.days.must_be_sure()
    [warning] = doubts_of_today(node)
    for language in map(Language, ("en", "es", "fr", "zh", "ar")):
        assert "p2pmed" not in language.care(warning) + language.told(refused.value)


async def test_the_clock_s_own_page_names_no_command(clinic, monkeypatch):
    """The banner above it has the link."""
    status = replace(clinic.node.clock.show(), unconfirmed_since="2020-01-01")
    monkeypatch.setattr(type(clinic.node.clock), "_status", lambda _: status)
    _, _, page = await clinic.post("/acts/clock.show")
    assert "last in use" in page
    assert 'href="/acts/clock.confirm"' in page
    assert "look at a calendar, then" not in words(page).lower()
