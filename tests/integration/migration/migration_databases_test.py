"""A backend's `db` is the pool's only database on that server. Without one, all are the pool's."""

import os

import harness
from harness import slow, wait_until
from harness.resp import Resp
from harness.upgrades import try_upgrade, upgrade
from migration.migrations import MigrationTest, keys_on


class Databases(MigrationTest):
    def foreign_client(self, server, database=1):
        """Returns a client of another application, which has written 100 keys."""
        client = self.enterContext(Resp(server.address))
        client.ask_all([("SELECT", database), *(("SET", f"foreign:{n}", n) for n in range(100))])
        return client

    def test_a_written_db_keeps_each_change_from_the_other_databases(self):
        (first,), (second,), (third,) = servers = self.nodes(3)
        for (server,) in servers:
            self.foreign_client(server)
        (a,) = self.found("a", {"backends": [{"address": first.address, "db": 0}]})
        self.fill(a, 200)
        plan = self.ok(a.cli("backend", "add", second.address, "--dry-run"))
        self.assertIn("nothing changes in database 1 (100 keys)", plan)
        self.assertNotIn("bypassed", plan)
        self.enterContext(Resp(first.address)).ask("DEL", "absent")
        self.assertIn("1 connection that bypassed", self.ok(a.cli("backend", "add", second.address, "--dry-run")))
        self.ok(a.cli("backend", "add", second.address, "--delete-orphans", "--yes"))
        self.ok(a.cli("backend", "orphans", "--delete"))
        self.ok(a.cli("backend", "replace", first.address, third.address, "--yes"))
        self.assertEqual((self.missing(a, 200), keys_on(first)), ([], set()))
        with Resp(a.proxy.address()) as client:
            self.assertEqual(client.ask_all([("FLUSHALL", "SYNC"), ("DBSIZE",)]), [b"OK", 0])
            self.assertNotIn(b"db1:", client.ask("INFO", "keyspace"))
            for words in ("SWAPDB", 0, 1), ("MOVE", "key", 1), ("SELECT", 1):
                self.assertEqual(client.ask(*words), b"ERR DB index is out of range")
        self.assertEqual([len(keys_on(server, 1)) for (server,) in servers], [100] * 3)

    def test_a_runner_whose_file_lacks_the_db_of_the_plan_leaves_the_other_databases_alone(self):
        (first,), (second,) = self.nodes(2)
        self.foreign_client(first)
        (a,) = self.found_with_nodes([[first]])
        self.fill(a, 200)
        b = self.join("b", [a], {"backends": [{"address": first.address, "db": 0}]}, role="observer")
        b.proxy.wait_until_ready()
        self.ok(b.cli("backend", "add", second.address, "--yes"))
        self.assertEqual((self.missing(a, 200), len(keys_on(first, 1)), keys_on(second, 1)), ([], 100, set()))

    def test_a_runner_whose_file_adds_a_db_to_the_plan_leaves_no_database_behind(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found("a", {"backends": [{"address": first.address, "db": 0}]})
        b = self.join("b", [a], {"backends": [first.address]}, role="observer")
        b.proxy.wait_until_ready()
        with Resp(b.proxy.address()) as client:
            client.ask_all([("SELECT", 1), *(("SET", number, "v") for number in range(100))])
            self.ok(b.cli("backend", "add", second.address, "--yes", "--no-wait"))
            wait_until(lambda: "the same db" in b.cli("pool", "migration").stdout, "the problem")
            self.ok(b.cli("pool", "migration", "--cancel", "--yes"))
            self.assertEqual(client.ask("EXISTS", *range(100)), 100)

    @slow
    def test_a_written_db_0_stops_the_plan_while_an_older_proxy_would_ignore_it(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found("a", {"backends": [{"address": first.address, "db": 0}]}, max_cluster_version=3)
        self.ok(a.cli("backend", "add", second.address, "--dry-run"))
        self.foreign_client(first)
        self.assertIn("Upgrade all proxies first", a.cli("backend", "add", second.address, "--yes").stderr)

    @staticmethod
    def wait_for_file(member, name):
        path = os.path.join(member.data_dir, name)
        return wait_until(lambda: os.path.exists(path) and path, name)

    def member_of_0_3_0(self, server=None):
        """That release has saved no `db`, and tells none in an upgrade."""
        server = server or self.shard_server()
        (a,) = self.found("a", {"backends": [{"address": server.address, "db": 0}]}, max_cluster_version=3)
        self.wait_for_file(a, "last-map")
        os.remove(self.wait_for_file(a, "databases"))
        return a, server

    def test_an_upgrade_from_0_3_0_stops_if_db_0_would_hide_a_database_and_the_advice_works(self):
        a, server = self.member_of_0_3_0()
        with Resp(server.address) as client:
            client.ask("SELECT", 1)
            self.assertRegex(try_upgrade(a.proxy).stderr, "has used SELECT.*remove db = 0")
            client.ask("SET", "k", 1)
            self.assertRegex(try_upgrade(a.proxy).stderr, "has 1 key in database 1.*remove db = 0")
        a.end()
        with self.assertRaisesRegex(AssertionError, "has 1 key in database 1.*remove db = 0.*--allow-hidden-keys"):
            a.start()
        with_db, a.pools["p"]["backends"] = a.pools["p"]["backends"], [server.address]
        a.write_config()
        a.start().proxy.wait_until_ready()
        with Resp(a.proxy.address()) as client:
            self.assertEqual(client.ask_all([("SELECT", 1), ("GET", "k")]), [b"OK", b"1"])
        a.pools["p"]["backends"] = with_db
        a.write_config()
        self.ok(a.proxy.reload())
        self.wait_for_file(a, "databases")
        a.end()
        self.assertEqual(a.start().proxy.events("pool hides databases"), [])

    @slow
    def test_an_upgrade_from_0_3_0_goes_on_if_only_database_0_is_in_use(self):
        former, server = [self.shard_server() for _ in range(2)]
        with Resp(server.address) as replica, Resp(former.address) as primary:
            replica.ask("REPLICAOF", *former.address.split(":"))
            wait_until(lambda: primary.ask("SET", "k", 1) and b"cmdstat_select" in replica.ask("INFO", "all"), "SELECT")
            replica.ask("REPLICAOF", "NO", "ONE")
        a, _ = self.member_of_0_3_0(server)
        self.fill(a, 10)
        upgrade(self, a.proxy)
        self.assertEqual(self.missing(a, 10), [])

    def test_a_restart_with_the_first_pool_of_redis_is_no_upgrade_from_0_3_0(self):
        server = self.redis()
        self.foreign_client(server)
        (a,) = self.found("a", {"protocol": "memcached", "backends": [self.memcached().address]})
        self.wait_for_file(a, "last-map")
        a.end()
        listen = f"{harness.HOST}:{harness.free_port()}"
        a.pools["q"] = {"protocol": "redis", "listen": listen, "backends": [{"address": server.address, "db": 0}]}
        a.write_config()
        self.assertEqual(a.start().proxy.events("pool hides databases"), [])

    def test_a_proxy_without_a_data_dir_and_the_check_tell_which_database_db_0_hides(self):
        server = self.redis()
        self.foreign_client(server)
        proxy = self.quorate({"p": {"backends": [{"address": server.address, "db": 0}]}})
        self.assertRegex(proxy.log(), "pool hides databases.*100 keys in database 1")
        done = harness.run(harness.QUORATE, "check", "--online", "--config", proxy.config)
        self.assertRegex(done.stderr, "note: in pool p, db = 0 .*100 keys in database 1")
        upgrade(self, proxy)

    def test_without_a_db_a_foreign_client_stops_the_plan_and_the_advice_works(self):
        (first,), (second,) = self.nodes(2)
        self.foreign_client(first)
        (a,) = self.found_with_nodes([[first]])
        self.fill(a, 200)
        done = a.cli("backend", "add", second.address, "--yes")
        self.assertRegex(done.stderr, f"another program .* uses database 1 of {first.address}.* write db = 0")
        self.assertEqual((done.returncode, self.migration(a)), (1, {}))
        with Resp(a.proxy.address()) as client:
            client.ask("SELECT", 5)
            a.pools["p"]["backends"] = [{"address": first.address, "db": 0}]
            a.write_config()
            self.ok(a.proxy.reload())
            self.assertTrue(client.at_end())
        self.ok(a.cli("backend", "add", second.address, "--yes"))
        self.assertEqual((self.missing(a, 200), len(keys_on(first, 1))), ([], 100))
        a.pools["p"]["backends"] = [first.address]
        a.write_config()
        self.assertIn("--allow-hidden-keys", a.proxy.reload().stderr)

    def test_without_a_db_the_plan_lists_each_database_and_knows_its_own_clients(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first]])
        with Resp(a.proxy.address()) as client, Resp(first.address) as exporter:
            client.ask_all([("SET", "k", 0), ("SELECT", 5), ("SET", "k", 5)])
            exporter.ask("INFO")
            plan = self.ok(a.cli("backend", "add", second.address, "--dry-run"))
        self.assertRegex(plan, r"the pool has database 0 \(.*\) and database 5 \(1 key\), because")

    @slow
    def test_without_a_db_a_foreign_client_stops_the_deletion_of_orphans(self):
        (first,), (second,) = self.nodes(2)
        (a,) = self.found_with_nodes([[first], [second]])
        self.foreign_client(first)
        self.assertIn("database 1 (100 keys)", a.cli("backend", "orphans").stderr)
        self.assertIn("another program", a.cli("backend", "orphans", "--delete").stderr)
        self.assertEqual(len(keys_on(first, 1)), 100)

    def test_backends_with_different_databases_flush_and_tell_of_only_their_own(self):
        (first,), (second,) = self.nodes(2, options=("--notify-keyspace-events", "E$"))
        backends = [first.address, {"address": second.address, "db": 3}]
        (a,) = self.found("a", {"backends": backends})
        self.ok(a.cli("backend", "weight", first.address, "2", "--yes"))  # from now on, FLUSHDB is a script
        with Resp(a.proxy.address()) as client, Resp(a.proxy.address()) as subscriber:
            subscriber.ask("PSUBSCRIBE", "__keyevent@*")
            self.foreign_client(second, 0)
            self.fill(a, 50)
            self.assertEqual({subscriber.read()[3][:4] for _ in range(50)}, {b"key:"})
            self.assertEqual(client.ask_all([("FLUSHDB",), ("DBSIZE",), ("FLUSHALL",)]), [b"OK", 0, b"OK"])
        self.assertEqual(len(keys_on(second, 0)), 100)


if __name__ == "__main__":
    harness.main()
