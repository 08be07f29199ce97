"""Which functions can be reached from some others, judged by the names that they mention."""

import ast
from collections import defaultdict


def functions_of(tree, prefix=""):
    """A module's functions and methods by their dotted names. Inner ones belong to the outer."""
    for node in tree.body:
        if isinstance(node, ast.ClassDef):
            yield from functions_of(node, f"{prefix}{node.name}.")
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield prefix + node.name, node


def outside_functions(tree):
    """The statements of a module and its classes that run when it is imported."""
    for node in tree.body:
        if isinstance(node, ast.ClassDef):
            yield from outside_functions(node)
        elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield node


def mentioned(nodes):
    inner = (each for node in nodes for each in ast.walk(node))
    return {getattr(each, "id", None) or getattr(each, "attr", None) for each in inner} - {None}


def reached(functions, names):
    """Those of ``functions`` that have one of these names, or that one of those can call."""
    waiting = defaultdict(list)
    for each in functions:
        waiting[each.name].append(each)
    found, names = set(), {*names, *(name for name in waiting if name.startswith("__"))}
    while names:
        named = waiting.pop(names.pop(), ())
        found.update(named)
        names |= mentioned(named)
    return found
