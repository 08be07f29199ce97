"""The generated forms in Chinese: their errors, their lists, and answers made of tables."""

from __future__ import annotations

import pytest

from p2pmed.app.web.pages.field_labels import called, with_labels
from p2pmed.errors import Invalid
from p2pmed.functions.arguments import Arguments
from p2pmed.medical.clinic_time import clinic_today
from p2pmed.node.functions import functions, operation_named
from p2pmed.sentences import say
from tests.web.pages.test_no_english import CHINESE, IBUPROFEN, english_in


def alert(fault, act):
    return CHINESE.told(with_labels(fault, act, CHINESE))


def test_an_empty_field_is_called_by_its_label():
    for act in (act for function in functions() if function.is_served for act in function.acts()):
        for each in act.parameters:
            with pytest.raises(Invalid) as raised:
                Arguments({}).object(each.name)
            label = CHINESE.field(called(act, each))
            assert alert(raised.value.with_hint, act).rstrip(".。") == f"需要 {label}"


def test_an_error_about_a_field_begins_with_its_label():
    _, act = operation_named("visits.call", functions())
    label = CHINESE.field("will come on")
    said = alert(Invalid.of("until", "that date is in the past").with_hint, act)
    assert said == f"{label}：已经过去。"


@pytest.mark.parametrize("end", ["。", "？"])
def test_a_sentence_has_one_full_stop(end):
    said = CHINESE.told(Invalid(say("{0} is needed", f"患者{end}")).with_hint)
    assert said == f"需要 患者{end}"


async def test_tables_that_ship_are_shown_in_chinese(clinic):
    node = clinic.node
    await node.found_mesh(name="木村")
    await node.medicines.country("CN")
    await node.medicines.adopt()
    await clinic.post("/language", language="zh", to="/today")
    await clinic.post(
        "/formulary", act="receive", item=IBUPROFEN, quantity="100", lot="1", expiry="2099-01"
    )
    _, at, _ = await clinic.post("/register", name="何大山", same="none")
    await clinic.post(f"{at}/visit", diagnosis="肺炎样改变", test="疟疾 说不清")
    await node.reports.sign()
    for operation, form, right in (
        ("patient.summary", {}, ["需要 患者。"]),
        ("reports.show", {"period": f"{clinic_today(node):%Y%m}"}, [f"{IBUPROFEN}（片）"]),
        ("reports.show", {}, ["由负责人签名"]),
        ("reports.uncoded", {}, ["肺炎"]),
        ("stock.norms", {}, ["棕色", "未依据任何指南"]),
        ("codes.rows", {"text": "霍乱"}, ["持续", "须报告", "名称：模型生成"]),
        ("medicines.starter", {}, ["由模型"]),
    ):
        _, _, page = await clinic.post(f"/acts/{operation}", **form)
        main = page[page.find("<main") :]
        assert [each for each in right if each not in main] == [], operation
        assert english_in(main) == set(), operation
    assert f">{IBUPROFEN}</option>" in await clinic.get("/acts/vaccines.open")
