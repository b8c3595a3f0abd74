"""Sends thousands of generated commands both to a plain redis-server and through quorate, as
randomly split pipelines, in RESP2 and RESP3. The replies must be equal. With three backends, the
proxy may instead reply -CROSSSLOT if a command's keys are on several backends.

QUORATE_SEED (1) selects the commands.
"""

import os
import random

import harness
from harness import effort, slow
from harness.redis_workload import SCRIPTS, TYPES, Workload, same
from harness.resp import Resp, encode
from harness.shards import ShardsTest

SEED = int(os.environ.get("QUORATE_SEED", "1"))
BATCH = 40
QUICK_CASE = "test_strings_in_resp3_over_3"


class DualRun:
    """The shared tests. Each number of backends has a subclass."""

    count = 0

    def setUp(self):
        super().setUp()
        self.plain = self.redis()
        self.proxy = self.start_proxy()
        with Resp(self.plain.address) as server:
            self.shas = [server.ask("SCRIPT", "LOAD", script).decode() for script in SCRIPTS[:4]]
            dumps = []
            for make in (["SET", "d", "hello"], ["RPUSH", "l", "a", "b"], ["SADD", "s", "1", "2"]):
                server.ask(*make)
                dumps.append(server.ask("DUMP", make[1]))
            self.dumps = dumps
            server.ask("FLUSHALL")
            server.ask("SCRIPT", "FLUSH")

    def start_proxy(self):
        return self.redis_pool(self.count)[0]

    def run_type(self, kind, protocol):
        count = effort(4000)
        works = Workload(
            kind,
            f"{SEED} {protocol} {self.count}",
            self.shas,
            self.dumps,
            tagged_only=self.count > 1 and kind == "transactions",
            may_spoil=kind != "transactions",
        )
        self.cuts = random.Random(SEED)
        self.history = []
        with Resp(self.plain.address) as plain, Resp(self.proxy.address()) as proxied:
            for client in (plain, proxied):
                client.ask("FLUSHALL")
                client.ask("FUNCTION", "FLUSH")
                client.ask("SCRIPT", "FLUSH")
                if protocol == 3:
                    client.ask("HELLO", "3")
            for _ in range(count // BATCH):
                self.batch(plain, proxied, [works.command() for _ in range(BATCH)])

    def batch(self, plain, proxied, commands):
        got = self.replies(proxied, commands)
        asked = [i for i, reply in enumerate(got) if not self.crosses(commands[i], reply)]
        wanted = self.replies(plain, [commands[i] for i in asked])
        for i, want in zip(asked, wanted):
            self.history.append((commands[i], want))
            if not same(commands[i], want, got[i]):
                self.fail(self.report(commands[i], want, got[i]))

    def crosses(self, words, reply):
        return self.count > 1 and reply.startswith(b"-CROSSSLOT ") and len(words) > 2

    def replies(self, client, commands):
        data = b"".join(encode(*words) for words in commands)
        at = 0
        while at < len(data):
            size = self.cuts.choice([1, 7, 100, 1000, 100000])
            client.send_raw(data[at : at + size])
            at += size
        return [client.read_raw() for _ in commands]

    def report(self, words, want, got):
        keys = {word for word in words[1:] if word[:1] in b"k{"}
        before = [one for one in self.history[:-1] if keys & set(one[0])][-12:]
        lines = [f"{words}\n  server:  {want[:2000]!r}\n  quorate: {got[:2000]!r}\nbefore:"]
        lines += [f"  {one} -> {reply[:200]!r}" for one, reply in before]
        return "\n".join(lines)


def add_tests(cls):
    for kind in TYPES:
        for protocol in (2, 3):

            def test(self, kind=kind, protocol=protocol):
                self.run_type(kind, protocol)

            name = f"test_{kind.replace(' ', '_')}_in_resp{protocol}_over_{cls.count}"
            setattr(cls, name, test if name == QUICK_CASE else slow(test))
    return cls


@add_tests
class OverOneBackend(DualRun, harness.Test):
    count = 1


@add_tests
class OverThreeBackends(DualRun, harness.Test):
    count = 3


class OverOneShard(DualRun, ShardsTest):
    """A pool with replicas sends transactions, and the commands about all keys, in its own way."""

    count = 1

    def start_proxy(self):
        return self.found_with_shards(self.shard_servers(), "async")[0].proxy

    @slow
    def test_every_type_over_a_shard(self):
        for number, kind in enumerate(TYPES):
            with self.subTest(kind):
                self.run_type(kind, 2 + number % 2)


if __name__ == "__main__":
    harness.main()
