"""Keys and enrolment: ``network create``, ``network answer``, ``init``, ``enrol``."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from p2pmed.cli.roots import add_retired, add_verbs
from p2pmed.cli.session import add_json_option, add_passphrase, command, passphrase_of, print_answer
from p2pmed.errors import INPUT_ERRORS, Locked
from p2pmed.identity.roles import Role
from p2pmed.storage.named_files import read_named_file
from p2pmed.system import advice
from p2pmed.wire.saved_text import decode_text_file

if TYPE_CHECKING:
    from p2pmed.identity.credentials import Credential

ARMOUR_BYTES_MAX = 256 * 1024


def add(commands: Any) -> None:
    """Declare the commands."""
    verbs = add_verbs(commands)
    create = command(
        verbs,
        "create",
        _create,
        'authority --name "Shan county health"',
        add_passphrase,
        add_json_option,
    )
    create.add_argument("folder", type=Path, help="a new folder, to be kept in a drawer")
    create.add_argument("--name", required=True, help="the network's, for people")
    create.add_argument(
        "--spares", type=int, default=0, choices=(0, 1, 2), help="more root keys, against loss"
    )
    answer = command(
        verbs,
        "answer",
        _answer,
        "authority request.txt --out answer.txt --place shan/mu",
        add_passphrase,
        add_json_option,
    )
    answer.add_argument("folder", type=Path, help="the authority's, or a delegate's home")
    answer.add_argument("request", help="the request's file; - reads standard input")
    answer.add_argument("--out", type=Path, help="file for the answer (else it is printed)")
    answer.add_argument("--role", action="append", help="instead of the roles wished for")
    answer.add_argument("--place", help="instead of the place wished for")
    answer.add_argument("--delegate", action="append", default=[], help="roles it may issue")
    answer.add_argument("--days", type=int, default=1_095, help="validity (default 1095)")
    add_retired(answer)
    _add_init(commands)
    enrol = command(
        commands, "enrol", _enrol, "clinic-a answer.txt", add_passphrase, add_json_option
    )
    enrol.add_argument("folder", type=Path, help="the home that made the request")
    enrol.add_argument("answer", help="the answer's file; - reads standard input")


def _add_init(commands: Any) -> None:
    init = command(
        commands,
        "init",
        _init,
        'clinic-a --name "Mu village clinic" --role clinic --place shan/mu',
        add_passphrase,
        add_json_option,
    )
    init.add_argument("folder", type=Path, help="a new folder: the home")
    init.add_argument("--name", required=True, help="what people call this place")
    init.add_argument(
        "--role",
        action="append",
        required=True,
        choices=[role.value for role in Role],
        help="what it wishes to be",
    )
    init.add_argument("--place", default="", help="catchment, such as county/village")
    init.add_argument("--port", type=int, help="port for peers (default 7420)")
    init.add_argument("--host", help="address to listen on (default: all)")
    init.add_argument(
        "--peer", action="append", default=[], metavar="HOST:PORT", help="an address to dial"
    )
    init.add_argument(
        "--function",
        action="append",
        default=[],
        metavar="NAME",
        help="a command to offer beside what its roles need, such as refer, or all",
    )
    init.add_argument("--mesh-auto", action="store_true", help="form a mesh with neighbours")
    init.add_argument("--mesh-size", type=int, default=4, help="nodes that must be in sight")


def cheap_keystores() -> bool:
    """Tests and demonstrations seal keystores with the least cost that is still sound."""
    return bool(os.environ.get("P2PMED_CHEAP_KEYSTORE"))


def _create(parsed: argparse.Namespace) -> int:
    """Make the authority's sealed keys and the network's manifest."""
    from p2pmed.node.home.setup import create_network, root_folders

    passphrase = passphrase_of(parsed, confirm=True)
    network = create_network(
        parsed.folder, parsed.name, passphrase, cheap=cheap_keystores(), spares=parsed.spares
    )
    answer: dict[str, Any] = {"network": network.hex(), "folder": str(parsed.folder)}
    then = f"`p2pmed network answer {parsed.folder} REQUEST` for each who asks to join"
    answer["roots"] = root_folders(parsed.folder)
    return print_answer(parsed, answer, lines=_created_lines, then=then)


def _created_lines(answer: Mapping[str, Any]) -> list[str]:
    lines = [f"network  {answer['network']}"]
    lines += [f"root     {key[:12]}  {folder}" for folder, key in answer["roots"].items()]
    if len(answer["roots"]) > 1:
        lines.append("Keep each folder in another drawer, with its root's first digits on it.")
    return lines


def _answer(parsed: argparse.Namespace) -> int:
    """Answer a request for a credential."""
    from p2pmed.node.home.setup import answer_request

    text = answer_request(
        parsed.folder,
        _armour(parsed.request),
        passphrase_of(parsed),
        roles=parsed.role,
        place=parsed.place,
        delegate=parsed.delegate,
        days=parsed.days,
        retired=parsed.retired,
    )
    if parsed.out is None:
        return print_answer(parsed, {"answer": text}, lines=lambda answer: [answer["answer"]])
    parsed.out.write_text(text + "\n", encoding="ascii")
    then = "carry it back to the device: `p2pmed enrol HOME ANSWER`"
    return print_answer(parsed, {"answer": str(parsed.out)}, then=then)


def _init(parsed: argparse.Namespace) -> int:
    """Create a node's data directory, its keys and its credential request."""
    from p2pmed.node.home.config import DEFAULT_PORT, Config
    from p2pmed.node.home.setup import init_home
    from p2pmed.replica.membership.mesh_founding import MeshPolicy

    is_village = {"clinic", "pharmacy"}.issuperset(parsed.role)
    config = Config(
        host=parsed.host or Config().host,
        port=DEFAULT_PORT if parsed.port is None else parsed.port,
        peers=tuple(parsed.peer),
        functions=tuple(parsed.function),
        mesh=MeshPolicy(auto=parsed.mesh_auto, size=parsed.mesh_size, own_part=is_village),
    )
    init_home(
        parsed.folder,
        name=parsed.name,
        roles=parsed.role,
        place=parsed.place,
        passphrase=passphrase_of(parsed, confirm=True),
        config=config,
        cheap=cheap_keystores(),
    )
    answer = {"home": str(parsed.folder), "request": str(parsed.folder / "request.txt")}
    then = "carry the request to the authority: `p2pmed network answer FOLDER REQUEST`"
    return print_answer(parsed, answer, then=then)


def _enrol(parsed: argparse.Namespace) -> int:
    """Install the credential that the authority issued."""
    from p2pmed.node.home.setup import enrol

    passphrase = passphrase_of(parsed)
    credential = enrol(parsed.folder, _armour(parsed.answer), passphrase)
    return show_enrolled(parsed, credential, passphrase)


def show_enrolled(parsed: argparse.Namespace, credential: Credential, passphrase: str) -> int:
    """Print what the home in ``parsed.folder`` has become, and its recovery words."""
    from p2pmed.identity.keys import short_id

    answer = {
        "device": credential.subject.hex(),
        "short": short_id(credential.subject),
        "name": credential.name,
        "roles": [role.value for role in credential.roles],
        "place": credential.place,
    }
    print_answer(parsed, answer, then=f"`p2pmed run --home {advice.quoted(parsed.folder)}`")
    if not parsed.json:  # which goes to programs and their logs
        _set_up_safeguards(parsed.folder, credential.subject, passphrase)
    return 0


def _set_up_safeguards(home: Path, device: bytes, passphrase: str) -> None:
    """Once, while somebody is at the screen; `status` says so where nobody was told."""
    from p2pmed.app.staff.reset_envelope import first_envelope
    from p2pmed.cli.recovery import words_lines
    from p2pmed.node.home.recovery_words import show_recovery_words, were_words_shown

    if were_words_shown(home, device):
        return
    print("\nBefore the first patient, prepare for the day when something is lost.")
    with suppress(*INPUT_ERRORS, Locked):  # enrolled again, by other people than the first time
        paper = words_lines(show_recovery_words(home, passphrase))
        print("\n1. The laptop:", *paper, sep="\n")
    with suppress(*INPUT_ERRORS, Locked):  # or it has an envelope
        words = first_envelope(home, passphrase, cheap=cheap_keystores())
        print("\n2. The passphrase: words for a sealed envelope, which the county keeps", end="")
        print(f"\n  {words}\nThey open nothing without this laptop, and are not shown again.")
    print("\n3. The disk: plug a stick in, which then gets a backup each day")
    print(f"  p2pmed drives add --home {advice.quoted(home)}")


def _armour(source: str) -> str:
    """The text of a request or answer, from a file or standard input."""
    if source == "-":
        return decode_text_file(sys.stdin.buffer.read(ARMOUR_BYTES_MAX), source)
    return decode_text_file(
        read_named_file(Path(source), ARMOUR_BYTES_MAX, "request or answer"), source
    )
