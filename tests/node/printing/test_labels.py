"""A code with words beneath is still the code, and shows no boxes for letters."""

from __future__ import annotations

from io import BytesIO
from pathlib import Path

import pytest
import segno

from p2pmed.cli.codes import write_code
from p2pmed.errors import ConfigError
from p2pmed.medical.runtime.printing import labels

TEXT = "P2PS1:ABC"


def test_a_picture_has_the_code_and_words_beneath(tmp_path: Path) -> None:
    """Its upper part is the plain code, pixel for pixel; the rest is not empty."""
    from PIL import Image

    write_code(tmp_path / "plain.png", TEXT)
    write_code(tmp_path / "named.png", TEXT, ["Abena Darko", "716 7758"])
    with Image.open(tmp_path / "plain.png") as plain, Image.open(tmp_path / "named.png") as named:
        assert named.width == plain.width == segno.make_qr(TEXT, error="m").symbol_size(8)[0]
        upper = named.crop((0, 0, plain.width, plain.height))
        assert upper.tobytes() == plain.convert("L").tobytes()
        lower = named.crop((0, plain.height, plain.width, named.height))
        assert lower.getextrema() == (0, 255)


def test_a_name_is_text_and_no_markup() -> None:
    """An SVG is opened by browsers: what stands in a record does nothing there."""
    made = labels.labelled_svg(TEXT, ["<script>alert(1)</script> & Co"])
    assert b"&lt;script&gt;" in made
    assert b"<script" not in made


def test_a_name_without_a_font_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    """The person is told to take an SVG; nobody gets a card that could be anybody's."""
    monkeypatch.setattr(labels, "FONTS", ())
    with pytest.raises(ConfigError) as refused:
        labels.labelled_png(TEXT, ["王小明"])
    assert ".svg" in refused.value.hint
    assert BytesIO(labels.labelled_png(TEXT, ["Wang"])).read(4) == b"\x89PNG"
