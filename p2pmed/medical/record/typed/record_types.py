"""``@record_type``: an application's dataclass as a type of a patient's private records. Pure.

A class only writes and reads: the stored record has its own title and field names, and no rule of
the ledger looks inside. So laptops may have different versions of a class, or none.
"""

from __future__ import annotations

import dataclasses
import re
import typing
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

import msgspec

from p2pmed.errors import Invalid, InvalidArgument
from p2pmed.functions.desk import OwnRecord
from p2pmed.functions.json_values import has_default
from p2pmed.medical.fhir import application_records as form
from p2pmed.medical.fhir.category import Category
from p2pmed.medical.fhir.json import JsonNumber, json_objects, parse_json
from p2pmed.medical.fhir.labels import KEPT, category_meta, labelled_category, labels_in, with_label
from p2pmed.medical.fhir.secrecy import hinted_restriction, with_restriction_choices
from p2pmed.medical.record.typed.fields import check_patient, check_text, patient_reference, refuse
from p2pmed.medical.record.typed.record_fields import RecordField, record_field, stored_fields
from p2pmed.sentences import say
from p2pmed.values import Value

NAME_CHARS_MAX: Final = 64
FIELDS_MAX: Final = 256
_NAME: Final = re.compile(r"[a-z][a-z0-9_-]*(\.[a-z0-9_-]+)*", re.ASCII)
_WORD_BOUNDARY: Final = re.compile(r"_+|(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
_DECLARATION: Final = "__p2pmed_record_type__"

_classes: Final[dict[str, type[Any]]] = {}
"""By name, the class that this process declared last."""


class RecordType[T](Value, kw_only=True):
    """A declared record type: it writes, reads and corrects the FHIR of its values."""

    name: str
    title: str
    category: Category
    dataclass: type[T]
    fields: Mapping[str, RecordField]
    has_patient: bool
    """Whether the dataclass has a field ``patient``, which holds the patient's id."""

    def to_fhir(
        self, value: T, patient: bytes, *, at: str, written_ms: int, visit: str = ""
    ) -> bytes:
        """Encode a value as a FHIR record dated ``at``. Raises ``InvalidTransaction``."""
        self._check_patient(value, patient)
        items = [self._item(each, getattr(value, name)) for name, each in self.fields.items()]
        members: dict[str, Any] = {
            "resourceType": form.RESOURCE_TYPE,
            "extension": [{"url": form.WRITTEN_URL, "valueDecimal": written_ms}],
            "questionnaire": form.TYPE_PREFIX + self.name,
            "_questionnaire": {"extension": [{"url": form.TITLE_URL, "valueString": self.title}]},
            "status": "completed",
            "subject": patient_reference(patient),
            "authored": at,
        }
        if visit:
            members["encounter"] = {"reference": f"Encounter/{visit}"}
        if self.category in KEPT:
            members["meta"] = category_meta(self.category)
        elif self.category is not Category.GENERAL:
            members["extension"].append(
                {"url": form.CATEGORY_URL, "valueCode": self.category.value}
            )
        return _with_items(members, items)

    def read(self, members: Mapping[str, Any], patient: bytes) -> T:
        """A stored record as a value. A field that it lacks is ``None``, and never the default."""
        stored = stored_fields(members)
        # Without ``__init__``: it would fill in defaults, and its checks are for new values.
        value = object.__new__(self.dataclass)
        for name, field in self.fields.items():
            object.__setattr__(value, name, field.read(stored.get(name)))
        if self.has_patient:
            object.__setattr__(value, "patient", patient)
        return value

    def corrected(self, raw: bytes, value: T, patient: bytes) -> bytes:
        """Return the stored record ``raw``, updated in the fields where ``value`` differs.

        A field that this class lacks, or whose stored value it cannot hold, stays as it is.
        """
        members = parse_json(raw, "record")
        if form.record_type_name(members) != self.name:
            raise InvalidArgument.of("record", say("the stored record is of another type"))
        self._check_patient(value, patient)
        before = self.read(members, patient)
        items = {each.get("linkId"): each for each in json_objects(members.pop("item", None))}
        for name, field in self.fields.items():
            old, new = getattr(before, name), getattr(value, name)
            if type(old) is not type(new) or old != new:
                items[name] = self._item(field, new)
        members.pop("text", None)  # a narrative would tell the old values
        if self.category in KEPT and not labelled_category(labels_in(members)):
            # The class has become restricted, perhaps by a new field.
            members = with_label(members, (category_meta(self.category) or {})["security"][0])
        return _with_items(members, [*items.values()])

    def _item(self, field: RecordField, value: object) -> dict[str, Any]:
        """A field's FHIR item; empty for ``None``, which is not stored."""
        return {} if value is None and not field.is_required else field.item(value)

    def _check_patient(self, value: Any, patient: bytes) -> None:
        check_patient(patient, "patient")
        if self.has_patient and value.patient not in (patient, patient.hex()):
            refuse(f"{self.dataclass.__name__}.patient", say("it names another patient"))


def _spelled(text: str) -> object:
    """Encode a subclass of ``str`` for msgspec; a ``JsonNumber`` keeps its exact digits."""
    return msgspec.Raw(text.encode()) if isinstance(text, JsonNumber) else str.__str__(text)


_encode: Final = msgspec.json.Encoder(enc_hook=_spelled).encode
"""Several times quicker than ``encode_json``, which sorts the keys."""


def _with_items(members: dict[str, Any], items: list[dict[str, Any]]) -> bytes:
    stored = [each for each in items if each]
    return _encode(members | {"item": stored} if stored else members)


def record_type[T](
    name: str, *, category: Category | str, title: str = ""
) -> Callable[[type[T]], type[T]]:
    """Declare a dataclass as a type of private records about a patient.

    ``name``, such as ``anc.risk``, identifies the type in stored records, so it must never change.
    ``category`` decides whose keys open them. Pages show ``title``, by default the class's name in
    words; ``field(metadata={"title": ...})`` gives a field its title.

    Raises ``TypeError`` for a field that no record can store, and ``InvalidArgument`` if a name or
    a title has a restricted word that needs another category.
    """
    if not isinstance(name, str) or len(name) > NAME_CHARS_MAX or not _NAME.fullmatch(name):
        why = say("expected {0}", f"{_NAME.pattern} (<= {NAME_CHARS_MAX})")
        raise InvalidArgument.of("name", why, hint=say("such as {0}", "anc.risk"))
    allowed = (*form.ORDINARY_CATEGORIES, *KEPT)
    if category not in allowed:
        hint = say("one of {0}", ", ".join(allowed))
        raise InvalidArgument.of("category", say("no such choice"), hint=hint)

    def declare(cls: type[Any]) -> type[T]:
        fields = {each.name: each for each in _fields_of(cls)}
        declared = RecordType(
            name=name,
            title=title or _in_words(cls.__name__),
            category=Category(category),
            dataclass=cls,
            fields=fields,
            has_patient=any(each.name == "patient" for each in dataclasses.fields(cls)),
        )
        _check_words(declared)
        setattr(cls, _DECLARATION, declared)
        if hasattr(cls.__repr__, "__wrapped__"):  # the one that ``@dataclass`` has generated
            setattr(cls, "__repr__", _without_contents)  # noqa: B010
        _classes[name] = cls
        return cls

    return declare


def _without_contents(value: object) -> str:
    return f"<{type(value).__name__}>"


def _fields_of(cls: type[Any]) -> Iterator[RecordField]:
    if not isinstance(cls, type) or "__dataclass_fields__" not in vars(cls):
        raise TypeError("@record_type needs a dataclass: put @dataclass on the line below it")
    if len(dataclasses.fields(cls)) > FIELDS_MAX:
        raise TypeError(f"{cls.__name__}: a record has at most {FIELDS_MAX} fields")
    hints = typing.get_type_hints(cls)
    for each in dataclasses.fields(cls):
        path, hint = f"{cls.__name__}.{each.name}", hints[each.name]
        if each.name != "patient":
            title = each.metadata.get("title") or _in_words(each.name)
            yield record_field(each.name, title, path, hint, has_default=has_default(each))
        elif hint is not bytes:
            raise TypeError(f"{path}: this name is for the patient's id, which is bytes")


def _in_words(identifier: str) -> str:
    """``previous_birth`` and ``PreviousBirth`` both become ``Previous birth``."""
    words = _WORD_BOUNDARY.sub(" ", identifier).split()
    text = " ".join(each if each.isupper() else each.lower() for each in words)
    return text[:1].upper() + text[1:]


def _check_words(declared: RecordType[Any]) -> None:
    """Raise if a name or title has a confidential word that needs another category.

    Every record carries these names and titles, so they would reveal that word.
    """
    class_name = declared.dataclass.__name__
    texts = [("title", declared.title), ("name", declared.name)]
    for field in declared.fields.values():
        texts += [(field.path, field.title), (field.path, _in_words(field.name))]
    for where, text in texts:
        check_text(text, where)
        with with_restriction_choices():  # not those of a request that happens to be running
            needed = hinted_restriction(text)
        if needed not in (None, declared.category):
            raise InvalidArgument(
                say("{0}: these words are confidential, and need the category {1}", where, needed),
                hint=say("give {0} that category, or move them to a separate type", class_name),
                code="restricted-word",
                field=where,
            )


def declaration_of[T](cls: type[T]) -> RecordType[T] | None:
    """The declaration of a class; ``None`` if it has none. A subclass needs its own."""
    return vars(cls).get(_DECLARATION) if isinstance(cls, type) else None


def is_own_value(value: object) -> bool:
    """Whether a value is an application's own record, and not a FHIR resource.

    An undeclared dataclass counts too, unless it converts itself with ``to_fhir``.
    """
    is_plain = dataclasses.is_dataclass(value) and not hasattr(value, "to_fhir")
    return is_plain or declaration_of(type(value)) is not None


def require_declaration[T](cls: type[T]) -> RecordType[T]:
    """The declaration of a class. Raises ``Invalid`` if it has none."""
    if declared := declaration_of(cls):
        return declared
    name = getattr(cls, "__name__", type(cls).__name__)
    raise Invalid(
        say("{0} is not a record type", name),
        hint=say("declare its dataclass with {0}", "@p2pmed.medical.record_type"),
        code="no-record-type",
    )


def read_own(members: Mapping[str, Any], patient: bytes, wanted: type[Any] | None = None) -> Any:
    """A stored record as a value of ``wanted``, or else of the class that this process declared.

    ``None`` if the record is of another type, or there is no such class.
    """
    name = form.record_type_name(members)
    cls = wanted or _classes.get(name)
    declared = declaration_of(cls) if cls else None
    return declared.read(members, patient) if declared and declared.name == name else None


def missing_fields(value: OwnRecord) -> tuple[str, ...]:
    """List the fields that are ``None`` in a record that was read.

    The record may be older than the field, or a newer class wrote a value that this one lacks.
    """
    fields = require_declaration(type(value)).fields
    return tuple(name for name in fields if getattr(value, name) is None)
