"""TCP flows that take as much of a host's uplink as they can get."""

import socket
import threading
from contextlib import ExitStack, closing, contextmanager, suppress
from typing import Callable, Iterator

from network import Host

SINK_HOST = 250
BLOCK_BYTES = 1 << 18


def _repeat(transfer: Callable[[bytearray], int]) -> None:
    block = bytearray(BLOCK_BYTES)
    with suppress(OSError):
        while transfer(block):
            pass


@contextmanager
def _flow(source: Host, listener: socket.socket) -> Iterator[None]:
    sender = source.open_socket()
    sender.connect(listener.getsockname())
    receiver = listener.accept()[0]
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
        for _ in range(flows):
            stack.enter_context(_flow(source, listener))
        yield sink
