"""Who may use a node: sessions, staff and their roles, tokens, and TLS for the pages."""
