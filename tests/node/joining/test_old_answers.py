"""A node deletes the answers that it saved for a call once the call itself has expired."""

import p2pmed
from p2pmed.ledger.author_log import entry_row_key
from p2pmed.ledger.stubs import StubReason, make_stub
from p2pmed.node.machines import overturned_calls, upkeep
from p2pmed.testing import until
from p2pmed.world import Space, rows_under
from tests.node.joining.test_joining import Counter, days, joined  # noqa: F401


def saved(node):
    return {key[-32:] for key, _ in rows_under(node.desk.disk, Space.LOCAL, b"calls.answered.")}


async def calls(node, count):
    return [(await node.machine(Counter).add.with_receipt(1)).receipt for _ in range(count)]


async def test_the_answers_of_expired_calls_go_and_the_others_stay(tmp_path, days, monkeypatch):  # noqa: F811
    monkeypatch.setattr(overturned_calls, "FORGET_NOTES_MAX", 2)
    monkeypatch.setattr(upkeep, "FORGET_FIRST_S", 0)
    text = p2pmed.invite(tmp_path / "a")
    async with joined(tmp_path / "a", text, Counter, keep_days=1) as node:
        old = await calls(node, 5)
        days()
        [new] = await calls(node, 1)
        await node.prune()
        assert saved(node) == {each.id for each in (*old, new)}
    async with joined(tmp_path / "a", text, Counter, keep_days=1) as node:
        await until(lambda: saved(node) == {new.id}, "only the new answer")


async def test_a_step_reads_few_calls_if_they_are_long(tmp_path, monkeypatch):
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
        shortest = min(len(each.entry.raw) for each in await calls(node, 6))
        steps = node.call_queues[Counter].answers.forget_deleted
        assert len([*steps()]) == 0
        monkeypatch.setattr(overturned_calls, "FORGET_NOTES_MAX", 2)
        assert len([*steps()]) == 3
        monkeypatch.setattr(overturned_calls, "FORGET_BYTES_MAX", shortest)
        assert len([*steps()]) == 6


async def test_the_answer_of_a_call_that_is_fetched_again_after_damage_stays(tmp_path):
    async with joined(tmp_path / "a", p2pmed.invite(tmp_path / "a"), Counter) as node:
        entry, desk = (await calls(node, 2))[0].entry, node.desk
        place = entry_row_key(desk.logs.author_log(entry.log_key).number, entry.seq)
        desk.disk.stage(Space.ENTRY, place, make_stub(entry.id, StubReason.AWAITED))
        desk.logs.forget(entry.id)
        assert node.find(entry.id) is None
        list(node.call_queues[Counter].answers.forget_deleted())
        assert entry.id in saved(node)
