"""A loss is an incident until an operator acknowledges it. Its bounds survive a power failure, and a backup does not
replace the file that may have the lost keys."""

import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
from backup.backups import BackupTest
from harness import slow, wait_until
from harness.shard_faults import ask, info, restart_empty, wait_for_logs
from shards.losses import LossesTest, pool_of


class IncidentTest(LossesTest):
    def fail_power(self, members, servers, keeps_files=True):
        """Returns the record of the loss. No proxy says that all is well before that."""
        for one in *members, *servers:
            one.kill()
        for server in servers:
            server.start() if keeps_files else restart_empty(server)
        for member in members:
            member.start()

        def are_all_told():
            answers = [one.proxy.status() for one in members]
            self.assertNotIn("well", [one["incidents"]["state"] for one in answers])
            return all("pool acknowledge" in json.dumps(one["incidents"]) for one in answers)

        wait_until(are_all_told, "the incident at each proxy", 40)
        return self.failover(members[0], "estimated")

    def lone_server(self, consistency="all"):
        ((server,),) = shards = self.shard_servers(copies=1)
        (member,) = self.found_with_shards(shards, consistency)
        self.fill(member)
        return member, server

    def empty(self, member, server):
        """Returns the number of the loss."""
        number = pool_of(member)["failovers"]["count"] + 1
        restart_empty(server)
        wait_until(lambda: self.failover(member, "estimated")["number"] == number, "the record")
        return number


class PowerFailures(IncidentTest):
    def test_an_old_snapshot_is_an_incident_with_bounds_until_it_is_acknowledged(self):
        (servers,) = shards = self.shard_servers(options=("--save", "3600 1"))
        (member,) = members = self.found_with_shards(shards, "all")
        self.fill(member, 100)
        began = int(time.time())
        wait_until(lambda: time.time() > began + 2, "a later second than that of the first sample")
        for server in servers:
            ask(server, "SAVE")
        saved = time.time()
        self.fill(member, 300)
        self.wait_until_noted(members)
        failed = time.time()
        loss = self.fail_power(members, servers)
        self.assertEqual((loss["keys_before"], loss["keys_after"], loss["keys"]), (300, 100, 200), loss)
        self.assertTrue(began - 2 <= loss["since"] <= saved and failed <= loss["until"], (loss, began, saved))
        self.assertRegex(loss["lost"], "200 keys of the writes from .* to .*; 300 keys at .*, and 100 keys afterwards")

        self.wait_for_copies(member, shards)
        wait_until(lambda: member.get("/readyz")[0] == 200 and pool_of(member)["healthy"], "a ready proxy")
        self.assertEqual([member.cli("status", *flags).returncode for flags in ((), ("--strict",))], [0, 1])
        self.assertIn("200 keys", self.ok(member.cli("pool", "acknowledge", "1", "--dry-run")))
        self.assertEqual(member.proxy.metric("quorate_unacknowledged_losses", pool="p"), 1)
        self.acknowledge_loss(member)
        self.assertEqual(member.proxy.metric("quorate_unacknowledged_losses", pool="p"), 0)
        self.assertEqual(member.proxy.metric("quorate_pool_incident", kind="loss"), 0)
        wait_until(lambda: "acknowledge the losses of" in member.proxy.log(), "the audit log")
        wait_until(lambda: "pool acknowledge" in member.get("/api/v1/timeline")[1], "the timeline")

    @slow
    def test_an_emptied_async_pool_is_an_incident_at_every_proxy(self):
        (servers,) = shards = self.shard_servers()
        members = self.found_with_shards(shards, "async", "abc")
        self.fill(members[0], 100)
        self.wait_until_noted(members)
        loss = self.fail_power(members, servers, keeps_files=False)
        self.assertEqual((loss["keys_before"], loss["keys_after"], "since" in loss), (100, 0, False), loss)
        for member in members:
            self.assertEqual(member.proxy.metric("quorate_unacknowledged_losses", pool="p"), 1)
            self.assertEqual(member.proxy.metric("quorate_lost_writes_estimated", pool="p"), 100)

    @slow
    def test_the_span_of_an_append_only_file_begins_shortly_before_the_failure(self):
        (servers,) = shards = self.shard_servers(options=("--appendonly", "yes"))
        (member,) = members = self.found_with_shards(shards, "async")
        wait_for_logs(*servers)
        self.fill(member, 100)
        filled = int(time.time())
        self.wait_until_noted(members)
        failed = time.time()
        loss = self.fail_power(members, servers)
        self.assertEqual((loss["keys_before"], loss["keys_after"]), (100, 100), loss)
        self.assertTrue(filled - 5 <= loss["since"] <= failed - 2, (loss, filled, failed))
        self.assertRegex(loss["lost"], "^possibly some of the writes from ")

    @slow
    def test_an_acknowledgement_leaves_a_newer_loss_and_a_restart_forgets_neither(self):
        member, server = self.lone_server()
        first, second = self.empty(member, server), self.empty(member, server)
        self.assertIn("no such loss", member.cli("pool", "acknowledge", str(second + 1), "--yes").stderr)
        self.assertIn(f"loss {second} is newer", self.ok(member.cli("pool", "acknowledge", str(first), "--dry-run")))
        self.ok(member.cli("pool", "acknowledge", str(first), "--yes"))
        to_async = "pool", "set", "--consistency", "async"
        wait_until(lambda: member.cli(*to_async, "--dry-run").returncode == 0, "a healthy shard")
        self.ok(member.cli(*to_async, "--yes"))
        member.kill()
        member.start().wait_until_caught_up()
        self.assertEqual([one.get("unacknowledged") for one in pool_of(member)["failovers"]["newest"]], [None, True])
        self.assertIn(f"loss {second} (restart", self.acknowledge_loss(member)["why"])


class Backups(IncidentTest, BackupTest):
    def setUp(self):
        super().setUp()
        self.file = self.path("backup.zst")

    def test_a_backup_replaces_no_file_from_the_loss_to_its_acknowledgement(self):
        member, server = self.lone_server()
        self.ok(member.cli("backup", self.file))
        good = Path(self.file).read_bytes()
        parent = ThreadPoolExecutor(1)  # a server ends with the thread that has started it
        self.addCleanup(parent.shutdown)
        during = self.interrupted(
            member.proxy, lambda: parent.submit(self.empty, member, server).result(), "backup", self.file
        )
        for refused in during, member.cli("backup", self.file):
            self.refused(refused, "unacknowledged loss", "no backup was written")
        self.assertEqual(Path(self.file).read_bytes(), good)
        self.through(member, "SET", "later", 1)
        # The health checks may find the restart later than the leader. A restore would take that for a second one.
        run_id = info(server)["run_id"]
        wait_until(lambda: pool_of(member)["backends"][0]["run_id"].startswith(run_id), "the new process in the status")
        self.assertIn("keep the older backups", self.ok(member.cli("backup", self.path("new.zst"))))
        self.ok(member.cli("restore", self.file))
        self.acknowledge_loss(member)
        self.assertIn("saved 101 keys", self.ok(member.cli("backup", self.file)))

    @slow
    def test_a_backup_fails_if_a_migration_cuts_over_meanwhile(self):
        (member, _), new = self.lone_server(), self.shard_server()

        def add_shard():
            self.ok(member.cli("backend", "add", new.address, "--yes"))

        self.refused(self.interrupted(member.proxy, add_shard, "backup", self.file), "have changed meanwhile")
        self.assertFalse(os.path.exists(self.file))
        self.assertIn("saved 100 keys", self.ok(member.cli("backup", self.file)))


if __name__ == "__main__":
    harness.main()
