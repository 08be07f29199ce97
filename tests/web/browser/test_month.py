"""A month's end in a real browser: the nurse signs, a stick is carried, the county looks."""

from __future__ import annotations

import os
from pathlib import Path

from person import faults
from window import PASSPHRASE, PHONE

from p2pmed.app.drives.bundle_export import export_bundle
from p2pmed.app.drives.bundle_import import import_bundle
from p2pmed.app.web.server import serve_http
from p2pmed.functions.calendars import DAY_ZERO
from p2pmed.medical import Demographics, PatientName
from p2pmed.node.home.setup import create_network, init_home, self_enrol
from p2pmed.node.node import open_node
from p2pmed.testing import until

from .test_taps import Thumb


def opened(folder, name, role, place):
    home = folder / name
    init_home(home, name=name, roles=[role], place=place, passphrase=PASSPHRASE, cheap=True)
    self_enrol(folder / "authority", PASSPHRASE, home, PASSPHRASE)
    return open_node(home, passphrase=PASSPHRASE, network=False)


async def looked_at(browser, name):
    assert await faults(browser) == []
    if folder := os.environ.get("P2PMED_PICTURES"):
        await browser.picture(Path(folder) / f"{name}.png")


async def test_a_nurse_closes_a_month_and_the_county_sees_it(browser, tmp_path):
    """It takes two taps from *Today*; a number opens its visits."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    async with (
        opened(tmp_path, "Mu", "clinic", "shan/mu") as mu,
        opened(tmp_path, "Office", "county", "shan") as county,
        serve_http(mu, 0) as port,
        serve_http(county, 0) as county_port,
    ):
        await until(lambda: county.status()["entries"], "the county's first entry is on its disk")
        await export_bundle(county, tmp_path / "down")
        await import_bundle(mu, tmp_path / "down")
        names = (PatientName(text="Wang Mei"),)
        who = Demographics(patient=mu.patients.new_pseudonym(), names=names, birth_date="1990")
        patient, _ = await mu.patients.register(who)
        day = (mu.reports.period()[0].last - DAY_ZERO).days
        await mu.visits.record(patient, confirmed=("Malaria",), at=mu.desk.days.clock_ms(day, 600))
        await mu.stock.item("net", "Bed net")
        await mu.stock.receive("net", "30", day=day)
        thumb = Thumb(browser)
        await browser.size(*PHONE)
        await browser.go(f"http://127.0.0.1:{port}/today")
        await browser.enter("[name=words]", PASSPHRASE)
        await thumb.press("[href='/reports']")
        await looked_at(browser, "report")
        await thumb.press("[value=sign]")
        shown = await browser.text("main")
        assert "Revision 1" in shown, shown
        assert thumb.taps <= 6
        await thumb.press("td a[href$='row=5']")
        assert "Wang Mei" in await browser.text("table")
        await looked_at(browser, "register")
        saved = "return fetch(document.querySelector('[href$=csv]').href).then(e => e.text())"
        assert '"Wang Mei"' in await browser.run(saved)
        await mu.visits.record(patient, weight="60", at=mu.desk.days.clock_ms(day - 1, 600))
        await browser.go(f"http://127.0.0.1:{port}/reports")
        assert "years sex not known 1 2" in " ".join((await browser.text("#changed")).split())
        await looked_at(browser, "changed")
        await export_bundle(mu, tmp_path / "up")
        await import_bundle(county, tmp_path / "up")
        await browser.go(f"http://127.0.0.1:{county_port}/county")
        await browser.enter("[name=words]", PASSPHRASE)
        await thumb.press("[href='/totals']")
        assert "Malaria, confirmed 1 1" in " ".join((await browser.text("#totals")).split())
        await looked_at(browser, "totals")
