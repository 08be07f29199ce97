"""Docstrings as Markdown."""

from __future__ import annotations

import re
import textwrap


def description(docstring: str) -> str:
    """An operation's docstring, with its one-line help joined to the next paragraph."""
    first, _, rest = markdown(docstring).partition("\n\n")
    gap = "\n\n" if rest.startswith(("```", "- ", "* ")) else " "
    return f"{first}{gap}{rest}".strip()


def markdown(docstring: str) -> str:
    """Paragraphs on one line each; indented blocks and tables as code."""
    parts = []
    for block in re.split(r"\n{2,}", docstring.strip("\n")):
        if block.startswith((" ", "==")):
            code = textwrap.dedent(block)
            if parts and parts[-1].endswith("\n```"):
                parts[-1] = f"{parts[-1].removesuffix('```')}\n{code}\n```"
            else:
                parts.append(f"```text\n{code}\n```")
        elif block != "::":
            joined = re.sub(r"\n(?![-*] )\s*", " ", block)
            parts.append(inline(re.sub("::$", ":", joined)))
    return "\n\n".join(filter(None, parts))


def inline(text: str) -> str:
    """One line, with code in single backticks and nothing that Markdown would take for a tag."""
    pieces = text.replace("``", "`").split("`")
    pieces[::2] = [piece.replace("<", "&lt;") for piece in pieces[::2]]
    return "`".join(pieces)


def cell(text: str) -> str:
    """Text for a cell of a table."""
    return inline(" ".join(text.split())).replace("|", "\\|")
