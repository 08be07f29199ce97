"""``p2pmed start``: set up a computer in the browser, then run its node."""

from __future__ import annotations

import argparse
import json
import os
import sys
from contextlib import AsyncExitStack, suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.cli.network import cheap_keystores
from p2pmed.cli.run import run_node, serve
from p2pmed.cli.run_options import RunOptions
from p2pmed.cli.session import PASSPHRASE_VARIABLE, add_flag, add_home_option, command
from p2pmed.extras import OptionalExtra

if TYPE_CHECKING:
    from p2pmed.app.web.pages.site import Site

HOME: Final = "~/p2pmed-home"
LEAD_S: Final = 30
"""How long the first-run page stays for the browser that it signs in."""


def add(commands: Any) -> None:
    """Declare the command."""
    parser = command(commands, "start", _start, "", add_home_option)
    add_flag(parser, "--no-browser", "only print the page's address")
    add_flag(parser, "--loopback", "a new home stays on this machine, beside others: for trying")


def _start(parsed: argparse.Namespace) -> int:
    """Set up this computer in the browser, and run its node (home: ~/p2pmed-home)."""
    import asyncio

    from p2pmed.app.admin.control_client import is_served
    from p2pmed.app.provisioning.laptops.first_run import is_set_up
    from p2pmed.storage.files import open_passphrase

    home = parsed.home or Path(HOME).expanduser()
    options = RunOptions(home, passphrase_file=parsed.passphrase_file, json=parsed.json)
    is_given = parsed.passphrase_file or PASSPHRASE_VARIABLE in os.environ or open_passphrase(home)
    if is_set_up(home) and is_given and not asyncio.run(is_served(home)):
        return run_node(options, serve)
    OptionalExtra.PAGES.require()
    work = partial(_in_the_browser, opens_browser=not parsed.no_browser, loopback=parsed.loopback)
    return run_node(options, work)


async def _in_the_browser(
    options: RunOptions, _passphrase: str, *, opens_browser: bool, loopback: bool
) -> str:
    """Serve the first-run page until no step is left, then run the node as ``run`` does.

    The page asks for the passphrase itself.
    """
    import asyncio
    import gc

    from p2pmed.app.admin.control_client import is_served
    from p2pmed.app.admin.control_client import serving as served_by
    from p2pmed.app.provisioning.laptops.first_run import FirstRun, is_set_up
    from p2pmed.app.web.pages.first_run import FirstRunPage
    from p2pmed.errors import InUse
    from p2pmed.node.home.config import Config
    from p2pmed.replica.membership.mesh_founding import MeshPolicy
    from p2pmed.sentences import say
    from p2pmed.storage.home import HomeFile, read_home
    from p2pmed.system.memory import shield

    home = options.home
    if is_set_up(home):
        read_home(home, HomeFile.CHAIN)  # one that `init` made is enrolled by its own commands
        if await is_served(home):
            port = (await served_by(home)).get("web")
            address = f"http://127.0.0.1:{port}/"
            if port and opens_browser and _open_browser(address, LEAD_S):
                print(json.dumps({"open": address}) if options.json else f"open {address}")
                return ""
            hint = say("its pages are usually at {0}", address) if port else ""
            raise InUse("this node runs already", hint=hint)
    shield()
    nearby: dict[str, Any] = {"host": "127.0.0.1", "port": 0, "loopback": True}
    config = Config(functions=(), mesh=MeshPolicy(own_part=True), **(nearby if loopback else {}))
    page = FirstRunPage(FirstRun(home, config, cheap=cheap_keystores()))
    async with AsyncExitStack() as serving:
        await serving.enter_async_context(page.served())
        said = json.dumps({"open": page.address}) if options.json else f"open {page.address}"
        print(said, flush=True)
        if opens_browser:
            _open_browser(page.address)
        passphrase = await page.passphrase
        gc.collect()  # what is left of the steps must not be frozen with the modules

        async def lead(site: Site | None, port: int) -> None:
            if site is not None:
                page.lead_to(site, port)
                with suppress(TimeoutError):
                    await asyncio.wait_for(page.has_led.wait(), LEAD_S)
            await serving.aclose()

        return await serve(options, passphrase, on_ready=lead)


def _open_browser(address: str, wait_s: float = 0) -> bool:
    """Only on a desktop: a text browser would take the terminal."""
    import webbrowser
    from threading import Thread

    if sys.platform != "linux" or os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"):
        opening = Thread(target=webbrowser.open, args=(address,), daemon=True)
        opening.start()
        opening.join(wait_s)  # some browsers return only when they are closed
        return True
    return False
