"""TCP flows that take as much of a host's uplink as they can get."""

import socket
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import Callable, Iterator

from driver.network import Host

SINK_HOST = 250
BLOCK_BYTES = 1 << 18


def _repeat(transfer: Callable[[bytearray], int]) -> None:
    block = bytearray(BLOCK_BYTES)
    with suppress(OSError):
        while transfer(block):
            pass


def _connect(source: Host, listener: socket.socket) -> tuple[socket.socket, socket.socket]:
    sender = source.open_socket()
    sender.connect(listener.getsockname())
    sender.send(b"x")  # If the last packet of the handshake is lost, TCP repeats this byte.
    return sender, listener.accept()[0]


@contextmanager
def _flow(sender: socket.socket, receiver: socket.socket) -> Iterator[None]:
    transfers = (sender.send, lambda block: receiver.recv_into(block, 0, socket.MSG_WAITALL))
    threads = [threading.Thread(target=_repeat, args=(each,)) for each in transfers]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        for end, thread in zip((sender, receiver), threads):
            with suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
            thread.join()
            end.close()


@contextmanager
def leaving(source: Host, flows: int = 1) -> Iterator[Host]:
    """Sends from `source` to a further host for a `with` block. Yields that host."""
    with closing(Host(SINK_HOST)) as sink, sink.open_socket() as listener, ExitStack() as stack:
        listener.bind((sink.ip, 0))
        listener.listen()
        # A flow that runs can fill a short queue, so that no handshake passes.
        for ends in [_connect(source, listener) for _ in range(flows)]:
            stack.enter_context(_flow(*ends))
        yield sink
