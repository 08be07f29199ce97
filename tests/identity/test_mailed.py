"""Requests and answers arrive, in whatever a mail wraps them; a wrong letter is named as one."""

from __future__ import annotations

import quopri
from collections.abc import Callable
from typing import Any

import pytest

from p2pmed.errors import ConfigError
from p2pmed.identity.authority import CredentialIssuer, Validity
from p2pmed.identity.enrolment import (
    answer_from_text,
    answer_to_text,
    make_request,
    open_request,
    request_from_text,
    request_to_text,
)
from p2pmed.identity.keys import DeviceKeys
from p2pmed.testing.clock import SimEntropy
from p2pmed.wire.saved_text import decode_text_file


@pytest.fixture(scope="module")
def texts() -> dict[str, tuple[str, Callable[[str], Any]]]:
    """A request and its answer."""
    entropy = SimEntropy(b"a mail")
    keys = DeviceKeys.generate(entropy)
    raw = make_request(keys, name="Mu clinic", roles=["clinic"], place="shan/mu")
    issuer = CredentialIssuer.create_network("Shan", entropy=entropy, created_ms=0)
    answer = issuer.issue(open_request(raw), validity=Validity(0, 10**12), entropy=entropy)
    return {
        "request": (request_to_text(raw), request_from_text),
        "answer": (answer_to_text(answer), answer_from_text),
    }


def wrapped(text: str, before: str = "", line: str = "\n") -> str:
    """Broken into lines of 60, each with something before it."""
    return "".join(f"{before}{text[at : at + 60]}{line}" for at in range(0, len(text), 60))


SENT: dict[str, Callable[[str], str]] = {
    "greeted": lambda text: f"Dear Ma Aye,\n\nhere it is:\n\n{text}\n\nKind regards.\n-- \nMu",
    "forwarded": lambda text: f"On Monday U Ba wrote:\n> Hello.\n>\n{wrapped(text, '>> ')}>\n> Bye",
    "quoted": lambda text: f"\u201c{text}\u201d",
    "fenced": lambda text: f"```\n{text}\n```",
    "small": str.lower,
    "dashes": lambda text: text.replace("-", "\u2013"),
    "invisible": lambda text: wrapped(text, "\u00a0", "\u200b"),
    "soft breaks": lambda text: quopri.encodestring(text.encode()).decode(),
    "html": lambda text: f'<div class="q"><p>{wrapped(text, "", "<br/>&nbsp;")}</p></div>',
    "initials": lambda text: wrapped(text, "UB> "),
    "spelled full stop": lambda text: text.replace(".", "\n=2E"),
    "hyphens": lambda text: wrapped(text, "", "-\r\n"),
}


@pytest.mark.parametrize("kind", ["request", "answer"])
@pytest.mark.parametrize("way", SENT)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_mailed_text_arrives(texts: Any, kind: str, way: str, encoding: str) -> None:
    """As it was sent, whatever stands around it and between its lines."""
    text, read = texts[kind]
    sent = SENT[way](text).encode(encoding)
    assert read(decode_text_file(sent, "mail")) == read(text)


def test_an_answer_that_quotes_its_request_is_an_answer(texts: Any) -> None:
    """Above it or below."""
    request, answer = texts["request"][0], texts["answer"][0]
    for mail in (f"{answer}\n\n{wrapped(request, '> ')}", f"{wrapped(request, '> ')}\n{answer}"):
        assert answer_from_text(mail) == answer_from_text(answer)
        assert request_from_text(mail) == request_from_text(request)


@pytest.mark.parametrize("kind", ["request", "answer"])
def test_a_wrong_letter_is_named_wherever_it_is(texts: Any, kind: str) -> None:
    """A person can only copy the text again, and is told so."""
    text, read = texts[kind]
    for at in range(20, len(text) - 1, 7):
        wrong = text[:at] + ("B" if text[at] != "B" else "C") + text[at + 1 :]
        with pytest.raises(ConfigError, match="was changed on its way"):
            read(wrong)


def test_what_is_no_text_is_refused() -> None:
    """A photograph, or letters of one country's old encoding."""
    for raw in (b"\xff\xd8\xff\xe0\x10", "Ngọc".encode("cp1258", "replace") + b"\xff", b"a\0b\0"):
        with pytest.raises(ConfigError, match="no text in UTF-8 or UTF-16"):
            decode_text_file(raw, "it")
