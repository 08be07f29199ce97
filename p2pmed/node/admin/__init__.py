"""Administration of a node: its mesh, peers, clock, root keys, status and disk."""
