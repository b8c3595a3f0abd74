"""What clients see of a pool with shards on real servers: during a switchover, when a primary
dies, and of the view key. tests/conversation/relay/primary_changes.txt has each race in its order."""

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest
from harness.threads import Background, stop_all

SCRIPT = "return redis.call('INCR', KEYS[1])"


class Worker(Background):
    """Calls `step(client, number)` again and again on one connection."""

    def __init__(self, address, step):
        super().__init__()
        self.client, self.step, self.steps = Resp(address), step, 0
        self.start()

    def loop(self):
        with self.client:
            while not self.stopping.wait(0.002):
                self.step(self.client, self.steps)
                self.steps += 1


class Case(ShardsTest):
    def pool(self, count=1, consistency="async", options=(), names="a", **settings):
        self.servers = self.shard_servers(count, options=options)
        self.members = self.found_with_shards(self.servers, consistency, names, **settings)
        self.address = self.members[0].proxy.address()

    def client(self, address=None):
        client = Resp(address or self.address)
        self.addCleanup(client.close)
        return client

    def drain(self, servers):
        """Returns the former primary."""
        member = self.members[0]
        self.wait_for_copies(member, [servers])
        former = self.primary_of(member, servers)
        self.ok(member.cli("backend", "drain", former.address, "--yes"))
        wait_until(lambda: self.primary_of(member, servers) is not former, "the new primary")
        return former

    def advance(self, workers):
        goals = [worker.steps + 3 for worker in workers]
        wait_until(
            lambda: all(worker.failure or worker.steps >= goal for worker, goal in zip(workers, goals)),
            "the clients to go on",
        )
        self.assertEqual(
            [f"{one.step.__name__}, step {one.steps}: {one.failure!r}"[:1000] for one in workers if one.failure], []
        )


class Switchover(Case):
    def clients_of_every_kind(self):
        same = self.assertEqual
        name = self.client().ask("SCRIPT", "LOAD", SCRIPT)
        listener = self.client()
        listener.ask("SUBSCRIBE", "news")

        def pipeline(client, n):
            same(
                client.ask_all([("INCR", "n"), ("GET", "n")] * 20),
                [one for i in range(20 * n + 1, 20 * n + 21) for one in (i, b"%d" % i)],
            )

        def transaction(client, n):
            replies = [client.ask(*words) for words in (["MULTI"], ["INCR", "t"], ["EVALSHA", name, 1, "t"], ["EXEC"])]
            same(replies, [b"OK", b"QUEUED", b"QUEUED", [2 * n + 1, 2 * n + 2]])

        def scripts(client, n):
            same(client.ask_all([("EVALSHA", name, 1, "s")] * 3), [3 * n + 1, 3 * n + 2, 3 * n + 3])

        def large_values(client, n):
            value = b"%08d" % n * 40_000
            self.assertTrue(client.ask_all([("SET", "large", value), ("GET", "large")]) == [b"OK", value])

        def split_commands(client, n):
            keys = [f"m{i}" for i in range(8)]
            same(client.ask("MSET", *(word for key in keys for word in (key, n))), b"OK")
            same(client.ask("MGET", *keys), [b"%d" % n] * 8)

        def messages(client, n):
            self.assertIsInstance(client.ask("PUBLISH", "news", n), int)
            same(listener.read(), [b"message", b"news", b"%d" % n])

        steps = (pipeline, transaction, scripts, large_values, split_commands, messages)
        return [Worker(self.address, step) for step in steps]

    def hand_over_under_load(self, consistency):
        self.pool(2, consistency, busy_timeout="30s")
        workers = self.clients_of_every_kind()
        for servers in self.servers:
            self.advance(workers)
            self.drain(servers)
        self.advance(workers)
        stop_all(workers)

    @slow
    def test_no_client_of_an_async_pool_sees_an_error(self):
        self.hand_over_under_load("async")

    @slow
    def test_no_client_of_an_all_pool_sees_an_error(self):
        self.hand_over_under_load("all")

    def test_commands_and_state_that_began_earlier_go_on(self):
        self.pool(busy_timeout="30s", users="user default on nopass ~* &* +@all")
        other, popper, reader, queuer, watcher, uploader, cache, monitor = (self.client() for _ in range(8))
        keys = {b"k%d" % i for i in range(300)}
        other.ask_all([("SET", key, 1) for key in keys])
        cursor, found = other.ask("SCAN", 0, "COUNT", 100)
        popper.send("BLPOP", "list", 0)
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", 0)
        queuer.ask_all([["MULTI"], ["INCR", "n"]])
        watcher.ask("WATCH", "w")
        upload = encode("SET", "large", b"x" * 3_000_000)
        uploader.send_raw(upload[:2_000_000])
        cache.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON"], ["GET", "k1"]])
        self.assertEqual(monitor.ask("MONITOR"), b"OK")
        former = self.drain(self.servers[0])

        uploader.send_raw(upload[2_000_000:])
        self.assertEqual(uploader.read(), b"OK")
        self.assertEqual(other.ask("STRLEN", "large"), 3_000_000)
        other.ask_all([["RPUSH", "list", "job"], ["XADD", "stream", "1-1", "f", "v"]])
        self.assertEqual(popper.read(), [b"list", b"job"])
        self.assertEqual(reader.read(), [[b"stream", [[b"1-1", [b"f", b"v"]]]]])
        self.assertEqual(queuer.ask_all([["INCR", "n"], ["EXEC"]]), [b"QUEUED", [1, 2]])
        self.assertEqual(watcher.ask_all([["MULTI"], ["SET", "w", 1], ["EXEC"]])[-1], None)
        self.assertEqual(cache.read(), [b"invalidate", None])
        for _ in range(1000):
            cursor, more = other.ask("SCAN", cursor, "COUNT", 100)
            found += more
            if cursor == b"0":
                break
        self.assertLessEqual(keys, set(found))
        new_primary = self.client(self.primary_of(self.members[0], self.servers[0]).address)
        # The flag O marks a monitor. Its last command may be the proxy's PING.
        wait_until(lambda: b"flags=O" in new_primary.ask("CLIENT", "LIST"), "the monitor to move")
        other.ask("GET", "the end")
        self.assertTrue(any(b"the end" in monitor.read() for _ in range(100_000)))
        direct = self.client(former.address)
        wait_until(lambda: direct.ask("CLIENT", "LIST").count(b"flags=O") == 0, "the old links to close")


class Failure(Case):
    def test_commands_wait_for_the_new_primary_of_a_killed_primary(self):
        self.pool(busy_timeout="30s")
        client, reader, listener = self.client(), self.client(), self.client()
        listener.ask("SUBSCRIBE", "news")
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", 0)
        self.primary_of(self.members[0], self.servers[0]).kill()
        self.assertTrue(listener.at_end())
        wait_until(lambda: not isinstance(client.ask("GET", "n"), Error), "a read")
        self.assertEqual(
            client.ask_all([["INCR", "n"], ["GET", "n"], ["XADD", "stream", "1-1", "f", "v"]]), [1, b"1", b"1-1"]
        )
        self.assertEqual(reader.read(), [[b"stream", [[b"1-1", [b"f", b"v"]]]]])

    def test_a_replica_serves_reads_until_it_dies(self):
        self.pool(reads="replica", busy_timeout="30s")
        client, replica = self.client(), self.servers[0][1]
        direct = self.client(replica.address)
        client.ask("HSET", "h", "f", "v")
        wait_until(
            lambda: client.ask("HGET", "h", "f") == b"v" and b"cmdstat_hget:" in direct.ask("INFO", "commandstats"),
            "a read at the replica",
        )
        replica.kill()
        self.assertEqual([client.ask("HGET", "h", "f") for _ in range(50)], [b"v"] * 50)


class ViewKey(Case):
    def test_clients_neither_see_nor_remove_the_view(self):
        self.pool(options=["--notify-keyspace-events", "KEA"])
        client, listener, cache = self.client(), self.client(), self.client()
        primary = self.client(self.primary_of(self.members[0], self.servers[0]).address)
        listener.ask("PSUBSCRIBE", "*")
        cache.ask_all([["HELLO", 3], ["CLIENT", "TRACKING", "ON", "BCAST"]])
        listings = [["DBSIZE"], ["KEYS", "*"], ["RANDOMKEY"], ["SCAN", 0, "COUNT", 1000]]
        for flush in (["FLUSHALL"], ["FLUSHDB", "ASYNC"]):
            client.ask("SET", "a", 1)
            self.assertEqual(client.ask_all(listings), [1, [b"a"], b"a", [b"0", [b"a"]]])
            self.assertIn(b"db0:keys=1,", client.ask("INFO", "keyspace"))
            self.assertEqual(
                client.ask_all([["MULTI"], flush, *listings, ["EXEC"]])[-1], [b"OK", 0, [], None, [b"0", []]]
            )
            self.assertEqual(client.ask(*flush), b"OK")
            self.assertNotIn(b"db0", client.ask("INFO", "keyspace"))
            self.assertEqual(primary.ask("EXISTS", "~q:view"), 1)
        self.assertEqual(client.ask("FLUSHALL", "NOW"), primary.ask("FLUSHALL", "NOW"))
        large = b"x" * 200_000
        for words in (
            ["SET", "~q:view", large],
            ["MSET", "a", large, "~q:view", 9],
            ["DEL", large, "~q:view"],
            ["SORT", "a", "STORE", "~q:view"],
            ["BLPOP", "~q:view", 1],
        ):
            self.assertIn(b"the proxy's own", client.ask(*words))
        client.ask("SET", "last", 1)
        for pushes in (listener, cache):
            for _ in range(100):
                push = repr(pushes.read())
                self.assertNotIn("~q:", push)
                if "last" in push:
                    break


if __name__ == "__main__":
    harness.main()
