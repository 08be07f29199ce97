"""Long answers, page by page: what a page leaves out is kept for the requester.

Rule: the first page settles what is found, so that what comes meanwhile moves nothing. A token for
the next page says nothing, serves its own program only, and ends after a while.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

from p2pmed.medical.exchange.epcis import QueryFault, epcis_time_text
from p2pmed.medical.exchange.epcis_server.answers import EpcisError, EpcisRequest
from p2pmed.values import Value

if TYPE_CHECKING:
    from p2pmed.node.desk import NodeDesk

PER_PAGE: Final = 30
PER_PAGE_MAX: Final = 1_000
TOKENS_MAX: Final = 64
LASTS_MS: Final = 600_000


class _Rest(Value):
    reader: str
    path: tuple[str, ...]
    items: Sequence[Any]
    until_ms: int


class Page(Value):
    """Some of what was found, and the headers that lead to the rest."""

    items: Sequence[Any]
    headers: dict[str, str]
    onwards: Sequence[Any]
    """Its items and all after them."""
    size: int


class Pages:
    """For one node."""

    def __init__(self, desk: NodeDesk) -> None:
        self._desk = desk
        self._rests: OrderedDict[str, _Rest] = OrderedDict()

    def going_on(self, call: EpcisRequest) -> Page | None:
        """The page that a token asks for; ``None`` if none is named."""
        token = call.values.get("nextPageToken")
        if token is None:
            return None
        rest = self._rests.get(str(token))
        now = self._desk.clock.wall_ms()
        if (
            rest is None
            or rest.until_ms < now
            or (rest.reader, rest.path) != (call.reader, call.path)
        ):
            # The standard has no name for it; a client must not take it for the last page.
            raise EpcisError(
                403,
                "nextPageToken: not yours, or no longer valid",
                hint="ask for the first page again",
            )
        return self._page(call, rest.items)

    def first(self, call: EpcisRequest, items: Sequence[Any], size: int = PER_PAGE) -> Page:
        """The first page, of ``size`` unless the client says otherwise."""
        return self._page(call, items, size)

    def cut(self, call: EpcisRequest, page: Page, count: int) -> Page:
        """``page`` with its first ``count`` items only; the next begins with the others."""
        return page if count == len(page.items) else self._cut(call, page.onwards, page.size, count)

    def forget(self, call: EpcisRequest, token: str) -> None:
        """End a token. Raises ``EpcisError`` if it is not theirs."""
        rest = self._rests.get(token)
        if rest is not None and rest.reader == call.reader:
            del self._rests[token]

    def _page(self, call: EpcisRequest, items: Sequence[Any], size: int = PER_PAGE) -> Page:
        try:
            size = int(call.values.get("perPage", size))
        except TypeError, ValueError:
            raise QueryFault.of("perPage", "not a whole number") from None
        size = min(max(1, size), PER_PAGE_MAX)
        return self._cut(call, items, size, size)

    def _cut(self, call: EpcisRequest, items: Sequence[Any], size: int, count: int) -> Page:
        if len(items) <= count:
            return Page(items, {}, items, size)
        token = self._desk.entropy.token(16).hex()
        until = self._desk.clock.wall_ms() + LASTS_MS
        self._rests[token] = _Rest(call.reader, call.path, items[count:], until)
        if len(self._rests) > TOKENS_MAX:
            self._rests.popitem(last=False)
        query = urlencode({"perPage": size, "nextPageToken": token})
        here = str(call.request.url.with_query(None))
        headers = {
            "Link": f'<{here}?{query}>; rel="next"',
            "GS1-Next-Page-Token-Expires": epcis_time_text(until),
        }
        return Page(items[:count], headers, items, size)
