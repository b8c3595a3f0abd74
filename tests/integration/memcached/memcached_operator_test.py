"""memcached's operator commands through pools of one and of two backends: lru_crawler with its
streamed key lists, and the commands that `operator_commands` allows."""

import socket

import harness
from harness import MiB, connect, effort, slow, wait_until

# memcached 1.6.18 may hang if "metadump hash" starts while the hash table grows, which happens at
# 98,304 and 196,608 keys. This count avoids both sizes, on one server and on two.
MANY = 150_000


class Client:
    def __init__(self, test, address, receive=None):
        self.socket = connect(address, 60)
        if receive:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive)
        self.file = self.socket.makefile("rb")
        test.addCleanup(self.socket.close)
        test.addCleanup(self.file.close)

    def send(self, text):
        self.socket.sendall(text.encode())

    def ask(self, text):
        self.send(text + "\r\n")
        return self.file.readline().decode().rstrip("\r\n")

    def lines(self):
        """Returns the lines up to the end of a list."""
        lines = []
        while not lines or not lines[-1].startswith(("END", "BUSY", "SERVER_ERROR", "ERROR")):
            line = self.file.readline()
            if not line:
                break
            lines.append(line.decode().rstrip("\r\n"))
        return lines

    def list(self, text):
        self.send(text + "\r\n")
        return self.lines()

    def stat(self, name, topic=""):
        for line in self.list(f"stats {topic}".strip()):
            if line.startswith(f"STAT {name} "):
                return line.split(" ")[2]
        return None


def keys_of(lines):
    return [line.split(" ")[0].removeprefix("key=") for line in lines[:-1]]


class Pools:
    count = 0

    def setUp(self):
        super().setUp()
        self.proxy, self.servers = self.memcached_pool(self.count, options=["-m", "256"], workers=1, eject_after=0)

    def client(self, **options):
        return Client(self, self.proxy.address(), **options)

    def fill(self, count, prefix="key"):
        client = self.client()
        keys = [f"{prefix}{n}" for n in range(count)]
        for at in range(0, count, 1000):
            client.send("".join(f"set {key} 0 0 1 noreply\r\nx\r\n" for key in keys[at : at + 1000]))
        self.assertTrue(client.ask("version").startswith("VERSION"))
        return keys

    def test_all_keys_are_listed_once(self):
        keys = self.fill(effort(20_000))
        client = self.client()
        lines = client.list("lru_crawler metadump hash")
        self.assertEqual(lines[-1], "END")
        self.assertCountEqual(keys_of(lines), keys)
        self.until_idle()
        lines = client.list("lru_crawler metadump all")  # may miss items that the server is moving
        self.assertEqual(lines[-1], "END")
        self.assertEqual(len(set(keys_of(lines)) - set(keys)), 0)
        self.assertEqual(client.ask("get nothing"), "END")

    def test_a_list_may_follow_a_list_at_once(self):
        keys = self.fill(10)
        clients = [self.client(), self.client()]

        def list_unless_busy(client):  # the server's crawler also runs by itself
            lines = client.list("lru_crawler metadump hash")
            return None if "BUSY" in lines[-1] else lines

        for turn in range(50):
            lines = wait_until(lambda: list_unless_busy(clients[turn // 2 % 2]), "a free crawler")
            self.assertEqual(lines[-1], "END")
            self.assertCountEqual(keys_of(lines), keys)

    def until_idle(self):
        client = self.client()
        wait_until(lambda: client.stat("lru_crawler_running") == "0", "the crawlers to end")

    def test_what_comes_behind_a_list_waits_and_what_comes_before_forbids_it(self):
        self.fill(1000)
        client = self.client()
        client.send("lru_crawler metadump all\r\nget key7\r\nversion\r\n")
        self.assertEqual(len(client.lines()), 1001)
        self.assertEqual([client.file.readline() for _ in range(3)], [b"VALUE key7 0 1\r\n", b"x\r\n", b"END\r\n"])
        self.assertTrue(client.file.readline().startswith(b"VERSION"))
        client.send("mg key7 v\r\nlru_crawler metadump all\r\nmn\r\n")
        self.assertEqual(
            [client.file.readline() for _ in range(4)],
            [b"VA 1\r\n", b"x\r\n", b"ERROR cannot pipeline other commands before metadump\r\n", b"MN\r\n"],
        )

    def test_a_client_that_sends_no_more_gets_the_list_to_its_end(self):
        self.fill(1000)
        client = self.client()
        client.send("lru_crawler metadump all\r\n")
        client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(len(client.lines()), 1001)
        self.assertEqual(client.file.read(), b"")

    def test_answers_of_one_line(self):
        client = self.client()
        self.assertEqual(client.ask("lru_crawler enable"), "ERROR failed to start lru crawler thread")
        self.assertEqual(client.ask("lru_crawler crawl all"), "OK")
        self.until_idle()
        self.assertEqual(client.ask("lru_crawler sleep 100"), "OK")
        self.assertEqual(client.ask("lru_crawler sleep 2000000"), "CLIENT_ERROR sleep must be one second or less")
        self.assertEqual(client.ask("lru_crawler tocrawl 0"), "OK")
        self.assertEqual(client.ask("lru_crawler crawl 99"), "BADCLASS invalid class id")
        self.assertEqual(client.ask("lru_crawler metadump 99"), "BADCLASS invalid class id")
        self.until_idle()
        its_own = Client(self, self.servers[0].address).ask("lru_crawler mgdump all")  # 1.6.18 does not know it
        self.until_idle()
        self.assertEqual(client.ask("lru_crawler mgdump all"), its_own)
        self.assertEqual(client.ask("lru_crawler foo"), "ERROR")
        self.assertEqual(client.ask("lru_crawler disable"), "OK")
        for direct in [Client(self, server.address) for server in self.servers]:
            wait_until(lambda: direct.stat("lru_crawler", "settings") == "no", "each thread to end")
        self.assertEqual(client.ask("lru_crawler metadump all"), "CLIENT_ERROR lru crawler disabled")
        wait_until(lambda: client.ask("lru_crawler enable") == "OK", "its thread to have ended")

    @slow
    def test_one_that_reads_slowly_holds_up_nobody_and_costs_little(self):
        keys = self.fill(effort(MANY), "k" * 200)  # 45 MB of list
        before = self.proxy.peak()
        slow, fast = self.client(receive=64 * 1024), self.client()
        slow.send("lru_crawler metadump hash\r\n")
        self.assertTrue(slow.file.readline().startswith(b"key="))
        for n in range(200):
            self.assertEqual(fast.ask(f"incr {n} 1"), "NOT_FOUND")
        self.assertEqual(fast.ask("lru_crawler metadump all"), "BUSY currently processing crawler request")
        self.assertEqual(len(slow.lines()), len(keys))  # includes END, but not the first key
        print(f"      peak {before >> 20} MiB before, {self.proxy.peak() >> 20} at most")
        self.assertLess(self.proxy.peak() - before, 16 * MiB)

    @slow
    def test_a_client_that_goes_leaves_nothing_behind(self):
        self.fill(effort(MANY), "k" * 200)
        client = self.client(receive=64 * 1024)
        client.send("lru_crawler metadump all\r\n")
        self.assertTrue(client.file.readline().startswith(b"key="))
        client.file.close()
        client.socket.close()
        wait_until(lambda: self.proxy.metric("quorate_clients") == 1, "it to be gone")
        self.until_idle()
        self.assertEqual(len(self.client().list("lru_crawler metadump hash")), effort(MANY) + 1)

    @slow
    def test_a_backend_that_dies_ends_the_list_with_an_error(self):
        self.fill(effort(MANY), "k" * 200)
        client = self.client(receive=64 * 1024)
        client.send("lru_crawler metadump all\r\nmn\r\n")
        self.assertTrue(client.file.readline().startswith(b"key="))
        self.servers[-1].kill()
        lines = client.lines()
        address = self.servers[-1].address
        self.assertEqual(lines[-1], f"SERVER_ERROR backend {address} unavailable")
        self.assertTrue(all(line.startswith("key=") for line in lines[:-1]))
        self.assertEqual(client.file.readline(), b"MN\r\n")

    def test_what_operates_a_server_needs_leave(self):
        client = self.client()
        for asked, said in (
            ("slabs automove 1", "ERROR"),
            ("cache_memlimit 128", "ERROR"),
            ("lru mode flat", "ERROR"),
            ("slabs reassign 1 2", "CLIENT_ERROR slab reassignment disabled"),
            ("stats cachedump 1 0", "CLIENT_ERROR stats cachedump not allowed"),
            ("watch", "CLIENT_ERROR watch commands not allowed"),
            ("shutdown", "ERROR: shutdown not enabled"),
        ):
            self.assertEqual(client.ask(asked), said)

    def give_leave(self):
        # no_modern gives each slab class a single LRU, which cachedump lists.
        self.proxy, self.servers = self.memcached_pool(self.count, options=["-o", "no_modern"], operator_commands=True)

    def test_with_leave_it_reaches_every_server(self):
        self.give_leave()
        keys = self.fill(1000)
        client = self.client()
        self.assertEqual(client.ask("cache_memlimit 128"), "OK")
        for server in self.servers:
            direct = Client(self, server.address)
            self.assertEqual(direct.stat("limit_maxbytes"), str(128 * MiB))
        self.assertEqual(client.ask("cache_memlimit 1"), "MEMLIMIT_TOO_SMALL cannot set maxbytes to less than 8m")
        self.assertEqual(client.ask("slabs automove 1 noreply\r\nslabs automove 0"), "OK")
        self.assertEqual(client.ask("watch"), "CLIENT_ERROR watch commands not allowed")
        self.assertEqual(client.ask("shutdown"), "ERROR: shutdown not enabled")
        self.assertEqual(client.ask("stats cachedump x 0"), "CLIENT_ERROR bad command line format")
        lines = client.list("stats cachedump 1 0")
        self.assertEqual(lines.pop(), "END")
        self.assertCountEqual([line.split(" ")[1] for line in lines], keys)

    def test_a_key_that_looks_like_the_end_of_a_list_reaches_nobody_else(self):
        self.give_leave()
        client = self.client()
        # The key is "x [1 b; 0 s]\r\nEND\r\nVALUE y" in base64.
        self.assertEqual(client.ask("ms eCBbMSBiOyAwIHNdDQpFTkQNClZBTFVFIHk= 1 b\r\nv"), "HD")
        for _ in range(10):
            client.list("stats cachedump 1 0")
            self.assertEqual(self.client().ask("get y"), "END")
            client = self.client()
            self.assertEqual(client.ask("mn"), "MN")


class OneBackend(Pools, harness.Test):
    count = 1


class TwoBackends(Pools, harness.Test):
    count = 2


if __name__ == "__main__":
    harness.main()
