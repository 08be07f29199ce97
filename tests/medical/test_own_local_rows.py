"""An application's operations on local rows are checked like those that write transactions."""

import json

import pytest
from homes import PASSPHRASE

from p2pmed import PersonKeys, open_node
from p2pmed.cli import build_parser
from p2pmed.errors import ConfigError, Denied, Invalid
from p2pmed.functions import Function, LocalTable, Patient, act
from p2pmed.functions.function import admitting
from p2pmed.functions.roles import CARE
from p2pmed.medical.record.erasure_rules import ShredReason
from p2pmed.node.functions import operation_named
from p2pmed.node.operations import Arguments, carry_out
from p2pmed.node.writing.repeats import Repeated
from p2pmed.values import Value

MEALS = LocalTable(b"kitchen.", erased="never")


class Count(Value):
    meals: int


class Kitchen:
    def __init__(self, node):
        self.disk = node.desk.disk

    @act(CARE, does="Order")
    def order(self) -> Count:
        """Order a meal."""
        MEALS.put(self.disk, bytes([self.count().meals]), b"")
        return self.count()

    @act(CARE, reads=True)
    def count(self) -> Count:
        """Count the meals."""
        return Count(len(list(MEALS.rows(self.disk))))

    @act(reads=True)
    def peek(self, patient: Patient) -> Count:
        """Count a patient's meals."""
        return Count(0)

    @act(CARE, does="Note")
    def note(self, patient: Patient) -> Count:
        """Order a meal for a patient."""
        return self.order()


class Silent(Kitchen):
    @act()
    def clear(self) -> None:
        """Delete all."""


def opened(home, service="Kitchen"):
    kitchen = Function(
        name="kitchen",
        help="meals",
        service=f"{__name__}:{service}",
        attribute="kitchen",
        context="records",
        local=(__name__,),
    )
    return open_node(home, passphrase=PASSPHRASE, network=False, functions=[kitchen])


async def run(node, operation, **values):
    return await carry_out(
        *operation_named(operation, node.offered()), node, Arguments(values), print
    )


async def test_an_operation_must_say_whether_it_changes_rows(make_home):
    with pytest.raises(ConfigError, match="give clear `does"):
        async with opened(make_home(), "Silent"):
            pass


async def test_a_change_is_made_once_and_a_page_needs_the_role_to_read(make_home):
    def refuse(roles):
        raise Denied("no role")

    async with opened(make_home()) as node:
        await run(node, "kitchen.order", once_key="lunch")
        with pytest.raises(Repeated):
            await run(node, "kitchen.order", once_key="lunch")
        assert node.service("kitchen").count().meals == 1
        with admitting(refuse), pytest.raises(Denied):
            node.service("kitchen").count()
        with admitting(refuse), pytest.raises(Denied):
            node.service("kitchen").peek(bytes(16))
        changes = []
        with admitting(lambda roles: None, lambda: changes.append("order")):
            node.service("kitchen").order()
        assert changes == ["order"]


async def test_an_error_s_field_is_an_argument_of_the_operation(make_home):
    async with opened(make_home()) as node:
        with pytest.raises(Invalid) as raised:
            await node.patients.receive(family="Wang", birth_date="1980-02-30")
        assert raised.value.field == "birth_date"
        await run(node, "patient.register", family="Wang")
        with pytest.raises(Invalid) as raised:
            await run(node, "visits.plan", patient="Wang", day="2001-01-01")
        assert raised.value.field in ("", "day")
        with pytest.raises(Invalid) as raised:  # its message quotes the value, and names nothing
            await run(node, "drugs.trace", gtin="09506000134352", lot="no lot!")
        assert raised.value.field == "lot"


async def test_no_row_is_kept_for_an_erased_patient(make_home):
    async with opened(make_home()) as node:
        patient = (await run(node, "patient.register", family="Wang"))["patient"]
        await run(node, "kitchen.note", patient=patient)
        staff = [PersonKeys.generate(node.desk.entropy) for _ in range(2)]
        await node.erasure.shred(
            bytes.fromhex(patient), reason=ShredReason.PATIENT_WISH, staff=staff
        )
        with pytest.raises(Denied) as raised:
            await run(node, "kitchen.note", patient=patient)
        assert (raised.value.code, node.service("kitchen").count().meals) == ("erased", 1)


def test_a_wrong_command_line_is_answered_in_json(capsys):
    with pytest.raises(SystemExit):
        build_parser("visits").parse_args(["visits", "today", "--limit", "x", "--json"])
    answer = json.loads(capsys.readouterr().out)
    assert (answer["class"], answer["code"], answer["field"]) == ("invalid", "usage", "limit")
