"""Read the shipped medicine rules in a thread, before the first check would do so on the loop."""

from __future__ import annotations

from typing import Final

from p2pmed.aio.threads import in_thread
from p2pmed.medical.catalogue import starter as catalogue
from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.names import Resolver

_read: Final = set[str]()
"""The countries whose tables this process has in its caches."""


async def read_ahead(country: str) -> None:
    """Fill the caches of a country's shipped tables, which takes about 0.3 s the first time."""
    if country not in _read:
        await in_thread(_fill_caches, country)
        _read.add(country)


def _fill_caches(country: str) -> None:
    # Resolving any listed name reads the tables of names, too.
    resolver = Resolver(starter.substances("", country), catalogue(country))
    for row in starter.medicines("", country)[:1]:
        resolver.product(row.name)
