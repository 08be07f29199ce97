"""A FHIRPath expression as a small tree.

The grammar is that of the package ``fhirpathpy``. Its own ``parse`` passes over errors (it gives 1
for ``1 2``), so its parser is run strictly here. It takes a third of a second to load, and is
loaded when the first form calculates.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import lru_cache
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.values import Value

LENGTH_MAX: Final = 4_000
"""Characters of an expression. The longest in HL7's examples has about 600."""
_WRAPPERS: Final = frozenset(
    {"EntireExpression", "TermExpression", "InvocationTerm", "LiteralTerm", "ParenthesizedTerm"}
)
_OWN: Final = {"ThisInvocation": "$this", "IndexInvocation": "$index", "TotalInvocation": "$total"}


class Tree(Value):
    """A part of an expression."""

    kind: str
    """``literal``, ``variable``, ``member``, ``function``, ``path``, ``sign`` or ``operator``."""
    name: str = ""
    parts: tuple[Tree, ...] = ()
    value: Any = None
    """Of a literal; ``None`` for ``{}``."""

    def every(self) -> Iterator[Tree]:
        """This part and all within it."""
        waiting = [self]
        while waiting:
            one = waiting.pop()
            yield one
            waiting += one.parts


def parsed(expression: str) -> Tree:
    """The tree of an expression. Raises ``ConfigError`` if it is not FHIRPath."""
    if len(expression) > LENGTH_MAX:
        raise ConfigError(f"longer than {LENGTH_MAX} characters")
    tree = _parsed(expression)
    if tree is None:
        raise ConfigError(f"not FHIRPath: {expression[:200]}")
    return tree


@lru_cache(maxsize=16_384)
def _parsed(expression: str) -> Tree | None:
    from antlr4 import CommonTokenStream, InputStream, ParseTreeWalker, PredictionMode
    from antlr4.error.ErrorStrategy import BailErrorStrategy
    from fhirpathpy.parser import ASTPathListener, FHIRPathLexer, FHIRPathParser, recover

    lexer = FHIRPathLexer(InputStream(expression))
    lexer.recover = recover
    parser, listener = FHIRPathParser(CommonTokenStream(lexer)), ASTPathListener()
    parser._errHandler = BailErrorStrategy()
    parser._interp.predictionMode = PredictionMode.SLL
    lexer.removeErrorListeners()
    parser.removeErrorListeners()
    try:
        ParseTreeWalker().walk(listener, parser.entireExpression().expression())
        return _tree(listener.parentStack[0]["children"][0])
    except Exception:  # neither package has errors of its own
        return None


def _tree(node: Any) -> Tree:
    from fhirpathpy.engine import do_eval

    while node["type"] in _WRAPPERS:
        node = node["children"][0]
    kind, below = node["type"], node.get("children", ())
    if kind.endswith("Literal"):
        return Tree("literal", value=next(iter(do_eval({}, [], node)), None))
    if kind in _OWN:
        return Tree("variable", _OWN[kind])
    match kind:
        case "ExternalConstantTerm":
            named = below[0].get("children")
            name = named[0]["text"] if named else below[0]["terminalNodeText"][-1]
            return Tree("variable", name.strip("`'"))
        case "MemberInvocation":
            return Tree("member", below[0]["text"].strip("`"))
        case "TypeSpecifier":
            return Tree("member", node["text"].rpartition(".")[2].strip("`"))
        case "FunctionInvocation":
            called, *listed = below[0]["children"]
            given = listed[0]["children"] if listed else ()
            return Tree("function", called["text"].strip("`"), tuple(map(_tree, given)))
    parts = tuple(map(_tree, below))
    if kind == "TypeExpression":
        return Tree(
            "path", "", (parts[0], Tree("function", node["terminalNodeText"][0], parts[1:]))
        )
    if kind == "InvocationExpression":
        return Tree("path", "", parts)
    return Tree("sign" if len(parts) == 1 else "operator", node["terminalNodeText"][0], parts)
