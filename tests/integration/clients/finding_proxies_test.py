"""Clients find the ready proxies: emulate_sentinel, and emulate_cluster in a cluster of proxies.
tests/suites/finding_proxies_suite.py has more clients and modes."""

import harness
from clients.counting_clients import (
    PASSWORD,
    SENTINEL,
    CountingClientsTest,
    ask,
    fields,
    lines,
    listed,
    named,
    programs,
)
from harness import HOST, free_port, run, slow, wait_until
from harness.resp import Error, Resp
from harness.upgrades import upgrade

NOAUTH = Error(b"NOAUTH Authentication required.")
ADDRESS = ("SENTINEL", "get-master-addr-by-name", "mymaster")


def words(address):
    return address.encode().split(b":")


class OneProxy(harness.Test):
    def test_a_client_without_a_login_learns_addresses_and_nothing_else(self):
        pool = {"backends": [self.redis().address], "emulate_sentinel": True, "password": PASSWORD}
        proxy = self.quorate(
            {
                "p": {**pool, **SENTINEL},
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
        proxy, _ = self.redis_pool(1, password=PASSWORD, sentinel_password="s", **SENTINEL)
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
        self.assertEqual(ask(second, "ROLE")[:3], [b"slave", HOST.encode(), first.proxy.host_and_port()[1]])
        self.assertEqual(len(ask(second, "SENTINEL", "sentinels", "mymaster")), 2)
        events = self.enterContext(Resp(second.proxy.address()))
        events.ask("SUBSCRIBE", "+switch-master")
        wanted = (("redis-py 7, RESP3", "master"), ("node-redis 6", "master"), ("ioredis 5", "replica"))
        clients = self.start_clients(members, {one: programs()[one[0]] for one in wanted if one[0] in programs()})
        self.upgrade_primary(members, clients)
        self.assertEqual([line for one in clients.values() for line in lines(one, "error")], [])
        self.assertEqual(events.ask("PING"), [b"pong", b""])
        self.kill_primary(members, clients)
        self.assertEqual(
            events.read()[2].split(),
            [b"mymaster", *words(first.proxy.address()), *words(named(members).proxy.address())],
        )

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
