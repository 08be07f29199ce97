"""The first submission after all laptops were updated waits for the ledger's new rules."""

import pytest

import p2pmed
from p2pmed.kinds import Wire, transaction
from p2pmed.node.writing import submissions
from tests.node.joining.test_lost_laptop import invitation, join  # noqa: F401


class Kit(Wire):
    number: int


class Scale(Wire):
    number: int


@transaction("anc.kit", Kit, lambda act, view: None, roles={"clinic"})
def issue_kit(act, view):
    pass


@transaction("anc.scale", Scale, lambda act, view: None, roles={"clinic"}, since=2)
def issue_scale(act, view):
    pass


async def test_a_new_type_waits_for_a_validator_that_has_just_started(invitation, monkeypatch):  # noqa: F811
    old, new = [issue_kit], [issue_kit, issue_scale]
    async with join("east", invitation, kinds=old):
        async with join("west", invitation, kinds=old) as west:
            await (await west.submit(Kit(1))).final(timeout=60)
        async with join("west", kinds=new) as west:
            monkeypatch.setattr(submissions, "ANNOUNCEMENT_S", 1)
            with pytest.raises(p2pmed.Conflict) as refused:
                await west.submit(Scale(1))
            assert refused.value.code == "older-rules"
            monkeypatch.setattr(submissions, "ANNOUNCEMENT_S", 60)
    async with join("east", kinds=new), join("west", kinds=new) as west:
        await (await west.submit(Scale(2))).final(timeout=60)
