"""What applications_suite.py sees of an application from outside: its error replies and its data."""

import collections
import re

from harness.resp import Resp
from harness.tcp import TcpRelay

ERROR = re.compile(rb"(?:^|\r\n)(?:-|(?=(?:CLIENT|SERVER)_ERROR ))([A-Z_]{3,} [^\r\n]*)")  # of Redis or memcached
RANDOM = re.compile(rb"[0-9a-z-]{32,}|(?<=SESSION:)\w{26}$|\d+:[0-9a-f]{12}$")
SIZE = {b"list": "LLEN", b"set": "SCARD", b"zset": "ZCARD", b"hash": "HLEN"}


class ErrorTap(TcpRelay):
    """Passes connections on to `address`, and collects the error replies in `errors`."""

    piece_size = 1 << 20

    def __init__(self, address):
        self.errors = []
        super().__init__(None, address)

    def replies(self, pieces, number):
        for data in pieces:
            self.errors += [one.decode(errors="replace") for one in ERROR.findall(data)]
            yield data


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
