"""A photograph's pixels, without what the telephone wrote beside them. Blocking."""

from __future__ import annotations

import io
from typing import Any, Final

from p2pmed.errors import Invalid
from p2pmed.extras import OptionalExtra

PIXELS_MAX: Final = 65_000_000
"""A picture may unpack to a thousand times its file. Phones of 64 megapixels make 9248 by 6936."""
FORMATS: Final = ("JPEG", "PNG", "WEBP")
"""Of others, some are programs: PostScript is one."""
SIDE: Final = 3_000
"""Larger photographs are made smaller: codes stay readable, also for an old laptop."""


def opened_photo(raw: bytes) -> Any:
    """A photograph the right way up, for Pillow, without place, time and telephone. Blocking.

    Raises ``Invalid``.
    """
    OptionalExtra.PHOTO.require()
    from PIL import Image, ImageOps

    try:
        with Image.open(io.BytesIO(raw), formats=FORMATS) as picture:
            if picture.width * picture.height > PIXELS_MAX:
                raise Image.DecompressionBombError
            picture.draft("RGB", (SIDE, SIDE))
            shown = _in_8_bits(picture)
            shown.thumbnail((SIDE, SIDE))
            upright = ImageOps.exif_transpose(shown)
            bare = Image.new("RGB", upright.size, "white")
            if upright.has_transparency_data:  # an eraser leaves the colours under what it hides
                bare.paste(seen := upright.convert("RGBA"), mask=seen)
            else:
                bare.paste(upright.convert("RGB"))
            return bare
    except Image.DecompressionBombError:  # Pillow raises it too, beyond a limit of its own
        raise Invalid("the photograph is too large", hint="at most 64 megapixels") from None
    except OSError, ValueError, SyntaxError:
        raise Invalid("this file is not a photograph", hint="take a JPEG or PNG") from None


def _in_8_bits(picture: Any) -> Any:
    """Greys of 16 bits, scaled: Pillow would make white of all above 255.

    X-ray machines put 10 to 14 bits into such a file, so the scale is that of the bits in use.
    """
    if not picture.mode.startswith("I"):
        return picture
    white = 2 ** max(8, int(picture.getextrema()[1]).bit_length()) - 1
    return picture.point(lambda grey: grey * (255 / white) + 0.5).convert("L")
