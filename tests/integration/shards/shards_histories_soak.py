"""Soak test (`make soak`) of a pool with consistency = "all". QUORATE_SECONDS (600) is the duration.

The test has three proxies, many clients, and three shards with two or three servers each, by the
seed. Servers are killed, frozen, cut off and drained. Proxies are killed, frozen and cut off, also
together with a primary. A fault ends before the next one begins.

Every history must be linearizable, no acknowledged write may be lost, and the servers of a shard
must end up equal. 99 % of the operations between faults are acknowledged, and a drain causes no
error."""

import os
import random
import time

import harness
from harness import wait_until
from harness.histories import CERTAINLY_NOT
from harness.resp import Resp
from harness.shard_network import NetworkTest
from quorum.soak_faults import CLIENTS, Faults

SEED = int(os.environ.get("QUORATE_SEED", "1"))


class Soak(Faults, NetworkTest):
    def faults(self):
        return [
            self.server_dies,
            self.primary_restarts_at_once,
            self.server_freezes,
            self.server_is_cut_off,
            self.replica_is_cut_from_primary,
            self.primary_dies_behind_a_cut,
            self.server_is_drained,
            self.proxy_dies,
            self.proxy_freezes,
            self.proxy_is_cut_off,
            self.primary_and_proxy_are_cut_off,
            self.primary_and_leader_die,
            self.proxy_sleeps_through_a_failover,
        ]

    def any_primary(self):
        return self.primary_of(self.all[0], self.draw.choice(self.groups))

    def any_server(self):
        return self.draw.choice([self.any_primary(), self.draw.choice(self.servers)])

    def lasts(self):
        """Lets a fault last. Some faults end before the cluster acts, and some while it acts."""
        time.sleep(self.draw.uniform(0.2, 3))

    def bring_back(self, server):
        """Starts the server empty, or with the old file from which it was once filled."""
        if self.draw.random() < 0.5:
            self.restart_empty(server)
        else:
            server.start()

    def server_dies(self):
        server = self.any_server()
        server.kill()
        self.lasts()
        self.bring_back(server)

    def primary_restarts_at_once(self):
        server = self.any_primary()
        server.kill()
        self.bring_back(server)

    def server_freezes(self):
        server = self.any_server()
        server.freeze()
        self.lasts()
        server.thaw()

    def server_is_cut_off(self):
        self.cut_off(self.any_server())
        self.lasts()
        self.links.heal()

    def cut_a_primary_from_its_replicas(self):
        servers = self.draw.choice(self.groups)
        primary = self.primary_of(self.all[0], servers)
        self.links.isolate(primary.name, [one.name for one in servers if one is not primary])
        return primary

    def replica_is_cut_from_primary(self):
        self.cut_a_primary_from_its_replicas()
        self.lasts()
        self.links.heal()

    def primary_dies_behind_a_cut(self):
        """The primary has writes that no replica has. It dies before the replicas are dropped."""
        primary = self.cut_a_primary_from_its_replicas()
        time.sleep(self.draw.uniform(0.02, 0.1))
        primary.kill()
        wait_until(
            lambda: all(one["primary"] != primary.address for one in self.shards(self.all[0])),
            "a replica to be promoted",
        )
        self.links.heal()
        self.bring_back(primary)

    def server_is_drained(self):
        server, member = self.any_server(), self.draw.choice(self.all)
        errors = self.load.count("refused") + self.load.count("unknown")
        self.ok(member.cli("backend", "drain", server.address, "--yes"))
        wait_until(
            lambda: all(server.address not in self.counting(one) for one in self.all), "the server to leave its shard"
        )
        self.go_on(self.load, 0.5)
        self.assertEqual(self.load.count("refused") + self.load.count("unknown"), errors, "errors during a drain")
        self.ok(member.cli("backend", "ready", server.address, "--yes"))

    def primary_and_proxy_are_cut_off(self):
        self.cut_off(self.any_primary(), self.draw.choice(self.all))
        self.lasts()
        self.links.heal()

    def primary_and_leader_die(self):
        server, leader = self.any_primary(), self.leader(self.all)
        server.kill()
        time.sleep(self.draw.uniform(0, 0.8))
        leader.kill()
        self.lasts()
        leader.start()
        self.bring_back(server)

    def proxy_sleeps_through_a_failover(self):
        server, member = self.any_primary(), self.draw.choice(self.all)
        member.proxy.freeze()
        server.freeze()
        time.sleep(self.draw.uniform(2, 3))
        server.thaw()
        member.proxy.thaw()

    def wait_until_healed(self):
        self.wait_until_healthy()
        wait_until(lambda: all(self.serves(one) for one in self.all), "all to serve again", 30)
        self.go_on(self.load, 0.3)
        self.wait_until_healthy()  # the cluster may have noticed a short fault only now

    def are_equal(self, servers):
        digests = set()
        for server in servers:
            with Resp(server.direct) as client:
                digests.add(client.ask("DEBUG", "DIGEST"))
        return len(digests) == 1

    def test_everything_at_once(self):
        print(f"      QUORATE_SEED={SEED}")
        self.draw = random.Random(SEED)
        self.found_behind_links(
            3, 3 - SEED % 2, ("--enable-debug-command", "yes"), consistency="all", busy_timeout="1s"
        )
        self.all = self.members
        self.load = self.record(self.all, clients=CLIENTS, seed=SEED, refusals=(*CERTAINLY_NOT, b"ERR backend"))
        self.addCleanup(self.load.stop)
        windows = self.suffer(self.wait_until_healed)
        self.load.stop()
        self.load.read_every_key()
        print(self.load.judge(self))
        self.judge_availability(windows, unknown_each=4)  # one for each busy_timeout of a fault
        for servers in self.groups:
            wait_until(lambda: self.are_equal(servers), "the servers of a shard to be equal")


if __name__ == "__main__":
    harness.main()
