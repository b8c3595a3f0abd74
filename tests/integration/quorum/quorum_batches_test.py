"""Batches on real servers: each command gets the reply that it would get alone, and a batch from a
cut connection overwrites nothing."""

import queue
import re
import socket
import threading

import harness
from harness import wait_until
from harness.resp import Error, Resp
from harness.tcp import TcpRelay
from quorum.owners import FENCE, MARK, OwnersTest

# The fence, the incarnation and the generation. A batch names no generation until the proxy has read
# the server's answer to another batch.
BATCH = re.compile(rb"\$1\r\n1\r\n\$6\r\n~q:f:1\r\n\$32\r\n\w+\r\n\$\d\r\n(\d+)\r\n")


class RequestHolder(TcpRelay):
    """Keeps the first batch with MARK and a generation in `held`, and closes only the proxy's connection.
    The server's connection then gets what the test puts into `late`."""

    def __init__(self, test, server):
        self.held = None
        self.late = queue.SimpleQueue()
        self.first = threading.Semaphore(1)
        self.proxies = {}  # number: socket
        super().__init__(test, server.address)
        test.addCleanup(self.late.put, None)

    def serve(self, client, number):
        self.proxies[number] = client
        super().serve(client, number)

    def requests(self, pieces, number):
        for data in pieces:
            if MARK in data and BATCH.search(data) and self.first.acquire(blocking=False):
                self.held = data
                self.proxies[number].shutdown(socket.SHUT_RDWR)
                yield from iter(self.late.get, None)
                return
            yield data


def script_calls(server):
    """Leaves out the scripts that install a slot's term, which go on in the background. Each calls SMEMBERS once."""
    with Resp(server.address) as direct:
        calls = dict(re.findall(rb"cmdstat_(\S+):calls=(\d+)", direct.ask("INFO", "commandstats")))
    return int(calls[b"evalsha"]) - int(calls[b"smembers"])


class Batches(OwnersTest):
    def test_mixed_commands_get_the_replies_of_a_single_server(self):
        (member,), servers = self.quorum(proxies="a")
        self.wait_for_owners([member])
        kinds = [
            ("SET", "v"),
            ("INCRBY", 2**53 + 1),
            ("HINCRBY", "n", -(2**53) - 1),
            ("HSET", "f", "v"),
            ("HDEL", "f", "n"),
            ("LPUSH", "v"),
            ("LPUSHX", "v"),
            ("LTRIM", 1, 0),
            ("SADD", "m"),
            ("ZADD", "XX", "INCR", 0.1, "m"),
            ("ZINCRBY", 0.1, "m"),
            ("ZREM", "m"),
            ("EXPIRE", 999),
            ("PERSIST",),
            ("DEL",),
            ("GET",),
            ("HGET", "n"),
            ("TYPE",),
            ("APPEND", "%s"),
        ]
        pairs = [(first, second) for first in kinds for second in kinds]
        with Resp(member.proxy.address()) as client, Resp(self.redis().address) as plain:
            calls = script_calls(servers[0])
            for turn in (0, 1, 0, 1):
                commands = [(pair[turn][0], f"k{number}", *pair[turn][1:]) for number, pair in enumerate(pairs)]
                for command, got, wanted in zip(commands, client.ask_all(commands), plain.ask_all(commands)):
                    self.assertEqual(repr(got), repr(wanted), command)
            self.assertLess(script_calls(servers[0]) - calls, 2 * len(pairs))

    def test_a_full_server_takes_only_the_writes_of_a_batch_that_need_no_memory(self):
        (member,), servers = self.quorum(proxies="a")
        self.wait_for_owners([member])
        with Resp(member.proxy.address()) as client:
            self.assertEqual(client.ask_all([("HSET", key, "f", 1) for key in "abcde"]), [1] * 5)
            for server in servers:
                with Resp(server.address) as direct:
                    wait_until(lambda: direct.ask("EXISTS", *"abcde") == 5, "the server to have them")
                    direct.ask("CONFIG", "SET", "maxmemory", 1)
            replies = client.ask_all(
                [("DEL", "a"), ("HDEL", "b", "f"), ("EXPIRE", "c", 999), ("HSET", "d", "g", 1), ("SET", "e", 1)]
            )
        self.assertEqual(replies[:3], [1, 1, 1])
        for reply in replies[3:]:
            self.assertIsInstance(reply, Error)
            self.assertIn("OOM", repr(reply))

    def test_a_batch_from_a_cut_connection_does_not_overwrite_a_later_write(self):
        servers = [self.redis() for _ in range(3)]
        holder = RequestHolder(self, servers[0])
        members = self.found(
            "a",
            {
                "backends": [holder.address, servers[1].address, servers[2].address],
                "consistency": "quorum",
                "replicas": 3,
            },
        )
        self.wait_for_owners(members)
        with Resp(members[0].proxy.address()) as client, Resp(servers[0].address) as direct:
            late = wait_until(lambda: holder.held or not client.ask("SET", "k", MARK), "a batch to be held")
            generation = int(BATCH.search(late)[1])
            wait_until(lambda: client.ask("SET", "k", "new") and direct.ask("GET", "k") == b"new", "the next write")
            holder.late.put(late + b"SET late done\r\n")
            wait_until(lambda: direct.ask("GET", "late"), "the late batch to run")
            self.assertEqual(direct.ask("GET", "k"), b"new")
            self.assertGreater(int(direct.ask("HGET", FENCE, "n")), generation)


if __name__ == "__main__":
    harness.main()
