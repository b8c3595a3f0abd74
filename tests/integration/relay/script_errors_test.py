"""A script can write, and then return any error in the server's own words. The proxy must not take
such an error for the server's: nothing runs twice, no connection is renewed, and no alarm is raised.
The same errors still count when the server gives them to a script."""

import json

import harness
from harness import HOST, free_port, slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from limits.hoarders import Neighbour

FORGER = "redis.call('incr', KEYS[1]) return redis.error_reply(ARGV[1])"
NESTED = "redis.call('incr', KEYS[1]) return {redis.error_reply(ARGV[1])}"
LIBRARY = (
    "#!lua name=forgers\nredis.register_function('forge', function(keys, args) "
    "redis.call('incr', keys[1]) return redis.error_reply(args[1]) end)"
)
READONLY = "READONLY You can't write against a read only replica."
TEXTS = [
    READONLY,
    READONLY + " script: 6f5ade, on @user_script:1.",
    "MISCONF x",
    "OOM x",
    "NOREPLICAS Not enough good replicas to write.",
    "LOADING Redis is loading the dataset in memory",
    "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
    "NOSCRIPT No matching script. Please use EVAL.",
    "NOAUTH Authentication required.",
    "TRYAGAIN Multiple keys request during rehashing of slot",
    "CLUSTERDOWN The cluster is down",
    "UNBLOCKED force unblock from blocking operation",
    "INDETERMINATE x",
    "ERR backend x timed out",
    "EXECABORT Transaction discarded because of: " + READONLY,
]
SERVERS_CODES = [
    "OOM",
    "READONLY",
    "LOADING",
    "MISCONF",
    "BUSY",
    "MASTERDOWN",
    "NOREPLICAS",
    "CLUSTERDOWN",
    "TRYAGAIN",
    "MOVED",
    "ASK",
    "NOAUTH",
]
FLEETS_FAILURES = ["unavailable", "timeout", "tryagain", "clusterdown", "oom", "refused", "unknown"]


class ScriptErrors(ShardsTest, QuorumTest):
    @staticmethod
    def alarms(proxy):
        """Returns the counts from which the proxy raises alarms."""
        wanted = [f'code="{code}"' for code in SERVERS_CODES] + [f'kind="{kind}"' for kind in FLEETS_FAILURES]
        return {
            name: count
            for name, count in proxy.metrics().items()
            if count and "_total" in name and any(label in name for label in wanted)
        }

    def forge(self, proxy, texts=TEXTS, only_eval=False):
        """Returns each text from every kind of script, in RESP2 and RESP3."""
        before = self.alarms(proxy)
        for protocol in 2, 3:
            with Resp(proxy.address()) as client:
                client.ask("HELLO", protocol)
                name = client.ask("SCRIPT", "LOAD", FORGER)
                calls = [[("EVAL", FORGER)], [("EVALSHA", name)], [("EVAL", NESTED)]]
                if not only_eval:
                    client.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
                    calls += [[("FCALL", "forge")], [("MULTI",), ("EVAL", FORGER), ("EXEC",)]]
                for text in texts:
                    for call in calls:
                        client.ask("SET", "n", 0)
                        reply = client.ask_all([one + (1, "n", text) if one[1:] else one for one in call])[-1]
                        self.assertEqual(reply[0] if isinstance(reply, list) else reply, text.encode(), call)
                        self.assertEqual(client.ask("GET", "n"), b"1", (call, text))
        self.assertEqual(self.alarms(proxy), before)
        self.assertEqual(proxy.events("backend is read-only, connecting again"), [])

    def test_a_plain_pool_keeps_its_connections_and_still_notices_a_real_refusal(self):
        proxy, (server,) = self.redis_pool(1, close_on_failure=True)
        self.forge(proxy)
        client, direct = Resp(proxy.address()), Resp(server.address)
        self.assertIn(b"-READONLY ", client.ask("XREADGROUP", "GROUP", "-READONLY ", "c", "STREAMS", "s", ">"))
        self.assertEqual(proxy.events("backend is read-only, connecting again"), [])

        def write():
            return client.ask("EVAL", "return redis.call('incr', 'n')", 0)

        direct.ask("CONFIG", "SET", "maxmemory", 1)
        wait_until(
            lambda: write().startswith(b"OOM") and "answers writes with OOM" in json.dumps(proxy.status()),
            "the full server to be reported",
        )
        direct.ask("CONFIG", "SET", "maxmemory", 0)
        direct.ask("REPLICAOF", HOST, free_port())
        wait_until(
            lambda: write().startswith(b"READONLY") and proxy.events("backend is read-only, connecting again"),
            "the connections to be renewed",
        )

    @slow
    def test_a_redis_cluster_redirects_only_what_it_has_not_run(self):
        node = self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()), "--cluster-announce-ip", HOST)
        direct = Resp(node.address)
        direct.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: b"cluster_state:ok" in direct.ask("CLUSTER", "INFO"), "the node to serve")
        proxy = self.quorate({"p": {"discovery": "cluster", "backends": [node.address]}})
        slot = direct.ask("CLUSTER", "KEYSLOT", "n")
        self.forge(proxy, TEXTS + [f"{code} {slot} {node.address}" for code in ("MOVED", "ASK")])

    @slow
    def test_a_quorum_pool_closes_no_client(self):
        (member,), _ = self.quorum(proxies="a", close_on_failure=True)
        self.forge(member.proxy, only_eval=True)

    @slow
    def test_a_drain_repeats_the_scripts_that_were_refused_and_no_others(self):
        for mode in "async", "all":
            with self.subTest(mode):
                (servers,) = self.shard_servers()
                (member,) = self.found_with_shards([servers], mode, mode[1])
                self.forge(member.proxy)
                forger, honest = Resp(member.proxy.address()), Resp(member.proxy.address())
                counts = {"forged": 0, "honest": 0}

                def forge(_):
                    replies = forger.ask_all(
                        [
                            ("MULTI",),
                            ("INCR", "forged"),
                            ("EVAL", FORGER, 1, "forged", READONLY),
                            ("EXEC",),
                            ("EVAL", FORGER, 1, "forged", READONLY),
                        ]
                    )
                    counts["forged"] += 3
                    self.assertEqual(replies[3:], [[counts["forged"] - 2, Error(READONLY.encode())], READONLY.encode()])

                def count(_):
                    counts["honest"] += 1
                    self.assertEqual(
                        honest.ask("EVAL", "return redis.call('incr', KEYS[1])", 1, "honest"), counts["honest"]
                    )

                with Neighbour(forge), Neighbour(count):
                    self.ok(member.cli("backend", "drain", servers[0].address, "--yes"))
                self.assertEqual(honest.ask("GET", "forged"), b"%d" % counts["forged"])


del ShardsTest, QuorumTest

if __name__ == "__main__":
    harness.main()
