"""Generates entries that compress, and writes them in the format of MEMBER_ENTRIES."""

import json
import lzma
import random
import struct
from functools import cache
from pathlib import Path
from typing import Callable, Iterator

# Four times the history of a stream, so that no entry is remembered when it comes again.
GENERATED_BYTES = 8 << 20
OBJECTS = 500
_SIZE = struct.Struct("<I")


def orders(rng: random.Random) -> Iterator[object]:
    """Yields records that have only their structure in common."""
    while True:
        items = [{"article": f"A-{rng.randrange(5000)}", "count": rng.randrange(1, 6),
                  "cents": rng.randrange(10000)} for _ in range(rng.randrange(1, 11))]
        yield {"order": rng.getrandbits(40), "customer": rng.randrange(100000),
               "state": rng.choice(("new", "paid", "shipped")), "items": items}


def objects(rng: random.Random) -> Iterator[object]:
    """Yields whole objects, each of which differs in three fields from its last version."""
    known = [{"id": f"{rng.getrandbits(128):032x}", "version": 0,
              **{f"field_{i}": f"{rng.getrandbits(48):012x}" for i in range(32)}}
             for _ in range(OBJECTS)]
    for version in range(1 << 62):
        chosen = rng.choice(known)
        chosen.update({f"field_{i}": f"{rng.getrandbits(48):012x}"
                       for i in rng.sample(range(32), 2)}, version=version)
        yield chosen


GENERATORS: dict[str, Callable[[random.Random], Iterator[object]]] = {
    "orders": orders, "objects": objects}


def sizes(data: bytes) -> list[int]:
    """Returns the size of each entry. Raises ValueError if the data has another format."""
    found, at = [], 0
    while at + _SIZE.size <= len(data):
        found.append(_SIZE.unpack_from(data, at)[0])
        at += _SIZE.size + found[-1]
    if not found or at != len(data):
        raise ValueError("each entry must follow its size, as 4 bytes in little-endian order")
    return found


@cache
def content(source: str) -> bytes:
    """Returns the entries of a generator, which never change, or of a file, which can be .xz."""
    if source not in GENERATORS:
        data = Path(source).read_bytes()
        return lzma.decompress(data) if source.endswith(".xz") else data
    generated, records = bytearray(), GENERATORS[source](random.Random(1))
    while len(generated) < GENERATED_BYTES:
        entry = json.dumps(next(records)).encode()
        generated += _SIZE.pack(len(entry)) + entry
    return bytes(generated)
