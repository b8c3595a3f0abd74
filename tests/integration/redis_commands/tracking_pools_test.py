"""CLIENT TRACKING in a quorum pool and in front of a Redis Cluster: no client keeps a stale
value for good, and clients keep the values that have not changed. QUORATE_SEED selects other random
rounds, and QUORATE_EFFORT more of them."""

import os

import harness
from discovery.redis_nodes import RedisNodes, slot_of
from harness import effort, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from redis_commands.caches import Cache, Load, MgetCache, RedirectedCache, Rueidis

SEED = int(os.environ.get("QUORATE_SEED", "1"))
KEYS = [b"key:%d" % i for i in range(40)]  # each in a cluster slot of its own


class AnyPool:
    """The checks for both kinds of pool. Each check uses its own keys."""

    def client(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def caches(self, address):
        return [
            Cache(self, address),
            Rueidis(self, address),
            MgetCache(self, address),
            RedirectedCache(self, address),
            Cache(self, address, "BCAST", "PREFIX", "key:"),
        ]

    def check_modes(self, address, writer):
        """All keys share a slot, so an invalidation that must not come would precede the last."""

        def write(*keys):
            for key in keys:
                self.assertEqual(writer.ask("SET", key, "x"), b"OK")

        cache = Cache(self, address, "OPTIN")
        cache.ask("GET", "{in}a")
        cache.ask("CLIENT", "CACHING", "YES")
        self.assertIn(b"caching-yes", cache.ask("CLIENT", "TRACKINGINFO")[b"flags"])
        cache.ask("HGETALL", "{in}b")
        cache.ask("GET", "{in}c")
        write("{in}a", "{in}c", "{in}b")
        self.assertEqual(cache.wait_for(b"{in}b"), [b"{in}b"])

        cache = Cache(self, address, "OPTOUT")
        cache.ask("CLIENT", "CACHING", "NO")
        cache.ask("GET", "{out}a")
        cache.ask("EXISTS", "{out}b")
        write("{out}a", "{out}b")
        self.assertEqual(cache.wait_for(b"{out}b"), [b"{out}b"])

        for options in ([], ["BCAST", "PREFIX", "{own"]):
            tag = b"{own%d}" % len(options)
            cache = Cache(self, address, "NOLOOP", *options)
            cache.read([tag + b"a", tag + b"b", tag + b"c"])
            self.assertEqual(cache.ask("SET", tag + b"a", "mine"), b"OK")
            self.assertEqual(cache.ask("DEL", tag + b"b"), 0)  # no change, so it stays tracked
            write(tag + b"b", tag + b"c")
            self.assertEqual(set(cache.wait_for(tag + b"c")), {tag + b"b", tag + b"c"})
        write(tag + b"a")
        cache.wait_for(tag + b"a")

        for prefixes, others in ((["PREFIX", "{all}a"], set()), ([], {b"{all}b"})):
            cache = RedirectedCache(self, address, "BCAST", *prefixes)
            self.assertEqual(cache.ask("CLIENT", "GETREDIR"), cache.ask("CLIENT", "TRACKINGINFO")[3])
            write("{all}b", "{all}a1")
            told = {key for key in cache.wait_for(b"{all}a1") if key != b"{all}a1"}
            self.assertEqual({key for key in told if key.startswith(b"{all}")}, others)

        cache = Cache(self, address)
        writer.ask("SET", "brief", "x")
        cache.fill([b"brief"])
        cache.told.clear()
        writer.ask("PEXPIRE", "brief", 300)
        cache.wait_for(b"brief")
        if cache.ask("GET", "brief") is not None:
            cache.wait_for(b"brief")  # no client touches the key

    def check_rueidis(self, address, writer, emulates_cluster):
        cache = Rueidis(self, address)
        if emulates_cluster:
            self.assertEqual([one[:2] for one in cache.nodes], [[0, 16383]])
        else:  # with this word, the library continues as the client of a single server
            self.assertIn(b"CLUSTER", cache.nodes.upper())
        keys = [b"rueidis:%d" % i for i in range(100)]
        for value in (None, b"1", b"2"):
            cache.fill(keys)
            wait_until(lambda: cache.read(keys) or set(cache.kept.values()) == {value}, "the values")
            writer.ask_all([("INCR", key) for key in keys])
            wait_until(lambda: cache.listen() or not cache.kept, "the invalidations")
        self.assertEqual(cache.failures, [])

    def mget_of_rueidis(self, cache, *keys):
        """Returns the reply to the EXEC of DoCache() with MGET."""
        cache.ask("CLIENT", "CACHING", "YES")
        for words in [("MULTI",), *[("PTTL", key) for key in keys], ("MGET", *keys)]:
            cache.ask(*words)
        return cache.ask("EXEC")

    def check_that_values_are_kept(self, load):
        for cache in load.caches:
            cache.fill(KEYS)
        self.assertGreater(load.compared, 200)
        print(
            f"{load.written} writes, {load.compared} cached values compared, "
            f"{sum(len(cache.told) for cache in load.caches)} invalidations"
        )


class InQuorumPool(AnyPool, QuorumTest):
    workers = 2

    def redis(self, *options, **others):
        return super().redis("--enable-debug-command", "yes", *options, **others)

    @slow
    def test_every_mode_and_rueidis_hear_of_writes_through_another_proxy(self):
        members, _ = self.quorum()
        address, writer = members[0].proxy.address(), self.client(members[1].proxy.address())
        self.check_modes(address, writer)
        self.check_rueidis(address, writer, False)
        cache = Rueidis(self, address)
        self.assertEqual(self.mget_of_rueidis(cache, "{m}0", "{m}1"), [-2, -2, [None, None]])
        cache.wait_for(b"{m}1")  # the keys of a snapshot are invalidated at once
        self.assertEqual(self.mget_of_rueidis(cache, "{m}2"), [-2, [None]])
        writer.ask("SET", "{m}2", "x")
        cache.wait_for(b"{m}2")

    @slow
    def test_options_and_transactions_of_reads_are_answered_as_by_a_server(self):
        members, _ = self.quorum(proxies="a", emulate_cluster=True)
        address, server = members[0].proxy.address(), self.redis()
        self.check_rueidis(address, self.client(address), True)
        options = [
            "",
            "BCAST",
            "OPTIN",
            "OPTOUT",
            "OPTIN OPTOUT",
            "BCAST OPTIN",
            "PREFIX a",
            "NOLOOP",
            "BCAST PREFIX a",
            "BCAST PREFIX ab",
            "BCAST PREFIX b PREFIX bc",
        ]
        with Resp(address) as pool, Resp(server.address) as plain:
            for first in options:
                for second in options:
                    commands = [
                        ("CLIENT", "TRACKING", "ON", *first.split()),
                        ("CLIENT", "TRACKING", "ON", *second.split()),
                        ("CLIENT", "TRACKINGINFO"),
                        ("CLIENT", "CACHING", "YES"),
                        ("CLIENT", "GETREDIR"),
                        ("CLIENT", "TRACKING", "OFF"),
                    ]
                    self.assertEqual(pool.ask_all(commands), plain.ask_all(commands), commands)
            data = [
                ("SET", "s", "text"),
                ("HSET", "h", "f", "1"),
                ("ZADD", "z", "1.5", "m"),
                ("RPUSH", "l", "a", "b"),
                ("SADD", "e", "m"),
                ("XADD", "x", "1-1", "f", "v"),
            ]
            self.assertEqual(pool.ask_all(data), plain.ask_all(data))
            reads = [
                "GET k",
                "MGET k",
                "MGET k k",
                "HGETALL k",
                "HMGET k f g",
                "ZSCORE k m",
                "TYPE k",
                "ZRANGE k 0 -1 WITHSCORES",
                "LRANGE k 0 -1",
                "LRANGE k a b",
                "SMEMBERS k",
                "STRLEN k",
                "XRANGE k - +",
                "XREAD STREAMS k 0",
                "EXISTS k k",
                "HSCAN k 0",
            ]
            for protocol in "23":
                pool.ask("HELLO", protocol)
                plain.ask("HELLO", protocol)
                for key in ("s", "h", "z", "l", "e", "x", "absent"):
                    for read in reads:
                        words = [key if word == "k" else word for word in read.split()]
                        commands = [("MULTI",), ("PTTL", key), words, ("EXISTS", key), ("EXEC",)]
                        self.assertEqual(pool.ask_all(commands), plain.ask_all(commands), commands)

    def test_a_client_is_told_of_its_own_write_and_of_what_cannot_be_tracked(self):
        members, _ = self.quorum(proxies="a")
        cache = Cache(self, members[0].proxy.address())
        for value in range(20):
            cache.fill([b"k"])
            cache.ask("SET", "k", value)
            self.assertEqual(cache.kept, {})
        long = b"k" * 20_000
        for key, commands in (
            (b"s", [("EVAL_RO", "return redis.call('get', KEYS[1])", 1, "s")]),
            (b"t", [("MULTI",), ("GET", "t"), ("STRLEN", "t"), ("EXEC",)]),
            (long, [("GET", long)]),
        ):
            cache.told.clear()
            for words in commands:
                self.assertNotIsInstance(cache.ask(*words), Error)
            self.assertNotIn(key, cache.told)  # the reply comes first
            cache.wait_for(key)

    @slow
    def test_a_client_with_too_many_keys_loses_its_oldest(self):
        members, _ = self.quorum(proxies="a")
        greedy, modest = (Cache(self, members[0].proxy.address()) for _ in range(2))
        modest.fill([b"k"])
        keys = [b"%016000d" % i for i in range(2200)]  # 32 MiB are enough for 2,046
        for begin in range(0, len(keys), 20):
            greedy.read(keys[begin : begin + 20])
        greedy.wait_for(keys[100])
        self.assertTrue(1000 < len(greedy.kept) <= 2100, len(greedy.kept))
        self.assertEqual((modest.ask("PING"), modest.kept), (b"PONG", {b"k": None}))

    @slow
    def test_no_cache_differs_from_the_pool_after_races_and_faults(self):
        members, servers = self.quorum()
        load = Load(self.caches(members[0].proxy.address()), KEYS, SEED)
        writers = [self.client(one.proxy.address()) for one in members[1:]]
        sleepers = []

        def slow_down():
            sleepers.append(Resp(load.random.choice(servers).address))
            sleepers[-1].send("DEBUG", "SLEEP", load.random.choice(["0", "0.002", "0.015"]))

        def rounds(what, count, disturb=lambda: None):
            for _ in range(count):
                load.race(writers, disturb)
                load.judge(writers[0], what)
            while sleepers:
                sleepers.pop().close()

        def wait_until_healthy():
            wait_until(
                lambda: all(members[1].state(one.address) == "up" for one in servers)
                and all(self.serves(one) for one in members),
                "the pool to be whole",
                60,
            )

        def kill_connections():
            for server in servers:
                with Resp(server.address) as direct:
                    direct.ask("CLIENT", "KILL", "TYPE", "normal")

        rounds("slow replicas", effort(15), slow_down)
        for _ in range(effort(1)):
            kill_connections()
            rounds("closed connections", 2)
            server = load.random.choice(servers)
            server.kill()
            rounds("a dead replica", 2)
            wait_until(lambda: members[1].state(server.address) != "up", "the loss to be known")
            server.start()
            rounds("a resync", 2)
            wait_until_healthy()
            members[2].kill()
            writers.pop()
            rounds("the end of an owner", 2)
            members[2].start().proxy.wait_until_ready()
            writers.append(self.client(members[2].proxy.address()))
            rounds("new owners", 2)
            servers.append(self.redis())
            self.ok(members[1].cli("backend", "replace", servers.pop(0).address, servers[-1].address, "--yes"))
            rounds("a replaced server", 2, slow_down)
            with Resp(servers[-1].address) as direct:
                wait_until(
                    lambda: b"tracking_total_prefixes:1" in direct.ask("INFO", "stats"),
                    "BCAST to listen to the new server",
                )
        self.check_that_values_are_kept(load)


@slow
class InFrontOfRedisCluster(AnyPool, RedisNodes):
    server = "redis-server"

    def redis(self, *options):
        return super().redis(*options, program=self.server)

    def roles(self, client):
        """Returns the id, the primary and the epoch of each node, as the client's node knows them."""
        lines = [line.split() for line in client.ask("CLUSTER", "NODES").splitlines()]
        return frozenset((words[0], words[3], words[6]) for words in lines)

    def test_every_mode_and_rueidis_hear_of_writes_through_another_proxy(self):
        self.cluster()
        proxy, _ = self.proxied()
        other, writer = self.proxied(emulate_cluster=True)
        self.check_modes(proxy.address(), writer)
        self.check_rueidis(proxy.address(), writer, False)
        writer.ask("FLUSHALL")
        self.check_rueidis(other.address(), writer, True)
        cache = Rueidis(self, other.address())
        self.assertEqual(self.mget_of_rueidis(cache, "{m}1", "{m}2"), [-2, -2, [None, None]])
        writer.ask("SET", "{m}2", "x")
        cache.wait_for(b"{m}2")

    def test_the_reads_of_rueidis_follow_a_migration_of_valkey_which_redirects_exec(self):
        self.server = harness.valkey()
        self.cluster()
        proxy, writer = self.proxied()
        cache = Rueidis(self, proxy.address())
        source = self.owner(slot_of(b"k"))
        self.begin_move(slot_of(b"k"), source, (source + 1) % 3)
        for value in (b"1", b"2"):
            writer.ask("SET", "k", value)
            cache.read([b"k"])
            self.assertEqual((cache.kept, cache.failures), ({b"k": value}, []))
            cache.wait_for(b"k")
            cache.ask("PING")

    def test_no_cache_differs_from_the_pool_after_migrations_and_failovers(self):
        self.cluster(replicas=1)
        proxy, _ = self.proxied(discovery_interval="200ms")
        of_replicas, _ = self.proxied(discovery_interval="200ms", reads="replica")
        writers = [self.proxied(discovery_interval="200ms")[1]]
        caches = self.caches(proxy.address())
        rueidis = caches[1]
        load = Load(caches + self.caches(of_replicas.address()), KEYS, SEED)

        def round_with(what):
            load.race(writers)
            load.judge(writers[0], what)

        for _ in range(effort(4)):
            round_with("plain writes")
            source, target = load.random.sample(range(3), 2)
            keys = [key for key in KEYS if self.owner(slot_of(key)) == source][:6]
            for key in keys:
                self.begin_move(slot_of(key), source, target)
            for half in (keys[:3], keys[3:]):
                load.race(writers)
                for key in half:
                    self.clients[source].ask("MIGRATE", harness.HOST, self.nodes[target].port, key, 0, 5000)
            load.race(writers)
            load.judge(writers[0], "the keys have moved", also_missing=False)
            for key in keys:
                self.end_move(slot_of(key), source, target)
            load.judge(writers[0], "a migration")
        self.assertEqual(rueidis.failures, [])
        for direct in self.clients:
            direct.ask("CLIENT", "KILL", "TYPE", "normal")
        round_with("closed connections")
        writers[0].ask("FLUSHALL")
        load.judge(writers[0], "FLUSHALL")
        # A node ignores the failover of a replica that it does not know yet, or of an old epoch.
        wait_until(lambda: len({self.roles(one) for one in self.clients}) == 1, "the nodes to agree on their roles", 40)
        self.assertEqual(self.clients[3].ask("CLUSTER", "FAILOVER"), b"OK")
        wait_until(lambda: load.race(writers) or self.clients[3].ask("ROLE")[0] == b"master", "the planned failover")
        round_with("a planned failover")
        self.nodes[1].kill()
        self.assertEqual(self.clients[4].ask("CLUSTER", "FAILOVER", "TAKEOVER"), b"OK")
        round_with("the end of a primary")
        round_with("a failover")
        self.check_that_values_are_kept(load)


if __name__ == "__main__":
    harness.main()
