"""CLIENT TRACKING and MONITOR through pools of one and of several backends. A caching client must
never keep a stale value."""

import random
import select

import harness
from harness import effort, slow, wait_until
from harness.resp import Error, Push, Resp, encode

ALLOWED = "user default on nopass ~* &* +@all"


class Cache:
    """A RESP3 connection that caches each value until an invalidation arrives."""

    def __init__(self, address, *options):
        self.client = Resp(address)
        self.client.ask("HELLO", "3")
        assert self.client.ask("CLIENT", "TRACKING", "ON", *options) == b"OK"
        self.kept = {}
        self.told = 0
        self.flushed = 0

    def invalidate(self, push):
        assert push[0] == b"invalidate", push
        self.told += 1
        if push[1] is None:
            self.flushed += 1
            self.kept.clear()
        for key in push[1] or ():
            self.kept.pop(key.decode(), None)

    def reply(self):
        while True:
            one = self.client.read()
            if not isinstance(one, Push):
                return one
            self.invalidate(one)

    def send(self, reads):
        """Sends `reads`, a list of (kind, keys). The kind selects GET, MGET or a transaction."""
        parts = []
        for kind, keys in reads:
            if kind == "exec":
                parts += [encode("MULTI"), *[encode("GET", key) for key in keys], encode("EXEC")]
            else:
                parts.append(encode("MGET" if kind == "mget" else "GET", *keys))
        self.client.send_raw(b"".join(parts))

    def take(self, reads):
        for kind, keys in reads:
            if kind == "exec":
                for _ in range(1 + len(keys)):
                    self.reply()
            # Pushes that come before the reply are about older values.
            values = self.reply()
            if isinstance(values, Error):
                raise AssertionError(values)
            self.kept.update(zip(keys, [values] if kind == "get" else values))

    def read(self, *keys):
        reads = [("get", [key]) for key in keys]
        self.send(reads)
        self.take(reads)
        return [self.kept[key] for key in keys]


class Waiting(Resp):
    """A connection that returns the messages received so far, without blocking."""

    def here(self):
        said = []
        while self.file.peek(1) if select.select([self.socket], [], [], 0)[0] else self.buffered():
            said.append(self.read())
        return said

    def buffered(self):
        self.socket.setblocking(False)
        try:
            return self.file.peek(1)
        finally:
            self.socket.settimeout(30)


@slow
class Ordering(harness.Test):
    """In each round one backend is slow and holds up the other replies, while all keys change."""

    def setUp(self):
        super().setUp()
        self.proxy, self.servers = self.redis_pool(3, workers=2)
        self.by_owner = self.keys_by_owner(self.proxy, self.servers, 20)
        self.keys = sum(self.by_owner, [])
        self.writer = Resp(self.proxy.address())
        self.addCleanup(self.writer.close)
        self.random = random.Random(7)

    def redis(self, *options, **others):
        return super().redis("--enable-debug-command", "yes", *options, **others)

    def write_all(self, value):
        pairs = [(key, f"{key} {value}") for key in self.keys]
        self.random.shuffle(pairs)
        said = self.writer.ask_all([("SET", *pair) for pair in pairs])
        self.assertEqual(set(said), {b"OK"})

    def slow_down(self, number):
        """Makes a backend unresponsive for a few milliseconds."""
        direct = Resp(self.servers[number % 3].address)
        self.addCleanup(direct.close)
        direct.send("DEBUG", "SLEEP", "0.005")

    def some_reads(self):
        reads = []
        for _ in range(20):
            kind = self.random.choice(["get", "get", "mget", "exec"])
            keys = self.random.choice(self.by_owner) if kind == "exec" else self.keys
            reads.append((kind, self.random.sample(keys, 1 if kind == "get" else 4)))
        return reads

    def test_no_value_is_kept_that_has_changed(self):
        caches = [Cache(self.proxy.address()) for _ in range(4)]
        for cache in caches:
            self.addCleanup(cache.client.close)
        self.write_all("first")
        kept = 0
        for number in range(effort(200)):
            self.slow_down(number)
            reads = [self.some_reads() for _ in caches]
            for cache, one in zip(caches, reads):
                cache.send(one)
            self.write_all(number)
            for cache, one in zip(caches, reads):
                cache.take(one)
                # The replies to these reads arrive after all earlier invalidations.
                cache.read(*[keys[0] for keys in self.by_owner])
                stale = {k: v for k, v in cache.kept.items() if v != f"{k} {number}".encode()}
                self.assertEqual(stale, {})
                kept += len(cache.kept)
        self.assertGreater(sum(cache.told for cache in caches), 100)
        self.assertGreater(kept, 100)

    def test_in_resp2_an_invalidation_leaves_behind_the_reply_on_the_other_connection(self):
        listener, client = Waiting(self.proxy.address()), Waiting(self.proxy.address())
        self.addCleanup(listener.close)
        self.addCleanup(client.close)
        number = listener.ask("CLIENT", "ID")
        listener.ask("SUBSCRIBE", "__redis__:invalidate")
        self.assertEqual(client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", number), b"OK")
        self.write_all("first")
        told = 0
        for number in range(effort(200)):
            self.slow_down(number)
            left = self.random.sample(self.keys, 20)
            kept = {}
            client.send_raw(b"".join(encode("GET", key) for key in left))
            self.write_all(number)

            def nothing_is_stale():
                # Invalidations are read first. Replies on the other connection may be older.
                changed = [key.decode() for message in listener.here() for key in message[2]]
                for value in client.here():
                    kept[left.pop(0)] = value
                for key in changed:
                    kept.pop(key, None)
                nonlocal told
                told += len(changed)
                return not left and all(v == f"{k} {number}".encode() for k, v in kept.items())

            wait_until(nothing_is_stale, "all changes to be told", seconds=5)
        self.assertGreater(told, 100)


class Redirected(harness.Test):
    def test_a_client_of_any_worker_can_be_told(self):
        for count in (1, 3):
            proxy, servers = self.redis_pool(count, workers=3)
            with Resp(proxy.address()) as writer:
                for number in range(12):
                    protocol = "23"[number % 2]
                    with Resp(proxy.address()) as listener, Resp(proxy.address()) as client:
                        listener.ask("HELLO", protocol)
                        name = listener.ask("CLIENT", "ID")
                        if protocol == "2":
                            listener.ask("SUBSCRIBE", "__redis__:invalidate")
                        client.ask("HELLO", "3")
                        self.assertEqual(client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", name), b"OK")
                        client.ask("GET", "k")
                        writer.ask("SET", "k", number)
                        told = listener.read()
                        self.assertEqual(told[-1], [b"k"])
                        self.assertEqual(isinstance(told, Push), protocol == "3")
                        client.ask("GET", "k")
                        listener.close()
                        wait_until(lambda: writer.ask("CLIENT", "LIST", "ID", name) == b"", "the listener to be gone")
                        writer.ask("SET", "k", "x")
                        self.assertEqual(client.read(), Push([b"tracking-redir-broken", name]))
                        self.assertIn(b"broken_redirect", client.ask("CLIENT", "TRACKINGINFO")[b"flags"])


class FullTable(harness.Test):
    def test_with_noloop_a_key_that_the_server_evicts_is_invalid(self):
        proxy, [server] = self.redis_pool(1, workers=1)
        cache = Cache(proxy.address(), "NOLOOP")
        self.addCleanup(cache.client.close)
        keys = [f"key:{i}" for i in range(20)]
        cache.read("own")
        self.assertEqual(cache.client.ask("SET", "own", "mine"), b"OK")
        with Resp(server.address) as direct:
            direct.ask("CONFIG", "SET", "tracking-table-max-keys", 1)
        for key in keys:
            cache.read(key)
        self.assertIn("own", cache.kept)
        with Resp(proxy.address()) as writer:
            writer.ask_all([("SET", key, "new") for key in keys])
        while set(keys) & set(cache.kept):
            cache.invalidate(cache.client.read())


class LostBackends(harness.Test):
    def test_what_was_read_from_a_lost_backend_is_invalid(self):
        proxy, servers = self.redis_pool(3, workers=1, eject_after=0)
        keys = [keys[0] for keys in self.keys_by_owner(proxy, servers, 1)]
        cache, bystander = Cache(proxy.address()), Cache(proxy.address())
        self.addCleanup(cache.client.close)
        self.addCleanup(bystander.client.close)
        cache.read(*keys)
        bystander.read(keys[1])
        servers[0].kill()
        self.assertEqual(cache.client.read(), Push([b"invalidate", None]))
        servers[0].start()
        wait_until(lambda: not isinstance(cache.client.ask("GET", keys[0]), Error), "the backend")
        with Resp(proxy.address()) as writer:
            writer.ask("SET", keys[0], "x")
            self.assertEqual(cache.client.read(), Push([b"invalidate", [keys[0].encode()]]))
        self.assertEqual((bystander.read(keys[1]), bystander.flushed), ([None], 0))

    def test_keys_that_move_back_to_a_backend_are_invalid(self):
        """Another backend serves the ejected backend's keys, but sees no writes after the
        return."""
        proxy, servers = self.redis_pool(
            3, workers=1, on_eject="rehash", eject_after=1, probe_interval="100ms", probe_timeout="100ms"
        )
        key = self.keys_by_owner(proxy, servers, 1)[0][0]
        cache = Cache(proxy.address())
        self.addCleanup(cache.client.close)
        servers[0].kill()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "the ejection")
        with Resp(proxy.address()) as writer:
            wait_until(lambda: writer.ask("SET", key, "stand-in") == b"OK", "the stand-in")
            self.assertEqual(cache.read(key), [b"stand-in"])
            before = cache.flushed
            servers[0].start()
            wait_until(lambda: proxy.backend_state(servers[0].address) == "up", "the backend")
            wait_until(
                lambda: writer.ask("SET", key, "back") and cache.read("other") and cache.flushed > before,
                "the invalidation",
            )
        self.assertNotIn(key, cache.kept)

    def test_bcast_hears_of_a_backend_that_was_away(self):
        proxy, servers = self.redis_pool(2, workers=1, eject_after=0)
        keys = [keys[0] for keys in self.keys_by_owner(proxy, servers, 1)]
        cache = Cache(proxy.address(), "BCAST")
        self.addCleanup(cache.client.close)
        servers[0].kill()
        self.assertEqual(cache.client.read(), Push([b"invalidate", None]))
        servers[0].start()
        self.assertEqual(cache.client.read(), Push([b"invalidate", None]))  # sent by the proxy
        for key, server in zip(keys, servers):
            with Resp(server.address) as direct:
                direct.ask("SET", key, "x")
            self.assertEqual(cache.client.read(), Push([b"invalidate", [key.encode()]]))


class Monitor(harness.Test):
    def test_it_shows_what_all_backends_are_told(self):
        proxy, servers = self.redis_pool(3, users=ALLOWED)
        keys = [keys[0] for keys in self.keys_by_owner(proxy, servers, 1)]
        with Resp(proxy.address()) as monitor, Resp(proxy.address()) as client:
            self.assertEqual(monitor.ask("MONITOR"), b"OK")
            for key in keys:
                client.ask("SET", key, "a value")
                self.assertIn(f'] "SET" "{key}" "a value"'.encode(), monitor.read())
            client.ask("EVAL", "return redis.call('get', KEYS[1])", 1, keys[0])
            self.assertIn(b"EVAL", monitor.read())
            self.assertIn(f'[0 lua] "get" "{keys[0]}"'.encode(), monitor.read())
            long = "x" * 300_000
            client.ask("SET", keys[0], long)
            self.assertTrue(monitor.read().endswith(f'"{long}"'.encode()))
            self.assertEqual(monitor.ask("RESET"), b"RESET")
            self.assertEqual(monitor.ask("PING"), b"PONG")

    def test_only_for_who_may_operate_the_backends(self):
        proxy, servers = self.redis_pool(1)
        with Resp(proxy.address()) as client:
            self.assertIn(b"NOPERM", client.ask("MONITOR"))
        proxy, servers = self.redis_pool(1, users="user default on nopass ~* &* +@all -@dangerous")
        with Resp(proxy.address()) as client:
            self.assertIn(b"NOPERM", client.ask("MONITOR"))

    @slow
    def test_a_monitor_that_does_not_read_is_closed(self):
        proxy, servers = self.redis_pool(1, workers=1, users=ALLOWED, max_client_output="8MiB")
        with Resp(proxy.address()) as monitor, Resp(proxy.address()) as client:
            monitor.ask("MONITOR")
            for _ in range(400):
                client.ask("SET", "k", "x" * 100_000)
                if proxy.metric("quorate_clients_cut_off_total") == 1:
                    break
            self.assertEqual(proxy.metric("quorate_clients_cut_off_total"), 1)


if __name__ == "__main__":
    harness.main()
