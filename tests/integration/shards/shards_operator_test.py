"""Tests an operator's commands on pools with shards: changing the consistency, and adding, replacing and
removing servers and shards."""

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.counting_load import CountingLoad
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.threads import Background

KEYS = [f"key:{number}" for number in range(300)]


class Counter(Background):
    """Raises one counter through a proxy until the block ends. Every reply must be the next number."""

    def __init__(self, member):
        super().__init__()
        self.client = Resp(member.proxy.address())
        self.replies = []

    def loop(self):
        with self.client:
            while not self.stopping.wait(0.002):
                self.replies.append(self.client.ask("INCR", "counter"))

    def surprises(self):
        return [(at, reply) for at, reply in enumerate(self.replies, 1) if reply != at][:3]


class Sleeper(Background):
    """Keeps a server slow, so that commands are always in flight there."""

    def __init__(self, server):
        super().__init__()
        self.client = Resp(server.address)

    def loop(self):
        with self.client:
            while not self.stopping.is_set():
                self.client.ask("DEBUG", "SLEEP", 0.01)


class Operating(ShardsTest):
    def fill(self, member):
        with Resp(member.proxy.address()) as client:
            self.assertEqual(set(client.ask_all([("SET", key, key) for key in KEYS])), {b"OK"})

    def found_keys(self, member):
        with Resp(member.proxy.address()) as client:
            return sum(value == key.encode() for key, value in zip(KEYS, client.ask("MGET", *KEYS)))

    def set_consistency(self, member, consistency):
        self.ok(member.cli("pool", "set", "--consistency", consistency, "--yes"))
        wait_until(
            lambda: member.proxy.status()["pools"][0]["settings"]["consistency"] == consistency, "the new consistency"
        )

    @slow
    def test_a_live_pool_gets_replicas_and_changes_its_consistency_without_losing_a_key(self):
        shards = self.shard_servers(2)
        (a,) = self.found("a", {"backends": [servers[0].address for servers in shards]})
        self.fill(a)
        with Counter(a) as counter:
            plan = self.ok(a.cli("pool", "set", "--consistency", "async", "--dry-run"))
            self.assertIn("2 of 2 shards have one server", plan)
            self.set_consistency(a, "async")
            for primary, replica in shards:
                self.ok(a.cli("backend", "add", "--yes", replica.address, "--shard", primary.address))
            self.set_consistency(a, "all")
            self.wait_for_copies(a, shards)
            self.ok(a.cli("backend", "drain", shards[0][0].address, "--yes"))
            self.set_consistency(a, "none")
            wait_until(lambda: not any(shard["replicas"] for shard in self.shards(a)), "no replicas")
            self.assertEqual(self.found_keys(a), len(KEYS))
            self.set_consistency(a, "all")
            self.ok(a.cli("backend", "ready", shards[0][0].address))
            self.wait_for_copies(a, shards)
        self.assertEqual(counter.surprises(), [])
        self.primary_of(a, shards[1]).kill()
        wait_until(lambda: self.found_keys_or_none(a) == len(KEYS), "every key after a failover")
        self.assertIn("not applied: pool.p.consistency: all -> none", a.cli("status").stderr)

    @slow
    def test_a_server_that_has_come_or_restarted_under_none_becomes_all_without_an_error(self):
        kept, removed, added = (self.shard_server("--enable-debug-command", "yes") for _ in range(3))
        (a,) = self.found("a", {"consistency": "async", "backends": [kept.address, removed.address]})
        self.fill(a)
        self.ok(a.cli("backend", "remove", removed.address, "--yes"))
        self.set_consistency(a, "none")
        self.ok(a.cli("backend", "add", added.address, "--yes"))
        view = self.shards(a)[0]["view"]
        kept.kill()
        kept.start()
        wait_until(lambda: self.shards(a)[0]["view"] > view, "the map to forget the process")
        wait_until(lambda: self.found_keys_or_none(a) is not None, "both servers")
        load = CountingLoad(self, [a] * 4, has_transactions=False)
        with Sleeper(kept), Sleeper(added):
            self.set_consistency(a, "all")
            wait_until(lambda: not any(shard.get("fencing") for shard in self.shards(a)), "the fences")
        load.finish()

    def found_keys_or_none(self, member):
        with Resp(member.proxy.address()) as client:
            values = client.ask("MGET", *KEYS)
        return sum(one is not None for one in values) if isinstance(values, list) else None

    @slow
    def test_both_servers_of_a_shard_are_replaced_without_a_lost_key_or_an_error(self):
        old, new = self.shard_servers(2)
        a, b, _ = self.found_with_shards([old], names="abc")
        name = self.shards(a)[0]["name"]
        self.assertEqual(name, "shard-0")
        self.assertIn(
            f"to shard {name} of p", self.ok(a.cli("backend", "add", new[0].address, "--shard", name, "--dry-run"))
        )
        self.fill(a)
        with Counter(b) as counter:
            for leaving, coming in zip(old, new):
                self.ok(a.cli("backend", "replace", leaving.address, coming.address, "--yes"))
        self.assertEqual(counter.surprises(), [])
        for server in old:
            server.kill()
        self.wait_for_copies(b, [new])
        self.assertEqual([shard["name"] for shard in self.shards(b)], [name])
        self.assertEqual(self.found_keys(b), len(KEYS))
        self.assertIn(f'shard = "{old[0].address}"', self.ok(b.cli("pool", "export")))

    @slow
    def test_the_plan_of_a_change_without_migration_counts_the_keys_that_it_hides(self):
        first, second, third = self.shard_servers(3)
        (a,) = self.found_with_shards([first], "async")
        self.ok(a.cli("backend", "add", "--yes", *(server.address for server in second)))
        self.wait_for_copies(a, [first, second])
        self.fill(a)

        adding = ("backend", "add", *(server.address for server in third))
        refused = a.cli(*adding, "--no-migrate")
        self.assertEqual((refused.returncode, len(self.shards(a))), (2, 2))
        self.ok(a.cli(*adding, "--no-migrate", "--yes"))
        self.assertIn(f"- {len(KEYS) - self.found_keys(a)} keys would not be found", refused.stderr)

        self.ok(a.cli("backend", "orphans", "--delete"))
        self.fill(a)
        removing = ("backend", "remove", second[1].address, "--whole-shard", "--yes")
        refused = a.cli(*removing[:-1], "--no-migrate")
        self.assertEqual(refused.returncode, 2)
        self.ok(a.cli(*removing, "--no-migrate"))
        wait_until(lambda: self.found_keys(a) < len(KEYS), "the new ring")
        self.assertIn(f"- {len(KEYS) - self.found_keys(a)} keys would not be found", refused.stderr)

    @slow
    def test_a_server_with_other_keys_is_not_added_and_the_command_says_why(self):
        ((primary, replica, stranger),) = self.shard_servers(copies=3)
        with Resp(stranger.address) as client:
            client.ask_all([("SELECT", "5"), ("SET", "precious", "1")])
            (a,) = self.found_with_shards([[primary, replica]])
            for unchecked in [], ["--skip-check"]:
                refused = a.cli("backend", "replace", replica.address, stranger.address, "--yes", *unchecked)
                self.assertEqual(refused.returncode, 1)
                self.assertIn("keys", refused.stderr)
            self.ok(a.cli("backend", "remove", stranger.address, "--yes"))
            refused = a.cli("backend", "add", stranger.address, "--shard", primary.address, "--delete-orphans", "--yes")
            self.assertEqual(refused.returncode, 1)
            self.assertEqual(client.ask("GET", "precious"), b"1")
        self.wait_for_copies(a, [[primary, replica]])

    def test_the_only_copy_of_a_shard_is_given_up_only_by_force(self):
        ((primary, successor),) = self.shard_servers()
        (a,) = self.found_with_shards([[primary]])
        self.fill(a)
        self.assertIn("no replica is in sync", a.cli("backend", "drain", primary.address, "--yes").stderr)
        primary.kill()
        self.ok(a.cli("backend", "replace", primary.address, successor.address, "--yes", "--force"))
        wait_until(lambda: self.found_keys_or_none(a) == 0, "an empty shard that serves")
        self.fill(a)

    def test_a_dead_last_server_is_reported_and_a_replacement_that_waits_can_be_forced(self):
        ((primary, successor),) = self.shard_servers()
        (a,) = self.found_with_shards([[primary]])
        self.fill(a)
        primary.kill()
        wait_until(lambda: "does not serve" in a.cli("status").stdout, "the note in the status")
        self.assertIn(f"waits for its primary {primary.address}", a.cli("backend", "list").stderr)
        replacing = ("backend", "replace", primary.address, successor.address, "--yes")
        self.ok(a.cli(*replacing, "--no-wait"))
        self.ok(a.cli(*replacing, "--force"))
        wait_until(lambda: self.found_keys_or_none(a) == 0, "an empty shard that serves")


class Checking(ShardsTest):
    def check(self, *servers):
        """Returns the exit code of `check --online`, and the state of each server."""
        member = self.member(
            "a",
            {"consistency": "all", "backends": [[one.address for one in servers]]},
            bootstrap=[f"a={HOST}:{free_port()}"],
        )
        done = run(QUORATE, "check", "--online", member.config)
        return done.returncode, [line.split("\t")[-1] for line in done.stdout.splitlines()]

    def test_a_replica_may_be_empty_or_replicate_already(self):
        ((primary, replica),) = self.shard_servers()
        with Resp(primary.address) as client:
            client.ask("SET", "k", "v")
        self.assertEqual(self.check(primary, replica), (0, ["ok", "ok"]))
        self.found_with_shards([[primary, replica]])
        self.assertEqual(self.check(replica, primary), (0, ["ok", "ok"]))

    def test_each_missing_right_and_each_refusal_is_named(self):
        primary = self.redis("--maxmemory", "64mb")
        managed = self.redis(
            "--maxmemory",
            "64mb",
            "--rename-command",
            "CONFIG",
            "",
            "--user",
            "default",
            "on",
            "nopass",
            "~*",
            "&*",
            "+@all",
            "-replicaof",
            "-client|kill",
        )
        small = self.redis("--maxmemory", "32mb")
        used = self.redis("--maxmemory", "64mb")
        for server in (primary, used):
            with Resp(server.address) as client:
                client.ask_all([("SELECT", "5"), ("SET", "k", "v")])
        code, states = self.check(primary, managed, small, used)
        self.assertEqual((code, states[0]), (1, "ok"))
        self.assertRegex(states[1], "REPLICAOF.*CONFIG SET.*CLIENT KILL")
        self.assertIn("maxmemory", states[2])
        self.assertIn("keys", states[3])
        with Resp(primary.address) as sentinel:
            sentinel.ask("SUBSCRIBE", "__sentinel__:hello")
            self.assertIn("Sentinel", self.check(primary, small)[1][0])


if __name__ == "__main__":
    harness.main()
