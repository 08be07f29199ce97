"""What msgspec says of a wrong field, in words for the person who typed it.

Rule: the field comes first, then what is wrong or would be right; never what stood there.
"""

from __future__ import annotations

import re
from typing import Any, Final

import msgspec

from p2pmed.sentences import error_text, say

_REASON = "not a code: small letters, digits and hyphens, such as typing-error"
PATTERNS: Final = {
    r"\A[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20}\Z": "not 1 to 20 letters, digits and signs as "
    "printed on a pack",
    r"\A[A-Za-z0-9][A-Za-z0-9_.:-]{0,63}\Z": "use only letters and digits, without spaces",
    r"\A[a-z][a-z0-9-]{1,31}\Z": _REASON,
    r"\A[A-Z]{3}\Z": "not a currency, such as CNY",
    r"\A[0-9]{14}\Z": "not 14 digits",
    r"\A[A-Z]{2,16}\Z": "not a purpose in capital letters, such as TREAT",
    r"\A[0-9]{1,7}-[0-9]\Z": "not a LOINC code, such as 4548-4",
    r"\A[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{0,20}\Z": "not up to 20 letters, digits and signs as "
    "printed on a pack",
    r"\A[^\x00-\x1f]*\Z": "not a single line of text",
    r"\A[0-9]{13}\Z": "not 13 digits",
    r"\A([0-9]{14})?\Z": "not 14 digits",
    r"\A(00[0-9]{18}|01[0-9]{14}21[!\"%&'()*+,\-./0-9:;<=>?A-Z_a-z]{1,20})\Z": "not the code of a "
    "box or a pack",
    r"\A[a-z0-9-]{0,32}\Z": _REASON,
    r"\A[a-z-]{0,32}\Z": _REASON,
    r"^[a-z0-9][a-z0-9._-]{0,63}\Z": _REASON,
    r"^[a-z0-9][a-z0-9._-]{0,119}\Z": _REASON,
    r"^([0-9]{1,9}(\.[0-9]{1,9})?-[0-9]{1,9}(\.[0-9]{1,9})?)?\Z": "not a range, such as 3.5-5.1",
    r"^[^=]{1,32}(=[0-9]{1,9}(\.[0-9]{1,9})?)?\Z": "not a unit, or a unit with its factor",
    r"\A[0-9a-f]{32}\Z": "not 32 hexadecimal digits",
}
"""Words for what a text must look like."""
SAID: Final = (
    (r"Expected `(?:str|bytes|array)` of length >= 1", "empty"),
    (r"Expected `str` of length >= (\d+)", r"shorter than \1 characters"),
    (r"Expected `str` of length <= (\d+)", r"longer than \1 characters"),
    (r"Expected `array` of length <= (\d+)", r"more than \1 of them"),
    (r"Expected `int` >= (-?\d+)", r"less than \1"),
    (r"Expected `int` <= (-?\d+)", r"more than \1"),
)
"""What msgspec says of a length or a number, and our words for it."""
_REGEX: Final = re.compile(r"Expected `str` matching regex .*", re.DOTALL)


def in_words(fault: str, kind: type[msgspec.Struct]) -> str:
    """A complaint of msgspec about a ``kind``, as ``field: what is wrong``; others as they are."""
    said, _, path = fault.removeprefix(f"{kind.__name__}: ").partition(" - at ")
    for pattern, words in SAID:
        if found_number := re.fullmatch(pattern, said):
            said = say(words.replace(r"\1", "{0}"), *found_number.groups())
    if _REGEX.fullmatch(said):
        found = [words for pattern, words in PATTERNS.items() if repr(pattern) in said]
        said = found[0] if found else said
    if "Expected `" in said:
        said = said.replace("Expected `", "expected `")
    return say("{0}: {1}", _field(path, kind), error_text(said)) if path else said


def _field(path: str, kind: Any) -> str:
    """The name of what msgspec calls ``$[3]`` or ``$.mesh.size``."""
    names = [field.name for field in msgspec.structs.fields(kind)]

    def name(match: re.Match[str]) -> str:
        index = int(match.group(1))
        return names[index] if index < len(names) else match.group(0)

    return re.sub(r"^\$\[(\d+)\]", name, path.strip("`")).removeprefix("$.")
