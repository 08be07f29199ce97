"""What commands share: options, passphrases, asking a node, showing the answer.

A command that concerns a home asks the running node over its control socket; if none runs, it
opens the home itself, without network but for ``NEED_PEERS``, for the one question. ``status`` only
reads its disk.
"""

from __future__ import annotations

import argparse
import getpass
import json
import os
import sys
from collections.abc import Callable, Coroutine, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from p2pmed.cli.output import harmless
from p2pmed.cli.parser import machine_language
from p2pmed.errors import ConfigError, InUse, Locked
from p2pmed.functions.columns import answer_lines, field_lines, lines_in, verdict_lines
from p2pmed.sentences import say
from p2pmed.storage.named_files import read_named_file
from p2pmed.wire.saved_text import decode_text_file, marked_encoding

if TYPE_CHECKING:
    from p2pmed.node.node import Node

HOME_VARIABLE: Final = "P2PMED_HOME"
PASSPHRASE_VARIABLE: Final = "P2PMED_PASSPHRASE"  # noqa: S105 (a name)
PASSPHRASE_BYTES_MAX: Final = 4_096
STARTING_S_MAX: Final = 20
"""How long a command waits for the process that has the home: a starting node, or a command."""
RESOURCE_BYTES_MAX: Final = 512 * 1024
"""One resource on the command line; longer ones are imported."""
GZIP_MAGIC: Final = b"\x1f\x8b"

DRY_FLAGS: Final = ("dry", "dry_run")
"""What acts call their ``--dry-run``."""

TRY_S: Final = 2
"""After so long it looks again whether who has the home is a node that began to run."""

NEED_PEERS: Final = frozenset({"mesh.recover"})
"""Operations that must see the other devices: alone, each would found a ledger of its own."""
PEERS_S: Final = 10
"""How long they look for a first peer."""


def command(
    commands: Any,
    name: str,
    run: Callable[[argparse.Namespace], int],
    example: str,
    *shared: Callable[[argparse.ArgumentParser], None],
    help: str = "",
) -> argparse.ArgumentParser:
    """Declare a command that ``run`` carries out; its help is the first paragraph of ``run``'s
    docstring, and ends in an example. ``shared`` declare options, such as ``add_home_option``.
    """
    result = help or help_of(run)
    parser: argparse.ArgumentParser = commands.add_parser(
        name,
        help=result,
        description=result,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.epilog = f"example:\n  {parser.prog} {example}".rstrip()
    for add in shared:
        add(parser)
    parser.set_defaults(run=run)
    return parser


def help_of(run: Callable[..., Any]) -> str:
    """What a function does, as help texts say it."""
    first = " ".join((run.__doc__ or "").partition("\n\n")[0].split()).removesuffix(".")
    return first[:1].lower() + first[1:]


def group(commands: Any, name: str, help: str) -> Any:
    """Declare a command that has verbs, and give where they are declared."""
    parser = commands.add_parser(name, help=help)
    return parser.add_subparsers(title="verbs", metavar="VERB", required=True)


def add_home_option(parser: argparse.ArgumentParser) -> None:
    """``--home``: which node."""
    default = os.environ.get(HOME_VARIABLE)
    parser.add_argument(
        "--home",
        type=Path,
        default=Path(default) if default else None,
        help=f"the node's folder (or {HOME_VARIABLE})",
    )
    add_passphrase(parser)
    add_json_option(parser)


def add_passphrase(parser: argparse.ArgumentParser) -> None:
    """``--passphrase-file``."""
    parser.add_argument(
        "--passphrase-file",
        type=Path,
        help=f"file with the passphrase (or {PASSPHRASE_VARIABLE}); asked for otherwise",
    )


def add_flag(parser: argparse._ActionsContainer, flag: str, help: str) -> None:
    """An option without a value."""
    parser.add_argument(flag, action="store_true", help=help)


def add_file(parser: argparse.ArgumentParser, flag: str, help: str) -> None:
    """An option that names a file."""
    parser.add_argument(flag, type=Path, metavar="FILE", help=help)


def add_json_option(parser: argparse.ArgumentParser) -> None:
    """``--json``."""
    parser.add_argument("--json", action="store_true", help="print one JSON object")


def home_of(parsed: argparse.Namespace) -> Path:
    """The home that was named. Raises ``ConfigError`` if none was."""
    if parsed.home is None:
        raise ConfigError("which node?", hint=say("give --home FOLDER, or set {0}", HOME_VARIABLE))
    return Path(parsed.home)


def passphrase_of(parsed: argparse.Namespace, *, confirm: bool = False, person: str = "") -> str:
    """Read the passphrase that a command's options name, once however often it is needed.

    The prompt names the ``person``, or the folder, whose passphrase it is.
    """
    home = getattr(parsed, "home", None)
    return read_passphrase(
        home,
        getattr(parsed, "passphrase_file", None),
        confirm=confirm,
        owner=person or home or getattr(parsed, "folder", None),
        known=vars(parsed).setdefault("typed", {}),
    )


def read_passphrase(
    home: Path | None,
    file: Path | None,
    *,
    confirm: bool = False,
    owner: str | Path | None = None,
    known: dict[str, str] | None = None,
) -> str:
    """Read a passphrase from the file, the environment or the terminal, in this order.

    The prompt names the ``owner``, by default the home. ``known`` keeps what was read or typed.
    """
    from p2pmed.storage.files import open_passphrase  # loads SQLite, which asking does not need

    if home and not confirm and (stored := open_passphrase(home)):
        return stored
    if known is None:
        known = {}
    if file:
        if str(file) not in known:  # a pipe can be read only once
            known[str(file)] = secret_in(file)
        return known[str(file)]
    from_environment = os.environ.get(PASSPHRASE_VARIABLE)
    if from_environment is not None:
        return from_environment
    if not can_type():
        raise ConfigError(
            "a passphrase is needed",
            hint=say("give --passphrase-file FILE, or set {0}", PASSPHRASE_VARIABLE),
        )
    prompt = _passphrase_prompt(owner or home, is_new=confirm)
    if prompt not in known:  # a command may ask a stopped home several things
        known[prompt] = type_secret(prompt, twice=confirm)
    return known[prompt]


def _passphrase_prompt(owner: str | Path | None, *, is_new: bool) -> str:
    noun = "new passphrase" if is_new else "passphrase"
    return f"{noun} of {owner}: " if owner else f"{noun}: "


def secret_in(path: Path) -> str:
    """A passphrase or PIN from a file as any editor saves it, without the end of its line."""
    if str(path) == "-":
        raw = sys.stdin.buffer.read(PASSPHRASE_BYTES_MAX)
    else:
        raw = read_named_file(path, PASSPHRASE_BYTES_MAX, "passphrase")
    try:
        text = raw.decode(_secrets_encoding(raw))
    except UnicodeDecodeError:  # in a code page, which homes were locked with all the same
        text = raw.decode("oem" if sys.platform == "win32" else "utf-8", "replace")
    return text.rstrip("\r\n")


def _secrets_encoding(raw: bytes) -> str:
    """Homes were locked with files in UTF-16 without its mark, where every second byte is zero."""
    head, marked = raw[:64], marked_encoding(raw)
    for first, encoding in ((1, "utf-16-le"), (0, "utf-16-be")) if marked != "utf-16" else ():
        if len(head) > 1 and 2 * head[first::2].count(0) > len(head[first::2]):
            return encoding
    return marked


def type_secret(prompt: str, *, twice: bool = False) -> str:
    """What is typed unseen on the terminal; ``twice`` if a slip would lock somebody out."""
    given = getpass.getpass(prompt)
    if twice and getpass.getpass("again: ") != given:
        raise ConfigError(
            "the two entries do not match, so nothing was changed", hint="type it once more"
        )
    return given


def can_type() -> bool:
    """Whether somebody can type an answer here."""
    if not sys.stdin.isatty():
        return False
    from p2pmed.system.processes import has_keyboard

    return has_keyboard()


def can_be_called(parsed: argparse.Namespace) -> bool:
    """Whether a person sits there who has not answered yet."""
    return can_type() and sys.stderr.isatty() and not parsed.json and not parsed.yes


def confirmed(parsed: argparse.Namespace, result: Sequence[str], question: str) -> bool:
    """Whether to go on with what cannot be taken back: asked where a person sits, who is shown
    ``result`` first. Scripts, ``--json`` and ``--yes`` go on.
    """
    if not result or not can_be_called(parsed):
        return True
    print("\n".join(map(harmless, result)), file=sys.stderr)
    return input(f"{question} [y/N] ").strip().casefold() in ("y", "yes")


def read_secret(file: Path | None, prompt: str, *, new: bool = True) -> str:
    """A secret from a file, or typed on a terminal: twice if it is ``new``."""
    if file is not None:
        return secret_in(file)
    if not can_type():
        raise ConfigError(
            say("needed: {0}", prompt.strip(": ")), hint="give it in a file, see --help"
        )
    return type_secret(prompt, twice=new)


def run_async[T](work: Coroutine[Any, Any, T]) -> T:
    """Run a command's work on the event loop of ``aio/loop.py``.

    Our commands speak no TLS, but aiohttp reads all certificates of the system when it loads.
    """
    os.environ.setdefault("SSL_CERT_FILE", os.devnull)
    from p2pmed.aio.loop import run

    return run(work)


def call_node(
    parsed: argparse.Namespace,
    operation: str,
    values: Mapping[str, Any] | None = None,
    *,
    report: Callable[[dict[str, Any]], None] = lambda progress: None,
) -> dict[str, Any]:
    """The answer of the node in ``--home``, running or not. Raises ``P2pmedError``."""
    import asyncio  # here, for the help of a command needs none

    home, requested = home_of(parsed), dict(values or {})
    passphrase, left_s = "", STARTING_S_MAX
    while (answer := asyncio.run(_call_running(home, operation, requested, report))) is None:
        if not passphrase and any(requested.get(flag) for flag in DRY_FLAGS):
            _refuse_older_format(home)
        passphrase = passphrase or passphrase_of(parsed)
        left_s -= TRY_S
        try:
            return run_async(_call_stopped(home, passphrase, operation, requested, report))
        except InUse:  # by a command, or by a node that begins to run
            if left_s <= 0:
                raise
    return answer


def _refuse_older_format(home: Path) -> None:
    """A dry run must not change the format of a stopped home, as opening it would."""
    from p2pmed.storage.home import DATABASE
    from p2pmed.storage.schema import is_older

    if is_older(home / DATABASE):
        raise ConfigError(
            "this home has an older format, which even a dry run would change; nothing was done",
            hint="make a backup, start the node once, and try again",
        )


def fetch_status(parsed: argparse.Namespace) -> dict[str, Any]:
    """What the node in ``--home`` is doing; of one that does not run, what its disk says."""
    import asyncio

    home = home_of(parsed)
    answer = asyncio.run(_call_running(home, "general.status", {}, lambda progress: None))
    if answer is None:
        from p2pmed.app.admin.stopped_status import status_at_rest

        answer = status_at_rest(home)
    return answer


async def _call_running(
    home: Path, operation: str, values: dict[str, Any], report: Callable[[dict[str, Any]], None]
) -> dict[str, Any] | None:
    """``None`` if no node runs."""
    from p2pmed.app.admin.control_client import call_running_node, is_served

    return (
        await call_running_node(home, operation, values, report) if await is_served(home) else None
    )


async def _call_stopped(
    home: Path,
    passphrase: str,
    operation: str,
    values: dict[str, Any],
    report: Callable[[dict[str, Any]], None],
) -> dict[str, Any]:
    from p2pmed.node.node import open_node
    from p2pmed.node.operations import Arguments, operation_of

    network = operation in NEED_PEERS
    async with open_node(home, passphrase=passphrase, network=network, patience_s=TRY_S) as node:
        if network:
            await _await_peers(node)

        async def carry_out() -> dict[str, Any]:
            with node.sessions._serving():
                return await operation_of(node, operation)(node, Arguments(values), report)

        try:
            return await carry_out()
        except Locked as error:  # the home's passphrase need not be a person's
            if node.sessions.unlocked:
                raise
            if not can_type():
                hint = (
                    "a staff member's passphrase is needed too: use a terminal, or `p2pmed run` "
                    "and then `p2pmed unlock`"
                )
                raise Locked(error.sentence, hint=hint) from error
        name, words = _typed_person([each.name for each in node.sessions._staff()])
        await node.sessions.unlock(words, name=name)
        return await carry_out()


async def _await_peers(node: Node) -> None:
    """Give a node that has just started the time to find a peer."""
    await node.inner.until(lambda: node.inner.core.links, PEERS_S)


def _typed_person(staff: Sequence[str]) -> tuple[str, str]:
    """The name and the passphrase of whoever sits at the terminal."""
    name = staff[0] if len(staff) == 1 else input("your name: ").strip()
    return name, type_secret(f"passphrase of {name}: ")


def print_answer(
    parsed: argparse.Namespace,
    answer: Mapping[str, Any],
    *,
    lines: Callable[[Mapping[str, Any]], list[str]] | None = None,
    then: str = "",
) -> int:
    """Print an answer: as JSON if asked, else by ``lines``, else field by field; status 0.

    ``then`` tells a person the next step.
    """
    if parsed.json:
        print(harmless(json.dumps(answer, ensure_ascii=False)))
        return 0
    result, words = answer_lines(answer, lines or field_lines), machine_language()
    for line in lines_in(result, words) if words else result:
        print(harmless(line, document=len(result) == 1 and line in answer.values()))
    if then:
        print(f"{'next':<{max(map(len, answer), default=0)}}  {then}")
    return 0


def show_written(
    parsed: argparse.Namespace,
    answer: Mapping[str, Any],
    *,
    lines: Callable[[Mapping[str, Any]], list[str]] | None = None,
    refusal: Callable[[Mapping[str, Any]], list[str]] | None = None,
) -> int:
    """``print_answer`` what became of a transaction; status 1 if a rule says no to it.

    ``refusal`` tells that in more words than the verdict. Whoever waited for it to be final is
    told if it is not.
    """
    applied = answer["verdict"] == "applied"
    print_answer(parsed, answer, lines=lines if applied and lines else refusal or verdict_lines)
    waited_s = getattr(parsed, "wait", 0)
    is_over = answer.get("height") is not None or answer["verdict"] == "author_revoked"
    if waited_s and not is_over and not parsed.json:
        print(
            "a revoked computer hears no verdict: see `p2pmed mesh status` on another one"
            if answer.get("is_own")
            else f"not final after {waited_s} s: `p2pmed doctor` says what it waits for"
        )
    return 0 if applied else 1


def read_resource(path: Path) -> str:
    """One FHIR resource from a file, as text. Raises ``ConfigError``."""
    raw = read_named_file(path, RESOURCE_BYTES_MAX, "single resource", "use import fhir")
    if raw.startswith(GZIP_MAGIC):
        from p2pmed.medical.fhir.json import gunzip_bounded

        raw = gunzip_bounded(raw, RESOURCE_BYTES_MAX)
    return decode_text_file(raw, str(path))
