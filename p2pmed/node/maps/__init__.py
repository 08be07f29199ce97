"""``node.map``: read, write and watch a shared map through a running node."""
