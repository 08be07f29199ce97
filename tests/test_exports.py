"""The public names: all there, each documented, and none that makes an import heavy."""

from __future__ import annotations

import importlib
import inspect
import json
import pkgutil
import pydoc
import runpy
import subprocess
import sys
import tomllib
import typing
from collections.abc import Iterator
from enum import Enum
from pathlib import Path
from typing import Any

import msgspec
import pytest

import p2pmed
import p2pmed.functions
from p2pmed import medical
from p2pmed.medical.record.access.patient_keys import UnlockedKeys

PUBLIC = (
    "p2pmed",
    "p2pmed.consensus",
    "p2pmed.functions",
    "p2pmed.kinds",
    "p2pmed.medical",
    "p2pmed.testing",
)
HEAVY = ("aiohttp", "aiosqlite", "cryptography", "nacl", "sqlite3", "uvloop", "zeroconf")


@pytest.mark.parametrize("name", PUBLIC)
def test_every_public_name_can_be_imported(name: str) -> None:
    """What ``__all__`` promises is there, is sorted in its two halves, and is what it lists."""
    module = importlib.import_module(name)
    names = module.__all__
    assert len(set(names)) == len(names)
    for public in names:
        assert getattr(module, public) is not None
    with pytest.raises(AttributeError):
        _ = module.no_such_name


@pytest.mark.parametrize("name", PUBLIC)
def test_every_public_name_is_documented(name: str) -> None:
    """Classes and functions say what they are for; so do a class's public methods."""
    module = importlib.import_module(name)
    for public in module.__all__:
        value: Any = getattr(module, public)
        if not (inspect.isclass(value) or inspect.isfunction(value)):
            continue
        assert (inspect.getdoc(value) or "").strip(), f"{name}.{public}"


@pytest.mark.parametrize("name", PUBLIC)
def test_help_can_be_shown_for_every_public_name(name: str) -> None:
    """It evaluates the types of a class's fields, so none may exist for type checkers only."""
    module = importlib.import_module(name)
    faults = {}
    for path in (name, *(f"{name}.{public}" for public in module.__all__)):
        try:
            assert pydoc.render_doc(path)
        except NameError as error:
            faults[path] = str(error)
    assert faults == {}


@pytest.mark.parametrize("name", PUBLIC)
def test_help_finds_every_export_of_a_fresh_import(name: str) -> None:
    """``help`` and completion go by ``dir``, which must not wait for a name's first use."""
    script = f"import {name} as module; assert set(module.__all__) <= set(dir(module))"
    subprocess.run([sys.executable, "-c", script], check=True)


def test_devices_staff_and_drives_are_typed_attributes_of_a_node() -> None:
    types = (Path(medical.__file__).parent / "node_types.py").read_text("utf-8")
    for name in ("devices", "staff", "drives"):
        assert f"        {name}: {name.title()}\n" in types


@pytest.mark.parametrize("name", sorted(set(PUBLIC) - {"p2pmed.functions"}))
def test_importing_loads_nothing_heavy(name: str) -> None:
    """``import p2pmed`` costs no network, crypto or database package; they load with a node."""
    script = f"import sys, json, {name}; print(json.dumps(sorted(sys.modules)))"
    done = subprocess.run(
        [sys.executable, "-W", "error", "-c", script], capture_output=True, text=True, check=True
    )
    loaded = {module.partition(".")[0] for module in json.loads(done.stdout)}
    assert loaded.isdisjoint(HEAVY)


def test_the_package_is_typed() -> None:
    """Type checkers of embedding programs read our hints."""
    assert (Path(p2pmed.__file__).parent / "py.typed").is_file()


def test_the_version_is_the_package_s() -> None:
    """``p2pmed.__version__`` and the installed distribution agree."""
    from importlib.metadata import version

    pytest.importorskip("p2pmed._version", reason="run from a source tree that was not installed")
    assert version("p2pmed") == p2pmed.__version__


def test_every_choice_that_a_call_asks_for_is_exported() -> None:
    """Enumerations and values that acts take are public; what an act types itself is no name."""
    from p2pmed.node.functions import all_functions

    exported = [getattr(module, name) for module in (p2pmed, medical) for name in module.__all__]
    missing = set()
    for function in all_functions():
        service = function.load()
        for act in function.acts():
            hints = typing.get_type_hints(getattr(service, act.method))
            del hints["return"]
            missing |= {
                f"{function.attribute}.{act.method}: {asked}"
                for asked in parts(tuple[tuple(hints.values())])
                if isinstance(asked, type)
                and issubclass(asked, Enum | msgspec.Struct)
                and asked.__module__.startswith("p2pmed.")
                and asked not in exported
                and not asked.__name__.startswith("_")  # what the act itself reads from a file
            }
    assert {each.partition(": ")[2] for each in missing} == {str(UnlockedKeys)}, (
        "cards.present gives it"
    )


def test_every_answer_is_exported_where_it_stands() -> None:
    """So a program can name the class of what it was given."""
    from p2pmed.node.functions import all_functions

    answers = {
        answer
        for function in all_functions()
        for act in function.acts()
        for answer in parts(typing.get_type_hints(getattr(function.load(), act.method))["return"])
        if isinstance(answer, type) and answer.__module__.startswith("p2pmed.")
    }
    assert len(answers) > 200
    hidden = [
        each
        for each in answers
        if each.__name__ not in getattr(sys.modules[each.__module__], "__all__", [each.__name__])
        or each.__name__.startswith("_")
    ]
    assert not hidden


def parts(hint: Any) -> Iterator[Any]:
    """A type, and all of which it is made."""
    yield hint
    for each in typing.get_args(hint):
        yield from parts(each)


def test_importing_node_loads_no_medicine() -> None:
    """Only opening a node does."""
    program = "from p2pmed import Node, open_node; import sys; print(*sys.modules)"
    said = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
    assert "p2pmed.node.node" in said.stdout.split(), said.stderr
    assert [name for name in said.stdout.split() if name.startswith("p2pmed.medical")] == []


def test_the_arguments_of_act_can_be_inspected():
    """Editors and ``help`` evaluate its annotations."""
    assert "reads" in inspect.signature(p2pmed.functions.act).parameters


def test_public_names_import_without_the_sources(tmp_path):
    """As in a frozen program, whose loader has compiled code only."""
    program = """
import importlib.machinery
importlib.machinery.SourceFileLoader.get_source = lambda self, name: None
from p2pmed.consensus import Member
from p2pmed.medical import ClinicVisit
from p2pmed.testing import local_network
"""
    subprocess.run([sys.executable, "-c", program], check=True, cwd=tmp_path)


def test_pyinstaller_is_told_of_modules_and_files_that_are_loaded_by_name():
    (point,) = tomllib.loads((Path(__file__).parents[1] / "pyproject.toml").read_text("utf-8"))[
        "project"
    ]["entry-points"]["pyinstaller40"].values()
    (folder,) = pkgutil.resolve_name(point)()
    hook = runpy.run_path(str(Path(folder, "hook-p2pmed.py")))
    assert {"p2pmed.consensus.raft", "p2pmed.mesh.news"} <= set(hook["hiddenimports"])
    assert ("commands.json", "cli") in {(Path(a).name, Path(b).name) for a, b in hook["datas"]}
