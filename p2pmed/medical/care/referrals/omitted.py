"""Find the restricted medicines that a referral leaves out, to tell its sender."""

from __future__ import annotations

from collections.abc import Container

from p2pmed.medical.fhir.category import Category
from p2pmed.medical.patient.chart import Chart
from p2pmed.medical.patient.chart.service import Opened


def omitted_medicines(
    opened: Opened, chart: Chart, along: Container[bytes] = (), whole: Container[Category] = ()
) -> dict[str, bytes]:
    """By name, the newest record of each current medicine that is restricted and stays behind.

    The records ``along`` go with the letter, and so do the categories ``whole``.
    """
    newest = {each.name: each.record for each in reversed(chart.medicines.items)}
    closed = {e.id for e in opened.items if e.restriction and e.restriction not in whole}
    return {name: at for name, at in newest.items() if at in closed and at not in along}
