"""Clients that cache what they read, in the styles of real libraries, and a load that changes their
keys. Only invalidations remove a value, so a lost invalidation leaves a stale value for good."""

import random
import select

from harness import wait_until
from harness.resp import Error, Push, Resp, encode


class Connection(Resp):
    def has_input(self):
        """Returns True if read() has something to return."""
        timeout = self.socket.gettimeout()
        self.socket.setblocking(False)
        try:
            return bool(self.file.peek(1) or select.select([self.socket], [], [], 0)[0])
        finally:
            self.socket.settimeout(timeout)


class Cache:
    """A RESP3 client that sends a GET for each missing key, as node-redis does. Like rueidis, it
    ignores an invalidation that comes before the value."""

    def __init__(self, test, address, *options):
        self.kept = {}
        self.told = []  # each invalidated key, or None for all keys
        self.missing = []
        self.client = Connection(address)
        test.addCleanup(self.client.close)
        self.connect(options)

    def connect(self, options):
        replies = self.client.ask_all([("HELLO", "3"), ("CLIENT", "TRACKING", "ON", *options)])
        assert replies[1] == b"OK", replies

    def invalidate(self, keys):
        self.told += keys or [None]
        if keys is None:
            self.kept.clear()
        for key in keys or ():
            assert not key.startswith(b"~q:"), key
            self.kept.pop(key, None)

    def reply(self):
        while isinstance(one := self.client.read(), Push):
            self.invalidate(one[1])
        return one

    def ask(self, *words):
        self.client.send(*words)
        return self.reply()

    def listen(self):
        """Takes the invalidations that have arrived."""
        while self.client.has_input():
            push = self.client.read()
            assert isinstance(push, Push), push
            self.invalidate(push[1])

    def wait_for(self, key):
        """Returns the invalidations up to the first of `key`, and forgets them."""
        wait_until(lambda: self.listen() or key in self.told, f"the invalidation of {key}")
        end = self.told.index(key) + 1
        told, self.told = self.told[:end], self.told[end:]
        return told

    def send_reads(self, keys):
        self.listen()
        self.missing = [key for key in keys if key not in self.kept]
        self.client.send_raw(self.requests())

    def requests(self):
        return b"".join(encode("GET", key) for key in self.missing)

    def take_replies(self):
        for key in self.missing:
            self.keep(key, self.reply())

    def keep(self, key, value):
        if not isinstance(value, Error):
            self.kept[key] = value

    def read(self, keys):
        self.send_reads(keys)
        self.take_replies()

    def fill(self, keys):
        """Reads until the cache keeps all keys."""

        def keeps_all():
            self.read(keys)
            self.ask("PING")
            return all(key in self.kept for key in keys)

        wait_until(keeps_all, f"{type(self).__name__} to keep its keys")


class MgetCache(Cache):
    """Reads all missing keys in one MGET, with OPTIN."""

    def connect(self, options):
        super().connect(["OPTIN"])

    def requests(self):
        if not self.missing:
            return b""
        return encode("CLIENT", "CACHING", "YES") + encode("MGET", *self.missing)

    def take_replies(self):
        if self.missing:
            assert self.reply() == b"OK"
            values = self.reply()
            self.kept.update({} if isinstance(values, Error) else zip(self.missing, values))


class Rueidis(Cache):
    """Sends the commands of rueidis 1.0.68 for NewClient() and DoMultiCache(). Debian and
    conda-forge do not have the library."""

    def connect(self, options):
        hello, tracking, *_ = self.client.ask_all(
            [
                ("HELLO", "3"),
                ("CLIENT", "TRACKING", "ON", "OPTIN"),
                ("CLIENT", "SETINFO", "LIB-NAME", "rueidis"),
                ("CLIENT", "SETINFO", "LIB-VER", "1.0.68"),
            ]
        )
        assert hello[b"proto"] == 3 and tracking == b"OK", (hello, tracking)
        self.nodes = self.ask("CLUSTER", "SLOTS" if hello[b"version"] < b"8" else "SHARDS")
        self.failures = []

    def requests(self):
        return b"".join(
            encode("CLIENT", "CACHING", "YES")
            + encode("MULTI")
            + encode("PTTL", key)
            + encode("GET", key)
            + encode("EXEC")
            for key in self.missing
        )

    def take_replies(self):
        for key in self.missing:
            *before, result = [self.reply() for _ in range(5)]
            if isinstance(result, Error):
                self.failures.append(result)
                continue
            assert before == [b"OK", b"OK", b"QUEUED", b"QUEUED"], before
            assert (result[0] == -2) == (result[1] is None), result
            self.keep(key, result[1])


class RedirectedCache(Cache):
    """A RESP2 client with a second connection for its invalidations. These may overtake a reply, so
    the client takes them only while no read is under way."""

    def __init__(self, test, address, *options):
        self.listener = Connection(address)
        test.addCleanup(self.listener.close)
        super().__init__(test, address, *options)

    def connect(self, options):
        number = self.listener.ask("CLIENT", "ID")
        self.listener.ask("SUBSCRIBE", "__redis__:invalidate")
        assert self.ask("CLIENT", "TRACKING", "ON", "REDIRECT", number, *options) == b"OK"

    def listen(self):
        while self.listener.has_input():
            self.invalidate(self.listener.read()[2])


class Load:
    """Rounds of writes that race with the caches' reads. After each round every cached value must
    become the pool's value, without a further read by the cache."""

    def __init__(self, caches, keys, seed):
        self.caches = caches
        self.keys = keys
        self.seed = seed
        self.random = random.Random(seed)
        self.written = 0
        self.compared = 0

    def change(self, key):
        self.written += 1
        return self.random.choice(
            [
                ("SET", key, self.written),
                ("SET", key, self.written),
                ("APPEND", key, "+"),
                ("DEL", key),
                ("SET", key, self.written, "PX", self.random.randint(1, 30)),
            ]
        )

    def race(self, writers, disturb=lambda: None):
        """Changes half of the keys, each once: a second write would repair a lost invalidation."""
        keys = self.random.sample(self.keys, len(self.keys) // 2)
        for cache in self.caches:
            cache.read([key for key in self.keys if self.random.random() < 0.7])
        while keys:
            disturb()
            some, keys = keys[:4], keys[4:]
            writer = self.random.choice(writers)
            self.random.shuffle(self.caches)
            for cache in self.caches[::2]:
                cache.send_reads(some)
            writer.send_raw(b"".join(encode(*self.change(key)) for key in some))
            for cache in self.caches[1::2]:
                cache.send_reads(some)
            for cache in self.caches:
                cache.take_replies()
                cache.read(some)
            for _ in some:
                writer.read()

    def judge(self, reader, what, also_missing=True):
        """Without `also_missing`, a cache may still hold that a key is missing."""
        stale = {}

        def agree():
            values = dict(zip(self.keys, reader.ask_all([("GET", key) for key in self.keys])))
            stale.clear()
            for cache in self.caches:
                cache.listen()
                stale.update(
                    {
                        (type(cache).__name__, key): (value, values[key])
                        for key, value in cache.kept.items()
                        if value != values[key] and (also_missing or value is not None)
                    }
                )
            return not stale

        try:
            wait_until(agree, f"the caches to agree with the pool after {what}")
        except AssertionError as problem:
            raise AssertionError(f"seed {self.seed}: {problem}; (cached, stored): {stale}") from None
        self.compared += sum(len(cache.kept) for cache in self.caches)
