"""What clients and servers see while a proxy without a cluster injects a fault."""

import itertools
import pathlib
import select
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import harness
from discovery.redis_nodes import RedisNodes
from drill.drills import faults
from drill.fault_injection import FaultInjection
from harness import HOST, free_port, slow, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import ask, info
from memcached.cache_client import Cache

QUICK_PROBES = {"probe_interval": "100ms", "probe_timeout": "100ms"}


def is_silent(client, seconds=0.2):
    return not select.select([client.socket], [], [], seconds)[0]


class Alone(harness.Test):
    def start(self, **settings):
        """Starts two servers. `self.hit` is the server with the key `self.key`."""
        self.proxy, (self.hit, self.other) = self.redis_pool(2, **settings)
        (self.key,), (self.other_key,) = self.keys_by_owner(self.proxy, [self.hit, self.other], 1)
        self.drill = FaultInjection(self, self.proxy)
        return self.client()

    def client(self):
        client = Resp(self.proxy.address())
        self.addCleanup(client.close)
        return client

    def wait_for_service(self, client):
        wait_until(lambda: not isinstance(client.ask("GET", self.key), Error), "the server's keys")

    def assert_unavailable(self, reply):
        self.assertEqual(reply, Error(b"ERR backend %s unavailable" % self.hit.address.encode()))


class Backends(Alone):
    def test_a_dead_server_loses_every_connection_is_ejected_and_returns_with_its_data(self):
        client = self.start(eject_after=2, **QUICK_PROBES)
        self.assertEqual(client.ask("SET", self.key, "x" * 200_000), b"OK")
        blocked = self.client()
        blocked.send("BLPOP", "{%s}list" % self.key, 0)
        wait_until(
            lambda: "1" in (info(one)["blocked_clients"] for one in (self.hit, self.other)), "the client to block"
        )
        self.assertEqual(self.client().ask("SUBSCRIBE", self.key)[2], 1)
        with self.drill.fault("dead", self.hit):
            self.assert_unavailable(client.ask("GET", self.key))
            self.assertEqual(client.ask("SET", self.other_key, 1), b"OK")
            wait_until(lambda: self.proxy.backend_state(self.hit.address) == "ejected", "ejection")
            wait_until(lambda: info(self.hit)["connected_clients"] == "1", "no proxy connection")
        self.wait_for_service(client)
        self.assertEqual(client.ask("STRLEN", self.key), 200_000)

    def test_a_frozen_server_executes_the_waiting_commands_at_the_thaw(self):
        client = self.start(busy_timeout="60s")
        self.assertEqual(client.ask("SET", self.key, 0), b"OK")
        subscriber = self.client()
        subscriber.ask("SUBSCRIBE", self.key)
        with self.drill.fault("frozen", self.hit):
            for _ in range(100):
                client.send("INCR", self.key)
            self.assertEqual(ask(self.hit, "PUBLISH", self.key, "late"), 1)
            self.assertEqual(self.client().ask("SET", self.other_key, 1), b"OK")
            self.assertTrue(is_silent(client) and is_silent(subscriber, 0))
            self.assertEqual(ask(self.hit, "GET", self.key), b"0")
        self.assertEqual(subscriber.read()[2], b"late")
        self.assertEqual([client.read() for _ in range(100)], list(range(1, 101)))

    def test_a_write_to_a_frozen_server_times_out_with_an_unknown_outcome(self):
        client = self.start(request_timeout="1s", busy_timeout="60s")
        self.wait_for_service(client)
        with self.drill.fault("frozen", self.hit):
            self.assertTrue(client.ask("SET", self.key, 1).startswith(b"INDETERMINATE"))
        self.wait_for_service(client)

    @slow
    def test_a_slow_server_answers_late_and_in_order(self):
        client = self.start(busy_timeout="60s")
        value = bytes(range(256)) * 12_000
        with self.drill.fault("slow", self.hit, delay_ms=100):
            began = time.monotonic()
            self.assertEqual(client.ask_all([("INCR", self.key)] * 500), list(range(1, 501)))
            self.assertGreater(time.monotonic() - began, 0.075)
            self.assertEqual(client.ask("SET", self.key, value), b"OK")
            self.assertEqual(client.ask("GET", self.key), value)

    def test_a_flaky_server_fails_its_share_of_a_pipeline_and_executes_no_failed_command(self):
        client = self.start(eject_after=0)
        self.wait_for_service(client)
        with self.drill.fault("flaky", self.hit, failing=0.2):
            replies = client.ask_all([("INCR", self.key)] * 2000)
            applied = [one for one in replies if not isinstance(one, Error)]
            self.assertEqual(applied, list(range(1, len(applied) + 1)))
            self.assertAlmostEqual(len(applied), 1600, delta=120)
            self.assert_unavailable(next(one for one in replies if isinstance(one, Error)))

            count = len(applied)
            for _ in range(100):
                result = client.ask_all([("MULTI",), ("INCR", self.key), ("INCR", self.key), ("EXEC",)])[-1]
                if not isinstance(result, Error):
                    count += 2
                    self.assertEqual(result, [count - 1, count])
            self.assertEqual(ask(self.hit, "GET", self.key), b"%d" % count)
            self.assertTrue(len(applied) < count < len(applied) + 200)

    def test_a_server_that_a_reload_adds_to_a_zone_gets_the_fault_of_that_zone(self):
        self.hit = self.redis()
        self.proxy = self.quorate(
            {"p": {"backends": [{"address": self.hit.address, "zone": "east"}], "eject_after": 0}}
        )
        config = pathlib.Path(self.proxy.config)
        drill, client = FaultInjection(self, self.proxy), self.client()
        for kind, more in (("dead", {}), ("flaky", {"failing": 1})):
            former, self.hit = self.hit, self.redis()
            with drill.fault(kind, zone="east", **more):
                config.write_text(config.read_text().replace(former.address, self.hit.address))
                self.assertEqual(self.proxy.reload().returncode, 0)
                self.proxy.metrics()  # each worker answers this after it has the new plan
                self.assert_unavailable(client.ask("GET", "k"))
            wait_until(lambda: client.ask("GET", "k") is None, "the new server's keys")

    def test_a_memcached_shows_the_faults_too(self):
        server = self.memcached(address="unix:" + self.path("memcached"))
        proxy = self.quorate(
            {"p": {"protocol": "memcached", "backends": [server.address], "eject_after": 0, "busy_timeout": "60s"}}
        )
        cache, drill = Cache(self, proxy.address()), FaultInjection(self, proxy)
        with drill.fault("flaky", server, failing=0.5):
            stored = [n for n in range(100) if cache.set(b"k%d" % n, b"v") == [b"STORED"]]
        self.assertTrue(20 < len(stored) < 80)
        self.assertEqual(list(cache.get([b"k%d" % n for n in range(100)])), [b"k%d" % n for n in stored])
        with drill.fault("flaky", server, failing=0.5):
            cache.socket.sendall(b"".join(b"set q%d 0 0 1 noreply\r\nv\r\n" % n for n in range(100)))
            cache.ask(b"get q0")
        self.assertTrue(20 < len(cache.get([b"q%d" % n for n in range(100)])) < 80)
        with drill.fault("frozen", server, clients=0.999):
            lister = Cache(self, proxy.address())
            lister.socket.sendall(b"lru_crawler metadump all\r\n")
            self.assertTrue(is_silent(lister))
        self.assertRegex(lister.line(), b"^(key=|END|BUSY)")
        with drill.fault("dead", server):
            self.assertTrue(cache.ask(b"get k")[0].startswith(b"SERVER_ERROR"))
        wait_until(lambda: cache.set(b"k", b"v") == [b"STORED"], "the server to be used again")


class SomeClients(Alone):
    def test_the_same_quarter_of_the_clients_notices_each_kind_and_nothing_is_ejected(self):
        self.start(eject_after=2, busy_timeout="60s")
        clients = [self.client() for _ in range(40)]
        for client in clients:
            self.wait_for_service(client)
        failing = lambda: [one for one in clients if isinstance(one.ask("GET", self.key), Error)]
        with self.drill.fault("dead", self.hit, clients=0.25):
            chosen = failing()
            self.assertAlmostEqual(len(chosen), 10, delta=2)
            self.assertEqual(failing(), chosen)
            self.assertIsNone(chosen[0].ask("GET", self.other_key))
        with self.drill.fault("flaky", self.hit, failing=1, clients=0.25):
            self.assertEqual(failing(), chosen)

        with self.drill.fault("frozen", self.hit, clients=0.25):
            for client in clients:
                client.send("INCR", self.key)
            for client in clients:
                self.assertTrue(is_silent(client, 0.02) if client in chosen else client.read())
            self.assertEqual(int(ask(self.hit, "GET", self.key)), 40 - len(chosen))
        self.assertEqual(max(client.read() for client in chosen), 40)

        with self.drill.fault("slow", self.hit, delay_ms=200, clients=0.25):
            began = time.monotonic()
            # One delay for each command would take 100 s.
            self.assertEqual(chosen[0].ask_all([("INCR", self.key)] * 500), list(range(41, 541)))
            self.assertTrue(0.13 < time.monotonic() - began < 50)

        with self.drill.fault("dead", self.hit, clients=0.25):
            self.assertRaises(EOFError, chosen[0].ask, "BLPOP", self.key, 0)
        self.assertEqual(self.proxy.events("backend ejected"), [])

    def test_a_command_for_a_frozen_server_fails_at_the_timeout_and_is_not_executed(self):
        client = self.start(request_timeout="200ms")
        with self.drill.fault("frozen", self.hit, clients=0.999):
            self.assert_unavailable(client.ask("SET", self.key, "x" * 200_000))
        self.assertIsNone(ask(self.hit, "GET", self.key))


class Proxy(Alone):
    def test_a_dead_proxy_resets_its_clients_leaves_its_servers_and_ejects_none(self):
        client = self.start(eject_after=2, **QUICK_PROBES)
        self.wait_for_service(client)
        with self.drill.fault("dead", proxies=["-"]):
            self.assertTrue(client.at_end())
            with self.assertRaises((EOFError, ConnectionError)):
                self.client().ask("PING")
            self.assertEqual([self.proxy.get(page)[0] for page in ("/readyz", "/livez")], [503, 200])
            wait_until(lambda: info(self.hit)["connected_clients"] == "1", "no proxy connection")
            time.sleep(0.5)  # several probes fail meanwhile
        self.assertIsNone(self.client().ask("GET", self.key))
        self.proxy.wait_until_ready()
        self.assertEqual(self.proxy.events("backend ejected"), [])

    def test_a_frozen_proxy_answers_old_and_new_clients_at_the_thaw(self):
        old = self.start(busy_timeout="60s")
        with self.drill.fault("frozen", proxies=["-"]):
            new = self.client()
            for client in (old, new):
                client.send("INCR", self.key)
                self.assertTrue(is_silent(client))
            self.assertEqual(self.proxy.get("/readyz")[0], 503)
            self.assertIsNone(ask(self.hit, "GET", self.key))
        self.assertEqual({old.read(), new.read()}, {1, 2})

    def test_a_proxy_ends_on_sigterm_in_the_middle_of_a_fault(self):
        client = self.start()
        self.drill.begin("frozen", proxies=["-"])
        client.send("PING")
        self.assertEqual(self.proxy.end(), 0)


class ManyFaults(Alone):
    def push(self, name, is_over):
        """Returns {number: reply} for pipelined pushes, some of them large. None is no reply."""
        replies, numbers = {}, itertools.count()
        while not is_over.is_set():
            try:
                with Resp(self.proxy.address()) as client:
                    while not is_over.wait(0.005):
                        batch = list(itertools.islice(numbers, 20))
                        replies.update(dict.fromkeys(batch))
                        for number in batch:
                            padding = 200_000 if number % 199 == 0 else 0
                            client.send("RPUSH", name, str(number) + " " * padding)
                        for number in batch:
                            replies[number] = client.read()
            except (OSError, EOFError):
                is_over.wait(0.02)
        return replies

    @slow
    def test_each_reply_is_true_and_the_order_is_kept_while_faults_come_and_go(self):
        server = self.redis()
        self.proxy = self.quorate({"p": {"backends": [server.address], "eject_after": 0}})
        drill, is_over = FaultInjection(self, self.proxy).drill, threading.Event()
        here = {"backends": [server.address]}
        kinds = [
            ("frozen", here),
            ("slow", {**here, "delay_ms": 30}),
            ("frozen", {"proxies": ["-"]}),
            ("flaky", {**here, "failing": 0.3}),
            ("dead", here),
            ("dead", {"proxies": ["-"]}),
        ]
        with ThreadPoolExecutor(3) as threads:
            pushers = {name: threads.submit(self.push, name, is_over) for name in "xyz"}
            try:
                for clients, (kind, target) in itertools.product((1, 0.5, 1), kinds):
                    drill.fault(kind, 0.15, clients=clients, **target)
                    wait_until(lambda: not faults(self.proxy), "the fault's end")
                    pushed = ask(server, "LLEN", "x")
                    wait_until(lambda: ask(server, "LLEN", "x") > pushed, "a push")
            finally:
                is_over.set()
        for name, pusher in pushers.items():
            stored = [int(one) for one in ask(server, "LRANGE", name, 0, -1)]
            places = {number: place for place, number in enumerate(stored, 1)}
            self.assertEqual(len(places), len(stored))
            replies = pusher.result()
            acknowledged = {number: one for number, one in replies.items() if isinstance(one, int)}
            self.assertEqual(acknowledged, {number: places.get(number) for number in acknowledged})
            self.assertEqual(list(acknowledged.values()), sorted(acknowledged.values()))
            refused = {
                number
                for number, one in replies.items()
                if isinstance(one, Error) and not one.startswith(b"INDETERMINATE")
            }
            self.assertTrue(acknowledged and refused)
            self.assertEqual(refused & set(places), set())


class Discovery(RedisNodes):
    @slow
    def test_a_dead_node_of_a_redis_cluster_fails_only_its_slots_and_returns(self):
        self.cluster()
        proxy, client = self.proxied()
        self.assertEqual(client.ask("MSET", "b", 0, "c", 1, "a", 2), b"OK")  # one for each node
        with FaultInjection(self, proxy).fault("dead", self.nodes[1]):
            self.assertIsInstance(client.ask("GET", "c"), Error)
            self.assertEqual(client.ask("MGET", "b", "a"), [b"0", b"2"])
            wait_until(
                lambda: not any(
                    b"cmd=cluster|nodes" in line for line in self.clients[1].ask("CLIENT", "LIST").splitlines()
                ),
                "discovery to leave its seed",
            )
        wait_until(lambda: client.ask("GET", "c") == b"1", "the node to be used again")

    def test_a_sentinel_does_not_see_the_fault_so_its_primary_stays(self):
        primary, address = self.redis(), f"{HOST}:{free_port()}"
        config = self.write(
            "sentinel.conf",
            f"port {address.rsplit(':', 1)[1]}\nbind {HOST}\nsentinel monitor main {HOST} {primary.port} 1\n",
        )
        harness.Server(self, ["redis-server", config, "--sentinel"], address).start()
        proxy = self.quorate(
            {"p": {"discovery": "sentinel", "sentinel_name": "main", "backends": [address], "busy_timeout": "1s"}}
        )
        drill = FaultInjection(self, proxy)
        with Resp(proxy.address()) as client:
            wait_until(lambda: client.ask("SET", "k", 1) == b"OK", "a write")
            with drill.fault("dead", primary):
                self.assertIsInstance(client.ask("GET", "k"), Error)
            wait_until(lambda: client.ask("GET", "k") == b"1", "the primary to be used again")


if __name__ == "__main__":
    harness.main()
