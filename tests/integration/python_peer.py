"""A minimal implementation of docs/reference/wire_format.md in Python.

The script connects to a node, or with --serve waits for a connection from it. It receives APPENDS
appends, responds to each with a MsgAppResp, and closes the stream. It offers no features, so all
messages are encoded as raftpb bytes (form WHOLE of docs/reference/codec_format.md). With --tls, it
reads the PEM files PREFIX.crt, PREFIX.key and PREFIX.ca.

    python_peer.py ADDRESS OWN_NODE NODE CLUSTER APPENDS [--serve] [--tls PREFIX]
"""

import argparse
import queue
import struct
from concurrent import futures

import grpc
import hawser_raftpb_pb2
import transport_pb2
import wire_pb2

METHOD = "/hawser.transport.v1.Transport/Stream"

DATA, FRAGMENT, ACK, PING, PONG, HELLO, START, FENCE, SWITCH, GOAWAY = range(1, 11)
SEQUENCED = (DATA, FRAGMENT)
URGENT, APPEND, BULK, NO_LANE = range(4)
FIRST, LAST = 0x04, 0x08
HEADER = struct.Struct("<BBHIII")
UNIT_BYTES = 8192
FIRST_GRANT = 512
# The largest frames and messages that this peer accepts.
FRAME_BYTES_MAX = 128 * 1024
MESSAGE_BYTES_MAX = 64 * 1024 * 1024


def make_crc_table():
    table = []
    for n in range(256):
        for _ in range(8):
            n = n >> 1 ^ (0x82F63B78 if n & 1 else 0)
        table.append(n)
    return table


CRC_TABLE = make_crc_table()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def varint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def read_varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at += 1
        shift += 7
        if byte < 0x80:
            return value, at


class WholeCodec:
    """Encodes or decodes form WHOLE for one direction, lane and epoch.

    The checksum of a message covers the number of messages before it.
    """

    def __init__(self):
        self.messages = 0

    def check(self, head, raftpb):
        crc = crc32c(struct.pack("<Q", self.messages) + head + raftpb)
        self.messages += 1
        return struct.pack("<I", crc)

    def encode(self, group, message):
        raftpb = message.SerializeToString()
        head = bytes([0x40]) + varint(group) + varint(len(raftpb))
        return head + self.check(head, raftpb) + raftpb

    def decode(self, data, at):
        start = at
        tag = data[at]
        assert tag in (0x80, 0x40), "unexpected form: tag %#x" % tag
        at += 1
        group = 0
        if tag == 0x40:
            group, at = read_varint(data, at)
        length, at = read_varint(data, at)
        head = data[start:at]
        raftpb = data[at + 4:at + 4 + length]
        assert len(raftpb) == length, "the message is truncated"
        assert data[at:at + 4] == self.check(head, raftpb), "wrong checksum"
        message = hawser_raftpb_pb2.Message.FromString(raftpb)
        return group, message, at + 4 + length


class TlsFiles:
    def __init__(self, prefix):
        self.certificate, self.key, self.ca = (
            open(prefix + suffix, "rb").read() for suffix in (".crt", ".key", ".ca")
        )

    def for_client(self):
        return grpc.ssl_channel_credentials(self.ca, self.key, self.certificate)

    def for_server(self):
        return grpc.ssl_server_credentials(
            [(self.key, self.certificate)], self.ca, require_client_auth=True
        )


class Peer:
    def __init__(self, own_node, node, cluster):
        self.node, self.own_node, self.cluster = node, own_node, cluster
        self.outgoing = queue.SimpleQueue()
        self.sequence = self.received = 0
        self.granted = FIRST_GRANT  # By this peer.
        self.credit = None  # Granted by the node.
        self.spent = 0
        self.encoder = None
        self.decoders = {}
        self.fragments = {}
        self.on_message = None
        self.dialed = False

    def dial(self, address, tls):
        """Connects to the node and handles frames until the stream ends."""
        # The node's certificate contains the host name "localhost".
        options = [("grpc.ssl_target_name_override", "localhost")]
        channel = (
            grpc.secure_channel(address, tls.for_client(), options)
            if tls
            else grpc.insecure_channel(address)
        )
        call = channel.stream_stream(
            METHOD,
            request_serializer=transport_pb2.Frames.SerializeToString,
            response_deserializer=transport_pb2.Frames.FromString,
        )
        self.dialed = True
        self.send_hello()
        self.run(call(iter(self.outgoing.get, None)))

    def serve(self, address, tls):
        """Waits for a connection from the node and handles frames until the stream ends."""
        ended = queue.SimpleQueue()

        def stream(incoming, context):
            def run():
                try:
                    self.run(incoming)
                finally:
                    self.outgoing.put(None)

            reader = futures.ThreadPoolExecutor(1).submit(run)
            yield from iter(self.outgoing.get, None)
            ended.put(reader)

        handler = grpc.stream_stream_rpc_method_handler(
            stream,
            request_deserializer=transport_pb2.Frames.FromString,
            response_serializer=transport_pb2.Frames.SerializeToString,
        )
        _, service, method = METHOD.split("/")
        server = grpc.server(futures.ThreadPoolExecutor(2))
        server.add_generic_rpc_handlers(
            [grpc.method_handlers_generic_handler(service, {method: handler})]
        )
        if tls:
            server.add_secure_port(address, tls.for_server())
        else:
            server.add_insecure_port(address)
        server.start()
        reader = ended.get()
        server.stop(grace=5).wait()
        # Raises the exception of the reader, if there was one.
        reader.result()

    def send(self, kind, body=b"", lane=NO_LANE, count=0):
        if kind in SEQUENCED:
            self.sequence += 1
        frame = HEADER.pack(0x10 | kind, lane, count, self.sequence, self.received, self.granted)
        frame += body
        if kind != HELLO:
            self.spent += -(-len(frame) // UNIT_BYTES)
            assert self.spent <= self.credit, "the frame exceeds the granted credit"
        self.outgoing.put(transport_pb2.Frames(frame=[frame]))

    def send_message(self, group, message):
        self.send(DATA, self.encoder.encode(group, message), URGENT, 1)

    def send_hello(self):
        hello = wire_pb2.Hello(
            wire_version_min=1,
            wire_version_max=1,
            cluster_id=self.cluster,
            node_id=self.own_node,
            to_node_id=self.node,
            incarnation=0x5079_7468_6F6E,
            frame_bytes_max=FRAME_BYTES_MAX,
            message_bytes_max=MESSAGE_BYTES_MAX,
            receive_unit_bytes=UNIT_BYTES,
        )
        self.send(HELLO, hello.SerializeToString())

    def run(self, incoming):
        for frames in incoming:
            acknowledge = False
            for frame in frames.frame:
                acknowledge |= self.handle(frame)
            if acknowledge:
                self.send(ACK)

    def handle(self, frame):
        version_type, lane_flags, count, sequence, ack, credit = HEADER.unpack_from(frame)
        kind, body = version_type & 0x0F, frame[HEADER.size:]
        assert version_type >> 4 == 1, "wrong version"
        assert ack <= self.sequence, "acknowledged a frame that was not sent"
        self.credit = credit
        if kind in SEQUENCED:
            assert sequence == self.received + 1, "frames are missing"
            self.received = sequence
        if kind != HELLO:
            self.granted += -(-len(frame) // UNIT_BYTES)
        if kind == HELLO:
            hello = wire_pb2.Hello.FromString(body)
            assert (hello.cluster_id, hello.node_id) == (self.cluster, self.node)
            if self.dialed:
                self.fence()
            else:
                self.send_hello()
        elif kind == FENCE:
            if not self.dialed:
                self.fence()
            fence = struct.unpack_from("<III", body)[2]
            self.encoder = WholeCodec()
            self.send(START, struct.pack("<II", 1, fence))
        elif kind == START:
            assert struct.unpack_from("<II", body)[1] == 1, "START names another fence"
            self.decoders = {lane: WholeCodec() for lane in (URGENT, APPEND, BULK)}
        elif kind == PING:
            self.send(PONG, body)
        elif kind == DATA:
            self.deliver(lane_flags & 3, body, count)
        elif kind == FRAGMENT:
            self.join(lane_flags, count, body)
        elif kind == GOAWAY:
            goaway = wire_pb2.Goaway.FromString(body)
            print("goaway %d: %s" % (goaway.reason, goaway.text))
        return kind in SEQUENCED

    def fence(self):
        """Commits the link. Reports that no earlier message was consumed."""
        self.send(FENCE, struct.pack("<III", 0, 0, 1))

    def join(self, lane_flags, number, body):
        lane = lane_flags & 3
        if lane_flags & FIRST:
            self.fragments[lane] = (struct.unpack_from("<I", body)[0], [])
            body = body[4:]
        total, fragments = self.fragments[lane]
        assert number == len(fragments), "a fragment is out of order"
        fragments.append(body)
        if lane_flags & LAST:
            whole = b"".join(fragments)
            assert len(whole) == total
            self.deliver(lane, whole, 1)

    def deliver(self, lane, data, count):
        at = 0
        for _ in range(count):
            group, message, at = self.decoders[lane].decode(data, at)
            self.on_message(group, message)
        assert at == len(data), "there are bytes after the last message"

    def stop(self):
        goaway = wire_pb2.Goaway(reason=2, text="the script has finished")
        self.send(GOAWAY, goaway.SerializeToString())
        self.outgoing.put(None)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("address")
    parser.add_argument("own_node", type=int)
    parser.add_argument("node", type=int)
    parser.add_argument("cluster")
    parser.add_argument("appends", type=int)
    parser.add_argument("--serve", action="store_true")
    parser.add_argument("--tls")
    arguments = parser.parse_args()
    peer = Peer(arguments.own_node, arguments.node, arguments.cluster)
    seen = []

    def on_message(group, message):
        if message.type != hawser_raftpb_pb2.MsgApp:
            return
        entries = [(entry.Index, len(entry.Data)) for entry in message.entries]
        assert [index for index, _ in entries] == list(
            range(message.index + 1, message.index + 1 + len(entries))
        )
        seen.append(message.index)
        response = hawser_raftpb_pb2.Message(
            type=hawser_raftpb_pb2.MsgAppResp,
            to=getattr(message, "from"),
            term=message.term,
            index=message.index + len(entries),
        )
        setattr(response, "from", message.to)
        peer.send_message(group, response)
        if len(seen) == arguments.appends:
            peer.send(ACK)
            peer.stop()

    peer.on_message = on_message
    tls = TlsFiles(arguments.tls) if arguments.tls else None
    (peer.serve if arguments.serve else peer.dial)(arguments.address, tls)
    print("appends %d first %d last %d" % (len(seen), seen[0], seen[-1]))


if __name__ == "__main__":
    main()
