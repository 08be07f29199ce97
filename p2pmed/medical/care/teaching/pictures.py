"""A picture for teaching: its pixels in a new file, and nothing that was written beside them.

Rule: a new DICOM file gets the attributes that ``NUMBERS`` and ``CODES`` name, and no others. So
private tags, sequences, overlays and the preamble need not be searched. Only the frame that a
person was shown stays, unpacked, because a JPEG stream can hold comments. Blocking.
"""

from __future__ import annotations

import io
import re
from array import array
from collections.abc import Sequence
from typing import Any, Final, TypeAlias

from p2pmed.errors import Invalid
from p2pmed.medical.patient.attachments import SHORT_BYTES_MAX, opened_photo, xrays
from p2pmed.medical.record.names.anonymiser import Names
from p2pmed.values import Redacted

Box: TypeAlias = tuple[int, int, int, int]
"""Left, top, right and bottom, in hundredths of the picture."""

SIDES: Final = (2_000, 1_600, 1_200, 800, 400)
SECONDARY_CAPTURE: Final = "1.2.840.10008.5.1.4.1.1.7"
NUMBERS: Final = (
    *("PixelSpacing", "ImagerPixelSpacing", "PixelAspectRatio", "SliceThickness", "KVP"),
    *("RescaleSlope", "RescaleIntercept", "WindowCenter", "WindowWidth"),
    *("RepetitionTime", "EchoTime", "MagneticFieldStrength"),
)
CODES: Final = (
    *("Modality", "BodyPartExamined", "ViewPosition", "Laterality", "ImageLaterality"),
    *("PatientOrientation", "PatientSex", "VOILUTFunction"),
)
EMPTY: Final = (
    *("PatientName", "PatientID", "PatientBirthDate", "StudyDate", "StudyTime", "StudyID"),
    *("AccessionNumber", "ReferringPhysicianName", "SeriesNumber", "InstanceNumber"),
)
"""Attributes that every such file has, though without a value."""
_VIEW: Final = re.compile(
    r"AP|PA|[LR]L[DO]?|[LR][AP]O|[LR]?_?LAT(?:ERAL)?|OBL(?:IQUE)?|AXIAL|CC|MLO?"
)
"""A view is often typed by hand, so only the usual ones stay."""
_CODE: Final = re.compile(r"[A-Z_]{1,16}")


class Cleaned(Redacted, kw_only=True):
    """What is left of a picture."""

    jpeg: bytes
    dicom: bytes = b""
    has_text: bool = False
    """Whether its header says that text is burned in. Most headers say nothing."""
    frames: int = 1


def is_dicom(raw: bytes) -> bool:
    """By its first bytes, whatever it is called."""
    return raw[128:132] == b"DICM"


def cleaned(raw: bytes, boxes: Sequence[Box], names: Names, uids: Sequence[int]) -> Cleaned:
    """With ``boxes`` blacked out. ``uids`` are three random numbers. Raises ``Invalid``."""
    if not is_dicom(raw):
        return Cleaned(jpeg=_small(_covered(opened_photo(raw), boxes, 0)))
    with xrays.opened(raw, pixels=True) as found:
        from PIL import Image

        new, file = _header(found, names, uids), io.BytesIO()
        if is_grey := xrays.can_be_drawn(found):
            _put_greys(new, found, boxes)
        else:
            picture = _covered(_colours(found), boxes, 0)
            new.PhotometricInterpretation, new.PlanarConfiguration = "RGB", 0
            _put(new, picture.tobytes(), samples=3, allocated=8, stored=8, signed=0)
        new.save_as(file, enforce_file_format=True)
        if is_grey:
            picture = Image.open(io.BytesIO(xrays.drawn(file.getvalue(), SIDES[0])))
        return Cleaned(
            jpeg=_small(picture),
            dicom=file.getvalue(),
            has_text=found.get("BurnedInAnnotation") == "YES",
            frames=int(found.get("NumberOfFrames") or 1),
        )


def _covered(picture: Any, boxes: Sequence[Box], colour: int) -> Any:
    wide, high = picture.size
    for left, top, right, bottom in boxes:
        ends = -(-wide * right // 100), -(-high * bottom // 100)
        picture.paste(colour, (wide * left // 100, high * top // 100, *ends))
    return picture


def _small(picture: Any) -> bytes:
    """A JPEG that fits into a log."""
    for side in SIDES:
        picture.thumbnail((side, side))
        picture.save(written := io.BytesIO(), format="JPEG", quality=85)
        if written.tell() <= SHORT_BYTES_MAX:
            return written.getvalue()
    raise Invalid(
        "a photograph is too large to send", hint="take another photograph of a smaller area"
    )


def _header(found: Any, names: Names, uids: Sequence[int]) -> Any:
    from pydicom.dataset import Dataset, FileMetaDataset

    new: Any = Dataset()
    new.file_meta = FileMetaDataset()
    new.file_meta.TransferSyntaxUID = xrays.PLAIN[1]
    new.update(dict.fromkeys((*EMPTY, "PatientSex", "PatientOrientation"), None))
    new.Modality = "OT"
    for name in (*NUMBERS, *CODES):
        element = found[name] if name in found else None
        if element is None or not element.VM:
            continue
        values = list(element.value) if element.VM > 1 else [element.value]
        shape = _VIEW if name == "ViewPosition" else _CODE
        if name in NUMBERS:
            setattr(new, name, [str(each) for each in values if abs(float(each)) < 1e7])
        elif all(shape.fullmatch(each) and names.without(each) == each for each in values):
            setattr(new, name, values)
    new.StudyInstanceUID, new.SeriesInstanceUID, new.SOPInstanceUID = (f"2.25.{e}" for e in uids)
    new.SOPClassUID, new.ConversionType = SECONDARY_CAPTURE, "WSD"
    new.Rows, new.Columns = found.Rows, found.Columns
    new.PatientIdentityRemoved, new.LongitudinalTemporalInformationModified = "YES", "REMOVED"
    new.DeidentificationMethod = "p2pmed: pixels and a list of attributes, in a new file"
    return new


def _put(
    new: Any, pixels: bytes, *, samples: int, allocated: int, stored: int, signed: int
) -> None:
    new.SamplesPerPixel, new.PixelRepresentation = samples, signed
    new.BitsAllocated, new.BitsStored, new.HighBit = allocated, stored, stored - 1
    new.add_new("PixelData", "OB" if allocated == 8 else "OW", pixels + bytes(len(pixels) % 2))


def _put_greys(new: Any, found: Any, boxes: Sequence[Box]) -> None:
    """The stored values as they were; bits beside them, which may hold an overlay, go."""
    from pydicom.dataset import Dataset

    picture, stored = xrays.stored_pixels(found)
    if picture.size != (found.Columns, found.Rows):
        raise ValueError  # another size
    picture = _covered(picture.convert("I"), boxes, 0)
    signed, table = int(found.PixelRepresentation), [stored(each) for each in range(2**16)]
    values = array("h" if signed else "H", map(table.__getitem__, array("i", picture.tobytes())))
    new.PhotometricInterpretation = found.PhotometricInterpretation
    _put(new, values.tobytes(), samples=1, allocated=16, stored=16, signed=signed)
    for each in (found.get("VOILUTSequence") or ())[:1]:
        window = Dataset()
        window.add_new("LUTDescriptor", "SS" if signed else "US", list(each.LUTDescriptor))
        window.add_new("LUTData", "OW", array("H", each.LUTData).tobytes())
        new.VOILUTSequence = [window]


def _colours(found: Any) -> Any:
    """The first frame of a colour picture, in RGB. Raises ``ValueError`` for other kinds."""
    from PIL import Image
    from pydicom.encaps import get_frame
    from pydicom.pixels.decoders.base import get_decoder

    syntax, size = found.file_meta.TransferSyntaxUID, (found.Columns, found.Rows)
    space, count = found.PhotometricInterpretation, size[0] * size[1]
    if (found.SamplesPerPixel, found.BitsAllocated) != (3, 8) or not 0 < count <= xrays.PIXELS_MAX:
        raise ValueError  # another kind
    if syntax in xrays.PLAIN and space in ("RGB", "YBR_FULL"):
        raw, reported = get_decoder(syntax).as_buffer(found, index=0)
        mode = "RGB" if space == "RGB" else "YCbCr"
        if not reported["planar_configuration"]:
            return Image.frombytes(mode, size, bytes(raw)).convert("RGB")
        planes = [Image.frombytes("L", size, bytes(raw[count * at :])) for at in range(3)]
        return Image.merge(mode, planes).convert("RGB")
    form = xrays.PACKED[syntax]
    if (form == "JPEG") != space.startswith("YBR_FULL"):
        raise ValueError  # Pillow would show other colours
    frame = get_frame(found.PixelData, 0, number_of_frames=int(found.get("NumberOfFrames") or 1))
    picture = Image.open(io.BytesIO(frame), formats=[form])
    if (picture.size, picture.mode) != (size, "RGB"):
        raise ValueError  # file and picture disagree
    return Image.frombytes("RGB", size, picture.tobytes())
