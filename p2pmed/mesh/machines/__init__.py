"""The parts of an application's state machine (``own_machine.py``); ``spec/machines.md``."""
