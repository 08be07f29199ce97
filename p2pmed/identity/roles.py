"""What a key may be. Apart from credentials, so that a command line can name them for nothing."""

from __future__ import annotations

from enum import StrEnum


class Role(StrEnum):
    """What a key may be; the values are part of the protocol."""

    AUTHORITY = "authority"
    COUNTY = "county"
    CLINIC = "clinic"
    HOSPITAL = "hospital"
    PHARMACY = "pharmacy"
    INSURER = "insurer"
    MANUFACTURER = "manufacturer"
    REGULATOR = "regulator"
    PRACTITIONER = "practitioner"
    DEVICE = "device"
