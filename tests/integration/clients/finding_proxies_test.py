"""Clients find the ready proxies: sentinel_listen, the older emulate_sentinel, and emulate_cluster.
tests/suites/finding_proxies_suite.py has more clients and modes."""

import signal

import harness
from clients.counting_clients import (
    PASSWORD,
    SENTINEL,
    SENTINEL_ON_DATA_PORT,
    CountingClientsTest,
    ask,
    fields,
    lines,
    listed,
    named,
    programs,
    sentinel_port,
)
from harness import HOST, free_port, run, slow, tls_listener, wait_until
from harness.certificates import Authority
from harness.links import Links
from harness.resp import Error, Resp, encode
from harness.upgrades import UpgradeTest, upgrade

NOAUTH = Error(b"NOAUTH Authentication required.")
ADDRESS = ("SENTINEL", "get-master-addr-by-name", "mymaster")


def words(address):
    return address.encode().split(b":")


class SentinelPort(UpgradeTest):
    def start(self, top=(), **pool):
        self.port = f"{HOST}:{free_port()}"
        pool = {"backends": [self.redis().address], **SENTINEL, "sentinel_listen": self.port, **pool}
        return self.quorate({"p": pool}, top=dict(top)), self.enterContext(Resp(self.port))

    def assert_is_sentinel(self, client):
        self.assertIn(b"redis_mode:sentinel", client.ask("INFO"))
        self.assertEqual(client.ask("ROLE"), [b"sentinel", [b"mymaster"]])
        for line in "GET k", "MULTI", "PUBLISH +sdown x", "CLIENT LIST", "QUORATE DRILL x", "SSUBSCRIBE c":
            self.assertRegex(client.ask(*line.split()), b"^ERR unknown command .* Sentinel port")

    def test_no_login_opens_data_and_the_data_port_is_no_sentinel(self):
        proxy, client = self.start(users="user app on >secret ~* &* +@all")
        for login in ("PING",), ("AUTH", "app", "secret"), ("HELLO", 3, "AUTH", "default", "x"), ("RESET",):
            self.assertNotIsInstance(client.ask(*login), Error)
            self.assert_is_sentinel(client)
        with Resp(proxy.address()) as user, Resp(self.port) as subscriber:
            user.ask("AUTH", "app", "secret")
            self.assertIn(b"unknown command", user.ask(*ADDRESS))
            self.assertEqual(subscriber.ask("SUBSCRIBE", "news"), [b"subscribe", b"news", 1])
            self.assertEqual(user.ask_all([("PUBLISH", "news", "x"), ("CLIENT", "PAUSE", 100_000)]), [0, b"OK"])
        self.assertEqual(client.ask(*ADDRESS), words(proxy.address()))

    def test_its_password_holds_although_the_pool_has_none_and_outlasts_an_upgrade(self):
        proxy, client = self.start(sentinel_password="s")
        for login in ("AUTH",), ("AUTH", "default"), ("HELLO", 2, "AUTH", "default"):
            self.assertIn(b"WRONGPASS", client.ask(*login, "wrong"))
        self.assertEqual(client.ask_all([ADDRESS, ("PING",), ("INFO",), ("SUBSCRIBE", "+sdown")]), [NOAUTH] * 4)
        self.assertEqual(client.ask("AUTH", "s"), b"OK")
        upgrade(self, proxy).old.wait(60)
        self.assertEqual(client.ask(*ADDRESS), words(proxy.address()))
        self.assert_is_sentinel(client)

    def test_a_subscriber_gets_the_events_of_the_process_after_an_upgrade(self):
        proxy, client = self.start(top={"shutdown_delay": "60s"})
        client.ask_all([("SUBSCRIBE", "+switch-master"), ("PSUBSCRIBE", "*")])
        upgrade(self, proxy).old.wait(60)
        proxy.signal(signal.SIGTERM)
        self.assertEqual(client.read()[:3], [b"pmessage", b"*", b"+sdown"])
        proxy.end()

    def test_its_clients_are_closed_when_a_reload_or_an_upgrade_removes_it(self):
        for apply in lambda proxy: proxy.reload(), lambda proxy: upgrade(self, proxy):
            proxy, client = self.start()
            self.assert_is_sentinel(client)
            self.rewrite(proxy, "sentinel_listen", "# sentinel_listen")
            apply(proxy)
            self.assertTrue(client.at_end())

    def test_a_client_holds_little_memory(self):
        proxy, client = self.start()
        self.assertIsInstance(client.ask("MSET", *["k" * 16_000] * 8), Error)
        self.assertIsInstance(client.ask("SUBSCRIBE", "c" * 100), Error)
        self.assertIsInstance(client.ask_all([("SUBSCRIBE", number) for number in range(33)])[-1], Error)
        client.send_raw(b"*2\r\n$4\r\nPING\r\n$1000000\r\n")
        self.assertIn(b"Protocol error", client.read())
        with Resp(self.port) as deaf, self.assertRaises(ConnectionError):
            for _ in range(3000):
                deaf.send_raw(encode("PING", "x" * 16_000))

    def test_a_certificate_is_a_login_that_opens_no_data(self):
        ca, listener = Authority(self.folder), tls_listener("site")
        pool = {**SENTINEL, "sentinel_listen": [listener], "sentinel_password": "s", "users": "user app on ~* +@all"}
        profile = ca.issue().profile(clients="required", user_from="cn")
        self.quorate({"p": {"backends": [self.redis().address], **pool}}, tls={"site": profile})
        with Resp(listener["address"], tls=ca.client(ca.issue("app"))) as client:
            self.assert_is_sentinel(client)
        with Resp(listener["address"], tls=ca.client(ca.issue("stranger"))) as client:
            self.assertEqual(client.ask(*ADDRESS), NOAUTH)

    def test_a_proxy_that_is_alone_and_unready_names_nobody(self):
        proxy, client = self.start(top={"shutdown_delay": "60s"})
        self.assertEqual(client.ask(*ADDRESS), words(proxy.address()))
        proxy.signal(signal.SIGTERM)
        wait_until(lambda: proxy.get("/readyz")[0] == 503, "the proxy to be unready")
        self.assertIsNone(client.ask(*ADDRESS))
        self.assertIn("s_down", fields(client.ask("SENTINEL", "master", "mymaster"))["flags"])
        proxy.end()


class SentinelOnDataPort(harness.Test):
    def test_a_client_without_a_login_learns_addresses_and_nothing_else(self):
        pool = {"backends": [self.redis().address], "emulate_sentinel": True, "password": PASSWORD}
        proxy = self.quorate(
            {
                "p": {**pool, **SENTINEL_ON_DATA_PORT},
                "q": {**pool, "advertise": "q.example.com:1"},
                "hidden": {**pool, "sentinel_password": "s"},
            }
        )
        client = self.enterContext(Resp(proxy.address()))
        self.assertEqual(client.ask(*ADDRESS), words(proxy.address()))
        self.assertEqual(client.ask(*ADDRESS[:2], "q"), [b"q.example.com", b"1"])
        self.assertIsNone(client.ask(*ADDRESS[:2], "hidden"))
        self.assertEqual([fields(one)["name"] for one in client.ask("SENTINEL", "MASTERS")], ["mymaster", "q"])
        self.assertEqual(client.ask("SENTINEL", "master", "hidden"), Error(b"ERR No such master with that name"))
        for wrong in ((), ("master",), ("failover", "mymaster")):
            self.assertIsInstance(client.ask("SENTINEL", *wrong), Error)
        self.assertEqual(client.ask("ROLE"), [b"sentinel", [b"mymaster", b"q"]])
        self.assertIn(b"sentinel", client.ask("HELLO", 2))
        for command in (("GET", "k"), ("SUBSCRIBE", "news"), ("PUBLISH", "+sdown", "x"), ("CLIENT", "LIST")):
            self.assertEqual(client.ask(*command), NOAUTH)
        self.assertEqual(client.ask("PSUBSCRIBE", "*"), [b"psubscribe", b"*", 1])
        with Resp(proxy.address()) as user:
            self.assertEqual(
                user.ask_all([("AUTH", PASSWORD), ("PUBLISH", "news", "x"), ("ROLE",)]), [b"OK", 0, [b"master", 0, []]]
            )
            user.ask("PSUBSCRIBE", "*-failover-*")  # a pattern of the application
            with Resp(proxy.address()) as other:
                self.assertEqual(other.ask_all([("AUTH", PASSWORD), ("PUBLISH", "a-failover-b", "x")]), [b"OK", 1])
        self.assertEqual(client.ask("PING"), [b"pong", b""])
        self.assertEqual(client.ask("PUNSUBSCRIBE"), [b"punsubscribe", b"*", 0])
        self.assertEqual(client.ask("PING"), b"PONG")

    def test_the_login_of_the_sentinel_opens_no_data_and_outlasts_an_upgrade(self):
        proxy, _ = self.redis_pool(1, password=PASSWORD, sentinel_password="s", **SENTINEL_ON_DATA_PORT)
        clients = [self.enterContext(Resp(proxy.address())) for _ in range(2)]
        for client, login in zip(clients, (("AUTH",), ("HELLO", 3, "AUTH", "default"))):
            self.assertIsInstance(client.ask(*login, "wrong"), Error)
            self.assertEqual(client.ask_all([ADDRESS, ("SUBSCRIBE", "+switch-master")]), [NOAUTH] * 2)
            self.assertNotIsInstance(client.ask(*login, "s"), Error)
        upgrade(self, proxy).old.wait(60)
        for client in clients:
            self.assertEqual(
                client.ask_all([ADDRESS, ("GET", "k"), ("RESET",), ADDRESS]),
                [words(proxy.address()), NOAUTH, b"RESET", NOAUTH],
            )


@slow
class ThreeProxies(CountingClientsTest):
    def test_sentinel_clients_stay_in_an_upgrade_and_move_after_a_kill(self):
        first, second, _ = members = self.start(**SENTINEL)
        self.assertEqual([ask(one, "ROLE")[0] for one in members], [b"master"] * 3)
        events = self.enterContext(Resp(sentinel_port(second)))
        events.ask("SUBSCRIBE", "+switch-master")
        wanted = (("redis-py 7, RESP3", "replica"), ("node-redis 6", "master"), ("ioredis 5", "master"))
        clients = self.start_clients(members, {one: programs()[one[0]] for one in wanted if one[0] in programs()})
        self.upgrade_primary(members, clients)
        self.assertEqual([line for one in clients.values() for line in lines(one, "error")], [])
        self.assertEqual(events.ask("PING"), [b"pong", b""])
        self.kill_primary(members, clients)
        self.assertEqual(
            events.read()[2].split(),
            [b"mymaster", *words(first.proxy.address()), *words(named(members).proxy.address())],
        )

    def test_files_with_emulate_sentinel_get_a_sentinel_port_one_by_one(self):
        def sentinels(member):
            return {"{ip}:{port}".format(**fields(one)) for one in ask(member, "SENTINEL", "sentinels", "mymaster")}

        def reload(member, **pool):
            member.pools["p"].update(pool)
            member.write_config()
            self.ok(member.proxy.reload())

        first, second, third = members = self.start(**SENTINEL_ON_DATA_PORT)
        self.assertIn("emulate_sentinel is deprecated", first.proxy.log())
        self.assertEqual(ask(second, "ROLE")[:3], [b"slave", HOST.encode(), first.proxy.host_and_port()[1]])
        reload(second, sentinel_listen=f"{HOST}:{free_port()}")
        reload(third, sentinel_listen=f"{HOST}:{free_port()}", sentinel_advertise="nat:1", emulate_sentinel=False)
        wait_until(lambda: sentinels(first) == {sentinel_port(second), "nat:1"}, "the new ports at the old one")
        wait_until(lambda: sentinels(second) == {"nat:1"}, "only Sentinel ports at a Sentinel port")
        self.assertIs(named(members), first)
        self.assertEqual(ask(second, "ROLE")[0], b"master")
        with Resp(second.proxy.address()) as old_client:
            self.assertEqual(old_client.ask(*ADDRESS), words(first.proxy.address()))

    def test_a_cluster_of_version_3_names_the_proxies_but_not_their_sentinel_ports(self):
        pool = {"backends": [self.redis().address], **SENTINEL}
        members = self.founders("abc", pool, None, max_cluster_version=3)
        self.assertEqual(ask(named(members), "SENTINEL", "sentinels", "mymaster"), [])

    def test_a_proxy_that_is_cut_off_is_not_named_once_it_is_unready(self):
        links = Links()
        self.addCleanup(links.close)
        pool = {"consistency": "quorum", "backends": [self.redis().address for _ in range(3)], **SENTINEL}
        first = named(self.found("abc", pool, links))
        links.isolate(first.name, "abc".replace(first.name, ""))
        wait_until(lambda: first.get("/readyz")[0] == 503, "the proxy to be unready")
        self.assertNotIn(first.proxy.address(), listed(first))

    def test_a_proxy_whose_certificate_has_expired_is_not_named(self):
        ca = Authority(self.folder)
        pool = {"backends": [self.redis().address], **SENTINEL}
        members = self.found("abc", pool)
        first = named(members)
        first.tls = {"site": ca.issue(days=(-1, 4 * harness.TIME_FACTOR / 86400)).profile()}
        first.pools["p"]["listen"] = [first.proxy.address(), tls_listener("site")]
        first.write_config()
        self.ok(first.proxy.reload())
        wait_until(lambda: first.get("/readyz")[0] == 503, "the certificate to expire")
        successor = named([one for one in members if one is not first])
        wait_until(lambda: listed(first)[0] == successor.proxy.address(), "the unready proxy to name another")

    def test_cluster_clients_find_the_last_proxy_without_a_majority(self):
        members = self.start(emulate_cluster=True)
        self.assertIn(
            "2 keys in 1 masters",
            self.ok(run("redis-cli", "-a", PASSWORD, "--cluster", "check", members[1].proxy.address())),
        )
        observer = self.join(
            "o", members, {**members[0].pools["p"], "listen": f"{HOST}:{free_port()}"}, role="observer"
        )
        wait_until(lambda: len(listed(observer)) == 4, "the observer to list the members")
        self.assertEqual(listed(observer)[0], observer.proxy.address())
        clients = self.start_clients(
            members,
            {
                (name, "cluster"): command
                for name, command in programs().items()
                if name in ("redis-py 7, RESP3", "ioredis 5")
            },
        )
        while len(members) > 1:
            members.pop(members.index(named(members))).kill()
            self.are_served(clients)


if __name__ == "__main__":
    harness.main()
