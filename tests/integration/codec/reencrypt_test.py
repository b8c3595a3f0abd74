"""Tests `quorate pool reencrypt`."""

import base64
import os
import threading

import harness
from backup.backups import LATER, must
from codec.policies import LARGE, MAGIC, NEW, OLD, SECRET, PoliciesTest, encrypting, header
from discovery.redis_nodes import RedisNodes
from harness import slow, tls_listener, wait_until
from harness.certificates import Authority


class Reencrypt(PoliciesTest):
    def stored(self, servers, key, database=0):
        """Returns the value that one of the servers has."""
        values = [must(self.client(one.address), [("SELECT", database), ("GET", key)])[1] for one in servers]
        return next(value for value in values if value is not None)

    def test_values_are_encrypted_rotated_and_decrypted_in_all_databases_and_keep_their_expiry(self):
        proxy, servers = self.redis_pool(2, **encrypting("read", [OLD, NEW]), compress_prefixes=["z:"], compress="read")
        client = self.client(proxy.address())
        values = {
            **{f"s:{i}": SECRET + b"%d" % i for i in range(40)},
            "s:empty": b"",
            "s:large": LARGE * 100,
            "z:large": LARGE,
            "z:small": SECRET,
            "z:random": os.urandom(2000),
            "other": LARGE,
        }
        must(
            client,
            [
                *[("SET", key, value, "PXAT", LATER) for key, value in values.items()],
                ("HSET", "z:hash", 1, 2),
                ("SELECT", 3),
                ("SET", "s:3", SECRET),
                ("SELECT", 0),
            ],
        )
        for settings, count, start, compressed in [
            ({"encrypt": "write", "compress": "on"}, 44, header(OLD), MAGIC + b"\1"),
            ({"encrypt": "strict", "encrypt_keys": [NEW, OLD]}, 43, header(NEW), MAGIC + b"\1"),
            ({"encrypt": "read", "compress": "read"}, 44, SECRET, LARGE),
        ]:
            self.reload_with(proxy, **settings)
            report = self.reencrypt(proxy)
            self.assertEqual((report["rewritten"], report["checked"], report["failed"]), (count, 47, 0))
            self.assertIn("rewrote 0 values of pool p", self.ok(self.cli(proxy, "pool", "reencrypt")))
            for key, database, wanted in (
                ("s:7", 0, start),
                ("s:3", 3, start),
                ("z:large", 0, compressed),
                ("other", 0, LARGE),
            ):
                self.assertTrue(self.stored(servers, key, database).startswith(wanted), key)
            self.assertEqual(client.ask("MGET", *values), list(values.values()))
            self.assertEqual(set(client.ask_all([("PEXPIRETIME", key) for key in values])), {LATER})

    def test_an_exempt_counter_of_memcached_is_served_and_left_alone(self):
        server = self.memcached()
        pool = {"protocol": "memcached", "backends": [server.address], **encrypting(), "encrypt_except": ["s:n:"]}
        proxy = self.quorate({"p": pool})
        replies = self.meta(proxy.address(), b"ms s:1 1\r\n1\r\nms s:n:1 1\r\n1\r\nincr s:n:1 1\r\nincr s:1 1\r\n")
        self.assertRegex(replies, b"^HD\r\nHD\r\n2\r\n.*encrypt_prefixes")
        self.assertEqual(self.reencrypt(proxy)["checked"], 1)

    def test_keys_that_cannot_be_rewritten_are_listed_and_the_cluster_records_only_a_clean_pass(self):
        server = self.redis()
        proxy = self.found("a", {"backends": [server.address], **encrypting()})[0].proxy
        direct = self.client(server.address)
        must(
            direct, [("RPUSH", "s:list", 1, 2), ("SET", "s:plain", SECRET), ("SET", "s:lost", header(NEW) + bytes(50))]
        )
        done = self.cli(proxy, "pool", "reencrypt")
        self.refused(done, "3 keys could not be rewritten")
        for line in (
            'key "s:list": it is not a string',
            'key "s:plain": it is not encrypted',
            'key "s:lost": cannot decrypt',
        ):
            self.assertIn(line, done.stdout)
        self.assertEqual(direct.ask("GET", "s:plain"), SECRET)
        self.assertEqual(self.policies(proxy)["rollout_state"], "complete")
        direct.ask("DEL", "s:list", "s:plain", "s:lost")
        self.assertIn("token", self.reencrypt(proxy, code=1, XDG_RUNTIME_DIR=self.path("none"))["text"])
        self.assertTrue(self.reencrypt(proxy)["ok"])
        self.wait_for_rollout(proxy, "rewritten")

    def test_a_pool_behind_a_prefix_rule_is_reached_with_a_user_and_tls(self):
        ca, inner = Authority(self.folder), self.redis()
        proxy = self.quorate(
            {
                "p": {
                    "backends": self.addresses(1),
                    "listen": [tls_listener("t")],
                    "users": "user default off\nuser admin on >word ~* +@all",
                    "rule": [{"prefix": "s:", "pool": "inner"}],
                },
                "inner": {"backends": [inner.address], "listen": [], **encrypting("write", prefixes=[""])},
            },
            tls={"t": ca.issue().profile()},
        )
        self.client(inner.address).ask("SET", "s:1", SECRET)
        report = self.reencrypt(proxy, "-p", "inner", "--user", "admin", QUORATE_PASSWORD="word", QUORATE_CACERT=ca.ca)
        self.assertEqual(report["rewritten"], 1)
        self.assertTrue(self.stored([inner], "s:1").startswith(header(OLD)))

    @slow
    def test_an_ejected_backend_is_not_passed_over(self):
        servers = [self.redis(), self.redis()]
        (member,) = self.found(
            "a", {"backends": [one.address for one in servers], "on_eject": "rehash", **encrypting()}
        )
        self.ok(member.cli("backend", "drain", servers[0].address, "--yes"))
        self.assertIn("is draining", self.reencrypt(member.proxy, "--retry-for", "1ms", code=1)["text"])
        self.ok(member.cli("backend", "ready", servers[0].address))
        servers[1].kill()
        wait_until(lambda: member.state(servers[1].address) == "ejected", "the ejection")
        self.assertIn("is ejected", self.reencrypt(member.proxy, code=1)["text"])
        self.assertEqual(self.policies(member.proxy)["rollout_state"], "complete")

    def test_a_write_or_deletion_between_the_read_and_the_rewrite_is_kept(self):
        proxy, (server,) = self.redis_pool(1, request_timeout="30s", **encrypting("write"))
        direct, late = self.client(server.address), self.client(server.address)
        must(direct, [("MSET", "s:written", "old", "s:deleted", "old", "s:expiring", "old")])
        # The server lets the reads pass. Afterwards it executes the writes in the order of their arrival.
        must(direct, [("CLIENT", "PAUSE", 100_000, "WRITE")])
        blocked = lambda: direct.ask("CLIENT", "LIST").count(b"flags=b") + direct.ask("CLIENT", "LIST").count(
            b"flags=xb"
        )
        late.send(
            "EVAL",
            "redis.call('SET', 's:written', 'new'); redis.call('DEL', 's:deleted');"
            f"redis.call('PEXPIREAT', 's:expiring', '{LATER}')",
            0,
        )
        wait_until(lambda: blocked() == 1, "the client's writes to wait")

        def unpause():
            wait_until(lambda: blocked() == 4, "the rewrites to wait")
            direct.ask("CLIENT", "UNPAUSE")

        thread = threading.Thread(target=unpause)
        thread.start()
        self.assertEqual(self.reencrypt(proxy)["rewritten"], 2)
        thread.join()
        client = self.client(proxy.address())
        self.assertEqual(client.ask("MGET", "s:written", "s:deleted", "s:expiring"), [b"new", None, b"old"])
        self.assertEqual(client.ask("PEXPIRETIME", "s:expiring"), LATER)

    def test_items_of_memcached_are_encrypted_and_rotated_and_keep_their_flags_and_expiry(self):
        proxy, (server,) = self.memcached_pool(1, **encrypting("write", [OLD, NEW]))
        binary = base64.b64encode(b"s: \r\n") + b" b"
        stores = [b"ms s:%d %d F%d T1000\r\n%s\r\n" % (i, len(SECRET), i, SECRET) for i in range(40)]
        self.meta(
            server.address,
            b"".join(stores)
            + b"ms %s 1 b F7\r\nx\r\nms other 1\r\nx\r\n" % binary[:-2]
            + b"ms s:stale 1\r\nx\r\nmd s:stale I\r\nms s:lost 60\r\n%s\r\n" % (header(NEW) + bytes(51)),
        )
        report = self.reencrypt(proxy, code=1)
        self.assertEqual(
            (report["rewritten"], {one["key"] for one in report["failed_keys"]}), (41, {"s:stale", "s:lost"})
        )
        self.assertRegex(
            self.meta(server.address, b"md s:lost\r\nmg s:stale\r\nmd s:stale\r\n"), rb"^HD\r\nHD( [WX]){2}\r\nHD"
        )
        self.reload_with(proxy, encrypt="strict", encrypt_keys=[NEW, OLD])
        self.assertEqual([self.reencrypt(proxy)["rewritten"] for _ in range(2)], [41, 0])
        self.assertIn(header(NEW), self.meta(server.address, b"mg s:7 v\r\n"))
        self.assertRegex(
            self.meta(proxy.address(), b"mg s:7 v f t\r\nmg %s v f t\r\n" % binary),
            rb"^VA 19 f7 t(9..|10..)\r\n%s\r\nVA 1 f7 t-1\r\nx\r\n$" % SECRET,
        )


@slow
class Modes(PoliciesTest, RedisNodes):
    def test_a_redis_cluster_is_encrypted(self):
        self.cluster()
        proxy, client = self.proxied(**encrypting("read"))
        must(client, [("SET", f"s:{i}", i) for i in range(100)])
        self.reload_with(proxy, encrypt="write")
        self.assertEqual(self.reencrypt(proxy)["rewritten"], 100)
        self.reload_with(proxy, encrypt="strict")
        self.assertEqual(client.ask_all([("GET", f"s:{i}") for i in range(100)]), [b"%d" % i for i in range(100)])

    def test_pools_with_replicas_are_encrypted_after_their_rollout(self):
        shard = lambda: [[server.address for server in self.shard_servers()[0]]]
        self.other_pools = {
            "async": {"consistency": "async", "backends": shard(), "reads": "replica", **encrypting("read")},
            "all": {"consistency": "all", "backends": shard(), **encrypting("read")},
        }
        (member,) = self.found("a", {"consistency": "quorum", "backends": self.addresses(3), **encrypting("read")})
        keys = [f"s:{i}" for i in range(24)]
        for pool in "p", "async", "all":
            client = self.client(member.proxy.address(pool))
            must(client, [("SET", key, key, "PXAT", LATER) for key in keys])
            self.ok(member.cli("pool", "rollout", "-p", pool, "--encrypt", "write", "--yes"))
            self.assertEqual(self.reencrypt(member.proxy, "-p", pool)["rewritten"], len(keys))
            self.wait_for_rollout(member.proxy, "rewritten", pool)
            self.assertEqual(client.ask("MGET", *keys), [key.encode() for key in keys])
            self.assertEqual(set(client.ask_all([("PEXPIRETIME", key) for key in keys])), {LATER})
            client.ask("QUORATE", "RAW")
            wait_until(
                lambda: all(value.startswith(header(OLD)) for value in client.ask("MGET", *keys)), "the stored values"
            )


if __name__ == "__main__":
    harness.main()
