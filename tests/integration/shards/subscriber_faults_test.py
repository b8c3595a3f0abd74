"""Subscribers of `all` and `quorum` pools while servers are killed, frozen and cut off, and what
messages and MONITOR show of the proxies. QUORATE_ROUNDS repeats the faults."""

import os
import socket

import harness
from harness import slow, wait_until
from harness.links import Links
from harness.resp import Error, Resp, encode
from harness.shard_faults import FaultsTest, ask
from harness.shard_network import Fronted, NetworkTest
from harness.threads import Background

ROUNDS = int(os.environ.get("QUORATE_ROUNDS", "1"))
CHANNELS = [b"c%d{%d}" % (i, i * 7919) for i in range(8)]
EVENTS = ["--notify-keyspace-events", "KEAm"]


class Publisher(Background):
    """Publishes rising numbers on all channels and shard channels, in pipelines."""

    def __init__(self, address):
        super().__init__()
        self.address = address
        self.number, self.acknowledged, self.failures = 0, [], []
        self.start()

    def loop(self):
        while not self.stopping.is_set():
            try:
                with Resp(self.address) as client:
                    while not self.stopping.wait(0.005):
                        self.publish(client)
            except (OSError, EOFError) as error:
                self.failures.append(error)

    def publish(self, client):
        self.number += 1
        commands = [(verb, channel, self.number) for verb in ("PUBLISH", "SPUBLISH") for channel in CHANNELS]
        client.send_raw(b"".join(encode(*words) for words in commands))
        for words in commands:
            reply = client.read()
            if isinstance(reply, Error):
                self.failures.append(reply)
            else:
                self.acknowledged.append(words)


class Subscriber(Background):
    """Keeps the numbers that arrive, for each topic and channel."""

    def __init__(self, client, command, topics, publisher):
        super().__init__()
        self.client, self.topics, self.numbers = client, topics, {}
        self.verb = "SPUBLISH" if command == "SSUBSCRIBE" else "PUBLISH"
        self.has_patterns = command == "PSUBSCRIBE"
        client.send(command, *topics)
        for _ in topics:
            assert (reply := client.read())[0] == command.lower().encode(), reply
        self.after = publisher.number
        self.start()

    def loop(self):
        try:
            while True:
                message = self.client.read()
                if not message[-2].startswith(b"__key"):
                    self.numbers.setdefault((message[1], message[-2]), []).append(int(message[-1]))
        except (OSError, EOFError):
            pass

    def lacks(self, acknowledged):
        heard = {key: set(numbers) for key, numbers in list(self.numbers.items())}
        return [
            (topic, channel, number)
            for verb, channel, number in acknowledged
            for topic in (self.topics if self.has_patterns else [channel])
            if verb == self.verb and number > self.after and number not in heard.get((topic, channel), ())
        ]


class Case(NetworkTest, FaultsTest):
    reads_failures = False

    def client(self, member):
        client = Resp(member.proxy.address())
        self.addCleanup(client.close)
        return client

    def start_clients(self):
        self.publisher = Publisher(self.members[0].proxy.address())
        self.addCleanup(self.publisher.stopping.set)
        self.subscribers = []
        for protocol, member in ((2, self.members[0]), (3, self.members[-1])):
            self.subscribe(member, protocol, "SUBSCRIBE", CHANNELS)
            self.subscribe(member, protocol, "SSUBSCRIBE", CHANNELS)
            self.subscribe(member, protocol, "PSUBSCRIBE", [b"c*", b"*", b"?*}"])

    def subscribe(self, member, protocol, command, topics):
        client = self.client(member)
        if protocol == 3:
            client.ask("HELLO", 3)
        self.addCleanup(client.socket.shutdown, socket.SHUT_RDWR)
        self.subscribers.append(Subscriber(client, command, topics, self.publisher))

    def assert_each_message_arrives_once(self):
        goal = len(self.publisher.acknowledged) + 100
        wait_until(lambda: len(self.publisher.acknowledged) > goal, "the publisher to go on")
        acknowledged = list(self.publisher.acknowledged)
        for one in self.subscribers:
            wait_until(lambda: not one.is_alive() or not one.lacks(acknowledged[-32:]), "the last messages")
            self.assertTrue(one.is_alive(), "a subscriber was closed")
            self.assertEqual(one.lacks(acknowledged)[:10], [])
            for numbers in [list(numbers) for numbers in list(one.numbers.values())]:
                self.assertTrue(numbers == sorted(set(numbers)), "a message came twice, or out of order")

    def fail_server(self, server, fault):
        """Returns the function that ends the fault."""
        begin, end = {
            "kill": (server.kill, lambda: self.restart_empty(server)),
            "freeze": (server.freeze, server.thaw),
            "cut": (lambda: self.cut_off(server), self.links.heal),
        }[fault]
        begin()
        return end


class All(Case):
    def lose_servers(self, faults):
        self.start_clients()
        member = self.members[0]
        for number, (role, fault) in enumerate(faults * ROUNDS):
            self.wait_until_healthy()
            self.assert_each_message_arrives_once()
            group = self.groups[number // 2 % len(self.groups)]
            primary = self.primary_of(member, group)
            server = next(one for one in group if (one is primary) == (role == "primary"))
            end = self.fail_server(server, fault)
            self.subscribe(member, 2, "PSUBSCRIBE", [b"[c%d]*" % number])
            wait_until(lambda: server.address not in self.counting(member), "the server to be dropped")
            self.assert_each_message_arrives_once()
            end()

    @slow
    def test_subscribers_outlive_a_server_that_is_killed_frozen_or_cut_off(self):
        self.found_behind_links(2, consistency="all", busy_timeout="1s")
        self.lose_servers([("primary", "kill"), ("replica", "freeze"), ("replica", "kill"), ("primary", "cut")])

    @slow
    def test_subscribers_outlive_failovers_and_a_switchover_with_two_replicas(self):
        self.found_behind_links(1, 3, EVENTS, consistency="all")
        self.lose_servers([("primary", "kill")])
        self.wait_until_healthy()
        former = self.primary_of(self.members[0], self.servers)
        self.ok(self.members[0].cli("backend", "drain", former.address, "--yes"))
        wait_until(lambda: self.primary_of(self.members[0], self.servers) is not former, "the switchover")
        self.assert_each_message_arrives_once()

    def test_a_failover_gives_pushes_of_the_new_primary_and_no_error(self):
        primary, replica = self.shard_servers(options=EVENTS)[0]
        member, links = self.found_with_links([primary, replica])
        listener, events, cache, broadcasts, client = (self.client(member) for _ in range(5))
        listener.ask("SUBSCRIBE", "news")
        events.ask("SUBSCRIBE", "__keyevent@0__:set")
        cache.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["GET", "after"]])
        broadcasts.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "after"]])
        client.ask("SET", "before", 1)
        with Resp(primary.address) as direct:
            links.cut_both("", primary.address)
            self.assertEqual(direct.ask("PUBLISH", "news", "only the old primary has this"), 1)
            primary.kill()
        self.assertEqual(listener.ask("PING"), [b"pong", b""])
        self.assertEqual([cache.read(), broadcasts.read()], [[b"invalidate", None]] * 2)
        cache.send("GET", "after")
        while (reply := cache.read()) is not None:
            self.assertEqual(reply, [b"invalidate", None])
        self.assertEqual(client.ask_all([["PUBLISH", "news", "again"], ["SET", "after", 1]]), [1, b"OK"])
        self.assertEqual(listener.read(), [b"message", b"news", b"again"])
        self.assertEqual([events.read()[2], events.read()[2]], [b"before", b"after"])
        self.assertEqual(cache.read(), [b"invalidate", [b"after"]])

    def test_a_subscription_at_a_server_ends_before_that_server_is_resynced(self):
        servers = self.shard_servers()
        with Resp(servers[0][1].address) as direct:
            direct.ask("SUBSCRIBE", "news")
            self.found_with_shards(servers)
            self.assertTrue(direct.at_end())

    def test_monitor_and_patterns_show_nothing_of_the_proxy(self):
        for consistency in ("async", "all"):
            servers = self.shard_servers(options=EVENTS)
            (member,) = self.found_with_shards(
                servers, consistency, consistency[1], users="user default on nopass ~* &* +@all"
            )
            monitor, listener, client = (self.client(member) for _ in range(3))
            monitor.ask("MONITOR")
            listener.ask("PSUBSCRIBE", "*")
            self.assertEqual(client.ask_all([["SET", "k", 1], ["PUBSUB", "CHANNELS"]]), [b"OK", []])
            with Resp(servers[0][0].address) as direct:
                direct.ask("MONITOR")
                for _ in range(3):  # rounds of polls
                    wait_until(lambda: b"commandstats" in direct.read(), "a poll")
            listener.send("PUNSUBSCRIBE")
            self.assertEqual([listener.read()[-1] for _ in range(3)], [b"set", b"k", 0])
            if consistency == "all":  # these commands wait in the proxy
                self.assertEqual([client.ask(pop, "empty", 0.01) for pop in ("BLPOP", "BZPOPMIN")], [None, None])
            client.ask("GET", "k")
            self.assertEqual(
                [monitor.read().split(b'"')[1] for _ in range(4)], [b"PSUBSCRIBE", b"SET", b"PUNSUBSCRIBE", b"GET"]
            )


class Quorum(Case):
    def pool(self, names, options=()):
        self.links, self.members, self.servers = Links(), [], []
        self.addCleanup(self.links.close)
        self.servers = [Fronted(self.shard_server(*options), self.links, self.name_of_dialer) for _ in range(3)]
        self.members = self.found(names, {"consistency": "quorum", "backends": [one.address for one in self.servers]})
        self.through(self.members[0], "SET", "k", 0)

    def wait_until_all_servers_serve(self, feeds):
        for server in self.servers:
            wait_until(lambda: self.readmit(self.members[0], [server]) or self.feeds_at(server) >= feeds, "the feeds")
            with Resp(server.direct) as direct:
                direct.ask("SUBSCRIBE", CHANNELS[0])
                number = self.publisher.number
                wait_until(lambda: int(direct.read()[2].split(b":")[-1]) > number, "a new message")

    @staticmethod
    def feeds_at(server):
        return ask(server.server, "CLIENT", "LIST", "TYPE", "pubsub").count(b"\n")

    @slow
    def test_no_client_notices_a_server_that_is_killed_frozen_or_cut_off(self):
        self.pool("ab")
        self.start_clients()
        for number, fault in enumerate(["kill", "freeze", "cut", "one link"] * ROUNDS):
            server = self.servers[number % 3]
            feeds = min(map(self.feeds_at, self.servers))  # a server may still list closed ones
            if fault == "kill":  # the pool must keep its data
                wait_until(
                    lambda: all(self.members[0].state(one.address) == "up" for one in self.servers), "the resync", 120
                )
            if fault == "one link":
                self.links.cut_both(self.members[-1].name, server.name)
            end = self.links.heal if fault == "one link" else self.fail_server(server, fault)
            self.subscribe(self.members[-1], 2, "PSUBSCRIBE", [b"[c%d]*" % number])
            self.assert_each_message_arrives_once()
            end()
            self.wait_until_all_servers_serve(feeds)
            self.assert_each_message_arrives_once()
        self.assertEqual(self.publisher.failures, [])

    def test_there_are_no_keyspace_events(self):
        self.pool("a", EVENTS)
        listener, client = self.client(self.members[0]), self.client(self.members[0])
        self.assertEqual(listener.ask("PSUBSCRIBE", "__key*__:*"), b"ERR a quorum pool has no keyspace events")
        listener.ask("PSUBSCRIBE", "*")
        client.ask("EVAL", "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', 'news', '')", 1, "k")
        self.assertEqual(listener.read(), [b"pmessage", b"*", b"news", b""])
        large = b"~q:m:1:1:" * 200_000
        self.assertEqual(client.ask("PUBLISH", "news", large), 1)
        self.assertTrue(listener.read() == [b"pmessage", b"*", b"news", large])
        self.assertEqual(listener.ask("PUNSUBSCRIBE"), [b"punsubscribe", b"*", 0])


if __name__ == "__main__":
    harness.main()
