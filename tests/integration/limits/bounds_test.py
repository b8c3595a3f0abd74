"""Memory stays bounded and other clients are not delayed when clients read large replies slowly or
never, or when many clients only wait. See pubsub_test.py for 10,000 subscribers, and
streaming_test.py for values of 512 MiB.
"""

import resource

import harness
from harness import MiB, SANITIZED, connect, effort, slow, wait_until
from harness.resp import Resp, encode
from limits.hoarders import PIECE

HUNDRED = 100 * MiB if not SANITIZED else 16 * MiB


def upload(client, key, size):
    client.send_raw(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n" % (len(key), key.encode(), size))
    for _ in range(size // MiB):
        client.send_raw(PIECE)
    client.send_raw(b"\r\n")
    return client.read()


class Bounds(harness.Test):
    def setUp(self):
        super().setUp()
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))

    def client(self, proxy, timeout=60):
        client = Resp(proxy.address(), timeout)
        self.addCleanup(client.close)
        return client

    def say(self, what, before, proxy):
        print(f"      {what}: {before >> 20} MiB before, {proxy.peak() >> 20} at most")

    @slow
    def test_a_thousand_clients_blocked_over_keys_of_three_backends(self):
        proxy, servers = self.redis_pool(3, workers=2)
        queues = [keys[0] for keys in self.keys_by_owner(proxy, servers, 1)]
        before = proxy.peak()
        count = effort(1000)
        clients = [self.client(proxy) for _ in range(count)]
        for n, client in enumerate(clients):
            client.send("BLPOP", *queues[n % 3 :], *queues[: n % 3], "0")
        wait_until(lambda: proxy.metric("quorate_blocked_clients") == count, "all to be blocked", 60)
        self.say(f"{count} clients blocked on three backends", before, proxy)
        other = self.client(proxy)
        for n in range(200):
            self.assertEqual(other.ask("SET", f"other:{n}", n), b"OK")
        other.ask_all([["RPUSH", queues[n % 3], n] for n in range(count)])
        popped = sorted(int(client.read()[1]) for client in clients)
        self.assertEqual(popped, list(range(count)))
        self.assertEqual([other.ask("LLEN", queue) for queue in queues], [0, 0, 0])
        self.assertLess(proxy.peak() - before, 64 * MiB)

    def test_a_slow_reader_of_a_reply_of_a_hundred_megabytes(self):
        proxy, _ = self.redis_pool(1, workers=1, request_timeout="60s")
        slow, fast = self.client(proxy), self.client(proxy)
        self.assertEqual(upload(fast, "big", HUNDRED), b"OK")
        before = proxy.peak()
        slow.send("GET", "big")
        self.assertEqual(slow.file.readline(), b"$%d\r\n" % HUNDRED)
        for n in range(HUNDRED // MiB):  # other requests run between any two pieces
            self.assertEqual(fast.ask_all([("SET", "k", n), ("GET", "k")]), [b"OK", b"%d" % n])
            self.assertEqual(slow.file.read(MiB), PIECE)
        self.assertEqual(slow.file.read(2), b"\r\n")
        self.say("a slow reader of 100 MiB", before, proxy)
        self.assertLess(proxy.peak() - before, 24 * MiB)

    @slow
    def test_a_slow_reader_of_a_list_of_a_hundred_megabytes(self):
        proxy, _ = self.redis_pool(1, workers=1, request_timeout="60s")
        slow, fast = self.client(proxy), self.client(proxy)
        element = "x" * 10_000
        count = HUNDRED // 10_000
        for _ in range(0, count, 100):
            fast.ask("RPUSH", "list", *[element] * 100)
        count = fast.ask("LLEN", "list")
        before = proxy.peak()
        slow.send("LRANGE", "list", "0", "-1")
        self.assertEqual(slow.file.readline(), b"*%d\r\n" % count)
        for n in range(count):
            if n % 100 == 0:
                self.assertEqual(fast.ask_all([("SET", "k", n), ("GET", "k")]), [b"OK", b"%d" % n])
            self.assertEqual(slow.read(), element.encode())
        self.say("a slow reader of a list of 100 MB", before, proxy)
        self.assertLess(proxy.peak() - before, 24 * MiB)

    @slow
    def test_many_that_ask_for_a_hundred_megabytes_and_never_read(self):
        proxy, _ = self.redis_pool(1, workers=1, request_timeout="1h")
        fast = self.client(proxy)
        self.assertEqual(upload(fast, "big", HUNDRED), b"OK")
        before = proxy.peak()
        for _ in range(16):
            self.client(proxy).send("GET", "big")
        for n in range(200):
            self.assertEqual(fast.ask_all([("SET", "k", n), ("GET", "k")]), [b"OK", b"%d" % n])
        self.say("16 that never read 100 MiB", before, proxy)
        self.assertLess(proxy.peak() - before, 64 * MiB)

    @slow
    def test_a_multi_get_that_never_ends(self):
        proxy, _ = self.memcached_pool(3, workers=1, max_split="1MiB")
        before = proxy.peak()
        with connect(proxy.address()) as client:
            client.sendall(b"get")
            for _ in range(HUNDRED // MiB):
                client.sendall(b" k" * (MiB // 2))
            client.sendall(b"\r\nget a\r\n")
            answers = client.makefile("rb")
            self.assertEqual(
                [answers.readline(), answers.readline()],
                [b"SERVER_ERROR line is larger than max_split\r\n", b"END\r\n"],
            )
            answers.close()
        self.say("a line of 100 MiB", before, proxy)
        self.assertLess(proxy.peak() - before, 16 * MiB)

    @slow
    def test_one_that_asks_for_ever_and_never_reads(self):
        """The client is closed at max_client_output, whether the replies come from one backend,
        from the proxy itself or from several backends."""
        proxy, _ = self.redis_pool(3, workers=1)
        fast = self.client(proxy)
        for n in range(10):
            self.assertEqual(fast.ask("SET", f"k{n}", "v" * 20_000), b"OK")
        for name, words in (
            ("GET", ("GET", "k0")),
            ("ECHO", ("ECHO", "e" * 1000)),
            ("MGET", ("MGET", *[f"k{n}" for n in range(10)])),
        ):
            before = proxy.peak()
            slow = self.client(proxy)
            block = encode(*words) * 1000
            with self.assertRaises(ConnectionError, msg=name):
                for _ in range(200 * MiB // len(block)):
                    slow.socket.sendall(block)
            for n in range(100):
                self.assertEqual(fast.ask("SET", "a", n), b"OK")
            self.say(f"one that never reads {name}", before, proxy)
            self.assertLess(proxy.peak() - before, 160 * MiB, name)


if __name__ == "__main__":
    harness.main()
