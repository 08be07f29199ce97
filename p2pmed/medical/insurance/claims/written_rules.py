"""Rules of a contract as people write them down: ``quantity ≤ 10``, not arrays.

Rule of this file: signs and the rule's own names only, so that it reads alike in every language.
"""

from __future__ import annotations

from typing import Final

from p2pmed.kinds.expressions import Tree

BETWEEN: Final = {
    "and": "∧",
    "or": "∨",
    "==": "=",
    "<": "<",
    "<=": "≤",
    "+": "+",
    "-": "−",
    "*": "×",
    "//": "÷",
}


def encoded_rule(rule: Tree) -> str:
    """One rule; an operation that this table lacks is spelled as a call."""
    if isinstance(rule, bool):
        return str(rule).lower()
    if isinstance(rule, str):
        return f"“{rule}”"
    if not isinstance(rule, (list, tuple)):
        return str(rule)
    name, *operands = rule
    if name == "var":
        return str(operands[0])
    if name == "let":
        return f"({operands[0]} := {encoded_rule(operands[1])}; {encoded_rule(operands[2])})"
    if name == "sum":
        return f"∑({operands[1]} ∈ {encoded_rule(operands[0])}: {encoded_rule(operands[2])})"
    parts = [_inner(each) if name in BETWEEN else encoded_rule(each) for each in operands]
    match name:
        case "not":
            return f"¬({parts[0]})"
        case "in":
            return f"{parts[0]} ∈ {{{', '.join(parts[1:])}}}"
        case "if":
            return f"({parts[0]} ? {parts[1]} : {parts[2]})"
        case "at":
            return f"{parts[0]}[{parts[1]}]"
    if name in BETWEEN:
        return f" {BETWEEN[name]} ".join(parts)
    return f"{name}({', '.join(parts)})"


def _inner(rule: Tree) -> str:
    """An operand of a sign, in brackets where it has a sign of its own."""
    text = encoded_rule(rule)
    return f"({text})" if isinstance(rule, (list, tuple)) and rule[0] in BETWEEN else text
