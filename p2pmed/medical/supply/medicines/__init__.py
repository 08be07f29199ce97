"""The list of medicines, and what speaks against giving one."""
