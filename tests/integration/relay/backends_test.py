"""Backends die, freeze, slow down, stay silent or refuse connections. Commands for a failed backend
get a prompt and accurate error, other commands are unaffected, and service resumes when the backend
recovers.

The tests check order, not elapsed time. A request_timeout of an hour proves that an error needs no
timeout. A short request_timeout is used where only a timeout can end the request.
"""

import contextlib
import socket

import harness
from harness import HOST, free_port, slow, wait_until
from harness.fakes import FakeRedis, Silent, Speaks
from harness.resp import Error, Resp, encode
from memcached.memcached_text import Text

QUICK = {"reconnect_backoff": "5ms", "reconnect_backoff_max": "20ms", "probe_interval": "50ms", "probe_timeout": "50ms"}


class Backends(harness.Test):
    def client(self, proxy, pool="p"):
        client = Resp(proxy.address(pool))
        self.addCleanup(client.close)
        return client

    def text_client(self, proxy, pool="p"):
        client = Text(proxy.address(pool))
        self.addCleanup(client.close)
        return client

    def serves(self, client, key):
        return wait_until(lambda: client.ask("SET", key, "v") == b"OK", f"{key} to be served")

    # -- killed, and started again ---------------------------------------------------------------

    def test_redis_killed_and_started_again(self):
        proxy, servers = self.redis_pool(eject_after=0, request_timeout="1h", **QUICK)
        keys = [one[0] for one in self.keys_by_owner(proxy, servers, 1)]
        client = self.client(proxy)
        self.assertEqual([client.ask("SET", key, "v") for key in keys], [b"OK"] * 3)
        for _ in range(3):
            servers[0].kill()
            self.assertEqual(
                client.ask("GET", keys[0]), Error(f"ERR backend {servers[0].address} unavailable".encode())
            )
            self.assertEqual(
                client.ask("SET", keys[0], "w"), Error(f"ERR backend {servers[0].address} unavailable".encode())
            )
            self.assertEqual([client.ask("GET", key) for key in keys[1:]], [b"v"] * 2)
            wait_until(lambda: proxy.events("backend down"), "an outage in the log")
            servers[0].start()
            self.serves(client, keys[0])
        wait_until(
            lambda: len(proxy.events("backend down")) == len(proxy.events("backend in use")) > 0,
            "each outage to end in the log",
        )

    def test_memcached_killed_and_started_again(self):
        proxy, servers = self.memcached_pool(eject_after=0, request_timeout="1h", **QUICK)
        keys = [one[0] for one in self.keys_by_owner(proxy, servers, 1)]
        client = self.text_client(proxy)
        for key in keys:
            self.assertEqual(client.ask(f"set {key} 0 0 1", b"v"), b"STORED\r\n")
        servers[0].kill()
        unavailable = f"SERVER_ERROR backend {servers[0].address} unavailable\r\n".encode()
        self.assertEqual(client.ask(f"get {keys[0]}"), unavailable)
        self.assertEqual(client.ask(f"set {keys[0]} 0 0 1", b"w"), unavailable)
        self.assertEqual(client.ask(f"get {keys[1]}"), b"VALUE %s 0 1\r\nv\r\nEND\r\n" % keys[1].encode())
        servers[0].start()
        wait_until(lambda: client.ask(f"get {keys[0]}") == b"END\r\n", "memcached to be served")

    def test_a_write_that_was_sent_to_one_that_dies_is_indeterminate(self):
        proxy, servers = self.redis_pool(2, eject_after=0, request_timeout="1h", **QUICK)
        (mine,), (other,) = self.keys_by_owner(proxy, servers, 1)
        client, neighbour = self.client(proxy), self.client(proxy)
        client.ask("SET", mine, "v")
        servers[0].freeze()
        client.send("SET", mine, "w")
        wait_until(
            lambda: proxy.metric("quorate_backend_in_flight", backend=servers[0].address), "the write to be on its way"
        )
        self.assertEqual(neighbour.ask("SET", other, "v"), b"OK")
        servers[0].kill()
        self.assertEqual(client.read(), Error(f"INDETERMINATE backend {servers[0].address}: outcome unknown".encode()))

    # -- frozen and slow -------------------------------------------------------------------------

    @slow
    def test_frozen_backends_time_out_and_thaw(self):
        proxy, servers = self.redis_pool(2, eject_after=0, request_timeout="1s", **QUICK)
        (mine,), (other,) = self.keys_by_owner(proxy, servers, 1)
        client, neighbour = self.client(proxy), self.client(proxy)
        self.assertEqual(client.ask("SET", mine, "v"), b"OK")
        servers[0].freeze()
        client.send("GET", mine)
        self.assertEqual(neighbour.ask("SET", other, "v"), b"OK")
        self.assertEqual(client.read(), Error(f"ERR backend {servers[0].address} timed out".encode()))
        self.assertIsInstance(client.ask("SET", mine, "w"), Error)
        servers[0].thaw()
        self.serves(client, mine)
        self.assertGreater(proxy.metric("quorate_backend_errors_total", kind="timeout"), 0)

    def test_memcached_frozen_and_thawed(self):
        proxy, servers = self.memcached_pool(2, eject_after=0, request_timeout="1s", **QUICK)
        (mine,), (other,) = self.keys_by_owner(proxy, servers, 1)
        client = self.text_client(proxy)
        self.assertEqual(client.ask(f"set {mine} 0 0 1", b"v"), b"STORED\r\n")
        servers[0].freeze()
        self.assertEqual(client.ask(f"get {mine}"), f"SERVER_ERROR backend {servers[0].address} timed out\r\n".encode())
        self.assertEqual(client.ask(f"set {other} 0 0 1", b"v"), b"STORED\r\n")
        servers[0].thaw()
        wait_until(lambda: client.ask(f"get {mine}").startswith(b"VALUE"), "memcached to thaw")

    @slow
    def test_what_a_slow_server_answers_late_answers_nothing_else(self):
        server = self.redis()
        proxy = self.quorate({"p": {"backends": [server.address], "request_timeout": "1s", "eject_after": 0, **QUICK}})
        client = self.client(proxy)
        for number in range(3):
            server.freeze()
            self.assertIsInstance(client.ask("GET", f"a{number}"), Error)
            server.thaw()
            self.serves(client, f"k{number}")
            for i in range(20):
                self.assertEqual(client.ask("SET", f"k{i}", f"{number}.{i}"), b"OK")
                self.assertEqual(client.ask("GET", f"k{i}"), f"{number}.{i}".encode())

    # -- unreachable from the start --------------------------------------------------------------

    def test_one_that_accepts_and_never_answers(self):
        silent = Silent()
        self.addCleanup(silent.close)
        server = self.redis()
        proxy = self.quorate(
            {
                "p": {
                    "backends": [silent.address, server.address],
                    "eject_after": 0,
                    "busy_timeout": "1s",
                    "request_timeout": "1h",
                    **QUICK,
                }
            }
        )
        (mine,), (other,) = self.keys_by_owner(proxy, [silent, server], 1)
        client, neighbour = self.client(proxy), self.client(proxy)
        client.send("SET", mine, "v")
        self.assertEqual(neighbour.ask("SET", other, "v"), b"OK")
        self.assertEqual(client.read(), Error(f"ERR backend {silent.address} unavailable".encode()))
        self.assertGreater(silent.accepted, 0)

    def test_one_that_cannot_be_reached_or_refuses(self):
        refusing = f"{HOST}:{free_port()}"
        server = self.redis()
        proxy = self.quorate(
            {
                "p": {
                    "backends": [refusing, server.address, "unix:" + self.path("no")],
                    "eject_after": 0,
                    "request_timeout": "1h",
                    **QUICK,
                }
            }
        )
        owners = self.owners(proxy, [f"k{i}" for i in range(50)])
        client = self.client(proxy)
        for key, owner in owners.items():
            answer = client.ask("SET", key, "v")
            if owner == server.address:
                self.assertEqual(answer, b"OK")
            else:
                self.assertEqual(answer, Error(f"ERR backend {owner} unavailable".encode()))

    def test_one_that_speaks_nonsense(self):
        speaks = Speaks(b"SSH-2.0-OpenSSH_9.2p1\r\n")
        self.addCleanup(speaks.close)
        proxy = self.quorate({"p": {"backends": [speaks.address], "eject_after": 0, **QUICK}})
        self.assertEqual(
            self.client(proxy).ask("SET", "a", "v"), Error(f"ERR backend {speaks.address} unavailable".encode())
        )

    def test_one_that_is_loading_or_wants_a_password_says_so(self):
        server = self.redis("--requirepass", "secret")
        with_password = {"address": server.address, "password": "secret"}
        proxy = self.quorate(
            {
                "with": {"backends": [with_password], **QUICK},
                "without": {"backends": [server.address], "eject_after": 0, **QUICK},
            }
        )
        self.assertEqual(self.client(proxy, "with").ask("SET", "a", "v"), b"OK")
        self.assertIsInstance(self.client(proxy, "without").ask("SET", "a", "v"), Error)
        states = {one["name"]: one["backends"][0] for one in proxy.status()["pools"]}
        self.assertIn("NOAUTH", states["without"]["last_refusal"])

    # -- ejected ---------------------------------------------------------------------------------

    def test_ejected_ones_fail_at_once_and_come_back_after_probes(self):
        proxy, servers = self.redis_pool(
            2, eject_after=3, readmit_after=2, request_timeout="1h", busy_timeout="1s", **QUICK
        )
        (mine,), (other,) = self.keys_by_owner(proxy, servers, 1)
        client = self.client(proxy)
        servers[0].freeze()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "it to be ejected")
        wait_until(lambda: isinstance(client.ask("GET", mine), Error), "both workers to know")
        self.assertEqual(client.ask("SET", other, "v"), b"OK")
        servers[0].thaw()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "up", "it to be readmitted")
        self.serves(client, mine)
        self.assertEqual(len(proxy.events("backend ejected")), 1)
        self.assertEqual(len(proxy.events("backend in use")), 1)

    @slow
    def test_a_script_without_end_is_killed_though_its_server_was_ejected(self):
        proxy, servers = self.redis_pool(3, eject_after=2, request_timeout="1h", busy_timeout="1s", **QUICK)
        mine = self.keys_by_owner(proxy, servers, 1)[0][0]
        with Resp(servers[0].address) as direct:
            direct.ask("CONFIG", "SET", "busy-reply-threshold", "500")
        busy, client = self.client(proxy), self.client(proxy)
        busy.send("EVAL", "while true do end", "1", mine)
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "it to be ejected")
        wait_until(lambda: client.ask("SCRIPT", "KILL") == b"OK", "the script to be killed")
        self.assertIn(b"killed", busy.read())
        self.serves(client, mine)
        self.assertTrue(client.ask("SCRIPT", "KILL").startswith(b"NOTBUSY"))

    def test_who_subscribes_or_selects_where_nobody_is_may_connect_again(self):
        proxy, (server,) = self.redis_pool(1, **QUICK)
        server.kill()
        for command in ("SUBSCRIBE", "news"), ("PSUBSCRIBE", "*"), ("BLPOP", "q", 0), ("SELECT", "3"):
            client = self.client(proxy)
            wait_until(lambda: isinstance(client.ask("GET", "x"), Error), "the loss to be noticed")
            client.send(*command)
            if command[0] == "SELECT":
                self.assertTrue(client.read().endswith(b" unavailable"))
            self.assertTrue(client.at_end())
        client = self.client(proxy)
        self.assertEqual(client.ask("SELECT", "0"), b"OK")
        server.start()
        self.serves(client, "x")
        self.assertEqual(client.ask("SELECT", "3"), b"OK")
        self.assertIsInstance(client.ask("SELECT", "99"), Error)
        self.assertEqual(client.ask("PING"), b"PONG")

    def test_connections_end_in_place_of_errors_where_the_pool_says_so(self):
        proxy, servers = self.redis_pool(2, close_on_failure=True, **QUICK)
        (mine,), (other,) = self.keys_by_owner(proxy, servers, 1)
        blocked, client = self.client(proxy), self.client(proxy)
        blocked.send("BLPOP", mine + "q{" + mine + "}", "0")
        wait_until(lambda: b"flags=b" in client.ask("CLIENT", "LIST"), "it to be blocked")
        servers[0].kill()
        self.assertTrue(blocked.at_end())
        for commands in (
            [("GET", mine)],
            [("MGET", mine, other)],
            [("DEL", mine, other)],
            [("EVAL", "return 1", "1", mine)],
            [("MULTI",), ("GET", mine)],
            [("WATCH", mine)],
            [("BLPOP", mine, "0")],
            [("SUBSCRIBE", mine)],
        ):
            with self.subTest(commands), Resp(proxy.address()) as client:
                self.assertEqual(client.ask_all([("SET", other, "v"), ("GET", other)]), [b"OK", b"v"])
                client.send_raw(b"".join(encode(*words) for words in [("GET", other), *commands, ("GET", other)]))
                told = []
                with self.assertRaises(EOFError):
                    while True:
                        told.append(client.read())
                # The earlier commands get replies, or fewer if the failure is not detected yet.
                self.assertEqual(told, [b"v", b"OK"][: min(len(told), len(commands))])
        servers[0].start()

        def serves_a_new_client():
            with Resp(proxy.address()) as client, contextlib.suppress(EOFError):
                return client.ask("SET", mine, "v") == b"OK"

        wait_until(serves_a_new_client, "it to be used again")

    @slow
    def test_the_keys_of_an_ejected_one_move_where_the_pool_says_so(self):
        proxy, servers = self.redis_pool(
            3, eject_after=2, on_eject="rehash", **{**QUICK, "probe_interval": "500ms", "probe_timeout": "500ms"}
        )
        keys = self.keys_by_owner(proxy, servers, 20)
        client = self.client(proxy)
        for mine in keys:
            for key in mine:
                self.assertEqual(client.ask("SET", key, "v"), b"OK")
        epoch = proxy.status()["pools"][0]["epoch"]
        servers[0].kill()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "ejected", "it to be ejected")
        wait_until(lambda: client.ask("SET", keys[0][0], "w") == b"OK", "its keys to move")
        self.assertEqual({client.ask("SET", key, "w") for key in keys[0]}, {b"OK"})
        self.assertEqual({client.ask("GET", key) for key in keys[1] + keys[2]}, {b"v"})
        self.assertGreater(proxy.status()["pools"][0]["epoch"], epoch)
        servers[0].start()
        wait_until(lambda: proxy.backend_state(servers[0].address) == "up", "it to be readmitted")
        wait_until(lambda: client.ask("GET", keys[0][0]) is None, "its keys to move back")

    def test_the_last_ones_are_never_ejected(self):
        proxy, servers = self.redis_pool(2, eject_after=1, min_up=1, **QUICK)
        for server in servers:
            server.kill()
        wait_until(
            lambda: sorted(proxy.backend_state(server.address) for server in servers) == ["ejected", "failing"],
            "one to be ejected, and one to be left",
        )
        client = self.client(proxy)
        for server in servers:
            server.start()
        wait_until(lambda: {client.ask("SET", f"k{i}", "v") for i in range(20)} == {b"OK"}, "both to serve")

    # -- addresses -------------------------------------------------------------------------------

    def test_names_are_resolved_again_when_a_connection_is_made_again(self):
        # "localhost" has an IPv4 and an IPv6 address. The proxy finds the address that works now.
        port = free_port()
        server = self.spawn(
            ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--dir", self.folder],
            self.path("localhost.log"),
        )
        wait_until(lambda: harness.listens(f"127.0.0.1:{port}"), "redis-server")
        proxy = self.quorate({"p": {"backends": [f"localhost:{port}"], "eject_after": 0, **QUICK}})
        client = self.client(proxy)
        self.assertEqual(client.ask("SET", "a", "v"), b"OK")
        server.kill()
        self.assertIsInstance(client.ask("SET", "a", "v"), Error)
        try:
            other = self.spawn(
                ["redis-server", "--bind", "::1", "--port", str(port), "--save", "", "--dir", self.folder],
                self.path("localhost6.log"),
            )
            wait_until(lambda: harness.listens(f"[::1]:{port}") or not other.runs(), "redis-server")
        except AssertionError:
            self.skipTest("needs IPv6")
        if not other.runs():
            self.skipTest("needs IPv6")
        names = {one[4][0] for one in socket.getaddrinfo("localhost", port)}
        if "::1" not in names:
            self.skipTest("needs the address ::1 for localhost in /etc/hosts")
        self.serves(client, "a")

    def test_unix_sockets_of_servers(self):
        redis = self.redis(address="unix:" + self.path("redis.sock"))
        memcached = self.memcached(address="unix:" + self.path("memcached.sock"))
        proxy = self.quorate(
            {
                "p": {"backends": [redis.address], "eject_after": 0, **QUICK},
                "m": {"protocol": "memcached", "backends": [memcached.address]},
            }
        )
        client = self.client(proxy)
        self.assertEqual(client.ask("SET", "a", "v"), b"OK")
        self.assertEqual(self.text_client(proxy, "m").ask("set a 0 0 1", b"v"), b"STORED\r\n")
        redis.kill()
        self.assertIsInstance(client.ask("GET", "a"), Error)
        redis.start()
        self.serves(client, "a")

    # -- leaks -----------------------------------------------------------------------------------

    def test_descriptors_and_memory_do_not_grow_with_failures(self):
        fake = FakeRedis()
        self.addCleanup(fake.close)
        proxy = self.quorate({"p": {"backends": [fake.address], "eject_after": 0, **QUICK}}, workers=1)
        client = self.client(proxy)

        def break_often():
            before = fake.accepted
            while fake.accepted < before + 30:
                fake.cut_all()
                wait_until(lambda: client.ask("SET", "a", "v") == b"OK", "to be connected again")

        break_often()
        began = proxy.descriptors()
        break_often()
        wait_until(lambda: proxy.descriptors() <= began + 2, "descriptors to be closed")


if __name__ == "__main__":
    harness.main()
