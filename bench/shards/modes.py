"""The setup of the parts that compare modes: one cluster with a pool for each mode. Every pool has
three servers or shards of its own. The pools are measured in turn, so the figures of each include
the proxies' background work for all of them."""
import os
import types

import children
import loads
import setting
from harness import wait_until
from harness.shards import ShardsTest
from stage import Stage
from workloads import KEYS, SMALL

REDIS = ("none", "async", "all", "quorum")
MEMCACHED = ("memcached none", "memcached async")
SHARDS = 3
TRIES = 3


def modes_of(workload):
    return REDIS if workload.protocol == "redis" else MEMCACHED


def pool_of(mode):
    """The harness wants one pool with the name "p"."""
    return "p" if mode == "none" else mode.replace(" ", "_")


class Modes(Stage, ShardsTest):
    def begin(self, build, names="a", modes=REDIS + MEMCACHED, count=SHARDS, **settings):
        self.memcached_load = os.path.join(build, "memcached_load")
        self.groups = {}
        pools = {}
        for mode in modes:
            consistency = mode.split()[-1]
            copies = 2 if consistency in ("async", "all") else 1
            start = self.memcached if mode in MEMCACHED else self.shard_server
            groups = self.groups[mode] = [[start() for _ in range(copies)] for _ in range(count)]
            pools[pool_of(mode)] = {
                "protocol": "memcached" if mode in MEMCACHED else "redis",
                "consistency": consistency,
                "backends": [[one.address for one in group] if copies == 2 else group[0].address for group in groups],
                **({"replicas": 3} if mode == "quorum" else {}),
                **settings,
            }
        self.other_pools = {name: pool for name, pool in pools.items() if name != "p"}
        self.members = self.found(names, pools["p"])
        for mode in modes:
            self.wait_until_serves(mode)

    def member(self, member_name, pool=None, **cluster):
        """The load generators dial only 127.0.0.1."""
        member = super().member(member_name, pool, **cluster)
        for settings in member.pools.values():
            settings["listen"] = f"127.0.0.1:{children.free_port()}"
        member.write_config()
        return member

    def servers(self, mode):
        return [server for group in self.groups[mode] for server in group]

    def address(self, mode):
        return self.members[0].proxy.address(pool_of(mode))

    def port(self, mode):
        return self.members[0].proxy.host_and_port(pool_of(mode))[1]

    def wait_until_serves(self, mode):
        if mode == "quorum":
            wait_until(
                lambda: all(setting.serves(one, "quorum") for one in self.members), "the quorum pool to serve", 60
            )
        elif len(self.groups[mode][0]) > 1:
            self.wait_for_copies(self.members[0], self.groups[mode], pool_of(mode))

    def fill(self, mode, keys=KEYS):
        self.wait_until_serves(mode)
        if mode in MEMCACHED:
            loads.fill(types.SimpleNamespace(port=self.port(mode)), "memcached", keys, SMALL)
        else:
            setting.fill(self.address(mode), keys)

    def load(self, mode, workload, requests):
        return loads.run_load(workload, requests, self.memcached_load, self.port(mode))

    def with_all_copies(self, mode, measure):
        """Returns measure(), from a try in which no replica was dropped: such a try is cheaper."""

        def state():
            return (
                self.counting(self.members[0], pool_of(mode)),
                [shard["view"] for shard in self.shards(self.members[0], pool_of(mode))],
            )

        for _ in range(TRIES):
            self.wait_until_serves(mode)
            before = state()
            figures = measure()
            if state() == before:
                return figures
            print(f"{mode}: a shard changed during the measurement, which is repeated", flush=True)
        raise AssertionError(
            f"the shards of {mode} do not stay as they are under load:\n" + self.members[0].proxy.log()[-3000:]
        )
