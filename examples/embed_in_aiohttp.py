"""An existing aiohttp application carries a node: one process, one port, one event loop.

The application keeps its own routes, and peers connect on the same port; a visit posted
to the application's REST route reaches another clinic, which dialled that port.
"""

import argparse

from aiohttp import ClientSession, web

from p2pmed import Node, open_node
from p2pmed.medical import ClinicVisit
from p2pmed.testing import PASSPHRASE, local_network, run, until

NODE = web.AppKey("node", Node)
routes = web.RouteTableDef()


@routes.post("/patients/{patient}/visits")
async def add_visit(request: web.Request) -> web.Response:
    """Save a visit, and answer with its receipt."""
    patient = bytes.fromhex(request.match_info["patient"])
    body = await request.json()
    visit = ClinicVisit(complaints=(body["complaint"],))
    saved = await request.app[NODE].visits.save(patient, visit)  # returns when it is on this disk
    receipt = saved.receipt
    return web.json_response({"id": receipt.id.hex(), "level": receipt.level}, status=201)


async def main() -> None:
    app = web.Application()  # yours, with its own routes, middlewares and lifetime
    app.add_routes(routes)
    async with (
        local_network("clinic") as network,
        open_node(network.home("clinic"), passphrase=PASSPHRASE, app=app) as node,
    ):
        app[NODE] = node
        runner = web.AppRunner(app)
        await runner.setup()
        try:
            site = web.TCPSite(runner, "127.0.0.1", 0)
            await site.start()
            port = runner.addresses[0][1]
            (neighbour,) = network.nodes
            neighbour.dial(f"127.0.0.1:{port}")

            patient, _ = await node.patients.register(family="Wang")
            url = f"http://127.0.0.1:{port}/patients/{patient.hex()}/visits"
            visit = {"complaint": "Cough"}
            async with ClientSession() as session, session.post(url, json=visit) as answer:
                posted = await answer.json()
                print(answer.status, posted)
            record = bytes.fromhex(posted["id"])
            await until(lambda: neighbour.find(record), "the neighbour has the visit")
            print("the neighbour has it:", neighbour.receipt(record).level)
        finally:
            await runner.cleanup()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.parse_args()
    run(main())
