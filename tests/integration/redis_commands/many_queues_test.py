"""Blocking pops on hundreds of keys: over three backends, a Redis Cluster and a quorum pool. The
tests count requests, because the delay of an element follows from the number of steps."""

import collections
import random
import selectors
import time

import harness
from discovery.redis_nodes import RedisNodes
from harness import effort, slow, wait_until
from harness.job_queues import calls
from harness.quorum import QuorumTest
from harness.resp import Resp

QUEUES = [b"queue:%d" % number for number in range(270)]


class ManyQueues:
    """The tests for every kind of pool. pool() returns the proxy for consumers, the proxy for
    producers, and the servers."""

    def connect(self, proxy):
        client = Resp(proxy.address())
        self.addCleanup(client.close)
        return client

    def block(self, proxy, count):
        """Returns `count` clients that wait for all queues."""
        clients = [self.connect(proxy) for _ in range(count)]
        for client in clients:
            client.send("BRPOP", *QUEUES, "0")
        wait_until(lambda: proxy.metric("quorate_blocked_clients") == count, "all to be blocked", 60)
        return clients

    @slow
    def test_the_earliest_key_wins(self):
        proxy, other, _ = self.pool()
        client, producer = self.connect(proxy), self.connect(other)
        filled = sorted(random.Random(1).sample(range(len(QUEUES) - 1), 8)) + [len(QUEUES) - 1]
        for push, pop, popped in (
            (["RPUSH", "x"], ["BLPOP", *QUEUES, "0"], [b"x"]),
            (["RPUSH", "x"], ["BLMPOP", "0", len(QUEUES), *QUEUES, "RIGHT"], [[b"x"]]),
            (["ZADD", "1", "x"], ["BZPOPMIN", *QUEUES, "0"], [b"x", b"1"]),
            (["ZADD", "1", "x"], ["BZMPOP", "0", len(QUEUES), *QUEUES, "MAX", "COUNT", "2"], [[[b"x", b"1"]]]),
        ):
            producer.ask_all([[push[0], QUEUES[number], *push[1:]] for number in reversed(filled)])
            for number in filled:
                self.assertEqual(client.ask(*pop), [QUEUES[number], *popped])
        self.assertIsNone(client.ask("BRPOP", *QUEUES, "0.01"))

    @slow
    def test_every_element_is_popped_once_and_none_for_a_client_that_has_left(self):
        proxy, other, _ = self.pool()
        clients, producer = self.block(proxy, 8), self.connect(other)
        count, rng = effort(100), random.Random(2)
        for number in range(count):
            producer.send("LPUSH", rng.choice(QUEUES[::30]), number)
        popped = collections.Counter()
        with selectors.DefaultSelector() as ready:
            for client in clients:
                ready.register(client.socket, selectors.EVENT_READ, client)

            def all_popped():
                for event, _ in ready.select(0.1):
                    popped[int(event.data.read()[1])] += 1
                    event.data.send("BRPOP", *QUEUES, "0")
                return sum(popped.values()) >= count

            wait_until(all_popped, "all elements", 60)
        self.assertEqual(popped, collections.Counter(range(count)))
        for client in clients:
            client.close()
        client = self.connect(proxy)
        wait_until(lambda: client.ask("CLIENT", "LIST").count(b"cmd=brpop") == 0, "them to be gone")
        client.ask("LPUSH", QUEUES[-1], "stays")
        self.assertIsNone(client.ask("BRPOP", *QUEUES[:-1], "0.15"))
        self.assertEqual(client.ask("LLEN", QUEUES[-1]), 1)

    @slow
    def test_waiting_clients_share_their_checks_and_one_element_wakes_one_client(self):
        proxy, other, servers = self.pool()
        clients, producer = self.block(proxy, 30), self.connect(other)
        began, before = time.monotonic(), calls(servers)
        producer.ask("LPUSH", QUEUES[-1], "x")
        with selectors.DefaultSelector() as ready:
            for client in clients:
                ready.register(client.socket, selectors.EVENT_READ, client)
            ((event, _),) = wait_until(lambda: ready.select(0.1), "the element")
        self.assertEqual(event.data.read(), [QUEUES[-1], b"x"])
        self.assertIsNone(producer.ask("BRPOP", "none", "0.3"))
        used = calls(servers) - before
        seconds = time.monotonic() - began
        self.assertLessEqual(used["brpop"] + used["rpop"], 12)
        # Each of two workers may wake a client, which then checks all keys itself.
        self.assertLess(used["exists"], 2 * (self.CHECKS_PER_SECOND * seconds + 6 * len(QUEUES)))


class ThreeBackends(ManyQueues, harness.Test):
    CHECKS_PER_SECOND = 1_500

    def pool(self):
        proxy, servers = self.redis_pool(3)
        return proxy, proxy, servers

    def test_servers_that_deny_exists_still_serve_every_key(self):
        proxy, _, servers = self.pool()
        for server in servers:
            with Resp(server.address) as direct:
                direct.ask("ACL", "SETUSER", "default", "-exists")
        (client,) = self.block(proxy, 1)
        self.connect(proxy).ask("LPUSH", QUEUES[-1], "x")
        self.assertEqual(client.read(), [QUEUES[-1], b"x"])

    def test_clients_of_two_databases_wait_for_their_own_keys(self):
        proxy, _, _ = self.pool()
        keys = QUEUES + [b"more:%d" % number for number in range(5000)]
        for waited in (QUEUES, keys):  # so many keys are not shared
            first, second, producer = (self.connect(proxy) for _ in range(3))
            second.ask("SELECT", "3")
            for client in (first, second):
                client.send("BLPOP", *waited, "0")
            wait_until(lambda: proxy.metric("quorate_blocked_clients") == 2, "both to be blocked")
            for database, client in ((3, second), (0, first)):
                producer.ask_all([["SELECT", database], ["LPUSH", waited[-1], database]])
                self.assertEqual(client.read(), [waited[-1], b"%d" % database])
            wait_until(lambda: proxy.metric("quorate_blocked_clients") == 0, "both to be served")


class RedisCluster(ManyQueues, RedisNodes):
    CHECKS_PER_SECOND = 20_000

    def pool(self):
        self.cluster()
        proxy, _ = self.proxied()
        return proxy, proxy, self.nodes


class QuorumPool(ManyQueues, QuorumTest):
    CHECKS_PER_SECOND = 15_000

    def pool(self):
        members, servers = self.quorum(proxies="ab")
        return members[0].proxy, members[1].proxy, servers


if __name__ == "__main__":
    harness.main()
