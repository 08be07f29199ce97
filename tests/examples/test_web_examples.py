"""The examples for FastAPI and Flask, through those frameworks' own test clients."""

import asyncio
import importlib
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

import p2pmed

ROOT = Path(__file__).parents[2]
QUIET = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)


@pytest.fixture
def example(tmp_path, monkeypatch):
    """Imports an example, whose node stays on loopback."""
    monkeypatch.setenv("FOLDER", str(tmp_path / "a"))
    monkeypatch.setenv("INVITATION", p2pmed.invite(tmp_path / "a"))
    monkeypatch.setattr(p2pmed, "join", partial(p2pmed.join, config=QUIET))
    monkeypatch.syspath_prepend(ROOT / "examples" / "web")
    yield importlib.import_module
    for name in ("beds", "with_fastapi", "with_flask"):
        sys.modules.pop(name, None)


@pytest.mark.filterwarnings("ignore:.*httpx")
def test_fastapi_runs_the_node_in_its_lifespan(example):
    """The rows outlast a restart of the server."""
    from fastapi.testclient import TestClient

    for who in ("Wang", "Li"):
        with TestClient(example("with_fastapi").app) as client:
            assert client.post("/beds/B3", params={"who": who}).json() == {"who": "Wang"}


def test_flask_calls_the_node_from_its_threads(example, tmp_path):
    """One of eight gets the bed; a second node in the folder is refused."""
    program = example("with_flask")

    def take(who):
        return program.app.test_client().post(f"/beds/B3?who={who}").json["who"]

    with program.background as background, ThreadPoolExecutor(8) as threads:
        assert len(set(threads.map(take, "abcdefgh"))) == 1
        assert background.call(program.beds.waiting_for) == ""
        with pytest.raises(TimeoutError):
            background.run(asyncio.Event().wait(), timeout=0.01)
        with pytest.raises(p2pmed.InUse):
            p2pmed.NodeThread(p2pmed.join(tmp_path / "a", None, program.Beds))
    with pytest.raises(p2pmed.LocalProtocolError, match="closed"):
        background.run(program.beds.read())


@pytest.mark.parametrize("name", ["with_fastapi", "with_flask"])
def test_the_manual_shows_the_example(name):
    """Word for word."""
    text = (ROOT / "examples" / "web" / f"{name}.py").read_text()
    assert text in (ROOT / "docs" / "library" / "frameworks.md").read_text()
