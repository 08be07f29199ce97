"""``p2pmed verify``: is all of it what it says it is?"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from p2pmed.cli.progress import progress_bar
from p2pmed.cli.roots import add_retired, network_id
from p2pmed.cli.session import add_file, add_home_option, call_node, command, home_of, print_answer
from p2pmed.errors import ConfigError, counted_noun
from p2pmed.functions.columns import device_text
from p2pmed.sentences import say

COUNTS: Final = (
    ("entries", "entries"),
    ("logs", "author logs"),
    ("forks", "proofs of a fork"),
    ("ledgers", "ledgers"),
    ("blocks", "blocks"),
    ("certificates", "certificates"),
    ("signatures", "signatures"),
    ("executed", "entries executed again"),
    ("state_rows", "state rows"),
    ("frames", "frames"),
)
"""Counts that people are told, in order."""


def add(commands: Any) -> None:
    """Declare the command."""
    parser = command(
        commands,
        "verify",
        _verify,
        "--home clinic-a\n"
        "  p2pmed verify --bundle /media/stick/mu.bundle --home clinic-a\n"
        "  p2pmed verify --home county --checkpoint mu.checkpoint\n"
        "  p2pmed verify --proof visit.proof\n"
        "  p2pmed verify --qr 'P2PS1:...' --home clinic-a",
        add_home_option,
    )
    parser.add_argument("--bundle", type=Path, metavar="FILE", help="check this bundle instead")
    parser.add_argument(
        "--checkpoint",
        metavar="TEXT",
        help="check only the blocks above this checkpoint of a ledger (its text, or a file with "
        "it), and print the new one; the node may run",
    )
    add_file(
        parser,
        "--proof",
        "check this proof of one transaction instead; neither home nor key is needed",
    )
    parser.add_argument(
        "--qr",
        metavar="TEXT",
        help="check this printed summary code (its text, or a file with it); with --home also "
        "whether its signer is a member",
    )
    parser.add_argument(
        "--manifest-id",
        metavar="HEX",
        help="the network's id, known from elsewhere, for --proof and --qr",
    )
    add_file(parser, "--manifest", "the network's manifest, for --bundle (or that of --home)")
    parser.add_argument(
        "--machine",
        action="append",
        default=[],
        metavar="MODULE:CLASS",
        help="a state machine that the home runs; its module is imported",
    )
    add_retired(parser)


def _verify(parsed: argparse.Namespace) -> int:
    """Verify a stopped node's data directory, a bundle or a proof; no passphrase is needed."""
    if parsed.proof is not None:
        return _verify_proof(parsed)
    if parsed.qr is not None:
        return _verify_code(parsed)
    if parsed.checkpoint is not None:
        return _verify_from(parsed)
    from p2pmed.app.verify import audit_bundle, audit_home

    with progress_bar(quiet=parsed.json or not sys.stderr.isatty()) as notify:
        report = partial(_stage, notify)
        if parsed.bundle is not None:
            findings = audit_bundle(parsed.bundle, manifest=_manifest(parsed), report=report)
        else:
            findings = audit_home(home_of(parsed), kinds=_kinds(parsed.machine), report=report)
    answer = {"checked": str(parsed.bundle or parsed.home), **findings.describe()}
    print_answer(parsed, answer, lines=_lines)
    return 0 if answer["ok"] else 1


def _kinds(machines: list[str]) -> list[Any]:
    from p2pmed.functions.hooks import load

    found: list[Any] = []
    for name in machines:
        try:
            found += load(name).kinds()
        except ImportError, AttributeError, ValueError:
            hint = "give MODULE:CLASS, and set PYTHONPATH to its folder"
            raise ConfigError(say("{0} is no state machine", name), hint=hint) from None
    return found


def _stage(notify: Callable[[dict[str, Any]], None], stage: str) -> None:
    notify({"what": f"checking {stage}"})


def _verify_proof(parsed: argparse.Namespace) -> int:
    from p2pmed.medical.runtime.proofs.formatters import proof
    from p2pmed.medical.runtime.proofs.service import check_file

    found = check_file(parsed.proof, network=network_id(parsed.manifest_id), retired=parsed.retired)
    return print_answer(parsed, {"checked": str(parsed.proof), "ok": True, **found}, lines=proof)


def _verify_code(parsed: argparse.Namespace) -> int:
    from p2pmed.cli.codes import read_code
    from p2pmed.medical.patient.summaries.formatters import code
    from p2pmed.medical.patient.summaries.summary_code import CODE_PREFIX, described, parse_code

    text = parsed.qr if parsed.qr.startswith(CODE_PREFIX) else read_code(Path(parsed.qr))
    if parsed.home is not None:
        answer = call_node(parsed, "patient.read_summary", {"code": text})
        signer = device_text(answer["signer"])
    else:
        found = parse_code(text)
        answer = {**described(found.code), "network": found.code.network.hex()}
        answer |= {"signer": {"device": found.signer.hex()}, "trusted": None}
        signer = f"the device {found.signer.hex()}; --home says whether it is a member"
    wanted = network_id(parsed.manifest_id)
    ok = answer["trusted"] is not False and (not wanted or answer["network"] == wanted.hex())
    answer = {"ok": ok, **answer}
    verdict = "the signature holds" if ok else "WRONG: signed by no member of this network"
    print_answer(parsed, answer, lines=lambda answer: [*code(answer), f"{verdict}: {signer}"])
    return 0 if ok else 1


def _verify_from(parsed: argparse.Namespace) -> int:
    from p2pmed.app.verify.checkpoint import audit_from
    from p2pmed.cli.codes import read_code

    given = parsed.checkpoint
    home, text = home_of(parsed), given if ":" in Path(given).name else read_code(Path(given))
    answer = {"checked": str(home), "ok": True, **audit_from(home, text)}
    return print_answer(parsed, answer, lines=_followed_lines)


def _followed_lines(answer: Mapping[str, Any]) -> list[str]:
    return [
        f"ledger {answer['ledger'][:12]} holds from height {answer['from_height']} to "
        f"{answer['height']}: {counted_noun(answer['handovers'], 'change')} of seats, "
        f"{counted_noun(answer['signatures'], 'signature')}",
        "the checkpoint from now on:",
        answer["checkpoint"],
    ]


def _manifest(parsed: argparse.Namespace) -> bytes | None:
    if parsed.manifest is not None:
        return Path(parsed.manifest).read_bytes()
    if parsed.home is not None:
        from p2pmed.storage.home import HomeFile, read_home

        return read_home(parsed.home, HomeFile.MANIFEST)
    return None


def _lines(answer: Mapping[str, Any]) -> list[str]:
    from p2pmed.app.verify.findings import DO_FETCH, DO_ROW

    counts = answer["counts"]
    result = [f"{counts[name]} {text}" for name, text in COUNTS if counts.get(name)]
    seconds = counts.get("milliseconds", 0) / 1_000
    lines = [f"checked {answer['checked']} in {seconds:.1f} s: {', '.join(result) or 'nothing'}"]
    lines += [f"note: {note}" for note in answer["notes"]]
    if answer["ok"]:
        return [*lines, "all of it holds"]
    for finding in answer["findings"]:
        lines += [f"WRONG  {finding['where']}", f"       {finding['what']}"]
    lines.append(f"{counted_noun(answer['findings_total'], 'finding')}; what to do:")
    advice = dict.fromkeys(finding["do"] for finding in answer["findings"])
    if DO_ROW in advice:  # which forbids running the node, as a fetch would need
        advice.pop(DO_FETCH, None)
    return [*lines, *(f"  {text}" for text in advice)]
