"""The environments in which a test runs a release, or this version."""

import os
import subprocess
import sys
from functools import cache

import pytest

from p2pmed.testing.homes import PASSPHRASE
from tests.released.releases import RELEASES, install


@pytest.fixture(scope="session")
def environment(tmp_path_factory):
    """Gives the environment in which Python runs a release; without one, this version."""

    @cache
    def of(release=""):
        site = tmp_path_factory.mktemp("site")
        if release:
            install(RELEASES[release], site)
        secrets = {"P2PMED_PASSPHRASE": PASSPHRASE, "P2PMED_CHEAP_KEYSTORE": "1"}
        found = {**os.environ, **secrets, "PYTHONPATH": str(site)}
        where = [sys.executable, "-P", "-c", "import p2pmed; print(p2pmed.__file__)"]
        assert (str(site) in subprocess.check_output(where, env=found, text=True)) == bool(release)
        return found

    return of
