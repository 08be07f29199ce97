"""A message lives `keep_days` from its writing or its finality, whatever the clock did."""

import time
from datetime import date

from p2pmed.testing import until
from tests.harness import skipping_time
from tests.node.joining.test_machines import Network, Store

DAY_MS = 86_400_000


async def publish(node, value):
    return await node.topic("orders", int).publish(value)


async def confirm_date(node):
    await node.service("clock").confirm(date.fromtimestamp(time.time()))


async def left_after(days, move_wall, node, *receipts):
    """Which of the messages are left after so many days in which the node runs."""
    for _ in range(days):
        move_wall(DAY_MS)
        await node.machine(Store).add("days")
    await node.prune()
    return [node.find(each.id) is not None for each in receipts]


def test_messages_after_a_long_rest_live_their_whole_time(tmp_path, caplog):
    async def main(move_wall):
        async with Network(tmp_path, keep_days=5, seats=1) as net:
            await net.start("a", Store)
            old = await publish(net.nodes["a"], 1)
            await old.final()
            await net.start("b", Store)
            await net.stop("a")
            waiting = await publish(net.nodes["b"], 2)
            await net.stop("b")
            move_wall(40 * DAY_MS)
            await net.start("a", Store)
            node = net.nodes["a"]
            # The message that waited for a quorum comes by itself, as from a drive.
            await node.import_entries([waiting.entry.raw])
            new = await publish(node, 3)
            await new.final()
            await until(lambda: "time_ms is 40.0 days behind" in caplog.text, "the warning")
            await confirm_date(node)
            assert await left_after(4, move_wall, node, old, waiting, new) == [False, True, True]
            assert await left_after(2, move_wall, node, new) == [False]
        assert caplog.text.count("time_ms is") == 1

    skipping_time.run(main, 1)


def test_a_member_that_came_later_counts_from_the_writing(tmp_path):
    async def main(move_wall):
        async with Network(tmp_path, keep_days=5, seats=1) as net:
            await net.start("a", Store)
            await net.stop("a")
            move_wall(40 * DAY_MS)
            store = await net.start("a", Store)
            new = await publish(net.nodes["a"], 1)
            await new.final()
            await confirm_date(net.nodes["a"])
            await store.add("n")
            await net.start("b", Store)
            await until(lambda: net.nodes["b"].find(new.id), "the message")
            assert await left_after(4, move_wall, net.nodes["b"], new) == [True]

    skipping_time.run(main, 1)


def test_a_clock_that_is_years_ahead_deletes_nothing_and_keeps_nothing_for_years(tmp_path):
    async def main(move_wall):
        async with Network(tmp_path, keep_days=5, seats=1) as net:
            await net.start("a", Store)
            node = net.nodes["a"]
            before = await publish(node, 1)
            await before.final()
            move_wall(3_000 * DAY_MS)
            misdated = await publish(node, 2)
            await misdated.final()
            assert await left_after(1, move_wall, node, before, misdated) == [True, True]
            move_wall(-3_001 * DAY_MS)
            assert await left_after(6, move_wall, node, before, misdated) == [False, False]

    skipping_time.run(main, 1)


def test_an_idle_devices_last_message_expires_too(tmp_path):
    async def main(move_wall):
        async with Network(tmp_path, seats=1) as net:
            await net.start("a", Store)
            last = await net.nodes["a"].topic("orders", int, keep_days=2).publish(1)
            await last.final()
            await net.stop("a")
            move_wall(int(2.5 * DAY_MS))
            await net.start("a", Store)
            await until(lambda: net.nodes["a"].find(last.id) is None, "its expiry")

    skipping_time.run(main, 1)
