"""A patient's implants and other devices, as FHIR: how one is written, and how all are found.

One record says that the patient has it: a DeviceUseStatement that contains its Device, with the
maker's Unique Device Identifier (UDI). A Device that names the patient is read too. Pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from p2pmed.medical.fhir.display.codes import concept_text
from p2pmed.medical.fhir.display.parts import listed, objects, plain
from p2pmed.medical.fhir.instants import instant_of
from p2pmed.medical.record.typed_fields import fhir_json, record_named, reference
from p2pmed.sentences import say, say_as
from p2pmed.values import Discreet

DEVICE_TYPES: Final = ("DeviceUseStatement", "Device")
GS1: Final = "http://hl7.org/fhir/NamingSystem/gs1-di"
_GONE: Final = ("completed", "stopped", "inactive", "intended", "entered-in-error")
"""Statuses of a device that the patient does not have."""


class Implant(Discreet, kw_only=True):
    """A patient's implant or other medical device: name, GTIN, lot and serial number.

    What its label does not say is empty.
    """

    name: str
    gtin: str = ""
    lot: str = ""
    serial: str = ""

    @property
    def words(self) -> str:
        """The device's name, lot and serial number, for display."""
        lot = say("lot {0}", say_as("lot", self.lot)) if self.lot else ""
        serial = say("number {0}", self.serial) if self.serial else ""
        return listed(", ", (self.name or say("GTIN {0}", self.gtin), lot, serial))


def implant_record(patient: bytes, implant: Implant, at_ms: int, surgery: bytes = b"") -> bytes:
    """The FHIR resource that says that a patient has had a device since ``at_ms``."""
    device = {
        "resourceType": "Device",
        "id": "device",
        "udiCarrier": [{"deviceIdentifier": implant.gtin, "issuer": GS1}] if implant.gtin else None,
        "status": "active",
        "lotNumber": implant.lot,
        "serialNumber": implant.serial,
        "type": {"text": implant.name} if implant.name else None,
        "patient": reference(patient),
    }
    return fhir_json(
        resourceType="DeviceUseStatement",
        contained=[{name: value for name, value in device.items() if value}],
        status="active",
        subject=reference(patient),
        timingPeriod={"start": instant_of(at_ms)},
        recordedOn=instant_of(at_ms),
        derivedFrom=[record_named(surgery)] if surgery else None,
        device={"reference": "#device", "display": implant.words},
    )


def implants_in(resources: Iterable[Mapping[str, Any]]) -> Iterator[Implant]:
    """Extract a patient's implants and other devices from FHIR resources."""
    for members in resources:
        kind = members.get("resourceType")
        if kind not in DEVICE_TYPES or members.get("status") in _GONE:
            continue
        for each in [members] if kind == "Device" else objects(members.get("contained")):
            if each.get("resourceType") == "Device":
                names = (plain(one.get("name")) for one in objects(each.get("deviceName")))
                codes = (plain(e.get("deviceIdentifier")) for e in objects(each.get("udiCarrier")))
                gtin = next((code.zfill(14) for code in codes if code.isdecimal()), "")
                yield Implant(
                    name=next(names, "") or concept_text(each.get("type")),
                    gtin=gtin,
                    lot=plain(each.get("lotNumber")),
                    serial=plain(each.get("serialNumber")),
                )
