"""A shard goes on when a server dies, hangs, is cut off or restarts, and keeps its guarantees."""

import harness
from harness import run, slow, wait_until
from harness.shard_faults import (
    VIEW,
    FaultsTest,
    ask,
    info,
    mark_with_view,
    restart_empty,
    setting,
    view_at,
    wait_for_logs,
)


class Failing(FaultsTest):
    @slow
    def test_the_replica_is_promoted_when_the_primary_is_killed_and_the_old_primary_rejoins(self):
        ((first, second),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        adder = self.adder(member)
        for old, new in ((first, second), (second, first)):
            self.wait_until_replicates(member, new, old)
            view = self.shards(member)[0]["view"]
            old.kill()
            adder.goes_on()
            self.assertEqual(self.stage(member, new), "primary")
            self.assertGreater(view_at(new), view)
            old.start()
        self.wait_until_replicates(member, second, first)
        self.assert_nothing_lost(member, adder)

    @slow
    def test_writes_go_on_when_the_replica_is_killed_and_it_is_filled_again(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        adder = self.adder(member)
        replica.kill()
        adder.goes_on()
        self.assertIsNone(self.stage(member, replica))
        self.fill(member)
        replica.start()
        self.wait_until_replicates(member, replica, primary)
        self.assert_filled(replica)
        self.assert_nothing_lost(member, adder)

    @slow
    def test_a_frozen_primary_is_replaced_and_rejoins_when_it_thaws(self):
        ((old, new),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, busy_timeout="1s")
        adder = self.adder(member)
        self.wait_until_replicates(member, new, old)
        old.freeze()
        self.wait_for_stage(member, new, "primary")
        adder.goes_on()
        old.thaw()
        self.wait_until_replicates(member, old, new)
        self.assert_nothing_lost(member, adder)

    @slow
    def test_a_frozen_replica_is_dropped_and_joins_when_it_thaws(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        replica.freeze()
        self.fill(member)
        self.assertNotIn(self.stage(member, replica), ("awaited", "in-sync"))
        replica.thaw()
        self.wait_until_replicates(member, replica, primary)
        self.assert_filled(replica)

    def test_a_replica_that_is_cut_off_from_its_primary_is_dropped_until_the_link_heals(self):
        ((primary, replica),) = self.shard_servers()
        member, links = self.found_with_links([primary, replica])
        self.assertNotEqual(int(info(replica)["master_port"]), primary.port)
        links.cut_both("", primary.address)
        self.fill(member)
        self.assertNotIn(self.stage(member, replica), ("awaited", "in-sync"))
        links.heal()
        self.wait_until_replicates(member, replica, primary)
        self.assert_filled(replica)

    @slow
    def test_two_replicas_survive_two_primaries_if_one_copy_is_enough(self):
        (servers,) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards, min_copies=1)
        adder = self.adder(member)
        for _ in range(2):
            primary = self.primary_of(member, servers)
            servers.remove(primary)
            for one in servers:
                self.wait_until_replicates(member, one, primary)
            primary.kill()
            adder.goes_on()
        self.assert_nothing_lost(member, adder)

    @slow
    def test_a_whole_zone_fails_with_its_servers_and_its_proxy(self):
        shards = self.shard_servers(count=3)
        zones = [["east", "west"], ["west", "east"], ["east", "west"]]
        backends = [[{"address": one.address, "zone": zone} for one, zone in zip(*pair)] for pair in zip(shards, zones)]
        members = self.found("abc", {"consistency": "all", "backends": backends})
        self.wait_for_copies(members[0], shards)
        leader = self.leader(members)
        other = next(one for one in members if one is not leader)
        adders = [self.adder(other, f"added{n}") for n in range(12)]
        self.wait_for_copies(leader, shards)
        leader.kill()
        for servers, names in zip(shards, zones):
            servers[names.index("east")].kill()
        for servers, names in zip(shards, zones):
            self.wait_for_stage(other, servers[names.index("west")], "primary")
        for adder in adders:
            self.assert_nothing_lost(other, adder)

    @slow
    def test_bounded_loss_stops_a_primary_that_has_no_replica_and_no_group(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async", bounded_loss=True)
        wait_until(lambda: setting(primary, "min-replicas-to-write") == "1", "the bound")
        self.assertEqual(setting(primary, "min-replicas-max-lag"), "3")
        member.proxy.freeze()
        replica.kill()
        wait_until(lambda: ask(primary, "SET", "k", "v").startswith(b"NOREPLICAS"), "writes to stop")
        member.proxy.thaw()
        self.fill(member)
        replica.start()
        self.wait_until_replicates(member, replica, primary)
        wait_until(lambda: setting(primary, "min-replicas-to-write") == "1", "the bound again")
        primary.kill()
        self.wait_for_stage(member, replica, "primary")
        self.through(member, "SET", "k", "v")
        self.assert_filled(replica)


class Restarting(FaultsTest):
    def test_a_primary_that_comes_back_empty_never_empties_its_replica(self):
        """A primary that comes back empty never empties its replica, even after CONFIG REWRITE."""
        servers = [self.server_with_file() for _ in range(2)]
        old, new = servers
        (member,) = self.found_with_shards([servers])
        self.fill(member)
        self.wait_until_replicates(member, new, old)
        for one in servers:
            self.assertEqual(ask(one, "CONFIG", "REWRITE"), b"OK")
        member.proxy.freeze()  # nobody protects the replica now
        restart_empty(old)
        wait_until(lambda: ask(old, "ACL", "LOG"), "the replica to be refused")
        self.assert_filled(new)
        member.proxy.thaw()
        self.wait_until_replicates(member, old, new)
        self.assert_filled(old)

    @slow
    def test_a_password_that_config_rewrite_has_saved_during_a_join_is_removed_from_the_file(self):
        primary, replica = servers = [self.server_with_file() for _ in range(2)]
        member, links = self.found_with_links(servers)
        links.cut_both("", primary.address)
        self.fill(member)
        wait_until(lambda: setting(replica, "masterauth") != "forgotten", "a join")
        for one in servers:
            self.assertEqual(ask(one, "CONFIG", "REWRITE"), b"OK")
        links.heal()
        self.wait_until_replicates(member, replica, primary)
        member.proxy.freeze()  # nobody protects the replica now
        ask(replica, "SAVE")
        replica.kill()
        restart_empty(primary)
        replica.start()
        wait_until(lambda: ask(primary, "ACL", "LOG"), "the replica to be refused")
        self.assert_filled(replica)
        member.proxy.thaw()

    def test_a_primary_that_comes_back_with_an_old_file_does_not_stay_primary(self):
        ((old, new),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.through(member, "SET", "k", "old")
        self.assertEqual(ask(old, "SAVE"), b"OK")
        self.through(member, "SET", "k", "new")
        self.wait_until_replicates(member, new, old)
        member.proxy.freeze()
        old.kill()
        old.start()
        member.proxy.thaw()
        self.assertEqual(self.through(member, "GET", "k"), b"new")
        self.wait_until_replicates(member, old, new)
        self.assertEqual(ask(old, "GET", "k"), b"new")

    def test_a_replica_that_restarts_with_its_rewritten_file_joins_again(self):
        primary, replica = servers = [self.server_with_file() for _ in range(2)]
        (member,) = self.found_with_shards([servers])
        self.assertEqual(ask(replica, "CONFIG", "REWRITE"), b"OK")
        replica.kill()
        self.fill(member)
        replica.start()
        self.wait_until_replicates(member, replica, primary)
        self.assert_filled(replica)

    @slow
    def test_a_shard_serves_again_after_all_its_servers_have_restarted(self):
        (servers,) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.fill(member)
        self.wait_until_replicates(member, servers[1], servers[0])
        member.proxy.freeze()
        for one in servers:
            self.assertEqual(ask(one, "SAVE"), b"OK")
            one.kill()
            one.start()
        member.proxy.thaw()
        self.assertEqual(self.through(member, "GET", "k7"), b"7")
        primary = self.primary_of(member, servers)
        self.wait_until_replicates(member, next(one for one in servers if one is not primary), primary)

    def restart_one_by_one(self, member, primary, replica):
        """Kills both servers at once, and starts the replica when the primary serves again. `all` would wait for it."""
        member.proxy.freeze()
        replica.kill()
        primary.kill()
        primary.start()
        member.proxy.thaw()
        self.through(member, "SET", "afterwards", 1)
        replica.start()

    @slow
    def test_a_replica_that_returns_with_a_newer_file_than_its_primary_is_not_emptied(self):
        for options in ((), ("--appendonly", "yes", "--appendfsync", "always")):
            with self.subTest(options):
                primary, replica = self.shard_server(), self.shard_server(*options)
                (member,) = self.found_with_shards([[primary, replica]], "async", [f"a{len(options)}"])
                wait_for_logs(replica)
                self.assertEqual(ask(primary, "SAVE"), b"OK")
                self.fill(member)
                wait_until(lambda: ask(replica, "GET", "k99"), "the keys to be copied")
                self.assertEqual(ask(replica, "SAVE"), b"OK")
                self.restart_one_by_one(member, primary, replica)
                self.wait_for_refusal(member, replica, "lost in a restart")
                self.assert_filled(replica)
                member.end()

    @slow
    def test_an_empty_primary_waits_for_a_stopped_replica_that_may_have_data(self):
        for mode, *options in (
            ("async", "--save", "3600 1"),
            ("async", "--appendonly", "yes", "--appendfsync", "always"),
            ("all",),
        ):
            with self.subTest(options):
                primary, replica = self.shard_server(), self.shard_server(*options)
                (member,) = self.found_with_shards([[primary, replica]], mode, [f"a{len(options)}"])
                wait_for_logs(replica)
                self.fill(member)
                wait_until(lambda: ask(replica, "GET", "k99"), "the keys to be copied")
                self.assertEqual(ask(replica, "SAVE"), b"OK")
                replica.kill()
                self.wait_for_stage(member, replica, None)
                member.end()  # the next leader has never seen the replica
                restart_empty(primary)
                member.start()
                self.wait_for_refusal(member, primary, "may have the shard's data")
                replica.start()
                self.assertEqual(self.through(member, "GET", "k7"), b"7")
                self.wait_until_replicates(member, primary, replica)
                member.end()

    @slow
    def test_a_replica_that_returns_with_an_older_file_than_its_primary_joins(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async")
        self.fill(member)
        for one in (replica, primary):
            self.assertEqual(ask(one, "SAVE"), b"OK")
        self.restart_one_by_one(member, primary, replica)
        self.wait_until_replicates(member, replica, primary)

    def test_a_replica_that_returns_with_nothing_but_the_view_joins_an_empty_primary(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async")
        self.assertEqual(ask(replica, "SAVE"), b"OK")
        self.restart_one_by_one(member, primary, replica)
        self.wait_until_replicates(member, replica, primary)


class Draining(FaultsTest):
    @slow
    def test_a_drained_primary_hands_over_without_an_error_at_any_client(self):
        for consistency in ("async", "all"):
            with self.subTest(consistency):
                self.switches_over(consistency)

    def switches_over(self, consistency):
        ((old, new),) = shards = self.shard_servers()
        names = [consistency + letter for letter in "abc"]
        members = self.found_with_shards(shards, consistency, names, request_timeout="30s")
        adders = [self.adder(one, one.name) for one in members]
        self.ok(members[0].cli("backend", "drain", old.address, "--yes"))
        for member, adder in zip(members, adders):
            self.wait_for_stage(member, new, "primary")
            self.assert_nothing_lost(member, adder)
            self.assertEqual(adder.errors, [])
        self.ok(members[0].cli("backend", "ready", old.address))
        self.wait_until_replicates(members[0], old, new)
        for member in members:
            member.end()


@slow
class LosingTheLeader(FaultsTest):
    def test_the_next_leader_ends_a_join(self):
        primary, replica = servers = [self.shard_server("--rdb-key-save-delay", "1000000") for _ in range(2)]
        ask(primary, "MSET", *(word for n in range(2) for word in (f"k{n}", n)))
        members = self.found_with_shards([servers], names="abc", wait=False)
        wait_until(lambda: info(replica)["role"] == "slave", "the join to begin")
        leader = self.leader(members)
        leader.kill()
        other = next(one for one in members if one is not leader)
        self.wait_until_replicates(other, replica, primary)
        self.assert_filled(replica, 2)
        wait_until(lambda: setting(replica, "masterauth") == "forgotten", "the password to be forgotten")

    def test_the_next_leader_ends_a_failover_whose_replica_was_promoted(self):
        ((old, new),) = shards = self.shard_servers()
        members = self.found_with_shards(shards, names="abc")
        leader = self.leader(members)
        others = [one for one in members if one is not leader]
        adder = self.adder(others[0])
        self.wait_until_replicates(leader, new, old)
        # The commands of a leader that dies before it commits.
        view = self.shards(leader)[0]["view"]
        for one in members:
            one.proxy.freeze()
        leader.kill()
        old.kill()
        self.assertEqual(ask(new, "REPLICAOF", "NO", "ONE"), b"OK")
        self.assertEqual(ask(new, "SET", VIEW, mark_with_view(new, view + 1)), b"OK")
        for one in others:
            one.proxy.thaw()
        self.wait_for_stage(others[0], new, "primary")
        self.assert_nothing_lost(others[0], adder)

    def test_a_recovered_group_uses_views_above_all_that_it_has_missed(self):
        ((old, new),) = shards = self.shard_servers()
        survivor, *others = members = self.found_with_shards(shards, names="abc")
        self.fill(survivor)
        survivor.kill()
        self.leader(members)
        self.wait_until_replicates(others[0], new, old)
        new.kill()
        self.wait_for_stage(others[0], new, None)
        new.start()
        self.wait_until_replicates(others[0], new, old)
        for one in others:
            one.kill()
        missed = view_at(old)
        self.ok(run(harness.QUORATE, "member", "recover", "--force", "--config", survivor.config))
        survivor.start()
        wait_until(lambda: view_at(new) > missed, "a higher view")
        self.wait_until_replicates(survivor, new, old)
        self.assertEqual(self.through(survivor, "GET", "k7"), b"7")
        self.through(survivor, "SET", "k", "v")


if __name__ == "__main__":
    harness.main()
