"""What every door asks for when something speaks against a medicine."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, TypeAlias

from p2pmed.functions.function import Says
from p2pmed.identity.persons import Signer

Because: TypeAlias = Annotated[
    str, Says(help="why it is right, whatever speaks against it", limit=120)
]
Second: TypeAlias = Annotated[
    Sequence[Signer],
    Says(name="person_files", form="people", help="who agrees, if it is grave", items=1),
]
Happened: TypeAlias = Annotated[
    bool, Says(help="the patient has it already: it is kept, whatever speaks against it")
]
