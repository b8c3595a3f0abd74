"""`quorate pool release` gives the servers back, and no proxy takes them over again."""

import time

import harness
from harness import HOST, free_port, slow, wait_until
from harness.resp import Resp
from harness.shard_faults import FaultsTest, ask, info, restart_empty, setting

CHANGED = (
    "repl-backlog-size",
    "repl-diskless-sync-delay",
    "min-replicas-to-write",
    "replica-serve-stale-data",
    "client-output-buffer-limit",
    "replica-announce-ip",
    "replica-announce-port",
    "masteruser",
)


class Release(FaultsTest):
    def with_password(self, *lines):
        server = self.server_with_file()
        server.kill()
        self.write(f"{server.port}.conf", "\n".join(["requirepass word", "replica-serve-stale-data no", *lines, ""]))
        server.login = ["word"]
        return server.start()

    def found_shard(self, servers, names="a", **login):
        backends = [[{"address": one.address, "password": "word", **login} for one in servers]]
        members = self.found(names, {"consistency": "all", "backends": backends})
        self.wait_for_copies(members[0], [servers])
        return members

    def assert_replicates(self, primary, replica):
        value = str(time.monotonic()).encode()
        self.assertEqual(ask(primary, "SET", "probe", value), b"OK")
        wait_until(lambda: ask(replica, "GET", "probe") == value, "the replica to follow")

    def assert_plain(self, servers, settings):
        for server in servers:
            self.assertEqual([setting(server, name) for name in CHANGED], settings)
            self.assertEqual(ask(server, "KEYS", "~q:*"), [])
            self.assertEqual(ask(server, "ACL", "USERS"), [b"default"])

    @slow
    def test_the_replica_survives_a_reconnect_and_a_restart_of_everything(self):
        replica, primary = servers = self.with_password(), self.with_password()
        settings = [setting(primary, name) for name in CHANGED]
        (member,) = self.found_shard(servers)
        self.ok(member.cli("backend", "drain", replica.address, "--yes"))
        self.assertIn("is not in sync", member.cli("pool", "release", "--yes").stderr)
        self.ok(member.cli("backend", "ready", replica.address))
        self.wait_for_copies(member, [servers])
        ask(primary, "SET", "~q:d:1:canary", 1)
        with Resp(primary.address) as client:
            client.ask_all([("AUTH", "word"), ("SELECT", 2), ("ZADD", "~q:fence", 1, "p")])
        self.assertIn(f"{replica.address} stays a replica", self.ok(member.cli("pool", "release", "--dry-run")))
        adder = self.adder(member)
        self.ok(member.cli("pool", "release", "--yes"))
        adder.goes_on()
        adder.stop()
        self.assertEqual(adder.errors, [])
        self.assert_plain(servers, settings)
        self.assertNotIn("db2", info(primary))
        ask(primary, "CLIENT", "KILL", "TYPE", "replica")
        self.assert_replicates(primary, replica)
        member.kill()
        ask(primary, "SAVE")
        for server in servers:
            server.kill()
            server.start()
        self.assert_replicates(primary, replica)
        member.start()
        self.assertEqual(self.through(member, "DBSIZE"), 2)
        self.assertIn("released already", self.ok(member.cli("pool", "release", "--yes")))
        self.assertIn("was released", member.cli("pool", "set", "--consistency", "all", "--yes").stderr)
        self.assert_plain(servers, settings)

    @slow
    def test_a_frozen_leader_with_an_old_map_leaves_the_servers_alone(self):
        servers = self.with_password(), self.with_password()
        settings = [setting(servers[0], name) for name in CHANGED]
        members = self.found_shard(servers, "abc")
        old = self.leader(members)
        others = [one for one in members if one is not old]
        old.proxy.freeze()
        self.leader(others)
        wait_until(lambda: others[0].cli("pool", "release", "--yes").returncode == 0, "the release")
        for one in others:
            one.proxy.freeze()
        old.proxy.thaw()
        wait_until(lambda: not old.member_status()["has_leader"], "the old leader to step down")
        self.assert_plain(servers, settings)
        self.assertEqual(setting(servers[1], "masterauth"), "word")
        for one in others:
            one.proxy.thaw()

    @slow
    def test_a_voter_whose_file_still_has_the_pool_does_not_take_the_servers_again(self):
        other = {"protocol": "redis", "backends": [self.redis().address]}
        a, *late = self.found_shard((self.with_password(), self.with_password()), "abc")
        self.ok(a.cli("pool", "release", "--yes"))
        a.pools = {"q": {**other, "listen": f"{HOST}:{free_port()}"}}
        a.write_config()
        self.ok(a.cli("reload"))
        self.ok(a.cli("pool", "remove", "-p", "p", "--yes"))
        for member in late:
            wait_until(lambda: "it was released and removed" in member.get("/readyz?verbose")[1], "the refusal")
            self.assertFalse(member.epoch("p"))
        # Such a proxy can still take the file that follows the Sentinels.
        listen = member.pools["p"]["listen"]
        seeds = {"discovery": "sentinel", "sentinel_name": "main", "backends": [f"{HOST}:{free_port()}"]}
        member.pools = {"p": {"protocol": "redis", "listen": listen, **seeds}}
        member.write_config()
        self.ok(member.cli("reload"))

    @slow
    def test_an_unfinished_release_goes_on_and_empties_no_replica(self):
        user = "user proxy on >word ~* &* +@all"
        primary, replica = servers = self.with_password(user), self.with_password(user)
        (member,) = self.found_shard(servers, user="proxy")
        self.through(member, "SET", "k", "v")
        ask(replica, "ACL", "SETUSER", "proxy", "-replicaof")
        self.assertIn("is not finished", member.cli("pool", "release", "--yes").stderr)
        wait_until(
            lambda: any(
                one["command"].startswith("quorate pool release -p p")
                for one in member.proxy.status()["incidents"]["active"]
            ),
            "the incident",
        )
        member.kill()
        ask(replica, "SAVE")
        replica.kill()
        replica.start()
        member.start()
        ask(primary, "SAVE")
        primary.kill()
        primary.start()
        wait_until(lambda: "may have keys that" in member.cli("pool", "release", "--yes").stderr, "the refusal")
        restart_empty(replica)
        self.ok(member.cli("pool", "release", "--yes"))
        self.assert_replicates(primary, replica)
        self.assertEqual((ask(replica, "GET", "k"), setting(replica, "masteruser")), (b"v", "proxy"))

    @slow
    def test_a_replica_gets_no_login_that_may_not_replicate(self):
        user = "user proxy on >word ~* &* +@all"
        primary, replica = servers = self.with_password(user), self.with_password(user)
        (member,) = self.found_shard(servers, user="proxy")
        for command in "psync", "replconf":
            ask(primary, "ACL", "SETUSER", "proxy", "+@all", f"-{command}")
            self.assertRegex(member.cli("pool", "release", "--yes").stderr, r"nothing was changed.*\+psync \+replconf")
        ask(primary, "ACL", "SETUSER", "proxy", "+@all")
        self.assertIn("included files have no `replicaof`", self.ok(member.cli("pool", "release", "--yes")))
        self.assert_replicates(primary, replica)

    @slow
    def test_each_shard_becomes_a_primary_with_replicas_and_the_ring_stays(self):
        shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards, "async")
        keys = [f"k{number}" for number in range(20)]
        for key in keys:
            self.through(member, "SET", key, key)
        self.assertIn("spread over 2 primaries", self.ok(member.cli("pool", "release", "--dry-run")))
        self.assertIn(
            "because it has no file: start it with `replicaof", self.ok(member.cli("pool", "release", "--yes"))
        )
        self.assertEqual([self.through(member, "GET", key).decode() for key in keys], keys)
        for primary, replica in shards:
            ask(primary, "CLIENT", "KILL", "TYPE", "replica")
            self.assert_replicates(primary, replica)

    def test_the_claim_leaves_the_file_of_a_pool_that_has_had_copies(self):
        server = self.server_with_file()
        (member,) = self.found_with_shards([[server]])
        wait_until(lambda: int(setting(server, "repl-backlog-size")) >= 64 << 20, "the cluster's settings")
        self.ok(member.cli("pool", "set", "--consistency", "none", "--yes"))
        wait_until(lambda: int(setting(server, "repl-backlog-size")) < 64 << 20, "the server's own settings")
        self.assertRegex(setting(server, "cluster-announce-ip"), "^q-")
        ask(server, "CONFIG", "REWRITE")
        self.ok(member.cli("pool", "release", "--yes"))
        with open(server.command[1]) as file:
            self.assertNotIn('"q-', file.read())

    def test_a_pool_without_copies_loses_only_quorates_keys_and_a_quorum_pool_is_refused(self):
        self.other_pools = {"q": {"consistency": "quorum", "backends": [self.redis().address for _ in range(3)]}}
        server = self.redis("--rename-command", "CONFIG", "")
        (member,) = self.found("a", {"backends": [server.address]})
        ask(server, "ZADD", "~q:fence", 1, "p")
        ask(server, "SET", "k", "v")
        self.assertIn("is a quorum pool", member.cli("pool", "release", "-p", "q", "--yes").stderr)
        self.ok(member.cli("pool", "release", "-p", "p", "--yes"))
        self.assertEqual(ask(server, "KEYS", "*"), [b"k"])


if __name__ == "__main__":
    harness.main()
