"""Every function that a node offers: the medical ones, its own, and installed applications'.

An application names its own by the entry point group ``p2pmed.functions``, or passes them to
``open_node(functions=...)``. Whatever is here has a service, commands, routes and forms.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator
from functools import cache
from typing import Final

from p2pmed.errors import ConfigError, NotFound, StorageError
from p2pmed.functions.function import DeclaredOperation, Function
from p2pmed.functions.hooks import Erased, load
from p2pmed.functions.local import LocalTable
from p2pmed.node.home.kinds import installed, loaded
from p2pmed.node.hosting import bundled, bundled_applications
from p2pmed.sentences import say
from p2pmed.values import replace

log = logging.getLogger(__name__)

GROUP: Final = "p2pmed.functions"
CHOICES: Final = LocalTable(b"pages.shown.", erased="never")
"""A function's name -> whether pages show it. The row without a name: pages have run here."""


_MESH: Final = Function(
    name="mesh",
    help="create, follow and inspect a mesh's ledger; change its validators",
    service="p2pmed.node.admin.meshes:Meshes",
    attribute="mesh",
    tasks=("p2pmed.node.joining.mesh_settlement:keep_settled",),
    context="machine",
)
OWN: Final = (*bundled.ACCESS_FUNCTIONS, _MESH, *bundled.SERVED_FUNCTIONS)
"""What a node offers beside medicine."""

AT_HOME: Final = tuple(replace(each, is_served=False) for each in bundled.HOME_FUNCTIONS)
"""For those who have the home itself: by command and in Python, with no route and no page. They
read and write files of its machine, or say who may open records.
"""


ENGINE: Final = frozenset(
    {
        "backups",
        "bundles",
        "clock",
        "devices",
        "drives",
        "evidence",
        "itself",
        "mesh",
        "nearby",
        "roots",
        "rows",
        "storage",
    }
)
"""The services that a node without medicine has, by attribute."""


@cache
def _medical() -> tuple[Function, ...]:
    return tuple(bundled_applications.medicine().functions())


@cache
def bundled_attributes(medicine: bool) -> frozenset[str]:
    """The names under which medicine's services are attributes of a node, if it has medicine."""
    served = (each for each in (_medical() if medicine else ()) if each.is_served)
    return frozenset(name for each in served for name in each.attributes)


def functions() -> Iterator[Function]:
    """Those of p2pmed itself, in the order in which help and pages list them."""
    yield from (each for each in _medical() if each.is_served)
    yield from OWN


def all_functions(*, medicine: bool = True) -> Iterator[Function]:
    """Those too that are offered by command and in Python only."""
    if medicine:
        yield from (*_medical(), *OWN, *AT_HOME)
    else:
        yield from (each for each in (*OWN, *AT_HOME) if each.attribute in ENGINE)


def operation_named(
    operation: str, among: Iterable[Function]
) -> tuple[Function, DeclaredOperation] | None:
    """The operation ``function.act`` with its function; other functions' services stay unloaded.

    Raises ``ConfigError`` for an application's operation that cannot be declared.
    """
    for function in among:
        if function.name == operation.partition(".")[0]:
            for declared in function.acts():
                if declared.operation == operation:
                    return function, declared
            if faulty := function.faulty_acts().get(operation):
                raise ConfigError(faulty[1])
    return None


def no_medicine() -> ConfigError:
    """Why a node without medicine refuses something."""
    return ConfigError("this node runs without medicine")


def not_offered(name: str) -> NotFound:
    """Why a place refuses what its people do not work with."""
    return NotFound(
        say("this place does not offer `{0}`", name),
        hint=say('add "{0}" to `functions` in p2pmed.toml, and start the node again', name),
        code="not-offered",
    )


def installed_functions() -> Iterator[Function]:
    """Those of installed applications."""
    for point in installed(GROUP):
        found: Function = loaded(point)
        yield found


def forget(functions: Iterable[Function], erased: Erased) -> bool:
    """Run the erasure hooks of ``functions``; whether all succeeded. A failing disk is raised."""
    succeeded = True
    for each in functions:
        try:
            if each.erase:
                load(each.erase)(erased)
            for table in each.local_tables():
                table.erase(erased)
        except StorageError:
            raise
        except Exception as error:  # one function's fault must not keep the keys from being erased
            log.error("the erasure hook of %s failed: %s", each.name, type(error).__name__)
            succeeded = False
    return succeeded
