"""Files a finding as closed as the stored records from which it derives (``fhir/derived.py``)."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final

from p2pmed.medical.fhir.categories import FINDINGS
from p2pmed.medical.fhir.derived import as_closed_as_sources
from p2pmed.medical.record.access.refiled import kept_in
from p2pmed.medical.record.records import record_row

if TYPE_CHECKING:
    from p2pmed.medical.fhir.category import Category
    from p2pmed.medical.fhir.resources import Resource
    from p2pmed.medical.ports import Records

_STORED: Final = re.compile(rb"/([0-9a-f]{64})\b")


async def with_sources(
    node: Records,
    resources: Sequence[Resource],
    beside: Callable[[str, int], int | str] = lambda reference, _: reference,
) -> list[Resource]:
    """``resources`` in the categories of their closed sources.

    ``beside`` gives the place of a source that is written with them, as ``Links.find`` does.
    """
    findings = [each.raw for each in resources if each.type in FINDINGS]
    names = dict.fromkeys(name for raw in findings for name in _STORED.findall(raw))
    stored: dict[bytes, Category | None] = {}
    async for name in node.desk.paced(names, 50):
        if record_row(node.state(), record := bytes.fromhex(name.decode())):
            stored[name] = kept_in(node, record)

    def find(reference: str, at: int) -> int | Category | None:
        if isinstance(place := beside(reference, at), int):
            return place
        name = _STORED.search(reference.encode(errors="replace"))
        return stored.get(name[1]) if name else None

    return await node.desk.by_size(sum(map(len, findings)), as_closed_as_sources, resources, find)
