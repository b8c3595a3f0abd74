"""`quorate member recover` with an old map: the shards go on, no loss is silent, servers that return
keep their keys, and the members that were left out keep away from the servers."""

import harness
from harness import QUORATE, run, slow, wait_until
from harness.shard_faults import VIEW, FaultsTest, ask, info, setting, view_at

PROTECTED = "quorate member recover"
CLAIM = "cluster-announce-ip"


def generation_at(server):
    """Returns the generation in the server's mark."""
    return int(ask(server, "GET", VIEW).split()[2]) >> 32


class RecoverTest(FaultsTest):
    def recover(self, member):
        self.ok(run(QUORATE, "member", "recover", "--force", "--config", member.config))
        return member.start()

    @staticmethod
    def losses(member):
        (pool,) = member.proxy.status()["pools"]
        return pool.get("failovers", {}).get("newest", [])

    def lose_two_hosts(self, consistency):
        """Each of three hosts has a member and a server. Host c is cut off, the others take the key
        "late" and die, and c is recovered. Returns (members, servers)."""
        (servers,) = shards = self.shard_servers(copies=3)
        a, b, c = members = self.found_with_shards(shards, consistency, names="abc")
        self.fill(a)
        self.wait_for_copies(c, shards)
        wait_until(lambda: ask(servers[2], "GET", "k99"), "the keys to be replicated")
        c.kill()
        ask(servers[2], "CLIENT", "KILL", "TYPE", "master")
        servers[2].freeze()
        self.leader(members)
        self.wait_for_stage(a, servers[2], None)
        self.through(a, "SET", "late", "1")
        wait_until(lambda: ask(servers[1], "GET", "late"), "the late key to be replicated")
        for one in (a, b):
            one.kill()
        for server in servers[:2]:
            ask(server, "SAVE")
            server.kill()
        servers[2].thaw()
        self.recover(c)
        self.assertEqual(self.through(c, "GET", "k7"), b"7")
        if consistency == "all":
            # One copy is fewer than a shard of three servers demands.
            self.ok(c.cli("pool", "set", "--min-copies", "1", "--yes"))
        self.through(c, "SET", "new", "1")
        return members, servers

    def assert_steps_aside(self, member, words):
        wait_until(lambda: words in member.cli("status").stdout, f"{member.name} to say {words!r}")
        self.assertIn("empty its data_dir", member.cli("status").stdout)
        wait_until(lambda: member.get("/readyz")[0] == 503, f"{member.name} to be unready")

    def assert_goes_on(self, member, servers):
        """The recovered cluster serves its own keys, and the other servers keep theirs."""
        for server in servers[:2]:
            self.wait_for_refusal(member, server, PROTECTED)
            self.assertEqual(ask(server, "MGET", "late", "new"), [b"1", None])
        self.through(member, "SET", "newer", "1")
        self.assertEqual(self.through(member, "MGET", "late", "new"), [None, b"1"])


class OldMap(RecoverTest):
    def check_lost_hosts(self, consistency):
        (a, b, c), servers = self.lose_two_hosts(consistency)
        (loss,) = self.losses(c)
        self.assertEqual(loss["cause"], "member recover")
        self.assertNotIn("no acknowledged write", c.cli("status").stdout)
        for one in (*servers[:2], a, b):
            one.start()
        for one in (a, b):
            self.assert_steps_aside(one, "has gone on without the member")
        self.assert_goes_on(c, servers)

        # The hints lead to three voters and three copies.
        for server in servers[:2]:
            self.assertIn("FLUSHALL", self.refusal(c, server))
            ask(server, "FLUSHALL")
        for one in (a, b):
            one.kill()
            one.lose_disk()
            one.start()
        self.wait_for_copies(c, [servers])
        self.wait_for_voters([c], "abc")

    def test_two_hosts_return_with_writes_that_the_recovered_member_has_missed(self):
        self.check_lost_hosts("all")

    @slow
    def test_the_same_under_async(self):
        self.check_lost_hosts("async")

    @slow
    def test_the_marks_alone_keep_the_older_generation_out_after_the_servers_have_restarted(self):
        (a, b, c), servers = self.lose_two_hosts("all")
        for server in servers[:2]:
            server.start()
        self.assert_goes_on(c, servers)
        wait_until(lambda: all(generation_at(one) > 1 for one in servers), "the marks of the new generation")
        c.kill()
        for server in servers:
            ask(server, "SAVE")
            server.kill()
        # The older generation finds only servers that the newer one has protected.
        for server in servers[:2]:
            self.assertEqual(setting(server.start(), CLAIM), "")
        marks = [ask(server, "GET", VIEW) for server in servers[:2]]
        for one in (a, b):
            one.start()
        for one in (a, b):
            self.assert_steps_aside(one, "a newer map")
        self.assertEqual([ask(server, "GET", VIEW) for server in servers[:2]], marks)
        self.assertEqual([info(server)["role"] for server in servers[:2]], ["master", "master"])

        # If the newer generation is lost, too, the hint is another recovery.
        for one in (a, b):
            one.kill()
        servers[2].start()
        self.assertEqual(self.through(self.recover(a), "GET", "new"), b"1")

    def test_the_plan_warns_of_each_member_that_still_runs(self):
        a, b, c = self.found("abc", {"backends": [self.redis().address]})
        for stopped, running in (c, 2), (b, 1), (a, 0):
            stopped.kill()
            planned = run(QUORATE, "member", "recover", "--config", c.config)
            self.ok(planned)
            self.assertEqual(planned.stderr.count("still runs"), running, planned.stderr)

    def test_servers_that_are_all_alive_prove_that_nothing_is_lost(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.fill(member)
        member.kill()
        view = view_at(primary)
        self.recover(member)
        wait_until(lambda: view_at(replica) > view, "a new view")
        self.wait_until_replicates(member, replica, primary)
        self.assertEqual((self.through(member, "GET", "k7"), self.losses(member)), (b"7", []))

    @slow
    def test_a_failover_that_the_member_has_missed_loses_nothing_and_protects_nobody(self):
        ((old, new),) = shards = self.shard_servers()
        a, b, c = members = self.found_with_shards(shards, names="abc")
        c.kill()
        self.leader(members)
        old.kill()
        self.through(a, "SET", "late", "1")
        self.wait_until_replicates(a, old.start(), new)
        for one in (a, b):
            one.kill()
        self.assertEqual(self.through(self.recover(c), "GET", "late"), b"1")
        self.wait_until_replicates(c, old, new)


class Quorum(RecoverTest):
    @slow
    def test_a_recovery_is_a_possible_loss_and_the_marks_keep_the_older_generation_out(self):
        servers = [self.redis() for _ in range(3)]
        a, b, c = self.found("abc", {"consistency": "quorum", "backends": [one.address for one in servers]})
        self.through(a, "SET", "k", "1")
        for one in (a, b, c):
            one.kill()
        self.through(self.recover(c), "SET", "k", "2")
        self.assertEqual([loss["cause"] for loss in self.losses(c)], ["member recover"])
        wait_until(
            lambda: all(int((ask(one, "GET", VIEW) or b"0 0").split()[1]) > 1000 for one in servers), "the new marks"
        )
        c.kill()
        marks = [ask(server, "GET", VIEW) for server in servers]
        for one in (a, b):
            one.start()
        for one in (a, b):
            self.assert_steps_aside(one, "a newer map")
        self.assertEqual([ask(server, "GET", VIEW) for server in servers], marks)
        self.assertEqual(self.through(c.start(), "GET", "k"), b"2")


if __name__ == "__main__":
    harness.main()
