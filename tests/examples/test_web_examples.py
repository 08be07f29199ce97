"""The examples for FastAPI and Flask, through their test clients and as real servers."""

import asyncio
import importlib
import json
import os
import shlex
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from urllib.request import ProxyHandler, build_opener

import pytest
from newcomer import Terminal

import p2pmed

ROOT = Path(__file__).parents[2]
QUIET = p2pmed.Config(host="127.0.0.1", port=0, discovery=False)
QUIET_SETTINGS = 'host = "127.0.0.1"\nport = 0\ndiscovery = false\n'


@pytest.fixture
def example(tmp_path, monkeypatch):
    """Imports an example, whose node stays on loopback."""
    monkeypatch.setenv("FOLDER", str(tmp_path / "a"))
    monkeypatch.setenv("INVITATION", p2pmed.invite(tmp_path / "a"))
    monkeypatch.setattr(p2pmed, "join", partial(p2pmed.join, config=QUIET))
    monkeypatch.syspath_prepend(ROOT / "examples" / "web")
    yield importlib.import_module
    for name in ("beds", "clinic", "with_fastapi", "with_flask"):
        sys.modules.pop(name, None)


@pytest.mark.filterwarnings("ignore:.*httpx")
def test_fastapi_runs_the_node_in_its_lifespan(example):
    """The rows outlast a restart of the server."""
    from fastapi.testclient import TestClient

    for who in ("Wang", "Li"):
        with TestClient(example("with_fastapi").app) as client:
            assert client.post("/beds/B3", params={"who": who}).json() == {"who": "Wang"}


@pytest.mark.filterwarnings("ignore:.*httpx")
def test_the_clinic_takes_visits_and_keeps_its_table(example, tmp_path, monkeypatch):
    """A correction and an erasure reach the table, also after a restart of the server."""
    from fastapi.testclient import TestClient

    from p2pmed.medical.record.erasure_rules import ShredReason

    folder, words = tmp_path / "mu", "six random words are best"
    monkeypatch.setenv("P2PMED_CHEAP_KEYSTORE", "1")
    monkeypatch.setenv("P2PMED_PASSPHRASE", words)
    monkeypatch.setenv("FOLDER", str(folder))
    monkeypatch.setenv(
        "INVITATION", p2pmed.invite(folder, role="clinic", place="shan", passphrase=words)
    )

    def lists(client, rows):
        for _ in range(600):
            if (found := client.get("/patients").json()) == rows:
                break
            client.portal.call(asyncio.sleep, 0.05)
        assert found == rows

    def sign_in(client, name):
        answer = client.post("/unlock", json={"name": name, "passphrase": words})
        client.headers["Authorization"] = f"Bearer {answer.json()['token']}"

    with TestClient(example("clinic").app) as client:
        node = client.app_state["node"]
        for name, role in (("Li", "nurse"), ("Zhao", "reception")):
            client.portal.call(partial(node.staff.add, name, words=words, roles=[role]))
        assert client.get("/patients").status_code == 401
        stranger = client.post("/unlock", json={"name": "Nobody", "passphrase": words})
        assert (stranger.status_code, "Zhao" in stranger.text) == (423, False)
        assert client.post("/unlock", json={"name": "Li", "passphrase": "wrong"}).status_code == 423
        sign_in(client, "Li")
        client.portal.call(node.sessions.lock, "the machine was asleep")
        assert client.get("/patients").status_code == 423
        sign_in(client, "Zhao")
        assert client.post(f"/patients/{'00' * 16}/visits", json={}).status_code == 403
        sign_in(client, "Li")
        who = {"family": "Wang", "given": "Mei", "born": "1985-03-12"}
        assert client.post("/patients", json=who | {"born": "x"}).json()["field"] == "birth_date"
        patient = client.post("/patients", json=who).json()["id"]
        visit = {"measurements": {"temperature": 37.5}, "takes": ["Warfarin"]}
        record = client.post(f"/patients/{patient}/visits", json=visit).json()["id"]
        assert "Warfarin" in client.get(f"/patients/{patient}/chart").text
        stored = client.get(f"/visits/{record}").json()["visit"]
        assert stored["measurements"]["temperature"]["value"] == 37.5
        assert client.put(f"/visits/{record}", json=stored | {"note": "Better"}).status_code == 200
        refused = client.post(f"/patients/{patient}/visits", json={"next_visit": "soon"})
        assert refused.status_code == 422
        assert refused.json()["detail"][0]["ctx"]["field"] == "next_visit"
        risk = {"level": "high", "factors": ["Twins"]}
        assert client.post(f"/patients/{patient}/risk", json=risk).status_code == 200
        assert [each["typed"] for each in client.get("/high-risk").json()["patients"]] == [risk]
        assert client.post(f"/patients/{patient}/risk", json={"level": "low"}).status_code == 200
        assert client.get("/high-risk").json()["patients"] == []
        nobody = f"/patients/{'00' * 16}"
        assert client.post(f"{nobody}/risk", json=risk).status_code == 404
        assert client.get(f"{nobody}/chart").status_code == 404
        assert client.post(f"{nobody}/visits", json=visit).status_code == 404
        lists(
            client, [row := {"id": patient, "name": "Mei Wang", "born": "1985-03-12", "visits": 1}]
        )
    with TestClient(example("clinic").app) as client:
        node = client.app_state["node"]
        sign_in(client, "Li")
        client.portal.call(partial(node.patients.put_right, patient, birth_date="1958-03-12"))
        lists(client, [row | {"born": "1958-03-12"}])

        async def erase():
            staff = [p2pmed.PersonKeys.generate(node.desk.entropy) for _ in range(2)]
            await node.erasure.shred(patient, (), reason=ShredReason.UNLAWFUL, staff=staff)

        client.portal.call(erase)
        lists(client, [])
    assert b"Wang" not in (tmp_path / "mu.sqlite").read_bytes()


def test_flask_calls_the_node_from_its_threads(example, tmp_path):
    """One of eight gets the bed; a second node in the folder is refused."""
    program = example("with_flask")
    app = program.create_app()

    def take(who):
        return app.test_client().post(f"/beds/B3?who={who}").json["who"]

    with app.extensions["p2pmed"] as background, ThreadPoolExecutor(8) as threads:
        beds = background.node.machine(program.Beds)
        assert len(set(threads.map(take, "abcdefgh"))) == 1
        assert background.call(beds.waiting_for) == ""
        with pytest.raises(TimeoutError):
            background.run(asyncio.Event().wait(), timeout=0.01)
        with pytest.raises(p2pmed.InUse):
            p2pmed.NodeThread(p2pmed.join(tmp_path / "a", None, program.Beds))
    with pytest.raises(p2pmed.Closed, match="closed"):
        background.run(beds.read())


@pytest.mark.linux("its terminal is bash")
@pytest.mark.parametrize("name", ["with_fastapi", "with_flask"])
def test_an_example_serves_when_it_is_run_as_a_program(name, tmp_path):
    """Without its variables it says which to set."""
    terminal = Terminal([], tmp_path, {"PATH": os.environ["PATH"]}, tmp_path, [])
    command = shlex.join([sys.executable, str(ROOT / "examples" / "web" / f"{name}.py")])
    unprepared = terminal.start(command)
    assert unprepared.wait() == 2
    assert "set the environment variable FOLDER" in unprepared.printed

    invitation = p2pmed.invite(tmp_path / "a")
    (tmp_path / "a" / "p2pmed.toml").write_text(QUIET_SETTINGS)
    terminal.environment |= {"FOLDER": "a", "INVITATION": invitation}
    server = terminal.start(f"{command} --port 0")
    try:
        address = server.wait_for(r"http://127\.0\.0\.1:\d+(?=\D)")
        with build_opener(ProxyHandler({})).open(f"{address}/beds/B3?who=Li", b"") as answer:
            assert json.load(answer) == {"who": "Li"}
        server.interrupt()
    finally:
        server.kill()


@pytest.mark.parametrize(
    ("name", "start"), [("with_fastapi", "@asynccontextmanager"), ("with_flask", "def create_app")]
)
def test_the_manual_shows_the_example(name, start):
    """Word for word, without its imports and its main guard."""
    text = (ROOT / "examples" / "web" / f"{name}.py").read_text()
    shown = text[text.index(start) : text.index("\n\nif __name__")]
    assert shown in (ROOT / "docs" / "library" / "frameworks.md").read_text()
