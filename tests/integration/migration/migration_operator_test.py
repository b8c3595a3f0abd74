"""What an operator sees of a migration: its progress, `pool migration`, the status and the metrics; the ways to end
it; and the servers that it leaves."""

import json

import harness
from harness import QUORATE, slow, wait_until
from harness.shard_faults import ask, restart_empty
from migration.migrations import MigrationTest, keys_on

MANY = 20000  # with SLOW, their migration outlasts a case


class Operator(MigrationTest):
    def shown(self, member):
        (row,) = json.loads(self.ok(member.cli("pool", "migration", "-o", "json")))
        return row

    def incidents(self, member):
        return {
            one["kind"]: one
            for one in member.proxy.status()["incidents"]["active"]
            if one["pool"] and one["kind"] != "slow"
        }

    def long_migration(self, names="a"):
        """Returns the members, the source and the target of a migration that has copied some keys."""
        (source,), (target,) = self.nodes(2)
        members = self.found_with_nodes([[source]], names=names, **self.SLOW)
        self.fill(members[0], MANY)
        self.begin(members[0], "add", target.address)
        wait_until(lambda: all(self.migration(one).get("keys_copied") for one in members), "some copies")
        return members, source, target

    def test_a_pool_without_a_migration_says_so(self):
        (a,) = self.found_with_nodes(self.nodes(1))
        self.assertEqual(self.shown(a)["state"], "none")
        self.assertIn("has had no migration", self.ok(a.cli("pool", "migration", "-p", "p")))
        self.assertIn(
            "half of the busy_timeout",
            a.cli("backend", "add", self.redis().address, "--max-pause", "1h", "--yes").stderr,
        )
        for words, text in (("--cancel",), "no migration runs"), (("-p", "q"), 'no pool "q"'):
            refused = a.cli("pool", "migration", *words)
            self.assertEqual((refused.returncode, text in refused.stderr), (1, True), refused.stderr)

    @slow
    def test_every_proxy_shows_a_migration_and_can_cancel_it(self):
        (a, b), _, target = self.long_migration("ab")
        for member in a, b:
            row = self.shown(member)
            self.assertEqual(
                (row["state"], row["added"], row["keys_to_scan"] >= MANY), ("copying", [target.address], True)
            )
            self.assertRegex(self.ok(member.cli("pool", "migration")), r"(?m)^runner +[ab]\nchange +adds ")
            status = self.ok(member.cli("status"))
            self.assertIn(f"pool p migrates keys (adds {target.address}): copying", status)
            self.assertRegex(status, rf"{target.address} +up \(off the ring\)")
            self.assertEqual(member.proxy.metric("quorate_migration_state", state="copying"), 1)
            self.assertGreater(member.proxy.metric("quorate_migration_keys_copied_total"), 0)
        self.assertIn("look like orphaned keys", b.cli("backend", "orphans", "--delete").stderr)
        self.assertIn("half of the busy_timeout", b.cli("pool", "migration", "--max-pause", "1h").stderr)
        self.ok(b.cli("pool", "migration", "--max-pause", "900ms"))
        self.assertEqual(self.shown(b)["max_pause_ms"], 900)
        self.assertEqual(self.incidents(b), {})
        self.ok(b.cli("pool", "migration", "--cancel"))
        self.assertEqual((self.shown(b)["state"], keys_on(target), self.missing(b, MANY)), ("cancelled", set(), []))
        self.assertEqual([len(b.proxy.events(f"migration {what}")) for what in ("began", "cancelled")], [1, 1])
        self.assertNotIn("note the progress", b.proxy.log())

    @slow
    def test_the_command_that_waits_outlives_its_proxy_and_tells_of_a_cancellation(self):
        (source,), (target,) = self.nodes(2)
        members = a, b, _ = self.found_with_nodes([[source]], names="abc", **self.SLOW)
        self.fill(a, MANY)
        command = [
            QUORATE,
            "backend",
            "add",
            target.address,
            "--yes",
            "--admin",
            ",".join(one.admin for one in members),
        ]
        waiting = self.spawn(command, self.path("add.log"), env=self.env)
        wait_until(lambda: "keys scanned" in waiting.log(), "a line of progress", 40)
        a.kill()
        wait_until(lambda: b.cli("pool", "migration", "--cancel", "--force").returncode == 0, "a leader")
        self.assertEqual(waiting.process.wait(60), 1)
        self.assertIn("the migration of pool p was cancelled: it was ended by force", waiting.log())

    @slow
    def test_force_says_which_keys_it_leaves_and_they_become_an_incident(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first], [second]], **self.SLOW)
        self.fill(a, MANY)
        self.begin(a, "weight", first.address, "9")
        wait_until(lambda: self.migration(a).get("keys_copied"), "some copies")
        self.assertEqual(self.shown(a)["weights"], [{"name": first.address, "from": 1, "to": 9}])
        forced = a.cli("pool", "migration", "--cancel", "--force")
        self.assertEqual(forced.returncode, 0)
        self.assertIn("the targets keep the copies", forced.stderr)
        self.assertIn("orphans", self.incidents(a))
        self.ok(a.cli("backend", "orphans", "--delete"))
        self.assertEqual((self.incidents(a), self.missing(a, MANY)), ({}, []))

    @slow
    def test_the_runbook_brings_the_keys_back_when_a_target_loses_them_after_the_cutover(self):
        (source,), (target,) = self.nodes(2)
        self.TIMES = {**self.TIMES, "probe_interval": "200ms"}  # so the cleanup waits for 10 s
        (a,) = self.found_with_nodes([[source]])
        self.fill(a)
        self.begin(a, "add", target.address)
        self.wait_for_state(a, "cleaning")
        self.assertIn("--force", a.cli("pool", "migration", "--cancel").stderr)
        restart_empty(target)
        incident = wait_until(lambda: self.incidents(a).get("migration"), "the incident", 40)
        self.assertIn("--dry-run", incident["command"])
        self.assertIn("the sources keep", a.cli("pool", "migration", "--cancel", "--force").stderr)
        self.begin(a, "remove", target.address, "--keep-orphans")
        self.wait_for_state(a, "cleaning")
        self.assertEqual(self.missing(a), [])

    @slow
    def test_servers_that_a_migration_has_emptied_serve_again_in_any_role(self):
        first, second = self.nodes(2, "async")
        quorum = [self.redis() for _ in range(3)]
        self.other_pools = {"q": {"consistency": "quorum", "backends": [one.address for one in quorum]}}
        (a,) = self.found_with_nodes([first, second], "async")
        self.fill(a)
        self.ok(a.cli("backend", "remove", second[0].address, "--whole-shard", "--yes"))
        for server in second:
            wait_until(lambda: not keys_on(server) and ask(server, "ROLE")[0] == b"master", "the release")
            wait_until(lambda: ask(server, "CONFIG", "GET", "min-replicas-to-write")[1] == b"0", "its last step")
            self.assertEqual(ask(server, "EXISTS", "~q:fence"), 1)
        self.ok(a.cli("backend", "add", second[0].address, "-p", "q", "--yes"))
        self.ok(a.cli("backend", "add", second[1].address, "--shard", first[0].address, "-p", "p", "--yes"))
        self.assertEqual(self.missing(a), [])


if __name__ == "__main__":
    harness.main()
