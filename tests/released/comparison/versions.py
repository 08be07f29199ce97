"""Gets a version's answers to a family of cases. Those of a commit are kept for the next run."""

import hashlib
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from random import Random

from tests.released.comparison import cases
from tests.released.releases import RELEASES, ROOT, install

KEPT = Path(os.environ.get("P2PMED_KEPT_ANSWERS") or ROOT / ".tox" / "kept-answers")
PLAYER, HARNESS = Path(__file__).with_name("player.py"), ROOT / "tests" / "harness"


def commit_of(version):
    """The full id of a release, or of anything that git can name."""
    command = ["git", "-C", ROOT, "rev-parse", f"{RELEASES.get(version, version)}^{{commit}}"]
    return subprocess.check_output(command, text=True).strip()


def answers(version, family, seed=0):
    """By case, the facts of its steps. An empty ``version`` is the checkout."""
    generated = dict(cases.FAMILIES[family](Random(f"{family}/{seed}")))
    asked = {"today": str(cases.TODAY), "stock": cases.STOCK, "cases": generated}
    if not version:
        return _played(ROOT, asked)
    inputs = json.dumps(asked, default=cases.encoded).encode()
    inputs += PLAYER.read_bytes() + (HARNESS / "skipping_time.py").read_bytes()
    folder = KEPT / commit_of(version)
    kept = folder / f"{family}-{hashlib.sha256(inputs).hexdigest()[:16]}.json"
    if not kept.exists():
        if not (folder / "site").exists():
            install(folder.name, folder / "site")
        kept.write_text(json.dumps(_played(folder / "site", asked)))
    return json.loads(kept.read_text())


def _played(source, asked):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, (source, HARNESS)))}
    environment |= {"TZ": "UTC", "PYTHONHASHSEED": "0", "P2PMED_CHEAP_KEYSTORE": "1"}
    with tempfile.TemporaryDirectory() as folder:
        given, found = Path(folder, "cases"), Path(folder, "answers")
        given.write_text(json.dumps(asked | {"source": str(source)}, default=cases.encoded))
        subprocess.run([sys.executable, "-P", PLAYER, given, found], env=environment, check=True)
        return json.loads(found.read_text())
