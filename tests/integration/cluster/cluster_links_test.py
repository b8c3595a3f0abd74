"""Links between members fail: in both directions, in one direction, or between some members only.
The leader must be a member that reaches a majority, and no acknowledged change is lost."""

import random

import harness
from cluster.cluster_load import Load
from harness import TIME_FACTOR, effort, slow, wait_until
from harness.cluster import ClusterTest
from harness.links import Links


class Cuts(ClusterTest):
    # The tests compare terms, so a busy machine must not cause an election.
    TIMES = {"election_timeout": f"{int(1000 * TIME_FACTOR)}ms", "heartbeat_interval": f"{int(100 * TIME_FACTOR)}ms"}

    def setUp(self):
        super().setUp()
        self.links = Links()
        self.addCleanup(self.links.close)

    def found_on_links(self, names):
        return self.found(names, {"backends": [self.redis().address]}, links=self.links)

    def other_leader(self, old, rest):
        return wait_until(
            lambda: next((one for one in rest if one.member_status()["is_leader"]), None),
            f"another one than {old.name} to lead",
        )

    def check(self, members, load):
        leader = self.leader(members)
        print(f"      {load.acknowledged} changes acknowledged, {load.unknown} unknown")
        load.check(self, leader.members())
        applied = leader.member_status()["applied"]
        for one in members:
            wait_until(lambda: one.member_status()["applied"] >= applied, "it to have applied it all")

    def lose_leader(self, cut):
        """Checks that after `cut(leader, rest)` the leader steps down and another member leads."""
        members = self.found_on_links("abc")
        leader = self.leader(members)
        rest = [one for one in members if one is not leader]
        load = Load(members)
        try:
            wait_until(load.goes_on(), "changes to be made")
            cut(leader.name, [one.name for one in rest])
            second = self.other_leader(leader, rest)
            wait_until(lambda: not leader.member_status()["is_leader"], "it to notice that it is alone")
            load.members = rest
            wait_until(load.goes_on(), "changes to go on")
            term = second.member_status()["term"]
            self.links.heal()
            # Pre-vote keeps the reconnected member from deposing the new leader.
            wait_until(lambda: leader.member_status()["leader"] == second.name, "it to follow")
            self.assertEqual(second.member_status()["term"], term)
            load.members = members
            wait_until(load.goes_on(), "changes to go on")
        finally:
            self.links.heal()
            load.end()
        self.check(members, load)

    @slow
    def test_a_leader_that_is_cut_off_steps_down_and_follows_the_next_one(self):
        self.lose_leader(self.links.isolate)

    @slow
    def test_a_leader_that_hears_nobody_steps_down(self):
        def deafen(leader, rest):
            for one in rest:
                self.links.cut(one, leader)

        self.lose_leader(deafen)

    def test_a_leader_that_nobody_hears_is_replaced(self):
        def mute(leader, rest):
            for one in rest:
                self.links.cut(leader, one)

        self.lose_leader(mute)

    @slow
    def test_one_cut_link_causes_one_election_which_the_member_that_reaches_all_wins(self):
        members = self.found_on_links("abc")
        leader = self.leader(members)
        one, other = [member for member in members if member is not leader]
        term = leader.member_status()["term"]
        load = Load([leader, other])
        try:
            # Member `one` loses the leader, but gets no vote: the only voter that it reaches still has
            # a leader. So the only election is that of the leader's own transfer.
            self.links.cut_both(leader.name, one.name)
            wait_until(lambda: one.member_status()["leader"] == other.name, "it to follow the new leader")
            self.assertTrue(leader.proxy.events("leadership transfer"))
            wait_until(load.goes_on(40), "changes to go on")
            self.links.heal()
            wait_until(load.goes_on(), "changes to go on")
            self.assertEqual([member.member_status()["term"] for member in members], [term + 1] * 3)
        finally:
            self.links.heal()
            load.end()
        self.check(members, load)

    @slow
    def test_two_of_five_that_are_cut_off_decide_nothing(self):
        members = self.found_on_links("abcde")
        leader = self.leader(members)
        few = [leader, next(one for one in members if one is not leader)]
        many = [one for one in members if one not in few]
        load = Load(members)
        try:
            for one in few:
                self.links.isolate(one.name, [other.name for other in many])
            self.other_leader(leader, many)
            wait_until(
                lambda: not any(one.member_status()["has_leader"] for one in few),
                "the two to know that they are too few",
            )
            load.members = many
            wait_until(load.goes_on(), "changes to go on")
            status, _ = few[1].change(timeout=10, **{"do": "member add", "name": "nobody", "address": "127.0.0.1:1"})
            self.assertIn(status, (503, 504))
        finally:
            self.links.heal()
            load.end()
        self.check(members, load)

    @slow
    def test_nothing_is_lost_while_links_come_and_go(self):
        chance = random.Random(3)
        members = self.found_on_links("abc")
        self.leader(members)
        names = [one.name for one in members]
        load = Load(members, clients=3)
        try:
            for _ in range(effort(12)):
                for source in names:
                    for target in names:
                        if source != target and chance.random() < 0.4:
                            self.links.cut(source, target)
                # Some faults are shorter than an election, and some are longer.
                load.stopping.wait(chance.uniform(0.1, 1.0) * TIME_FACTOR)
                self.links.heal()
                wait_until(load.goes_on(3), "changes to go on")
        finally:
            self.links.heal()
            load.end()
        self.check(members, load)


if __name__ == "__main__":
    harness.main()
