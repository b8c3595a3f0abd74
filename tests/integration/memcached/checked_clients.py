"""A load of memcached clients that accept a miss, but no error and no old value."""

import base64
import itertools
import random
import struct
import threading

from harness import wait_until
from harness.threads import Threads
from memcached.cache_client import DELETE, DELETEQ, GET, SET, SETQ, Cache

TEXT, META, BINARY = range(3)


class CheckedClients:
    """One thread for each protocol writes keys of its own through one proxy, and reads each at once
    through any. A hit must have the last value. Each value has one of `sizes`."""

    def __init__(self, test, addresses, sizes=(8,)):
        self.clients = [[Cache(test, address) for address in addresses] for _ in range(3)]
        self.sizes = sizes
        self.wrong = []
        self.hits = 0
        self.ends = threading.Event()

    def __enter__(self):
        self.threads = Threads(self._run, range(3))
        wait_until(lambda: self.hits >= 30, "the load to run")
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.threads.join()

    def _run(self, kind):
        dice, caches, last = random.Random(kind), self.clients[kind], {}
        for number in itertools.count():
            if self.ends.wait(0.002):
                break
            key = b"load:%d%s%d" % (kind, b":" if kind == TEXT else b" \n", dice.randrange(40))
            writer, reader = (dice.choice(caches) for _ in range(2))
            if number % 3 == 0:
                value = (b"%d" % number).ljust(dice.choice(self.sizes), b".")
                last[key] = value if dice.randrange(8) else None
                replies = self._write(kind, writer, key, last[key], is_quiet=number % 2 == 0)
                if not set(replies) <= {b"STORED", b"DELETED", b"NOT_FOUND", b"HD", b"NF", 0, 1}:
                    self.wrong.append((key, replies))
            found = self._read(kind, reader, key)
            self.hits += found is not None
            if found not in (None, last.get(key)):
                self.wrong.append((key, found[:80], (last.get(key) or b"")[:20]))

    @staticmethod
    def _write(kind, cache, key, value, is_quiet):
        """Returns the replies, or their statuses. Without a value, the key is deleted."""
        if kind == BINARY:
            store = (SETQ if is_quiet else SET, key, struct.pack(">II", 0, 0), value)
            return [one for one, _ in cache.binary(*(store if value else (DELETEQ if is_quiet else DELETE, key)))]
        if kind == META:
            key, flags = base64.b64encode(key), b" b" + b" q" * is_quiet
            return cache.ask(b"ms %s %d%s\r\n%s" % (key, len(value), flags, value) if value else b"md " + key + flags)
        flags = b" noreply" * is_quiet
        return cache.ask(
            b"set %s 0 0 %d%s\r\n%s" % (key, len(value), flags, value) if value else b"delete " + key + flags
        )

    @staticmethod
    def _read(kind, cache, key):
        """Returns the value, an error, or None."""
        if kind == BINARY:
            ((status, value),) = cache.binary(GET, key)
            return None if status == 1 else value
        lines = cache.ask(b"get " + key if kind == TEXT else b"mg %s b v" % base64.b64encode(key))
        return lines[1] if lines[0].startswith(b"VA") else None if lines[0] in (b"END", b"EN") else lines[0]
