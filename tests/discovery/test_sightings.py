"""What is remembered of those who announce themselves."""

from __future__ import annotations

import pytest

from p2pmed.discovery.sightings import HINT_REST_MS, KNOWN_MAX, NEW_PER_S, Seen, Sightings
from p2pmed.engine import Instant

HONEST = b"honest 1"


@pytest.mark.promise("threats.md", "claims, lists and pages")
def test_a_patient_flood_fills_a_bounded_place_and_hides_nobody_who_is_heard_again() -> None:
    """For ten minutes as many made-up processes as are looked at, and one honest all the while."""
    sightings, hints = Sightings(Instant(0)), 0
    for number in range(600 * NEW_PER_S):
        now = Instant(number * 1_000 // NEW_PER_S)
        sightings.see(number.to_bytes(8, "big"), now)
        if number % NEW_PER_S == 0:
            hints += sightings.see(HONEST, now) is Seen.AGAIN
        assert len(sightings) <= KNOWN_MAX
    assert hints >= 600_000 // HINT_REST_MS - 20
