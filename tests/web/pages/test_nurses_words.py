"""No page for clinic staff says *node* or *ledger*, or shows a transaction's type.

Any error or finding may end on a page, so every text of the source counts, unless its module is
listed here. ``test_every_button`` and ``test_no_english`` look at the rendered pages too.
"""

from __future__ import annotations

import inspect
import re
from pathlib import Path

import pytest
from technical_words import WORDS, technical_in, technical_on
from window import PASSPHRASE

import p2pmed
from p2pmed.app.drives import formatters as stick_words
from p2pmed.app.web import catalogues
from p2pmed.app.web.pages.commands import COMMAND, linked
from p2pmed.app.web.pages.field_labels import called, offered
from p2pmed.app.web.pages.languages import Language
from p2pmed.app.web.pages.staff_wording import FOR_STAFF
from p2pmed.app.web.pages.task_search import SETTINGS
from p2pmed.errors import Conflict
from p2pmed.functions.roles import StaffRole
from p2pmed.kinds.registry import Registry
from p2pmed.medical import kinds
from p2pmed.medical.record.leaver_titles import TITLES
from p2pmed.node.admin import merges, mesh_formatters
from p2pmed.node.functions import functions, not_offered
from p2pmed.replica.maintenance.findings import Facts, judge
from p2pmed.sentences import say

PACKAGE = Path(p2pmed.__file__).parent
ELSEWHERE = {
    "commands": """
        bench/ cli/ testing/ discovery/ system/advice.py app/verify/
        app/provisioning/laptops/service.py app/admin/stopped_status.py
        app/provisioning/system_service.py medical/runtime/proofs/ storage/schema.py
        app/admin/control_client.py node/control/control_server.py node/control/program_mark.py
        app/web/passphrase_wait.py""",
    "programs": """
        node/joining/ node/machines/ node/topics/ node/hosting/services.py
        node/lifecycle/connection.py node/lifecycle/news.py node/node.py node/operations.py
        functions/receipts.py functions/answers.py functions/arguments.py mesh/ app/web/event_ids.py
        app/web/openapi.py medical/exchange/epcis_server/ medical/exchange/fhir_server/
        medical/fhir/rest/capability.py medical/patient/registration/record_follower.py
        medical/patient/registration/feed/ kinds/class_names.py""",
    "other computers, and the log": """
        aio/links.py consensus/ ledger/ quorum/ replica/transfer/chains.py
        node/lifecycle/shell.py replica/maintenance/scrubber.py
        replica/maintenance/state_import.py""",
    "the county's technicians": "county/",
    "the settings": """
        medical/pages/settings.py app/staff/service.py app/staff/tokens.py app/updates/
        app/admin/node_commands.py node/admin/known_roots.py node/admin/earlier/lost_rules.py
        node/admin/merges.py node/admin/mesh_formatters.py node/admin/meshes.py
        app/health/metrics.py app/admin/peer_formatters.py app/admin/peer_commands.py
        app/admin/disk_space.py app/admin/roots.py app/updates/node_steps.py
        app/admin/formatters.py replica/maintenance/pruner.py replica/membership/
        replica/lost_work/deleted_calls.py
        replica/ordering/ app/verify/proofs/ app/drives/ replica/membership/mesh_founding.py""",
}
"""Modules by whom their sentences are for."""
REPEATED = (
    *(mesh_formatters.waits_reported, mesh_formatters._waiting_types, mesh_formatters._waits),
    *(stick_words.imported, stick_words._refusal_text),
    *(merges.find_mesh, merges.must_be_admitted, merges.must_not_have_admitted),
    merges.must_see_if_mutual,
)
"""Of those modules, what *Today*, the couriers' page and that of a merge repeat."""
STRING = r"""(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*')"""
TOKEN = re.compile(rf'""".*?"""|#[^\n]*|({STRING}(?:\s+f?(?!""){STRING})*)', re.DOTALL)
"""Docstrings and comments are passed over; adjacent strings are one."""
NO_SENTENCE = re.compile(r"\b(?:SELECT|INSERT|CREATE|UPDATE|DELETE)\b|%[sdr]")
"""SQL, and what is logged."""


def texts_in(source):
    """The strings of Python source that have several words, without an f-string's values."""
    for strings in filter(None, TOKEN.findall(source)):
        text = "".join(each[1:-1] for each in re.findall(STRING, strings))
        if " " in text and not NO_SENTENCE.search(text):
            yield re.sub(r"\{[a-z_][^}]*\}", "{}", text)


def sources():
    elsewhere = tuple(" ".join(ELSEWHERE.values()).split())
    assert all((PACKAGE / each).exists() for each in elsewhere)
    for path in sorted(PACKAGE.rglob("*.py")):
        if not path.relative_to(PACKAGE).as_posix().startswith(elsewhere):
            yield path.read_text("utf-8")
    yield from map(inspect.getsource, REPEATED)


def declared():
    """What generated forms, refusals and templates say."""
    for function in (each for each in functions() if each.name not in SETTINGS):
        yield function.help
        for act in function.acts():
            yield act.help
            for each in act.parameters:
                yield from (called(act, each), each.says.help)
                yield from (offered(each, choice) for choice in each.choices or ())
    for family in dict.fromkeys(kind.refusals for kind in kinds()):
        yield from (reason.meaning for reason in family)
    for template in sorted(PACKAGE.rglob("templates/*.html")):
        for call in re.findall(
            rf"(?:\b_|gettext)\(((?:{STRING}, )*{STRING})", template.read_text("utf-8")
        ):
            yield from re.findall(STRING, call)


def test_no_sentence_that_can_reach_a_page_is_technical():
    """A command in a sentence becomes a link, which says what its operation does."""
    helps = {act.typed_as: act.help for each in functions() for act in each.acts()}
    of_settings = {each.help for each in functions() if each.name in SETTINGS}
    of_reference = {kind.rules for kind in kinds()}
    said = {text for source in sources() for text in texts_in(source)} | {*declared()}
    assert {*FOR_STAFF} <= said, "nothing says it any longer"
    said = {FOR_STAFF.get(each, each) for each in said - of_settings - of_reference}
    commands = {" ".join(each.split()[:2]) for text in said for each in COMMAND.findall(text)}
    said |= {helps[each] for each in commands if each in helps}
    assert len(said) > 8_000
    assert not sorted(filter(technical_in, said)), "\n".join(sorted(filter(technical_in, said)))


@pytest.mark.parametrize("code", sorted(WORDS.keys() - {"en"}))
def test_no_translation_is_more_technical_than_its_english(code):
    text = (catalogues.LOCALE / code / "LC_MESSAGES" / "p2pmed.po").read_text("utf-8")
    words = re.compile(WORDS[code])
    wrong = [
        entry["msgid", 0]
        for _, entry in catalogues._entries(text)
        if words.search(" ".join(entry.values())) and not technical_in(entry["msgid", 0])
    ]
    assert not wrong, "\n".join(wrong)


def test_planted_sentences_are_found():
    source = '''
        """A node's docstring."""  # the "ledger's comment"
        raise Invalid("this pack is not " f"in the ledger of {node}", hint="call node.drugs.ship")
        say("the county refused drug.dispense"), say("swollen lymph nodes")
    '''
    assert [bool(technical_in(each)) for each in texts_in(source)] == [True, False, True, False]
    for said in ("本节点", "este nodo", "ce nœud", "هذه العقدة", "الدفتر المشترك", "The Ledger."):
        assert technical_on("/today", f"<p>{said}</p>")
        assert technical_on("/today", f'<input placeholder="{said}">')
    assert not technical_on("/today", '<a href="/acts/drug.dispense" class="node">Give</a>')
    assert not technical_on("/acts/mesh.show", "<p>ledger</p>")


@pytest.mark.parametrize("code", sorted(WORDS))
def test_programs_and_pages_get_each_their_own_words(code):
    """An error, a finding and a type; the reason of a halt is for the settings."""
    language, titled = Language(code), Registry(kinds()).titled
    [halted] = judge(Facts(now_ms=0, halted="drug.ship gives another result on this node"))
    older = Conflict(say("not written: {0}", titled("drug.dispense")))
    for text in (not_offered("refer").with_hint, halted.says, older.sentence, titled("bed.take")):
        assert technical_in(text) or text == "bed.take"
        assert not technical_in(language.told(text))
        assert "bed.take" not in language.told(text)
    assert (language.told(titled("drug.dispense")) == "hand-over of a pack") == (code == "en")


@pytest.mark.parametrize("command", ["peers", "discrepancies"])
async def test_a_nurse_who_follows_a_daily_notice_reads_no_technical_form(clinic, command):
    await clinic.node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    await clinic.post("/signin", person="Ma Aye", words=PASSPHRASE, to="/find")
    [link] = re.findall('href="(.*?)"', linked(f"see `p2pmed {command}`", str))
    page = await clinic.get(link)
    assert (link, technical_on(link, page)) == ("/mesh", [])


def test_a_title_belongs_to_one_type():
    """A type that is made from another by ``replace`` would inherit its title."""
    titled = {(kind.name, kind.title) for kind in kinds() if kind.title}
    titled -= {*TITLES.items()}  # these name several steps of one matter alike, on purpose
    assert len(titled) == len(dict(titled)) == len({title for _, title in titled}) > 70


async def test_only_an_administrators_search_finds_the_forms_of_the_settings(clinic):
    assert "/acts/general.status" in (await clinic.post("/acts", look="status"))[2]
    await clinic.node.service("staff").add("Ma Aye", words=PASSPHRASE, roles=(StaffRole.NURSE,))
    await clinic.post("/signin", person="Ma Aye", words=PASSPHRASE, to="/find")
    for look in ("status", "node", "ledger", "show"):
        _, path, page = await clinic.post("/acts", look=look)
        assert not technical_on(path, page)


async def test_an_operations_entries_are_listed_by_their_titles(clinic):
    """Its answer keeps the type for programs."""
    await clinic.node.found_mesh()
    _, at, _ = await clinic.post("/register", name="Wang Mei", same="none")
    await clinic.post(f"{at}/operate", what="Appendectomy")
    [operation] = (await clinic.node.surgery.overview()).operations
    _, path, page = await clinic.post("/acts/surgery.show", surgery=operation.surgery.hex())
    assert ("plan of an operation" in page, technical_on(path, page)) == (True, [])
    headers = {"Authorization": f"Bearer {clinic.node.tokens.create('lab', may=('*',)).secret}"}
    asked = {"surgery": operation.surgery.hex()}
    async with clinic.client.post("/v1/surgery.show", json=asked, headers=headers) as answer:
        assert [each["kind"] for each in (await answer.json())["entries"]] == ["surgery.plan"]
