"""A delete that its server misses is kept, and is replayed before this proxy reads the key there.
tests/conversation/relay/delete_replay.txt has the order of single requests."""

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import ask
from harness.tcp import TcpRelay
from memcached.cache_client import Cache
from status.incident_checks import IncidentTest

LEASES = {"lease_prefixes": ["u:"], "lease_wait": "1s", "lease_timeout": "5m"}
MEMCACHED = {"protocol": "memcached", "replay_deletes": True}
QUICK = {"probe_interval": "200ms", "reconnect_backoff_max": "100ms"}
STAYS = {**QUICK, "eject_after": 0}
BOUND = 100_000
GET, DELETE, DELETEQ = 0x00, 0x04, 0x14


class Cable(TcpRelay):
    """A port in front of a server. While it is cut, it refuses connections and the server keeps its data."""

    cut, heal = TcpRelay.close, TcpRelay.listen

    def __init__(self, test, server):
        super().__init__(test, server.address)


class ReplayTest(IncidentTest):
    def client(self, proxy):
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        return client

    def wait_for_replay(self, proxy):
        wait_until(lambda: proxy.metric("quorate_kept_deletes") == 0, "the replay")

    def assert_fail(self, replies):
        self.assertTrue(all(isinstance(reply, Error) for reply in replies), replies)

    def read(self, client, *command):
        """Returns the first reply that is no error."""
        return wait_until(lambda: not isinstance(reply := client.ask(*command), Error) and [reply], "a reply")[0]


class Redis(ReplayTest):
    def test_every_form_of_a_delete_is_replayed_without_a_client(self):
        server, other = self.redis(), self.redis()
        cable = Cable(self, server)
        proxy = self.quorate({"p": {"backends": [cable.address, other.address], **LEASES, **STAYS}})
        keys, others = self.keys_by_owner(proxy, [cable, other], prefix="u:")
        (plain, *_), _ = self.keys_by_owner(proxy, [cable, other])
        with Resp(server.address) as direct:
            direct.ask_all([("SET", key, "old") for key in keys + [plain]] + [("SELECT", 3), ("SET", keys[9], "old")])
        client, selected = self.client(proxy), self.client(proxy)
        self.assertEqual(self.read(selected, "SELECT", 3), b"OK")
        cable.cut()
        self.assert_fail(
            client.ask_all(
                [
                    ("DEL", keys[0]),
                    ("DEL", keys[0]),
                    ("UNLINK", keys[1]),
                    ("DEL", others[0], keys[2], plain),
                    ("QUORATE", "PREPARE", keys[3]),
                    ("QUORATE", "RELEASE", keys[4], "0" * 32),
                ]
            )
        )
        self.assert_fail(client.ask_all([("MULTI",), ("GET", keys[5]), ("DEL", keys[5]), ("EXEC",)])[-1:])
        client.send("CLIENT", "REPLY", "SKIP")
        client.send("DEL", keys[6])
        self.assert_fail([selected.ask("DEL", keys[9]), client.ask("GET", keys[6])])
        wait_until(lambda: proxy.metric("quorate_kept_deletes", pool="p") == 8, "eight kept deletes")
        cable.heal()
        self.wait_for_replay(proxy)
        with Resp(server.address) as direct:
            self.assertEqual(direct.ask("MGET", *keys, plain), [None] * 7 + [b"old"] * 4)
            self.assertEqual(direct.ask_all([("SELECT", 3), ("DBSIZE",)]), [b"OK", 0])
        self.assertGreaterEqual(proxy.metric("quorate_replayed_deletes_total", pool="p"), 8)

    def test_no_worker_reads_a_key_whose_delete_is_refused(self):
        proxy, (server,) = self.redis_pool(1, workers=4, request_timeout="300ms", **LEASES, **STAYS)
        ask(server, "MSET", "u:1", "old", "u:2", "other")
        readers = [self.client(proxy) for _ in range(12)]
        self.assertIsNone(self.read(readers[0], "GET", "u:3"))
        ask(server, "CONFIG", "SET", "min-replicas-to-write", 1)
        self.assert_fail([self.client(proxy).ask("DEL", "u:1", "u:3")])
        for number, reader in enumerate(readers):
            reader.send(*[("GET", "u:1"), ("EXISTS", "u:1"), ("MGET", "u:2", "u:1")][number % 3])
        self.assert_fail([reader.read() for reader in readers])
        self.assertEqual(self.read(readers[0], "GET", "u:2"), b"other")
        ask(server, "CONFIG", "SET", "min-replicas-to-write", 0)
        self.assertEqual(self.read(readers[1], "EXISTS", "u:1"), 0)
        self.assertGreater(int(ask(server, "HGET", "~q:lease:u:3", "doubt")), 0, "the lease is revoked")

    def test_the_near_cache_neither_keeps_nor_fetches_a_key_whose_delete_is_kept(self):
        proxy, (server,) = self.redis_pool(
            1, request_timeout="300ms", near_cache_prefixes=["u:"], near_cache_admit_after=1, **LEASES, **STAYS
        )
        ask(server, "SET", "u:1", "old")
        reader = self.client(proxy)
        wait_until(lambda: reader.ask("GET", "u:1") and proxy.metric("quorate_near_cache_hits_total"), "a hit")
        ask(server, "CONFIG", "SET", "min-replicas-to-write", 1)
        self.assert_fail([self.client(proxy).ask("DEL", "u:1")] + [reader.ask("GET", "u:1") for _ in range(3)])

    def test_a_transaction_deletes_later_only_if_its_server_has_failed(self):
        server = self.redis()
        cable = Cable(self, server)
        proxy = self.quorate({"p": {"backends": [cable.address], **LEASES, **STAYS}})
        ask(server, "MSET", "u:1", "old", "u:2", "old", "u:3", "old")
        client = self.client(proxy)
        self.assert_fail(client.ask_all([("MULTI",), ("DEL", "u:1"), ("GET",), ("EXEC",)])[-1:])
        client.ask_all([("MULTI",), ("DEL", "u:2"), ("DISCARD",)])
        self.assertEqual(client.ask_all([("MULTI",), ("DEL", "u:3")]), [b"OK", b"QUEUED"])
        cable.cut()
        self.assert_fail([client.ask("EXEC")])
        cable.heal()
        self.assertEqual(self.read(client, "MGET", "u:1", "u:2", "u:3"), [b"old", b"old", None])

    @slow
    def test_beyond_the_bound_the_listed_keys_are_deleted(self):
        server = self.redis()
        cable = Cable(self, server)
        prefixes = {**LEASES, "lease_prefixes": ["[u]*:a", "[u]*:b"]}
        proxy = self.quorate({"p": {"backends": [cable.address], **prefixes, **STAYS}})
        listed = [f"[u]*:{'ab'[number % 2]}{number}" for number in range(1500)]
        spared = ["u:a", "[u]*:c", "x[u]*:a"]
        with Resp(server.address) as direct:
            direct.ask_all(
                [("SET", key, "old") for key in listed + spared] + [("SELECT", 1), ("SET", listed[0], "old")]
            )
        client = self.client(proxy)
        self.assertIsNone(client.ask("GET", "[u]*:a-leased"))
        cable.cut()
        self.assert_fail(
            [client.ask("DEL", *(f"[u]*:a{part}-{number}" for number in range(BOUND // 10))) for part in range(11)]
        )
        self.assertEqual(proxy.metric("quorate_kept_delete_overflows_total", pool="p"), 1)
        wait_until(lambda: proxy.events("too many kept deletes, the server will be purged"), "the log's line")
        cable.heal()
        self.assertEqual(self.read(client, "EXISTS", *listed), 0)
        self.assertGreater(int(ask(server, "HGET", "~q:lease:[u]*:a-leased", "doubt")), 0, "the lease is revoked")
        with Resp(server.address) as direct:
            self.assertEqual(direct.ask_all([("EXISTS", *spared), ("SELECT", 1), ("DBSIZE",)]), [3, b"OK", 1])

    @slow
    def test_an_ejected_server_and_its_stand_in_keep_no_old_value(self):
        home, spare = self.redis(), self.redis()
        cable = Cable(self, home)
        proxy = self.quorate(
            {
                "p": {
                    "backends": [cable.address, {"address": spare.address, "spare": True}],
                    "on_eject": "spare",
                    **LEASES,
                    **QUICK,
                }
            }
        )
        ask(home, "MSET", "u:1", "old", "u:2", "old", "u:3", "old")
        client = self.client(proxy)
        cable.cut()
        self.assertEqual(self.read(client, "EXISTS", "u:3"), 0)
        self.assertEqual(client.ask_all([("DEL", "u:1"), ("GET", "u:2")]), [0, None])
        self.assertEqual(client.ask_all([("SET", "u:2", "new"), ("GET", "u:2")]), [b"OK", b"new"])
        cable.heal()
        wait_until(lambda: client.ask("EXISTS", "u:3") == 1, "the readmission", 60)
        self.assertEqual(self.read(client, "EXISTS", "u:1", "u:2"), 0)
        wait_until(lambda: ask(spare, "EXISTS", "u:2") == 0, "the spare to lose its copy")

    @slow
    def test_the_new_primary_gets_the_deletes_that_the_former_has_missed(self):
        shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async", request_timeout="300ms", busy_timeout="1s", **LEASES)
        primary = self.primary_of(member, shards[0])
        replica = next(one for one in shards[0] if one is not primary)
        ask(primary, "MSET", "u:1", "old", "u:2", "other")
        wait_until(lambda: ask(replica, "GET", "u:1"), "the replica to have the key")
        client = self.client(member.proxy)
        primary.freeze()
        client.ask("DEL", "u:1")
        self.assertEqual(self.read(client, "MGET", "u:1", "u:2"), [None, b"other"])


class Memcached(ReplayTest):
    def misses(self, cache, key):
        lines = wait_until(lambda: (reply := cache.ask(b"get " + key))[-1] == b"END" and reply, "a reply")
        return lines == [b"END"]

    def test_every_form_of_a_delete_is_replayed_without_a_client(self):
        server = self.memcached()
        cable = Cable(self, server)
        proxy = self.quorate({"p": {"backends": [cable.address], **MEMCACHED, **STAYS}})
        direct, text, binary = Cache(self, server.address), Cache(self, proxy.address()), Cache(self, proxy.address())
        keys = [b"a", b"b", b"c", b"d", b"e", b"f", b"g h", b" " * 250, b"stays"]
        filler = Cache(self, server.address)
        for key in keys:
            filler.binary(0x01, key, bytes(8), b"old")
        cable.cut()
        text.ask(b"delete a\r\ndelete b noreply\r\nmd c\r\nmd d q\r\nmd ZyBo b")
        for opcode, key in ((DELETE, b"e"), (DELETEQ, b"f"), (DELETE, keys[7])):
            self.assertNotEqual(binary.binary(opcode, key)[0][0], 0)
        self.assertEqual(proxy.metric("quorate_kept_deletes"), 8)
        cable.heal()
        self.wait_for_replay(proxy)
        self.assertEqual([filler.binary(GET, key)[0][0] for key in keys], [1] * 8 + [0])
        self.assertTrue(self.misses(text, b"a"))  # another worker may have replayed, before this one has connected
        self.assertEqual(text.set(b"a", b"new"), [b"STORED"])
        self.assertEqual(direct.get([b"a"]), {b"a": b"new"})

    @slow
    def test_a_server_that_returns_after_a_rehash_has_no_old_value(self):
        server, other = self.memcached(), self.memcached()
        cable = Cable(self, server)
        proxy = self.quorate(
            {"p": {"backends": [cable.address, other.address], "on_eject": "rehash", **MEMCACHED, **QUICK}}
        )
        deleted, written, stays = (key.encode() for key in self.keys_by_owner(proxy, [cable, other], 3)[0])
        cache = Cache(self, proxy.address())
        for key in (deleted, written, stays):
            self.assertEqual(cache.set(key, b"old"), [b"STORED"])
        cable.cut()
        self.assertTrue(self.misses(cache, stays))
        self.assertEqual(cache.ask(b"delete " + deleted) + cache.set(written, b"new"), [b"NOT_FOUND", b"STORED"])
        cable.heal()
        wait_until(lambda: not self.misses(cache, stays), "the readmission", 60)
        self.assertTrue(self.misses(cache, deleted) and self.misses(cache, written))
        wait_until(lambda: Cache(self, other.address).get([written]) == {}, "the stand-in to lose its copy")

    @slow
    def test_beyond_the_bound_the_server_is_flushed(self):
        server = self.memcached()
        cable = Cable(self, server)
        proxy = self.quorate({"p": {"backends": [cable.address], **MEMCACHED, **STAYS}})
        cache = Cache(self, proxy.address())
        self.assertEqual(cache.set(b"other", b"old"), [b"STORED"])
        cable.cut()
        cache.ask(b"\r\n".join(b"delete %d noreply" % number for number in range(BOUND + 1)))
        self.incident(proxy, "deletes_kept:p", "will get flush_all")
        cable.heal()
        self.assertTrue(self.misses(cache, b"other"))
        self.assertEqual(proxy.metric("quorate_kept_delete_overflows_total"), 1)

    def test_a_proxy_that_stops_logs_what_it_forgets(self):
        proxy, (server,) = self.memcached_pool(1, replay_deletes=True)
        server.kill()
        Cache(self, proxy.address()).ask(b"delete a")
        proxy.end()
        self.assertIn("keys=1", proxy.events("kept deletes are given up")[0])


if __name__ == "__main__":
    harness.main()
