"""The errors that one plain server would not give are counted and logged, and are an incident if they repeat."""

import struct

import harness
from codec.codec_samples import POLICIES
from harness import slow, wait_until
from workload.advising import CACHED, SHOP, AdviceTest

UNDECLARED = ("EVAL", "--" + "x" * 200 + "\nreturn redis.call('GET', 'total')", 1, "job:7")
ENCRYPTED = {"encrypt_prefixes": ["secret:"], "encrypt_keys": POLICIES["encrypt_keys"]}


class Refusals(AdviceTest):
    def test_each_is_counted_by_reason_command_and_prefix(self):
        proxy, _ = self.redis_pool(3, compress_prefixes=["page:"], lease_prefixes=["user:"], **ENCRYPTED)
        own = [("NOSUCH", "under lease_prefixes"), ("GET",), ("SET", "a", "x"), ("INCR", "a"), ("EVALSHA", "0" * 40, 0)]
        self.send(proxy, [SHOP[0], UNDECLARED, ("MULTI",), UNDECLARED, ("EXEC",), *own])
        self.send(proxy, [("BITOP", "NOT", "{a}", "page:{a}1"), ("INCR", "secret:1"), ("INCR", "secret:2")])
        self.send(proxy, [("RENAME", "a", "user:1"), ("SET", "user:2", 1, "NX"), ("CONFIG", "SET", "hz", 9)])
        self.send(proxy, [("GET", "~q:lease:1"), ("MULTI",), ("SELECT", 1), ("EXEC",)])
        self.send(proxy, [("MULTI",), *(("SET", key, 1) for key in CACHED), ("EXEC",)])
        self.send(proxy, [("EVAL", "return redis.error_reply('too many keys for you')", 0)])
        self.send(proxy, [("MULTI",), ("SETNX", "user:secret", 1), ("EXEC",)])
        expected = {
            ("leases", "EXEC", "user:secret"): 1,
            ("cross_shard", "MULTI", "cache:*"): 1,
            ("cross_shard", "EVAL", "order:*"): 1,
            ("undeclared_key", "EVAL", "job:*"): 1,
            ("undeclared_key", "EXEC", "job:*"): 1,
            ("compression", "BITOP", "page:{a}*"): 1,
            ("encryption", "INCR", "secret:*"): 2,
            ("leases", "RENAME", "user:*"): 1,
            ("leases", "SET", "user:*"): 1,
            ("admin_command", "CONFIG SET", None): 1,
            ("reserved_name", "GET", "~q:lease:*"): 1,
            ("unsupported", "SELECT", None): 1,
        }
        self.assertEqual(self.refusals(proxy), expected)
        self.assertEqual(proxy.metric("quorate_refusals_total", reason="encryption"), 2)
        self.assertEqual(proxy.metric("quorate_commands_failed_total", kind="client_error"), 4)
        wait_until(lambda: len(proxy.events("command refused")) == len(expected), "one log line for each kind")
        self.assertNotIn("user:secret", proxy.log())
        self.assertIsNone(self.incident(proxy))

    def test_the_third_is_an_incident_whose_keys_need_the_token(self):
        proxy, _ = self.redis_pool(3, accept_refusals=["undeclared_key eval job:", "admin_command CONFIG SET"])
        self.send(proxy, [SHOP[0]] * 2 + [UNDECLARED] * 6 + [("CONFIG", "SET", "hz", 9)] * 3)
        self.assertEqual(sum(self.refusals(proxy).values()), 11)
        self.assertIsNone(self.incident(proxy))
        self.send(proxy, SHOP[:1])
        incident = wait_until(lambda: self.incident(proxy), "the incident")
        self.assertEqual(incident["why"], "EVAL (cross_shard)")
        self.assertIn("sharded_prefixes", incident["next"])
        self.assertIn("EVAL on `order:*`", self.command(proxy, "status").stdout)
        self.assertEqual(proxy.metric("quorate_pool_incident", kind="refusals"), 1)
        self.assertEqual((proxy.get("/readyz")[0], proxy.get("/api/v1/workload")[0]), (200, 401))
        for path in "/api/v1/status", "/api/v1/timeline", "/readyz?verbose", "/metrics":
            self.assertNotIn("order:", proxy.get(path)[1])

    def test_a_probe_that_ends_a_transaction_is_predicted_and_is_an_incident(self):
        transaction = [("MULTI",), ("SET", "job:1", 1), ("LATENCY", "LATEST"), ("EXEC",)]
        proxy, (server,) = self.redis_pool(1)
        self.send(proxy, [("GET", "job:1"), ("INFO",), transaction[2]])
        self.assertEqual([self.advice(proxy)[one]["works"] for one in ("shards", "quorum")], ["yes", "yes"])
        self.send(proxy, transaction)
        self.assertEqual(self.advice(proxy)["shards"]["commands"], ["MULTI"])
        trace = self.trace_of(server, [("MULTI",), ("SET", "job:1", 1), ("INFO",), ("EXEC",)])
        self.assertEqual(self.advice_on(trace)["quorum"]["commands"], ["MULTI"])
        proxy, _ = self.redis_pool(2)
        self.send(proxy, transaction * 3)
        self.assertEqual(wait_until(lambda: self.incident(proxy), "the incident")["why"], "MULTI (cross_shard)")

    def test_a_script_that_needs_a_hidden_global_is_predicted_and_is_an_incident(self):
        scripts = (
            "return _G.redis.call('INCR', KEYS[1])",
            "local function f() return loadstring('return 1')() end return f()",
        )
        for script in scripts:
            proxy, (server,) = self.redis_pool(1)
            call = [("EVAL", script, 1, "job:1")]
            self.assertEqual(self.send(proxy, call), [1])
            for advice in self.advice(proxy), self.advice_on(self.trace_of(server, call)):
                self.assertIn("uses _G, loadstring or the like", str(advice["shards"]))
                self.assertIn("# Keep one shard", advice["toml"])
            proxy, _ = self.redis_pool(2, sharded_prefixes=["cache:"])
            self.send(proxy, call * 3)
            self.assertEqual(wait_until(lambda: self.incident(proxy), "the incident")["why"], "EVAL (undeclared_key)")

    def test_memcached_has_them_in_all_protocols(self):
        proxy, _ = self.memcached_pool(1, **ENCRYPTED)
        binary = struct.pack("!BBHBxxxI12x20x", 0x80, 6, 8, 20, 28) + b"secret:3"
        for request in b"incr secret:1 1 noreply\r\nma secret:2\r\n", binary:
            with harness.connect(proxy.address()) as client:
                client.sendall(request)
                self.assertIn(b"encrypt_prefixes", client.recv(1000))
        self.assertEqual(self.refusals(proxy), {("encryption", name, "secret:*"): 1 for name in ("INCR", "MA", "DECR")})

    @slow
    def test_the_fleet_adds_them_up_and_probes_raise_nothing(self):
        members, _ = self.quorum()
        for member in members:
            self.send(member.proxy, [("CONFIG", "GET", "timeout"), ("CLUSTER", "NODES"), ("LATENCY", "LATEST")] * 3)
        probe = ("consistency", "CONFIG GET", None)
        wait_until(lambda: self.refusals(members[0].proxy).get(probe, 0) >= 9, "the probes of all proxies")
        self.assertIsNone(self.incident(members[0].proxy))
        for member in members:
            self.send(member.proxy, [UNDECLARED, ("SELECT", 1)])
        for member in members:
            why = lambda: (self.incident(member.proxy) or {}).get("why", "")
            wait_until(lambda: "EVAL (consistency)" in why() and "SELECT (database)" in why(), "the incident")


if __name__ == "__main__":
    harness.main()
