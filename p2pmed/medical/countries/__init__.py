"""Countries, each one folder of data: identity numbers, pack codes, medicines, vaccines, illnesses.

Rule: no code names a country. ``folders.py`` reads the folders, ``adoption.py`` says which one a
place has chosen, and ``identity.py`` reads a person's number.
"""

from __future__ import annotations

from p2pmed.medical.countries.adoption import country_at, country_of
from p2pmed.medical.countries.folders import (
    GENERAL_COUNTRY,
    Country,
    countries,
    file_of,
    national_pack,
    resembles_national_pack,
    resources_of,
    text_of,
    vaccine_relations,
)
from p2pmed.medical.countries.identity import Holder, IdentityNumber

__all__ = [
    "GENERAL_COUNTRY",
    "Country",
    "Holder",
    "IdentityNumber",
    "countries",
    "country_at",
    "country_of",
    "file_of",
    "national_pack",
    "resembles_national_pack",
    "resources_of",
    "text_of",
    "vaccine_relations",
]
