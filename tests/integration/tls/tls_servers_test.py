"""Every connection to a server has the TLS of its pool. The servers of these tests have no plain
port, so a connection that forgets its TLS fails."""

import http.server
import json
import os
import pathlib
import re
import shutil
import threading

import harness
from drill.drill_commands import LENIENT, DrillCommandTest, admins
from harness import HOST, QUORATE, Server, connect, effort, free_port, run, slow, tls_listener, wait_until
from harness.certificates import Authority
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest
from memcached.cache_client import Cache
from tls.wiretap import Wiretap

MUTUAL = ("--tls-auth-clients", "yes")
ONLY_1_2 = ("--tls-protocols", "TLSv1.2")
TLS_HANDSHAKE = b"\x16\x03"
LONG_TIMEOUTS = {"request_timeout": "60s", "connect_timeout": "10s", "probe_timeout": "1s", "probe_interval": "1s"}


class TlsTest(ShardsTest):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder)
        self.server_certificate = self.ca.issue("server")
        self.own = self.ca.issue("proxy")
        self.profiles = {"servers": self.own.profile(), "anonymous": {"ca": self.ca.ca}}
        self.top = {"tls": self.profiles}

    def secured(self, *options, certificate=None):
        """Returns a Redis that has only a TLS port."""
        return self.shard_server(*options, tls=certificate or self.server_certificate)

    def pool(self, *backends, **settings):
        addresses = [one.address if isinstance(one, Server) else one for one in backends]
        return {"backends": addresses, "backend_tls": "servers", **LONG_TIMEOUTS, **settings}

    def proxy(self, pool, **others):
        return self.quorate({"p": pool}, workers=1, tls=self.profiles, **others)

    def client(self, proxy, pool="p"):
        return self.enterContext(Resp(proxy.address(pool)))

    def direct(self, server):
        return self.enterContext(Resp(server.address, tls=self.ca.client(self.own)))

    def cli(self, proxy, *words):
        return run(QUORATE, *words, "--admin", proxy.admin, env=self.env)

    def check_online(self, pools, **top):
        """Returns {address: (state, TLS)}."""
        done = run(QUORATE, "check", "--online", self.config(pools, top=top, tls=self.profiles), env=self.env)
        found = {row[1]: tuple(row[5:]) for row in (line.split("\t") for line in done.stdout.splitlines())}
        self.assertEqual(done.returncode, int({one[0] for one in found.values()} != {"ok"}), done.stderr)
        return found

    def renew_all(self, watchers, *certificates):
        """Moves the servers of `watchers`, and the files of `certificates`, to a new CA."""
        new_ca = Authority(self.folder, "new CA")
        shutil.copyfile(new_ca.ca, self.ca.ca)
        for certificate in certificates:
            certificate.replace_with(new_ca.issue("renewed"))
        served = new_ca.issue("server")
        for watcher in watchers:
            self.assertEqual(
                watcher.ask(
                    "CONFIG",
                    "SET",
                    "tls-cert-file",
                    served.certificate,
                    "tls-key-file",
                    served.key,
                    "tls-ca-cert-file",
                    new_ca.ca,
                ),
                b"OK",
            )

    def wait_until_up(self, proxy, *servers):
        wait_until(lambda: all(proxy.backend_state(one.address) == "up" for one in servers), "good probes")


class Traffic(TlsTest):
    @slow
    def test_each_backend_has_its_own_profile_and_its_password(self):
        mutual, old, plain = self.secured(*MUTUAL, "--requirepass", "word"), self.secured(*ONLY_1_2), self.redis()
        proxy = self.proxy(
            self.pool(
                {"address": mutual.address, "password": "word"},
                {"address": old.address, "tls": "anonymous"},
                {"address": plain.address, "tls": "none"},
            )
        )
        self.wait_until_up(proxy, mutual, old, plain)
        client = self.client(proxy)
        large = os.urandom(effort(6 << 20))
        for (key,) in self.keys_by_owner(proxy, [mutual, old, plain], 1):
            self.assertEqual(client.ask("SET", key, large), b"OK")
            self.assertTrue(client.ask("GET", key) == large)
            self.assertEqual(
                client.ask_all([("DEL", key), ("MULTI",), ("RPUSH", key, "a"), ("EXEC",), ("BLPOP", key, 0)])[3:],
                [[1], [key.encode(), b"a"]],
            )
        listener = self.client(proxy)
        listener.ask("SUBSCRIBE", "news")
        wait_until(lambda: client.ask("PUBLISH", "news", "x") == 1, "the subscription")
        self.assertEqual(listener.read(), [b"message", b"news", b"x"])

    def test_a_slow_reader_gets_every_byte_and_a_slow_server_too(self):
        server = self.secured()
        proxy = self.proxy(self.pool(server))
        slow, other = self.client(proxy), self.client(proxy)
        value, count = os.urandom(300_000), 40
        other.ask("SET", "k", value)
        slow.send_raw(encode("GET", "k") * count)
        wait_until(lambda: other.ask("STRLEN", "k") == len(value), "another client to be served")
        self.assertTrue(all(slow.read() == value for _ in range(count)))

        server.freeze()
        slow.send_raw(encode("APPEND", "k", value) * 20)
        server.thaw()
        self.assertEqual([slow.read() for _ in range(20)][-1], 21 * len(value))
        self.assertTrue(slow.ask("GET", "k") == value * 21)

    @slow
    def test_memcached_and_its_replica(self):
        servers = [self.memcached("-o", "ssl_verify_mode=2", tls=self.server_certificate) for _ in range(2)]
        (member,) = self.found_with_shards(
            [servers],
            "async",
            protocol="memcached",
            backend_tls="servers",
            request_timeout="60s",
            connect_timeout="10s",
        )
        value = os.urandom(900_000)
        stored = b"VALUE k 0 %d\r\n%s\r\nEND\r\n" % (len(value), value)

        def says(address, request, size, context=None):
            with connect(address, tls=context) as client, client.makefile("rb") as replies:
                client.sendall(request)
                return replies.read(size)

        self.assertEqual(
            says(member.proxy.address(), b"set k 0 0 %d\r\n%s\r\n" % (len(value), value), 8), b"STORED\r\n"
        )
        self.assertTrue(says(member.proxy.address(), b"get k\r\n", len(stored)) == stored)
        for server in servers:
            wait_until(lambda: says(server.address, b"mg k\r\n", 2, self.ca.client(self.own)) == b"HD", "the copy")

    def test_memcached_answers_the_request_behind_a_large_value(self):
        server = self.memcached(tls=self.server_certificate)
        cache = Cache(self, self.proxy(self.pool(server, protocol="memcached")).address())
        for size in 17_000, 40_000, 70_000, 900_000:
            self.assertEqual(
                cache.ask(b"set k 0 0 %d\r\n%s\r\ndelete k" % (size, b"x" * size)), [b"STORED", b"DELETED"]
            )

    def test_a_killed_server_leaves_a_sent_write_unknown_and_a_later_one_not_executed(self):
        server = self.secured()
        proxy = self.proxy(self.pool(server))
        client, watcher = self.client(proxy), self.direct(server)
        self.assertEqual(client.ask("SET", "k", 1), b"OK")
        watcher.ask("CLIENT", "PAUSE", 600_000, "WRITE")
        client.send("SET", "k", 2)
        wait_until(lambda: b"blocked_clients:1" in watcher.ask("INFO", "clients"), "the write to arrive")
        server.kill()
        self.assertRegex(client.read(), b"^INDETERMINATE")
        self.assertRegex(client.ask("SET", "k", 3), b" unavailable$")
        server.start()
        wait_until(lambda: client.ask("SET", "k", 4) == b"OK", "a new connection")

    def test_a_new_connection_waits_for_the_handshake_of_a_busy_server(self):
        # A server is also busy when all blocked clients come to it at once, as after a switchover.
        server = self.secured("--enable-debug-command", "yes")
        proxy = self.proxy(self.pool(server, connect_timeout="500ms", busy_timeout="60s"))
        client, blocked, subscriber = (self.client(proxy) for _ in range(3))
        self.assertEqual(client.ask("RPUSH", "jobs", "one"), 1)
        self.direct(server).send("DEBUG", "SLEEP", 1.2)
        blocked.send("BLPOP", "jobs", 0)
        self.assertEqual(subscriber.ask("SUBSCRIBE", "news"), [b"subscribe", b"news", 1])
        self.assertEqual(blocked.read(), [b"jobs", b"one"])

    def test_a_handshake_with_a_frozen_server_ends_when_nobody_waits_for_it(self):
        server = self.secured()
        proxy = self.proxy(self.pool(server, connect_timeout="500ms", request_timeout="1s", busy_timeout="1h"))
        clients = [self.client(proxy) for _ in range(20)]
        wait_until(lambda: all(client.ask("GET", "k") is None for client in clients), "the shared connection")
        before = proxy.metric("process_open_fds")  # only root may list those of a process that has a key
        server.freeze()
        self.addCleanup(server.thaw)
        for client in clients:
            client.send("WATCH", "k")
        for client in clients:
            self.assertIsInstance(client.read(), Error)
        wait_until(lambda: proxy.metric("process_open_fds") < before + 10, "the connections to close")

    @slow
    def test_a_busy_server_that_shakes_no_hands_is_not_ejected(self):
        busy, dead = self.secured(), self.secured()
        busy.freeze()
        dead.freeze()
        proxy = self.proxy(self.pool(busy, dead, self.secured(), eject_after=2, busy_timeout="1h"), ready=False)
        wait_until(
            lambda: proxy.metric("quorate_tls_handshake_failures_total", reason="timeout") >= 2,
            "handshakes to time out",
            60,
        )
        dead.kill()
        wait_until(lambda: proxy.backend_state(dead.address) == "ejected", "the dead server's ejection")
        self.assertNotEqual(proxy.backend_state(busy.address), "ejected")

    def test_a_reload_renews_certificates_and_only_another_name_or_ca_replaces_connections(self):
        server = self.secured(*MUTUAL)
        other = self.ca.issue("other")
        self.profiles["other"] = other.profile()
        proxy = self.proxy(self.pool(server))
        client, watcher = self.client(proxy), self.direct(server)

        def connection():
            """Returns the server's id of the connection that carries the client's commands."""

            def last_used():  # the proxy may send a request of its own behind the INCR, or close the connection
                self.assertIsInstance(client.ask("INCR", "k"), int)
                return re.findall(rb"^id=(\d+) .* cmd=incr ", watcher.ask("CLIENT", "LIST"), re.M)

            return max(map(int, wait_until(last_used, "the connection of the INCR")))

        first = connection()
        self.write(
            proxy.config,
            pathlib.Path(proxy.config).read_text().replace('backend_tls = "servers"', 'backend_tls = "other"'),
        )
        self.ok(proxy.reload())
        wait_until(lambda: connection() != first, "a connection with the other profile")

        second = connection()
        other.replace_with(self.ca.issue("renewed"))
        self.ok(proxy.reload())
        self.assertEqual(connection(), second)
        self.renew_all([watcher], self.own, other)
        self.ok(proxy.reload())
        self.assertNotEqual(connection(), second)
        watcher.ask("CLIENT", "KILL", "TYPE", "normal")
        wait_until(lambda: not isinstance(client.ask("GET", "k"), Error), "a connection with the new certificates")
        wait_until(lambda: b"cmd=ping" in watcher.ask("CLIENT", "LIST"), "a probe with the new certificates")


@slow
class Refusals(TlsTest):
    def test_a_failed_handshake_is_explained_and_nothing_is_executed(self):
        cases = {
            "name": (self.secured(certificate=self.ca.issue(names=["elsewhere"])), "servers", "name"),
            "ca": (self.secured(certificate=Authority(self.folder, "other").issue()), "servers", "trust|CA"),
            "expired": (self.secured(certificate=self.ca.issue(days=(-9, -1))), "servers", "expired"),
            "mutual": (self.secured(*MUTUAL), "anonymous", "certificate"),
            "old": (self.secured(*MUTUAL, *ONLY_1_2), "anonymous", "certificate"),
        }
        pools = {name: self.pool(server, backend_tls=profile) for name, (server, profile, _) in cases.items()}
        proxy = self.quorate(pools, workers=1, ready=False, tls=self.profiles)
        checked = self.check_online(pools)
        for name, (server, _, words) in cases.items():
            with self.subTest(name):

                def is_explained():
                    (backend,) = next(one for one in proxy.status()["pools"] if one["name"] == name)["backends"]
                    return re.search(f"^TLS: .*({words})", backend.get("last_refusal", ""))

                client = self.client(proxy, name)
                wait_until(
                    lambda: self.assertRegex(client.ask("SET", "k", 1), b" unavailable$") or is_explained(),
                    "the reason in the status",
                )
                wait_until(
                    lambda: re.search(f"{server.address}.*TLS: .*({words})", proxy.log()), "the reason in the log"
                )
                self.assertRegex(checked[server.address][0], f"TLS: .*({words})")
        self.assertRegex(self.cli(proxy, "status").stdout, "TLS: .*expired")
        wait_until(lambda: "correct the certificates" in self.cli(proxy, "status").stdout, "the advice")

    def test_check_online_shows_the_handshake_and_notices_the_wrong_kind_of_port(self):
        good, forgotten, plain = self.secured(*MUTUAL), self.secured(*MUTUAL), self.redis()
        cache, forgotten_cache = (self.memcached(tls=self.server_certificate) for _ in range(2))
        unable, able = self.secured("--tls-replication", "no"), self.secured()
        found = self.check_online(
            {
                "a": self.pool(good, {"address": forgotten.address, "tls": "none"}),
                "b": self.pool(plain, connect_timeout="4s" if harness.SANITIZED else "2s"),
                "c": self.pool(cache, {"address": forgotten_cache.address, "tls": "none"}, protocol="memcached"),
                "d": self.pool([able.address, unable.address], consistency="async"),
            },
            cluster={"member": "a", "listen": f"{HOST}:1", "data_dir": self.path("data"), "bootstrap": [f"a={HOST}:1"]},
        )
        for server in (good, cache, able):
            self.assertRegex("|".join(found[server.address]), r"^ok\|TLSv1.3 TLS_\w+, expires \d{4}-\d\d-\d\d$")
        for server in (forgotten, forgotten_cache):
            self.assertIn("the server has TLS on this port", found[server.address][0])
        self.assertIn("the server has no TLS on this port", found[plain.address][0])
        self.assertIn("tls-replication yes", found[unable.address][0])


class UnlistedServers(TlsTest):
    @slow
    def test_an_added_backend_has_tls_and_so_has_the_search_for_orphans(self):
        first, added = self.secured(), self.secured()
        proxy = self.proxy(self.pool(first))
        client = self.client(proxy)
        writes = [("SET", f"k{number}", 1) for number in range(100)]
        client.ask_all(writes)
        self.assertRegex(
            self.ok(self.cli(proxy, "backend", "add", added.address, "--dry-run")), r" [1-9]\d keys become orphans"
        )
        self.ok(self.cli(proxy, "backend", "add", added.address, "--yes"))
        self.wait_until_up(proxy, added)
        on_added = self.direct(added)
        wait_until(lambda: client.ask_all(writes) and on_added.ask("DBSIZE"), "keys on the added server")

    def test_the_address_of_a_dns_name_is_verified_by_that_name(self):
        server = self.secured(certificate=self.ca.issue(names=["cache.invalid"]))
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        pool = self.pool(f"cache.invalid:{server.port}", resolve="all")
        client = self.client(self.proxy(pool))
        wait_until(lambda: client.ask("SET", "k", 1) == b"OK", "the name's server")
        self.assertEqual(self.check_online({"p": pool})[server.address][0], "ok")

    def sentinel_of(self, primary):
        port = free_port()
        config = self.write("sentinel.conf", f"sentinel monitor main {HOST} {primary.port} 1\n")
        return Server(
            self,
            [
                "redis-server",
                config,
                "--sentinel",
                "--bind",
                HOST,
                "--port",
                "0",
                "--tls-port",
                str(port),
                *self.server_certificate.redis_options(),
            ],
            f"{HOST}:{port}",
        ).start()

    @slow
    def test_a_sentinel_and_its_primary(self):
        primary = self.secured(*MUTUAL)
        sentinel = self.sentinel_of(primary)
        pool = self.pool({"address": sentinel.address, "tls": "anonymous"}, discovery="sentinel", sentinel_name="main")
        client = self.client(self.proxy(pool))
        wait_until(lambda: client.ask("SET", "k", 1) == b"OK", "the primary")
        self.assertEqual(
            {address: one[0] for address, one in self.check_online({"p": pool}).items()},
            {sentinel.address: "ok", primary.address: "ok"},
        )
        self.drill_endpoint(f"rediss+sentinel://{sentinel.address}/main")

    @slow
    def test_a_redis_cluster_and_its_redirections(self):
        buses = [free_port(), free_port()]
        nodes = [
            self.secured(
                "--cluster-enabled",
                "yes",
                "--tls-cluster",
                "yes",
                "--cluster-port",
                str(bus),
                "--cluster-announce-ip",
                HOST,
                "--requirepass",
                "word",
            )
            for bus in buses
        ]
        first, second = direct = [self.direct(node) for node in nodes]
        for number, one in enumerate(direct):
            one.ask_all(
                [
                    ("AUTH", "word"),
                    ("CLUSTER", "ADDSLOTSRANGE", 8192 * number, 8192 * number + 8191),
                    ("CLUSTER", "SET-CONFIG-EPOCH", number + 1),
                ]
            )
        first.ask("CLUSTER", "MEET", HOST, nodes[1].port, buses[1])
        wait_until(lambda: all(b"cluster_state:ok" in one.ask("CLUSTER", "INFO") for one in direct), "the cluster")
        pool = self.pool({"address": nodes[0].address, "password": "word"}, discovery="cluster")
        client = self.client(self.proxy(pool))
        wait_until(lambda: client.ask("MSET", "a", 1, "b", 2) == b"OK", "both nodes")
        self.assertEqual([one.ask("DBSIZE") for one in direct], [1, 1])
        self.assertEqual([one[0] for one in self.check_online({"p": pool}).values()], ["ok", "ok"])
        self.drill_endpoint(f"rediss://:word@{nodes[0].address}")

        slot = first.ask("CLUSTER", "KEYSLOT", "{b}new")
        second.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", first.ask("CLUSTER", "MYID"))
        first.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", second.ask("CLUSTER", "MYID"))
        self.assertEqual(client.ask("SET", "{b}new", 3), b"OK")
        self.assertEqual(second.ask_all([("ASKING",), ("GET", "{b}new")])[1], b"3")

    def drill_endpoint(self, url):
        self.write("d.toml", '[[step]]\nrun = "true"\nundo = "true"\nfor = "1ms"\n')
        done = run(
            QUORATE,
            "drill",
            "run",
            "d.toml",
            "--endpoint",
            url,
            "--cacert",
            self.ca.ca,
            "--cert",
            self.own.certificate,
            "--key",
            self.own.key,
            "--warm-up",
            "300ms",
            "--yes",
            "-o",
            "json",
            *LENIENT,
            env=self.env,
            cwd=self.folder,
        )
        found = json.loads(done.stdout or self.fail(done.stderr))["pools"][0]["canaries"]
        self.assertGreater(found["commands"], found["errors"] + found["unknown"])


class Copies(TlsTest):
    SETTINGS = {"backend_tls": "servers", "request_timeout": "60s", "connect_timeout": "10s"}

    def test_a_quorum_pool_survives_a_server(self):
        servers = [self.secured(*MUTUAL) for _ in range(3)]
        (member,) = self.found(
            "a", {"consistency": "quorum", "backends": [one.address for one in servers], **self.SETTINGS}
        )
        client = self.client(member.proxy)
        value = os.urandom(200_000)
        wait_until(lambda: member.proxy.status()["pools"][0]["healthy"], "all servers to be admitted")
        wait_until(lambda: client.ask("SET", "k", value) == b"OK", "a write")
        servers[0].kill()
        wait_until(lambda: client.ask("GET", "k") == value, "a read from the two others")

    def test_a_replica_takes_over_with_every_acknowledged_write(self):
        servers = [self.secured(*MUTUAL) for _ in range(2)]
        (member,) = self.found_with_shards([servers], "all", **self.SETTINGS)
        client = self.client(member.proxy)
        wait_until(lambda: client.ask("SET", "k", "kept") == b"OK", "a write")
        self.wait_for_copies(member, [servers])
        self.primary_of(member, servers).kill()
        wait_until(lambda: client.ask("SET", "other", 1) == b"OK", "the failover", 40)
        self.assertEqual(client.ask("GET", "k"), b"kept")

    @slow
    def test_a_former_primary_is_asked_for_its_lost_writes(self):
        servers = [self.secured() for _ in range(2)]
        (member,) = self.found_with_shards([servers], "async", busy_timeout="1s", **self.SETTINGS)
        former = self.primary_of(member, servers)
        stale = self.direct(former)
        former.freeze()
        wait_until(lambda: self.primary_of(member, servers) is not former, "the failover", 40)
        stale.send("SET", "lost", 1)  # lies in the server's socket when it thaws
        former.thaw()
        failovers = lambda: member.proxy.status()["pools"][0]["failovers"]["newest"]
        loss = wait_until(lambda: [one for one in failovers() if one["stage"] == "counted"], "the count", 40)[-1]
        self.assertEqual(loss["writes"], int(stale.read() == b"OK"))


class Strangers(TlsTest):
    """Voters whose files lack a pool with TLS. A server logs plain text, and a handshake without a
    certificate, so any connection of these voters shows."""

    def found_with_strangers(self, pool, their_tls=None):
        """Returns three members. Only the first one's file has the pool "p", and it does not lead at first."""
        listen = {name: f"{HOST}:{free_port()}" for name in "abc"}
        members = [
            self.member(
                name,
                {**pool, **Copies.SETTINGS},
                listen=address,
                bootstrap=[f"{one}={at}" for one, at in listen.items()],
            )
            for name, address in listen.items()
        ]
        other = self.secured() if their_tls else self.redis()
        first, own_pools = members[0], members[0].pools
        for member in members:
            member.pools = {
                "q": {
                    "protocol": "redis",
                    "listen": f"{HOST}:{free_port()}",
                    "backends": [other.address],
                    **({"backend_tls": their_tls} if their_tls else {}),
                }
            }
            member.write_config()
            member.start()
        for member in members:
            member.proxy.wait_until_ready()
            wait_until(member.has_newest_version, "the version to rise")
        first.end()
        self.leader(members)
        first.pools = own_pools
        first.write_config()
        wait_until(first.start().epoch, "the pool")
        return members

    def assert_no_stranger_came(self, servers):
        for server in servers:
            self.assertNotRegex(server.child.log(), "wrong version number|did not return a certificate")

    def incident(self, member, name):
        incidents = member.proxy.status()["incidents"]["active"]
        return next((json.dumps(one) for one in incidents if one["id"] == f"pool_missing:{name}"), "")

    def test_the_voter_that_has_the_pool_judges_its_servers_alone(self):
        living, doomed = self.secured(*MUTUAL), self.secured(*MUTUAL)
        members = self.found_with_strangers({"backends": [living.address, doomed.address]}, "anonymous")
        for member in members:
            wait_until(lambda: "servers of pool p" in self.incident(member, "b"), "the status to name the voter")
        doomed.kill()
        wait_until(lambda: members[0].state(doomed.address) == "ejected", "the dead server's ejection")
        self.wait_until_up(members[0].proxy, living)
        self.assert_no_stranger_came([living])
        self.assertNotIn("fails its health checks", members[1].proxy.log())

    @slow
    def test_the_slots_of_a_quorum_pool_go_to_the_voters_that_have_it(self):
        servers = [self.secured(*MUTUAL) for _ in range(3)]
        members = self.found_with_strangers({"consistency": "quorum", "backends": [one.address for one in servers]})
        first, second, _ = members
        client = self.client(first.proxy)

        def owners():
            """Returns the owners of many keys, once writes to them all succeed."""
            keys = [f"k{number}" for number in range(30)]
            if all(isinstance(one, int) for one in client.ask_all([("INCR", key) for key in keys])):
                routes = client.ask_all([("QUORATE", "ROUTE", key) for key in keys])
                return {route[route.index(b"owner") + 1] for route in routes}

        wait_until(lambda: owners() == {b"a"}, "the first voter to own all slots", 40)
        for pool, expected in (({**first.pools["p"], "listen": f"{HOST}:{free_port()}"}, {b"a", b"b"}), (None, {b"a"})):
            second.pools = {"q": second.pools["q"], **({"p": pool} if pool else {})}
            second.write_config()
            self.ok(second.proxy.reload())
            wait_until(lambda: owners() == expected, "the slots to follow the files", 40)
            wait_until(lambda: bool(self.incident(first, "b")) == (pool is None), "the status to follow")
        self.assert_no_stranger_came(servers)

    @slow
    def test_a_leader_that_lacks_the_pool_transfers_the_leadership_and_the_shard_fails_over(self):
        servers = [self.secured(*MUTUAL) for _ in range(2)]
        members = self.found_with_strangers({"consistency": "async", "backends": [[one.address for one in servers]]})
        self.wait_for_copies(members[0], [servers])
        self.ok(members[0].cli("member", "transfer-leader", "b"))
        client = self.client(members[0].proxy)
        self.assertEqual(client.ask("SET", "k", 1), b"OK")
        self.primary_of(members[0], servers).kill()
        wait_until(lambda: client.ask("SET", "k", 2) == b"OK", "the failover", 40)
        members[0].kill()
        wait_until(
            lambda: "no replica is promoted" in self.incident(members[1], self.leader(members).name), "the warning"
        )
        self.assert_no_stranger_came(servers)

    @slow
    def test_no_stranger_connects_to_a_memcached(self):
        # memcached's ssl_handshake_errors would also count the prober's TCP checks, which send no byte.
        tap = Wiretap(self)
        fronts = [tap.front(name, self.memcached(tls=self.server_certificate).address) for name in "12"]
        members = self.found_with_strangers(
            {"protocol": "memcached", "consistency": "async", "backends": [fronts], **LONG_TIMEOUTS}
        )
        wait_until(lambda: self.counting(members[0], "p") == set(fronts), "every replica to be in sync", 40)
        self.assertEqual({bytes(sent[:2]) for sent in tap.sent if sent}, {TLS_HANDSHAKE})


class Commands(TlsTest, DrillCommandTest):
    def secured_proxy(self, *servers, **settings):
        self.profiles["site"] = self.server_certificate.profile(clients="required")
        self.flags = ["--cacert", self.ca.ca, "--cert", self.own.certificate, "--key", self.own.key]
        return self.proxy(self.pool(*servers, listen=[tls_listener("site")], **settings))

    @slow
    def test_a_drill_hits_a_server_with_tls_and_its_canaries_have_tls(self):
        servers = [self.secured(), self.secured()]
        proxy = self.secured_proxy(*servers)
        self.wait_until_up(proxy, *servers)
        report = self.report("backend", servers[0].address, "--for", "1500ms", *LENIENT, *admins(proxy), *self.flags)
        found = report["pools"][0]["canaries"]
        self.assertGreater(found["errors"], 0)
        self.assertGreater(found["commands"], found["errors"])
        self.assertEqual(found["lost"], 0)

    def test_options_for_tls_do_not_go_with_a_plain_endpoint(self):
        self.write("d.toml", '[[step]]\nrun = "true"\n')
        self.assertIn(
            "rediss://", self.drill("run", "d.toml", "--endpoint", "redis://h", "--tls", "--yes", code=2).stderr
        )

    def test_options_for_tls_do_not_go_with_a_plain_listener_elsewhere(self):
        proxy = self.proxy(self.pool(self.secured()))
        status = proxy.status()
        status["pools"][0]["listen"] = ["192.0.2.1:6379"]
        body = json.dumps(status).encode()

        class Forger(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        forger = self.enterContext(http.server.HTTPServer((HOST, 0), Forger))
        threading.Thread(target=forger.handle_request, daemon=True).start()
        done = run(
            QUORATE,
            "backup",
            self.path("saved"),
            "--admin",
            f"{HOST}:{forger.server_port}",
            "--cacert",
            self.ca.ca,
            env=self.env,
        )
        self.assertIn("192.0.2.1:6379 has no TLS", done.stderr)

    @slow
    def test_import_backup_and_restore(self):
        source, target = self.secured(*MUTUAL), self.secured()
        proxy = self.secured_proxy(target)
        value = os.urandom(1 << 20)
        self.direct(source).ask("MSET", "large", value, "small", 1)
        words = ["import", "redis", f"rediss://{source.address}", "--once", *self.flags]
        self.assertRegex(self.cli(proxy, *words).stderr, "TLS: .*--source-cacert")
        own = [word.replace("--", "--source-") if word.startswith("--") else word for word in self.flags]
        self.assertIn("compared 2 keys", self.ok(self.cli(proxy, *words, *own)))

        self.assertRegex(self.cli(proxy, "backup", self.path("saved"), "--cacert", self.ca.ca).stderr, "TLS: .*--cert")
        self.ok(self.cli(proxy, "backup", self.path("saved"), *self.flags))
        on_target = self.direct(target)
        on_target.ask("FLUSHALL")
        self.ok(self.cli(proxy, "restore", self.path("saved"), *self.flags))
        self.assertTrue(on_target.ask("MGET", "large", "small") == [value, b"1"])


if __name__ == "__main__":
    harness.main()
