"""Tests hashes and RENAME under compression and encryption. codec_test.py compares their replies with a server's."""

import itertools
import subprocess
from concurrent.futures import ThreadPoolExecutor

import harness
from backup.backups import LATER, must
from codec.policies import LARGE, MAGIC, NEW, OLD, SECRET, PoliciesTest, encrypting, header
from harness import slow, wait_until
from harness.resp import Error, encode
from harness.upgrades import UpgradeTest, upgrade

BOTH = {**encrypting(), "compress_prefixes": ["z:"], "compress_hashes": True, "compress": "on"}


def flat(fields):
    return itertools.chain(*fields.items())


def fields_of(client, key):
    (words,) = must(client, [("HGETALL", key)])
    return dict(zip(words[::2], words[1::2]))


class HashesTest(PoliciesTest):
    def one_server(self, program="redis-server", **settings):
        """Returns (proxy, a client of the proxy, a client of its server)."""
        server = self.redis(program=program)
        proxy = self.quorate({"p": {"backends": [server.address], **BOTH, **settings}})
        return proxy, self.client(proxy.address()), self.client(server.address)

    def in_quorum(self, **settings):
        servers = [self.redis() for _ in range(3)]
        (member,) = self.found("a", {"consistency": "quorum", "backends": [one.address for one in servers], **settings})
        client = self.client(member.proxy.address())
        wait_until(lambda: client.ask("MSET", "a", 1, "b", 2) == b"OK", "the pool to serve")
        return member, client, self.client(servers[0].address)


class Fields(HashesTest):
    def test_a_value_is_bound_to_its_key_and_its_field(self):
        _, client, server = self.one_server()
        must(client, [("HSET", "s:a", "bc", SECRET, "", SECRET)])
        stored, unnamed = server.ask("HMGET", "s:a", "bc", "")
        for key, field, value in ("s:b", "bc", stored), ("s:ab", "c", stored), ("s:a", "x", stored), ("s:a", "x", "x"):
            server.ask("HSET", key, field, value)
            for name, *rest in ("HGET", field), ("HGETALL",), ("HVALS",), ("HSCAN", 0), ("HRANDFIELD", 9, "WITHVALUES"):
                self.assertIn(b"ERR cannot decrypt", client.ask(name, key, *rest))
        self.assertEqual([type(one) for one in client.ask("HMGET", "s:a", "x", "bc")], [Error, bytes])
        server.ask("MSET", "s:abc", stored, "s:a", unnamed)
        self.assertEqual([type(one) for one in client.ask("MGET", "s:abc", "s:a")], [Error, Error])
        for words in ("HINCRBY", "s:n", "f", 1), ("HINCRBYFLOAT", "s:n", "f", 1), ("EVAL", "return 1", 1, "s:n"):
            self.assertIn(b"encrypt_prefixes", client.ask(*words))

    def test_a_file_of_the_last_release_compresses_no_hash(self):
        proxy, (server,) = self.redis_pool(1, compress_prefixes=[""])
        must(self.client(proxy.address()), [("HSET", "h", "f", LARGE)])
        self.assertEqual(self.reencrypt(proxy)["rewritten"], 0)
        self.assertEqual(self.client(server.address).ask("HGET", "h", "f"), LARGE)

    def test_newer_commands_are_served_and_fields_keep_their_expiry(self):
        for program in harness.newer_redis("8.8"), harness.valkey():
            proxy, client, server = self.one_server(program)
            for key in "s:h", "z:h":
                commands = [
                    ("HSETEX", key, "FNX", "PXAT", LATER, "FIELDS", 3, "FIELDS", LARGE, "b", LARGE, "c", SECRET),
                    ("HGETEX", key, "PERSIST", "FIELDS", 2, "b", "none"),
                    ("HGETDEL", key, "FIELDS", 1, "c"),
                    ("HSCAN", key, 0, "MATCH", "b", "NOVALUES"),
                    ("RENAME", key, key + "2"),
                ]
                self.assertEqual(must(client, commands), [1, [LARGE, None], [SECRET], [b"0", [b"b"]], b"OK"])
                self.assertEqual({value[:4] for value in server.ask("HVALS", key + "2")}, {MAGIC})
                for words in (
                    ("FIELDS", 1, "a", 1, "b", SECRET),
                    ("FIELDS", 2, "a", SECRET),
                    ("IFEQ", SECRET, "FIELDS", 1, "a", 1),
                ):
                    self.assertIn(b"is not available", client.ask("HSETEX", key, *words))
            self.reload_with(proxy, encrypt_keys=[NEW, OLD], compress_hashes=False)
            self.assertEqual(self.reencrypt(proxy)["rewritten"], 4)
            for key in "s:h2", "z:h2":
                self.assertEqual(client.ask("HPEXPIRETIME", key, "FIELDS", 2, "FIELDS", "b"), [LATER, -1])
                self.assertEqual(client.ask("HVALS", key), [LARGE, LARGE])

    @slow
    def test_a_hash_that_is_too_large_to_decode_at_once_is_saved_restored_and_imported(self):
        fields = {b"%d" % i: LARGE + b"%d" % i for i in range(400)} | {b"magic": MAGIC + b"\2"}
        plain = self.redis()
        for settings, keys in ({}, ["s:h", "z:h"]), ({"encrypt_prefixes": [], "encrypt_keys": []}, ["z:h"]):
            proxy, client, server = self.one_server(max_split="1MiB", **settings)
            must(self.client(plain.address), [("FLUSHALL",), *[("HSET", key, *flat(fields)) for key in keys]])
            self.ok(self.cli(proxy, "import", "redis", plain.address, "--once"))
            self.assertIn(b"too large for max_split", client.ask("HGETALL", "z:h"))
            file = self.path(f"{len(keys)}.zst")
            self.ok(self.cli(proxy, "backup", file))
            self.assertEqual(LARGE in subprocess.check_output(["zstd", "-dc", file]), bool(settings))
            server.ask("FLUSHALL")
            self.assertIn("verified", self.ok(self.cli(proxy, "restore", file)))
            for key in keys:
                self.assertEqual({value[:4] for value in server.ask("HVALS", key)}, {MAGIC})
                self.assertTrue([client.ask("HGET", key, name) for name in fields] == list(fields.values()))

    @slow
    def test_a_forged_field_is_neither_rewritten_nor_saved_nor_renamed(self):
        proxy, client, server = self.one_server()
        client.ask("HSET", "s:h", "user", SECRET)
        server.ask("HSET", "s:h", "role", "admin")
        self.assertIn("not encrypted", self.reencrypt(proxy, code=1)["failed_keys"][0]["reason"])
        self.assertIn("left out: 1 key", self.ok(self.cli(proxy, "backup", self.path("backup.zst"))))
        self.assertIn(b"not encrypted", client.ask("RENAME", "s:h", "s:new"))
        self.assertEqual(server.ask("HGET", "s:h", "role"), b"admin")


class Stages(HashesTest):
    def pass_all_stages(self, member, client, server):
        """One client writes the hash all the time, and must lose no write."""
        fields = {b"%d" % i: SECRET + b"%d" % i for i in range(700)}
        must(client, [("HSET", "s:h", *flat(fields)), ("PEXPIREAT", "s:h", LATER)])
        names = itertools.cycle(list(fields)[:50])
        for settings, start in (
            (encrypting(), header(OLD)),
            (encrypting(keys=[NEW]), header(NEW)),
            (encrypting(keys=[], prefixes=[]), SECRET[:9]),
        ):
            member.pools["p"].update(settings)
            member.write_config()
            with ThreadPoolExecutor() as threads:
                applied = threads.submit(member.cli, "apply", member.config, "--yes", "--allow-plaintext")
                while not applied.done():
                    name = next(names)
                    old, fields[name] = fields[name], fields[name] + b"."
                    self.assertEqual(
                        client.ask_all([("HGET", "s:h", name), ("HSET", "s:h", name, fields[name])]), [old, 0]
                    )
            self.ok(applied.result())
            self.assertEqual((fields_of(client, "s:h"), client.ask("PEXPIRETIME", "s:h")), (fields, LATER))
            wait_until(lambda: {value[:9] for value in server.ask("HVALS", "s:h")} == {start}, "the new form")

    @slow
    def test_on_two_servers_with_the_near_cache(self):
        servers = [self.redis() for _ in range(2)]
        (member,) = self.found("a", {"backends": [one.address for one in servers], "near_cache_prefixes": ["s:"]})
        client, *direct = (self.client(one) for one in (member.proxy.address(), *(one.address for one in servers)))
        wait_until(lambda: client.ask("HSET", "s:h", 0, 0) == 1, "the pool to serve")
        self.pass_all_stages(member, client, next(one for one in direct if one.ask("EXISTS", "s:h")))

    @slow
    def test_in_a_quorum_pool(self):
        self.pass_all_stages(*self.in_quorum())


class Rename(HashesTest):
    def test_its_own_transaction_is_hidden_from_the_client(self):
        _, client, _ = self.one_server(users="user default on nopass ~* +@all -type -get -exists")
        must(client, [("SELECT", 2), ("SET", "s:a", SECRET)])
        client.send_raw(encode("CLIENT", "REPLY", "SKIP") + encode("RENAME", "s:a", "s:b"))
        self.assertEqual(client.ask("MGET", "s:a", "s:b"), [None, SECRET])
        for keys in ("s:b", "plain"), ("s:b", "z:b"), ("z:b", "s:b"):
            self.assertIn(b"with only one key", client.ask("RENAME", *keys))
        for words in ("WATCH", "s:b"), ("MULTI",):
            self.assertIn(b"after WATCH or MULTI", client.ask_all([words, ("RENAME", "s:b", "s:c")])[1])

    @slow
    def test_no_concurrent_write_is_lost(self):
        for proxy in self.one_server()[0], self.in_quorum(**BOTH)[0].proxy:
            renamer, writer = (self.client(proxy.address()) for _ in range(2))
            for _ in range(40):
                must(writer, [("DEL", "s:a", "s:b"), ("HSET", "s:a", "first", SECRET)])
                renamer.send("RENAME", "s:a", "s:b")
                for field in range(10):
                    must(writer, [("HSET", "s:a", field, SECRET)])
                self.assertEqual(renamer.read(), b"OK")
                self.assertEqual(writer.ask("HVALS", "s:a") + writer.ask("HVALS", "s:b"), [SECRET] * 11)


class RenameIsDoneOnce(UpgradeTest, HashesTest):
    def rename_during(self, proxy, event):
        clients = [self.client(proxy.address()) for _ in range(8)]
        must(clients[0], [("HSET", f"s:{i}:0", "f", SECRET) for i in range(8)])
        with ThreadPoolExecutor() as threads:
            running, n = threads.submit(event), 0
            while not running.done():
                for i, client in enumerate(clients):
                    client.send("RENAME", f"s:{i}:{n}", f"s:{i}:{n + 1}")
                self.assertEqual([client.read() for client in clients], [b"OK"] * 8)
                n += 1
        running.result()
        self.assertEqual(clients[0].ask_all([("HGET", f"s:{i}:{n}", "f") for i in range(8)]), [SECRET] * 8)

    @slow
    def test_while_an_upgrade_moves_the_clients(self):
        proxy, _, _ = self.one_server()
        self.rename_during(proxy, lambda: upgrade(self, proxy))


def spring_session(is_indexed):
    """Returns the commands of Spring Session 3 for a first visit, a login, and the next request."""
    sessions, expires = "spring:session:sessions:", "spring:session:sessions:expires:"

    def save(name, *delta):
        yield "HMSET", sessions + name, "lastAccessedTime", b"\xac\xed\0\5", *delta
        if not is_indexed:
            yield "PEXPIREAT", sessions + name, LATER
            return
        yield "SADD", "spring:session:expirations:60000", "expires:" + name
        yield "APPEND", expires + name, ""
        yield "PEXPIRE", expires + name, 1_800_000
        yield "PEXPIRE", sessions + name, 2_100_000

    yield from save("1", "creationTime", 1, "maxInactiveInterval", 1800, "sessionAttr:cart", LARGE)
    yield from (("HGETALL", sessions + "1"), ("EXISTS", sessions + "1"), ("RENAME", sessions + "1", sessions + "2"))
    if is_indexed:
        yield from (("RENAME", expires + "1", expires + "2"), ("SADD", "spring:session:index:name:ann", "2"))
        yield "RENAME", sessions + "1", sessions + "3"  # a parallel login expects "ERR no such key"
    yield from save("2", "sessionAttr:SPRING_SECURITY_CONTEXT", LARGE, "sessionAttr:removed", "")
    yield from (("HGETALL", sessions + "1"), ("HGETALL", sessions + "2"))


ASP_NET_CORE = [
    ("HMGET", "app:1", "absexp", "sldexp", "data"),
    ("HMSET", "app:1", "absexp", -1, "sldexp", 12_000_000_000, "data", LARGE),
    ("EXPIRE", "app:1", 1200),
    ("HMGET", "app:1", "absexp", "sldexp", "data"),
    ("HMGET", "app:1", "absexp", "sldexp"),
]


class Frameworks(HashesTest):
    def test_the_replayed_sessions_of_spring_and_asp_net_core(self):
        small = ("--hash-max-listpack-value", "10000")  # so fields keep their order
        reference, server = self.redis(*small), self.redis(*small)
        direct = self.client(server.address)
        for feature, more in ("encrypt", {"encrypt_keys": [OLD]}), ("compress", {"compress_hashes": True}):
            lists = {
                f"{feature}_prefixes": ["spring:session:sessions:", "app:"],
                f"{feature}_except": ["spring:session:sessions:expires:"],
            }
            proxy = self.quorate({"p": {"backends": [server.address], **lists, **more}})
            for is_indexed in False, True:
                commands = [("FLUSHALL",), *spring_session(is_indexed), *ASP_NET_CORE]
                ours, theirs = (self.client(one).ask_all(commands) for one in (proxy.address(), reference.address))
                self.assertEqual(ours, theirs)
                for key, field in ("spring:session:sessions:2", "sessionAttr:cart"), ("app:1", "data"):
                    self.assertEqual(direct.ask("HGET", key, field)[:4], MAGIC)


if __name__ == "__main__":
    harness.main()
