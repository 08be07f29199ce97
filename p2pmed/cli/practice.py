"""``p2pmed practice``: a clinic, pharmacy, insurer or county with made-up people, to learn by.

One command makes the home and runs its node; the same command starts it again. On several laptops
they find each other, because all are in one practice network
(``app/provisioning/practice_network.py``): the clinic, the pharmacy and the insurer found the
village's mesh, and the county hospital its own.
"""

from __future__ import annotations

import argparse
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from datetime import date
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from p2pmed.cli.demo import DEFAULT_COUNTRY, add_country
from p2pmed.cli.run import run_node, serve
from p2pmed.cli.run_options import RunOptions
from p2pmed.cli.session import add_flag, add_json_option, command, run_async
from p2pmed.errors import ConfigError
from p2pmed.sentences import say
from p2pmed.system import advice

if TYPE_CHECKING:
    from asyncio import Event

    from p2pmed.cli.demo.offices import Offices
    from p2pmed.cli.demo.village import Village
    from p2pmed.identity.manifest import Manifest

PASSPHRASE: Final = "practice makes perfect"  # noqa: S105 (told to everybody: nobody here is real)
NETWORK: Final = "Shan county health"
PEOPLE: Final = 24
SECRET: Final = "passphrase"  # noqa: S105 (a name)
"""The file in the home that holds it, for `p2pmed service install`."""
POLICY_END_MS: Final = 4_000_000_000_000
LAST_STEP_S: Final = 30.0
"""How long a stop waits for a step of the year. Only the work with the office takes seconds."""
FIRST_PAGE_S: Final = 3.0
"""So long the first page has the processor to itself."""
QUIET_MS: Final = 10_000
"""So that laptops that are started together get a seat each."""


class PracticeSetup(NamedTuple):
    """The settings for creating a practice site's data directory."""

    site: str = "clinic"
    people: int = PEOPLE
    country: str = DEFAULT_COUNTRY
    network: str = NETWORK
    one_machine: bool = False


class _Site(NamedTuple):
    roles: tuple[str, ...]
    tasks: str
    """Commands to begin with, as they are shown."""


SITES: Final = {
    "clinic": _Site(
        ("clinic",),
        """
  p2pmed visits today                                             # see who waits
  p2pmed medicines list amox                                      # see what is in stock
  p2pmed find patient Wang                                        # find somebody
  p2pmed patient timeline DIGITS                                  # read a record, by its digits
  p2pmed patient register --family Li --given Na --card card.svg  # register somebody with a card
  p2pmed patient summary DIGITS                                   # print a summary
  p2pmed peers                                                    # see who is near
""",
    ),
    "pharmacy": _Site(
        ("pharmacy",),
        """
  p2pmed drugs commission 09506000134352 L1 {expiry} --count 20 --prefix A  # take in 20 packs
  p2pmed drugs verify 09506000134352 A0001 L1 {expiry}                      # check a pack
  p2pmed drugs ship "practice clinic" 09506000134352 A0001                    # send the clinic one
  p2pmed drugs stock                                                          # see the shelf
""",
    ),
    "insurer": _Site(
        ("insurer",),
        """
  p2pmed scheme publish --help  # publish a product
  p2pmed scheme show            # see the claims that wait
  p2pmed mesh status            # see the mesh and its seats
""",
    ),
    "county": _Site(
        ("county", "hospital"),
        """
  p2pmed vaccines schedule                             # let clinics see which vaccines are due
  p2pmed prescription facts                            # let prescriptions be checked
  p2pmed mesh villages                                 # see how far each village has come
  p2pmed discrepancies                                 # see what contradicts
  p2pmed drugs recall 09506000134352 L1 contamination  # recall a lot of drugs
""",
    ),
}


def add(commands: Any) -> None:
    """Declare ``practice``."""
    parser = command(commands, "practice", _practice, "pharmacy", add_json_option)
    parser.add_argument("site", nargs="?", choices=SITES, default="clinic", help="default: clinic")
    parser.add_argument("--home", type=Path, help="its folder (default: practice-SITE)")
    parser.add_argument("--people", type=int, default=PEOPLE, help="how many a new clinic has")
    add_country(parser)
    parser.add_argument(
        "--network", default=NETWORK, help="practise apart from others on this LAN: any name"
    )
    add_flag(parser, "--one-machine", "the other sites run on this machine, too")


def _practice(parsed: argparse.Namespace) -> int:
    """Run a clinic with made-up people, to learn by; it never mixes with a real one."""
    home = parsed.home or Path(f"practice-{parsed.site}")
    setup = PracticeSetup(
        site=parsed.site,
        people=parsed.people,
        country=parsed.country,
        network=parsed.network,
        one_machine=parsed.one_machine,
    )
    if not home.exists():
        _make(home, setup)
    _refuse_real(home)
    if not parsed.json:
        tasks, clinic = _tasks(home, SITES[setup.site]), "practice clinic"
        print(tasks.replace(f'"{clinic}"', f'"{_called(clinic, setup)}"'), flush=True)
    options = RunOptions(home, passphrase_file=home / SECRET, idle_s=0, json=parsed.json)
    return run_node(options, _serve)


async def _serve(options: RunOptions, passphrase: str) -> str:
    """Run the node; once its pages answer, a new clinic's year is written behind them."""
    return await serve(options, passphrase, meanwhile=_writing(options.home, quiet=options.json))


@asynccontextmanager
async def _writing(home: Path, *, quiet: bool) -> AsyncIterator[None]:
    """Write the year during the block; at its end, the step that has begun is finished."""
    import asyncio

    stopping = asyncio.Event()
    task = asyncio.create_task(_write_year(home, stopping, quiet=quiet))
    try:
        yield
    finally:
        stopping.set()
        with suppress(TimeoutError):
            await asyncio.wait_for(asyncio.gather(task, return_exceptions=True), LAST_STEP_S)


async def _write_year(home: Path, stopping: Event, *, quiet: bool) -> None:
    import asyncio

    with suppress(TimeoutError):
        await asyncio.wait_for(stopping.wait(), FIRST_PAGE_S)
        return
    from p2pmed.app.admin.control_client import call_running_node
    from p2pmed.cli.demo.history import is_unwritten, write_year

    async def asked(operation: str, /, **values: Any) -> dict[str, Any]:
        return await call_running_node(home, operation, values, lambda progress: None)

    def tell(line: str) -> None:
        if not quiet:
            print(line, flush=True)

    if is_unwritten(home):
        tell("A made-up year is being written. The pages work meanwhile.")
        office = partial(_office, home)
        await write_year(
            asked, home, lambda what, _: tell(f"Left out: {what}"), office, stopping.is_set
        )
        if not is_unwritten(home):
            tell("The year is complete.")


@asynccontextmanager
async def _office(clinic: Path) -> AsyncIterator[Offices]:
    """An office that oversees and insures exists for this moment only, in the clinic's network."""
    import asyncio

    from p2pmed.cli.demo.offices import Offices
    from p2pmed.cli.demo.village import village_in
    from p2pmed.identity.enrolment import request_from_text
    from p2pmed.medical.countries import countries
    from p2pmed.node.home.setup import request_text
    from p2pmed.node.node import open_node

    place = request_from_text(request_text(clinic)).place
    country = next(e for e in countries() if place.startswith(village_in(e).called("shan/")))
    setup = PracticeSetup(network=_manifest(clinic).name, one_machine=True, country=country)
    with TemporaryDirectory(prefix="p2pmed-practice-") as scratch:
        home = Path(scratch) / "shan"
        await asyncio.to_thread(_enrol, home, setup, "office")
        async with open_node(home, passphrase=PASSPHRASE, network=False) as office:
            yield Offices(place, request := partial(_query, office), request)


def _make(home: Path, setup: PracticeSetup) -> None:
    """Whole or not there: an interrupted one begins again."""
    from p2pmed.cli.demo.village import village_in

    village = village_in(setup.country)
    with TemporaryDirectory(prefix=".p2pmed-practice-", dir=home.absolute().parent) as scratch:
        made = Path(scratch) / home.name
        _enrol(made, setup, setup.site)
        if setup.site == "clinic":
            run_async(_furnish(made, Path(scratch), village, setup))
        elif setup.site != "insurer":
            run_async(_stock(made, village))
        made.rename(home)


def _called(device: str, setup: PracticeSetup) -> str:
    """A name or a place's path in the language of the country that was asked for."""
    from p2pmed.cli.demo.village import village_in

    return village_in(setup.country).called(device)


def _enrol(home: Path, setup: PracticeSetup, site: str) -> None:
    from p2pmed.aio.probe import port_taken
    from p2pmed.app.provisioning.practice_network import enrol_to_practise
    from p2pmed.node.home.config import Config
    from p2pmed.node.home.setup import init_home
    from p2pmed.replica.membership.mesh_founding import MeshPolicy
    from p2pmed.storage.files import replace_file

    usual = Config()
    # A clinic's own node may have the usual port; neighbours find any.
    port = 0 if port_taken(usual.host, usual.port) else usual.port
    county = site == "county"
    mesh = MeshPolicy(
        auto=True,
        size=1 if county else 2,
        roles=("county",) if county else ("clinic", "pharmacy", "insurer"),
        quiet_ms=QUIET_MS,
        name=_called("Practice county" if county else "Practice village", setup),
    )
    here = Config(host="127.0.0.1", port=0, loopback=True, mesh=mesh)
    init_home(
        home,
        name=_called(home.name.replace("-", " "), setup),
        roles=("regulator", "insurer") if site == "office" else SITES[site].roles,
        place=_called("shan" if county or site == "office" else f"shan/{home.name}", setup),
        passphrase=PASSPHRASE,
        config=here if setup.one_machine else Config(port=port, mesh=mesh),
        cheap=True,
    )
    enrol_to_practise(home, _called(setup.network, setup), PASSPHRASE)
    replace_file(home / SECRET, PASSPHRASE.encode())


async def _furnish(home: Path, scratch: Path, village: Village, setup: PracticeSetup) -> None:
    """Make patients, the starter set, stock, and insured people who are waiting."""
    from p2pmed import open_node
    from p2pmed.cli.demo.history import register
    from p2pmed.cli.demo.morning import open_clinic
    from p2pmed.medical.pages import switches

    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        switches.begin(node)
        await _query(node, "find.begin")
        waiting = await open_clinic(partial(_query, node), village)
        await _insure(node, waiting, scratch, village.currency, setup)
        await register(partial(_query, node), home, village, setup.people)
        await _query(node, "find.index")


async def _stock(home: Path, village: Village) -> None:
    """The starter set and loose goods, for a place whose patients come from the clinic."""
    from p2pmed.cli.demo.morning import fill_store
    from p2pmed.node.node import open_node

    async with open_node(home, passphrase=PASSPHRASE, network=False) as node:
        await fill_store(partial(_query, node), village)


async def _insure(
    clinic: Any, people: list[str], scratch: Path, currency: str, setup: PracticeSetup
) -> None:
    """An insurer exists for this moment only; the clinic, its other party, settles the claims."""
    from p2pmed.cli.demo import offices
    from p2pmed.medical.insurance.claims.adjudication import PolicyIssue, ProductPublish
    from p2pmed.node.node import open_node

    async def carry(source: Any, target: Any) -> None:
        await offices.carry(partial(_query, source), partial(_query, target))

    _enrol(home := scratch / "village-fund", setup, "insurer")
    async with open_node(home, passphrase=PASSPHRASE, network=False) as fund:
        await carry(clinic, fund)
        terms = ProductPublish(
            product="village-basic",
            version=1,
            insurer=fund.key,
            hospital=clinic.key,
            conditions=(),
            allowed=["min", ["var", "amount"], ["var", "remaining"]],
            ceiling=10_000_000,
            currency=currency,
            waiting_days=0,
        )
        product = await fund.submit(terms)
        await carry(fund, clinic)
        approved = await clinic.claims.approve(product.id)
        await carry(clinic, fund)
        members = tuple(map(bytes.fromhex, people))
        policy = PolicyIssue(product=product.id, members=members, start=0, end=POLICY_END_MS)
        await fund.submit(policy, refs=(approved.receipt.id,))
        await carry(fund, clinic)


async def _query(node: Any, operation: str, /, **values: Any) -> dict[str, Any]:
    from p2pmed.node.operations import Arguments, operation_of

    return await operation_of(node, operation)(node, Arguments(values), lambda progress: None)


def _manifest(home: Path) -> Manifest:
    from p2pmed.identity.manifest import open_manifest
    from p2pmed.storage.home import HomeFile, read_home

    return open_manifest(read_home(home, HomeFile.MANIFEST))[0]


def _refuse_real(home: Path) -> None:
    """Whoever mistypes a folder must not practise on patients."""
    if not _manifest(home).is_practice:
        raise ConfigError(
            say("{0} is no practice home", home), hint="name a new folder with --home"
        )


def _tasks(home: Path, site: _Site) -> str:
    expiry = date(date.today().year + 4, 3, 31)
    return (
        f"{home}: nobody in it is real. Its passphrase is: {PASSPHRASE}\n"
        "Ctrl-C stops it, and the same command starts it again. Try, in another window:\n"
        f"  {advice.EXPORT} {advice.quoted(f'P2PMED_HOME={home.absolute()}')}"
        f"{site.tasks.format(expiry=expiry).rstrip()}"
    )
