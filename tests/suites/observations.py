"""What applications_suite.py sees of an application from outside: its error replies and its data."""

import collections
import contextlib
import re
import socket
import threading

import harness
from harness.resp import Resp

ERROR = re.compile(rb"(?:^|\r\n)-([A-Z]{3,} [^\r\n]*)")
RANDOM = re.compile(rb"[0-9a-z-]{32,}|\d+:[0-9a-f]{12}$")
SIZE = {b"list": "LLEN", b"set": "SCARD", b"zset": "ZCARD", b"hash": "HLEN"}


class ErrorTap:
    """Passes connections on to `address`, and collects the error replies in `errors`."""

    def __init__(self, address):
        host, port = address.rsplit(":", 1)
        self.errors = []
        self.listener = socket.create_server((harness.HOST, 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, args=[(host, int(port))], daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self, address):
        with contextlib.suppress(OSError):
            while True:
                client, server = self.listener.accept()[0], socket.create_connection(address)
                for way in ((client, server, []), (server, client, self.errors)):
                    way[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.copy, args=way, daemon=True).start()

    @staticmethod
    def copy(source, sink, errors):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                errors += [one.decode(errors="replace") for one in ERROR.findall(data)]
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def data_at(address):
    """Returns a Counter of (name without random parts, type, has an expiry, content) of all keys.
    Values hold times and random ids, so the content is only a counter's value or a collection's
    size. A key on the wrong backend has the type "none"."""
    found = collections.Counter()
    with Resp(address) as client:
        for key in client.ask("KEYS", "*"):
            kind, seconds = client.ask_all([("TYPE", key), ("TTL", key)])
            if 0 <= seconds <= 10 or (seconds == -2 and key not in client.ask("KEYS", "*")):
                continue  # such a key may be gone in another run
            content = client.ask(SIZE[kind], key) if kind in SIZE else None
            if kind == b"string" and re.fullmatch(rb"\d{1,9}", value := client.ask("GET", key)):
                content = int(value)
            found[RANDOM.sub(b"*", key).decode(errors="replace"), kind.decode(), seconds > 0, content] += 1
    return found
