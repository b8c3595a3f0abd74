"""The attackers of hostile_test.py: clients that send anything and read little, and servers that
answer anything. Each draws from the random.Random that it is given.
"""

import collections
import contextlib
import random
import re
import socket
import struct

from harness import connect
from harness.resp import encode
from harness.tcp import TcpRelay
from relay.protocols import MB, Text, binary
from security import arbitrary_requests

NUMBERS = [
    b"-1",
    b"0",
    b"-5.5",
    b"1e999",
    b"65537",
    b"2147483648",
    b"4294967295",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"18446744073709551615",
    b"9" * 40,
    b"",
]


def mutated(data, chance):
    """Returns `data` with one number, one byte or one range changed."""
    at = chance.randrange(len(data))
    end = at + chance.choice([1, 2, 10])
    numbers = list(re.finditer(rb"\d+", data[:4000]))
    if numbers and chance.random() < 0.4:
        number = chance.choice(numbers)
        return data[: number.start()] + chance.choice(NUMBERS) + data[number.end() :]
    middle = chance.choice([b"", b"\r\n", b"\n", b" ", b"\0", chance.randbytes(1), data[at:end] * 2])
    return data[:at] + middle + data[end:]


class RedisAttacks(arbitrary_requests.Redis):
    LARGE = encode("SET", "f", MB * 2) + encode("GET", "f") * 8 + encode("SET", "f", MB)

    def next(self):
        """A quorum pool runs FLUSHALL itself, and would delete the victims' keys."""
        return super().next().replace(b"FLUSHALL", b"FLUSHNOT")

    def trick(self):
        chance = self.chance
        return chance.choice(
            [
                # Redis 8.8.0 replies twice to this SET with IFDEQ.
                encode("SET", "a", "v") + encode("SET", "a", "v", "IFDEQ", 3, "GET") * 5,
                encode("SET", "a", "v", "NOSUCHOPTION") + encode("DELEX", "a", "IFDEQ", 3),
                encode("EVAL", "return redis.error_reply(ARGV[1])", 1, "a", f"E{chance.randrange(9999)} x"),
                encode("EVAL", "return {ok=ARGV[1]}", 1, "a", "OK\r\n+EVIL"),
                encode("INFO", "everything") + encode("CONFIG", "GET", "requirepass"),
                encode("CLIENT", "TRACKING", "ON") + encode("PUBLISH", "a", "\r\n+EVIL\r\n"),
                encode("SET", "e", MB[: chance.choice([100, 5000])]) + encode("GET", "e") * 2000,
                self.LARGE,
                encode("MGET", "a", "b", "c") * 3,
            ]
        )


class MemcachedAttacks(arbitrary_requests.Memcached):
    # `stats detail dump` prints these keys unescaped.
    KEYS = [
        b"x\r\nEND\r\nOK:k",
        b"x\r\nEND\r\nVALUE secret 0 4\r\nEVIL\r\nEND\r\n:k",
        b"x\r\nEND\r\nSTAT rusage_user -5.5\r\nEND\r\n:k",
    ]

    def trick(self):
        chance = self.chance
        if self.binary:
            return chance.choice(
                [
                    binary(0x80, 1, chance.choice(self.KEYS), bytes(8), b"v"),
                    binary(0x80, 0x10, chance.choice([b"", b"detail on", b"detail dump", b"slabs"])),
                    binary(0x80, 1, b"c", bytes(8), MB) + binary(0x80, 0x0D, b"c") * 30,
                ]
            )
        return chance.choice(
            [
                b"stats detail on\r\n",
                b"stats detail dump\r\nstats\r\n",
                b"stats cachedump 1 0\r\n",
                b"stats slabs\r\nstats settings\r\n",
                Text.set(b"e", MB[:5000])[0] + b"get e f\r\n" * 500,
                Text.set(b"c", MB + MB[:200_000])[0] + b"get c\r\n" * 8 + Text.set(b"c", MB)[0],
            ]
        )


class HostileClient:
    """Opens one connection per turn(), and accepts any reaction of the proxy."""

    def __init__(self, address, attacks, chance):
        self.address = address
        self.attacks = attacks
        self.chance = chance
        self.lingering = collections.deque()  # connections that stay open and are never read

    def stream(self):
        chance = self.chance
        attacks = self.attacks(chance)
        parts = []
        most_bytes = chance.choice([1000] * 7 + [10**7])  # mostly small, for more turns
        count = chance.choice([1, 3, 10, 30])
        while len(parts) < count:
            part = attacks.trick() if chance.random() < 0.2 else attacks.next()
            # Only short commands are mutated: large values under new keys would fill the servers.
            if len(part) < 200 and chance.random() < 0.08:
                part = mutated(part, chance) if chance.random() < 0.9 else chance.randbytes(50)
            if len(part) <= most_bytes:
                parts.append(part)
        data = b"".join(parts)
        return data[: chance.randint(0, len(data))] if chance.random() < 0.3 else data

    def turn(self):
        data = self.stream()
        piece = max(self.chance.choice([1, 100, 65536, len(data)]), len(data) // 50, 1)
        ending = self.chance.choice(["reads", "reads", "ends and reads", "closes", "resets", "stays"])
        connection = connect(self.address)
        connection.settimeout(1)
        with contextlib.suppress(OSError):
            for at in range(0, len(data), piece):
                connection.sendall(data[at : at + piece])
            if ending == "resets":
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            if ending == "ends and reads":
                connection.shutdown(socket.SHUT_WR)
            connection.settimeout(0.1)
            for _ in range(100):
                if not ending.endswith("reads") or not connection.recv(1 << 18):
                    break
        if ending != "stays":
            connection.close()
            return
        self.lingering.append(connection)
        if len(self.lingering) > 8:
            self.lingering.popleft().close()

    def close(self):
        for connection in self.lingering:
            connection.close()


class HostileServer(TcpRelay):
    """A relay in front of a real server. While `lies` is set, the relay changes, repeats, drops and
    invents replies."""

    ABSURD = [
        b"*2\r\n$11\r\nrequirepass\r\n+$18446744073709551615\r\n",
        b"*2147483647\r\n",
        b"$9223372036854775807\r\n",
        b"*1\r\n" * 5000 + b":1\r\n",
        b"%1\r\n_\r\n_\r\n",
        b"+\r\n",
        b":9223372036854775807\r\n",
        b"*0\r\n",
        b"*-1\r\n",
        b"$0\r\n\r\n",
        b"-\r\n",
        b">2\r\n$10\r\ninvalidate\r\n:1\r\n",
        b"*3\r\n$7\r\nmessage\r\n:1\r\n*0\r\n",
        b"-MOVED 99999 :0\r\n",
        b"-READONLY x\r\n",
        b"-NOSCRIPT x\r\n",
        b"STAT rusage_user -5.5\r\nEND\r\n",
        b"STAT\r\nEND\r\n",
        b"VALUE a 0 4294967295\r\n",
        b"VALUE other 0 1\r\nx\r\nEND\r\n",
        b"VA 0\r\n\r\n",
        b"END\r\n",
        b"MN\r\n",
        binary(0x81, 0x10, b"rusage_user", b"", b"-5.5"),
        binary(0x81, 0, opaque=7),
        b"\x81" + b"\xff" * 23,
    ]

    def __init__(self, test, target, seed):
        self.seed = seed
        self.lies = False
        self.lies_told = 0
        super().__init__(test, target)

    def replies(self, pieces, number):
        chance = random.Random(f"{self.seed}:{number}")
        rate = chance.choice([0.02, 0.1, 0.3])
        for data in pieces:
            yield self.lie(data, chance) if self.lies and chance.random() < rate else data

    def lie(self, data, chance):
        self.lies_told += 1
        absurd = chance.choice(self.ABSURD)
        return chance.choice(
            [mutated(data, chance)] * 6 + [absurd, absurd, absurd + data, data * 2, data[: len(data) // 2], b""]
        )
