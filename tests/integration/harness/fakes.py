"""Backends that misbehave. FakeRedis and FakeMemcached implement a few commands, record every
executed command, and break connections as a *behaviour* decides.

behaviour(words, connection) is called once per command and returns one of the constants below.
Handshakes and health checks (HELLO, PING, INFO, version) always succeed unless `spares_greetings`
is False.
"""

import collections
import contextlib
import random
import socket
import struct
import threading

from harness.tcp import TcpRelay, TcpServer

SERVE = "serve"
DROP_BEFORE = "drop before"  # close without executing the command
DROP_AFTER = "drop after"  # execute, then close without a reply
HALF_REPLY = "half a reply"  # execute, send part of the reply, then close
GARBAGE = "garbage"  # execute, then send an invalid reply
STALL = "stall"  # execute, then never reply on this connection again


def serve(words, connection):
    return SERVE


class Fake(TcpServer):
    def __init__(self, behaviour=serve, spares_greetings=True, address=None):
        self.behaviour = behaviour
        self.spares_greetings = spares_greetings
        self.executed = []  # (connection's number, words), in order
        self.data = {}
        self.resets = False  # close with RST instead of FIN
        self.released = threading.Event()
        super().__init__(address=address)

    def close(self):
        self.released.set()
        super().close()

    def count(self, *words):
        """Returns how many executed commands begin with these words."""
        wanted = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        with self.lock:
            return sum(1 for _, done in self.executed if [done[0].upper(), *done[1 : len(wanted)]] == wanted)

    def serve(self, connection, number):
        try:
            with connection.makefile("rb", buffering=65536) as file, contextlib.suppress(ValueError):
                self.talk(file, connection, number)
        finally:
            if self.resets:
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def talk(self, file, connection, number):
        while True:
            words = self.read_command(file)
            if not words:
                return
            greets = words[0].lower() in self.GREETINGS
            spared = greets and self.spares_greetings
            how = SERVE if spared else self.behaviour(words, number)
            if how == DROP_BEFORE:
                return
            with self.lock:
                if not greets:
                    self.executed.append((number, words))
                reply = self.execute(words)
            if how == DROP_AFTER:
                return
            if how == HALF_REPLY:
                connection.sendall(reply[: max(1, len(reply) // 2)])
                return
            if how == GARBAGE:
                connection.sendall(b"?\0nonsense\r\n" * 3)
                continue
            if how == STALL:
                self.released.wait()
                return
            connection.sendall(reply)


class FakeRedis(Fake):
    GREETINGS = {b"hello", b"ping", b"info", b"select", b"auth"}
    COMMANDS = {}  # name -> COMMAND INFO reply, for commands that are not built in

    def read_command(self, file):
        line = file.readline()
        if not line:
            return None
        words = []
        for _ in range(int(line[1:])):
            size = int(file.readline()[1:])
            data = file.read(size + 2)
            if len(data) != size + 2:
                return None
            words.append(data[:-2])
        return words

    @staticmethod
    def bulk(value):
        return b"$-1\r\n" if value is None else b"$%d\r\n%s\r\n" % (len(value), value)

    def execute(self, words):
        name, args = words[0].upper(), words[1:]
        if name == b"HELLO":
            fields = [b"server", b"redis", b"version", b"7.0.15"]
            head = b"%2\r\n" if args[:1] == [b"3"] else b"*4\r\n"
            return head + b"".join(self.bulk(field) for field in fields)
        if name == b"PING":
            return b"+PONG\r\n"
        if name == b"INFO":
            return self.bulk(b"# Server\r\nrun_id:0123456789012345678901234567890123456789\r\n")
        if name in (b"SELECT", b"AUTH"):
            return b"+OK\r\n"
        if name == b"GET":
            return self.bulk(self.data.get(args[0]))
        if name == b"SET":
            self.data[args[0]] = args[1]
            return b"+OK\r\n"
        if name == b"APPEND":
            self.data[args[0]] = self.data.get(args[0], b"") + args[1]
            return b":%d\r\n" % len(self.data[args[0]])
        if name == b"INCR":
            self.data[args[0]] = b"%d" % (int(self.data.get(args[0], 0)) + 1)
            return b":%s\r\n" % self.data[args[0]]
        if name == b"DEL":
            return b":%d\r\n" % sum(self.data.pop(key, None) is not None for key in args)
        if name == b"MSET":
            self.data.update(zip(args[::2], args[1::2]))
            return b"+OK\r\n"
        if name == b"MGET":
            return b"*%d\r\n" % len(args) + b"".join(self.bulk(self.data.get(k)) for k in args)
        if name == b"COMMAND" and args[0].upper() == b"INFO":
            return b"*1\r\n" + self.COMMANDS.get(args[1].lower(), b"*-1\r\n")
        if name.lower() in self.COMMANDS:
            return self.bulk(b" ".join(words))
        return b"-ERR unknown command '%s'\r\n" % words[0]


class FakeMemcached(Fake):
    """A fake server for memcached's text protocol."""

    GREETINGS = {b"version"}

    def read_command(self, file):
        line = file.readline()
        if not line.endswith(b"\r\n"):
            return None
        words = line.split()
        if words and words[0] in (b"set", b"add", b"append"):
            data = file.read(int(words[4]) + 2)
            if len(data) != int(words[4]) + 2:
                return None
            words.append(data[:-2])
        return words

    def execute(self, words):
        name, args = words[0], words[1:]
        if name == b"version":
            return b"VERSION 1.6.18\r\n"
        if name in (b"get", b"gets"):
            found = [(key, self.data[key]) for key in args if key in self.data]
            return b"".join(b"VALUE %s 0 %d\r\n%s\r\n" % (key, len(value), value) for key, value in found) + b"END\r\n"
        if name == b"set":
            self.data[args[0]] = args[-1]
            return b"STORED\r\n"
        if name == b"append":
            if args[0] not in self.data:
                return b"NOT_STORED\r\n"
            self.data[args[0]] += args[-1]
            return b"STORED\r\n"
        if name == b"delete":
            return b"DELETED\r\n" if self.data.pop(args[0], None) is not None else b"NOT_FOUND\r\n"
        return b"ERROR\r\n"


class Silent(Fake):
    """Accepts connections and reads, but never replies, like a half-open connection."""

    def talk(self, file, connection, number):
        while connection.recv(65536):
            pass


class Speaks(Fake):
    """Sends `data` on each new connection, and closes after reading `count` bytes."""

    def __init__(self, data, count=None):
        self.said = data
        self.most = count
        super().__init__()

    def talk(self, file, connection, number):
        connection.sendall(self.said)
        seen = 0
        while self.most is None or seen < self.most:
            data = connection.recv(65536)
            if not data:
                return
            seen += len(data)


class BinaryLogin(TcpRelay):
    """Adds the login of `memcached -S` in front of a server. Rejects clients that do not use the
    binary protocol or have wrong credentials."""

    def __init__(self, test, server, user, password):
        self.login = b"PLAIN\0%s\0%s" % (user.encode(), password.encode())
        super().__init__(test, server.address)

    def serve(self, client, number):
        header = client.recv(24, socket.MSG_WAITALL)
        if header[:2] != b"\x80\x21":
            return
        if client.recv(struct.unpack(">I", header[8:12])[0], socket.MSG_WAITALL) != self.login:
            return
        client.sendall(b"\x81\x21" + bytes(22))
        super().serve(client, number)


class Chance:
    """A random behaviour. `odds` is {fault: probability}; other commands are served normally.
    Thread scheduling limits how well a run repeats."""

    def __init__(self, seed, odds):
        self.random = random.Random(seed)
        self.odds = odds
        self.lock = threading.Lock()
        self.done = collections.Counter()

    def __call__(self, words, connection):
        with self.lock:
            draw = self.random.random()
            for how, odd in self.odds.items():
                if draw < odd:
                    self.done[how] += 1
                    return how
                draw -= odd
            return SERVE
