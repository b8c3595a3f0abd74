"""Under consistency "all", a write is acknowledged only while `min_copies` servers are in sync."""

import harness
from harness import QUORATE, run, slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import FaultsTest, ask, info

BELOW = "quorate_shard_below_min_copies"


class MinCopies(FaultsTest):
    def min_copies(self, member):
        return self.shards(member)[0]["min_copies"]

    def assert_refused(self, reply):
        self.assertIsInstance(reply, Error)
        self.assertIn(b"NOREPLICAS", reply)

    def test_a_primary_that_loses_its_replicas_and_then_dies_loses_nothing(self):
        ((primary, *replicas),) = (servers,) = self.shard_servers(copies=3)
        member, links = self.found_with_links(servers)
        adder = self.adder(member)
        links.cut_both("", primary.address)
        wait_until(lambda: self.counting(member) == {primary.address}, "both replicas to be dropped")
        with Resp(member.proxy.address()) as client:
            self.assert_refused(client.ask("SET", "alone", 1))
        primary.kill()
        self.assert_nothing_lost(member, adder)
        self.assertEqual(self.counting(member), {one.address for one in replicas})
        self.assertIsNone(self.through(member, "GET", "alone"))
        (failover,) = member.proxy.status()["pools"][0]["failovers"]["newest"]
        self.assertEqual(failover["lost"], "no acknowledged write")

    def test_after_a_failover_the_other_replica_needs_only_a_partial_resync(self):
        (servers,) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards)
        adder = self.adder(member)
        servers[0].kill()
        wait_until(lambda: self.primary_of(member, servers) is not servers[0], "the failover")
        self.assert_nothing_lost(member, adder)
        seen = info(self.primary_of(member, servers))
        self.assertEqual(seen["sync_full"], "0")
        self.assertNotEqual(seen["sync_partial_ok"], "0")

    def test_each_kind_of_write_is_refused_and_reads_go_on(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, min_copies=2, lease_prefixes=["u:"])
        self.through(member, "RPUSH", "list", "x")
        self.assertEqual(member.proxy.metric(BELOW), 0)
        replica.kill()
        wait_until(lambda: member.proxy.metric(BELOW) == 1, "the drop")
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: isinstance(client.ask("DEL", "none"), Error), "the worker to learn of it")
            for words in (
                ("SET", "k", "v"),
                ("SET", "k", "v" * 3_000_000),
                ("MSET", "k", "v" * 3_000_000, "j", "v"),
                ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "k"),
                ("BLPOP", "list", 0),
                ("SET", "u:1", "v"),
                ("FLUSHALL",),
            ):
                self.assert_refused(client.ask(*words))
            self.assert_refused(client.ask_all([("MULTI",), ("SET", "k", "v"), ("EXEC",)])[-1])
            self.assertEqual(client.ask_all([("MULTI",), ("LLEN", "list"), ("EXEC",)])[-1], [1])
            self.assertEqual(
                client.ask_all([("KEYS", "l*"), ("GET", "u:2"), ("PUBLISH", "c", 1)]), [[b"list"], None, 0]
            )
            self.assertEqual(len(client.ask("SCRIPT", "LOAD", "return 1")), 40)
        self.assertEqual((ask(primary, "EXISTS", "k", "j", "u:1"), ask(primary, "LLEN", "list")), (0, 1))
        self.assertIn("--min-copies 1", member.cli("status").stdout)
        self.ok(member.cli("pool", "set", "--min-copies", "1", "--yes"))
        self.assertEqual(self.through(member, "SET", "k", "v"), b"OK")

    @slow
    def test_a_full_resync_does_not_keep_another_replica_from_joining(self):
        ((primary, replica, newcomer),) = self.shard_servers(copies=3)
        (member,) = self.found_with_shards([[primary, replica]], min_copies=2)
        self.fill(member)
        ask(primary, "CONFIG", "SET", "rdb-key-save-delay", 10_000_000)
        self.ok(member.cli("backend", "add", newcomer.address, "--shard", primary.address, "--yes", "--no-wait"))
        wait_until(lambda: info(primary)["rdb_bgsave_in_progress"] == "1", "the full resync")
        view = self.shards(member)[0]["view"]
        ask(replica, "CLIENT", "KILL", "TYPE", "master")
        wait_until(lambda: self.shards(member)[0]["view"] > view, "the drop")
        self.assertEqual(self.through(member, "SET", "k", "v"), b"OK")
        self.assertEqual(self.counting(member), {primary.address, replica.address})

    @slow
    def test_the_default_follows_the_servers_of_the_shard(self):
        ((first, second, third, fourth),) = self.shard_servers(copies=4)
        (member,) = self.found_with_shards([[first, second]])
        adder = self.adder(member)
        second.kill()
        self.ok(member.cli("backend", "replace", second.address, third.address, "--yes"))
        self.assertEqual(self.min_copies(member), 1)
        self.assertIn("would refuse all writes", member.cli("pool", "set", "--min-copies", "3", "--yes").stderr)
        self.ok(member.cli("backend", "add", fourth.address, "--shard", first.address, "--yes"))
        self.assertEqual(self.min_copies(member), 2)
        self.ok(member.cli("backend", "drain", first.address, "--yes"))
        self.wait_for_copies(member, [[third, fourth]])
        self.assertIn("would refuse writes", member.cli("backend", "drain", third.address, "--yes").stderr)
        self.assertIn("with one copy", self.ok(member.cli("backend", "remove", first.address, "--dry-run")))
        self.ok(member.cli("backend", "remove", first.address, "--yes"))
        self.assertEqual(self.min_copies(member), 1)
        self.assert_nothing_lost(member, adder)
        self.assertEqual(adder.errors, [])

    @slow
    def test_a_pair_needs_one_copy_while_a_server_is_replaced(self):
        (servers,) = shards = self.shard_servers(copies=3)
        first, second, third = servers
        (member,) = self.found_with_shards([[first, second]])
        self.ok(member.cli("backend", "replace", first.address, third.address, "--yes", "--no-wait"))
        self.wait_for_copies(member, shards)
        self.assertEqual(self.min_copies(member), 1)
        self.assertIn("acknowledges writes with one copy", member.cli("status").stderr)
        self.ok(member.cli("backend", "remove", first.address, "--yes"))
        self.assertEqual(self.min_copies(member), 1)
        self.assertNotIn("acknowledges writes with one copy", member.cli("status").stderr)

    @slow
    def test_no_hint_names_more_copies_than_a_shard_has_servers(self):
        (servers,) = shards = self.shard_servers(options=("--min-replicas-to-write", "2"))
        (member,) = self.found_with_shards(shards)
        words = "too few servers to demand that"
        self.assertIn(words, member.cli("status").stderr)
        # `check` reads the servers, whose setting a running cluster has lowered.
        member.end()
        ask(servers[0], "CONFIG", "SET", "min-replicas-to-write", 2)
        self.assertIn(words, run(QUORATE, "check", "--online", member.config).stderr)

    @slow
    def test_a_pool_from_cluster_version_3_keeps_one_copy_and_says_so(self):
        (servers,) = shards = self.shard_servers(copies=3)
        pool = {"consistency": "all", "backends": [[one.address for one in servers]]}
        (member,) = self.found("a", pool, max_cluster_version=3)
        self.wait_for_copies(member, shards)
        member.end()
        del member.cluster["max_cluster_version"]
        member.write_config()
        member.start()
        wait_until(lambda: "older than min_copies" in member.cli("status").stderr, "the warning")
        self.assertEqual(self.min_copies(member), 1)
        self.assertIn("keeps 1", self.ok(run(QUORATE, "check", member.config)))
        self.ok(member.cli("pool", "set", "--min-copies", "2", "--yes"))
        self.assertEqual(self.min_copies(member), 2)
        self.assertNotIn("older than min_copies", member.cli("status").stderr)

    @slow
    def test_a_min_replicas_to_write_that_min_copies_does_not_cover_is_reported(self):
        (member,) = self.found_with_shards(self.shard_servers(options=("--min-replicas-to-write", "1")))
        words = "has min-replicas-to-write 1, but"
        wait_until(lambda: words in run(QUORATE, "check", "--online", member.config).stderr, "the note")
        self.assertIn(words, member.cli("status").stderr)
        self.ok(member.cli("pool", "set", "--min-copies", "2", "--yes"))
        self.assertNotIn(words, member.cli("status").stderr)


if __name__ == "__main__":
    harness.main()
