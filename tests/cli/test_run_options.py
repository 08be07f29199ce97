"""The options of ``run`` mean the same on the command line, in a program and after a restart."""

from pathlib import Path

import pytest

from p2pmed.cli import build_parser, run
from p2pmed.cli.run_options import RunOptions


def parse(*arguments):
    return RunOptions.from_command_line(build_parser("run").parse_args(["run", *arguments]))


def test_the_command_line_has_the_same_defaults_as_a_program():
    assert parse("--home", "mu") == RunOptions(Path("mu"))


@pytest.mark.parametrize(
    ("arguments", "changed"),
    [
        (["--locked"], {"locked": True}),
        (["--unattended"], {"unattended": True}),
        (["--verbose"], {"verbose": True}),
        (["--json"], {"json": True}),
        (["--idle", "0"], {"idle_s": 0}),
    ],
)
def test_an_option_survives_a_restart(arguments, changed):
    options = parse("--home", "mu", *arguments)
    assert options == RunOptions(Path("mu"), **changed)
    assert parse(*options.to_command_line()) == options


def test_a_restart_gets_its_passphrase_in_another_way():
    options = parse("--home", "mu", "--wait", "--passphrase-file", "secret.txt")
    assert options == RunOptions(Path("mu"), passphrase_file=Path("secret.txt"), wait=True)
    assert parse(*options.to_command_line()) == RunOptions(Path("mu"))


def test_the_passphrase_of_a_failed_trial_is_not_asked_for_again(monkeypatch):
    failed_trial = run.TrialResult(None, "typed once")
    monkeypatch.setattr(run, "run_other_program", lambda options: failed_trial)
    monkeypatch.setattr("logging.basicConfig", lambda **settings: None)
    monkeypatch.setenv("SSL_CERT_FILE", "")  # the command sets it for its whole process
    given = []

    async def work(options, passphrase):
        given.append(passphrase)
        return ""

    assert run.run_node(RunOptions(Path("mu")), work) == 0
    assert given == ["typed once"]
    assert "typed once" not in repr(failed_trial)
