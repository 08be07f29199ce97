"""Weight for length by the WHO's tables, which are found as the other real data is."""

from __future__ import annotations

from datetime import timedelta

import pytest
from published import DATA

from p2pmed.errors import INPUT_ERRORS
from p2pmed.medical import Demographics, PatientName
from p2pmed.medical.care.visits.measurements.danger_signs import MODERATE, THIN
from p2pmed.medical.care.visits.measurements.growth import GrowthTables, read_table, z_score
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.patient.chart import Age

FOLDER = DATA / "who-growth"

pytestmark = pytest.mark.skipif(not FOLDER.is_dir(), reason="no growth tables; set P2PMED_DATA")


def text(name):
    return (FOLDER / f"{name}anthro.txt").read_text()


def test_z_scores_are_those_of_the_who():
    """The first two were worked out from the files' rows, one beyond 3 SD."""
    tables = GrowthTables(
        length=read_table(text("wfl"), "length"), height=read_table(text("wfh"), "height")
    )
    assert z_score(tables, 11.0, 95, gender="female", age=Age.of(36)) == -2.72
    assert z_score(tables, 5.0, 69, gender="male", age=Age.of(8)) == -5.85
    assert z_score(tables, 5.0, 69, gender="unknown", age=Age()) == -5.85
    assert z_score(tables, 2.0, 44, gender="male", age=Age.of(0)) is None


def test_a_table_that_a_spreadsheet_saved_again_is_the_same():
    """With semicolons and decimal commas."""
    again = text("wfl").replace("\t", ";").replace(".", ",")
    assert read_table(again, "length") == read_table(text("wfl"), "length")


@pytest.mark.parametrize(
    "spoil",
    [
        lambda _: "",
        lambda _: text("wfh"),
        lambda _: text("wei"),
        lambda good: good[: len(good) // 2],
        lambda good: good.replace("8.1955", "81.955"),
        lambda good: good.replace("8.1955", "nan"),
    ],
)
def test_another_or_a_damaged_table_is_refused(spoil):
    """No child is judged by it."""
    with pytest.raises(INPUT_ERRORS):
        read_table(spoil(text("wfl")), "length")


async def test_a_boy_whom_the_coarse_limit_misses_is_seen_first_by_the_tables(opened_at):
    """6.3 kg at 69 cm is under -3 SD for a boy; 6.8 kg is moderate wasting."""
    node = await opened_at("clinic")
    born = (clinic_today(node) - timedelta(days=250)).isoformat()
    names, new = (PatientName(text="Bo"),), node.patients.new_pseudonym()
    await node.patients.register(
        Demographics(patient=new, names=names, birth_date=born, gender="male")
    )

    async def danger(weight):
        return (await node.visits.record(new, weight=weight, height="69", sure=True)).danger

    assert (await danger("6.3")).level is None
    await node.visits.load_growth(text("wfl"), text("wfh"))
    severe, moderate = await danger("6.3"), await danger("6.8")
    assert (severe.words, severe.z_score) == ((THIN,), -3.33)
    assert (moderate.level, moderate.again) == (None, (MODERATE,))
