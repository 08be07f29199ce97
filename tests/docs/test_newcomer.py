"""Every command that the README, ``docs/start`` and ``examples/README.md`` offer runs as written.

The commands are read from those pages. Each must be named by the ``@runs`` of a test, which fails
unless it has typed it, or by ``NOT_RUN`` with a reason.
Nodes run in network namespaces of the test's own, except the demo's, which stay on loopback.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
from collections.abc import Callable, Iterator
from functools import wraps
from pathlib import Path

import pytest
from manual import must_show
from newcomer import PAGES, ROOT, Process, Terminal, commands_in, steps_in, text_of

from p2pmed.testing.namespaces import Lan, lan, why_not
from tests.test_extras import WITHOUT

pytestmark = pytest.mark.timeout(900)

SERVICE = "changes the machine's services; tests/node/test_service_boot.py does it in a container"
WINDOWS = "needs Windows; tests/windows runs under Wine"
DRIVE = "needs a USB drive; tests/docs/test_install.py uses a folder in its place"
NOT_RUN = {
    "make test": ".ci/run runs it",
    "python tools/run.py test": "`make test` runs it",
    "make test-all": "it includes this file; .ci/run runs `test` and `test-rest` of its parts",
    "git clone": "the page names no address, and the tests run in its result",
    "p2pmed bench life": "needs 1 GB of disk and minutes; tests/bench runs it at a small size",
    "make stick FOLDER=/media/stick/p2pmed": DRIVE,
    "sh /media/stick/p2pmed/install.sh": DRIVE,
    "sudo ~/p2pmed/bin/p2pmed service install --home /home/mu/p2pmed-home": SERVICE,
    "p2pmed service install": SERVICE,
    "p2pmed service remove": SERVICE,
    "journalctl -u p2pmed-p2pmed-home": "needs systemd, and the installed service",
    'p2pmed service install --home "%USERPROFILE%\\p2pmed-home"': WINDOWS,
    'py -m pip install ".[clinic]"': WINDOWS,
    "set P2PMED_HOME=%USERPROFILE%\\p2pmed-home": WINDOWS,
    "python tools/make_stick.py E:\\p2pmed --machine windows --python 3.14"
    " --windows-python C:\\Python314": WINDOWS,
}
RUN: set[str] = set()
"""The commands of all ``@runs``."""

MACHINES = 4
ADDRESS = r"http://127\.0\.0\.1:\d+/[^\s,]*(?=[\s,])"
EXPORT_PASSPHRASE = 'export P2PMED_PASSPHRASE="six random words are best"'


class Newcomer:
    """Somebody with a home directory, a few machines on one LAN, and terminals on them."""

    def __init__(self, folder: Path, network: Lan) -> None:
        self.network = network
        self.home = folder / "home"
        self.logs = folder / "logs"
        self.home.mkdir()
        self.logs.mkdir()
        self.history: list[Process] = []
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("P2PMED_", "MAKE")) and not name.endswith("DISPLAY")
        }
        self.environment |= {
            "HOME": str(self.home),
            "TMPDIR": str(folder),
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONUNBUFFERED": "1",  # as on a terminal
            "P2PMED_CHEAP_KEYSTORE": "1",
        }

    def terminal(self, machine: int | None = 0, folder: Path | None = None) -> Terminal:
        """A new terminal on a machine of the LAN; with ``None``, on the one that runs the tests."""
        prefix = [] if machine is None else self.network.command(machine)
        environment = dict(self.environment)
        return Terminal(prefix, folder or self.home, environment, self.logs, self.history)

    def has_typed(self, command: str) -> bool:
        """Whether it was typed, perhaps with further arguments, and with any PATIENT and NAME."""
        pattern = re.sub(r"\b(PATIENT|NAME)\b", ".+", re.escape(command))
        return any(re.search(rf"(?m)^ *{pattern}( |$)", each.command) for each in self.history)


@pytest.fixture
def newcomer(tmp_path: Path) -> Iterator[Newcomer]:
    if reason := why_not():
        assert not os.environ.get("CI"), f"CI must run the newcomer's commands: {reason}"
        pytest.skip(reason)
    with lan(MACHINES) as network:
        person = Newcomer(tmp_path, network)
        yield person
        for process in person.history:
            if process.child.returncode is None:
                process.kill()


def runs(*commands: str) -> Callable[[Callable[[Newcomer], None]], Callable[[Newcomer], None]]:
    """Declare the pages' commands that a test types, and fail it if it leaves one out."""
    RUN.update(commands)

    def decorate(test: Callable[[Newcomer], None]) -> Callable[[Newcomer], None]:
        @wraps(test)
        def checked(newcomer: Newcomer) -> None:
            test(newcomer)
            assert [command for command in commands if not newcomer.has_typed(command)] == []

        return checked

    return decorate


def test_every_command_is_run_or_has_a_reason() -> None:
    """A new command on a page needs a test, and one that left the pages leaves this file too."""
    offered = {command: page for page in PAGES for command in commands_in(text_of(page))}
    known = RUN | NOT_RUN.keys()
    assert {command: page for command, page in offered.items() if command not in known} == {}
    assert known - offered.keys() == set()
    assert RUN & NOT_RUN.keys() == set()


def test_commands_are_found_wherever_they_stand() -> None:
    """In sentences, after prompts, in scripts and in plain blocks; output and options are none."""
    page = (
        "Run `p2pmed a`, `mesh follow`, `docker run b` or `C=1 d e` with `--country cn`.\n"
        "   ```console\n   east$ f\n   its output\n   $ g\n   ```\n"
        "```sh\nh\n```\n"
        "```text\npython i.py\nits output\n```\n"
    )
    inline = {"p2pmed a", "p2pmed mesh follow", "docker run b", "C=1 d e"}
    assert commands_in(page) == inline | {"f", "g", "h", "python i.py"}


def test_ci_runs_make_test_itself() -> None:
    """That is the reason why this file does not."""
    assert re.search(r"(?m)^[^#\n]*\bmake test(?![\w-])", text_of(".ci/run"))
    assert "tools/run.py test" in text_of("Makefile")


def copy_checkout(folder: Path, *names: str) -> Path:
    """Copy what building needs, and ``names``: a build writes into its checkout."""
    folder.mkdir()
    for name in ("pyproject.toml", "constraints.txt", "README.md", "LICENSE", "tools", *names):
        if (ROOT / name).is_dir():
            ignored = shutil.ignore_patterns("__pycache__")
            shutil.copytree(ROOT / name, folder / name, ignore=ignored)
        else:
            (folder / name).parent.mkdir(exist_ok=True)
            shutil.copy2(ROOT / name, folder / name)
    return folder


@runs("make demo", "p2pmed demo", "python tools/run.py demo")
def test_the_demo(newcomer: Newcomer) -> None:
    """The three commands end in the same one, so it plays once.

    Its ``.venv`` is the tests' own, which .ci/run makes by the same rule of the Makefile.
    """
    checkout = copy_checkout(newcomer.home / "checkout", "Makefile", "tests/quick.txt")
    venv = checkout / ".venv"
    venv.mkdir()
    for name in ("bin", "lib", "pyvenv.cfg"):
        (venv / name).symlink_to(Path(sys.prefix, name))
    (venv / ".installed").touch()
    terminal = newcomer.terminal(None, checkout)

    printed = terminal.run("make demo", limit_s=600)
    assert re.search(r"(?m)^\.venv/bin/p2pmed demo *$", printed), printed
    usage = terminal.run("p2pmed demo --help")
    assert terminal.run("python tools/run.py demo --help") == usage


INSTALL = (
    "python3 -m venv ~/p2pmed",
    "~/p2pmed/bin/pip install '.[clinic]'",
    'export PATH="$HOME/p2pmed/bin:$PATH"',
)
UVICORN = 'FOLDER=north INVITATION="$(cat mu.txt)" uvicorn --app-dir examples/web clinic:app'


@runs(
    *INSTALL,
    "pip install .",
    "pip install '.[pages]'",
    "pip install fastapi uvicorn",
    "~/p2pmed/bin/p2pmed start",
    UVICORN,
)
def test_installing(newcomer: Newcomer) -> None:
    """From a checkout into a new virtual environment, from which both servers then answer."""
    make_venv, install_clinic, export_path = INSTALL
    del newcomer.environment["P2PMED_CHEAP_KEYSTORE"]
    checkout = copy_checkout(newcomer.home / "checkout", "p2pmed", "examples")
    online = newcomer.terminal(None, checkout)
    for name, usual in (("XDG_CONFIG_HOME", ".config"), ("XDG_CACHE_HOME", ".cache")):
        online.environment.setdefault(name, str(Path.home() / usual))  # pip's index and cache
    online.environment["PIP_NO_COMPILE"] = "0"  # pip reads this as --no-compile, which saves time
    online.run(make_venv)
    online.export(export_path)
    assert online.run("command -v pip") == f"{newcomer.home}/p2pmed/bin/pip\n"
    online.run("pip install .")
    assert online.run("~/p2pmed/bin/p2pmed --version").startswith("p2pmed ")
    online.run("pip install '.[pages]'")
    online.run(install_clinic)
    online.run("pip install fastapi uvicorn")

    terminal = newcomer.terminal(0, checkout)
    terminal.export(export_path)
    set_up = terminal.start("~/p2pmed/bin/p2pmed start")
    assert "A village clinic" in terminal.open_page(set_up.wait_for(ADDRESS))
    set_up.interrupt()

    terminal.export(EXPORT_PASSPHRASE)
    for step in VILLAGE:
        if step.command.startswith("p2pmed invite"):
            terminal.run(step.command)
    server = terminal.start(UVICORN)
    server.wait_for("Uvicorn running on")
    routes = re.search(r"`(http://\S+/docs)`", text_of("examples/README.md"))
    terminal.open_page(routes[1])
    server.interrupt()


VILLAGE = steps_in(text_of("examples/README.md"))
CLOSE_INVITATION = "p2pmed invite shan --close --place shan/mu"


@runs(*(step.command for step in VILLAGE), CLOSE_INVITATION)
def test_a_village_on_three_machines(newcomer: Newcomer) -> None:
    """Each command on its machine, with no extra but ``pages``. Only mDNS lets the nodes meet."""
    newcomer.network.drop("udp dport != 5353")
    (newcomer.home / "examples").symlink_to(ROOT / "examples")
    with_pages = "for name in ('jinja2', 'babel', 'markupsafe'): del sys.modules[name]\n"
    (newcomer.logs / "sitecustomize.py").write_text(WITHOUT + with_pages)
    newcomer.environment["PYTHONPATH"] = str(newcomer.logs)
    names = ("east", "west", "county")
    terminals = {name: newcomer.terminal(number) for number, name in enumerate(names)}
    programs = {}

    for command, machine, shown in VILLAGE:
        if not machine:
            for terminal in terminals.values():
                terminal.export(command)
        elif command.startswith("python "):
            programs[machine] = terminals[machine].start(command)
            programs[machine].wait_for(re.escape(shown) + "\n")
            if shown:
                terminals[machine].open_page(programs[machine].wait_for(ADDRESS))
        elif shown:
            terminals[machine].ask_until(command, shown)
        else:
            terminals[machine].run(command)

    programs["county"].wait_for("Blood pressure: upper 138 mmHg; lower 84 mmHg")
    peers = [terminals[name].run(f"p2pmed peers --home {name} --json") for name in names[:2]]
    assert "mDNS" in "".join(peers)
    assert "it answers" in terminals["east"].run("p2pmed doctor --home east || true")
    terminals["county"].run(CLOSE_INVITATION)
    for program in programs.values():
        program.interrupt()


@runs("python examples/villages_and_county.py")
def test_the_first_example(newcomer: Newcomer) -> None:
    """It needs no extra, and warns of nothing."""
    (newcomer.home / "examples").symlink_to(ROOT / "examples")
    (newcomer.logs / "sitecustomize.py").write_text(WITHOUT)
    newcomer.environment |= {"PYTHONPATH": str(newcomer.logs), "PYTHONWARNINGS": "error"}
    printed = newcomer.terminal().run("python examples/villages_and_county.py")
    assert printed == "final in the village: True\nwith the county: anchored\n[128, 82]\n"


BY_COMMANDS = "docs/start/by-commands.md"


@runs(
    *(step.command for step in steps_in(text_of(BY_COMMANDS))),
    "p2pmed start",
    "p2pmed status",
    "p2pmed unlock",
    "p2pmed update",
    "p2pmed mesh found",
    "p2pmed mesh follow",
    "p2pmed refer send",
    "p2pmed patient policy",
    "p2pmed patient readers",
    "p2pmed patient reads",
    "p2pmed patient revoke PATIENT --reader NAME",
    "p2pmed patient revoke PATIENT --own",
    "p2pmed patient allow",
)
def test_a_village_by_commands(newcomer: Newcomer) -> None:
    """The page's script, and in its village the commands that other pages give only by name."""
    text = text_of(BY_COMMANDS)
    steps = steps_in(text)
    # A reader's machine does nothing else; on a busy one the page's pauses are longer.
    busy = 1 + round(os.getloadavg()[0] / (os.cpu_count() or 1))
    script = [
        "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT",
        f"sleep() {{ command sleep $(($1 * {busy})); }}",
        *(step.command for step in steps),
    ]
    mu = newcomer.terminal()
    printed = mu.run("\n".join(script))
    must_show("start/by-commands.md", "mesh status", printed)
    assert "Mu and Tam (bft, 2 validators; tolerates 0 stopped" in printed
    assert printed.count("Encounter") == 3, "at Mu, at Tam after the grant, and after the kill"
    assert "final" in printed

    mu.export(steps[0].command)
    mu.export("export P2PMED_HOME=a")
    nodes = [mu.start("p2pmed start"), mu.start("p2pmed start --home b")]
    mu.open_page(nodes[0].wait_for(ADDRESS))
    mu.ask_until("p2pmed peers", "Tam")
    mu.run("p2pmed unlock")
    mu.run("p2pmed update see")
    mu.run("p2pmed patient policy")
    assert "Tam" in mu.run('p2pmed patient readers "Mei Wang"')
    mu.ask_until('p2pmed patient reads "Mei Wang"', "Tam")
    mu.run('p2pmed patient revoke "Mei Wang" --reader Tam')
    mu.run('p2pmed refer send "Mei Wang" Tam --reason Cough --patient-agrees')
    mu.run('p2pmed patient revoke "Mei Wang" --own')
    mu.run('p2pmed patient allow --name "Mei Wang" --birth-date 1985-03-12')
    assert "Cough" in mu.run('p2pmed patient timeline "Mei Wang"')

    ledger = json.loads(mu.run("p2pmed status --json"))["ledger"]
    mu.run("p2pmed init c --name Lo --role clinic --place shan/lo --port 0 --peer 127.0.0.1:7431")
    mu.run("p2pmed network answer authority c/request.txt --out c.txt")
    mu.run("p2pmed enrol c c.txt")
    nodes.append(mu.start("p2pmed start --home c"))
    mu.ask_until("p2pmed peers --home c", "Mu")
    mu.run(f"p2pmed mesh follow --home c {ledger[:8]}")
    mu.ask_until("p2pmed mesh status --home c", "Mu and Tam")
    for node in nodes:
        node.interrupt()


SITES = ("pharmacy", "insurer", "county", "clinic")


def open_site(terminal: Terminal, site: Process) -> None:
    """Wait until a practice site's page answers, and set its folder as it says."""
    terminal.open_page(site.wait_for(ADDRESS))
    assert "nobody in it is real" in site.printed
    terminal.export(site.wait_for(r"export .*"))


@runs("p2pmed practice clinic")
def test_a_practice_clinic(newcomer: Newcomer) -> None:
    """The README's command, with nothing added."""
    terminal = newcomer.terminal()
    clinic = terminal.start("p2pmed practice clinic")
    open_site(terminal, clinic)
    clinic.interrupt()


@runs("p2pmed practice pharmacy", "p2pmed practice insurer", "p2pmed practice county")
def test_four_practice_sites(newcomer: Newcomer) -> None:
    """They find each other and found a mesh, which the clinic joins again after a power cut.

    Every command that they suggest works, and needs no passphrase.
    """
    terminals = {name: newcomer.terminal(number) for number, name in enumerate(SITES)}
    commands = {name: f"p2pmed practice {name}" for name in SITES}
    commands["clinic"] += " --people 3"  # it writes a year for each of them meanwhile
    sites = {name: terminals[name].start(commands[name]) for name in SITES}
    for name in SITES:
        open_site(terminals[name], sites[name])
    terminals["pharmacy"].ask_until("p2pmed mesh status", "3 validators")
    terminals["county"].ask_until("p2pmed mesh villages", "county executed")
    patient = terminals["clinic"].run("p2pmed patient list").split()[0]

    def follow_suggestions(name: str) -> None:
        suggested = re.findall(r"(?m)^  (p2pmed .*?)  +# ", sites[name].printed)
        assert suggested, str(sites[name])
        for command in suggested:
            terminals[name].run(command.replace("DIGITS", patient))

    sites["clinic"].kill()
    assert "300\xa0tablets" in terminals["county"].run("p2pmed medicines list zinc")
    for name in ("pharmacy", "insurer", "county"):
        follow_suggestions(name)

    sites["clinic"] = terminals["clinic"].start(commands["clinic"])
    open_site(terminals["clinic"], sites["clinic"])
    terminals["clinic"].ask_until("p2pmed mesh status | grep -c '  here'", "3")
    follow_suggestions("clinic")
    for name in reversed(SITES):
        sites[name].interrupt()


@runs("p2pmed practice clinic --country cn")
def test_practice_in_china_on_one_machine(newcomer: Newcomer) -> None:
    """Two sites with ``--one-machine`` meet, in a network with a name of its own."""
    options = "--country cn --one-machine --network Apart"
    terminals = {name: newcomer.terminal() for name in ("clinic", "insurer")}
    sites = {name: terminals[name].start(f"p2pmed practice {name} {options}") for name in terminals}
    for name in sites:
        open_site(terminals[name], sites[name])
    terminals["insurer"].ask_until("p2pmed status --json", '"peers": 1')
    assert re.search("[一-鿿]", terminals["clinic"].run("p2pmed patient list"))
    for site in sites.values():
        site.interrupt()
