"""A server that duplicates, drops and invents replies, and victims that check every reply.

Miscounting is a relay in front of a real Redis or memcached. A request that contains the name of a
fault (in its key, for instance) is executed, and the fault is applied to the reply."""

import math
import struct

from harness.fakes import Fake, FakeRedis
from harness.resp import Resp, encode
from harness.threads import Background

# @late repeats a reply just before the next reply.
FAULTS = (b"@twice", b"@never", b"@invent", b"@late")
# A real Redis copies the option into its error, with a real line end.
BAD_SCRIPT = b'#!lua "\\r\\n*2"\n'


def exactly(file, count):
    data = file.read(count)
    if len(data) != count:
        raise EOFError
    return data


class Redis:
    """Encodes requests, and reads requests and replies, in the Redis protocol."""

    pool = "redis"

    @staticmethod
    def read_request(file):
        words = FakeRedis.read_command(None, file)
        if not words:
            raise EOFError
        return encode(*words)

    @staticmethod
    def read_reply(connection):
        return connection.read_raw()

    @staticmethod
    def get(key):
        return encode("GET", key)

    @staticmethod
    def set(key, value):
        return encode("SET", key, value)

    invented = b"$4\r\nEVIL\r\n"


class Text:
    pool = "memcached"

    @staticmethod
    def read_request(file):
        line = exactly(file, 1) + file.readline()
        return line + exactly(file, int(line.split()[4]) + 2) if line.startswith(b"set ") else line

    @staticmethod
    def read_reply(connection):
        reply = b""
        while True:
            line = exactly(connection.file, 1) + connection.file.readline()
            words = line.split()
            reply += line
            if words[0] in (b"VA", b"VALUE"):
                reply += exactly(connection.file, int(words[1 if words[0] == b"VA" else 3]) + 2)
            if words[0] not in (b"VALUE", b"STAT", b"PREFIX"):
                return reply

    @staticmethod
    def get(key):
        return b"get %s\r\n" % key

    @staticmethod
    def set(key, value):
        return b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value)

    invented = b"VALUE other 0 4\r\nEVIL\r\nEND\r\n"


class Meta(Text):
    @staticmethod
    def get(key):
        return b"mg %s v\r\n" % key

    invented = b"VA 4\r\nEVIL\r\n"


def packet(magic, opcode, key=b"", extras=b"", value=b""):
    body = extras + key + value
    return struct.pack(">BBHB3xI12x", magic, opcode, len(key), len(extras), len(body)) + body


class Binary:
    """memcached's binary protocol. Every client uses the opaque 0."""

    pool = "memcached"

    @staticmethod
    def read_request(file):
        header = exactly(file, 24)
        return header + exactly(file, int.from_bytes(header[8:12], "big"))

    @staticmethod
    def read_reply(connection):
        return Binary.read_request(connection.file)

    @staticmethod
    def get(key):
        return packet(0x80, 0, key)

    @staticmethod
    def set(key, value):
        return packet(0x80, 1, key, bytes(8), value)

    invented = packet(0x81, 0, b"", bytes(4), b"EVIL")


class Miscounting(Fake):
    def __init__(self, server, protocol):
        self.server = server
        self.protocol = protocol
        self.faults_left = math.inf
        super().__init__()

    def talk(self, file, connection, number):
        protocol = self.protocol
        if protocol is Binary and file.peek(1)[:1] != b"\x80":
            protocol = Text  # health checks use the text protocol
        late = b""
        with Resp(self.server.address) as server:
            try:
                while True:
                    request = protocol.read_request(file)
                    server.send_raw(request)
                    reply = protocol.read_reply(server)
                    fault = next((one for one in FAULTS if one in request and self.faults_left), None)
                    self.faults_left -= fault is not None
                    spoiled = {b"@twice": reply * 2, b"@never": b"", b"@invent": protocol.invented + reply}
                    connection.sendall(late + spoiled.get(fault, reply))
                    late = reply if fault == b"@late" else b""
            except EOFError:
                pass


class Client(Resp):
    def __init__(self, address, protocol):
        super().__init__(address)
        self.protocol = protocol

    def say(self, request):
        """Returns the reply's bytes; None if the connection is closed."""
        try:
            self.send_raw(request)
            return self.protocol.read_reply(self)
        except (EOFError, ConnectionError):
            return None


class Victim(Background):
    """Reads a key of its own until it is stopped or its connection is closed."""

    def __init__(self, address, protocol, number):
        super().__init__()
        self.client = Client(address, protocol)
        key, value = b"victim%d" % number, b"secret%d" % number
        self.client.say(protocol.set(key, value))
        self.request = protocol.get(key)
        self.right = self.client.say(self.request)
        assert value in self.right, self.right
        self.wrong = []
        self.replies = 0
        self.was_closed = False
        self.start()

    def loop(self):
        with self.client:
            while not self.stopping.is_set():
                reply = self.client.say(self.request)
                if reply is None:
                    self.was_closed = True
                    return
                self.replies += 1
                if reply != self.right:
                    self.wrong.append(reply)
