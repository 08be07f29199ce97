"""Thin layers over one node: invitations, ``join``, topics and state machines."""
