"""A server of a quorum pool resyncs from servers of other Redis versions. If the server rejects a
key, the resync stays incomplete, and every proxy reports the key and the reason."""

import harness
from harness import newer_redis, slow, wait_until
from quorum_moves_test import MovesTest
from resp import Error, Resp

NUMBERS = [0, 127, 128, -1, -4096, 4096, -2**15, 2**15, -2**23, 2**23, -2**31, 2**31, -2**63]
WRITES = [
    ("SET", "string", b"\0\xff" * 100_000),
    ("PFADD", "hll", "a", "b"),
    ("RPUSH", "list", "a", "", *NUMBERS),
    ("SADD", "set", "a", "", b"\xff\0", "x" * 64, "007", *NUMBERS),
    ("SADD", "integers", *NUMBERS),
    ("SADD", "wide set", *[f"m{i}" for i in range(200)]),
    ("HSET", "hash", "a", 1, "b", ""),
    ("HSET", "wide hash", "a", "x" * 1000),
    ("ZADD", "zset", 0.1, "a", "inf", "b", -1e300, "c"),
    ("ZADD", "wide zset", 1 / 3, "x" * 1000),
    ("RPUSH", "large list", *[f"{i:01000}" for i in range(1000)]),
    ("SADD", "large set", *[f"{i:01000}" for i in range(1000)]),
    *[("XADD", "stream", f"{2**40 + i}-{i}", "f", "v" * 1000) for i in range(10)],
    ("XGROUP", "CREATE", "stream", "group", 0),
    ("XGROUP", "CREATE", "stream", 70000, "$"),
    ("XGROUP", "CREATECONSUMER", "stream", "group", "idle" * 20),
    ("XREADGROUP", "GROUP", "group", "ann", "COUNT", 3, "STREAMS", "stream", ">"),
    ("XCLAIM", "stream", "group", 7, 0, f"{2**40}-0"),
    ("XDEL", "stream", f"{2**40 + 1}-1"),  # the entry stays pending
    ("XGROUP", "CREATE", "empty stream", "group", "$", "MKSTREAM"),
    *[("PEXPIREAT", key, 4_000_000_000_000) for key in ("set", "stream", "large list")],
]
KEYS = {words[2 if words[0] == "XGROUP" else 1] for words in WRITES if words[0] != "XREADGROUP"}


def fields(flat):
    return dict(zip(flat[::2], flat[1::2]))


def stream_of(client, key):
    """Returns the XINFO fields of a stream that every Redis version reports."""
    info = fields(client.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    groups = [(group[b"name"], group[b"last-delivered-id"], group[b"entries-read"], group[b"pending"],
               [(one[b"name"], one[b"seen-time"], one[b"pending"])
                for one in map(fields, group[b"consumers"])])
              for group in map(fields, info[b"groups"])]
    return groups, [info[name] for name in (b"entries", b"last-generated-id", b"entries-added",
                                            b"max-deleted-entry-id")]


def values_at(server, keys=KEYS):
    """Returns {key: (type and expiry in its meta, value)} for `keys`, read directly from `server`."""
    with Resp(server.address) as client:
        readers = {
            b"none": lambda key: None,
            b"string": lambda key: client.ask("GET", key),
            b"list": lambda key: client.ask("LRANGE", key, 0, -1),
            b"set": lambda key: set(client.ask("SMEMBERS", key)),
            b"hash": lambda key: fields(client.ask("HGETALL", key)),
            b"zset": lambda key: {member: float(score) for member, score in
                                  fields(client.ask("ZRANGE", key, 0, -1, "WITHSCORES")).items()},
            b"stream": lambda key: stream_of(client, key)}
        return {key: ((client.ask("GET", "~q:m:" + key) or b"").split(b"|")[1:3],
                      readers[bytes(client.ask("TYPE", key))](key)) for key in keys}


class VersionsTest(MovesTest):

    def write(self, member, *commands):
        with Resp(member.proxy.address()) as client:
            for words in commands:
                self.assertNotIsInstance(client.ask(*words), Error, words[:2])

    def restart(self, server, members, program="redis-server", options=()):
        """Returns the empty replacement of `server`, once every member has detected the restart."""
        def run_ids():
            return {self.replication(one)[1][server.address].get("run_id") for one in members}
        before = run_ids()
        server.kill()
        new = self.redis(*options, address=server.address, program=program)
        wait_until(lambda: not run_ids() & before, "the group to notice", 30)
        return new

    def wait_until_told(self, members, *texts):
        for member in members:
            wait_until(lambda one=member: all(text in one.get("/readyz?verbose")[1] for text in texts),
                       f"{member.name} to tell {texts}", 30)

    def expect_refusal(self, server, members, why, client_data):
        """Checks that every member reports `why`, and with the token `client_data`, and that the resync stays incomplete."""
        self.wait_until_told(members, f"[!]pool p: copies fail at {server.address}: ", why)
        for member in members:
            replication, backends = self.replication(member)
            self.assertLess(replication["slots"]["in_place"], 4096)
            self.assertEqual(backends[server.address]["state"], "joining")
            wait_until(lambda one=member: 'event="copies fail"' in one.proxy.log(), "the log line")
            wait_until(lambda one=member: client_data in one.cli("backend", "list").stderr, "`backend list` to tell")
            for path in ("/api/v1/status", "/api/v1/timeline", "/readyz?verbose"):
                self.assertNotIn("key '", member.get(path)[1])


@slow
class Versions(VersionsTest):
    def test_servers_are_upgraded_one_by_one_under_load_and_go_back(self):
        releases = {"7.0": ("redis-server",), "7.4": (newer_redis("7.4"),),
                    "8.8": (newer_redis("8.8"), ("--stream-idmp-duration", "86400"))}
        members, servers = self.quorum(proxies="a", request_timeout="20s")
        self.write(members[0], *WRITES)
        wait_until(lambda: values_at(servers[0]) == values_at(servers[1]) == values_at(servers[2]),
                   "all servers to have the values", 60)
        expected = values_at(servers[0])
        record = self.record(members, clients=3, pause=0.005)

        def expect_filled(server):
            self.wait_until_settled(members)
            found = values_at(server)
            self.assertEqual([key for key in KEYS if found[key] != expected[key]], [])
            self.write(members[0], ("XADD", "steps", "*", "a", 1))
            self.go_on(record, 0)

        def change(number, release):
            servers[number] = self.restart(servers[number], members, *releases[release])
            expect_filled(servers[number])

        change(1, "7.4")
        change(2, "7.4")
        change(0, "7.0")  # dies before its upgrade, and must resync from newer servers
        self.wait_until_told(members, "[!]pool p: server versions differ: ",
                             f"{servers[0].address} runs 7.0.", f"{servers[1].address} runs 7.4.")
        self.assertRegex(self.ok(members[0].cli("backend", "list")), rf"{servers[1].address}.*\s7\.4\.")
        change(0, "7.4")
        for number in range(3):
            change(number, "8.8")
        wait_until(lambda: "differ" not in members[0].get("/readyz?verbose")[1], "one version")

        self.write(members[0], ("XADD", "orders", "IDMP", "shop", "order 1", "*", "a", 1))
        servers[0] = self.restart(servers[0], members, *releases["7.4"])
        self.expect_refusal(servers[0], members, "a stream with idempotent producers (XADD IDMP) needs Redis 8.6", "key 'orders'")
        self.write(members[0], ("DEL", "orders"))
        expect_filled(servers[0])
        for number in range(3):
            change(number, "7.0")
        wait_until(lambda: "[!]" not in members[0].get("/readyz?verbose")[1], "the warnings to end")
        self.judge(record, members)


@slow
class FailedCopies(VersionsTest):
    def test_a_server_that_may_not_restore_counts_only_when_it_may(self):
        members, servers = self.quorum()
        self.write(members[0], ("HSET", "a\nhash", "f", "v"))
        server = self.restart(servers[0], members,
                              options="--user default on nopass ~* &* +@all -restore".split())
        for member in members:
            wait_until(lambda one=member: "refuses RESTORE" in one.cli("status").stdout, "the reason")
        with Resp(server.address) as direct:
            direct.ask("ACL", "SETUSER", "default", "(+restore ~~q:0)")  # enough for the trial
        self.expect_refusal(server, members, "a server answers with", r"key 'a\x0ahash': ERR The user executing the script")
        self.assertGreater(sum(one.proxy.metric("quorate_replication_failed_copies_total")
                               for one in members), 0)
        with Resp(server.address) as direct:
            direct.ask("ACL", "SETUSER", "default", "+restore")
            self.wait_until_settled(members)
            self.assertEqual(direct.ask("HGET", "a\nhash", "f"), b"v")

    def test_a_new_server_that_is_too_small_does_not_count_and_can_be_removed(self):
        members, _ = self.quorum(proxies="a")
        self.write(members[0], *[("SET", f"key {i}", "x" * 50_000) for i in range(200)])
        small = self.redis("--maxmemory", "4mb")
        self.ok(members[0].cli("backend", "add", "--yes", small.address, "--no-wait"))
        self.expect_refusal(small, members, "OOM", "OOM")
        self.ok(members[0].cli("backend", "remove", small.address, "--yes"))
        self.wait_until_settled(members)
        with Resp(members[0].proxy.address()) as client:
            self.assertEqual({client.ask("STRLEN", f"key {i}") for i in range(200)}, {50_000})


if __name__ == "__main__":
    harness.main()
