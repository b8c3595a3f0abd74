"""Power fails right after a step that gives up stored data: every process is killed, and starts with its files."""

import os

import harness
from config.applying import KEYS, ApplyTest
from harness import QUORATE, slow, wait_until
from harness.shard_faults import ask
from quorum.moves import MovesTest

SNAPSHOTS = ("--save", "3600 1")  # no server saves by itself within a test


class StepSaves(ApplyTest, MovesTest):
    def saved_pool(self, servers, consistency, **settings):
        """Returns the member of a new cluster whose servers have all KEYS in their files."""
        if consistency == "all":
            (member,) = self.found_with_shards([servers], **settings)
        else:
            backends = [one.address for one in servers]
            (member,) = self.found("a", {"backends": backends, "consistency": consistency, **settings})
        self.fill(member.proxy)
        for server in servers:
            wait_until(lambda server=server: ask(server, "DBSIZE") >= len(KEYS), "every copy")
            self.assertEqual(ask(server, "SAVE"), b"OK")
        wait_until(
            lambda: "not known" not in member.proxy.status()["pools"][0]["power_failure"],
            "the map to know of the files",
        )
        return member

    def power_fails(self, member, servers):
        for process in (member, *servers):
            process.kill()
        for process in (*servers, member):
            process.start()

    def assert_all_keys(self, member):
        wait_until(lambda: self.found_keys(member.proxy) == len(KEYS), "every key to be readable", 30)

    def recover_without(self, member, servers):
        """Waits until the cluster has seen that the other servers have restarted with data."""

        def kept():
            backends = self.replication(member)[1]
            return [address for address, one in backends.items() if "only copy" in one.get("refusal", "")]

        try:
            wait_until(lambda: len({*kept(), *(one.address for one in servers)}) == 3, "the restarts to be seen", 30)
        except AssertionError as problem:
            self.fail(f"{problem}: {self.replication(member)[1]}\n{member.proxy.log()[-4000:]}")
        without = [word for server in servers for word in ("--without", server.address)]
        wait_until(
            lambda: member.cli("pool", "recover", "--yes", "--no-wait", *without).returncode == 0, "the recovery", 30
        )

    def test_the_new_server_of_a_shard_has_saved_before_the_old_one_leaves(self):
        old = self.shard_server(*SNAPSHOTS)
        new = self.shard_server(*SNAPSHOTS, "--repl-diskless-load", "swapdb")  # so its resync leaves no file
        member = self.saved_pool([old], "all")
        self.ok(member.cli("backend", "replace", old.address, new.address, "--yes"))
        old.kill()
        self.power_fails(member, [new])
        self.assert_all_keys(member)

    @slow
    def test_the_primary_has_saved_before_its_pool_becomes_none(self):
        primary, replica = self.shard_servers(options=SNAPSHOTS)[0]
        member = self.saved_pool([primary, replica], "all")
        os.remove(f"{primary.folder}/dump.rdb")
        os.mkdir(f"{primary.folder}/dump.rdb")  # so each save fails
        ask(primary, "CONFIG", "SET", "stop-writes-on-bgsave-error", "no")
        self.ok(member.cli("pool", "set", "--consistency", "none", "--yes", "--no-wait"))
        wait_until(lambda: "Pool p waits for a save" in member.cli("status").stdout, "the reason", 30)
        self.assertEqual(ask(replica, "ROLE")[0], b"slave")
        os.rmdir(f"{primary.folder}/dump.rdb")
        self.ok(member.cli("pool", "set", "--consistency", "none", "--yes"))
        self.power_fails(member, [primary])
        self.assert_all_keys(member)

    @slow
    def test_the_last_server_with_files_leaves_its_shard_only_by_force(self):
        servers = [self.shard_server(), self.shard_server(*SNAPSHOTS)]
        member = self.saved_pool(servers, "all")
        done = member.cli("backend", "remove", servers[1].address, "--yes")
        self.assertEqual(done.returncode, 1)
        self.assertIn("persist less than", done.stderr)
        self.ok(member.cli("backend", "remove", servers[1].address, "--yes", "--force"))

    @slow
    def test_the_new_replica_of_slots_has_saved_before_the_old_one_leaves(self):
        old, new, others = self.shard_server(*SNAPSHOTS), self.shard_server(*SNAPSHOTS), self.shard_servers()[0]
        member = self.saved_pool([old, *others], "quorum", replicas=3)
        for server in others:  # they have no persistence, so only `old` has the keys on disk
            os.remove(f"{server.folder}/dump.rdb")
        self.ok(member.cli("backend", "replace", old.address, new.address, "--yes"))
        old.kill()
        self.power_fails(member, [new, *others])
        self.recover_without(member, others)
        self.assert_all_keys(member)

    @slow
    def test_slots_wait_for_a_server_that_persists_less_and_the_command_says_why(self):
        servers, new = self.shard_servers(1, 3, SNAPSHOTS)[0], self.shard_server()
        member = self.saved_pool(servers, "quorum", replicas=3)
        words = "backend", "replace", servers[0].address, new.address, "--yes", "--admin", member.admin
        command = self.spawn([QUORATE, *words], self.path("replace.log"), env=self.env)
        wait_until(lambda: f"{new.address} persists less" in command.log(), "the reason", 30)
        self.assertIn(f"Pool p waits for a save: {new.address} persists less", member.cli("status").stdout)
        ask(new, "CONFIG", "SET", "save", "3600 1")
        wait_until(lambda: not command.runs(), "the command to end", 30)
        self.assertIn("remove", command.log().splitlines()[-1])

    @slow
    def test_the_other_replicas_have_saved_before_a_restarted_one_is_emptied(self):
        servers = self.shard_servers(1, 3, SNAPSHOTS)[0]
        member = self.saved_pool(servers, "quorum", replicas=3)
        for server in servers[1:]:
            os.remove(f"{server.folder}/dump.rdb")
        servers[0].kill()
        self.come_back(servers[0], [member])
        self.wait_until_settled([member])
        ask(servers[0], "FLUSHALL")  # as if it had saved just after it was emptied
        self.power_fails(member, servers)
        self.recover_without(member, servers[:1])
        self.assert_all_keys(member)

    @slow
    def test_a_restore_into_a_server_that_forbids_saving_warns_and_leaves_no_incident(self):
        source, _ = self.redis_pool(1)
        self.fill(source)
        self.ok(harness.run(QUORATE, "backup", self.path("keys"), "--admin", source.admin, env=self.env))
        server = self.shard_server(*SNAPSHOTS)
        ask(server, "ACL", "SETUSER", "default", "-bgsave", "-config")
        (member,) = self.found("a", {"backends": [server.address]})
        self.fill(member.proxy)
        done = member.cli("restore", self.path("keys"), "--replace")
        self.ok(done)
        self.assertIn(f"keep their source: {server.address} does not answer CONFIG GET", done.stderr)
        status = member.proxy.status()
        self.assertNotIn("save", [one["kind"] for one in status["incidents"]["active"]])
        self.assertFalse(status["pools"][0].get("save"))

    @slow
    def test_a_restore_into_a_proxy_without_a_cluster_ends_with_a_save(self):
        source, _ = self.redis_pool(1)
        self.fill(source)
        self.ok(harness.run(QUORATE, "backup", self.path("keys"), "--admin", source.admin, env=self.env))
        server = self.shard_server(*SNAPSHOTS)
        proxy = self.quorate({"p": {"backends": [server.address]}})
        self.ok(harness.run(QUORATE, "restore", self.path("keys"), "--admin", proxy.admin, env=self.env))
        server.kill()
        server.start()
        wait_until(lambda: self.found_keys(proxy) == len(KEYS), "every key to be readable")


if __name__ == "__main__":
    harness.main()
