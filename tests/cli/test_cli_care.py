"""``refer``, ``consult``, ``surgery`` and ``case`` as typed: what is printed, and the status."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from p2pmed.cli import main
from p2pmed.node.home.setup import create_network, init_home, self_enrol

PASSPHRASE = "for these tests only"
Typed = Callable[..., str]
PROCEDURE = {
    "resourceType": "Procedure",
    "status": "preparation",
    "code": {"coding": [{"system": "http://snomed.info/sct", "code": "80146002"}]},
    "subject": {"reference": "Patient/x"},
}


@pytest.fixture
def typed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Typed:
    """Type a command about an enrolled hospital's home; what it prints."""
    create_network(tmp_path / "authority", "Shan", PASSPHRASE, cheap=True)
    home = tmp_path / "hospital"
    init_home(
        home, name="County", roles=["hospital"], place="shan", passphrase=PASSPHRASE, cheap=True
    )
    self_enrol(tmp_path / "authority", PASSPHRASE, home, PASSPHRASE)
    monkeypatch.setenv("P2PMED_PASSPHRASE", PASSPHRASE)
    monkeypatch.setenv("P2PMED_HOME", str(home))
    monkeypatch.setenv("P2PMED_PIN", "a passphrase of one's own")
    capsys.readouterr()

    def run(line: str, *more: Any, status: int = 0) -> str:
        assert main([*line.split(), *map(str, more)]) == status
        out, err = capsys.readouterr()
        assert "Traceback" not in err
        return out if status == 0 or out else err

    return run


def told(text: str) -> Any:
    return json.loads(text)


def test_an_operation_from_the_plan_to_the_expert(typed: Typed, tmp_path: Path) -> None:
    """Planned, checked, cut, closed, exported; the expert's laptop has no home."""
    patient = typed("patient register --family Wang --given Mei").split()[1]
    plan, keys = tmp_path / "plan.json", tmp_path / "a.keys"
    plan.write_text(json.dumps(PROCEDURE))
    for name in ("a", "n", "s"):
        typed(f"card person {tmp_path / name}.keys")
    surgery = told(typed(f"surgery plan {patient} {plan} --json"))["surgery"]
    signed = f"--sign anaesthetist={keys} --sign nurse={tmp_path / 'n.keys'}"
    typed(f"surgery checklist {surgery} sign-in --no site-marked {signed}")
    typed(f"surgery event {surgery} incision")
    assert "step" in typed(f"surgery event {surgery} lunch", status=1)
    typed(f"surgery note {surgery}", "appendix inflamed")
    assert "Mesh, lot L1" in typed(
        f"surgery implant {surgery} (01)09506000134352(10)L1 --name Mesh"
    )
    typed(f"surgery close {surgery} --sign surgeon={tmp_path / 's.keys'}")
    assert "closed" in typed("surgery list")
    seen = typed(f"surgery show {surgery}")
    assert "missing: no time-out was signed" in seen
    assert "CHECK, answered “no”: The site is marked" in seen

    reviewer = told(typed(f"case key {tmp_path / 'expert.keys'} --json"))["reviewer"]
    case = told(
        typed(f"case open --surgery {surgery} --reviewer {reviewer} --reason complaint --json")
    )["case"]
    file = tmp_path / "surgery.case"
    network = typed(f"case export {case} {file} --open").split()[-1]
    plain = tmp_path / "plain.case"
    checked = typed(
        f"case verify {file} --key {tmp_path / 'expert.keys'} --network {network} --save {plain}"
    )
    assert "no numbered step was left out" in checked
    assert "no time-out was signed" in checked
    again = told(typed(f"case verify {plain} --json"))
    assert [row["number"] for row in again["entries"] if row["number"]] == [2, 3, 4, 5, 6]
    raw = bytearray(plain.read_bytes())
    raw[len(raw) // 2] ^= 1
    plain.write_bytes(raw)
    typed(f"case verify {plain}", status=1)
    # Who forgot to sign is told before anything is written.
    assert "surgeon must sign" in typed(f"surgery close {surgery} --sign nurse={keys}", status=1)


def test_who_may_sign_is_issued_and_told(typed: Typed, tmp_path: Path) -> None:
    """Slips are refused before anything is written; who is not qualified is named with the scope;
    a qualification is issued, suspended, lifted and revoked by its first digits.
    """
    patient = typed("patient register --family Wang --given Mei").split()[1]
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps(PROCEDURE))
    keys = {}
    for name in ("a", "n"):
        keys[name] = told(typed(f"card person {tmp_path / name}.keys --json"))["person"]
    assert "nobody is asked" in typed("qual list")
    typed(f"qual issue {keys['a']} --role doctor --scope anaesthesia --scope record")
    surgery = told(typed(f"surgery plan {patient} {plan} --json"))["surgery"]
    by_one = f"surgery checklist {surgery} sign-in --sign anaesthetist={tmp_path / 'a.keys'}"
    assert "nurse must sign" in typed(by_one, status=1)
    assert "one role" in typed(f"{by_one} --sign nurse={tmp_path / 'a.keys'}", status=1)
    both = f"{by_one} --sign nurse={tmp_path / 'n.keys'}"
    refused = typed(both, status=1)
    assert f"nurse {keys['n'][:12]}: qualification_missing for 'theatre'" in refused
    assert "anaesthetist" not in refused
    made = typed(f"qual issue {keys['n']} --role nurse --scope theatre --place shan")
    typed(both)
    number = made.split()[1][:12]
    assert "valid" in typed(f"qual list {keys['n'][:8]}")
    typed(f"qual suspend {number} --until 2999-01-01 --reason inquiry")
    assert "suspended" in typed("qual list")
    assert "qualification_suspended" in typed(both, status=1)
    typed(f"qual lift {number} --reason cleared")
    typed(f"qual revoke {number} --reason struck-off")
    assert "revoked" in typed(f"qual list {keys['n']}")
    assert "0 qualifications have" in typed("qual revoke 0000 --reason x", status=1)
    assert "whole key" in typed("qual issue 00 --role nurse --scope any", status=1)


def test_a_referral_and_a_consultation_as_staff_type_them(typed: Typed, tmp_path: Path) -> None:
    """To a place without devices it is refused with a hint; to one's own place it goes through."""
    patient = typed("patient register --family Wang --given Mei").split()[1]
    assert "nowhere" in typed(f"refer send {patient} nowhere --reason E11", status=1)
    sent = told(typed(f"refer send {patient} county --reason 胸痛 --order 4548-4 --json"))
    assert sent["warnings"] == []
    referral = sent["referral"]
    assert "open" in typed("refer list")
    typed(f"refer accept {referral}")
    letter = told(typed(f"refer show {referral} --json"))
    assert (letter["reason"], letter["orders"]) == ("胸痛", ["4548-4"])
    shown = [line.split(maxsplit=1) for line in typed(f"refer show {referral}").splitlines()]
    assert ["from", "County (shan)"] in shown
    assert ["closed", "no"] in shown
    observation = {
        "resourceType": "Observation",
        "status": "final",
        "code": {"coding": [{"system": "http://loinc.org", "code": "4548-4"}]},
        "subject": {"reference": "Patient/x"},
        "effectiveDateTime": "2026-11-20",
    }
    file = tmp_path / "result.json"
    file.write_text(json.dumps(observation))
    typed(f"refer result {referral} {file}")
    assert "returned  2026-11-20 Hemoglobin A1c" in typed(f"refer show {referral}")
    latin = tmp_path / "latin.json"
    latin.write_bytes(b"\xe9")
    assert "no text in UTF-8" in typed(f"refer result {referral} {latin}", status=1)
    over = typed(f"refer send {patient} shan --reason E11 --until 2020-01-01", status=1)
    assert "in the past" in over
    assert "exam.duplicate" in typed(f"refer check {patient} --order 4548-4 --within 36500")
    typed(f"refer close {referral}")
    assert "closed" in typed("refer list")

    picture = tmp_path / "a.jpg"
    picture.write_bytes(b"\xff\xd8")
    scan = tmp_path / "scan.png"
    scan.write_bytes(b"long" * 100_000)
    files = f"--attach {picture} --attach {scan}"
    asked = told(typed(f"consult ask {patient} County what? {files} --json"))
    typed(f"consult reply {asked['consultation']} nothing")
    shown = told(typed(f"consult show {asked['consultation']} --into {tmp_path / 'new'} --json"))
    assert shown["answers"][0]["words"] == "nothing"
    assert (tmp_path / "new" / "01-a.jpg").read_bytes() == b"\xff\xd8"
    assert (tmp_path / "new" / "02-scan.png").read_bytes() == scan.read_bytes()
    assert "permission" in typed(f"consult copy {asked['consultation']} {tmp_path / 'x'}", status=1)
    typed(f"consult close {asked['consultation']}")
    assert "closed" in typed("consult list")


def test_a_persons_keys_need_no_home_and_a_passphrase_typed_twice(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """A slip at the first typing would lock the person out for ever."""
    monkeypatch.delenv("P2PMED_HOME", raising=False)
    monkeypatch.delenv("P2PMED_PIN", raising=False)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    typed = iter(["six random words", "six randon words", "short", "short", *["six words"] * 2])
    monkeypatch.setattr("getpass.getpass", lambda _prompt: next(typed))
    file = tmp_path / "nurse.keys"
    for said in ("the two entries do not match", "at least 8 characters"):
        assert main(["card", "person", str(file)]) == 1
        assert said in capsys.readouterr().err
        assert not file.exists()
    assert main(["card", "person", str(file)]) == 0
    assert file.exists()


def test_who_may_be_here_already_is_asked_before_a_second_record_is_made(
    typed: Typed, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A person is asked, and shown the names; a program is told, and goes on."""
    register = "patient register --family Wang --given Mei --birth-date 1985-03-12"
    first = typed(register).split()[1]
    assert told(typed(f"{register} --json"))["alike"][0]["patient"] == first
    for stream in ("stdin", "stderr"):
        monkeypatch.setattr(f"sys.{stream}.isatty", lambda: True)
    answers, asked = iter(["", "y"]), []
    monkeypatch.setattr("builtins.input", lambda text: asked.append(text) or next(answers))
    refused = typed(register, status=1)
    assert f"{first[:8]}  Mei Wang  1985-03-12" in refused
    assert "nobody was registered" in refused
    assert len(told(typed("patient list --json"))["patients"]) == 2
    assert "alike" not in typed(register)
    assert len(asked) == 2
    typed(f"{register} --another-person")
    typed("patient register --family Okafor")
    assert len(asked) == 2


def test_whom_a_name_may_mean_is_listed_by_name(typed: Typed) -> None:
    """Digits alone tell a nurse nothing; part of a name opens the only record that it fits."""
    patient = typed("patient register --family Wang --given Mei").split()[1]
    assert typed("patient timeline Wang").startswith(f"{patient[:12]}  Mei Wang")
    assert f"{patient[:12]}  Mei Wang" in typed("patient revoke Wang 77c0", status=1)
    typed("patient register --family Wang --given Hua")
    choice = typed("patient timeline Wang", status=1)
    assert "Mei Wang" in choice
    assert "Hua Wang" in choice


def test_a_patient_who_came_before_the_emergency_key_is_admitted_to_it(
    typed: Typed, tmp_path: Path
) -> None:
    """Without that two of the staff would stand before a closed record; one category stays shut."""
    patient = typed("patient register --family Wang").split()[1]
    people = [tmp_path / f"{name}.keys" for name in ("nurse", "doctor")]
    for file in people:
        typed(f"card person {file}")
    two = " ".join(f"--person {file}" for file in people)
    asked = f"emergency open {patient} --reason unconscious {two}"
    assert "this facility has no key for emergency access" in typed(asked, status=1)
    assert "`p2pmed emergency admit`" in typed(f"emergency key {two}")
    assert "in an emergency" not in typed(f"patient readers {patient}")
    typed(f"emergency admit {patient} --exclude mental_health")
    assert "two at shan in an emergency" in typed(f"patient readers {patient}")
    assert "no such choice" in typed(f"emergency admit {patient} --exclude x", status=1)
    assert "open until" in typed(asked)
