"""The pools that the tests of Redis, redis-py and memcached run against.

    direct             a server without quorate
    one, three         `none`, with that many backends
    near               "one", with the near cache for all keys from their first miss on
    async, all         one shard of two servers
    quorum, byzantine  three and four servers
"""

import os

from harness.quorum import QuorumTest
from harness.shards import ShardsTest

MODES = ("async", "all", "quorum", "byzantine")


class Stage(QuorumTest, ShardsTest):
    reads_failures = False
    # The suites keep their servers busy for seconds, on purpose. That must cause no failover.
    TIMES = {"election_timeout": "1s", "probe_timeout": "30s"}

    def __init__(self, *server_options, program="redis-server"):
        super().__init__()
        self.server_options, self.server_program = server_options, program

    def runTest(self):
        pass

    def redis(self, *options, **how):
        folder = self.path(f"data-{len(self.children)}")  # each server saves to its own folder
        os.mkdir(folder)
        return super().redis(*options, *self.server_options, "--dir", folder, **{**how, "program": self.server_program})

    def start(self, target, **pool):
        """Returns the address for the suite. Its user has all rights, because it configures the server."""
        pool["users"] = "user default on nopass ~* &* +@all"
        if target == "direct":
            return self.redis().address
        if target in ("async", "all"):
            return self.found_with_shards(self.shard_servers(), target, **pool)[0].proxy.address()
        if target == "byzantine":
            return self.byzantine(proxies="a", **pool)[0][0].proxy.address()
        if target == "quorum":
            members, _ = self.quorum(proxies="a", **pool)
            self.wait_for_transactions(members)
            return members[0].proxy.address()
        if target == "near":
            pool.update(near_cache_prefixes=[""], near_cache_admit_after=1)
        # Fixed names put each key on the same server in every run.
        backends = [{"address": self.redis().address, "name": str(n)} for n in range(3 if target == "three" else 1)]
        return self.quorate({"p": {"backends": backends, **pool}}, workers=2).address()

    def start_memcached(self, target):
        """Like start(), for "direct", "one", "three" and "async"."""
        servers = [self.memcached() for _ in range({"three": 3, "async": 2}.get(target, 1))]
        if target == "direct":
            return servers[0].address
        if target == "async":
            return self.found_with_shards([servers], target, protocol="memcached")[0].proxy.address()
        return self.quorate({"p": {"protocol": "memcached", "backends": [one.address for one in servers]}}).address()
