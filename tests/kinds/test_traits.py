from typing import Annotated, Literal, NewType, get_args

import msgspec
import pytest

from p2pmed.kinds import transaction
from p2pmed.kinds.declarations import Family
from p2pmed.kinds.registry import Registry
from p2pmed.kinds.traits import EffectOnReads, NotSealed, Readership, TransactionTrait
from p2pmed.medical.record.keys.keyring import WrappedKeys
from p2pmed.medical.record.traits import SealedFor
from p2pmed.node.home.kinds import built_in_kinds
from p2pmed.wire.codec import Bytes32, TimeMs, Wire


class Letter(Wire):
    sealed: bytes


def declared(body, declare=transaction, **options):
    return declare("ward.letter", body, **options)(lambda act, view: None)


def field_names(hint):
    names = [name for each in get_args(hint) for name in field_names(each)]
    if isinstance(hint, type) and issubclass(hint, msgspec.Struct):
        for field in msgspec.structs.fields(hint):
            names += [field.name, *field_names(field.type)]
    return names


def classes_in(hint):
    inner = list(get_args(hint))
    if isinstance(hint, type) and issubclass(hint, msgspec.Struct):
        inner += [field.type for field in msgspec.structs.fields(hint)]
    return {hint}.union(*map(classes_in, inner))


def built_in(base=Wire, **fields):
    return msgspec.defstruct("Body", [*fields.items()], bases=(base,), module="p2pmed.ward")


@pytest.mark.parametrize(
    ("body", "field"),
    [
        (built_in(day=int, ciphertext=bytes), "ciphertext"),
        (built_in(note=Annotated[bytes, msgspec.Meta(max_length=65)] | None), "note"),
        (built_in(blob=NewType("Blob", bytes)), "blob"),
        (built_in(parts=Annotated[tuple[bytes, ...], msgspec.Meta(max_length=2)]), "parts"),
        (built_in(keys=tuple[WrappedKeys, ...]), "keys"),
        (built_in(copies=tuple[Letter, ...]), "copies"),
        (built_in(Letter, day=int), "sealed"),
    ],
)
def test_a_built_in_type_with_sealed_content_must_say_who_gets_it(body, field):
    with pytest.raises(TypeError, match=f"ward.letter may have sealed content in `{field}`"):
        declared(body, traits=(EffectOnReads.ADDS,))
    with pytest.raises(TypeError, match="more than one"):
        declared(body, traits=(SealedFor.NAMED, SealedFor.RECORD))
    for trait in (SealedFor.NAMED, NotSealed.PUBLIC):
        assert declared(body, traits=(trait,)).name == "ward.letter"


def test_plain_fields_need_no_readership_whatever_they_are_called():
    signature = Annotated[bytes, msgspec.Meta(max_length=64)]
    body = built_in(sealed_at=TimeMs, is_wrapped=bool, sealed_by=Bytes32, seal=signature)
    assert declared(body).traits == ()
    assert declared(built_in(seal=Literal["wax"] | None, days=tuple[int, ...])).traits == ()


def test_no_built_in_type_has_two_effects_on_reads():
    types = Registry(built_in_kinds(medicine=True))
    assert types.having(EffectOnReads.NONE).isdisjoint(types.having(EffectOnReads.ADDS))


def test_an_applications_type_needs_no_trait():
    assert Registry([declared(Letter)]).trait("ward.letter", Readership) is None


def test_what_a_body_calls_sealed_has_one_readership_in_all_its_versions():
    found = {}
    for kind in built_in_kinds(medicine=True):
        if any("sealed" in name or "wrap" in name for name in field_names(kind.body)):
            found.setdefault(kind.name, set()).update(
                each for each in kind.traits if isinstance(each, SealedFor)
            )
    assert found["fraud.note"] == {SealedFor.NAMED}
    assert [name for name, said in found.items() if len(said) != 1] == []


def test_what_is_sealed_for_a_facility_has_wraps_that_sharing_finds():
    found = {}
    for kind in built_in_kinds(medicine=True):
        if {SealedFor.FACILITY, SealedFor.ADMITTED}.intersection(kind.traits):
            found.setdefault(kind.name, set()).update(classes_in(kind.body))
    others = {name for name, classes in found.items() if WrappedKeys not in classes}
    assert others == {"access.decline", "report.sign", "payments.extract"}  # see ``_wraps_in``


def test_a_types_traits_are_added_to_its_familys():
    kind = declared(
        Letter, Family(traits=(EffectOnReads.ADDS,)), traits=(TransactionTrait.AUTOMATIC,)
    )
    types = Registry([kind])
    assert types.having(EffectOnReads.ADDS) == types.having(TransactionTrait) == {"ward.letter"}
    assert types.having(EffectOnReads.NONE) == set()
    assert types.trait("ward.letter", EffectOnReads) is EffectOnReads.ADDS


def test_a_type_is_work_unless_it_says_otherwise():
    def is_work(*traits):
        return Registry([declared(Letter, traits=traits)]).is_work("ward.letter")

    assert is_work()
    assert is_work(EffectOnReads.ADDS)
    assert not is_work(TransactionTrait.AUTOMATIC)
    assert not is_work(TransactionTrait.UPKEEP)
