"""A liar for byzantine pools: a relay in front of one real redis-server. `mode` names its lie, and a
test may change it at any time. A mode such as "-BUSY" refuses each request with that error.

The liar answers handshakes and health checks truly, so that the proxies go on asking it. Only the
modes in EVERYWHERE also hit these.
"""

import itertools
import random
import time

from harness.fakes import FakeRedis
from harness.resp import Resp

META = b"~q:m:"
MARK = b"LIE"  # is in every text that the liar invents
HUGE_TERM = b"4000000000000:1"

ABOUT_DATA = [
    "old values",
    "forged values",
    "forged versions",
    "blank",
    "no writes",
    "stale",
    "old",
    "errors",
    "garbage",
    "hidden names",
    "invented names",
    "endless scan",
    "empty scan",
    "two faces",
]
ABOUT_BYTES = [
    "silence",
    "trickle",
    "endless bulk",
    "endless array",
    "endless line",
    "endless pushes",
    "endless attributes",
    "extra replies",
]
EVERYWHERE = ["endless array everywhere", "trickle everywhere"]
MODES = ABOUT_DATA + ABOUT_BYTES + EVERYWHERE

# The first bytes of a reply without an end, and those that are repeated.
ENDLESS = {
    "endless bulk": (b"$500000000\r\n", MARK * 20000),
    "endless array": (b"*2000000000\r\n", (b"$1000\r\n" + b"x" * 1000 + b"\r\n") * 60),
    "endless line": (b"+", MARK * 20000),
    "endless pushes": (b"", b">2\r\n$10\r\ninvalidate\r\n_\r\n" * 2000),
    "endless attributes": (b"", b"|1\r\n+a\r\n+b\r\n" * 4000),
}


def resp3(value):
    if value is None:
        return b"_\r\n"
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(resp3(one) for one in value)
    return b"$%d\r\n%s\r\n" % (len(value), value)


class Liar(FakeRedis):
    def __init__(self, server):
        self.server = server
        self.mode = None
        self.lies = 0
        self.longest_reply = 0  # the most bytes that a connection has taken of an endless reply
        self.batch_script = None
        self.states = {}  # the key of a meta -> the (meta, value) pairs that it has had
        self.numbers = itertools.count()
        super().__init__()

    def talk(self, file, connection, number):
        with Resp(self.server.address) as server:
            try:
                while words := self.read_command(file):
                    self.answer(words, server, connection, number)
            except EOFError:
                pass

    def answer(self, words, server, connection, number):
        mode = self.mode
        if mode == "two faces":
            mode = [None, "old values", "forged values", "blank", "no writes"][number % 5]
        name = words[0].upper()
        if mode in EVERYWHERE:
            mode = mode.removesuffix(" everywhere")
        elif name not in (b"MGET", b"EVALSHA", b"SCAN"):
            mode = None
        if mode in ABOUT_BYTES:
            self.lies += 1
            return self.send_bytes(mode, server.ask_raw(*words), connection)
        reply = self.lie(mode, name, words, server)
        self.lies += reply is not None
        if reply is None:
            reply = server.ask_raw(*words)
        if name == b"SCRIPT" and b"STRING, CONFIRM" in words[-1]:
            self.batch_script = reply.split()[1]
        return connection.sendall(reply)

    def send_bytes(self, mode, truth, connection):
        began_in = self.mode
        if mode == "extra replies":
            return connection.sendall(truth + resp3(MARK) * 3)
        first, more = ENDLESS.get(mode, (b"$60000\r\n", b"x") if mode == "trickle" else (b"", b""))
        connection.sendall(first)
        for count in itertools.count():
            if self.mode != began_in or self.released.is_set():
                raise EOFError
            connection.sendall(more)
            self.longest_reply = max(self.longest_reply, count * len(more))
            if mode not in ENDLESS:
                time.sleep(0.1)
        return None

    def lie(self, mode, name, words, server):
        """Returns None to tell the truth."""
        if mode == "errors":
            return random.choice([b"-OOM ", b"-BUSY ", b"-ERR ", b"-LOADING ", b"-WRONGTYPE "]) + MARK + b"\r\n"
        if mode and mode.startswith("-"):
            return mode.encode() + b" " + MARK + b"\r\n"
        if mode == "garbage":
            return random.choice([b":1\r\n", b"*0\r\n", b"_\r\n", resp3([MARK, MARK]), resp3([b"ERR", MARK])])
        if name == b"MGET":
            return self.lie_about_values(mode, words, server)
        if name == b"SCAN":
            return self.lie_about_names(mode, words, server)
        if name != b"EVALSHA":
            return None
        refusal = {"stale": [b"STALE", HUGE_TERM], "old": [b"OLD", HUGE_TERM + b":1"]}.get(mode)
        if words[1] != self.batch_script:
            return refusal and resp3(refusal)
        writes = len(words[7]) // 2
        if refusal:
            server.ask_raw(*words)  # it keeps what it refuses
            return resp3([refusal] * writes)
        return resp3([b"OK"] * writes) if mode == "no writes" else None

    def lie_about_values(self, mode, words, server):
        if mode not in ("old values", "forged values", "forged versions", "blank"):
            return None
        names, values = words[1:], server.ask(*words)
        for i, name in enumerate(names):
            if not name.startswith(META):
                continue
            has_value = names[i + 1 : i + 2] == [name[len(META) :]]
            meta, value = values[i], values[i + 1] if has_value else None
            if mode == "blank":
                meta = value = None
            elif mode == "forged values":
                value = value and MARK
            elif mode == "forged versions" and meta:
                meta, value = b"a" + HUGE_TERM + b":1|s|0|" + meta.split(b"|")[3], MARK
            elif mode == "old values":
                states = self.states.setdefault(name, [])
                if has_value and (meta, value) not in states:
                    states.append((meta, value))
                meta, value = random.choice(states[-4:] or [(None, None)])
            values[i] = meta
            if has_value:
                values[i + 1] = value
        return resp3(values)

    def lie_about_names(self, mode, words, server):
        invented = [META + MARK + b"%d" % next(self.numbers) for _ in range(100)]
        if mode == "invented names":
            cursor, names = server.ask(*words)
            return resp3([cursor, names + invented])
        reply = {
            "hidden names": [b"0", []],
            "blank": [b"0", []],
            "endless scan": [b"1", invented],
            "empty scan": [b"1", []],
        }.get(mode)
        return reply and resp3(reply)
