"""Measure searches over a million results of 50,000 patients, in the sealed index alone.

    python tools/fhir_index_times.py /tmp/million.index 1000000

The index is made with the first run, by SQL, in a minute of processor time and 660 MB. What is told
is processor time of the first page, without opening its records: cold, and asked again. ``p2pmed
bench``'s ``big_home`` makes a home with real records.
"""

from __future__ import annotations

import sqlite3
import sys
import time
from pathlib import Path
from urllib.parse import parse_qsl

from p2pmed.medical.exchange.resources.index import RESOURCES
from p2pmed.medical.exchange.resources.index_table import IndexTable
from p2pmed.medical.fhir.rest.parameters import parameters
from p2pmed.medical.fhir.rest.questions import Question
from p2pmed.medical.fhir.rest.search_parser import parse_search_pairs
from p2pmed.medical.runtime.views.log_follower import COLUMNS
from p2pmed.medical.runtime.views.store import Store

PATIENTS = 50_000
DAY_MS = 86_400_000
PAGE = 51
NAMED = "(n, type, id, patient, record, version, updated, how, marks)"
SEARCHES = (
    "Patient?name=ab",
    "Patient?identifier=urn:card|00000777",
    "Patient?_sort=name",
    "Observation?patient={patient}&_sort=-date",
    "Observation?code=718-7&_sort=-date",
    "Observation?code=rare",
    "Observation?code=c5&date=2020-01-01",
    "Observation?_sort=-date",
    "Observation?patient.name=ab&code=718-7",
    "Patient?_has:Observation:patient:code=rare",
)


def begins(day: int) -> int:
    """When a day begins at a clinic in Greenwich."""
    return day * DAY_MS


def fill(sql: sqlite3.Connection, count: int) -> None:
    """Make up patients, and ``count`` results of them."""
    who, result = parameters("Patient"), parameters("Observation")
    numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ?)"
    name = "lower(hex(randomblob(32)))"
    rest = f"randomblob(32), {name}, 1700000000000 + i * 500, 0, '' FROM s"
    letter = "char(97 + abs(random()) % 26)"
    observations = "FROM resource WHERE type = 'Observation'"
    day = f"1136073600000 + (abs(random()) % 7300) * {DAY_MS}"
    code = (
        "CASE WHEN n % 10 < 3 THEN '718-7' WHEN n % 10 < 9 THEN 'c' || (n % 10) "
        "WHEN n % 1000 = 9 THEN 'rare' ELSE 'c' || (n % 97) END"
    )
    patient = f"1 + (n - 1) % {PATIENTS}"
    for statement, values in (
        (
            f"{numbers} INSERT INTO resource {NAMED} SELECT i, 'Patient', substr({name}, 1, 32), "
            f"randomblob(16), {rest}",
            [PATIENTS],
        ),
        ("CREATE TEMP TABLE who (n INTEGER PRIMARY KEY, id TEXT, patient BLOB)", []),
        ("INSERT INTO who SELECT n, id, patient FROM resource", []),
        (
            f"INSERT INTO string SELECT ?, {letter} || {letter} || {letter}, n, '' FROM who",
            [who["name"].number],
        ),
        (
            "INSERT INTO span SELECT p, n, folded, '', '', '' FROM string WHERE p = ?",
            [who["name"].number],
        ),
        (
            "INSERT INTO token SELECT ?, printf('%08d', n), n, 'urn:card' FROM who",
            [who["identifier"].number],
        ),
        (
            f"{numbers} INSERT INTO resource {NAMED} SELECT {PATIENTS} + i, 'Observation', {name}, "
            f"(SELECT patient FROM who WHERE n = 1 + (i - 1) % {PATIENTS}), {rest}",
            [count],
        ),
        (
            f"INSERT INTO token SELECT ?, {code}, n, 'http://loinc.org' {observations}",
            [result["code"].number],
        ),
        (
            f"INSERT INTO span SELECT ?, n, d, d + {DAY_MS}, '', '' "
            f"FROM (SELECT n, {day} AS d {observations})",
            [result["date"].number],
        ),
        (
            "INSERT INTO link SELECT ?, 'Patient/' || "
            f"(SELECT id FROM who WHERE who.n = {patient.replace('(n', '(resource.n')}), n "
            f"{observations}",
            [result["patient"].number],
        ),
    ):
        sql.execute(statement, values)


def main() -> None:
    """Print a line for each search."""
    path, count = Path(sys.argv[1]), int(sys.argv[2])
    is_new = not path.exists()
    store = Store(path, key=bytes(32), schema=(), columns=COLUMNS, indexed=1)
    store.declare(RESOURCES)
    sql = store.sql
    if is_new:
        fill(sql, count)
        store.commit(scrub=True)
    table = IndexTable(begins, sql)
    (patient,) = sql.execute("SELECT id FROM resource WHERE n = 777").fetchone()
    for search in SEARCHES:
        kind, _, query = search.format(patient=patient).partition("?")
        times = []
        for _ in range(2):
            start = time.process_time()
            asked = Question(parse_search_pairs(kind, parse_qsl(query)), begins)
            if table.find(asked) is None:
                table.page(asked, 0, PAGE)
            times.append((time.process_time() - start) * 1_000)
        print(f"{search:60} {times[0]:8.1f} {times[1]:8.1f} ms")


if __name__ == "__main__":
    main()
