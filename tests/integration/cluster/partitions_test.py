"""Packets are dropped between one pair of processes. The proxies that can serve do so, the others are
unready, and none says "All is well". Each case prints its pauses."""

import re

import harness
from clients.counting_clients import SENTINEL, listed, named
from cluster.partitions import WELL, PartitionsTest, headline, is_ready, serves
from harness import HOST, slow, wait_until
from harness.firewall import LARGE_PACKETS, from_ports
from harness.resp import Resp


class CutTest(PartitionsTest):
    def check_signals(self, ready, unready=()):
        seconds = self.wait_for(
            lambda: all(map(is_ready, ready)) and not any(map(is_ready, unready)),
            f"only {[one.name for one in ready]} to be ready",
        )
        seconds += self.wait_for(
            lambda: all(headline(one) != WELL for one in self.members), f'no proxy to say "{WELL}"'
        )
        print(f"      the signals were true {seconds:.2f} s later")

    def heal(self):
        self.firewall.heal()
        self.wait_until_well()


@slow
class All(CutTest):
    def test_the_others_serve_if_the_leader_cannot_reach_the_primary_and_the_replica_dies(self):
        primary, replica = self.start_all()
        a, b, c = self.members
        self.cut((a, primary))
        self.assertFalse(serves(a))
        replica.kill()
        self.wait_until_served([b, c], "the death of the replica")
        self.check_signals([b, c], [a])
        replica.start()
        self.heal()

    def test_a_replica_that_the_leader_cannot_reach_stays_and_an_empty_primary_is_replaced(self):
        primary, replica = self.start_all()
        a, b, c = self.members
        self.cut((a, replica))
        self.keeps(lambda: replica.address in self.counting(b), "the replica is in sync", 4)
        self.check_signals([b, c])
        keys = [f"k{number}" for number in range(200)]
        with Resp(b.proxy.address()) as client:
            self.assertEqual(client.ask_all([("SET", key, key) for key in keys]), [b"OK"] * len(keys))
        self.restart_empty(primary)
        self.wait_until_served([b, c], "the empty restart of the primary")
        for member in (b, c):
            with Resp(member.proxy.address()) as client:
                self.assertEqual(client.ask("MGET", *keys), [key.encode() for key in keys])
        self.heal()

    def test_sentinel_clients_are_sent_away_from_a_proxy_that_cannot_reach_the_primary(self):
        primary, _ = self.start_all(**SENTINEL)
        first = named(self.members)
        with Resp(first.proxy.address()) as client:
            self.assertEqual(client.ask("ROLE")[0], b"master")
            self.cut((first, primary))
            successor = named([one for one in self.members if one is not first])
            self.assertTrue(client.at_end())
        self.assertEqual(listed(first)[0], successor.proxy.address())

    def test_a_link_that_drops_only_large_packets_is_broken(self):
        primary, replica = self.start_all()
        a, b, c = self.members
        self.cut((a, primary), only=LARGE_PACKETS)
        self.check_signals([b, c], [a])
        replica.kill()
        self.wait_until_served([b, c], "the death of the replica")

    def test_the_leader_is_a_voter_that_reaches_the_shard_that_needs_it(self):
        self.servers = [self.server(f"s{number}") for number in range(6)]
        shards = [self.servers[first : first + 2] for first in (0, 2, 4)]
        self.members = self.found_with_shards(shards, names="abc")
        self.settle()
        self.cut(*zip(self.members, (self.primary_of(self.members[0], servers) for servers in shards)))
        leader = self.leader(self.members)
        servers = shards[self.members.index(leader)]
        replica = next(one for one in servers if one is not self.primary_of(leader, servers))
        replica.kill()
        self.wait_for(lambda: replica.address not in self.counting(leader), "the replica to be dropped")

    def cut_leader_from_replica_while_no_voter_is_better(self):
        """Returns the primary and the replica of the shard."""
        self.servers = [self.server(f"s{number}") for number in range(4)]
        shards = [self.servers[:2], self.servers[2:]]
        a, b, c = self.members = self.found_with_shards(shards, names="abc")
        self.settle()
        for servers in shards:
            servers.sort(key=lambda one, primary=self.primary_of(a, servers): one is not primary)
        primary, replica = shards[0]
        self.cut((a, replica), (b, shards[1][1]), (c, shards[1][0]))
        self.keeps(lambda: replica.address in self.counting(b), "the replica is in sync", 4)
        return primary, replica

    def test_a_replica_stays_and_takes_over_although_each_voter_misses_a_server(self):
        primary, replica = self.cut_leader_from_replica_while_no_voter_is_better()
        self.restart_empty(primary)
        self.wait_for(lambda: self.primary_of(self.members[1], [primary, replica]) is replica, "the failover")

    def test_a_replica_that_the_leader_misses_is_dropped_when_it_loses_its_primary(self):
        primary, replica = self.cut_leader_from_replica_while_no_voter_is_better()
        with Resp(self.server("backup").address) as backup:  # its acks must not count for the replica
            backup.ask("REPLICAOF", HOST, primary.port)
            wait_until(lambda: b"master_link_status:up" in backup.ask("INFO", "replication"), "the backup's link")
        self.keeps(lambda: replica.address in self.counting(self.members[1]), "the replica is in sync", 2)
        self.cut((primary, replica))
        self.wait_for(lambda: replica.address not in self.counting(self.members[1]), "the replica to be dropped")

    def test_the_replica_is_dropped_if_no_voter_reaches_both_servers(self):
        primary, replica = self.start_all(names="abcde")
        a, b, c, d, e = self.members
        e.kill()
        self.cut((a, replica), (b, replica), (c, primary), (d, primary))
        self.wait_until_served([a, b], "the cuts")

    def test_an_observer_without_voters_stays_unready_although_one_of_them_is_dead(self):
        primary, _ = self.start_all()
        a, b, c = self.members
        observer = self.start_observer()
        c.kill()
        self.cut((observer, a), (observer, b), (observer, primary))
        self.wait_for(lambda: not is_ready(observer), "the observer to be unready")
        self.keeps(lambda: not is_ready(observer), "the observer is unready", 5)

    def test_a_proxy_without_peers_is_unready_once_its_map_is_old(self):
        primary, replica = self.start_all()
        a, b, c = self.members
        self.cut((c, a), (c, b))
        self.keeps(lambda: serves(c, 5) and is_ready(c), "c serves and is ready", 1)
        self.cut((primary, replica))
        self.wait_for(lambda: replica.address not in self.counting(a), "the replica to be dropped")
        self.wait_for(lambda: not serves(c) and "cannot confirm writes" in c.get("/readyz?verbose")[1], "c to notice")
        self.check_signals([a, b], [c])
        self.assertIn("has no majority", headline(c))
        self.heal()

    def test_a_proxy_without_peers_gets_ready_again_without_traffic_although_a_connection_hangs(self):
        primary, replica = self.start_all(busy_timeout="1s")
        a, b, c = self.members
        for member in (a, b):
            member.proxy.freeze()
            self.addCleanup(member.proxy.thaw)
        self.members = [c]
        self.wait_for(lambda: "has no majority" in headline(c), "the loss of the majority")
        self.cut((primary, replica))
        self.wait_for(lambda: not serves(c, 5) and not is_ready(c), "c to be unready")
        with Resp(replica.address) as client:
            ports = wait_until(
                lambda: re.findall(rb" addr=\S+:(\d+)", client.ask("CLIENT", "LIST", "TYPE", "pubsub")),
                "the connections that bring the acks",
            )
        self.firewall.dropped.clear()
        self.cut((c, replica), only=from_ports(map(int, ports)))
        self.wait_for(lambda: is_ready(c), "c to be ready", 60)

    def test_no_hint_gives_up_a_primary_that_one_voter_reaches(self):
        primary, replica = self.start_all()
        a, b, c = self.members
        replica.kill()
        self.wait_for(lambda: replica.address not in self.counting(a), "the replica to be dropped")
        self.cut((a, primary), (b, primary))
        self.check_signals([c], [a, b])
        for member in self.members:
            self.wait_for(lambda: "check the network" in member.cli("status").stdout, "the hint")
            self.assertNotIn("--force", member.cli("status").stdout)

    def test_the_proxies_stay_ready_if_none_reaches_the_servers(self):
        self.start_all()
        self.cut(*[(member, server) for member in self.members for server in self.servers])
        self.keeps(lambda: any(map(is_ready, self.members)), "a proxy is ready")
        self.check_signals(self.members)
        self.heal()


@slow
class Quorum(CutTest):
    def test_a_proxy_that_cannot_reach_the_servers_gives_up_all_its_slots(self):
        self.start_quorum()
        a, b, c = self.members
        self.cut(*[(b, server) for server in self.servers])
        self.wait_until_served([a, c], "the cut")
        self.keeps(lambda: serves(a, 5) and serves(c, 5), "a and c serve", 1)
        self.check_signals([a, c])
        self.wait_for(lambda: not is_ready(b) or serves(b), "b to be unready, or to serve through the others")
        self.heal()

    def test_an_observer_that_cannot_reach_an_owner_is_unready_and_the_voters_say_so(self):
        self.start_quorum()
        a, b, c = self.members
        observer = self.start_observer()
        self.cut((observer, b))
        self.check_signals([a, b, c], [observer])
        self.assertTrue(all(serves(one, 5) for one in (a, b, c)))
        self.heal()

    def test_connections_that_hang_are_replaced_without_waiting_for_their_timeout(self):
        self.start_quorum(busy_timeout="1h")
        self.cut(*[(self.members[1], server) for server in self.servers], only=self.firewall.open_connections())
        self.wait_until_served(self.members, "the cut")

    def test_a_voter_that_starts_without_a_link_to_the_leader_serves(self):
        self.start_quorum()
        a, b, _ = self.members
        b.kill()
        self.cut((a, b))
        b.start()
        self.wait_until_served(self.members, "the start")

    def test_the_proxies_stay_ready_if_the_pool_has_lost_its_majority(self):
        self.start_quorum()
        for server in self.servers[:2]:
            server.kill()
        self.wait_for(
            lambda: all("cannot be written" in one.get("/readyz?verbose")[1] for one in self.members), "the loss"
        )
        self.check_signals(self.members)

    def test_one_of_two_voters_without_a_link_stays_ready_if_the_third_dies(self):
        self.start_quorum()
        a, b, c = self.members
        self.cut((a, b))
        self.wait_until_served(self.members, "the cut")
        c.kill()
        self.wait_for(lambda: all("has no majority" in headline(one) for one in (a, b)), "the loss of the majority")
        self.keeps(lambda: is_ready(a) or is_ready(b), "a proxy is ready")

    def test_a_voter_stays_ready_if_two_lose_their_link_after_the_third_has_died(self):
        self.start_quorum()
        a, b, c = self.members
        c.kill()
        self.wait_until_served([a, b], "the death")
        self.wait_for(lambda: "member c is down" in headline(b), "the slots to move")
        self.cut((a, b))
        self.wait_for(lambda: all("has no majority" in headline(one) for one in (a, b)), "the loss of the majority")
        self.keeps(lambda: is_ready(a) or is_ready(b), "a proxy is ready")

    def cut_two_proxies(self, both_ways):
        self.start_quorum()
        a, b, _ = self.members
        self.cut((a, b), both_ways=both_ways)
        self.wait_until_served(self.members, "the cut")
        self.keeps(lambda: all(serves(one, 5) for one in self.members), "all proxies serve", 1)
        self.check_signals(self.members)
        self.heal()

    def test_all_keys_are_served_if_two_proxies_cannot_reach_each_other(self):
        self.cut_two_proxies(both_ways=True)

    def test_all_keys_are_served_if_packets_between_two_proxies_are_lost_in_one_direction(self):
        self.cut_two_proxies(both_ways=False)


if __name__ == "__main__":
    harness.main()
