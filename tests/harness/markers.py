"""Asks every declared act with a marker in each of its texts, and looks for markers at a node.

Nothing here names an act that it covers: arguments come from the act's own example, and ids from
the answers of the acts before it. An act is first asked with its submission caught, which changes
nothing, until arguments are found that it would write; then each marker is tried on those.
"""

from __future__ import annotations

import asyncio
import html
import itertools
import json
import re
import shlex
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import date, timedelta
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final

import aiohttp
from homes import PASSPHRASE
from ways_in import by_command

from p2pmed.errors import ConfigError, P2pmedError
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.function import DeclaredOperation, Function
from p2pmed.functions.parameters import Parameter
from p2pmed.kinds.fields import check_types
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.medical.fhir.rest.parameters import resource_types
from p2pmed.medical.record.reads import AuditRead
from p2pmed.medical.record.searches import AuditSearch
from p2pmed.node.functions import all_functions
from p2pmed.node.node import Node

MARKER: Final = re.compile("zqmk[a-j]{4}qz", re.IGNORECASE)
NEVER: Final = {
    "session.* staff.* erase.* closure.* clock.* card.revoke token.revoke general.revoke": (
        "would end the test's nodes, people or patient"
    ),
    "general.replace general.late general.accept": "needs a revoked device, and takes no text",
    "chart.asked gaps.answer gaps.withdraw": "needs a gap, and takes no text",
    "link.apart": "needs a replacement laptop, and takes no text",
    "patient.revoke patient.policy patient.passphrase patient.open patient.grant": (
        "would change who may read"
    ),
    "mesh.* pages.* updat* network.* laptops.* general.dial general.attempt general.online "
    "reports.send province.*": "would reach out of the machine",
    "storage.* backup.* bundle.*": "is about a whole home: paths and secrets only",
    "kits.*": "needs a county's issuing key, and is about villages only",
}
"""Acts that are not asked, and why."""
CHOICES: Final = ("close", "leave_open", "died", "choose")
"""Arguments that would change what the other texts mean."""
ENDS: Final = re.compile(
    r"\.(?:died|retract|withdraw|cancel|close|undo|drop|end|remove|return|revoke|discard|done"
    r"|missed|skip|stop|cure|leave|release|expel|retire|destroy|recall|decline)$"
)
LATE: Final = ("emergency", "qual")
"""Functions that change how all others read and write."""
NAMELESS: Final = (
    *("drug.", "prescription.", "slot.", "claim.", "vaccine.", "stock.", "price."),
    *("scheme.", "cashier.", "payments.", "rebates.", "arbitration.", "fraud."),
    *("trial.", "feedback.", "teaching.case"),
)
"""Types that hide whose they are; also a policy, since a claim shows its family."""
TRIES: Final = 40
"""Sets of arguments that are tried on an act at one place."""
CANDIDATES: Final = 10
KINDRED: Final = ("diagnoses", "gives", "takes", "medicine")
"""Texts by which later acts name what they change."""
PAGES_MAX: Final = 120


def acts(*, writing: bool) -> Iterator[tuple[Function, DeclaredOperation]]:
    """Those that may be asked, of all functions."""
    for function in all_functions():
        for act in function.acts():
            is_left = any(fnmatchcase(act.operation, each) for each in " ".join(NEVER).split())
            if (act.writes or bool(act.does)) == writing and not is_left:
                yield function, act


def is_visit(each: Parameter) -> bool:
    """Whether it is a whole typed visit."""
    return (each.name, each.says.form) == ("visit", "json")


def is_text(each: Parameter) -> bool:
    """Whether people can type words or a code into it, or give a file with some."""
    if each.choices or each.name in CHOICES:
        return False
    is_file = each.says.form == "path" or each.name in ("fhir", "answers") or is_visit(each)
    is_file = is_file or (each.says.form == "table" and not each.says.sheet)
    return is_file or (each.type is str and not each.says.form)


def example_of(act: DeclaredOperation) -> dict[str, Any]:
    """The act's example as arguments."""
    flags = {
        (each.says.option or each.name).split(" ")[0].replace("_", "-"): each
        for each in act.parameters
    }
    places = [each for each in act.parameters if not each.named]
    found: dict[str, Any] = {}
    flag: Parameter | None = None
    is_unknown = False
    for word in shlex.split(act.example):
        if word.startswith("--"):
            flag = flags.get(word[2:]) or flags.get(f"{word[2:]}s")
            is_unknown = flag is None
            if flag and flag.type is bool:
                found[flag.name], flag = True, None
            continue
        each = None if is_unknown else flag or next(iter(places), None)
        if each is not None and not flag and not each.many:
            places.pop(0)
        if each is not None and each.many:
            found.setdefault(each.name, []).append(word)
        elif each is not None:
            found[each.name] = int(word) if each.type is int and not each.says.find else word
        flag, is_unknown = None, False
    return {
        name: value
        for name, value in found.items()
        if not next(each for each in act.parameters if each.name == name).says.form
    }


class _WouldWrite(Exception):
    """An act got as far as its submission."""


@contextmanager
def _caught(node: Node) -> Iterator[None]:
    """Within the block, this task writes nothing but announcements of its readings."""
    submit, task = node.submit_drafts, asyncio.current_task()

    async def caught(drafts: Sequence[Any], **more: Any) -> Any:
        is_reading = all(isinstance(each.body, AuditRead | AuditSearch) for each in drafts)
        if asyncio.current_task() is not task or is_reading:
            return await submit(drafts, **more)
        last = drafts[-1]
        check_types(body := last.body([bytes(32)] * 99) if callable(last.body) else last.body)
        if len(drafts) == 1 and node.desk.kind_of(body).name.startswith(("drug.", "stock.")):
            verdict = node.desk.held_back.verdict(body, last.subject)
            if not verdict.applied:
                raise ConfigError(verdict.code)
        raise _WouldWrite

    node.submit_drafts = caught  # type: ignore[method-assign]
    try:
        yield
    finally:
        del node.submit_drafts


class Planter:
    """Asks acts until they succeed, and remembers which marker stands for which argument."""

    secret = "HIV"
    """The word beside each marker."""

    def __init__(self, folder: Path, known: Mapping[str, Any], people: Sequence[str]) -> None:
        self._folder = folder
        self.known = dict(known)
        """Values that fit an argument of that name: the patient, the card, the addressee."""
        self._people = people
        """Key files, for acts that somebody countersigns."""
        self._ids: dict[str, tuple[str, str]] = {}
        """Ids and names that acts have answered with, and the function and field of each."""
        self._said: dict[str, str] = {}
        """Texts that were written, and as which argument."""
        self.markers: dict[str, tuple[DeclaredOperation, Parameter]] = {}
        self.written: dict[str, Node] = {}
        """Markers of acts that succeeded, and where."""
        self.wordless: dict[str, str] = {}
        """Markers that were refused where all else was right, and how: numbers, dates, ids."""
        self.done: dict[str, Node] = {}
        self.refusals: dict[str, str] = {}
        """The last one of each act, for whoever wonders why it never succeeded."""
        self._took_effect = False
        self._once: set[str] = set()
        """Acts that refuse the same name twice: each asking gets a number."""
        self._driven: set[str] = set()
        self._count = itertools.count()
        self.beside: dict[str, Any] = {}
        """Acts that wrote a pseudonym together with a nameless entry, or only to read."""

    def left(self, act: DeclaredOperation) -> list[Parameter]:
        """Its texts that were neither written, nor seen to take no words."""
        texts = (e for e in act.parameters if is_text(e) and e.says.seen_by != "members")
        settled = self.written.keys() | self.wordless.keys()
        return [each for each in texts if self._marker(act, each) not in settled]

    def postpone(self, *operations: str) -> None:
        """``plant`` leaves these acts out; they are driven after it."""
        self._driven.update(operations)

    async def drive(self, node: Node, operation: str, **fitting: Any) -> None:
        """One act at ``node``, with some arguments that fit; ``plant`` leaves it out."""
        self.known |= {f"{operation} {name}": value for name, value in fitting.items()}
        self._driven.add(operation)
        [(function, act)] = (e for e in acts(writing=True) if e[1].operation == operation)
        await self._plant(node, function, act)

    async def plant(self, writers: Sequence[Node], meet: Any) -> None:
        """Each act at the first of ``writers`` that may do it. Some need what later ones make, and
        those that end something come last.
        """
        every = [pair for pair in acts(writing=True) if pair[1].operation not in self._driven]
        last = [pair for pair in every if ENDS.search(pair[1].operation) or pair[0].name in LATE]
        first = [pair for pair in every if pair not in last]
        last.sort(
            key=lambda pair: (
                pair[0].name in LATE,
                pair[1].name == "died",
                pair[0].name in ("patient", "visits"),
            )
        )
        for number, (function, act) in enumerate((*first, *first, *last)):
            for is_again in (False, True) if number >= len(first) else (False,):
                if act.operation in self.done and not self.left(act):
                    break
                if is_again and self.left(act):  # what it needs may be used up
                    for owner, other in first:
                        if owner.name == function.name and other.operation in self.done:
                            await self._plant(self.done[other.operation], owner, other)
                            await meet()
                elif is_again:
                    break
                for node in (each for each in writers if _offers(each, function)):
                    if await self._plant(node, function, act):
                        await meet()
                        await self._list(node, function)
                        break

    async def _list(self, node: Node, function: Function) -> None:
        """Learn the ids that a function's lists show."""
        for owner, act in acts(writing=False) if not function.public else ():
            needed = {each.name for each in act.parameters if each.needed}
            if owner is function and needed <= {"patient"}:
                given = {name: self.known[name] for name in needed}
                self._learn(act, await self._ask(node, owner, act, given))

    def _learn(self, act: DeclaredOperation, answer: Any) -> None:
        for name, value in _leaves(answer):
            if re.fullmatch("[0-9a-f]{8,64}|(?=.*[A-Z])(?=.*[0-9])[0-9A-Z -]{5,24}", value):
                self._ids.pop(value, None)
                self._ids[value] = act.function, name

    async def _plant(self, node: Node, function: Function, act: DeclaredOperation) -> bool:
        """Whether it succeeded, with as many of its texts marked as it takes together."""
        verdicts, refusals = 0, Counter[str]()
        async for base in self._bases(node, act):
            if not await self._would(node, function, act, base):
                refusals[self.refusals[act.operation][:12]] += 1
                if max(refusals.values()) > (2 * CANDIDATES if self.left(act) else 2):
                    break
                continue
            is_done = self._took_effect
            if is_done and not await self._would(node, function, act, base):
                self._once.add(act.operation)
            left, marked, refused = self.left(act), {}, {}
            for each in left:
                if found := await self._fitted(node, function, act, base | marked, each):
                    marked |= found
                elif not (marked and await self._fitted(node, function, act, base, each)):
                    refused[self._marker(act, each)] = self.refusals[act.operation]
            for each in left if marked else ():  # one text may need another beside it
                marker = self._marker(act, each)
                if marker in refused and await self._fitted(
                    node, function, act, base | marked, each
                ):
                    marked |= await self._fitted(node, function, act, base | marked, each)
                    del refused[marker]
            answer = await self._ask(node, function, act, base | marked)
            if answer is None and is_done and not marked:
                answer = {}
            if answer is not None:
                for each in (each for each in left if marked.get(each.name) is not None):
                    self.written[self._marker(act, each)] = node
                    self._said |= dict.fromkeys(_texts(marked[each.name]), each.name)
                self.wordless |= refused
                self.done[act.operation] = node
                if self.left(act) and len(self.left(act)) < len(left):
                    await self._plant(node, function, act)
                return True
            if (verdicts := verdicts + 1) == 3:  # the ledger refuses it
                break
        return False

    async def _would(
        self, node: Node, function: Function, act: DeclaredOperation, values: Any
    ) -> bool:
        """Whether the act gets as far as writing; one that writes no transaction is done by it."""
        with _caught(node):
            try:
                self._took_effect = await self._ask(node, function, act, values) is not None
            except _WouldWrite:
                self._took_effect = False
                return True
        return self._took_effect

    async def _fitted(
        self,
        node: Node,
        function: Function,
        act: DeclaredOperation,
        base: dict[str, Any],
        each: Parameter,
    ) -> dict[str, Any]:
        """The changes to ``base`` with which the act takes a marker as ``each``; none if it takes
        none, in any spelling, with any choice, and without any other argument.
        """
        others: list[dict[str, Any]] = [{}]
        others += [{e.name: one} for e in act.parameters for one in (e.choices or ())[:4]]
        spare = [e.name for e in act.parameters if e.name in base and not e.needed]
        others += [dict.fromkeys(spare), *({name: None} for name in spare[:4])]
        first = ""
        for number, other in enumerate(others):
            spellings = self._marked(act, each, base.get(each.name))
            for value in spellings if number == 0 or each.says.form else spellings[:1]:
                changes = other | {each.name: [value] if each.many else value}
                if await self._would(node, function, act, base | changes):
                    return changes
                first = first or self.refusals[act.operation]
            if first.startswith(f"{each.name}:"):
                break  # it says that this argument is at fault
        self.refusals[act.operation] = first
        return {}

    async def _bases(self, node: Node, act: DeclaredOperation) -> Any:
        """Arguments that may fit, without markers: the likeliest first."""
        example, choices = example_of(act), {}
        for each in act.parameters:
            is_named = each.name in self.known and f"--{each.name} " in act.example
            is_named = is_named or _named(act, each) in self.known or each.name == "patient"
            if each.says.form == "people":
                choices[""] = self._signers(each)
            elif each.needed or each.name in example or is_named or _is_shown(act, each):
                found = await self._fitting(node, act, each, example.get(each.name))
                choices[each.name] = found if each.needed else [*found[:1], None, *found[1:]]
            elif each.type is bool and self.left(act):
                choices[each.name] = [None, True]
            elif each.name == "because":
                choices[each.name] = ["It is needed"]
        several = itertools.product(*(range(len(each)) for each in choices.values()))
        for places in sorted(itertools.islice(several, 5_000), key=_plainest)[:TRIES]:
            base = {name: one[at] for (name, one), at in zip(choices.items(), places, strict=True)}
            yield base.pop("", {}) | base

    def _signers(self, each: Parameter) -> list[dict[str, Any]]:
        roles = [one.name.lower() for one in each.says.roles or ()]
        found = []
        for count in (len(roles),) if roles else (min(2, each.says.items), 1):
            files = list(self._people[:count])
            signed = {"person_files": files, "person_passphrases": [PASSPHRASE] * len(files)}
            found.append(signed | ({"person_roles": roles[: len(files)]} if roles else {}))
        return found if each.needed or roles else [{}, *found]

    async def _fitting(
        self, node: Node, act: DeclaredOperation, each: Parameter, usual: Any
    ) -> list[Any]:
        if each.says.sheet and each.says.sheet.example:
            table = each.says.sheet.example
            return [{"csv": table} if each.says.form == "json" else table]
        names = (_named(act, each), each.name)
        if (name := next((name for name in names if name in self.known), "")) == names[0]:
            return [self.known[name]]
        if each.says.form == "new":
            ending = Path(next((e for e in act.example.split() if "." in e), "")).suffix
            self._once.add(act.operation)
            return [ending]
        if each.says.form and is_text(each):
            return [[one] if each.many else one for one in self._marked(act, each, None, "Words")]
        usual = usual[0] if isinstance(usual, list) else usual
        is_id = usual is None or bool(re.fullmatch(r"\d[0-9a-f]*[a-f][0-9a-f]*\.*", str(usual)))
        tried = [self.known[name]] if name else []
        tried += [] if is_id else [usual]
        if each.says.find and not each.says.form:
            days = [(clinic_today(node) + timedelta(days=days)).isoformat() for days in (0, 7)]
            tried += self._newest(act, each) if is_id and each.type is bytes else days
            tried += self.known["any device"] if each.type is bytes and not name else []
            tried = await self._found(node, each, tried)
        elif each.type is str and not each.says.form and not each.choices and not name:
            own = self._newest(act, each)
            said = [one for one, name in self._said.items() if name in KINDRED]
            names_one = each.name in (*KINDRED, "illness") and each.says.seen_by != "members"
            tried += own[:CANDIDATES] if is_id else said[:CANDIDATES] if names_one else []
            tried += [usual or "x"] if is_id else []
        tried += [1] if each.type is int and not each.says.find else []
        tried = tried or (each.choices or [])[:3]
        return [[value] for value in tried] if each.many else tried

    async def _found(self, node: Node, each: Parameter, tried: Sequence[Any]) -> list[Any]:
        """Those that the argument's own reader finds."""
        whose, found = {each.says.of: bytes.fromhex(self.known["patient"])}, []
        for value in dict.fromkeys(tried):
            given = Arguments({each.name: [value] if each.many else value})
            with suppress(P2pmedError):
                await each.take(node.desk, given, whose)
                found.append(value)
            if len(found) == CANDIDATES or (found and value == self.known.get(each.name)):
                break
        return found

    def _newest(self, act: DeclaredOperation, each: Parameter) -> list[str]:
        """Those of the act's own function first, and of these the fields of that name."""
        ids = list(reversed(self._ids))
        return sorted(
            ids,
            key=lambda one: (
                self._ids[one][0] != act.function,
                self._ids[one][1] != each.name,
                self._ids[one][1] not in ("id", "number", "record"),
            ),
        )[:25]

    def _marker(self, act: DeclaredOperation, each: Parameter) -> str:
        for marker, (its, parameter) in self.markers.items():
            if its.operation == act.operation and parameter.name == each.name:
                return marker
        letters = f"{len(self.markers):04}".translate(str.maketrans("0123456789", "abcdefghij"))
        self.markers[f"zqmk{letters}qz"] = act, each
        return f"zqmk{letters}qz"

    def _marked(
        self, act: DeclaredOperation, each: Parameter, usual: Any, text: str = ""
    ) -> list[Any]:
        """Ways to say a text that names a secret, which readers with an ordinary grant must not
        see: as words, as a code, after what is usual there, and in a file.
        """
        text = text or f"{self.secret} {self._marker(act, each)}"
        about = {
            "subject": {"reference": f"Patient/{self.known['patient']}"},
            "code": {"text": text},
        }
        resources = [
            json.dumps({"resourceType": "Procedure", "status": "preparation", **about}),
            json.dumps({"resourceType": "Patient", "name": [{"family": text}]}),
        ]
        if each.says.form == "path":
            files = {
                self._folder / f"{text}.json": resources[0],
                self._folder / f"{text}.txt": text,
            }
            return [str(file) for file, content in files.items() if file.write_text(content)]
        if each.says.form == "table":
            day = date(2026, 3, 1) - timedelta(next(self._count) % 200)  # or it counts as loaded
            return [f"name,sex\n{text},f\n", f"{text}\ndate,pulse,note\n{day},71,{text}\n"]
        if is_visit(each):
            order = {"medicine": "Zinc", "dose": 1, "times": 1, "days": 3, "directions": text}
            return [{"complaints": [text], "procedures": [text], "orders": [order], "note": text}]
        if each.name in ("fhir", "answers"):
            return resources if each.name == "fhir" else [{"words": text}]
        usual = usual[0] if isinstance(usual, list) and usual else usual
        after = [f"{usual} {text}", f"{text} {usual}"] if isinstance(usual, str) else []
        return [text, text.lower().replace(" ", "-"), *after]

    async def _ask(
        self, node: Node, function: Function, act: DeclaredOperation, values: Any
    ) -> Any:
        desk = node.desk
        before = desk.logs.next_seq(desk.own_log)
        try:
            values = {name: value for name, value in values.items() if value is not None}
            for each in act.parameters if act.operation in self._once else ():
                if each.needed and each.says.form == "new":
                    values[each.name] = str(
                        self._folder / f"{next(self._count)}{values[each.name]}"
                    )
                elif each.needed and is_text(each):
                    values[each.name] += f" {next(self._count)}"
            values["wait_s"] = 0  # nobody else is there
            answer = await self.call(node, function, act, values)
        except P2pmedError as error:
            self.refusals[act.operation] = str(error)
            return None
        entries = desk.logs.entries(desk.own_log, before, desk.logs.next_seq(desk.own_log))
        named, nameless = named_and_nameless(node, list(entries))
        patient = bytes.fromhex(self.known["patient"])
        if named and (nameless or ("audit.read" in named and not _must_name(node, patient))):
            self.beside[act.operation] = named, nameless
        if act.writes and answer.get("verdict", "applied") != "applied":
            self.refusals[act.operation] = answer["verdict"]
            return None
        if act.writes or act.does:
            self._learn(act, answer)
        return answer

    async def call(
        self, node: Node, function: Function, act: DeclaredOperation, values: Any
    ) -> Any:
        """Ask an act, as its command does."""
        return await by_command(node, function, act, values)

    async def read_all(self, node: Node) -> dict[str, str]:
        """What each act that only reads answers there."""
        told = {}
        for function, act in acts(writing=False):
            if not any(each.is_path and each.needed for each in act.parameters):
                bases = [each async for each in self._bases(node, act)]
                answers = [await self._ask(node, function, act, each) for each in bases[:3]]
                told[act.operation] = json.dumps(answers)
        return told


def _plainest(places: Sequence[int]) -> tuple[int, ...]:
    """Of a choice among each argument's candidates: few and small steps from the first."""
    return sum(places) + 3 * sum(map(bool, places)), *places


def _must_name(node: Node, patient: bytes) -> bool:
    """Whether readings name the patient by design: in an emergency, or by a case's key alone."""
    try:
        node.opener.ring(patient)
    except P2pmedError:
        return True
    return node.opener.glass.row(patient) is not None


def _offers(node: Node, function: Function) -> bool:
    return function in node.offered()


def _is_shown(act: DeclaredOperation, each: Parameter) -> bool:
    """Whether the example gives it as a file, which ``example_of`` leaves out."""
    return bool(each.says.sheet) or (each.says.form == "card" and "--card" in act.example)


def _texts(value: Any) -> list[str]:
    values = value if isinstance(value, list) else [value]
    return [each for each in values if isinstance(each, str) and len(each) < 40]


def _named(act: DeclaredOperation, each: Parameter) -> str:
    return f"{act.operation} {each.name}"


def _leaves(value: Any, name: str = "") -> Iterator[tuple[str, str]]:
    if isinstance(value, dict):
        for key, each in value.items():
            yield from _leaves(each, key)
    elif isinstance(value, list):
        for each in value:
            yield from _leaves(each, name)
    elif isinstance(value, str):
        yield name, value


def in_files(home: Path) -> dict[str, str]:
    """Every file of a home, as text."""
    files = (each for each in home.rglob("*") if each.is_file())
    return {f"file {each.name}": each.read_bytes().decode("latin-1") for each in files}


async def on_pages(client: aiohttp.ClientSession, first: Sequence[str]) -> dict[str, str]:
    """Every page that links lead to."""
    shown: dict[str, str] = {}
    waiting = list(first)
    for path in waiting:
        if len(shown) == PAGES_MAX:
            break
        async with client.get(path) as page:
            shown[path] = text = (await page.read()).decode(errors="replace")
            assert page.status < 500, path
        for link in map(html.unescape, re.findall('href="(/[^"#]*)', text)):
            if link not in waiting and not link.startswith(("/acts/", "/static/", "/tables/")):
                waiting.append(link)
    return shown


async def over_http(client: aiohttp.ClientSession, secret: str, patient: str) -> dict[str, str]:
    """What FHIR, EPCIS and the stream of events tell."""
    headers, told = {"Authorization": f"Bearer {secret}"}, {}
    paths = [f"/fhir/{kind}?_count=200" for kind in resource_types()]
    paths += [
        f"/fhir/Patient/{patient}/{each}" for each in ("$everything", "$summary", "Condition")
    ]
    paths += ["/fhir/Patient?_revinclude=Condition:subject", "/epcis/events"]
    for path in paths:
        async with client.get(path, headers=headers) as answer:
            told[path] = await answer.text()
    return told


def named_and_nameless(node: Node, entries: Sequence[Any]) -> tuple[list[str], list[str]]:
    """The types of those entries that carry a pseudonym, and of those that hide whose they are."""
    named = [each for each in entries if node.patients.is_known(each.envelope.subject)]
    nameless = [e.kind for e in entries if e.kind.startswith(NAMELESS) and e not in named]
    return [each.kind for each in named], nameless
