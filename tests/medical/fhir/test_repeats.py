"""What is remembered for one block is told apart as the function would tell it."""

from __future__ import annotations

from p2pmed.medical.fhir.json import JsonNumber
from p2pmed.medical.fhir.repeats import cached_by_resource, caching_by_resource


def test_equal_arguments_are_worked_out_once_and_only_within_the_block():
    calls = []

    @cached_by_resource
    def read(owner, concept):
        calls.append(concept)
        return owner, type(concept["code"]), concept["code"]

    codes = ("5", JsonNumber("5"), "6", "\ud800")
    with caching_by_resource():
        for owner in "aab":
            for code in codes:
                assert read(owner, {"code": code}) == (owner, type(code), code)
        assert read("a", concept={"code": "7"})[2] == "7"
        assert read("a", concept={"code": "8"})[2] == "8"
    assert len(calls) == 2 * len(codes) + 1 + 2  # half a surrogate pair is read each time
    read("a", {"code": "5"})
    assert len(calls) == 12
