"""Recovery words spell a device's box secret, and a new device takes it over once."""

from __future__ import annotations

import pytest
from homes import PASSPHRASE

from p2pmed.errors import ConfigError
from p2pmed.identity.staff import open_staff
from p2pmed.node.home.recovery_words import (
    encode_recovery_words,
    read_words,
    show_recovery_words,
    take_over,
    were_words_shown,
)
from p2pmed.node.home.setup import load_keys
from p2pmed.storage import staff_files


def test_a_slip_of_the_pen_or_a_missing_group_is_noticed():
    words = encode_recovery_words(bytes(range(32)))
    assert read_words(words.lower()) == bytes(range(32))
    for typed in ("1" + words[1:], words[:-5], words + words[:-10], ""):
        with pytest.raises(ConfigError, match="not valid recovery words"):
            read_words(typed)


def test_a_new_device_takes_over_the_secret_of_a_lost_one_once(make_home):
    lost, new = make_home("lost"), make_home("new")
    keys = load_keys(lost, PASSPHRASE)
    assert not were_words_shown(lost, keys.node_id)
    words = show_recovery_words(lost, PASSPHRASE)
    assert (were_words_shown(lost, keys.node_id), were_words_shown(lost, bytes(32))) == (
        True,
        False,
    )
    assert [take_over(new, words, PASSPHRASE) for _ in range(2)] == [keys.box_public] * 2
    _, raw = staff_files.file_of(new, "")
    device, pepper = load_keys(new, PASSPHRASE).node_id, staff_files.pepper_of(new)
    assert open_staff(raw, PASSPHRASE, device=device, pepper=pepper).boxes[1:] == (
        read_words(words),
    )


def test_a_replacements_words_hand_on_what_it_took_over(make_home):
    """Patients with a card have given their keys only to the first device."""
    first, second, third = map(make_home, ("first", "second", "third"))
    alone = show_recovery_words(second, PASSPHRASE)
    take_over(second, oldest := show_recovery_words(first, PASSPHRASE), PASSPHRASE)
    assert not were_words_shown(second, load_keys(second, PASSPHRASE).node_id)
    take_over(third, show_recovery_words(second, PASSPHRASE), PASSPHRASE)
    assert show_recovery_words(third, PASSPHRASE).endswith(f"-{alone}-{oldest}")
