"""A merge of two numbers is asked about once, and the answer carries it out."""

from itertools import count, pairwise

import pytest

OWN, EMERGENCY = "H77||Sai^Kham||19680719|M", "TMP7||Nameless^Man||19750101|M"
pytestmark = pytest.mark.parametrize("case", [()], indirect=True, ids=["referral key"])


@pytest.fixture
def send(case, tmp_path):
    serial = count(10)

    async def send(who, *lines, kind="ORU^R01"):
        head = f"MSH|^~\\&|||||2026031209{next(serial)}||{kind}|7|P|2.5"
        (file := tmp_path / "a.hl7").write_text("\r".join((head, f"PID|1||{who}", *lines)))
        await case.node.intake.hl7((file,), source="lab")
        return (await case.node.intake.waiting()).waiting

    return send


def result(name, value, flag="N"):
    return (
        f"OBR|1||S{name}|{name}^{name}|||202603120800",
        f"OBX|1|NM|{name}^{name}||{value}|||{flag}|||F",
    )


@pytest.mark.parametrize("button", [0, 1])
@pytest.mark.parametrize("is_reversed", [False, True], ids=["into his own", "into the other"])
async def test_either_answer_brings_what_was_filed_and_what_comes_later(
    case, send, button, is_reversed
):
    await case.refer()
    await case.node.intake.set_source("lab")
    await case.node.intake.tie(case.patient, numbers=("H77",))
    assert not await send(EMERGENCY, "AL1|1|DA|^Penicillin|SV", kind="ADT^A04")
    assert not await send(EMERGENCY, *result("Kalium", 7.1, "HH"))
    now, former = (EMERGENCY, "H77") if is_reversed else (OWN, "TMP7")
    [question] = await send(now, f"MRG|{former}", kind="ADT^A40")
    if not is_reversed:
        assert (question.gravity, question.lines[0]) == ("critical", "Kalium: 7.1 (Critical high)")
    await case.node.intake.answer(question.id, patient=question.candidates[button].patient)
    assert not await send(EMERGENCY, *result("Urea", 31))
    assert not await send(OWN, *result("Zinc", 12))
    assert not await send(now, f"MRG|{former}", kind="ADT^A40")
    arrived = str(await case.inbox())
    assert all(each in arrived for each in ("Penicillin", "Kalium: 7.1", "Urea: 31", "Zinc: 12"))


@pytest.mark.parametrize("button", [0, 1])
async def test_two_registrations_of_the_hospital_become_one_person(case, send, button):
    await send(OWN, *result("Zinc", 12))
    await send(EMERGENCY, *result("Kalium", 7.1, "HH"))
    [question] = await send(OWN, "MRG|TMP7", kind="ADT^A40")
    both = [each.patient for each in question.candidates]
    await case.node.intake.answer(question.id, patient=both[button])
    assert not await send(EMERGENCY, *result("Urea", 31))
    assert not await send(OWN, *result("Iron", 20))
    for patient in both:
        items = await case.node.timelines.of(patient, person=True)
        assert len([each for each in items if each.kind == "Observation"]) == 4


async def test_a_deleted_merge_moves_nothing(case, send):
    await case.refer()
    await case.node.intake.set_source("lab")
    await case.node.intake.tie(case.patient, numbers=("H77",))
    await send(EMERGENCY, *result("Kalium", 7.1, "HH"))
    [question] = await send(OWN, "MRG|TMP7", kind="ADT^A40")
    await case.node.intake.answer(question.id, discard=True)
    assert "Kalium" not in str(await case.inbox())


@pytest.mark.parametrize("button", [0, 1])
async def test_a_chain_of_merges_brings_all_its_numbers(case, send, button):
    await case.refer()
    await case.node.intake.set_source("lab")
    await case.node.intake.tie(case.patient, numbers=("H77",))
    chain = [f"TMP{n}||Nameless^{name}||19{n}50101|M" for n, name in enumerate("XYZ", 7)]
    for number, who in enumerate(chain):
        await send(who, *result(f"Before{number}", 1))
    for former, now in pairwise((*chain, OWN)):
        [question] = await send(now, f"MRG|{former[:4]}", kind="ADT^A40")
        await case.node.intake.answer(question.id, patient=question.candidates[button].patient)
    for number, who in enumerate(chain):
        assert not await send(who, *result(f"After{number}", 1))
    arrived = str(await case.inbox())
    assert all(f"{when}{n}" in arrived for when in ("Before", "After") for n in range(3))
