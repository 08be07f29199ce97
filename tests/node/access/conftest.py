import pytest
from homes import ask, authority, carry, make_home, meet, opened  # noqa: F401

from tests.node.access.staffed import with_aye


@pytest.fixture
async def node(opened):  # noqa: F811
    """A clinic at which the default account is signed in, and Aye may."""
    return await with_aye(await opened())
