"""A visit's FHIR resources, made of lines as a nurse types them."""

from p2pmed.medical.care.visits import resources
from p2pmed.medical.catalogue import typed_diagnosis, typed_result


def condition_of(about: resources.About, line: str) -> bytes:
    return resources.condition(about, typed_diagnosis(about.catalogue, line))


def observation_of(about: resources.About, line: str) -> bytes:
    return resources.lab_test(about, typed_result(about.catalogue, line))
