"""A small clinic application: FastAPI, and an SQL table that the change feed keeps current.

    FOLDER=... INVITATION=... P2PMED_PASSPHRASE=... uvicorn clinic:app

Running this file with the same variables starts the same server.
A further laptop of the clinic also sets ADMISSION, to the text that `POST /admissions` gives on
one that runs already. A spare for a lost laptop sets RECOVERY_WORDS, so write down what
`p2pmed recovery words` shows on each.
It uses only what docs/library/start.md teaches. Staff choose their passphrases with
`p2pmed staff add NAME --role nurse --given off`.
Before real patients come, serve it over TLS and encrypt the disk: the table is in the clear.
"""

import argparse
import asyncio
import os
import secrets
import sqlite3
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass
from typing import Annotated, Any, Literal

import uvicorn
from fastapi import Body, Depends, FastAPI, Header, HTTPException, Request
from fastapi.responses import JSONResponse

import p2pmed
from p2pmed import to_json
from p2pmed.medical import Category, ClinicVisit, PatientChanged, StartOver, record_type

SCHEMA = """
PRAGMA secure_delete = ON;
CREATE TABLE IF NOT EXISTS patient (id TEXT PRIMARY KEY, name TEXT, born TEXT, visits INT);
CREATE TABLE IF NOT EXISTS feed (id INT PRIMARY KEY, cursor BLOB);
"""
STATUS = {"invalid": 422, "not-found": 404, "conflict": 409, "denied": 403, "locked": 423}


@record_type("clinic.risk", title="Antenatal risk", category=Category.GENERAL)
@dataclass(frozen=True)
class Risk:
    """This application's own record: it is encrypted to the patient's readers, as a visit is."""

    level: Literal["low", "high"]
    factors: tuple[str, ...] = ()


async def keep_table(node: p2pmed.Node, db: sqlite3.Connection) -> None:
    """Keep the table equal to the records, whichever laptop writes, corrects or erases them."""
    (cursor,) = db.execute("SELECT max(cursor) FROM feed").fetchone()
    async for event in node.patients.changes(cursor=cursor, chart=True):
        with db:  # rows and cursor in one transaction, so the program may be killed at any time
            if isinstance(event, StartOver):
                db.execute("DELETE FROM patient")
            elif isinstance(event, PatientChanged):
                replace_patient(db, event)
            db.execute("REPLACE INTO feed VALUES (1, ?)", (event.cursor,))


def replace_patient(db: sqlite3.Connection, event: PatientChanged) -> None:
    """A patient who is erased, or no longer shared with this clinic, has no chart."""
    db.execute("DELETE FROM patient WHERE id = ?", (event.patient.hex(),))
    chart = event.chart
    if chart:
        visits = {record.visit for record in event.records if record.visit}
        row = event.patient.hex(), chart.name, chart.birth_date, len(visits)
        db.execute("INSERT INTO patient VALUES (?, ?, ?, ?)", row)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, Any]]:
    """Run the node and the feed as long as the server."""
    folder = os.environ["FOLDER"]
    joining = p2pmed.join(
        folder,
        os.environ["INVITATION"],
        passphrase=os.environ["P2PMED_PASSPHRASE"],
        admission=os.environ.get("ADMISSION", ""),
        recovery_words=os.environ.get("RECOVERY_WORDS", ""),
    )
    with closing(sqlite3.connect(f"{folder}.sqlite")) as db:
        db.row_factory = sqlite3.Row
        db.executescript(SCHEMA)
        async with joining as node, asyncio.TaskGroup() as tasks:
            feed = tasks.create_task(keep_table(node, db))
            yield {"node": node, "db": db, "people": {}}
            feed.cancel()


async def for_the_person(
    request: Request,
    authorization: Annotated[str, Header()] = "",
    idempotency_key: Annotated[str, Header()] = "",
) -> AsyncIterator[Any]:
    """The node, working for whoever sent this request: her roles hold, and her name is on it."""
    node = request.state.node
    token = authorization.removeprefix("Bearer ")
    who = request.state.people.get(token)
    if who is None:
        raise HTTPException(401, "sign in first")
    async with node.request(by=who, once_key=idempotency_key):
        yield node


Node = Annotated[p2pmed.Node, Depends(for_the_person)]
Text = Annotated[str, Body()]
app = FastAPI(lifespan=lifespan)


@app.exception_handler(p2pmed.P2pmedError)
async def refused(request: Request, error: p2pmed.P2pmedError) -> JSONResponse:
    """Say what was wrong, and which field."""
    return JSONResponse(to_json(error), STATUS.get(error.category, 500))


@app.post("/unlock")
async def unlock(request: Request, name: Text, passphrase: Text) -> Any:
    """Sign a person in; colleagues stay signed in. After the laptop slept, all sign in again."""
    who = await request.state.node.sessions.sign_in(passphrase, name)
    token = secrets.token_hex()
    request.state.people[token] = who
    return {"token": token}


@app.post("/admissions")
async def admit_a_laptop(node: Node) -> Any:
    """For an administrator: a text that lets one further laptop join, within 15 minutes."""
    return to_json(await node.facility.new_admission())


@app.get("/patients")
async def patients(request: Request, _: Node) -> Any:
    """List the patients, from the application's own table."""
    rows = request.state.db.execute("SELECT * FROM patient ORDER BY name")
    return [dict(row) for row in rows]


@app.post("/patients")
async def register(node: Node, family: Text, given: Text, born: Text) -> Any:
    """Register a patient."""
    patient, _ = await node.patients.register(family=family, given=(given,), birth_date=born)
    return {"id": patient.hex()}


@app.get("/patients/{patient}/chart")
async def chart(node: Node, patient: str) -> Any:
    """Her allergies, illnesses and medicines."""
    return to_json(await node.charts.show(patient))


@app.post("/patients/{patient}/visits")
async def save_visit(node: Node, patient: str, visit: Annotated[ClinicVisit, Body()]) -> Any:
    """Save a visit. The answer names the orders that a warning held back."""
    return to_json(await node.visits.save(patient, visit))


@app.get("/visits/{record}")
async def read_visit(node: Node, record: str) -> Any:
    """A visit; its member ``visit`` can be changed and put back."""
    return to_json(await node.visits.read(record))


@app.put("/visits/{record}")
async def correct_visit(node: Node, record: str, visit: Annotated[ClinicVisit, Body()]) -> Any:
    """Correct a visit."""
    return to_json(await node.visits.amend(record, visit))


@app.post("/patients/{patient}/risk")
async def rate_risk(node: Node, patient: str, risk: Risk) -> Any:
    """Save a new rating of her risk."""
    return to_json(await node.patients.add(risk, patient=patient))


@app.get("/high-risk")
async def high_risk(node: Node) -> Any:
    """List the women whose newest rating is high; ``is_complete`` says if any may be missing."""
    return to_json(await node.charts.find_newest(Risk, where={"level": "high"}))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--port", type=int, default=8000, help="default: %(default)s")
    arguments = parser.parse_args()
    for variable in ("FOLDER", "INVITATION", "P2PMED_PASSPHRASE"):
        if variable not in os.environ:
            parser.error(f"set the environment variable {variable}")
    uvicorn.run(app, port=arguments.port)
