"""`check --online`, the status and a plan name each difference among a pool's servers that clients can notice."""

import os
import re

import harness
from harness import QUORATE, run, slow, wait_until
from harness.resp import Resp
from harness.shard_faults import ask
from harness.shards import ShardsTest

MODULE = os.path.join(os.path.dirname(QUORATE), "libsearch_module.so")
VISIBLE = {
    "notify-keyspace-events": ["--notify-keyspace-events", "Ex"],
    "maxmemory-policy": ["--maxmemory-policy", "allkeys-lru"],
    "maxmemory": ["--maxmemory", "1gb"],
    "databases": ["--databases", "32"],
    "proto-max-bulk-len": ["--proto-max-bulk-len", "2mb"],
    "client-query-buffer-limit": ["--client-query-buffer-limit", "2mb"],
    "client-output-buffer-limit": ["--client-output-buffer-limit", "pubsub 1mb 0 0"],
    "busy-reply-threshold": ["--busy-reply-threshold", "2500"],
    "timeout": ["--timeout", "300"],
    "modules": ["--loadmodule", MODULE],
    "disabled commands": ["--rename-command", "KEYS", "hidden"],
}
ALL_VISIBLE = [word for words in VISIBLE.values() for word in words]
INVISIBLE = [
    *("--hz", "20", "--maxclients", "500", "--appendonly", "yes", "--notify-keyspace-events", "x"),
    *("--client-output-buffer-limit", "replica 0 0 0", "--rename-command", "SHUTDOWN", ""),
]


def named(done):
    return set(re.findall(r"the servers differ in ([\w -]+): \"", done.stdout + done.stderr))


class Differences(ShardsTest):
    def check(self, *servers, **pool):
        done = run(QUORATE, "check", "--online", self.config({"p": {"backends": [s.address for s in servers], **pool}}))
        self.ok(done)
        return done

    def status(self, proxy):
        return run(QUORATE, "status", "--strict", "--admin", proxy.admin, env=self.env)

    def assert_named_by_check_and_status(self, names, *servers, **pool):
        self.assertEqual(named(self.check(*servers, **pool)), names)
        proxy = self.quorate({"p": {"backends": [one.address for one in servers], **pool}})
        wait_until(lambda: named(self.status(proxy)) == names, "the status")
        self.assertIn("All is well", self.ok(self.status(proxy)))
        return proxy

    def test_each_visible_setting_of_redis_is_named(self):
        plain, other = self.shard_server(), self.shard_server(*ALL_VISIBLE)
        proxy = self.assert_named_by_check_and_status(set(VISIBLE), plain, other)
        self.assertIn(f'"allkeys-lru" at {other.address}', self.status(proxy).stderr)

    def test_each_visible_setting_of_memcached_is_named(self):
        servers = self.memcached("-t", "2", "-m", "128"), self.memcached("-I", "2m", "-M", "-C", "-F", "-X")
        names = {"item_size_max", "evictions", "cas_enabled", "flush_enabled", "dump_enabled"}
        self.assert_named_by_check_and_status(names, *servers, protocol="memcached")

    def test_what_clients_cannot_notice_makes_no_noise(self):
        done = self.check(self.shard_server(), self.shard_server(*INVISIBLE))
        self.assertNotIn("differ", done.stderr)

    def test_a_server_without_config_is_unknown_unless_the_pool_has_its_name(self):
        plain = self.redis()
        hidden = self.redis("--rename-command", "CONFIG", "c-1", "--maxmemory-policy", "volatile-lru")
        proxy = self.assert_named_by_check_and_status({"maxmemory-policy"}, plain, hidden)
        for done in self.check(plain, hidden), self.status(proxy):
            self.assertRegex(done.stderr, f"unknown whether the servers differ in notify-key.* from {hidden.address}\n")
        other = self.redis("--rename-command", "CONFIG", "c-1", "--maxmemory-policy", "volatile-lru", "--timeout", "99")
        self.assert_named_by_check_and_status({"timeout"}, hidden, other, rename_commands=["CONFIG c-1"])

    def test_other_releases_differ_in_nothing_else(self):
        programs = harness.older_redis(), harness.newer_redis("8.8"), harness.valkey()
        done = self.check(self.redis(), *(self.redis(program=one) for one in programs))
        self.assertEqual(named(done), {"release"})
        self.assertIn('"Valkey 9.1"', done.stderr)
        self.assertNotIn("unknown", done.stderr)

    @slow
    def test_a_replica_counts_and_an_observer_asks_no_server(self):
        primary = self.shard_server()
        replica = self.shard_server("--maxmemory-policy", "allkeys-lru", program=harness.newer_redis("7.4"))
        (a,) = self.found_with_shards([[primary, replica]])
        pool = {"consistency": "all", "backends": [[primary.address, replica.address]]}
        # An upgrade gives the replicas the new release first.
        wait_until(lambda: named(a.cli("status")) == {"maxmemory-policy"}, "the voter's status", 40)
        ask(primary, "CONFIG", "RESETSTAT")
        x = self.join("x", [a], pool, role="observer")
        wait_until(lambda: named(x.cli("status")) == {"maxmemory-policy"}, "the observer's status")
        self.assertNotIn(b"cmdstat_command|info", ask(primary, "INFO", "commandstats"))
        ask(replica, "CONFIG", "SET", "maxmemory-policy", "noeviction")

        def is_silent():
            x.get(f"/api/v1/server?pool=p&backend={replica.address}")  # this view renews the reading
            return "differ" not in x.cli("status").stderr

        wait_until(is_silent, "the warning to end", 40)

    @slow
    def test_a_plan_names_all_differences_also_when_it_stops(self):
        old = self.shard_server("--notify-keyspace-events", "Ex")
        new = self.shard_server("--maxmemory-policy", "allkeys-lru")
        (a,) = self.found("a", {"backends": [old.address]})
        with Resp(a.proxy.address()) as client:
            client.ask("SET", "k", "v")
        done = a.cli("backend", "add", new.address, "--dry-run")
        self.assertEqual((done.returncode, named(done)), (1, {"maxmemory-policy"}))
        self.assertIn("Subscribers would miss events", done.stderr)
        ask(new, "CONFIG", "SET", "notify-keyspace-events", "AE")
        for words in ("add", new.address), ("replace", old.address, new.address):
            done = a.cli("backend", *words, "--dry-run")
            self.assertEqual((done.returncode, named(done)), (0, {"maxmemory-policy", "notify-keyspace-events"}))
        ask(new, "ACL", "SETUSER", "default", "-config")
        done = a.cli("backend", "add", new.address, "--dry-run", "--no-save")
        self.assertIn("unknown whether the servers differ", self.ok(done) + done.stderr)


if __name__ == "__main__":
    harness.main()
