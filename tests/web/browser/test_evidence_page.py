"""Proofs and cases as pages that check themselves, in Chromium."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import pytest

from p2pmed.identity.persons import PersonKeys
from tests.medical.oversight.cases.test_sequels import operated

sys.path.extend(str(Path(__file__).parents[2] / each) for each in ("node/proof", "ledger"))

from proof_story import ROOT, Land, full_proof, hash_bytes, public

from p2pmed.errors import DecodeError
from p2pmed.identity.authority import CredentialIssuer
from p2pmed.identity.retired_roots import wrap
from p2pmed.identity.roots import Retirement, SignedRootStatement, with_statement
from p2pmed.medical import Recall
from p2pmed.medical.oversight.cases.file import decode_case, open_sealed_case
from p2pmed.medical.oversight.cases.proof import decode_proof
from p2pmed.medical.runtime import case_file
from p2pmed.medical.runtime.proofs import service as proofs
from p2pmed.medical.runtime.proofs.evidence_page import PAGE_BYTES, as_named
from p2pmed.medical.runtime.proofs.evidence_page.shapes import all_shapes
from p2pmed.medical.runtime.proofs.service import prove
from p2pmed.testing import local_network
from p2pmed.testing.homes import until
from p2pmed.values import replace
from p2pmed.wire import codec
from tests.node.test_by_need import VILLAGE

TESTS = Path(__file__).parents[2]
CASE, PROOF = (json.loads((TESTS / f"vectors/{e}.json").read_text()) for e in ("case", "proof"))
RAW = {
    "proof": bytes.fromhex(PROOF["raw"]),
    "case": open_sealed_case(*map(bytes.fromhex, (CASE["sealed"], CASE["reviewer_secret"]))),
}


async def heading(browser: Any, path: Path, page: bytes) -> str:
    path.write_bytes(page)
    await browser.go(path.as_uri())
    await browser.run(
        "return new Promise(function look(done) {"
        "document.querySelector('h1').textContent.startsWith('Checking') ?"
        "setTimeout(() => look(done), 10) : done()})"
    )
    return str(await browser.text("h1"))


async def hold(browser: Any, files: list[bytes]) -> list[bool]:
    """What the open page's script says to each."""
    script = (
        "return check(Uint8Array.from('{}'.match(/../g), (pair) => parseInt(pair, 16)))"
        ".then(() => true, () => false)"
    )
    return [await browser.run(script.format(each.hex())) for each in files]


def changed(raw: bytes, at: int) -> bytes:
    return raw[:at] + bytes([raw[at] ^ 1]) + raw[at + 1 :]


@pytest.mark.parametrize(("what", "reader"), [("proof", proofs), ("case", case_file)])
async def test_a_page_holds_until_one_letter_is_changed(browser, tmp_path, what, reader):
    """In the evidence or in the script; the command reads the same file."""
    path, raw = tmp_path / "evidence.html", RAW[what]
    page = as_named(path, raw)
    assert "all signatures hold" in await heading(browser, path, page)
    told, shown = reader.check_file(path), await browser.text()
    assert told["network"] in shown.replace(" ", "")
    for entry in told.get("entries") or [told["record"] | {"content": told["content"]}]:
        assert all(entry[each] in shown for each in ("id", "author_name", "author_short"))
        assert (entry["content"] or "") in shown
    await browser.type("label input", "AAAA-AAAA-AAAA-AAAA")
    assert "DIFFERS" in await browser.text("[role=status]")
    assert await browser.run("return performance.getEntriesByType('resource')") == []
    places = range(0, len(raw), len(raw) // 15)
    assert await hold(browser, [changed(raw, at) for at in places]) == [False] * len(places)

    at = page.index(b'id="evidence">') + 2_000
    letter = b"B" if page[at : at + 1] == b"A" else b"A"
    assert "DOES NOT HOLD" in await heading(browser, path, page[:at] + letter + page[at + 1 :])
    assert "Transaction" not in await browser.text()
    lying = page.replace(b"if (!holds) throw", b"if (!holds) threw")
    assert "NOT CHECKED" in await heading(browser, path, lying)


async def test_a_page_refuses_what_was_left_out_or_ended_with_its_root(browser, tmp_path):
    """Each of these files is spelt rightly, and all its signatures hold."""
    path, spares = tmp_path / "evidence.html", (hash_bytes(b"1"), hash_bytes(b"2"))
    await heading(browser, path, as_named(path, RAW["proof"]))
    land, proof = full_proof(Land(spares))

    def retired(*kept: bytes, words: int = 2) -> bytes:
        says = Retirement(land.network, 0, public(ROOT), tuple(map(hash_bytes, kept)), b"")
        statement = SignedRootStatement(says=says, words=())
        for seed in spares[:words]:
            statement = with_statement(
                statement, CredentialIssuer(seeds=(seed,), manifest_raw=land.manifest_raw)
            )
        return wrap(codec.encode(proof), [statement])

    files = [retired(land.delegate), retired(), retired(land.delegate, words=1)]
    assert await hold(browser, files) == [True, False, False]
    case = replace(decode_case(RAW["case"]), opened=())
    lacking = [
        replace(case, entries=case.entries[:at] + case.entries[at + 1 :], case=case.case - 1)
        for at in range(0, case.case, 3)
    ]
    files = [*map(codec.encode, (case, *lacking))]
    assert await hold(browser, files) == [True] + [False] * len(lacking)


async def test_a_case_may_have_what_became_of_its_operation(browser, tmp_path):
    async with local_network("hospital") as network:
        [node] = network.nodes
        patient, _ = await node.patients.register(family="Sato")
        surgery, amended = await operated(node, patient)
        await node.patients.take_back(patient, amended, reason="wrong-patient")
        expert = PersonKeys.generate(node.desk.entropy)
        case = await node.cases.open(reviewers=[expert.box_public], reason="death", surgery=surgery)
        raw = open_sealed_case(await node.cases.export(case.id, reveal=True), expert.box_secret)
    path = tmp_path / "evidence.html"
    assert "all signatures hold" in await heading(browser, path, as_named(path, raw))
    assert "Right foot" in await browser.text("main")
    unopened = replace(decode_case(raw), opened=())  # only its content ties an implant to the case
    assert await hold(browser, [codec.encode(unopened)]) == [False]


async def test_a_page_says_values_and_what_turns_their_sense(browser, tmp_path):
    """A reader who skips the JSON learns the numbers as written, and that it was withdrawn."""
    path = tmp_path / "evidence.html"
    await heading(browser, path, as_named(path, RAW["proof"]))
    content = """{"resourceType": "Observation", "status": "entered-in-error", "component": [
        {"code": {"coding": [{"code": "1-8", "display": "Troponin"}], "text": "TnI \\"2\\""},
         "valueQuantity": {"value": 0.50, "comparator": "<", "unit": "ng/mL"}},
        {"code": {"coding": [{"code": "2-6"}]}, "valueBoolean": false}]}"""
    assert (await browser.run(f"return wordsIn({json.dumps(content)})")).splitlines() == [
        "resource type: Observation",
        "status: entered-in-error",
        "component:",
        '  code: TnI "2"; Troponin',
        "  value quantity: <0.50 ng/mL",
        "component:",
        "  code: 2-6",
        "  value boolean: false",
    ]
    assert await browser.run("""return wordsIn('{"text": "bled", "salts": []}')""") == "bled"
    rows = ["       left right", "before      0.5"]
    table = json.dumps({"resourceType": "Observation", "valueString": "\n".join(rows)})
    says = f"wordsIn({json.dumps(table)})"
    assert (await browser.run(f"return {says}")).splitlines()[2:] == [f"    {row}" for row in rows]
    font = f"return getComputedStyle(document.body.appendChild(definition({says}))).fontFamily"
    assert await browser.run(font) == "monospace"


async def test_a_page_says_what_an_entry_states_in_clear(browser, tmp_path):
    """The proof of a recall names its lot; a day is a date, and a count is not."""
    path = tmp_path / "evidence.html"
    async with local_network("county") as network:
        await network.found_mesh(name="Shan")
        [node] = network.nodes
        receipt = await node.submit(Recall(gtin="09506000134352", lot="L7", reason="mould"))
        await receipt.final(timeout=30)
        raw = await prove(node, node.find(receipt.id))
    assert "all signatures hold" in await heading(browser, path, as_named(path, raw))
    assert "gtin: 09506000134352\nlot: L7\nreason: mould" in await browser.text()
    assert proofs.check_file(path)["states"] == ["gtin: 09506000134352", "lot: L7", "reason: mould"]
    shapes = json.dumps(all_shapes())
    assert '["expiry", "day"]' in shapes
    assert '["minutes", "day"]' not in shapes
    shown = "return check(unspelt(document.getElementById('evidence').textContent)).then((found) =>"
    carried = f"{shown} described({{...found.entries[0], verdict: 'carried'}}).textContent)"
    assert "REFUSED" not in await browser.run(carried)
    assert "REFUSED" in await browser.run(carried.replace("carried", "unit_exists"))
    assert await browser.run("return named(20818, 'day')") == "2026-12-31"


async def test_a_page_names_fields_of_other_files_and_obeys_no_direction(browser, tmp_path):
    """A pack's proof may be chosen at its foot; U+202E in a record would turn "abc" into "cba"."""
    path = tmp_path / "evidence.html"
    await heading(browser, path, as_named(path, RAW["proof"]))
    assert len(as_named(path, b"")) < PAGE_BYTES
    pack = "{kind: 'drug.commission', kindVersion: 1, body: ['0950', 'D1', 21915]}"
    assert await browser.run(f"return clearIn({pack})") == "gtin: 0950\nlot: D1\nexpiry: 2030-01-01"
    content = json.dumps(json.dumps({"text": "\u202eabc \u2067\u061c دواء"}) + "\u200f")
    shown = await browser.run(
        "return check(unspelt(document.getElementById('evidence').textContent)).then((found) =>"
        f"[{content}, {content}.slice(0, -1)].map((content) =>"
        "described({...found.entries[0], content}).textContent))"
    )
    assert shown[0].endswith("<U+200F>")
    assert "<U+202E>abc <U+2067><U+061C> دواء" in shown[1]


def test_a_page_with_two_pieces_of_evidence_is_refused(tmp_path):
    """The browser and the command must not read different ones."""
    path = tmp_path / "evidence.html"
    path.write_bytes(as_named(path, RAW["proof"]) * 2)
    with pytest.raises(DecodeError, match="no evidence"):
        proofs.check_file(path)


async def test_a_page_says_that_a_photograph_is_not_in_it(browser, tmp_path):
    """Its reader must not take a picture that came beside it as checked."""
    path = tmp_path / "evidence.html"
    await heading(browser, path, as_named(path, RAW["proof"]))
    assert "Attached files" not in await browser.text()
    media = json.dumps({"resourceType": "Media", "content": {"url": "p2pmed:file:" + "hQ_-" * 25}})
    shown = await browser.run(
        "return check(unspelt(document.getElementById('evidence').textContent)).then((found) =>"
        f"described({{...found.entries[0], content: {json.dumps(media)}}}).textContent)"
    )
    assert "url: a file that is not in this page" in shown
    assert "NOT in this page, and not checked" in shown


async def test_a_page_checks_the_proof_of_another_places_entry(browser, tmp_path):
    async with local_network() as network:
        town = await network.open(network.home("hospital", place="shan/town"))
        await town.found_mesh()
        mu = await network.open(network.home("clinic", place="shan/mu"), mesh=VILLAGE)
        await mu.found_mesh()
        await until(lambda: mu.inner.core.by_need.is_on, "sync by need")
        recall = (await town.drugs.recall("09506000134352", "L1", "mould")).receipt
        await until(lambda: (e := mu.find(recall.id)) and mu.final_place(e), "the recall")
        raw, own = await prove(mu, mu.find(recall.id)), mu.desk.logs.openings_of(mu.key)[0]
        proof = decode_proof(raw)
        not_taken = replace(proof, entry=own.raw, chain=proof.record.chain)
    path = tmp_path / "recall.html"
    assert "all signatures hold" in await heading(browser, path, as_named(path, raw))
    assert recall.id.hex() in await browser.text()
    assert await hold(browser, [codec.encode(not_taken), changed(raw, len(raw) - 1)]) == [False] * 2
