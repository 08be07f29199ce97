"""Reads the text of HL7 v2: character sets, segments, escapes and times; writes acknowledgements.

Bytes are decoded before they are split: in GBK, a character may end in the byte of a delimiter.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import date, datetime, tzinfo
from typing import Final

from p2pmed.errors import InvalidTransaction
from p2pmed.sentences import say
from p2pmed.values import Redacted

MESSAGE_BYTES_MAX: Final = 4 * 1024 * 1024
SEGMENTS_MAX: Final = 2_000
LINES_MAX: Final = 100_000
"""The most lines in one message, those within its texts and files included."""
MARKS_MAX: Final = 200_000
"""The most delimiters and escapes in one message."""
REPETITIONS_MAX: Final = 10_000
HEADER_BYTES_MAX: Final = 4_096
CHARSETS: Final = {
    **dict.fromkeys(("ASCII", "UNICODE", "UNICODEUTF8", "UTF8"), "utf-8"),
    **dict.fromkeys(("GBK", "GB2312", "GB18030", "GB180302000", "CP936"), "gb18030"),
    **{f"{iso}8859{n}": f"iso8859-{n}" for iso in ("", "ISO") for n in (*range(1, 10), 15)},
    "BIG5": "big5",
    **dict.fromkeys(("ISOIR87", "ISOIR159"), "iso2022_jp_ext"),
    "KSX1001": "euc_kr",
}
"""Python's codec by MSH-18, without punctuation. GB 18030 contains GBK, and UTF-8 ASCII."""
_CONDITIONS: Final = ("AL", "ER", "SU", "NE")
"""When MSH-15 or MSH-16 wants an acknowledgement: always, on error, on success, never."""
# Bytes are split before each message names its encoding; joined files have a mark before each.
_START: Final = re.compile(rb"(?:^|(?<=[\r\n\x0b]))(?:\xef\xbb\xbf)?(?=MSH[^\w\s])")
_NEXT: Final = re.compile(rb"MSH(?:(?<=[\r\n\x0b]MSH)|(?<=[\r\n\x0b]\xef\xbb\xbfMSH))[^\w\s]")
"""Finds the start of the next message. The pattern begins with letters, for speed."""
_BEYOND_ASCII: Final = re.compile(rb"[\x1b\x80-\xff]")
_BATCH: Final = re.compile(rb"\r[FB][HT]S(?!\w)[^\r]*")
_COMMENT: Final = re.compile(rb"\r#[^\r]*")
_PERSON: Final = re.compile(rb"\r(?=PID[^\w\s])")
_EVENT: Final = re.compile(rb"\rEVN[^\w\s][^\r]*")
_TIME: Final = re.compile(
    r"(\d{4})(?:-?(\d\d)(?:-?(\d\d)(?:[ T]?(\d\d)(?::?(\d\d)(?::?(\d\d)(?:\.\d+)?)?)?)?)?)?"
    r"(Z|[+-]\d\d:?\d\d)?",
    re.ASCII,
)
_MINUTE: Final = re.compile(r"^(20\d\d)([01]\d)([0-3]\d)([0-2]\d)([0-5]\d)(?:00)?(?=$|[+-]\d{4}$)")


class Unwanted(InvalidTransaction):
    """A message that is refused for its type or size, and not for a fault in it."""


class CutOff(InvalidTransaction):
    """The error for a file's last message if it ends within a segment."""


class Segment(Redacted, kw_only=True):
    """One line of a message. Fields and components are numbered as in the standard."""

    fields: tuple[str, ...]
    marks: str
    """The delimiters of fields, components, repetitions, escapes and subcomponents."""
    charset: str

    @property
    def name(self) -> str:
        """Such as ``PID``."""
        return self.fields[0]

    def raw(self, field: int) -> str:
        """A field as it was sent."""
        return self.fields[field] if field < len(self.fields) else ""

    def repeats(self, field: int) -> list[list[str]]:
        """The unescaped components of each repetition; subcomponents are joined by ``&``."""
        every = (each.split(self.marks[1]) for each in self.raw(field).split(self.marks[2]))
        return [[self._plain(part).strip() for part in parts] + [""] * 9 for parts in every]

    def get(self, field: int, component: int = 1) -> str:
        """A component of the first repetition, or empty."""
        parts = self.raw(field).partition(self.marks[2])[0].split(self.marks[1])
        return self._plain(parts[component - 1]).strip() if component <= len(parts) else ""

    def text(self, field: int, between: str = "\n") -> str:
        """A whole field as text, each repetition on a line: senders leave ``^`` unescaped.

        They leave ``~`` unescaped too, so between two digits it stays: ``1~3`` may be a range.
        """
        first, *rest = parts = [*map(self._plain, self.raw(field).split(self.marks[2]))]
        joined = (
            ("~" if before[-1:].isdecimal() and each[:1].isdecimal() else between) + each
            for before, each in zip(parts, rest, strict=False)
        )
        return "".join((first, *joined)).strip()

    def words(self, field: int) -> str:
        """Format a whole field for display: components joined by spaces, times readable."""
        if not (raw := self.raw(field)):
            return ""
        inner = re.compile(f"[{re.escape(self.marks[1] + self.marks[4])}]")
        every = (map(self._plain, inner.split(each)) for each in raw.split(self.marks[2]))
        said = (" ".join(dict.fromkeys(filter(None, map(str.strip, each)))) for each in every)
        text = ", ".join(filter(None, said))
        return _MINUTE.sub(r"\1-\2-\3 \4:\5", text)

    def blank(self) -> Segment:
        """A segment without name or fields, in place of one that is missing."""
        return Segment(fields=("",), marks=self.marks, charset=self.charset)

    def _plain(self, text: str) -> str:
        if text == '""':
            return ""
        if self.marks[3] not in text and text.isprintable():
            return text
        escape = re.escape(self.marks[3])
        known = r"[FSRETHN]|X(?:[0-9A-Fa-f]{2})+|\.(?:br|sp|fi|nf|ce|in|ti|sk)[ +\-\d]*"
        text = re.sub(f"{escape}({known}){escape}", self._unescaped, text)
        return re.sub(r"[\x00-\x08\x0b-\x1f]", "", text.replace("\r\n", "\n").replace("\r", "\n"))

    def _unescaped(self, found: re.Match[str]) -> str:
        if found[1] in "FSRET":
            return self.marks["FSRET".index(found[1])]
        if found[1][0] == "X":
            with suppress(UnicodeDecodeError):
                return bytes.fromhex(found[1][1:]).decode(self.charset)
            return found[0]
        return "\n" if found[1].startswith((".br", ".sp", ".ce")) else ""


def first_of(segments: Sequence[Segment], name: str, header: Segment) -> Segment:
    """Find the first HL7 segment of a type, such as ``PID``; a blank one if there is none."""
    return next((each for each in segments if each.name == name), None) or header.blank()


def is_cut_off(raw: bytes) -> bool:
    """Whether a file ends within a segment or an MLLP frame; a batch's trailer needs no end."""
    raw = raw.rstrip(b"\x1a\t \0")
    last = raw[max(raw.rfind(b"\r"), raw.rfind(b"\n"), raw.rfind(b"\x1c")) + 1 :]
    is_open = bool(last) and not re.match(rb"[FB]TS(\W|$)", last)
    return not raw or is_open or raw.rfind(b"\x0bMSH") > raw.rfind(b"\x1c")


def messages_in(raw: bytes) -> Iterator[bytes]:
    """Split bytes into HL7 v2 messages, removing batch headers and MLLP framing.

    Stray text is yielded as a message of its own.
    """
    for piece in _START.split(raw):
        kept = b"\r" + piece.removeprefix(codecs.BOM_UTF8).replace(b"\x1c", b"")
        kept = kept.replace(b"\r\n", b"\r").replace(b"\n", b"\r")
        kept = _BATCH.sub(b"", kept if piece.startswith(b"MSH") else _COMMENT.sub(b"", kept))
        if kept := kept.strip(b"\x0b\x1a\r\n\t "):
            yield kept


def messages_of(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Split a byte stream into HL7 v2 messages, truncating oversized ones.

    They are cut just beyond the size limit.
    """
    held, is_too_long = bytearray(), False
    for chunk in chunks:
        start = max(len(held) - 3, 0)
        held += chunk
        if cuts := [each.start() for each in _NEXT.finditer(held, start)]:
            whole = bytes(held[cuts[0] if is_too_long else 0 : cuts[-1]])
            yield from messages_in(whole.removesuffix(codecs.BOM_UTF8))
            del held[: cuts[-1]]
            is_too_long = False
        if len(held) > 2 * MESSAGE_BYTES_MAX:  # line ends of two bytes count as one
            yield from () if is_too_long else [bytes(held[: MESSAGE_BYTES_MAX + 1])]
            del held[:-8]
            is_too_long = True
    yield from () if is_too_long else messages_in(bytes(held))


def by_person(raw: bytes) -> list[bytes]:
    """Split a multi-patient HL7 v2 message into one message per patient (PID segment).

    Each has the header and the event.
    """
    if len(raw) > MESSAGE_BYTES_MAX:
        return [raw]
    before, *people = _PERSON.split(raw, SEGMENTS_MAX)
    head = before.partition(b"\r")[0] + b"".join(_EVENT.findall(before)[:1])
    if len(people) < 2 or len(head) > HEADER_BYTES_MAX:
        return [raw]
    return [b"\r".join((head if at else before, each)) for at, each in enumerate(people)]


def header_of(raw: bytes, charset: str = "") -> Segment | None:
    """The MSH of a message that may be broken or cut off. ``charset`` holds if it names none."""
    line = re.split(rb"[\r\n]", raw[:HEADER_BYTES_MAX].lstrip())[0]
    charset = _named_codec(line) or charset or "utf-8"
    text = line.decode(charset, "replace")
    if not (found := re.match(r"MSH([^\w\s])([^\w\s]{2,5}?)\1", text)):
        return None
    marks = found[1] + found[2][:4] + "^~\\&"[len(found[2]) :]
    return Segment(
        fields=("MSH", found[1], *text.split(found[1])[1:]), marks=marks, charset=charset
    )


def read_message(raw: bytes, charset: str = "") -> list[Segment]:
    """The segments, MSH first. ``charset`` is the source's. Raises ``InvalidTransaction``."""
    if len(raw) > MESSAGE_BYTES_MAX:
        raise Unwanted(say("more than {0} bytes", MESSAGE_BYTES_MAX))
    if (header := header_of(raw, charset)) is None:
        raise InvalidTransaction.of("MSH", "missing")
    text, charset = _decoded(raw, header, charset), header.charset
    if max(text.count("\r"), text.count("\n")) > LINES_MAX:
        raise Unwanted(say("more than {0} segments", SEGMENTS_MAX))
    if (
        text.count(header.marks[2]) > REPETITIONS_MAX
        or sum(map(text.count, header.marks)) > MARKS_MAX
    ):
        raise Unwanted(say("too many fields or repetitions"))
    lines: list[list[str]] = []
    for line in filter(str.strip, re.split("[\r\n]", text.strip())):
        if not lines or re.match(f"[A-Z][A-Z0-9]{{2}}(?:{re.escape(header.marks[0])}|$)", line):
            lines.append([])
        lines[-1].append(line)  # a line break within a text begins no segment
    if len(lines) > SEGMENTS_MAX:
        raise Unwanted(say("more than {0} segments", SEGMENTS_MAX))
    every = _with_continuations(["\n".join(each).split(header.marks[0]) for each in lines])
    every[0].insert(1, header.marks[0])
    return [Segment(fields=tuple(each), marks=header.marks, charset=charset) for each in every]


def _decoded(raw: bytes, header: Segment, charset: str) -> str:
    """A message's text. ``charset`` is its source's."""
    # Senders do write a false MSH-18, and only a false UTF-8 shows when it is decoded.
    if charset and header.charset not in (charset, "utf-8") and _BEYOND_ASCII.search(raw):
        raise InvalidTransaction(
            say("MSH-18: the message names {0}, and its source {1}", header.charset, charset),
            hint="name its character set in MSH-18, or by `p2pmed import source --charset`",
        )
    try:
        text = raw.decode(charset := header.charset)
    except UnicodeDecodeError:
        text = ""
    if not text or (charset == "utf-8" and "\x1b$" in text):  # ISO 2022, which MSH-18 must name
        raise InvalidTransaction(
            say("MSH-18: the message is not in {0}", charset),
            hint="name its character set in MSH-18, or by `p2pmed import source --charset`",
        )
    return text


def _named_codec(header: bytes) -> str:
    """The codec that MSH-18 names; empty for none or ASCII. A later repetition extends the first.

    Before it is decoded, a character that ends in a delimiter's byte moves MSH-18 to the right.
    """
    fields = header.split(header[3:4] or b"|")[17:]
    names = (each for field in fields for each in field.split(header[5:6]))
    said = (each.partition(header[4:5])[0].decode("ascii", "ignore") for each in names)
    found = [codec_of(each) for each in said if each.strip().upper() != "ASCII"]
    return next((e for e in found if e not in ("", "utf-8")), "utf-8" * ("utf-8" in found))


def _with_continuations(segments: list[list[str]]) -> list[list[str]]:
    """Join each ADD to the segment before it. After a whole OBX of text, it continues the text."""
    found = segments[:1]
    for name, *fields in segments[1:]:
        last = found[-1]
        if name != "ADD":
            found.append([name, *fields])
        elif len(found) == 1:  # it continues another message
            found.append(["NTE", "", "", " ".join(fields)])
        elif (
            last[0] == "OBX"
            and len(last) > 6
            and len(fields) == 1
            and last[2] in ("TX", "FT", "ST")
        ):
            last[5] += fields[0]
        elif fields:
            last[-1:] = last[-1] + fields[0], *fields[1:]
    return found


def codec_of(name: str) -> str:
    """Python's codec for a character set's name, or empty."""
    return CHARSETS.get(re.sub(r"[\W_]", "", name.upper()), "")


def time_of(text: str, zone: tzinfo | None) -> str:
    """A FHIR dateTime as exact as ``text``, or empty. Without an offset it is in ``zone``, or in
    this machine's.
    """
    if not (found := _TIME.fullmatch(text.strip())):
        return ""
    year, month, day, hour, minute, second, offset = found.groups()
    try:
        if not hour:
            date(int(year), int(month or 1), int(day or 1))
            return "-".join(filter(None, (year, month, day)))
        normalised = f"{year}-{month}-{day}T{hour}:{minute or '00'}:{second or '00'}{offset or ''}"
        moment = datetime.fromisoformat(normalised)
        if not offset:
            moment = moment.replace(tzinfo=zone) if zone else moment.astimezone()
    except ValueError, OverflowError, OSError:
        return ""
    return moment.isoformat()


def is_acknowledgement(raw: bytes, charset: str) -> bool:
    """Whether a message is the sender's ACK of one of ours. It has no content, and gets no ACK."""
    header = header_of(raw, charset)
    return header is not None and header.get(9) == "ACK"


def acknowledgements(
    raw: bytes, charset: str, code: str, why: str, now: datetime, *, both: bool = False
) -> list[bytes]:
    """Build the ACK that MSH-15 and MSH-16 request, if any.

    ``code`` is A (accept), E (error) or R (reject). If they request an accept and an application
    ACK, the second is sent only with ``both``: most senders read one answer to each message, and
    would take it for the next message's. A refusal is said only once.
    """
    header = header_of(raw, charset) or header_of(b"MSH|^~\\&|||||||||P|2.5")
    assert header is not None
    unwanted = ("NE", "ER" if code == "A" else "SU")
    accept, application = header.get(15).upper(), header.get(16).upper()
    if accept in _CONDITIONS:
        requested = (("C", accept), ("A", application))
        modes = [mode for mode, when in requested if when in _CONDITIONS and when not in unwanted]
    else:  # it has not declined an answer, and may wait for one
        modes = ["C" if application in unwanted else "A"]
    count = 2 if both and code == "A" else 1
    return [_ack(header, each + code, why, now) for each in modes[:count]]


def _ack(header: Segment, code: str, why: str, now: datetime) -> bytes:
    field, bar, hat = header.raw, header.marks[0], header.marks[1]
    kind = hat.join(("ACK", header.get(9, 2), "ACK"))
    stamp, said = f"{now:%Y%m%d%H%M%S%z}", re.sub(f"[{re.escape(header.marks)}\r\n]", " ", why)
    own = ["MSH", field(2), field(5), field(6), field(3), field(4), stamp, "", kind]
    own += [field(10) or stamp[:14], field(11) or "P", field(12) or "2.5", *[""] * 5, field(18)]
    lines = [bar.join(own).rstrip(bar), bar.join(("MSA", code, field(10), said)).rstrip(bar)]
    if why:
        error = hat.join(("207", "Application error", "HL70357"))
        lines.append(bar.join(("ERR", "", "", error, "E", "", "", "", said)))
    return "".join(f"{line}\r" for line in lines).encode(header.charset, "replace")
