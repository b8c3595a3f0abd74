"""Tests rules by prefix on real servers: keys that live in another pool, and keys with another
consistency on the same servers."""

import json
import select

import harness
from harness import HOST, QUORATE, connect, free_port, run, slow, wait_until
from harness.resp import Error, Push, Resp
from harness.shards import ShardsTest

MONEY = {"prefix": "money:", "pool": "ledger"}


def scan(client, *options):
    """Returns the keys of a whole SCAN."""
    keys, cursor = set(), b"0"
    for _ in range(10000):
        cursor, found = client.ask("SCAN", cursor, *options)
        keys.update(found)
        if cursor == b"0":
            return keys
    raise AssertionError("the SCAN does not end")


class PrefixesTest(ShardsTest):
    def client(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def refused(self, reply, start):
        self.assertIsInstance(reply, Error)
        self.assertTrue(reply.startswith(start), reply)

    def alone(self, own=2, other=2, **settings):
        """Returns (proxy, servers of pool "p", servers of pool "ledger")."""
        own, other = [self.redis() for _ in range(own)], [self.redis() for _ in range(other)]
        proxy = self.quorate(
            {
                "p": {"backends": [s.address for s in own], "rule": [MONEY], **settings},
                "ledger": {"backends": [s.address for s in other]},
            }
        )
        return proxy, own, other

    def keys_on(self, servers):
        return {key for server in servers for key in self.client(server.address).ask("KEYS", "*")}

    def use_both_pools(self, address):
        """Runs the commands that work whatever the modes of the two pools are."""
        client = self.client(address)
        names = [f"{kind}:{i}" for i in range(60) for kind in ("money", "plain")]
        self.assertEqual(client.ask_all([("SET", name, name) for name in names]), [b"OK"] * 120)
        values = [name.encode() for name in names]
        self.assertEqual(client.ask_all([("GET", name) for name in names]), values)
        self.assertEqual(client.ask("RPUSH", "money:list", "x"), 1)
        self.assertEqual(client.ask("MGET", *names, "money:list", "none"), values + [None, None])
        self.assertEqual(client.ask("EXISTS", *names, "money:none"), 120)
        self.assertEqual(client.ask("DEL", "none", "money:list"), 1)
        self.assertEqual(sorted(client.ask("KEYS", "*:*")), sorted(values))
        self.assertEqual(scan(client, "COUNT", 7, "MATCH", "*:*"), set(values))
        self.assertEqual(scan(client, "MATCH", "money:5?"), {b"money:5%d" % i for i in range(10)})
        self.refused(client.ask("RENAME", "money:1", "plain:1"), b"CROSSSLOT")

        for key in ("money:n", "plain:n"):
            self.assertEqual(client.ask_all([("MULTI",), ("INCR", key), ("INCR", key), ("EXEC",)])[-1], [1, 2])
            self.assertEqual(client.ask_all([("WATCH", key), ("MULTI",), ("INCR", key), ("EXEC",)])[-1], [3])
            self.assertEqual(client.ask("WATCH", key), b"OK")
            self.assertEqual(self.client(address).ask("INCR", key), 4)
            self.assertIsNone(client.ask_all([("MULTI",), ("INCR", key), ("EXEC",)])[-1])
            name = client.ask("SCRIPT", "LOAD", "return redis.call('INCR', KEYS[1])")
            self.assertEqual(client.ask("EVALSHA", name, 1, key), 5)
            large = b"x" * 300_000
            self.assertEqual(client.ask_all([("SET", key, large), ("GET", key)]), [b"OK", large])
        replies = client.ask_all([("MULTI",), ("DEL", "money:n"), ("DEL", "plain:n"), ("EXEC",)])
        self.refused(replies[2], b"CROSSSLOT")
        self.refused(replies[3], b"EXECABORT")
        self.assertEqual(client.ask("EXISTS", "money:n", "plain:n"), 2)

        queues = [f"money:q{i}" for i in range(6)]
        client.send("BLPOP", *queues, 0)
        client.send("GET", "plain:1")
        other = self.client(address)
        wait_until(lambda: b"flags=b" in other.ask("CLIENT", "LIST"), "the client to block")
        other.ask("RPUSH", "money:q4", "job")
        self.assertEqual([client.read(), client.read()], [[b"money:q4", b"job"], b"plain:1"])

        client.ask("HELLO", 3)
        self.assertEqual(client.ask("CLIENT", "TRACKING", "ON"), b"OK")
        self.assertEqual(client.ask("GET", "money:1"), b"money:1")
        pushed = client.read()
        self.assertIsInstance(pushed, Push)
        self.assertEqual(pushed, [b"invalidate", [b"money:1"]])
        self.refused(client.ask("BLPOP", "money:q1", 1), b"ERR a client with CLIENT TRACKING")
        self.refused(other.ask("CLIENT", "TRACKING", "ON", "BCAST"), b"ERR BCAST")


class OtherPool(PrefixesTest):
    def test_keys_of_a_rule_live_in_the_other_pool(self):
        proxy, own, other = self.alone()
        self.use_both_pools(proxy.address())
        self.assertEqual({key[:5] for key in self.keys_on(own)}, {b"plain"})
        self.assertEqual({key[:5] for key in self.keys_on(other)}, {b"money"})
        self.assertEqual(self.client(proxy.address("ledger")).ask("GET", "money:3"), b"money:3")

        client = self.client(proxy.address())
        route = client.ask("QUORATE", "ROUTE", "money:3")
        route = dict(zip(route[::2], route[1::2]))
        self.assertEqual(route[b"pool"], b"ledger")
        self.assertEqual(self.client(route[b"address"].decode()).ask("EXISTS", "money:3"), 1)
        for source in (("--config", proxy.config), ("--admin", proxy.admin)):
            (where,) = json.loads(self.ok(run(QUORATE, "ring", "where", "money:3", "-p", "p", "-o", "json", *source)))
            self.assertEqual((where["pool"], where["address"]), ("ledger", route[b"address"].decode()))

        self.assertEqual(client.ask("MSET", "a", 1, "money:a", 2), b"OK")
        self.assertEqual(
            client.ask_all([("FLUSHALL",), ("DBSIZE",), ("MGET", "a", "money:a")]), [b"OK", 0, [None, b"2"]]
        )
        self.assertEqual(
            client.ask_all([("SELECT", 2), ("SET", "money:a", 3), ("KEYS", "*"), ("SELECT", 0), ("GET", "money:a")])[
                2::2
            ],
            [[b"money:a"], b"2"],
        )

    def test_the_other_pool_needs_no_address(self):
        own, other = self.redis(), self.redis()
        proxy = self.quorate_with(
            self.write(
                "rules.toml",
                f"""
            [admin]
            listen = "{HOST}:{free_port()}"
            [pool.p]
            protocol = "redis"
            listen = "{HOST}:{free_port()}"
            backends = ["{own.address}"]
            [[pool.p.rule]]
            prefix = "money:"
            pool = "ledger"
            [pool.ledger]
            protocol = "redis"
            backends = ["{other.address}"]
            """,
            )
        )
        self.assertEqual(self.client(proxy.address()).ask("INCR", "money:1"), 1)
        self.assertEqual(self.keys_on([other]), {b"money:1"})
        self.assertIn("ledger", self.ok(run(QUORATE, "status", "--admin", proxy.admin)))
        self.ok(run(QUORATE, "check", "--online", proxy.config))

    def test_check_warns_if_an_open_pool_leads_into_a_closed_one(self):
        closed, limited = "user default off", "user default on nopass ~money:* +@read"
        memcached = {"protocol": "memcached"}
        for own, other, warns in (
            ({}, {"password": "p"}, True),
            ({}, {"users": closed}, True),
            ({}, {"users": limited}, True),
            ({"users": limited}, {"password": "p"}, True),
            ({}, {}, False),
            (memcached, {**memcached, "users": "user app on >p"}, True),
            (memcached, memcached, False),
            ({"password": "q"}, {"password": "p"}, False),
            ({"users": limited}, {"users": limited}, False),
            ({"users": "user default on nopass ~app:* +@all"}, {"password": "p"}, False),
        ):
            done = run(
                QUORATE,
                "check",
                self.config(
                    {
                        "p": {"backends": ["127.0.0.1:1"], "rule": [MONEY], **own},
                        "ledger": {"backends": ["127.0.0.1:2"], **other},
                    }
                ),
            )
            self.assertEqual((done.returncode, "needs no login" in done.stderr), (0, warns), (own, other, done.stderr))

    def test_a_value_above_max_split_streams_to_the_other_pool(self):
        proxy, _, other = self.alone(1, 1, max_split="128KiB")
        client, value = self.client(proxy.address()), b"v" * 3_000_000
        self.assertEqual(client.ask_all([("SET", "money:1", value), ("GET", "money:1")]), [b"OK", value])
        self.assertEqual(self.keys_on(other), {b"money:1"})

    def test_the_users_of_the_own_pool_apply(self):
        proxy, _, _ = self.alone(1, 1, users="user default off\nuser app on >pw ~money:app:* +@all")
        client = self.client(proxy.address())
        self.refused(client.ask("GET", "money:app:1"), b"NOAUTH")
        client.ask("AUTH", "app", "pw")
        self.assertEqual(client.ask("INCR", "money:app:1"), 1)
        self.refused(client.ask("GET", "money:bank"), b"NOPERM")
        self.assertIsInstance(client.ask("EVAL", "return redis.call('GET', 'money:bank')", 1, "money:app:1"), Error)

    def test_a_consumer_that_is_called_streams_hides_no_key(self):
        ledger = self.redis(program=harness.newer_redis("8.8"))
        proxy = self.quorate(
            {
                "p": {"backends": [self.redis().address], "rule": [{"prefix": "s", "pool": "ledger"}]},
                "ledger": {"backends": [ledger.address]},
            }
        )
        direct, client = self.client(ledger.address), self.client(proxy.address())
        direct.ask_all([("XADD", "other", "1-1", "f", "gold"), ("XGROUP", "CREATE", "other", "g", 0)])
        for option in (("COUNT", 1), ("CLAIM", 0)):
            read = ("XREADGROUP", *option, "GROUP", "g", "streams", "streams", "other", ">")
            self.assertIsInstance(client.ask(*read), Error)
            self.assertIsInstance(client.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "s", *read), Error)
        self.assertEqual(direct.ask("XPENDING", "other", "g")[0], 0)

    def test_a_reload_changes_the_rules_of_connected_clients(self):
        proxy, _, _ = self.alone(1, 1)
        client = self.client(proxy.address())
        client.ask("MSET", "money:1", "in ledger", "cash:1", "in p")
        with open(proxy.config) as file:
            text = file.read()
        with open(proxy.config, "w") as file:
            file.write(text.replace("money:", "cash:"))
        self.assertIn('+ "cash:" in pool ledger  (moves keys)', self.ok(proxy.reload()))
        wait_until(lambda: client.ask("MGET", "money:1", "cash:1") == [None, None], "the new rule")

    def test_memcached_pools_have_rules_too(self):
        own, other = self.memcached(), self.memcached()
        proxy = self.quorate(
            {
                "p": {"protocol": "memcached", "backends": [own.address], "rule": [MONEY]},
                "ledger": {"protocol": "memcached", "backends": [other.address]},
            }
        )

        def ask(address, request):
            with connect(address) as socket, socket.makefile("rb") as lines:
                socket.sendall(request + b"mn\r\n")
                return b"".join(iter(lambda: lines.readline() or b"MN\r\n", b"MN\r\n"))

        large = b"x" * 200_000
        self.assertEqual(
            ask(
                proxy.address(),
                b"set a 0 0 1\r\n1\r\nms money:1 1\r\n2\r\nset money:2 0 0 200000\r\n" + large + b"\r\n",
            ),
            b"STORED\r\nHD\r\nSTORED\r\n",
        )
        one, two = b"VALUE a 0 1\r\n1\r\n", b"VALUE money:1 0 1\r\n2\r\n"
        self.assertEqual(ask(proxy.address(), b"get money:1 a\r\n"), two + one + b"END\r\n")
        self.assertEqual(ask(own.address, b"get money:1 money:2 a\r\n"), one + b"END\r\n")
        self.assertEqual(ask(other.address, b"get money:1 a\r\nmg money:2 s\r\n"), two + b"END\r\nHD s200000\r\n")
        key = b"money:1"
        with connect(proxy.address()) as socket, socket.makefile("rb") as reply:
            socket.sendall(bytes([0x80, 0, 0, len(key), *[0] * 7, len(key), *[0] * 12]) + key)
            self.assertEqual(reply.read(29)[-1:], b"2")

    def with_quorum(self, quorum_pool):
        """Returns a client's address in a cluster where one of the two pools is a quorum pool."""
        pools = {
            "p": {"backends": [self.redis().address], "rule": [MONEY]},
            "ledger": {"backends": [self.redis().address]},
        }
        pools[quorum_pool].update(consistency="quorum", backends=[self.redis().address for _ in range(3)])
        self.other_pools = {"ledger": pools["ledger"]}
        (member,) = self.found("a", pools["p"])
        client = self.client(member.proxy.address(quorum_pool))
        wait_until(lambda: all(client.ask("SET", f"warm{i}", 1) == b"OK" for i in range(20)), "the pool to serve", 40)
        return member.proxy.address()

    @slow
    def test_the_other_pool_may_be_a_quorum_pool(self):
        address = self.with_quorum("ledger")
        self.use_both_pools(address)
        client = self.client(address)
        self.refused(client.ask("MSET", "new", 1, "money:new", 2), b"CROSSSLOT")
        self.assertEqual(client.ask("EXISTS", "new"), 0)
        self.assertEqual(client.ask("KEYS", "*arm*"), [])
        self.assertEqual(client.ask("MGET", "none", *["money:1"] * 5000), [None] + [b"money:1"] * 5000)
        client.ask("SELECT", 1)
        self.refused(client.ask("GET", "money:1"), b"ERR a rule puts the key in pool 'ledger'")

    @slow
    def test_a_quorum_pool_may_have_rules(self):
        self.use_both_pools(self.with_quorum("p"))

    @slow
    def test_the_other_pool_may_be_a_redis_cluster(self):
        node = self.shard_server(
            "--cluster-enabled", "yes", "--cluster-port", str(free_port()), "--cluster-announce-ip", HOST
        )
        direct = self.client(node.address)
        direct.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: b"cluster_state:ok" in direct.ask("CLUSTER", "INFO"), "the cluster")
        proxy = self.quorate(
            {
                "p": {"backends": [self.redis().address], "rule": [MONEY]},
                "ledger": {"backends": [node.address], "discovery": "cluster"},
            }
        )
        self.use_both_pools(proxy.address())

    def test_the_other_pool_may_have_replicas(self):
        shards = self.shard_servers()
        self.other_pools = {"ledger": {"consistency": "all", "backends": [[s.address for s in shards[0]]]}}
        (member,) = self.found("a", {"backends": [self.redis().address], "rule": [MONEY]})
        self.wait_for_copies(member, shards, "ledger")
        self.use_both_pools(member.proxy.address())

    def test_an_operator_changes_the_rules_of_a_cluster(self):
        own = {"backends": [self.redis().address]}
        self.other_pools = {"ledger": {"backends": [self.redis().address]}}
        (a,) = self.found("a", own)
        self.other_pools = {}
        lacking = self.join("b", [a], own, role="observer")
        lacking.proxy.wait_until_ready()
        client, refused = self.client(a.proxy.address()), self.client(lacking.proxy.address())
        self.assertEqual(client.ask("SET", "money:1", "old"), b"OK")

        add = ("pool", "rule", "add", "money:", "-p", "p", "--to-pool", "ledger")
        self.assertIn("will not be found", self.ok(a.cli(*add, "--dry-run")))
        wait_until(lambda: a.cli(*add, "--yes").returncode == 0, "the rule to be added")
        wait_until(lambda: client.ask("GET", "money:1") is None, "the rule to apply")
        wait_until(lambda: refused.ask("GET", "money:1") != b"old", "the rule to reach the observer")
        for command in (("GET", "money:1"), ("MGET", "a", "money:1"), ("KEYS", "*")):
            self.refused(refused.ask(*command), b"ERR keys that begin with 'money:' live in pool 'ledger'")
        self.assertIsNone(refused.ask("GET", "a"))
        self.assertRegex(self.ok(a.cli("pool", "list")), r"p\s+money:\s+-\s+ledger")
        self.assertIn('not applied: pool.p.rule: - "money:" in pool ledger', lacking.cli("status").stderr)

        a.end()
        a.start().proxy.wait_until_ready()
        client = self.client(a.proxy.address())
        self.assertIsNone(client.ask("GET", "money:1"))
        self.leader([a])
        self.ok(a.cli("pool", "rule", "remove", "money:", "-p", "p", "--yes"))
        wait_until(lambda: client.ask("GET", "money:1") == b"old", "the rule to end")


class OtherConsistency(PrefixesTest):
    def check_frozen_replica(self, consistency, rule, waiting, prompt):
        shards = self.shard_servers()
        a, b = self.found_with_shards(shards, consistency, "ab", rule=[rule], request_timeout="60s", busy_timeout="60s")

        def freeze_the_group():
            """Without a majority, the group cannot drop the replica."""
            b.proxy.thaw()
            self.wait_for_copies(a, shards)
            b.proxy.freeze()
            wait_until(lambda: not a.member_status()["has_leader"], "the majority to be gone")
            return len(self.counting(a)) == 2

        wait_until(freeze_the_group, "a replica that is in sync", 60)
        replica = next(s for s in shards[0] if s is not self.primary_of(a, shards[0]))
        replica.freeze()
        held = [self.client(a.proxy.address()) for _ in range(3)]
        held[0].send("SET", waiting, 1)
        held[1].send("MSET", prompt + "2", 1, waiting + "2", 1)
        held[2].ask_all([("MULTI",), ("INCR", waiting + "3"), ("INCR", prompt + "3")])
        held[2].send("EXEC")
        client = self.client(a.proxy.address())
        wait_until(lambda: client.ask("MGET", prompt + "2", prompt + "3") == [b"1", b"1"], "the writes to run")
        self.assertEqual(client.ask_all([("MULTI",), ("INCR", prompt), ("EXEC",)])[-1], [1])
        self.assertEqual(client.ask("SET", prompt, b"x" * 300_000), b"OK")
        self.assertEqual(select.select([one.socket for one in held], [], [], 0.2)[0], [])
        replica.thaw()
        self.assertEqual([one.read() for one in held], [b"OK", b"OK", [1, 1]])
        b.proxy.thaw()

    @slow
    def test_a_frozen_replica_holds_only_the_keys_of_an_all_rule(self):
        self.check_frozen_replica("async", {"prefix": "session:", "consistency": "all"}, "session:1", "page")

    def test_a_frozen_replica_does_not_hold_the_keys_of_an_async_rule(self):
        self.check_frozen_replica("all", {"prefix": "page", "consistency": "async"}, "session:1", "page")


if __name__ == "__main__":
    harness.main()
