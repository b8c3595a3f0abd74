"""A server is known by its data, not by its address: servers that exchange addresses, that are listed
in the wrong order, or that belong to another cluster keep all their keys."""

import os
import time

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import VIEW, ask, busy, info, restart_empty, wait_for_logs
from memcached.cache_client import Cache
from shards.identities import KEYS, IdentityTest, exchange_files, keys_at, stop

SEQUENCE = "~q:seq"
APPENDS = ("--appendonly", "yes")


class Shards(IdentityTest):
    def found_and_exchange(self, consistency):
        """Returns the member and the servers of [[a, b], [c, d]], after b and c have exchanged."""
        (a, b), (c, d) = shards = self.shard_servers(2, options=APPENDS)
        (member,) = self.found_with_shards(shards, consistency, busy_timeout="200ms")
        self.write_keys(member)
        wait_until(lambda: keys_at(b, d) == set(KEYS), "the copies")
        wait_for_logs(b, d)
        stop(a, b, c, d)
        exchange_files(b, c)
        for server in (a, b, c, d):
            server.start()
        self.wait_for_refusal(member, b, f"has the data of {c.address} of pool p")
        self.wait_for_refusal(member, c, f"has the data of {a.address} of pool p")
        return member, a, b, c, d

    @slow
    def test_an_adoption_does_not_take_the_size_of_another_shard_for_a_loss(self):
        (a, b), (c, d) = shards = self.shard_servers(2, options=APPENDS)
        (member,) = self.found_with_shards(shards)
        self.write_keys(member)
        ask(a, "MSET", *range(400))
        time.sleep(1.5)  # for a poll of the sizes
        wait_for_logs(b, d)
        stop(a, b, c, d)
        exchange_files(a, c)
        for server in (a, b, c, d):
            server.start()
        for server in (a, c):
            self.wait_for_refusal(member, server, "has the data of")
        time.sleep(1.5)  # for a poll of the other shard's sizes
        self.adopt(member)
        self.assert_serves_keys(member)
        losses = lambda: member.proxy.status()["pools"][0]["failovers"]["newest"]
        wait_until(lambda: [one["lost"] == "not known yet" for one in losses()] == [False] * 2, "two records")
        self.assertEqual([one.get("writes", 0) for one in losses()], [0, 0])

    @slow
    def test_servers_at_each_others_addresses_are_left_alone_until_they_are_adopted(self):
        member, a, b, c, d = self.found_and_exchange("all")
        self.wait_for_status(member, "has the data of", "quorate pool adopt -p p")
        time.sleep(1)
        self.assert_never_misses(member)
        self.assertEqual((keys_at(a), keys_at(d)), (keys_at(c), keys_at(b)))
        self.assertEqual((info(b)["role"], info(c)["role"]), ("master", "master"))
        self.assertNotIn("by itself", member.cli("status").stdout)
        self.adopt(member)
        self.assert_serves_keys(member)
        self.wait_for_copies(member, [[a, c], [b, d]])
        self.assertEqual((keys_at(a, d), keys_at(b, c)), (set(KEYS), set(KEYS)))

    @slow
    def test_they_serve_again_when_each_has_its_own_address(self):
        member, a, b, c, d = self.found_and_exchange("async")
        stop(b, c)
        exchange_files(b, c)
        b.start()
        c.start()
        self.assert_serves_keys(member)

    @slow
    def test_the_servers_of_a_lost_cluster_are_refused_until_one_command_adopts_them(self):
        (a, b), (c, d) = shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards)
        self.write_keys(member)
        self.lose_cluster(member)
        # The ring hashes a shard's first address, so this order would place the keys elsewhere.
        member = self.found_anew(
            consistency="all", backends=[[d.address, c.address], [b.address, a.address]], busy_timeout="200ms"
        )
        self.wait_for_status(member, "of another cluster", "quorate pool adopt -p p")
        for server in (a, b, c, d):
            self.wait_for_refusal(member, server, "of another cluster")
        self.assert_never_misses(member)
        self.adopt(member)
        self.assert_serves_keys(member)
        self.wait_for_copies(member, shards)

    @slow
    def test_a_server_of_another_pool_is_not_emptied_by_a_typing_error(self):
        (primary, replica), (other, its_replica) = self.shard_servers(2)
        self.other_pools = {"q": {"consistency": "all", "backends": [[other.address, its_replica.address]]}}
        (member,) = self.found_with_shards([[primary, replica]])
        self.wait_for_copies(member, [[other, its_replica]], "q")
        ask(other, "SET", "k-of-q", 1)
        self.ok(member.cli("backend", "remove", its_replica.address, "-p", "q", "--yes"))
        wait_until(lambda: info(its_replica)["role"] == "master", "the release")
        member.cli(
            "backend",
            "add",
            its_replica.address,
            "--shard",
            primary.address,
            "-p",
            "p",
            "--yes",
            "--no-wait",
            "--skip-check",
        )
        self.wait_for_status(member, f"has the data of {other.address} of pool q", "FLUSHALL deletes 1 key")
        self.assertEqual(keys_at(its_replica), {"k-of-q"})

    @slow
    def test_a_shard_does_not_begin_empty_while_its_data_is_at_another_address(self):
        (a, b), (c, d) = shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards)
        self.write_keys(member)
        for server in (a, b, c, d):
            ask(server, "SAVE")
        member.proxy.freeze()
        for server in (a, b, c, d):
            server.kill()
        for replica in (b, d):
            os.remove(os.path.join(replica.folder, "dump.rdb"))
        exchange_files(a, d)
        c.start()
        d.start()
        member.proxy.thaw()
        self.wait_for_refusal(member, d, f"has the data of {a.address}")
        a.start()
        b.start()
        self.wait_for_status(member, f"lacks the shard's newest data, which is at {d.address}")
        self.adopt(member)
        self.assert_serves_keys(member)

    @slow
    def test_data_that_returns_after_its_shard_has_begun_empty_is_kept(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.write_keys(member)
        ask(primary, "SAVE")
        member.proxy.freeze()
        primary.kill()
        os.rename(os.path.join(primary.folder, "dump.rdb"), self.path("kept"))
        restart_empty(replica)
        primary.start()
        member.proxy.thaw()
        self.wait_until_replicates(member, replica, primary)
        primary.kill()
        os.rename(self.path("kept"), os.path.join(primary.folder, "dump.rdb"))
        primary.start()
        self.wait_for_status(member, "lost in a restart", "FLUSHALL deletes 200 keys")
        self.assertEqual(keys_at(primary), set(KEYS))

    def found_with_a_stale_replica(self, options=()):
        """Returns member, primary and replica. The member and the replica have stopped."""
        ((primary, replica),) = shards = self.shard_servers(options=options)
        (member,) = self.found_with_shards(shards, "async")
        self.through(member, "SET", KEYS[0], KEYS[0])
        wait_until(lambda: keys_at(replica) and info(replica)["aof_rewrite_in_progress"] == "0", "the copy")
        member.kill()
        ask(replica, "SAVE")
        stop(replica)
        ask(primary, "MSET", *(word for key in KEYS for word in (key, key)))
        return member, primary, replica

    def test_the_fuller_of_two_append_only_files_is_not_overwritten(self):
        member, primary, replica = self.found_with_a_stale_replica(APPENDS)
        stop(primary)
        exchange_files(primary, replica)
        primary.start()
        replica.start()
        self.wait_for_status(member.start(), "lost in a restart", "FLUSHALL deletes 200 keys")
        self.assertEqual(keys_at(replica), set(KEYS))

    @slow
    def test_an_adoption_takes_the_newest_copy(self):
        for options in ((), APPENDS):
            with self.subTest(options):
                member, primary, replica = self.found_with_a_stale_replica(options)
                member.lose_disk()
                if options:
                    stop(primary)
                replica.start()
                member = self.found_anew(consistency="all", backends=[[replica.address, primary.address]])
                self.wait_for_refusal(member, replica, "of another cluster")
                if options:
                    self.assertIn("may have newer keys", member.cli("pool", "adopt", "--yes").stderr)
                    primary.start()
                self.wait_for_refusal(member, primary, "of another cluster")
                self.adopt(member)
                if options:  # the files of `async` tell no order
                    self.wait_for_choice(member, replica)
                    ask(replica, "FLUSHALL")
                self.assert_serves_keys(member)
                self.lose_cluster(member)

    def found_beside_a_stale_replica(self):
        """Returns a new cluster's member, and the primary and the replica of a lost one. The replica is listed
        first. The primary may not be promoted yet, so an adoption does not open the shard at once."""
        member, primary, replica = self.found_with_a_stale_replica()
        member.lose_disk()
        replica.start()
        ask(primary, "CONFIG", "SET", "replica-priority", 0)
        member = self.found_anew(consistency="all", backends=[[replica.address, primary.address]])
        for server in (replica, primary):
            self.wait_for_refusal(member, server, "of another cluster")
        self.adopt(member)
        self.wait_for_refusal(member, primary, "replica-priority is 0")
        return member, primary, replica

    @slow
    def test_an_adoption_waits_for_a_server_that_falls_silent(self):
        member, primary, _ = self.found_beside_a_stale_replica()
        primary.freeze()
        self.wait_for_refusal(member, primary, "may have newer keys")
        primary.thaw()
        ask(primary, "CONFIG", "SET", "replica-priority", 100)
        self.assert_serves_keys(member)

    @slow
    def test_a_server_that_was_ejected_during_an_adoption_keeps_its_newer_keys(self):
        member, primary, replica = self.found_beside_a_stale_replica()
        primary.freeze()
        self.ok(member.cli("backend", "eject", primary.address, "--yes", "--force"))
        self.assertEqual(self.through(member, "GET", KEYS[0]), KEYS[0].encode())
        primary.thaw()
        self.ok(member.cli("backend", "ready", primary.address, "--yes", "--no-wait"))
        self.wait_for_status(member, "FLUSHALL deletes 200 keys")
        self.assertEqual((keys_at(primary), keys_at(replica)), (set(KEYS), {KEYS[0]}))

    @slow
    def test_a_silent_server_can_be_replaced_during_an_adoption(self):
        member, primary, replica = self.found_beside_a_stale_replica()
        primary.freeze()
        self.wait_for_refusal(member, primary, "may have newer keys")
        new = self.shard_server()
        replace = "backend", "replace", primary.address, new.address, "--yes"
        self.assertIn("may have the only copy", member.cli(*replace).stderr)
        self.ok(member.cli(*replace, "--force"))
        self.wait_for_copies(member, [[replica, new]])

    def lose_cluster_of(self, servers, meanwhile):
        """Founds a shard and loses its cluster. meanwhile() runs while each server has one key. The
        servers that still run then get all keys."""
        (member,) = self.found_with_shards([servers], "async")
        self.through(member, "SET", KEYS[0], KEYS[0])
        wait_until(
            lambda: all(keys_at(one) and info(one)["aof_rewrite_in_progress"] == "0" for one in servers), "the copies"
        )
        self.lose_cluster(member)
        meanwhile()
        ask(servers[0], "MSET", *(word for key in KEYS for word in (key, key)))
        wait_until(lambda: all(keys_at(one) == set(KEYS) for one in servers if one.child.runs()), "the copies")

    def adopt_anew(self, *servers):
        member = self.found_anew(consistency="all", backends=[[server.address for server in servers]])
        for server in servers:
            self.wait_for_refusal(member, server, "of another cluster")
        self.adopt(member)
        return member

    @slow
    def test_an_adoption_prefers_a_running_replica_to_an_older_snapshot_of_its_primary(self):
        ((primary, replica),) = self.shard_servers()
        self.lose_cluster_of([primary, replica], lambda: ask(primary, "SAVE"))
        primary.kill()
        primary.start()
        self.assert_serves_keys(self.adopt_anew(primary, replica))

    def wait_for_choice(self, member, server):
        self.wait_for_refusal(member, server, "the shard waits because nothing shows which copy is right")
        self.assertIn("FLUSHALL", self.refusal(member, server))
        with Resp(member.proxy.address()) as client:
            self.assertIsInstance(client.ask("GET", KEYS[0]), Error)

    @slow
    def test_an_adoption_waits_between_a_running_replica_and_an_append_only_file_until_one_is_emptied(self):
        ((primary, stale, replica),) = self.shard_servers(copies=3, options=APPENDS)
        self.lose_cluster_of([primary, stale, replica], lambda: stop(stale))
        primary.kill()
        stale.start()
        member = self.adopt_anew(stale, replica)
        self.wait_for_choice(member, stale)
        ask(stale, "FLUSHALL")
        self.assert_serves_keys(member)
        self.wait_until_replicates(member, stale, replica)

    @slow
    def test_an_adoption_prefers_a_restarted_primary_to_its_replica_that_only_has_more_keys(self):
        ((primary, replica),) = self.shard_servers()
        self.lose_cluster_of([primary, replica], lambda: None)
        ask(primary, "CONFIG", "SET", "save", "3600 1")  # saves at its end, with the last offset
        stop(primary)
        primary.start()
        wait_until(lambda: ask(primary, "DEL", KEYS[0]) == 1, "the server to load its file")
        member = self.adopt_anew(primary, replica)
        self.assertEqual(self.through(member, "MGET", *KEYS[:2]), [None, KEYS[1].encode()])

    def test_an_adoption_orders_append_only_files_by_their_sequence_numbers(self):
        ((primary, stale),) = shards = self.shard_servers(options=APPENDS)
        (member,) = self.found_with_shards(shards)
        self.write_keys(member)
        wait_until(lambda: self.through(member, "SET", KEYS[0], KEYS[0]) and ask(stale, "GET", SEQUENCE), "a number")
        wait_for_logs(stale)
        self.lose_cluster(member)
        stop(stale)
        # The last write of a proxy, which leaves the newer file with fewer keys.
        ask(primary, "DEL", KEYS[0])
        ask(primary, "INCR", SEQUENCE)
        stop(primary)
        member = self.adopt_anew(stale.start(), primary.start())
        self.wait_until_replicates(member, stale, primary)
        self.assertEqual(keys_at(stale), set(KEYS[1:]))

    def test_an_adoption_serves_no_copy_that_it_cannot_order_until_the_operator_chooses(self):
        ((primary, replica),) = self.shard_servers(options=APPENDS)
        self.lose_cluster_of([primary, replica], lambda: None)
        stop(replica)
        ask(primary, "SET", KEYS[0], "newer")
        stop(primary)
        member = self.adopt_anew(replica.start(), primary.start())
        self.wait_for_choice(member, primary)
        ask(replica, "FLUSHALL")
        self.assertEqual(self.through(member, "GET", KEYS[0]), b"newer")

    def test_an_adoption_keeps_the_direct_writes_of_a_restarted_primary(self):
        ((primary, replica),) = self.shard_servers()
        self.lose_cluster_of([primary, replica], lambda: ask(primary, "SAVE"))
        primary.kill()
        primary.start()
        wait_until(lambda: ask(primary, "SET", KEYS[0], "direct") == b"OK", "the server to load its file")
        member = self.adopt_anew(primary, replica)
        self.wait_for_choice(member, primary)
        self.assertEqual(ask(primary, "GET", KEYS[0]), b"direct")
        ask(primary, "FLUSHALL")
        self.assert_serves_keys(member)

    def set_priority(self, server, priority):
        """Returns when the leader has polled the server several times since."""

        def polls():
            return int(ask(server, "INFO", "commandstats").split(b"cmdstat_watch:calls=")[1].split(b",")[0])

        ask(server, "CONFIG", "SET", "replica-priority", priority)
        before = polls()
        wait_until(lambda: polls() >= before + 3, "the leader's polls")

    @slow
    def test_an_adopted_server_waits_for_a_silent_one_before_it_takes_over_from_an_empty_primary(self):
        ((empty, stale, newest),) = shards = self.shard_servers(copies=3)
        self.lose_cluster_of(shards[0], lambda: (ask(stale, "SAVE"), stop(stale)))
        ask(newest, "SAVE")
        stop(newest)
        restart_empty(empty)
        (member,) = self.found_with_shards(shards, wait=False)
        self.through(member, "DBSIZE")
        for server in (stale, newest):
            self.wait_for_refusal(member, server.start(), "of another cluster")
            self.set_priority(server, 0)  # so the adoption chooses none at once
        self.adopt(member)
        stop(newest)
        wait_until(lambda: member.state(newest.address) == "ejected", "the cluster to miss it")
        self.set_priority(stale, 100)
        self.assertEqual(self.stage(member, empty), "primary")
        newest.start()
        self.wait_for_stage(member, newest, "primary")
        self.assert_serves_keys(member)

    @slow
    def test_the_newest_adopted_server_takes_over_from_an_empty_primary(self):
        ((empty, stale, newest),) = shards = self.shard_servers(copies=3)
        self.lose_cluster_of(shards[0], lambda: (ask(stale, "SAVE"), stop(stale)))
        ask(newest, "SAVE")
        stop(newest)
        restart_empty(empty)
        (member,) = self.found_with_shards(shards, wait=False)
        self.through(member, "DBSIZE")
        for server in (stale, newest):
            self.wait_for_refusal(member, server.start(), "of another cluster")
        self.adopt(member)
        wait_until(lambda: self.through(member, "GET", KEYS[0]), "the take-over")
        self.assert_serves_keys(member)

    @slow
    def test_an_adopted_server_that_has_not_joined_keeps_what_its_primary_loses(self):
        ((primary, replica),) = self.shard_servers()
        self.lose_cluster_of([primary, replica], lambda: ask(primary, "SAVE"))
        ask(replica, "CONFIG", "SET", "maxmemory", "1gb")
        member = self.adopt_anew(primary, replica)
        self.wait_for_refusal(member, replica, "smaller maxmemory")
        replica.freeze()
        primary.kill()
        primary.start()
        self.assertIsNone(self.through(member, "GET", KEYS[1]))
        replica.thaw()
        ask(replica, "CONFIG", "SET", "maxmemory", 0)
        self.wait_for_status(member, "FLUSHALL deletes 200 keys")
        self.assertEqual(keys_at(replica), set(KEYS))

    def test_keys_without_a_mark_are_not_promoted_while_a_replica_is_away(self):
        member, primary, replica = self.found_with_a_stale_replica()
        other = self.shard_server()
        ask(other, "SET", "of another pool", 1)
        ask(other, "SAVE")
        stop(primary, other)
        exchange_files(primary, other)
        primary.start()
        self.wait_for_status(member.start(), "without the shard's mark")
        replica.start()
        self.assertEqual(self.through(member, "GET", KEYS[0]), KEYS[0].encode())
        self.assertEqual(ask(primary, "KEYS", "*"), [b"of another pool"])

    @slow
    def test_a_pool_without_copies_does_not_serve_the_server_of_another_cluster(self):
        ((primary, _),) = shards = self.shard_servers()
        self.write_keys(self.found_with_shards(shards)[0])
        other = self.found_anew("z", backends=[primary.address], busy_timeout="200ms")
        other.proxy.wait_until_ready()
        with Resp(other.proxy.address()) as client:

            def is_told():
                self.assertIsInstance(client.ask("FLUSHALL"), Error)
                return "delete its key ~q:view" in " ".join(other.cli("status").stdout.split())

            wait_until(is_told, "the reason")
        self.assertEqual(keys_at(primary), set(KEYS))

    @slow
    def test_a_cache_does_not_serve_the_server_of_another_cluster_that_was_too_busy_to_show_its_mark(self):
        ((primary, _),) = shards = self.shard_servers()
        self.found_with_shards(shards)
        copy = self.redis("--busy-reply-threshold", "10")
        ask(copy, "MSET", VIEW, ask(primary, "GET", VIEW), "k", "v")
        other = self.found_anew(
            "z", backends=[copy.address], on_eject="rehash", busy_timeout="200ms", reconnect_backoff_max="50ms"
        )
        other.proxy.wait_until_ready()
        with Resp(other.proxy.address()) as client:
            with busy(copy):
                wait_until(
                    lambda: client.ask("GET", "k").startswith(b"BUSY")
                    or "BUSY" in other.proxy.status()["pools"][0]["backends"][0].get("last_refusal", ""),
                    "a new connection",
                )
            self.assertIsInstance(client.ask("DEL", "k"), Error)
        self.assertEqual(keys_at(copy), {"k"})

    def test_a_missing_mark_does_not_make_a_server_foreign(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.through(member, "EVAL", "return redis.call('FLUSHALL')", 1, "k")
        self.write_keys(member)
        self.wait_until_replicates(member, replica, primary)
        self.assertEqual(ask(primary, "DEL", VIEW), 1)
        primary.kill()
        self.assert_serves_keys(member)


class FirstStart(IdentityTest):
    def empty_and_full(self):
        ((empty, full),) = self.shard_servers(options=APPENDS)
        ask(full, "MSET", *(word for key in KEYS for word in (key, key)))
        return empty, full

    def test_an_empty_server_does_not_become_the_primary_beside_one_with_keys(self):
        empty, full = self.empty_and_full()
        (member,) = self.found_with_shards([[empty, full]], wait=False)
        self.assert_serves_keys(member)
        self.wait_until_replicates(member, empty, full)

    def test_neither_if_the_server_with_keys_starts_later(self):
        empty, full = self.empty_and_full()
        stop(full)
        (member,) = self.found_with_shards([[empty, full]], wait=False)
        self.through(member, "DBSIZE")
        full.start()
        self.wait_until_replicates(member, empty, full)
        self.assert_serves_keys(member)

    @slow
    def test_a_late_server_does_not_bring_old_keys_into_a_shard_that_has_served(self):
        empty, full = self.empty_and_full()
        stop(full)
        (member,) = self.found_with_shards([[empty, full]], wait=False)
        self.through(member, "SET", "job", 1)
        full.start()
        self.wait_for_refusal(member, full, "has other keys")
        self.through(member, "DEL", "job")
        self.wait_for_refusal(member, full, "has 200 keys, and its primary has none")
        self.assertEqual((self.stage(member, empty), keys_at(full)), ("primary", set(KEYS)))

    def test_the_advice_to_empty_a_server_has_the_number_of_its_keys(self):
        self.run_flags = ["--allow-hidden-keys"]
        first, full = self.empty_and_full()
        ask(first, "SET", "other", 1)
        (member,) = self.found_with_shards([[first, full]], wait=False)
        status = self.wait_for_status(member, "FLUSHALL deletes 200 keys")
        self.assertEqual(status.count("FLUSHALL"), status.count("FLUSHALL deletes 200 keys"))
        self.assertIn("FLUSHALL deletes 200 keys", run(QUORATE, "check", "--online", member.config).stdout)
        self.assertEqual(keys_at(full), set(KEYS))


@slow
class Quorum(IdentityTest):
    def found_quorum(self, servers):
        pool = {"consistency": "quorum", "backends": [one.address for one in servers], "busy_timeout": "200ms"}
        peer = f"{HOST}:{free_port()}"
        return self.member("a", pool, listen=peer, bootstrap=[f"a={peer}"]).start()

    def filled_quorum(self):
        servers = [self.shard_server(*APPENDS) for _ in range(4)]
        member = self.found_quorum(servers)
        self.write_keys(member)
        wait_until(lambda: all(ask(one, "EXISTS", VIEW) for one in servers), "the marks")
        return member, servers

    def test_servers_at_each_others_addresses_are_left_alone_until_they_are_adopted(self):
        member, (a, b, *_) = self.filled_quorum()
        stop(a, b)
        exchange_files(a, b)
        member.proxy.freeze()
        for server in (a, b):
            server.start()
            wait_until(lambda: info(server)["loading"] == "0", "the server to load its file")
        sizes = ask(a, "DBSIZE"), ask(b, "DBSIZE")
        member.proxy.thaw()
        self.wait_for_status(member, f"has the data of {a.address}", f"has the data of {b.address}")
        self.assert_never_misses(member)
        self.assertEqual((ask(a, "DBSIZE"), ask(b, "DBSIZE")), sizes)
        self.adopt(member)
        # As after any restart of a majority, an operator must accept their files.
        self.wait_for_status(member, "quorate pool recover")
        wait_until(lambda: member.cli("pool", "recover", "--yes").returncode == 0, "the recovery")
        self.assert_serves_keys(member)

    def test_the_servers_of_a_lost_cluster_are_refused_until_one_command_adopts_them(self):
        member, servers = self.filled_quorum()
        self.lose_cluster(member)
        member = self.found_anew(consistency="quorum", backends=[one.address for one in servers], busy_timeout="200ms")
        for server in servers:
            self.wait_for_refusal(member, server, "of another cluster")
        self.assert_never_misses(member)
        self.adopt(member)
        self.assert_serves_keys(member)
        self.through(member, "SET", KEYS[0], "new")
        self.assertEqual(self.through(member, "GET", KEYS[0]), b"new")


class Memcached(IdentityTest):
    @slow
    def test_a_server_of_another_cluster_is_not_flushed(self):
        servers = [self.memcached() for _ in range(3)]
        (member,) = self.found_with_shards([servers[:2]], "async", protocol="memcached")
        self.assertEqual(Cache(self, member.proxy.address()).set(b"k", b"v"), [b"STORED"])
        self.lose_cluster(member)
        member = self.found_anew(
            consistency="async", backends=[[servers[2].address, servers[0].address]], protocol="memcached"
        )
        self.wait_for_refusal(member, servers[0], "of another cluster")
        time.sleep(4)  # a new replica is flushed after 3 s
        self.assertEqual(Cache(self, servers[0].address).get([b"k"]), {b"k": b"v"})
        self.assertIsNone(self.stage(member, servers[0]))


if __name__ == "__main__":
    harness.main()
