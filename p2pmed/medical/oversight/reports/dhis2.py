"""Signed reports as data value sets of DHIS2, and their way to its server.

After the DHIS2 developer guide (Web API: Data, Data validation, System info) and the OpenAPI
documents of versions 2.41 to 2.43. No real server has been tried.
"""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import TYPE_CHECKING, Any, Final, TypeAlias
from urllib.parse import urlsplit

import msgspec

from p2pmed.aio.certificates import certificate_fault, client_context
from p2pmed.aio.threads import in_thread, in_thread_if_large
from p2pmed.discovery.web_addresses import proxy_for
from p2pmed.errors import INPUT_ERRORS, ConfigError, Denied, Invalid, P2pmedError
from p2pmed.functions.calendars import Calendar
from p2pmed.functions.importing.cells import invalid_cell_error
from p2pmed.functions.sheet_tables import Sheet
from p2pmed.medical.oversight.reports.answers import Delivery
from p2pmed.medical.oversight.reports.periods import Period
from p2pmed.medical.oversight.reports.tally import Cells
from p2pmed.sentences import say
from p2pmed.values import Value
from p2pmed.wire.text import printable

if TYPE_CHECKING:
    from aiohttp import ClientSession

Json: TypeAlias = dict[str, Any]
WAIT_S: Final = 120
ANSWER_BYTES_MAX: Final = 8 * 2**20
CALENDARS: Final = {
    "iso8601": Calendar.GREGORIAN,
    "gregorian": Calendar.GREGORIAN,
    "thai": Calendar.BUDDHIST,
    "ethiopian": Calendar.ETHIOPIAN,
    "nepali": Calendar.NEPALI,
    "persian": Calendar.PERSIAN,
}
_UID: Final = re.compile(r"[A-Za-z][A-Za-z0-9]{10}")
_VALUES: Final = "dataValueSets"
_MARKS: Final = "completeDataSetRegistrations"
_CHECKS: Final = ("Periods", "AttributeOptionCombos", "OrganisationUnits")
_STRICT: Final = {
    _VALUES: {
        f"strict{each}": "true" for each in (*_CHECKS, "DataElements", "CategoryOptionCombos")
    },
    _MARKS: {f"strict{each}": "true" for each in _CHECKS},
}
"""Up to 2.42, DHIS2 checks only on request that these belong to the data set."""
_WITHOUT_ZERO: Final = "valueType:in:[INTEGER_POSITIVE,INTEGER_NEGATIVE]"
"""DHIS2 checks a value's type before it passes over zeros (``DataValueSetImportValidator``)."""

IDS: Final = Sheet(
    vocabulary="ids",
    columns=("name", "id", "combo"),
    needed=("name", "id"),
    example="name,id,combo\ndata set,pBOMPrpg1QX,\nplace:shan/mu,DiszpKrYNg8,\n"
    "measles,f7n9E0hX8qk,\nmalaria:0-<5y:f,Ix2HsbDMLea,Prlt0C1RF0s\n",
    check=lambda desk, text: read_ids(text),
)


class Ids(Value, kw_only=True):
    """A ministry's ids."""

    data_set: str
    attribute: str
    """The data set's attribute option combo, if it has one."""
    places: Mapping[str, str]
    cells: Mapping[str, tuple[str, str]]
    """Data element and category option combo. Cells that share both are added."""


def read_ids(text: str) -> Ids:
    """Raises ``Invalid`` that names the line."""
    found: dict[str, tuple[str, str]] = {}
    for row in IDS.find(text).rows:
        if row["name"] in found:
            raise invalid_cell_error(row.where, "name", row["name"])
        for column in ("id", "combo") if row["combo"] else ("id",):
            if not _UID.fullmatch(row[column]):
                raise invalid_cell_error(row.where, column, row[column])
        found[row["name"]] = row["id"], row["combo"]
    if "data set" not in found:
        raise Invalid.of("ids", "a line must be named {0}", "'data set'")
    data_set, attribute = found.pop("data set")
    places = {e[6:]: found.pop(e)[0] for e in tuple(found) if e.startswith("place:")}
    if len(set(places.values())) < len(places):
        raise Invalid.of("ids", "two places have one id, and would overwrite each other")
    return Ids(data_set=data_set, attribute=attribute, places=places, cells=found)


def value_set(ids: Ids, period: str, place: str, cells: Cells) -> tuple[Json, list[str]]:
    """What is sent for a place, and sentences about numbers that are not in it."""
    values: dict[tuple[str, str], int] = {}
    unknown = [name for name in ids.cells if cells.get(name) is None]
    missing = {ids.cells[each] for each in unknown}
    for name, key in ids.cells.items():
        if key not in missing:
            values[key] = values.get(key, 0) + (cells[name] or 0)
    split = {name.partition(":")[0] for name in cells if ":" in name}
    left = [
        name
        for name, value in cells.items()
        if value and name not in split and ids.cells.keys().isdisjoint((name, name.split(":")[0]))
    ]
    whole = {"dataSet": ids.data_set, "period": period, "orgUnit": ids.places[place]}
    whole |= {"attributeOptionCombo": ids.attribute} if ids.attribute else {}
    listed = [
        {"dataElement": element, **({"categoryOptionCombo": combo} if combo else {})}
        | {"value": str(value)}
        for (element, combo), value in values.items()
    ]
    notes = [say("not sent, for want of an id: {0}", ", ".join(left))] if left else []
    notes += [say("not sent, for want of a number: {0}", ", ".join(unknown))] if unknown else []
    return {**whole, "dataValues": listed}, notes


@asynccontextmanager
async def server_at(
    address: str, token: str, *, proxy: str = "", ca_certificate: str = ""
) -> AsyncIterator[Server]:
    """Raises ``Invalid`` unless the token would travel by HTTPS, or stay on this machine.

    ``proxy`` and ``ca_certificate`` are the node's settings.
    """
    from aiohttp import ClientSession, ClientTimeout, TCPConnector

    from p2pmed.aio.tunnel import login_headers

    try:
        url = urlsplit(address)
    except ValueError:
        url = urlsplit("")
    is_local = url.scheme == "http" and url.hostname in ("127.0.0.1", "::1", "localhost")
    if not (is_local or url.scheme == "https") or url.username or url.query or url.fragment:
        raise Invalid.of("server", "write its address as https://dhis.example.org")
    if not re.fullmatch(r"[!-~]+", token):
        raise _refused()
    way = proxy_for(address, proxy)
    login = await in_thread(login_headers, urlsplit(way).hostname or "") if way else None
    connector = TCPConnector(ssl=await in_thread(client_context, ca_certificate))
    async with ClientSession(connector=connector, timeout=ClientTimeout(total=WAIT_S)) as session:
        yield Server(session, address.rstrip("/").removesuffix("/api"), token, way, login)


def _refused() -> Denied:
    return Denied(say("DHIS2 does not take this token: it may have expired"))


def _proxy_error(status: int) -> ConfigError:
    if status == 407:
        return ConfigError(
            "the proxy wants a login", hint="put it into ~/.netrc of the account that runs p2pmed"
        )
    text = say("the proxy did not connect: {0}", status or "no answer")
    return ConfigError(text, hint="check the setting `proxy`")


def _connection_error(error: Exception) -> P2pmedError:
    if fault := certificate_fault(error):
        return ConfigError(
            say("DHIS2: {0}", fault),
            hint="check its address and this computer's date; if it has an authority of its own, "
            "put that certificate into the setting `ca_certificate`",
        )
    return _unusable(type(error).__name__)


class Server:
    """One DHIS2 instance."""

    def __init__(
        self,
        session: ClientSession,
        address: str,
        token: str,
        proxy: str | None,
        proxy_login: dict[str, str] | None,
    ) -> None:
        self._session, self._address = session, address
        # Not the session's headers: aiohttp would send those to the proxy too.
        self._headers = {"Authorization": f"ApiToken {token}", "Accept": "application/json"}
        self._proxy, self._proxy_login = proxy, proxy_login

    async def _call_server(self, path: str, body: Json | None = None, **query: str) -> Json:
        from aiohttp import ClientError, ClientHttpProxyError, ClientProxyConnectionError

        method, url, raw = "POST" if body else "GET", f"{self._address}/api/{path}", bytearray()
        try:
            async with self._session.request(
                method,
                url,
                json=body,
                params=query,
                headers=self._headers,
                proxy=self._proxy,
                proxy_headers=self._proxy_login,
                allow_redirects=False,
            ) as answer:
                async for chunk in answer.content.iter_any():
                    raw += chunk
                    if len(raw) > ANSWER_BYTES_MAX:
                        break
            if answer.status == 401:
                raise _refused()
            if answer.status == 403:
                why = await in_thread_if_large(len(raw), _message, raw) or "HTTP 403"
                raise Denied(
                    say("DHIS2 does not allow this: {0}", why),
                    hint="ask its administrator for the right to enter this data set",
                )
            if answer.status in ((200, 409) if body else (200,)):
                return await in_thread_if_large(len(raw), read_answer, raw)
            fault = (
                f"HTTP {answer.status} {await in_thread_if_large(len(raw), _message, raw)}".strip()
            )
        except (ClientHttpProxyError, ClientProxyConnectionError) as error:
            raise _proxy_error(getattr(error, "status", 0)) from None
        except (ClientError, TimeoutError) as error:
            raise _connection_error(error) from None
        raise _unusable(fault)

    async def must_count_as(self, period: Period) -> None:
        """Raises ``ConfigError`` if the period's name means other days to the server."""
        theirs = str((await self._call_server("system/info")).get("calendar"))
        ours = Calendar.GREGORIAN if period.is_week else period.calendar
        if CALENDARS.get(theirs) is not ours:
            raise Invalid(
                say("DHIS2 counts by the calendar {0}, and this report by {1}", theirs, ours.value),
                hint="publish the definition with `--calendar`",
            )

    async def _import(self, path: str, body: Json, **query: str) -> list[str]:
        """Its conflicts. *Ignored* counts unchanged values too, so it says nothing."""
        return await in_thread(
            conflicts_in, await self._call_server(path, body, **_STRICT[path], **query)
        )

    async def _differing(self, values: Json) -> list[tuple[Json, str]]:
        """The values that the server holds otherwise, and what it holds. It may keep no zeros."""
        requested = {name: value for name, value in values.items() if name != "dataValues"}
        return await in_thread(differing_in, await self._call_server(_VALUES, **requested), values)

    async def _without_refused_zeros(self, values: Json) -> Json:
        """``values`` without the zeros of elements whose type has no zero."""
        query = {"fields": "id", "filter": _WITHOUT_ZERO, "paging": "false"}
        found = _objects(await self._call_server("dataElements", None, **query), "dataElements")
        strict = {str(each.get("id")) for each in found}
        kept = (
            e for e in values["dataValues"] if e["value"] != "0" or e["dataElement"] not in strict
        )
        return values | {"dataValues": list(kept)}

    async def deliver(self, place: str, values: Json, *, dry_run: bool, whole: bool) -> Delivery:
        """A dry run; then the values, read back; last, if all agree and are ``whole``, the mark."""
        sent, notes = values, await self._import(_VALUES, values, dryRun="true")
        if notes and any(each["value"] == "0" for each in values["dataValues"]):
            sent = await self._without_refused_zeros(values)
            notes = notes if sent == values else await self._import(_VALUES, sent, dryRun="true")
        if notes or dry_run:
            return Delivery(place=place, state="refused" if notes else "ready", notes=tuple(notes))
        notes = await self._import(_VALUES, sent)
        differing = await self._differing(values)
        if stale := [value | {"value": held} for value, held in differing if value["value"] == "0"]:
            gone = values | {"dataValues": stale}
            notes += await self._import(_VALUES, gone, importStrategy="DELETE")
            differing = await self._differing(values)
        for value, held in differing:
            name = ".".join(each for key, each in value.items() if key != "value")
            notes.append(say("{0}: sent {1}, and DHIS2 holds {2}", name, value["value"], held))
        if notes or not whole:
            return Delivery(place=place, state="differs" if notes else "stored", notes=tuple(notes))
        mark: Json = {
            e: values[e] for e in ("dataSet", "period", "attributeOptionCombo") if e in values
        }
        mark |= {"organisationUnit": values["orgUnit"], "completed": True}
        notes = await self._import(_MARKS, {_MARKS: [mark]})
        state = "complete" if not notes or await self._is_marked(values) else "stored"
        return Delivery(place=place, state=state, notes=tuple(notes))

    async def _is_marked(self, values: Json) -> bool:
        """An empty compulsory field is a conflict, and stops the mark only if the form says so."""
        requested = {name: values[name] for name in ("dataSet", "period", "orgUnit")}
        combo = values.get("attributeOptionCombo")
        with suppress(*INPUT_ERRORS, Denied):
            return any(
                each.get("completed") is True and combo in (None, each.get("attributeOptionCombo"))
                for each in _objects(await self._call_server(_MARKS, **requested), _MARKS)
            )
        return False


def _message(raw: bytearray) -> str:
    """Why the server refused, if it says so."""
    try:
        return _line(str(read_answer(raw).get("message") or ""))
    except INPUT_ERRORS:
        return ""


def _line(text: str) -> str:
    return printable(" ".join(text.split()))[:300]


def _unusable(fault: str) -> ConfigError:
    return ConfigError(
        say("DHIS2 gave no usable answer: {0}", fault),
        hint="check the address and send again: nothing is counted twice",
    )


def read_answer(raw: bytes | bytearray) -> Json:
    """A server's answer. Raises ``ConfigError``."""
    try:
        return msgspec.json.decode(raw, type=Json)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise _unusable(type(error).__name__) from None


def conflicts_in(answer: Json) -> list[str]:
    """What the answer to an import says against it."""
    summary = inner if isinstance(inner := answer.get("response"), dict) else answer
    conflicts = [
        ": ".join(str(each[part]) for part in ("object", "value") if each.get(part)) or "ERROR"
        for each in _objects(summary, "conflicts")
    ]
    if not conflicts and summary.get("status") not in ("SUCCESS", "OK"):
        conflicts = [str(answer.get("message") or summary.get("description") or "ERROR")]
    return [*map(_line, conflicts)]


def differing_in(answer: Json, values: Json) -> list[tuple[Json, str]]:
    """Those of ``values`` that an answer has otherwise, and what it has."""
    held: dict[tuple[str, str | None], list[str]] = {}
    for each in _objects(answer, "dataValues"):
        for combo in (None, str(each.get("categoryOptionCombo"))):
            held.setdefault((str(each.get("dataElement")), combo), []).append(
                str(each.get("value"))
            )
    found = []
    for value in values["dataValues"]:
        same = held.get((value["dataElement"], value.get("categoryOptionCombo")), ())
        if (theirs := ", ".join(same) or "0") != value["value"]:
            found.append((value, theirs))
    return found


def _objects(whole: Json, name: str) -> list[Json]:
    found = whole.get(name)
    return [each for each in found if isinstance(each, dict)] if isinstance(found, list) else []
