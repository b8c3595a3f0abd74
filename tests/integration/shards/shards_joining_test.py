"""Which servers may join a shard, what a join does to them, and what an operator can break."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from types import SimpleNamespace

import harness
from harness import HOST, free_port, newer_redis, slow, valkey, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import VIEW, FaultsTest, ask, info, mark_with_view, setting, view_at
from harness.tcp import TcpRelay

RIGHTS = (
    "+@all",
    "-@admin",
    "+config|get",
    "+config|set",
    "+config|rewrite",
    "+replicaof",
    "+failover",
    "+replconf",
    "+psync",
    "+acl|setuser",
    "+client|kill",
    "+client|list",
    "~*",
    "&*",
)


class Joining(FaultsTest):
    def test_the_first_primary_keeps_its_keys_and_the_replica_forgets_the_password(self):
        ((primary, replica),) = shards = self.shard_servers()
        ask(primary, "SET", "k", "v")
        (member,) = self.found_with_shards(shards)
        self.assertEqual(ask(replica, "GET", "k"), b"v")
        self.assertEqual(setting(replica, "masteruser"), "quorate-replica")
        wait_until(lambda: setting(replica, "masterauth") == "forgotten", "the password to be forgotten")
        wait_until(lambda: view_at(replica) == self.shards(member)[0]["view"], "the view of the map")
        self.assertNotRegex(member.proxy.log(), "\\b[0-9a-f]{32}\\b")

    def test_servers_with_a_user_that_has_only_the_documented_rights_fail_over(self):
        ((old, new),) = shards = self.shard_servers(
            options=(
                "--user",
                "default",
                "off",
                "--user",
                "proxy",
                "on",
                ">secret",
                *RIGHTS,
                "--user",
                "test",
                "on",
                ">test",
                "+@all",
                "~*",
            )
        )
        old.login = new.login = ("test", "test")
        backends = [[{"address": one.address, "user": "proxy", "password": "secret"} for one in (old, new)]]
        (member,) = self.found("a", {"consistency": "all", "backends": backends})
        self.wait_for_copies(member, shards)
        self.fill(member)
        self.ok(member.cli("backend", "drain", old.address, "--yes"))
        self.wait_for_stage(member, new, "primary")
        self.ok(member.cli("backend", "ready", old.address))
        self.wait_until_replicates(member, old, new)
        new.kill()
        self.wait_for_stage(member, old, "primary")
        self.assert_filled(old)

    def test_a_first_server_that_is_a_writable_replica_serves_no_client(self):
        source = self.shard_server("--repl-diskless-sync-delay", "0")
        first = self.shard_server("--replicaof", HOST, str(source.port), "--replica-read-only", "no")
        wait_until(lambda: info(first)["master_link_status"] == "up", "the link")
        pool = {"consistency": "none", "close_on_failure": False, "backends": [[first.address, source.address]]}
        (member,) = self.found("a", pool)
        with Resp(member.proxy.address()) as client:
            self.assertIsInstance(client.ask("SET", "k", "v"), Error)
            self.assertIsNone(ask(first, "GET", "k"))
            member.change(do="pool set", pool="p", consistency="all")
            self.wait_for_refusal(member, first, "writable replica")
            ask(first, "REPLICAOF", "NO", "ONE")
            self.wait_until_replicates(member, source, first)
            wait_until(lambda: client.ask("SET", "k", "v") == b"OK", "the shard to serve")
        self.assertEqual(ask(source, "GET", "k"), b"v")

    def test_servers_on_unix_sockets_reach_each_other_by_replicate_from(self):
        servers = [self.shard_server("--unixsocket", self.path(f"{n}.sock")) for n in range(2)]
        backends = [
            [
                {"address": "unix:" + self.path(f"{n}.sock"), "replicate_from": one.address}
                for n, one in enumerate(servers)
            ]
        ]
        (member,) = self.found("a", {"consistency": "all", "backends": backends})
        self.fill(member)
        wait_until(lambda: len(self.counting(member)) == 2, "the replica to be in sync")
        self.assert_filled(servers[1])

    def test_a_full_noeviction_server_joins_and_is_promoted_with_its_own_limit(self):
        ((old, new),) = shards = self.shard_servers()
        ask(old, "SETRANGE", "large", 8 << 20, "x")
        for one in (old, new):
            ask(one, "CONFIG", "SET", "maxmemory", "4mb")
        (member,) = self.found_with_shards(shards)
        self.wait_until_replicates(member, new, old)
        old.kill()
        self.wait_for_stage(member, new, "primary")
        self.assertEqual(self.through(member, "STRLEN", "large"), (8 << 20) + 1)
        self.assertEqual(setting(new, "maxmemory"), str(4 << 20))
        self.assertTrue(ask(new, "SET", "k", "v").startswith(b"OOM"))

    @slow
    def test_a_replica_with_a_full_disk_says_so_and_stops_no_write(self):
        primary, replica = self.shard_server(), self.shard_server()
        os.rmdir(replica.folder)
        (member,) = self.found_with_shards([[primary, replica]], wait=False)
        self.fill(member)
        wait_until(lambda: self.refusal(member, replica), "a refusal", 40)
        self.assertNotIn(self.stage(member, replica), ("awaited", "in-sync"))
        self.through(member, "SET", "k", "v")

    def test_a_primary_with_a_full_disk_is_replaced(self):
        ((old, new),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.fill(member)
        self.wait_until_replicates(member, new, old)
        self.break_disk(old)
        self.wait_for_stage(member, new, "primary")
        self.assertEqual(self.through(member, "GET", "k7"), b"7")
        self.through(member, "SET", "k", "v")


@slow
class LargeData(FaultsTest):
    def slow_join(self):
        """Returns (member, primary, replica). The replica takes 2 s to load, and says so."""
        primary = self.shard_server("--enable-debug-command", "yes")
        replica = self.shard_server("--key-load-delay", "20000", "--loading-process-events-interval-bytes", "1024")
        ask(primary, "MSET", *(word for n in range(100) for word in (f"k{n}", os.urandom(1024))))
        (member,) = self.found_with_shards([[primary, replica]], wait=False)
        return member, primary, replica

    def test_a_join_outlasts_the_health_checks_that_a_loading_server_fails(self):
        member, primary, replica = self.slow_join()
        wait_until(lambda: member.proxy.events("replica in sync"), "the replica to be in sync")
        self.assertNotIn("replica dropped", member.proxy.log().split("replica in sync")[0])

    def test_a_full_resync_that_never_suffices_is_told_and_pauses(self):
        member, primary, replica = self.slow_join()

        def is_told():
            if info(replica)["loading"] == "1":
                ask(primary, "DEBUG", "CHANGE-REPL-ID")
                ask(primary, "CLIENT", "KILL", "TYPE", "replica")
            return "could not join" in self.refusal(member, replica)

        wait_until(is_told, "the join to fail")

    def test_a_replica_that_lacks_more_than_the_backlog_catches_up_without_a_full_resync(self):
        ((primary, replica),) = shards = self.shard_servers(options=("--maxmemory", "160mb"))
        (member,) = self.found_with_shards(shards)
        replica.freeze()
        with Resp(primary.address) as client:
            for _ in range(60):
                client.ask("SET", "large", b"x" * (1 << 20))
        self.wait_for_stage(member, replica, None)
        replica.thaw()
        self.wait_until_replicates(member, replica, primary)
        self.assertEqual(info(primary)["sync_full"], "1")


class LateForTheLeader(TcpRelay):
    """Holds the leader's polls back until `answers` is set. Health checks pass."""

    def __init__(self, test, target):
        self.answers = threading.Event()
        super().__init__(test, target)
        test.addCleanup(self.answers.set)

    def requests(self, pieces, number):
        for piece in pieces:
            if b"q:leader:" in piece:
                self.answers.wait()
            yield piece


@slow
class MissedPolls(FaultsTest):
    def check_wait(self, member, new, seconds, *words):
        with ThreadPoolExecutor() as pool:
            command = pool.submit(member.cli, *words, "--yes")
            try:
                self.wait_for_refusal(member, new, "does not answer the cluster's leader")
                wait([command], seconds)
            finally:
                new.answers.set()
            self.ok(command.result())
        self.assertEqual(self.stage(member, new), "in-sync")

    def test_backend_replace_waits_until_the_new_server_answers(self):
        ((_, old),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        new = LateForTheLeader(self, self.shard_server().address)
        self.check_wait(member, new, 1, "backend", "replace", old.address, new.address)

    def test_apply_removes_a_server_when_the_one_that_replaces_it_has_answered(self):
        ((primary, _),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        new = LateForTheLeader(self, self.shard_server().address)
        member.change(do="backend add", pool="p", address=new.address, shard=self.shards(member)[0]["name"])
        member.pools["p"]["backends"] = [[primary.address, new.address]]
        member.write_config()
        self.check_wait(member, new, 6, "apply", member.config)  # a refusal ends it after 5 s


class Refusing(FaultsTest):
    def refused(self, primary, other, words):
        (member,) = self.found_with_shards([[primary, other]], wait=False)
        self.wait_for_refusal(member, other, words)
        self.fill(member)
        wait_until(lambda: words in "".join(member.proxy.events("server cannot join")), "the log line")
        self.assertEqual(info(other)["role"], "master")
        return member

    def test_a_server_with_keys_in_any_database_joins_only_after_flushall(self):
        ((primary, other),) = self.shard_servers()
        ask(primary, "SET", "k", "v")
        with Resp(other.address) as client:
            client.ask_all([("SELECT", 5), ("SET", "precious", 1)])
            member = self.refused(primary, other, "keys")
            self.assertEqual(client.ask_all([("GET", "precious"), ("FLUSHALL",)]), [b"1", b"OK"])
        self.wait_until_replicates(member, other, primary)
        wait_until(lambda: not self.refusal(member, other), "the refusal to end")

    def test_a_server_with_the_keys_of_another_shard_is_refused(self):
        ((primary, other),) = self.shard_servers()
        ask(primary, "SET", "k", "v")
        ask(other, "SET", "precious", 1)
        member = self.refused(primary, other, "keys")
        ask(other, "SET", VIEW, f"1 0 0 {1:032} 1 p other")
        self.wait_for_refusal(member, other, "has the data of other of pool p of another cluster")
        self.assertEqual(ask(other, "GET", "precious"), b"1")

    def test_two_shards_do_not_fight_for_one_server_with_two_addresses(self):
        ((first, second),) = self.shard_servers()
        shared = self.shard_server("--unixsocket", self.path("s.sock"))
        alias = SimpleNamespace(address="unix:" + self.path("s.sock"))
        backends = [
            [first.address, shared.address],
            [second.address, {"address": alias.address, "replicate_from": shared.address}],
        ]
        (member,) = self.found("a", {"consistency": "all", "backends": backends})
        wait_until(
            lambda: any("is the same server as p/" in self.refusal(member, one) for one in (shared, alias)),
            "one address to be refused",
        )

    def test_a_node_of_redis_cluster_is_refused(self):
        other = self.shard_server("--cluster-enabled", "yes", "--cluster-port", str(free_port()))
        self.refused(self.shard_server(), other, "cluster-enabled")

    def test_a_server_that_a_sentinel_watches_is_refused(self):
        ((primary, other),) = self.shard_servers()
        port = free_port()
        file = self.write("sentinel.conf", f"bind {HOST}\nport {port}\nsentinel monitor m {HOST} {other.port} 1\n")
        sentinel = self.spawn(["redis-server", file, "--sentinel"], self.path("sentinel.log"))
        wait_until(lambda: ask(other, "PUBSUB", "NUMSUB", "__sentinel__:hello")[1], "the Sentinel")
        member = self.refused(primary, other, "Sentinel")
        sentinel.kill()
        self.wait_until_replicates(member, other, primary)

    def test_a_server_with_less_memory_is_refused(self):
        self.refused(self.shard_server("--maxmemory", "200mb"), self.shard_server("--maxmemory", "100mb"), "maxmemory")

    def test_a_server_with_another_eviction_policy_is_refused(self):
        self.refused(
            self.shard_server("--maxmemory", "200mb"),
            self.shard_server("--maxmemory", "200mb", "--maxmemory-policy", "allkeys-lru"),
            "policy",
        )

    def test_a_server_without_a_right_is_refused_with_the_name_of_the_command(self):
        other = self.shard_server("--user", "default", "on", "nopass", "~*", "&*", "+@all", "-replicaof")
        self.refused(self.shard_server(), other, "replicaof")

    def test_a_server_without_config_is_refused(self):
        self.refused(self.shard_server(), self.shard_server("--rename-command", "CONFIG", ""), "CONFIG")


class Meddling(FaultsTest):
    def setUp(self):
        super().setUp()
        acl = self.write("users.acl", "user default on nopass ~* &* +@all\n")
        ((self.primary, self.replica),) = shards = self.shard_servers(options=("--aclfile", acl))
        (self.proxy,) = self.found_with_shards(shards)
        self.fill(self.proxy)
        self.wait_until_replicates(self.proxy, self.replica, self.primary)

    def assert_repaired(self):
        """The shard takes writes, and survives its primary."""
        self.through(self.proxy, "SET", "later", 1)
        wait_until(lambda: ask(self.replica, "GET", "later") == b"1", "the replica to be filled", 40)
        self.wait_until_replicates(self.proxy, self.replica, self.primary)
        self.primary.kill()
        self.wait_for_stage(self.proxy, self.replica, "primary")
        self.assertEqual(self.through(self.proxy, "GET", "later"), b"1")

    def test_acl_load_at_the_primary_ends_the_link_and_the_replica_joins_again(self):
        self.assertEqual(ask(self.primary, "ACL", "LOAD"), b"OK")
        self.assert_repaired()
        self.assert_filled(self.replica)

    def test_a_replica_that_an_operator_has_promoted_joins_again(self):
        self.assertEqual(ask(self.replica, "REPLICAOF", "NO", "ONE"), b"OK")
        self.assert_repaired()
        self.assert_filled(self.replica)

    @slow
    def test_a_replica_that_an_operator_has_given_another_primary_is_not_promoted(self):
        stranger = self.shard_server()
        ask(stranger, "SET", VIEW, ask(self.primary, "GET", VIEW))
        self.proxy.proxy.freeze()
        ask(self.replica, "CONFIG", "SET", "masteruser", "", "masterauth", "")
        ask(self.replica, "REPLICAOF", HOST, stranger.port)
        wait_until(lambda: ask(self.replica, "GET", "k7") is None, "the replica to be emptied")
        self.primary.kill()
        self.proxy.proxy.thaw()
        self.wait_for_refusal(self.proxy, self.primary, "no replica is in sync")
        with Resp(self.proxy.proxy.address()) as client:
            self.assertIsInstance(client.ask("GET", "k7"), Error)
        self.assertEqual(self.stage(self.proxy, self.primary), "primary")

    def test_a_replicaof_does_not_replace_the_data_of_the_only_copy(self):
        stranger = self.shard_server("--repl-diskless-sync-delay", "0")
        self.replica.kill()
        self.proxy.proxy.freeze()
        self.assertEqual(ask(self.primary, "REPLICAOF", HOST, stranger.port), b"OK")
        wait_until(lambda: ask(stranger, "ACL", "LOG") or info(stranger)["sync_full"] != "0", "a login")
        self.proxy.proxy.thaw()
        self.through(self.proxy, "SET", "later", 1)
        self.assert_filled(self.primary)

    def test_a_former_primary_lets_nobody_replicate_from_it(self):
        self.ok(self.proxy.cli("backend", "drain", self.primary.address, "--yes"))
        self.ok(self.proxy.cli("backend", "ready", self.primary.address))
        self.wait_until_replicates(self.proxy, self.primary, self.replica)
        self.assertIn(b"off", ask(self.primary, "ACL", "GETUSER", "quorate-replica")[1])

    def test_a_primary_that_an_operator_has_made_a_replica_does_not_stop_the_shard(self):
        self.assertEqual(ask(self.primary, "REPLICAOF", HOST, free_port()), b"OK")
        self.through(self.proxy, "SET", "later", 1)
        self.assertEqual(self.through(self.proxy, "GET", "k7"), b"7")
        self.wait_for_copies(self.proxy, [[self.primary, self.replica]])

    def wait_for_view(self, least):
        wait_until(lambda: view_at(self.primary) >= least, "the view to return")

    @slow
    def test_a_view_that_swapdb_has_taken_away_or_set_back_is_written_again(self):
        view = view_at(self.primary)
        with Resp(self.primary.address) as client:
            self.assertEqual(client.ask("SWAPDB", 0, 1), b"OK")
            self.wait_for_view(view)
            older = mark_with_view(self.primary, view - 1)
            client.ask_all([("SELECT", 1), ("SET", VIEW, older), ("SWAPDB", 0, 1)])
        self.wait_for_view(view)
        self.assert_repaired()
        self.assert_filled(self.replica)

    def test_writes_go_on_while_eviction_takes_the_view(self):
        for one in (self.primary, self.replica):
            ask(one, "CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory-eviction-tenacity", 100)
        for _ in range(3):
            view = view_at(self.primary)
            with Resp(self.primary.address) as client:
                client.ask_all([("CONFIG", "SET", "maxmemory", 1), ("GET", VIEW), ("CONFIG", "SET", "maxmemory", 0)])
            self.through(self.proxy, "SET", "k", "v")
            self.wait_for_view(view)
        self.assertGreater(int(info(self.primary)["evicted_keys"]), 100)
        self.assert_repaired()

    def test_a_replica_is_promoted_although_the_view_was_evicted_just_before(self):
        self.proxy.proxy.freeze()
        self.assertEqual(ask(self.primary, "DEL", VIEW), 1)
        wait_until(lambda: ask(self.replica, "GET", VIEW) is None, "the replica to lose the view")
        self.primary.kill()
        self.proxy.proxy.thaw()
        self.assertEqual(self.through(self.proxy, "GET", "k7"), b"7")


class NewerServers(FaultsTest):
    def goes_through_all_steps(self, program, *options):
        ((first, second),) = shards = self.shard_servers(options=options, program=program)
        (member,) = self.found_with_shards(shards, request_timeout="30s")
        adder = self.adder(member)
        self.ok(member.cli("backend", "drain", first.address, "--yes"))
        self.wait_for_stage(member, second, "primary")
        self.ok(member.cli("backend", "ready", first.address))
        self.wait_until_replicates(member, first, second)
        self.assertEqual(adder.errors, [])
        second.kill()
        adder.goes_on()
        second.start()
        self.wait_until_replicates(member, second, first)
        self.assert_nothing_lost(member, adder)

    @slow
    def test_redis_7_4_joins_hands_over_and_fails_over(self):
        self.goes_through_all_steps(newer_redis("7.4"))

    def test_redis_8_8_joins_hands_over_and_fails_over(self):
        self.goes_through_all_steps(newer_redis("8.8"))

    @slow
    def test_valkey_joins_hands_over_and_fails_over(self):
        self.goes_through_all_steps(valkey())

    @slow
    def test_valkey_with_two_channels_joins_hands_over_and_fails_over(self):
        self.goes_through_all_steps(valkey(), "--dual-channel-replication-enabled", "yes")


if __name__ == "__main__":
    harness.main()
