"""Tables of the library: works, concepts, how these lie below each other, and words to find them.

Rule: a work's concepts have neighbouring ids, in the order in which it lists them, so that a part
of it is a range. A name's id begins with its length: in the order of their ids the shortest names
come first, which are the likeliest to be meant, and a search may stop when there are enough.
"""

from __future__ import annotations

from typing import Final

from p2pmed.values import Value

SCHEMA_VERSION: Final = 1

SCHEMA: Final = (
    # A resource as it was loaded, without its concepts. `adds_to`: of a supplement, the code
    # system that it adds names to.
    "CREATE TABLE work (id INTEGER PRIMARY KEY, type TEXT, url TEXT, version TEXT, name TEXT,"
    " title TEXT, content TEXT, adds_to TEXT, package TEXT, digest BLOB, loaded INTEGER,"
    " concepts INTEGER, newest INTEGER, body TEXT, UNIQUE (type, url, version))",
    "CREATE INDEX work_adds_to ON work (adds_to)",
    "CREATE TABLE concept (id INTEGER PRIMARY KEY, work INTEGER, code TEXT, display TEXT,"
    " inactive INTEGER, abstract INTEGER, more TEXT)",
    "CREATE UNIQUE INDEX concept_code ON concept (work, code)",
    "CREATE TABLE below (parent INTEGER, child INTEGER, PRIMARY KEY (parent, child)) WITHOUT ROWID",
    "CREATE INDEX below_child ON below (child)",
    "CREATE TABLE property (work INTEGER, name TEXT, value TEXT, concept INTEGER,"
    " PRIMARY KEY (work, name, value, concept)) WITHOUT ROWID",
    "CREATE TABLE name (id INTEGER PRIMARY KEY, concept INTEGER, language TEXT, text TEXT,"
    " folded TEXT)",
    "CREATE INDEX name_concept ON name (concept)",
    # The ASCII tokenizer: names are folded before, by rules that know more scripts than SQLite's.
    "CREATE VIRTUAL TABLE words USING fts5 (folded, content='name', content_rowid='id',"
    " tokenize='ascii', prefix='1 2 3')",
    "CREATE VIRTUAL TABLE vocabulary USING fts5vocab (words, 'row')",
    "CREATE TABLE spelling (key TEXT, word TEXT, PRIMARY KEY (key, word)) WITHOUT ROWID",
    "CREATE TABLE mapping (work INTEGER, system TEXT, code TEXT, target_system TEXT, target TEXT,"
    " display TEXT, equivalence TEXT, comment TEXT)",
    "CREATE INDEX mapping_code ON mapping (code, system)",
)


class TerminologyRow(Value, kw_only=True):
    """A row of ``work``: a resource that was loaded, without its concepts."""

    id: int
    type: str
    url: str
    version: str
    name: str
    title: str
    content: str
    adds_to: str
    package: str
    loaded: int
    concepts: int
    newest: int
    body: str

    @property
    def called(self) -> str:
        """For people."""
        return self.title or self.name or self.url


WORK: Final = f"SELECT {', '.join(TerminologyRow.__struct_fields__)} FROM work"

_CONCEPT_BITS: Final = 32
_NUMBER_BITS: Final = 12


def name_id(folded: str, concept: int, number: int) -> int:
    """The id of a concept's ``number``-th name."""
    length = min(len(folded), 2 ** (63 - _CONCEPT_BITS - _NUMBER_BITS) - 1)
    return (length << _CONCEPT_BITS | concept) << _NUMBER_BITS | number
