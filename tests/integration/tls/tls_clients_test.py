"""Real clients at a pool's TLS listener, the ends of their connections, and certificates as users."""

import os
import random
import signal
import socket
import unittest

import pymemcache
import redis

import harness
from harness import CLIENT_PROGRAMS, HOST, NEEDS_NPM_CLIENTS, has_npm_clients, run, slow, wait_until
from harness.certificates import Authority
from harness.resp import Error, Resp, encode
from relay.protocols import Binary, Meta, Text, bulk
from tls.tls_listening import VERSIONS, ListenerTest, Resuming

LARGE = random.Random(1).randbytes(6_000_000)  # more than the buffers of two sockets


def queued_for(client):
    """Returns the bytes that the kernel holds for a client, at both ends of its connection."""
    port, total = ":%04X" % client.getsockname()[1], 0
    with open("/proc/net/tcp") as table:
        for _, local, remote, _, queues, *_ in map(str.split, table):
            if local.endswith(port) or remote.endswith(port):
                total += int(queues.split(":")[local.endswith(port)], 16)
    return total


class RealClients(ListenerTest):
    def test_redis_cli_with_a_certificate(self):
        self.serve({"site": {"clients": "required"}})
        app = self.ca.issue("app")
        cli = [
            "redis-cli",
            "-h",
            HOST,
            "-p",
            self.port(),
            "--tls",
            "--cacert",
            app.ca,
            "--cert",
            app.certificate,
            "--key",
            app.key,
        ]
        self.assertEqual(run(*cli, "SET", "k", "v").stdout, "OK\n")
        self.assertEqual(run(*cli, "-3", "GET", "k").stdout, "v\n")
        self.assertIn("errors: 0, replies: 5000", run(*cli, "--pipe", stdin="INCR n\r\n" * 5000).stdout)
        self.assertEqual(self.on_server("GET", "n"), b"5000")

    def test_redis_py_pipelines_subscribes_and_blocks(self):
        self.serve(workers=2)
        client = redis.Redis(
            HOST,
            self.port(),
            ssl=True,
            ssl_ca_certs=self.ca.ca,
            ssl_check_hostname=True,
            socket_timeout=30 * harness.TIME_FACTOR,
        )
        self.addCleanup(client.connection_pool.disconnect)
        for is_transaction in (False, True):
            pipeline = client.pipeline(is_transaction).delete("n")
            for _ in range(2000):
                pipeline.incr("n")
            self.assertEqual(pipeline.execute()[1:], list(range(1, 2001)))

        subscriber = client.pubsub()
        subscriber.subscribe("news")
        messages = subscriber.listen()
        self.assertEqual(next(messages)["type"], "subscribe")
        for message in (b"short", LARGE[:200_000]):
            client.publish("news", message)
            self.assertTrue(next(messages)["data"] == message)

        blocked = client.connection_pool.get_connection("BLPOP")
        blocked.send_command("BLPOP", "jobs", 0)
        wait_until(lambda: b"blocked_clients:1" in self.on_server("INFO", "clients"), "BLPOP to block")
        client.rpush("jobs", "one")
        self.assertEqual(blocked.read_response(), [b"jobs", b"one"])

    @slow
    @unittest.skipUnless(has_npm_clients(), NEEDS_NPM_CLIENTS)
    def test_ioredis(self):
        self.serve()
        done = run(
            "node", os.path.join(CLIENT_PROGRAMS, "ioredis.js"), "ioredis5", HOST, self.port(), self.ca.ca, timeout=120
        )
        self.assertEqual(done.returncode, 0, done.stderr[-4000:])

    def test_pymemcache(self):
        self.serve(protocol="memcached")
        client = pymemcache.Client(
            (HOST, self.port()), tls_context=self.context(), default_noreply=False, timeout=30 * harness.TIME_FACTOR
        )
        self.addCleanup(client.close)
        values = {f"k{size}": LARGE[:size] for size in (0, 1, 16384, 900_000)}
        self.assertEqual(client.set_many(values), [])
        self.assertTrue(client.get_many([*values, "none"]) == values)

    def test_each_protocol_of_memcached_in_pipelines(self):
        self.serve(protocol="memcached")
        for protocol in (Text, Meta, Binary):
            with self.subTest(protocol.__name__):
                steps = [
                    make(b"k%d" % size, LARGE[:size])
                    for size in (1, 100, 16384, 300_000)
                    for make in (protocol.set, protocol.get)
                ]
                requests, replies = (b"".join(side) for side in zip(*steps))
                client = self.client()
                client.send_raw(requests)
                self.assertTrue(client.file.read(len(replies)) == replies)


class Ends(ListenerTest):
    def setUp(self):
        super().setUp()
        self.serve()

    def test_a_slow_reader_gets_all_of_a_large_value_before_the_end_that_QUIT_asks_for(self):
        other = self.client()
        for version in VERSIONS:
            with self.subTest(version):
                client = self.records(version).begin()
                client.socket.sendall(
                    client.seal(encode("SET", version, LARGE) + encode("GET", version) + encode("QUIT"))
                )
                got = b""
                for _ in range(20):  # meanwhile the proxy finds the socket full, and serves others
                    got += client.read(50_000)
                    self.assertEqual(other.ask("PING"), b"PONG")
                self.assertTrue(got + client.read() == b"+OK\r\n" + bulk(LARGE) + b"+OK\r\n")

    def test_replies_around_the_size_of_a_record_arrive_whole(self):
        for version in VERSIONS:
            client = self.client(context=self.context(version=version))
            for size in (*range(16350, 16390), *range(32750, 32770), 65536, 262144):
                self.assertTrue(
                    client.ask_all([("SET", "k", LARGE[:size]), ("GET", "k")]) == [b"OK", LARGE[:size]], (version, size)
                )

    def test_a_client_that_has_ended_its_input_gets_its_replies(self):
        self.on_server("SET", "large", LARGE)
        for version, says_goodbye in (("1.3", True), ("1.3", False), ("1.2", False)):
            with self.subTest(version=version, close_notify=says_goodbye):
                client = self.records(version).begin()
                requests = client.seal(encode("GET", "large") + encode("ECHO", "last"))
                if says_goodbye:
                    client.socket.sendall(requests + client.close_notify())
                else:
                    client.socket.sendall(requests)
                    client.socket.shutdown(socket.SHUT_WR)
                self.assertTrue(client.read() == bulk(LARGE) + bulk(b"last"))

    def test_a_late_close_notify_does_not_cut_the_last_reply(self):
        value = LARGE[:300_000]  # fits into the proxy's socket, but not into the client's
        self.on_server("SET", "large", value)
        for version, stops in (("1.2", False), ("1.3", False), ("1.3", True)):
            with self.subTest(version=version, stops=stops):
                client = self.records(version).begin()
                client.socket.sendall(client.seal(encode("GET", "large") + (b"" if stops else encode("QUIT"))))
                wait_until(lambda: queued_for(client.socket) > len(value), "the kernel to have the reply")
                if stops:
                    self.proxy.signal(signal.SIGTERM)
                    wait_until(lambda: not harness.listens(self.at["site"]), "the proxy to drain")
                client.socket.sendall(client.close_notify())
                self.assertTrue(client.read() == bulk(value) + (b"" if stops else b"+OK\r\n"))
        self.assertEqual(self.proxy.process.wait(30), 0)

    def test_a_client_that_leaves_in_a_large_reply_or_while_blocked_is_forgotten(self):
        self.on_server("SET", "large", LARGE)
        for command in (("GET", "large"), ("BLPOP", "jobs", 0)):
            client = self.client()
            self.assertEqual(client.ask("PING"), b"PONG")
            client.send(*command)
            client.close()
        other = self.client()
        wait_until(lambda: other.ask("CLIENT", "LIST").count(b"\n") == 1, "the clients to be gone")
        wait_until(lambda: b"blocked_clients:0" in self.on_server("INFO", "clients"), "BLPOP to end")


USERS = """
user default on >open ~* &* +@all
user app on ~app:* +@all
user web.shop on ~* +@all
user spiffe://shop/cart on ~* +@all
user admin on >secret ~* &* +@all
user gone off ~* +@all
"""
NOAUTH = Error(b"NOAUTH Authentication required.")


class CertificateUsers(ListenerTest):
    def serve_users(self, users=USERS, **settings):
        self.serve(
            {
                name: {"clients": "optional", "user_from": source}
                for name, source in (("cn", "cn"), ("san", "san"), ("nameless", "none"))
            },
            users=users,
            **settings,
        )

    def holder(self, common_name, source="cn", names=(), version=None):
        return self.client(source, self.context(self.ca.issue(common_name, names), version))

    def test_the_name_that_user_from_chooses_is_the_user(self):
        self.serve_users()
        for source, common_name, names, user in (
            ("cn", "app", ["admin"], b"app"),
            ("cn", "admin", [], b"admin"),
            ("san", "admin", ["nobody", "gone", "web.shop", "app"], b"web.shop"),
            ("san", "admin", ["spiffe://shop/cart"], b"spiffe://shop/cart"),
            ("cn", "nobody", ["app"], NOAUTH),
            ("cn", None, ["app"], NOAUTH),
            ("cn", "App", [], NOAUTH),
            ("cn", "app\0.evil", [], NOAUTH),
            ("cn", "gone", [], NOAUTH),
            ("cn", "default", [], NOAUTH),
            ("san", "app", ["default", "*.shop"], NOAUTH),
            ("nameless", "app", ["app"], NOAUTH),
        ):
            with self.subTest(source=source, common_name=common_name, names=names):
                self.assertEqual(self.holder(common_name, source, names).ask("ACL", "WHOAMI"), user)
        self.assertEqual(self.client("cn").ask("ACL", "WHOAMI"), NOAUTH)

    def test_a_certificate_of_another_ca_is_nobody(self):
        self.serve_users()
        with self.assertRaises((OSError, EOFError)):
            self.client("cn", self.context(Authority(self.folder).issue("admin"))).ask("SET", "k", "v")
        self.assertIsNone(self.on_server("GET", "k"))

    def test_the_user_has_its_own_rights_where_the_default_user_has_all(self):
        self.serve_users("user app on ~app:* +@all")
        app = self.holder("app")
        self.assertEqual(app.ask("SET", "other", "v")[:6], b"NOPERM")
        self.assertEqual(app.ask("SET", "other", LARGE[:500_000])[:6], b"NOPERM")
        self.assertEqual(app.ask("SET", "app:1", "v"), b"OK")
        self.assertIn(b" user=app ", app.ask("CLIENT", "LIST"))
        self.assertEqual(self.holder("nobody").ask("ACL", "WHOAMI"), b"default")

    def test_no_password_opens_a_user_that_has_none(self):
        self.serve_users()
        for password in ("", "app"):
            self.assertEqual(self.client("cn").ask("AUTH", "app", password)[:9], b"WRONGPASS")

    def test_AUTH_HELLO_and_RESET_change_the_user_as_in_redis_8(self):
        server = self.redis(
            "--aclfile",
            self.write("users.acl", USERS.lstrip()),
            "--tls-auth-clients",
            "yes",
            "--tls-auth-clients-user",
            "CN",
            program=harness.newer_redis("8.8"),
            tls=self.site,
        )
        self.serve_users()
        context = self.context(self.ca.issue("app"))
        for commands, user in (
            ([], b"app"),
            ([("HELLO", 3)], b"app"),
            ([("AUTH", "admin", "wrong")], b"app"),
            ([("AUTH", "admin", "secret")], b"admin"),
            ([("AUTH", "open")], b"default"),
            ([("HELLO", 3, "AUTH", "admin", "secret")], b"admin"),
            ([("RESET",)], NOAUTH),
        ):
            for address in (server.address, self.at["cn"]):
                with self.subTest(commands=commands, address=address), Resp(address, tls=context) as client:
                    self.assertEqual(client.ask_all([*commands, ("ACL", "WHOAMI")])[-1], user)

    def test_a_resumed_session_has_the_user_as_long_as_the_user_is_enabled(self):
        self.serve_users(workers=2)
        tickets = []
        for version in VERSIONS:
            first = self.holder("app", version=version)
            self.assertEqual(first.ask("PING"), b"PONG")
            tickets.append(Resuming(first))
        for state, user in (("on", b"app"), ("off", NOAUTH)):
            self.reload("user app on", f"user app {state}")
            for ticket in tickets:
                client = self.client("cn", ticket)
                self.assertEqual((client.ask("ACL", "WHOAMI"), client.socket.session_reused), (user, True))

    def test_a_reload_applies_new_rules_and_closes_the_clients_of_a_disabled_or_removed_user(self):
        self.serve_users()
        app, web, admin = (self.holder(name) for name in ("app", "web.shop", "admin"))
        for client in (app, web, admin):
            self.assertEqual(client.ask("SET", "app:1", "v"), b"OK")
        self.reload("user web.shop on", "user web.shop off")
        self.assertTrue(web.at_end())
        self.reload("user admin ", "user root ")
        self.assertTrue(admin.at_end())
        self.reload("~app:*", "~new:*")
        wait_until(lambda: app.ask("GET", "app:1")[:6] == b"NOPERM", "the new rules")
        self.assertEqual(app.ask("SET", "new:1", "v"), b"OK")

    def test_a_certificate_is_no_user_of_a_memcached_pool(self):
        self.serve_users("user default off\nuser app on >secret", protocol="memcached")
        client = self.holder("app")
        client.send_raw(b"get k\r\n")
        self.assertEqual(client.file.readline(), b"CLIENT_ERROR unauthenticated\r\n")


if __name__ == "__main__":
    harness.main()
