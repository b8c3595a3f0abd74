"""Received is not applied: Redis skips a replicated command that it cannot run, and acknowledges it
all the same. Such a replica is never in sync, and never passes for a full copy."""

import os

import harness
from harness import QUORATE, newer_redis, run, slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import FaultsTest, ask, info

MODULE = ("--loadmodule", os.path.join(os.path.dirname(QUORATE), "libprobe_module.so"))


class ReplicaSoftware(FaultsTest):
    def losses(self, member):
        return member.proxy.status()["pools"][0]["failovers"]["newest"]

    def assert_is_told(self, member, replica, words):
        self.wait_for_refusal(member, replica, words)
        self.assertIsNone(self.stage(member, replica))
        status = " ".join(member.cli("status").stdout.split())
        self.assertIn("only one copy", status)
        self.assertIn(words, status)
        checked = run(QUORATE, "check", "--online", member.config)
        self.assertEqual(checked.returncode, 1)
        self.assertIn(words, checked.stdout)

    def assert_is_not_promoted(self, member, primary):
        primary.kill()
        wait_until(lambda: "no replica has been promoted" in member.cli("status").stdout, "the incident")
        with Resp(member.proxy.address()) as client:
            self.assertIsInstance(client.ask("HGET", "acct", "balance"), Error)

    def upgrade(self, member, server, release):
        """The steps of docs/operating/servers.md."""
        self.ok(member.cli("backend", "drain", server.address, "--yes"))
        server.kill()
        server.command[0] = newer_redis(release)
        server.start()
        self.ok(member.cli("backend", "ready", server.address))

    @slow
    def test_a_replica_with_an_older_release_than_its_primary_is_not_in_sync(self):
        old, new = (self.shard_server(program=newer_redis(one)) for one in ("7.4", "8.8"))
        (member,) = self.found_with_shards([[old, new]])
        self.ok(member.cli("backend", "drain", old.address, "--yes"))
        member.change(**{"do": "backend ready", "name": old.address})
        self.through(member, "HINCRBYFLOAT", "acct", "balance", 1)
        self.assert_is_told(member, old, "runs Redis 7.4, and its primary Redis 8.8")
        self.assert_is_not_promoted(member, new)

    @slow
    def test_a_replica_without_the_module_of_its_primary_is_not_in_sync(self):
        primary, replica = self.shard_server(*MODULE), self.shard_server()
        (member,) = self.found_with_shards([[primary, replica]], wait=False)
        self.assert_is_told(member, replica, "lacks its primary's module probe")
        self.assert_is_not_promoted(member, primary)

    def test_neither_after_the_primary_has_loaded_the_module_later(self):
        ((primary, replica),) = shards = self.shard_servers(options=("--enable-module-command", "yes"))
        (member,) = self.found_with_shards(shards)
        self.assertEqual(ask(primary, "MODULE", "LOAD", MODULE[1]), b"OK")
        self.assert_is_told(member, replica, "lacks its primary's module probe")
        self.assertEqual(ask(replica, "MODULE", "LOAD", MODULE[1]), b"OK")
        self.wait_until_replicates(member, replica, primary)

    def found_with_a_trap(self):
        """Returns member, primary and replica. The replica cannot apply a HSET of "acct"."""
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        self.wait_until_replicates(member, replica, primary)
        with Resp(replica.address) as client:
            client.ask_all(
                [
                    ("CONFIG", "SET", "replica-read-only", "no"),
                    ("SET", "acct", "a string"),
                    ("CONFIG", "SET", "replica-read-only", "yes"),
                ]
            )
        return member, primary, replica

    def test_a_replica_that_has_skipped_a_command_gets_a_full_resync(self):
        member, primary, replica = self.found_with_a_trap()
        self.through(member, "HSET", "acct", "balance", 150)
        wait_until(lambda: ask(replica, "HGET", "acct", "balance") == b"150", "the full resync")
        self.wait_until_replicates(member, replica, primary)

    def test_so_does_one_that_skipped_it_before_the_cluster_knew_the_server(self):
        primary = self.shard_server("--repl-diskless-sync-delay", "0")
        replica = self.shard_server("--replicaof", harness.HOST, str(primary.port), "--replica-read-only", "no")
        wait_until(lambda: info(replica)["master_link_status"] == "up", "the link")
        ask(replica, "SET", "acct", "a string")
        ask(primary, "HSET", "acct", "balance", 150)
        wait_until(lambda: info(replica)["unexpected_error_replies"] == "1", "the skipped command")
        (member,) = self.found_with_shards([[primary, replica]], wait=False)
        self.wait_until_replicates(member, replica, primary)
        self.assertEqual(ask(replica, "HGET", "acct", "balance"), b"150")

    def test_a_command_that_was_skipped_just_before_the_failover_is_not_told_as_nothing_lost(self):
        member, primary, replica = self.found_with_a_trap()
        member.proxy.freeze()
        ask(primary, "HSET", "acct", "balance", 150)
        wait_until(lambda: info(replica)["unexpected_error_replies"] == "1", "the skipped command")
        primary.kill()
        member.proxy.thaw()
        self.wait_for_refusal(member, replica, "has skipped replicated commands")
        self.assertIsNone(self.stage(member, replica))
        primary.start()  # with the snapshot of the full resync, which lacks the command, too
        (loss,) = wait_until(lambda: [one for one in self.losses(member) if one["time"]], "a record")
        self.assertRegex(loss["lost"], "^possibly some .* afterwards; .* failed to apply")

    @slow
    def test_an_upgrade_from_7_0_to_8_8_in_the_order_of_the_guide_loses_nothing(self):
        ((first, second),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        adder = self.adder(member)
        self.upgrade(member, second, "8.8")
        self.wait_until_replicates(member, second, first)
        self.upgrade(member, first, "8.8")
        self.wait_until_replicates(member, first, second)
        for _ in range(50):
            self.through(member, "HINCRBYFLOAT", "acct", "balance", 1)
        self.assertEqual(adder.errors, [])
        self.wait_until_replicates(member, first, second)
        second.kill()
        self.assertEqual(self.through(member, "HGET", "acct", "balance"), b"50")
        self.assert_nothing_lost(member, adder)


if __name__ == "__main__":
    harness.main()
