"""A restart of all servers of a shard reports nothing if it provably has lost nothing, and is
reported in every other case. The sequence number, on which that rests, is hidden from clients."""

import os
import shutil

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import ask, view_at, wait_for_logs
from shards.losses import LossesTest

SEQUENCE = "~q:seq"
FIRST = 10**15
SNAPSHOTS = ("--save", "3600 1")
EVERYSEC = ("--appendonly", "yes", "--appendfsync", "everysec")
ALWAYS = ("--appendonly", "yes", "--appendfsync", "always")


def sequence_at(server):
    return int(ask(server, "GET", SEQUENCE) or 0)


class SequenceTest(LossesTest):
    def found_pool(self, options, names="a", copies=2):
        (self.servers,) = self.shard_servers(copies=copies, options=options)
        self.members = self.found_with_shards([self.servers], names=names)
        self.first = self.members[0]
        self.wait_for_sequence()
        self.fill(self.first)
        wait_for_logs(*self.servers)

    def wait_for_sequence(self):
        wait_until(lambda: all(sequence_at(one) >= FIRST for one in self.servers), "the sequence number")

    def down(self, is_clean):
        """Stops the servers at one moment, so that the cluster changes nothing in between."""
        running = [one for one in self.members if one.runs()]
        for member in running:
            member.proxy.freeze()
        for server in self.servers:
            if is_clean:
                with Resp(server.address) as client:
                    client.send("SHUTDOWN")
                    wait_until(lambda: not server.child.runs(), "the server to stop")
            else:
                server.kill()
        for member in running:
            member.proxy.thaw()

    def up(self):
        for server in self.servers:
            server.start()
        for member in self.members:
            if not member.runs():
                member.start()

    def verdict(self):
        wait_until(lambda: any("failovers" in pool for pool in self.first.proxy.status()["pools"]), "the pool")
        return self.failover(self.first, "harmless", "estimated")

    def assert_nothing_reported(self):
        self.assertEqual(self.verdict()["lost"], "no acknowledged write")
        self.assertEqual(self.through(self.first, "DBSIZE"), 100)
        self.wait_for_copies(self.first, [self.servers])
        wait_until(lambda: not self.first.proxy.status()["incidents"]["active"], "all to be well")

    def assert_reported(self):
        self.assertEqual(self.verdict()["stage"], "estimated")


class Restarts(SequenceTest):
    def test_a_clean_restart_of_the_servers_reports_nothing(self):
        self.found_pool(SNAPSHOTS)
        self.down(is_clean=True)
        self.up()
        self.assert_nothing_reported()

    def test_one_overwritten_value_behind_the_snapshot_is_reported(self):
        self.found_pool(SNAPSHOTS)
        for server in self.servers:
            ask(server, "SAVE")
        self.through(self.first, "SET", "k1", "later")
        self.down(is_clean=False)
        self.up()
        self.assert_reported()
        self.assertEqual(self.through(self.first, "GET", "k1"), b"1")


@slow
class MoreRestarts(SequenceTest):
    def test_a_clean_restart_of_the_whole_site_reports_nothing(self):
        self.found_pool(EVERYSEC, "abc")
        for member in self.members:
            self.through(member, "SET", "k1", member.name)
        for member in self.members:
            member.end()
        self.down(is_clean=True)
        self.up()
        self.assert_nothing_reported()
        self.assertFalse(os.path.exists(os.path.join(self.first.data_dir, "last-writes")))

    def test_a_proxy_that_has_stopped_cleanly_still_misses_its_write(self):
        self.found_pool(SNAPSHOTS)
        for server in self.servers:
            ask(server, "SAVE")
        self.through(self.first, "SET", "k1", "later")
        self.first.end()
        self.down(is_clean=False)
        self.up()
        self.assert_reported()

    def test_a_killed_proxy_leaves_a_possible_loss(self):
        self.found_pool(SNAPSHOTS)
        self.first.kill()
        self.down(is_clean=True)
        self.up()
        self.assert_reported()

    def wait_for_record_of_settings(self, server):
        """The leader looks at a server once a second, and records what it has seen before it looks again."""
        ask(server, "CONFIG", "SET", "slowlog-max-len", 100_000, "slowlog-log-slower-than", 0)

        def looks():
            return sum(b"appendfsync" in entry[3] for entry in ask(server, "SLOWLOG", "GET", -1))

        wait_until(lambda: looks() >= 2, "two looks at the settings")

    def test_a_power_failure_reports_nothing_if_each_write_was_synced(self):
        self.found_pool(ALWAYS)
        for server in self.servers:
            self.wait_for_record_of_settings(server)
        self.first.kill()
        self.down(is_clean=False)
        self.up()
        self.assert_nothing_reported()

    def test_an_older_file_is_reported_although_each_write_was_synced(self):
        self.found_pool(ALWAYS, copies=1)
        folder = self.servers[0].folder
        shutil.copytree(folder, folder + ".old")
        self.through(self.first, "SET", "k1", "later")
        self.down(is_clean=True)
        shutil.rmtree(folder)
        os.rename(folder + ".old", folder)
        self.up()
        self.assert_reported()

    def lose_write_of_observer(self, is_killed, **settings):
        self.found_pool(SNAPSHOTS, copies=1)
        pool = {"consistency": "all", "backends": [[self.servers[0].address]]}
        observer = self.join("o", self.members, pool, role="observer", **settings)
        observer.proxy.wait_until_ready()
        ask(self.servers[0], "SAVE")
        self.through(observer, "SET", "k1", "later")
        if is_killed:
            observer.kill()
        self.down(is_clean=False)
        self.up()
        self.assert_reported()

    def test_an_observer_misses_its_write(self):
        self.lose_write_of_observer(False)

    def test_the_write_of_a_killed_observer_may_be_lost(self):
        self.lose_write_of_observer(True)

    def test_the_write_of_an_observer_without_a_session_may_be_lost(self):
        self.lose_write_of_observer(False, session=False)

    def test_a_running_observer_takes_part_in_the_proof(self):
        self.found_pool(SNAPSHOTS)
        pool = {"consistency": "all", "backends": [[one.address for one in self.servers]]}
        observer = self.join("o", self.members, pool, role="observer", session_expiry="60s")
        self.through(observer, "SET", "k1", "later")
        self.down(is_clean=True)
        self.up()
        self.assert_nothing_reported()


class Number(SequenceTest):
    def test_only_writes_raise_the_number_and_clients_never_see_it(self):
        self.found_pool(SNAPSHOTS)
        primary = self.primary_of(self.first, self.servers)
        with Resp(self.first.proxy.address()) as client:
            before = sequence_at(primary)
            self.assertEqual(client.ask("GET", "k1"), b"1")
            self.assertEqual(sequence_at(primary), before)
            self.assertEqual(client.ask("SET", "k1", 1), b"OK")
            self.assertEqual([sequence_at(one) > before for one in self.servers], [True, True])
            self.assertIsInstance(client.ask("GET", SEQUENCE), Error)
            self.assertEqual((client.ask("DBSIZE"), len(client.ask("KEYS", "*"))), (100, 100))
            self.assertIn(b"db0:keys=100,", client.ask("INFO", "keyspace"))
            self.assertEqual(client.ask("FLUSHALL"), b"OK")
            self.assertGreater(sequence_at(primary), before)
            self.assertEqual(client.ask_all([("RANDOMKEY",), ("SCAN", 0)]), [None, [b"0", []]])

    @slow
    def test_a_full_server_counts_a_delete(self):
        self.found_pool(SNAPSHOTS, copies=1)
        (primary,) = self.servers
        before = sequence_at(primary)
        ask(primary, "CONFIG", "SET", "maxmemory", 1)
        with Resp(self.first.proxy.address()) as client:
            self.assertEqual(client.ask("DEL", "k1"), 1)
        self.assertGreater(sequence_at(primary), before)

    @slow
    def test_a_broken_number_fails_no_write_and_begins_again_in_a_new_view(self):
        self.found_pool(SNAPSHOTS, copies=1)
        (primary,) = self.servers
        view = view_at(primary)
        ask(primary, "SET", SEQUENCE, "no number")
        with Resp(self.first.proxy.address()) as client:
            self.assertEqual(client.ask("SET", "k1", 2), b"OK")
        wait_until(lambda: view_at(primary) > view and sequence_at(primary) >= FIRST, "a new number")

    @slow
    def test_only_servers_with_files_have_the_number(self):
        self.found_pool(SNAPSHOTS, copies=1)
        (primary,) = self.servers
        ask(primary, "CONFIG", "SET", "save", "")
        wait_until(lambda: ask(primary, "EXISTS", SEQUENCE) == 0, "the number to go")
        self.fill(self.first)
        self.assertEqual(ask(primary, "EXISTS", SEQUENCE), 0)


if __name__ == "__main__":
    harness.main()
