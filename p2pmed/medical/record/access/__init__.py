"""Who may open a patient's record on this device, and with which keys: what all services use."""
