"""These tests are about encryption and keys, whose worst case is a device that holds everything."""

import pytest


@pytest.fixture(autouse=True)
def _every_device_holds_all(request):
    request.node.add_marker(pytest.mark.holds_all("who cannot read a record must still hold it"))
