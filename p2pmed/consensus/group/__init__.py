"""The internals of ``Member``, one node of a consensus group; see ``spec/member.md``."""
