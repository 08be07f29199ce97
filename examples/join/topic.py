"""Publish a message on a topic, and print every member's messages until Ctrl-C."""

import argparse
import asyncio
from contextlib import suppress

import p2pmed


async def main(folder: str, invitation: str, text: str) -> None:
    async with p2pmed.join(folder, invitation) as node:
        news = node.topic("news")
        await news.publish(text.encode())  # returns when it is on this disk
        async for message in news.subscribe("screen"):  # resumes after a restart
            print(message.sender, message.data.decode())


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", help="where this node keeps its keys and data")
    parser.add_argument("invitation", help="the text that `p2pmed invite` printed")
    parser.add_argument("text", help="the message to publish")
    arguments = parser.parse_args()
    with suppress(KeyboardInterrupt):
        asyncio.run(main(arguments.folder, arguments.invitation, arguments.text))
