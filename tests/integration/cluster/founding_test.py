"""Members lose their data_dir, and start again with the same file. None votes under an old id, and no second
cluster is founded."""

import harness
from harness import QUORATE, run, slow, wait_until
from harness.shard_faults import VIEW, FaultsTest, ask


class Founding(FaultsTest):
    def three(self):
        self.server = self.redis()
        members = self.found("abc", {"backends": [self.server.address]})
        wait_until(lambda: all(set(one.members()) == set("abc") for one in members), "all names")
        return members

    def wipe(self, *members):
        for one in members:
            one.kill()
        for one in members:
            one.lose_disk()

    def wait_without_id(self, member, why):
        wait_until(lambda: why in member.member_status().get("problem", ""), f"{member.name} to say: {why}")
        self.assertEqual(member.member_status()["role"], "joining")

    def wait_for_new_ids(self, keeper, names, least):
        def have_new_ids():
            rows = keeper.members()
            return all(
                name in rows and rows[name]["id"] >= least and rows[name]["state"] in ("voter", "leader")
                for name in names
            )

        wait_until(have_new_ids, f"{names} to vote under new ids")

    @slow
    def test_each_member_in_turn_loses_its_disk_and_gets_a_new_id(self):
        members = self.three()
        self.ok(members[0].cli("backend", "eject", self.server.address, "--force", "--yes"))
        for number, lost in enumerate(members):
            self.wipe(lost)
            self.wait_for_new_ids(lost.start(), lost.name, 4 + number)
        self.wait_for_voters(members, "abc")
        self.assertEqual(members[2].state(self.server.address), "ejected")

    @slow
    def test_two_without_disks_found_nothing_while_the_third_is_away_or_alone(self):
        keeper, *lost = members = self.three()
        self.ok(keeper.cli("backend", "eject", self.server.address, "--force", "--yes"))
        keeper.kill()
        self.wipe(*lost)
        for one in lost:
            self.wait_without_id(one.start(), f"a at {keeper.peer}: cannot connect")
        keeper.start()
        for one in lost:
            self.wait_without_id(one, "has no data, and cannot join yet")
        wait_until(lambda: "quorate member recover" in lost[0].cli("status").stdout, "the hint")
        keeper.end()
        self.ok(run(QUORATE, "member", "recover", "--force", "--config", keeper.config))
        self.wait_for_new_ids(keeper.start(), "bc", 4)
        wait_until(lambda: all(one.state(self.server.address) == "ejected" for one in members), "the old map")

    @slow
    def test_all_without_disks_found_a_new_cluster_over_servers_without_marks(self):
        members = self.three()
        self.wipe(*members)
        for one in members:
            one.start()
        self.wait_for_voters(members, "abc")

    @slow
    def test_all_without_disks_wait_at_marked_servers_until_one_of_them_adopts(self):
        ((primary, _),) = shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc")
        self.through(members[0], "SET", "k", "v")
        self.wipe(*members)
        mark = ask(primary, "GET", VIEW)
        for one in members:
            one.start()
        for one in members:
            self.wait_without_id(one, "the servers belong to another cluster")
        wait_until(lambda: "quorate pool adopt" in members[1].cli("status").stdout, "the hint")
        self.ok(members[1].cli("pool", "adopt", "--dry-run"))
        self.assertEqual((members[1].member_status()["role"], ask(primary, "GET", VIEW)), ("joining", mark))
        self.assertIn("adopt the servers", self.ok(members[1].cli("pool", "adopt", "--yes")))
        self.assertEqual(self.through(members[2], "GET", "k"), b"v")

    @slow
    def test_the_only_founder_joins_the_cluster_that_has_grown(self):
        (founder,) = self.found_with_shards(self.shard_servers())
        b, _ = (
            self.join(name, [founder], {**founder.pools["p"], "listen": f"{harness.HOST}:{harness.free_port()}"})
            for name in "bc"
        )
        self.wait_for_voters([founder], "abc")
        self.wipe(founder)
        founder.start()
        self.wait_for_new_ids(b, "a", 4)


if __name__ == "__main__":
    harness.main()
