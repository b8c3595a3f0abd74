"""Tests compression and encryption of Redis values against real servers, in each consistency mode."""

import hmac
import random
import time
from pathlib import Path

from cryptography.hazmat.primitives import cmac
from cryptography.hazmat.primitives.ciphers import aead, algorithms

import harness
from codec import codec_samples
from codec.codec_samples import KEY, MAGIC, SECRET, document
from harness import effort, slow, wait_until
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest

POLICIES = {**codec_samples.POLICIES, "compress_hashes": True}


def decrypt(name, stored, field=None):
    """Decrypts a stored value by the format in docs/internals/codec.md, with another library."""
    head, nonce, ciphertext = stored[:9], stored[9:33], stored[33:]
    assert head == MAGIC + b"\2" + hmac.digest(KEY, b"quorate key id", "sha256")[:4]
    derived = b""
    for counter in (1, 2):
        mac = cmac.CMAC(algorithms.AES(KEY))
        mac.update(bytes([0, counter]) + b"X\0" + nonce[:12])
        derived += mac.finalize()
    data = head + name if field is None else b"H" + len(name).to_bytes(4, "big") + head + name + field
    return aead.AESGCM(derived).decrypt(nonce[12:], ciphertext, data)


class Commands:
    """Draws commands on listed and other keys. None of them is refused."""

    def __init__(self, seed, is_quorum):
        self.random = random.Random(seed)
        self.is_quorum = is_quorum

    def key(self, prefixes=("z:", "s:", "p:")):
        return f"{self.random.choice(prefixes)}{{{self.tag}}}{self.random.randrange(3)}"

    def value(self):
        size = self.random.choice([0, 1, 20, 1023, 1024, 3000] * 6 + [70_000, 200_000])
        body = self.random.choice([document(size), self.random.randbytes(size), b"7" * min(size, 1500)])
        return self.random.choice([b"", b"", b"", MAGIC, MAGIC + b"\0", MAGIC + b"\1", MAGIC + b"\2"]) + body

    def hash_command(self):
        """A hash has only the field "f", because the order of several fields depends on the server."""
        choice = self.random.choice
        name, *rest = choice(
            [
                *[(name, "f", self.value()) for name in ("HSET", "HMSET", "HSETNX")],
                ("HSET", "f", self.value(), "f", self.value()),
                *[(name, choice("ffg")) for name in ("HGET", "HSTRLEN", "HEXISTS", "HDEL")],
                *[(name,) for name in ("HGETALL", "HVALS", "HKEYS", "HLEN", "HRANDFIELD")],
                ("HMGET", "g", "f", "f"),
                ("HRANDFIELD", -2, "WITHVALUES"),
                ("HSCAN", 0, "MATCH", choice(["*", "NOVALUES"])),
            ]
        )
        return name, self.key()[:-1] + choice("hhhhh0"), *rest

    def rename(self):
        prefix, choice = self.random.choice(["s:", "s:", "z:"]), self.random.choice
        old, new = (self.key([prefix])[:-1] + choice("h01") for _ in range(2))
        expiry = ("PEXPIREAT", old, 4_000_000_000_000) if choice([0, 1]) else ("PERSIST", old)
        rename = (choice(["RENAME", "RENAMENX"]), old, new)
        return [expiry, ("PERSIST", new), rename, ("PEXPIRETIME", new), ("HGETALL", new), ("MGET", old, new)]

    def command(self):
        if self.random.random() < 0.4:
            return self.hash_command()
        key, value, choice = self.key, self.value, self.random.choice
        return choice(
            [
                lambda: ("SET", key(), value()),
                lambda: ("SET", key(), value(), *choice([["NX"], ["XX"], ["GET"], ["KEEPTTL"], ["ex", 9999, "get"]])),
                lambda: (choice(["SETNX", "GETSET"]), key(), value()),
                lambda: (choice(["SETEX", "PSETEX"]), key(), 9_999_999, value()),
                lambda: (choice(["MSET", "MSETNX"]), key(), value(), key(), value()),
                lambda: (
                    choice(["GET", "GET", "STRLEN", "GETDEL", "GETEX", "TYPE", "EXISTS", "DEL", "PERSIST"]),
                    key(),
                ),
                lambda: ("GETEX", key(), "EX", 9999),
                lambda: ("MGET", *(key() for _ in range(self.random.randint(1, 5)))),
                lambda: (choice(["INCR", "DECR"]), key(["z:", "p:"])),
                lambda: ("LPUSH", key(["z:", "p:"]), "x")
                if self.random.random() < 0.2
                else choice([("PING",), ("CLIENT", "GETNAME")]),
            ]
        )()

    def pipeline(self):
        """Returns some commands, or a transaction. The keys of one command or transaction share a tag."""
        commands = []
        is_transaction = self.random.random() < 0.3
        for number in range(self.random.randint(1, 8)):
            if number == 0 or not is_transaction:
                self.tag = self.random.randrange(4)
            commands.append(self.command())
            if is_transaction and commands[-1][0] == "MSETNX" and self.is_quorum:
                commands.pop()  # a quorum pool refuses it there
        if is_transaction:
            return [("MULTI",), *commands, (self.random.choice(["EXEC"] * 9 + ["DISCARD"]),)]
        return (
            commands
            + self.rename()
            + [("MGET", *(f"{prefix}{{{tag}}}0" for prefix in ("z:", "p:", "s:") for tag in range(4)))]
        )


class CodecTest(ShardsTest):
    def client(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def assert_error(self, reply, part):
        self.assertIsInstance(reply, Error)
        self.assertIn(part, reply)

    def compare_with_a_server(self, address, servers, pipelines=60, is_quorum=False):
        reference = self.redis()
        for protocol in (2, 3):
            clients = [self.client(address), self.client(reference.address)]
            for client in clients:
                client.ask("HELLO", protocol)
            commands = Commands(protocol, is_quorum)
            for _ in range(effort(pipelines)):
                pipeline = commands.pipeline()
                for client in clients:
                    client.send_raw(b"".join(encode(*words) for words in pipeline))
                for words in pipeline:
                    ours, theirs = (client.read_raw() for client in clients)
                    self.assertTrue(
                        ours == theirs, f"{[str(word)[:20] for word in words]}: {ours[:200]} != {theirs[:200]}"
                    )
        # The keys are new, because a server that lags may still hold an earlier value of the others.
        self.assertEqual(clients[0].ask("MSET", "s:{0}new", SECRET, "z:{0}new", document(4096)), b"OK")
        direct = [self.client(server.address) for server in servers]
        for stored in wait_until(lambda: list(filter(None, (one.ask("GET", "s:{0}new") for one in direct))), "a copy"):
            self.assertEqual((decrypt(b"s:{0}new", stored), len(stored)), (SECRET, len(SECRET) + 49))
        wait_until(
            lambda: any(0 < len(one.ask("DUMP", "z:{0}new") or b"") < 4096 / 3 for one in direct), "a compressed value"
        )


class TheRepliesAreThoseOfAPlainServer(CodecTest):
    def test_without_copies(self):
        proxy, servers = self.redis_pool(**POLICIES)
        self.compare_with_a_server(proxy.address(), servers, pipelines=100)

    def test_with_prefix_rules_the_lists_of_the_key_s_pool_apply(self):
        servers = [self.redis() for _ in range(2)]
        proxy = self.quorate(
            {
                "p": {"backends": [servers[0].address], "rule": [{"prefix": "s:", "pool": "vault"}]},
                "vault": {"backends": [servers[1].address], **POLICIES},
            }
        )
        client = self.client(proxy.address())
        large = document(300_000)
        self.assertEqual(client.ask("MSET", "s:1", SECRET, "z:1", MAGIC), b"OK")
        self.assertEqual(client.ask("SET", "s:2", large), b"OK")
        self.assertEqual(client.ask("MGET", "z:1", "s:1", "s:2"), [MAGIC, SECRET, large])
        self.assertEqual(client.ask_all([("MULTI",), ("STRLEN", "s:2"), ("EXEC",)])[-1], [len(large)])
        self.assertEqual(self.client(servers[0].address).ask("GET", "z:1"), MAGIC)
        self.assertEqual(decrypt(b"s:2", self.client(servers[1].address).ask("GET", "s:2")), large)

    @slow
    def test_new_lists_end_a_transaction_only_where_it_can_use_their_pool(self):
        pools = {name: {"backends": [self.redis().address]} for name in ("near", "far", "changed", "other")}
        pools["near"]["rule"] = [{"prefix": "z:", "pool": "changed"}]
        pools["far"]["rule"] = [{"prefix": "z:", "pool": "other"}]
        proxy = self.quorate(pools, workers=1)
        near, far, own = (self.client(proxy.address(name)) for name in ("near", "far", "changed"))
        for client in (near, far, own):
            self.assertEqual(client.ask_all([("MULTI",), ("SET", "z:1", "x")]), [b"OK", b"QUEUED"])
        config = Path(proxy.config)
        config.write_text(
            config.read_text().replace("[pool.changed]\n", '[pool.changed]\ncompress_prefixes = ["z:"]\n')
        )
        self.assertEqual(proxy.reload().returncode, 0)
        other = self.client(proxy.address("changed"))
        wait_until(lambda: isinstance(other.ask("APPEND", "z:2", "x"), Error), "the worker to have the lists")
        time.sleep(2.5)  # an open MULTI has 2 s
        other.ask("PING")  # the worker runs its timers before it reads again
        self.assertEqual([str(client.ask("EXEC")).count("TRYAGAIN") for client in (near, far, own)], [1, 0, 1])

    def with_shards(self, consistency, **settings):
        shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards, consistency, **POLICIES, **settings)
        self.compare_with_a_server(member.proxy.address(), [servers[0] for servers in shards])

    @slow
    def test_with_async(self):
        self.with_shards("async")

    @slow
    def test_with_all(self):
        self.with_shards("all")

    @slow
    def test_with_quorum_where_commands_are_forwarded(self):
        servers = [self.redis() for _ in range(3)]
        members = self.found("ab", {"consistency": "quorum", "backends": [one.address for one in servers], **POLICIES})
        with Resp(members[0].proxy.address()) as client:
            wait_until(
                lambda: client.ask_all([("DEL", f"{{{tag}}}") for tag in range(4)]) == [0] * 4, "the pool to serve"
            )
        self.compare_with_a_server(members[0].proxy.address(), servers, is_quorum=True)


class StoredValues(CodecTest):
    def pool(self, **settings):
        """Returns (proxy, a client of the proxy, a client of its one server)."""
        proxy, (server,) = self.redis_pool(1, **POLICIES, **settings)
        return proxy, self.client(proxy.address()), self.client(server.address)

    def test_each_changed_byte_and_each_copy_gives_an_error(self):
        proxy, client, server = self.pool()
        client.ask_all([("SET", "s:1", SECRET), ("HSET", "s:h", "f", SECRET)])
        self.assertEqual(decrypt(b"s:h", server.ask("HGET", "s:h", "f"), b"f"), SECRET)
        stored = server.ask("GET", "s:1")
        for place in range(len(stored)):
            server.ask("SET", "s:1", stored[:place] + bytes([stored[place] ^ 1]) + stored[place + 1 :])
            self.assert_error(client.ask("GET", "s:1"), b"cannot decrypt the stored value")
        server.ask("MSET", "s:1", stored, "s:2", stored)
        good, copied = client.ask("MGET", "s:1", "s:2")
        self.assertEqual(good, SECRET)
        self.assert_error(copied, b"cannot decrypt the stored value")
        wait_until(lambda: proxy.metric("quorate_value_decode_errors_total") == len(stored) + 1, "the count")

    def test_no_command_brings_a_secret_to_the_server(self):
        _, client, server = self.pool()
        server.ask("CONFIG", "SET", "appendonly", "yes", "aof-use-rdb-preamble", "no", "appendfsync", "always")
        wait_until(
            lambda: b"aof_rewrite_in_progress:0" in (info := server.ask("INFO")) and b"aof_rewrite_scheduled:0" in info,
            "the AOF",
        )
        names = [one[0] for one in server.ask("COMMAND") if b"write" in one[2] and one[3:5] == [1, 1]]
        self.assertGreater(len(names), 60)
        client.ask_all(
            [
                (name, "s:1", *words)
                for name in names
                for words in ([SECRET], [1000, SECRET], [SECRET, SECRET], ["*", SECRET, SECRET], [1, 1, SECRET])
                if name != b"hdel"
                and not (name.startswith(b"h") and words[0] == SECRET)  # the name of a field stays plain
            ]
        )
        client.ask_all([("MSET", "p", 1, "s:2", SECRET), ("MSETNX", "s:3", SECRET)])
        files = b"".join(path.read_bytes() for path in Path(self.folder).glob("appendonlydir/*"))
        self.assertIn(b"s:2", files)
        self.assertNotIn(SECRET, files)

    def test_values_from_before_the_compression_are_read_at_any_size(self):
        _, client, server = self.pool(max_split="1MiB")
        for value in (b"short", document(5000), document(3_000_000)):
            server.ask("SET", "z:1", value)
            self.assertTrue(client.ask("GET", "z:1") == value)

    def test_replies_that_grow_wait_until_their_client_reads(self):
        # The stored values fit into one read. The values are forty times max_client_output.
        _, client, _ = self.pool(max_client_output="4MiB")
        value = b"x" * 400_000
        client.ask("SET", "z:1", value)
        client.send_raw(encode("GET", "z:1") * 400)
        for _ in range(400):
            self.assertTrue(client.read() == value)
        self.assert_error(client.ask("MGET", *["z:1"] * 400), b"compress_prefixes is too large for max_client_output")
        self.assert_error(client.ask_all([("MULTI",), *[("STRLEN", "z:1")] * 400, ("EXEC",)])[-1], b"too large")
        self.assertEqual(client.ask("STRLEN", "z:1"), len(value))

    def test_a_client_may_write_a_whole_pipeline_before_it_reads(self):
        _, client, _ = self.pool()
        value, name = document(2000), "z:" + "n" * 1500
        client.ask("SET", name, value)
        self.assertTrue(client.ask_all([("GET", name)] * 12_000) == [value] * 12_000)

    def test_large_values_stream_or_stay_uncompressed_within_small_limits(self):
        _, client, _ = self.pool(max_split="1MiB", max_client_output="1MiB")
        for key, size in (("other", 3_000_000), ("z:1", 800_000)):
            value = document(size)
            self.assertEqual(client.ask("SET", key, value), b"OK")
            self.assertTrue(client.ask("GET", key) == value)
        for _ in range(effort(200)):  # now and then, a reply arrives in one piece
            self.assertTrue(client.ask_all([("GET", "s:none"), ("GET", "z:1"), ("GET", "z:1")]) == [None, value, value])

    def test_the_work_for_damaged_frames_has_a_bound(self):
        proxy, client, server = self.pool()
        client.ask("SET", "z:1", b"x" * (1 << 20))
        server.ask("SET", "z:1", server.ask("GET", "z:1")[:-4] + b"0000")
        self.assert_error(client.ask("GET", "z:1"), b"cannot decode the stored value")
        self.assert_error(client.ask("MGET", *["z:1"] * 1000), b"too large")
        wait_until(lambda: 1 < proxy.metric("quorate_value_decode_errors_total") < 40, "few errors")
        client.ask("MSET", "z:1", document(2048), "z:2", "good")
        server.ask("SET", "z:1", server.ask("GET", "z:1")[:-4] + b"0000")
        replies = client.ask("MGET", *["z:1"] * 100, "z:2")
        self.assertEqual((set(map(type, replies[:-1])), replies[-1]), ({Error}, b"good"))

    def test_the_largest_value_that_is_stored_can_be_read(self):
        _, client, _ = self.pool(max_client_output="2MiB")
        refusal = client.ask("SET", "s:1", b"x" * (1 << 20))
        self.assert_error(refusal, b"encrypt_prefixes may have at most")
        value = b"x" * (int(refusal.split(b"most ")[1].split()[0]) - 49)
        self.assertEqual(client.ask("SET", "s:1", value), b"OK")
        self.assertTrue(client.ask("GET", "s:1") == value)

    def test_with_all_keys_listed_the_commands_without_keys_still_work(self):
        server = self.redis(program=harness.newer_redis("8.8"))
        proxy = self.quorate(
            {"p": {"backends": [server.address], **POLICIES, "compress_prefixes": [], "encrypt_prefixes": [""]}}
        )
        client = self.client(proxy.address())
        for words in (
            "CLIENT SETINFO LIB-NAME x",
            "WAITAOF 0 0 0",
            "SCAN 0 MATCH *",
            "SPUBLISH news x",
            "COMMAND DOCS get",
            "SELECT 1",
        ):
            self.assertNotIsInstance(client.ask(*words.split()), Error, words)
        for words in ("MSETEX 1 k v", "SET k v IFEQ old", "DELEX k IFEQ old", "HSETEX k FIELDS 1 f v NEWER"):
            self.assert_error(client.ask(*words.split()), b"encrypt_prefixes")

    def test_a_tracking_client_gets_the_value_and_then_its_invalidation(self):
        _, client, server = self.pool()
        client.ask_all([("HELLO", 3), ("SET", "s:1", SECRET), ("CLIENT", "TRACKING", "ON")])
        self.assertEqual(client.ask("GET", "s:1"), SECRET)
        server.ask("DEL", "s:1")
        self.assertEqual(client.read(), [b"invalidate", [b"s:1"]])


if __name__ == "__main__":
    harness.main()
