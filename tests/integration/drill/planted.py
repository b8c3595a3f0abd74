"""A faulty last hop for a proxy. It stands between quorate and a real server, and mistreats one
chosen command. To a client this is a fault of the proxy; the program itself has no such switch.

plant(words) returns DROP, TWICE, STALE or None. The first command with a fault is kept in `hit`.
"""

import threading

from harness import connect
from harness.fakes import FakeMemcached, FakeRedis
from harness.resp import Resp

DROP = "drop"  # acknowledge a write, and do not pass it on
TWICE = "twice"  # pass a write on twice
STALE = "stale"  # answer a read with an older value of its key


class Planted:
    def __init__(self, server, plant):
        self.server, self.plant, self.hit = server, plant, None
        self.replies = {}
        self.local = threading.local()
        super().__init__()

    def talk(self, file, connection, number):
        with self.dial() as self.local.link:
            super().talk(file, connection, number)

    def execute(self, words):
        fault = self.plant(words) if self.hit is None else None
        if fault == DROP:
            self.hit = words
            return self.ACKNOWLEDGEMENTS[words[0]]
        if fault == TWICE:
            self.hit = words
            self.pass_on(words)
        reply = self.pass_on(words)
        replies = self.replies.setdefault(tuple(words), [])
        if reply not in replies:
            replies.append(reply)
        # The first reply may be an empty key, which looks like a cache's miss. The last but one is
        # not stale while the last write is still on its way.
        if fault == STALE and len(replies) >= 4:
            self.hit = words
            return replies[-3]
        return reply


class PlantedRedis(Planted, FakeRedis):
    ACKNOWLEDGEMENTS = {b"SET": b"+OK\r\n", b"SADD": b":1\r\n"}

    def dial(self):
        return Resp(self.server.address)

    def pass_on(self, words):
        return self.local.link.ask_raw(*words)


class PlantedMemcached(Planted, FakeMemcached):
    ACKNOWLEDGEMENTS = {b"set": b"STORED\r\n", b"append": b"STORED\r\n"}

    def dial(self):
        with connect(self.server.address) as connection:
            return connection.makefile("rwb")

    def pass_on(self, words):
        has_data = words[0] in (b"set", b"add", b"append")
        lines = [b" ".join(words[:-1]), words[-1]] if has_data else [b" ".join(words)]
        link = self.local.link
        link.write(b"".join(line + b"\r\n" for line in lines))
        link.flush()
        reply = link.readline()
        while reply.startswith((b"VALUE", b"STAT")) and not reply.endswith(b"END\r\n"):
            reply += link.readline() or b"END\r\n"
        return reply
