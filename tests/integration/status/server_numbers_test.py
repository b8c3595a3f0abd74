"""What the servers say about themselves, and which of their requests count as traffic."""

from harness import main, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest
from memcached.memcached_text import Text


class ServerNumbers(ShardsTest):
    @slow
    def test_only_one_proxy_of_a_cluster_exports_the_numbers_of_each_server(self):
        redis = [self.redis("--maxmemory", "32mb") for _ in range(2)]
        memcached = [self.memcached() for _ in range(2)]
        self.other_pools = {"cache": {"protocol": "memcached", "backends": [one.address for one in memcached]}}
        pool = {"backends": [one.address for one in redis]}
        voters = self.found("ab", pool)
        members = [*voters, self.join("sidecar", voters, pool, role="observer")]
        with Resp(redis[0].address) as direct:
            direct.ask_all([["SET", key, 1] for key in range(100)] + [["MGET", *[0] * 5000]])
        text = Text(memcached[0].address)
        self.addCleanup(text.close)
        for key in range(100):
            text.ask(f"set {key} 0 0 1", b"1")

        def total(name, server):
            samples = [one for member in members for one in member.proxy.metrics().items()]
            return sum(n for key, n in samples if key.startswith(f"quorate_server_{name}{{") and server.address in key)

        for name, server, number in (
            ("max_memory_bytes", redis[0], 32 << 20),
            ("keys", redis[0], 100),
            ("hits_total", redis[0], 5000),
            ("max_memory_bytes", memcached[0], 64 << 20),
            ("keys", memcached[0], 100),
        ):
            # The server also counts the keys and the reads of quorate.
            wait_until(
                lambda: number <= total(name, server) < 2 * number, f"{number} for {name} of {server.address}", 40
            )
        self.assertGreater(total("memory_bytes", redis[1]), 0)

    @slow
    def test_the_requests_of_quorate_itself_are_no_traffic(self):
        self.other_pools = {
            "quorum": {"consistency": "quorum", "backends": [self.redis().address for _ in range(3)]},
            "cache": {"protocol": "memcached", "backends": [self.memcached().address for _ in range(2)]},
        }
        (member,) = self.found_with_shards(self.shard_servers())

        def rates():
            pools = member.proxy.status()["pools"]
            return {pool["name"]: [one["stats"]["rate"] for one in (pool, *pool["backends"])] for pool in pools}

        wait_until(lambda: member.proxy.metric("quorate_backend_requests_total", pool="quorum") > 100, "own requests")
        slowed = member.pools["cache"]["backends"][0]
        drill = member.cli("drill", "backend", slowed, "--slow", "1ms", "--for", "1s", "--yes", "--out", self.folder)
        self.assertIn("canaries", drill.stdout)
        # A pool also counts the logins of the canaries.
        self.assertEqual({pool: found[1:] for pool, found in rates().items() if any(found[1:])}, {})
        with Resp(member.proxy.address("quorum")) as client:
            wait_until(lambda: client.ask("INCR", "n") and all(rates()["quorum"]), "the traffic of a client")


if __name__ == "__main__":
    main()
