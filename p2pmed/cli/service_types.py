"""Writes the static types of medicine's services from their declarations.

``python -m p2pmed.cli.table`` runs it; a test fails if a file is out of date.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

from p2pmed.functions.function import Function
from p2pmed.medical.application import SHARED, Medicine
from p2pmed.node.functions import AT_HOME, OWN
from p2pmed.node.hosting.services import members
from p2pmed.node.node import ATTRIBUTES

ROOT: Final = Path(__file__).parents[2]

PARTS: Final = {
    "arrivals": "p2pmed.medical.runtime.arrivals:Arrivals",
    "desk": "p2pmed.medical.access_context:RecordsDesk",
    "hooks": "p2pmed.medical.upcalls:Hooks",
    "owed_audits": "p2pmed.medical.runtime.owed_audits:OwedAudits",
    "resources": "p2pmed.medical.exchange.resources.index:Index",
    "sessions": "p2pmed.medical.access_context:RecordsSessions",
    "views": "p2pmed.medical.runtime.views.service:Views",
}
"""Attributes of a node with medicine that are no function's service, and their classes."""

BELOW_CONSENT: Final = frozenset({"charts", "search", "timelines"})
"""The services on which consent and registration stand, so that their contexts lack those two."""

_FUNCTION: Final = "p2pmed.functions.function:Function"
NODE_MEMBERS: Final = {
    "ask_files": (
        "async def ask_files(self, make: Callable[[int], AttachmentEvent]) -> None: ...",
        ("collections.abc:Callable", "p2pmed.replica.attachments.events:AttachmentEvent"),
    ),
    "context_of": ("def context_of(self, function: Function) -> Any: ...", (_FUNCTION,)),
    "functions": ("functions: tuple[Function, ...]", (_FUNCTION,)),
    "offered": ("def offered(self) -> tuple[Function, ...]: ...", (_FUNCTION,)),
    "service": ("def service(self, attribute: str) -> Any: ...", ()),
}
"""Other members of ``Node`` that ``needs`` may name: the declaration, and the classes in it."""

_NODE: Final = '''\
"""``Node`` as type checkers see it with medicine's services; at run time, the library's class.

Written by ``make reference``. It imports every service, so only pages and servers may import it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal, overload

__all__ = ["Node"]

if TYPE_CHECKING:
{imports}
    class MedicalMeshes(Meshes):
        """``node.mesh``, whose nodes in adopted villages have medicine too."""

        @property
        def adopted(self) -> dict[str, Node]: ...  # type: ignore[override]

    class Node(node.Node):
        """One node of a network; made by ``open_node``."""

        mesh: MedicalMeshes
{members}
        if FOR_CALLERS:

{services}            @overload
            def service(self, attribute: str) -> Any: ...
            def service(self, attribute: str) -> Any: ...

else:
    from p2pmed.node.node import Node
'''

_SERVICE: Final = """\
            @overload
            def service(self, attribute: Literal["{0}"]) -> {1}: ...
"""

_CONTEXT: Final = '''\
"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import {typing}

from p2pmed.medical.{module} import {base}

if TYPE_CHECKING:
{imports}{classes}'''

_CLASS: Final = '''

class {name}Context({base}, Protocol):
    """``{base}``, with the service ``{attribute}`` and what its ``needs`` name."""

{members}'''


def type_files() -> dict[Path, str]:
    """What each file must hold: the whole node's type, and a context for each function."""
    functions = tuple(Medicine().functions())
    classes = dict(PARTS)
    for each in (*functions, *SHARED):
        classes |= dict.fromkeys(each.attributes if each.is_served else (), each.service)
    typed = classes | _program_services()
    lines = "".join(f"        {name}: {_name(typed[name])}\n" for name in sorted(typed))
    named = {each.attribute: each.service for each in (*OWN, *SHARED, *functions) if each.is_served}
    services = "".join(_SERVICE.format(name, _name(named[name])) for name in sorted(named))
    used = (
        *typed.values(),
        *named.values(),
        "p2pmed.node:node",
        "p2pmed.functions.wide_parameters:FOR_CALLERS",
    )
    node = _NODE.format(imports=_imports(used), members=lines, services=services)

    classes |= {each.attribute: each.service for each in OWN}
    folders: dict[Path, list[Function]] = defaultdict(list)
    for each in functions:
        if each.context == "records" and each.needs:
            folders[ROOT.joinpath(*each.service.split(".")[:4])].append(each)
    contexts = {path / "context.py": _contexts(own, classes) for path, own in folders.items()}
    return {ROOT / "p2pmed" / "medical" / "node_types.py": node, **contexts}


def _program_services() -> dict[str, str]:
    """The attributes that the library's ``Node`` leaves untyped, and their classes."""
    untyped = ATTRIBUTES - {"mesh"}
    return {each.attribute: each.service for each in (*OWN, *AT_HOME) if each.attribute in untyped}


def _contexts(functions: Sequence[Function], classes: Mapping[str, str]) -> str:
    """The text of one folder's ``context.py``."""
    used: list[str] = []
    text = ""
    is_below = all(each.attribute in BELOW_CONSENT for each in functions)
    module, base = ("access_context", "RecordAccess") if is_below else ("context", "Records")
    for function in functions:
        lines = []
        for name in sorted({function.attribute, *function.needs} - members("records")):
            line, named = NODE_MEMBERS.get(name) or _attribute(name, classes[name])
            lines.append(f"    {line}\n")
            used += named
        # Methods follow the attributes after an empty line, as the formatter wants it.
        attributes = "".join(each for each in lines if "def " not in each)
        methods = "".join(each for each in lines if "def " in each)
        body, service = attributes + (methods and f"\n{methods}"), _name(function.service)
        text += _CLASS.format(name=service, attribute=function.attribute, base=base, members=body)
    typing = "TYPE_CHECKING, Any, Protocol" if "-> Any" in text else "TYPE_CHECKING, Protocol"
    return _CONTEXT.format(
        typing=typing, module=module, base=base, imports=_imports(used), classes=text
    )


def _attribute(name: str, place: str) -> tuple[str, tuple[str, ...]]:
    return f"{name}: {_name(place)}", (place,)


def _imports(places: Iterable[str]) -> str:
    """Indented imports of ``module:name`` places, as the linter sorts them."""
    modules: dict[str, list[str]] = defaultdict(list)
    for module, name in sorted({tuple(each.split(":")) for each in places}):
        modules[module].append(name)
    return "".join(
        f"    from {module} import {', '.join(names)}\n" + "\n" * (not module.startswith("p2pmed"))
        for module, names in modules.items()
    )


def _name(place: str) -> str:
    return place.partition(":")[2]
