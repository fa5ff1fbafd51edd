"""Tests the emulator of network paths, with a pair of sockets in the place of its device."""

import socket
import struct
import time
import unittest

from driver import emulated_path
from driver.emulated_path import Shape


def packet(number: int, size: int = 30, source: int = 1) -> bytes:
    return bytes([number, 0]) + bytes([source]) * (size - 2)


def tcp_packet(begin: int, end: int) -> bytes:
    """Returns some of 40 segments of 1000 bytes. The last one has FIN, and the numbers wrap."""
    def total(data: bytes) -> int:
        return int.from_bytes(data, "big") % 0xFFFF

    data = b"".join(bytes([number]) * 1000 for number in range(begin, end))
    addresses = bytes([10, 0, 0, 1, 10, 0, 0, 2])
    head_bytes = 2040 if end - begin == 40 else 40  # The kernel can count data too.
    offload = struct.pack("=BBHHHH", 1, end - begin > 1, head_bytes, 1000, 20, 16)
    ip = struct.pack(">BxH4xBB", 0x45, 40 + len(data), 64, 6)
    ip += struct.pack(">H", 0xFFFF - total(ip + addresses)) + addresses
    tcp = struct.pack(">4xi4xBB2xH2x", 1000 * (begin - 20), 0x50, 0x10 + (end == 40),
                      total(addresses + struct.pack(">HH", 6, 20 + len(data))))
    return offload + ip + tcp + data


class EmulatorTest(unittest.TestCase):

    def start(self, shape: Shape) -> emulated_path.Reshape:
        self.near, device = map(self.enterContext, socket.socketpair(type=socket.SOCK_DGRAM))
        self.near.settimeout(60)
        device.setblocking(False)
        return self.enterContext(emulated_path.emulator(device.fileno(), shape))

    def seconds_for(self, *packets: bytes) -> float:
        """Checks that the packets return unchanged and in order."""
        begin = time.monotonic()
        for each in packets:
            self.near.send(each)
        self.assertEqual(packets, tuple(self.near.recv(1 << 16) for _ in packets))
        return time.monotonic() - begin

    def test_packets_take_half_of_the_last_round_trip_that_was_set(self) -> None:
        self.start(Shape(loss=1))(Shape(round_trip_ms=100))
        self.assertGreaterEqual(self.seconds_for(packet(1), packet(2, 50000), packet(3)), 0.05)

    def test_packets_wait_for_each_other_at_a_limited_rate(self) -> None:
        self.start(Shape(mbit=4, queue_ms=1000))
        self.assertGreaterEqual(self.seconds_for(*5 * [packet(1, 10010)]), 0.1)

    def test_full_queue_drops_only_the_packets_of_its_source(self) -> None:
        self.start(Shape(mbit=0.2, queue_ms=10))
        for each in (packet(1, 50000), packet(2), packet(3, source=2)):
            self.near.send(each)
        self.assertEqual([3, 1], [self.near.recv(1)[0] for _ in range(2)])
        self.seconds_for(packet(4))

    def test_jitter_delays_packets_and_keeps_their_order(self) -> None:
        self.start(Shape(jitter_ms=100))
        for number in range(20):
            self.near.send(packet(number))
            time.sleep(0.01)
        self.assertEqual(list(range(20)), [self.near.recv(1)[0] for _ in range(20)])
        delays = []
        for _ in range(20):
            time.sleep(0.01)  # Until the next random delay.
            delays.append(self.seconds_for(packet(1)))
        self.assertGreater(sum(delays), 0.3)

    def test_share_of_packets_is_lost(self) -> None:
        self.start(Shape(loss=0.25))
        for each in 160 * [packet(1)] + 20 * [packet(0)]:
            self.near.send(each)
        arrived = sum(iter(lambda: self.near.recv(1)[0], 0))
        self.assertAlmostEqual(120, arrived, delta=32)

    def test_full_queue_drops_the_segments_that_do_not_fit(self) -> None:
        self.start(Shape(mbit=8.32, queue_ms=9.5))  # A segment takes 1 ms.
        self.near.send(tcp_packet(0, 40))
        self.assertEqual(tcp_packet(0, 10), self.near.recv(1 << 16))
        self.seconds_for(packet(1))

    def test_segments_are_lost_one_by_one(self) -> None:
        self.start(Shape(loss=0.25))
        for each in 4 * [tcp_packet(0, 40)] + 20 * [packet(0)]:
            self.near.send(each)
        parts = list(iter(lambda: self.near.recv(1 << 16), packet(0)))
        self.assertEqual([tcp_packet(part[50], part[-1] + 1) for part in parts], parts)
        self.assertGreater(len(parts), 4)
        self.assertAlmostEqual(120, sum(len(part) // 1000 for part in parts), delta=32)


if __name__ == "__main__":
    unittest.main()
