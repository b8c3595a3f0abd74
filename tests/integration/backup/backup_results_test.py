"""`backup`, `restore` and `import redis` take --match, and exit with 0 only if the target has what they report."""

import os
import time

import harness
from backup.backups import LATER, BackupTest, fill, must, picture
from harness import connect, slow, wait_until
from shards.losses import LossesTest


class ResultsTest(BackupTest):
    def setUp(self):
        super().setUp()
        self.file = self.path("backup.zst")

    def saved(self, commands, **how):
        """Saves the keys of `commands`, and deletes them. Returns the proxy, and a client of its server."""
        server = self.redis(**how)
        proxy, client = self.quorate({"p": {"backends": [server.address]}}), self.client(server.address)
        must(client, commands)
        self.assertIn("verified the file", self.ok(self.cli(proxy, "backup", self.file)))
        client.ask("FLUSHALL")
        return proxy, client


class Results(ResultsTest):
    def test_only_matching_keys_are_saved_and_restored_and_each_counts_once(self):
        proxy, servers = self.redis_pool(2)
        for server in servers:  # so the pool lists each key twice
            must(self.client(server.address), [("RPUSH", key, 1) for key in "abc"])
        self.assertIn('saved 2 keys matching "[ab]"', self.ok(self.cli(proxy, "backup", "--match", "[ab]", self.file)))
        client = self.client(proxy.address())
        client.ask("FLUSHALL")
        self.refused(self.cli(proxy, "backup", "--match", "typo", self.file), 'no keys matching "typo"')
        self.refused(self.cli(proxy, "restore", "--match", "c*", self.file), 'no keys matching "c*"')
        self.assertIn(
            "restored 1 key into pool p\nverified", self.ok(self.cli(proxy, "restore", "--match", "[^a]", self.file))
        )
        self.assertEqual(picture(client), {b"b": (b"list", -1, [b"1"])})

    def test_a_restore_names_the_keys_that_differ_and_does_not_count_those_that_have_expired(self):
        soon = int(time.time() * 1000) + 1000
        proxy, client = self.saved(
            [
                *[("SET", key, 1) for key in ("expiry", "kept", "missing", "value")],
                ("ZADD", "zset", 1, "a"),
                ("SET", "brief", 1, "PXAT", soon),
                ("HSET", "h", "a", 1, "b", 2),
                ("HSET", "brief hash", "a", 1),
                *[("HPEXPIREAT", key, soon, "FIELDS", 1, "a") for key in ("h", "brief hash")],
            ],
            program=harness.newer_redis("7.4"),
        )
        done = self.interrupted(
            proxy, lambda: wait_until(lambda: client.ask("DBSIZE") == 6, "the expiry"), "restore", self.file
        )
        self.assertIn("restored 6 keys", self.ok(done))
        must(client, [("FLUSHALL",), ("SET", "kept", 2)])
        changes = [
            ("PEXPIREAT", "expiry", LATER),
            ("DEL", "missing", "kept"),
            ("INCR", "value"),
            ("ZADD", "zset", 2, "a"),
            ("HSET", "h", "b", 3),
        ]
        done = self.interrupted(proxy, lambda: must(client, changes), "restore", self.file)
        self.refused(done, "in 6 keys", '"expiry" differs', '"kept" is missing')
        self.assertNotIn("restored", done.stdout)
        done = self.interrupted(proxy, lambda: must(client, changes), "restore", "--replace", "--no-compare", self.file)
        self.assertIn("not compared", self.ok(done))

    def test_a_redis_that_evicts_fails_a_restore_and_an_import(self):
        commands = [("SETRANGE", i, 20_000, "x") for i in range(300)]
        proxy, client = self.saved(commands)
        must(client, [("CONFIG", "SET", "maxmemory", "4mb", "maxmemory-policy", "allkeys-lru")])
        self.refused(self.cli(proxy, "restore", self.file), "is missing", "evict")
        must(self.client((source := self.redis()).address), commands)
        self.refused(self.cli(proxy, "import", "redis", source.address, "--once", "--replace"), "evict")

    def test_a_memcached_that_evicts_fails_a_restore_and_has_room_for_the_matching_items(self):
        servers = {"p": self.memcached(), "small": self.memcached("-m", "2")}
        proxy = self.quorate(
            {name: {"protocol": "memcached", "backends": [one.address]} for name, one in servers.items()}
        )
        with connect(servers["p"].address) as connection:
            connection.sendall(
                b"".join(b"ms k%d 20000 q\r\n%s\r\n" % (i, bytes(20000)) for i in range(300)) + b"mn\r\n"
            )
            connection.recv(4)
        self.assertIn("saved 200 keys", self.ok(self.cli(proxy, "backup", "-p", "p", "--match", "k???", self.file)))
        self.assertIn(
            "restored 10 keys", self.ok(self.cli(proxy, "restore", "-p", "small", "--match", "k10*", self.file))
        )
        self.refused(self.cli(proxy, "restore", "-p", "small", self.file), "is missing")

    def test_a_file_that_the_disk_has_changed_does_not_replace_the_last_one(self):
        proxy, client = self.saved([])
        size = os.path.getsize(self.file)
        client.ask("SET", "k", os.urandom(500_000))

        def damage():
            with open(self.path(next(name for name in os.listdir(self.folder) if ".partial-" in name)), "r+b") as file:
                os.pwrite(file.fileno(), bytes(100), 1000)

        self.refused(self.interrupted(proxy, damage, "backup", self.file), "checksum is wrong", "no backup was written")
        self.assertEqual(os.path.getsize(self.file), size)

    @slow
    def test_servers_with_other_encodings_have_the_same_keys(self):
        servers = [
            self.redis("--zset-max-listpack-entries", "0"),
            self.redis(program=harness.newer_redis("8.8")),
            self.redis(program=harness.valkey()),
            self.redis(),
        ]
        proxy = self.quorate({f"p{i}": {"backends": [server.address]} for i, server in enumerate(servers)})
        fill(first := self.client(servers[0].address))
        must(first, [("ZADD", "zero", "-0", "a"), *[("ZADD", "wide", "0.1", f"{i:0500}") for i in range(600)]])
        for i in range(3):
            self.ok(self.cli(proxy, "backup", "-p", f"p{i}", self.file))
            self.ok(self.cli(proxy, "restore", "-p", f"p{i + 1}", self.file))
        for pool in "p1", "p3":
            self.ok(self.cli(proxy, "import", "redis", servers[0].address, "-p", pool, "--once", "--replace"))


@slow
class Failovers(ResultsTest, LossesTest):
    def lose_writes(self, *words, request):
        self.found_pair()
        self.stop_shipping()
        return self.interrupted(
            self.members[0].proxy, lambda: self.fail_over(self.primary.kill), *words, request=request
        )

    def test_a_restore_finds_the_writes_that_an_async_pool_has_lost(self):
        self.saved([("SET", "k", 1)])
        self.refused(self.lose_writes("restore", self.file, request=2), '"k" is missing')

    def test_an_import_is_not_confirmed_by_a_primary_that_fails_during_the_comparison(self):
        self.client((source := self.redis()).address).ask("SET", "k", 1)
        self.refused(
            self.lose_writes("import", "redis", source.address, "--once", "--replace", request=3), "has failed over"
        )


if __name__ == "__main__":
    harness.main()
