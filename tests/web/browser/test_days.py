"""Each role's day in a real browser, in a village of four real nodes.

``tox -e pages`` plays it with 50,000 patients, and holds each page to its time.
``P2PMED_VILLAGE`` names a folder that keeps such a village for the next run, and
``P2PMED_PICTURES`` one for a picture of each page.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from statistics import median

import pytest
from person import Person
from roles import ROLES, Day
from village import make_village, village
from window import LAPTOP, PHONE

from p2pmed.web.pages.site import HERE, Site

MANY = 50_000
MS_MAX = 300
SIZES = {"phone": PHONE, "laptop": LAPTOP}
ELSEWHERE = {"smart.html", "trust.html"}
"""Pages of nobody's day; ``test_smart.py`` and ``test_lan.py`` have them."""


async def played(browser, folder, made, size, language):
    """Whoever sat at the browser, after the whole day."""
    pictures = None
    if wanted := os.environ.get("P2PMED_PICTURES"):
        pictures = Path(wanted) / f"{size}-{language}"
        pictures.mkdir(parents=True, exist_ok=True)
    person = Person(browser, language, pictures)
    await browser.size(*SIZES[size])
    async with village(folder / "village", made) as running:
        day = Day(running, person, folder)
        for role in ROLES:
            await role(day)
    shutil.rmtree(folder / "village")
    return person


@pytest.mark.timeout(900)  # a checker reads a hundred pages
@pytest.mark.parametrize(("size", "language"), [("phone", "ar"), ("laptop", "en")])
async def test_a_day_in_the_village(browser, tmp_path, monkeypatch, size, language):
    """All work gets done on pages that are small, fit the screen, can be read by everybody, ask no
    other host and name nobody in an address; and there is no page that nobody needed.
    """
    shown, show = set(), Site.show

    def noted(site, request, template, *more, **words):
        shown.add(template)
        return show(site, request, template, *more, **words)

    monkeypatch.setattr(Site, "show", noted)
    await make_village(tmp_path / "made", 40)
    person = await played(browser, tmp_path, tmp_path / "made", size, language)
    assert person.wrong == []
    templates = (HERE / "templates").iterdir()
    pages = {each.name for each in templates if "{% extends" in each.read_text("utf-8")}
    assert pages - shown == ELSEWHERE


@pytest.fixture(scope="module")
def kept(tmp_path_factory):
    return Path(os.environ.get("P2PMED_VILLAGE") or tmp_path_factory.mktemp("kept")) / str(MANY)


@pytest.mark.slow
@pytest.mark.timeout(7_200)
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("language", ["en", "zh", "ar"])
async def test_a_day_among_many_patients(browser, tmp_path, kept, size, language):
    """The same with 50,000 patients at every place, and no page takes longer than it may."""
    if not kept.exists():
        await make_village(tmp_path / "made", MANY)
        shutil.move(tmp_path / "made", kept)
    person = await played(browser, tmp_path, kept, size, language)
    seen = sorted(person.seen, key=lambda each: -each.ms)
    largest = max(seen, key=lambda each: each.size)
    print(f"\n{size}, {language}: {len(seen)} pages, median {median(x.ms for x in seen):.0f} ms")
    print(f"largest: {largest.name}, {largest.size / 1_000:.0f} kB")
    print("slowest:", ", ".join(f"{each.name} {each.ms:.0f} ms" for each in seen[:12]))
    assert person.wrong == []
    assert [each for each in seen if each.ms >= MS_MAX] == []
