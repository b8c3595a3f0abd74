"""Pools with copies keep their guarantees under injected faults, and are healthy afterwards. The
failed server is alive all the time: it keeps its data, and its replicas still hear it."""

import glob
import os

import harness
from drill.drills import post_drill
from drill.fault_injection import FaultInjection
from harness import slow, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from harness.shard_faults import FaultsTest, info
from memcached.cache_client import Cache


def drill_of(test, members):
    return FaultInjection(test, *(member.proxy for member in members))


def is_connected(proxy, servers):
    """Returns True if the process has a TCP connection to one of the servers."""
    ports = {f"{server.port:04X}" for server in servers}
    with open("/proc/net/tcp") as table:
        sockets = {f"socket:[{row[9]}]" for row in map(str.split, table) if row[2][-4:] in ports}
    files = glob.glob(f"/proc/{proxy.pid}/fd/*")
    try:
        return any(os.readlink(file) in sockets for file in files)
    except FileNotFoundError:  # a descriptor was closed meanwhile, so the caller looks again
        return True


class Shards(FaultsTest):
    def whole(self, member, servers):
        """Returns (primary, replica) when the shard has both copies."""

        def is_whole():
            self.readmit(member, servers)
            return len(self.counting(member)) == 2

        wait_until(is_whole, "both servers to count", 60)
        primary = self.primary_of(member, servers)
        (replica,) = (one for one in servers if one is not primary)
        self.wait_until_replicates(member, replica, primary)
        return primary, replica

    @slow
    def test_no_write_of_all_is_lost_when_the_primary_is_dead_frozen_or_flaky(self):
        (servers,) = shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc", busy_timeout="1s")
        run_ids = [info(one)["run_id"] for one in servers]
        drill = drill_of(self, members)
        adders = [self.adder(member, member.name) for member in members[1:]]
        for kind in ("dead", "frozen"):
            old, new = self.whole(members[0], servers)
            with drill.fault(kind, old):
                self.wait_for_stage(members[0], new, "primary")
                for adder in adders:
                    adder.goes_on()
        primary, _ = self.whole(members[0], servers)
        with drill.fault("flaky", primary, failing=0.2):
            errors = len(adders[0].errors)
            wait_until(
                lambda: len(adders[0].errors) > errors + 5 or self.stage(members[0], primary) != "primary", "failures"
            )
        self.whole(members[0], servers)
        for adder in adders:
            self.assert_nothing_lost(members[0], adder)
        self.assertEqual([info(one)["run_id"] for one in servers], run_ids)

    def test_async_goes_on_without_its_replica_and_then_without_its_primary(self):
        (servers,) = shards = self.shard_servers()
        (member,) = members = self.found_with_shards(shards, "async")
        drill = drill_of(self, members)
        primary, replica = self.whole(member, servers)
        with drill.fault("dead", replica):
            self.wait_for_stage(member, replica, None)
            self.fill(member)
        primary, replica = self.whole(member, servers)
        self.assert_filled(replica)
        with drill.fault("dead", primary):
            self.wait_for_stage(member, replica, "primary")
            self.assertEqual(self.through(member, "INCR", "k1"), 2)
        self.whole(member, servers)
        self.assertEqual(self.through(member, "GET", "k1"), b"2")

    def test_the_primary_stays_if_only_some_clients_notice_its_death(self):
        (servers,) = shards = self.shard_servers()
        (member,) = members = self.found_with_shards(shards, busy_timeout="60s")
        primary, _ = self.whole(member, servers)
        adder = self.adder(member)
        with drill_of(self, members).fault("dead", primary, clients=0.999):
            wait_until(lambda: len(adder.errors) > 200, "errors without a wait for another primary")
            self.assertEqual(self.stage(member, primary), "primary")
        self.assert_nothing_lost(member, adder)

    @slow
    def test_a_dead_zone_takes_its_servers(self):
        ((east, west),) = shards = self.shard_servers()
        backends = [[{"address": east.address, "zone": "east"}, {"address": west.address, "zone": "west"}]]
        (member,) = members = self.found("a", {"consistency": "all", "backends": backends})
        primary, replica = self.whole(member, shards[0])
        adder = self.adder(member)
        with drill_of(self, members).fault("dead", zone="east" if primary is east else "west"):
            self.wait_for_stage(member, replica, "primary")
            adder.goes_on()
        self.whole(member, shards[0])
        self.assert_nothing_lost(member, adder)

    @slow
    def test_a_dead_leader_sends_no_commands_and_leaves_its_servers(self):
        (servers,) = shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc")
        self.whole(members[0], servers)
        leader = self.leader(members)
        others = [one for one in members if one is not leader]
        drill, adder = drill_of(self, others + [leader]), self.adder(others[0])
        self.assertTrue(is_connected(leader.proxy, servers))
        with drill.fault("dead", proxies=[leader.name]):
            self.leader(others)
            adder.goes_on()
            self.assertEqual(leader.get("/readyz")[0], 503)
            wait_until(lambda: not is_connected(leader.proxy, servers), "the leader to disconnect")
        self.whole(leader, servers)
        self.assert_nothing_lost(leader, adder)


@slow
class Quorum(QuorumTest):
    def test_histories_stay_linearizable_under_each_fault_of_a_replica(self):
        members, servers = self.quorum(busy_timeout="1s")
        drill = drill_of(self, members)
        record = self.record(members, clients=4, pause=0.01)
        for kind, more in (("slow", {"delay_ms": 50}), ("flaky", {"failing": 0.2}), ("frozen", {}), ("dead", {})):
            with drill.fault(kind, servers[0], **more):
                self.go_on(record, 0.5)
                if kind == "dead":
                    wait_until(lambda: members[0].state(servers[0].address) == "ejected", "ejection")
        members[0].change(**{"do": "backend ready", "name": servers[0].address})  # ends its backoff
        wait_until(lambda: members[0].state(servers[0].address) == "up", "the replica's return", 90)
        with drill.fault("dead", servers[1]):
            self.go_on(record, 0.5)
        self.settle(record)

    def test_flaky_replicas_fail_requests_but_not_for_a_share_of_the_clients(self):
        servers = [self.redis() for _ in range(3)]
        addresses = [one.address for one in servers]
        members = self.found(
            "a",
            {"backends": addresses, "consistency": "quorum", "replicas": 3, "request_timeout": "1s"},
            probe_failures=0,
        )
        wait_until(lambda: self.serves(members[0]), "the pool to serve")
        drill = drill_of(self, members)
        status, reply = post_drill(
            members[0],
            "fault",
            number=drill.drill.number,
            fault={"kind": "dead", "backends": addresses[:1], "clients": 0.5, "length_ms": 1000},
        )
        self.assertEqual(status, 409)
        self.assertIn("backend of the pool p", reply["text"])
        with drill.fault("flaky", *servers[:2], failing=1):
            with Resp(members[0].proxy.address()) as client:
                self.assertIsInstance(client.ask("SET", "k", 1), Error)
        wait_until(lambda: self.serves(members[0]), "the pool to serve again")


class Memcached(FaultsTest):
    @slow
    def test_a_memcached_that_was_dead_does_not_return_with_its_old_values(self):
        old, new = servers = [self.memcached(), self.memcached()]
        (member,) = members = self.found_with_shards([servers], "async", protocol="memcached")
        proxy, drill = Cache(self, member.proxy.address()), drill_of(self, members)
        wait_until(lambda: proxy.set(b"k", b"old") == [b"STORED"], "a write")
        with drill.fault("dead", old):
            self.wait_for_stage(member, new, "primary")
            wait_until(lambda: proxy.set(b"k", b"new") == [b"STORED"], "a write")
        self.wait_for_copies(member, [servers])
        with drill.fault("dead", new):
            self.wait_for_stage(member, old, "primary")
            wait_until(lambda: proxy.ask(b"get none") == [b"END"], "a read")
            self.assertIn(proxy.get([b"k"]), ({}, {b"k": b"new"}))


if __name__ == "__main__":
    harness.main()
