"""Migrations between servers with files: the saves of the targets, power failures, and servers that cannot save."""

import os
import shutil

import harness
from harness import slow, wait_until
from harness.resp import Resp
from harness.shard_faults import ask
from migration.migrations import MigrationTest, keys_on

SNAPSHOTS = ("--save", "3600 1")  # no save comes by itself during a case
LOG = ("--appendonly", "yes", "--appendfsync", "no")


def persistence(server):
    lines = ask(server, "INFO", "persistence").decode().splitlines()
    return dict(line.split(":", 1) for line in lines if ":" in line)


class Saves(MigrationTest):
    def fail_power(self, member, servers):
        member.kill()
        for server in servers:
            server.kill()
        for server in servers:
            server.start()
        member.start().wait_until_caught_up()

    def wait_for_problem(self, member, state, words):
        def has_problem():
            now = self.migration(member)
            return now.get("state") == state and words in now.get("problem", "") and now

        return wait_until(has_problem, f"a migration that is {state} and says '{words}'", 40)

    def incident(self, member, kind):
        def find():
            return next((one for one in member.proxy.status()["incidents"]["active"] if one["kind"] == kind), None)

        return wait_until(find, f"the incident {kind}")

    def assert_all_keys(self, member):
        wait_until(lambda: not self.missing(member), "all keys", 40)

    def test_a_target_that_may_not_save_is_waited_for_and_its_loss_is_recorded(self):
        (source,), (target,) = self.nodes(2, options=SNAPSHOTS)
        (a,) = self.found_with_nodes([[source]])
        self.fill(a)
        ask(source, "SAVE")
        ask(target, "ACL", "SETUSER", "default", "-bgsave")
        self.begin(a, "add", target.address, "--skip-check")
        waiting = self.wait_for_problem(a, "copying", "refuses BGSAVE")
        self.assertEqual((waiting["saving"], waiting["pauses"]), (target.address, 0))
        self.assertIn("--no-save", self.incident(a, "migration")["command"])
        saved_at = ask(target, "LASTSAVE")
        wait_until(lambda: int(ask(target, "TIME")[0]) > saved_at, "the next second")
        ask(target, "SAVE")
        self.wait_for_problem(a, "cleaning", "refuses BGSAVE")
        with Resp(a.proxy.address()) as client:
            client.ask_all([("SET", f"late:{i}", "1") for i in range(100)])
        had = len(keys_on(target))
        self.wait_until_noted([a])
        self.fail_power(a, [source, target])
        self.wait_for_problem(a, "cleaning", "has restarted since the cutover")
        wait_until(lambda: "older than the cutover" in a.get("/api/v1/timeline")[1], "the record of the loss")
        wait_until(lambda: "the writes before" in self.incident(a, "loss")["why"], "the end of its span")
        self.assertLess(len(keys_on(target)), had)
        (loss,) = a.proxy.status()["pools"][0]["failovers"]["newest"]
        self.assertEqual(loss["keys_before"], had, loss)
        # The record subtracts the fence and the data id, which this older file may lack.
        self.assertIn(len(keys_on(target)) - loss["keys_after"], (0, 1, 2), loss)
        self.assertEqual(len(keys_on(source)), 1000)
        self.ok(a.cli("pool", "migration", "--cancel", "--force", "--yes"))
        self.assert_all_keys(a)

    @slow
    def test_the_cleanup_goes_on_after_a_power_failure_that_follows_the_save(self):
        (source,), (target,) = self.nodes(2, options=SNAPSHOTS)
        self.TIMES = {**self.TIMES, "probe_interval": "200ms"}
        (a,) = self.found_with_nodes([[source]])
        self.fill(a)
        ask(source, "SAVE")
        self.begin(a, "add", target.address)
        self.wait_for_state(a, "cleaning")
        wait_until(lambda: persistence(target)["rdb_changes_since_last_save"] == "0", "the second save")
        self.fail_power(a, [source, target])
        self.assertEqual(self.wait_for_end(a)["state"], "done")
        self.assertEqual(self.missing(a), [])
        self.assert_no_copies(a, [source, target])

    @slow
    def test_a_log_is_rewritten_and_other_servers_are_not_made_to_save(self):
        plain, other, synced, logging = (self.shard_server(*options) for options in ((), (), (*LOG[:3], "always"), LOG))
        (a,) = self.found_with_nodes([[plain]])
        self.fill(a)
        for server in (other, logging, synced):
            self.ok(a.cli("backend", "add", server.address, "--yes"))
        self.assertEqual(os.listdir(plain.folder) + os.listdir(other.folder), [])
        self.assertEqual([persistence(one)["aof_rewrites"] for one in (logging, synced)], ["2", "0"])

    @slow
    def test_a_failing_save_is_repeated_until_the_disk_is_repaired(self):
        # A server that refuses writes after the failure also fails its health checks.
        for stops_writes, problem in (("no", "has failed to save"), ("yes", "is down")):
            with self.subTest(stops_writes):
                options = (*SNAPSHOTS, "--stop-writes-on-bgsave-error", stops_writes)
                (source,), (target,) = self.nodes(2, options=options)
                (a,) = self.found_with_nodes([[source]], names=stops_writes[0])
                self.fill(a)
                not_a_file = os.path.join(target.folder, "dump.rdb")
                os.mkdir(not_a_file)
                self.begin(a, "add", target.address)
                self.wait_for_problem(a, "copying", problem)
                shutil.rmtree(not_a_file)
                self.assertEqual(self.wait_for_end(a)["state"], "done")
                self.assertEqual(self.missing(a), [])

    @slow
    def test_a_server_that_hides_its_settings_is_not_made_to_save_and_the_operator_can_go_on(self):
        (source,), (second,), (third,) = self.nodes(3, options=("--rename-command", "CONFIG", ""))
        (a,) = self.found_with_nodes([[source]])
        self.fill(a)
        self.assertIn("--no-save", self.ok(a.cli("backend", "add", second.address, "--dry-run")))
        self.begin(a, "add", second.address)
        self.wait_for_problem(a, "copying", "does not answer CONFIG GET")
        self.ok(a.cli("pool", "migration", "--no-save"))
        self.assertEqual(self.wait_for_end(a)["state"], "done")
        self.ok(a.cli("backend", "add", third.address, "--no-save", "--yes"))
        self.assertEqual((self.missing(a), os.listdir(second.folder)), ([], []))

    @slow
    def test_a_target_that_persists_less_than_its_source_needs_force(self):
        source, target = self.shard_server(*LOG), self.shard_server(*SNAPSHOTS)
        (a,) = self.found_with_nodes([[source]])
        self.fill(a)
        refused = a.cli("backend", "add", target.address, "--yes")
        self.assertEqual((refused.returncode, "persists less" in refused.stderr), (1, True), refused.stderr)
        target.kill()  # so the plan cannot know
        self.begin(a, "add", target.address)
        target.start()
        self.wait_for_problem(a, "copying", "persists less")
        self.ok(a.cli("pool", "migration", "--cancel", "--yes"))
        self.ok(a.cli("backend", "add", target.address, "--force", "--yes"))
        self.assertEqual(self.missing(a), [])


if __name__ == "__main__":
    harness.main()
