"""A memcached client for the tests of pools with replicas."""

import base64
import struct

from harness import connect

SET, DELETE, INCREMENT, FLUSH, GET, NOOP, SETQ, DELETEQ, TOUCH, SASL = (
    0x01,
    0x04,
    0x05,
    0x08,
    0x00,
    0x0A,
    0x11,
    0x14,
    0x1C,
    0x21,
)


class Cache:
    """A connection in the text protocol, or in the binary protocol."""

    def __init__(self, test, address):
        self.socket = connect(address)
        self.file = self.socket.makefile("rb")
        test.addCleanup(self.socket.close)
        test.addCleanup(self.file.close)

    def line(self):
        line = self.file.readline()
        if not line:
            raise ConnectionError("closed")
        return line.rstrip(b"\r\n")

    def ask(self, request):
        """Returns the lines of all replies to `request`, which may be quiet."""
        self.socket.sendall(request + b"\r\nmn\r\n")
        return list(iter(self.line, b"MN"))

    def set(self, key, value, seconds=0):
        return self.ask(b"set %s 0 %d %d\r\n%s" % (key, seconds, len(value), value))

    def get(self, keys):
        """Returns {key: value} of the hits."""
        lines = self.ask(b"get " + b" ".join(keys))
        assert lines[-1] == b"END", lines[-1]
        return {head.split()[1]: value for head, value in zip(lines[:-1:2], lines[1::2])}

    def item(self, key):
        """Returns (value, flags, seconds to live), or None."""
        lines = self.ask(b"mg %s b v f t u" % base64.b64encode(key))
        if not lines[0].startswith(b"VA"):
            return None
        flags = {word[:1]: word[1:] for word in lines[0].split()[2:]}
        return lines[1], int(flags[b"f"]), int(flags[b"t"])

    def binary(self, opcode, key=b"", extras=b"", value=b""):
        """Returns the (status, value) of each reply to the request, which may be quiet."""

        def packet(code, key=b"", extras=b"", value=b""):
            body = extras + key + value
            return struct.pack(">BBHBBHIIQ", 0x80, code, len(key), len(extras), 0, 0, len(body), 0, 0) + body

        self.socket.sendall(packet(opcode, key, extras, value) + packet(NOOP))
        replies = []
        while True:
            _, code, key_size, extras_size, _, status, size, _, _ = struct.unpack(">BBHBBHIIQ", self.file.read(24))
            body = self.file.read(size)
            if code == NOOP:
                return replies
            replies.append((status, body[key_size + extras_size :]))
