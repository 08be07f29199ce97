"""FHIR files into a node and out again: the two walks, and what touches the disk.

Rule: a document becomes one sealed record per resource, one for its skeleton and one for its
name, in this order; the last one makes it complete. ``medical/patient/importing`` says who a
resource is about, and remembers what is done.
"""
