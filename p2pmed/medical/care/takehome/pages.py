"""``/p/HANDLE/takehome``: makes the sealed file, and hands it to a phone.

The phone fetches it without TLS, so it meets no certificate: the file is sealed already, its
address is random, and its code never crosses that connection.
"""

from __future__ import annotations

import re

from aiohttp import web

from p2pmed.app.web.pages.languages import LANGUAGES
from p2pmed.medical.countries import country_of
from p2pmed.medical.pages.offers import Offers, secure_square_for, square_for
from p2pmed.medical.pages.record_translation import ClinicLanguage
from p2pmed.medical.pages.site_types import Site
from p2pmed.medical.patient.summaries import LEFT_OUT
from p2pmed.sentences import Sentence, in_words


def add_takehome(site: Site) -> None:
    """The page and its form."""
    offers, node = site.shared(Offers), site.node

    async def asked(request: web.Request) -> web.StreamResponse:
        return site.show(request, "takehome.html", person=await site.person(request), made=None)

    async def sealed(request: web.Request) -> web.StreamResponse:
        form, patient = await request.post(), site.handles.patient(request.match_info["handle"])
        language = ClinicLanguage(
            str(form.get("tongue", "")) if form.get("tongue") in LANGUAGES else "en",
            country=country_of(node.desk).code,
        )

        def translate(line: str) -> str:
            said = in_words(line, language) if isinstance(line, Sentence) else line
            return re.sub("[\u2066-\u2069]", "", said)

        made = await node.takehome.seal(patient, with_closed="closed" in form, translate=translate)
        at = offers.offer(made.document, "record.pdf", patient=patient)
        return site.show(
            request,
            "takehome.html",
            person=await site.person(request),
            made=made,
            left_out=LEFT_OUT,
            at=at,
            square=square_for(site, at),
            secure=secure_square_for(site, at),
        )

    site.add("/p/{handle}/takehome", asked, changes=sealed, of="takehome", does="takehome.seal")
