import asyncio, sys, p2pmed

async def main(folder: str, invitation: str, text: str) -> None:
    async with p2pmed.join(folder, invitation) as node:
        news = node.topic("news")
        await news.publish(text.encode())  # on this disk now
        async for message in news.subscribe("screen"):  # resumes after a restart
            print(message.sender, message.data.decode())
asyncio.run(main(*sys.argv[1:]))
