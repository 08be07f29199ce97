"""Codes on a page, for scanners."""

from __future__ import annotations

from typing import Final

import segno
from markupsafe import Markup

MODULE: Final = 2
"""Pixels of a dot of a long code: on paper half a millimetre, which telephones read."""


def draw_square_code(code: str) -> Markup:
    """A code as a square that scanners read."""
    return Markup(segno.make_qr(code, error="m").svg_inline(omitsize=True))  # noqa: S704


def drawn_to_scale(code: str) -> Markup:
    """A long code, as large as its dots must be."""
    return Markup(segno.make_qr(code, error="m").svg_inline(scale=MODULE))  # noqa: S704
