"""Each test runs for each way of enrolling, unless it names one."""

import pytest
from one_clinic import WAYS, laptops_of


@pytest.fixture(params=WAYS)
def way(request):
    return request.param


@pytest.fixture
async def laptops(way, opened_at, meet, care_authority, tmp_path):
    async with laptops_of(way, opened_at, meet, care_authority, tmp_path) as made:
        yield made
