"""A QR code as a picture with words beneath: whose it is, for label printers and telephones.

Rule of this file: a picture that cannot show a name is refused; boxes in the place of letters could
be anybody's name.
"""

from __future__ import annotations

from collections.abc import Sequence
from io import BytesIO
from pathlib import Path
from typing import Any, Final
from xml.sax.saxutils import escape

from p2pmed.errors import ConfigError
from p2pmed.medical.runtime.printing.bidi import drawn
from p2pmed.medical.runtime.printing.sheets import FONTS

MODULE_PIXELS: Final = 8
LINE_PIXELS: Final = 40
CHAR_WIDTH: Final = 0.62
"""Of a letter, by its height: wide enough for most."""


def labelled_svg(text: str, lines: Sequence[str]) -> bytes:
    """The code of ``text`` above ``lines``; whoever shows the picture brings the fonts."""
    code = _code(text)
    side, _ = code.symbol_size(scale=MODULE_PIXELS)
    height = side + LINE_PIXELS * len(lines) + LINE_PIXELS // 2
    phrase = "".join(
        f'<text x="{side // 2}" y="{side + LINE_PIXELS * (number + 1) - 10}" font-size="{size}" '
        f'text-anchor="middle" font-family="sans-serif">{escape(line)}</text>'
        for number, line in enumerate(lines)
        if (size := round(min(LINE_PIXELS * 0.8, side / max(len(line), 1) / CHAR_WIDTH)))
    )
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{side}" height="{height}">'
        f'<rect width="{side}" height="{height}" fill="#fff"/>'
        f"{code.svg_inline(scale=MODULE_PIXELS)}{phrase}</svg>"
    ).encode()


def labelled_png(text: str, lines: Sequence[str]) -> bytes:
    """The same as pixels. Raises ``ConfigError`` if this machine has no font for the words."""
    try:
        from PIL import Image, ImageDraw
    except ImportError:
        raise ConfigError(
            "a picture with words needs the package Pillow",
            hint="name a file in .svg, or: pip install 'p2pmed[print]'",
        ) from None
    raw = BytesIO()
    _code(text).save(raw, kind="png", scale=MODULE_PIXELS)
    with Image.open(raw) as code:
        side = code.width
        picture = Image.new("L", (side, side + LINE_PIXELS * len(lines) + LINE_PIXELS // 2), 255)
        picture.paste(code.convert("L"))
    pen = ImageDraw.Draw(picture)
    for number, line in enumerate(map(drawn, lines)):
        font, size = _font(line, 32), 32
        while pen.textlength(line, font=font) > side and size > 8:
            size -= 2
            font = _font(line, size)
        middle = side // 2, side + LINE_PIXELS * number + LINE_PIXELS // 2
        pen.text(middle, line, font=font, fill=0, anchor="mm")
    into = BytesIO()
    picture.save(into, "PNG")
    return into.getvalue()


def _code(text: str) -> Any:
    import segno

    return segno.make_qr(text, error="m")


def _font(line: str, size: int) -> Any:
    """A font that has every character of ``line``."""
    from PIL import ImageFont

    if line.isascii():
        return ImageFont.load_default(size)
    for path in filter(Path.is_file, map(Path, FONTS)):
        font = ImageFont.truetype(path, size)
        missing = font.getmask("\U0010fffe").getbbox(), font.getlength("\U0010fffe")
        shown = ((font.getmask(c).getbbox(), font.getlength(c)) for c in line if not c.isspace())
        if all(each != missing for each in shown):
            return font
    raise ConfigError(
        "this machine has no font for the name", hint="name a file in .svg: its viewer brings one"
    )
