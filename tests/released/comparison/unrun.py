"""Reports the lines of ``p2pmed/medical`` that changed since a release, and no case has run."""

import ast
import re
from collections import Counter, defaultdict
from difflib import SequenceMatcher

from tests.released.comparison import names
from tests.released.comparison.probes import is_probed

PAGE = re.compile(r"(pages|/words)\.py$|/pages/|_server/")
NOT_FOUND = {"NotFound", "not_found"}


def sources(root):
    """By file, the medical code under ``root``, without its pages and its commands' texts."""
    files = {e.relative_to(root).as_posix(): e for e in (root / "p2pmed/medical").rglob("*.py")}
    return {
        name: e.read_text("utf-8") for name, e in sorted(files.items()) if not PAGE.search(name)
    }


def _changed_lines(old, new):
    """The numbers of the new and changed lines, and of those that follow deleted ones."""
    edits = SequenceMatcher(None, old.splitlines(), new.splitlines()).get_opcodes()
    spans = ((start, max(end, start + 1)) for kind, _, _, start, end in edits if kind != "equal")
    return {line + 1 for span in spans for line in range(*span)}


def _reachable(old, trees):
    """The functions that a caller of the release can get to: its public ones, and their callees."""
    released = {name for text in old.values() for name, _ in names.functions_of(ast.parse(text))}
    found = [each for tree in trees.values() for each in names.functions_of(tree)]
    found = [(name, each) for name, each in found if name in released or not _is_operation(each)]
    public = [e for name, e in found if name in released and not e.name.startswith("_")]
    declared = [e for tree in trees.values() for e in names.outside_functions(tree)]
    return {*public, *names.reached([e for _, e in found], names.mentioned((*public, *declared)))}


def _is_operation(function):
    return "act" in names.mentioned(function.decorator_list)


def _is_not_found(node):
    """Whether it only makes the error for an unknown id."""
    return isinstance(node, ast.Raise | ast.Assign) and NOT_FOUND & names.mentioned([node])


def _statements(function):
    """Each statement's first line, and the lines that are its own."""
    for node in ast.walk(function):
        if node is not function and is_probed(node) and not _is_not_found(node):
            last = node.body[0].lineno - 1 if hasattr(node, "body") else node.end_lineno
            last = node.subject.end_lineno if isinstance(node, ast.Match) else last
            yield node.lineno, range(node.lineno, max(last, node.lineno) + 1)


def changed_statements(old, new):
    """The file, function and line of each. ``old`` and ``new`` are ``sources``."""
    trees = {file: ast.parse(text) for file, text in new.items()}
    reachable = _reachable(old, trees)
    for file in (each for each in new if old.get(each) != new[each]):
        changed = _changed_lines(old.get(file, ""), new[file])
        for name, function in names.functions_of(trees[file]):
            lines = sorted({at for at, own in _statements(function) if changed.intersection(own)})
            yield from ((file, name, line) for line in lines if function in reachable)


def report(changed, runs):
    """The lines that are in none of ``runs``, and then their number in each folder."""
    ran = {(file, line) for run in runs for file, lines in run.items() for line in lines}
    missed, folders, unrun = defaultdict(list), Counter(), Counter()
    for file, function, line in changed:
        folders[folder := file.rpartition("/")[0]] += 1
        if (file, line) not in ran:
            missed[f"{file} {function}"].append(str(line))
            unrun[folder] += 1
    return [
        *(f"NOT RUN {place}: {' '.join(lines)}" for place, lines in missed.items()),
        *(f"{many:5} of {folders[folder]:5} in {folder}" for folder, many in unrun.most_common()),
        f"{unrun.total()} of {folders.total()} changed statements were not run",
    ]
