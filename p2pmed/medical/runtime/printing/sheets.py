"""A patient summary on paper: a PDF with its signed QR code.

Rule of this file: the page holds what the summary's headings say, in order, newest first, and
who made it when; a reader checks the code, not the paper. The same summary gives the same bytes.
Made by reportlab (BSD; the extra ``print``), which is loaded when something is printed. What is
not Latin is set in the font files of this machine that have it (the caller's, then ``FONTS``),
embedded and reduced to the characters that occur; else in one that PDF viewers bring themselves
(``STSong-Light``). A line whose letters may be missing or misplaced is marked, never left blank;
such a name stands in Latin letters too. No font is shipped.
Implements ``spec/summary.md``, clause 16.
"""

from __future__ import annotations

import contextlib
import re
import struct
import unicodedata
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.util import find_spec
from io import BytesIO
from pathlib import Path
from typing import Any, Final

from p2pmed.errors import INPUT_ERRORS, Invalid
from p2pmed.extras import OptionalExtra
from p2pmed.functions.columns import death
from p2pmed.medical.fhir.instants import day_of
from p2pmed.medical.record.names.romanisation import han_words, is_han, latin
from p2pmed.medical.runtime.printing.bidi import drawn
from p2pmed.sentences import join_sentences, say, say_as
from p2pmed.values import Value, replace

PAGES_MAX: Final = 20
NO_FONT: Final = "(this machine has no font for the name: print again with --font)"
MARK: Final = "[!]"
MARKED: Final = say(
    "[!] marks a line that this computer's fonts cannot print reliably: letters may be missing"
    " or misplaced. Read that line in the record, or print from the clinic's pages."
)
NO_LETTER: Final = "?"
SHAPED: Final = re.compile(
    "[\u0700-\u074f\u07c0-\u07ff\u0900-\u0dff\u0f00-\u109f\u1780-\u18af\ua9e0-\ua9ff\uaa60-\uaa7f]"
)
"""Scripts whose letters join or change places: Syriac, N'Ko, those of India and Sri Lanka, Tibetan,
Burmese, Khmer and Mongolian. HarfBuzz shapes those that run from left to right."""
STACKING: Final = 9
"""The combining class of a virama, which binds the next consonant to the one before."""
FONT_BYTES_MAX: Final = 40 * 1024 * 1024
BODY, SMALL, HEAD, TITLE = 9.5, 8.0, 11.5, 16.0
LEADING: Final = 1.35
CUT: Final = "There is more: the whole summary is in the record."
LATIN: Final = "Helvetica"
VIEWERS_OWN: Final = "STSong-Light"
"""Adobe-GB1: every viewer with Chinese fonts at all shows it; others leave it blank."""
FONTS: Final = (
    "/usr/share/fonts/truetype/droid/DroidSansFallbackFull.ttf",
    "/usr/share/fonts/truetype/wqy/wqy-microhei.ttc",
    "/usr/share/fonts/truetype/wqy/wqy-zenhei.ttc",
    "/usr/share/fonts/truetype/arphic/uming.ttc",
    "/usr/share/fonts/truetype/dejavu/DejaVuSans.ttf",
    "/usr/share/fonts/truetype/freefont/FreeSans.ttf",
    "/usr/share/fonts/truetype/freefont/FreeSerif.ttf",
    "/usr/share/fonts/truetype/padauk/Padauk-Regular.ttf",
    *(
        f"/usr/share/fonts/truetype/noto/NotoSans{script}-Regular.ttf"
        for script in ("Myanmar", "Devanagari", "Bengali", "Thai", "Lao", "Khmer", "Ethiopic")
    ),
    "C:/Windows/Fonts/msyh.ttc",
    "C:/Windows/Fonts/simhei.ttf",
    "C:/Windows/Fonts/arial.ttf",
    "C:/Windows/Fonts/Nirmala.ttf",
    "C:/Windows/Fonts/mmrtext.ttf",
    "/System/Library/Fonts/Supplemental/Arial Unicode.ttf",
    "/System/Library/Fonts/STHeiti Light.ttc",
)
"""Fonts with TrueType outlines, where Debian, Windows and macOS put them: first those with Chinese,
then those with Arabic, Hebrew and Georgian, or the scripts of South and South-East Asia."""
NOTE: Final = "Scan the code with `p2pmed verify --qr` to check who signed this."


class Sheet:
    """What is printed."""

    def __init__(
        self,
        *,
        person: dict[str, str],
        made_ms: int,
        maker: str,
        headings: Sequence[tuple[str, Sequence[str]]],
        notes: Sequence[str],
        code: str,
        intro: Sequence[str] = (),
        marked: str = MARKED,
    ) -> None:
        self.person = person
        """``name``, ``birth_date``, ``gender``, ``died``."""
        self.made_ms = made_ms
        self.maker = maker
        self.headings = headings
        """Title and lines, in order."""
        self.notes = notes
        self.code = code
        self.intro = intro
        """The lines under the name, the last in small print; without them, the English ones."""
        self.marked = marked

    @property
    def wide(self) -> frozenset[str]:
        """The characters that Helvetica does not have, in the forms in which they are drawn."""
        return frozenset(char for text in self.texts for char in drawn(text) if not _is_latin(char))

    @property
    def texts(self) -> tuple[str, ...]:
        """Every line that comes from the record."""
        lines = [line for title, found in self.headings for line in (title, *found)]
        return (*self.person.values(), self.maker, *self.notes, *self.intro, self.marked, *lines)

    def __repr__(self) -> str:
        return f"<Sheet of {len(self.headings)} headings>"


def introduction(person: Mapping[str, str], made_ms: int, maker: str) -> tuple[str, ...]:
    """Birth, sex and death; of which day the summary is; and who made it."""
    born = say("born {0}", say_as("day", day) if (day := person["birth_date"]) else say("unknown"))
    sex = say_as("choice", person["gender"]) if person["gender"] else say("gender unknown")
    return (
        join_sentences(", ", filter(None, (born, sex, death(person)))),
        say("Patient summary as of {0}", say_as("day", str(day_of(made_ms)))),
        say("made by {0}", maker),
    )


def print_sheet(sheet: Sheet, *, font: Path | None = None, paper: str = "a4") -> bytes:
    """The PDF, for a paper of ``PAPERS``. ``font`` is a TrueType file that is tried before this
    machine's.

    Raises ``Invalid`` if reportlab is not installed, or the font cannot be embedded.
    """
    try:
        from reportlab.pdfgen.canvas import Canvas
    except ImportError:
        raise OptionalExtra.PRINT.missing() from None
    fonts, on = _fonts(font, sheet), PAPERS[paper]
    while True:
        into = BytesIO()
        canvas = Canvas(into, pagesize=(on.width, on.height), invariant=1, pageCompression=1)
        canvas.setTitle(f"Patient summary as of {day_of(sheet.made_ms)}")
        page = _Page(canvas, fonts, on)
        page.head(sheet)
        for title, lines in sheet.headings:
            page.heading(title, lines)
        page.notes(sheet.notes)
        canvas.save()
        if not on.is_roll or page.unused <= 1:
            return into.getvalue()
        on = replace(on, height=on.height - page.unused)  # the paper ends where the words do


def marked_lines(sheet: Sheet, *, font: Path | None = None) -> int:
    """How many lines ``print_sheet`` marks because their letters may be missing or misplaced."""
    fonts = _fonts(font, sheet)
    return sum(_is_doubtful(text, fonts) for text in sheet.texts)


def _fonts(path: Path | None, sheet: Sheet) -> dict[str, str]:
    """A registered font for each character that Helvetica lacks and some font has."""
    from reportlab.pdfbase import pdfmetrics
    from reportlab.pdfbase.cidfonts import UnicodeCIDFont

    def letters(name: str) -> set[str]:
        glyphs = pdfmetrics.getFont(name).face.charToGlyph
        return {char for char in wanted if glyphs.get(ord(char))}

    def is_enough(name: str) -> bool:
        return has[name] == wanted and all(_shapes(name, c) for c in wanted if SHAPED.match(c))

    def rank(name: str) -> tuple[int, int]:
        return -sum(_shapes(name, char) for char in has[name]), -len(has[name])

    # Lines are measured before Arabic letters are joined, so both forms need a font.
    wanted = {char for text in sheet.texts for char in text if not _is_latin(char)} | sheet.wide
    fonts: dict[str, str] = {}
    if path is not None:
        given = _embedded(path)
        fonts = dict.fromkeys(letters(given), given)
        wanted -= fonts.keys()
    has: dict[str, set[str]] = {}
    for known in filter(Path.is_file, map(Path, FONTS)):
        if not wanted or any(map(is_enough, has)):
            break
        with contextlib.suppress(*INPUT_ERRORS, OSError):
            name = _embedded(known)
            has[name] = letters(name)
    for name in sorted(has, key=rank):
        fonts = {char: name for char in has[name] if _shapes(name, char)} | fonts
    for name in sorted(has, key=lambda each: -len(has[each])):
        fonts = dict.fromkeys(has[name], name) | fonts
    if chinese := [char for char in wanted if char not in fonts and _is_in(char, "gbk")]:
        pdfmetrics.registerFont(UnicodeCIDFont(VIEWERS_OWN))
        fonts |= dict.fromkeys(chinese, VIEWERS_OWN)
    return fonts


def _is_doubtful(text: str, fonts: Mapping[str, str]) -> bool:
    """Whether letters of ``text`` may be missing on the paper, or stand in the wrong place."""
    wide = (char for char in drawn(text) if not _is_latin(char) and not _is_invisible(char))
    used = {char: fonts.get(char, VIEWERS_OWN) for char in wide}
    is_unshaped = any(SHAPED.match(char) and not _shapes(used[char], char) for char in used)
    is_mixed = any(len({*map(fonts.get, w)}) > 1 for w in re.findall(f"{SHAPED.pattern}+", text))
    return is_unshaped or is_mixed or VIEWERS_OWN in used.values()


@cache
def _shapes(font: str, char: str) -> bool:
    """Whether ``char`` needs shaping, and the font has rules for its script."""
    if not SHAPED.match(char) or not font.startswith("file-") or not find_spec("uharfbuzz"):
        return False
    import uharfbuzz
    from reportlab.pdfbase import pdfmetrics

    text = uharfbuzz.Buffer()
    text.add_str(char)
    text.guess_segment_properties()
    tags = pdfmetrics.getFont(font).hbFace.get_table_script_tags("GSUB")
    scripts = {*map(uharfbuzz.ot_tag_to_script, tags)} - {"Mong"}  # that runs downwards
    return bool(text.direction == "ltr" and scripts and text.script in (*scripts, None))


def _begins_syllable(before: str, char: str) -> bool:
    is_bound = unicodedata.combining(before) == STACKING and before != "\u103a"  # Burmese asat
    return not is_bound and not unicodedata.category(char).startswith("M")


def _is_invisible(char: str) -> bool:
    return unicodedata.category(char) == "Cf"


def _embedded(path: Path) -> str:
    """Register a font file. Raises ``Invalid`` if it cannot be embedded."""
    from reportlab.pdfbase import pdfmetrics
    from reportlab.pdfbase.ttfonts import TTFError, TTFont

    if not path.is_file() or path.stat().st_size > FONT_BYTES_MAX:
        raise Invalid(say("{0}: no font file of at most {1} bytes", path, FONT_BYTES_MAX))
    name = f"file-{path.stem}"
    try:
        pdfmetrics.registerFont(TTFont(name, str(path)))
    except TTFError, ValueError, KeyError, IndexError, struct.error:
        raise Invalid(
            say("{0}: not a font that can be embedded", path),
            hint="TrueType outlines are needed (.ttf); fonts with PostScript outlines are not read",
        ) from None
    return name


def _in_latin(name: str) -> str:
    """A name as it is read: pinyin for Han, family name first; letters for letters."""
    if is_han(name[0]):
        return " ".join(han_words("".join(name.split()))).title()
    return " ".join(map(latin, name.casefold().split())).title()


def _is_latin(text: str) -> bool:
    return _is_in(text, "cp1252")


def _is_in(text: str, encoding: str) -> bool:
    try:
        text.encode(encoding)
    except UnicodeEncodeError:
        return False
    return True


class _Page:
    """Where the pen stands."""

    def __init__(self, canvas: Any, fonts: Mapping[str, str], paper: Paper) -> None:
        self._canvas = canvas
        self._fonts = fonts
        self._paper = paper
        self._y = paper.height - paper.margin
        self._right = paper.width - paper.margin
        """Where lines end: further left beside the code."""
        self._beside = 0.0
        self._pages = 1

    @property
    def unused(self) -> float:
        """How much of a roll's only page is empty."""
        return self._y - self._paper.margin if self._pages == 1 else 0.0

    def head(self, sheet: Sheet) -> None:
        """Whose summary, as of when, by whom, and the code."""
        self._code(sheet.code)
        name = sheet.person["name"] or "(no name)"
        self._write(name, TITLE)
        if _is_doubtful(name, self._fonts):
            # Where the viewer has no such font either, the sheet must still say whose it is.
            read = _in_latin(name)
            self._write(read if _is_latin(read) else NO_FONT, HEAD)
        *lines, note = sheet.intro or (
            *introduction(sheet.person, sheet.made_ms, sheet.maker),
            NOTE,
        )
        for line in lines:
            self._write(line, BODY)
        self._write(note, SMALL)
        if any(_is_doubtful(text, self._fonts) for text in sheet.texts):
            self._write(sheet.marked, BODY)

    def heading(self, title: str, lines: Sequence[str]) -> None:
        """One section: never its title alone at the foot of a page."""
        self._need(HEAD * LEADING + 2 * BODY * LEADING)
        self._y -= BODY * 0.6
        self._write(title, HEAD)
        for line in lines or ("nothing in the available records",):
            self._write(f"·  {line}", BODY, indent=10)

    def notes(self, notes: Sequence[str]) -> None:
        """What the reader must know of the whole."""
        self._y -= BODY
        for note in notes:
            self._write(note, SMALL)

    # --- the pen ------------------------------------------------------------------------------

    def _write(self, text: str, size: float, indent: float = 0.0) -> None:
        if _is_doubtful(text, self._fonts):
            text = f"{MARK} {text}"
        for line in self._broken(text, size, indent):
            self._need(size * LEADING)
            if self._pages > PAGES_MAX:
                return
            self._y -= size * LEADING
            x = self._paper.margin + indent
            for run, font in self._runs(drawn(line)):
                self._canvas.setFont(font, size)
                x += self._draw(x, run, font, size)
            if SHAPED.search(line):  # its letters reach further down
                self._y -= size * 0.3

    def _draw(self, x: float, run: str, font: str, size: float) -> float:
        """Draw letters of one font; their width."""
        if not any(_shapes(font, char) for char in run):
            self._canvas.drawString(x, self._y, run)
            return self._width(run, font, size)
        from reportlab.pdfbase.ttfonts import shapeStr

        shaped = shapeStr(run, font, size, force=True)
        # Whoever copies or searches the text gets the letters, not their shapes.
        self._canvas.addLiteral(f"/Span <</ActualText <feff{run.encode('utf-16-be').hex()}>>> BDC")
        text = self._canvas.beginText(x, self._y)
        text.textOut(shaped)
        self._canvas.drawText(text)
        self._canvas.addLiteral("EMC")
        return float(sum(each.x_advance for each in shaped.__shapeData__)) * size / 1_000

    def _need(self, height: float) -> None:
        """Begin a page if the next lines do not fit on this one."""
        paper = self._paper
        right = paper.width - paper.margin
        if self._beside and self._y - height < self._beside:
            self._y, self._beside, self._right = min(self._y, self._beside), 0.0, right
        # Half a point: a roll's page was measured to end here.
        if self._y - height < paper.margin - 0.5 and self._pages <= PAGES_MAX:
            if self._pages == PAGES_MAX:
                self._canvas.setFont(LATIN, SMALL)
                self._canvas.drawString(paper.margin, paper.margin - SMALL, CUT)
            else:
                self._canvas.showPage()
            self._pages += 1
            self._y, self._beside, self._right = paper.height - paper.margin, 0.0, right

    def _broken(self, text: str, size: float, indent: float) -> list[str]:
        """``text`` in lines that fit: at a space, or before any character of another script."""
        capacity, lines, line, width, space = (
            self._right - self._paper.margin - indent,
            [],
            "",
            0.0,
            -1,
        )
        for char in text:
            width += self._character_width(char, size)
            if width > capacity and line:
                cut = space if space > 0 else len(line)
                while (
                    space <= 0
                    and cut > 1
                    and not _begins_syllable(*(line + char)[cut - 1 : cut + 1])
                ):
                    cut -= 1
                lines.append(line[:cut].rstrip())
                line, space = line[cut:].lstrip(), -1
                width = sum(self._character_width(each, size) for each in line + char)
            line += char
            is_begun = len(line) > len(f"{MARK} ·  ") or not line.endswith(("· ", "·  "))
            if (char == " " and is_begun) or ord(char) > 0x2E80:  # a lone bullet reads as a blank
                space = len(line)
        return [*lines, line] if line or not lines else lines

    def _runs(self, text: str) -> list[tuple[str, str]]:
        """Pieces of one font each: Helvetica for what it has."""
        runs: list[tuple[str, str]] = []
        for char in text:
            font, shown = self._fonts.get(char, LATIN), char
            if font == LATIN and not _is_latin(char):
                shown = "" if _is_invisible(char) else NO_LETTER
            if runs and runs[-1][1] == font:
                runs[-1] = (runs[-1][0] + shown, font)
            else:
                runs.append((shown, font))
        return runs

    def _character_width(self, char: str, size: float) -> float:
        """The width of one character; an Arabic letter is measured unjoined."""
        return sum(self._width(run, font, size) for run, font in self._runs(char))

    def _width(self, text: str, font: str, size: float) -> float:
        return float(self._canvas.stringWidth(text, font, size))

    def _code(self, text: str) -> None:
        """The QR code, at the right or across a roll: a rectangle for each run of dark modules."""
        import segno

        rows = segno.make(text, error="m", micro=False, boost_error=False).matrix
        side = self._paper.code_side
        module = side / len(rows)
        left, top = self._paper.width - self._paper.margin - side, self._y
        self._canvas.setFillGray(0)
        for number, row in enumerate(rows):
            start = None
            for column, dark in enumerate((*row, 0)):
                if dark and start is None:
                    start = column
                elif not dark and start is not None:
                    width = (column - start) * module
                    y = top - (number + 1) * module
                    self._canvas.rect(left + start * module, y, width, module, stroke=0, fill=1)
                    start = None
        if self._paper.is_roll:
            self._y = top - side - 4 * module
            return
        self._right = left - 4 * module
        self._beside = top - side


# --- papers that a clinic prints on: sheets, and the rolls of receipt printers ----------------
# A roll has no length: its page is as long as what stands on it. Lengths are in points (1/72 inch).

ROLL_POINTS_MAX: Final = 14_400.0
"""The longest page that PDF viewers show (ISO 32000-1, Annex C): five metres."""


class Paper(Value, kw_only=True):
    """One paper."""

    width: float
    height: float
    margin: float
    code_side: float
    """The printed code: at least a third of a millimetre for each of its modules."""
    is_roll: bool = False
    """Then the code stands above the words, not beside them."""


def _roll(width: float, printed: float) -> Paper:
    margin = (width - printed) / 2
    return Paper(
        width=width, height=ROLL_POINTS_MAX, margin=margin, code_side=printed, is_roll=True
    )


PAPERS: Final = {
    "a4": Paper(width=595.28, height=841.89, margin=51.0, code_side=170.0),
    "letter": Paper(width=612.0, height=792.0, margin=51.0, code_side=170.0),
    "a5": Paper(width=419.53, height=595.28, margin=28.0, code_side=170.0),
    "80mm": _roll(226.77, 204.09),
    "58mm": _roll(164.41, 136.06),
}
"""By name. Of a roll 72 and 48 mm are printed: the heads have 576 and 384 dots."""
