"""The house rules, as tests: layers, purity, sizes, words, and how values that travel are made.

A rule with exceptions names each with its reason; an exception that is no longer needed fails
too, so that the lists only shrink.
"""

from __future__ import annotations

import ast
import builtins
import gc
import importlib
import inspect
import re
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path
from typing import Any

import branches
import import_graph
import msgspec
import pytest
from sources import forget, nodes, statements, text_of, tree_of

from p2pmed import errors
from p2pmed.node.functions import all_functions
from p2pmed.values import MutableStruct, Value
from p2pmed.wire.codec import Wire

ROOT = Path(__file__).parents[1]
PACKAGE = ROOT / "p2pmed"


PURE = frozenset(
    {
        *(
            "medical",
            "mesh",
            "functions",
            "kinds",
            "replica",
            "transport",
            "discovery",
            "gossip",
            "consensus",
            "ledger",
        ),
        *("quorum", "identity", "wire", "world", "engine", "request", "values"),
        *("extras", "limits", "errors", "sentences"),
    }
)
IMPURE = frozenset(
    {
        *("aiohttp", "aiosqlite", "asyncio", "concurrent", "logging", "multiprocessing", "os"),
        *("pathlib", "random", "secrets", "select", "shutil", "signal", "socket", "sqlite3"),
        *("subprocess", "sys", "tempfile", "threading", "time", "uuid", "zeroconf"),
    }
)
"""What a pure module never imports: the world comes in through its arguments."""


PUBLIC = ("p2pmed", "p2pmed.functions", "p2pmed.medical", "p2pmed.testing")

PRINTS = ("cli", "bench")
"""Packages whose business is standard output."""

NOT_WIRE = {
    "p2pmed.medical.fhir.resources": "FHIR is JSON, read by name, kept as the bytes that came in",
    "p2pmed.medical.fhir.schema": "the head of a resource within a resource is JSON",
    "p2pmed.medical.fhir.bundle_slices": "so is the head of a bundle",
    "p2pmed.medical.patient.importing.documents": "the head of a FHIR file is JSON, read by name",
    "p2pmed.medical.patient.importing.mentions": "so is what tells a Patient in it from others",
    "p2pmed.medical.patient.importing.file_record": "an import's notes are JSON, as FHIR is",
    "p2pmed.medical.fhir.bundles": "what is around resources is JSON, read by name",
    "p2pmed.mesh.machines.history": "a machine's rows are MessagePack, which is quicker to read",
    "p2pmed.mesh.machines.leases": "so are its leases",
    "p2pmed.mesh.machines.schema": "its types are JSON, as its values are",
    "p2pmed.mesh.maps.key_state": "a map's rows are MessagePack too",
    "p2pmed.node.home.config": "settings are a TOML table, read by name",
    "p2pmed.transport.messages": "a chunk's few bytes of head are laid out by hand",
}
"""Modules with Structs that neither travel nor are signed."""


@cache
def modules() -> list[Path]:
    """All but what the build writes."""
    return sorted(path for path in PACKAGE.rglob("*.py") if path.name != "_version.py")


@pytest.fixture(scope="module", autouse=True)
def collects_no_garbage() -> Iterator[None]:
    """Millions of nodes of trees stay, and looking through them takes as long as reading them."""
    gc.disable()
    yield
    forget()
    gc.enable()


@cache
def name_of(path: Path) -> str:
    return path.relative_to(PACKAGE).as_posix()


@cache
def package_of(path: Path) -> str:
    return path.relative_to(PACKAGE).parts[0].removesuffix(".py")


HANDED = {
    "p2pmed.medical.care.messages.spool": "it is handed the folder of the modem's daemon",
    "p2pmed.medical.oversight.reports.dhis2": "it asks a ministry's server for the service",
    "p2pmed.medical.patient.attachments.streams": "it is handed a shelf of files, and their engine",
    "p2pmed.medical.patient.search.index_table": "it is handed logs and a disk",
}
"""Services that have no node, but parts of one."""


@cache
def module_of(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts)


@cache
def services() -> frozenset[str]:
    """Modules of ``medical`` that have a node at hand, and what is built on them."""
    medical = (path for path in modules() if package_of(path) == "medical" and not is_page(path))
    inside = {module_of(path): path for path in medical}
    contexts = {name for name in inside if name.endswith(("context", ".ports", ".node_types"))}
    contexts |= {"p2pmed.functions.ports", "p2pmed.node.ports"}
    found = {*contexts, "p2pmed.functions.upkeep", *HANDED}
    found |= {
        name
        for name, path in inside.items()
        if contexts & {node.module for node in nodes(tree_of(path), ast.ImportFrom)}
    }
    while more := {
        name
        for name, path in inside.items()
        if name not in found and not found.isdisjoint(imports(path))
    }:
        found |= more
    return frozenset(found)


def is_page(path: Path) -> bool:
    """A function's pages, and the servers in ``exchange``, belong to ``web``."""
    is_served = path.name.endswith("pages.py") or path.parent.name.endswith("_server")
    return package_of(path) == "medical" and (is_served or path.parent.name == "pages")


BESIDE_THE_NODE = tuple(
    f"medical/{folder}/"
    for folder in (
        *("runtime", "exchange/couriers", "exchange/province"),
        *("exchange/fhir_files", "exchange/intake", "exchange/resources"),
    )
)
"""Folders of ``medical`` that keep files or a database, or use a node's machinery."""


@cache
def layer_of(path: Path) -> str:
    if package_of(path) == "app":  # but for its pages, the program is machinery as a node's is
        return "web" if name_of(path).startswith("app/web/") else "node"
    if is_page(path) or name_of(path) in ("medical/application.py", "medical/node_types.py"):
        return "web"
    if name_of(path).startswith(BESIDE_THE_NODE):
        return "node"
    if name_of(path) == "medical/care/takehome/service.py":  # it prints
        return "node"
    return "services" if module_of(path) in services() else package_of(path)


def running(
    node: ast.AST, children: Callable[[ast.AST], Iterator[ast.AST]] = ast.iter_child_nodes
) -> Iterator[ast.AST]:
    """Every node below ``node`` that runs: not what stands under ``if TYPE_CHECKING``."""
    ahead = [node]
    while ahead:
        for child in children(ahead.pop()):
            if isinstance(child, ast.If) and name_in(child.test) == "TYPE_CHECKING":
                continue
            yield child
            ahead.append(child)


def name_in(node: ast.AST) -> str:
    """``name`` of the expressions ``name`` and ``module.name``; empty for others."""
    return getattr(node, "id", getattr(node, "attr", ""))


@cache
def imports(path: Path) -> tuple[str, ...]:
    return tuple(_imports(path))


def _imports(path: Path) -> Iterator[str]:
    for node in running(tree_of(path), statements):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            assert node.level == 0, f"{name_of(path)}: a relative import"
            yield node.module or ""
            yield from (f"{node.module}.{alias.name}" for alias in node.names)
            origins = offered_by(node.module or "")
            yield from (origins[each.name] for each in node.names if each.name in origins)


@cache
def offered_by(package: str) -> dict[str, str]:
    """For each name that a medical feature's package offers, the module that defines it."""
    file = ROOT / package.replace(".", "/") / "__init__.py"
    if feature_of(package) != package or not file.exists():
        return {}
    found = nodes(tree_of(file), ast.ImportFrom)
    own = (each for each in found if (each.module or "").startswith(f"{package}."))
    return {alias.name: each.module or "" for each in own for alias in each.names}


def home_of(module: str, name: str) -> str:
    """The module that defines a name which is imported from ``module``."""
    return offered_by(module).get(name, module)


AREAS = ("patient", "supply", "care", "insurance", "oversight", "public_health", "exchange")


def feature_of(module: str) -> str:
    """The package of the medical feature to which a module belongs; empty if there is none."""
    parts = module.split(".")[:4]
    is_in_area = len(parts) == 4 and parts[1] == "medical" and parts[2] in AREAS
    return ".".join(parts) if is_in_area and ROOT.joinpath(*parts).is_dir() else ""


def functions(path: Path) -> list[ast.FunctionDef | ast.AsyncFunctionDef]:
    return nodes(tree_of(path), ast.FunctionDef, ast.AsyncFunctionDef)


def of_every_module(rule: Callable[[Path], None]) -> Callable[[], None]:
    """A test that holds ``rule`` against every module, and names all that break it."""

    def test() -> None:
        broken = []
        for path in modules():
            try:
                rule(path)
            except AssertionError as fault:
                broken.append(f"{name_of(path)}: {fault}")
        assert not broken, "\n".join(broken)

    test.__name__, test.__doc__ = rule.__name__, rule.__doc__
    return test


# --- who may import whom --------------------------------------------------------------------


@of_every_module
def test_only_pages_and_services_of_medicine_reach_upwards(path: Path) -> None:
    """Within ``medical``, which import-linter takes as one layer, a module stays in its own."""
    above = {"medical": "replica aio storage node web", "services": "node web", "node": "web"}
    if package_of(path) == "medical" and layer_of(path) in above:
        for name in imports(path):
            file = ROOT / f"{name.replace('.', '/')}.py"
            if name.startswith("p2pmed.") and file.exists():
                assert layer_of(file) not in above[layer_of(path)].split(), f"it imports {name}"


NAMES_MEDICINE = {
    "__init__.py": "its docstring has an example",
    "node/lifecycle/assembly.py": "an error names the missing package",
    "_bundle.py": "it is the top, which bundles medicine and gives programs its types",
}


@of_every_module
def test_nothing_below_medicine_names_it(path: Path) -> None:
    """Not for type checkers or as text either, which import-linter does not see."""
    if package_of(path) not in ("bench", "cli", "county", "medical", "testing"):
        is_named = "p2pmed.medical" in text_of(path)
        assert is_named == (name_of(path) in NAMES_MEDICINE)


FOLDER_MODULES_MAX = 60


def test_the_library_can_be_seen_in_the_tree() -> None:
    sizes = Counter(name_of(path.parent) for path in modules())
    assert {folder for folder, size in sizes.items() if size > FOLDER_MODULES_MAX} == set()


@of_every_module
def test_the_library_names_the_program_only_in_one_module(path: Path) -> None:
    """Not for type checkers or as text either, which import-linter does not see."""
    if package_of(path) not in ("app", "medical", "__init__", "_bundle", *PROGRAMS):
        assert "p2pmed.app" not in text_of(path)


CYCLE_FILES_MAX = 60
PROGRAMS = ("bench", "cli", "county", "testing", "_pyinstaller", "__main__")
"""They use p2pmed as any program does, so they may import its top."""


def test_no_cycle_of_imports_is_long() -> None:
    """A type checker checks a whole cycle again after a change to any file in it."""
    longest = max(import_graph.cycles(import_graph.of_files(modules(), ROOT)), key=len)
    assert len(longest) <= CYCLE_FILES_MAX, sorted(longest)


CORE_CYCLE_FILES_MAX = 12


def test_the_replicas_parts_name_what_they_need() -> None:
    """A part that has the whole replica reaches every other part, and hides which it uses."""
    core = [path for path in modules() if package_of(path) == "replica"]
    graph = import_graph.of_files(modules(), ROOT)
    inside = import_graph.of_files(core, ROOT)
    naming = {name for name, imported in inside.items() if "p2pmed.replica.replica" in imported}
    assert naming == {"p2pmed.replica.components"}
    imported = {each for name in inside for each in graph[name]}
    assert not {each for each in imported - inside.keys() if each.startswith("p2pmed.node.")}
    longest = max(import_graph.cycles(inside), key=len)
    assert len(longest) <= CORE_CYCLE_FILES_MAX, sorted(longest)


@of_every_module
def test_medicine_asks_the_desk_and_not_the_core(path: Path) -> None:
    if package_of(path) == "medical":
        assert not re.search(r"\binner\.(core|replica)\b", text_of(path))


def test_lazy_imports_and_those_for_types_count_for_a_cycle(tmp_path: Path) -> None:
    sources = {
        "a/__init__.py": "if TYPE_CHECKING:\n    from a.b import B",
        "a/b.py": "def f():\n    import a.c",
        "a/c.py": "from a import d",
        "a/d.py": "",
    }
    (tmp_path / "a").mkdir()
    for name, text in sources.items():
        (tmp_path / name).write_text(text)
    graph = import_graph.of_files([tmp_path / name for name in sources], tmp_path)
    assert import_graph.cycles(graph) == [{"a", "a.b", "a.c"}]


def test_nothing_below_the_top_imports_it() -> None:
    """The top knows every service, so one such import would make one cycle of them all."""
    graph = import_graph.of_files(modules(), ROOT)

    def importers(name: str) -> set[str]:
        found = (each for each, imported in graph.items() if name in imported)
        return {each for each in found if not each.removeprefix("p2pmed.").startswith(PROGRAMS)}

    assert importers("p2pmed") == set()
    assert importers("p2pmed._bundle") == {"p2pmed"}
    # A built-in service takes the context of its own folder, which shows only its `needs`.
    assert importers("p2pmed.medical.ports") == {"p2pmed.medical"}


@of_every_module
def test_rules_know_no_service(path: Path) -> None:
    """What decides whether a transaction is valid is pure, down to the last import."""
    if module_of(path) in services():
        types = {ast.unparse(each.annotation) for each in nodes(tree_of(path), ast.AnnAssign)}
        assert not any("Kind[" in each for each in types), "it declares transaction types"


@of_every_module
def test_todays_rules_can_be_read_without_their_history(path: Path) -> None:
    """An ended declaration stands in an ``earlier`` folder, which no other rule imports."""
    if "earlier" in path.parts[len(PACKAGE.parts) :] or package_of(path) == "testing":
        return
    if "KINDS: Final[tuple[Kind[" in text_of(path):
        assert not [name for name in imports(path) if "earlier" in name.split(".")]
        module = importlib.import_module(module_of(path))
        assert not [kind.name for kind in module.KINDS if kind.until], "these have ended"


@of_every_module
def test_pure_modules_import_nothing_of_the_world(path: Path) -> None:
    """From medical and the replica down there is no clock, dice, file, socket or loop to be had."""
    if layer_of(path) not in PURE:
        return
    worldly = sorted({name.partition(".")[0] for name in imports(path)} & IMPURE)
    assert not worldly, f"{name_of(path)} imports {worldly}"
    for node in nodes(tree_of(path), ast.Attribute):
        if node.attr in ("utcnow", "today", "urandom"):
            assert node not in running(tree_of(path)), ast.unparse(node)


WHOLE = {
    "status/node_status": "it is what ``Node.status`` returns",
    "control/control_server": "it serves the operations",
    "admin/meshes": "it gives a program the county's nodes in adopted villages",
    "hosting/services": "it makes the contexts that stand for a node",
    "joining/join": "it opens and closes a node",
    "joining/node_thread": "it opens and closes a node",
    "lifecycle/assembly": "it makes one from its home",
    "lifecycle/connection": "it opens and closes a node",
    "lifecycle/node_run": "it starts and stops a node",
    "node": "it is the node",
    "operations": "a face calls any service of a node",
    "requests": "it gives the node to the hooks of applications",
    "writing/submissions": "it gives the node to the hooks of applications",
}
"""Modules of ``node`` that hold a whole node; all others take a port."""
WHOLE_IN_MEDICINE = ("medical/runtime/desk.py",)


@of_every_module
def test_services_take_a_port(path: Path) -> None:
    """None holds a whole node, and those of medicine do not reach into its machinery."""
    if package_of(path) not in ("app", "node", "medical") or layer_of(path) == "web":
        return
    if name_of(path) in {*WHOLE_IN_MEDICINE, *(f"node/{each}.py" for each in WHOLE)}:
        return
    for node in nodes(tree_of(path), ast.ImportFrom, ast.Attribute):
        if isinstance(node, ast.ImportFrom) and node.module in (
            "p2pmed.node.node",
            "p2pmed.medical.node_types",
        ):
            assert "Node" not in {alias.name for alias in node.names}, "it imports Node"
        elif isinstance(node, ast.Attribute) and layer_of(path) != "node":
            assert node.attr not in ("inner", "replica", "shell"), (
                f"line {node.lineno}: {node.attr}"
            )


INNER_IMPORTS = ROOT / "tests" / "inner_imports.txt"


def test_a_feature_imports_another_by_its_package() -> None:
    """Only where the package would close a long cycle, or a name is not its alone, is it bypassed.

    The generated contexts name the services of ``needs``.
    """
    found = set()
    for path in modules():
        if not (own := feature_of(module_of(path))) or path.name == "context.py":
            continue
        for node in nodes(tree_of(path), ast.ImportFrom):
            if (other := feature_of(module := node.module or "")) in ("", own):
                continue
            below = (f"{module}.{each.name}" for each in node.names)
            inner = [e for e in below if (ROOT / f"{e.replace('.', '/')}.py").exists()]
            found |= {f"{own} {e}" for e in inner or ([module] if module != other else [])}
    lines = INNER_IMPORTS.read_text(encoding="utf-8").splitlines()
    short = {each.replace("p2pmed.medical.", "") for each in found}
    assert short == {line for line in lines if not line.startswith("#")}


@of_every_module
def test_functions_read_through_the_reader(path: Path) -> None:
    """None unwraps a key or writes an audit entry by itself."""
    if package_of(path) != "medical" or path.relative_to(PACKAGE).parts[1] in ("record", "runtime"):
        return
    ciphers = r"sealing\.(un)?wrap\(|sealing\.open_sealed\(|sealing import .*\b(unwrap|wrap)\b"
    modes = r"\breads\.(announced|searched|listed|soon|unseen|unnamed|once)|reader\._|make_read\("
    found = re.search(f"{ciphers}|{modes}", text_of(path))
    assert not found, found[0]


@of_every_module
def test_records_are_sealed_only_after_the_decision(path: Path) -> None:
    """``seal_record`` takes any category: use ``record_sealer``, or ``RecordBatch``."""
    if package_of(path) == "medical" and path.stem not in ("records", "record_category"):
        assert not re.search(r"\bseal_record\b", text_of(path))


def test_what_describes_a_request_is_one_context_variable() -> None:
    """Add a field to ``RequestContext`` instead. The others change within a request, or outside."""
    texts = (text_of(path) for path in modules())
    assert sum(len(re.findall(r"= ContextVar\b", text)) for text in texts) <= 9


@of_every_module
def test_no_caller_picks_an_audit_method(path: Path) -> None:
    """The reader's released methods are for applications: use ``reading`` and ``reads_to``."""
    picked = r"reader\.(to_show|to_show_case|to_list|to_decide|listed|listed_soon|deciding)\b"
    found = re.search(picked, text_of(path))
    assert not found, found[0]


@of_every_module
def test_functions_keep_local_rows_in_declared_tables(path: Path) -> None:
    """Only a declared table is seen by erasure."""
    if package_of(path) != "medical" or path.relative_to(PACKAGE).parts[1] == "runtime":
        return
    text = text_of(path)
    assert "Space.LOCAL," not in text
    if "LocalTable(" in text:
        assert module_of(path) in {name for each in all_functions() for name in each.local}


def test_no_class_is_spread_over_files_by_inheritance() -> None:
    """A class with methods is no base of just one class in another file.

    Such a pair is one class cut in two. Merge them, or hold the base as an attribute.
    """
    classes = {
        (module_of(path), node.name): (path, node)
        for path in modules()
        for node in tree_of(path).body
        if isinstance(node, ast.ClassDef)
    }
    heirs: dict[tuple[str, str], list[tuple[str, str]]] = {}
    for name, (path, node) in classes.items():
        homes = {
            alias.asname or alias.name: (home_of(each.module or "", alias.name), alias.name)
            for each in tree_of(path).body
            if isinstance(each, ast.ImportFrom)
            for alias in each.names
        }
        for base in map(name_in, node.bases):
            heirs.setdefault(homes.get(base, (name[0], base)), []).append(name)
    spread = {
        heir[1]
        for base, (heir, *others) in heirs.items()
        if base in classes and not others and heir[0] != base[0]
        if "Protocol" not in map(name_in, classes[base][1].bases)
        if any(hasattr(each, "args") for each in classes[base][1].body)
    }
    assert spread == set(SPECIAL_CASES)


SPECIAL_CASES = {
    "CurrentRecord": "a timeline's item in the feed, with what only the whole record tells",
    "Actor": "a node of the demo, which is a real node in a process of its own",
    "ClinicFrame": "the frame of pages, whose hooks an application overrides",
    "ClinicLanguage": "a language that also says what records hold",
    "LoneDevices": "a simulation whose devices never connect, with its own checks",
    "MedicalDesk": "the desk of a node that has patients",
    "Shredding": "the erasures of a node that has patients",
    "StoreShelf": "a shelf whose files move on to a store",
    "VisitRecords": "a batch of records that keeps back what it has no key for",
    "_Top": "the parser of the command's name, whose help is a short page",
    "_SmallEpoch": "an epoch with an injected defect",
}
"""Classes that are the only heir of a base in another file, and really are a kind of it."""


SPEAKING = ("app", "cli", "functions", "identity", "kinds", "medical", "mesh", "node", "replica")
"""Packages whose errors people read."""
BETWEEN_PEERS = tuple(
    f"replica/{each}" for each in ("attachments", "reconciliation", "transfer", "membership/mesh_")
)


@of_every_module
def test_errors_carry_their_sentence_and_values(path: Path) -> None:
    """An error takes ``say("lot {0}", lot)``: an f-string loses the template that is translated."""
    if package_of(path) not in SPEAKING or name_of(path).startswith(BETWEEN_PEERS):
        return
    raised = {node.exc for node in nodes(tree_of(path), ast.Raise)}
    for call in nodes(tree_of(path), ast.Call):
        name = called(call)
        said = slice(1)
        if getattr(call.func, "attr", "") == "of":
            name, said = getattr(call.func.value, "id", ""), slice(2)
        is_error = hasattr(errors, name) or (call in raised and not hasattr(builtins, name))
        if name[:1].isupper() and is_error:
            for each in (*call.args[said], *(one.value for one in call.keywords)):
                either = (each.body, each.orelse) if isinstance(each, ast.IfExp) else (each,)
                assert ast.JoinedStr not in map(type, either), f"line {each.lineno}: an f-string"


# --- order ----------------------------------------------------------------------------------

ORDERLESS = frozenset({"all", "any", "frozenset", "len", "max", "min", "set", "sorted", "sum"})
"""Calls whose result does not depend on the order of what they are given."""


def is_set(node: ast.expr, known: frozenset[str]) -> bool:
    """Whether an expression is a set, as far as its own text and the module's hints tell."""
    match node:
        case ast.Set() | ast.SetComp():
            return True
        case ast.Call(func=ast.Name(id="set" | "frozenset")):
            return True
        case ast.Call(func=ast.Attribute(value=value, attr=attr)):
            joins = ("union", "intersection", "difference", "symmetric_difference")
            return attr in joins or (attr == "copy" and is_set(value, known))
        case ast.BinOp(op=ast.BitOr() | ast.BitAnd() | ast.Sub(), left=left, right=right):
            return is_set(left, known) or is_set(right, known)
        case ast.Name() | ast.Attribute():
            return bool(known) and ast.unparse(node) in known
    return False


def says_set(hint: ast.expr | None) -> bool:
    """Whether an annotation is ``set[...]`` or ``frozenset[...]``."""
    return isinstance(hint, ast.Subscript) and name_in(hint.value) in ("set", "frozenset")


def set_names(tree: ast.AST) -> frozenset[str]:
    """Names and attributes that are annotated or first assigned as sets."""
    found = set()
    for node in nodes(tree, ast.AnnAssign, ast.arg, ast.Assign):
        if isinstance(node, ast.AnnAssign) and says_set(node.annotation):
            found.add(ast.unparse(node.target))
        elif isinstance(node, ast.arg) and says_set(node.annotation):
            found.add(node.arg)
        elif isinstance(node, ast.Assign) and is_set(node.value, frozenset()):
            found.update(ast.unparse(target) for target in node.targets)
    return frozenset(found)


def called(call: ast.Call) -> str:
    """The function's name, if it is called by a plain one."""
    return call.func.id if isinstance(call.func, ast.Name) else ""


@of_every_module
def test_cores_never_iterate_sets(path: Path) -> None:
    """Sets of bytes iterate in an order that the hash seed decides; a core's trace must not."""
    in_core = layer_of(path) in ("node", "services") and not IMPURE.intersection(imports(path))
    if layer_of(path) not in PURE and not in_core:
        return
    tree = tree_of(path)
    free = {
        id(node.args[0])
        for node in nodes(tree, ast.Call)
        if called(node) in ORDERLESS and node.args
    }
    for scope in [tree, *functions(path)]:
        known = set_names(scope)
        for node in nodes(scope, ast.For, ast.ListComp, ast.DictComp, ast.GeneratorExp, ast.Call):
            loops: list[ast.expr] = []
            if isinstance(node, ast.For):
                loops = [node.iter]
            elif isinstance(node, ast.ListComp | ast.DictComp | ast.GeneratorExp):
                loops = [] if id(node) in free else [part.iter for part in node.generators]
            elif isinstance(node, ast.Call) and called(node) in ("list", "tuple"):
                loops = list(node.args[:1])
            for loop in loops:
                assert not is_set(loop, known), f"{name_of(path)}:{loop.lineno} iterates a set"


# --- shape ----------------------------------------------------------------------------------


@of_every_module
def test_a_module_says_what_it_is(path: Path) -> None:
    assert ast.get_docstring(tree_of(path))


def test_a_function_has_few_branches() -> None:
    """A new function has at most 12, and an older one gains none beyond that."""
    found: dict[str, int] = {}
    for path in modules():
        found |= branches.over_the_cap(path, tree_of(path))
    allowed = branches.allowances()
    assert not {name: count for name, count in found.items() if count > allowed.get(name, 0)}
    assert found == allowed, "some have fewer now: run `python tests/harness/branches.py`"


def test_every_kind_of_branch_is_counted() -> None:
    source = """
async def one_of_each(a, b, c):
    if a and b or c: pass
    elif a: pass
    for each in a: pass
    async for each in a: pass
    while a: pass
    try: pass
    except OSError: pass
    match a:
        case 1: pass
    return [(lambda: b if a else c) for each in a if each]
"""
    assert branches.branches_of(ast.parse(source)) == 12


def public_interface() -> set[tuple[str, str]]:
    """Module and name of what the four public packages export, and of every service."""
    packages = map(importlib.import_module, PUBLIC)
    found = [getattr(package, name) for package in packages for name in package.__all__]
    found += [each.load() for each in all_functions()]
    named = (each for each in found if inspect.isclass(each) or inspect.isfunction(each))
    return {(each.__module__, each.__name__) for each in named}


def _is_overload(node: Any) -> bool:
    names = {ast.unparse(decorator) for decorator in getattr(node, "decorator_list", ())}
    return bool(names & {"overload", "typing.overload"}) or any(
        name.endswith(".setter") for name in names
    )


def _is_signature(node: ast.AST) -> bool:
    """A Protocol's one-line member, ``def height(self) -> int: ...``: its name says it."""
    body = getattr(node, "body", [])
    return len(body) == 1 and ast.unparse(body[0]) == "..."


def test_the_public_interface_is_documented() -> None:
    """Its docstrings are the reference and the help. Elsewhere a docstring is optional."""
    public, silent = public_interface(), []
    for path in modules():
        module = module_of(path).removesuffix(".__init__")
        for top in tree_of(path).body:
            if (module, getattr(top, "name", "")) not in public:
                continue
            members = top.body if isinstance(top, ast.ClassDef) else ()
            silent += [
                f"{name_of(path)}: {each.name}"
                for each in (top, *members)
                if isinstance(each, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef)
                if not (each.name.startswith("_") or _is_overload(each) or _is_signature(each))
                if not ast.get_docstring(each)
            ]
    assert len(public) > 100
    assert not silent


@of_every_module
def test_only_the_command_line_prints(path: Path) -> None:
    """A library has no standard output."""
    if package_of(path) in PRINTS:
        return
    for call in nodes(tree_of(path), ast.Call):
        assert called(call) not in ("print", "breakpoint")


NAMES_REFUSED = ("utils", "util", "common", "manager", "data", "helpers", "misc")


@of_every_module
def test_names_come_from_the_ward_and_the_papers(path: Path) -> None:
    """No module is named for having no idea."""
    assert path.stem not in NAMES_REFUSED
    assert not any(part in NAMES_REFUSED for part in path.relative_to(PACKAGE).parts)


# --- what travels ---------------------------------------------------------------------------


def wire_types(base: type[Any] = Wire) -> Iterator[type[Any]]:
    for kind in base.__subclasses__():
        yield kind
        yield from wire_types(kind)


@pytest.fixture(scope="module")
def loaded() -> None:
    """Every module of the package is imported."""
    for path in modules():
        if path.name == "__main__.py":
            continue
        parts = path.relative_to(ROOT).with_suffix("").parts
        importlib.import_module(".".join(parts).removesuffix(".__init__"))


@pytest.mark.usefixtures("loaded")
def test_what_travels_has_one_spelling() -> None:
    """Every Wire struct is frozen, an array, and refuses a field too many."""
    own = [kind for kind in wire_types() if kind.__module__.startswith("p2pmed.")]
    assert len(own) > 50
    for kind in own:
        config = kind.__struct_config__
        good = config.frozen and config.array_like and config.forbid_unknown_fields
        assert good, f"{kind.__module__}.{kind.__name__}"


@pytest.mark.usefixtures("loaded")
def test_every_struct_is_a_wire_struct() -> None:
    """Nothing crosses a border in another shape; settings are no border."""
    others = {
        kind.__module__
        for kind in wire_types(msgspec.Struct)
        if kind.__module__.startswith("p2pmed.")
        and not issubclass(kind, Wire | Value | MutableStruct)
    }
    assert others == set(NOT_WIRE)


@pytest.mark.usefixtures("loaded")
def test_tags_of_one_border_differ() -> None:
    """Two messages that may come over one channel never share a tag."""
    from typing import get_args

    from p2pmed.replica.network.messages import NodeMessage

    tags = [kind.__struct_config__.tag for kind in get_args(NodeMessage)]
    assert None not in tags
    assert len(set(tags)) == len(tags)


# --- the tree -------------------------------------------------------------------------------


def tracked() -> list[Path]:
    """Every text file that git knows, or that it would take in."""
    try:
        found = subprocess.run(
            ["git", "ls-files", "--cached", "--others", "--exclude-standard"],
            cwd=ROOT,
            capture_output=True,
            text=True,
            check=True,
        ).stdout.splitlines()
    except OSError, subprocess.CalledProcessError:
        pytest.skip("not a git checkout")
    paths = [ROOT / name for name in found]
    return [path for path in paths if path.is_file() and path.suffix not in (".png", ".bin")]


UNFINISHED = ("TO" + "DO", "FIX" + "ME", "XX" + "X:")


def test_nothing_is_left_for_later() -> None:
    """What is not built is said in the documentation, not promised in a comment."""
    for path in tracked():
        if path.suffix != ".py":
            continue
        text = path.read_text(encoding="utf-8")
        for word in UNFINISHED:
            assert word not in text, f"{path.relative_to(ROOT)} mentions {word}"


# --- nothing waits by polling ---------------------------------------------------------------

SLEEPING_LOOPS = {
    "another process, a database or a file announces nothing": """
        cli/county:_watch cli/doctor_county:_is_unnamed cli/update:_change county/local_server:start
        county/store:_upload county/store:watch county/trial:set_up county/trial:until_served
        county/feeder:run county/seat:keep_tokens county/seat:keep_views
        medical/exchange/intake/service:_watch medical/exchange/resources/background:keep_index
        app/staff/tokens:ended app/updates/trial:run_trial system/autostart:_supervise
        system/files:when_free
    """,
    "nor does the system, of interfaces, drives, sockets or its own sleep": """
        aio/finder:_watch aio/pairing_sockets:_multicast aio/probe:_answers node/sessions:_watch
        node/home/drive_watch:keep system/sockets:_next app/web/lan:follow
        app/web/idle_connections:watch
    """,
    "a county answers only when it is asked": """
        medical/care/prescriptions/abroad:verdict_abroad
        medical/care/prescriptions/service:_until_free node/county_questions:keep
    """,
    "it watches what no core of this node holds: a pairing, or a second node": """
        app/provisioning/laptops/service:_hang_up app/provisioning/laptops/service:_watch
        node/joining/adoption:_live medical/exchange/province/upkeep:keep_adopted
    """,
    "it waits for a pause in the changes, or makes one": """
        functions/upkeep:_lull app/drives/exchange:_answered node/machines/county_rows:_send_rows
        medical/exchange/epcis_server/subscriptions:_notify
        medical/exchange/fhir_server/subscriptions:_follow
        medical/runtime/views/log_follower:commit_much
    """,
    "it repeats what failed": """
        medical/exchange/fhir_server/subscriptions:_call node/lifecycle/node_run:_outlasting
        county/store_keeping:_repeat
    """,
    "a job by the clock, for which nobody waits": """
        medical/care/messages/service:keep medical/care/prescriptions/service:keep
        medical/care/referrals/early_answers:keep_answers_ahead
        medical/exchange/province/service:keep medical/patient/linking/service:keep
        medical/public_health/feedback/service:keep medical/public_health/outbreaks/service:keep
        medical/public_health/reactions/upkeep:keep medical/runtime/arrivals:keep
        medical/runtime/views/service:keep medical/supply/medicines/upkeep:keep
        app/staff/endings:_watch node/admin/meshes:_announce_signed
        app/health/reports:keep_reporting
        node/home/retention:keep_pruning node/machines/binding:_renew
    """,
}
"""Loops that sleep, by reason. Whatever waits for a node's core uses ``aio/changes.py``."""


def sleeps(node: ast.AST) -> bool:
    """Whether there is a sleep below ``node``, other than a pause before a failed try's repeat."""
    if isinstance(node, ast.ExceptHandler):
        return False
    if isinstance(node, ast.Call) and name_in(node.func) in ("sleep", "next_tick", "sleep_about"):
        return ast.unparse(node.args[0]) not in ("0", "AGAIN_S", "RESTART_S")
    return any(map(sleeps, ast.iter_child_nodes(node)))


def test_nothing_waits_by_polling() -> None:
    found = {
        f"{name_of(path).removesuffix('.py')}:{function.name}"
        for path in modules()
        if not name_of(path).startswith(("bench/", "testing/", "cli/demo/"))
        and any(f"{each}(" in text_of(path) for each in ("sleep", "next_tick", "sleep_about"))
        for function in functions(path)
        for loop in nodes(function, ast.While, ast.For, ast.AsyncFor)
        if sleeps(loop)
    }
    assert found == {name for names in SLEEPING_LOOPS.values() for name in names.split()}, sorted(
        found
    )
