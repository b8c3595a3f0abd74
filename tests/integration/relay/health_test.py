"""A healthy backend stays in use: closed connections, a full server, a quick restart and a long
command eject nothing. A dead backend is found without waiting for busy_timeout, and a failover
behind one address is followed.

The tests check order, not elapsed time: an interval or limit of an hour never expires in a test.
"""

import contextlib
import socket

import harness
from harness import HOST, free_port, slow, wait_until
from harness.fakes import STALL, FakeRedis
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from harness.tcp import TcpRelay
from memcached.memcached_text import Text

# The settings that `import twemproxy` gives for server_failure_limit: 1, with longer timeouts for a
# busy machine.
STRICT = {"eject_after": 1, "on_eject": "rehash", "probe_interval": "1h", "probe_timeout": "1h"}
MAY_SLEEP = ("--enable-debug-command", "yes")
OPERATOR = "user default on nopass ~* &* +@all"


class HealthTest(QuorumTest):
    def client(self, address, kind=Resp):
        client = kind(address)
        self.addCleanup(client.close)
        return client

    def pool_of(self, servers, **settings):
        """Returns (quorate, a key of the first server)."""
        proxy = self.quorate({"p": {"backends": [one.address for one in servers], **settings}}, 1)
        return proxy, self.keys_by_owner(proxy, servers, 1)[0][0]

    def wait_for_losses(self, proxy, count):
        wait_until(
            lambda: proxy.metric("quorate_backend_connections_lost_total") >= count, "the connection to be closed"
        )

    def assert_none_ejected(self, *proxies):
        for proxy in proxies:
            proxy.metrics()  # ensures that earlier reports of the workers are processed
            self.assertEqual(proxy.events("backend ejected"), [])


class NoFailure(HealthTest):
    def test_client_kill_costs_no_command(self):
        servers = [self.redis(), self.redis()]
        proxy, key = self.pool_of(servers, **STRICT)
        client, direct = self.client(proxy.address()), self.client(servers[0].address)
        for count in range(1, 6):
            self.assertEqual(client.ask("INCR", key), count)
            direct.ask("CLIENT", "KILL", "TYPE", "normal")
            self.wait_for_losses(proxy, count)
        self.assert_none_ejected(proxy)

    @slow
    def test_idle_timeouts_of_the_servers_move_no_keys(self):
        redis, key = self.pool_of([self.redis("--timeout", "1"), self.redis()], **STRICT)
        memcached, page = self.pool_of(
            [self.memcached("-o", "idle_timeout=1"), self.memcached()], protocol="memcached", **STRICT
        )
        client, text = self.client(redis.address()), self.client(memcached.address(), Text)
        wait_until(lambda: client.ask("SET", key, "v") == b"OK", "the key to be written")
        wait_until(lambda: text.ask(f"set {page} 0 0 1", b"v") == b"STORED\r\n", "the page to be stored")
        self.wait_for_losses(redis, 1)
        self.wait_for_losses(memcached, 1)
        self.assert_none_ejected(redis, memcached)
        self.assertEqual(client.ask("GET", key), b"v")
        self.assertTrue(text.ask(f"get {page}").startswith(b"VALUE"))

    def test_a_server_at_maxclients_stays_in_use(self):
        servers = [self.redis("--maxclients", "6"), self.redis()]
        proxy, key = self.pool_of(servers, **STRICT)
        client = self.client(proxy.address())
        self.assertEqual(client.ask("SET", key, "v"), b"OK")
        replies = [self.client(proxy.address()).ask("WATCH", key) for _ in range(8)]
        self.assertIsInstance(replies[-1], Error)
        self.assertEqual(client.ask("GET", key), b"v")
        latecomer, _ = self.pool_of(servers, **STRICT)  # its health checks are refused too
        self.assert_none_ejected(proxy, latecomer)

    def test_a_quick_restart_ejects_nothing_and_ends_the_backoff(self):
        servers = [self.redis(), self.redis()]
        proxy, key = self.pool_of(servers, reconnect_backoff="1m", reconnect_backoff_max="1m", **STRICT)
        wait_until(lambda: proxy.backend_state(servers[0].address) == "up", "the first probe")
        servers[0].kill()
        wait_until(lambda: proxy.events("backend down"), "the worker to pause")
        servers[0].start()
        client = self.client(proxy.address())
        wait_until(lambda: client.ask("SET", key, "v") == b"OK", "the server to be used")
        self.assert_none_ejected(proxy)


class DeadOrSilent(HealthTest):
    @slow
    def test_commands_wait_for_a_busy_server_alone_and_in_a_cluster(self):
        servers = [self.redis(*MAY_SLEEP), self.redis(*MAY_SLEEP)]
        settings = {"users": OPERATOR, "busy_timeout": "1h"}
        alone, key = self.pool_of(servers, **settings)
        members = self.found("abc", {"backends": [one.address for one in servers], **settings})
        proxies = [alone, *(one.proxy for one in members)]
        sleeper = self.client(alone.address())
        sleeper.send("DEBUG", "SLEEP", "2.5")
        clients = [self.client(proxy.address()) for proxy in proxies]
        for client in clients:
            client.send("WATCH", key)  # on a new connection
        self.assertEqual([one.read() for one in (sleeper, *clients)], [b"OK"] * 5)
        self.assert_none_ejected(*proxies)

    def test_a_long_script_leaves_no_client_in_the_wrong_database(self):
        server = self.redis("--busy-reply-threshold", "10")
        proxy, key = self.pool_of([server], eject_after=0)
        client, direct = self.client(proxy.address()), self.client(server.address)
        client.ask_all([["SELECT", 1], ["SET", key, "one"]])
        self.client(proxy.address()).ask("SET", key, "zero")
        self.client(server.address).send("EVAL", "while true do end", 0)
        wait_until(lambda: isinstance(direct.ask("PING"), Error), "the script to run")
        self.assertIn(b"BUSY", client.ask("PING"))
        self.assertIsInstance(client.ask("GET", key), Error)
        self.assertEqual(client.ask("SCRIPT", "KILL"), b"OK")
        wait_until(lambda: direct.ask("PING") == b"PONG", "the script to end")
        self.assertEqual(client.ask("GET", key), b"one")

    def test_large_writes_are_told_that_a_script_runs(self):
        server = self.redis("--busy-reply-threshold", "10")
        proxy, key = self.pool_of([server], eject_after=0, side_connections=1, busy_timeout="1h")
        clients = [self.client(proxy.address()) for _ in range(4)]
        direct = self.client(server.address)
        self.client(server.address).send("EVAL", "while true do end", 0)
        wait_until(lambda: isinstance(direct.ask("PING"), Error), "the script to run")
        replies = []
        for _ in range(20):
            for client in clients:
                client.send("SET", key, "x" * 70_000)
            replies += [client.read() for client in clients]
        # The first refused sync marker of each worker may still cost a connection.
        self.assertLessEqual(sum(not reply.startswith(b"BUSY") for reply in replies), 2, replies)

    @slow
    def test_a_cluster_ejects_a_server_that_is_silent_for_busy_timeout(self):
        servers = [self.redis(), self.redis()]
        members = self.found("abc", {"backends": [one.address for one in servers], "busy_timeout": "500ms"})
        servers[0].freeze()
        wait_until(lambda: members[0].state(servers[0].address) == "ejected", "it to be ejected")
        servers[0].thaw()
        wait_until(lambda: members[0].state(servers[0].address) == "up", "it to be readmitted")

    @slow
    def test_a_quorum_pool_runs_commands_without_a_silent_replica(self):
        members, servers = self.quorum(busy_timeout="1h")
        client = self.client(members[0].proxy.address())
        servers[0].freeze()

        def pops():
            """One replica runs each SPOP for the whole pool, and the replicas take turns."""
            key = f"set {free_port()}"
            client.ask("SADD", key, *range(6))
            with Resp(members[0].proxy.address(), 1) as popper, contextlib.suppress(TimeoutError):
                return {popper.ask("SPOP", key) for _ in range(6)} == {b"%d" % i for i in range(6)}

        wait_until(pops, "the silent replica to be passed over")
        servers[0].thaw()
        self.assert_none_ejected(members[0].proxy)

    def test_a_proxy_alone_probes_a_killed_server_at_once(self):
        servers = [self.redis(), self.redis()]
        proxy, _ = self.pool_of(servers, probe_interval="1h", preconnect=False)
        servers[0].kill()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "it to be ejected")

    def test_commands_do_not_wait_for_a_host_that_is_gone(self):
        host = FakeRedis()
        self.addCleanup(host.close)
        proxy, key = self.pool_of([host], probe_interval="1h", busy_timeout="1h")
        client = self.client(proxy.address())
        self.assertEqual(client.ask("SET", key, "v"), b"OK")
        # Open connections stay open but silent, and new connections fail.
        host.behaviour, host.spares_greetings = lambda words, connection: STALL, False
        host.listener.shutdown(socket.SHUT_RDWR)
        self.assertIn(b"INDETERMINATE", client.ask("SET", key, "w"))


class Failover(HealthTest):
    def test_readonly_is_told_once_and_then_the_new_primary_is_used(self):
        script = ("EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, "k")
        for commands in (
            [("SET", "k", "v")],
            [script],
            [("SET", "k", "v" * 100_000)],
            [("MULTI",), ("SET", "k", "v"), ("EXEC",)],
            [("MULTI",), script, ("EXEC",)],
        ):
            with self.subTest([words[0] for words in commands]):
                old, new = self.redis(), self.redis()
                front = TcpRelay(self, old.address)  # a virtual address
                proxy = self.quorate({"p": {"backends": [front.address]}})
                client, subscriber = self.client(proxy.address()), self.client(proxy.address())
                client.ask_all(commands)
                subscriber.ask("SUBSCRIBE", "news")
                front.target = new.address
                direct = self.client(old.address)
                direct.ask("REPLICAOF", HOST, free_port())
                self.assertIn("READONLY", repr(client.ask_all(commands)))
                self.assertNotIn("READONLY", repr(client.ask_all(commands)))
                self.assertEqual(self.client(new.address).ask("EXISTS", "k"), 1)
                self.assertTrue(subscriber.at_end())
                wait_until(
                    lambda: direct.ask("CLIENT", "LIST").count(b"\n") == 1,
                    "all workers and the prober to leave the old primary",
                )

    def test_a_value_that_looks_like_readonly_ends_no_transaction(self):
        proxy, key = self.pool_of([self.redis()])
        client = self.client(proxy.address())
        for repeats in (1, 100_000):
            value = b"\r\n-READONLY You can't write\r\n" * repeats
            client.ask("SET", key, value)
            client.ask("WATCH", key)
            self.assertTrue(client.ask("GET", key) == value)
            self.assertEqual(client.ask_all([["MULTI"], ["DEL", key], ["EXEC"]])[-1], [1])

    def test_readonly_is_found_behind_a_value_in_the_reply_of_exec(self):
        proxy, key = self.pool_of([self.redis("--replicaof", HOST, str(free_port()))])
        self.client(proxy.address()).ask_all(
            [
                ["MULTI"],
                ["GET", key],
                ["EVAL", "return 'value'", 1, key],
                ["EVAL", "return redis.call('del', KEYS[1])", 1, key],
                ["EXEC"],
            ]
        )
        wait_until(lambda: proxy.events("backend is read-only, connecting again"), "the log line")

    def test_a_real_replica_keeps_its_subscribers(self):
        replica = self.redis("--replicaof", HOST, str(free_port()))
        proxy, key = self.pool_of([replica])
        client, subscriber = self.client(proxy.address()), self.client(proxy.address())
        subscriber.ask("SUBSCRIBE", "news")

        def renewed_twice():
            self.assertTrue(client.ask("SET", key, "v").startswith(b"READONLY"))
            return len(proxy.events("backend is read-only, connecting again")) >= 2

        wait_until(renewed_twice, "the connections to be made anew")
        client.ask("PUBLISH", "news", "x")
        self.assertEqual(subscriber.read(), [b"message", b"news", b"x"])


if __name__ == "__main__":
    harness.main()
