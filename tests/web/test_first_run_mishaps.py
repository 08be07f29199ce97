"""What goes wrong while people set up computers: sticks, second windows, pages that are old."""

from __future__ import annotations

import re
from contextlib import asynccontextmanager
from datetime import date

import aiohttp
import pytest

from p2pmed import Config, ConfigError, P2pmedError, open_node, pair
from p2pmed.app.backup import daily_backup
from p2pmed.app.provisioning.laptops import villages
from p2pmed.app.provisioning.laptops.first_run import FirstRun, Step
from p2pmed.app.web.pages.first_run import FirstRunPage
from p2pmed.app.web.server import serve_site
from p2pmed.errors import Conflict
from p2pmed.node.joining import issuing_keys
from p2pmed.system import drives
from p2pmed.testing.homes import until

WORDS, CLERK = "for these tests only", "the clerk's own words"
HERE = Config(host="127.0.0.1", port=0, discovery=False, functions=())


def begun(home, kind="clinic", name="Mu clinic"):
    run = FirstRun(home, HERE, cheap=True)
    run.begin(name=name, kind=kind, today=date.today().isoformat(), passphrase=WORDS)
    return run


@pytest.fixture
def stick(tmp_path, monkeypatch):
    """Every folder passes for a stick, and the system lists none."""
    monkeypatch.setattr(daily_backup, "mount_of", lambda folder: folder)
    monkeypatch.setattr(drives, "mounted_drives", list)
    for module in (issuing_keys, daily_backup):
        monkeypatch.setattr(module, "share_a_disk", lambda folder, home: False)
    (tmp_path / "stick").mkdir()
    return tmp_path / "stick"


@pytest.fixture
def county(tmp_path, stick):
    """At the step of the words; its key is in the folder ``drawer``."""
    run = begun(tmp_path / "county", "county", "Shan county")
    run.found(place="Shan", clerk=CLERK, sticks=[stick])
    stick.rename(tmp_path / "drawer")
    return run


@asynccontextmanager
async def tab(address):
    """A function that sends a form and returns the page to which it leads."""
    origin = re.match(r"http://[^/]+", address)[0]
    jar = aiohttp.CookieJar(unsafe=True)
    async with aiohttp.ClientSession(cookie_jar=jar, headers={"Origin": origin}) as session:
        await session.get(address)

        async def send(path, **form):
            answer = await session.request("POST" if form else "GET", origin + path, data=form)
            return await answer.text()

        yield send


def test_a_stick_that_fails_leaves_no_key_on_the_other(tmp_path, stick, monkeypatch):
    """The next try makes another network, and nobody could tell the two folders apart."""
    run, write = begun(tmp_path / "county", "county"), issuing_keys.replace_file
    (full := tmp_path / "full").mkdir()

    def write_unless_full(file, raw):
        if file.is_relative_to(full):
            raise P2pmedError("no room")
        write(file, raw)

    monkeypatch.setattr(issuing_keys, "replace_file", write_unless_full)
    with pytest.raises(P2pmedError, match="no room"):
        run.found(place="Shan", clerk=CLERK, sticks=[stick, full])
    assert [*stick.iterdir(), *full.iterdir()] == []


def test_the_key_is_noticed_under_another_name(county, tmp_path, monkeypatch):
    """A system may mount the same stick elsewhere after a restart."""
    assert county.step is Step.WORDS
    monkeypatch.setattr(drives, "mounted_drives", lambda: [tmp_path / "drawer"])
    assert county.step is Step.UNPLUG


def test_words_that_a_second_window_replaced_are_not_confirmed(county):
    """The paper would open nothing."""
    first, other = county.words(), FirstRun(county.home, HERE, cheap=True)
    other.unlock(WORDS)
    other.words()
    with pytest.raises(Conflict, match="another window"):
        county.words_written()
    assert county.words() != first
    county.words_written()
    assert county.step is Step.BACKUP


def test_names_lose_their_invisible_characters(tmp_path):
    """Nobody could find one to delete it, and two villages would look alike."""
    assert begun(tmp_path / "a", name="\u200eMu \u200b clinic\u200b").request.name == "Mu clinic"
    assert villages.place_name("Mu\u200b") == "Mu"
    with pytest.raises(ConfigError, match="needs a name"):
        begun(tmp_path / "b", name=" \u200b")


async def test_the_page_says_where_the_backup_is_and_that_it_is_the_last(county, stick):
    """The folder that was typed is on no stick that a node looks for."""
    stick.mkdir()
    county.passed(Step.WORDS)
    page = FirstRunPage(county)
    async with page.served(), tab(page.address) as send:
        said = await send("/backup", act="save", folder=str(stick))
    assert str(next(stick.iterdir())) in said
    assert "will not be repeated each day" in said


async def test_the_set_up_goes_on_without_a_backup(county):
    """The next step opens, also after a reload, and names no backup."""
    county.passed(Step.WORDS)
    page = FirstRunPage(county)
    async with page.served(), tab(page.address) as send:
        for said in (await send("/backup", act="later"), await send("/")):
            assert "Use the starter set" in said
            assert "The backup is in this file" not in said


async def test_a_laptop_that_finds_nobody_says_what_to_do(tmp_path, unused_tcp_port):
    """The address stays after Stop, so that a slip can be seen."""
    page, address = FirstRunPage(begun(tmp_path / "a")), f"127.0.0.1:{unused_tcp_port}"
    async with page.served(), tab(page.address) as send:
        assert "press “Add laptops” there" in await send("/pair", act="ask", address=address)
        assert f'value="{address}"' in await send("/pair", act="stop")


async def test_the_clerk_acts_only_on_the_laptop_that_the_page_shows(county, tmp_path):
    """One left and another came meanwhile. A name that is taken is pointed out."""
    await county.finish(starter=False)
    one, two = begun(tmp_path / "one"), begun(tmp_path / "two", name="MU clinic")
    async with (
        open_node(county.home, passphrase=WORDS) as node,
        serve_site(node, 0) as (_, port),
        tab(f"http://127.0.0.1:{port}/") as send,
    ):
        await send("/signin", person="keeper", words=WORDS, to="/laptops")
        laptops, address = node.laptops, f"127.0.0.1:{node.port}"
        await laptops.open(CLERK)
        async with pair(one.home, WORDS, address=address) as pairing:
            await until(lambda: laptops.show().asking, "the first")
            page = await send("/laptops")
            assert 'id="namesake"' not in page
            old = re.search(r'name="asking" value="(\w+)"', page)[1]
            await pairing.confirm(laptops.accept(pairing.code, "Mu").asking.code)
        async with pair(two.home, WORDS, address=address) as pairing:
            await until(lambda: laptops.show().asking, "the second")
            for form in ({"act": "refuse"}, {"act": "accept", "code": pairing.code, "new": "Mu"}):
                page = await send("/laptops", asking=old, **form)
                assert "A different laptop is now asking to join" in page
                assert laptops.show().asking.code == ""
            assert 'id="namesake"' in page


async def test_the_envelope_sets_a_passphrase_as_the_page_printed_it(county):
    """The page shows its groups with spaces between them."""
    _, envelope = county.words()
    await county.finish(starter=False)
    async with (
        open_node(county.home, passphrase=WORDS) as node,
        serve_site(node, 0) as (_, port),
        tab(f"http://127.0.0.1:{port}/") as send,
    ):
        typed = envelope.replace("-", " ").lower()
        person, new = county.people()[0], "otter lantern gravel song"
        await send("/envelope", person=person, envelope=typed, words=new, words_again=new)
        assert 'action="/lock"' in await send("/signin", person=person, words=new, to="/find")


def test_a_home_may_be_a_link_to_an_empty_folder(tmp_path):
    """As when it shall lie on a second disk."""
    (tmp_path / "disk").mkdir()
    (tmp_path / "home").symlink_to(tmp_path / "disk")
    begun(tmp_path / "home").discard()
    assert begun(tmp_path / "home").step is Step.PAIR
    assert (tmp_path / "disk" / "keystore").exists()


async def test_a_clinics_further_laptop_is_asked_for_no_county_and_no_country(tmp_path):
    run = begun(tmp_path / "desk", "colleague")
    async with (page := FirstRunPage(run)).served(), tab(page.address) as send:
        shown = await send("/")
    assert ("Join our clinic" in shown, "county" in shown.partition("<main")[2]) == (True, False)
    for step in (Step.WORDS, Step.BACKUP):
        run.passed(step)
    assert run.step is Step.DONE
