"""A server of a quorum pool resyncs from servers of other Redis versions. If the server rejects a
key, the resync stays incomplete, and every proxy reports the key and the reason."""

import harness
from harness import QUORATE, newer_redis, older_redis, run, slow, wait_until
from harness.quorum import MAC_KEY
from harness.resp import Error, Resp
from quorum.moves import MovesTest
from quorum.stored_values import KEYS, WRITES, values_at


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
            wait_until(
                lambda one=member: all(text in one.get("/readyz?verbose")[1] for text in texts),
                f"{member.name} to tell {texts}",
                30,
            )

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
        releases = {
            "7.0": ("redis-server",),
            "7.4": (newer_redis("7.4"),),
            "8.8": (newer_redis("8.8"), ("--stream-idmp-duration", "86400")),
        }
        members, servers = self.quorum(proxies="a", request_timeout="20s")
        self.write(members[0], *WRITES)
        wait_until(
            lambda: values_at(servers[0]) == values_at(servers[1]) == values_at(servers[2]),
            "all servers to have the values",
            60,
        )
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
        self.wait_until_told(
            members,
            "[!]pool p: server versions differ: ",
            f"{servers[0].address} runs 7.0.",
            f"{servers[1].address} runs 7.4.",
        )
        self.assertRegex(self.ok(members[0].cli("backend", "list")), rf"{servers[1].address}.*\s7\.4\.")
        change(0, "7.4")
        for number in range(3):
            change(number, "8.8")
        wait_until(lambda: "differ" not in members[0].get("/readyz?verbose")[1], "one version")

        self.write(members[0], ("XADD", "orders", "IDMP", "shop", "order 1", "*", "a", 1))
        servers[0] = self.restart(servers[0], members, *releases["7.4"])
        self.expect_refusal(
            servers[0], members, "a stream with idempotent producers (XADD IDMP) needs Redis 8.6", "key 'orders'"
        )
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
        server = self.restart(servers[0], members, options="--user default on nopass ~* &* +@all -restore".split())
        for member in members:
            wait_until(lambda one=member: "refuses RESTORE" in one.cli("status").stdout, "the reason")
        with Resp(server.address) as direct:
            direct.ask("ACL", "SETUSER", "default", "(+restore ~~q:0)")  # enough for the trial
        self.expect_refusal(
            server, members, "a server answers with", r"key 'a\x0ahash': ERR The user executing the script"
        )
        self.assertGreater(sum(one.proxy.metric("quorate_replication_failed_copies_total") for one in members), 0)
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


@slow
class TooOld(VersionsTest):
    NEEDS = "needs Redis 7.0 or later"

    def test_a_pool_on_redis_6_says_what_it_needs_and_serves_after_an_upgrade(self):
        servers = [self.redis(program=older_redis()) for _ in range(4)]
        pool = {"backends": [one.address for one in servers], "consistency": "quorum"}
        for keys in {}, {"consistency": "byzantine", "mac_key": MAC_KEY}:
            done = run(QUORATE, "init", *pool["backends"], "--dry-run", "--consistency", (pool | keys)["consistency"])
            self.assertIn(self.NEEDS, done.stderr)
        (a,) = self.founders("a", pool, None)
        done = run(QUORATE, "check", "--online", a.proxy.config)
        self.assertEqual((done.returncode, done.stdout.count(self.NEEDS)), (1, 4))
        for member in a, self.join("x", [a], pool, role="observer"):
            wait_until(lambda one=member: self.NEEDS in one.cli("status").stdout, "the status")
            self.assertNotIn("wait", member.cli("status").stdout.split("\n\n")[0])
            with Resp(member.proxy.address()) as client:
                wait_until(lambda: self.NEEDS.encode() in client.ask("DBSIZE"), "the clients to be told")
                for line in "SET k v", "MGET a b", "SCAN 0", "BLPOP k 0", "PUBLISH c m", "SUBSCRIBE c":
                    self.assertIn(self.NEEDS.encode(), client.ask(*line.split()), line)
                self.assertEqual(client.ask("PING"), b"PONG")
                self.assertIn(b"EXECABORT", client.ask_all([["MULTI"], ["SET", "k", "v"], ["EXEC"]])[2])
        for server in servers:
            server.kill()
            self.redis(address=server.address)
        wait_until(lambda: self.serves(a), "the pool to serve", 40)
        done = a.cli("backend", "add", self.redis(program=older_redis()).address, "--dry-run")
        self.assertEqual(done.returncode, 1)
        self.assertIn(self.NEEDS, done.stderr)

    def test_a_byzantine_pool_with_two_old_servers_tells_its_clients(self):
        servers = [self.redis(program=one) for one in ("redis-server", older_redis()) * 2]
        pool = {"backends": [one.address for one in servers], "consistency": "byzantine", "mac_key": MAC_KEY}
        (a,) = self.founders("a", pool | {"request_timeout": "300ms", "busy_timeout": "300ms"}, None)

        def is_told(*words):
            with Resp(a.proxy.address()) as client:
                return self.NEEDS.encode() in client.ask(*words)

        wait_until(lambda: self.NEEDS in a.cli("status").stdout, "the status")
        wait_until(lambda: is_told("SET", "k", "v"), "the error of a write")
        wait_until(lambda: is_told("DBSIZE"), "the error of a listing")


if __name__ == "__main__":
    harness.main()
