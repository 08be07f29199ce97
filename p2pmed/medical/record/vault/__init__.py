"""The keys of patients while somebody is at the device: kept apart, asked by messages."""
