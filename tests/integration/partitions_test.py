"""Packets are dropped between one pair of processes. The proxies that can serve do so, the others are
unready, and none says "All is well". Each case prints its pauses."""

import harness
from partitions import WELL, PartitionsTest, headline, is_ready, serves
from resp import Resp


class CutTest(PartitionsTest):
    def check_signals(self, ready, unready=()):
        seconds = self.wait_for(lambda: all(map(is_ready, ready)) and not any(map(is_ready, unready)),
                                f"only {[one.name for one in ready]} to be ready")
        seconds += self.wait_for(lambda: all(headline(one) != WELL for one in self.members),
                                 f'no proxy to say "{WELL}"')
        print(f"      the signals were true {seconds:.2f} s later")

    def heal(self):
        self.firewall.heal()
        self.wait_until_well()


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

    def test_a_replica_that_the_leader_cannot_reach_stays_and_an_empty_primary_does_not_lead(self):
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

    def test_the_proxies_stay_ready_if_none_reaches_the_servers(self):
        self.start_all()
        self.cut(*[(member, server) for member in self.members for server in self.servers])
        self.keeps(lambda: any(map(is_ready, self.members)), "a proxy is ready")
        self.check_signals(self.members)
        self.heal()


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
