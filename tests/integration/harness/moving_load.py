"""A checked load whose clients move from one address to another, as in a migration. Each client counts
up its keys, and knows their values, so a write that is lost, repeated or hidden shows."""

import contextlib
import itertools
import threading
import time

import pylibmc

from harness import wait_until
from harness.resp import Error, Resp
from harness.threads import Background, stop_all

_numbers = itertools.count()


def redis_at(address, password=None):
    """Returns a function that connects, and yields the function that increments a key."""

    @contextlib.contextmanager
    def connect():
        with Resp(address) as client:

            def ask(*words):
                if isinstance(reply := client.ask(*words), Error):
                    raise OSError(reply)
                return reply

            if password:
                ask("AUTH", password)
            yield lambda key: ask("INCR", key)

    return connect


def memcached_at(*addresses, **behaviors):
    """Like redis_at(), with the placement of libmemcached."""

    @contextlib.contextmanager
    def connect():
        client = pylibmc.Client(addresses, behaviors=behaviors)
        try:
            yield lambda key: 1 if client.add(key, 1) else client.incr(key)
        finally:
            client.disconnect_all()

    return connect


class _Client(Background):
    def __init__(self, connect):
        super().__init__()
        self.connect = connect  # None while the client is stopped
        self.is_connected = threading.Lock()
        number = next(_numbers)
        self.bounds = {f"load:{number}:{i}": (0, 0) for i in range(16)}  # a failed write may have happened
        self.acknowledged, self.longest_pause = 0, 0
        self.errors, self.wrong = [], []
        self.start()

    def loop(self):
        keys, last = itertools.cycle(self.bounds), time.monotonic()
        while not self.stopping.wait(0.01):
            with self.is_connected:
                if not (connect := self.connect):
                    last = time.monotonic()
                    continue
                try:
                    with connect() as increment:
                        while connect is self.connect and not self.stopping.wait(0.005):
                            self.write(increment, next(keys))
                            self.longest_pause = max(self.longest_pause, time.monotonic() - last)
                            last = time.monotonic()
                except (OSError, EOFError, pylibmc.Error) as error:
                    self.errors.append(repr(error))

    def write(self, increment, key):
        least, most = self.bounds[key]
        self.bounds[key] = least, most + 1
        value = increment(key)
        if not least < value <= most + 1:
            self.wrong.append(f"{key} is {value}, and was {least} to {most}")
        self.bounds[key] = value, value
        self.acknowledged += 1


class MovingLoad:
    """One client for each result of redis_at() or memcached_at()."""

    def __init__(self, test, *targets):
        self.test = test
        self.clients = [_Client(one) for one in targets]
        test.addCleanup(stop_all, self.clients)
        self.check()

    def check(self, allows_errors=False):
        """Waits until each client has written all its keys again. Fails on a wrong value, and on an
        error since the last check."""
        goals = [(one, one.acknowledged + len(one.bounds) + 1) for one in self.clients if one.connect]
        wait_until(
            lambda: all(one.acknowledged >= goal or (one.errors and not allows_errors) for one, goal in goals),
            "the clients to be served",
            40,
        )
        self.test.assertEqual([line for one in self.clients for line in one.wrong], [])
        errors = [one.errors.pop() for one in self.clients for _ in range(len(one.errors))]
        self.test.assertTrue(allows_errors or not errors, f"{len(errors)} errors: {set(errors)}")

    def move(self, *targets):
        """Moves one client after the other."""
        for client, target in zip(self.clients, targets, strict=True):
            client.connect = target
            self.check()

    def pause(self):
        """Returns when no client writes any more. move() starts them again."""
        self.check()
        for client in self.clients:
            client.connect = None
            with client.is_connected:
                pass
