"""Tests `quorate drill` as an operator types it, against three proxies with quorum pools."""

import harness
from drill.drill_commands import LENIENT, DrillCommandTest, admins
from harness import HOST, free_port, slow, wait_until
from harness.shards import ShardsTest


class InACluster(DrillCommandTest, ShardsTest):
    def three_zones(self):
        """Founds a cluster with a proxy and a server of the quorum pool in each of three zones."""
        self.servers = [self.redis() for _ in range(3)]
        pool = {
            "consistency": "quorum",
            "backends": [{"address": one.address, "zone": f"zone-{name}"} for name, one in zip("abc", self.servers)],
        }
        listen = {name: f"{HOST}:{free_port()}" for name in "abc"}
        bootstrap = [f"{name}={address}" for name, address in listen.items()]
        self.members = [
            self.member(name, pool, listen=listen[name], bootstrap=bootstrap, zone=f"zone-{name}").start()
            for name in "abc"
        ]
        for member in self.members:
            member.proxy.wait_until_ready()
        self.wait_until_ready_for_drills(self.members)
        self.admin = admins(*self.members)

    @slow
    def test_three_zones_lose_no_write_in_a_game_day_and_what_they_would_not_survive_is_refused(self):
        self.three_zones()
        self.drill_a_zone_the_leader_and_a_cut()
        self.wait_until_ready_for_drills(self.members)
        self.try_to_go_too_far()

    def try_to_go_too_far(self):
        first, second, _ = (one.address for one in self.servers)
        self.assertIn("every key keeps 2 of 3 copies", self.drill("backend", first, "--dry-run", *self.admin).stdout)
        for words, reason in (
            (["backend", first, second], "fewer than 2 of 3 copies"),
            (["backend", first, "--clients", "5%"], "no meaning"),
            (["proxy", "a", "b"], "a majority is 2"),
            (["zone", "zone-aa"], 'did you mean "zone-a"'),
            (["cut", "a,b", "d"], 'there is no proxy "d"'),
        ):
            self.assertIn(reason, self.drill(*words, "--yes", *self.admin, code=1).stderr)
        self.assertNotIn("proxy a", self.drill("zone", "zone-a", "--slow", "9ms", "--dry-run", *self.admin).stdout)
        self.assertIn("a second --admin", self.drill("proxy", "a", "--dry-run", *self.admin[:2]).stdout)

        self.servers[1].kill()
        wait_until(lambda: all(one.state(second) != "up" for one in self.members), "the death to be seen")
        self.assertIn(
            f"not in use already: {second}", self.drill("backend", first, "--yes", *self.admin, code=1).stderr
        )
        for member in self.members[1:]:
            member.kill()
        wait_until(lambda: not self.members[0].member_status()["has_leader"], "the majority to be lost")
        self.drill("backend", second, "--yes", *self.admin, code=5)

    def drill_a_zone_the_leader_and_a_cut(self):
        self.write(
            "day.toml",
            """
[[step]]
zone = "zone-a"
for = "1500ms"
[[step]]
leader = true
frozen = true
for = "1500ms"
[[step]]
pause = "100ms"
[[step]]
cut = [["a"], ["b", "c"]]
for = "1500ms"
""",
        )
        report = self.report("run", "day.toml", "--rate", "50", *LENIENT, *self.admin)
        zone, leader, cut = report["windows"]
        self.assertEqual((zone["backends"], zone["proxies"]), ([self.servers[0].address], ["a"]))
        self.assertRegex(leader["what"], "leader proxy [abc] frozen")
        self.assertEqual(cut["what"], "a cut off from b,c")
        found = report["pools"][0]["canaries"]
        self.assertEqual((found["lost"], found["unchecked"], found["linearizable"]), (0, 0, True))
        self.assertIn("day.toml", self.drill("list", *self.admin[4:]).stdout)

    def test_a_drill_goes_on_at_another_proxy_when_its_own_dies(self):
        shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc")
        self.wait_until_ready_for_drills(members)
        primary = self.primary_of(members[0], shards[0])
        drill = self.begin("backend", primary.address, "--for", "1h", *LENIENT, *admins(*members))
        members[0].kill()
        wait_until(lambda: self.primary_of(members[1], shards[0]) is not primary, "the failover")
        self.drill("stop", *admins(members[2]))
        drill.wait_for("fault ended")
        members[0].start()
        code, report = drill.result()
        self.assertEqual((code, report["verdict"]), (1, "aborted"), drill.child.log())
        self.assertEqual(report["pools"][0]["canaries"]["lost"], 0)
        self.assertIn("aborted", self.drill("list", *admins(members[1])).stdout)


if __name__ == "__main__":
    harness.main()
