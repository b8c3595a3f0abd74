"""Helpers for tests in which a failover loses writes."""

import os

import harness
from harness import wait_until
from harness.links import Links
from harness.resp import Resp
from harness.shard_faults import FaultsTest, info


def pool_of(member):
    return next(pool for pool in member.proxy.status()["pools"] if pool["name"] == "p")


def members_of(server, key="added", database=0):
    with Resp(server.address) as client:
        return {int(one) for one in client.ask_all([("SELECT", database), ("SMEMBERS", key)])[1]}


class LossesTest(FaultsTest):
    def failover(self, member, *stages):
        """Returns the newest failover, once it has one of these stages."""

        def newest():
            last = pool_of(member)["failovers"]["newest"][-1:]
            return next((one for one in last if one["stage"] in stages and one["time"]), None)

        return wait_until(newest, f"a failover that is {' or '.join(stages)}", 40)

    def found_pair(self, options=(), program="redis-server", **pool):
        """Sets `members`, and `primary` and `replica` of their one shard."""
        self.peers, self.streams = Links(), Links()
        self.addCleanup(self.peers.close)
        self.addCleanup(self.streams.close)
        (servers,) = self.shard_servers(options=options, program=program)
        self.primary, self.replica = servers
        backends = [
            [
                {"address": one.address, "replicate_from": self.streams.front(one.address, one.address, {})}
                for one in servers
            ]
        ]
        self.members = self.found(
            "abc", {"consistency": "async", "backends": backends, "busy_timeout": "1s", **pool}, self.peers
        )

    def stop_shipping(self):
        """Returns a client of a proxy. The replica is in sync, but gets no more writes."""

        def is_ready():
            self.peers.heal()
            for member in self.members:
                self.wait_for_copies(member, [[self.primary, self.replica]])
            for name in "abc":
                self.peers.isolate(name, set("abc") - {name})
            wait_until(lambda: not any(one.member_status()["is_leader"] for one in self.members), "no leader")
            return all(self.stage(one, self.replica) == "in-sync" for one in self.members)

        wait_until(is_ready, "a replica that is in sync in a cluster without a leader", 60)
        self.wait_until_shipped()
        self.streams.cut_both("", self.primary.address)
        client = Resp(self.members[0].proxy.address())
        self.addCleanup(client.close)
        return client

    def wait_until_shipped(self):
        written = int(info(self.primary)["master_repl_offset"])
        wait_until(lambda: int(info(self.replica)["slave_repl_offset"]) >= written, "the stream")

    def add(self, client, numbers):
        self.assertEqual(client.ask_all([("SADD", "added", one) for one in numbers]), [1] * len(numbers))

    def wait_for_lag(self, least):
        """Returns the replica's entry of the last member, once each member has seen this lag for more
        than half a second. An estimate assumes that the writes of the last half second have gone on."""

        def replica(member, after_ms):
            (one,) = self.shards(member)[0]["replicas"]
            return one if one.get("lag_bytes", 0) >= least and one["lag_ms"] > after_ms else None

        first = [wait_until(lambda: replica(member, -1), "the lag") for member in self.members]
        return [
            wait_until(lambda: replica(member, seen["lag_ms"] + 500), "a later poll")
            for member, seen in zip(self.members, first)
        ][-1]

    def fail_over(self, fault):
        fault()
        self.peers.heal()
        loss = self.failover(self.members[0], "unread")
        self.streams.heal()
        return loss

    def file_of(self, loss):
        keeper = next(one for one in self.members if one.name == loss["member"])
        return os.path.join(keeper.data_dir, loss["file"])

    def replay(self, loss, port):
        with open(self.file_of(loss), newline="") as file:
            done = harness.run("redis-cli", "-h", harness.HOST, "-p", str(port), "--pipe", stdin=file.read())
        self.assertIn("errors: 0,", done.stdout)
