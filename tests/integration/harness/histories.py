"""Runs many clients against a quorum pool and records each key's history for linearizable.py.

Every write has a unique value. An operation that was certainly not applied (-TRYAGAIN,
-CLUSTERDOWN, a failed connect) is counted and left out. An operation with an unknown outcome
(-INDETERMINATE, a lost connection, no reply) stays open. Any other error fails the test.
"""

import collections
import random
import threading
import time

from harness import TIME_FACTOR
from harness.linearizable import UNKNOWN, GaveUp, Operation, explain
from harness.resp import Error, Resp
from harness.threads import Background

CERTAINLY_NOT = (b"TRYAGAIN", b"CLUSTERDOWN", b"LOADING", b"NOREPLICAS")


class Client(Background):
    """A client that sends one command at a time, over one connection to any of the proxies."""

    def __init__(self, number, record):
        super().__init__(record.stopping)
        self.number = number
        self.record = record
        self.draw = random.Random(record.seed * 1000 + number)
        self.connection = None
        self.written = 0

    def loop(self):
        try:
            while not self.stopping.is_set():
                self.turn()
                if self.record.pause:
                    time.sleep(self.draw.random() * 2 * self.record.pause)
        except Exception as error:  # pylint: disable=broad-except
            self.record.failures.append(f"client {self.number}: {error!r}")
        finally:
            self.disconnect()

    def disconnect(self):
        if self.connection is not None:
            self.connection.close()
            self.connection = None

    def command(self, kind):
        self.written += 1
        value = b"%d.%d" % (self.number, self.written)
        if kind == "counter":
            return self.draw.choice([("INCR",), ("INCR",), ("GET",)])
        if kind == "log":
            return self.draw.choice([("APPEND", b"<" + value + b">"), ("GET",)])
        if kind == "hash":
            return self.draw.choice([("HSET", b"f%d" % self.draw.randrange(3), value), ("HGETALL",)])
        return self.draw.choice(
            [("SET", value), ("SET", value), ("GET",), ("GET",), ("GET",), ("DEL",), ("SETNX", value), ("GETDEL",)]
        )

    def turn(self):
        record = self.record
        if self.connection is None:
            try:
                self.connection = Resp(self.draw.choice(record.addresses), record.client_timeout)
            except OSError:
                time.sleep(0.02)
                return
        key, kind = record.draw_key(self.draw)
        command = self.command(kind)
        call = time.monotonic()
        try:
            result = self.connection.ask(command[0], key, *command[1:])
        except (OSError, EOFError) as error:
            self.disconnect()
            result = error
        end = time.monotonic()
        if command[0] == "HGETALL" and isinstance(result, list):
            result = dict(zip(result[::2], result[1::2]))
        outcome = "acknowledged"
        if isinstance(result, Error) and result.startswith(record.refusals):
            outcome = "refused"
        elif isinstance(result, Error) and not result.startswith(b"INDETERMINATE"):
            raise AssertionError(f"{command} on {key}: {result!r}")
        elif isinstance(result, (Error, Exception)):
            outcome = "unknown"
            result = UNKNOWN
        record.note(key, Operation(call, end, command, result, self.number), outcome)


class Record:
    """The running clients and their recorded operations."""

    def __init__(
        self,
        addresses,
        clients=8,
        keys=40,
        seed=1,
        pause=0.002,
        client_timeout=8,
        new_keys_every=5.0,
        refusals=CERTAINLY_NOT,
        kinds=("register", "register", "counter", "log", "hash"),
    ):
        self.kinds = kinds
        self.refusals = refusals
        self.addresses = addresses
        self.seed = seed
        self.pause = pause
        self.client_timeout = client_timeout
        self.keys = keys
        self.new_keys_every = new_keys_every
        self.began = time.monotonic()
        self.stopping = threading.Event()
        self.failures = []
        self.lock = threading.Lock()
        self.operations = {}
        self.times = []  # (call, end, outcome)
        self.counts = collections.Counter()
        self.clients = [Client(number, self) for number in range(clients)]
        for client in self.clients:
            client.start()

    def draw_key(self, draw):
        """Returns a random current key. The keys change over time to keep each history short."""
        period = int((time.monotonic() - self.began) / self.new_keys_every)
        number = draw.randrange(self.keys)
        kind = self.kinds[number % len(self.kinds)]
        return f"{kind}-{period}-{number}", kind

    def note(self, key, operation, outcome):
        with self.lock:
            self.times.append(
                (operation.call, operation.end if operation.end != float("inf") else time.monotonic(), outcome)
            )
            self.counts[outcome] += 1
            reads = operation.command[0] in ("GET", "HGETALL")
            if outcome == "refused" or (outcome == "unknown" and reads):
                return
            self.operations.setdefault(key, []).append(operation)

    def count(self, outcome=None):
        with self.lock:
            return len(self.times) if outcome is None else self.counts[outcome]

    def stop(self):
        self.stopping.set()
        for client in self.clients:
            client.join(60 * TIME_FACTOR)
            if client.is_alive():
                self.failures.append(f"client {client.number} does not end")

    def read_every_key(self):
        """Ends each history with a read, which shows a lost last write. Call it after stop()."""
        with Resp(self.addresses[0]) as client:
            for key, operations in self.operations.items():
                name = "HGETALL" if key.startswith("hash") else "GET"
                call = time.monotonic()
                result = client.ask(name, key)
                if isinstance(result, list):
                    result = dict(zip(result[::2], result[1::2]))
                operations.append(Operation(call, time.monotonic(), (name,), result))

    def longest_pause(self, begin, end):
        """Returns the longest time within [begin, end] without an acknowledged operation."""
        marks = sorted(one for _, one, outcome in self.times if outcome == "acknowledged" and begin <= one <= end)
        marks = [begin, *marks, end]
        return max(b - a for a, b in zip(marks, marks[1:]))

    def judge(self, test):
        """Returns a summary line. Fails `test` unless every key's history is linearizable."""
        test.assertEqual(self.failures, [])
        given_up = 0
        for key, operations in sorted(self.operations.items()):
            try:
                problem = explain(operations)
            except GaveUp:
                given_up += 1
                continue
            if problem is not None:
                rows = "\n".join(repr(one) for one in problem)
                test.fail(f"{key}: no order of these explains what clients were told:\n{rows}")
        test.assertEqual(given_up, 0, "histories that could not be judged in time")
        total = self.count()
        parts = ", ".join(f"{self.count(one)} {one}" for one in ("acknowledged", "refused", "unknown"))
        return f"      {len(self.operations)} keys, {total} operations: {parts}"
