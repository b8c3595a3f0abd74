"""After a power failure, `pool recover` goes on without a server of a shard; power/ has the orders of booting. What
would block a failover is an incident before the primary fails."""

import shutil

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.shard_faults import FaultsTest, ask, wait_for_logs
from status.incident_checks import IncidentTest

SNAPSHOTS = "--save", "3600 1"
LOG = "--appendonly", "yes"


class NewestCopy(FaultsTest, IncidentTest):
    def fail_power(self, options, newest, copies=2):
        """Returns (member, servers). All servers are dead. Only the file of servers[newest] has the last writes, and
        it has the fewest keys."""
        (servers,) = shards = self.shard_servers(copies=copies, options=options)
        (member,) = self.found_with_shards(shards, names=[f"m{len(self.proxies)}"])
        self.fill(member)
        wait_for_logs(*servers)
        for one in servers:
            if options == SNAPSHOTS:
                self.assertEqual(ask(one, "SAVE"), b"OK")
            shutil.copytree(one.folder, one.folder + ".old")
        self.through(member, "DEL", "k1", "k2", "k3")
        self.through(member, "SET", "last", "write")
        if options == SNAPSHOTS:
            self.assertEqual(ask(servers[newest], "SAVE"), b"OK")
        wait_for_logs(servers[newest])
        member.kill()
        for one in servers:
            one.kill()
            if one is not servers[newest]:
                shutil.rmtree(one.folder)
                shutil.move(one.folder + ".old", one.folder)
        member.start().wait_until_caught_up()
        return member, servers

    def recover(self, member, *words):
        incident = self.incident(member.proxy, "unavailable:p", "go on with the newest data")
        self.assertIn("loses the writes that only", self.ok(self.follow(incident)))
        self.ok(member.cli("pool", "recover", "--yes", *words))

    def test_one_recovery_goes_on_without_a_server_and_protects_it(self):
        member, (primary, replica) = self.fail_power(SNAPSHOTS, 1)
        self.assertIn("no shard of p waits for a server while", member.cli("pool", "recover", "--yes").stderr)
        primary.start()
        self.recover(member)
        self.assertEqual(self.through(member, "MGET", "last", "k1"), [None, b"1"])
        replica.start()
        self.wait_for_refusal(member, replica, "lost in a restart")
        self.assertEqual(ask(replica, "GET", "last"), b"write")

    @slow
    def test_a_recovery_without_the_primary_takes_the_newest_of_the_others(self):
        for options in (SNAPSHOTS, LOG):
            with self.subTest(options):
                member, (primary, older, newer) = self.fail_power(options, 2, copies=3)
                older.start()
                newer.start()
                self.wait_for_refusal(member, primary, "pool recover")
                wait_until(
                    lambda: "pool recover" not in self.refusal(member, older) + self.refusal(member, newer), "both"
                )
                self.recover(member, "--without", primary.address)
                self.assertEqual(self.through(member, "GET", "last"), b"write")
                self.wait_until_replicates(member, older, newer)
                primary.start()
                self.wait_until_replicates(member, primary, newer)
                member.end()


class Cost(FaultsTest):
    def test_status_check_and_init_tell_what_a_power_failure_would_cost(self):
        (servers,) = shards = self.shard_servers(options=LOG)
        line = "a power failure would cost pool {} about the last two seconds of writes"
        proposed = run(QUORATE, "init", "--dry-run", *(one.address for one in servers), env=self.env)
        self.assertIn(line.format("main"), self.ok(proposed))
        (member,) = self.found_with_shards(shards)
        self.assertIn(line.format("p"), run(QUORATE, "check", "--online", member.config, env=self.env).stderr)
        wait_until(lambda: line.format("p") in member.cli("status").stdout, "the cost")
        for one in servers:
            ask(one, "CONFIG", "SET", "appendonly", "no")
        wait_until(lambda: "cost pool p all its keys" in member.cli("status").stdout, "the new cost")


class BlockedFailover(FaultsTest, IncidentTest):
    def fails_over_once_repaired(self, member, primary, replica):
        self.wait_until_well(member.proxy)
        primary.kill()
        self.wait_for_stage(member, replica, "primary")

    def test_a_leftover_sentinel_is_an_incident(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        text = f"bind {HOST}\nport {free_port()}\nsentinel monitor m {HOST} {primary.port} 2\n"
        sentinel = self.spawn(["redis-server", self.write("sentinel.conf", text), "--sentinel"], self.path("s.log"))
        self.incident(member.proxy, "server_setup:p", "would not fail over", "Sentinel")
        self.assertNotEqual(member.cli("status", "--strict").returncode, 0)
        sentinel.kill()
        self.fails_over_once_repaired(member, primary, replica)

    @slow
    def test_a_right_that_a_replica_loses_later_is_an_incident(self):
        ((primary, replica),) = shards = self.shard_servers()
        (member,) = self.found_with_shards(shards)
        ask(replica, "ACL", "SETUSER", "default", "-replicaof")
        self.incident(member.proxy, "server_setup:p", "would not fail over", "REPLICAOF")
        ask(replica, "ACL", "SETUSER", "default", "+replicaof")
        self.fails_over_once_repaired(member, primary, replica)


if __name__ == "__main__":
    harness.main()
