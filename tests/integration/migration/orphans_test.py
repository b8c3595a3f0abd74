"""Orphans are the copies that a ring change leaves on their old servers. The proxy counts orphans,
reports them in plans and deletes them on request, so that old values do not come back."""

import base64
import json
import urllib.request

import harness
from harness import HOST, QUORATE, cluster, connect, run, slow, wait_until
from harness.neighbours import neighbour_of
from harness.resp import Resp

KEYS = [b"key:%d" % i for i in range(1500)] + [b"odd \r\n%%20\xff%d" % i for i in range(30)]
LONG_TIMEOUTS = {"request_timeout": "60s", "eject_after": 0, "readmit_after": 1}


class Redis:
    @staticmethod
    def write(address, value, database=0):
        with Resp(address) as client:
            client.ask_all([("SELECT", database)] + [("SET", key, value) for key in KEYS])

    @staticmethod
    def count(address, value, database=0):
        with Resp(address) as client:
            return client.ask_all([("SELECT", database), ("MGET", *KEYS)])[1].count(value)


class Memcached:
    @staticmethod
    def ask_each(address, command):
        with connect(address) as client:
            client.sendall(b"".join(command % base64.b64encode(key) for key in KEYS) + b"quit\r\n")
            return client.makefile("rb").read()

    @staticmethod
    def write(address, value):
        Memcached.ask_each(address, b"ms %%s %d b\r\n%s\r\n" % (len(value), value))

    @staticmethod
    def count(address, value):
        return Memcached.ask_each(address, b"mg %s b v\r\n").count(value)


class Orphans(cluster.ClusterTest):
    def backend(self, proxy, *words, code=0):
        done = run(QUORATE, "backend", *words, "--admin", proxy.admin, env=self.env)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def orphans(self, proxy):
        return sum(row["orphans"] for row in json.loads(self.backend(proxy, "orphans", "-o", "json")))

    def add_and_remove(self, proxy, new, kind):
        kind.write(proxy.address(), b"old")
        self.assertEqual(self.orphans(proxy), 0)
        plan = self.backend(proxy, "add", new, "--dry-run")
        told = self.backend(proxy, "add", new, "--yes")
        wait_until(lambda: proxy.backend_state(new) == "up", "it to join")
        moved = len(KEYS) - kind.count(proxy.address(), b"old")
        for text in (plan, told):
            self.assertIn(f" {moved} keys become orphans", text)
        kind.write(proxy.address(), b"new")
        self.assertIn(f" {moved} orphans are served again", self.backend(proxy, "remove", new, "--dry-run"))
        self.backend(proxy, "remove", new, "--dry-run", "--delete-orphans")
        self.assertEqual(self.orphans(proxy), moved)

        self.assertIn(f"deleted {moved} orphans", self.backend(proxy, "remove", new, "--yes", "--delete-orphans"))
        self.assertEqual(kind.count(proxy.address(), b"old"), 0)
        self.assertEqual(kind.count(proxy.address(), b"new"), len(KEYS) - moved)

        # The removed server comes back with the values that it had.
        kind.write(proxy.address(), b"last")
        self.backend(proxy, "add", new, "--delete-orphans", "--yes")
        self.assertEqual(kind.count(proxy.address(), b"new"), 0)
        self.assertEqual(kind.count(proxy.address(), b"last"), len(KEYS) - moved)
        self.assertEqual(self.orphans(proxy), 0)

    @slow
    def test_a_cancelled_sweep_deletes_nothing_more(self):
        proxy, servers = self.redis_pool(2, **LONG_TIMEOUTS)
        for server in servers:
            Redis.write(server.address, b"old")
            server.freeze()

        def post(**body):
            request = urllib.request.Request(
                f"http://{proxy.admin}/api/v1/orphans",
                json.dumps(body).encode(),
                {"Authorization": f"Bearer {proxy.token()}"},
            )
            with urllib.request.urlopen(request) as page:
                return json.load(page)

        sweep = post(delete=True)["id"]
        post(id=sweep, cancel=True)
        for server in servers:
            server.thaw()
        wait_until(lambda: post(id=sweep)["done"], "the sweep to end")
        self.assertTrue(all(row["problem"] for row in post(id=sweep)["servers"]))
        self.assertEqual(self.orphans(proxy), len(KEYS))

    @slow
    def test_deleting_says_that_a_joining_backend_will_leave_more_orphans(self):
        proxy, _ = self.redis_pool(1, readmit_after=100)
        self.backend(proxy, "add", self.redis().address, "--yes")
        self.assertIn("still joining", self.backend(proxy, "orphans", "--delete", code=1))

    def test_old_values_of_redis_do_not_come_back(self):
        self.add_and_remove(self.redis_pool(1, **LONG_TIMEOUTS)[0], self.redis().address, Redis)

    @slow
    def test_old_values_of_memcached_do_not_come_back(self):
        self.add_and_remove(self.memcached_pool(1, **LONG_TIMEOUTS)[0], self.memcached().address, Memcached)

    @slow
    def test_old_values_do_not_come_back_in_a_cluster(self):
        (member,) = self.found(
            "a", {"backends": [self.redis().address], "request_timeout": "60s", "on_eject": "rehash"}
        )
        self.add_and_remove(member.proxy, self.redis().address, Redis)

    @slow
    def test_a_weight_leaves_orphans_in_every_database_but_that_of_another_pool(self):
        first, second = self.redis().address, self.redis().address
        proxy = self.quorate(
            {
                "p": {"backends": [first, second], **LONG_TIMEOUTS},
                "q": {"backends": [{"address": first, "db": 5}], **LONG_TIMEOUTS},
            }
        )
        Redis.write(proxy.address(), b"v", 3)
        Redis.write(proxy.address("q"), b"v")
        plan = json.loads(self.backend(proxy, "weight", second, 3, "--dry-run", "-o", "json"))
        self.backend(proxy, "weight", second, 3, "--yes")
        self.backend(proxy, "orphans", "--pool", "p", "--delete")
        kept = Redis.count(proxy.address(), b"v", 3)
        self.assertIn(f"'{len(KEYS) - kept} keys become orphans", str(plan["consequences"]))
        self.assertEqual(Redis.count(first, b"v", 3) + Redis.count(second, b"v", 3), kept)
        self.assertEqual(Redis.count(proxy.address("q"), b"v"), len(KEYS))

    @slow
    def test_keys_that_are_in_use_in_another_way_are_not_deleted(self):
        alias = self.path("alias")
        server, other = self.redis("--unixsocket", alias).address, self.redis().address
        proxy = self.quorate(
            {
                "p": {"backends": [server], **LONG_TIMEOUTS},
                "q": {"backends": [other], "distribution": "random", **LONG_TIMEOUTS},
            }
        )
        for address, why in [("unix:" + alias, "under another address"), (other, "pool q uses this server")]:
            Redis.write(address, b"v")
            add = ("add", address, "--pool", "p", "--yes")
            wait_until(lambda: why in self.backend(proxy, *add, "--dry-run"), why)
            self.assertIn(why, self.backend(proxy, *add, "--delete-orphans", code=1))
            self.assertEqual(Redis.count(address, b"v"), len(KEYS))
        self.assertIn("at random", self.backend(proxy, "orphans", "--pool", "q", "--delete", code=1))

    @slow
    def test_a_server_with_two_addresses_keeps_its_keys(self):
        self.run_flags = ["--allow-hidden-keys"]
        second = neighbour_of(f"{HOST}:0").removesuffix(":0")
        for protocol, kind, server in [
            ("memcached", Memcached, self.memcached("-l", second)),
            ("redis", Redis, self.redis("--bind", HOST, second)),
        ]:
            alias, common = neighbour_of(server.address), {"protocol": protocol, **LONG_TIMEOUTS}
            other = (self.memcached() if kind is Memcached else self.redis()).address
            for pools in [
                {"p": {"backends": [server.address, alias], **common}},
                {"p": {"backends": [server.address, other], **common}, "q": {"backends": [alias], **common}},
            ]:
                with self.subTest(protocol=protocol, pools=len(pools)):
                    proxy = self.quorate(pools)
                    used = proxy.address(list(pools)[-1])
                    kind.write(used, b"live")
                    self.assertIn(
                        "under another address", self.backend(proxy, "orphans", "-p", "p", "--delete", code=1)
                    )
                    self.assertEqual(kind.count(used, b"live"), len(KEYS))

    @slow
    def test_servers_at_each_others_addresses_keep_their_keys(self):
        for protocol, kind, start in [("memcached", Memcached, self.memcached), ("redis", Redis, self.redis)]:
            with self.subTest(protocol):
                addresses = [start().address, start().address]
                before, after = (
                    self.quorate(
                        {
                            "p": {
                                "protocol": protocol,
                                **LONG_TIMEOUTS,
                                "backends": [
                                    {"name": name, "address": address} for name, address in zip(names, addresses)
                                ],
                            }
                        }
                    )
                    for names in ("ab", "ba")
                )
                kind.write(before.address(), b"live")
                self.assertIn("the data of another address", self.backend(after, "orphans", "--delete", code=1))
                self.assertEqual(kind.count(before.address(), b"live"), len(KEYS))

    @slow
    def test_a_new_server_with_the_data_of_another_cluster_keeps_its_keys(self):
        for protocol, kind, start in [("memcached", Memcached, self.memcached), ("redis", Redis, self.redis)]:
            with self.subTest(protocol):
                shard = [start().address, start().address]
                (owner,) = self.found(
                    "a" if kind is Redis else "b",
                    {"protocol": protocol, "consistency": "async", "backends": [shard], **LONG_TIMEOUTS},
                )
                wait_until(lambda: "All is well" in owner.cli("status").stdout, "the shard")
                kind.write(owner.proxy.address(), b"live")
                other = self.quorate({"p": {"protocol": protocol, "backends": [start().address], **LONG_TIMEOUTS}})
                self.assertIn(
                    "the data of a pool with replicas",
                    self.backend(other, "add", shard[0], "--yes", "--delete-orphans", code=1),
                )
                self.assertEqual(kind.count(owner.proxy.address(), b"live"), len(KEYS))

    @slow
    def test_a_dead_server_stops_the_change_unless_it_is_the_one_that_goes(self):
        proxy, servers = self.redis_pool(3, **LONG_TIMEOUTS)
        living, dead = servers[0].address, servers[2].address
        servers[2].kill()
        self.assertIn(f"not counted on {dead}", self.backend(proxy, "weight", living, 2, "--dry-run"))
        self.assertIn(
            "the ring was not changed", self.backend(proxy, "weight", living, 2, "--yes", "--delete-orphans", code=1)
        )
        self.backend(proxy, "remove", dead, "--yes", "--delete-orphans")
        self.assertIsNone(proxy.backend_state(dead))

    def incident(self, proxy):
        """Returns what the incident `orphans` says, or None."""
        return next((one["what"] for one in proxy.status()["incidents"]["active"] if one["kind"] == "orphans"), None)

    @slow
    def test_orphans_are_an_incident_from_the_change_until_they_are_deleted(self):
        for pool, kind in (self.redis_pool, Redis), (self.memcached_pool, Memcached):
            proxy, servers = pool(2, **LONG_TIMEOUTS)
            kind.write(proxy.address(), b"old")
            self.backend(proxy, "weight", servers[0].address, 3, "--yes")
            self.assertIsNotNone(self.incident(proxy))
            missing = len(KEYS) - kind.count(proxy.address(), b"old")
            wait_until(lambda: self.incident(proxy) == f"has {missing} orphaned keys", "the count")
            self.assertEqual(proxy.metric("quorate_orphaned_keys"), missing)
            self.backend(proxy, "orphans", "--delete")
            self.assertIsNone(self.incident(proxy))

    @slow
    def test_every_member_reports_the_orphans_until_they_have_expired(self):
        servers = [self.redis(), self.redis()]
        members = self.found("abc", {"backends": [one.address for one in servers], "on_eject": "rehash"})
        Redis.write(members[0].proxy.address(), b"old")
        members[0].end()
        b, c = (member.proxy for member in members[1:])
        wait_until(
            lambda: members[2].cli("backend", "weight", servers[0].address, "3", "--yes").returncode == 0, "a leader"
        )
        wait_until(lambda: all((self.incident(proxy) or "").startswith("has ") for proxy in (b, c)), "the count")
        for server in servers:
            with Resp(server.address) as client:
                client.ask_all([("PEXPIRE", key, 1) for key in KEYS])
        wait_until(lambda: not self.incident(b) and not self.incident(c), "the next count")

    @slow
    def test_a_server_that_cannot_be_searched_is_an_incident_until_it_is_ignored(self):
        servers = [self.redis("--rename-command", "SCAN", "").address for _ in range(2)]
        proxy = self.quorate({"p": {"backends": servers, **LONG_TIMEOUTS}})
        Redis.write(proxy.address(), b"old")
        self.backend(proxy, "weight", servers[0], 3, "--yes")
        self.assertIn("SCAN", self.backend(proxy, "orphans", "--delete", code=1))
        self.assertEqual(self.incident(proxy), "may have orphaned keys")
        self.backend(proxy, "orphans", "--ignore")
        self.assertIsNone(self.incident(proxy))

    @slow
    def test_a_reload_with_another_ring_leaves_orphans_and_the_next_one_does_not_forget_them(self):
        servers = [self.redis().address, self.redis().address]
        pool = {"listen": f"{HOST}:{harness.free_port()}", **LONG_TIMEOUTS}
        config = self.config({"p": {"backends": servers[:1], **pool}})
        proxy = self.quorate_with(config)
        Redis.write(proxy.address(), b"old")
        for more in {}, {"on_eject": "rehash"}:
            with open(config) as file:
                head = file.read().split("[pool.p]")[0]
            settings = {"protocol": "redis", "backends": servers, **pool, **more}
            self.write(
                "quorate.toml",
                head + "[pool.p]\n" + "".join(f"{key} = {harness.toml(value)}\n" for key, value in settings.items()),
            )
            self.assertEqual(proxy.reload().returncode, 0)
            self.assertIsNotNone(self.incident(proxy))
            wait_until(lambda: self.incident(proxy).startswith("has "), "the count")

    @slow
    def test_a_proxy_without_a_cluster_finds_the_orphans_of_the_ring_before_its_start(self):
        servers = [self.redis().address, self.redis().address]
        Redis.write(servers[0], b"old")
        proxy = self.quorate({"p": {"backends": servers, "on_eject": "rehash", **LONG_TIMEOUTS}})
        self.assertIsNotNone(self.incident(proxy))
        missing = len(KEYS) - Redis.count(proxy.address(), b"old")
        wait_until(lambda: self.incident(proxy) == f"has {missing} orphaned keys", "the count")


if __name__ == "__main__":
    harness.main()
