"""What is heavy is installed only where it is wanted.

Here stands what cannot be done without an extra, and so which sentence says how to get it. The
extras ``speed`` and ``index`` are used where they are there, and nobody has to ask for them.
"""

from __future__ import annotations

from enum import Enum
from importlib.util import find_spec

from p2pmed.errors import ConfigError

__all__ = ["OptionalExtra"]


class OptionalExtra(Enum):
    """By its name in ``pyproject.toml``: its modules, and what is said without them."""

    ERASURE = ("zfec",), "fragments of attachments need the package zfec"
    PAGES = ("jinja2", "babel"), "pages need the packages Jinja2 and Babel"
    PHOTO = (
        ("zxingcpp", "PIL"),
        "this computer cannot read photographs yet; type the number under the code",
    )
    POSTGRES = ("psycopg",), "a county's database needs the package psycopg"
    PRINT = ("reportlab",), "printing needs the package reportlab"
    S3 = ("obstore",), "a store needs the package obstore"
    SEALED = ("reportlab", "pypdf"), "sealed copies need the packages reportlab and pypdf"
    SHEETS = (
        ("python_calamine", "xlrd", "xlsxwriter"),
        "this computer cannot read workbooks yet; save the table as CSV",
    )
    XRAY = ("pydicom", "PIL"), "this computer cannot show X-rays yet"

    @property
    def is_installed(self) -> bool:
        """Whether all of it is there."""
        return all(find_spec(module) is not None for module in self.value[0])

    def require(self) -> None:
        """Raises ``missing`` unless it is installed."""
        if not self.is_installed:
            raise self.missing()

    def missing(self) -> ConfigError:
        """The error that says how to get it."""
        return ConfigError(self.value[1], hint=f"pip install 'p2pmed[{self.name.lower()}]'")
