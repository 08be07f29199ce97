"""Patients' records as FHIR resources with versions, and an index over those that may be read.

The FHIR server answers searches from it, and ``node.pathways`` finds who is on a pathway.
"""
