"""Servers as people configure them. Each line of redis.conf either works in a mode, through a kill and
a restart of each server, or `check --online` and `status` both name it."""

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.shard_faults import FaultsTest, ask, info, restart_empty

KEYS = 50
MODES = ("none", "async", "all", "quorum")
SHARDS = ("async", "all")


def renamed(*pairs):
    return [word for pair in pairs for word in ("--rename-command", *pair)]


class SettingsTest(FaultsTest):
    def configure(self, mode, servers, **pool):
        """Returns a member that is not started yet."""
        addresses = [one.address for one in servers]
        name, peer = f"m{len(self.proxies)}", f"{HOST}:{free_port()}"
        return self.member(
            name,
            {"consistency": mode, "backends": [addresses] if mode in SHARDS else addresses, **pool},
            listen=peer,
            bootstrap=[f"{name}={peer}"],
        )

    def servers(self, mode, options):
        return [self.shard_server(*options) for _ in range({"none": 1, "quorum": 3}.get(mode, 2))]

    def wait_until_healthy(self, member, mode, servers):
        def is_whole():
            self.readmit(member, servers)
            if mode in SHARDS:
                return len({info(one)["master_replid"] for one in servers}) == 1 and (
                    self.counting(member) == {one.address for one in servers}
                )
            (pool,) = member.proxy.status()["pools"]
            return (
                mode == "none"
                or pool["replication"]["slots"]["in_place"] == 4096
                and all(
                    one["state"] == "up" and one["run_id"].startswith(info(server)["run_id"])
                    for one, server in zip(pool["backends"], servers)
                )
            )

        wait_until(is_whole, "all copies", 40)

    def assert_works(self, options, modes, servers=None, **pool):
        for mode in modes:
            with self.subTest(mode):
                self.survive(mode, servers or self.servers(mode, options), pool)

    def survive(self, mode, servers, pool):
        member = self.configure(mode, servers, **pool)
        self.ok(run(QUORATE, "check", "--online", member.config))
        member.start()
        for n in range(KEYS):
            self.through(member, "SET", f"k{n}", n)
        for server in servers[:2] if mode != "none" else ():
            self.wait_until_healthy(member, mode, servers)
            server.kill()
            self.through(member, "INCR", "k0")
            restart_empty(server)
        self.wait_until_healthy(member, mode, servers)
        self.assertEqual(
            [self.through(member, "GET", f"k{n}") for n in range(1, KEYS)], [b"%d" % n for n in range(1, KEYS)]
        )
        self.assertEqual(len(self.through(member, "KEYS", "*")), KEYS)
        self.assertEqual(self.through(member, "DBSIZE"), KEYS)
        member.end()

    def assert_named(self, options, modes, words, servers=None):
        for mode in modes:
            with self.subTest(mode):
                member = self.configure(mode, servers or self.servers(mode, options))
                checked = run(QUORATE, "check", "--online", member.config)
                self.assertEqual(checked.returncode, 1)
                self.assertIn(words, checked.stdout)
                member.start()
                if mode == "none":
                    wait_until(lambda: member.get("/readyz")[0] == 200, "the pool")
                else:

                    def is_told():
                        text = " ".join(member.cli("status").stdout.split())
                        return words in text and "by itself" not in text

                    wait_until(is_told, f"a status with {words!r} that promises no end")
                member.end()


class Lines(SettingsTest):
    @slow
    def test_the_lines_of_helm_charts_work(self):
        self.assert_works([*renamed(("FLUSHDB", ""), ("FLUSHALL", ""), ("DEBUG", "")), "--appendonly", "yes"], MODES)

    @slow
    def test_a_quorum_server_without_flushdb_is_emptied_in_steps(self):
        servers = self.servers("quorum", [*renamed(("FLUSHDB", ""), ("FLUSHALL", "")), "--appendonly", "yes"])
        member = self.configure("quorum", servers).start()
        self.through(member, "SET", "k", "v")
        self.wait_until_healthy(member, "quorum", servers)
        ask(servers[0], "EVAL", "for i = 1, 30000 do redis.call('SET', 'stale' .. i, i) end", 0)
        servers[0].kill()
        servers[0].start()
        self.wait_until_healthy(member, "quorum", servers)
        self.assertEqual((ask(servers[0], "KEYS", "stale*"), ask(servers[0], "GET", "k")), ([], b"v"))

    @slow
    def test_min_replicas_to_write(self):
        line = ("--min-replicas-to-write", "1")
        self.assert_works(line, SHARDS)
        self.assert_named(line, ("none", "quorum"), "min-replicas-to-write")

    @slow
    def test_eviction(self):
        line = ("--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
        self.assert_works(line, ("none", "all"))
        self.assert_named(line, ("quorum",), "maxmemory-policy")

    @slow
    def test_renamed_commands(self):
        names = [("CONFIG", "c-7f"), ("REPLICAOF", "r-7f"), ("SLAVEOF", "")]
        self.assert_named(renamed(*names), ("all",), "rename_commands")
        self.assert_works(renamed(*names), ("all", "quorum"), rename_commands=[" ".join(pair) for pair in names[:2]])

    def test_the_new_name_of_a_command_is_not_shown_when_a_server_lacks_it(self):
        member = self.configure("all", self.servers("all", ()), rename_commands=["CONFIG c-secret"]).start()
        status = wait_until(lambda: "refuses CONFIG" in (text := member.cli("status").stdout) and text, "the reason")
        checked = run(QUORATE, "check", "--online", "--print", member.config)
        self.assertNotIn("c-secret", (status + checked.stdout + checked.stderr + member.proxy.log()).lower())

    @slow
    def test_disabled_commands(self):
        self.assert_named(renamed(("EVAL", "")), SHARDS, "refuses EVAL")
        self.assert_named(renamed(("EVALSHA", "")), ("quorum",), "EVALSHA")
        self.assert_named(renamed(("RESTORE", "")), ("quorum",), "refuses RESTORE")
        for command in ("PSYNC", "GETRANGE", "DEL"):
            self.assert_named(renamed((command, "")), ("all",), f"refuses {command}")


class Differences(SettingsTest):
    @slow
    def test_maxmemory_may_differ_by_one_per_cent(self):
        self.assert_works((), ("all",), [self.shard_server("--maxmemory", size) for size in ("65536kb", "65540kb")])

    def test_a_clearly_smaller_server_is_refused_in_either_order(self):
        large, small = (self.shard_server("--maxmemory", size) for size in ("64mb", "48mb"))
        checked = run(QUORATE, "check", "--online", self.configure("all", [small, large]).config)
        self.assertEqual(checked.returncode, 1)
        self.assertIn("smaller maxmemory", checked.stdout)
        self.assert_named((), ("all",), "smaller maxmemory", [large, small])

    @slow
    def test_replica_priority_orders_the_candidates_and_0_is_never_promoted(self):
        servers = [self.shard_server("--replica-priority", one) for one in ("100", "0", "50", "10")]
        (member,) = self.found_with_shards([servers])
        self.fill(member)
        for primary, successor in ((0, 3), (3, 2)):
            for replica in (one for one in servers if one.child.runs() and one is not servers[primary]):
                self.wait_until_replicates(member, replica, servers[primary])
            servers[primary].kill()
            self.wait_for_stage(member, servers[successor], "primary")
        self.wait_until_replicates(member, servers[1], servers[2])
        wait_until(lambda: "replica-priority 0" in member.cli("status").stdout, "a warning")
        servers[2].kill()
        wait_until(lambda: "no replica has been promoted" in member.cli("status").stdout, "the incident")
        self.assertEqual(info(servers[1])["role"], "slave")
        ask(servers[1], "CONFIG", "SET", "replica-priority", 100)
        self.assertEqual(self.through(member, "GET", "k7"), b"7")


if __name__ == "__main__":
    harness.main()
