"""One client must not cost a shard its copies: neither by commands that fail only at the replicas,
nor by forging the cluster's keys."""

import re
import socket

import harness
from harness import HOST, QUORATE, free_port, newer_redis, run, slow, valkey, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import VIEW, FaultsTest, ask, info, restart_empty, setting

FOREIGN = f"1 1 0 {'1' * 32} 1 p x"
CLAIM = "cluster-announce-ip"
# A BITFIELD that fails makes its key, and is not replicated. So the RENAME fails at a replica.
FAIL_AT_REPLICAS = [("BITFIELD", "bits", "OVERFLOW", "FAIL", "INCRBY", "u2", 0, 100), ("RENAME", "bits", "moved")]
WITHOUT_REPLICATION = """redis.call('SET', KEYS[1], 1) redis.set_repl(redis.REPL_NONE) redis.call('DEL', KEYS[1])
redis.set_repl(redis.REPL_ALL) return redis.call('RPUSH', KEYS[1], 1)"""


def full_resyncs(primary):
    return int(info(primary)["sync_full"])


def looks(server):
    """Returns how often a leader or a handshake has read the fence."""
    return int(ask(server, "INFO", "commandstats").split(b"cmdstat_zscore:calls=")[1].split(b",")[0])


def has_only_data_id(server):
    """Returns true if the server has no key of the cluster but its data id, which may be missing."""
    return set(ask(server, "KEYS", "~q*")) <= {VIEW.encode()} and (ask(server, "GET", VIEW) or b"ids").startswith(
        b"ids"
    )


def changed(mark, field, change):
    fields = mark.split()
    fields[field] = b"%d" % change(int(fields[field]))
    return b" ".join(fields)


class TamperingTest(FaultsTest):
    def script(self, member, code, *arguments):
        with Resp(member.proxy.address()) as client:
            return client.ask("EVAL", code, 0, *arguments)

    def forge(self, member, mark):
        self.script(member, f"return redis.call('SET', '{VIEW}', ARGV[1])", mark)

    def incidents(self, member):
        return {one["kind"]: one for one in member.proxy.status()["incidents"]["active"]}


class Guard(TamperingTest):
    USERS = (
        "user default on nopass ~* &* +@all\nuser app on >p ~app:* +@read +@write +@scripting -@dangerous\n"
        "user wide on >p ~* &* +@all -@dangerous"
    )

    def test_a_restricted_user_reaches_neither_set_repl_nor_the_keys_of_the_cluster(self):
        for program in ("redis-server", valkey()):
            server = self.redis(program=program)
            proxy = self.quorate({"p": {"backends": [server.address], "users": self.USERS}})
            for user in ("app", "wide"):
                with self.subTest(program=program, user=user), Resp(proxy.address()) as client:
                    client.ask("AUTH", user, "p")
                    for code in (
                        "redis.set_repl(redis.REPL_NONE)",
                        "server['set' .. '_repl'](0)",
                        "#!lua\nredis.set_repl(redis.REPL_AOF)",
                    ):
                        self.assertIn(b"can't call redis.set_repl", client.ask("EVAL", code, 1, "app:k"))
                        name = client.ask("SCRIPT", "LOAD", code)
                        self.assertIn(b"can't call redis.set_repl", client.ask("EVALSHA", name, 1, "app:k"))
                    for code in (
                        "rawget(redis, 'set_repl')(0)",
                        "_G.redis.set_repl(0)",
                        "getfenv(0).redis.set_repl(0)",
                        "getmetatable(redis).__index.set_repl(0)",
                        "loadstring('redis.set_repl(0)')()",
                    ):
                        self.assertIsInstance(client.ask("EVAL", code, 1, "app:k"), Error, code)
                    library = "#!lua name=l\nredis.register_function('f', function() redis.set_repl(0) end)"
                    for words in (["FUNCTION", "LOAD", library], ["FUNCTION", "RESTORE", "x"], ["FCALL", "f", 0]):
                        self.assertRegex(client.ask(*words), b"^NOPERM")
                    client.ask("RPUSH", "app:l", 1)
                    for call in (
                        f"set {VIEW} x",
                        f"mset app:k 1 {VIEW} x",
                        f"copy app:l {VIEW}",
                        f"sort app:l store app:s store {VIEW}",
                        "zadd ~q:fence 1 x",
                        "publish ~q:e:1 1",
                    ):
                        reply = client.ask("EVAL", "return redis.call(unpack(ARGV))", 1, "app:k", *call.split())
                        self.assertIn(b"The user executing the script can't", reply, call)
                    self.assertEqual(
                        client.ask("EVAL", "return redis.call('set', KEYS[1], '~q:value')", 1, "app:k"), b"OK"
                    )
            self.assertEqual(ask(server, "KEYS", "~*"), [])


class Replicas(TamperingTest):
    def break_replicas(self, address):
        with Resp(address) as client:
            self.assertEqual(client.ask_all(FAIL_AT_REPLICAS)[1], b"OK")

    @slow
    def test_replicas_that_a_client_has_broken_get_a_full_resync_by_themselves(self):
        ((primary, *replicas),) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards)
        self.fill(member)
        before = full_resyncs(primary)
        self.through(member, "EVAL", WITHOUT_REPLICATION, 1, "own")
        wait_until(lambda: full_resyncs(primary) >= before + 2, "both resyncs")
        for replica in replicas:
            self.wait_until_replicates(member, replica, primary)
            self.assertEqual(ask(replica, "LRANGE", "own", 0, -1), [b"1"])
        primary.kill()
        self.assertEqual(self.through(member, "GET", "k7"), b"7")

    def lose_primary(self, consistency):
        """The primary dies before the leader has seen the errors of its replicas."""
        ((primary, *replicas),) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards, consistency)
        self.fill(member)
        member.proxy.freeze()
        self.break_replicas(primary.address)
        wait_until(lambda: all(info(one)["unexpected_error_replies"] == "1" for one in replicas), "the errors")
        primary.kill()
        member.proxy.thaw()
        return member, primary, replicas

    def assert_goes_on_with_the_keys(self, member, servers):
        self.assertEqual(self.through(member, "DBSIZE"), 100)
        (loss,) = wait_until(
            lambda: [one for one in member.proxy.status()["pools"][0]["failovers"]["newest"] if one["time"]], "a record"
        )
        self.assertRegex(loss["lost"], "^possibly some .* afterwards; .* failed to apply")
        self.wait_for_copies(member, [servers])
        for server in servers:
            self.assert_filled(server)

    def test_a_primary_that_comes_back_empty_is_not_preferred_to_a_broken_replica(self):
        member, primary, replicas = self.lose_primary("all")
        self.wait_for_refusal(member, replicas[1], "has skipped replicated commands")
        restart_empty(primary)
        self.assert_goes_on_with_the_keys(member, [primary, *replicas])

    @slow
    def test_a_broken_replica_takes_over_from_a_primary_that_is_given_up(self):
        member, primary, replicas = self.lose_primary("all")
        # While a replica still counts as in sync, --force gives nothing up.
        for replica in replicas:
            self.wait_for_refusal(member, replica, "has skipped replicated commands")
        empty = self.shard_server()
        self.ok(member.cli("backend", "replace", primary.address, empty.address, "--force", "--yes", "--no-wait"))
        self.assert_goes_on_with_the_keys(member, [*replicas, empty])

    @slow
    def test_async_does_not_wait_for_a_primary_that_can_only_come_back_empty(self):
        member, _, replicas = self.lose_primary("async")
        self.assert_goes_on_with_the_keys(member, replicas)

    @slow
    def test_an_old_snapshot_is_not_preferred_to_broken_replicas_whatever_the_marks_say(self):
        for name, forgery in (("a", lambda first: ["DEL", VIEW]), ("b", lambda first: ["SET", VIEW, first])):
            ((primary, *replicas),) = shards = self.shard_servers(copies=3)
            (member,) = self.found_with_shards(shards, names=name)
            first = ask(primary, "GET", VIEW)
            self.through(member, "SET", "k0", 0)
            member.proxy.freeze()
            ask(primary, "SET", VIEW, changed(first, 0, lambda _: 1000))
            ask(primary, "SAVE")
            ask(primary, "SET", VIEW, first)
            member.proxy.thaw()
            self.fill(member)
            member.proxy.freeze()
            ask(primary, *forgery(changed(first, 0, lambda _: 1)))
            self.break_replicas(primary.address)
            wait_until(lambda: all(info(one)["unexpected_error_replies"] == "1" for one in replicas), "the errors")
            primary.kill()
            primary.start()
            member.proxy.thaw()
            self.assertEqual(self.through(member, "GET", "k7"), b"7")
            wait_until(lambda: len(self.counting(member)) == 2, "the other replica to join without an operator")

    @slow
    def test_a_replica_keeps_its_keys_if_the_primary_dies_in_the_resync(self):
        for program, load in ((newer_redis("8.8"), "flushdb"), (valkey(), "flush-before-load")):
            with self.subTest(load):
                ((primary, replica),) = shards = self.shard_servers(
                    options=("--repl-diskless-load", load, "--rdbcompression", "no"), program=program
                )
                (member,) = self.found_with_shards(shards, names=load[-1])
                self.fill(member)
                self.through(member, "MSET", *(word for n in range(200) for word in (f"large{n}", "x" * 20_000)))
                ask(primary, "CONFIG", "SET", "rdb-key-save-delay", 50_000)
                self.break_replicas(member.proxy.address())
                wait_until(lambda: int(info(replica).get("master_sync_read_bytes", 0)) > 0, "the snapshot to begin")
                restart_empty(primary)
                self.wait_until_replicates(member, primary, replica)
                self.assert_filled(primary)
                wait_until(lambda: setting(replica, "repl-diskless-load") == load, "the server's own setting")

    @slow
    def test_a_replica_that_keeps_failing_waits_longer_for_each_resync(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        before = full_resyncs(primary)

        def has_failed_twice():
            self.break_replicas(member.proxy.address())
            return re.search(
                "again after a full resync.*2 failed joins, next attempt in", self.refusal(member, replica)
            )

        wait_until(has_failed_twice, "the second pause")
        wait_until(
            lambda: "do not restart or empty" in self.incidents(member).get("one_copy", {}).get("next", ""), "the hint"
        )
        self.wait_until_replicates(member, replica, primary)
        self.assertLessEqual(full_resyncs(primary), before + 4)


class ReservedKeys(TamperingTest):
    def test_no_command_names_a_key_of_the_cluster_in_a_pool_without_copies(self):
        server = self.redis()
        (member,) = self.found("a", {"backends": [server.address]})
        self.through(member, "RPUSH", "l", 1)
        large = "x" * 300_000
        with Resp(member.proxy.address()) as client:
            for words in (
                ["SET", VIEW, FOREIGN],
                ["SET", "~q:other", large],
                ["MSET", "a", large, VIEW, FOREIGN],
                ["RENAME", "l", VIEW],
                ["COPY", "l", VIEW],
                ["SORT", "l", "STORE", VIEW],
                ["GET", VIEW],
                ["ZADD", "~q:fence", 1, "x"],
                ["BLMOVE", "l", VIEW, "LEFT", "LEFT", 1],
                ["EVAL", f"return 1 --{large}", 1, VIEW],
            ):
                self.assertIn(b'keys that begin with "~q:"', client.ask(*words), words[0])
                self.assertRegex(client.ask_all([["MULTI"], words, ["EXEC"]])[2], b"^EXECABORT")
            self.assertEqual(client.ask("MSET", "~other", VIEW, "a", large), b"OK")
        self.assertTrue(has_only_data_id(server))

    def test_a_command_above_max_split_passes_if_its_keys_come_first(self):
        (member,) = self.found("a", {"backends": [self.redis().address], "max_split": "1MiB"})
        self.through(member, "SADD", "s", 1)
        large = "x" * 2_000_000
        with Resp(member.proxy.address()) as client:
            for words, reply in (
                (["MSET", "a", large], b"OK"),
                (["SMOVE", "s", "t", large], 0),
                (["EVAL", "return #ARGV[1]", 0, large], len(large)),
                (["EVAL", "return #ARGV[1]", 2, "a", "b", large], len(large)),
            ):
                self.assertEqual(client.ask(*words), reply)
            for words in (["MSET", "a", large, VIEW, 1], ["MSET", VIEW, large], ["EVAL", "return 1", 2, large, VIEW]):
                self.assertIsInstance(client.ask(*words), Error)

    def test_nor_does_a_command_of_memcached(self):
        (member,) = self.found("a", {"protocol": "memcached", "backends": [self.memcached().address]})
        with socket.create_connection(member.proxy.host_and_port()) as client, client.makefile("rb") as replies:
            for request, reply in (
                (b"set ~other 0 0 1", b"STORED"),
                (b"set ~q:origin 0 0 1", b"SERVER_ERROR"),
                (b"ms ~q:fence:1 1", b"SERVER_ERROR"),
                (b"ms fnE6b3JpZ2lu 1 b", b"SERVER_ERROR"),
            ):
                client.sendall(request + b"\r\n9\r\n")
                self.assertRegex(replies.readline(), b"^" + reply, request)


class Marks(TamperingTest):
    def assert_is_written_again(self, member, servers, before):
        def is_true():
            marks = {ask(one, "GET", VIEW) for one in servers}
            mark = marks.pop()
            return (
                not marks
                and isinstance(mark, bytes)
                and mark.split()[3:] == before.split()[3:]
                and int(mark.split()[0]) == self.shards(member)[0]["view"] < 1000
                and mark.split()[1] == before.split()[1]
                and int(mark.split()[2]) >> 32 == 1
                and all(ask(one, "TTL", VIEW) == -1 for one in servers)
            )

        wait_until(is_true, "the true mark")
        self.through(member, "SET", "k", "v")

    @slow
    def test_each_kind_of_forged_mark_is_written_again(self):
        (servers,) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        first = ask(servers[0], "GET", VIEW)
        for forgery in (
            lambda _: FOREIGN,
            lambda _: "garbage",
            lambda _: first,
            lambda mark: b"0" * 400 + mark,
            lambda mark: changed(mark, 0, lambda _: 2_000_000_000),
            lambda mark: changed(mark, 1, lambda _: 4_000_000_000),
            lambda mark: changed(mark, 2, lambda number: number + (1 << 32)),
        ):
            self.forge(member, forgery(ask(servers[0], "GET", VIEW)))
            self.assert_is_written_again(member, servers, first)
        for code in (
            f"redis.call('DEL', '{VIEW}')",
            f"redis.call('DEL', '{VIEW}') redis.call('SADD', '{VIEW}', 1)",
            f"redis.call('EXPIRE', '{VIEW}', 1000)",
            f"local mark = redis.call('GET', '{VIEW}') redis.call('SET', '{VIEW}', '{FOREIGN}') "
            f"redis.set_repl(redis.REPL_NONE) redis.call('SET', '{VIEW}', mark)",
        ):
            self.script(member, code)
            self.assert_is_written_again(member, servers, first)
        self.assertEqual((full_resyncs(servers[0]), member.proxy.status()["pools"][0]["failovers"]["newest"]), (1, []))

    def test_a_forged_mark_keeps_neither_a_new_proxy_out_nor_a_replica_from_its_promotion(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.fill(member)
        for loses_primary in (False, True):
            member.kill()
            ask(primary, "SET", VIEW, FOREIGN)
            wait_until(lambda: ask(replica, "GET", VIEW) == FOREIGN.encode(), "the replica to have the mark")
            if loses_primary:
                primary.kill()
            member.start()
            self.assertEqual(self.through(member, "GET", "k7"), b"7")

    def test_a_pool_without_copies_loses_a_forged_mark_and_a_forged_fence(self):
        server = self.redis()
        (member,) = self.found("a", {"backends": [server.address]})
        self.through(member, "SET", "k", "v")
        name = ask(server, "CLIENT", "LIST").split(b"name=q:proxy:")[1].split(b"/")[1].split(b":")[0]
        self.script(
            member, f"redis.call('SET', '{VIEW}', ARGV[1]) redis.call('ZADD', '~q:fence', 1e9, ARGV[2])", FOREIGN, name
        )
        wait_until(lambda: has_only_data_id(server), "the repair")
        member.kill()
        ask(server, "SET", VIEW, FOREIGN)
        member.start()
        self.assertEqual(self.through(member, "GET", "k"), b"v")

    @slow
    def test_a_full_server_loses_a_forged_mark_and_a_fence_of_the_wrong_type(self):
        server = self.redis("--maxmemory", "3mb")
        (member,) = self.found("a", {"backends": [server.address]})
        self.through(member, "SET", "k", "v")
        self.script(
            member,
            f"redis.call('MSET', '{VIEW}', ARGV[1], '~q:fence', 'x') redis.call('SETRANGE', 'k', 4e6, 'x')",
            FOREIGN,
        )
        wait_until(lambda: has_only_data_id(server), "the repair")

    @slow
    def test_a_fence_of_the_wrong_type_stops_no_migration(self):
        old, new = self.redis(), self.redis()
        (member,) = self.found("a", {"backends": [old.address]})
        self.fill(member)
        self.script(member, "redis.call('SET', '~q:fence', 'x')")
        self.ok(member.cli("backend", "replace", old.address, new.address, "--yes", "--no-wait"))
        wait_until(
            lambda: self.through(member, "INCR", "n")
            and int(ask(new, "GET", "n") or 0) > int(ask(old, "GET", "n") or 0),
            "the cutover",
        )
        self.assert_filled(new)

    @slow
    def test_a_mark_is_forged_if_it_comes_before_the_first_look_at_an_empty_server(self):
        server = self.shard_server()
        (member,) = self.found("a", {"backends": [server.address]})
        self.through(member, "SET", "k", "v")
        self.forge(member, FOREIGN)
        wait_until(lambda: has_only_data_id(server), "the first repair")
        member.kill()
        restart_empty(server)
        ask(server, "SET", VIEW, FOREIGN)
        self.through(member.start(), "SET", "k", "v")
        self.assertTrue(has_only_data_id(server))

    @slow
    def test_a_mark_stays_and_the_pool_serves_if_the_claim_cannot_be_read(self):
        server = self.redis("--rename-command", "CONFIG", "")
        (member,) = self.found("a", {"backends": [server.address]})
        self.through(member, "SET", "k", "v")
        self.forge(member, FOREIGN)
        wait_until(
            lambda: f"send it DEL {VIEW}" in self.incidents(member).get("mark_changed", {}).get("why", ""), "the hint"
        )
        member.kill()
        self.assertEqual(self.through(member.start(), "GET", "k"), b"v")
        self.assertEqual(ask(server, "GET", VIEW), FOREIGN.encode())
        ask(server, "DEL", VIEW)
        wait_until(lambda: not self.incidents(member), "the incident to end")

    @slow
    def test_the_hint_names_the_client_that_keeps_a_replica_from_getting_in_sync(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards, "async")
        replica.kill()

        def is_named():
            ask(primary, "SET", VIEW, FOREIGN)
            if not replica.child.runs() and "mark_changed" in self.incidents(member):
                replica.start()
            return "find the client" in self.incidents(member).get("one_copy", {}).get("next", "")

        wait_until(is_named, "the hint")

    @slow
    def test_the_advice_for_a_forged_mark_that_has_outlived_its_server_helps(self):
        server = self.shard_server()
        (member,) = self.found_with_shards([[server]])
        self.fill(member)
        member.kill()
        ask(server, "SET", VIEW, FOREIGN)
        ask(server, "SAVE")
        server.kill()
        server.start()
        self.wait_for_refusal(member.start(), server, f"delete its key {VIEW}")
        ask(server, "DEL", VIEW)
        self.assertEqual(self.through(member, "GET", "k7"), b"7")

    @slow
    def test_marks_get_their_mac_and_claim_only_with_cluster_version_4(self):
        servers = self.shard_servers()[0]
        peer = f"{HOST}:{free_port()}"
        member = self.member(
            "a",
            {"consistency": "all", "backends": [[one.address for one in servers]]},
            listen=peer,
            bootstrap=[f"a={peer}"],
            max_cluster_version=3,
        ).start()
        self.wait_for_copies(member, [servers])
        self.assertEqual((ask(servers[0], "GET", VIEW).split()[2], setting(servers[0], CLAIM)), (b"0", ""))
        member.kill()
        del member.cluster["max_cluster_version"]
        member.write_config()
        member.start()
        wait_until(lambda: member.cli("member", "raise-version", "--yes") and member.has_newest_version(), "the raise")
        wait_until(lambda: ask(servers[1], "GET", VIEW).split()[2] != b"0", "the MAC")
        self.through(member, "SET", "k", "v")
        self.assertEqual((full_resyncs(servers[0]), self.stage(member, servers[1])), (1, "in-sync"))

    def assert_yields(self, loser, winner, servers, words):
        self.assertEqual(self.through(winner, "GET", "k7"), b"7")
        self.wait_for_copies(winner, [servers])
        for server in servers:
            self.wait_for_refusal(loser, server, words)
        marks = [ask(one, "GET", VIEW) for one in servers]
        polls = int(info(servers[0])["total_commands_processed"])
        wait_until(lambda: int(info(servers[0])["total_commands_processed"]) > polls + 600, "further polls")
        self.assertEqual([ask(one, "GET", VIEW) for one in servers], marks)

    @slow
    def test_a_cluster_leaves_its_servers_to_another_one_that_adopts_them(self):
        (servers,) = shards = self.shard_servers()
        (old,) = self.found_with_shards(shards)
        self.fill(old)
        old_mark = ask(servers[0], "GET", VIEW)
        peer = f"{HOST}:{free_port()}"
        new = self.member(
            "z",
            {"consistency": "all", "backends": [[one.address for one in servers]]},
            listen=peer,
            bootstrap=[f"z={peer}"],
        ).start()
        wait_until(
            lambda: new.cli("pool", "adopt", "--yes").returncode == 0 and new.has_newest_version(), "the founding"
        )
        wait_until(
            lambda: self.shards(new) and (self.shards(new)[0]["view"] or new.cli("pool", "adopt", "--yes") is None),
            "the adoption",
        )
        self.assert_yields(old, new, servers, "of another cluster")
        new.proxy.freeze()
        claim = setting(servers[0], CLAIM)
        for words in (["DEL", VIEW], ["SET", VIEW, old_mark]):
            ask(servers[0], *words)
            before = int(info(servers[0])["total_commands_processed"])
            wait_until(lambda: int(info(servers[0])["total_commands_processed"]) > before + 200, "further polls")
            for server in servers:
                self.wait_for_refusal(old, server, "is claimed by another cluster")
            self.assertEqual((setting(servers[0], CLAIM), info(servers[1])["role"]), (claim, "slave"))
        new.proxy.thaw()
        self.through(new, "SET", "k", "v")

    @slow
    def test_a_generation_leaves_its_servers_to_a_newer_one(self):
        (servers,) = shards = self.shard_servers()
        recovered, *others = members = self.found_with_shards(shards, names="abc")
        self.fill(recovered)
        recovered.kill()
        leader = self.leader(members)
        # With another secret, the others do not learn that they were left out.
        recovered.cluster["secret"] = "another secret of this cluster"
        recovered.write_config()
        self.ok(run(QUORATE, "member", "recover", "--force", "--config", recovered.config))
        recovered.start()
        wait_until(lambda: setting(servers[0], CLAIM).split("-")[2] != "1", "the claim of the new generation")
        wait_until(lambda: "a newer map" in leader.cli("status").stdout, "the older generation to notice")
        self.assert_yields(leader, recovered, servers, "")
        self.assertTrue(all(one.runs() for one in others))

    @slow
    def test_a_pool_without_copies_leaves_the_mark_of_a_cluster_that_takes_its_server(self):
        server = self.shard_server()
        (plain,) = self.found("z", {"backends": [server.address]})
        self.fill(plain)
        (other,) = self.found_with_shards([[server]])
        self.through(other, "GET", "k7")
        mark = ask(server, "GET", VIEW)
        before = looks(server)
        wait_until(lambda: looks(server) >= before + 8, "the looks of both leaders")
        self.assertEqual((ask(server, "GET", VIEW), plain.proxy.events("forged key of the cluster")), (mark, []))


if __name__ == "__main__":
    harness.main()
