"""The FHIR server of a node: ``/fhir/`` on its web server, over what a token's person may read."""
