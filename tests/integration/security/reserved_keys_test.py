"""The servers of a shard hold the proxies' own keys, which begin with "~q:". No client may change
them, by any protocol or spelling."""

import base64
import struct

import harness
from harness import HOST, free_port, wait_until
from harness.fakes import FakeMemcached
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from memcached.cache_client import Cache

MARK = b"~q:any"
LARGE = b"9" * 200_000


def text_requests(key):
    coded = base64.b64encode(key)
    for quiet in (b"", b" noreply"):
        for verb in (b"set", b"replace", b"append", b"prepend"):
            yield b"%s %s 0 0 1%s\r\n9" % (verb, key, quiet)
        yield b"set  %s 0 0 %d%s\r\n%s" % (key, len(LARGE), quiet, LARGE)
        for line in (b"incr %s 1", b"decr %s 1", b"touch %s -1", b"delete %s"):
            yield line % key + quiet
    yield from (b"gat -1 " + key, b"gats -1 a %s b" % key, b"gat -1 " + b"k " * 40_000 + key)
    for name, flag in ((key, b""), (coded, b" b"), (b"." + coded[:3] + b"-" + coded[3:], b" b q")):
        yield from (
            b"ms %s 1%s\r\n9" % (name, flag),
            b"ms %s %d%s\r\n%s" % (name, len(LARGE), flag, LARGE),
            b"md " + name + flag,
            b"md %s I%s" % (name, flag),
            b"ma " + name + flag,
            b"mg %s T-1%s" % (name, flag),
        )


def binary_requests(key):
    store, count, touch = struct.pack(">II", 0, 0), struct.pack(">QQI", 1, 0, 0), struct.pack(">I", 5)
    for opcodes, extras, value in (
        ((0x01, 0x11, 0x03, 0x13), store, b"9"),
        ((0x01,), store, LARGE),
        ((0x0E, 0x0F, 0x19, 0x1A), b"", b"9"),
        ((0x04, 0x14), b"", b""),
        ((0x05, 0x06, 0x15, 0x16), count, b""),
        ((0x1C, 0x1D, 0x1E, 0x23, 0x24), touch, b""),
    ):
        for opcode in opcodes:
            yield opcode, key, extras, value


class OldMemcached(FakeMemcached):
    def execute(self, words):
        return b"VERSION 1.5.22\r\n" if words[0] == b"version" else super().execute(words)


class Memcached(ShardsTest):
    def test_no_request_changes_a_mark(self):
        servers = [self.memcached(), self.memcached()]
        self.other_pools = {
            "front": {
                "protocol": "memcached",
                "backends": [self.memcached().address],
                "rule": [{"prefix": "f", "pool": "p"}],
            }
        }
        (member,) = self.found_with_shards([servers], "async", protocol="memcached", wait=False)
        primary, text, binary = Cache(self, servers[0].address), *(Cache(self, member.proxy.address()) for _ in "tb")
        wait_until(lambda: text.set(b"~q", b"1") == [b"STORED"], "the pool to serve")
        front = Cache(self, member.proxy.address("front"))  # the base64 of the mark begins with its rule's "f"
        attempts = [
            *((client.ask, [one]) for client in (text, front) for one in text_requests(MARK)),
            *((binary.binary, one) for one in binary_requests(MARK)),
        ]
        for ask, request in attempts:
            primary.set(MARK, b"5")
            ask(*request)
            self.assertEqual(primary.item(MARK), (b"5", 0, -1), repr(request)[:80])
        self.assertIn(b"belong to quorate", text.set(b"~q:untold:0", b"1")[0])

    def test_a_cluster_refuses_the_marks_before_and_after_the_pool_gets_shards(self):
        (member,) = self.found("a", {"protocol": "memcached", "backends": [self.memcached().address]})
        client = Cache(self, member.proxy.address())
        self.assertIn(b"belong to quorate", client.set(MARK, b"1")[0])
        wait_until(lambda: member.cli("pool", "set", "--consistency", "async", "--yes").returncode == 0, "the change")
        self.assertIn(b"belong to quorate", client.set(MARK, b"1")[0])

    def test_the_value_of_a_meta_set_never_runs_as_commands(self):
        old, new = OldMemcached(), self.memcached()
        self.addCleanup(old.close)
        proxy = self.quorate(
            {
                "p": {
                    "protocol": "memcached",
                    "backends": [self.memcached().address],
                    "rule": [{"prefix": "old:", "pool": "old"}, {"prefix": "new:", "pool": "new"}],
                },
                "old": {"protocol": "memcached", "backends": [old.address]},
                "new": {"protocol": "memcached", "backends": [new.address]},
            },
            workers=1,
        )
        direct = Cache(self, new.address)
        direct.set(b"secret", b"1")
        self.assertEqual(Cache(self, proxy.address()).set(b"old:k", b"1"), [b"STORED"])
        for value in (b"flush_all", b"flush_all\r\n" + LARGE):
            for key, flags in ((b"old:k", b""), (b"new:k", b" Z"), (b"new:k", b" T1 T1"), (b"new:k" + b"k" * 300, b"")):
                self.assertIn(
                    b"ERROR", Cache(self, proxy.address()).ask(b"ms %s %d%s\r\n%s" % (key, len(value), flags, value))[0]
                )
        self.assertEqual((old.count("FLUSH_ALL"), direct.get([b"secret"])), (0, {b"secret": b"1"}))


class Redis(ShardsTest):
    def test_no_command_changes_a_reserved_key(self):
        (servers,) = self.shard_servers(program=harness.newer_redis("8.8"))
        front = {
            "listen": f"{HOST}:{free_port()}",
            "backends": [self.redis().address],
            "rule": [{"prefix": "k", "pool": "p"}],
        }
        self.other_pools = {"front": front}
        (member,) = self.found_with_shards([servers], "async", users="user default on nopass ~* &* +@all")
        primary = self.enterContext(Resp(self.primary_of(member, servers).address))
        primary.ask_all([("SET", MARK, 5), ("SET", "k", 1), ("RPUSH", "kl", 1), ("GEOADD", "kg", 0, 0, "m")])
        commands = [
            ("SET", MARK, LARGE),
            ("MSET", "k", LARGE, MARK, 1),
            ("DEL", *["kk"] * 20_000, MARK),
            ("RENAME", "k", MARK),
            ("COPY", "k", MARK, "REPLACE"),
            ("MOVE", MARK, 1),
            ("GETEX", MARK, "EX", 5),
            ("BITOP", "NOT", MARK, "k"),
            ("SORT", "kl", "STORE", "kk", "STORE\0", MARK),
            ("SINTERSTORE", MARK, "kk"),
            ("ZUNIONSTORE", MARK, 1, "kk"),
            ("GEORADIUS", "kg", 0, 0, 1, "km", "STORE", "kk", "STORE", MARK),
            ("MSETEX", 2, "k", 1, MARK, 1),
            ("DELEX", MARK),
            ("MIGRATE", *self.redis().address.split(":"), "", 0, 1000, "KEYS", MARK),
        ]
        for pool in ("p", "front"):
            client = self.enterContext(Resp(member.proxy.address(pool)))
            for words in commands:
                reply = client.ask(*words)
                client.ask_all([("MULTI",), words, ("EXEC",)])
                self.assertTrue(pool == "front" or isinstance(reply, Error), words[0])
                self.assertEqual(primary.ask_all([("GET", MARK), ("TTL", MARK)]), [b"5", -1], words[0])


if __name__ == "__main__":
    harness.main()
