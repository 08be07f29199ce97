"""A county keeps its own attachments safe, since its villages do not."""

from __future__ import annotations

import asyncio
from pathlib import Path

import skipping_time

from p2pmed.app.backup.backup_file import copy_home
from p2pmed.node.status.single_copies import DAILY_MS, single_copy_findings
from p2pmed.testing.homes import local_network, until
from p2pmed.values import replace
from tests.node.test_sync_times import VILLAGE, ask, village_and_county


async def test_a_backup_has_its_facilitys_files_whoever_else_holds_them(tmp_path: Path) -> None:
    (scan := tmp_path / "scan.pdf").write_bytes(b"%PDF")
    async with local_network("county", "hospital", "clinic") as network:
        for node in network.nodes:
            await node.attachments.add(scan)
        for node, kept in zip(network.nodes, (2, 2, 1), strict=True):
            status = node.attachments.status
            await until(
                lambda s=status: (s().held, s().fewer_copies_than_wanted) == (3, 0), "copies"
            )
            await node.desk.flush()
            made = await asyncio.to_thread(
                copy_home, node.sessions.folder, tmp_path / node.key.hex()
            )
            assert (made["attachments"], made["attachments_elsewhere"]) == (kept, 3 - kept)
            assert not status().only_copy_here


async def test_a_single_copy_is_a_warning_until_it_is_backed_up(tmp_path: Path) -> None:
    (scan := tmp_path / "scan.pdf").write_bytes(b"%PDF")
    async with local_network("hospital") as network:
        (node,) = network.nodes

        def warns(made: int | None, now: int) -> bool:
            facts = replace(node.findings.facts(), backed_up_ms=made, now_ms=now)
            return any(single_copy_findings(node, node.sessions.folder, facts))

        assert not warns(None, 0)
        await node.attachments.add(scan)
        await until(lambda: "files_single" in [e.code for e in node.findings.now()], "the warning")
        assert node.attachments.status().only_copy_here == 1
        now = node.desk.clock.wall_ms()
        assert warns(now - DAILY_MS, now)
        assert not warns(now - DAILY_MS // 2, now), "the next daily backup takes it"
        assert not warns(now, now + 2 * DAILY_MS), "the last backup has it"


def test_a_village_opens_a_visitors_file_without_her_clinics_log(tmp_path: Path) -> None:
    (scan := tmp_path / "scan.pdf").write_bytes(b"%PDF")

    async def story(move_wall) -> None:
        async with village_and_county() as (network, county, mu):
            attached = await mu.attachments.add(scan)
            await until(lambda: county.attachments.status().held, "the county's copy")
            await ask(mu, "general.online", on=False)
            tam = await network.open(network.home("clinic", place="shan/tam"), mesh=VILLAGE)
            await tam.found_mesh()
            await tam.sync.received()
            assert not tam.attachments.status().held
            await tam.attachments.fetch(attached.link)

    skipping_time.run(story, 1)
