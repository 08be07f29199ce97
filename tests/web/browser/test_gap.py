"""In Chromium, on a phone: after a restore, the nurse names the one patient whom she saw later."""

from person import Person, too_wide
from window import PHONE

from p2pmed.mesh.restore_gaps import LogGap


async def test_the_nurse_names_a_patient_and_the_others_caution_ends(browser, served):
    node, url = served
    people = [
        await node.patients.register(family=e, birth_date="1975-03-04") for e in ("Wang", "Zaw")
    ]
    now = node.desk.now_ms()
    await node.submit(LogGap(node.desk.own_log.incarnation, now - 60_000, now + 1))
    me = Person(browser, "ar", None)
    me.check_page = too_wide
    await browser.size(*PHONE)
    await me.sign_in(url, "")
    await me.go("/today", "today")
    await me.press("a[href='/gaps']", "question")
    await me.send("[name=find]", "found", who="Wang")
    await me.press("[name=add]", "named")
    await me.press("[value=patients]", "answered")
    assert [(await node.charts.show(each)).awaited for each, _ in people] == [True, False]
    assert me.wrong == []
