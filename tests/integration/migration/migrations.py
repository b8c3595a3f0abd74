"""Helpers for tests of migrations: pools with keys, clients that check every reply, and ways to catch
a migration in each of its states."""

import contextlib
import json
import random
import threading
import time

from harness import TIME_FACTOR, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.threads import Threads

OWN_KEYS = (b"~q:view", b"~q:seq", b"~q:fence")
ALL_EVENTS = ("--notify-keyspace-events", "KEAmn")


def keys_on(server, database=0):
    """Returns the keys of a server, without those of quorate."""
    with Resp(server.address) as client:
        return {key for key in client.ask_all([("SELECT", database), ("KEYS", "*")])[1] if key not in OWN_KEYS}


class Listener:
    """A subscriber of all keyspace events."""

    def __init__(self, test, address, pattern="__*__:*"):
        self.address = address
        self.client = test.enterContext(Resp(address))
        self.client.ask("PSUBSCRIBE", pattern)

    def heard(self, writer=None):
        """Returns the messages so far as (channel, payload). `writer` is the address of another proxy."""
        ends = {b"end:%d" % n for n in range(60)}  # some for each server
        with Resp(writer or self.address) as client:
            client.ask_all([("SET", key, 1) for key in ends])
        messages = []
        while ends:
            _, _, channel, payload = self.client.read()
            if channel.endswith(b"__:set"):
                ends.discard(payload)
            if b"end:" not in channel + payload:
                messages.append((channel, payload))
        return messages


class CheckedLoad:
    """One thread for each address sets, deletes and reads keys of its own. After an error, a key may
    have the value of any write since its last sure one."""

    def __init__(self, addresses, keys=40):
        self.errors = []
        self.wrong = []
        self.replies = 0
        self.possible = [{f"load:{number}:{key}": {None} for key in range(keys)} for number in range(len(addresses))]
        self.ends = threading.Event()
        self.addresses = addresses

    def __enter__(self):
        self.threads = Threads(lambda pair: self._run(*pair), zip(self.addresses, self.possible))
        wait_until(lambda: self.replies >= 50, "the load to run")
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.threads.join()

    def _run(self, address, possible):
        dice = random.Random(address)
        client = None
        keys = list(possible)
        doubted = {key: set() for key in keys}  # a write with an unknown outcome may run late
        for number in range(10**9):
            if self.ends.wait(0.002):
                break
            key = dice.choice(keys)
            value = dice.choice([b"%d" % number] * 3 + [None])
            writes = dice.random() < 0.5
            try:
                client = client or Resp(address, timeout=10 * TIME_FACTOR)
                reply = client.ask(*(("GET", key) if not writes else ("SET", key, value) if value else ("DEL", key)))
            except (OSError, EOFError) as error:
                client, reply = None, Error(repr(error).encode())
            self.replies += 1
            if isinstance(reply, Error):
                self.errors.append(reply)
                if writes:
                    doubted[key].add(value)
                    possible[key].add(value)
                time.sleep(0.02)
            elif writes:
                possible[key] = {value} | doubted[key]
            elif reply not in possible[key]:
                self.wrong.append((key, reply, set(possible[key])))
        if client:
            client.close()

    def wrong_at_end(self, address):
        """Returns the wrong replies so far, and those to one more read of each key."""
        with Resp(address) as client:
            return self.wrong + [
                (key, value, values)
                for possible in self.possible
                for key, values in possible.items()
                if (value := client.ask("GET", key)) not in values
            ]


class MigrationTest(ShardsTest):
    # The cleanup begins after 50 health checks. With SLOW, a migration copies 500 keys a second.
    TIMES = {**ShardsTest.TIMES, "probe_interval": "20ms", "probe_failures": 10}
    SLOW = {"sweep_rate": 100}
    # A case that forbids errors gives the proxies 2 s to pause, because the machine may be busy.
    PATIENT = {"busy_timeout": "20s"}
    LONG_PAUSE = ("--max-pause", "10s")

    def found_with_nodes(self, nodes, consistency="none", names="a", **pool):
        """Returns the members of a new cluster. `nodes` is a list of lists of servers."""
        if consistency == "none":
            return self.found(list(names), {"backends": [one.address for one, in nodes], **pool})
        return self.found_with_shards(nodes, consistency, names, **{**pool})

    def nodes(self, count, consistency="none", **how):
        return self.shard_servers(count, 1 if consistency == "none" else 2, **how)

    def fill(self, member, count=1000):
        with Resp(member.proxy.address()) as client:
            self.assertEqual(set(client.ask_all([("SET", f"key:{n}", n) for n in range(count)])), {b"OK"})

    def missing(self, member, count=1000):
        """Returns the numbers of the keys of fill() that lack their value."""
        with Resp(member.proxy.address()) as client:
            values = client.ask_all([("GET", f"key:{n}") for n in range(count)])
        return [n for n, value in enumerate(values) if value != b"%d" % n]

    @staticmethod
    def pool_status(member, pool="p"):
        return next(one for one in json.loads(member.get("/api/v1/status")[1])["pools"] if one["name"] == pool)

    def migration(self, member, pool="p"):
        """Returns the running migration as `member` shows it, or {}."""
        return self.pool_status(member, pool).get("migration") or {}

    def begin(self, member, *words):
        """Runs `quorate backend WORDS`, and does not wait for its migration."""
        self.ok(member.cli("backend", *words, "--yes", "--no-wait"))

    def wait_for_state(self, member, state):
        """Returns the migration, once it is in this state and has a runner."""
        return wait_until(
            lambda: (now := self.migration(member)).get("state") == state and now.get("runner") and now,
            f"the migration to be {state}",
            40,
        )

    def wait_for_end(self, member, seconds=60):
        """Returns the pool's last migration."""
        wait_until(lambda: not self.migration(member), "the migration to end", seconds)
        return self.pool_status(member)["last_migration"]

    @contextlib.contextmanager
    def late_proxy(self, source):
        """Yields a function that returns when the pause has begun. A connection to `source` poses as a
        proxy that has missed the pause, so the pause then lasts 100 ms."""
        with Resp(source.address) as client, Resp(source.address) as late:

            def name_of_worker():
                names = [
                    field[5:] for field in client.ask("CLIENT", "LIST").split() if field.startswith(b"name=q:proxy:")
                ]
                return next((name for name in names if b"/" in name), None)

            pool = wait_until(name_of_worker, "a connection of a worker").split(b"/")[1].split(b":")[0]
            late.ask("CLIENT", "SETNAME", b"q:proxy:late:4000000000/" + pool + b":0")
            before = client.ask("ZSCORE", "~q:fence", pool)

            def wait_for_pause():
                deadline = time.monotonic() + 60 * TIME_FACTOR
                while client.ask("ZSCORE", "~q:fence", pool) == before:
                    self.assertLess(time.monotonic(), deadline, "no pause")
                    time.sleep(0.002)

            yield wait_for_pause

    def assert_no_copies(self, member, primaries):
        """Checks that each key is on only one of `primaries`, and that the pool lists all of them."""
        stored = [key for server in primaries for key in keys_on(server)]
        with Resp(member.proxy.address()) as client:
            self.assertEqual(sorted(stored), sorted(client.ask("KEYS", "*")))
        self.assertEqual(len(stored), len(set(stored)))
