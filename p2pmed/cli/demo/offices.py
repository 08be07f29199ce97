"""What a clinic cannot make up alone: a county's prices and feedback, and an insurer's scheme."""

from __future__ import annotations

import random
from collections.abc import Sequence
from datetime import date, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from p2pmed.cli.demo.morning import OperationCaller
from p2pmed.cli.demo.village import Village
from p2pmed.cli.demo.year import ROLES, SEED, YEAR_DAYS
from p2pmed.medical.public_health.feedback.slips import QUESTIONS
from p2pmed.medical.supply.prices.table_file import loose_gtin

PRODUCT: Final = "village-year"
FAMILY: Final = 3
FAMILIES: Final = 4
SLIPS: Final = 50
DRAWN: Final = 36
ANSWERED: Final = 24


class Offices(NamedTuple):
    """Those above the clinic at ``place``; one node may be both."""

    place: str
    county: OperationCaller
    insurer: OperationCaller


async def carry(source: OperationCaller, target: OperationCaller) -> None:
    """As on a USB stick."""
    with TemporaryDirectory(prefix="p2pmed-stick-") as folder:
        file = str(Path(folder) / "stick")
        await source("bundle.export", file=file)
        await target("bundle.import", file=file)


async def work_with(
    clinic: OperationCaller, offices: Offices, village: Village, patients: Sequence[str]
) -> None:
    """Prices are listed, a box of slips is answered, and all claims but the last are settled."""
    place, county, insurer = offices
    above = dict.fromkeys((county, insurer))
    for each in above:
        await carry(clinic, each)
    await county("price.publish", table=_prices(village, place))
    box = await county("feedback.print", place=place, count=SLIPS)
    await insurer("scheme.publish", table=_product(village, place))
    for each in above:
        await carry(each, clinic)
    await clinic("feedback.account", box=box["id"], drawn=DRAWN, void=0, visits=DRAWN + 4)
    insured = patients[: FAMILY * FAMILIES]
    await _enrol(clinic, village, insured)
    treated = [each for each, role in zip(insured, ROLES, strict=False) if role.chronic]
    for patient in treated[1:]:
        await clinic("scheme.claim", patient=patient, product=PRODUCT)
    for each in above:
        await carry(clinic, each)
    await _answer(county, box["codes"])
    await county("feedback.publish", box=box["id"], returned=SLIPS - DRAWN)
    await insurer("scheme.settle")
    for each in above:
        await carry(each, clinic)
    for patient in treated[:1]:
        await clinic("scheme.claim", patient=patient, product=PRODUCT)


def _prices(village: Village, place: str) -> str:
    lines = (
        f"{loose_gtin(village.listed(name))},{price},{village.currency},{place}"
        for name, (_, price) in village.stock.items()
    )
    return "\n".join(("gtin,amount,currency,place", *lines))


def _product(village: Village, place: str) -> str:
    consultation, _, fee = village.words["consultation"].split(":")
    lines = [
        "what,code,name,value,percent,kind",
        f"product,,,{PRODUCT}",
        f"name,,,{village.words['scheme']}",
        f"currency,,,{village.currency}",
        f"claim_days,,,{YEAR_DAYS}",
        f"lump_sum,,,{village.premium}",
        f"place,{place},,,100",
        f"item,consult,{consultation},{fee},80,consultation",
    ]
    lines += [
        f"item,m{number},{name},{price},60,medicine"
        for number, (name, (_, price)) in enumerate(village.stock.items(), 1)
    ]
    return "\n".join(lines)


async def _enrol(clinic: OperationCaller, village: Village, insured: Sequence[str]) -> None:
    """In families that paid months ago."""
    await clinic("scheme.sign", product=PRODUCT)
    day = str(date.today() - timedelta(300))
    for first in range(0, len(insured), FAMILY):
        members = [*insured[first : first + FAMILY]]
        await clinic("scheme.enrol", product=PRODUCT, members=members, date=day)
        paid = {"amount": village.premium, "receipt": f"{101 + first // FAMILY}", "date": day}
        await clinic("scheme.pay", patient=members[0], product=PRODUCT, **paid)


async def _answer(county: OperationCaller, codes: Sequence[str]) -> None:
    """Most patients are content."""
    dice = random.Random(SEED)  # noqa: S311 (a story, no secret)
    for code in codes[:ANSWERED]:
        ticks = {name: dice.choices(("yes", "partly", "no"), (7, 2, 1))[0] for name in QUESTIONS}
        await county("feedback.answer", slip=code, **ticks | {"harm": "no"})
