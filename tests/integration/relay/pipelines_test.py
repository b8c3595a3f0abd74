"""Some clients write a whole pipeline before they read, as redis-py, redis-rb, phpredis and Jedis
do. Such clients get every reply, and the proxy buffers little data. Clients that never read do not
keep the side connections.
"""

import socket

import harness
from harness import MiB, SANITIZED, effort, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import Error, Resp, encode
from relay.protocols import MB, OK, Binary, Meta, Redis, Text, bulk

SMALL = b"v" * 100
LONG_TIMEOUTS = {"request_timeout": "60s", "busy_timeout": "60s", "eject_after": 0}


def of_keys(make, value, count=10):
    """Returns a step for each of `count` keys, each with a different value."""
    return [make(b"k%d" % i, value + b"%d" % i) for i in range(count)]


def joined(steps):
    """Returns the steps merged into one step, which is faster to write and to compare."""
    return [(b"".join(step[0] for step in steps), b"".join(step[1] for step in steps))]


class Pipelines(ClusterTest):
    def pool(self, protocol=Redis, backends=1, unix=True, **settings):
        """Returns a proxy. A unix socket is the harder case, as its kernel buffers are small."""
        settings = {**LONG_TIMEOUTS, **settings}
        if unix:
            settings["listen"] = "unix:" + self.path(f"proxy-{len(self.proxies)}")
        if protocol is Redis:
            return self.redis_pool(backends, 1, **settings)[0]
        return self.memcached_pool(backends, 1, ("-C", "-m", "256"), **settings)[0]

    def client(self, proxy):
        client = Resp(proxy.address(), 60)
        self.addCleanup(client.close)
        return client

    @staticmethod
    def write_all(client, steps):
        for request, _ in steps:
            client.send_raw(request)

    def read_all(self, client, steps):
        for number, (_, expected) in enumerate(steps):
            reply = client.file.read(len(expected))
            self.assertTrue(reply == expected, f"step {number}: {reply[:100]!r}")

    def play(self, proxy, steps):
        client = self.client(proxy)
        self.write_all(client, steps)
        self.read_all(client, steps)
        return client

    def assert_memory(self, proxy, before, most):
        print(f"      memory grew by {(proxy.peak() - before) >> 20} MiB")
        if not SANITIZED:  # a sanitizer keeps freed memory
            self.assertLess(proxy.peak() - before, most)

    def assert_reported(self, proxy, limit):
        self.assertGreater(proxy.metric("quorate_client_limits_reached_total", limit=limit), 0)
        wait_until(lambda: f"limit={limit}" in "".join(proxy.events("client reached a limit")), "the log line")

    @slow
    def test_a_million_sets(self):
        for protocol, backends, unix in ((Redis, 1, False), (Redis, 3, True), (Text, 1, True), (Text, 3, False)):
            with self.subTest(protocol=protocol.__name__, backends=backends, unix=unix):
                proxy = self.pool(protocol, backends, unix)
                before = proxy.peak()
                self.play(proxy, joined(of_keys(protocol.set, SMALL, 1000)) * effort(1000))
                self.assert_memory(proxy, before, 24 * MiB)  # the commands are over 100 MB

    @slow
    def test_small_and_large_gets_and_sets_in_every_protocol(self):
        for protocol in (Redis, Text, Meta, Binary):
            for backends, unix in ((1, False), (3, True)):
                with self.subTest(protocol=protocol.__name__, backends=backends):
                    self.play_mixes(self.pool(protocol, backends, unix), protocol)

    def play_mixes(self, proxy, protocol):
        sets, gets = of_keys(protocol.set, MB, 8), of_keys(protocol.get, MB, 8)
        self.play(proxy, sets)
        self.play(proxy, gets + sets * 2)
        self.play(proxy, [step for pair in zip(gets, sets) for step in pair])
        self.play(proxy, of_keys(protocol.set, SMALL) + joined(of_keys(protocol.get, SMALL) * 1000))

    @slow
    def test_a_quorum_pool(self):
        pool = {
            "backends": [self.redis().address for _ in range(3)],
            "consistency": "quorum",
            "listen": "unix:" + self.path("proxy"),
            "request_timeout": "60s",
            "busy_timeout": "60s",
        }
        proxy = self.found("a", pool)[0].proxy
        client = self.client(proxy)
        wait_until(lambda: all(client.ask("SET", f"k{i}", 0) == b"OK" for i in range(10)), "slots")
        self.play_mixes(proxy, Redis)
        self.play(proxy, of_keys(Redis.set, MB))
        self.play(proxy, joined(of_keys(Redis.get, MB) * 10) + of_keys(Redis.set, MB, 2))

    @slow
    def test_ten_thousand_gets_of_a_megabyte_are_held_as_commands(self):
        for backends, value in ((1, MB), (3, MB), (3, MB * 2), (3, MB[:60_000])):
            with self.subTest(backends=backends, size=len(value)):
                proxy = self.pool(Redis, backends)
                self.play(proxy, of_keys(Redis.set, value))
                before = proxy.peak()
                client, gets = self.client(proxy), of_keys(Redis.get, value)
                client.send_raw(joined(gets)[0][0] * 1000)
                self.read_all(client, gets * 10)
                self.assert_memory(proxy, before, 40 * MiB)
                self.client(proxy).ask("CLIENT", "KILL", "TYPE", "normal")

    def test_large_replies_that_follow_many_small_ones(self):
        proxy = self.pool(Redis, 3, max_client_output="8MiB")
        value = MB[:200_000]
        self.play(proxy, of_keys(Redis.set, value))
        client = self.play(proxy, joined([Redis.set(b"small", b"1")] * 3000))
        gets = joined(of_keys(Redis.get, value) * 20)
        self.write_all(client, gets)
        wait_until(lambda: proxy.metric("quorate_backend_replies_total") >= 3210, "all replies")
        self.read_all(client, gets)

    def test_large_replies_arrive_in_the_middle_of_an_upload(self):
        proxy, servers = self.redis_pool(2, 1, max_client_output="16MiB", **LONG_TIMEOUTS)
        (absent,), (large,) = self.keys_by_owner(proxy, servers, 1)
        self.client(proxy).ask("SET", large, MB)
        client, upload = self.client(proxy), encode("SISMEMBER", absent, bytes(140_000))
        client.ask_all([["GET", absent]] * 2000)
        requests = proxy.metric("quorate_backend_requests_total")
        for server in servers:
            server.freeze()
        # The first upload holds the side connection, so the second one begins at once.
        client.send_raw(upload + encode("GET", large) * 12 + upload[:-100])
        wait_until(
            lambda: proxy.metric("quorate_backend_requests_total") >= requests + 14, "the second upload to begin"
        )
        for server in servers:
            server.thaw()
        wait_until(lambda: proxy.metric("quorate_backend_reply_bytes_total") > 12 * len(MB), "the large replies")
        client.send_raw(upload[-100:])
        self.assertTrue([client.read() for _ in range(14)] == [0] + [MB] * 12 + [0])

    def test_the_first_split_commands_of_a_connection_have_large_replies(self):
        proxy = self.pool(Redis, 3, max_client_output="8MiB")
        value = MB[:100_000]
        self.play(proxy, of_keys(Redis.set, value))
        mget = (encode("MGET", *[f"k{i}" for i in range(10)]), b"*10\r\n" + joined(of_keys(Redis.get, value))[0][1])
        self.play(proxy, joined([mget] * 20) + [Redis.set(b"last", MB)])

    def test_little_is_held_for_a_client_without_the_password(self):
        client = self.client(self.pool(password="secret"))
        with self.assertRaises(ConnectionError):
            client.send_raw(encode("GET", "k") * 100_000)

    @slow
    def test_transactions_split_commands_blocking_commands_and_subscribers(self):
        proxy = self.pool(Redis, 3)
        keys = [b"k%d" % i for i in range(10)]
        value = MB[:50_000]
        queued = b"+QUEUED\r\n"
        mset = (encode("MSET", *[word for key in keys for word in (key, value)]), OK)
        mget = (encode("MGET", *keys), b"*10\r\n" + bulk(value) * 10)
        transaction = [
            (encode("MULTI"), OK),
            (encode("SET", "t", MB), queued),
            (encode("GET", "t"), queued),
            (encode("EXEC"), b"*2\r\n" + OK + bulk(MB)),
        ]
        pop = [(encode("RPUSH", "l", MB), b":1\r\n"), (encode("BLPOP", "l", 0), b"*2\r\n" + bulk(b"l") + bulk(MB))]
        cases = {
            "split": [mset, mget] * 10 + joined([mget] * 150),
            "transactions": transaction * 5,
            "one long transaction": joined(
                [
                    (encode("MULTI"), OK),
                    *[(encode("SET", "t", SMALL), queued)] * 70_000,
                    (encode("EXEC"), b"*70000\r\n" + OK * 70_000),
                ]
            ),
            "watch": [(encode("WATCH", "t"), OK)] + [Redis.set(b"t", MB), Redis.get(b"t", MB)] * 5,
            "blocking": pop * 5,
            "subscriber": [(encode("SUBSCRIBE", "c"), b"*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")]
            + [(encode("PING", value), b"*2\r\n$4\r\npong\r\n" + bulk(value))] * 100,
            "behind QUIT": [(encode("ECHO", MB), bulk(MB)), (encode("QUIT"), OK), (MB * 3, b"")],
        }
        for name, steps in cases.items():
            with self.subTest(name):
                self.play(proxy, steps)

    def test_held_commands_are_executed_after_the_client_has_ended_its_input(self):
        client = self.client(self.pool())
        steps = of_keys(Redis.set, MB) + of_keys(Redis.get, MB) + of_keys(Redis.set, MB, 3)
        self.write_all(client, steps)
        client.socket.shutdown(socket.SHUT_WR)
        self.read_all(client, steps)
        self.assertTrue(client.at_end())

    def test_beyond_max_client_output_the_client_is_closed(self):
        proxy = self.pool(max_client_output="2MiB")
        self.play(proxy, of_keys(Redis.set, SMALL))
        with self.assertRaises(ConnectionError):
            self.write_all(self.client(proxy), joined(of_keys(Redis.get, SMALL) * 100) * 1000)
        self.assert_reported(proxy, "max_client_output")

    @slow
    def test_side_connections_are_taken_from_clients_that_do_not_move(self):
        proxy = self.pool(side_connections=1, max_client_output="8MiB")
        self.play(proxy, [Redis.set(b"fits", MB * 3), Redis.set(b"huge", MB * 10)])
        for key, value in ((b"fits", MB * 3), (b"huge", MB * 10)):
            holder = self.client(proxy)
            holder.send("GET", key)
            self.assertEqual(holder.file.readline(), b"$%d\r\n" % len(value))
            self.play(proxy, [Redis.set(b"other", MB * 2)])
            self.assertEqual(holder.file.read(len(value)) == value, key == b"fits")
        self.assert_reported(proxy, "side_connections")
        holder, upload = self.client(proxy), encode("SET", "stalled", MB * 3)
        holder.send_raw(upload[:-10])
        self.play(proxy, [Redis.set(b"other", MB * 2)])
        holder.send_raw(upload[-10:])
        self.assertIsInstance(holder.read(), Error)
        self.assertIsNone(holder.ask("GET", "stalled"))


if __name__ == "__main__":
    harness.main()
