"""Words of GS1's Core Business Vocabulary (CBV 2.0), and the three ways to spell each.

``shipping``, ``urn:epcglobal:cbv:bizstep:shipping`` and ``https://ref.gs1.org/cbv/BizStep-shipping``
are one business step. JSON has the bare word, XML the URN, and a query any of them.
"""

from __future__ import annotations

import re
from typing import Final


def _terms_in(text: str) -> frozenset[str]:
    return frozenset(text.split())


EVENT_TYPES: Final = (
    "AggregationEvent",
    "AssociationEvent",
    "ObjectEvent",
    "TransactionEvent",
    "TransformationEvent",
)
BIZ_STEPS: Final = _terms_in(
    """
    accepting arriving assembling collecting commissioning consigning creating_class_instance
    cycle_counting decommissioning departing destroying disassembling dispensing encoding
    entering_exiting holding inspecting installing killing loading other packing picking receiving
    removing repackaging repairing replacing reserving retail_selling sampling sensor_reporting
    shipping staging_outbound stock_taking stocking storing transporting unloading unpacking
    void_shipping"""
)
DISPOSITIONS: Final = _terms_in(
    """
    active available completeness_inferred completeness_verified conformant container_closed
    container_open damaged destroyed dispensed disposed encoded expired in_progress in_transit
    inactive mismatch_class mismatch_instance mismatch_quantity needs_replacement no_pedigree_match
    non_conformant non_sellable_other partially_dispensed recalled reserved retail_sold returned
    sellable_accessible sellable_not_accessible stolen unavailable unknown"""
)
TRANSACTION_TYPES: Final = _terms_in(
    "bol cert desadv inv pedigree po poc prodorder recadv rma testprd testres upevt"
)
PARTY_TYPES: Final = frozenset({"location", "owning_party", "possessing_party"})
ERROR_REASONS: Final = frozenset({"did_not_occur", "incorrect_data"})
COMPONENTS: Final = _terms_in(
    """
    altitude axial_distance azimuth easting elevation_angle height latitude longitude northing
    polar_angle spherical_radius x y z"""
)
SENSOR_ALERTS: Final = frozenset({"ALARM_CONDITION", "ERROR_CONDITION"})
MEASUREMENTS: Final = _terms_in(
    """
    AbsoluteHumidity AbsorbedDose AbsorbedDoseRate Acceleration Altitude AmountOfSubstance
    AmountOfSubstancePerUnitVolume Angle AngularAcceleration AngularMomentum AngularVelocity Area
    Capacitance Conductance Conductivity Count Density Dimensionless DoseEquivalent
    DoseEquivalentRate DynamicViscosity ElectricCharge ElectricCurrent ElectricCurrentDensity
    ElectricFieldStrength Energy Exposure Force Frequency Illuminance Inductance Irradiance
    KinematicViscosity Length LinearMomentum Luminance LuminousFlux LuminousIntensity MagneticFlux
    MagneticFluxDensity MagneticVectorPotential Mass MassConcentration MassFlowRate MassPerAreaTime
    MemoryCapacity MolalityOfSolute MolarEnergy MolarMass MolarVolume Power Pressure RadiantFlux
    RadiantIntensity Radioactivity RelativeHumidity Resistance Resistivity SolidAngle SpecificVolume
    Speed SurfaceDensity SurfaceTension Temperature Time Torque Voltage Volume VolumeFlowRate
    VolumeFraction VolumetricFlux Wavenumber"""
)

CBV: Final = "https://ref.gs1.org/cbv/"
GS1: Final = "https://gs1.org/voc/"
FAMILIES: Final = {
    "BizStep": BIZ_STEPS,
    "Disp": DISPOSITIONS,
    "BTT": TRANSACTION_TYPES,
    "SDT": PARTY_TYPES,
    "ER": ERROR_REASONS,
    "Comp": COMPONENTS,
}
_URN: Final = re.compile(r"\Aurn:epcglobal:cbv:(bizstep|disp|btt|sdt|er|comp):(.+)\Z")
_WEB: Final = re.compile(
    r"\A(?:cbv:|https?://(?:ref|ns)\.gs1\.org/cbv/)(BizStep|Disp|BTT|SDT|ER|Comp)-(.+)\Z"
)
_VOC: Final = re.compile(r"\A(?:gs1:|https?://(?:www\.)?gs1\.org/voc/)(.+)\Z")
_NAMES: Final = {family.lower(): family for family in FAMILIES}


def word(text: str) -> str:
    """The bare word of a term in any spelling; what is no term of the vocabulary stays as it is."""
    if found := _URN.match(text) or _WEB.match(text):
        family, bare = _NAMES[found[1].lower()], found[2]
        return bare if bare in FAMILIES[family] else text
    if found := _VOC.match(text):
        return found[1] if found[1] in MEASUREMENTS | SENSOR_ALERTS else text
    return text


def urn(text: str, family: str) -> str:
    """As XML spells a term; ``family`` is such as ``bizstep``."""
    bare = word(text)
    return f"urn:epcglobal:cbv:{family}:{bare}" if bare in FAMILIES[_NAMES[family]] else text


def web_uri(text: str, family: str) -> str:
    """The web address of a term that any spelling names; ``family`` is such as ``BizStep``, or
    empty for what sensors measure.
    """
    bare = word(text)
    if not family:
        return GS1 + bare if bare in MEASUREMENTS | SENSOR_ALERTS else text
    return f"{CBV}{family}-{bare}" if bare in FAMILIES[family] else text
