"""FHIR files as records: whose each resource is, what is here already, and what is new."""
