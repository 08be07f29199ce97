"""Codes on a page, for scanners."""

from __future__ import annotations

import segno
from markupsafe import Markup


def drawn(code: str) -> Markup:
    """A code as a square that scanners read."""
    return Markup(segno.make_qr(code, error="m").svg_inline(omitsize=True))  # noqa: S704
