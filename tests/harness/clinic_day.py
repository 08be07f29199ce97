"""A clinic's day on its pages and routes; prints what happened as JSON, without any wording.

``python clinic_day.py FOLDER pseudo`` first replaces the English of every sentence, error, hint,
template, label and button by a pseudo-translation that has no capital and no English word.
"""

from __future__ import annotations

import asyncio
import json
import re
import sys
from pathlib import Path
from string import ascii_letters
from typing import Any

import aiohttp

LETTERS = str.maketrans(ascii_letters, "áƀçđéƒǵĥíĵķĺɱñóþǫŕšţúṽŵẋýž" * 2)
KEPT = re.compile(r"(\{\d\}|%\(\w+\)s|<[^>]*>|&\w+;)")
"""What a translator leaves: blanks and markup."""
WORDS = "seven quiet river stones"


def pseudo(english: str) -> str:
    parts = KEPT.split(str(english))
    return "".join(each if at % 2 else each.translate(LETTERS) for at, each in enumerate(parts))


def translate_everything() -> None:
    """Before the rest of p2pmed is imported, so that sentences in constants change too."""
    from p2pmed import errors, sentences

    make, raised = sentences.Sentence.__new__, errors.P2pmedError.__init__

    def worded(text: str) -> str:
        return text if isinstance(text, sentences.Sentence) else pseudo(text)

    def sentence(kind: Any, english: str, values: Any = ()) -> Any:
        return make(kind, worded(english) if kind is sentences.Sentence else english, values)

    def error(self: Any, message: str, *, hint: str = "", **more: Any) -> None:
        raised(self, worded(message), hint=worded(hint), **more)

    sentences.Sentence.__new__ = sentence
    errors.P2pmedError.__init__ = error

    from p2pmed.app.web.pages.languages import Language
    from p2pmed.functions import function
    from p2pmed.values import replace

    declared = function._declared

    def relabelled(*given: Any) -> Any:
        act = declared(*given)
        fields = (
            replace(e, says=replace(e.says, label=pseudo(e.says.label))) for e in act.parameters
        )
        return replace(act, does=pseudo(act.does), help=pseudo(act.help), parameters=tuple(fields))

    function._declared = relabelled
    Language.gettext = lambda _, english: pseudo(english)
    Language.pgettext = lambda _, context, english: pseudo(english)
    Language.ngettext = lambda _, one, many, count: pseudo(one if count == 1 else many)


def skeleton(page: str) -> list[str]:
    """Boxes, forms and fields of a page, with what marks them as a warning or as wrong."""
    tags = re.findall(r"<(div|p|form|input|button|select|textarea|li|tr)\b([^>]*)>", page)
    marks = re.compile(r'\b(?:class|role|name|aria-invalid)="[^"]*"|\bchecked\b')
    return [" ".join((tag, *marks.findall(rest))) for tag, rest in tags]


def hidden(page: str, name: str) -> str:
    return re.findall(rf'name="{name}" value="([^"]*)"', page)[0]


async def day(node: Any, client: aiohttp.ClientSession, origin: str) -> dict[str, Any]:
    seen: dict[str, Any] = {}

    async def page(step: str, path: str, **form: str) -> tuple[str, str]:
        method, headers = "POST" if form else "GET", {"Origin": origin}
        async with client.request(method, path, data=form or None, headers=headers) as answer:
            text, at = await answer.text(), answer.url.path
        seen[step] = [answer.status, re.sub(r"[a-z]{40,}", "_", at), skeleton(text)]
        return at, text

    async def route(operation: str, **values: Any) -> Any:
        async with client.post(f"/v1/{operation}", json=values, headers=token) as answer:
            told = await answer.json()
        names = ("verdict",) if answer.ok else ("class", "code", "field")
        seen[f"{operation} {len(seen)}"] = [answer.status, *map(told.get, names)]
        return told

    await page("sign in", "/signin", person="keeper", words=WORDS, to="/find")
    token = {"Authorization": f"Bearer {node.tokens.create('day', may=('*',)).secret}"}
    await page("starter set", "/starter", act="adopt")

    wang = {"name": "Wang Mei", "sex": "female"}
    await page("no such day", "/register", **wang, year="1995", month="2", day="31")
    await page("born ahead", "/register", **wang, year="2995")
    at, _ = await page("register", "/register", **wang, years="30")
    [patient] = node.patients.known()
    await page("wrong birth", f"{at}/who", **wang, born="soon")
    await page("wrong death", f"{at}/who", **wang, born="1995", died="soon")
    await page("no name", f"{at}/who", name="", sex="female", born="1995")
    await page("allergy", f"{at}/allergy", to="penicillin", reaction="rash")
    await page("arrive", f"{at}/arrive", reason="Cough", sign="Bleeds heavily", pregnant="1")
    await page("today", "/today")
    await page("doubted visit", f"{at}/visit", pulse="700", upper="190", lower="120")
    await page("visit", f"{at}/visit", pulse="70", diagnosis="Common cold")

    order = {"dose": "1", "times": "2", "days": "3"}
    await page("allergic", f"{at}/prescribe", medicine="Amoxicillin 250 mg", act="save", **order)
    await page("check", f"{at}/give", medicine="Amoxicillin 250 mg", act="check", **order)
    issued = await route(
        "prescription.issue", patient=patient.hex(), medicine="Paracetamol 500 mg",
        dose="1", times=2, days=3, because="a refill",
    )  # fmt: skip
    await page("counter", "/dispense", code=issued["code"])
    await page("dispense", "/dispense", code=issued["code"], act="give", empty="on")
    await page("dispense again", "/dispense", code=issued["code"], act="give", empty="on")
    _, record = await page("record", at)

    await page("item", "/supplies", act="name", name="Gloves")
    old = {"item": "gloves", "quantity": "9", "lot": "L0"}
    await page("expired", "/supplies", act="receive", expiry="2020-01", **old)
    await page("unfit", "/supplies", act="move", to="ward 2", **old)
    await page("gone", "/supplies", act="move", to="ward 2", happened="1", **old)
    await page("warm", "/cold", act="read", sensor="fridge", now="25")
    _, text = await page("device", "/equipment", act="register", name="Oxygen", type="other")
    await page("broken", "/equipment", act="fault", number=hidden(text, "number"), note="no flow")
    await page("shelf", "/supplies")
    await page("erase?", "/acts/erase.patient", patient=patient.hex())

    await route("chart.show", patient="Nobody Atall")
    await route("chart.show")
    await route("stock.receive", item="gloves", quantity="many")
    await route("stock.item", code="x", name="x" * 41)
    await route("patient.correct", patient=patient.hex())
    chart = await route("chart.show", patient=patient.hex())
    seen["chart"] = [len(each) for each in chart.values() if isinstance(each, list)]
    seen["pregnant"] = [(await node.visits.before(patient)).pregnant]
    written = (
        entry for log_key in node.desk.logs for entry in node.desk.logs.entries(log_key.key, 0, 999)
    )
    seen["written"] = sorted(e.kind for e in written if not e.kind.startswith("audit."))
    return {"seen": seen, "is_english": "Allerg" in record.partition("<main")[2]}


async def main(folder: Path) -> None:
    from p2pmed.app.web.server import serve_http
    from p2pmed.node.home.setup import create_network, init_home, self_enrol
    from p2pmed.node.node import open_node

    home, authority = folder / "home", folder / "authority"
    create_network(authority, "Shan", WORDS, cheap=True)
    init_home(home, name="Mu", roles=["clinic"], place="shan/mu", passphrase=WORDS, cheap=True)
    self_enrol(authority, WORDS, home, WORDS)
    jar = aiohttp.CookieJar(unsafe=True)
    async with (
        open_node(home, passphrase=WORDS, network=False) as node,
        serve_http(node, 0) as port,
    ):
        origin = f"http://127.0.0.1:{port}"
        async with aiohttp.ClientSession(origin, cookie_jar=jar) as client:
            sys.stdout.write(json.dumps(await day(node, client, origin)))


if __name__ == "__main__":
    if sys.argv[2] == "pseudo":
        translate_everything()
    asyncio.run(main(Path(sys.argv[1])))
