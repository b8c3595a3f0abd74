"""A request that stalls or crashes its server does not reach a second copy of the keys."""

import select
import time

import harness
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp, encode
from harness.shard_faults import FaultsTest, ask

INCREMENT = "return redis.call('INCR', KEYS[1])"
SLOW_SCRIPT = (
    "local function now() local time = redis.call('TIME') return time[1] * 1000 + time[2] / 1000 end "
    "local ends = now() + ARGV[1] while now() < ends do end"
)
MEMBER, PATTERN = "a" * 200_000, "*" + "a" * 40_000 + "b"


def runs_of(server, command):
    return b"cmdstat_%s:" % command.encode() in ask(server, "INFO", "commandstats")


class SuspectRequests(FaultsTest, QuorumTest):
    reads_failures = False
    workers = 2

    def start(self, consistency, names="a", **pool):
        (self.servers,) = self.shard_servers()
        (self.node,) = self.found_with_shards([self.servers], consistency, names, **pool)
        self.primary, self.replica = self.servers

    def client(self):
        client = self.enterContext(Resp(self.node.proxy.address()))
        # Its worker has then subscribed to the replica, and has connections of both kinds.
        self.assertEqual(client.ask_all([("SET", "warm", 1), ("MULTI",), ("GET", "warm"), ("EXEC",)])[-1], [b"1"])
        return client

    def lose_in_flight(self, server, requests):
        """Returns a client for each request, which `server` had not answered when it died."""
        clients = [self.client() for _ in requests]
        sent = self.node.proxy.metric("quorate_backend_requests_total")
        server.freeze()
        for client, commands in zip(clients, requests):
            client.send_raw(b"".join(encode(*words) for words in commands))
        wait_until(
            lambda: self.node.proxy.metric("quorate_backend_requests_total") >= sent + len(requests),
            "the commands to be sent",
        )
        server.kill()
        return clients

    def test_all_a_script_that_crashes_the_primary_spares_the_replica(self):
        self.start("all")
        client = self.client()
        reply = client.ask("EVAL", "error({code=404})", 1, "k")  # only an older Redis crashes
        self.assertIsInstance(reply, Error)
        self.assertEqual(client.ask("GET", "warm"), b"1")
        self.assertTrue(self.replica.child.runs())

    def test_all_a_new_script_that_was_sent_late_gets_an_error_if_the_server_dies(self):
        self.workers = 1
        self.start("all")
        early, late = self.client(), self.client()
        self.primary.freeze()
        early.send("GET", "warm")
        time.sleep(0.1)  # longer than the oldest turn
        sent = self.node.proxy.metric("quorate_backend_requests_total")
        late.send("EVAL", INCREMENT, 1, "n")
        wait_until(lambda: self.node.proxy.metric("quorate_backend_requests_total") > sent, "the script to be sent")
        self.primary.kill()
        self.assertIn(b"the script was not executed", late.read())
        self.assertEqual(early.read(), b"1")

    @slow
    def test_all_a_costly_pattern_behind_the_slow_script_of_another_worker_stalls_one_server(self):
        self.workers = 4
        self.start("all", busy_timeout="1s")
        first, *others = [self.client() for _ in range(6)]
        first.ask_all([("SADD", "s", MEMBER * 5), ("EVAL", SLOW_SCRIPT, 0, 0)])
        first.send("EVAL", SLOW_SCRIPT, 0, 400)
        with Resp(self.primary.address) as probe:

            def is_silent():
                probe.send("PING")
                return not select.select([probe.socket], [], [], 0.03)[0] or not probe.read()

            wait_until(lambda: is_silent() or select.select([first.socket], [], [], 0)[0], "the script to run")
        for client in others:
            client.send("GET", "warm")
        time.sleep(0.15)
        for client in others:
            client.send("SSCAN", "s", 0, "MATCH", "*" + "a" * 8000 + "b")
        for client in others:
            self.assertIsInstance([client.read(), client.read()][-1], Error)
        self.primary.kill()
        self.assertEqual(others[0].ask("SCARD", "s"), 1)
        self.assertFalse(runs_of(self.replica, "sscan"))

    def check_bounds_of_publish(self, member):
        subscriber, other, client = (self.enterContext(Resp(member.proxy.address())) for _ in range(3))
        patterns = ["*" + "a" * 59 + "%04d" % n for n in range(257)]
        self.assertIn(b"too many patterns", subscriber.ask("PSUBSCRIBE", *patterns))
        self.assertEqual(subscriber.ask_all([("PSUBSCRIBE", one) for one in patterns[:-1]])[-1][-1], 256)
        self.assertIn(b"too many patterns", subscriber.ask("PSUBSCRIBE", patterns[-1]))
        self.assertEqual(subscriber.ask("PSUBSCRIBE", "prefix:*")[-1], 257)
        self.assertEqual(other.ask("PSUBSCRIBE", patterns[0])[-1], 1)
        self.assertEqual(client.ask("PUBLISH", "a" * 1024, "x"), 0)
        self.assertIn(b"1024 bytes", client.ask("PUBLISH", "a" * 1025, "x"))
        self.assertIn(b"EXECABORT", client.ask_all([("MULTI",), ("PUBLISH", "a" * 1025, "x"), ("EXEC",)])[-1])
        return client

    def test_all_bounds_the_work_of_a_publish(self):
        self.start("all")
        self.check_bounds_of_publish(self.node)

    @slow
    def test_quorum_bounds_the_work_of_a_publish(self):
        (member,), _ = self.quorum(proxies="a")
        client = self.check_bounds_of_publish(member)
        self.assertIn(b"1024 bytes", client.ask("EVAL", "return redis.call('PUBLISH', ARGV[1], 'x')", 0, "a" * 1025))

    def test_all_a_costly_pattern_gets_no_subscription(self):
        self.start("all")
        client = self.client()
        self.assertIn(b"64 bytes", client.ask("PSUBSCRIBE", "a*", PATTERN))
        self.assertEqual(client.ask("PSUBSCRIBE", "a" * 999 + "*.b")[-1], 1)

    def test_all_a_new_script_in_a_transaction_gets_an_error(self):
        self.start("all")
        (client,) = self.lose_in_flight(self.primary, [[("MULTI",), ("EVAL", INCREMENT, 1, "n"), ("EXEC",)]])
        self.assertIn(b"the script was not executed", [client.read() for _ in range(3)][-1])
        self.assertEqual(client.ask("GET", "n"), None)

    def test_all_a_script_that_has_ended_at_any_worker_is_settled(self):
        self.start("all")
        self.assertEqual(self.client().ask("EVAL", INCREMENT, 1, "other"), 1)
        clients = self.lose_in_flight(self.primary, [[("EVAL", INCREMENT, 1, n)] for n in range(8)])
        self.assertEqual([client.read() for client in clients], [1] * 8)

    def test_async_only_the_harmless_reads_of_a_dead_primary_are_repeated(self):
        self.start("async")
        (client,) = self.lose_in_flight(
            self.primary,
            [
                [
                    ("SSCAN", "s", 0, "MATCH", "*a*b"),
                    ("SSCAN", "s", 0, "MATCH", "a*"),
                    ("KEYS", "*"),
                    ("LCS", "a", "b"),
                    ("EVAL_RO", "return 1", 0),
                    ("STRLEN", "none"),
                ]
            ],
        )
        replies = [client.read() for _ in range(6)]
        self.assertEqual(
            [b"perhaps because of this" in reply if isinstance(reply, Error) else reply for reply in replies],
            [True, [b"0", []], True, True, True, 0],
        )

    @slow
    def test_a_costly_pattern_stalls_one_server(self):
        cases = [
            ("all", {}, PATTERN),
            ("async", {}, PATTERN),
            ("async", {}, "*a" + "a" * 150_000 + "b"),
            ("async", {"reads": "replica"}, PATTERN),
        ]
        for name, (consistency, pool, pattern) in zip("abcd", cases):
            with self.subTest(consistency=consistency, size=len(pattern), **pool):
                self.start(consistency, name, busy_timeout="1s", **pool)
                stalled, spared = reversed(self.servers) if pool else self.servers
                client = self.client()
                client.ask("SADD", "s", MEMBER * 5)
                wait_until(lambda: ask(self.replica, "SCARD", "s") == 1, "the replica to have the set")
                self.assertIsInstance(client.ask("SSCAN", "s", 0, "MATCH", pattern), Error)
                stalled.kill()
                self.assertEqual(client.ask("SCARD", "s"), 1)
                self.assertFalse(runs_of(spared, "sscan"))

    def test_quorum_bounds_patterns_and_draws(self):
        (member,), _ = self.quorum(proxies="a")
        with Resp(member.proxy.address()) as client:
            self.assertIn(b"64 bytes", client.ask("PSUBSCRIBE", PATTERN))
            client.ask("SADD", "s", "abc")
            for words in (
                ("SSCAN", "s", 0, "MATCH", PATTERN),
                ("SSCAN", "s", 0, "MATCH", "a", "match", "[" + "a" * 99),
                ("HSCAN", "h", 0, "MATCH", PATTERN),
                ("SRANDMEMBER", "s", -(10**9)),
            ):
                self.assertIn(b'consistency is "quorum"', client.ask(*words))
                self.assertIn(b"EXECABORT", client.ask_all([("MULTI",), words, ("EXEC",)])[-1])
            self.assertEqual(
                client.ask_all([("SSCAN", "s", 0, "MATCH", "*b*"), ("SSCAN", "s", 0, "MATCH", "x" * 999 + "*")]),
                [[b"0", [b"abc"]], [b"0", []]],
            )


del FaultsTest, QuorumTest

if __name__ == "__main__":
    harness.main()
