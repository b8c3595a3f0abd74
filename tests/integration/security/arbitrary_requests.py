"""Generates random requests of Redis and of memcached, for abuse_test.py and hostile.py."""

import os
import random

from harness.resp import encode

SEED = int(os.environ.get("QUORATE_SEED", random.SystemRandom().randrange(10**6)))
SIZES = [0, 1, 5, 100, 16_000, 65_530, 66_000, 140_000, 1_200_000]


class Redis:
    """Generates streams of valid commands and garbage."""

    WORDS = [
        "MULTI",
        "EXEC",
        "DISCARD",
        "UNWATCH",
        "RESET",
        "PING",
        "HELLO 3",
        "HELLO 2",
        "HELLO 9",
        "CLIENT ID",
        "CLIENT LIST",
        "CLIENT REPLY OFF",
        "CLIENT REPLY ON",
        "CLIENT REPLY SKIP",
        "CLIENT NO-SUCH",
        "SELECT 1",
        "SELECT 0",
        "SELECT 99",
        "COMMAND",
        "COMMAND DOCS get",
        "INFO",
        "QUIT",
        "NOSUCH a b",
        "DBSIZE",
        "KEYS *",
        "FLUSHALL",
        "SCAN 0",
        "MONITOR",
        "DEBUG SLEEP 0",
        "EVAL",
        "EVAL return(1) 0",
        "SCRIPT LOAD return(1)",
        "OBJECT HELP",
        "CONFIG GET save",
        "TIME",
        "BLPOP a 0",
        "BRPOP a b c 0",
        "BLMOVE a {a}1 LEFT RIGHT 0",
        "BZPOPMIN b 0",
        "BLPOP c 0.01",
        "XREAD BLOCK 0 STREAMS a $",
        "WAIT 1 0",
        "SUBSCRIBE a",
        "PSUBSCRIBE *",
        "UNSUBSCRIBE",
        "RANDOMKEY",
        "LATENCY RESET",
        "FUNCTION LIST",
        "CLUSTER INFO",
        "ASKING",
        "AUTH x",
    ]
    KEYED = [
        "GET",
        "GET",
        "SET",
        "SET",
        "APPEND",
        "WATCH",
        "INCR",
        "DEL",
        "MGET",
        "MSET",
        "RPUSH",
        "LRANGE",
        "STRLEN",
        "GETDEL",
        "EXISTS",
        "TOUCH",
        "SORT",
        "OBJECT ENCODING",
        "RENAME",
    ]
    JUNK = [
        b"*1\r\n$-5\r\n",
        b"*-1\r\n",
        b"*0\r\n",
        b"\r\n",
        b"GET 'a\r\n",
        b"*2\r\n$3\r\nGET\r\n$1\r\nab\r\n",
        b"*99999999999\r\n",
        b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$600000000\r\n",
        b"\x80\x00",
        b"+OK\r\n",
        b"*1000000\r\n$3\r\nDEL\r\n",
        b"PING\r\n" * 50,
        b"x" * 70_000,
        b"*1\r\n$200000\r\n" + b"n" * 150_000,
    ]

    def __init__(self, chance):
        self.chance = chance

    def key(self):
        return self.chance.choice(["a", "b", "c", "{a}1", "d" * 300])

    def next(self):
        chance = self.chance
        draw = chance.random()
        if draw < 0.02:
            return chance.choice(self.JUNK)
        if draw < 0.35:
            return encode(*chance.choice(self.WORDS).split(" "))
        words = [*chance.choice(self.KEYED).split(" "), self.key()]
        for _ in range(chance.choice([0, 0, 1, 1, 1, 2, 3, 8])):
            words.append(chance.choice([self.key(), "1", "v" * chance.choice(SIZES)]))
        if draw > 0.97:
            words[0] = "n" * chance.choice(SIZES[1:])
        if draw > 0.9 and all(len(word) < 100 and word for word in words):
            return " ".join(words).encode() + b"\r\n"
        return encode(*words)


class Memcached:
    JUNK = [
        b"\r\n",
        b"get\r\n",
        b"get " + b"k" * 300 + b"\r\n",
        b"set a 0 0 -1\r\n",
        b"set a 0 0 x\r\n",
        b"set a 0 0 5\r\nlonger than five\r\n",
        b"mg\r\n",
        b"ms a\r\n",
        b"ms a 5 q\r\nhello\r\n",
        b"get " + b"z " * 30_000 + b"b\r\n",
        b"x" * 3000,
        b"incr a b\r\n",
        b"mn\r\n",
        b"me a\r\n",
        b"verbosity 1\r\n",
        b"version x\r\n",
        b"stats\r\n",
        b"stats items\r\n",
        b"quit\r\n",
        b"flush_all\r\n",
        b"shutdown\r\n",
        b"watch\r\n",
        b"lru_crawler metadump all\r\n",
        b"set a 0 0 2000000000\r\n",
        b"mg a v q\r\nmn\r\n",
        b"cas a 0 0 1 5\r\nx\r\n",
    ]

    def __init__(self, chance):
        self.chance = chance
        self.binary = chance.random() < 0.4

    def frame(self):
        chance = self.chance
        key = chance.choice([b"a", b"b", b"c", b"", b"k" * 251])
        value = b"v" * chance.choice(SIZES)
        opcode = chance.randrange(0x28)
        extras = b"\0" * chance.choice([0, 4, 8, 20, 20, 24])
        body = len(key) + len(extras) + len(value) + chance.choice([0] * 30 + [1, 100_000])
        return (
            bytes([0x80, opcode])
            + len(key).to_bytes(2, "big")
            + bytes([len(extras), 0, 0, 0])
            + body.to_bytes(4, "big")
            + b"\0" * 12
            + extras
            + key
            + value
        )

    def next(self):
        chance = self.chance
        if self.binary:
            return self.frame()
        if chance.random() < 0.2:
            return chance.choice(self.JUNK)
        key = chance.choice([b"a", b"b", b"c", b"d"])
        value = b"v" * chance.choice(SIZES)
        noreply = chance.choice([b"", b"", b" noreply"])
        return chance.choice(
            [
                b"get %s\r\n" % key,
                b"gets a b c d %s\r\n" % key,
                b"gat 0 %s\r\n" % key,
                b"set %s 0 0 %d%s\r\n%s\r\n" % (key, len(value), noreply, value),
                b"append %s 0 0 %d%s\r\n%s\r\n" % (key, len(value), noreply, value),
                b"mg %s v k O1\r\n" % key,
                b"ms %s %d\r\n%s\r\n" % (key, len(value), value),
                b"md %s q\r\n" % key,
                b"ma n N0 v\r\n",
                b"delete %s%s\r\n" % (key, noreply),
            ]
        )
