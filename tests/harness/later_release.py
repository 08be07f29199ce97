"""An installation drive with a made-up later version."""

from base64 import urlsafe_b64encode
from hashlib import sha256
from pathlib import Path
from zipfile import ZipFile


def later(stick: Path, folder: Path, version: str, **changed: str) -> None:
    """A stick with the same program under a later version, or with files that are ``changed``."""
    (folder / "packages").mkdir(parents=True)
    for path in (stick / "packages").iterdir():
        if not path.name.startswith("p2pmed-"):
            (folder / "packages" / path.name).hardlink_to(path)
    (wheel,) = (stick / "packages").glob("p2pmed-*.whl")
    old = wheel.name.split("-")[1]
    record = []
    with (
        ZipFile(wheel) as read,
        ZipFile(folder / "packages" / wheel.name.replace(old, version), "w") as written,
    ):
        for name in read.namelist():
            named, content = name.replace(f"-{old}.", f"-{version}."), read.read(name)
            if name.endswith(("/METADATA", "/_version.py")):
                content = content.replace(old.encode(), version.encode())
            content = changed.get(Path(name).stem, content.decode("latin-1")).encode("latin-1")
            if name.endswith("/RECORD"):
                content = "\n".join([*record, f"{named},,", ""]).encode()
            seen = urlsafe_b64encode(sha256(content).digest()).decode().rstrip("=")
            record.append(f"{named},sha256={seen},{len(content)}")
            written.writestr(named, content)
