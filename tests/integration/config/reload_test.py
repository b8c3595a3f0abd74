"""Pools, listeners and the admin port come and go by a reload, while clients pipeline, block and
subscribe. The clients of the other pools notice nothing."""

import json
import os
import signal
import socket
import stat
import urllib.request

import harness
from harness import HOST, QUORATE, TIME_FACTOR, connect, free_port, listens, run, slow, toml, wait_until
from harness.neighbours import listener_of_a_proxy, neighbour_of
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest
from harness.threads import Background


def free_address():
    return f"{HOST}:{free_port()}"


def respelled(address, zeros=0):
    """Returns another name for the address: its host as one hexadecimal number."""
    host, port = address.rsplit(":", 1)
    return f"0x{'0' * zeros}{socket.inet_aton(host).hex()}:{port}"


def memcached_says(address, request):
    with connect(address) as connection:
        connection.sendall(request)
        return connection.makefile("rb").readline()


def sockets_of(proxy, address):
    """Returns the inodes of the sockets that listen on a TCP address."""
    host, port = address.rsplit(":", 1)
    local = f"{socket.inet_aton(host)[::-1].hex()}:{int(port):04x}".upper()
    with open(f"/proc/{proxy.pid}/net/tcp") as table:
        return {row[9] for row in map(str.split, table) if row[1] == local and row[3] == "0A"}


def connections_to(server):
    with Resp(server.address) as client:
        return client.ask("CLIENT", "LIST").count(b"\n") - 1


class Bystanders(Background):
    """Clients that must notice nothing: one pipelines, one connects again and again, one is blocked
    and one has subscribed."""

    def __init__(self, test, address):
        super().__init__()
        self.test = test
        self.address = address
        self.rounds = 0

    def __enter__(self):
        self.blocked, self.subscriber = Resp(self.address, 120), Resp(self.address)
        self.blocked.send("BLPOP", "bystanders", "0")
        self.subscriber.ask("SUBSCRIBE", "bystanders")
        self.start()
        wait_until(lambda: self.rounds or self.failure, "the first round")
        return self

    def loop(self):
        with Resp(self.address) as steady:
            steady.ask("DEL", "count")
            while not self.stopping.wait(0.02):
                first = self.rounds * 10 + 1
                self.test.assertEqual(steady.ask_all([("INCR", "count")] * 10), list(range(first, first + 10)))
                with Resp(self.address) as fresh:
                    self.test.assertEqual(fresh.ask("GET", "count"), b"%d" % (first + 9))
                self.rounds += 1

    def __exit__(self, failure, *_):
        self.stop()
        with self.blocked, self.subscriber:
            if failure:
                return
            self.test.assertIsNone(self.failure)
            with Resp(self.address) as client:
                client.ask("RPUSH", "bystanders", "x")
                client.ask("PUBLISH", "bystanders", "y")
            self.test.assertEqual(self.blocked.read(), [b"bystanders", b"x"])
            self.test.assertEqual(self.subscriber.read(), [b"message", b"bystanders", b"y"])


class Alone(harness.Test):
    def setUp(self):
        super().setUp()
        self.home = self.redis()
        self.top = {"workers": 2}
        self.admin = free_address()
        self.pools = {"p": self.pool(self.home)}
        self.proxy = self.quorate_with(self.write_file())
        self.address = self.proxy.address()

    @staticmethod
    def pool(*servers, **settings):
        return {
            "protocol": "redis",
            "listen": free_address(),
            "connect_timeout": "10s",
            "backends": [server.address for server in servers],
            **settings,
        }

    def write_file(self):
        tables = {"admin": {"listen": self.admin}, **{f"pool.{name}": pool for name, pool in self.pools.items()}}
        lines = lambda table: "".join(f"{key} = {toml(value)}\n" for key, value in table.items() if value is not None)
        return self.write(
            "quorate.toml", lines(self.top) + "".join(f"[{name}]\n{lines(table)}" for name, table in tables.items())
        )

    def command(self, *options):
        self.write_file()
        return run(QUORATE, "reload", "--admin", self.proxy.admin, *options, env=self.env)

    def reload(self, flags=b"", **pools):
        """Returns the lines of changes. A pool that is None is removed."""
        self.pools = {name: pool for name, pool in {**self.pools, **pools}.items() if pool is not None}
        self.write_file()
        request = urllib.request.Request(
            f"http://{self.proxy.admin}/api/v1/reload",
            data=flags,
            headers={"Authorization": f"Bearer {self.proxy.token()}"},
        )
        with urllib.request.urlopen(request, timeout=30 * TIME_FACTOR) as page:
            return json.load(page)["changes"]

    def wait_for_removals(self, count):
        wait_until(lambda: len(self.proxy.events("pool removed")) == count, f"{count} pools to be removed")

    def test_pools_of_both_protocols_come_and_go_and_leave_nothing_behind(self):
        server, cache = self.redis(), self.memcached()
        sockets = sockets_of(self.proxy, self.address)
        self.assertEqual(len(sockets), 2)
        with Bystanders(self, self.address):
            new, mc = self.pool(server, emulate_cluster=True), self.pool(cache, protocol="memcached")
            self.assertEqual(
                self.reload(new=new, mc=mc),
                [
                    f"pool.new: + redis on {new['listen']}, 1 backend",
                    f"pool.mc: + memcached on {mc['listen']}, 1 backend",
                ],
            )
            with Resp(new["listen"]) as client:
                self.assertEqual(client.ask("SET", "k", "new"), b"OK")
                self.assertEqual(client.ask("CLUSTER", "SLOTS")[0][:2], [0, 16383])
            self.assertEqual(memcached_says(mc["listen"], b"set k 0 0 1\r\nv\r\n"), b"STORED\r\n")
            self.proxy.wait_until_ready()
            self.assertGreater(self.proxy.metric("quorate_commands_total", pool="new"), 0)

            self.reload(new=None, mc=None)
            self.assertFalse(listens(new["listen"]) or listens(mc["listen"]))
            self.assertNotIn('pool="new"', self.proxy.get("/metrics")[1])
            self.assertEqual([pool["name"] for pool in self.proxy.status()["pools"]], ["p"])
            self.wait_for_removals(2)
            wait_until(lambda: connections_to(server) == 0, "the links and the probe to close")
        self.assertEqual(sockets_of(self.proxy, self.address), sockets)

    def test_the_clients_of_a_removed_pool_finish_what_they_sent(self):
        server = self.redis()
        pool = self.pool(server, request_timeout="60s", busy_timeout="60s")
        self.reload(old=pool)
        busy, idle, blocked, subscriber = (self.enterContext(Resp(pool["listen"])) for _ in range(4))
        with Resp(self.address) as other, Resp(self.address) as operator, Resp(server.address) as direct:
            self.assertEqual(idle.ask("PING"), b"PONG")
            subscriber.ask("SUBSCRIBE", "news")
            blocked.send("BLPOP", "queue", "0")
            wait_until(lambda: b"blocked_clients:1" in direct.ask("INFO", "clients"), "the client to block")
            before = self.proxy.metric("quorate_commands_total", pool="old")
            server.freeze()
            busy.send_raw(encode("INCR", "n") * 10)
            wait_until(lambda: self.proxy.metric("quorate_commands_total", pool="old") == before + 10, "the commands")
            self.reload(old=None)
            self.assertTrue(idle.at_end())
            self.assertTrue(subscriber.at_end())
            self.assertEqual(self.proxy.events("pool removed"), [])
            server.thaw()
            self.assertEqual([busy.read() for _ in range(10)], list(range(1, 11)))
            self.assertTrue(busy.at_end() and blocked.at_end())
            self.wait_for_removals(1)

            # For the clients of other pools, nothing is shutting down.
            number = other.ask("CLIENT", "ID")
            other.send("BLPOP", "queue", "0")
            wait_until(lambda: operator.ask("CLIENT", "UNBLOCK", str(number), "ERROR") == 1, "the unblocking")
            self.assertEqual(other.read(), b"UNBLOCKED client unblocked via CLIENT UNBLOCK")

    def test_drain_timeout_ends_the_clients_of_a_removed_pool(self):
        server = self.redis()
        pool = self.pool(server, request_timeout="1h", busy_timeout="1h")
        self.top["drain_timeout"] = "100ms"
        self.reload(old=pool)
        with Resp(pool["listen"]) as client:
            client.ask("GET", "k")
            server.freeze()
            client.send("GET", "k")
            wait_until(lambda: self.proxy.metric("quorate_commands_total", pool="old") == 2, "the command")
            self.reload(old=None)
            self.assertTrue(client.at_end())
        self.wait_for_removals(1)

    def test_a_listener_moves_to_another_pool_and_its_socket_stays(self):
        server = self.redis()
        tcp, path = free_address(), self.path("pool.sock")
        moving = [tcp, f"unix:{path}"]
        self.reload(p={**self.pools["p"], "listen": [self.address, *moving]}, q=self.pool(server))
        sockets = sockets_of(self.proxy, tcp), os.stat(path).st_ino
        with Bystanders(self, self.address), Resp(tcp) as early:
            early.ask("SET", "where", "p")
            self.reload(
                p={**self.pools["p"], "listen": self.address},
                q={**self.pools["q"], "listen": moving, "unix_mode": "0600", "backlog": 77},
            )
            self.assertEqual((sockets_of(self.proxy, tcp), os.stat(path).st_ino), sockets)
            self.assertEqual(stat.S_IMODE(os.stat(path).st_mode), 0o600)
            for address in moving:
                with Resp(address) as client:
                    self.assertIsNone(client.ask("GET", "where"))
            self.reload(q=None)
            self.assertFalse(os.path.exists(path) or listens(tcp))
            # A client stays with its pool, also when its address is gone.
            self.assertEqual(early.ask("GET", "where"), b"p")
            self.assertIn(f"laddr={tcp} ".encode(), early.ask("CLIENT", "INFO"))

    def test_a_reload_that_cannot_bind_changes_nothing_and_a_dry_run_never_does(self):
        good, admin = self.pool(self.home, listen=[free_address(), f"unix:{self.path('new.sock')}"]), free_address()
        self.pools = {"good": good, "p": {**self.pools["p"], "password": "secret"}}

        def is_unchanged():
            self.assertFalse(listens(good["listen"][0]) or os.path.exists(self.path("new.sock")) or listens(admin))
            self.assertEqual([pool["name"] for pool in self.proxy.status()["pools"]], ["p"])
            with Resp(self.address) as client:
                self.assertEqual(client.ask("SET", "k", "v"), b"OK")

        self.admin = admin
        self.top["workers"] = 3
        done = self.command("--dry-run")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("pool.good: + redis on", done.stdout)
        self.assertIn(
            "workers: 2 -> 3  (not applied: needs quorate upgrade, or a restart: each worker owns", done.stdout
        )
        is_unchanged()

        taken = self.memcached().address
        for self.admin, more, whose in (
            (admin, {"bad": self.pool(self.home, listen=taken)}, "pool bad"),
            (taken, {}, "admin.listen"),
        ):
            self.pools = {"good": good, "p": self.pools["p"], **more}
            for options in (["--dry-run"], []):
                done = self.command(*options)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(f"cannot listen on {taken}: Address already in use ({whose})", done.stderr)
                is_unchanged()

    def refused(self, why):
        for options in (["--dry-run"], []):
            done = self.command(*options)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(why, done.stderr)

    def test_a_reload_does_not_share_an_address_with_another_proxy_or_pool(self):
        address, admin = neighbour_of(self.address), neighbour_of(self.admin)
        with listener_of_a_proxy(address), listener_of_a_proxy(admin):
            self.pools["p"]["listen"] = address
            self.refused(f"cannot listen on {address}: Address already in use (pool p)")
            self.pools["p"]["listen"], self.admin = self.address, admin
            self.refused(f"cannot listen on {admin}: Address already in use (admin.listen)")
        self.pools = {
            name: self.pool(self.home, listen=respelled(self.address, zeros)) for name, zeros in (("p", 0), ("q", 1))
        }
        self.refused("Address already in use (pool q)")

    def test_another_name_for_an_address_keeps_its_sockets(self):
        sockets = [sockets_of(self.proxy, address) for address in (self.address, self.proxy.admin)]
        admin, self.admin = self.admin, respelled(self.admin)
        self.pools["p"]["listen"] = respelled(self.address)
        taken = free_address()
        with Bystanders(self, self.address), listener_of_a_proxy(taken):
            self.pools["z"] = self.pool(self.home, listen=taken)
            self.refused("Address already in use (pool z)")
            self.assertEqual(len(self.reload(z=None)), 2)
        self.assertEqual([sockets_of(self.proxy, address) for address in (self.address, admin)], sockets)
        self.assertIn("no changes\n", self.command().stderr)

    def test_a_log_file_that_cannot_be_opened_refuses_the_reload(self):
        self.pools["new"] = self.pool(self.home)
        for file, why in ((self.path("quorate.toml/a/log"), "Not a directory"), (self.folder, "Is a directory")):
            self.top["log.file"] = file
            self.refused(f"cannot open {file}: {why} (log.file)")
        self.assertFalse(listens(self.pools["new"]["listen"]))
        self.top["log.file"] = self.path("logs/new/log")
        self.assertEqual(self.command("--dry-run").returncode, 0)
        self.assertFalse(os.path.exists(self.path("logs")))
        self.reload()
        with open(self.top["log.file"]) as log:
            self.assertIn("event=reloaded", log.read())

    @slow
    def test_a_redis_cluster_pool_comes_and_goes(self):
        node = self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()), "--cluster-announce-ip", HOST)
        pool = self.pool(node, discovery="cluster", discovery_interval="50ms")
        with Resp(node.address) as direct:
            direct.ask("CLUSTER", "ADDSLOTSRANGE", "0", "16383")
            self.reload(found=pool)
            with Resp(pool["listen"]) as client:
                wait_until(lambda: client.ask("MSET", "a", "1", "b", "2") == b"OK", "the slots to be found")
            self.assertEqual(direct.ask_all([("GET", "a"), ("GET", "b")]), [b"1", b"2"])
        self.reload(found=None)
        self.wait_for_removals(1)
        wait_until(lambda: connections_to(node) == 0, "the proxy to leave the node")

    def test_the_admin_port_moves_with_its_token(self):
        old, self.admin = self.admin, free_address()
        self.assertEqual(self.command().stdout, f"admin.listen: {old} -> {self.admin}\n")
        self.assertFalse(listens(old))
        self.proxy.wait_for_start()  # reads the ready file again
        self.assertEqual(self.proxy.admin, self.admin)
        self.assertEqual(os.listdir(self.path("quorate")).count(f"admin-{old.rsplit(':', 1)[1]}.token"), 0)
        moved, self.admin = self.admin, ""
        self.assertEqual(self.command().returncode, 0)
        self.assertFalse(listens(moved))
        self.admin = moved
        self.write_file()
        self.proxy.signal(signal.SIGHUP)
        wait_until(lambda: len(self.proxy.events("reloaded")) == 3, "the reload")
        self.assertEqual(self.command().stderr, "no changes\n")

    def test_a_pool_gets_another_protocol_on_the_same_socket(self):
        cache = self.memcached()
        sockets = sockets_of(self.proxy, self.address)
        redis_pool = self.pools["p"]
        with Resp(self.address) as client:
            client.ask("SET", "k", "v")
            self.reload(p={**redis_pool, "protocol": "memcached", "backends": [cache.address]})
            self.assertTrue(client.at_end())
        self.assertEqual(memcached_says(self.address, b"get k\r\n"), b"END\r\n")
        self.reload(p=redis_pool)
        with Resp(self.address) as client:
            self.assertEqual(client.ask("GET", "k"), b"v")
        self.assertEqual(sockets_of(self.proxy, self.address), sockets)

    def test_a_rule_and_its_pool_come_and_go_together(self):
        ledger = self.redis()
        plain = self.pools["p"]
        with Bystanders(self, self.address), Resp(self.address) as client, Resp(ledger.address) as direct:
            self.reload(
                p={**plain, "rule": [{"prefix": "money:", "pool": "ledger"}]}, ledger=self.pool(ledger, listen=None)
            )
            self.assertEqual(client.ask("SET", "money:a", "1"), b"OK")
            self.assertEqual(direct.ask("GET", "money:a"), b"1")
            self.assertEqual(client.ask_all([("MULTI",), ("INCR", "money:a")]), [b"OK", b"QUEUED"])
            self.reload(p=plain, ledger=None)
            self.assertEqual(client.ask("EXEC"), [2])
            self.wait_for_removals(1)
            self.assertIsNone(client.ask("GET", "money:a"))

    def test_a_pool_with_discovery_comes_changes_and_goes(self):
        primary, other = self.redis(), self.redis()
        address = free_address()
        config = self.write(
            "sentinel.conf",
            f"port {address.rsplit(':', 1)[1]}\nbind {HOST}\nrequirepass one\n"
            f"sentinel monitor main {HOST} {primary.port} 1\n"
            f"sentinel monitor other {HOST} {other.port} 1\n",
        )
        sentinel = harness.Server(self, ["redis-server", config, "--sentinel"], address).start()
        pool = self.pool(sentinel, discovery="sentinel", sentinel_name="main", sentinel_password="wrong")
        self.reload(found=pool)
        with Resp(pool["listen"]) as client:
            self.assertIsInstance(client.ask("SET", "k", "main"), Error)
            self.reload(found={**pool, "sentinel_password": "one"})
            wait_until(lambda: client.ask("SET", "k", "main") == b"OK", "the primary to be found")
            self.reload(found=pool)  # the servers that were found stay in use
            self.assertEqual(client.ask("GET", "k"), b"main")
        self.reload(b"allow-hidden-keys", found={**pool, "sentinel_password": "one", "sentinel_name": "other"})
        with Resp(pool["listen"]) as client:
            wait_until(lambda: client.ask("GET", "k") is None, "the other primary to be found")
        self.reload(found=None)
        self.wait_for_removals(2)
        with Resp(address) as asked:
            asked.ask("AUTH", "one")
            wait_until(lambda: asked.ask("CLIENT", "LIST").count(b"\n") == 1, "the proxy to leave the sentinel")

    def test_reads_move_to_the_replicas_for_connected_clients(self):
        options = ["--repl-diskless-sync-delay", "0", "--replica-announce-ip", HOST]
        primary = self.redis(*options)
        replica = self.redis(*options, "--replicaof", HOST, str(primary.port))
        address = free_address()
        with Resp(replica.address) as copy:
            wait_until(lambda: b"master_link_status:up" in copy.ask("INFO", "replication"), "the copy")
            config = self.write(
                "sentinel.conf",
                f"port {address.rsplit(':', 1)[1]}\nbind {HOST}\nsentinel monitor main {HOST} {primary.port} 1\n",
            )
            sentinel = harness.Server(self, ["redis-server", config, "--sentinel"], address).start()
            pool = self.pool(sentinel, discovery="sentinel", sentinel_name="main", discovery_interval="50ms")
            self.reload(found=pool)
            was_read = lambda: b"cmdstat_get" in copy.ask("INFO", "commandstats")
            with Resp(pool["listen"]) as client:
                wait_until(lambda: client.ask("GET", "k") is None, "the primary to be found")
                self.assertFalse(was_read())
                self.reload(found={**pool, "reads": "replica"})
                wait_until(lambda: client.ask("GET", "k") is None and was_read(), "a read at the replica", 40)

    def test_a_new_login_at_a_server_keeps_the_order_of_a_pipeline(self):
        direct, client = Resp(self.home.address), Resp(self.address)
        self.addCleanup(direct.close)
        self.addCleanup(client.close)
        direct.ask("ACL", "SETUSER", "other", "on", ">secret", "~*", "+@all")
        self.reload(p={**self.pools["p"], "request_timeout": "60s"})
        self.assertEqual(client.ask("SET", "k", "old"), b"OK")
        request = encode("SET", "k", b"n" * 1_500_000)
        client.send_raw(request[:700_000])
        wait_until(lambda: self.proxy.metric("quorate_client_received_bytes_total") > 600_000, "half of the value")
        self.reload(
            p={**self.pools["p"], "backends": [{"address": self.home.address, "user": "other", "password": "secret"}]}
        )
        direct.ask("CLIENT", "PAUSE", 500, "WRITE")  # only the SET has to wait
        client.send_raw(request[700_000:] + encode("STRLEN", "k"))
        self.assertEqual([client.read(), client.read()], [b"OK", 1_500_000])

    @slow
    def test_more_pools_than_any_table_holds_come_and_go(self):
        servers = [self.redis(), self.memcached()]
        listen = [free_address() for _ in range(5)]
        descriptors = self.proxy.descriptors()
        with Bystanders(self, self.address):
            for turn in range(207):  # 1,035 pools, and the proxy has 1,024 ids
                is_redis = turn % 2 == 0
                self.pools = {"p": self.pools["p"]}
                self.reload(
                    **{
                        f"n{turn}-{i}": self.pool(
                            servers[turn % 2], listen=address, protocol="redis" if is_redis else "memcached"
                        )
                        for i, address in enumerate(listen)
                    }
                )
                if is_redis:
                    with Resp(listen[0]) as client:
                        self.assertEqual(client.ask("INCR", "turns"), turn // 2 + 1)
                else:
                    self.assertEqual(memcached_says(listen[0], b"get k\r\n"), b"END\r\n")
            self.assertEqual(self.proxy.metric("quorate_commands_total", pool="n206-0"), 1)
            self.reload(**{name: None for name in self.pools if name != "p"})
            self.wait_for_removals(1035)
        wait_until(lambda: connections_to(servers[0]) == 0, "the links to close")
        wait_until(lambda: self.proxy.descriptors() < descriptors + 20, "the descriptors to close")


class InCluster(ShardsTest):
    workers = 2

    def setUp(self):
        super().setUp()
        self.members = self.found("abc", {"backends": [self.redis().address], "connect_timeout": "10s"})

    def reload(self, member, **pools):
        """Returns the result of `quorate reload`. A pool that is None is removed."""
        for name, pool in pools.items():
            if pool is None:
                del member.pools[name]
            else:
                member.pools[name] = {"protocol": "redis", "listen": free_address(), "request_timeout": "10s", **pool}
        member.write_config()
        return member.proxy.reload()

    def fill(self, member, pool, value):
        """Returns the replies to writes of keys in many slots."""
        with Resp(member.pools[pool]["listen"]) as client:
            return set(client.ask_all([("SET", f"k{i}", value) for i in range(60)]))

    @slow
    def test_a_quorum_pool_comes_and_goes_one_proxy_at_a_time(self):
        servers = [self.redis() for _ in range(3)]
        pool = {"consistency": "quorum", "backends": [server.address for server in servers]}
        observer = self.join(
            "o", self.members, self.members[0].pools["p"] | {"listen": free_address()}, role="observer"
        )
        first, *others = self.members
        with Bystanders(self, first.proxy.address()):
            for member in [*self.members, observer]:  # the first one serves before the others have the pool
                self.ok(self.reload(member, q=pool))
                wait_until(lambda: self.fill(member, "q", member.name) == {b"OK"}, "the pool to serve", 40)

            # A voter keeps its slots for the other proxies.
            for member in [first, observer, others[0]]:
                with Resp(member.pools["q"]["listen"]) as client:
                    client.ask("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", str(client.ask("CLIENT", "ID")))
                    done = self.reload(member, q=None)
                    self.assertIn("run quorate pool remove -p q", done.stderr)
                    self.assertTrue(client.at_end())
                self.assertEqual(self.fill(others[1], "q", "later"), {b"OK"})
            wait_until(lambda: observer.proxy.events("pool removed"), "the observer to forget the pool")
            self.ok(self.reload(first, q=pool))
            with Resp(first.pools["q"]["listen"]) as client:
                self.assertEqual(client.ask("MGET", *[f"k{i}" for i in range(60)]), [b"later"] * 60)

            served = first.pools["q"]["listen"]
            cache = {"protocol": "memcached", "backends": [self.memcached().address]}
            self.assertIn("the cluster has a pool q with another protocol", self.reload(first, q=cache).stderr)
            remove = lambda: first.cli("pool", "remove", "-p", "q", "--yes")
            self.assertIn("this proxy still serves pool q", remove().stderr)
            with connect(served) as slow:  # it stays, because it does not read its reply
                slow.sendall(encode("ECHO", "x" * 12_000_000))
                self.assertEqual(slow.recv(1), b"$")
                self.ok(self.reload(first, q=None))
                self.assertIn("pool q still has clients at this proxy", remove().stderr)
            self.ok(self.reload(others[1], q=None))
            wait_until(lambda: remove().returncode == 0, "the last client to leave")
            for member in self.members:
                wait_until(lambda: member.proxy.events("pool removed"), "the voters to forget the pool", 40)
            wait_until(lambda: not any(map(connections_to, servers)), "the links and the probes to close")

            self.ok(self.reload(first, q=cache))
            wait_until(lambda: memcached_says(first.pools["q"]["listen"], b"get k\r\n") == b"END\r\n", "the new pool")
            again = {**pool, "backends": [self.redis().address for _ in range(3)]}
            self.ok(self.reload(others[0], r=again))
            wait_until(lambda: self.fill(others[0], "r", "again") == {b"OK"}, "another quorum pool to serve", 40)

    def test_the_cluster_keeps_a_pool_that_a_rule_names(self):
        first = self.members[0]
        self.ok(self.reload(first, ledger={"backends": [self.redis().address]}))
        wait_until(lambda: self.fill(first, "ledger", "v") == {b"OK"}, "the pool to serve")
        status, reply = first.change(**{"do": "pool rule add", "pool": "p", "prefix": "money:", "to_pool": "ledger"})
        self.assertEqual(status, 200, reply)
        wait_until(
            lambda: "run quorate pool rule remove first"
            in first.cli("pool", "remove", "-p", "ledger", "--dry-run").stderr,
            "the refusal",
        )

    @slow
    def test_pools_with_replicas_come_and_go(self):
        shards = {mode: self.shard_servers() for mode in ("all", "async")}
        caches = [self.memcached(), self.memcached()]
        pools = {
            mode: {"consistency": mode, "backends": [[server.address for server in one[0]]]}
            for mode, one in shards.items()
        }
        pools["mc"] = {"protocol": "memcached", "consistency": "async", "backends": [[one.address for one in caches]]}
        first = self.members[0]
        with Bystanders(self, first.proxy.address()):
            for turn in range(2):
                for member in self.members:
                    self.ok(self.reload(member, **pools))
                for mode, servers in shards.items():
                    self.wait_for_copies(first, servers, mode)
                    wait_until(lambda: self.fill(first, mode, str(turn)) == {b"OK"}, "the pool to serve")
                    with Resp(servers[0][1].address) as replica:
                        wait_until(lambda: replica.ask("GET", "k59") == b"%d" % turn, "the copy")
                self.wait_for_copies(first, [caches], "mc")
                self.assertEqual(
                    memcached_says(first.pools["mc"]["listen"], b"set k%d 0 0 1\r\nv\r\n" % turn), b"STORED\r\n"
                )
                wait_until(lambda: memcached_says(caches[1].address, b"get k%d\r\n" % turn) != b"END\r\n", "the copy")
                for member in self.members:
                    self.ok(self.reload(member, **dict.fromkeys(pools)))
                wait_until(lambda: len(first.proxy.events("pool removed")) == 3 * (turn + 1), "the pools to be removed")


if __name__ == "__main__":
    harness.main()
