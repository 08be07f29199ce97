"""An X-ray as its machine wrote it, in DICOM, drawn so that a browser shows it.

Rule: its greys are those that the file asks for (DICOM PS3.3, C.11: rescale, then window or table;
C.7.6.3.1.2: in MONOCHROME1 the least value is white), and it is never turned or mirrored. What is
not understood is not drawn. pydicom reads the file and Pillow the pixels; pydicom's own drawing
needs NumPy, which would nearly double a stick. Blocking.
"""

from __future__ import annotations

import io
import math
from array import array
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

from p2pmed.errors import ConfigError
from p2pmed.extras import OptionalExtra
from p2pmed.values import Redacted

BYTES_MAX: Final = 128 * 1024 * 1024
PIXELS_MAX: Final = 32_000_000
"""A mammogram has 20 million."""
GREY: Final = ("MONOCHROME1", "MONOCHROME2")
PLAIN: Final = ("1.2.840.10008.1.2", "1.2.840.10008.1.2.1", "1.2.840.10008.1.2.5")
"""Transfer syntaxes that pydicom unpacks: little-endian, and run lengths."""
PACKED: Final = {
    "1.2.840.10008.1.2.4.50": "JPEG",
    "1.2.840.10008.1.2.4.90": "JPEG2000",
    "1.2.840.10008.1.2.4.91": "JPEG2000",
}
"""Those that Pillow unpacks, with its names for them."""
DEFLATED: Final = b"1.2.840.10008.1.2.1.99"
"""pydicom unpacks such a file whole, however large it gets."""


class XRay(Redacted, kw_only=True):
    """What the file says of itself."""

    name: str
    """Of the patient, as it was typed at the machine."""
    day: str
    """An ISO date, or empty."""
    side: str
    """``L``, ``R``, ``B`` for both, or empty."""
    frames: int
    can_be_drawn: bool


def about(beginning: bytes) -> XRay:
    """From a file's first bytes. Raises ``ConfigError``."""
    with opened(beginning, pixels=False) as found:
        day = str(found.get("StudyDate") or "")
        side = str(found.get("ImageLaterality") or found.get("Laterality") or "")
        return XRay(
            name=" ".join(str(found.get("PatientName") or "").replace("^", " ").split()),
            day=f"{day[:4]}-{day[4:6]}-{day[6:]}" if len(day) == 8 and day.isdecimal() else "",
            side=side if side in ("L", "R", "B") else "",
            frames=int(found.get("NumberOfFrames") or 1),
            can_be_drawn=can_be_drawn(found),
        )


def drawn(raw: bytes, side: int) -> bytes:
    """The first picture as a JPEG of at most ``side`` pixels each way. Raises ``ConfigError``."""
    with opened(raw, pixels=True) as found:
        if not can_be_drawn(found):
            raise ValueError  # another kind
        picture, stored = stored_pixels(found)
        if picture.size != (found.Columns, found.Rows):
            raise ValueError  # another size
        picture = picture.convert("I")
        picture = picture.point(_greys(found, stored, picture.getextrema()), "L")
        high, wide = _shape_of_pixels(found)
        width, height = picture.width * max(1, wide / high), picture.height * max(1, high / wide)
        part = min(1, side / max(width, height))
        written = io.BytesIO()
        picture = picture.resize((max(1, round(width * part)), max(1, round(height * part))))
        picture.save(written, format="JPEG", quality=90)
        return written.getvalue()


@contextmanager
def opened(raw: bytes, *, pixels: bool) -> Iterator[Any]:
    """A file for pydicom; whatever fails within the block raises ``ConfigError``."""
    OptionalExtra.XRAY.require()
    import pydicom

    try:
        if DEFLATED in raw:
            raise ValueError  # deflated
        with pydicom.config.disable_value_validation():  # its warnings repeat names
            yield pydicom.dcmread(io.BytesIO(raw), stop_before_pixels=not pixels)
    except Exception:  # elements are read when they are used, and each fails in its own way
        raise ConfigError(
            "this X-ray cannot be shown here", hint="keep the file, and open it in a DICOM viewer"
        ) from None


def can_be_drawn(found: Any) -> bool:
    """Whether it is a grey picture of a kind that is understood."""
    return (
        found.file_meta.get("TransferSyntaxUID") in (*PLAIN, *PACKED)
        and found.get("PhotometricInterpretation") in GREY
        and found.get("BitsAllocated") in (8, 16)
        and 0 < found.Rows * found.Columns <= PIXELS_MAX
        and not {"ModalityLUTSequence", "SharedFunctionalGroupsSequence"} & set(found.dir())
    )


def stored_pixels(found: Any) -> tuple[Any, Callable[[int], int]]:
    """The picture for Pillow, and which stored value each of its numbers stands for."""
    from PIL import Image
    from pydicom.encaps import get_frame
    from pydicom.pixels.decoders.base import get_decoder
    from pydicom.pixels.utils import get_j2k_parameters

    syntax, size = found.file_meta.TransferSyntaxUID, (found.Columns, found.Rows)
    bits, signed = int(found.BitsStored), found.PixelRepresentation == 1
    half = signed << (bits - 1)
    if syntax in PLAIN:
        raw, _ = get_decoder(syntax).as_buffer(found, index=0)
        picture = Image.frombytes("L" if found.BitsAllocated == 8 else "I;16", size, bytes(raw))
        return picture, lambda number: ((number & (2**bits - 1)) ^ half) - half
    frame = get_frame(found.PixelData, 0, number_of_frames=int(found.get("NumberOfFrames") or 1))
    picture = Image.open(io.BytesIO(frame), formats=[PACKED[syntax]])
    reported = get_j2k_parameters(frame) or {"precision": 8, "is_signed": False}
    if reported["is_signed"] != signed or picture.mode not in ("L", "I;16"):
        raise ValueError  # file and picture disagree
    # Pillow fills its 8 or 16 bits from the left, and begins signed values at 0.
    precision = int(reported["precision"])
    spare, half = (8 if picture.mode == "L" else 16) - precision, signed << (precision - 1)
    return picture, lambda number: (number >> spare) - half


def _greys(found: Any, stored: Callable[[int], int], ends: tuple[int, int]) -> list[int]:
    """The grey, 0 to 255, of each number that a pixel can have."""
    slope, shift = float(found.get("RescaleSlope") or 1), float(found.get("RescaleIntercept") or 0)
    values = [stored(number) * slope + shift for number in range(2**16)]
    share = _table(found) or _window(found, values[ends[0] : ends[1] + 1])
    greys = [round(255 * min(1, max(0, share(value)))) for value in values]
    return [255 - each for each in greys] if found.PhotometricInterpretation == GREY[0] else greys


def _table(found: Any) -> Callable[[float], float] | None:
    """How bright a value is by the file's first table (C.11.2.1.1), if it has one."""
    if not found.get("VOILUTSequence"):
        return None
    table = found.VOILUTSequence[0]
    _, first, bits = table.LUTDescriptor
    greys = array("H", table.LUTData)
    return lambda value: float(
        greys[min(len(greys) - 1, max(0, int(value) - first))] / (2**bits - 1)
    )


def _window(found: Any, values: list[float]) -> Callable[[float], float]:
    """The same by its first window (C.11.2.1.2 and 3); without one, from the least to the most."""
    if found.get("WindowWidth") is None or found.get("WindowCenter") is None:
        least, most = min(values), max(values)
        return lambda value: (value - least) / (most - least or 1)
    middle, width = (float(_all(found[name])[0]) for name in ("WindowCenter", "WindowWidth"))
    function = found.get("VOILUTFunction") or "LINEAR"
    if function == "SIGMOID":
        return lambda value: 0.5 + math.tanh(2 * (value - middle) / width) / 2
    if function == "LINEAR":
        middle, width = middle - 0.5, width - 1
    if width < 0 or function not in ("LINEAR", "LINEAR_EXACT"):
        raise ValueError  # no window
    return lambda value: (value - middle) / width + 0.5 if width else float(value > middle)


def _shape_of_pixels(found: Any) -> tuple[float, float]:
    """Height and width of one, in any unit."""
    for name in ("PixelSpacing", "ImagerPixelSpacing", "PixelAspectRatio"):
        if found.get(name) and len(sides := _all(found[name])) == 2 and min(sides) > 0:
            return float(sides[0]), float(sides[1])
    return 1, 1


def _all(element: Any) -> list[Any]:
    return list(element.value) if element.VM > 1 else [element.value]
