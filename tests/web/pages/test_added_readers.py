"""An application's page or operation decrypts no more than the signed-in person's role allows."""

import pytest
from aiohttp import web
from served_pages import pages_of

from p2pmed.errors import Denied
from p2pmed.functions import Function, Value, act
from p2pmed.functions.roles import ALL_STAFF, EVERY_ROLE
from p2pmed.medical.ports import Records
from p2pmed.testing import local_network

WORDS = "seven plain words open this page"
TOLD = ("Khin", "Asthma", "HIV infection", "Go on with")


class Lines(Value):
    """Entries, as text."""

    text: str


async def everything(node):
    [patient] = node.patients.known()
    found = [(each.resource or b"").decode() for each in await node.timelines.of(patient)]
    found += [each.name for each in (await node.charts.read(patient)).problems.items]
    for sent in node.referrals.all():
        try:
            found.append((await node.referrals._letter(sent.id)).text)
        except Denied:
            found.append("refused")
    return " ".join(found)


class Rounds:
    """A ward round."""

    def __init__(self, records: Records) -> None:
        self._records = records

    @act(reads_to="show")
    async def unnamed(self) -> Lines:
        """The entries of all patients."""
        return Lines(await everything(self._records))

    @act(ALL_STAFF, reads_to="show")
    async def named(self) -> Lines:
        """The same, for every role."""
        return Lines(await everything(self._records))


def add_pages(site):
    async def page(request):
        return web.Response(text=await everything(site.node))

    async def with_built_in(request):
        day = await site.node.visits.today()
        return site.show(request, "sorry.html", title=type(day).__name__)

    site.add("/unnamed", page)
    site.add("/named", page, readers=ALL_STAFF)
    site.add("/day", with_built_in, readers="visits.today")


ROUNDS = Function(
    name="rounds",
    help="a ward round",
    service=f"{__name__}:Rounds",
    attribute="rounds",
    context="records",
    needs=("charts", "patients", "referrals", "timelines"),
    pages=(f"{__name__}:add_pages",),
)


@pytest.mark.promise("privacy.md", "Within the clinic, only staff roles")
@pytest.mark.promise("threats.md", "an added page or operation")
async def test_a_storekeeper_reads_by_neither_what_a_nurse_does():
    async with local_network() as network:
        node = await network.open(network.home("clinic", place="shan/mu"), functions=[ROUNDS])
        await network.open(network.home("hospital", place="shan/town"))
        await network.found_mesh()
        made = await node.registration.receive(family="Khin", birth_date="1985", gender="female")
        for illness in ("Asthma", "HIV infection"):
            await node.visits.record(made.patient, diagnoses=[illness])
        await node.referrals.send(made.patient, "shan/town", reason="HIV", text="Go on with")
        await node.service("staff").add("Daw Hla", words=WORDS, roles=EVERY_ROLE)
        for role in ("nurse", "storekeeper"):
            await node.service("staff").add(role, words=f"{WORDS} {role}", roles=[role])

        for role, unnamed, named in (("nurse", TOLD, TOLD), ("storekeeper", TOLD[:1], TOLD[:2])):
            async with pages_of(node, f"{WORDS} {role}", person=role) as site:
                for name, shown in (("unnamed", unnamed), ("named", named)):
                    _, _, answer = await site.post(f"/acts/rounds.{name}", press="")
                    for text in (answer, *([await site.get("/named")] if name == "named" else ())):
                        assert tuple(each for each in TOLD if each in text) == shown, (role, name)
                async with site.client.get("/unnamed") as page:
                    assert "does not say who may open it" in await page.text()
                await site.get("/day")  # a built-in operation still serves its own roles
