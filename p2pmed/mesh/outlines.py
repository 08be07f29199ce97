"""Rebuild a ledger's rules in a program that lacks some of its machines, commands or topics.

A ledger names its rules by a hash. An *outline* lists the commands of their state machines; with
p2pmed's own types that gives the hash again, so an outline needs no signature. A missing class gets
a stand-in that runs no calls. ``spec/machines.md``, section 9.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain, combinations, combinations_with_replacement, islice
from typing import Annotated, Any, Final, NoReturn

import msgspec

from p2pmed.errors import INPUT_ERRORS, CommandFailed
from p2pmed.kinds.editions import is_applications
from p2pmed.kinds.registry import Kind, Registry
from p2pmed.ledger.state import Readable
from p2pmed.mesh.machine import kinds_for_edition, rules_name
from p2pmed.mesh.machines.type_shapes import Shapes, is_stand_in, kinds_in_shape
from p2pmed.mesh.own_types import is_own_type
from p2pmed.mesh.posts import POST, TOPICS
from p2pmed.values import replace

SINCE: Final = 8
"""Every program that knows this edition can rebuild rules."""
COMMANDS_MAX: Final = 1_024
GUESSES_MAX: Final = 300
PARTS_TRIED_MAX: Final = 255
"""Every choice among eight machines and types; of more, the smaller choices."""
GUESSED_EDITIONS: Final = 6, 7
"""Those of the releases that had machines and stored no outline."""
SINGLES_MAX: Final = 3
"""New machines that are offered one by one: an announcement names few rules."""
GROUPS_SINCE: Final = 7
"""Before this edition a call cannot be left unrun, so no stand-in can act."""
STAND_IN: Final = "stand_in"
"""The module of a stand-in's types, which must not count as p2pmed's own."""

Name = Annotated[str, msgspec.Meta(min_length=1, max_length=30)]
Outline = Annotated[
    tuple[tuple[Name, Name, Annotated[int, msgspec.Meta(ge=1, lt=2**31)]], ...],
    msgspec.Meta(max_length=COMMANDS_MAX),
]
"""Each command's machine, name and ``since``."""


def _is_machines(kind: Kind[Any]) -> bool:
    return "machine" in vars(kind.body) and kind.prunable


def outline_of(rules: Registry) -> Outline:
    """The commands of the state machines among ``rules``."""
    named = ((kind.name.split("."), kind.since) for kind in rules if _is_machines(kind))
    return tuple(
        (of, name, since) for (of, name, *more), since in named if not more and name != "read"
    )


def additions(rules: Registry) -> frozenset[str]:
    """The types of machines and topics, which a program may lack."""
    return frozenset(kind.name for kind in rules if kind.optional or _is_machines(kind))


def foundation(rules: Registry) -> list[tuple[str, int, int]]:
    """The name, version and edition of every other type."""
    added = additions(rules)
    return [(kind.name, kind.version, kind.since) for kind in rules if kind.name not in added]


def application_types(rules: Registry) -> tuple[str, ...]:
    """The names of an application's types that are no machine's."""
    own = (kind.name for kind in rules if is_applications(kind) and not _is_machines(kind))
    return tuple(dict.fromkeys(own))


def is_missing_commands(own: Registry, rules: Registry) -> bool:
    """Whether ``rules`` have a machine or command that ``own`` lacks."""
    return any(own.find(f"{of}.{name}", 1) is None for of, name, _ in outline_of(rules))


def missing_machines(rules: Registry) -> list[str]:
    """The machines of ``rules`` for which this program has only a stand-in."""
    return sorted({k.name.partition(".")[0] for k in rules if k.body.__module__ == STAND_IN})


def guesses(own: Outline, state: Readable) -> Iterator[Outline]:
    """Outlines from the schemas in a ledger's state, for a folder of 0.4.0, which stored none.

    A schema names the commands, but not their ``since``. A machine that was never called has no
    schema: only ``own`` can name it, which may have gained machines and commands since. Guesses
    come by how many steps they take: each raises an unknown ``since``, or leaves out what is new.
    """
    since = {(of, name): number for of, name, number in own}
    schemas = _agreed_commands(state)
    agreed = [(of, name) for of, names in schemas.items() for name in names]
    uncalled = [(of, name) for of, name in since if of not in schemas]
    doubtful = [*uncalled, *(each for each in agreed if each not in since)]
    steps = [*dict.fromkeys((of, "") for of, _ in doubtful), *doubtful]  # a machine, or a command
    choices = (combinations_with_replacement(steps, n) for n in range(GUESSES_MAX))
    for taken in map(Counter, islice(chain.from_iterable(choices), GUESSES_MAX)):
        counts = {(of, name): taken[of, ""] + taken[of, name] for of, name in (*agreed, *uncalled)}
        called = tuple((*each, since.get(each, 1 + counts[each])) for each in agreed)
        yield called + tuple((*each, since[each]) for each in uncalled if not counts[each])
        yield called


def _agreed_commands(state: Readable) -> dict[str, list[str]]:
    found = {}
    for key, raw in state.scan(b"x/"):
        name, _, rest = key[2:].partition(b"/")
        if rest == b"s":
            from p2pmed.mesh.machines.schema import read_schema

            with suppress(ValueError, msgspec.MsgspecError):  # a row of an application's own type
                found[name.decode()] = list(read_schema(raw).commands)
    return found


def rebuilt(
    own: Registry,
    rules: bytes,
    outlines: Iterable[Outline],
    editions: tuple[int, ...] = (),
    shapes: Shapes = (),
) -> Registry | None:
    """The types that the ledger calls ``rules``, if one of ``outlines`` leads to them.

    With ``editions``, only these of p2pmed's own rules are tried. With ``shapes``, the
    application's types are taken as those describe them.
    """
    bases = [each for each in _foundations(own) if not editions or each[0] in editions]
    if shapes:
        bases = _in_shape(own, bases, shapes)
    tried: set[Outline] = set()
    for outline in outlines:
        if outline in tried:
            continue
        tried.add(outline)
        try:
            added = _machine_kinds(own, outline)
            is_whole = all(own.find(kind.name, 1) for kind in added)
            for edition, base in bases:
                if is_whole or edition >= GROUPS_SINCE:
                    found = Registry([*base, *added])
                    if rules_name(found.rules_hash) == rules:
                        return found
        except (*INPUT_ERRORS, TypeError):
            continue  # no class can have such names
    return None


def _in_shape(
    own: Registry, bases: Iterable[tuple[int, list[Kind[Any]]]], shapes: Shapes
) -> list[tuple[int, list[Kind[Any]]]]:
    """The ``bases``, each once, with the application's types as the ledger has them."""
    try:
        kinds = kinds_in_shape(own, shapes)
    except (*INPUT_ERRORS, TypeError, ValueError):  # no class can have such fields
        return []
    ours = ((edition, [e for e in base if not is_own_type(e)]) for edition, base in bases)
    once = {(edition, len(base)): base for edition, base in ours}  # with topics, and without
    return [(edition, [*base, *kinds]) for (edition, _), base in once.items()] if kinds else []


def part_named(own: Registry, rules: bytes) -> Registry | None:
    """The ledger's ``rules``, if they have only some of this program's machines and own types.

    A county's program has those of all its villages, and a drive has nobody to ask.
    """

    def part_of(kind: Kind[Any]) -> str:
        return kind.name.partition(".")[0] if _is_machines(kind) else kind.name

    parts = sorted({part_of(kind) for kind in own if is_applications(kind)})
    choices = (combinations(parts, count) for count in range(1, len(parts)))
    for chosen in islice(chain.from_iterable(choices), PARTS_TRIED_MAX):
        kinds = (each for each in own.of_all_editions if part_of(each) not in {*parts} - {*chosen})
        if found := kinds_for_edition(Registry(kinds), rules):
            return found
    return None


def assumed(own: Registry, state: Readable) -> Registry:
    """The likeliest rules of a 0.4.0 ledger: its edition, and the machines that were called."""
    edition = max(GUESSED_EDITIONS)
    called = _agreed_commands(state)
    outline = tuple((of, name, 1) for of, names in called.items() for name in names)
    base = next(kinds for each, kinds in _foundations(own) if each <= edition)
    has_topics = POST.name in additions(own)
    topics = [kind for kind in TOPICS if has_topics and kind.since <= edition]
    return Registry([*base, *topics, *_machine_kinds(own, outline)])


def next_rules(own: Registry, rules: Registry) -> Iterator[Registry]:
    """The rules to which this program would move a ledger, the preferred first.

    Each has p2pmed's newest types and all machines and topics of ``rules``, so that nothing is lost
    that another laptop may still have. They add all that is new here, one machine, or nothing:
    validators whose programs differ then agree on what they share.
    """
    new = sorted({name.partition(".")[0] for name in additions(own) - additions(rules)})
    choices = [tuple(new), *((each,) for each in new[:SINGLES_MAX]), ()]
    for names in dict.fromkeys(choices):
        if names or foundation(own) != foundation(rules):
            yield _widened(own, rules, names)


def _widened(own: Registry, rules: Registry, names: tuple[str, ...]) -> Registry:
    since = {(of, name): number for of, name, number in outline_of(rules)}
    since |= {(of, e): n for of, e, n in outline_of(own) if of in names or (of, e) in since}
    machines = _machine_kinds(own, tuple((*command, number) for command, number in since.items()))
    has_topics = POST.name in additions(rules) or POST.name.partition(".")[0] in names
    added = additions(own)
    others = [_as_kept(kind, rules) for kind in own if kind.name not in added]
    return Registry([*others, *(TOPICS if has_topics else ()), *machines])


def _as_kept(kind: Kind[Any], rules: Registry) -> Kind[Any]:
    """A class that was changed without an edition does not enter the rules along with others."""
    if not is_own_type(kind) or not any(map(is_stand_in, rules)):
        return kind
    kept = rules.find(kind.name, kind.version)
    return kept if kept and kept.since == kind.since else kind


def _foundations(own: Registry) -> Iterator[tuple[int, list[Kind[Any]]]]:
    """Each edition of this program's other types, without topics and with them."""
    seen = []
    for each in own.editions.values():
        if (names := foundation(each)) not in seen:
            seen.append(names)
            added = additions(each)
            base = [replace(kind, until=0) for kind in each if kind.name not in added]
            yield each.edition, base
            if all(kind.name != POST.name for kind in base):
                yield each.edition, base + [k for k in TOPICS if k.since <= each.edition]


def _machine_kinds(own: Registry, outline: Outline) -> list[Kind[Any]]:
    """This program's types where it has the class, with the outline's commands and editions."""
    if not outline:
        return []
    from p2pmed.mesh.own_machine import Command, Machine, rules_of

    kinds: list[Kind[Any]] = []
    for name in dict.fromkeys(machine for machine, _, _ in outline):
        commands: dict[str, object] = {
            each: Command(_absent, since) for of, each, since in outline if of == name
        }
        read = own.find(f"{name}.read", 1)
        module = read.body.__module__ if read else STAND_IN
        stand_in = rules_of(type(name, (Machine,), {**commands, "__module__": module}))
        stand_in.version = 0  # no group has it, so none of their calls runs
        kinds += [replace(own.find(k.name, k.version) or k, since=k.since) for k in stand_in.kinds]
    return kinds


def _absent(machine: object) -> NoReturn:
    raise CommandFailed("this node lacks the command")
