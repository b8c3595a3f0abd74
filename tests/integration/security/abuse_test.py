"""Clients send arbitrary bytes in arbitrary pieces and disconnect at any time, while backends come
and go. The proxy must survive, and a well-behaved client must get its own correct replies.

QUORATE_SEED repeats the input of a run.
"""

import random
import socket
import threading

import harness
from harness import connect, effort, slow, wait_until
from harness.resp import Error, Resp
from security.arbitrary_requests import SEED, Memcached, Redis


class Abuse(harness.Test):
    def abuse(self, address, language, seed, problems):
        chance = random.Random(seed)
        try:
            for _ in range(effort(150)):
                speaks = language(chance)
                stream = b"".join(speaks.next() for _ in range(chance.choice([1, 3, 20, 60])))
                with connect(address) as client:
                    # After SHUT_RDWR a full window never opens again. The kernel keeps answering for the
                    # closed socket for a minute, and so the proxy would see a client that does not read.
                    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_LINGER2, 1)
                    reader = threading.Thread(target=self.swallow, args=(client, chance.random() < 0.7))
                    reader.start()
                    try:
                        at = 0
                        while at < len(stream):
                            piece = chance.choice([1, 7, 100, 5000, 65536, 200_000, len(stream)])
                            client.sendall(stream[at : at + piece])
                            at += piece if len(stream) < 5000 else max(piece, 1000)
                            if chance.random() < 0.01:
                                break
                        waits = chance.random() < 0.7
                        client.shutdown(socket.SHUT_WR if waits else socket.SHUT_RDWR)
                    except OSError:
                        pass  # the proxy may close the connection
                    reader.join()  # if `waits`, until all replies have arrived
        except Exception as problem:  # reported by the main thread
            problems.append(problem)

    @staticmethod
    def swallow(client, reads):
        try:
            while reads and client.recv(65536):
                pass
        except OSError:
            pass

    def check(self, address, language, behave, disturb):
        print(f"      seed {SEED}", flush=True)
        problems = []
        threads = [
            threading.Thread(target=self.abuse, args=(address, language, f"{SEED}:{i}", problems)) for i in range(4)
        ]
        for thread in threads:
            thread.start()
        turn = 0
        while any(thread.is_alive() for thread in threads):
            behave(turn)
            turn += 1
            if turn % 200 == 0:
                disturb()
        for thread in threads:
            thread.join()
        self.assertEqual(problems, [])
        behave(turn)

    @slow
    def test_redis_clients(self):
        proxy, _ = self.redis_pool(
            3,
            request_timeout="5s",
            side_connections=2,
            eject_after=0,
            pinned_connections=4,
            max_client_output="4MiB",
            max_split="1MiB",
            reconnect_backoff="2ms",
            reconnect_backoff_max="5ms",
        )
        good = Resp(proxy.address())
        self.addCleanup(good.close)

        def behave(turn):
            # Another client may send FLUSHALL, but no other client writes this key.
            answers = good.ask_all([("SET", "good", turn), ("ECHO", f"{turn}"), ("GET", "good")])
            self.assertEqual(answers[:2], [b"OK", b"%d" % turn])
            self.assertIn(answers[2], (None, b"%d" % turn))

        self.check(proxy.address(), Redis, behave, lambda: None)
        wait_until(lambda: proxy.metric("quorate_clients") == 1, "all others to be gone")
        wait_until(lambda: proxy.metric("quorate_backend_in_flight") == 0, "all to be answered")

    @slow
    def test_redis_clients_while_backends_die(self):
        proxy, servers = self.redis_pool(
            3,
            request_timeout="1s",
            side_connections=2,
            eject_after=2,
            probe_interval="50ms",
            probe_timeout="50ms",
            reconnect_backoff="2ms",
            reconnect_backoff_max="5ms",
        )
        good = Resp(proxy.address())
        self.addCleanup(good.close)
        chance = random.Random(f"{SEED}:disturb")

        def behave(turn):
            answers = good.ask_all([("SET", "good", turn), ("ECHO", f"{turn}"), ("GET", "good")])
            self.assertEqual(answers[1], b"%d" % turn)
            self.assertIn(answers[0][:4], (b"OK", b"ERR ", b"INDE"))
            if answers[0] == b"OK" and not isinstance(answers[2], Error):
                self.assertIn(answers[2], (None, b"%d" % turn))

        def disturb():
            server = chance.choice(servers)
            if server.child.runs():
                server.kill()
            else:
                server.start()

        self.check(proxy.address(), Redis, behave, disturb)
        wait_until(lambda: proxy.metric("quorate_clients") == 1, "all others to be gone")

    def test_memcached_clients(self):
        proxy, _ = self.memcached_pool(
            3,
            request_timeout="5s",
            side_connections=2,
            eject_after=0,
            options=("-I", "2m"),
            max_split="1MiB",
            reconnect_backoff="2ms",
            reconnect_backoff_max="5ms",
        )
        good = connect(proxy.address())
        self.addCleanup(good.close)
        file = good.makefile("rb")
        self.addCleanup(file.close)

        def behave(turn):
            good.sendall(b"set good 0 0 6\r\n%06d\r\nmn\r\n" % turn)
            self.assertEqual([file.readline(), file.readline()], [b"STORED\r\n", b"MN\r\n"])
            good.sendall(b"mg good v\r\n")
            line = file.readline()
            if line != b"EN\r\n":
                self.assertEqual((line, file.readline()), (b"VA 6\r\n", b"%06d\r\n" % turn))

        self.check(proxy.address(), Memcached, behave, lambda: None)
        wait_until(lambda: proxy.metric("quorate_clients") == 1, "all others to be gone")
        wait_until(lambda: proxy.metric("quorate_backend_in_flight") == 0, "all to be answered")


if __name__ == "__main__":
    harness.main()
