"""Tests max_memory and unfinished_timeout. A thousand clients attack at once: the kernel's own record
of the peak stays below the bound, a neighbour gets every reply, and the memory is given back."""

import re
import resource
import socket
import struct

import harness
from harness import MiB, Test, connect, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import Error, Resp, encode
from limits.hoarders import LONG_TIMEOUTS, Hoarder, Neighbour, attack, beginning, bulks

LIMIT = 128 * MiB
TOP = {"max_memory": f"{LIMIT // MiB}MiB"}
CROWD = 1000

resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)


class Attacks:
    """Mixed into a Test."""

    def works_with(self, client, value=b"x" * 100):
        def work(number):
            mine = b"%d %s" % (number, value)
            self.assertEqual(client.ask("SET", f"n{number % 7}", mine), b"OK")
            self.assertTrue(client.ask("MGET", f"n{number % 7}", "absent") == [mine, None])

        return work

    def withstands(self, proxy, make_hoarder, work=None, shed=CROWD // 4, is_over=None):
        """Attacks until `shed` clients have run into max_memory, or until is_over()."""
        before = proxy.resident()
        limited = lambda: proxy.metric("quorate_client_limits_reached_total", limit="max_memory")
        with Neighbour(work or self.works_with(Resp(proxy.address(), 60))) as neighbour:
            attack([make_hoarder(number) for number in range(CROWD)], is_over or (lambda: limited() >= shed))
        print(
            f"      peak {proxy.peak() / MiB:.0f} MiB, {limited():.0f} shed, "
            f"{neighbour.rounds} rounds of the neighbour, the slowest {neighbour.longest:.2f} s"
        )
        self.assertLess(proxy.peak(), LIMIT)
        return before

    def gives_back(self, proxy, before):
        wait_until(lambda: proxy.resident() < before + 32 * MiB, "the memory to be given back")
        wait_until(lambda: proxy.metric("quorate_memory_reserved_bytes") == 0, "no reservation")


class RedisAttacks(Attacks, Test):
    def setUp(self):
        super().setUp()
        servers = [self.redis("--client-output-buffer-limit", "pubsub 0 0 0") for _ in range(3)]
        self.proxy = self.quorate({"p": {"backends": [one.address for one in servers], **LONG_TIMEOUTS}}, top=TOP)
        self.client = Resp(self.proxy.address(), 60)

    def crowd(self, head, body=b"", reads=False):
        return lambda _: Hoarder(self.proxy.address(), head, body, reads)

    def test_transactions_that_never_end(self):
        crowd = self.crowd(encode("MULTI"), encode("PING", b"x" * 1000) * 16, reads=True)
        self.gives_back(self.proxy, self.withstands(self.proxy, crowd))

    def test_commands_that_never_end_beside_a_neighbour_with_larger_values(self):
        crowd = self.crowd(beginning(b"MSET", 2_000_000), bulks("k", b"x" * 1000) * 16)
        work = self.works_with(self.client, b"x" * 500_000)
        self.gives_back(self.proxy, self.withstands(self.proxy, crowd, work))

    @slow
    def test_clients_that_never_read(self):
        self.client.ask("MSET", "a", b"x" * 50_000, "b", b"x" * 50_000, "c", b"x" * 50_000)
        bodies = [
            encode("GET", "a") * 50,
            encode("MGET", "a", "b", "c", "d") * 20,
            encode("ECHO", b"x" * 30_000),
            encode("EVAL", "return redis.call('GET', KEYS[1])", 1, "a") * 20,
        ]
        self.withstands(self.proxy, lambda n: Hoarder(self.proxy.address(), b"", bodies[n % 4]))

    @slow
    def test_subscriptions_without_end(self):
        def hoarder(number):
            return Hoarder(
                self.proxy.address(),
                b"",
                reads=True,
                body=lambda count: encode(
                    "SUBSCRIBE", *(b"%d.%d.%d" % (number, count, i) + b"x" * 200 for i in range(20))
                ),
            )

        self.gives_back(self.proxy, self.withstands(self.proxy, hoarder))

    @slow
    def test_large_messages_for_subscribers_that_never_read(self):
        listener = Resp(self.proxy.address(), 60)
        listener.ask("SUBSCRIBE", "news")

        def work(number):
            message = b"%d" % number + b"x" * 200_000
            self.client.ask("PUBLISH", "news", message)
            self.assertTrue(listener.read() == [b"message", b"news", message])

        self.withstands(self.proxy, self.crowd(encode("SUBSCRIBE", "news")), work)

    @slow
    def test_blocked_clients_that_go_on_sending_and_clients_with_long_names(self):
        heads = [
            (encode("BLPOP", *range(3000), 0), encode("PING") * 2000),
            (encode("CLIENT", "SETNAME", b"x" * 512), encode("CLIENT", "LIST")),
        ]
        self.withstands(self.proxy, lambda n: Hoarder(self.proxy.address(), *heads[n % 2]))


@slow
class OtherPools(Attacks, ClusterTest):
    top = TOP
    workers = 2

    def test_memcached_lines_that_never_end_and_replies_that_are_never_read(self):
        servers = [self.memcached() for _ in range(3)]
        proxy = self.quorate(
            {"p": {"protocol": "memcached", **LONG_TIMEOUTS, "backends": [one.address for one in servers]}}, top=TOP
        )
        client = connect(proxy.address(), 60).makefile("rwb")

        def store(key, value):
            client.write(b"set %s 0 0 %d\r\n%s\r\n" % (key, len(value), value))
            client.flush()
            self.assertEqual(client.readline(), b"STORED\r\n")

        for key in b"a", b"b", b"c":
            store(key, b"x" * 50_000)
        heads = [(b"get", b" key" * 4000), (b"", b"get a b c\r\n" * 20)]
        before = self.withstands(proxy, lambda n: Hoarder(proxy.address(), *heads[n % 2]), lambda _: store(b"n", b"x"))
        self.gives_back(proxy, before)

    def test_large_writes_transactions_and_unread_values_in_a_quorum_pool(self):
        servers = [self.redis() for _ in range(3)]
        members = self.found(
            "abc", {"backends": [one.address for one in servers], "consistency": "quorum", **LONG_TIMEOUTS}
        )
        proxy = members[0].proxy
        client = Resp(proxy.address(), 60)
        wait_until(
            lambda: client.ask_all([("SET", i, b"x" * 50_000) for i in range(30)]) == [b"OK"] * 30,
            "the pool to serve",
            30,
        )

        def hoarder(number):
            return Hoarder(
                proxy.address(),
                *[
                    (b"", encode("SET", number % 50 + 100, b"x" * 300_000)),
                    (encode("MULTI"), encode("APPEND", "k", b"x" * 20_000)),
                    (b"", encode("GET", number % 30) * 50),
                ][number % 3],
            )

        self.withstands(proxy, hoarder, self.works_with(client))
        for member in members:
            self.assertLess(member.proxy.peak(), LIMIT)


class SlowBackends(Attacks, Test):
    """Shedding cannot free what is on its way to a backend, and the closed clients come back."""

    def frozen_attack(self, protocol, make_bytes):
        start = self.memcached if protocol == "memcached" else self.redis
        servers = [start() for _ in range(3)]
        proxy = self.quorate(
            {"p": {"protocol": protocol, **LONG_TIMEOUTS, "backends": [one.address for one in servers]}},
            workers=4,
            top={"max_memory": "64MiB"},
        )
        servers[0].freeze()
        try:
            for wave in range(4):
                hoarders = [
                    Hoarder(proxy.address(), make_bytes(wave * CROWD + number), reads=True)
                    for number in range(CROWD // 2)
                ]
                attack(hoarders, lambda: not any(one.unsent for one in hoarders))
        finally:
            servers[0].thaw()
        print(f"      peak {proxy.peak() / MiB:.0f} MiB")
        self.assertLess(proxy.peak(), 64 * MiB)

    @slow
    def test_subscriptions_that_a_frozen_backend_never_confirms(self):
        self.frozen_attack("redis", lambda n: encode("SUBSCRIBE", b"%d" % n + b"x" * 60_000))

    @slow
    def test_memcached_keys_that_wait_for_one_frozen_backend(self):
        line = b"get" + (b" " + b"k" * 250) * 200 + b"".join(b" %d" % key for key in range(20))
        self.frozen_attack("memcached", lambda _: line + b"\r\n")

    @slow
    def test_split_commands_that_wait_do_not_keep_the_buffers_of_earlier_replies(self):
        servers = [self.redis() for _ in range(3)]
        proxy = self.quorate(
            {"p": {"backends": [one.address for one in servers], **LONG_TIMEOUTS}},
            workers=1,
            top={"max_memory": "64MiB"},
        )
        (silent, _), (one, absent), (two, _) = self.keys_by_owner(proxy, servers, 2)
        client = Resp(proxy.address())
        client.ask("MSET", one, b"x" * 50_000, two, b"x" * 50_000)
        servers[0].freeze()
        self.addCleanup(servers[0].thaw)
        waiting = [Resp(proxy.address()) for _ in range(CROWD)]
        for other in waiting:
            self.assertEqual(len(client.ask("MGET", one, two)), 2)
            other.send("MGET", silent, absent)
        self.assertLess(proxy.peak(), 64 * MiB)

    @slow
    def test_the_end_of_thousands_of_clients_with_half_answered_commands_takes_little_work(self):
        proxy, servers = self.redis_pool(2, 1, **LONG_TIMEOUTS)
        (silent,), (answered,) = self.keys_by_owner(proxy, servers, 1)
        work = lambda: sum(map(int, proxy.stat()[11:13]))
        open_clients = lambda: proxy.metric("quorate_clients")
        servers[0].freeze()
        self.addCleanup(servers[0].thaw)
        before = work()
        clients = [harness.connect(proxy.address()) for _ in range(8000)]
        for client in clients:
            client.sendall(encode("GET", answered) + encode("MGET", silent, answered) * 4)  # the GET opens the window
        wait_until(lambda: proxy.metric("quorate_backend_requests_total") >= 9 * len(clients), "the reads")
        to_begin = work() - before
        for client in clients:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            client.close()
        wait_until(lambda: open_clients() == 0, "the end of the clients")
        # A search of all commands for each client took 3.5 times the work of the beginning.
        self.assertLess(work() - before - to_begin, 2 * to_begin)

    def test_moderate_values_pass_while_stalled_uploads_hold_all_side_connections(self):
        pools = {
            "p": {"backends": [self.redis().address]},
            "m": {"protocol": "memcached", "backends": [self.memcached().address]},
        }
        proxy = self.quorate(
            {name: {**pool, "side_connections": 1, "busy_timeout": "1s"} for name, pool in pools.items()}, workers=1
        )
        value = b"v" * 500_000
        binary_set = lambda size: struct.pack(">BBHBxxxIIQ", 0x80, 1, 1, 8, size + 9, 7, 0) + bytes(8) + b"b"
        stalled = [Hoarder(proxy.address(pool), b"") for pool in "pmm"]
        for one, head in zip(
            stalled, [encode("SET", "k", value)[:100], b"set k 0 0 500000\r\n", binary_set(len(value))]
        ):
            self.addCleanup(one.socket.close)
            one.socket.send(head)
        wait_until(lambda: proxy.metric("quorate_backend_requests_total") == 3, "the uploads")
        with Resp(proxy.address()) as client:
            self.assertEqual(client.ask("SET", "a", value, "EX", 100), b"OK")
            self.assertTrue(client.ask("GET", "a") == value)
        with Resp(proxy.address("m")) as binary, Resp(proxy.address("m")) as text:
            binary.send_raw(binary_set(len(value)) + value)
            self.assertEqual(binary.file.read(24)[:16], struct.pack(">BB10xI", 0x81, 1, 7))
            text.send_raw(b"set a 0 0 500000 noreply\r\n%s\r\nms c 500000\r\n%s\r\nget a b\r\n" % (value, value))
            expected = b"HD\r\nVALUE a 0 500000\r\n%s\r\nVALUE b 0 500000\r\n%s\r\nEND\r\n" % (value, value)
            self.assertTrue(text.file.read(len(expected)) == expected)


class OneClient(Test):
    def pool(self, max_memory, workers=2, **settings):
        # With names, the same keys are on different servers in each run. A reply of one server would stream.
        backends = [{"address": self.redis().address, "name": name} for name in ("one", "two", "three")]
        return self.quorate(
            {"p": {"backends": backends, **LONG_TIMEOUTS, **settings}}, workers, top={"max_memory": max_memory}
        )

    @slow
    def test_an_mset_of_63_mb_takes_less_than_three_times_its_size_and_gives_it_back(self):
        # The command and its reservation take 172 MiB. With the idle program, that must stay below 3/4 of this.
        proxy = self.pool("288MiB")
        before = proxy.resident()
        pairs = b"".join(bulks(key, "v") for key in "abcdefghij")
        with Resp(proxy.address(), 120) as client:
            client.send_raw(beginning(b"MSET", 20 * 450_000) + pairs * 450_000)
            self.assertEqual(client.read(), b"OK")
            self.assertEqual(client.ask("MGET", *"abcdefghij"), [b"v"] * 10)
            print(f"      grew by {(proxy.peak() - before) / MiB:.0f} MiB")
            self.assertLess(proxy.peak() - before, 170 * MiB)
            wait_until(lambda: proxy.resident() < before + 16 * MiB, "the memory to be given back")

    def test_a_command_or_reply_that_cannot_fit_gets_an_error_and_the_connection_goes_on(self):
        proxy = self.pool("64MiB")
        with Resp(proxy.address()) as client:
            refused = client.ask("MSET", "a", b"x" * 20 * MiB, "b", b"x" * 20 * MiB)
            self.assertRegex(refused, b"^OOM .* max_memory; nothing was executed")
            self.assertEqual(client.ask("EXISTS", "a", "b"), 0)
            for key in "abcdef":  # a value of one key streams, whatever its size
                self.assertEqual(client.ask("SET", key, b"x" * 8 * MiB), b"OK")
            self.assertRegex(client.ask("MGET", *"abcdef"), b"^OOM .* reply")
            self.assertEqual(len(client.ask("GET", "a")), 8 * MiB)
        self.assertLess(proxy.peak(), 64 * MiB)
        self.assertIn("limit=max_memory", proxy.events("client reached a limit")[0])

    def test_the_client_that_holds_most_is_named_and_is_refused_first_on_any_worker(self):
        proxy = self.pool("128MiB", workers=4)
        piece = encode("PING", b"x" * 60_000)

        def holder(name, megabytes):
            client = Resp(proxy.address())
            client.ask_all([("CLIENT", "SETNAME", name), ("MULTI",)])
            for _ in range(megabytes * MiB // len(piece)):
                client.send_raw(piece)
                self.assertEqual(client.read(), b"QUEUED")
            return client

        largest = holder("largest", 20)
        self.assertGreater(proxy.metric("quorate_client_memory_bytes", kind="transaction"), 20 * MiB)
        self.assertGreater(proxy.metric("quorate_largest_client_memory_bytes"), 20 * MiB)
        self.assertEqual(proxy.metric("quorate_memory_limit_bytes"), 128 * MiB)
        self.assertRegex(
            harness.run(harness.QUORATE, "status", "--admin", proxy.admin, env=self.env).stdout,
            r"largest\s+default\s+\d+\.\dMiB\s+transaction",
        )
        others = []
        while not proxy.events("client reached a limit"):
            others.append(holder("other", 3))
        self.assertRegex(largest.ask("EXEC"), b"^EXECABORT .* because of: OOM .* max_memory")
        for client in others:
            self.assertEqual(len(client.ask("EXEC")), 3 * MiB // len(piece))

    def test_a_line_of_keys_has_its_bounds_also_if_one_bulk_read_holds_all_of_it(self):
        pool = {"protocol": "memcached", "backends": [self.memcached().address], "max_split": "128KiB"}
        with Resp(self.quorate({"p": pool}).address(), 60) as client:
            client.send_raw((b"get" + b" a" * 200_000 + b"\r\n") * 50)
            replies = {client.file.readline() for _ in range(50)}
        self.assertEqual(replies, {b"SERVER_ERROR line is larger than max_split\r\n"})

    def test_no_buffer_keeps_the_size_of_a_long_key(self):
        proxy = self.pool("512MiB", workers=1)
        before = proxy.resident()
        with Resp(proxy.address()) as client:
            self.assertIsNone(client.ask("BLPOP", "a", b"x" * 30 * MiB, "b", "c", "d", "e", 0.01))
        wait_until(lambda: proxy.resident() < before + 16 * MiB, "the memory to be given back")

    def test_filters_that_wait_for_their_turn_count_for_their_client(self):
        proxy = self.pool("256MiB", workers=1)
        with Resp(proxy.address()) as client:
            ids = range(10**6, 10**6 + 10_000)
            replies = client.ask_all(
                [("MULTI",), *[("CLIENT", "LIST", "ID", *ids)] * 15, ("CLIENT", "INFO"), ("EXEC",)]
            )
            self.assertEqual(replies[-1][:-1], [b""] * 15)
            held = lambda line: int(re.search(rb"tot-mem=(\d+)", line).group(1))
            self.assertGreater(held(replies[-1][-1]), 14 * 8 * len(ids))
            self.assertLess(held(client.ask("CLIENT", "INFO")), 8 * len(ids))

    @slow
    def test_a_reload_applies_a_lower_max_memory(self):
        proxy = self.pool("1GiB")
        client = Resp(proxy.address())
        client.send_raw(beginning(b"MSET", 4) + bulks("a", b"x" * 50 * MiB))
        wait_until(lambda: proxy.metric("quorate_memory_reserved_bytes") >= 50 * MiB, "the upload")
        with open(proxy.config) as file:
            self.write("quorate-0.toml", file.read().replace("1GiB", "64MiB"))
        self.assertIn("max_memory: 1GiB -> 64MiB", proxy.reload().stdout)
        self.assertRegex(client.read(), b"^OOM ")

    @slow
    def test_many_subscriptions_of_one_command_are_made_and_ended_in_steps(self):
        proxy = self.pool("256MiB", workers=1, users="user operator on >secret ~* &* +@all")
        before = proxy.resident()
        count = 200_000
        other = Resp(proxy.address())
        samples = range(0, count, 2000)
        topics = lambda: sum(other.ask("PUBSUB", "NUMSUB", *samples)[1::2])
        with Resp(proxy.address(), 60) as client:
            client.send("SUBSCRIBE", *range(count))
            # The worker serves the other client in between. It also waits for this client to read.
            self.assertLess(wait_until(topics, "the first step"), len(samples))
            for number in range(count):
                self.assertEqual(client.read(), [b"subscribe", b"%d" % number, number + 1])
            print(f"      {(proxy.resident() - before) / count:.0f} bytes for each")
            self.assertLess(proxy.resident() - before, count * 320)
            # The worker's own timer ends the pause and starts the steps, so no other speed matters.
            other.ask("AUTH", "operator", "secret")
            replies = other.ask_all(
                [("CLIENT", "KILL", "TYPE", "pubsub"), *[("CLIENT", "PAUSE", 3), ("PUBSUB", "NUMSUB", *samples)] * 5]
            )
        seen = {sum(reply[1::2]) for reply in replies[2::2]}
        self.assertTrue(seen - {0, len(samples)}, f"the other client saw only {seen}")
        wait_until(lambda: topics() == 0, "the end of the subscriptions")
        wait_until(lambda: proxy.resident() < before + 16 * MiB, "the memory to be given back")

    def test_a_message_reaches_more_subscribers_than_max_memory_has_room_for_at_once(self):
        proxy = self.pool("64MiB")
        subscribers = [Resp(proxy.address()) for _ in range(CROWD)]
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "news")
        messages = [b"%d" % number * 30_000 for number in range(3)]
        Resp(proxy.address()).ask_all([("PUBLISH", "news", message) for message in messages])
        for subscriber in subscribers:
            self.assertTrue([subscriber.read()[2] for _ in messages] == messages)
        self.assertLess(proxy.peak(), 64 * MiB)

    def test_unsubscribe_confirms_each_of_many_channels_once(self):
        client = Resp(self.pool("256MiB").address())
        names = [b"%d" % number for number in range(5000)]
        for removal in names, []:
            client.send("SUBSCRIBE", *names)
            client.send("UNSUBSCRIBE", *removal)
            client.send("PING")
            self.assertEqual([client.read()[1] for _ in names], names)
            confirmed = [client.read() for _ in names]
            self.assertCountEqual([one[1] for one in confirmed], names)
            self.assertEqual([one[2] for one in confirmed], list(reversed(range(len(names)))))
            self.assertEqual(client.read(), b"PONG")

    def test_a_client_that_trickles_a_command_is_closed_after_unfinished_timeout(self):
        proxy = self.pool("128MiB", unfinished_timeout="300ms")
        idle = Resp(proxy.address())
        self.assertEqual(idle.ask("MULTI"), b"OK")
        client = Resp(proxy.address())
        client.send_raw(beginning(b"MSET", 100_000))
        timeouts = lambda: proxy.metric("quorate_client_limits_reached_total", limit="unfinished_timeout")

        def trickle():
            if timeouts() == 0:
                client.send_raw(bulks("k"))
            return timeouts() == 1

        wait_until(trickle, "the timeout")
        self.assertEqual(client.read(), Error(b"ERR the command was not complete within unfinished_timeout"))
        self.assertEqual(idle.ask("EXEC"), [])

    def test_the_defaults_come_from_the_machine(self):
        proxy = self.quorate({"p": {"backends": [self.redis().address]}}, workers=0)
        with open("/proc/meminfo") as file:
            memory = int(file.readline().split()[1]) * 1024
        self.assertTrue(48 * MiB <= proxy.status()["memory"]["max_bytes"] <= memory * 3 // 4)
        self.assertRegex(proxy.events("started")[0], r"workers=[1-9]\d* max_memory=[1-9]")


if __name__ == "__main__":
    harness.main()
