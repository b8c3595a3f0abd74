"""The slow log with real servers and clients. tests/conversation/relay/slowlog.txt checks its times."""

import base64
import json
import random
import re
import struct

import redis

import harness
from byzantine.byzantine_pools import ByzantineTest
from harness import connect, run, slow, wait_until
from harness.resp import Resp, encode
from harness.shards import ShardsTest

EVERY_COMMAND = {"slowlog_log_slower_than": "0s", "slowlog_max_len": 1000}
TAKES_20_MS = """local function now() local t = redis.call('time') return t[1] * 1e6 + t[2] end
local start = now() while now() < start + 20000 do end"""


def entries(proxy, query=""):
    return json.loads(proxy.get(f"/api/v1/slowlog{query}", proxy.token())[1])["entries"]


def commands(client):
    """Returns the logged commands without the proxy's last argument, the oldest first."""
    return [b" ".join(entry[3][:-1]).decode("latin-1") for entry in reversed(client.ask("SLOWLOG", "GET", -1))]


class Alone(harness.Test):
    def test_clients_read_an_entry_and_a_reload_changes_the_settings(self):
        proxy, (server,) = self.redis_pool(1)
        host, port = proxy.host_and_port()
        with redis.Redis(host, port, client_name="app") as client:
            client.register_script(TAKES_20_MS)(["k"])
            entry = client.slowlog_get()[0]
            parts = re.fullmatch(
                rf"EVALSHA \w+ 1 k \(queue_us=(\d+) server_us=(\d+) replica_ack_us=0 backend={server.address}\)",
                entry["command"].decode(),
            )
            self.assertEqual(int(parts[1]) + int(parts[2]), entry["duration"])
            self.assertGreaterEqual(int(parts[2]), 20000)
            self.assertIn(
                f"{client.client_info()['addr']}\napp\n",
                run("redis-cli", "-3", "-h", host, "-p", str(port), "slowlog", "get").stdout,
            )
            self.assertIn("RESET", run("redis-cli", "-h", host, "-p", str(port), "slowlog", "help").stdout)

            with open(proxy.config, "a") as file:
                file.write('slowlog_log_slower_than = "0s"\nslowlog_max_len = 8\n')
            self.assertEqual(proxy.reload().returncode, 0)
            for i in range(8):  # new clients reach both workers
                with Resp(proxy.address()) as other:
                    other.ask("GET", i)
            self.assertEqual([entry["key"] for entry in entries(proxy)], list("76543210"))
            self.assertEqual((client.slowlog_len(), client.slowlog_reset(), client.slowlog_len()), (8, True, 1))

    def test_a_flood_of_slow_commands_is_logged_at_a_limited_rate(self):
        proxy, _ = self.redis_pool(1, slowlog_log_slower_than="1us", slowlog_max_len=10000)
        with Resp(proxy.address()) as client:

            def some_are_left_out():
                client.ask_all([("SLOWLOG", "RESET"), *[("GET", "k")] * 3000])
                return 1000 <= client.ask("SLOWLOG", "LEN") < 2500

            wait_until(some_are_left_out, "the limit")

    def test_nobody_sees_secrets_or_the_data_of_other_users_and_pools(self):
        users = "user default on nopass ~* &* +@all\nuser ann on >hush ~a* +@all\nuser bob on >hush ~b* +@all"
        pool = {"backends": [self.redis().address], **EVERY_COMMAND}
        proxy = self.quorate(
            {
                "p": {**pool, "users": users},
                "e": {
                    **pool,
                    "backends": [self.redis().address],
                    "encrypt_prefixes": ["s:"],
                    "encrypt_keys": [base64.b64encode(bytes(32 * [7])).decode()],
                },
            }
        )
        with Resp(proxy.address()) as client, Resp(proxy.address("e")) as encrypted:
            encrypted.ask_all([("SET", "s:1", "hush"), ("MSET", "s:1", "hush", "s:2", "hush")])
            self.assertEqual(commands(encrypted), ["SET s:1 ... (1 more arguments)", "MSET s:1 ... (3 more arguments)"])
            client.ask_all(
                [
                    ("hush",),
                    ("NOSUCH", "hush"),
                    ("CONFIG", "SET", "masterauth", "hush"),
                    ("ACL", "SETUSER", "x", ">hush"),
                    ("MIGRATE", "h", 1, "k", 0, 1, "AUTH", "hush"),
                    ("HELLO", 2, "AUTH", "ann", "hush"),
                    ("SET", "a1", "of-ann"),
                    ("AUTH", "bob", "hush"),
                ]
            )
            client.send_raw(b"auth bob hush\r\n")
            client.read()
            client.ask("SET", "b1", "of-bob")
            self.assertEqual(
                [one for one in commands(client) if one.startswith("SET")],
                ["SET ... (2 more arguments)", "SET b1 of-bob"],
            )
            client.ask("RESET")
            self.assertIn("SET a1 of-ann", commands(client))
            self.assertNotRegex(str(commands(client)), "hush|s:1")
        self.assertNotRegex(proxy.get("/api/v1/slowlog")[1], "hush|ann|bob|a1|s:1|address")
        self.assertNotRegex(str(entries(proxy)), "hush|of-")
        self.assertEqual([entry["pool"] for entry in entries(proxy, "?pool=e&count=2")], ["e", "e"])
        self.assertEqual([proxy.get(f"/api/v1/slowlog?{query}")[0] for query in ("pool=x", "count=x")], [404, 400])

    def test_memcached_requests_are_logged_without_their_values(self):
        proxy, _ = self.memcached_pool(2, **EVERY_COMMAND)

        def binary_set(key, size):
            return struct.pack(">BBHB3xI20x", 0x80, 1, len(key), 8, 8 + len(key) + size) + key + bytes(size)

        for request, command, key in [
            (b"set k 0 0 4\r\nhush\r\n", "set", "k"),
            (b"gat 9 a b c d e\r\n", "gat", "a"),
            (b"mg m v\r\n", "mg", "m"),
            (b"stats\r\n", "stats", None),
            (b"get " + b"k" * 200 + b"\r\n", "get", "k" * 124 + "..."),
            (binary_set(b"b", 300_000), "set", "b"),
            (binary_set(b"k" * 200, 1), "set", "k" * 96 + "..."),
        ]:
            with connect(proxy.address()) as client:
                client.sendall(request)
                client.recv(100)
                entry = entries(proxy)[0]
                self.assertEqual(
                    (entry["command"], entry["key"], entry["client"]["address"]),
                    (command, key, "%s:%d" % client.getsockname()),
                )

    def test_commands_that_are_cut_or_broken_leave_the_log_readable(self):
        proxy, _ = self.redis_pool(1, **EVERY_COMMAND)
        chance = random.Random(1)
        for size in range(60, 135):
            request = bytearray(encode("ZUNION", 2, "k" * size, "b"))
            request[chance.randrange(40)] = chance.choice(b'*$\r\n"0-9\0')
            with Resp(proxy.address()) as client:
                client.ask_all([("MSET", "k" * size, 1, "b", 2), ("OBJECT", "k" * size), ("EVAL", " " * size, 1, "k")])
                client.send_raw(request)
        with Resp(proxy.address()) as client:
            self.assertIn(f"MSET {'k' * 108}... (26 more bytes) ... (3 more arguments)", commands(client))


class Modes(ShardsTest, ByzantineTest):
    def check(self, member, has_all_commands=True):
        """Returns the entry of a SET."""
        calls = [
            ("SET", "k", 1),
            ("GET", "k"),
            ("MGET", "k", "b", "c"),
            ("SET", "large", "x" * 300_000),
            ("GET", "large"),
            ("DBSIZE",),
        ]
        if has_all_commands:
            calls += [
                ("EVAL", "return 1", 1, "k"),
                ("MULTI",),
                ("INCR", "k"),
                ("SLOWLOG", "LEN"),
                ("EXEC",),
                ("BLPOP", "q", 0.05),
            ]
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: client.ask_all([("SET", "k", 0), ("SLOWLOG", "RESET")]) == [b"OK", b"OK"], "a write")
            for call in calls:
                client.ask(*call)
            log = client.ask("SLOWLOG", "GET", -1)[-2::-1]
        self.assertEqual([entry[3][0].decode() for entry in log], [call[0] for call in calls])
        for entry in log:
            self.assertEqual([type(field) for field in entry], [int, int, int, list, bytes, bytes])
            self.assertRegex(entry[3][-1], rb" proxy=a\)$")
        if has_all_commands:
            self.assertIn(b"server_us=0 replica_ack_us=0", log[-1][3][-1])
        (first,) = [entry for entry in entries(member.proxy) if entry["id"] == log[0][0]]
        self.assertGreater(first["server_us"], 0)
        return first

    @slow
    def test_async(self):
        (member,) = self.found_with_shards(self.shard_servers(), "async", **EVERY_COMMAND)
        self.assertEqual(self.check(member)["replica_ack_us"], 0)

    @slow
    def test_all(self):
        (member,) = self.found_with_shards(self.shard_servers(2), "all", **EVERY_COMMAND)
        wait_until(lambda: self.check(member)["replica_ack_us"] > 0, "an ack that comes after its reply")

    @slow
    def test_quorum(self):
        self.check(
            *self.found(
                "a",
                {
                    "consistency": "quorum",
                    "replicas": 3,
                    **EVERY_COMMAND,
                    "backends": [self.redis().address for _ in range(3)],
                },
            )
        )

    @slow
    def test_byzantine(self):
        self.check(*self.in_front_of([self.redis() for _ in range(4)], "a", **EVERY_COMMAND), has_all_commands=False)


if __name__ == "__main__":
    harness.main()
