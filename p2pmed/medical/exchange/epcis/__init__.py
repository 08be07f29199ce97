"""Supply events of GS1's EPCIS 2.0, in and out.

``schema.py`` says what a document may hold, ``documents.py`` reads and writes them, ``from_xml.py``
and ``to_xml.py`` those in XML; ``dialects.py`` respells what makers write.
``event_hash.py`` names an event; ``terms.py`` and ``query_language.py`` find
it. ``rules.py`` keeps it in the ledger, ``acts.py`` moves the packs that it is about, and
``history.py`` tells what the ledger knows of packs as events. The service is in ``node/epcis``;
other programs ask over HTTP (``medical/exchange/epcis_server``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from p2pmed.exports import lazy_exports
from p2pmed.functions.function import GOODS_DEVICE_ROLES, Function
from p2pmed.functions.hooks import Switch

if TYPE_CHECKING:  # what other functions may import
    from p2pmed.medical.exchange.epcis.contexts import GS1_CONTEXT
    from p2pmed.medical.exchange.epcis.documents import (
        Document,
        TooLarge,
        as_json,
        as_links,
        events_of,
        from_json,
        query_document,
        read_document,
    )
    from p2pmed.medical.exchange.epcis.members import JSON_LD_CONTEXT, EpcisFieldError
    from p2pmed.medical.exchange.epcis.query_language import (
        Condition,
        Query,
        QueryFault,
        read_query,
    )
    from p2pmed.medical.exchange.epcis.service import EVENTS_MAX, FILE_BYTES_MAX, Doubled
    from p2pmed.medical.exchange.epcis.subscription_request import Wanted, read_subscription
    from p2pmed.medical.exchange.epcis.tally import Tally
    from p2pmed.medical.exchange.epcis.terms import normalised_value
    from p2pmed.medical.exchange.epcis.times import epcis_time_text
    from p2pmed.medical.exchange.epcis.to_xml import xml_document

__all__ = [
    "EVENTS_MAX",
    "FILE_BYTES_MAX",
    "FUNCTION",
    "GS1_CONTEXT",
    "JSON_LD_CONTEXT",
    "Condition",
    "Document",
    "Doubled",
    "EpcisFieldError",
    "Query",
    "QueryFault",
    "Tally",
    "TooLarge",
    "Wanted",
    "as_json",
    "as_links",
    "epcis_time_text",
    "events_of",
    "from_json",
    "normalised_value",
    "query_document",
    "read_document",
    "read_query",
    "read_subscription",
    "xml_document",
]
if not TYPE_CHECKING:
    __getattr__ = lazy_exports(globals())

FUNCTION: Final = Function(
    name="epcis",
    help="exchange stock movements with other systems (GS1 EPCIS)",
    service="p2pmed.medical.exchange.epcis.service:Epcis",
    attribute="epcis",
    public=True,
    places=GOODS_DEVICE_ROLES,
    context="records",
    kinds=("p2pmed.medical.exchange.epcis.rules",),
    switch=Switch(used="epcis_event"),
)
