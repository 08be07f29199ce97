"""Pages and papers say an interval in everyday words, whichever release stored it."""

import pytest

from p2pmed.medical.earlier.stored_english import read_stored_sentence
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.supply.medicines.checks.findings import gap
from p2pmed.medical.supply.medicines.dosing.quantities import how_often
from p2pmed.sentences import packed, say_amount, unpacked


@pytest.mark.parametrize(
    ("times", "every", "english", "chinese"),
    [
        (1, 2, "every other day", "隔日1次"),
        (1, 3, "once every 3 days", "每3天1次"),
        (1, 7, "once a week", "每周1次"),
        (1, 28, "once every 4 weeks", "每4周1次"),
        (2, 7, "twice on one day a week", "每周只用1天，当天2次"),
        (3, 5, "3 times on one day, every 5 days", "每5天只用1天，当天3次"),
        (3, 1, "3 times a day", "每天3次"),
    ],
)
def test_an_interval_reads_naturally(times, every, english, chinese):
    made = how_often(say_amount(2, "tablets", " "), times, every)
    for stored in (unpacked(packed(made)), read_stored_sentence(str(made), "dosage")):
        assert ClinicLanguage("en").dose(stored) == f"2 tablets {english}"
        assert ClinicLanguage("zh").amount(stored).startswith(chinese)


def test_a_gap_says_what_to_do():
    said = gap("pregnancy", "no rule covers this medicine, so look it up")
    assert ClinicLanguage("en").warning(said).endswith("so look it up")
    assert "请查阅说明书" in ClinicLanguage("zh").warning(said)
