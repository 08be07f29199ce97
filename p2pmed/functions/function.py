"""An act of a medical function, declared once; every face is derived from it.

An act is a method of a function's service, marked with ``@act``. Its signature is the declaration:

==========================================  ==================================================
in the signature                            for a program, a terminal, HTTP and a page
==========================================  ==================================================
``patient: Patient``                        needed, given by place
``text: str = ""``                          may be left out
``serial: str | None``                      may be left out, though others follow by place
``*, reason: str``                          named: ``reason=``, ``--reason``
``*, records: tuple[Record, ...] = ()``     several: ``--record`` may be repeated
``urgency: Urgency = Urgency.ROUTINE``      one of several choices
``**sure: Unpack[Sure]``                    each member of the ``TypedDict``; all may be left out
``-> Claimed``                              the answer's fields (``answers.py``)
``-> Receipt``                              a transaction was written, and nothing more is told
==========================================  ==================================================

``Annotated[..., Says(...)]`` is for people; a program gives the value itself and needs none of it:
``help`` tells what an argument means, ``find`` how what is typed is found on the node, and ``of``
among what belongs to which argument before it. With ``form="people"`` people sign by their key
files (``--person nurse.keys``; with ``roles``, ``--sign nurse=nurse.keys``), and ``form="secret"``
is typed unseen. ``Function(places=...)`` names the roles of those who work with a function.

The command line reads declarations from a table (``table.py``), so that help loads no service.
"""

from __future__ import annotations

import inspect
import re
import typing
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import cache, partial
from importlib import import_module
from types import NoneType
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, TypeVar, cast

from p2pmed.errors import REQUEST_ERRORS, DecodeError, NotFound, P2pmedError
from p2pmed.functions.answers import Json, Written, Wrote, schema
from p2pmed.functions.arguments import Arguments
from p2pmed.functions.calls import RolesOfCall, checking, checking_as
from p2pmed.functions.columns import answer_lines, field_lines, verdict_lines
from p2pmed.functions.desk import Desk
from p2pmed.functions.hooks import Link, Switch, load
from p2pmed.functions.local import LocalTable
from p2pmed.functions.lock_modes import TurnMode
from p2pmed.functions.parameters import Parameter, Says, parameters_of
from p2pmed.functions.purposes import ReadsTo, as_operation
from p2pmed.functions.roles import ADMIN_ROLES, ALL_STAFF, CARE, StaffRole, StaffRoles
from p2pmed.identity.roles import Role
from p2pmed.request import PAGE, OpenRequest, opening, way_in
from p2pmed.sentences import field_and_fault, say, values_of
from p2pmed.values import Value, asdict, replace

if TYPE_CHECKING:
    from p2pmed.kinds.registry import Kind
    from p2pmed.kinds.shown_things import Thing

__all__ = [
    "CLINIC_DEVICE_ROLES",
    "GOODS_DEVICE_ROLES",
    "MEDICINES",
    "DeclaredOperation",
    "Function",
    "Parameter",
    "Says",
    "act",
]

Lines: TypeAlias = Callable[[Mapping[str, Any]], list[str]]
"""An answer's plain values as lines for people."""
Report: TypeAlias = Callable[[dict[str, Any]], None]
MethodT = TypeVar("MethodT", bound=Callable[..., Any])

CLINIC_DEVICE_ROLES: Final = (Role.CLINIC, Role.HOSPITAL)
"""Who treats patients."""
MEDICINES: Final = (
    *CLINIC_DEVICE_ROLES,
    Role.PHARMACY,
    Role.COUNTY,
    Role.AUTHORITY,
    Role.REGULATOR,
)
"""Who gives medicines and vaccines, or says by which rules."""
GOODS_DEVICE_ROLES: Final = (*MEDICINES, Role.MANUFACTURER)
"""Who handles goods, or oversees them."""

_MARK: Final = "__p2pmed_act__"


class _Said(Value, kw_only=True):
    """What is said of an act beside its signature."""

    name: str = ""
    """Where it is not the method's."""
    command: str = ""
    """What the command line calls it, where that is another name."""
    example: str = ""
    """As typed after the command."""
    words: Lines | None = None
    """Makes lines of the answer."""
    refusal: Lines | None = None
    """Makes lines of one that the rules refuse, where there is more to tell than the verdict."""
    good: str = ""
    """A field of the answer: where it is false, the command fails."""
    alone: bool = False
    """Its command stands beside the function's, not beneath it."""
    confirm: str = ""
    """Another act of the function, which asks for some of the same arguments: what it tells must be
    confirmed first where a person sits."""
    progress: str = ""
    """A hidden argument that takes bytes done and in all, while it works."""
    wrote: str = ""
    """Of a method that returns a receipt: a further name under which the transaction's id is told,
    such as ``consultation``."""
    reads: bool = False
    """Nothing is written, and part of a patient's name is enough where one patient has it; the
    answer says who that is."""
    reads_to: ReadsTo | None = None
    """Why it reads records: to ``show``, ``list``, ``decide`` or ``select``. The audit follows from
    this alone. If left out, whatever it reads is audited as shown."""
    partly: bool = False
    """It goes on while a county's seat cannot reach older records, because it stores nothing that
    it derives from them. Its answer's ``record_incomplete`` then says so. Other acts go on only as
    a command or on a page, and only built-in ones that change nothing and name no file."""
    previews: bool = False
    """It tells how a patient's texts would be filed, so it heeds words that were closed by hand."""
    writes_words: bool = False
    """By it others than carers write words into a record, so its form says who will read them."""
    does: str = ""
    """What its form's button says. It also marks a change whose answer has no receipt."""
    deletes: bool = False
    """Its button says Delete, and its form first asks whose records are meant."""
    warns: tuple[tuple[str, str], ...] = ()
    """Arguments, each with a sentence: if one is given, its form first shows what would follow."""
    within: Callable[..., AbstractContextManager[Any]] | None = None
    """The act runs inside what this returns; its keyword arguments are asked for with the act's."""
    shows: Callable[..., Any] | None = None
    """From the desk and the texts that it names, the ``Thing`` that a village asks about."""
    turn: TurnMode | None = None
    """How it waits for other calls; if left out, as its function says. It also marks a change."""
    typed: bool = True
    """Whether it has a command of its own."""


class act(_Said):  # noqa: N801 (a decorator)
    """Mark a service's method as an operation: it gets a command, an HTTP route and a form.

    The first line of its docstring is the help.
    """

    roles: StaffRoles | None = None
    """The staff roles that may do it: ``@act(CARE)``. If left out, a change is the administrator's,
    reading about a ``patient`` is for ``CARE``, and any other reading is for anybody."""

    def __call__(self, method: MethodT) -> MethodT:
        """Mark the method, and make each call of it a checked one (``calls.py``)."""
        nameless = Function(name="", help="", service="", attribute="")
        declare = partial(_declared, nameless, "", method, self)
        marked = checking(as_operation(method, self.reads_to), self, declare)
        setattr(marked, _MARK, self)
        return cast("MethodT", marked)


def mark_of(method: object) -> act | None:
    """Return the ``@act`` declaration that marks a method as an operation."""
    return getattr(method, _MARK, None)


def counts_as_operation(
    sibling: str, *, turn: TurnMode | None = None, roles: RolesOfCall | None = None
) -> Callable[[MethodT], MethodT]:
    """Decorate a method so that plugins treat each call of it as the operation ``sibling``.

    Applications' hooks see its calls as that operation, and its answer gets the notes.
    ``sibling`` is that operation's name. It takes its turn as that does, unless ``turn`` is given.
    ``roles`` can let other staff make an awaited call, depending on its arguments.
    """

    def mark(service: object) -> act:
        return cast("act", mark_of(getattr(type(service), sibling)))

    def decorate(method: MethodT) -> MethodT:
        return cast("MethodT", checking_as(method, mark, turn, roles))

    return decorate


def is_on_page() -> bool:
    """Whether a page is being served, to word an answer for it. It must decide nothing."""
    return way_in().is_page


def admitting(
    require: Callable[[StaffRoles], None], changed: Callable[[], None] = lambda: None
) -> AbstractContextManager[object]:
    """Return a context manager in which operations check staff roles and argument limits.

    ``require`` raises for whoever lacks the roles. ``changed`` hears when an application's
    operation has changed something without a transaction.
    They are checked as for a request from a web page.
    """
    return opening(OpenRequest(way=PAGE, require=require, note_change=changed))


def _is_among(value: object, texts: Collection[str]) -> bool:
    if isinstance(value, tuple):
        return any(_is_among(each, texts) for each in value)
    return isinstance(value, str) and value != "" and (value in texts or repr(value) in texts)


class DeclaredOperation(_Said, kw_only=True):
    """One act of a function, with all that a face needs to know."""

    function: str
    roles: StaffRoles
    help: str
    text: str
    """The whole docstring."""
    method: str
    parameters: tuple[Parameter, ...]
    answer: Any

    @property
    def operation(self) -> str:
        """Its name for those who ask: ``claim.submit``."""
        return f"{self.function}.{self.name}"

    @property
    def typed_as(self) -> str:
        """Its command: ``claim submit``."""
        return self.command if self.alone else f"{self.function} {self.command}"

    @property
    def writes(self) -> bool:
        """Whether it writes a transaction, or may, whose finality can be waited for."""
        several = typing.get_args(self.answer) or (self.answer,)
        return self._is_receipt or any(
            isinstance(each, type) and issubclass(each, Written) for each in several
        )

    @property
    def changes(self) -> bool:
        """Whether it writes a transaction or changes something else."""
        return self.writes or bool(self.does)

    @property
    def public(self) -> tuple[Parameter, ...]:
        """The texts that it writes where every member of the network reads them."""
        return self.seen_by("members")

    def seen_by(self, readers: str) -> tuple[Parameter, ...]:
        """The texts that it writes with this ``Says.seen_by``."""
        texts = (each for each in self.parameters if each.type is str and not each.choices)
        return tuple(each for each in texts if self.writes and each.says.seen_by == readers)

    @property
    def _is_receipt(self) -> bool:
        return getattr(self.answer, "__name__", "") == "Receipt"

    def argument_at_fault(self, error: P2pmedError, given: Mapping[str, Any]) -> str:
        """The argument that an error names in any spelling, or the one whose value it quotes."""
        named = (error.field or field_and_fault(error)[0]).replace(" ", "_")
        named = named.partition(".")[2] if named[:1].isupper() else named  # ``Demographics.died``
        named = re.sub(r"\[\d+\]$", "", named)
        for spelling in (named, f"{named}s"):
            if found := [e.name for e in self.parameters if spelling in (e.name, e.argument)]:
                return found[0]
        quoted = values_of(error.sentence)
        found = [e.name for e in self.parameters if _is_among(given.get(e.argument), quoted)]
        return found[0] if len(found) == 1 and error.category in ("invalid", "not-found") else ""

    def is_good(self, answer: Mapping[str, Any]) -> bool:
        """Whether an answer, as plain values, is what was hoped for."""
        if self.good:
            return bool(answer.get(self.good, True))
        return not self.writes or answer.get("verdict", "applied") == "applied"

    def lines(self, answer: Mapping[str, Any]) -> list[str]:
        """An answer, as plain values, for people."""
        if self.writes and not self.is_good(answer):
            return (self.refusal or verdict_lines)(answer)
        usual = verdict_lines if self.writes else field_lines
        return answer_lines(answer, self.words or usual)

    def thing_shown(self, desk: Desk, arguments: Arguments) -> Thing | None:
        """What ``shows`` makes of the arguments; ``None`` for what the act itself will refuse."""
        if self.shows is None:
            return None
        names = list(inspect.signature(self.shows).parameters)[1:]
        try:
            thing: Thing | None = self.shows(desk, *(arguments.text(name, "") for name in names))
        except (*REQUEST_ERRORS, DecodeError):
            return None
        return thing

    async def call(
        self,
        service: Any,
        desk: Desk,
        arguments: Arguments,
        report: Report = lambda reported: None,
    ) -> Any:
        """Do it as it was asked; the typed answer. ``report`` takes its progress."""
        await desk.catch_up()
        given: dict[str, Any] = {}
        # A card comes first: it may bring the record that the other arguments name.
        for each in sorted(self.parameters, key=lambda each: each.says.form != "card"):
            try:
                given[each.argument] = await _taken(each, desk, arguments, given)
            except REQUEST_ERRORS as error:
                error.field = each.name
                raise
        if self.progress:
            given[self.progress] = lambda done, total, what="bytes", **more: report(
                {"what": what, "done": done, "of": total or None, **more}
            )
        around = {each.argument: given.pop(each.argument) for each in _parameters_of(self.within)}
        patient = given.get("patient")
        if (
            isinstance(patient, bytes)
            and self.does
            and not self.writes
            and not type(service).__module__.startswith("p2pmed.")
        ):
            desk.refuse_erased(patient)
        if self.previews and isinstance(patient, bytes):
            await desk.prepare_preview(patient)
        try:
            with self.within(**around) if self.within else nullcontext():
                answer = getattr(service, self.method)(**given)
                if isinstance(answer, Awaitable):
                    answer = await answer
        except REQUEST_ERRORS as error:
            if error.field.isidentifier():  # else it is a path into a document
                error.field = self.argument_at_fault(error, given)
            raise
        return Wrote(receipt=answer, name=self.wrote) if self._is_receipt else answer

    def request(self) -> Json:
        """The JSON schema of what is asked."""
        requested = {each.name: each.schema() for each in self.parameters}
        for each in self.parameters:
            if each.says.form == "card":
                requested[each.pin] = {"type": "string", "description": "the card's PIN"}
            if each.says.form == "people":
                one_each: Json = {"type": "array", "items": {"type": "string"}}
                requested["person_passphrases"] = one_each
                requested |= {"person_roles": one_each} if each.says.roles else {}
        needed = [each.name for each in self.parameters if each.needed]
        return {
            "type": "object",
            "properties": requested,
            "required": needed,
            "additionalProperties": False,
        }

    def response(self) -> Json:
        """The JSON schema of the answer."""
        return schema(Wrote if self._is_receipt else self.answer)


class Function(Value, kw_only=True):
    """Declares one feature of a node (a "function"): its service class and its hooks.

    Code is named as text, ``package.module:name``, so that it loads only when it is needed.
    """

    name: str
    """The first word of its commands and routes: ``claim``. Several functions may share one."""
    help: str
    """One line for ``p2pmed --help``."""
    service: str
    """The class whose methods are its operations. It is given its ``context``."""
    attribute: str
    """The service's name on the node: ``node.service("claims")``."""
    aliases: tuple[str, ...] = ()
    """Further names of the service on the node. The manual shows only the last of them."""
    places: tuple[Role, ...] = ()
    """Roles of the facilities that offer it; empty for all."""
    context: Literal["desk", "records", "machine"] = "desk"
    """What its class and its timeline hook are given: a ``Desk``, or ``Records`` if it reads and
    writes patients' records. ``machine`` is for p2pmed's services about the node itself."""
    needs: tuple[str, ...] = ()
    """Other services that it uses: ``("visits",)``. Beside a ``Desk`` its class gets them as
    keyword arguments; on ``Records`` they are attributes. No other service can be reached."""
    hooks: tuple[str, ...] = ()
    """Of a built-in function: methods of the service that functions below it call, as members of
    ``node.hooks``, or ``package.module:name`` as in ``tasks``. With these, ``needs`` has no cycle.
    """
    public: bool = False
    """All members read the arguments of its acts that name no patient: ``Says(seen_by=...)``."""
    is_served: bool = True
    """Whether a built-in function has routes and forms, beside its commands."""
    staff: tuple[str, ...] = ()
    """Staff roles, beside the administrator, for those of its changes that declare none."""
    turn: TurnMode | None = None
    """The turn of its changes that declare none. If left out, a built-in function's run ``ALONE``,
    and an application's wait for nothing."""
    kinds: tuple[str, ...] = ()
    """Modules whose ``KINDS`` are its transaction types."""
    tasks: tuple[str, ...] = ()
    """Coroutine methods of the service that run as long as the node does: ``("keep",)``.
    A built-in function may name ``package.module:name`` instead: that is given the context, and
    starts at once without loading the service."""
    hears: tuple[str, ...] = ()
    """Methods of the service that are called with each batch of newly stored transactions."""
    woken_by: tuple[str, ...] = ()
    """Tables, local or of the ledger: ``tasks`` and ``hears`` then begin only when the service is
    first used, or within a minute of a first row in one of these."""
    pages: tuple[str, ...] = ()
    """Functions that add its pages to a ``Site``; templates lie in ``templates/`` beside them."""
    menu: tuple[Link, ...] = ()
    """Menu entries for those pages."""
    switch: Switch | None = None
    """Of a built-in function that an administrator can switch on and off on the pages."""
    timeline: str = ""
    """A ``TimelineSource`` that shows its transactions in patients' timelines."""
    views: tuple[str, ...] = ()
    """Its ``View`` objects: SQL tables that the node derives from records or from the state."""
    has_state_views: bool = False
    """Of a built-in function: some of its views follow the state, so a node keeps them up."""
    local: tuple[str, ...] = ()
    """Modules with its ``LocalTable`` objects, which the node clears when a patient is erased."""
    erase: str = ""
    """A function that is given an ``Erased``, and deletes what was kept elsewhere, as in files."""
    unfinished: str = ""
    """A function that is given the ``Desk``, and lists what its place must do before it closes."""
    undone: str = ""
    """Of a built-in function: given the node and a transaction, whether that was undone."""

    @property
    def attributes(self) -> tuple[str, ...]:
        """The attribute names under which the node exposes this function's service."""
        return (self.attribute, *self.aliases)

    def is_offered(self, roles: Collection[str], chosen: Collection[str]) -> bool:
        """Whether this function is enabled for a facility with ``roles``.

        ``chosen`` are the functions that the facility's settings enable by name, or ``all``.
        """
        named = self.name in chosen or "all" in chosen
        return named or not roles or not self.places or not set(roles).isdisjoint(self.places)

    def load(self) -> type[Any]:
        """Import and return the function's service class."""
        found: type[Any] = load(self.service)
        return found

    def transaction_types(self) -> Sequence[Kind[Any]]:
        """The transaction types that this function declares."""
        return [kind for name in self.kinds for kind in import_module(name).KINDS]

    def local_tables(self) -> Sequence[LocalTable]:
        """The local tables that this function declares."""
        found = (each for name in self.local for each in vars(import_module(name)).values())
        return [each for each in found if isinstance(each, LocalTable)]

    def acts(self) -> Sequence[DeclaredOperation]:
        """The function's operations in the order of their declaration, base classes first."""
        return _declared_operations(self)[0]

    def faulty_acts(self) -> Mapping[str, tuple[act, str]]:
        """An application's operations that cannot be declared: each one's mark, and why not."""
        return _declared_operations(self)[1]


@cache  # reading all signatures takes longer than most answers
def _declared_operations(
    function: Function,
) -> tuple[Sequence[DeclaredOperation], Mapping[str, tuple[act, str]]]:
    methods: dict[str, Any] = {}
    for each in reversed(function.load().__mro__):
        methods |= vars(each)
    marks: dict[str, Any] = {method: mark_of(value) for method, value in methods.items()}
    operations, faulty = list[DeclaredOperation](), dict[str, tuple[act, str]]()

    def refuse(name: str, marked: act, why: str) -> None:
        operation = f"{function.name}.{name}"
        faulty[operation] = marked, say("{0} is no command: {1}", operation, why)

    for method, marked in ((name, each) for name, each in marks.items() if each is not None):
        try:
            operations.append(_declared(function, method, methods[method], marked))
        except Exception as error:
            if function.service.startswith("p2pmed."):
                raise
            why = f"{error} has no annotation" if isinstance(error, KeyError) else repr(error)
            refuse(marked.name or method, marked, why)
    confirmable = {"", *(one.name for one in operations)}
    for one in [one for one in operations if one.confirm not in confirmable]:
        operations.remove(one)
        refuse(one.name, marks[one.method], f"`confirm` names no operation: {one.confirm!r}")
    return tuple(operations), faulty


async def _taken(wanted: Parameter, desk: Desk, arguments: Arguments, given: dict[str, Any]) -> Any:
    """An argument's value. A patient who is unknown here may be the card holder's ward."""
    try:
        return await wanted.take(desk, arguments, given)
    except NotFound as error:
        if error.code != "unknown-patient" or not given.get("card"):
            raise
    await desk.fetch_ward(given["card"], arguments.text(wanted.name))
    return await wanted.take(desk, arguments, given)


@cache
def _parameters_of(value: Callable[..., Any] | None, first: int = 0) -> tuple[Parameter, ...]:
    if value is None:
        return ()
    hints = typing.get_type_hints(value, include_extras=True)
    declared = list(inspect.signature(value).parameters.values())[first:]
    return tuple(found for each in declared for found in parameters_of(each, hints[each.name]))


def _merged(own: tuple[Parameter, ...], around: tuple[Parameter, ...]) -> tuple[Parameter, ...]:
    """A method may repeat the parameters of its ``within`` block, for type checkers."""
    names = [each.argument for each in around]
    return (*(each for each in own if each.argument not in names), *around)


def _marked_if_change(made: DeclaredOperation, method: Callable[..., Any]) -> DeclaredOperation:
    """Keep a change from counting as a reading, which takes no turn and is open to more roles."""
    if made.changes:
        return made
    if made.turn:
        return replace(made, does="Save")
    # Released applications have such operations, and keep their roles.
    if made.answer is NoneType and method.__module__.startswith("p2pmed."):
        name = method.__name__
        raise TypeError(f"{name} counts as a reading: return a receipt, or give it `does`")
    return made


def _declared(function: Function, method: str, value: Any, marked: act) -> DeclaredOperation:
    given = _merged(_parameters_of(value, 1), _parameters_of(marked.within))
    if function.public and all(each.name != "patient" for each in given):
        given = tuple(replace(each, says=replace(each.says, seen_by="members")) for each in given)
    # The text also describes the command and the HTTP route, where Python would be out of place.
    text = (inspect.getdoc(value) or "").partition("\n\nExample::")[0]
    first = text.partition("\n")[0].rstrip(".")
    name = marked.name or method
    said = {**asdict(marked), "name": name, "command": marked.command or name}
    if marked.deletes:
        said["does"] = marked.does or "Delete"
    made = DeclaredOperation(
        **said,
        function=function.name,
        help=first[:1].lower() + first[1:],
        text=text,
        method=method,
        parameters=tuple(each for each in given if not each.says.hidden),
        answer=typing.get_type_hints(value, include_extras=True)["return"],
    )
    made = _marked_if_change(made, value)
    if marked.roles is not None:
        return made
    if made.changes:
        return replace(made, roles=ADMIN_ROLES.union(map(StaffRole, function.staff)))
    return replace(made, roles=CARE if any(each.name == "patient" for each in given) else ALL_STAFF)
