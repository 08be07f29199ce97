"""``p2pmed run``: a node, until it is told to stop."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import (
    AbstractAsyncContextManager,
    AsyncExitStack,
    asynccontextmanager,
    nullcontext,
    suppress,
)
from typing import TYPE_CHECKING, Any, Final

from p2pmed.cli.session import (
    STARTING_S_MAX,
    add_flag,
    add_home_option,
    command,
    home_of,
    passphrase_of,
    run_async,
)
from p2pmed.errors import INPUT_ERRORS
from p2pmed.exports import imported, loading
from p2pmed.extras import OptionalExtra
from p2pmed.sentences import say

if TYPE_CHECKING:
    import asyncio

    from p2pmed.app.web.pages.site import Site
    from p2pmed.node.node import Node

IDLE_S: Final = 300


def add(commands: Any) -> None:
    """Declare ``run``."""
    parser = command(
        commands, "run", run, "--home clinic-a --passphrase-file secret.txt", add_home_option
    )
    add_flag(parser, "--wait", "start without the passphrase, and wait for `p2pmed unlock`")
    add_flag(parser, "--locked", "open no records before somebody unlocks")
    add_flag(parser, "--unattended", "keep records open for programs, however long it is unused")
    parser.add_argument(
        "--idle", type=int, default=IDLE_S, metavar="S", help="lock after so long unused; 0: never"
    )
    parser.add_argument("--verbose", action="store_true", help="log links and ledgers")


def run(
    parsed: argparse.Namespace,
    work: Callable[[argparse.Namespace], Coroutine[Any, Any, str]] | None = None,
) -> int:
    """Run the node of a data directory until interrupted.

    It ends at SIGINT or SIGTERM; 0 if it was told to stop.
    """
    level = logging.INFO if parsed.verbose else logging.WARNING
    logging.basicConfig(level=level, format="%(asctime)s %(name)s %(message)s")
    logging.getLogger("aiosqlite").setLevel(logging.WARNING)
    status = run_other_program(parsed)
    if status is not None:
        return status
    passphrase = run_async((work or serve)(parsed))
    if passphrase:
        start_again(parsed, passphrase)
    return 0


@asynccontextmanager
async def _pages(node: Node) -> AsyncIterator[tuple[Site | None, int]]:
    """The pages and their port, or 0 if there is none: the node does its work all the same."""
    async with AsyncExitStack() as stack:
        served: tuple[Site | None, int] = None, 0
        if node.has_medicine and (port := node.desk.settings.web):
            from p2pmed.app.web.server import serve_site

            try:
                served = await stack.enter_async_context(serve_site(node, port))
            except INPUT_ERRORS as error:
                logging.getLogger("p2pmed.web").warning("%s: %s", error, error.hint)
        yield served


@asynccontextmanager
async def _adopted_pages(node: Node) -> AsyncIterator[int]:
    """The pages of a county's home in an adopted village, on a port of their own."""
    async with _pages(node) as (_, web):
        print(f"{node.sessions.folder}: {ready_line(node.port, web)}", file=sys.stderr, flush=True)
        yield web


def ready_line(port: int, web: int, *, is_practice: bool = False, why_locked: str = "") -> str:
    """What a person reads once the node runs; ``web`` is the port of its pages, or 0."""
    pages = (
        "pages"
        if OptionalExtra.PAGES.is_installed
        else f"no pages ({OptionalExtra.PAGES.missing().hint}), HTTP"
    )
    return (
        f"{'PRACTICE, nobody is real: ' * is_practice}ready on port {port}"
        + (f", {pages} at http://127.0.0.1:{web}/" if web else "")
        + (f", locked ({why_locked}): `p2pmed unlock`" if why_locked else "")
    )


async def serve(
    parsed: argparse.Namespace,
    on_ready: Callable[[Site | None, int], Awaitable[None]] | None = None,
    meanwhile: AbstractAsyncContextManager[None] | None = None,
) -> str:
    """Run the node until it is told to stop; the passphrase if it shall start again, or empty."""
    home, as_json = home_of(parsed), parsed.json
    with loading(freezes=True):  # what is loaded stays, and holds no secret yet
        import asyncio

        from p2pmed.app.admin.control_client import is_served
        from p2pmed.app.updates.trial import TrialStatus, note
        from p2pmed.node.control.control_server import serve_control
        from p2pmed.node.home.kinds import has_medicine
        from p2pmed.node.hosting.bundled import medical_modules
        from p2pmed.node.node import open_node
        from p2pmed.system.memory import shield
        from p2pmed.system.processes import notify_supervisor, on_stop

        for name in medical_modules() if has_medicine(home) else ():
            imported(name)
    shield()
    passphrase = await start_passphrase(parsed)
    opening = open_node(
        home,
        passphrase=passphrase,
        unlock=not parsed.locked,
        apart=True,
        commands=False,
        idle_s=parsed.idle or None,
        patience_s=0 if await is_served(home) else STARTING_S_MAX,
    )
    requested, again = asyncio.Event(), asyncio.Event()
    on_stop(requested.set)
    ports = {"web": 0}
    async with (
        opening as node,
        serve_control(node, home, pages=lambda: ports["web"]),
        _pages(node) as (site, web),
    ):
        if node.has_medicine:
            node.updates.on_restart = again.set
            node.sessions._is_keeper_lasting = parsed.unattended
            _offer_device_secret(node)
        ports["web"], node.inner.adoptions.around = web, _adopted_pages
        note(home, TrialStatus.RUNS)
        locked = node.has_medicine and not node.sessions.unlocked
        ready = {"ready": True, "device": node.key.hex(), "port": node.port, "locked": locked}
        ready |= {"web": web} if web else {}
        said = ready_line(
            node.port,
            web,
            is_practice=node.is_practice,
            why_locked=str(node.sessions._status()["why"]) if locked else "",
        )
        with suppress(OSError):  # the node is needed, also if nobody can read this
            print(json.dumps(ready) if as_json else said, flush=True)
        notify_supervisor("READY=1", f"STATUS={said}")
        if on_ready is not None:
            await on_ready(site, web)
        async with meanwhile or nullcontext():  # it ends while the node still answers
            await _until_stop_signal(node, requested, again)
    return passphrase if again.is_set() else ""


def _offer_device_secret(node: Node) -> None:
    """Tell the administrator if a service keeps the passphrase although nobody chose that."""
    from p2pmed.app.provisioning.system_service import Start, start_of
    from p2pmed.system import advice

    home = node.sessions.folder
    if start_of(home) is Start.PASSPHRASE:
        says = say("this computer starts with a stored passphrase, so a thief can read its records")
        again = f"{advice.SERVICE_INSTALL} --home {advice.quoted(home)}"
        do = say("run `{0}`: it then starts by itself, and records wait for a sign-in", again)
        node.desk.report("passphrase_stored", says, do, check="security")


async def _until_stop_signal(node: Node, *events: asyncio.Event) -> None:
    """Wait for one of ``events``. Raises what stopped the node before."""
    import asyncio

    from p2pmed.app.updates.update_slots import keep_announcing

    node.findings.reports_begin.set()
    with node.sessions.unattended():  # a task takes the context in which it was made
        reporting = asyncio.ensure_future(
            keep_announcing(node) if node.has_medicine else node.ended()
        )
    ended = asyncio.ensure_future(node.ended())
    waiting: set[asyncio.Future[Any]] = {asyncio.ensure_future(each.wait()) for each in events}
    try:
        await asyncio.wait(waiting | {ended}, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for future in waiting | {reporting, ended}:
            future.cancel()
    if ended.done():
        ended.result()


# ``p2pmed run`` while the program is updated: the other version runs the node, or this one again.
# ``app/updates/trial.py`` says how a version is tried.


async def start_passphrase(parsed: argparse.Namespace) -> str:
    """What opens the home: typed, from a file, or waited for."""
    known: str = getattr(parsed, "known", "")
    if known or not parsed.wait:
        return known or passphrase_of(parsed)
    from p2pmed.app.web.passphrase_wait import wait_for_passphrase
    from p2pmed.system.processes import notify_supervisor

    notify_supervisor("READY=1", "STATUS=waits for its passphrase: p2pmed unlock")
    return await wait_for_passphrase(home_of(parsed))


def run_other_program(parsed: argparse.Namespace) -> int | None:
    """Run the node by the version that its home is to be tried with; the exit status.

    ``None`` if there is none, or the node did not start with it: this program runs it then.
    """
    home = home_of(parsed)
    if not (home / "update").exists():  # nothing need be loaded to know that
        return None
    import asyncio

    import p2pmed
    from p2pmed.app.updates.installer import installation
    from p2pmed.app.updates.trial import TrialStatus, end_trial, read_trial, run_trial
    from p2pmed.system.processes import become

    trial = read_trial(home)
    if trial is None or trial.standing is TrialStatus.FAILED:
        return None
    try:
        place = installation()
    except INPUT_ERRORS:
        return None
    if trial.version == p2pmed.__version__:
        if trial.standing is TrialStatus.RUNS and place.starts(trial.version):
            end_trial(home)  # else it would speak against a version that is installed by hand
        return None
    if not place.has(trial.version):
        return None
    program = place.program(trial.version)
    if trial.standing is TrialStatus.RUNS:
        become([str(program), *sys.argv[1:]])
    parsed.known = asyncio.run(start_passphrase(parsed))
    status = run_trial(home, program, _run_options(parsed), parsed.known)
    if status is None:
        log = logging.getLogger("p2pmed.update")
        log.error("%s did not start: %s runs again", trial.version, p2pmed.__version__)
    return status


def start_again(parsed: argparse.Namespace, passphrase: str) -> None:
    """Become a new process of the program that is installed; it does not return."""
    from p2pmed.app.updates.installer import installation
    from p2pmed.system.processes import PASSPHRASE_ON_INPUT, become

    program = str(installation().launcher)
    become([program, "run", *_run_options(parsed), *PASSPHRASE_ON_INPUT], given=passphrase)


def _run_options(parsed: argparse.Namespace) -> list[str]:
    """The options of ``run``, but for what opens the home."""
    names = ("locked", "unattended", "verbose", "json")
    flags = [f"--{name}" for name in names if getattr(parsed, name)]
    return ["--home", str(home_of(parsed)), "--idle", str(parsed.idle), *flags]
