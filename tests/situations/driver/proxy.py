"""A TCP proxy in front of a member. Like a sidecar, it accepts connections for a dead member too.

    proxy.py IP PORT:LOOPBACK_PORT...

Requests and responses have the format of the member programs. The program ends with its input.

    status          only responds
    listen          accepts connections from all addresses
    refuse          closes the ports
    reject IP       resets new connections from IP
    reset [IP]      resets the open connections, or those from IP, and responds with their number
"""

import asyncio
import socket
import struct
import sys
from contextlib import suppress
from functools import partial

READ_BYTES = 1 << 16
LINGER_ZERO = struct.pack("ii", 1, 0)


def _reset(writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):  # The socket can be closed already.
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, LINGER_ZERO)
    writer.transport.abort()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(READ_BYTES):
            writer.write(data)
            await writer.drain()
    writer.close()


class Proxy:
    """The ports and the connections of the program."""

    def __init__(self, ip: str, targets: dict[int, int]) -> None:
        self._ip = ip
        self._targets = targets
        self._servers: list[asyncio.Server] = []
        self._rejected = ""
        self._sources: dict[tuple[asyncio.StreamWriter, asyncio.StreamWriter], str] = {}

    async def execute(self, command: str, source: str = "") -> str:
        if command == "reset":
            return f"ok {self._reset_from(source)}"
        if command == "listen":
            await self._listen()
        elif command == "refuse":
            while self._servers:
                self._servers.pop().close()
        elif command == "reject":
            self._rejected = source
        elif command != "status":
            return "unsupported"
        return "ok"

    async def _listen(self) -> None:
        self._rejected = ""
        if self._servers:
            return
        for port, target in self._targets.items():
            forward = partial(self._forward, target)
            self._servers.append(await asyncio.start_server(forward, self._ip, port))

    def _reset_from(self, source: str) -> int:
        chosen = [ends for ends, each in self._sources.items() if source in ("", each)]
        for ends in chosen:
            del self._sources[ends]
            for end in ends:
                _reset(end)
        return len(chosen)

    async def _forward(self, target: int, from_client: asyncio.StreamReader,
                       to_client: asyncio.StreamWriter) -> None:
        source = to_client.get_extra_info("peername")[0]
        try:
            from_member, to_member = await asyncio.open_connection("127.0.0.1", target)
        except OSError:
            _reset(to_client)
            return
        ends = (to_client, to_member)
        self._sources[ends] = source
        if source == self._rejected or not self._servers:
            self._reset_from(source)
            return
        await asyncio.gather(_copy(from_client, to_member), _copy(from_member, to_client))
        self._sources.pop(ends, None)


async def main() -> None:
    pairs = (argument.split(":") for argument in sys.argv[2:])
    proxy = Proxy(sys.argv[1], {int(port): int(target) for port, target in pairs})
    while line := await asyncio.to_thread(sys.stdin.readline):
        tag, *words = line.split()
        print(tag, await proxy.execute(*words), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
