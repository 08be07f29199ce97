"""FHIR R4 over HTTP, as far as it can be said without a node: what may be asked, and the answers.

Rule of this package: pure. ``search.txt`` and the tables of ``parameters.py`` say once what can be
searched; the parser, the index, the CapabilityStatement and the manual follow from them. The shell
is ``p2pmed/medical/exchange/fhir_server``. Implements ``spec/fhir-rest.md``.
"""
