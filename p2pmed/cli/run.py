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
from typing import TYPE_CHECKING, Any, NamedTuple

from p2pmed.cli.run_options import RunOptions, add_run_options
from p2pmed.cli.session import (
    STARTING_S_MAX,
    add_home_option,
    command,
    read_passphrase,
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


def add(commands: Any) -> None:
    """Declare ``run``."""
    example = "--home clinic-a --passphrase-file secret.txt"
    command(commands, "run", _run, example, add_home_option, add_run_options)


def _run(parsed: argparse.Namespace) -> int:
    """Run the node of a data directory until interrupted."""
    return run_node(RunOptions.from_command_line(parsed), serve)


def run_node(
    options: RunOptions, work: Callable[[RunOptions, str], Coroutine[Any, Any, str]]
) -> int:
    """Run a node until SIGINT or SIGTERM, and return the exit status.

    ``work`` is ``serve``, or a function that calls it.
    """
    level = logging.INFO if options.verbose else logging.WARNING
    logging.basicConfig(level=level, format="%(asctime)s %(name)s %(message)s")
    logging.getLogger("aiosqlite").setLevel(logging.WARNING)
    status, passphrase = run_other_program(options)
    if status is not None:
        return status
    restart_passphrase = run_async(work(options, passphrase))
    if restart_passphrase:
        start_again(options, restart_passphrase)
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
    options: RunOptions,
    passphrase: str = "",
    *,
    on_ready: Callable[[Site | None, int], Awaitable[None]] | None = None,
    meanwhile: AbstractAsyncContextManager[None] | None = None,
) -> str:
    """Run the node until it is told to stop; the passphrase if it shall start again, or empty.

    Without a ``passphrase``, the options say where it comes from.
    """
    home = options.home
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
    passphrase = await start_passphrase(options, passphrase)
    opening = open_node(
        home,
        passphrase=passphrase,
        unlock=not options.locked,
        apart=True,
        commands=False,
        idle_s=options.idle_s or None,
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
            node.sessions._is_keeper_lasting = options.unattended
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
            print(json.dumps(ready) if options.json else said, flush=True)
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


async def start_passphrase(options: RunOptions, known: str = "") -> str:
    """Return the node's passphrase: ``known`` if it is given, or else as the options say."""
    if known:
        return known
    if not options.wait:
        return read_passphrase(options.home, options.passphrase_file)
    from p2pmed.app.web.passphrase_wait import wait_for_passphrase
    from p2pmed.system.processes import notify_supervisor

    notify_supervisor("READY=1", "STATUS=waits for its passphrase: p2pmed unlock")
    return await wait_for_passphrase(options.home)


class TrialResult(NamedTuple):
    """The outcome of trying an updated version of p2pmed on this node."""

    status: int | None = None
    """The exit status of that version, or ``None`` if this program has to run the node."""
    passphrase: str = ""
    """The passphrase if it was read for the trial, so that nobody is asked twice."""

    def __repr__(self) -> str:
        return f"TrialResult(status={self.status})"


def run_other_program(options: RunOptions) -> TrialResult:
    """If an update is on trial in the data directory, run the node with that version."""
    home = options.home
    if not (home / "update").exists():  # nothing need be loaded to know that
        return TrialResult()
    import asyncio

    import p2pmed
    from p2pmed.app.updates.installer import installation
    from p2pmed.app.updates.trial import TrialStatus, end_trial, read_trial, run_trial
    from p2pmed.system.processes import become

    trial = read_trial(home)
    if trial is None or trial.standing is TrialStatus.FAILED:
        return TrialResult()
    try:
        place = installation()
    except INPUT_ERRORS:
        return TrialResult()
    if trial.version == p2pmed.__version__:
        if trial.standing is TrialStatus.RUNS and place.starts(trial.version):
            end_trial(home)  # else it would speak against a version that is installed by hand
        return TrialResult()
    if not place.has(trial.version):
        return TrialResult()
    program = place.program(trial.version)
    if trial.standing is TrialStatus.RUNS:
        become([str(program), *sys.argv[1:]])
    passphrase = asyncio.run(start_passphrase(options))
    status = run_trial(home, program, options.to_command_line(), passphrase)
    if status is None:
        log = logging.getLogger("p2pmed.update")
        log.error("%s did not start: %s runs again", trial.version, p2pmed.__version__)
    return TrialResult(status, passphrase)


def start_again(options: RunOptions, passphrase: str) -> None:
    """Become a new process of the program that is installed; it does not return."""
    from p2pmed.app.updates.installer import installation
    from p2pmed.system.processes import PASSPHRASE_ON_INPUT, become

    program = str(installation().launcher)
    become([program, "run", *options.to_command_line(), *PASSPHRASE_ON_INPUT], given=passphrase)
