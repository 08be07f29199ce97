"""What differs between Linux, Windows and macOS: ``docs/reference/systems.md`` compares them."""
