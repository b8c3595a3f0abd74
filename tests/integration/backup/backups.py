"""Helpers for the tests of backup, restore and import: keys of every kind, and a picture of them."""

import collections
import http.server
import itertools
import re
import threading
import time

from harness import HOST, QUORATE, effort, run
from harness.resp import Error, Resp
from harness.shards import ShardsTest

LATER = int(time.time() + 86400) * 1000 + 123
BINARY = b"\x00\xff\r\n key"


def must(client, commands):
    replies = client.ask_all(commands)
    errors = [reply for reply in replies if isinstance(reply, Error)]
    assert not errors, errors[:3]
    return replies


def fill(client):
    """Writes keys of every type. Some need several commands, and some streams are odd."""
    many = [f"e{i}" for i in range(9000)]
    must(
        client,
        [
            *[("SET", f"plain:{i}", i) for i in range(effort(600))],
            ("SET", BINARY, BINARY, "PXAT", LATER),
            ("SET", "", ""),
            ("SET", "large", bytes(range(256)) * 5000),
            ("HSET", "hash", "b", 2, "a", 1, BINARY, ""),
            ("PEXPIREAT", "hash", LATER),
            ("RPUSH", "list", "b", "a", "b"),
            ("SADD", "set", 3, 1, "x"),
            ("PFADD", "hll", "a", "b"),
            ("ZADD", "zset", "0.1", "a", "-inf", "b", "inf", "c", "1e300", "d", "9007199254740993", "e"),
            ("RPUSH", "long", *many[:4500]),
            ("RPUSH", "long", *many[4500:]),
            *[("XADD", "stream", f"{i}-1", "n", i, BINARY, "") for i in range(1, 11)],
            ("XGROUP", "CREATE", "stream", "g", 0),
            ("XGROUP", "CREATE", "stream", "idle", "$"),
            ("XGROUP", "CREATECONSUMER", "stream", "g", "nobody"),
            ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 4, "STREAMS", "stream", ">"),
            ("XREADGROUP", "GROUP", "g", "bob", "COUNT", 3, "STREAMS", "stream", ">"),
            ("XCLAIM", "stream", "g", "bob", 0, "3-1"),
            ("XACK", "stream", "g", "2-1"),
            ("XTRIM", "stream", "MAXLEN", 9),
            ("XDEL", "stream", "5-1", "10-1"),  # 1-1 and 5-1 stay pending
            ("PEXPIREAT", "stream", LATER),
            ("XGROUP", "CREATE", "new stream", "g", "$", "MKSTREAM"),
            ("XADD", "emptied stream", "MAXLEN", 0, "7-7", "a", "b"),
        ],
    )


def repeat(client, count, *words):
    """Runs a command `count` times within the server. In its words, # stands for 1, 2, 3 and so on."""
    script = """for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
      local words = {}
      for at = 3, #ARGV do words[at - 2] = ARGV[at]:gsub('#', i) end
      redis.call(unpack(words))
    end"""
    for first in range(1, count + 1, 5000):
        must(client, [("EVAL", script, 0, first, min(first + 4999, count), *words)])


def fill_large(client, count, padding):
    """Writes a key of each type with `count` elements, each of about `padding` bytes."""
    element = "#" + "." * padding
    repeat(client, count, "APPEND", "string", element)
    repeat(client, count, "HSET", "hash", "f#", element)
    repeat(client, count, "RPUSH", "list", element)
    repeat(client, count, "SADD", "set", element)
    repeat(client, count, "ZADD", "zset", "#.1", element)
    repeat(client, count, "XADD", "stream", "#-1", "f", element)
    must(
        client,
        [
            ("ZADD", "zset", "-0", "zero", "-inf", "first"),
            ("XGROUP", "CREATE", "stream", "g", 0),
            ("XGROUP", "CREATE", "stream", "h", "100-1"),
            ("XGROUP", "CREATE", "stream", "idle", "$"),
            ("XGROUP", "CREATECONSUMER", "stream", "g", "nobody"),
            ("XREADGROUP", "GROUP", "g", "ann", "COUNT", 700, "STREAMS", "stream", ">"),
            ("XREADGROUP", "GROUP", "g", "bob", "COUNT", 700, "STREAMS", "stream", ">"),
            ("XREADGROUP", "GROUP", "h", "ann", "COUNT", 10, "STREAMS", "stream", ">"),
            ("XCLAIM", "stream", "g", "bob", 0, "500-1", "501-1", "TIME", 1234567, "RETRYCOUNT", 7),
            ("XACK", "stream", "g", "20-1"),
            ("XTRIM", "stream", "MINID", 5),
            ("XDEL", "stream", "105-1", "900-1", f"{count}-1"),  # the trimmed and deleted ones stay pending
            *[("PEXPIREAT", key, LATER) for key in ("string", "hash", "zset", "stream")],
        ],
    )


def calls_at(client):
    """Returns how often a server has run each command."""
    lines = client.ask("INFO", "commandstats").decode()
    return collections.Counter({name: int(calls) for name, calls in re.findall(r"cmdstat_(\S+):calls=(\d+)", lines)})


def _stream(client, key):
    def named(words, *without):
        return {name: value for name, value in zip(words[::2], words[1::2]) if name not in without}

    stream = named(client.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [named(group) for group in stream[b"groups"]]
    return (
        [stream[name] for name in (b"entries", b"last-generated-id", b"max-deleted-entry-id", b"entries-added")],
        [
            (
                group[b"name"],
                group[b"last-delivered-id"],
                group[b"entries-read"],
                group[b"pending"],
                [consumer[1] for consumer in group[b"consumers"]],
            )
            for group in groups
        ],
    )


def picture(client, database=0):
    """Returns {key: (type, expiry, value)}."""
    must(client, [("SELECT", database)])
    keys = sorted(set(client.ask("KEYS", "*")))
    types = must(client, [("TYPE", key) for key in keys])
    expiries = must(client, [("PEXPIRETIME", key) for key in keys])
    strings = client.ask_all([("GET", key) for key in keys])

    def pairs(*command):
        words = client.ask(*command)
        return list(zip(words[::2], words[1::2]))

    read = {
        b"hash": lambda key: dict(pairs("HGETALL", key)),
        b"list": lambda key: client.ask("LRANGE", key, 0, -1),
        b"set": lambda key: set(client.ask("SMEMBERS", key)),
        b"zset": lambda key: [(one, float(score)) for one, score in pairs("ZRANGE", key, 0, -1, "WITHSCORES")],
        b"stream": lambda key: _stream(client, key),
    }
    found = {
        key: (kind, expiry, read[kind](key) if kind in read else string)
        for key, kind, expiry, string in zip(keys, types, expiries, strings)
        if kind != b"none"
    }
    must(client, [("SELECT", 0)])
    return found


class BackupTest(ShardsTest):
    def client(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def addresses(self, count):
        return [self.redis().address for _ in range(count)]

    def cli(self, proxy, *words, **variables):
        return run(QUORATE, *words, "--admin", proxy.admin, env={**self.env, **variables})

    def interrupted(self, proxy, fault, *words, request=2):
        """Runs a command, and calls fault() at its n-th request for the status. In a restore or an import, the second
        one follows the last write. In a pool with shards, the third one follows the comparison."""
        numbers = itertools.count(1)

        class Tunnel(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if next(numbers) == request:
                    fault()
                body = proxy.get(self.path)[1].encode()
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        with http.server.HTTPServer((HOST, 0), Tunnel) as tunnel:
            threading.Thread(target=tunnel.serve_forever, args=[0.01]).start()
            try:
                return run(QUORATE, *words, "--admin", f"{HOST}:{tunnel.server_port}")
            finally:
                tunnel.shutdown()

    def refused(self, done, *texts):
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        for text in texts:
            self.assertIn(text, done.stderr)

    def same(self, one, other):
        """Compares two pictures, with a short message."""
        for key in sorted({*one, *other}):
            self.assertTrue(one.get(key) == other.get(key), f"{key}: {one.get(key)!s:.900} != {other.get(key)!s:.900}")
