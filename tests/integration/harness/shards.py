"""Helpers for tests of pools with shards: a cluster whose pool "p" has primaries and replicas."""

import json
import tempfile

from harness import wait_until
from harness.cluster import ClusterTest


class ShardsTest(ClusterTest):
    def shard_server(self, *options, **how):
        """Returns a new Redis server. It has a `folder` of its own, because a replica writes a file
        when it is filled. Redis waits 5 s before it fills a replica, unless it is told otherwise."""
        folder = tempfile.mkdtemp(dir=self.folder)
        server = self.redis("--repl-diskless-sync-delay", "0", "--dir", folder, *options, **how)
        server.folder = folder
        return server

    def shard_servers(self, count=1, copies=2, options=(), **how):
        """Returns `count` lists of `copies` new Redis servers."""
        return [[self.shard_server(*options, **how) for _ in range(copies)] for _ in range(count)]

    def found_with_shards(self, shards, consistency="all", names="a", wait=True, **pool):
        """Returns the members of a new cluster with one member for each letter of `names`. `shards`
        is a list of lists of servers. With `wait`, all replicas are in sync on return."""
        backends = [[server.address for server in servers] for servers in shards]
        members = self.found(list(names), {"consistency": consistency, "backends": backends, **pool})
        for member in members if wait else ():
            self.wait_for_copies(member, shards)
        return members

    @staticmethod
    def shards(member, pool="p"):
        """Returns the shards as `member` knows them: dicts with name, view, primary (an address),
        and replicas (dicts with address and stage)."""
        pools = json.loads(member.get("/api/v1/status")[1])["pools"]
        return next((one.get("shards", []) for one in pools if one["name"] == pool), [])

    def counting(self, member, pool="p"):
        """Returns the addresses of the primaries, and of the replicas that are in sync."""
        found = set()
        for shard in self.shards(member, pool):
            found.add(shard["primary"])
            found.update(one["address"] for one in shard["replicas"] if one["stage"] == "in-sync")
        return found

    def wait_for_copies(self, member, shards, pool="p"):
        wanted = {server.address for servers in shards for server in servers}
        wait_until(lambda: self.counting(member, pool) >= wanted, "every replica to be in sync", 40)

    def readmit(self, member, servers):
        """Puts the ejected ones of `servers` back into service, as an operator can. By itself the
        cluster waits twice as long after each ejection of a server."""
        for server in servers:
            if member.state(server.address) == "ejected":
                member.change(**{"do": "backend ready", "name": server.address})

    def primary_of(self, member, servers, pool="p"):
        """Returns the one of a shard's `servers` that is the primary."""
        primaries = {shard["primary"] for shard in self.shards(member, pool)}
        return next(server for server in servers if server.address in primaries)
