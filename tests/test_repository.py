"""The lock file, and how a commit gets its version."""

import runpy
import shutil
import subprocess
import tomllib
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[1]
LOCK = (ROOT / "constraints.txt").read_text("utf-8")


def test_the_lock_file_has_a_fitting_version_of_every_dependency():
    """Run ``make lock`` after changing one."""
    pins = [Requirement(line) for line in LOCK.splitlines() if not line.startswith("#")]
    locked = {canonicalize_name(pin.name): next(iter(pin.specifier)).version for pin in pins}
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    extras, groups = settings["project"]["optional-dependencies"], settings["dependency-groups"]
    lists = [settings["project"]["dependencies"], *extras.values(), *groups.values()]
    needs = [Requirement(each) for listed in lists for each in listed]
    unmet = [
        str(need)
        for need in needs
        if need.name != "p2pmed"
        and not need.specifier.contains(locked.get(canonicalize_name(need.name), "none"))
    ]
    assert unmet == []


def test_the_lock_file_names_no_registry_and_pre_commit_takes_its_linter():
    assert "://" not in LOCK
    (ruff,) = (line for line in LOCK.splitlines() if line.startswith("ruff=="))
    assert f"[{ruff}]" in (ROOT / ".pre-commit-config.yaml").read_text("utf-8")


def test_only_a_tagged_commit_is_a_release(tmp_path):
    def git(*words):
        who = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *who, *words], cwd=tmp_path, text=True).strip()

    version = runpy.run_path(str(ROOT / "tools" / "version.py"))["version"]
    git("init", "-q")
    git("commit", "-q", "--allow-empty", "-m", "The last release")
    version.__globals__.update(ROOT=tmp_path, RELEASED=git("rev-parse", "HEAD"), NEXT="1.2.0")
    git("commit", "-q", "--allow-empty", "-m", "More work")
    assert version() == "1.2.0.dev1"
    git("tag", "v1.2.0")
    assert version() == "1.2.0"
    (tmp_path / "tools").mkdir()
    for name in (".gitattributes", "tools/archived_refs.txt"):
        shutil.copy(ROOT / name, tmp_path / name)
    git("add", ".")
    git("commit", "-q", "-m", "The next release")
    git("tag", "v1.3.0")
    git("archive", "-o", "source.zip", "HEAD")
    git("tag", "-d", "v1.3.0")
    shutil.unpack_archive(tmp_path / "source.zip", tmp_path / "source")
    version.__globals__.update(ROOT=tmp_path / "source", NEXT="1.3.0")
    assert version() == "1.3.0"


def test_a_release_has_at_most_forty_lines_in_the_changelog():
    _, *releases = (ROOT / "docs/changelog.md").read_text(encoding="utf-8").split("\n## ")
    assert len(releases) >= 7
    assert max(len(each.strip().splitlines()) for each in releases) <= 40
